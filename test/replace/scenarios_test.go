package replace

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/cluster/osd/spec"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/testing/cephtest"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
	"github.com/castellan-storage/castellan/internal/testing/testlevel"
	"github.com/castellan-storage/castellan/test/lib/sim"
)

var (
	// small keeps crash tests cheap, since they create hundreds of worlds.
	small     = options{nodes: 3, disks: 2}
	two       = options{nodes: 4, disks: 2}
	encrypted = options{nodes: 3, disks: 2, name: "encrypted", change: func(cl *cephv1.CephCluster) { cl.Spec.Storage.Config = map[string]string{"encryptedDevice": "true"} }}
)

func TestCrashAtEveryEffect(t *testing.T) {
	bs := fixtures{}
	bs.crash(t, small, bs.guard(true), bs.replace(3), bs.is(3, cephv1.OSDReplacementReadyForSwap, "pull the disk"), bs.swap(3), bs.done(3))
}

func TestCrashAtEveryEffectEncrypted(t *testing.T) {
	testlevel.Slow(t)
	bs := fixtures{}
	bs.crash(t, encrypted, bs.guard(true), bs.replace(3), bs.is(3, cephv1.OSDReplacementReadyForSwap, "pull the disk"), bs.swap(3), bs.done(3))
}

func TestCrashWhileADiskFails(t *testing.T) {
	testlevel.Slow(t)
	bs := fixtures{}
	for _, c := range []struct {
		name string
		how  sim.Failure
	}{
		{"the slot stays", sim.Failure{Message: "mkfs failed"}},
		{"the slot is lost", sim.Failure{Message: "mkfs failed", Gone: true}},
		{"the slot is claimed", sim.Failure{Message: "the Job was killed", Claimed: true}},
	} {
		t.Run(c.name, func(t *testing.T) {
			var free []int
			o := small
			if c.how.Gone {
				free, o = []int{3}, encrypted // only ceph-volume takes an id out of the maps
			}
			bs.crash(t, o, bs.guard(false, free...), bs.replace(3), bs.act("the next disk fails once", func(_ context.Context, b *fixture) error {
				b.sim.Replacing(func(r *sim.Replacements) { r.FailMake = []sim.Failure{c.how} })
				return nil
			}), bs.swap(3), bs.is(3, cephv1.OSDReplacementProvisioning, "then delete Job"), bs.deleteJob(spec.MakeName(3)), bs.done(3))
		})
	}
}

func TestCrashWhileCancelled(t *testing.T) {
	bs := fixtures{}
	slow := bs.act("hold the recovery", func(ctx context.Context, b *fixture) error {
		return cephtest.SetFlag("norecover").Do(ctx, b.ceph)
	})
	bs.crash(t, small, bs.guard(true), slow, bs.replace(3), bs.is(3, cephv1.OSDReplacementDraining, "moved"), bs.withdraw(3), bs.asBefore(3))
}

func TestCrashWhileAbandoned(t *testing.T) {
	bs := fixtures{}
	bs.crash(t, small, bs.guard(true, 3), bs.replace(3), bs.annotate(names.ReplaceAbandonAnnotation, spec.AbandonConfirmation(3), 3), bs.act("nothing is left", func(ctx context.Context, b *fixture) error {
		m, err := cephosd.New(b.ceph).Dump(ctx)
		if err != nil {
			return err
		}
		if _, there := m.Find(3); there {
			return fmt.Errorf("osd.3 is still there: %s", b.phase(ctx, 3))
		}
		err = b.c.Get(ctx, client.ObjectKey{Namespace: b.ns, Name: spec.Name(3)}, &appsv1.Deployment{})
		if client.IgnoreNotFound(err) != nil || err == nil {
			return fmt.Errorf("the Deployment: %w", err)
		}
		return nil
	}))
}

// A second replacement can follow immediately.
func TestReplacedTwice(t *testing.T) {
	testlevel.Slow(t)
	bs := fixtures{}
	bs.play(t, two, bs.replace(3), bs.swap(3), bs.done(3), bs.replace(3), bs.swap(3), bs.done(3))
}

func TestTwoAtOnceOnOneNode(t *testing.T) {
	testlevel.Slow(t)
	bs := fixtures{}
	bs.play(t, two, bs.replace(2, 3), bs.swap(2, 3), bs.done(2, 3))
}

func TestTwoAtOnceOnTwoNodes(t *testing.T) {
	testlevel.Slow(t)
	bs := fixtures{}
	bs.play(t, two, bs.replace(1, 6), bs.swap(6), bs.done(6), bs.is(1, cephv1.OSDReplacementReadyForSwap, ""), bs.swap(1), bs.done(1))
}

// With four single-OSD hosts and three copies, only one OSD can drain at a time. The second waits
// and names the first.
func TestQueuedByFailureDomain(t *testing.T) {
	testlevel.Slow(t)
	bs := fixtures{}
	one := options{nodes: 4, disks: 1}
	bs.play(t, one, bs.replace(0, 1),
		bs.is(0, cephv1.OSDReplacementReadyForSwap, "pull"), bs.is(1, cephv1.OSDReplacementAccepted, "without it only 2 are left"),
		bs.swap(0), bs.done(0), bs.is(1, cephv1.OSDReplacementReadyForSwap, "pull"), bs.swap(1), bs.done(1))
}

func TestAKilledOSD(t *testing.T) {
	testlevel.Slow(t)
	bs := fixtures{}
	bs.play(t, two, bs.act("break it", func(_ context.Context, b *fixture) error { b.sim.Break("osd.3", true); return nil }), bs.replace(3),
		bs.is(3, cephv1.OSDReplacementReadyForSwap, "pull"), bs.act("repair", func(_ context.Context, b *fixture) error { b.sim.Break("osd.3", false); return nil }), bs.swap(3), bs.done(3))
}

// A spare inserted meanwhile becomes a new OSD, not the replacement.
func TestASpareDiskIsNotTaken(t *testing.T) {
	bs := fixtures{}
	b, _ := bs.play(t, two, bs.replace(3), bs.act("a spare", func(_ context.Context, b *fixture) error {
		node, _ := b.sim.DiskOfOSD(b.uuid[3])
		b.protected[b.plug(node, "sdx", 7).Serial] = true
		return nil
	}), bs.act("still waiting", func(ctx context.Context, b *fixture) error {
		if p := b.phase(ctx, 3); !strings.HasPrefix(p, string(cephv1.OSDReplacementReadyForSwap)) {
			return fmt.Errorf("osd.3: %s", p)
		}
		return nil
	}), bs.swap(3), bs.done(3))
	if err := b.check(t.Context(), kitEffect()); err != nil {
		t.Error(err)
	}
}

// The old disk, wiped and never pulled, is not the new one.
func TestTheOldDiskWipedIsNotTaken(t *testing.T) {
	bs := fixtures{}
	bs.play(t, two, bs.replace(3), bs.act("wipe it in place", func(_ context.Context, b *fixture) error {
		node, old := b.pull(3)
		b.sim.Replacing(func(*sim.Replacements) { old.OSD = nil })
		b.protected[old.Serial] = true
		b.sim.Put(node, old)
		return nil
	}), bs.act("still waiting", func(ctx context.Context, b *fixture) error {
		if p := b.phase(ctx, 3); !strings.HasPrefix(p, string(cephv1.OSDReplacementReadyForSwap)) {
			return fmt.Errorf("osd.3: %s", p)
		}
		var made int
		b.sim.Replacing(func(r *sim.Replacements) { made = len(r.Made) })
		if made > 0 {
			return fmt.Errorf("an OSD was made")
		}
		return nil
	}))
}

// A disk in another slot that the user has named.
func TestANamedDisk(t *testing.T) {
	testlevel.Slow(t)
	bs := fixtures{}
	bs.play(t, two, bs.replace(3), bs.act("another slot", func(ctx context.Context, b *fixture) error {
		node, _ := b.pull(3)
		d := b.plug(node, "sdy", 9)
		return b.change(ctx, 3, func(dep *appsv1.Deployment) {
			dep.Annotations[names.ReplaceWithAnnotation] = "/dev/disk/by-id/ata-SIM_" + d.Serial
		})
	}), bs.done(3))
}

func TestCancelTooLate(t *testing.T) {
	testlevel.Slow(t)
	bs := fixtures{}
	bs.play(t, two, bs.replace(3), bs.withdraw(3), bs.is(3, cephv1.OSDReplacementReadyForSwap, "too late to cancel"), bs.swap(3), bs.done(3))
}

// Changing the annotation value cancels the request.
func TestAnotherValueIsACancel(t *testing.T) {
	testlevel.Slow(t)
	bs := fixtures{}
	hold := bs.act("hold the recovery", func(ctx context.Context, b *fixture) error { return cephtest.SetFlag("norecover").Do(ctx, b.ceph) })
	bs.play(t, two, hold, bs.replace(3), bs.is(3, cephv1.OSDReplacementDraining, ""), bs.annotate(names.ReplaceAnnotation, "no", 3), bs.asBefore(3))
}

// An OSD that was already out stays out after a cancel.
func TestCancelKeepsPreviouslyOutOSDOut(t *testing.T) {
	testlevel.Slow(t)
	bs := fixtures{}
	bs.play(t, two, bs.act("out by hand, and nothing moves", func(ctx context.Context, b *fixture) error {
		b.asked[3] = true
		if err := cephtest.SetFlag("norecover").Do(ctx, b.ceph); err != nil {
			return err
		}
		return cephosd.Out(3).Do(ctx, b.ceph)
	}), bs.replace(3), bs.is(3, cephv1.OSDReplacementDraining, ""), bs.withdraw(3), bs.act("still out", func(ctx context.Context, b *fixture) error {
		m, err := cephosd.New(b.ceph).Dump(ctx)
		if o, _ := m.Find(3); err != nil || bool(o.In) || !bool(o.Up) {
			return fmt.Errorf("%+v, %w", o, errors.Join(err, errors.New("not as it was")))
		}
		return nil
	}))
}

func TestRefused(t *testing.T) {
	testlevel.Slow(t)
	set := func(change func(*cephv1.CephCluster)) func(bs fixtures) kittest.Act {
		return func(bs fixtures) kittest.Act {
			return bs.act("spec", func(ctx context.Context, b *fixture) error {
				var cl cephv1.CephCluster
				if err := b.c.Get(ctx, client.ObjectKey{Namespace: b.ns, Name: "rook-ceph"}, &cl); err != nil {
					return err
				}
				change(&cl)
				return b.c.Update(ctx, &cl)
			})
		}
	}
	none := func(bs fixtures) kittest.Act {
		return bs.act("nothing", func(context.Context, *fixture) error { return nil })
	}
	dep := func(change func(*appsv1.Deployment)) func(bs fixtures) kittest.Act {
		return func(bs fixtures) kittest.Act {
			return bs.act("Deployment", func(ctx context.Context, b *fixture) error { return b.change(ctx, 3, change) })
		}
	}
	for _, c := range []struct {
		name     string
		o        options
		prepare  func(bs fixtures) kittest.Act
		value    string
		wantText string
	}{
		{name: "wrong confirmation", o: two, prepare: none, value: "yes-really-replace-osd-5", wantText: "yes-really-replace-osd-3"},
		{name: "on a claim", o: two, prepare: dep(func(d *appsv1.Deployment) { d.Labels["ceph.rook.io/pvc"] = "data-0" }), value: "yes", wantText: "data-0"},
		{name: "Deployments are taken away", o: two, prepare: set(func(cl *cephv1.CephCluster) { cl.Spec.RemoveOSDsIfOutAndSafeToRemove = true }), value: "yes", wantText: "removeOSDsIfOutAndSafeToRemove"},
		{name: "health check is off", o: two, prepare: set(func(cl *cephv1.CephCluster) { cl.Spec.HealthCheck.DaemonHealth.ObjectStorageDaemon.Disabled = true }), value: "yes", wantText: "daemonHealth.osd.disabled"},
		{name: "as many hosts as copies", o: options{nodes: 3, disks: 1}, prepare: none, value: "yes", wantText: "only 2 are left"},
		{name: "fenced by the user", o: two, prepare: dep(func(d *appsv1.Deployment) { d.Labels["ceph.rook.io/do-not-reconcile"] = "true" }), value: "yes", wantText: "do-not-reconcile"},
		{name: "under maintenance", o: two, prepare: func(bs fixtures) kittest.Act {
			return bs.act("clone", func(ctx context.Context, b *fixture) error {
				var d appsv1.Deployment
				if err := b.c.Get(ctx, client.ObjectKey{Namespace: b.ns, Name: spec.Name(3)}, &d); err != nil {
					return err
				}
				zero := int32(0)
				clone := &appsv1.Deployment{ObjectMeta: metav1.ObjectMeta{Name: d.Name + "-maintenance", Namespace: d.Namespace, Labels: d.Labels}, Spec: d.Spec}
				clone.Spec.Replicas = &zero
				return b.c.Create(ctx, clone)
			})
		}, value: "yes", wantText: "rook-ceph-osd-3-maintenance"},
	} {
		t.Run(c.name, func(t *testing.T) {
			bs := fixtures{}
			id := 3
			if c.o.disks == 1 {
				id = 2
			}
			b, _ := bs.play(t, c.o, bs.act("note", func(ctx context.Context, b *fixture) error { b.track(ctx, id); return nil }), c.prepare(bs),
				bs.annotate(names.ReplaceAnnotation, c.value, id), bs.is(id, cephv1.OSDReplacementRefused, c.wantText), bs.act("untouched", func(ctx context.Context, b *fixture) error {
					m, err := cephosd.New(b.ceph).Dump(ctx)
					if o, _ := m.Find(id); err != nil || !bool(o.Up) || !bool(o.In) {
						return fmt.Errorf("%+v, %w", o, errors.Join(err, errors.New("not as it was")))
					}
					var cl cephv1.CephCluster
					if err := b.c.Get(ctx, client.ObjectKey{Namespace: b.ns, Name: "rook-ceph"}, &cl); err != nil {
						return err
					}
					for _, cond := range cl.Status.Conditions {
						if cond.Type == "OSDReplacement" && cond.Status == "False" && cond.Reason == "Refused" && strings.Contains(cond.Message, c.wantText) {
							return nil
						}
					}
					return fmt.Errorf("no condition reports it: %+v", cl.Status.Conditions)
				}))
			for _, on := range []string{"rook-ceph", spec.Name(id)} {
				if n := b.countEvents(on, "OSDReplaceRefused", c.wantText); n != 1 {
					t.Errorf("%s got %d events: %v", on, n, b.events)
				}
			}
		})
	}
}

// A refused request proceeds once it becomes valid.
func TestRefusedUntilValid(t *testing.T) {
	testlevel.Slow(t)
	bs := fixtures{}
	bs.play(t, options{nodes: 3, disks: 1}, bs.replace(2), bs.is(2, cephv1.OSDReplacementRefused, "only 2 are left"), bs.act("a fourth host", func(ctx context.Context, b *fixture) error {
		b.sim.AddNode("n4")
		b.plug("n4", "sdb", 0)
		var cl cephv1.CephCluster
		if err := b.c.Get(ctx, client.ObjectKey{Namespace: b.ns, Name: "rook-ceph"}, &cl); err != nil {
			return err
		}
		cl.Spec.Storage.Nodes = append(cl.Spec.Storage.Nodes, cephv1.Node{Name: "n4"})
		return b.c.Update(ctx, &cl)
	}), bs.is(2, cephv1.OSDReplacementReadyForSwap, ""), bs.swap(2), bs.done(2))
}

// A scan that started before the destroy still reports the old uuid. That must not revive the OSD.
func TestAStaleReport(t *testing.T) {
	testlevel.Slow(t)
	bs := fixtures{}
	var old map[string]string
	bs.play(t, two, bs.act("keep the report", func(ctx context.Context, b *fixture) error {
		b.track(ctx, 3)
		node, _ := b.sim.DiskOfOSD(b.uuid[3])
		var cm corev1.ConfigMap
		err := b.c.Get(ctx, client.ObjectKey{Namespace: b.ns, Name: spec.StatusMap(node)}, &cm)
		old = cm.Data
		return err
	}), bs.replace(3), bs.is(3, cephv1.OSDReplacementReadyForSwap, ""), bs.act("it comes late", func(ctx context.Context, b *fixture) error {
		node, _ := b.sim.DiskOfOSD(b.uuid[3])
		var cm corev1.ConfigMap
		if err := b.c.Get(ctx, client.ObjectKey{Namespace: b.ns, Name: spec.StatusMap(node)}, &cm); err != nil {
			return err
		}
		cm.Data = old
		return b.c.Update(ctx, &cm)
	}), bs.act("nothing comes back", func(ctx context.Context, b *fixture) error {
		var d appsv1.Deployment
		if err := b.c.Get(ctx, client.ObjectKey{Namespace: b.ns, Name: spec.Name(3)}, &d); err != nil {
			return err
		}
		if _, ok := d.Annotations[names.ReadyForSwapAnnotation]; !ok || *d.Spec.Replicas != 0 {
			return fmt.Errorf("replicas %d, %v", *d.Spec.Replicas, d.Annotations)
		}
		return nil
	}), bs.swap(3), bs.done(3))
}

// A single safe-to-destroy success, contradicted by the next call, destroys nothing.
func TestALyingCeph(t *testing.T) {
	bs := fixtures{}
	lies := 0
	bs.play(t, two, bs.act("hold the recovery, and lie twice", func(ctx context.Context, b *fixture) error {
		b.ceph.Inject(cephtestLie(3))
		lies++
		return cephtest.SetFlag("norecover").Do(ctx, b.ceph)
	}), bs.replace(3), bs.is(3, cephv1.OSDReplacementDraining, ""), bs.act("still there", func(ctx context.Context, b *fixture) error {
		m, err := cephosd.New(b.ceph).Dump(ctx)
		if o, _ := m.Find(3); err != nil || o.UUID != b.uuid[3] || !bool(o.Up) {
			return fmt.Errorf("%+v, %w", o, errors.Join(err, errors.New("not as it was")))
		}
		return cephtest.UnsetFlag("norecover").Do(ctx, b.ceph)
	}), bs.swap(3), bs.done(3))
	if lies == 0 {
		t.Error("no false reply was injected")
	}
}

// The OSD is purged manually while waiting for its disk.
func TestPurgedByHand(t *testing.T) {
	testlevel.Slow(t)
	bs := fixtures{}
	bs.play(t, two, bs.replace(3), bs.is(3, cephv1.OSDReplacementReadyForSwap, ""), bs.act("purge", func(ctx context.Context, b *fixture) error {
		return cephosd.PurgeUnchecked(3).Do(ctx, b.ceph)
	}), bs.act("its Deployment is gone", func(ctx context.Context, b *fixture) error {
		err := b.c.Get(ctx, client.ObjectKey{Namespace: b.ns, Name: spec.Name(3)}, &appsv1.Deployment{})
		if err == nil || client.IgnoreNotFound(err) != nil {
			return fmt.Errorf("%w: %s", err, b.phase(ctx, 3))
		}
		return nil
	}))
}

// The close Job fails twice. Nothing is destroyed until it succeeds.
func TestClosingFails(t *testing.T) {
	testlevel.Slow(t)
	bs := fixtures{}
	bs.play(t, encrypted, bs.act("closing fails", func(_ context.Context, b *fixture) error {
		b.sim.Replacing(func(r *sim.Replacements) { r.FailClose = 2 })
		return nil
	}), bs.replace(3), bs.is(3, cephv1.OSDReplacementDestroying, "could not be closed"), bs.minute(), bs.minute(), bs.minute(), bs.is(3, cephv1.OSDReplacementReadyForSwap, ""), bs.act("closed at last", func(_ context.Context, b *fixture) error {
		var closed []int
		b.sim.Replacing(func(r *sim.Replacements) { closed = r.Closed })
		if len(closed) == 0 {
			return fmt.Errorf("destroyed without a closed mapping")
		}
		return nil
	}), bs.swap(3), bs.done(3))
}

// Intermittent API read and write errors do no harm.
func TestAPIErrors(t *testing.T) {
	testlevel.Slow(t)
	bs := fixtures{}
	n := 0
	faults := func(b *fixture) {
		b.fail = func(verb, kind string, _ types.NamespacedName) error {
			if kind != "Deployment" && kind != "Job" && kind != "Pod" && kind != "ConfigMap" {
				return nil
			}
			if n++; n%13 != 0 || n > 13*120 {
				return nil
			}
			switch (n / 13) % 3 {
			case 0:
				return apierrors.NewInternalError(fmt.Errorf("etcd"))
			case 1:
				return apierrors.NewConflict(schema.GroupResource{Resource: kind}, "x", fmt.Errorf("later"))
			}
			return apierrors.NewTooManyRequests("slow", 1)
		}
	}
	ask := bs.replace(3)
	bs.play(t, two, kittest.Act{Name: "replace, with errors", Do: func(ctx context.Context, w *kittest.World) error {
		if err := ask.Do(ctx, w); err != nil {
			return err
		}
		faults(w.Data.(*fixture))
		return nil
	}}, bs.is(3, cephv1.OSDReplacementReadyForSwap, ""), bs.act("swap, with errors", func(_ context.Context, b *fixture) error {
		n = 0
		node, old := b.pull(3)
		b.plug(node, old.Name, int(old.Name[2]-'b'))
		return nil
	}), bs.act("no errors", func(_ context.Context, b *fixture) error { b.fail = nil; return nil }), bs.done(3))
	if n < 100 {
		t.Errorf("only %d requests", n)
	}
}

func kitEffect() kit.Effect { return kit.Effect{} }

// cephtestLie injects a one-off reply that an OSD is safe to destroy, regardless of its data.
func cephtestLie(id int) cephtest.Fault {
	return cephtest.Fault{Prefix: "osd safe-to-destroy", Times: 1, Answer: []byte(fmt.Sprintf(`{"safe_to_destroy":[%d],"active":[],"missing_stats":[],"stored_pgs":[]}`, id))}
}
