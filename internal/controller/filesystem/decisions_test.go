package filesystem

import (
	"fmt"
	"syscall"
	"testing"

	corev1 "k8s.io/api/core/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/access/child"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/testing/decisiontest"
)

// connected returns a cluster whose Ceph answers each command prefix with its entry in replies.
func connected(storage *decisiontest.Storage, replies map[string]any) access.Cluster {
	c := storage.Connect(replies)
	return access.Cluster{Object: &cephv1.CephCluster{ObjectMeta: named("c")}, Ceph: c, Objects: c}
}

// Each row of the table sets fields of facts, and states what the deletion of a CephFilesystem then does.
func TestTeardownDecisions(t *testing.T) {
	type facts struct {
		state
		decisiontest.Storage
		Object *filesystem
		Volume *corev1.PersistentVolume

		// Ask selects the function under test: "Confirm" for Pool's check, "WhileBlocked" for planWhileBlocked, or Teardown.
		Ask string
		// Pool is the check before a pool is deleted, and PoolID the ID that Ceph has for it by then.
		Pool   poolDisposable
		PoolID int
	}
	decisiontest.Run(t, "testdata/teardown.txt", decisiontest.Table[facts]{
		New: func() *facts { return &facts{Object: myfs(singleMDS)} },
		Names: map[string]any{"inDataPool": func() *corev1.PersistentVolume {
			v := pv(ns)
			v.Spec.CSI.VolumeAttributes["pool"] = "myfs-data0"
			return v
		}},
		Decide: func(f *facts) string {
			osdDump := map[string]any{"pools": []any{map[string]any{"pool": f.PoolID, "pool_name": "myfs-data0"}}}
			cluster := connected(&f.Storage, map[string]any{"fs get": f.fs, "osd dump": osdDump})
			c := &controller{access.Reader{Live: f.Reader(f.Volume)}}
			if f.Ask == "Confirm" {
				return decisiontest.Wait(f.Pool.confirm(t.Context(), child.Consumers(c.reader, cluster), cluster))
			}

			c.observeDeletion(t.Context(), f.Object, cluster, &f.state)
			if f.Ask == "WhileBlocked" {
				plan := f.planWhileBlocked(f.Object, cluster)
				return decisiontest.Plan(kit.Plan{Do: plan.Do[:min(len(plan.Do), 1)]}) // only the first action
			}

			// The outcome includes the input of each command, so that a row can check the record that is saved.
			plan := c.Teardown(f.Object, cluster, f.state)
			outcome := decisiontest.Plan(kit.Plan{Do: plan.Do, Wait: plan.Wait}) + fmt.Sprintf("; %d objects deleted", len(plan.Delete))
			for _, action := range plan.Do {
				if change, ok := action.(ceph.Change); ok {
					outcome += "; " + string(change.Command.In)
				}
			}
			return outcome
		},
	})
}

// Each row of the table sets fields of facts, and states what the deletion of a subvolume group then does.
func TestGroupTeardownDecisions(t *testing.T) {
	type facts struct {
		groupState
		decisiontest.Storage
		Object *group
		Volume *corev1.PersistentVolume

		// Ask selects the function under test, which is Teardown by default: see the switch below.
		Ask string

		// Subvolumes are those in the group. Each has a snapshot if HasSnapshot, or is an unfinished clone if Cloning. Edited
		// means that the live object is newer than Object.
		Subvolumes                   []string
		HasSnapshot, Cloning, Edited bool
	}
	decisiontest.Run(t, "testdata/group_teardown.txt", decisiontest.Table[facts]{
		New: func() *facts { return &facts{Object: tenant()} },
		Names: map[string]any{
			"ofGroup": func() *corev1.PersistentVolume { return pv(tenant().ClusterID()) }, "clusterID": tenant().ClusterID(),
			"csiVolume": "csi-vol-5d358cd6-fd92-46c1-b670-f3fcd440f5b6",
		},
		Decide: func(f *facts) string {
			subvolumes := []map[string]string{}
			for _, name := range f.Subvolumes {
				subvolumes = append(subvolumes, map[string]string{"name": name})
			}
			var snapshots any = []any{}
			if f.Cloning {
				snapshots = &ceph.Error{Errno: syscall.EAGAIN}
			} else if f.HasSnapshot {
				snapshots = []map[string]string{{"name": "monday"}}
			}
			cluster := connected(&f.Storage, map[string]any{"fs subvolume ls": subvolumes, "fs subvolume snapshot ls": snapshots})

			live := f.Object.DeepCopy()
			if f.Edited {
				live.Generation++
			}
			c := &groupController{access.Reader{Live: f.Reader(live, f.Volume, f.profile)}}

			switch f.Ask {
			case "Confirm":
				return decisiontest.Wait(c.Confirm(t.Context(), f.Object, cluster, groupUnused(f.exclusivePlaces(f.Object))))
			case "ConfirmAnother":
				return decisiontest.Wait(c.Confirm(t.Context(), f.Object, cluster, sameMap(0)))
			case "RemoveObject":
				return decisiontest.Wait(nil, removeObject{}.Do(t.Context(), cluster.Ceph))
			}

			if err := c.readContents(t.Context(), f.Object, cluster, &f.groupState); err != nil {
				return decisiontest.Wait(nil, err)
			}
			return fmt.Sprint(decisiontest.Plan(c.Teardown(f.Object, cluster, f.groupState)), "; checks ", len(f.exclusivePlaces(f.Object)), " places")
		},
	})
}
