package fencing

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/fs"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/testing/apptest"
	"github.com/castellan-storage/castellan/internal/testing/childtest"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
)

// This file is the test fixture. A test is a list of acts, each of which changes or verifies the world. After each act, the
// controllers and a model of Kubernetes and its applications run until nothing happens any more. The model fails the test by
// itself if a volume ever has two writers that are not fenced.

// world has the nodes a to e. Node a has two images and a directory, each mounted from another address, and b has an image.
type world struct {
	*childtest.Fixture
	apps     *apptest.World
	mayTaint bool
	// recorderOff stops the Recorder, so that new mounts are not recorded.
	recorderOff bool
	// busyUntil keeps the world from being idle.
	busyUntil time.Time
}

// addressesOfA is the blocklist of a fence of node a: its Node's address, and the three addresses that it mounts from.
const addressesOfA = "10.1.0.1 10.2.0.1 10.244.1.1 10.3.0.1"

func newWorld(t testing.TB, prepare ...func(*world)) *kittest.World {
	w := &world{mayTaint: true}
	w.Fixture = childtest.New(t)
	w.Ceph.AddRBDPools("rbd")
	for _, name := range []string{"meta", "data"} {
		if _, err := w.Ceph.Mon(t.Context(), ceph.Cmd("osd pool create", "pool", name)); err != nil {
			t.Fatal(err)
		}
	}
	if err := fs.Create("myfs", "meta", "data").Do(t.Context(), w.Ceph); err != nil {
		t.Fatal(err)
	}
	w.Ceph.BootMDS("myfs-a", "myfs")
	w.Ceph.SetOption("mds", "mds_defer_session_stale", "false") // as the config controller does
	w.Ceph.Settle()

	w.apps = &apptest.World{Client: w.Client, Ceph: w.Ceph, ClusterID: childtest.Namespace, Volumes: []apptest.Volume{
		{Name: "db", Pool: "rbd", First: "a"}, {Name: "log", Pool: "rbd", First: "a"}, {Name: "files", Filesystem: "myfs", First: "a"},
		{Name: "other", Pool: "rbd", First: "b"},
	}}
	for i, name := range []string{"a", "b", "c", "d", "e"} {
		ip := func(format string) string { return fmt.Sprintf(format, i+1) }
		w.apps.Machines = append(w.apps.Machines, apptest.Machine{
			Name: name, NodeIP: ip("10.1.0.%d"), PodCIDR: ip("10.244.%d.0/24"), ClientIPs: []string{ip("10.2.0.%d"), ip("10.244.%d.1"), ip("10.3.0.%d")},
		})
	}
	for _, f := range prepare {
		f(w)
	}

	reader := func() access.Reader {
		r := w.Reader()
		r.Cache = kittest.Stripped(w.Client)
		r.Dial = childtest.Reader(w.Client, w.Ceph, r.Operator).Dial
		return r
	}
	w.World.Drivers = []kittest.Driver{
		func(env kit.Env) kittest.Runner {
			options := RecorderOptions()
			gate := options.Gate
			options.Gate = func(obj kit.Object) *kit.Plan {
				if w.recorderOff {
					return &kit.Plan{}
				}
				return gate(obj)
			}
			return kittest.RunnerOf(kit.Define(&Recorder{Reader: reader()}, options), env)
		},
		func(env kit.Env) kittest.Runner {
			return kittest.RunnerOf(kit.Define(&Controller{Reader: reader(), MayTaint: w.mayTaint}, Options()), env)
		},
	}

	w.World.Data = w
	w.World.Time = func(now func() time.Time) {
		w.Store.Clock(now)
		w.apps.Now = now
	}

	var lastBusy time.Time
	w.World.Step = func(ctx context.Context) (bool, error) {
		w.Ceph.Tick(1)
		busy, err := w.apps.Step(ctx)
		// Time passes only while the world is idle, and an act ends after two idle minutes.
		now := w.apps.Now()
		if waiting := w.apps.Waiting() || now.Before(w.busyUntil); waiting && now.Sub(lastBusy) >= time.Minute {
			busy = true
		}
		if busy {
			lastBusy = now
		}
		return busy, err
	}

	w.World.Check = func(context.Context, kit.Effect) error { return w.apps.Check() }
	w.World.Digest = func(ctx context.Context) (string, error) {
		digest := w.lostNodes(ctx) + w.blocklist(ctx)
		for _, v := range w.apps.Volumes {
			digest += fmt.Sprint(w.apps.Writers(v.Name))
		}
		return digest, nil
	}
	return w.World
}

// play runs the acts once, without crashing the operator. prepare, which may be nil, changes the world before anything is mounted.
func play(t *testing.T, prepare func(*world), acts ...kittest.Act) {
	t.Helper()
	if _, err := kittest.Play(t, scenario(prepare, acts...), 0, kittest.Before); err != nil {
		t.Fatal(err)
	}
}

func scenario(prepare func(*world), acts ...kittest.Act) kittest.Scenario {
	if prepare == nil {
		prepare = func(*world) {}
	}
	start := kittest.Act{Name: "mount", Setup: true, Do: func(context.Context, *kittest.World) error { return nil }}
	return kittest.Scenario{
		World: func(t testing.TB) *kittest.World { return newWorld(t, prepare) },
		Acts:  append([]kittest.Act{start}, acts...), Extra: 50,
	}
}

func step(name string, do func(context.Context, *world) error) kittest.Act {
	return kittest.Act{Name: name, Do: func(ctx context.Context, w *kittest.World) error { return do(ctx, w.Data.(*world)) }}
}

func change(name string, do func(*world)) kittest.Act {
	return step(name, func(_ context.Context, w *world) error {
		do(w)
		return nil
	})
}

func fault(f apptest.Fault, nodes ...string) kittest.Act {
	return change(fmt.Sprintf("%v: %q", nodes, f), func(w *world) {
		for _, node := range nodes {
			w.apps.SetFault(node, f)
		}
	})
}

func reboot(node string) kittest.Act {
	return change("reboot "+node, func(w *world) { w.apps.Reboot(node) })
}

// letPass lets time pass while the controllers run.
func letPass(d time.Duration) kittest.Act {
	return change("wait", func(w *world) { w.busyUntil = w.apps.Now().Add(d) })
}

func (w *world) cluster(ctx context.Context) *cephv1.CephCluster {
	cl := childtest.Cluster()
	_ = w.Client.Get(ctx, client.ObjectKeyFromObject(cl), cl) // the checks fail without it
	return cl
}

func editCluster(name string, edit func(*cephv1.CephCluster)) kittest.Act {
	return step(name, func(ctx context.Context, w *world) error {
		cl := w.cluster(ctx)
		edit(cl)
		return w.Client.Update(ctx, cl)
	})
}

// enableTimeout turns on automatic fencing, 30 seconds after a node is lost.
func enableTimeout() kittest.Act {
	act := editCluster("set the timeout", func(cl *cephv1.CephCluster) {
		cl.Spec.NodeFencing.Timeout = &metav1.Duration{Duration: 30 * time.Second}
	})
	act.Setup = true
	return act
}

func annotate(key, nodes string) kittest.Act {
	return editCluster(key+"="+nodes, func(cl *cephv1.CephCluster) { metav1.SetMetaDataAnnotation(&cl.ObjectMeta, key, nodes) })
}

func editNode(name string, edit func(*corev1.Node)) kittest.Act {
	return step("edit node "+name, func(ctx context.Context, w *world) error {
		var node corev1.Node
		if err := w.Client.Get(ctx, kit.Key{Name: name}, &node); err != nil {
			return err
		}
		edit(&node)
		return w.Client.Update(ctx, &node)
	})
}

// taintByHand sets the out-of-service taint as a user would, without a fence.
func taintByHand(name string) kittest.Act {
	return editNode(name, func(node *corev1.Node) {
		node.Spec.Taints = []corev1.Taint{{Key: corev1.TaintNodeOutOfService, Value: "nodeshutdown", Effect: corev1.TaintEffectNoExecute}}
	})
}

func deleteNode(name string) kittest.Act {
	return step("delete node "+name, func(ctx context.Context, w *world) error { return w.apps.DeleteNode(ctx, name) })
}

func (w *world) lostNodes(ctx context.Context) string {
	var all []string
	for _, n := range w.cluster(ctx).Status.LostNodes {
		all = append(all, fmt.Sprintf("%s %s %s", n.Name, n.State, n.Reason))
	}
	return strings.Join(all, ", ")
}

func (w *world) blocklist(ctx context.Context) string {
	ranges, _ := cephosd.New(w.Ceph).BlockedRanges(ctx) // none without a quorum
	var all []string
	for _, r := range ranges {
		all = append(all, r.Prefix.Addr().String())
	}
	slices.Sort(all)
	return strings.Join(all, " ")
}

func verify(name string, check func(context.Context, *world) error) kittest.Act {
	act := step(name, check)
	act.ReadOnly = true
	return act
}

// expectNoFence verifies that no node is listed, that the blocklist has no entry for an address, and which node can write to volume db.
func expectNoFence(writer string) kittest.Act { return expect("", "", writer) }

// expectMoved verifies the usual result of a fence: node a is fenced at all its addresses, and volume db has moved to node b.
// The conditions must contain the words.
func expectMoved(words ...string) kittest.Act { return expect(fenced, addressesOfA, "b", words...) }

// expect verifies the state of the world. Its arguments are:
//   - lostNodes: status.lostNodes, as "NAME STATE REASON, ...".
//   - blocklist: the blocklisted addresses, sorted and separated by spaces.
//   - writer: the node that can write to volume db, or "".
//   - words: text that the cluster's conditions must contain.
func expect(lostNodes, blocklist, writer string, words ...string) kittest.Act {
	return verify("expect "+lostNodes, func(ctx context.Context, w *world) error {
		var errs []error
		differs := func(what, got, want string) {
			if got != want {
				errs = append(errs, fmt.Errorf("%s = %q, want %q", what, got, want))
			}
		}
		differs("lost nodes", w.lostNodes(ctx), lostNodes)
		differs("blocklist", w.blocklist(ctx), blocklist)
		differs("writer of db", strings.Join(w.apps.Writers("db"), " "), writer)
		conditions := fmt.Sprint(w.cluster(ctx).Status.Conditions)
		for _, word := range words {
			if !strings.Contains(conditions, word) {
				errs = append(errs, fmt.Errorf("conditions = %s, want them to contain %q", conditions, word))
			}
		}
		if lostNodes == "" && strings.Contains(conditions, "NodeLost") {
			errs = append(errs, fmt.Errorf("conditions = %s, want no NodeLost", conditions))
		}
		return errors.Join(errs...)
	})
}

// expectSteady verifies that nothing is written, changed in Ceph or started for ten minutes.
func expectSteady() []kittest.Act {
	count := func(w *world) string {
		mounts := 0
		for _, sent := range w.Ceph.Commands() {
			if sent.Prefix == "mount" {
				mounts++
			}
		}
		return fmt.Sprintf("%d writes, %d changes and runs of rbd, %d mounts", len(w.Store.Writes()), w.Ceph.Counters().Mutations, mounts)
	}
	var before string
	return []kittest.Act{
		change("count", func(w *world) { before = count(w) }),
		letPass(10 * time.Minute),
		verify("steady state", func(_ context.Context, w *world) error {
			if after := count(w); after != before {
				return fmt.Errorf("%s, want still %s", after, before)
			}
			return nil
		}),
	}
}

// together runs acts with no reconcile in between.
func together(acts ...kittest.Act) kittest.Act {
	return step(acts[0].Name+" and more", func(ctx context.Context, w *world) (err error) {
		for _, act := range acts {
			err = errors.Join(err, act.Do(ctx, w.World))
		}
		return err
	})
}
