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

// failover provides a spare node for the lost mon. The node has no OSD, so only mons are affected.
func failover(bs fixtures, lose func(b *fixture, node string)) []kittest.Act {
	return []kittest.Act{
		setup(threeNodeCluster(bs, shortTimeouts, func(cl *cephv1.CephCluster) { cl.Spec.Storage.Nodes = cl.Spec.Storage.Nodes[:1] })),
		setup(bs.act("keep OSDs in", func(ctx context.Context, b *fixture) error {
			_, err := b.ceph.Mon(ctx, ceph.Cmd("osd set", "key", "noout"))
			return err
		})),
		bs.act("lose a mon", func(ctx context.Context, b *fixture) error {
			node, err := monNode(ctx, b, "b")
			if err != nil || node == b.node(1) {
				return fmt.Errorf("mon b is on %s: %w", node, err)
			}
			lose(b, node)
			return nil
		}),
		expectReady(bs, 1, 3, monsAre("a,c,d")),
	}
}

func TestFailoverOfAMonThatIsDown(t *testing.T) {
	bs := fixtures{}
	run(t, bs, options{nodes: 4, disks: 1, setupKey: "failover"}, failover(bs, func(b *fixture, node string) { b.sim.Kill(node) })...)
}

func TestFailoverOfAMonWhoseNodeWasDeleted(t *testing.T) {
	testlevel.Slow(t)
	bs := fixtures{}
	run(t, bs, options{nodes: 4, disks: 1, setupKey: "failover"}, failover(bs, func(b *fixture, node string) { b.sim.DeleteNode(node) })...)
}

// With no other node, the mon that is lost makes room for its replacement.
func TestFailoverOnTheSameNode(t *testing.T) {
	testlevel.Slow(t)
	bs := fixtures{}
	run(t, bs, options{nodes: 3, disks: 1},
		setup(threeNodeCluster(bs, shortTimeouts)),
		bs.act("break a mon", func(_ context.Context, b *fixture) error { b.sim.Break("mon.b", true); return nil }),
		expectReady(bs, 3, 3, monsAre("a,c,d")),
	)
}

// everyMonIs checks that all mons are in quorum and recorded as joined, and that only those in
// recreated have new pods.
func everyMonIs(want, recreated string) func(ctx context.Context, b *fixture) error {
	return func(ctx context.Context, b *fixture) error {
		var list corev1.ConfigMap
		if err := b.c.Get(ctx, client.ObjectKey{Namespace: b.ns, Name: "rook-ceph-mon-endpoints"}, &list); err != nil {
			return err
		}
		now, err := b.daemonPods(ctx)
		for id := range strings.SplitSeq(want, ",") {
			if same := now["mon."+id] == b.savedPods["mon."+id]; same == strings.Contains(recreated, id) {
				err = errors.Join(err, fmt.Errorf("mon %s has the pod of before: %v", id, same))
			}
		}
		if list.Data["joinedMons"] != want {
			err = errors.Join(err, fmt.Errorf("noted as joined: %q", list.Data["joinedMons"]))
		}
		return errors.Join(err, monsAre(want)(ctx, b))
	}
}

func lose(bs fixtures, ids ...string) kittest.Act {
	return bs.act("lose the stores of mons "+strings.Join(ids, ", "), func(_ context.Context, b *fixture) (err error) {
		b.inv.lost = len(ids) > 1
		for _, id := range ids {
			err = errors.Join(err, b.sim.LoseStore(id))
		}
		return err
	})
}

// A mon that lost its store rebuilds it from the quorum under the same ID. Nothing else changes.
func TestMonStoreLost(t *testing.T) {
	bs := fixtures{}
	run(t, bs, options{nodes: 3, disks: 1, setupKey: "three nodes, pods noted"}, setup(threeNodeCluster(bs)), savePods(bs), lose(bs, "b"), expectReady(bs, 3, 3, everyMonIs("a,b,c", "b")))
}

// If most mons lose their stores, the problem is reported and they never start with empty stores,
// which would form an empty cluster. Once one store is restored, the cluster recovers and the
// other store is rebuilt.
func TestMostMonsStoresAreLost(t *testing.T) {
	testlevel.Slow(t)
	bs := fixtures{}
	run(t, bs, options{nodes: 3, disks: 1, setupKey: "three nodes, pods noted"}, setup(threeNodeCluster(bs)), savePods(bs), lose(bs, "b", "c"),
		asCheck(bs.act("verify", func(ctx context.Context, b *fixture) error {
			cl, err := b.get(ctx)
			if err != nil {
				return err
			}
			node, err := monNode(ctx, b, "c")
			if err != nil {
				return err
			}
			c := statustest.Find(cl, "mon")
			if c == nil || c.Status != "False" || string(c.Reason) != "MonStoreMissing" || !strings.Contains(c.Message, "the store of mon c on node "+node+" is gone") {
				return fmt.Errorf("status.components.mon %+v", c)
			}
			if !slices.ContainsFunc(cl.Status.BlockedBy, func(e cephv1.BlockedBy) bool { return strings.Contains(e.Message, "the store of mon b") }) {
				return fmt.Errorf("blocked by %+v", cl.Status.BlockedBy)
			}
			return nil
		})),
		bs.act("put one back", func(_ context.Context, b *fixture) error { return b.sim.PutStoreBack("c") }),
		bs.act("the quorum is back", func(_ context.Context, b *fixture) error { b.inv.lost = false; return nil }),
		expectReady(bs, 3, 3, everyMonIs("a,b,c", "b")))
}

func count(bs fixtures, n int) kittest.Act {
	return bs.act(fmt.Sprintf("%d mons", n), func(ctx context.Context, b *fixture) error {
		return b.edit(ctx, func(cl *cephv1.CephCluster) { cl.Spec.Mon.Count = n })
	})
}

func TestMonCount(t *testing.T) {
	testlevel.Slow(t)
	bs := fixtures{}
	run(t, bs, options{nodes: 5, disks: 1},
		setup(threeNodeCluster(bs)), count(bs, 5), expectReady(bs, 3, 5, monsAre("a,b,c,d,e")), count(bs, 3), expectReady(bs, 3, 3, monsAre("a,b,c")),
	)
}

// As with Rook, an even count is applied, from the start or later.
func TestEvenMonCount(t *testing.T) {
	testlevel.Slow(t)
	bs := fixtures{}
	run(t, bs, options{nodes: 4, disks: 1},
		setup(threeNodeCluster(bs, func(cl *cephv1.CephCluster) { cl.Spec.Mon.Count = 2 })), expectReady(bs, 3, 2, monsAre("a,b")),
		count(bs, 4), expectReady(bs, 3, 4, monsAre("a,b,c,d")), count(bs, 2), expectReady(bs, 3, 2, monsAre("a,b")),
	)
}

func editMons(bs fixtures, change func(*cephv1.CephCluster)) kittest.Act {
	return bs.act("edit the mons", func(ctx context.Context, b *fixture) error { return b.edit(ctx, change) })
}

func TestMonsSpreadFromOneNode(t *testing.T) {
	bs := fixtures{}
	create := bs.act("create", func(ctx context.Context, b *fixture) error {
		cl := b.cluster(1)
		b.inv.sharedHost = b.node(1)
		return errors.Join(mergeSpec(cl, `mon: {count: 3, allowMultiplePerNode: true}, placement: {mon: {nodeAffinity: {
			requiredDuringSchedulingIgnoredDuringExecution: {nodeSelectorTerms: [{matchExpressions: [
			{key: kubernetes.io/hostname, operator: In, values: [`+b.node(1)+`]}]}]}}}}`), b.c.Create(ctx, cl))
	})
	spread := editMons(bs, func(cl *cephv1.CephCluster) {
		cl.Spec.Mon.AllowMultiplePerNode = false
		cl.Spec.Placement = nil
	})
	run(t, bs, options{nodes: 3, disks: 1}, setup(create), spread, expectReady(bs, 1, 3, monsAre("c,d,e")))
}

// Without a spare node, each move also uses up the ID of the canary that found none.
func TestMonsMoveToVolumes(t *testing.T) {
	testlevel.Slow(t)
	bs := fixtures{}
	toVolumes := editMons(bs, func(cl *cephv1.CephCluster) { cl.Spec.Mon.VolumeClaimTemplate = &cephv1.VolumeClaimTemplate{} })
	run(t, bs, options{nodes: 3, disks: 1}, setup(threeNodeCluster(bs)), toVolumes, expectReady(bs, 3, 3, monsAre("e,g,i")))
}

func TestMonMovesOnRequest(t *testing.T) {
	testlevel.Slow(t)
	bs := fixtures{}
	request := bs.act("request the move", func(ctx context.Context, b *fixture) error {
		var d appsv1.Deployment
		if err := b.c.Get(ctx, client.ObjectKey{Namespace: b.ns, Name: "rook-ceph-mon-b"}, &d); err != nil {
			return err
		}
		d.Annotations[names.MoveMonAnnotation] = "true"
		return b.c.Update(ctx, &d)
	})
	run(t, bs, options{nodes: 4, disks: 1}, setup(threeNodeCluster(bs)), request, expectReady(bs, 3, 3, monsAre("a,c,d")))
}

// Mons are spread one per zone.
func TestMonsInZones(t *testing.T) {
	testlevel.Slow(t)
	bs := fixtures{}
	zones := func(cl *cephv1.CephCluster) {
		cl.Spec.Mon.Zones = []cephv1.MonZoneSpec{{Name: "a"}, {Name: "b"}, {Name: "c"}}
	}
	run(t, bs, options{nodes: 6, disks: 0, labels: func(i int) []string {
		return []string{corev1.LabelTopologyZone, []string{"a", "a", "a", "b", "b", "c"}[i-1]}
	}}, bs.act("create", func(ctx context.Context, b *fixture) error {
		b.sim.AddDisk(b.node(1), "sdb")
		return b.c.Create(ctx, b.cluster(1, zones))
	}), expectReady(bs, 1, 3, func(ctx context.Context, b *fixture) error {
		seen := map[string]string{}
		for _, id := range []string{"a", "b", "c"} {
			node, err := monNode(ctx, b, id)
			if err != nil {
				return err
			}
			var n corev1.Node
			if err := b.c.Get(ctx, client.ObjectKey{Name: node}, &n); err != nil {
				return err
			}
			seen[n.Labels[corev1.LabelTopologyZone]] = id
		}
		if len(seen) != 3 {
			return fmt.Errorf("mons by zone: %v", seen)
		}
		return nil
	}))
}

// Mons on the host network have their nodes' addresses and no Services.
func TestMonsOnTheHostNetwork(t *testing.T) {
	testlevel.Slow(t)
	bs := fixtures{}
	run(t, bs, options{nodes: 3, disks: 1}, threeNodeCluster(bs, func(cl *cephv1.CephCluster) { cl.Spec.Network.Provider = cephv1.NetworkProviderHost }),
		expectReady(bs, 3, 3, func(ctx context.Context, b *fixture) error {
			var list corev1.ConfigMap
			if err := b.c.Get(ctx, client.ObjectKey{Namespace: b.ns, Name: "rook-ceph-mon-endpoints"}, &list); err != nil {
				return err
			}
			var svc corev1.Service
			err := b.c.Get(ctx, client.ObjectKey{Namespace: b.ns, Name: "rook-ceph-mon-a"}, &svc)
			if !apierrors.IsNotFound(err) || strings.Count(list.Data["data"], "=192.0.2.") != 3 {
				return fmt.Errorf("list %s, Service %w", list.Data["data"], err)
			}
			return nil
		}))
}

func TestMonsOnIPv6(t *testing.T) {
	testlevel.Slow(t)
	bs := fixtures{}
	run(t, bs, options{nodes: 3, disks: 1}, threeNodeCluster(bs, func(cl *cephv1.CephCluster) { cl.Spec.Network.IPFamily = cephv1.IPv6 }),
		expectReady(bs, 3, 3, func(ctx context.Context, b *fixture) error {
			var s corev1.Secret
			if err := b.c.Get(ctx, client.ObjectKey{Namespace: b.ns, Name: "rook-ceph-config"}, &s); err != nil {
				return err
			}
			if strings.Count(string(s.Data["mon_host"]), "[v2:[fd00::") != 3 {
				return fmt.Errorf("mon_host %s", s.Data["mon_host"])
			}
			return nil
		}))
}

// Mons on PVCs have one PVC each and are not pinned. If their node is deleted, they move and keep
// their store and name.
func TestMonsOnVolumes(t *testing.T) {
	testlevel.Slow(t)
	bs := fixtures{}
	run(t, bs, options{nodes: 4, disks: 1}, threeNodeCluster(bs, shortTimeouts, func(cl *cephv1.CephCluster) {
		cl.Spec.Mon.VolumeClaimTemplate = &cephv1.VolumeClaimTemplate{}
		cl.Spec.Storage.Nodes = cl.Spec.Storage.Nodes[:1]
	}), bs.act("delete a node", func(ctx context.Context, b *fixture) error {
		for _, id := range []string{"a", "b", "c"} {
			var claim corev1.PersistentVolumeClaim
			if err := b.c.Get(ctx, client.ObjectKey{Namespace: b.ns, Name: "rook-ceph-mon-" + id}, &claim); err != nil {
				return err
			}
			if node, err := monNode(ctx, b, id); err != nil || node != "" {
				return fmt.Errorf("mon %s is pinned to %q: %w", id, node, err)
			}
		}
		b.sim.DeleteNode(b.node(2))
		return b.dropPods(ctx, b.node(2))
	}), expectReady(bs, 1, 3, monsAre("a,b,c")))
}

// dropPods emulates Kubernetes garbage-collecting the pods of a deleted node.
func (b *fixture) dropPods(ctx context.Context, node string) error {
	var list corev1.PodList
	if err := b.c.List(ctx, &list, client.InNamespace(b.ns)); err != nil {
		return err
	}
	for i := range list.Items {
		if p := &list.Items[i]; p.Spec.NodeName == node {
			if err := client.IgnoreNotFound(b.c.Delete(ctx, p)); err != nil {
				return err
			}
		}
	}
	return nil
}
