package replace

import (
	"context"
	"fmt"
	"slices"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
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

// A replacement is "in place" if the OSD cannot be drained first, because its data has nowhere else to go.

// A dead disk is replaced in place on request. A working disk also needs the consent to run with one copy fewer.
func TestInPlace(t *testing.T) {
	deadDisk := steps(
		step.enforceInvariants(),
		step.pullDisk(2),
		step.insertNewDisk("n3"),
		step.requestReplacement(2),
		step.wantReplaced(2),
		step.wantOSDs(osdCount{total: 3, in: 3}),
		step.wantAllPGsClean(),
	)

	playAllWithFaults(t, "a dead disk", map[string]story{
		"a dead disk":           {cluster: threeHostsOneDisk, acts: deadDisk},
		"a dead encrypted disk": {cluster: threeHostsOneEncryptedDisk, acts: deadDisk},
		"the request comes first": {
			cluster: threeHostsOneDisk,
			acts: steps(
				step.enforceInvariants(),
				step.pullDisk(2),
				step.requestReplacement(2),
				step.wantPhase(2, readyForSwap, "keep the old disk"),
				step.wantNoneDestroyed(),
				step.wantNotScaledDown(2),
				step.insertNewDisk("n3"),
				step.rescan(),
				step.wantReplaced(2),
				step.wantAllPGsClean(),
			),
		},
		"a working disk": {
			cluster: threeHostsOneDisk,
			acts: steps(
				step.enforceInvariants(),
				step.requestReplacement(0),
				step.wantPhase(0, refused, "kubectl castellan -n rook-ceph osd replace 0 --one-copy-fewer"),
				step.requestWithConsent(spec.OneCopyFewer, 0),
				step.wantPhase(0, readyForSwap, "pull the disk"),
				step.wantNoneDestroyed(),
				step.swapDisk(0),
				step.wantReplaced(0),
				step.wantAllPGsClean(),
			),
		},
		"a working disk with two OSDs": {
			cluster: threeHostsOneSharedDisk,
			acts: steps(
				step.enforceInvariants(),
				step.requestWithConsent(spec.OneCopyFewer, 0, 1),
				step.wantAllInPhase(readyForSwap, "pull the disk"),
				step.wantNoneDestroyed(),
				step.swapShared(dataDisk),
				step.wantAllReplaced(),
				step.wantAllPGsClean(),
			),
		},
		"cancelled": {
			cluster: threeHostsOneDisk,
			acts: steps(
				step.enforceInvariants(),
				step.requestWithConsent(spec.OneCopyFewer, 0),
				step.wantPhase(0, readyForSwap, anyText),
				step.cancelReplacement(0),
				step.wantAsBefore(0),
				step.wantAllPGsClean(),
			),
		},
	})
}

// With two disks per host, the other disk cannot take all the data once they are about 45 % full.
func TestInPlaceOnFullDisks(t *testing.T) {
	testlevel.Slow(t)
	markOut := step.act("the mons mark osd.0 out", func(ctx context.Context, env *testEnv) error {
		env.requested[0] = true
		return cephosd.Out(0).Do(ctx, env.ceph)
	})
	finishSwap := steps(
		step.waitAMinute(),
		step.wantPhase(0, readyForSwap, "pull the disk"),
		step.insertNewDisk("n1"),
		step.wantReplaced(0),
		step.wantOSDs(osdCount{total: 6, in: 6}),
		step.wantAllPGsClean(),
	)

	all := map[string]story{
		"a drain that runs out of room": {
			cluster: threeHostsTwoDisks,
			acts: slices.Concat(
				steps(
					step.pauseRecovery(),
					step.requestReplacement(0),
					step.fillSixDisksToPercent(70),
					step.resumeRecovery(),
					step.waitAMinute(),
					step.wantPhase(0, accepted, "osd replace 0 --one-copy-fewer"),
					step.requestWithConsent(spec.OneCopyFewer, 0),
				),
				finishSwap,
			),
		},
		"a working disk is refused": {
			cluster: threeHostsTwoDisks,
			acts: steps(
				step.fillSixDisksToPercent(70),
				step.requestReplacement(0),
				step.wantPhase(0, refused, "osd replace 0 --one-copy-fewer"),
			),
		},
	}

	for _, percent := range []int64{45, 55, 70} {
		for name, request := range map[string][]kittest.Act{
			"a dead disk": steps(
				step.pullDisk(0),
				step.requestReplacement(0),
			),
			"a dead disk that is out": steps(
				step.pullDisk(0),
				markOut,
				step.requestReplacement(0),
			),
			"a working disk": steps(step.requestWithConsent(spec.OneCopyFewer, 0)),
		} {
			all[fmt.Sprintf("%s at %d percent", name, percent)] = story{
				cluster: threeHostsTwoDisks,
				acts: slices.Concat(
					steps(step.fillSixDisksToPercent(percent)),
					request,
					finishSwap,
				),
			}
		}
	}

	playAll(t, all)
}

// Mistakes and further failures during a replacement in place destroy nothing that Ceph still needs.
func TestInPlaceBadInput(t *testing.T) {
	testlevel.Slow(t)
	osd2AwaitsSwap := steps(
		step.pullDisk(2),
		step.requestReplacement(2),
		step.wantPhase(2, readyForSwap, "pull the disk"),
	)
	addPoolOfSize1 := steps(step.addPool("scratch", "pool_type", "replicated", "size", 1))
	addErasureCodedPool := steps(
		step.runCephCommand("osd erasure-code-profile set", "name", "ec", "profile", []string{"k=2", "m=1", "crush-failure-domain=host"}),
		step.addPool("ec", "pool_type", "erasure", "erasure_code_profile", "ec"),
	)
	scaleDown := step.act("scale osd.0 to 0", func(ctx context.Context, env *testEnv) error {
		return env.editDeployment(ctx, 0, func(d *appsv1.Deployment) { d.Spec.Replicas = new(int32(0)) })
	})

	nameSpareDisk := step.act("a spare disk is named", func(ctx context.Context, env *testEnv) error {
		disk := env.plug("n3", "sdc", 1)
		return env.editDeployment(ctx, 2, func(d *appsv1.Deployment) { d.Annotations[names.ReplaceWithAnnotation] = disk.Links[0] })
	})

	oldDiskBeside := step.act("the old disk is put into another slot", func(_ context.Context, env *testEnv) error {
		disk := env.pulled["n3"]
		disk.Name = "sdc"
		disk.Attach(sim.SATA, 2)
		env.sim.Put("n3", &disk)
		env.protected[disk.Serial] = true
		return nil
	})

	failAtTheStop := step.act("osd.1 fails when osd.2 is scaled down", func(_ context.Context, env *testEnv) error {
		env.tamper = func(ctx context.Context) {
			var d appsv1.Deployment
			if err := env.client.Get(ctx, client.ObjectKey{Namespace: env.ns, Name: spec.Name(2)}, &d); err == nil && *d.Spec.Replicas == 0 {
				env.sim.Break(ceph.OSDName(1), true)
				env.tamper = nil
			}
		}
		return nil
	})

	addDisk := step.act("a disk is added in another slot", func(_ context.Context, env *testEnv) error {
		env.plug("n3", "sdc", 1)
		return nil
	})
	moveToOldSlot := step.act("that disk is moved to the old slot", func(_ context.Context, env *testEnv) error {
		disk := env.sim.Pull("n3", "sdc")
		old := env.pulled["n3"]
		disk.Attach(sim.SATA, old.Port)
		env.sim.Put("n3", disk)
		return nil
	})

	var hidden []*sim.Disk
	hideDisksOfN1 := step.act("a controller hides both disks of n1", func(_ context.Context, env *testEnv) error {
		hidden = []*sim.Disk{env.sim.Pull("n1", "sdb"), env.sim.Pull("n1", "sdc")}
		return nil
	})
	revealDisksOfN1 := step.act("the controller works again", func(_ context.Context, env *testEnv) error {
		for _, disk := range hidden {
			env.sim.Put("n1", disk)
		}
		return nil
	})

	setMinSize := func(pool, n string) kittest.Act {
		return step.runCephCommand("osd pool set", "pool", pool, "var", "min_size", "val", n)
	}
	onThreeDisks := func(parts ...[]kittest.Act) story {
		return story{cluster: threeHostsOneDisk, acts: slices.Concat(parts...)}
	}

	playAll(t, map[string]story{
		"the wrong disk is pulled and put back": onThreeDisks(steps(
			step.requestWithConsent(spec.OneCopyFewer, 0),
			step.pullDisk(1),
			step.insertNewDisk("n2"),
			step.wantPhase(0, accepted, "not all PGs are active and clean"),
			step.wantNotScaledDown(0),
			step.wantNoneDestroyed(),
			step.putDiskBack("n2"),
			step.wantPhase(0, readyForSwap, "pull the disk"),
			step.swapDisk(0),
			step.wantReplaced(0),
			step.wantOSDs(osdCount{total: 3, in: 3}),
			step.wantAllPGsClean(),
		)),
		"the old disk returns": onThreeDisks(
			osd2AwaitsSwap,
			steps(
				step.putDiskBack("n3"),
				step.wantPhase(2, refused, "--one-copy-fewer"),
				step.wantAllPGsClean(),
				step.cancelReplacement(2),
				step.wantAsBefore(2),
			),
		),
		"the wrong disk is pulled in place of the dead one": onThreeDisks(
			steps(
				step.breakOSD(2),
				step.requestReplacement(2),
			),
			step.waitMinutes(4),
			steps(
				step.wantPhase(2, readyForSwap, "pull the disk"),
				step.pullDisk(1),
				step.insertNewDisk("n2"),
				step.wantPhase(2, accepted, "start any other OSD that is down"),
				step.wantNoneDestroyed(),
				step.putDiskBack("n2"),
				step.wantPhase(2, readyForSwap, "pull the disk"),
				step.swapDisk(2),
				step.repairOSD(2),
				step.wantReplaced(2),
				step.wantOSDs(osdCount{total: 3, in: 3}),
				step.wantAllPGsClean(),
			),
		),
		"the old disk returns after the destroy": onThreeDisks(
			osd2AwaitsSwap,
			steps(
				step.failNextPrepares(1),
				step.insertNewDisk("n3"),
				step.wantPhase(2, cephv1.OSDReplacementProvisioning, "mkfs"),
				oldDiskBeside,
				step.deleteJob(spec.MakeName(2)),
				step.wantReplaced(2),
				step.wantOSDs(osdCount{total: 3, in: 3}),
				step.wantAllPGsClean(),
			),
		),
		"a second OSD fails between the stop and the destroy": onThreeDisks(
			osd2AwaitsSwap,
			steps(
				failAtTheStop,
				step.insertNewDisk("n3"),
				step.wantPhase(2, accepted, "Ceph needs the old disk"),
				step.wantNoneDestroyed(),
				step.wantNotScaledDown(2),
				step.repairOSD(1),
				step.wantReplaced(2),
				step.wantAllPGsClean(),
			),
		),
		"a second OSD fails while a working one is stopped": onThreeDisks(steps(
			step.requestWithConsent(spec.OneCopyFewer, 2),
			step.wantPhase(2, readyForSwap, "pull the disk"),
			step.breakOSD(1),
			step.wantNotScaledDown(2),
			step.wantNoneDestroyed(),
			step.repairOSD(1),
			step.wantPhase(2, readyForSwap, "pull the disk"),
			step.swapDisk(2),
			step.wantReplaced(2),
			step.wantAllPGsClean(),
		)),
		"two of three disks are dead": onThreeDisks(steps(
			step.pullDisk(1),
			step.pullDisk(2),
			step.insertNewDisk("n3"),
			step.requestReplacement(2),
			step.wantPhase(2, refused, "lower the min_size"),
			step.wantNoneDestroyed(),
			setMinSize("data", "1"),
			setMinSize(".mgr", "1"),
			step.wantReplaced(2),
			setMinSize("data", "2"),
			setMinSize(".mgr", "2"),
			step.requestReplacement(1),
			step.insertNewDisk("n2"),
			step.wantReplaced(1),
			step.wantAllPGsClean(),
		)),
		"a second OSD fails before the destroy": onThreeDisks(
			osd2AwaitsSwap,
			steps(
				step.breakOSD(1),
				step.insertNewDisk("n3"),
				step.wantPhase(2, accepted, `PGs of pool "data"`),
				step.wantNoneDestroyed(),
				step.repairOSD(1),
				step.wantReplaced(2),
				step.wantAllPGsClean(),
			),
		),
		"the statistics miss the failure": onThreeDisks(steps(
			step.setPGStatsFrozen(true),
			step.pullDisk(2),
			step.insertNewDisk("n3"),
			step.requestReplacement(2),
			step.wantPhase(2, accepted, "not known yet whether Ceph has all data"),
		), step.waitMinutes(15), steps(
			step.wantPhase(2, accepted, "ceph mgr fail"),
			step.wantNoneDestroyed(),
			step.setPGStatsFrozen(false),
			step.wantReplaced(2),
		)),
		"the statistics miss a restart of another OSD": onThreeDisks(
			osd2AwaitsSwap,
			steps(
				step.setPGStatsFrozen(true),
				step.breakOSD(1),
				step.repairOSD(1),
				step.insertNewDisk("n3"),
				step.wantPhase(2, accepted, "not known yet whether Ceph has all data"),
				step.wantNoneDestroyed(),
				step.setPGStatsFrozen(false),
				step.wantReplaced(2),
			),
		),
		"a pool of size 1 on a working disk": onThreeDisks(
			addPoolOfSize1,
			steps(
				step.requestWithConsent(spec.OneCopyFewer, 2),
				step.wantPhase(2, refused, `PGs of pool "scratch"`),
				step.requestWithConsent(spec.AcceptLoss, 2),
				step.wantPhase(2, refused, `PGs of pool "scratch"`),
				step.wantNotScaledDown(2),
			),
		),
		"a pool of size 1 on a dead disk": onThreeDisks(
			addPoolOfSize1,
			steps(
				step.pullDisk(2),
				step.insertNewDisk("n3"),
				step.requestReplacement(2),
				step.wantPhase(2, refused, `PGs of pool "scratch"`),
				step.wantPhase(2, refused, "MiB)"),
				step.wantPhase(2, refused, "osd replace 2 --accept-loss"),
				step.wantNoneDestroyed(),
				step.requestWithConsent(spec.AcceptLoss, 2),
				step.wantReplaced(2),
			),
		),
		"a loss is not accepted for a readable disk": onThreeDisks(
			addPoolOfSize1,
			steps(
				step.breakOSD(2),
				step.requestWithConsent(spec.AcceptLoss, 2),
				nameSpareDisk,
			),
			step.waitMinutes(5),
			steps(
				step.wantPhase(2, destroying, "has not confirmed that its device is lost"),
				step.wantNoneDestroyed(),
				step.repairOSD(2),
				step.cancelReplacement(2),
				step.wantAsBefore(2),
			),
		),
		"erasure coding with one disk dead": onThreeDisks(
			addErasureCodedPool,
			osd2AwaitsSwap,
			steps(
				step.insertNewDisk("n3"),
				step.wantReplaced(2),
				step.wantAllPGsClean(),
			),
		),
		"erasure coding with a working disk": onThreeDisks(
			addErasureCodedPool,
			steps(
				step.requestWithConsent(spec.OneCopyFewer, 2),
				step.wantPhase(2, readyForSwap, "pull the disk"),
				step.swapDisk(2),
				step.wantReplaced(2),
				step.wantAllPGsClean(),
			),
		),
		"erasure coding with two disks down": onThreeDisks(
			addErasureCodedPool,
			steps(
				step.pullDisk(2),
				step.breakOSD(1),
				step.insertNewDisk("n3"),
				step.requestReplacement(2),
				step.wantPhase(2, refused, `PGs of pool "ec"`),
				step.wantNoneDestroyed(),
				step.repairOSD(1),
				step.wantReplaced(2),
				step.wantAllPGsClean(),
			),
		),
		"erasure coding with an outdated shard": onThreeDisks(
			addErasureCodedPool,
			steps(
				step.breakOSD(1),
				step.pullDisk(2),
				step.repairOSD(1),
				step.insertNewDisk("n3"),
				step.requestReplacement(2),
				step.wantPhase(2, refused, `PGs of pool "ec"`),
				step.wantNoneDestroyed(),
				step.putDiskBack("n3"),
				step.cancelReplacement(2),
				step.wantAsBefore(2),
				step.wantAllPGsClean(),
			),
		),
		"a controller hides the disks": onThreeDisks(
			osd2AwaitsSwap,
			step.waitMinutes(10),
			steps(
				step.wantNoneDestroyed(),
				step.putDiskBack("n3"),
				step.cancelReplacement(2),
				step.wantAsBefore(2),
				step.wantAllPGsClean(),
			),
		),
		"a controller hides both disks of a node": {
			cluster: threeHostsTwoDisks,
			acts: slices.Concat(
				steps(
					step.enforceInvariants(),
					hideDisksOfN1,
					step.requestReplacement(0, 1),
				),
				step.waitMinutes(10),
				steps(
					step.wantPhase(0, readyForSwap, "you can cancel"),
					step.wantNoneDestroyed(),
					step.cancelReplacement(0, 1),
					revealDisksOfN1,
					step.wantAsBefore(0, 1),
					step.wantAllPGsClean(),
				),
			),
		},
		"the new disk is too small": onThreeDisks(
			steps(step.fillThreeDisksToPercent(70)),
			osd2AwaitsSwap,
			steps(
				step.insertNewDisk("n3", func(d *sim.Disk) { d.Size = d.Size * 3 / 4 }),
				step.wantPhase(2, readyForSwap, "insert a larger disk"),
				step.wantNoneDestroyed(),
				step.insertNewDisk("n3"),
				step.wantReplaced(2),
			),
		),
		"the new disk holds data": onThreeDisks(
			osd2AwaitsSwap,
			steps(
				step.insertNewDisk("n3", func(d *sim.Disk) { d.FSType = "ext4" }),
				step.wantPhase(2, readyForSwap, "holds a ext4 signature"),
				step.wantNoneDestroyed(),
				step.insertNewDisk("n3"),
				step.wantReplaced(2),
			),
		),
		"an OSD that only restarts is not dead": onThreeDisks(
			steps(
				step.breakOSD(2),
				step.requestReplacement(2),
				step.wantPhase(2, readyForSwap, "pull the disk"),
				step.repairOSD(2),
			),
			step.waitMinutes(5),
			steps(
				step.wantNoneDestroyed(),
				step.wantOSDs(osdCount{total: 3, in: 3}),
				step.breakOSD(2),
				nameSpareDisk,
				step.wantPhase(2, accepted, "counts as dead if"),
				step.wantNoneDestroyed(),
			),
			step.waitMinutes(5),
			steps(
				step.repairOSD(2),
				step.wantReplaced(2),
			),
		),
		"the first attempt on the new disk fails": onThreeDisks(
			osd2AwaitsSwap,
			steps(
				step.failNextPrepares(1),
				step.insertNewDisk("n3"),
				step.wantPhase(2, cephv1.OSDReplacementProvisioning, "mkfs"),
				step.deleteJob(spec.MakeName(2)),
				step.wantReplaced(2),
				step.wantAllPGsClean(),
			),
		),
		"the OSD was scaled down first": onThreeDisks(steps(
			scaleDown,
			step.requestWithConsent(spec.OneCopyFewer, 0),
			step.wantPhase(0, readyForSwap, anyText),
			step.swapDisk(0),
			step.wantReplaced(0),
			step.wantAllPGsClean(),
		)),
		"a scan comes before the request": onThreeDisks(steps(
			step.pullDisk(2),
			step.insertNewDisk("n3"),
			step.rescan(),
			step.requestReplacement(2),
			step.wantReplaced(2),
			step.wantOSDs(osdCount{total: 3, in: 3}),
			step.wantAllPGsClean(),
		)),
		"the disk in the slot is another OSD already": onThreeDisks(steps(
			// The disk is added first, because a disk that arrives after the pull is held for osd.2.
			addDisk,
			step.rescan(),
			step.wantOSDs(osdCount{total: 4, in: 4}),
			step.pullDisk(2),
			moveToOldSlot,
			step.requestReplacement(2),
			step.wantPhase(2, readyForSwap, "the disk in the slot of osd.2 already serves this cluster as osd.3"),
			step.wantPhase(2, readyForSwap, "kubectl castellan -n rook-ceph osd replace abandon 2"),
			step.annotate(names.ReplaceAbandonAnnotation, spec.AbandonConfirmation(2), 2),
			step.wantOSDs(osdCount{total: 3, in: 3}),
			step.wantAllPGsClean(),
		)),
	})
}

// threeHostsOnPVCs has three hosts with one OSD on PVCs each.
func threeHostsOnPVCs() clusterOptions {
	o := onPinnedPVCs()
	withFourOSDs := o.change
	o.nodes = 3
	o.name = "three on PVCs"
	o.change = func(cl *cephv1.CephCluster) {
		withFourOSDs(cl)
		cl.Spec.Storage.StorageClassDeviceSets[0].Count = 3
	}
	return o
}

func TestInPlaceOnPVCs(t *testing.T) {
	testlevel.Slow(t)
	threePVCHosts := threeHostsOnPVCs()
	useStorageClass := func(name string) kittest.Act {
		return step.editDeviceSet(func(s *deviceSet) { s.VolumeClaimTemplates[0] = claimTemplate("data", name, "10Gi") })
	}

	// The cluster starts with six PVCs. A replacement in place adds two, and keeps the two old ones.
	playAllWithFaults(t, noQuickStory, map[string]story{
		"a working volume": {
			cluster: threePVCHosts,
			acts: steps(
				step.requestWithConsent(spec.OneCopyFewer, 1),
				step.wantReplaced(1),
				step.wantAllPGsClean(),
				step.wantPVCs(8),
			),
		},
		"no volume, and cancelled": {
			cluster: threePVCHosts,
			acts: steps(
				useStorageClass(sim.ExhaustedClass),
				step.requestWithConsent(spec.OneCopyFewer, 1),
				step.wantPhase(1, destroying, "has a blank volume"),
				step.wantNoneDestroyed(),
				step.cancelReplacement(1),
				step.wantAsBefore(1),
				step.wantPVCs(6),
			),
		},
	})

	playAll(t, map[string]story{
		"a dead volume": {
			cluster: threePVCHosts,
			acts: steps(
				step.damageStore(1),
				step.requestReplacement(1),
				step.wantReplaced(1),
				step.wantAllPGsClean(),
			),
		},
		"the new volume holds data": {
			cluster: threePVCHosts,
			acts: steps(
				useStorageClass(sim.UsedClass),
				step.requestWithConsent(spec.OneCopyFewer, 1),
				step.wantPhase(1, destroying, "has a blank volume"),
				step.wantNoneDestroyed(),
			),
		},
	})
}
