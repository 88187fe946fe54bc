package crash

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
	"github.com/castellan-storage/castellan/internal/testing/testlevel"
)

// threeNodeCluster creates a cluster on three nodes.
func threeNodeCluster(bs fixtures, change ...func(*cephv1.CephCluster)) kittest.Act {
	return bs.act("create", func(ctx context.Context, b *fixture) error { return b.c.Create(ctx, b.cluster(3, change...)) })
}

// expectReady checks the result of the previous step.
func expectReady(bs fixtures, osds, mons int, more ...func(ctx context.Context, b *fixture) error) kittest.Act {
	return asCheck(bs.act("verify", func(ctx context.Context, b *fixture) error {
		err := b.ready(ctx, osds, mons)
		for _, m := range more {
			err = errors.Join(err, m(ctx, b))
		}
		return err
	}))
}

func setup(a kittest.Act) kittest.Act { a.Setup = true; return a }

func asCheck(a kittest.Act) kittest.Act { a.ReadOnly = true; return a }

// shortTimeouts makes mons fail over within a minute.
func shortTimeouts(cl *cephv1.CephCluster) {
	cl.Spec.HealthCheck.DaemonHealth.Monitor.Interval = &metav1.Duration{Duration: 5 * time.Second}
	cl.Spec.HealthCheck.DaemonHealth.Monitor.Timeout = "30s"
}

// monNode returns the node a mon is pinned to.
func monNode(ctx context.Context, b *fixture, id string) (string, error) {
	var d appsv1.Deployment
	err := b.c.Get(ctx, client.ObjectKey{Namespace: b.ns, Name: "rook-ceph-mon-" + id}, &d)
	return d.Spec.Template.Spec.NodeSelector[corev1.LabelHostname], err
}

// monsAre checks which mons in the monmap are running.
func monsAre(want string) func(ctx context.Context, b *fixture) error {
	return func(_ context.Context, b *fixture) error {
		got := b.ceph.RunningMons()
		slices.Sort(got)
		if s := strings.Join(got, ","); s != want {
			return fmt.Errorf("mons %s, want %s", s, want)
		}
		return nil
	}
}

// pool creates a pool. From then on, no PG may be inactive.
func pool(bs fixtures) kittest.Act {
	return setup(bs.act("pool", func(ctx context.Context, b *fixture) error {
		if _, err := b.ceph.Mon(ctx, ceph.Cmd("osd pool create", "pool", "data", "pg_num", 8)); err != nil {
			return err
		}
		b.ceph.Settle()
		b.ceph.PutData("data", 100, 1<<20)
		b.inv.strict = true
		return nil
	}))
}

func TestCreate(t *testing.T) {
	bs := fixtures{}
	run(t, bs, options{nodes: 3, disks: 1}, threeNodeCluster(bs), expectReady(bs, 3, 3))
}

// TestCreateOnARealAPIServer is a sample of the same runs with the validation,
// defaults and server-side apply of a real one.
func TestCreateOnARealAPIServer(t *testing.T) {
	bs := fixtures{}
	run(t, bs, options{nodes: 3, disks: 1, real: true}, threeNodeCluster(bs), expectReady(bs, 3, 3))
}

func TestAddANode(t *testing.T) {
	bs := fixtures{}
	run(t, bs, options{nodes: 3, disks: 1, setupKey: "three nodes, a pool"}, setup(threeNodeCluster(bs)), pool(bs), bs.act("add a node", func(ctx context.Context, b *fixture) error {
		b.addNode(4, options{disks: 2})
		return b.edit(ctx, func(cl *cephv1.CephCluster) {
			cl.Spec.Storage.Nodes = append(cl.Spec.Storage.Nodes, cephv1.Node{Name: b.node(4)})
		})
	}), expectReady(bs, 5, 3))
}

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

func savePods(bs fixtures) kittest.Act {
	return setup(bs.act("note", func(ctx context.Context, b *fixture) (err error) { b.savedPods, err = b.daemonPods(ctx); return err }))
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
			c := cephv1.FindCondition(cl.Status.Conditions, "MonReady")
			if c == nil || c.Status != "False" || string(c.Reason) != "MonStoreMissing" || !strings.Contains(c.Message, "the store of mon c on node "+node+" is gone") {
				return fmt.Errorf("MonReady %+v", c)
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

// A new operator restarts no daemon.
func TestOperatorUpgrade(t *testing.T) {
	bs := fixtures{}
	upgrade := bs.act("new operator", func(_ context.Context, b *fixture) error {
		b.op.Image, b.op.Version = "castellan:two", "two"
		return nil
	})
	upgrade.Restart = true
	run(t, bs, options{nodes: 3, disks: 1, setupKey: "three nodes, a pool"},
		setup(threeNodeCluster(bs)), pool(bs),
		asCheck(bs.act("note", func(ctx context.Context, b *fixture) (err error) { b.savedPods, err = b.daemonPods(ctx); return err })),
		upgrade,
		expectReady(bs, 3, 3, func(ctx context.Context, b *fixture) error {
			now, err := b.daemonPods(ctx)
			if err != nil || !maps.Equal(now, b.savedPods) {
				return fmt.Errorf("pods were restarted: %v, then %v: %w", b.savedPods, now, err)
			}
			return nil
		}),
	)
}

// Ceph is upgraded in the order mons, mgrs, OSDs, and data stays available.
func TestCephUpgrade(t *testing.T) {
	bs := fixtures{}
	run(t, bs, options{nodes: 3, disks: 1, setupKey: "three nodes, a pool"},
		setup(threeNodeCluster(bs)), pool(bs),
		bs.act("new Ceph", func(ctx context.Context, b *fixture) error {
			return b.edit(ctx, func(cl *cephv1.CephCluster) { cl.Spec.CephVersion.Image = newImage })
		}),
		expectReady(bs, 3, 3, func(ctx context.Context, b *fixture) error {
			r, err := b.ceph.Mon(ctx, ceph.Cmd("versions"))
			if err != nil || strings.Contains(string(r.Out), "20.2.4") {
				return fmt.Errorf("versions %s: %w", r.Out, err)
			}
			return nil
		}),
	)
}

// User changes to objects survive scaling mgrs from 2 to 1 and a pod template change.
func TestSpecEdit(t *testing.T) {
	bs := fixtures{}
	run(t, bs, options{nodes: 3, disks: 1},
		setup(threeNodeCluster(bs)), pool(bs),
		setup(bs.act("mark", func(ctx context.Context, b *fixture) error {
			return b.users(ctx, func(o client.Object) error {
				o.SetLabels(with(o.GetLabels(), "users.example.com/label", "kept"))
				o.SetAnnotations(with(o.GetAnnotations(), "users.example.com/note", "kept"))
				return b.c.Update(ctx, o)
			})
		})),
		bs.act("one mgr", func(ctx context.Context, b *fixture) error {
			return b.edit(ctx, func(cl *cephv1.CephCluster) { cl.Spec.Mgr.Count = 1 })
		}),
		bs.act("annotate all pods", func(ctx context.Context, b *fixture) error {
			return b.edit(ctx, func(cl *cephv1.CephCluster) {
				cl.Spec.Annotations = cephv1.AnnotationsSpec{"all": {"example.com/x": "1"}}
			})
		}),
		expectReady(bs, 3, 3, func(ctx context.Context, b *fixture) error {
			return b.users(ctx, func(o client.Object) error {
				if o.GetLabels()["users.example.com/label"] != "kept" || o.GetAnnotations()["users.example.com/note"] != "kept" {
					return fmt.Errorf("C4: %T %s has lost what the user put on it", o, o.GetName())
				}
				return nil
			})
		}, func(ctx context.Context, b *fixture) error {
			pods, err := b.daemonPods(ctx)
			if len(pods) != 7 { // 3 mons, 1 mgr, 3 OSDs
				return fmt.Errorf("daemons %v: %w", pods, err)
			}
			return nil
		}),
	)
}

// users calls f with one object of each kind that users may customize.
func (b *fixture) users(ctx context.Context, f func(client.Object) error) error {
	for name, o := range map[string]client.Object{
		"rook-ceph-mon-a": &appsv1.Deployment{}, "rook-ceph-osd-0": &appsv1.Deployment{}, "rook-ceph-mon-b": &corev1.Service{},
		"rook-ceph-mon": &corev1.Secret{}, "rook-ceph-mon-endpoints": &corev1.ConfigMap{},
	} {
		if err := b.c.Get(ctx, client.ObjectKey{Namespace: b.ns, Name: name}, o); err != nil {
			return err
		}
		if err := f(o); err != nil {
			return err
		}
	}
	return nil
}

func with(m map[string]string, k, v string) map[string]string {
	if m == nil {
		m = map[string]string{}
	}
	m[k] = v
	return m
}

// deleted checks what remains after the cluster is deleted.
func deleted(bs fixtures, osds int) kittest.Act {
	return asCheck(bs.act("verify", func(ctx context.Context, b *fixture) error {
		if _, err := b.get(ctx); !apierrors.IsNotFound(err) {
			return fmt.Errorf("the CephCluster is still there: %w", err)
		}
		held := 0
		for _, osd := range b.sim.OSDsByDisk() {
			if osd != "" {
				held++
			}
		}
		if held != osds || (osds == 0) != (len(b.sim.Cleaned()) > 0) {
			return fmt.Errorf("%d disks hold an OSD, %d hosts were cleaned", held, len(b.sim.Cleaned()))
		}
		return nil
	}))
}

func remove(bs fixtures) kittest.Act {
	return bs.act("delete", func(ctx context.Context, b *fixture) error {
		cl, err := b.get(ctx)
		if err != nil {
			return err
		}
		return b.c.Delete(ctx, cl)
	})
}

func confirm(bs fixtures) kittest.Act {
	return bs.act("confirm", func(ctx context.Context, b *fixture) error {
		return b.edit(ctx, func(cl *cephv1.CephCluster) {
			cl.Spec.CleanupPolicy.Confirmation = cephv1.DeleteDataDirOnHostsConfirmation
		})
	})
}

// recreate creates the CephCluster again and checks that it adopts the same Ceph cluster.
func recreate(bs fixtures) []kittest.Act {
	fsid := func(ctx context.Context, b *fixture) (string, error) {
		var s corev1.Secret
		err := b.c.Get(ctx, client.ObjectKey{Namespace: b.ns, Name: "rook-ceph-mon"}, &s)
		return string(s.Data["fsid"]), err
	}
	return []kittest.Act{
		threeNodeCluster(bs),
		expectReady(bs, 3, 3, monsAre("a,b,c"), func(ctx context.Context, b *fixture) error {
			want, err := fsid(ctx, b)
			cl, errCluster := b.get(ctx)
			if err := errors.Join(err, errCluster); err != nil {
				return err
			}
			if got := cl.Status.CephStatus; got == nil || got.FSID != want || b.ceph.FSID() != want {
				return fmt.Errorf("the cluster is not %s: %+v", want, got)
			}
			return nil
		}),
	}
}

func TestDeletion(t *testing.T) {
	bs := fixtures{}
	run(t, bs, options{nodes: 3, disks: 1, setupKey: "three nodes"}, append([]kittest.Act{setup(threeNodeCluster(bs)), remove(bs), deleted(bs, 3)}, recreate(bs)...)...)
}

// Data retained by an unconfirmed deletion is cleaned up by a CephCluster created only for that
// purpose.
func TestDeletionOfRetainedCluster(t *testing.T) {
	testlevel.Slow(t)
	bs := fixtures{}
	run(t, bs, options{nodes: 3, disks: 1, setupKey: "three nodes, deleted"}, setup(threeNodeCluster(bs)), setup(remove(bs)), asCheck(setup(deleted(bs, 3))),
		threeNodeCluster(bs, func(cl *cephv1.CephCluster) {
			cl.Spec.CleanupPolicy.Confirmation = cephv1.DeleteDataDirOnHostsConfirmation
		}), remove(bs), deleted(bs, 0))
}

func TestDeletionWithItsData(t *testing.T) {
	bs := fixtures{}
	run(t, bs, options{nodes: 3, disks: 1, setupKey: "three nodes"}, setup(threeNodeCluster(bs)), confirm(bs), remove(bs), deleted(bs, 0))
}

func TestDeletionOnARealAPIServer(t *testing.T) {
	bs := fixtures{}
	run(t, bs, options{nodes: 3, disks: 1, real: true}, setup(threeNodeCluster(bs)), confirm(bs), remove(bs), deleted(bs, 0))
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

// Invariant C5 also applies to a mgr added during a Ceph upgrade.
func TestMoreMgrsDuringAnUpgrade(t *testing.T) {
	testlevel.Slow(t)
	bs := fixtures{}
	run(t, bs, options{nodes: 3, disks: 1},
		setup(threeNodeCluster(bs, func(cl *cephv1.CephCluster) { cl.Spec.Mgr.Count = 1 })),
		bs.act("new Ceph, two mgrs", func(ctx context.Context, b *fixture) error {
			return b.edit(ctx, func(cl *cephv1.CephCluster) { cl.Spec.CephVersion.Image, cl.Spec.Mgr.Count = newImage, 2 })
		}),
		expectReady(bs, 3, 3, func(ctx context.Context, b *fixture) error {
			pods, err := b.daemonPods(ctx)
			if len(pods) != 8 {
				return fmt.Errorf("daemons %v: %w", pods, err)
			}
			return nil
		}),
	)
}
