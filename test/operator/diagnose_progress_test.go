package operator_test

import (
	"context"
	"strings"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/plugin"
)

// settleCalmly settles, and asks "why cluster" before each step of the simulation. No answer may have a problem or a next step,
// except that it may ask for the new disk of a replacement. It returns the answers.
func (w *world) settleCalmly() string {
	w.Helper()
	step := w.run.Step
	defer func() { w.run.Step = step }()
	w.plugin.Now = func() time.Time { return w.run.Env.Clock.Now() }

	var answers strings.Builder
	w.run.Step = func(ctx context.Context) (bool, error) {
		// The fake API server does not record when an object was edited, so why cannot tell that an edit is new.
		if cl := w.cluster(); cl.Generation > 1 && plugin.ConditionOf(cl, names.ConditionReady).ObservedGeneration < cl.Generation {
			return step(ctx)
		}

		answer := w.answerAbout("cluster")
		awaitsDisk := strings.Contains(answer, "has 1 warning") && strings.Contains(answer, "Do:    put a blank disk")
		alarms := !awaitsDisk && (strings.Contains(answer, "Do:") || strings.Contains(answer, "Cause:"))
		if alarms && !strings.Contains(answers.String(), answer) {
			w.Errorf("want only work in progress:\n%s", answer)
		}
		answers.WriteString(answer)
		return step(ctx)
	}

	w.settle()
	return answers.String()
}

func TestSoundInstallationIsOnlyProgress(t *testing.T) {
	w := unsettledWorld(t, "20.2.5")
	w.sim.Clock = func() time.Time { return w.run.Env.Clock.Now() }
	w.sim.ReportContainers()

	w.contains(w.settleCalmly(), "is not ready yet.", "Now:")
}

// osd.2 takes longer to start than a pod may take outside a rollout.
func TestSoundRolloutIsOnlyProgress(t *testing.T) {
	w := newShop(t)
	w.sim.SlowStart("osd.2", 90*time.Second)
	w.patch(w.cluster(), `{"spec":{"resources":{"osd":{"requests":{"memory":"4Gi"}}}}}`)

	w.contains(w.settleCalmly(), "has work in progress.", "Now:")
}

func TestSoundReplacementIsOnlyProgress(t *testing.T) {
	w := newShop(t)
	node, disk := w.diskOf(5)
	w.requestReplacement()
	w.contains(w.settleCalmly(), "osd.5 on node n3: its replacement")

	w.sim.Pull(node, disk.Name)
	w.sim.AddDisk(node, disk.Name)
	w.settleCalmly()
	w.settleCalmly()
	w.why("cluster", "ok")
}

func TestWaitBecomesAProblemWhenItStalls(t *testing.T) {
	w := newWorld(t)
	since := w.ceph.Now()
	w.report(cephv1.Problem{
		Type: names.ComponentCSI, Reason: "Creating", Severity: cephv1.Waiting, Message: "creating users", Remedy: advice.Do("restart the operator"),
		Since: metav1.NewTime(since),
	})

	w.askAfter(14 * time.Minute)
	w.why("cluster", "warning|CSI: Creating: creating users => ")

	w.askAfter(16 * time.Minute)
	w.why("cluster", "problem|CSI: Creating: creating users => restart the operator")
}
