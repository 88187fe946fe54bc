package replace

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
	"github.com/castellan-storage/castellan/test/lib/sim"
)

// This file has the steps with which several tests make requests, handle disks and cause failures.

// requestWithConsent tracks OSDs and requests their replacement with a consent: a suffix of the confirmation with
// which the user accepts a risk.
func (stepBuilder) requestWithConsent(c spec.Consent, ids ...int) kittest.Act {
	return step.act(fmt.Sprintf("replace %v%s", ids, c), func(ctx context.Context, env *testEnv) (err error) {
		for _, id := range ids {
			env.track(ctx, id)
			env.requested[id] = true
			env.lossAccepted[id] = c == spec.AcceptLoss
			err = errors.Join(err, env.editDeployment(ctx, id, func(d *appsv1.Deployment) { d.Annotations[names.ReplaceAnnotation] = c.Added(spec.Confirmation(id)) }))
		}
		return err
	})
}

func (stepBuilder) requestRemoval(ids ...int) kittest.Act { return step.request(spec.Remove, ids...) }

// requestRebuildOnSameDisk requests the rebuild of an OSD on its own disk.
func (stepBuilder) requestRebuildOnSameDisk(id int) kittest.Act {
	return step.act(fmt.Sprintf("replace %d on the same disk", id), func(ctx context.Context, env *testEnv) error {
		env.track(ctx, id)
		env.requested[id] = true
		return env.editDeployment(ctx, id, func(d *appsv1.Deployment) {
			d.Annotations[names.ReplaceAnnotation] = spec.Confirmation(id)
			d.Annotations[names.ReplaceWithAnnotation] = spec.SameDisk
		})
	})
}

func (stepBuilder) setReplaceSwappedDisks(on bool) kittest.Act {
	return step.editCluster(func(cl *cephv1.CephCluster) { cl.Spec.Storage.ReplaceSwappedDisks = on })
}

// allowReplacementOf tracks OSDs and marks them as requested, so that it is no violation if the operator replaces them
// on its own. It changes nothing in the cluster.
func (stepBuilder) allowReplacementOf(ids ...int) kittest.Act {
	return step.expect(fmt.Sprintf("%v may be replaced", ids), func(ctx context.Context, env *testEnv) error {
		for _, id := range ids {
			env.track(ctx, id)
			env.requested[id] = true
		}
		return nil
	})
}

// nameNewDisk names the disk that was inserted last into a node.
func (stepBuilder) nameNewDisk(id int, node string) kittest.Act {
	return step.act("the user names the new disk", func(ctx context.Context, env *testEnv) error {
		disks := env.sim.Disks(node)
		return env.editDeployment(ctx, id, func(d *appsv1.Deployment) { d.Annotations[names.ReplaceWithAnnotation] = disks[len(disks)-1].Links[0] })
	})
}

// pullDisk pulls the disk of an OSD, and keeps it for putDiskBack.
func (stepBuilder) pullDisk(id int) kittest.Act {
	return step.act(fmt.Sprintf("pull the disk of osd.%d", id), func(ctx context.Context, env *testEnv) error {
		env.track(ctx, id)
		node, disk := env.pull(id)
		env.pulled[node] = *disk
		return nil
	})
}

// putDiskBack returns the pulled disk of a node to its slot, in place of any other.
func (stepBuilder) putDiskBack(node string) kittest.Act {
	return step.act("put back the disk of "+node, func(_ context.Context, env *testEnv) error {
		disk := env.pulled[node]
		env.emptySlot(node, disk.Name)
		env.sim.Put(node, &disk)
		return nil
	})
}

// insertNewDisk puts a new disk into the first slot of a node, in place of any other.
func (stepBuilder) insertNewDisk(node string, changes ...func(*sim.Disk)) kittest.Act {
	return step.act("insert a disk into "+node, func(_ context.Context, env *testEnv) error {
		env.emptySlot(node, "sdb")
		disk := env.plug(node, "sdb", 0)
		for _, change := range changes {
			env.sim.Replacing(func(*sim.Replacements) { change(disk) })
		}
		return nil
	})
}

// emptySlot empties the slot of the disk with that name.
func (env *testEnv) emptySlot(node, name string) {
	if slices.ContainsFunc(env.sim.Disks(node), func(d *sim.Disk) bool { return d.Name == name }) {
		env.sim.Pull(node, name)
	}
}

// swapDisksOfNode swaps disks of a node for blank ones, all at once.
func (stepBuilder) swapDisksOfNode(node string, disks ...string) kittest.Act {
	return step.act(fmt.Sprintf("swap %v of %s", disks, node), func(_ context.Context, env *testEnv) error {
		for _, name := range disks {
			env.sim.Pull(node, name)
			env.plug(node, name, slotOf(name))
		}
		return nil
	})
}

func scaledToPercent(percent uint64) func(*sim.Disk) {
	return func(d *sim.Disk) { d.Size = d.Size * percent / 100 }
}

// breakOSD makes the daemon of an OSD fail, without a change to its disk, until repairOSD.
func (stepBuilder) breakOSD(id int) kittest.Act { return step.setBroken(id, true) }

func (stepBuilder) repairOSD(id int) kittest.Act { return step.setBroken(id, false) }

func (stepBuilder) setBroken(id int, broken bool) kittest.Act {
	return step.act(fmt.Sprintf("osd.%d is broken: %t", id, broken), func(_ context.Context, env *testEnv) error {
		env.sim.Break(ceph.OSDName(id), broken)
		return nil
	})
}

// damageStore makes an OSD crash at every start. Its disk stays readable.
func (stepBuilder) damageStore(id int) kittest.Act {
	return step.act(fmt.Sprintf("the store of osd.%d is damaged", id), func(ctx context.Context, env *testEnv) error {
		env.track(ctx, id)
		env.sim.Break(env.oldUUID[id], true)
		return nil
	})
}

// failNextPrepares makes that many attempts to make an OSD fail after they have claimed the ID; 0 turns that off.
func (stepBuilder) failNextPrepares(times int) kittest.Act {
	return step.act(fmt.Sprintf("%d attempts fail", times), func(_ context.Context, env *testEnv) error {
		env.sim.Replacing(func(r *sim.Replacements) {
			r.FailMake = nil
			for range times {
				r.FailMake = append(r.FailMake, sim.Failure{Message: "mkfs: input/output error", Claimed: true})
			}
		})
		return nil
	})
}

// setPGStatsFrozen stops or resumes the updates of the mgr's PG statistics. Outdated statistics keep the operator from
// destroying an OSD.
func (stepBuilder) setPGStatsFrozen(frozen bool) kittest.Act {
	return step.act(fmt.Sprintf("PG statistics are frozen: %t", frozen), func(_ context.Context, env *testEnv) error {
		env.ceph.FreezePGStats(frozen)
		return nil
	})
}

// loseOSDMaps keeps new OSD maps from the OSDs, until one of them is told to fetch the latest.
func (stepBuilder) loseOSDMaps() kittest.Act {
	return step.act("the OSDs miss new maps", func(_ context.Context, env *testEnv) error {
		env.ceph.LoseOSDMaps()
		return nil
	})
}

// addPool adds a pool with data.
func (stepBuilder) addPool(name string, args ...any) kittest.Act {
	return step.act("add pool "+name, func(ctx context.Context, env *testEnv) error {
		_, err := env.ceph.Mon(ctx, ceph.Cmd("osd pool create", append([]any{"pool", name, "pg_num", 8, "pgp_num", 8, "autoscale_mode", "off"}, args...)...))
		if err != nil {
			return err
		}
		env.ceph.Settle()
		env.ceph.PutData(name, 8000, 1<<28)
		return nil
	})
}

// fillSixDisksToPercent stores data until the disks of threeHostsTwoDisks are full to that percentage.
func (stepBuilder) fillSixDisksToPercent(percent int64) kittest.Act {
	return step.act(fmt.Sprintf("the disks are %d %% full", percent), func(_ context.Context, env *testEnv) error {
		env.ceph.PutData("data", 100000, int64(env.sim.Disks("n1")[0].Size)*2*percent/100)
		return nil
	})
}

// fillThreeDisksToPercent stores data until the disks of threeHostsOneDisk are full to that percentage.
func (stepBuilder) fillThreeDisksToPercent(percent int64) kittest.Act {
	return step.act(fmt.Sprintf("the disks are %d %% full", percent), func(_ context.Context, env *testEnv) error {
		env.ceph.PutData("data", 100000, int64(env.sim.Disks("n1")[0].Size)*percent/100)
		return nil
	})
}

func (stepBuilder) waitMinutes(n int) []kittest.Act {
	return slices.Repeat([]kittest.Act{step.waitAMinute()}, n)
}

// pretendOutForAnHour backdates the annotation that says since when an OSD has been out.
func (stepBuilder) pretendOutForAnHour(id int) kittest.Act {
	return step.act("an hour passes", func(ctx context.Context, env *testEnv) error {
		return env.editDeployment(ctx, id, func(d *appsv1.Deployment) {
			_, epoch, _ := strings.Cut(d.Annotations[names.OSDOutSinceAnnotation], " ")
			d.Annotations[names.OSDOutSinceAnnotation] = env.sim.Clock().Add(-time.Hour).Format(time.RFC3339) + " " + epoch
		})
	})
}
