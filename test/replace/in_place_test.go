package replace

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/ceph/pg"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
	"github.com/castellan-storage/castellan/internal/testing/testlevel"
	"github.com/castellan-storage/castellan/test/lib/sim"
)

// single has three hosts with one disk each, so that no OSD can be drained. osd.N is on disk sdb of node N+1.
var (
	single          = options{nodes: 3, disks: 1}
	singleEncrypted = options{nodes: 3, disks: 1, name: "encrypted", change: storage("encryptedDevice", "true")}
	singleShared    = options{nodes: 3, disks: 1, name: "shared", change: storage("osdsPerDevice", "2")}
)

const (
	accepted     = cephv1.OSDReplacementAccepted
	refused      = cephv1.OSDReplacementRefused
	readyForSwap = cephv1.OSDReplacementReadyForSwap
	destroying   = cephv1.OSDReplacementDestroying
)

// consent requests the replacement of OSDs with a consent.
func (bs fixtures) consent(c spec.Consent, ids ...int) kittest.Act {
	return bs.act(fmt.Sprintf("replace %v%s", ids, c), func(ctx context.Context, b *fixture) (err error) {
		for _, id := range ids {
			b.track(ctx, id)
			b.asked[id] = true
			b.lost[id] = c == spec.AcceptLoss
			err = errors.Join(err, b.change(ctx, id, func(d *appsv1.Deployment) { d.Annotations[names.ReplaceAnnotation] = c.Added(spec.Confirmation(id)) }))
		}
		return err
	})
}

// unplug pulls the disk of an OSD, and keeps it for putBack.
func (bs fixtures) unplug(id int) kittest.Act {
	return bs.act(fmt.Sprintf("pull the disk of osd.%d", id), func(ctx context.Context, b *fixture) error {
		b.track(ctx, id)
		node, disk := b.pull(id)
		b.pulled[node] = *disk
		return nil
	})
}

// putBack returns the pulled disk of a node to its slot, in place of any other.
func (bs fixtures) putBack(node string) kittest.Act {
	return bs.act("put back the disk of "+node, func(_ context.Context, b *fixture) error {
		disk := b.pulled[node]
		b.emptySlot(node, disk.Name)
		b.sim.Put(node, &disk)
		return nil
	})
}

// insert puts a new disk into the first slot of a node, in place of any other.
func (bs fixtures) insert(node string, changes ...func(*sim.Disk)) kittest.Act {
	return bs.act("insert a disk into "+node, func(_ context.Context, b *fixture) error {
		b.emptySlot(node, "sdb")
		disk := b.plug(node, "sdb", 0)
		for _, change := range changes {
			b.sim.Replacing(func(*sim.Replacements) { change(disk) })
		}
		return nil
	})
}

// emptySlot empties the slot of the disk with that name.
func (b *fixture) emptySlot(node, name string) {
	if slices.ContainsFunc(b.sim.Disks(node), func(d *sim.Disk) bool { return d.Name == name }) {
		b.sim.Pull(node, name)
	}
}

func (bs fixtures) broken(id int, broken bool) kittest.Act {
	return bs.act(fmt.Sprintf("osd.%d is broken: %t", id, broken), func(_ context.Context, b *fixture) error {
		b.sim.Break(ceph.OSDName(id), broken)
		return nil
	})
}

func (bs fixtures) freezeStats(frozen bool) kittest.Act {
	return bs.act(fmt.Sprintf("PG statistics are frozen: %t", frozen), func(_ context.Context, b *fixture) error {
		b.ceph.FreezePGStats(frozen)
		return nil
	})
}

// pool adds a pool with data.
func (bs fixtures) pool(name string, args ...any) kittest.Act {
	return bs.act("add pool "+name, func(ctx context.Context, b *fixture) error {
		_, err := b.ceph.Mon(ctx, ceph.Cmd("osd pool create", append([]any{"pool", name, "pg_num", 8, "pgp_num", 8, "autoscale_mode", "off"}, args...)...))
		if err != nil {
			return err
		}
		b.ceph.Settle()
		b.ceph.PutData(name, 8000, 1<<28)
		return nil
	})
}

func (bs fixtures) minutes(n int) []kittest.Act { return slices.Repeat([]kittest.Act{bs.minute()}, n) }

// intact asserts that no tracked OSD has been destroyed.
func (bs fixtures) intact() kittest.Act {
	return bs.expect("nothing is destroyed", func(ctx context.Context, b *fixture) error {
		m, err := cephosd.New(b.ceph).Dump(ctx)
		for id, uuid := range b.uuid {
			if o, _ := m.Find(id); o.UUID != uuid {
				return fmt.Errorf("osd.%d is %+v in %q, want it to keep the uuid %s", id, o, b.phase(ctx, id), uuid)
			}
		}
		return err
	})
}

func (bs fixtures) allCopies() kittest.Act {
	return bs.expect("all copies are back", func(ctx context.Context, b *fixture) error {
		stat, err := pg.New(b.ceph).Stat(ctx)
		if !stat.AllClean() {
			return fmt.Errorf("the PGs are %v, want all to be clean: %w", stat.ByState, err)
		}
		return nil
	})
}

func (bs fixtures) replicas(id int, want int32) kittest.Act {
	return bs.expect(fmt.Sprintf("osd.%d has %d replicas", id, want), func(ctx context.Context, b *fixture) error {
		var d appsv1.Deployment
		if err := b.c.Get(ctx, client.ObjectKey{Namespace: b.ns, Name: spec.Name(id)}, &d); err != nil {
			return err
		}
		if got := *d.Spec.Replicas; got != want {
			return fmt.Errorf("osd.%d has %d replicas in %q, want %d", id, got, b.phase(ctx, id), want)
		}
		return nil
	})
}

func steps(acts ...kittest.Act) []kittest.Act { return acts }

// Each story runs with crashes of the operator, and with stale caches.
func TestInPlace(t *testing.T) {
	bs := fixtures{}
	deadDisk := steps(
		bs.guard(true),
		bs.unplug(2),
		bs.insert("n3"),
		bs.replace(2),
		bs.done(2),
		bs.osds(3, 3),
		bs.allCopies(),
	)

	bs.stories(t, "a dead disk", map[string]story{
		"a dead disk":           {cluster: single, acts: deadDisk},
		"a dead encrypted disk": {cluster: singleEncrypted, acts: deadDisk},
		"the request comes first": {
			cluster: single,
			acts: steps(
				bs.guard(true),
				bs.unplug(2),
				bs.replace(2),
				bs.is(2, readyForSwap, "keep the old disk"),
				bs.intact(),
				bs.replicas(2, 1),
				bs.insert("n3"),
				bs.rescan(),
				bs.done(2),
				bs.allCopies(),
			),
		},
		"a working disk": {
			cluster: single,
			acts: steps(
				bs.guard(true),
				bs.replace(0),
				bs.is(0, refused, "kubectl castellan osd replace 0 --one-copy-fewer"),
				bs.consent(spec.OneCopyFewer, 0),
				bs.is(0, readyForSwap, "pull the disk"),
				bs.intact(),
				bs.swap(0),
				bs.done(0),
				bs.allCopies(),
			),
		},
		"a working disk with two OSDs": {
			cluster: singleShared,
			acts: steps(
				bs.guard(true),
				bs.consent(spec.OneCopyFewer, 0, 1),
				bs.allAre(readyForSwap, "pull the disk"),
				bs.intact(),
				bs.swapShared(isBlock),
				bs.allDone(),
				bs.allCopies(),
			),
		},
		"cancelled": {
			cluster: single,
			acts: steps(
				bs.guard(true),
				bs.consent(spec.OneCopyFewer, 0),
				bs.is(0, readyForSwap, ""),
				bs.withdraw(0),
				bs.asBefore(0),
				bs.allCopies(),
			),
		},
	})
}

func (bs fixtures) playAll(t *testing.T, all map[string]story) {
	for name, s := range all {
		t.Run(name, func(t *testing.T) { bs.play(t, s.cluster, s.acts...) })
	}
}

// fill stores data until the six disks of the cluster small are full to that percentage.
func (bs fixtures) fill(percent int64) kittest.Act {
	return bs.act(fmt.Sprintf("the disks are %d %% full", percent), func(_ context.Context, b *fixture) error {
		b.ceph.PutData("data", 100000, int64(b.sim.Disks("n1")[0].Size)*2*percent/100)
		return nil
	})
}

// With two disks per host, the other disk cannot take all the data once they are about 45 % full.
func TestInPlaceOnFullDisks(t *testing.T) {
	testlevel.Slow(t)
	bs := fixtures{}
	markedOut := bs.act("the mons mark osd.0 out", func(ctx context.Context, b *fixture) error {
		b.asked[0] = true
		return cephosd.Out(0).Do(ctx, b.ceph)
	})
	swapped := steps(
		bs.minute(),
		bs.is(0, readyForSwap, "pull the disk"),
		bs.insert("n1"),
		bs.done(0),
		bs.osds(6, 6),
		bs.allCopies(),
	)

	all := map[string]story{
		"a drain that runs out of room": {
			cluster: small,
			acts: slices.Concat(
				steps(
					bs.holdData(),
					bs.replace(0),
					bs.fill(70),
					bs.moveData(),
					bs.minute(),
					bs.is(0, accepted, "osd replace 0 --one-copy-fewer"),
					bs.consent(spec.OneCopyFewer, 0),
				),
				swapped,
			),
		},
		"a working disk is refused": {
			cluster: small,
			acts: steps(
				bs.fill(70),
				bs.replace(0),
				bs.is(0, refused, "osd replace 0 --one-copy-fewer"),
			),
		},
	}

	for _, percent := range []int64{45, 55, 70} {
		for name, request := range map[string][]kittest.Act{
			"a dead disk": steps(
				bs.unplug(0),
				bs.replace(0),
			),
			"a dead disk that is out": steps(
				bs.unplug(0),
				markedOut,
				bs.replace(0),
			),
			"a working disk": steps(bs.consent(spec.OneCopyFewer, 0)),
		} {
			all[fmt.Sprintf("%s at %d percent", name, percent)] = story{
				cluster: small,
				acts: slices.Concat(
					steps(bs.fill(percent)),
					request,
					swapped,
				),
			}
		}
	}

	bs.playAll(t, all)
}

func TestInPlaceBadInput(t *testing.T) {
	testlevel.Slow(t)
	bs := fixtures{}
	awaitsSwap := steps(
		bs.unplug(2),
		bs.replace(2),
		bs.is(2, readyForSwap, "pull the disk"),
	)
	sizeOne := steps(bs.pool("scratch", "pool_type", "replicated", "size", 1))
	erasure := steps(
		bs.send("osd erasure-code-profile set", "name", "ec", "profile", []string{"k=2", "m=1", "crush-failure-domain=host"}),
		bs.pool("ec", "pool_type", "erasure", "erasure_code_profile", "ec"),
	)
	scaleDown := bs.act("scale osd.0 to 0", func(ctx context.Context, b *fixture) error {
		return b.change(ctx, 0, func(d *appsv1.Deployment) { d.Spec.Replicas = new(int32(0)) })
	})

	spare := bs.act("a spare disk is named", func(ctx context.Context, b *fixture) error {
		disk := b.plug("n3", "sdc", 1)
		return b.change(ctx, 2, func(d *appsv1.Deployment) { d.Annotations[names.ReplaceWithAnnotation] = disk.Links[0] })
	})

	oldDiskBeside := bs.act("the old disk is put into another slot", func(_ context.Context, b *fixture) error {
		disk := b.pulled["n3"]
		disk.Name = "sdc"
		disk.Attach(sim.SATA, 2)
		b.sim.Put("n3", &disk)
		b.protected[disk.Serial] = true
		return nil
	})

	failAtTheStop := bs.act("osd.1 fails when osd.2 is scaled down", func(_ context.Context, b *fixture) error {
		b.tamper = func(ctx context.Context) {
			var d appsv1.Deployment
			if err := b.c.Get(ctx, client.ObjectKey{Namespace: b.ns, Name: spec.Name(2)}, &d); err == nil && *d.Spec.Replicas == 0 {
				b.sim.Break(ceph.OSDName(1), true)
				b.tamper = nil
			}
		}
		return nil
	})

	addDisk := bs.act("a disk is added in another slot", func(_ context.Context, b *fixture) error {
		b.plug("n3", "sdc", 1)
		return nil
	})
	moveToOldSlot := bs.act("that disk is moved to the old slot", func(_ context.Context, b *fixture) error {
		disk := b.sim.Pull("n3", "sdc")
		old := b.pulled["n3"]
		disk.Attach(sim.SATA, old.Port)
		b.sim.Put("n3", disk)
		return nil
	})

	var hidden []*sim.Disk
	hide := bs.act("a controller hides both disks of n1", func(_ context.Context, b *fixture) error {
		hidden = []*sim.Disk{b.sim.Pull("n1", "sdb"), b.sim.Pull("n1", "sdc")}
		return nil
	})
	reveal := bs.act("the controller works again", func(_ context.Context, b *fixture) error {
		for _, disk := range hidden {
			b.sim.Put("n1", disk)
		}
		return nil
	})

	minSize := func(pool, n string) kittest.Act {
		return bs.send("osd pool set", "pool", pool, "var", "min_size", "val", n)
	}
	of := func(parts ...[]kittest.Act) story { return story{cluster: single, acts: slices.Concat(parts...)} }

	bs.playAll(t, map[string]story{
		"the wrong disk is pulled and put back": of(steps(
			bs.consent(spec.OneCopyFewer, 0),
			bs.unplug(1),
			bs.insert("n2"),
			bs.is(0, accepted, "not all PGs are active and clean"),
			bs.replicas(0, 1),
			bs.intact(),
			bs.putBack("n2"),
			bs.is(0, readyForSwap, "pull the disk"),
			bs.swap(0),
			bs.done(0),
			bs.osds(3, 3),
			bs.allCopies(),
		)),
		"the old disk returns": of(
			awaitsSwap,
			steps(
				bs.putBack("n3"),
				bs.is(2, refused, "--one-copy-fewer"),
				bs.allCopies(),
				bs.withdraw(2),
				bs.asBefore(2),
			),
		),
		"the wrong disk is pulled in place of the dead one": of(
			steps(
				bs.broken(2, true),
				bs.replace(2),
			),
			bs.minutes(4),
			steps(
				bs.is(2, readyForSwap, "pull the disk"),
				bs.unplug(1),
				bs.insert("n2"),
				bs.is(2, accepted, "start any other OSD that is down"),
				bs.intact(),
				bs.putBack("n2"),
				bs.is(2, readyForSwap, "pull the disk"),
				bs.swap(2),
				bs.broken(2, false),
				bs.done(2),
				bs.osds(3, 3),
				bs.allCopies(),
			),
		),
		"the old disk returns after the destroy": of(
			awaitsSwap,
			steps(
				bs.failing(1),
				bs.insert("n3"),
				bs.is(2, cephv1.OSDReplacementProvisioning, "mkfs"),
				oldDiskBeside,
				bs.deleteJob(spec.MakeName(2)),
				bs.done(2),
				bs.osds(3, 3),
				bs.allCopies(),
			),
		),
		"a second OSD fails between the stop and the destroy": of(
			awaitsSwap,
			steps(
				failAtTheStop,
				bs.insert("n3"),
				bs.is(2, accepted, "Ceph needs the old disk"),
				bs.intact(),
				bs.replicas(2, 1),
				bs.broken(1, false),
				bs.done(2),
				bs.allCopies(),
			),
		),
		"a second OSD fails while a working one is stopped": of(steps(
			bs.consent(spec.OneCopyFewer, 2),
			bs.is(2, readyForSwap, "pull the disk"),
			bs.broken(1, true),
			bs.replicas(2, 1),
			bs.intact(),
			bs.broken(1, false),
			bs.is(2, readyForSwap, "pull the disk"),
			bs.swap(2),
			bs.done(2),
			bs.allCopies(),
		)),
		"two of three disks are dead": of(steps(
			bs.unplug(1),
			bs.unplug(2),
			bs.insert("n3"),
			bs.replace(2),
			bs.is(2, refused, "lower the min_size"),
			bs.intact(),
			minSize("data", "1"),
			minSize(".mgr", "1"),
			bs.done(2),
			minSize("data", "2"),
			minSize(".mgr", "2"),
			bs.replace(1),
			bs.insert("n2"),
			bs.done(1),
			bs.allCopies(),
		)),
		"a second OSD fails before the destroy": of(
			awaitsSwap,
			steps(
				bs.broken(1, true),
				bs.insert("n3"),
				bs.is(2, accepted, `PGs of pool "data"`),
				bs.intact(),
				bs.broken(1, false),
				bs.done(2),
				bs.allCopies(),
			),
		),
		"the statistics miss the failure": of(steps(
			bs.freezeStats(true),
			bs.unplug(2),
			bs.insert("n3"),
			bs.replace(2),
			bs.is(2, accepted, "ceph mgr fail"),
			bs.intact(),
			bs.freezeStats(false),
			bs.done(2),
		)),
		"the statistics miss a restart of another OSD": of(
			awaitsSwap,
			steps(
				bs.freezeStats(true),
				bs.broken(1, true),
				bs.broken(1, false),
				bs.insert("n3"),
				bs.is(2, accepted, "ceph mgr fail"),
				bs.intact(),
				bs.freezeStats(false),
				bs.done(2),
			),
		),
		"a pool of size 1 on a working disk": of(
			sizeOne,
			steps(
				bs.consent(spec.OneCopyFewer, 2),
				bs.is(2, refused, `PGs of pool "scratch"`),
				bs.consent(spec.AcceptLoss, 2),
				bs.is(2, refused, `PGs of pool "scratch"`),
				bs.replicas(2, 1),
			),
		),
		"a pool of size 1 on a dead disk": of(
			sizeOne,
			steps(
				bs.unplug(2),
				bs.insert("n3"),
				bs.replace(2),
				bs.is(2, refused, `PGs of pool "scratch"`),
				bs.is(2, refused, "MiB)"),
				bs.is(2, refused, "osd replace 2 --accept-loss"),
				bs.intact(),
				bs.consent(spec.AcceptLoss, 2),
				bs.done(2),
			),
		),
		"a loss is not accepted for a readable disk": of(
			sizeOne,
			steps(
				bs.broken(2, true),
				bs.consent(spec.AcceptLoss, 2),
				spare,
			),
			bs.minutes(5),
			steps(
				bs.is(2, destroying, "has not confirmed that its device is lost"),
				bs.intact(),
				bs.broken(2, false),
				bs.withdraw(2),
				bs.asBefore(2),
			),
		),
		"erasure coding with one disk dead": of(
			erasure,
			awaitsSwap,
			steps(
				bs.insert("n3"),
				bs.done(2),
				bs.allCopies(),
			),
		),
		"erasure coding with a working disk": of(
			erasure,
			steps(
				bs.consent(spec.OneCopyFewer, 2),
				bs.is(2, readyForSwap, "pull the disk"),
				bs.swap(2),
				bs.done(2),
				bs.allCopies(),
			),
		),
		"erasure coding with two disks down": of(
			erasure,
			steps(
				bs.unplug(2),
				bs.broken(1, true),
				bs.insert("n3"),
				bs.replace(2),
				bs.is(2, refused, `PGs of pool "ec"`),
				bs.intact(),
				bs.broken(1, false),
				bs.done(2),
				bs.allCopies(),
			),
		),
		"erasure coding with an outdated shard": of(
			erasure,
			steps(
				bs.broken(1, true),
				bs.unplug(2),
				bs.broken(1, false),
				bs.insert("n3"),
				bs.replace(2),
				bs.is(2, refused, `PGs of pool "ec"`),
				bs.intact(),
				bs.putBack("n3"),
				bs.withdraw(2),
				bs.asBefore(2),
				bs.allCopies(),
			),
		),
		"a controller hides the disks": of(
			awaitsSwap,
			bs.minutes(10),
			steps(
				bs.intact(),
				bs.putBack("n3"),
				bs.withdraw(2),
				bs.asBefore(2),
				bs.allCopies(),
			),
		),
		"a controller hides both disks of a node": {
			cluster: small,
			acts: slices.Concat(
				steps(
					bs.guard(true),
					hide,
					bs.replace(0, 1),
				),
				bs.minutes(10),
				steps(
					bs.is(0, readyForSwap, "you can cancel"),
					bs.intact(),
					bs.withdraw(0, 1),
					reveal,
					bs.asBefore(0, 1),
					bs.allCopies(),
				),
			),
		},
		"the new disk is too small": of(
			steps(bs.fillSingle(70)),
			awaitsSwap,
			steps(
				bs.insert("n3", func(d *sim.Disk) { d.Size = d.Size * 3 / 4 }),
				bs.is(2, readyForSwap, "insert a larger disk"),
				bs.intact(),
				bs.insert("n3"),
				bs.done(2),
			),
		),
		"the new disk holds data": of(
			awaitsSwap,
			steps(
				bs.insert("n3", func(d *sim.Disk) { d.FSType = "ext4" }),
				bs.is(2, readyForSwap, "holds a ext4 signature"),
				bs.intact(),
				bs.insert("n3"),
				bs.done(2),
			),
		),
		"an OSD that only restarts is not dead": of(
			steps(
				bs.broken(2, true),
				bs.replace(2),
				bs.is(2, accepted, "counts as dead if"),
				bs.broken(2, false),
			),
			bs.minutes(5),
			steps(
				bs.intact(),
				bs.osds(3, 3),
				bs.broken(2, true),
				spare,
				bs.intact(),
			),
			bs.minutes(5),
			steps(
				bs.broken(2, false),
				bs.done(2),
			),
		),
		"the first attempt on the new disk fails": of(
			awaitsSwap,
			steps(
				bs.failing(1),
				bs.insert("n3"),
				bs.is(2, cephv1.OSDReplacementProvisioning, "mkfs"),
				bs.deleteJob(spec.MakeName(2)),
				bs.done(2),
				bs.allCopies(),
			),
		),
		"the OSD was scaled down first": of(steps(
			scaleDown,
			bs.consent(spec.OneCopyFewer, 0),
			bs.is(0, readyForSwap, ""),
			bs.swap(0),
			bs.done(0),
			bs.allCopies(),
		)),
		"a scan comes before the request": of(steps(
			bs.unplug(2),
			bs.insert("n3"),
			bs.rescan(),
			bs.replace(2),
			bs.done(2),
			bs.osds(3, 3),
			bs.allCopies(),
		)),
		"the disk in the slot is another OSD already": of(steps(
			bs.unplug(2),
			addDisk,
			bs.rescan(),
			bs.osds(4, 4),
			moveToOldSlot,
			bs.replace(2),
			bs.is(2, readyForSwap, "kubectl castellan osd replace abandon 2"),
			bs.annotate(names.ReplaceAbandonAnnotation, spec.AbandonConfirmation(2), 2),
			bs.osds(3, 3),
			bs.allCopies(),
		)),
	})
}

// threeOnPVCs has three hosts with one OSD on PVCs each.
func threeOnPVCs() options {
	o := onPVCs(false)
	four := o.change
	o.nodes = 3
	o.name = "three on PVCs"
	o.change = func(cl *cephv1.CephCluster) {
		four(cl)
		cl.Spec.Storage.StorageClassDeviceSets[0].Count = 3
	}
	return o
}

func TestInPlaceOnPVCs(t *testing.T) {
	testlevel.Slow(t)
	bs := fixtures{}
	o := threeOnPVCs()
	class := func(name string) kittest.Act {
		return bs.editSet(func(s *deviceSet) { s.VolumeClaimTemplates[0] = template("data", name, "10Gi") })
	}

	// The two old PVCs are kept.
	bs.stories(t, "", map[string]story{
		"a working volume": {
			cluster: o,
			acts: steps(
				bs.consent(spec.OneCopyFewer, 1),
				bs.done(1),
				bs.allCopies(),
				bs.pvcs(8, 0),
			),
		},
		"no volume, and cancelled": {
			cluster: o,
			acts: steps(
				class(sim.ExhaustedClass),
				bs.consent(spec.OneCopyFewer, 1),
				bs.is(1, destroying, "has a blank volume"),
				bs.intact(),
				bs.withdraw(1),
				bs.asBefore(1),
				bs.pvcs(6, 0),
			),
		},
	})

	bs.playAll(t, map[string]story{
		"a dead volume": {
			cluster: o,
			acts: slices.Concat(
				steps(
					bs.broken(1, true),
					bs.replace(1),
					bs.intact(),
				),
				bs.minutes(5),
				steps(
					bs.broken(1, false),
					bs.done(1),
					bs.allCopies(),
				),
			),
		},
		"the new volume holds data": {
			cluster: o,
			acts: steps(
				class(sim.UsedClass),
				bs.consent(spec.OneCopyFewer, 1),
				bs.is(1, destroying, "has a blank volume"),
				bs.intact(),
			),
		},
	})
}
