package replace

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/view"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
	"github.com/castellan-storage/castellan/internal/testing/testlevel"
	"github.com/castellan-storage/castellan/test/lib/sim"
)

func (fixtures) act(name string, do func(ctx context.Context, b *fixture) error) kittest.Act {
	return kittest.Act{Name: name, Do: func(ctx context.Context, w *kittest.World) error { return do(ctx, w.Data.(*fixture)) }}
}

// expect returns a read-only step.
func (bs fixtures) expect(name string, do func(ctx context.Context, b *fixture) error) kittest.Act {
	a := bs.act(name, do)
	a.ReadOnly = true
	return a
}

// begin returns the steps that create a cluster with data.
func (bs fixtures) begin(o options) []kittest.Act {
	create := bs.act("create", func(ctx context.Context, b *fixture) error {
		cl := &cephv1.CephCluster{
			ObjectMeta: metav1.ObjectMeta{Name: "rook-ceph", Namespace: b.ns},
			Spec: cephv1.ClusterSpec{
				CephVersion:     cephv1.CephVersionSpec{Image: "quay.io/ceph/ceph:v20.2.4"},
				DataDirHostPath: "/var/lib/rook",
				Mon:             cephv1.MonSpec{Count: 1},
				Mgr:             cephv1.MgrSpec{Count: 1},
				CrashCollector:  cephv1.CrashCollectorSpec{Disable: true},
				Storage:         cephv1.StorageScopeSpec{Selection: cephv1.Selection{UseAllDevices: ptr.To(true)}},
			},
		}

		for i := range o.nodes {
			cl.Spec.Storage.Nodes = append(cl.Spec.Storage.Nodes, cephv1.Node{Name: b.node(i + 1)})
		}
		if o.change != nil {
			o.change(cl)
		}
		return b.c.Create(ctx, cl)
	})

	data := bs.act("data", func(ctx context.Context, b *fixture) error {
		size := o.size
		if size == 0 {
			size = 3
		}
		createPool := ceph.Cmd("osd pool create", "pool", "data", "pg_num", 16, "pgp_num", 16, "pool_type", "replicated", "size", size, "autoscale_mode", "off")
		if _, err := b.ceph.Mon(ctx, createPool); err != nil {
			return err
		}

		b.ceph.Settle()
		b.ceph.PutData("data", 1000, 1<<30)
		return nil
	})

	create.Setup, data.Setup = true, true
	return []kittest.Act{
		create,
		data,
	}
}

// play runs acts once, without faults.
func (bs fixtures) play(t *testing.T, o options, acts ...kittest.Act) (*fixture, kittest.Result) {
	t.Helper()
	res, err := kittest.Play(t, bs.scenario(o, acts...), 0, kittest.Before)
	if err != nil {
		t.Fatal(err)
	}
	return res.End.Data.(*fixture), res
}

// crash runs acts with a crash at every effect, in every mode.
func (bs fixtures) crash(t *testing.T, o options, acts ...kittest.Act) {
	t.Helper()
	begun := time.Now()
	every, pick := kittest.Sample(t, 41, 97)

	s := bs.scenario(o, acts...)
	s.Extra = 60
	s.Every = every
	s.Pick = pick
	s.Parallel = true
	s.Pairs = kittest.Random(t, 0)
	s.Seed = 1
	s.VerifyForks = every == 1 || t.Name() == "TestCrashAtEveryEffect" // one scenario proves for all how worlds are copied
	if testlevel.Sampled() {
		s.Every, s.QuickRuns = 5, 1
	}
	s.VerifyForks = s.VerifyForks && !testlevel.Quick()

	res := kittest.Run(t, s)
	t.Logf("CRASH %s: %d effects of the replacement, %d crashes (%d of them the same as others, %d second ones), %v",
		t.Name(), len(res.Effects)-res.Setup, res.Runs, res.Same, res.Twice, time.Since(begun).Round(time.Millisecond))
}

// User actions.

func (bs fixtures) annotate(key, value string, ids ...int) kittest.Act {
	return bs.act(fmt.Sprintf("%s=%s on %v", key, value, ids), func(ctx context.Context, b *fixture) error {
		for _, id := range ids {
			b.asked[id] = true
			v := value
			if key == names.ReplaceAnnotation && value == "yes" {
				v = spec.Confirmation(id)
			}
			if err := b.change(ctx, id, func(d *appsv1.Deployment) { d.Annotations[key] = v }); err != nil {
				return err
			}
		}
		return nil
	})
}

func (bs fixtures) replace(ids ...int) kittest.Act {
	annotate := bs.annotate(names.ReplaceAnnotation, "yes", ids...)
	return bs.act(fmt.Sprintf("replace %v", ids), func(ctx context.Context, b *fixture) error {
		for _, id := range ids {
			b.track(ctx, id)
		}
		return annotate.Do(ctx, &kittest.World{Data: b})
	})
}

// track records an OSD's placement.
func (b *fixture) track(ctx context.Context, id int) {
	m, err := cephosd.New(b.ceph).Dump(ctx)
	if err != nil {
		b.t.Fatal(err)
	}
	o, _ := m.Find(id)
	b.uuid[id] = o.UUID

	tree, err := cephosd.New(b.ceph).Tree(ctx)
	if err != nil {
		b.t.Fatal(err)
	}
	n, _ := tree.OSD(id)
	b.before[id] = place{Weight: n.CrushWeight, Class: n.DeviceClass, Location: tree.Location(id)}
}

func (b *fixture) change(ctx context.Context, id int, f func(*appsv1.Deployment)) error {
	var d appsv1.Deployment
	if err := b.c.Get(ctx, client.ObjectKey{Namespace: b.ns, Name: spec.Name(id)}, &d); err != nil {
		return err
	}

	if d.Annotations == nil {
		d.Annotations = map[string]string{}
	}
	if d.Labels == nil {
		d.Labels = map[string]string{}
	}

	f(&d)
	return b.c.Update(ctx, &d)
}

func (bs fixtures) withdraw(ids ...int) kittest.Act {
	return bs.act(fmt.Sprintf("take back %v", ids), func(ctx context.Context, b *fixture) error {
		for _, id := range ids {
			if err := b.change(ctx, id, func(d *appsv1.Deployment) { delete(d.Annotations, names.ReplaceAnnotation) }); err != nil {
				return err
			}
		}
		return nil
	})
}

func (bs fixtures) deleteJob(name string) kittest.Act {
	return bs.act("delete Job "+name, func(ctx context.Context, b *fixture) error {
		return b.c.Delete(ctx, &batchv1.Job{ObjectMeta: metav1.ObjectMeta{Namespace: b.ns, Name: name}})
	})
}

// swap pulls the disks of OSDs and puts new ones into their slots.
func (bs fixtures) swap(ids ...int) kittest.Act {
	return bs.act(fmt.Sprintf("swap the disks of %v", ids), func(_ context.Context, b *fixture) error {
		for _, id := range ids {
			node, old := b.pull(id)
			b.plug(node, old.Name, int(old.Name[2]-'b'))
		}
		return nil
	})
}

func (b *fixture) pull(id int) (string, *sim.Disk) {
	node, old := b.sim.DiskOfOSD(b.uuid[id])
	if old == nil {
		b.t.Fatalf("no disk carries osd.%d", id)
		return "", nil
	}
	return node, b.sim.Pull(node, old.Name)
}

// done asserts that OSDs are on new disks, with their old placement and no replacement
// annotations.
func (bs fixtures) done(ids ...int) kittest.Act {
	return bs.expect(fmt.Sprintf("%v are replaced", ids), func(ctx context.Context, b *fixture) error {
		for _, id := range ids {
			if err := b.isDone(ctx, id); err != nil {
				return err
			}
		}
		return nil
	})
}

func (b *fixture) isDone(ctx context.Context, id int) error {
	m, err := cephosd.New(b.ceph).Dump(ctx)
	if err != nil {
		return err
	}
	tree, err := cephosd.New(b.ceph).Tree(ctx)
	if err != nil {
		return err
	}

	o, _ := m.Find(id)
	n, _ := tree.OSD(id)
	var d appsv1.Deployment
	if err := b.c.Get(ctx, client.ObjectKey{Namespace: b.ns, Name: spec.Name(id)}, &d); err != nil {
		return err
	}

	if now := (place{Weight: n.CrushWeight, Class: n.DeviceClass, Location: tree.Location(id)}); fmt.Sprint(now) != fmt.Sprint(b.before[id]) {
		return fmt.Errorf("rule same-crush-place: osd.%d was %v and is %v", id, b.before[id], now)
	}

	if !bool(o.Up) || !bool(o.In) || o.UUID == b.uuid[id] || view.Involved(&d) || d.Labels["ceph.rook.io/do-not-reconcile"] != "" {
		return fmt.Errorf("osd.%d is %+v in %q, want it up and in with a new UUID, and no request; its Deployment: %d replicas, labels %v, %v",
			id, o, b.phase(ctx, id), ptr.Deref(d.Spec.Replicas, 1), d.Labels, d.Annotations)
	}
	return nil
}

// phase returns the OSD's status entry.
func (b *fixture) phase(ctx context.Context, id int) string {
	var cl cephv1.CephCluster
	if err := b.c.Get(ctx, client.ObjectKey{Namespace: b.ns, Name: "rook-ceph"}, &cl); err != nil {
		return err.Error()
	}
	if s := cl.Status.CephStorage; s != nil {
		for _, e := range s.Replacements {
			if e.ID == id {
				return fmt.Sprintf("%s: %s", e.Phase, e.WaitingFor)
			}
		}
	}
	return ""
}

// is asserts a replacement's phase and message.
func (bs fixtures) is(id int, phase cephv1.OSDReplacementPhase, wantText string) kittest.Act {
	return bs.expect(fmt.Sprintf("osd.%d is %s", id, phase), func(ctx context.Context, b *fixture) error {
		if got := b.phase(ctx, id); !strings.HasPrefix(got, string(phase)) || !strings.Contains(got, wantText) {
			return fmt.Errorf("osd.%d is in %q, want %s with the text %q", id, got, phase, wantText)
		}
		return nil
	})
}

// asBefore asserts that OSDs are up and in on their old disks, with no replacement annotations.
func (bs fixtures) asBefore(ids ...int) kittest.Act {
	return bs.expect(fmt.Sprintf("%v are as before", ids), func(ctx context.Context, b *fixture) error {
		m, err := cephosd.New(b.ceph).Dump(ctx)
		if err != nil {
			return err
		}

		for _, id := range ids {
			o, _ := m.Find(id)
			var d appsv1.Deployment
			if err := b.c.Get(ctx, client.ObjectKey{Namespace: b.ns, Name: spec.Name(id)}, &d); err != nil {
				return err
			}
			if !bool(o.Up) ||
				!bool(o.In) ||
				o.UUID != b.uuid[id] ||
				view.Involved(&d) ||
				d.Labels["ceph.rook.io/do-not-reconcile"] != "" ||
				*d.Spec.Replicas != 1 {
				return fmt.Errorf("osd.%d is not as before: %+v, %s, %v", id, o, b.phase(ctx, id), slices.Sorted(maps.Keys(d.Annotations)))
			}
		}
		return nil
	})
}

// minute advances the clock by a minute. A device counts as dead after five.
func (bs fixtures) minute() kittest.Act {
	return bs.act("a minute passes", func(context.Context, *fixture) error { return nil })
}

// request annotates OSDs with their confirmation for op, or with value if it is set.
func (bs fixtures) request(op spec.Operation, value string, ids ...int) kittest.Act {
	return bs.act(fmt.Sprint(op, ids), func(ctx context.Context, b *fixture) (err error) {
		for _, id := range ids {
			b.asked[id] = true
			b.track(ctx, id)
			err = errors.Join(err, b.change(ctx, id, func(d *appsv1.Deployment) { d.Annotations[op.Annotation()] = cmp.Or(value, op.Confirmation(id)) }))
		}
		return err
	})
}

func (bs fixtures) unannotate(annotation string, id int) kittest.Act {
	return bs.act("remove "+annotation, func(ctx context.Context, b *fixture) error {
		return b.change(ctx, id, func(d *appsv1.Deployment) { delete(d.Annotations, annotation) })
	})
}

func (b *fixture) cluster(ctx context.Context) *cephv1.CephCluster {
	var cl cephv1.CephCluster
	if err := b.c.Get(ctx, client.ObjectKey{Namespace: b.ns, Name: "rook-ceph"}, &cl); err != nil {
		b.t.Fatal(err)
	}
	return &cl
}

func (bs fixtures) edit(change func(*cephv1.CephCluster)) kittest.Act {
	return bs.act("edit the CephCluster", func(ctx context.Context, b *fixture) error {
		cl := b.cluster(ctx)
		change(cl)
		return b.c.Update(ctx, cl)
	})
}

func (bs fixtures) rescan() kittest.Act {
	return bs.edit(func(cl *cephv1.CephCluster) {
		metav1.SetMetaDataAnnotation(&cl.ObjectMeta, names.RescanAnnotation, "again")
	})
}

func (bs fixtures) send(prefix string, args ...any) kittest.Act {
	return bs.act(prefix, func(ctx context.Context, b *fixture) error {
		return ceph.Discard(b.ceph.Mon(ctx, ceph.Cmd(prefix, args...)))
	})
}

func (bs fixtures) holdData() kittest.Act { return bs.send("osd set", "key", "norecover") }
func (bs fixtures) moveData() kittest.Act { return bs.send("osd unset", "key", "norecover") }

func (bs fixtures) reports(text string) kittest.Act {
	return bs.expect("a condition has "+text, func(ctx context.Context, b *fixture) error {
		if got := b.conditions(ctx); !strings.Contains(got, text) {
			return fmt.Errorf("want %q in the status:\n%s", text, got)
		}
		return nil
	})
}

// osds asserts how many OSDs exist, and how many of them are in.
func (bs fixtures) osds(total, in int) kittest.Act {
	return bs.expect(fmt.Sprintf("%d OSDs, %d in", total, in), func(ctx context.Context, b *fixture) error {
		m, err := cephosd.New(b.ceph).Dump(ctx)
		found := len(m.OSDs)
		foundIn := len(slices.DeleteFunc(m.OSDs, func(o cephosd.OSD) bool { return !bool(o.In) }))
		if found != total || foundIn != in {
			return fmt.Errorf("%d OSDs exist and %d are in, want %d and %d:\n%s\n%s", found, foundIn, total, in, b.ceph, b.conditions(ctx))
		}
		return err
	})
}

// fail stops an OSD's daemon and marks it out, as the mons would.
func (bs fixtures) fail(id int) kittest.Act {
	return bs.act("an OSD fails", func(ctx context.Context, b *fixture) error {
		b.track(ctx, id)
		b.asked[id] = true
		b.sim.Break(ceph.OSDName(id), true)
		return cephosd.Out(id).Do(ctx, b.ceph)
	})
}

// story is a scenario that is run with crashes, and with stale caches.
type story struct {
	cluster options
	acts    []kittest.Act
}

// stories runs only the story named quick in the quick suite.
func (bs fixtures) stories(t *testing.T, quick string, all map[string]story) {
	for name, s := range all {
		t.Run(name, func(t *testing.T) {
			if name != quick {
				testlevel.Slow(t)
			}
			bs.crash(t, s.cluster, s.acts...)
			if testlevel.Quick() {
				return
			}
			if _, err := bs.behind(t, s.cluster, 1, s.acts...); err != nil {
				t.Errorf("with stale caches: %v", err)
			}
		})
	}
}
