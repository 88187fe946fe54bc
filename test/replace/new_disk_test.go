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
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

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

// alter changes the first disk of a node.
func (bs fixtures) alter(node string, change func(*sim.Disk)) kittest.Act {
	return bs.act("the disk of "+node+" changes", func(_ context.Context, b *fixture) error {
		disk := b.sim.Disks(node)[0]
		b.sim.Replacing(func(*sim.Replacements) { change(disk) })
		return nil
	})
}

// nameNewDisk names the disk that was inserted last into a node.
func (bs fixtures) nameNewDisk(id int, node string) kittest.Act {
	return bs.act("the user names the new disk", func(ctx context.Context, b *fixture) error {
		disks := b.sim.Disks(node)
		return b.change(ctx, id, func(d *appsv1.Deployment) { d.Annotations[names.ReplaceWithAnnotation] = disks[len(disks)-1].Links[0] })
	})
}

// volumeOnDisk makes a local block volume of the first disk of a node.
func (bs fixtures) volumeOnDisk(node string) kittest.Act {
	return bs.act("a PersistentVolume is made of the disk of "+node, func(ctx context.Context, b *fixture) error {
		pv := &corev1.PersistentVolume{ObjectMeta: metav1.ObjectMeta{Name: "vm-disk"}}
		pv.Spec.VolumeMode = new(corev1.PersistentVolumeBlock)
		pv.Spec.Local = &corev1.LocalVolumeSource{Path: b.sim.Disks(node)[0].Links[0]}
		pv.Spec.NodeAffinity = &corev1.VolumeNodeAffinity{Required: &corev1.NodeSelector{NodeSelectorTerms: []corev1.NodeSelectorTerm{{
			MatchExpressions: []corev1.NodeSelectorRequirement{{Key: corev1.LabelHostname, Operator: corev1.NodeSelectorOpIn, Values: []string{node}}},
		}}}}
		return b.c.Create(ctx, pv)
	})
}

// wipeAsAdvised runs the wipefs command in an OSD's status.
func (bs fixtures) wipeAsAdvised(id int, node string) kittest.Act {
	return bs.act("the user wipes the disk as advised", func(ctx context.Context, b *fixture) error {
		command := regexp.MustCompile("`wipefs --all (\\S+)`").FindStringSubmatch(b.phase(ctx, id))
		if command == nil {
			return fmt.Errorf("osd.%d is in %q, want a wipefs command", id, b.phase(ctx, id))
		}
		return b.sim.Wipe(node, command[1])
	})
}

// A disk that would be refused after the destroy must be refused before it, whether it is named or not.
func TestNewDiskIsCheckedBeforeTheDestroy(t *testing.T) {
	bs := fixtures{}
	onUSB := func(d *sim.Disk) { d.Inventory = &device.Inventory{Rejected: []string{device.OnUSB}} }
	locked := func(d *sim.Disk) { d.Inventory = &device.Inventory{Rejected: []string{device.Locked}} }
	deleteVolume := bs.act("the PersistentVolume is deleted", func(ctx context.Context, b *fixture) error {
		return b.c.Delete(ctx, &corev1.PersistentVolume{ObjectMeta: metav1.ObjectMeta{Name: "vm-disk"}})
	})

	for name, c := range map[string]struct {
		// insert happens while the statistics are frozen, so the disk is matched before its later steps.
		insert []kittest.Act
		phase  cephv1.OSDReplacementPhase
		text   string
		remedy kittest.Act
	}{
		"unreadable":      {insert: steps(bs.insert("n3", unreadable)), phase: readyForSwap, text: "cannot be read", remedy: bs.insert("n3")},
		"unwritable":      {insert: steps(bs.insert("n3", unwritable)), phase: destroying, text: "could not be recreated on", remedy: bs.insert("n3")},
		"attached by USB": {insert: steps(bs.insert("n3", onUSB)), phase: readyForSwap, text: "is attached by USB", remedy: bs.insert("n3")},
		"held open": {
			insert: steps(bs.insert("n3", locked)),
			phase:  readyForSwap,
			text:   "leave it alone",
			remedy: bs.alter("n3", func(d *sim.Disk) { d.Inventory = nil }),
		},
		"used": {
			insert: steps(bs.insert("n3", func(d *sim.Disk) { d.FSType = "xfs" })),
			phase:  readyForSwap,
			text:   "wipe it",
			remedy: bs.wipeAsAdvised(2, "n3"),
		},
		"unreadable since the scan": {
			insert: steps(
				bs.insert("n3"),
				bs.alter("n3", unreadable),
			),
			text:   "input/output error",
			remedy: bs.alter("n3", func(d *sim.Disk) { d.ReadError = "" }),
		},
		"a PersistentVolume since the scan": {
			insert: steps(
				bs.insert("n3"),
				bs.volumeOnDisk("n3"),
			),
			text:   "PersistentVolume vm-disk",
			remedy: deleteVolume,
		},
	} {
		for _, named := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s, named %t", name, named), func(t *testing.T) {
				if name != "unwritable" || !named {
					testlevel.Slow(t)
				}

				acts := slices.Concat(
					steps(
						bs.unplug(2),
						bs.replace(2),
						bs.freezeStats(true),
						bs.broken(1, true),
						bs.broken(1, false),
					),
					c.insert,
				)
				if named {
					acts = append(acts, bs.nameNewDisk(2, "n3"))
				}

				acts = append(acts,
					bs.freezeStats(false),
					bs.is(2, c.phase, c.text),
					bs.intact(),
					c.remedy,
				)
				if named {
					acts = append(acts, bs.nameNewDisk(2, "n3"))
				}

				bs.play(t, single, slices.Concat(
					acts,
					bs.minutes(11),
					bs.restored(2),
				)...)
			})
		}
	}
}

// The one size check serves a drain, OSDs that share a disk, metadata devices and PVCs too.
func TestSizeOfEveryNewDisk(t *testing.T) {
	testlevel.Slow(t)
	bs := fixtures{}
	const tooSmall = "for its share of the data to fit"
	deleteData := bs.fillSingle(20)
	metadataDevice := func(percent uint64) kittest.Act {
		return bs.act("a new metadata device is inserted", func(_ context.Context, b *fixture) error {
			b.emptySlot("n1", "sdd")
			disk := b.plug("n1", "sdd", 2)
			b.sim.Replacing(func(*sim.Replacements) { sized(percent)(disk) })
			return nil
		})
	}
	fillMetadataDevice := bs.act("the databases take the whole device, as ceph-volume makes them", func(_ context.Context, b *fixture) error {
		_, disk := b.sharedDisk(isDB)
		b.sim.Replacing(func(*sim.Replacements) {
			for i := range disk.Volumes {
				disk.Volumes[i].Size = disk.Size/2 - 4<<20
			}
		})
		return nil
	})
	replaceMetadata := bs.each("replace the metadata device", func(ctx context.Context, b *fixture, id int) error {
		return b.change(ctx, id, func(d *appsv1.Deployment) {
			d.Annotations[names.ReplaceMetadataDeviceAnnotation] = spec.MetadataConfirmation(id)
		})
	})
	request := func(size string) kittest.Act {
		return bs.editSet(func(s *deviceSet) { s.VolumeClaimTemplates[0] = template("data", "fast", size) })
	}

	bs.playAll(t, map[string]story{
		"deleting data is enough": {
			cluster: single,
			acts: slices.Concat(
				steps(
					bs.fillSingle(70),
					bs.unplug(2),
					bs.replace(2),
					bs.insert("n3", sized(60)),
					bs.is(2, readyForSwap, tooSmall),
					bs.intact(),
					deleteData,
				),
				bs.minutes(6),
				bs.restored(2),
			),
		},
		"a slightly smaller disk that would be nearfull": {
			cluster: single,
			acts: steps(
				bs.fillSingle(83),
				bs.unplug(2),
				bs.replace(2),
				bs.insert("n3", sized(96)),
				bs.is(2, readyForSwap, tooSmall),
				bs.intact(),
			),
		},
		"the same size in a cluster that is nearfull": {
			cluster: single,
			acts: slices.Concat(
				steps(
					bs.fillSingle(87),
					bs.unplug(2),
					bs.replace(2),
					bs.insert("n3"),
				),
				bs.restored(2),
			),
		},
		"a small disk that would overfill its neighbour": {
			cluster: small,
			acts: steps(
				bs.fill(70),
				bs.unplug(0),
				bs.replace(0),
				bs.insert("n1", sized(55)),
				bs.is(0, readyForSwap, tooSmall),
				bs.intact(),
			),
		},
		"a smaller disk after a drain": {
			cluster: small,
			acts: slices.Concat(
				steps(
					bs.fill(20),
					bs.replace(0),
					bs.is(0, readyForSwap, ""),
					bs.insert("n1", sized(60)),
				),
				bs.restored(0),
			),
		},
		"two OSDs on a disk": {
			cluster: singleShared,
			acts: steps(
				bs.fillSingle(60),
				bs.consent(spec.OneCopyFewer, 0, 1),
				bs.insert("n1", sized(60)),
				bs.is(0, readyForSwap, tooSmall),
				bs.intact(),
				bs.insert("n1", sized(96)),
				bs.osds(6, 6),
				bs.allCopies(),
			),
		},
		"a metadata device": {
			cluster: fast,
			acts: steps(
				bs.trackSet(isDB),
				fillMetadataDevice,
				bs.rescan(),
				replaceMetadata,
				metadataDevice(60),
				bs.is(0, readyForSwap, "insert a larger disk"),
				metadataDevice(96),
				bs.allDone(),
			),
		},
		"a PVC": {
			cluster: threeOnPVCs(),
			acts: slices.Concat(
				steps(
					bs.act("the volumes are 70 % full", func(_ context.Context, b *fixture) error {
						b.ceph.PutData("data", 100000, 7<<30)
						return nil
					}),
					request("6Gi"),
					bs.consent(spec.OneCopyFewer, 1),
					bs.is(1, "", tooSmall),
					bs.intact(),
					bs.replicas(1, 1),
					request("9728Mi"),
					bs.minute(),
				),
				bs.restored(1),
			),
		},
	})
}

// sameDisk requests the rebuild of an OSD on its own disk.
func (bs fixtures) sameDisk(id int) kittest.Act {
	return bs.act(fmt.Sprintf("replace %d on the same disk", id), func(ctx context.Context, b *fixture) error {
		b.track(ctx, id)
		b.asked[id] = true
		return b.change(ctx, id, func(d *appsv1.Deployment) {
			d.Annotations[names.ReplaceAnnotation] = spec.Confirmation(id)
			d.Annotations[names.ReplaceWithAnnotation] = spec.SameDisk
		})
	})
}

// damage makes an OSD crash at every start. Its disk stays readable.
func (bs fixtures) damage(id int) kittest.Act {
	return bs.act(fmt.Sprintf("the store of osd.%d is damaged", id), func(ctx context.Context, b *fixture) error {
		b.track(ctx, id)
		b.sim.Break(b.uuid[id], true)
		return nil
	})
}

func TestRebuildOnTheSameDisk(t *testing.T) {
	bs := fixtures{}
	rebuild := func(o options, id, osds int) story {
		return story{
			cluster: o,
			acts: slices.Concat(
				steps(
					bs.guard(true),
					bs.damage(id),
					bs.sameDisk(id),
				),
				bs.minutes(6),
				steps(
					bs.done(id),
					bs.osds(osds, osds),
					bs.allCopies(),
					bs.nothingLeft(),
				),
			),
		}
	}

	bs.stories(t, "in place", map[string]story{
		"in place":               rebuild(single, 2, 3),
		"encrypted":              rebuild(singleEncrypted, 2, 3),
		"after a drain":          rebuild(small, 0, 6),
		"with a metadata device": rebuild(withDatabases, 0, 6),
		"one of two on a disk":   rebuild(singleShared, 0, 6),
	})
}

func TestRebuildBadInput(t *testing.T) {
	testlevel.Slow(t)
	bs := fixtures{}
	requested := steps(
		bs.damage(2),
		bs.sameDisk(2),
	)
	swapInstead := func(id int) kittest.Act { return bs.unannotate(names.ReplaceWithAnnotation, id) }
	repair := bs.act("the OSD starts again", func(_ context.Context, b *fixture) error {
		b.sim.Break(b.uuid[2], false)
		return nil
	})
	ownPath := bs.nameNewDisk(2, "n3")
	rescanAgain := bs.edit(func(cl *cephv1.CephCluster) { cl.Annotations[names.RescanAnnotation] = "once more" })
	purgeAndWipe := bs.act("the user purges osd.2, deletes its Deployment and wipes its device", func(ctx context.Context, b *fixture) error {
		disk := b.sim.Disks("n3")[0]
		b.sim.Replacing(func(*sim.Replacements) { disk.OSD = nil })
		deployment := &appsv1.Deployment{ObjectMeta: metav1.ObjectMeta{Namespace: b.ns, Name: spec.Name(2)}}
		return errors.Join(cephosd.PurgeUnchecked(2).Do(ctx, b.ceph), b.c.Delete(ctx, deployment))
	})
	refusedLongAgo := bs.annotate(names.ReplaceRefusedSinceAnnotation, "2001-01-01T00:00:00Z", 2)
	of := func(parts ...[]kittest.Act) story { return story{cluster: single, acts: slices.Concat(parts...)} }

	bs.playAll(t, map[string]story{
		"an OSD that works": of(steps(
			bs.sameDisk(2),
			bs.is(2, refused, "--one-copy-fewer"),
			bs.intact(),
		)),
		"an OSD that only restarts": of(
			requested,
			steps(repair),
			bs.minutes(6),
			steps(
				bs.intact(),
				bs.withdraw(2),
				bs.asBefore(2),
				bs.nothingLeft(),
			),
		),
		"another copy is down": of(
			steps(bs.broken(1, true)),
			requested,
			bs.minutes(6),
			steps(
				bs.intact(),
				bs.broken(1, false),
			),
			bs.minutes(6),
			bs.restored(2),
		),
		"its path does not erase it": of(
			steps(
				bs.damage(2),
				bs.replace(2),
				ownPath,
			),
			bs.minutes(6),
			steps(
				bs.is(2, readyForSwap, "--same-disk"),
				bs.intact(),
			),
		),
		"the disk has failed after all": of(
			steps(bs.alter("n3", unwritable)),
			requested,
			bs.minutes(6),
			steps(
				bs.is(2, destroying, "run kubectl castellan osd replace 2 to swap it"),
				bs.intact(),
				swapInstead(2),
			),
			bs.minutes(5),
			steps(
				bs.is(2, readyForSwap, "pull the disk"),
				bs.insert("n3"),
			),
			bs.restored(2),
		),
		"the disk has failed after a drain": {
			cluster: small,
			acts: slices.Concat(
				steps(
					bs.alter("n1", unwritable),
					bs.damage(0),
					bs.sameDisk(0),
				),
				bs.minutes(6),
				steps(
					bs.is(0, destroying, "run kubectl castellan osd replace 0 to swap it"),
					bs.intact(),
					swapInstead(0),
					bs.is(0, readyForSwap, "pull the disk"),
					bs.insert("n1"),
				),
				bs.restored(0),
			),
		},
		"a forgotten request": of(
			steps(
				bs.sameDisk(2),
				bs.is(2, refused, ""),
				refusedLongAgo,
				bs.damage(2),
			),
			bs.minutes(7),
			steps(
				bs.intact(),
				bs.is(2, refused, "may be stale"),
			),
		),
		"the last scan has missed the disk": of(
			steps(
				bs.unplug(2),
				bs.rescan(),
				bs.putBack("n3"),
			),
			requested,
			steps(
				bs.is(2, refused, "if its disk is there, rescan"),
				rescanAgain,
			),
			bs.minutes(6),
			bs.restored(2),
		),
		"on a partition": of(
			steps(
				bs.alter("n3", func(d *sim.Disk) { d.Type = device.Partition }),
				bs.rescan(),
			),
			requested,
			steps(
				bs.is(2, refused, "ceph osd purge 2"),
				bs.withdraw(2),
				purgeAndWipe,
				rescanAgain,
			),
			bs.minutes(2),
			steps(
				bs.osds(3, 3),
				bs.allCopies(),
			),
		),
		"the disk fails after the destroy": of(
			steps(bs.failing(1)),
			requested,
			bs.minutes(6),
			steps(
				bs.is(2, cephv1.OSDReplacementProvisioning, "to swap it"),
				swapInstead(2),
				bs.insert("n3"),
			),
			bs.restored(2),
		),
		"the disk is shared and is to be swapped after all": {
			cluster: singleShared,
			acts: steps(
				bs.damage(0),
				bs.holdData(),
				bs.sameDisk(0),
				swapInstead(0),
				bs.is(0, "", "cannot be pulled, because it holds osd.1"),
				bs.intact(),
			),
		},
		"on PVCs": {
			cluster: threeOnPVCs(),
			acts: slices.Concat(
				steps(
					bs.damage(1),
					bs.sameDisk(1),
					bs.is(1, refused, "run kubectl castellan osd replace 1"),
					swapInstead(1),
				),
				bs.minutes(6),
				bs.restored(1),
			),
		},
	})
}
