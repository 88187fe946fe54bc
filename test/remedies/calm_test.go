package remedies

import (
	"slices"
	"testing"
	"time"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/plugin"
)

// Work in progress is no problem, and needs nobody. TestHealthyRestoreIsCalm in test/crash checks the same for a restore.

// expectCalm checks the status after each round from now on, unless excused returns true.
func (w *world) expectCalm(excused func() bool) {
	w.afterRound = func() error {
		status, err := w.user.Status(w.T.Context())
		if err != nil || excused() {
			return err
		}
		return status.Calm()
	}
}

func never() bool { return false }

func TestHealthyInstallIsCalm(t *testing.T) {
	t.Parallel()
	w := emptyWorld(t, 3)
	w.expectCalm(never)
	w.install()
}

func TestHealthyRolloutIsCalm(t *testing.T) {
	t.Parallel()
	const image = "quay.io/ceph/ceph:v20.2.5"
	w := emptyWorld(t, 3)
	w.Sim.Versions = map[string]string{image: "20.2.5"}
	w.install()

	w.expectCalm(never)
	w.Edit(func(cl *cephv1.CephCluster) { cl.Spec.CephVersion.Image = image })
	w.pass(10 * time.Minute)

	w.must(w.healthy())
	if got := w.Get().Status.CephVersion.Image; got != image {
		t.Errorf("the cluster runs %s, want %s", got, image)
	}
}

// The swap itself is the one step that needs a person.
func TestHealthyReplacementIsCalm(t *testing.T) {
	t.Parallel()
	w := emptyWorld(t, 4)
	w.install()
	old := w.osd(1)

	awaitsSwap := func() bool {
		return slices.ContainsFunc(plugin.ReplacementsOf(w.Get()), func(r cephv1.OSDReplacement) bool { return r.Phase == cephv1.OSDReplacementReadyForSwap })
	}
	w.expectCalm(awaitsSwap)
	w.plugin("osd replace 1")
	w.pass(5 * time.Minute)
	if !awaitsSwap() {
		t.Fatalf("the replacements are %+v, want one that waits for the swap", plugin.ReplacementsOf(w.Get()))
	}

	w.swap(old)
	w.pass(10 * time.Minute)

	w.must(w.healthy())
	if w.osd(1).uuid == old.uuid {
		t.Error("osd.1 has not been replaced")
	}
}
