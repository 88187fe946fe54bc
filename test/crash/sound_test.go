package crash

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/cluster/downtime"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
)

// While nothing fails, no status that the operator writes asks for a person. The exception is the report of a stopped cluster,
// which does need a person to start it.
func TestSoundOperationsOnlyWait(t *testing.T) {
	t.Parallel()
	var found []string
	starting := false

	check := func(ctx context.Context, f *fixture) error {
		cl, err := f.getCluster(ctx)
		// Each controller withdraws its report of the stop only in its first reconcile after the request to start.
		mayBeStopped := starting || cephv1.IsConditionTrue(cl.Status.Conditions, names.ConditionStopped)
		for _, problem := range slices.Concat(cl.Status.Problems, kube.ProblemsOf(cl, names.ConditionReady)) {
			reportsStop := problem.Reason == downtime.ReasonStopped || problem.Reason == "Stopped"
			isExpected := problem.Severity == cephv1.Waiting || (mayBeStopped && reportsStop)
			if line := fmt.Sprint(problem.Type, " ", problem.Severity, " ", problem.Reason, ": ", problem); !isExpected && !slices.Contains(found, line) {
				found = append(found, line)
			}
		}
		return err
	}
	newCheckedWorld := func(t testing.TB) *kittest.World {
		w := newWorld(t, options{nodes: 3, disks: 1})
		invariants := w.Check
		w.Check = func(ctx context.Context, e kit.Effect) error {
			return errors.Join(invariants(ctx, e), check(ctx, w.Data.(*fixture)))
		}
		return w
	}

	acts := []kittest.Act{
		threeNodeCluster(managePodBudgets),
		createPool(),
		setImage(newImage),
		expectReady(counts{osds: 3, mons: 3}),
		act("stop", func(ctx context.Context, f *fixture) error {
			f.inv.quorumMayBeLost = true
			f.inv.pgsMustBeActive = false
			return f.annotate(ctx, names.StopAnnotation, downtime.Stop)
		}),
		asCheck(act("stopped", func(ctx context.Context, f *fixture) error { return f.isStopped(ctx) })),
		act("start", func(ctx context.Context, f *fixture) error {
			starting = true
			return f.annotate(ctx, names.StopAnnotation, "")
		}),
		expectReady(counts{osds: 3, mons: 3}),
	}
	if _, err := kittest.Play(t, kittest.Scenario{World: newCheckedWorld, Acts: acts, Settle: 65 * time.Second}, 0, kittest.Before); err != nil {
		t.Fatal(err)
	}
	if len(found) > 0 {
		t.Errorf("these problems were stored, want only work in progress:\n%s", strings.Join(found, "\n"))
	}
}
