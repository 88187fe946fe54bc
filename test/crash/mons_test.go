package crash

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
	"github.com/castellan-storage/castellan/internal/testing/statustest"
	"github.com/castellan-storage/castellan/internal/testing/testlevel"
)

// failoverSteps creates a cluster, calls loseNode with the node of mon b, and expects mon d to replace that mon. Only the first node
// has an OSD, so the loss affects no data. The fixture needs a fourth node for mon d.
func failoverSteps(loseNode func(f *fixture, node string)) []kittest.Act {
	return []kittest.Act{
		setup(threeNodeCluster(shortTimeouts, func(cl *cephv1.CephCluster) { cl.Spec.Storage.Nodes = cl.Spec.Storage.Nodes[:1] })),
		setup(act("keep OSDs in", func(ctx context.Context, f *fixture) error {
			_, err := f.ceph.Mon(ctx, ceph.Cmd("osd set", "key", "noout"))
			return err
		})),
		act("lose a mon", func(ctx context.Context, f *fixture) error {
			node, err := monNode(ctx, f, "b")
			if err != nil || node == f.node(1) {
				return fmt.Errorf("mon b is on %s: %w", node, err)
			}
			loseNode(f, node)
			return nil
		}),
		expectReady(counts{osds: 1, mons: 3}, monsAre("a,c,d")),
	}
}

func TestFailoverOfAMonThatIsDown(t *testing.T) {
	run(t, options{nodes: 4, disks: 1, setupKey: "failover"}, failoverSteps(func(f *fixture, node string) { f.sim.Kill(node) })...)
}

func TestFailoverOfAMonWhoseNodeWasDeleted(t *testing.T) {
	testlevel.Slow(t)
	run(t, options{nodes: 4, disks: 1, setupKey: "failover"}, failoverSteps(func(f *fixture, node string) { f.sim.DeleteNode(node) })...)
}

// With no other node, the mon that is lost makes room for its replacement.
func TestFailoverOnTheSameNode(t *testing.T) {
	testlevel.Slow(t)
	run(t, options{nodes: 3, disks: 1},
		setup(threeNodeCluster(shortTimeouts)),
		act("break a mon", func(_ context.Context, f *fixture) error { f.sim.Break("mon.b", true); return nil }),
		expectReady(counts{osds: 3, mons: 3}, monsAre("a,c,d")),
	)
}

// expectMonPods checks that the mons in want, such as "a,b,c", are running and recorded as joined, and that only those in
// recreated have other pods than savedPods.
func expectMonPods(want, recreated string) func(ctx context.Context, f *fixture) error {
	return func(ctx context.Context, f *fixture) error {
		var list corev1.ConfigMap
		if err := f.client.Get(ctx, client.ObjectKey{Namespace: f.ns, Name: "rook-ceph-mon-endpoints"}, &list); err != nil {
			return err
		}
		now, err := f.daemonPods(ctx)
		for id := range strings.SplitSeq(want, ",") {
			isNew, wantNew := now["mon."+id] != f.savedPods["mon."+id], strings.Contains(recreated, id)
			if isNew != wantNew {
				err = errors.Join(err, fmt.Errorf("mon %s has a new pod: %v, want %v", id, isNew, wantNew))
			}
		}
		if list.Data["joinedMons"] != want {
			err = errors.Join(err, fmt.Errorf("joinedMons is %q, want %q", list.Data["joinedMons"], want))
		}
		return errors.Join(err, monsAre(want)(ctx, f))
	}
}

// loseMonStores erases the stores of mons.
func loseMonStores(ids ...string) kittest.Act {
	return act("lose the stores of mons "+strings.Join(ids, ", "), func(_ context.Context, f *fixture) (err error) {
		f.inv.quorumMayBeLost = len(ids) > 1
		for _, id := range ids {
			err = errors.Join(err, f.sim.LoseStore(id))
		}
		return err
	})
}

// A mon that lost its store rebuilds it from the quorum under the same ID. Nothing else changes.
func TestMonStoreLost(t *testing.T) {
	run(t, options{nodes: 3, disks: 1, setupKey: "three nodes, pods noted"},
		setup(threeNodeCluster()),
		savePods(),
		loseMonStores("b"),
		expectReady(counts{osds: 3, mons: 3}, expectMonPods("a,b,c", "b")),
	)
}

// If most mons lose their stores, the problem is reported and they never start with empty stores,
// which would form an empty cluster. Once one store is restored, the cluster recovers and the
// other store is rebuilt.
func TestMostMonsStoresAreLost(t *testing.T) {
	testlevel.Slow(t)
	run(t, options{nodes: 3, disks: 1, setupKey: "three nodes, pods noted"},
		setup(threeNodeCluster()),
		savePods(),
		loseMonStores("b", "c"),
		asCheck(act("verify", func(ctx context.Context, f *fixture) error {
			cl, err := f.getCluster(ctx)
			if err != nil {
				return err
			}
			node, err := monNode(ctx, f, "c")
			if err != nil {
				return err
			}
			c := statustest.Find(cl, "mon")
			if c == nil || c.Status != "False" || string(c.Reason) != "MonStoreMissing" || !strings.Contains(c.Message, "the store of mon c on node "+node+" is gone") {
				return fmt.Errorf("status.components.mon is %+v, want MonStoreMissing for mon c", c)
			}
			if !slices.ContainsFunc(cl.Status.BlockedBy, func(e cephv1.BlockedBy) bool { return strings.Contains(e.Message, "the store of mon b") }) {
				return fmt.Errorf("status.blockedBy is %+v, want it to name the store of mon b", cl.Status.BlockedBy)
			}
			return nil
		})),
		act("put one back", func(_ context.Context, f *fixture) error { return f.sim.PutStoreBack("c") }),
		act("the quorum is back", func(_ context.Context, f *fixture) error { f.inv.quorumMayBeLost = false; return nil }),
		expectReady(counts{osds: 3, mons: 3}, expectMonPods("a,b,c", "b")),
	)
}

// setMonCount sets spec.mon.count.
func setMonCount(n int) kittest.Act {
	return act(fmt.Sprintf("%d mons", n), func(ctx context.Context, f *fixture) error {
		return f.editCluster(ctx, func(cl *cephv1.CephCluster) { cl.Spec.Mon.Count = n })
	})
}

// The count goes from three to five and back. The two newest mons are the ones that leave.
func TestMonCount(t *testing.T) {
	testlevel.Slow(t)
	run(t, options{nodes: 5, disks: 1},
		setup(threeNodeCluster()),
		setMonCount(5),
		expectReady(counts{osds: 3, mons: 5}, monsAre("a,b,c,d,e")),
		setMonCount(3),
		expectReady(counts{osds: 3, mons: 3}, monsAre("a,b,c")),
	)
}

// As with Rook, an even count is applied, from the start or later.
func TestEvenMonCount(t *testing.T) {
	testlevel.Slow(t)
	run(t, options{nodes: 4, disks: 1},
		setup(threeNodeCluster(func(cl *cephv1.CephCluster) { cl.Spec.Mon.Count = 2 })),
		expectReady(counts{osds: 3, mons: 2}, monsAre("a,b")),
		setMonCount(4),
		expectReady(counts{osds: 3, mons: 4}, monsAre("a,b,c,d")),
		setMonCount(2),
		expectReady(counts{osds: 3, mons: 2}, monsAre("a,b")),
	)
}

func editMons(change func(*cephv1.CephCluster)) kittest.Act {
	return act("edit the mons", func(ctx context.Context, f *fixture) error { return f.editCluster(ctx, change) })
}

// Three mons share one node. Once the spec forbids that, two of them are replaced by mons on other nodes.
func TestMonsSpreadFromOneNode(t *testing.T) {
	create := act("create", func(ctx context.Context, f *fixture) error {
		cl := f.cluster(1)
		f.inv.sharedHost = f.node(1)
		return errors.Join(mergeSpec(cl, `mon: {count: 3, allowMultiplePerNode: true}, placement: {mon: {nodeAffinity: {
			requiredDuringSchedulingIgnoredDuringExecution: {nodeSelectorTerms: [{matchExpressions: [
			{key: kubernetes.io/hostname, operator: In, values: [`+f.node(1)+`]}]}]}}}}`), f.client.Create(ctx, cl))
	})
	spread := editMons(func(cl *cephv1.CephCluster) {
		cl.Spec.Mon.AllowMultiplePerNode = false
		cl.Spec.Placement = nil
	})
	run(t, options{nodes: 3, disks: 1},
		setup(create),
		spread,
		expectReady(counts{osds: 1, mons: 3}, monsAre("c,d,e")),
	)
}

// A volumeClaimTemplate moves all mons to PVCs. Without a spare node, each move also uses up the ID of a canary that found no node.
func TestMonsMoveToVolumes(t *testing.T) {
	testlevel.Slow(t)
	toVolumes := editMons(func(cl *cephv1.CephCluster) { cl.Spec.Mon.VolumeClaimTemplate = &cephv1.VolumeClaimTemplate{} })
	run(t, options{nodes: 3, disks: 1},
		setup(threeNodeCluster()),
		toVolumes,
		expectReady(counts{osds: 3, mons: 3}, monsAre("e,g,i")),
	)
}

// The annotation on the Deployment of mon b replaces it with a mon on the spare node.
func TestMonMovesOnRequest(t *testing.T) {
	testlevel.Slow(t)
	request := act("request the move", func(ctx context.Context, f *fixture) error {
		var d appsv1.Deployment
		if err := f.client.Get(ctx, client.ObjectKey{Namespace: f.ns, Name: "rook-ceph-mon-b"}, &d); err != nil {
			return err
		}
		d.Annotations[names.MoveMonAnnotation] = "true"
		return f.client.Update(ctx, &d)
	})
	run(t, options{nodes: 4, disks: 1},
		setup(threeNodeCluster()),
		request,
		expectReady(counts{osds: 3, mons: 3}, monsAre("a,c,d")),
	)
}

// Mons are spread one per zone.
func TestMonsInZones(t *testing.T) {
	testlevel.Slow(t)
	zones := func(cl *cephv1.CephCluster) {
		cl.Spec.Mon.Zones = []cephv1.MonZoneSpec{{Name: "a"}, {Name: "b"}, {Name: "c"}}
	}

	run(t, options{nodes: 6, disks: 0, labels: func(i int) []string {
		return []string{corev1.LabelTopologyZone, []string{"a", "a", "a", "b", "b", "c"}[i-1]}
	}},
		act("create", func(ctx context.Context, f *fixture) error {
			f.sim.AddDisk(f.node(1), "sdb")
			return f.client.Create(ctx, f.cluster(1, zones))
		}),
		expectReady(counts{osds: 1, mons: 3}, func(ctx context.Context, f *fixture) error {
			seen := map[string]string{}
			for _, id := range []string{"a", "b", "c"} {
				node, err := monNode(ctx, f, id)
				if err != nil {
					return err
				}
				var n corev1.Node
				if err := f.client.Get(ctx, client.ObjectKey{Name: node}, &n); err != nil {
					return err
				}
				seen[n.Labels[corev1.LabelTopologyZone]] = id
			}
			if len(seen) != 3 {
				return fmt.Errorf("mons by zone: %v, want three zones", seen)
			}
			return nil
		}),
	)
}

// Mons on the host network have their nodes' addresses and no Services.
func TestMonsOnTheHostNetwork(t *testing.T) {
	testlevel.Slow(t)
	run(t, options{nodes: 3, disks: 1},
		threeNodeCluster(func(cl *cephv1.CephCluster) { cl.Spec.Network.Provider = cephv1.NetworkProviderHost }),
		expectReady(counts{osds: 3, mons: 3}, func(ctx context.Context, f *fixture) error {
			var list corev1.ConfigMap
			if err := f.client.Get(ctx, client.ObjectKey{Namespace: f.ns, Name: "rook-ceph-mon-endpoints"}, &list); err != nil {
				return err
			}
			var svc corev1.Service
			err := f.client.Get(ctx, client.ObjectKey{Namespace: f.ns, Name: "rook-ceph-mon-a"}, &svc)
			if !apierrors.IsNotFound(err) || strings.Count(list.Data["data"], "=192.0.2.") != 3 {
				return fmt.Errorf("want three node addresses and no Service, got the endpoints %s and the error %w", list.Data["data"], err)
			}
			return nil
		}),
	)
}

// With the IP family IPv6, mon_host has three IPv6 addresses.
func TestMonsOnIPv6(t *testing.T) {
	testlevel.Slow(t)
	run(t, options{nodes: 3, disks: 1},
		threeNodeCluster(func(cl *cephv1.CephCluster) { cl.Spec.Network.IPFamily = cephv1.IPv6 }),
		expectReady(counts{osds: 3, mons: 3}, func(ctx context.Context, f *fixture) error {
			var s corev1.Secret
			if err := f.client.Get(ctx, client.ObjectKey{Namespace: f.ns, Name: "rook-ceph-config"}, &s); err != nil {
				return err
			}
			if strings.Count(string(s.Data["mon_host"]), "[v2:[fd00::") != 3 {
				return fmt.Errorf("mon_host is %s, want three IPv6 addresses", s.Data["mon_host"])
			}
			return nil
		}),
	)
}

// Mons on PVCs have one PVC each and are not pinned. If their node is deleted, they move and keep
// their store and name.
func TestMonsOnVolumes(t *testing.T) {
	testlevel.Slow(t)
	run(t, options{nodes: 4, disks: 1},
		threeNodeCluster(shortTimeouts, func(cl *cephv1.CephCluster) {
			cl.Spec.Mon.VolumeClaimTemplate = &cephv1.VolumeClaimTemplate{}
			cl.Spec.Storage.Nodes = cl.Spec.Storage.Nodes[:1]
		}),
		act("delete a node", func(ctx context.Context, f *fixture) error {
			for _, id := range []string{"a", "b", "c"} {
				var claim corev1.PersistentVolumeClaim
				if err := f.client.Get(ctx, client.ObjectKey{Namespace: f.ns, Name: "rook-ceph-mon-" + id}, &claim); err != nil {
					return err
				}
				if node, err := monNode(ctx, f, id); err != nil || node != "" {
					return fmt.Errorf("mon %s is pinned to %q: %w", id, node, err)
				}
			}
			f.sim.DeleteNode(f.node(2))
			return f.dropPods(ctx, f.node(2))
		}),
		expectReady(counts{osds: 1, mons: 3}, monsAre("a,b,c")),
	)
}

// dropPods emulates Kubernetes garbage-collecting the pods of a deleted node.
func (f *fixture) dropPods(ctx context.Context, node string) error {
	var list corev1.PodList
	if err := f.client.List(ctx, &list, client.InNamespace(f.ns)); err != nil {
		return err
	}
	for i := range list.Items {
		if p := &list.Items[i]; p.Spec.NodeName == node {
			if err := client.IgnoreNotFound(f.client.Delete(ctx, p)); err != nil {
				return err
			}
		}
	}
	return nil
}
