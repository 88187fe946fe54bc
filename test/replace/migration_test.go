package replace

import (
	"context"
	"fmt"
	"slices"
	"testing"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/node/device"
	"github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
	"github.com/castellan-storage/castellan/internal/testing/testlevel"
	"github.com/castellan-storage/castellan/test/lib/sim"
)

// encrypt asks for encrypted OSDs on node n2, which has osd.2 and osd.3.
func (bs fixtures) encrypt(confirmation string) kittest.Act {
	return bs.act("encrypt n2", func(ctx context.Context, b *fixture) error {
		for _, id := range []int{2, 3} {
			b.track(ctx, id)
			b.asked[id] = b.asked[id] || confirmation != ""
		}

		cl := b.cluster(ctx)
		cl.Spec.Storage.Nodes[1].Config = map[string]string{"encryptedDevice": "true"}
		cl.Spec.Storage.Migration.Confirmation = confirmation
		return b.c.Update(ctx, cl)
	})
}

func TestMigration(t *testing.T) {
	bs := fixtures{}
	confirmed := bs.encrypt(cephv1.MigrationConfirmation)
	bs.stories(t, "raw", map[string]story{
		"raw": {
			cluster: small,
			acts: []kittest.Act{
				bs.guard(true),
				confirmed,
				bs.done(2, 3),
				bs.reports("2 of 6 OSDs are known to be encrypted"),
			},
		},
		"with a database": {
			cluster: fast,
			acts: []kittest.Act{
				bs.guard(true),
				confirmed,
				bs.done(2, 3),
				bs.reports("2 of 8 OSDs are known to be encrypted"),
			},
		},
	})
}

func TestMigrationCases(t *testing.T) {
	testlevel.Slow(t)
	bs := fixtures{}
	confirmed := bs.encrypt(cephv1.MigrationConfirmation)
	migrate := func(ids ...int) kittest.Act { return bs.request(spec.Migrate, "", ids...) }

	failing := func(n int, f sim.Failure) kittest.Act {
		return bs.act("preparing fails", func(_ context.Context, b *fixture) error {
			f.Message = "mkfs"
			b.sim.Replacing(func(r *sim.Replacements) { r.FailMake = slices.Repeat([]sim.Failure{f}, n) })
			return nil
		})
	}
	disk := func(change func(*sim.Disk)) kittest.Act {
		return bs.act("the disk of osd.2 is unsuitable", func(_ context.Context, b *fixture) error {
			change(b.sim.Disks("n2")[0])
			return nil
		})
	}

	// Rook leaves the confirmation, and none of this operator's conditions.
	adopted := bs.act("adopt with a confirmation", func(ctx context.Context, b *fixture) error {
		cl := b.cluster(ctx)
		cl.Spec.Storage.Migration.Confirmation = cephv1.MigrationConfirmation
		if err := b.c.Update(ctx, cl); err != nil {
			return err
		}
		cl.Status.Conditions = nil
		cl.Status.SeenUnset = cephv1.SeenUnset{}
		return b.c.Status().Update(ctx, cl)
	})

	pending := bs.expect("two are pending", func(ctx context.Context, b *fixture) error {
		if n := b.cluster(ctx).Status.CephStorage.OSD.MigrationStatus.Pending; n != 2 {
			return fmt.Errorf("%d migrations are pending, want 2", n)
		}
		return nil
	})

	for name, s := range map[string]story{
		"not confirmed": {
			cluster: small,
			acts: []kittest.Act{
				bs.encrypt(""),
				bs.asBefore(2, 3),
			},
		},
		"left from Rook": {
			cluster: small,
			acts: []kittest.Act{
				bs.encrypt(""),
				adopted,
				bs.minute(),
				bs.asBefore(2, 3),
				bs.reports("OSDMigration=False ConfirmationInherited"),
				bs.encrypt(""),
				confirmed,
				bs.done(2, 3),
			},
		},
		"cancelled": {
			cluster: two,
			acts: []kittest.Act{
				bs.holdData(),
				confirmed,
				bs.osds(8, 7),
				pending,
				bs.encrypt(""),
				bs.asBefore(2, 3),
			},
		},
		"one at a time": {
			cluster: two,
			acts: []kittest.Act{
				bs.guard(true),
				bs.holdData(),
				migrate(1, 3),
				bs.is(3, cephv1.OSDReplacementAccepted, "one at a time"),
				bs.moveData(),
				bs.done(1, 3),
			},
		},
		"never decrypts": {
			cluster: encrypted,
			acts: []kittest.Act{
				bs.edit(func(cl *cephv1.CephCluster) {
					cl.Spec.Storage.Config = nil
					cl.Spec.Storage.Migration.Confirmation = cephv1.MigrationConfirmation
				}),
				bs.reports("6 of 6 OSDs"),
			},
		},
		"no room": {
			cluster: options{nodes: 3, disks: 1},
			acts: []kittest.Act{
				migrate(2),
				bs.is(2, cephv1.OSDReplacementRefused, "only 2 are left"),
			},
		},
		"no serial": {
			cluster: small,
			acts: []kittest.Act{
				disk(func(d *sim.Disk) { d.Serial = "" }),
				bs.rescan(),
				confirmed,
				bs.asBefore(2),
				bs.done(3),
				bs.reports("OSDMigration=False NotMigratable"),
			},
		},
		"a partition": {
			cluster: small,
			acts: []kittest.Act{
				disk(func(d *sim.Disk) { d.Type = device.Partition }),
				bs.rescan(),
				migrate(2),
				bs.is(2, cephv1.OSDReplacementRefused, "whole disk"),
			},
		},
		"the erased disk is not provisioned": {
			cluster: two,
			acts: []kittest.Act{
				bs.guard(true),
				failing(100, sim.Failure{}),
				migrate(3, 5),
				bs.rescan(),
				bs.is(3, cephv1.OSDReplacementProvisioning, "mkfs"),
				bs.osds(8, 7),
			},
		},
		"the id is claimed": {
			cluster: small,
			acts: []kittest.Act{
				failing(1, sim.Failure{Claimed: true}),
				confirmed,
				bs.deleteJob(spec.MakeName(2)),
				bs.done(2, 3),
			},
		},
		"the id is lost": {
			cluster: small,
			acts: []kittest.Act{
				failing(1, sim.Failure{Gone: true}),
				confirmed,
				bs.deleteJob(spec.MakeName(2)),
				bs.done(2, 3),
			},
		},
		"abandoned": {
			cluster: small,
			acts: []kittest.Act{
				failing(100, sim.Failure{}),
				migrate(3),
				bs.annotate(names.ReplaceAbandonAnnotation, spec.AbandonConfirmation(3), 3),
				bs.removed(3),
			},
		},
	} {
		t.Run(name, func(t *testing.T) { bs.play(t, s.cluster, s.acts...) })
	}
}
