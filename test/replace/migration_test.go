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

const noConfirmation = ""

// encryptN2 asks for encrypted OSDs on node n2, which has osd.2 and osd.3.
func (stepBuilder) encryptN2(confirmation string) kittest.Act {
	return step.act("encrypt n2", func(ctx context.Context, env *testEnv) error {
		for _, id := range []int{2, 3} {
			env.track(ctx, id)
			env.requested[id] = env.requested[id] || confirmation != ""
		}

		cl := env.cluster(ctx)
		cl.Spec.Storage.Nodes[1].Config = map[string]string{"encryptedDevice": "true"}
		cl.Spec.Storage.Migration.Confirmation = confirmation
		return env.client.Update(ctx, cl)
	})
}

// Turning on encryption for n2, with the confirmation, rebuilds both of its OSDs.
func TestMigration(t *testing.T) {
	confirmEncryption := step.encryptN2(cephv1.MigrationConfirmation)
	playAllWithFaults(t, "raw", map[string]story{
		"raw": {
			cluster: threeHostsTwoDisks,
			acts: []kittest.Act{
				step.enforceInvariants(),
				confirmEncryption,
				step.wantReplaced(2, 3),
				step.wantInStatus("2 of 6 OSDs are known to be encrypted"),
			},
		},
		"with a database": {
			cluster: withMetadataDevice,
			acts: []kittest.Act{
				step.enforceInvariants(),
				confirmEncryption,
				step.wantReplaced(2, 3),
				step.wantInStatus("2 of 8 OSDs are known to be encrypted"),
			},
		},
	})
}

func TestMigrationCases(t *testing.T) {
	testlevel.Slow(t)
	confirmEncryption := step.encryptN2(cephv1.MigrationConfirmation)
	migrate := func(ids ...int) kittest.Act { return step.request(spec.Migrate, ids...) }

	failPrepares := func(n int, f sim.Failure) kittest.Act {
		return step.act("preparing fails", func(_ context.Context, env *testEnv) error {
			f.Message = "mkfs"
			env.sim.Replacing(func(r *sim.Replacements) { r.FailMake = slices.Repeat([]sim.Failure{f}, n) })
			return nil
		})
	}
	changeDiskOfOSD2 := func(change func(*sim.Disk)) kittest.Act {
		return step.act("the disk of osd.2 is unsuitable", func(_ context.Context, env *testEnv) error {
			change(env.sim.Disks("n2")[0])
			return nil
		})
	}

	// Rook leaves the confirmation, and none of this operator's conditions.
	adoptFromRook := step.act("adopt with a confirmation", func(ctx context.Context, env *testEnv) error {
		cl := env.cluster(ctx)
		cl.Spec.Storage.Migration.Confirmation = cephv1.MigrationConfirmation
		if err := env.client.Update(ctx, cl); err != nil {
			return err
		}
		cl.Status.Conditions = nil
		cl.Status.SeenUnset = cephv1.SeenUnset{}
		return env.client.Status().Update(ctx, cl)
	})

	wantTwoPending := step.expect("two are pending", func(ctx context.Context, env *testEnv) error {
		if n := env.cluster(ctx).Status.CephStorage.OSD.MigrationStatus.Pending; n != 2 {
			return fmt.Errorf("%d migrations are pending, want 2", n)
		}
		return nil
	})

	for name, s := range map[string]story{
		"not confirmed": {
			cluster: threeHostsTwoDisks,
			acts: []kittest.Act{
				step.encryptN2(noConfirmation),
				step.wantAsBefore(2, 3),
			},
		},
		"a confirmation left from Rook must be given again": {
			cluster: threeHostsTwoDisks,
			acts: []kittest.Act{
				step.encryptN2(noConfirmation),
				adoptFromRook,
				step.waitAMinute(),
				step.wantAsBefore(2, 3),
				step.wantInStatus("OSDMigration=False ConfirmationInherited"),
				step.encryptN2(noConfirmation),
				confirmEncryption,
				step.wantReplaced(2, 3),
			},
		},
		"cancelled": {
			cluster: fourHostsTwoDisks,
			acts: []kittest.Act{
				step.pauseRecovery(),
				confirmEncryption,
				step.wantOSDs(osdCount{total: 8, in: 7}),
				wantTwoPending,
				step.encryptN2(noConfirmation),
				step.wantAsBefore(2, 3),
			},
		},
		"one at a time": {
			cluster: fourHostsTwoDisks,
			acts: []kittest.Act{
				step.enforceInvariants(),
				step.pauseRecovery(),
				migrate(1, 3),
				step.wantPhase(3, cephv1.OSDReplacementAccepted, "one at a time"),
				step.resumeRecovery(),
				step.wantReplaced(1, 3),
			},
		},
		"never decrypts": {
			cluster: encryptedDisks,
			acts: []kittest.Act{
				step.editCluster(func(cl *cephv1.CephCluster) {
					cl.Spec.Storage.Config = nil
					cl.Spec.Storage.Migration.Confirmation = cephv1.MigrationConfirmation
				}),
				step.wantInStatus("OSDMigration=True Complete: all 6 OSDs are encrypted"),
			},
		},
		"refused without room to drain": {
			cluster: threeHostsOneDisk,
			acts: []kittest.Act{
				migrate(2),
				step.wantPhase(2, cephv1.OSDReplacementRefused, "only 2 are left"),
			},
		},
		"a disk without a serial number is skipped": {
			cluster: threeHostsTwoDisks,
			acts: []kittest.Act{
				changeDiskOfOSD2(func(d *sim.Disk) { d.Serial = "" }),
				step.rescan(),
				confirmEncryption,
				step.wantAsBefore(2),
				step.wantReplaced(3),
				step.wantInStatus("OSDMigration=False NotMigratable"),
			},
		},
		"a partition is refused": {
			cluster: threeHostsTwoDisks,
			acts: []kittest.Act{
				changeDiskOfOSD2(func(d *sim.Disk) { d.Type = device.Partition }),
				step.rescan(),
				migrate(2),
				step.wantPhase(2, cephv1.OSDReplacementRefused, "whole disk"),
			},
		},
		"the erased disk is not provisioned": {
			cluster: fourHostsTwoDisks,
			acts: []kittest.Act{
				step.enforceInvariants(),
				failPrepares(100, sim.Failure{}),
				migrate(3, 5),
				step.rescan(),
				step.wantPhase(3, cephv1.OSDReplacementProvisioning, "mkfs"),
				step.wantOSDs(osdCount{total: 8, in: 7}),
			},
		},
		"a failed attempt leaves the id claimed": {
			cluster: threeHostsTwoDisks,
			acts: []kittest.Act{
				failPrepares(1, sim.Failure{Claimed: true}),
				confirmEncryption,
				step.deleteJob(spec.MakeName(2)),
				step.wantReplaced(2, 3),
			},
		},
		"a failed attempt purges the id": {
			cluster: threeHostsTwoDisks,
			acts: []kittest.Act{
				failPrepares(1, sim.Failure{Gone: true}),
				confirmEncryption,
				step.deleteJob(spec.MakeName(2)),
				step.wantReplaced(2, 3),
			},
		},
		"abandoned": {
			cluster: threeHostsTwoDisks,
			acts: []kittest.Act{
				failPrepares(100, sim.Failure{}),
				migrate(3),
				step.annotate(names.ReplaceAbandonAnnotation, spec.AbandonConfirmation(3), 3),
				step.wantRemoved(3),
			},
		},
	} {
		t.Run(name, func(t *testing.T) { play(t, s.cluster, s.acts...) })
	}
}
