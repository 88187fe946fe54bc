package replace

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
	"github.com/castellan-storage/castellan/internal/testing/testlevel"
	"github.com/castellan-storage/castellan/test/lib/sim"
)

// problemOf returns the problem with a reason in the CephCluster's status, or the zero value.
func (env *testEnv) problemOf(ctx context.Context, reason string) cephv1.Problem {
	for _, problem := range env.cluster(ctx).Status.Problems {
		if problem.Reason == reason {
			return problem
		}
	}
	return cephv1.Problem{}
}

// wantProblem asserts that the status has a problem with the reason and severity, whose message and remedy contain all texts.
func (stepBuilder) wantProblem(reason string, severity cephv1.Severity, texts ...string) kittest.Act {
	return step.expect("the problem "+reason, func(ctx context.Context, env *testEnv) error {
		got := env.problemOf(ctx, reason)
		isMissing := func(text string) bool { return !strings.Contains(got.String(), text) }
		if got.Severity != severity || slices.ContainsFunc(texts, isMissing) {
			return fmt.Errorf("the problem %s is %s %q, want %s with %q:\n%s", reason, got.Severity, got, severity, texts, env.statusText(ctx))
		}
		return nil
	})
}

func (stepBuilder) wantNoProblem(reason string) kittest.Act { return step.wantProblem(reason, "") }

// The request for an OSD that is already down takes no copy away. A request that was made while the OSD worked would.
func TestRequestForAnOSDThatIsDown(t *testing.T) {
	setNoUp := step.runCephCommand("osd set", "key", "noup")
	unsetNoUp := step.runCephCommand("osd unset", "key", "noup")
	requestAndFail := step.act("the OSD fails before the operator has seen the request", func(ctx context.Context, env *testEnv) error {
		world := &kittest.World{Data: env}
		return errors.Join(step.requestRebuildOnSameDisk(2).Do(ctx, world), step.breakOSD(2).Do(ctx, world))
	})

	playAllWithFaults(t, "it is rebuilt at once", map[string]story{
		"it is rebuilt at once": {cluster: threeHostsOneDisk, acts: steps(
			step.damageStore(2),
			step.requestRebuildOnSameDisk(2),
			step.wantReplaced(2),
			step.wantAllPGsClean(),
		)},
	})

	playAll(t, map[string]story{
		"whatever keeps it down": {cluster: threeHostsOneDisk, acts: steps(
			setNoUp,
			step.breakOSD(2),
			step.requestReplacement(2),
			step.wantPhase(2, readyForSwap, "pull the disk"),
		)},
		"it goes down before the request is accepted": {cluster: threeHostsOneDisk, acts: steps(
			requestAndFail,
			step.wantPhase(2, accepted, "counts as dead if"),
			step.wantNoneDestroyed(),
		)},
		"PGs need it": {cluster: threeHostsOneDisk, acts: steps(
			step.breakOSD(1),
			step.damageStore(2),
			step.requestRebuildOnSameDisk(2),
			step.wantPhase(2, refused, "Ceph needs it"),
			step.wantNoneDestroyed(),
		)},
		"the statistics are old": {cluster: threeHostsOneDisk, acts: steps(
			step.setPGStatsFrozen(true),
			step.damageStore(2),
			step.requestRebuildOnSameDisk(2),
			step.wantPhase(2, accepted, "not known yet whether Ceph has all data"),
			step.wantNoneDestroyed(),
		)},
		"it goes down after the request, and the refusal's remedy leads on": {cluster: threeHostsOneDisk, acts: slices.Concat(
			steps(
				step.requestRebuildOnSameDisk(2),
				setNoUp,
				step.damageStore(2),
			),
			step.waitMinutes(6),
			steps(
				step.wantPhase(2, refused, "ceph osd unset noup"),
				step.wantPhase(2, refused, "missing already: kubectl castellan -n rook-ceph osd replace 2 --one-copy-fewer"),
				step.wantNoneDestroyed(),
				step.requestWithConsent(spec.OneCopyFewer, 2),
				unsetNoUp,
				step.wantReplaced(2),
			),
		)},
	})
}

func TestSoundSwapIsNoProblem(t *testing.T) {
	wantOnlyWaits := step.expect("nothing needs a person", func(ctx context.Context, env *testEnv) error {
		for _, problem := range env.cluster(ctx).Status.Problems {
			if problem.NeedsPerson() && problem.Subject == "osd.0" {
				return fmt.Errorf("want no problem of osd.0, got %+v", problem)
			}
		}
		return nil
	})

	play(t, fourHostsTwoDisks,
		step.requestReplacement(0),
		step.wantPhase(0, readyForSwap, "(remedy: put a blank disk into node n1"),
		wantOnlyWaits,
		step.swapDisk(0),
		step.wantReplaced(0),
	)
}

func TestLostVolumeLeadsToANewOneAndTheOldPVCsAreReported(t *testing.T) {
	loseVolume := step.act("the volume of osd.1 is gone", func(ctx context.Context, env *testEnv) error {
		var all corev1.PodList
		if err := env.client.List(ctx, &all, client.MatchingLabels{"app": spec.App, names.OSDIDLabel: "1"}); err != nil {
			return err
		}

		var pvc corev1.PersistentVolumeClaim
		if err := env.client.Get(ctx, client.ObjectKey{Namespace: env.ns, Name: all.Items[0].Labels[names.PVCLabel]}, &pvc); err != nil {
			return err
		}
		pvc.Status.Phase = corev1.ClaimLost
		return env.client.Status().Update(ctx, &pvc)
	})

	deletePVCs := step.act("the user runs the command", func(ctx context.Context, env *testEnv) error {
		_, pvcs, _ := strings.Cut(env.problemOf(ctx, "UnusedPVCs").Remedy[0].Command, "kubectl -n rook-ceph delete pvc ")
		for name := range strings.FieldsSeq(pvcs) {
			if err := env.client.Delete(ctx, &corev1.PersistentVolumeClaim{Namespace: env.ns, Name: name}); err != nil {
				return err
			}
		}
		return nil
	})

	play(t, threeHostsOnPVCs(),
		loseVolume,
		step.damageStore(1),
		step.wantProblem("OSDDown", cephv1.Blocked, "osd.1 went down: the volume of its PVC", "kubectl castellan -n rook-ceph osd replace 1"),
		step.pauseRecovery(),
		step.requestReplacement(1),
		step.wantReplaced(1),
		step.wantNoProblem("UnusedPVCs"),
		step.resumeRecovery(),
		step.waitAMinute(),
		step.wantProblem("UnusedPVCs", cephv1.Warning, "of the former osd.1"),
		deletePVCs,
		step.wantPVCs(6),
		step.wantNoProblem("UnusedPVCs"),
	)
}

func TestDiskOfAPurgedOSDIsNamedIfItIsNeeded(t *testing.T) {
	purge := func(id int) kittest.Act {
		return step.act("the user purges the OSD", func(ctx context.Context, env *testEnv) error {
			env.requested[id] = true
			return cephosd.PurgeUnchecked(id).Do(ctx, env.ceph)
		})
	}
	wipe := step.act("the user wipes the disk", func(_ context.Context, env *testEnv) error {
		_, disk := env.sim.DiskOfOSD(env.oldUUID[2])
		env.sim.Replacing(func(*sim.Replacements) { disk.OSD = nil })
		return nil
	})
	deleteDeployment := step.act("the user deletes the Deployment", func(ctx context.Context, env *testEnv) error {
		return env.client.Delete(ctx, &appsv1.Deployment{Namespace: env.ns, Name: spec.Name(2)})
	})

	playAll(t, map[string]story{
		"three hosts": {cluster: threeHostsOneDisk, acts: steps(
			step.damageStore(2),
			purge(2),
			step.wantProblem("OSDPurged", cephv1.Blocked, "node n3 still has its disk", "destroys the outdated copies of osd.2", "wipefs --all /dev/disk/by-id/"),
			step.breakOSD(1),
			step.wantProblem("OSDPurged", cephv1.Blocked, "(remedy: keep its disk as it is until all PGs are active and none lacks data"),
			step.repairOSD(1),
			deleteDeployment,
			wipe,
			step.rescan(),
			step.wantOSDs(osdCount{total: 3, in: 3}),
			step.wantNoProblem("OSDPurged"),
		)},
		"enough hosts": {cluster: fourHostsTwoDisks, acts: steps(
			step.damageStore(2),
			purge(2),
			deleteDeployment,
			step.wantNoProblem("OSDPurged"),
		)},
	})
}

// With so few PGs, CRUSH gives a small disk or its neighbor more than their share. The shares alone would fit.
func TestWeightOfASmallerDiskChangesUntilThePGsFit(t *testing.T) {
	testlevel.Slow(t)
	wantNoneNearfull := step.expect("no OSD is nearfull", func(ctx context.Context, env *testEnv) error {
		usage, err := cephosd.New(env.ceph).DF(ctx)
		for _, osd := range usage.Nodes {
			if osd.Utilization > 85 {
				return fmt.Errorf("osd.%d is %.0f %% full", osd.ID, osd.Utilization)
			}
		}
		return err
	})

	all := map[string]story{}
	for id, node := range map[int]string{0: "n1", 2: "n2", 4: "n3"} {
		all[node] = story{cluster: threeHostsTwoDisks, acts: steps(
			step.fillSixDisksToPercent(60),
			step.pullDisk(id),
			step.requestReplacement(id),
			step.insertNewDisk(node, scaledToPercent(60)),
			step.waitAMinute(),
			step.waitAMinute(),
			step.wantAllPGsClean(),
			wantNoneNearfull,
		)}
	}
	playAll(t, all)
}
