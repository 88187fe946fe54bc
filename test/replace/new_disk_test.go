package replace

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/node/device"
	"github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
	"github.com/castellan-storage/castellan/internal/testing/testlevel"
	"github.com/castellan-storage/castellan/test/lib/sim"
)

func unreadable(d *sim.Disk) { d.ReadError = "input/output error" }
func unwritable(d *sim.Disk) { d.WriteError = "input/output error" }

// changeFirstDisk changes the first disk of a node.
func (stepBuilder) changeFirstDisk(node string, change func(*sim.Disk)) kittest.Act {
	return step.act("the disk of "+node+" changes", func(_ context.Context, env *testEnv) error {
		disk := env.sim.Disks(node)[0]
		env.sim.Replacing(func(*sim.Replacements) { change(disk) })
		return nil
	})
}

// createPVOnFirstDisk makes a local block volume of the first disk of a node.
func (stepBuilder) createPVOnFirstDisk(node string) kittest.Act {
	return step.act("a PersistentVolume is made of the disk of "+node, func(ctx context.Context, env *testEnv) error {
		pv := &corev1.PersistentVolume{Name: "vm-disk"}
		pv.Spec.VolumeMode = new(corev1.PersistentVolumeBlock)
		pv.Spec.Local = &corev1.LocalVolumeSource{Path: env.sim.Disks(node)[0].Links[0]}
		pv.Spec.NodeAffinity = &corev1.VolumeNodeAffinity{Required: &corev1.NodeSelector{NodeSelectorTerms: []corev1.NodeSelectorTerm{{
			MatchExpressions: []corev1.NodeSelectorRequirement{{Key: corev1.LabelHostname, Operator: corev1.NodeSelectorOpIn, Values: []string{node}}},
		}}}}
		return env.client.Create(ctx, pv)
	})
}

// wipeAsAdvised runs the wipefs command in an OSD's status.
func (stepBuilder) wipeAsAdvised(id int, node string) kittest.Act {
	return step.act("the user wipes the disk as advised", func(ctx context.Context, env *testEnv) error {
		command := regexp.MustCompile(`: wipefs --all ([^\s;)]+)`).FindStringSubmatch(env.replacementStatus(ctx, id))
		if command == nil {
			return fmt.Errorf("osd.%d is in %q, want a wipefs command", id, env.replacementStatus(ctx, id))
		}
		return env.sim.Wipe(node, command[1])
	})
}

// A disk that would be refused after the destroy must be refused before it, whether it is named or not.
func TestNewDiskIsCheckedBeforeTheDestroy(t *testing.T) {
	onUSB := func(d *sim.Disk) { d.Inventory = &device.Inventory{Rejected: []string{device.OnUSB}} }
	locked := func(d *sim.Disk) { d.Inventory = &device.Inventory{Rejected: []string{device.Locked}} }
	deleteVolume := step.act("the PersistentVolume is deleted", func(ctx context.Context, env *testEnv) error {
		return env.client.Delete(ctx, &corev1.PersistentVolume{Name: "vm-disk"})
	})

	for name, c := range map[string]struct {
		// insert runs while frozen PG statistics hold the replacement back, so its steps after the first change a
		// disk that the operator has already found.
		insert []kittest.Act
		// phase and text are the status with which the replacement must wait. An empty phase matches any.
		phase cephv1.OSDReplacementPhase
		text  string
		// remedy lets the replacement finish.
		remedy kittest.Act
	}{
		"unreadable":      {insert: steps(step.insertNewDisk("n3", unreadable)), phase: readyForSwap, text: "cannot be read", remedy: step.insertNewDisk("n3")},
		"unwritable":      {insert: steps(step.insertNewDisk("n3", unwritable)), phase: destroying, text: "could not be recreated on", remedy: step.insertNewDisk("n3")},
		"attached by USB": {insert: steps(step.insertNewDisk("n3", onUSB)), phase: readyForSwap, text: "is attached by USB", remedy: step.insertNewDisk("n3")},
		"held open": {
			insert: steps(step.insertNewDisk("n3", locked)),
			phase:  readyForSwap,
			text:   "leave it alone",
			remedy: step.changeFirstDisk("n3", func(d *sim.Disk) { d.Inventory = nil }),
		},
		"used": {
			insert: steps(step.insertNewDisk("n3", func(d *sim.Disk) { d.FSType = "xfs" })),
			phase:  readyForSwap,
			text:   "wipe it",
			remedy: step.wipeAsAdvised(2, "n3"),
		},
		"unreadable since the scan": {
			insert: steps(
				step.insertNewDisk("n3"),
				step.changeFirstDisk("n3", unreadable),
			),
			text:   "input/output error",
			remedy: step.changeFirstDisk("n3", func(d *sim.Disk) { d.ReadError = "" }),
		},
		"a PersistentVolume since the scan": {
			insert: steps(
				step.insertNewDisk("n3"),
				step.createPVOnFirstDisk("n3"),
			),
			text:   "PersistentVolume vm-disk",
			remedy: deleteVolume,
		},
	} {
		for _, named := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s, named %t", name, named), func(t *testing.T) {
				// The quick suite runs only the unwritable disk that is named.
				if name != "unwritable" || !named {
					testlevel.Slow(t)
				}

				acts := slices.Concat(
					steps(
						step.pullDisk(2),
						step.requestReplacement(2),
						step.setPGStatsFrozen(true),
						step.breakOSD(1),
						step.repairOSD(1),
					),
					c.insert,
				)
				if named {
					acts = append(acts, step.nameNewDisk(2, "n3"))
				}

				acts = append(acts,
					step.setPGStatsFrozen(false),
					step.wantPhase(2, c.phase, c.text),
					step.wantNoneDestroyed(),
					c.remedy,
				)
				if named {
					acts = append(acts, step.nameNewDisk(2, "n3"))
				}

				play(t, threeHostsOneDisk, slices.Concat(
					acts,
					step.waitMinutes(11),
					step.wantRebuiltAndClean(2),
				)...)
			})
		}
	}
}

// The one size check serves a drain, OSDs that share a disk, metadata devices and PVCs too.
func TestSizeOfEveryNewDisk(t *testing.T) {
	testlevel.Slow(t)
	const tooSmall = "for its share of the data to fit"
	deleteData := step.fillThreeDisksToPercent(20)
	insertMetadataDeviceOfPercent := func(percent uint64) kittest.Act {
		return step.act("a new metadata device is inserted", func(_ context.Context, env *testEnv) error {
			env.emptySlot("n1", "sdd")
			disk := env.plug("n1", "sdd", 2)
			env.sim.Replacing(func(*sim.Replacements) { scaledToPercent(percent)(disk) })
			return nil
		})
	}
	fillMetadataDevice := step.act("the databases take the whole device, as ceph-volume makes them", func(_ context.Context, env *testEnv) error {
		_, disk := env.sharedDisk(metadataDevice)
		env.sim.Replacing(func(*sim.Replacements) {
			for i := range disk.Volumes {
				disk.Volumes[i].Size = disk.Size/2 - 4<<20
			}
		})
		return nil
	})
	replaceMetadata := step.forEachTracked("replace the metadata device", func(ctx context.Context, env *testEnv, id int) error {
		return env.editDeployment(ctx, id, func(d *appsv1.Deployment) {
			d.Annotations[names.ReplaceMetadataDeviceAnnotation] = spec.MetadataConfirmation(id)
		})
	})
	requestVolumeSize := func(size string) kittest.Act {
		return step.editDeviceSet(func(s *deviceSet) { s.VolumeClaimTemplates[0] = claimTemplate("data", "fast", size) })
	}

	playAll(t, map[string]story{
		"deleting data is enough": {
			cluster: threeHostsOneDisk,
			acts: slices.Concat(
				steps(
					step.fillThreeDisksToPercent(70),
					step.pullDisk(2),
					step.requestReplacement(2),
					step.insertNewDisk("n3", scaledToPercent(60)),
					step.wantPhase(2, readyForSwap, tooSmall),
					step.wantNoneDestroyed(),
					deleteData,
				),
				step.waitMinutes(6),
				step.wantRebuiltAndClean(2),
			),
		},
		"a slightly smaller disk that would be nearfull": {
			cluster: threeHostsOneDisk,
			acts: steps(
				step.fillThreeDisksToPercent(83),
				step.pullDisk(2),
				step.requestReplacement(2),
				step.insertNewDisk("n3", scaledToPercent(96)),
				step.wantPhase(2, readyForSwap, tooSmall),
				step.wantNoneDestroyed(),
			),
		},
		"the same size in a cluster that is nearfull": {
			cluster: threeHostsOneDisk,
			acts: slices.Concat(
				steps(
					step.fillThreeDisksToPercent(87),
					step.pullDisk(2),
					step.requestReplacement(2),
					step.insertNewDisk("n3"),
				),
				step.wantRebuiltAndClean(2),
			),
		},
		"a small disk that would overfill its neighbour": {
			cluster: threeHostsTwoDisks,
			acts: steps(
				step.fillSixDisksToPercent(70),
				step.pullDisk(0),
				step.requestReplacement(0),
				step.insertNewDisk("n1", scaledToPercent(55)),
				step.wantPhase(0, readyForSwap, tooSmall),
				step.wantNoneDestroyed(),
			),
		},
		"a smaller disk after a drain": {
			cluster: threeHostsTwoDisks,
			acts: slices.Concat(
				steps(
					step.fillSixDisksToPercent(20),
					step.requestReplacement(0),
					step.wantPhase(0, readyForSwap, anyText),
					step.insertNewDisk("n1", scaledToPercent(60)),
				),
				step.wantRebuiltAndClean(0),
			),
		},
		"two OSDs on a disk": {
			cluster: threeHostsOneSharedDisk,
			acts: steps(
				step.fillThreeDisksToPercent(60),
				step.requestWithConsent(spec.OneCopyFewer, 0, 1),
				step.insertNewDisk("n1", scaledToPercent(60)),
				step.wantPhase(0, readyForSwap, tooSmall),
				step.wantNoneDestroyed(),
				step.insertNewDisk("n1", scaledToPercent(96)),
				step.wantOSDs(osdCount{total: 6, in: 6}),
				step.wantAllPGsClean(),
			),
		},
		"a metadata device": {
			cluster: withMetadataDevice,
			acts: steps(
				step.trackOSDsSharing(metadataDevice),
				fillMetadataDevice,
				step.rescan(),
				replaceMetadata,
				insertMetadataDeviceOfPercent(60),
				step.wantPhase(0, readyForSwap, "insert a larger disk"),
				insertMetadataDeviceOfPercent(96),
				step.wantAllReplaced(),
			),
		},
		"a PVC": {
			cluster: threeHostsOnPVCs(),
			acts: slices.Concat(
				steps(
					step.act("the volumes are 70 % full", func(_ context.Context, env *testEnv) error {
						env.ceph.PutData("data", 100000, 7<<30)
						return nil
					}),
					requestVolumeSize("6Gi"),
					step.requestWithConsent(spec.OneCopyFewer, 1),
					step.wantPhase(1, anyPhase, tooSmall),
					step.wantNoneDestroyed(),
					step.wantNotScaledDown(1),
					requestVolumeSize("9728Mi"),
					step.waitAMinute(),
				),
				step.wantRebuiltAndClean(1),
			),
		},
	})
}

// An OSD whose store is damaged is made again on its own disk.
func TestRebuildOnTheSameDisk(t *testing.T) {
	type rebuildCase struct {
		cluster clusterOptions
		// id is the damaged OSD, and osds the number of OSDs in the cluster.
		id, osds int
	}
	rebuild := func(c rebuildCase) story {
		id, osds := c.id, c.osds
		return story{
			cluster: c.cluster,
			acts: slices.Concat(
				steps(
					step.enforceInvariants(),
					step.damageStore(id),
					step.requestRebuildOnSameDisk(id),
				),
				step.waitMinutes(6),
				steps(
					step.wantReplaced(id),
					step.wantOSDs(osdCount{total: osds, in: osds}),
					step.wantAllPGsClean(),
					step.wantNoTraceOfSwap(),
				),
			),
		}
	}

	playAllWithFaults(t, "in place", map[string]story{
		"in place":               rebuild(rebuildCase{cluster: threeHostsOneDisk, id: 2, osds: 3}),
		"encrypted":              rebuild(rebuildCase{cluster: threeHostsOneEncryptedDisk, id: 2, osds: 3}),
		"after a drain":          rebuild(rebuildCase{cluster: threeHostsTwoDisks, id: 0, osds: 6}),
		"with a metadata device": rebuild(rebuildCase{cluster: threeEncryptedHostsWithMetadataDevice, id: 0, osds: 6}),
		"one of two on a disk":   rebuild(rebuildCase{cluster: threeHostsOneSharedDisk, id: 0, osds: 6}),
	})
}

// A rebuild erases the OSD's own disk, so it must wait or be refused whenever that is unsafe or cannot work.
func TestRebuildBadInput(t *testing.T) {
	testlevel.Slow(t)
	damageAndRequestRebuild := steps(
		step.damageStore(2),
		step.requestRebuildOnSameDisk(2),
	)
	swapInstead := func(id int) kittest.Act { return step.unannotate(names.ReplaceWithAnnotation, id) }
	repair := step.act("the OSD starts again", func(_ context.Context, env *testEnv) error {
		env.sim.Break(env.oldUUID[2], false)
		return nil
	})
	nameItsOwnDisk := step.nameNewDisk(2, "n3")
	rescanAgain := step.editCluster(func(cl *cephv1.CephCluster) { cl.Annotations[names.RescanAnnotation] = "once more" })
	purgeAndWipe := step.act("the user purges osd.2, deletes its Deployment and wipes its device", func(ctx context.Context, env *testEnv) error {
		disk := env.sim.Disks("n3")[0]
		env.sim.Replacing(func(*sim.Replacements) { disk.OSD = nil })
		deployment := &appsv1.Deployment{Namespace: env.ns, Name: spec.Name(2)}
		return errors.Join(cephosd.PurgeUnchecked(2).Do(ctx, env.ceph), env.client.Delete(ctx, deployment))
	})
	refusedLongAgo := step.annotate(names.ReplaceRefusedSinceAnnotation, "2001-01-01T00:00:00Z", 2)
	onThreeDisks := func(parts ...[]kittest.Act) story {
		return story{cluster: threeHostsOneDisk, acts: slices.Concat(parts...)}
	}

	playAll(t, map[string]story{
		"an OSD that works": onThreeDisks(steps(
			step.requestRebuildOnSameDisk(2),
			step.wantPhase(2, refused, "--one-copy-fewer"),
			step.wantNoneDestroyed(),
		)),
		"an OSD that only restarts": onThreeDisks(
			steps(
				step.requestRebuildOnSameDisk(2), // while the OSD still works
				step.damageStore(2),
			),
			steps(repair),
			step.waitMinutes(6),
			steps(
				step.wantNoneDestroyed(),
				step.cancelReplacement(2),
				step.wantAsBefore(2),
				step.wantNoTraceOfSwap(),
			),
		),
		"another copy is down": onThreeDisks(
			steps(step.breakOSD(1)),
			damageAndRequestRebuild,
			step.waitMinutes(6),
			steps(
				step.wantNoneDestroyed(),
				step.repairOSD(1),
			),
			step.waitMinutes(6),
			step.wantRebuiltAndClean(2),
		),
		"its path does not erase it": onThreeDisks(
			steps(
				step.damageStore(2),
				step.requestReplacement(2),
				nameItsOwnDisk,
			),
			step.waitMinutes(6),
			steps(
				step.wantPhase(2, readyForSwap, "--same-disk"),
				step.wantNoneDestroyed(),
			),
		),
		"the disk has failed after all": onThreeDisks(
			steps(step.changeFirstDisk("n3", unwritable)),
			damageAndRequestRebuild,
			step.waitMinutes(6),
			steps(
				step.wantPhase(2, destroying, "swap it: kubectl castellan -n rook-ceph osd replace 2"),
				step.wantNoneDestroyed(),
				swapInstead(2),
			),
			step.waitMinutes(5),
			steps(
				step.wantPhase(2, readyForSwap, "pull the disk"),
				step.insertNewDisk("n3"),
			),
			step.wantRebuiltAndClean(2),
		),
		"the disk has failed after a drain": {
			cluster: threeHostsTwoDisks,
			acts: slices.Concat(
				steps(
					step.changeFirstDisk("n1", unwritable),
					step.damageStore(0),
					step.requestRebuildOnSameDisk(0),
				),
				step.waitMinutes(6),
				steps(
					step.wantPhase(0, destroying, "swap it: kubectl castellan -n rook-ceph osd replace 0"),
					step.wantNoneDestroyed(),
					swapInstead(0),
					step.wantPhase(0, readyForSwap, "pull the disk"),
					step.insertNewDisk("n1"),
				),
				step.wantRebuiltAndClean(0),
			),
		},
		"a forgotten request": onThreeDisks(
			steps(
				step.requestRebuildOnSameDisk(2),
				step.wantPhase(2, refused, anyText),
				refusedLongAgo,
				step.damageStore(2),
			),
			step.waitMinutes(7),
			steps(
				step.wantNoneDestroyed(),
				step.wantPhase(2, refused, "may be stale"),
			),
		),
		"the last scan has missed the disk": onThreeDisks(
			steps(
				step.pullDisk(2),
				step.rescan(),
				step.putDiskBack("n3"),
			),
			damageAndRequestRebuild,
			steps(
				step.wantPhase(2, refused, "if its disk is there, rescan"),
				rescanAgain,
			),
			step.waitMinutes(6),
			step.wantRebuiltAndClean(2),
		),
		"on a partition": onThreeDisks(
			steps(
				step.changeFirstDisk("n3", func(d *sim.Disk) { d.Type = device.Partition }),
				step.rescan(),
			),
			damageAndRequestRebuild,
			steps(
				step.wantPhase(2, refused, "ceph osd purge 2"),
				step.cancelReplacement(2),
				purgeAndWipe,
				rescanAgain,
			),
			step.waitMinutes(2),
			steps(
				step.wantOSDs(osdCount{total: 3, in: 3}),
				step.wantAllPGsClean(),
			),
		),
		"the disk fails after the destroy": onThreeDisks(
			steps(step.failNextPrepares(1)),
			damageAndRequestRebuild,
			step.waitMinutes(6),
			steps(
				step.wantPhase(2, cephv1.OSDReplacementProvisioning, "swap it: kubectl castellan -n rook-ceph osd replace 2"),
				swapInstead(2),
				step.insertNewDisk("n3"),
			),
			step.wantRebuiltAndClean(2),
		),
		"the disk is shared and is to be swapped after all": {
			cluster: threeHostsOneSharedDisk,
			acts: steps(
				step.damageStore(0),
				step.pauseRecovery(),
				step.requestRebuildOnSameDisk(0),
				swapInstead(0),
				step.wantPhase(0, anyPhase, "cannot be pulled, because it holds osd.1"),
				step.wantNoneDestroyed(),
			),
		},
		"on PVCs": {
			cluster: threeHostsOnPVCs(),
			acts: slices.Concat(
				steps(
					step.damageStore(1),
					step.requestRebuildOnSameDisk(1),
					step.wantPhase(1, refused, "kubectl castellan -n rook-ceph osd replace 1"),
					swapInstead(1),
				),
				step.waitMinutes(6),
				step.wantRebuiltAndClean(1),
			),
		},
	})
}
