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
	"github.com/castellan-storage/castellan/internal/ceph"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
	"github.com/castellan-storage/castellan/internal/testing/testlevel"
	"github.com/castellan-storage/castellan/test/lib/sim"
)

// A consent is a suffix of the confirmation with which the user accepts a risk. The consent OneCopyFewer lets the
// operator stop a working OSD that cannot be drained. It lapses after osdMaintenanceTimeout.

// limitConsentTo4Minutes sets osdMaintenanceTimeout, after which a consent lapses.
func (stepBuilder) limitConsentTo4Minutes() kittest.Act {
	return step.editCluster(func(cl *cephv1.CephCluster) { cl.Spec.DisruptionManagement.OSDMaintenanceTimeout = 4 })
}

// waitMinutesInCeph lets minutes pass for Ceph too, which marks an OSD out after ten.
func (stepBuilder) waitMinutesInCeph(minutes int) kittest.Act {
	return step.act(fmt.Sprintf("%d minutes pass for Ceph", minutes), func(_ context.Context, env *testEnv) error {
		const ticksPerMinute = 12
		env.ceph.Tick(ticksPerMinute * minutes)
		return nil
	})
}

// wantNoout asserts that exactly these OSDs have the flag noout, and that they are in.
func (stepBuilder) wantNoout(ids ...int) kittest.Act {
	return step.expect(fmt.Sprintf("%v have noout", ids), func(ctx context.Context, env *testEnv) error {
		m, err := cephosd.New(env.ceph).Dump(ctx)
		for _, o := range m.OSDs {
			if want := slices.Contains(ids, o.ID); o.Is("noout") != want || want && !bool(o.In) {
				return fmt.Errorf("osd.%d is %v and in: %v, want noout on exactly %v", o.ID, o.State, o.In, ids)
			}
		}
		return err
	})
}

// wantNoNoout asserts that no OSD has the flag noout.
func (stepBuilder) wantNoNoout() kittest.Act { return step.wantNoout() }

func (stepBuilder) wantNoneNearfull() kittest.Act {
	return step.expect("no OSD is nearfull", func(ctx context.Context, env *testEnv) error {
		usage, err := cephosd.New(env.ceph).DF(ctx)
		for _, o := range usage.Nodes {
			if o.Utilization > 85 {
				return fmt.Errorf("osd.%d is %.0f %% full, want at most 85", o.ID, o.Utilization)
			}
		}
		return err
	})
}

// wantRefusedAndRunning asserts that an OSD runs and gets updates, and that its request is refused and has no consent.
func (stepBuilder) wantRefusedAndRunning(id int) []kittest.Act {
	released := step.expect(fmt.Sprintf("osd.%d is in service", id), func(ctx context.Context, env *testEnv) error {
		var d appsv1.Deployment
		err := env.client.Get(ctx, client.ObjectKey{Namespace: env.ns, Name: spec.Name(id)}, &d)
		if !slices.Contains(env.ceph.RunningOSDs(), id) || spec.Replacing(d.Annotations) || spec.ConsentOf(d.Annotations, id) != spec.NoConsent {
			return errors.Join(err, fmt.Errorf("osd.%d is in %q with the request %q, want it to run without a consent",
				id, env.replacementStatus(ctx, id), d.Annotations[names.ReplaceAnnotation]))
		}
		return err
	})

	return steps(
		released,
		step.wantPhase(id, refused, "cannot be drained"),
	)
}

// If the disk is not swapped before the consent lapses, the stopped OSDs run again.
func TestConsentEnds(t *testing.T) {
	playAllWithFaults(t, "the swap never comes", map[string]story{
		"the swap never comes": {
			cluster: threeHostsOneDisk,
			acts: slices.Concat(
				steps(
					step.limitConsentTo4Minutes(),
					step.requestWithConsent(spec.OneCopyFewer, 0),
					step.wantPhase(0, readyForSwap, "starts again"),
					step.wantNoout(0),
				),
				step.waitMinutes(5),
				step.wantRefusedAndRunning(0),
				steps(
					step.wantNoneDestroyed(),
					step.wantAllPGsClean(),
					step.wantNoNoout(),
				),
			),
		},
		"a disk with two OSDs": {
			cluster: threeHostsOneSharedDisk,
			acts: slices.Concat(
				steps(
					step.limitConsentTo4Minutes(),
					step.requestWithConsent(spec.OneCopyFewer, 0, 1),
					step.wantNoout(0, 1),
				),
				step.waitMinutes(6),
				step.wantRefusedAndRunning(0),
				step.wantRefusedAndRunning(1),
				steps(
					step.requestWithConsent(spec.OneCopyFewer, 0, 1),
					step.swapShared(dataDisk),
					step.wantAllReplaced(),
					step.wantNoNoout(),
				),
				step.waitMinutes(1), // Ceph marks the OSD out about now, so the cluster is not steady yet
			),
		},
	})
}

// A consent stops one disk at a time, and only soon after it is given. It must not take effect later, when nobody is
// there to swap the disk.
func TestConsentIsForOneDisk(t *testing.T) {
	testlevel.Slow(t)
	larger := func(d *sim.Disk) { d.Size *= 2 }
	markTwoOut := step.act("the user marks two OSDs out", func(ctx context.Context, env *testEnv) error {
		env.requested[0], env.requested[1] = true, true
		return errors.Join(cephosd.Out(0).Do(ctx, env.ceph), cephosd.Out(1).Do(ctx, env.ceph))
	})
	acceptOneCopyFewer := func(ids ...int) kittest.Act { return step.requestWithConsent(spec.OneCopyFewer, ids...) }
	stopOSD0ForSwap := steps(
		step.limitConsentTo4Minutes(),
		step.fillSixDisksToPercent(55),
		acceptOneCopyFewer(0),
		step.wantPhase(0, readyForSwap, "pull the disk"),
	)
	setDoNotReconcile := func(on bool) kittest.Act {
		return step.act(fmt.Sprintf("osd.0 has do-not-reconcile: %t", on), func(ctx context.Context, env *testEnv) error {
			return env.editDeployment(ctx, 0, func(d *appsv1.Deployment) {
				delete(d.Labels, names.DoNotReconcileLabel)
				if on {
					d.Labels[names.DoNotReconcileLabel] = "true"
				}
			})
		})
	}

	playAll(t, map[string]story{
		"the consent does not outlast a do-not-reconcile label": {
			cluster: threeHostsOneDisk,
			acts: slices.Concat(
				steps(
					setDoNotReconcile(true),
					acceptOneCopyFewer(0),
					setDoNotReconcile(false),
				),
				step.wantRefusedAndRunning(0),
			),
		},
		"only one OSD of a disk": {
			cluster: threeHostsOneSharedDisk,
			acts: slices.Concat(
				steps(
					step.limitConsentTo4Minutes(),
					step.requestReplacement(1),
					acceptOneCopyFewer(0),
					step.wantPhase(0, refused, "need the same consent"),
				),
				step.waitMinutes(5),
				step.wantRefusedAndRunning(0),
			),
		},
		"the OSDs of a disk one after the other": {
			cluster: threeHostsOneSharedDisk,
			acts: steps(
				acceptOneCopyFewer(0),
				step.waitAMinute(),
				acceptOneCopyFewer(1),
				step.wantPhase(0, readyForSwap, "pull the disk"),
			),
		},

		"three larger disks at once": {
			cluster: threeHostsOneDisk,
			acts: slices.Concat(
				steps(
					acceptOneCopyFewer(0, 1, 2),
					step.wantPhase(0, readyForSwap, anyText),
				),
				step.wantRefusedAndRunning(1),
				step.wantRefusedAndRunning(2),
				steps(
					step.pauseRecovery(),
					step.insertNewDisk("n1", larger),
					acceptOneCopyFewer(1),
					step.wantNotScaledDown(1),
					step.resumeRecovery(),
					step.wantNotScaledDown(1),
					acceptOneCopyFewer(1),
					step.wantPhase(1, readyForSwap, anyText),
					step.insertNewDisk("n2", larger),
				),
				step.wantRefusedAndRunning(2),
				steps(
					acceptOneCopyFewer(2),
					step.insertNewDisk("n3", larger),
					step.wantOSDs(osdCount{total: 3, in: 3}),
					step.wantAllPGsClean(),
					step.wantNoNoout(),
				),
			),
		},
		"a second disk of the same host": {
			cluster: threeHostsTwoDisks,
			acts: slices.Concat(
				steps(
					step.fillSixDisksToPercent(55),
					acceptOneCopyFewer(1),
					acceptOneCopyFewer(0),
					step.wantPhase(1, readyForSwap, anyText),
				),
				step.wantRefusedAndRunning(0),
				steps(step.wantPhase(0, refused, "wait until osd.1 runs again")),
			),
		},
		"two OSDs that are out": {
			cluster: threeHostsOneDisk,
			acts: steps(
				markTwoOut,
				acceptOneCopyFewer(0, 1),
				step.wantPhase(0, readyForSwap, "pull the disk"),
				step.wantNotScaledDown(1),
			),
		},
		"the consent lapses before the PGs are clean": {
			cluster: threeHostsOneDisk,
			acts: slices.Concat(
				steps(
					step.limitConsentTo4Minutes(),
					acceptOneCopyFewer(0),
					step.pauseRecovery(),
					step.swapDisk(0),
					acceptOneCopyFewer(1),
				),
				step.waitMinutes(5),
				steps(
					step.resumeRecovery(),
					step.wantAllPGsClean(),
				),
				step.wantRefusedAndRunning(1),
			),
		},
		"the consent of a refused request is not used later": {
			cluster: threeHostsOneDisk,
			acts: slices.Concat(
				steps(
					step.breakOSD(1),
					acceptOneCopyFewer(0),
					step.wantPhase(0, refused, "start any other OSD"),
					step.repairOSD(1),
					step.wantAllPGsClean(),
				),
				step.wantRefusedAndRunning(0),
			),
		},
		"with room, the consent changes nothing": {
			cluster: threeHostsTwoDisks,
			acts: steps(
				step.pauseRecovery(),
				acceptOneCopyFewer(0),
				step.wantPhase(0, cephv1.OSDReplacementDraining, anyText),
				step.wantNotScaledDown(0),
				step.wantNoNoout(),
				step.resumeRecovery(),
				step.swapDisk(0),
				step.wantReplaced(0),
			),
		},

		"the swap comes late": {
			cluster: threeHostsTwoDisks,
			acts: slices.Concat(
				stopOSD0ForSwap,
				step.waitMinutes(5),
				step.wantRefusedAndRunning(0),
				steps(
					step.swapDisk(0),
					step.wantReplaced(0),
					step.wantAllPGsClean(),
				),
			),
		},
		"the new disk never comes": {
			cluster: threeHostsTwoDisks,
			acts: slices.Concat(
				stopOSD0ForSwap,
				steps(step.pullDisk(0)),
				step.waitMinutes(12),
				steps(
					step.waitMinutesInCeph(30),
					step.wantNoout(0),
					step.wantNoneNearfull(),
					step.insertNewDisk("n1"),
					step.wantReplaced(0),
					step.wantNoNoout(),
				),
			),
		},
		"the new disk cannot be prepared": {
			cluster: threeHostsTwoDisks,
			acts: slices.Concat(
				stopOSD0ForSwap,
				steps(
					step.failNextPrepares(1),
					step.swapDisk(0),
				),
				step.waitMinutes(12),
				steps(
					step.waitMinutesInCeph(30),
					step.wantNoout(0),
					step.wantNoneNearfull(),
					step.annotate(names.ReplaceAbandonAnnotation, spec.AbandonConfirmation(0), 0),
					step.wantPhase(0, cephv1.OSDReplacementAbandoning, "above the nearfull ratio"),
					step.unannotate(names.ReplaceAbandonAnnotation, 0),
					step.waitAMinute(),
					step.wantReplaced(0),
					step.wantNoNoout(),
				),
			),
		},
		"a failed attempt leaves the id claimed": {
			cluster: threeHostsTwoDisks,
			acts: slices.Concat(
				stopOSD0ForSwap,
				steps(
					step.act("the first attempt dies", func(_ context.Context, env *testEnv) error {
						env.sim.Replacing(func(r *sim.Replacements) { r.FailMake = []sim.Failure{{Message: "killed", Claimed: true}} })
						return nil
					}),
					step.swapDisk(0),
					step.wantNoout(0),
					step.deleteJob(spec.MakeName(0)),
					step.wantReplaced(0),
					step.wantNoneNearfull(),
					step.wantNoNoout(),
				),
			),
		},
	})
}

// A request without a consent never costs a disk whose OSD is down for another reason.
func TestOnlyADeadDiskNeedsNoConsent(t *testing.T) {
	testlevel.Slow(t)
	nameSpareDisk := step.act("a spare disk is named", func(ctx context.Context, env *testEnv) error {
		disk := env.plug("n3", "sdc", 1)
		return env.editDeployment(ctx, 2, func(d *appsv1.Deployment) { d.Annotations[names.ReplaceWithAnnotation] = disk.Links[0] })
	})
	setCordoned := func(on bool) kittest.Act {
		return step.act(fmt.Sprintf("n3 is cordoned: %t", on), func(ctx context.Context, env *testEnv) error {
			var node corev1.Node
			err := env.client.Get(ctx, client.ObjectKey{Name: "n3"}, &node)
			node.Spec.Unschedulable = on
			return errors.Join(err, env.client.Update(ctx, &node))
		})
	}
	setMaintenanceNode := func(node string) kittest.Act {
		return step.editCluster(func(cl *cephv1.CephCluster) {
			cl.Annotations = map[string]string{names.NodeMaintenanceAnnotation: node}
		})
	}
	setNoup := step.runCephCommand("osd set-group", "flags", "noup", "who", []string{ceph.OSDName(2)})
	scaleDown := step.act("scale osd.2 to 0", func(ctx context.Context, env *testEnv) error {
		return env.editDeployment(ctx, 2, func(d *appsv1.Deployment) { d.Spec.Replicas = new(int32(0)) })
	})

	wantNewUUID := step.expect("osd.2 has a new disk", func(ctx context.Context, env *testEnv) error {
		if m, err := cephosd.New(env.ceph).Dump(ctx); err != nil || m.OSDs[2].UUID == env.oldUUID[2] {
			return errors.Join(err, fmt.Errorf("osd.2 is in %q, want it to have a new UUID", env.replacementStatus(ctx, 2)))
		}
		return nil
	})

	// downBecause has osd.2 go down for a cause other than its disk. Its replacement must wait, with the given phase and
	// text, and go on after the remedy that the status gives.
	downBecause := func(cause kittest.Act, phase cephv1.OSDReplacementPhase, text string, remedy ...kittest.Act) story {
		return story{
			cluster: threeHostsOneDisk,
			acts: slices.Concat(
				steps(
					step.requestReplacement(2), // while the OSD still works
					cause,
					step.breakOSD(2),
				),
				step.waitMinutes(7),
				steps(
					step.wantNoneDestroyed(),
					step.wantPhase(2, phase, text),
				),
				remedy,
				steps(nameSpareDisk),
				step.waitMinutes(5),
				steps(wantNewUUID),
			),
		}
	}

	giveConsent := steps(
		step.wantPhase(2, refused, "osd replace 2 --one-copy-fewer"),
		step.requestWithConsent(spec.OneCopyFewer, 2),
	)
	playAll(t, map[string]story{
		"a cordon":    downBecause(setCordoned(true), accepted, "return the node to service", setCordoned(false)),
		"maintenance": downBecause(setMaintenanceNode("n3"), accepted, "return the node to service", setMaintenanceNode("")),
		"noup":        downBecause(setNoup, refused, "noup", giveConsent...),
		"scaled to 0": downBecause(scaleDown, refused, "scaled to 0", giveConsent...),
		"a consent for an OSD that is down on a cordoned node": {
			cluster: threeHostsOneDisk,
			acts: steps(
				step.requestReplacement(2),
				setCordoned(true),
				step.breakOSD(2),
				step.wantPhase(2, accepted, "osd replace 2 --one-copy-fewer"),
				step.requestWithConsent(spec.OneCopyFewer, 2),
				step.wantPhase(2, readyForSwap, "uncordon it"),
			),
		},
		"a consent on a cordoned node": {
			cluster: threeHostsOneDisk,
			acts: steps(
				setCordoned(true),
				step.requestWithConsent(spec.OneCopyFewer, 2),
				step.wantPhase(2, readyForSwap, "uncordon it"),
				step.swapDisk(2),
				setCordoned(false),
				step.wantReplaced(2),
			),
		},
		"a restart": {
			cluster: threeHostsOneDisk,
			acts: slices.Concat(
				steps(
					step.requestReplacement(2),
					step.breakOSD(2),
					step.wantPhase(2, accepted, "counts as dead if"),
					step.repairOSD(2),
				),
				step.wantRefusedAndRunning(2),
			),
		},
		"dead for long": {
			cluster: threeHostsOneDisk,
			acts: slices.Concat(
				steps(step.breakOSD(2)),
				step.waitMinutes(5),
				steps(
					step.requestReplacement(2),
					step.wantPhase(2, readyForSwap, "pull the disk"),
					step.wantNoNoout(),
					step.waitAMinute(), // Ceph now marks the OSD out, ten minutes after it went down
					step.wantPhase(2, readyForSwap, "pull the disk"),
				),
			),
		},
	})
}

// No drain may push another OSD above the nearfull ratio, even if the data grows after the request was accepted.
func TestNoDrainOverfills(t *testing.T) {
	testlevel.Slow(t)
	fourHosts := clusterOptions{nodes: 4, disks: 1}
	fillToPercent := func(percent int64) kittest.Act {
		return step.act(fmt.Sprintf("four disks are %d %% full", percent), func(_ context.Context, env *testEnv) error {
			env.ceph.PutData("data", 100000, int64(env.sim.Disks("n1")[0].Size)*4/3*percent/100)
			return nil
		})
	}

	// dataGrowsDuring starts op on osd.0 while there is room, and then adds so much data that the drain would overfill
	// the other disks. The OSD must be in again before the further steps.
	dataGrowsDuring := func(op spec.Operation, then ...kittest.Act) story {
		return story{
			cluster: fourHosts,
			acts: append(steps(
				fillToPercent(40),
				step.pauseRecovery(),
				step.request(op, 0),
				fillToPercent(66),
				step.resumeRecovery(),
				step.waitAMinute(),
				step.wantPhase(0, accepted, "above the nearfull ratio"),
				step.wantOSDs(osdCount{total: 4, in: 4}),
				step.wantAllPGsClean(),
				step.wantNoneNearfull(),
			), then...),
		}
	}

	playAll(t, map[string]story{
		"a replacement": {
			cluster: fourHosts,
			acts: steps(
				fillToPercent(66),
				step.requestReplacement(0),
				step.wantPhase(0, refused, "nearfull"),
				step.wantOSDs(osdCount{total: 4, in: 4}),
			),
		},
		"data grows during a replacement": dataGrowsDuring(spec.Replace,
			step.requestWithConsent(spec.OneCopyFewer, 0),
			step.swapDisk(0),
			step.wantReplaced(0),
			step.wantNoneNearfull(),
		),
		"data grows during a removal": dataGrowsDuring(spec.Remove,
			fillToPercent(40),
			step.unannotate(names.RemoveAnnotation, 0),
			step.wantAsBefore(0),
			step.request(spec.Remove, 0),
			step.wantOSDs(osdCount{total: 3, in: 3}),
		),
		"data grows during a migration": dataGrowsDuring(spec.Migrate),

		"the user marks the OSD out after all": dataGrowsDuring(spec.Remove,
			step.pauseRecovery(),
			step.runCephCommand("osd out", "ids", []string{"0"}),
			step.waitAMinute(),
			step.wantPhase(0, accepted, "marked out manually"),
			step.wantOSDs(osdCount{total: 4, in: 3}),
		),
		"data grows before an OSD that is out is abandoned": {
			cluster: fourHosts,
			acts: steps(
				fillToPercent(40),
				step.requestReplacement(0),
				step.wantPhase(0, readyForSwap, anyText),
				fillToPercent(66),
				step.annotate(names.ReplaceAbandonAnnotation, spec.AbandonConfirmation(0), 0),
				step.waitAMinute(),
				step.wantPhase(0, cephv1.OSDReplacementAbandoning, "above the nearfull ratio"),
				fillToPercent(40),
				step.waitAMinute(),
				step.wantOSDs(osdCount{total: 3, in: 3}),
			),
		},
	})
}

// The operator lists only the PGs that lack a copy, because all PGs together have 200 MB of statistics at 3,000 OSDs.
func TestInPlaceReadsOnlyItsOwnPGs(t *testing.T) {
	env, _ := play(t, threeHostsOneDisk,
		step.requestWithConsent(spec.OneCopyFewer, 0),
		step.swapDisk(0),
		step.wantReplaced(0),
	)

	lists := 0
	for _, sent := range env.ceph.Commands() {
		if sent.Prefix != "pg ls" {
			continue
		}
		lists++
		if !strings.Contains(sent.Command, "states") || strings.Contains(sent.Command, "clean") {
			t.Fatalf("the operator has sent %s, want only the PGs that lack a copy to be listed", sent.Command)
		}
	}
	if lists == 0 {
		t.Error("no PGs were listed, want those that lack a copy")
	}
}
