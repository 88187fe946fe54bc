package replace

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/testing/testlevel"
)

// These tests cover osdsPerDevice: 2. Pulling such a disk takes both of its OSDs away, so each needs a request, and
// they are replaced together. The tests track osd.0 and the OSD that shares its disk; "all" in a step means these two.

// Two OSDs on one disk: the first annotation alone is refused and names the other; both
// together are replaced as one, each on its share of the new disk.
func TestTwoOSDsOnADisk(t *testing.T) {
	testlevel.Slow(t)
	env, _ := play(t, twoOSDsPerDisk,
		step.trackOSDsSharing(dataDisk),
		step.act("ask for one", func(ctx context.Context, env *testEnv) error {
			return env.editDeployment(ctx, 0, func(d *appsv1.Deployment) { d.Annotations[names.ReplaceAnnotation] = spec.Confirmation(0) })
		}),
		step.wantPhase(0, cephv1.OSDReplacementRefused, "osd replace 0 1"), // the request that covers the other OSD too
		step.requestReplacementOfAll(),
		step.wantAllInPhase(cephv1.OSDReplacementReadyForSwap, "pull the disk"),
		step.swapShared(dataDisk),
		step.wantAllReplaced(),
		step.act("they share the new disk", func(ctx context.Context, env *testEnv) error {
			ids, d, _ := env.findOSDsSharing(ctx, 0, dataDisk)
			if !slices.Equal(ids, env.trackedIDs()) || len(d.Volumes) != 2 {
				return fmt.Errorf("the OSDs %v are on disk %s, want %v on two volumes", ids, d.Serial, env.trackedIDs())
			}
			return nil
		}),
	)

	if n := env.countEvents(spec.Name(0), "OSDReplaceRefused", "osd replace 0 1"); n != 1 {
		t.Errorf("the refusal was reported %d times, want once: %v", n, env.events)
	}
}

// Both OSDs of a disk are replaced, wherever the operator crashes.
func TestCrashTwoOSDsOnADisk(t *testing.T) {
	testlevel.Slow(t)
	for name, o := range map[string]clusterOptions{"plain": twoOSDsPerDisk, "encrypted": twoEncryptedOSDsPerDisk} {
		t.Run(name, func(t *testing.T) {
			playWithCrashes(t, o,
				step.enforceInvariants(),
				step.trackOSDsSharing(dataDisk),
				step.requestReplacementOfAll(),
				step.wantAllInPhase(cephv1.OSDReplacementReadyForSwap, "pull the disk"),
				step.swapShared(dataDisk),
				step.wantAllReplaced(),
			)
		})
	}
}

// Cancelling one of two OSDs during the drain stops neither, and repeating the request resumes the
// replacement.
func TestCancelOneOfTwo(t *testing.T) {
	testlevel.Slow(t)
	pauseRecovery := step.act("hold the recovery", func(ctx context.Context, env *testEnv) error {
		return cephosd.SetFlag("norecover").Do(ctx, env.ceph)
	})
	cancelSecondAndResume := step.act("take back the other", func(ctx context.Context, env *testEnv) error {
		second := env.trackedIDs()[1]
		if err := env.editDeployment(ctx, second, func(d *appsv1.Deployment) { delete(d.Annotations, names.ReplaceAnnotation) }); err != nil {
			return err
		}
		return cephosd.UnsetFlag("norecover").Do(ctx, env.ceph)
	})

	play(t, twoOSDsPerDisk,
		step.trackOSDsSharing(dataDisk),
		pauseRecovery,
		step.requestReplacementOfAll(),
		step.wantAllInPhase(cephv1.OSDReplacementDraining, anyText),
		cancelSecondAndResume,
		step.act("nothing is stopped", func(ctx context.Context, env *testEnv) error {
			m, err := cephosd.New(env.ceph).Dump(ctx)
			ids := env.trackedIDs()
			first, second := ids[0], ids[1]
			requested, _ := m.Find(first)
			withdrawn, _ := m.Find(second)
			status := env.replacementStatus(ctx, 0)

			requestedIsUpAndOut := bool(requested.Up) && !bool(requested.In)
			withdrawnIsUpAndIn := bool(withdrawn.Up) && bool(withdrawn.In)
			if err != nil || !requestedIsUpAndOut || !withdrawnIsUpAndIn || !strings.Contains(status, "cannot join the replacement") {
				return fmt.Errorf("want the first OSD up and out, the second up and in, and a status that it cannot join; got %+v, %+v, %q: %w",
					requested, withdrawn, status, err)
			}
			return nil
		}),
		step.requestReplacementOfAll(),
		step.wantAllInPhase(cephv1.OSDReplacementReadyForSwap, "pull the disk"),
		step.swapShared(dataDisk),
		step.wantAllReplaced(),
	)
}
