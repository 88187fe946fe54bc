package replace

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/view"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/testing/testlevel"
	"github.com/castellan-storage/castellan/test/lib/sim"
)

// place holds the OSD properties that a replacement must preserve.
type place struct {
	Weight   float64
	Class    string
	Location map[string]string
}

func (r *rig) place(id int) place {
	r.t.Helper()
	tree, err := cephosd.New(r.ceph).Tree(r.t.Context())
	if err != nil {
		r.t.Fatal(err)
	}
	n, ok := tree.OSD(id)
	if !ok {
		r.t.Fatalf("osd.%d is not in the tree", id)
	}
	return place{Weight: n.CrushWeight, Class: n.DeviceClass, Location: tree.Location(id)}
}

// From annotation to a new disk, with real watches and events.
func TestReplace(t *testing.T) {
	testlevel.Integration(t)
	r := newRig(t, 4, 2)
	const id = 3

	before, _ := r.osd(id)
	kept := r.place(id)
	uid := r.deployment(id).UID
	_, disk := r.world.DiskOfOSD(before.UUID)

	r.guard.ask(id)
	r.replace(id)
	r.until(30*time.Second, "accepted", func() bool { return r.marked(id, names.ReplaceInProgressAnnotation) })
	r.until(30*time.Second, "out", func() bool {
		o, _ := r.osd(id)
		return !bool(o.In)
	})
	r.until(60*time.Second, "drained", func() bool {
		s, err := cephosd.New(r.ceph).Safety(t.Context(), id)
		return err == nil && s.Safe
	})
	r.until(30*time.Second, "ready for swap", func() bool { return r.marked(id, names.ReadyForSwapAnnotation) })

	d := r.deployment(id)
	if *d.Spec.Replicas != 0 || d.Labels["ceph.rook.io/do-not-reconcile"] == "" || d.Annotations[names.ReplaceInProgressAnnotation] != "true" {
		t.Errorf("the Deployment has %d replicas, labels %v and annotations %v, want it scaled to 0, do-not-reconcile and in progress",
			*d.Spec.Replicas, d.Labels, d.Annotations)
	}
	if o, _ := r.osd(id); !o.Destroyed() {
		t.Errorf("osd.%d is not destroyed: %+v", id, o)
	}

	r.until(30*time.Second, "the disk to pull in the status", func() bool {
		e := r.entry(id)
		return e != nil &&
			e.Phase == cephv1.OSDReplacementReadyForSwap &&
			e.Disk != nil &&
			e.Disk.Serial == disk.Serial &&
			e.Disk.Path == "/dev/disk/by-path/"+disk.Slot
	})

	// Events are sent in the background.
	r.until(30*time.Second, "the event", func() bool { return len(r.events("OSDReplaceReadyForSwap", spec.Name(id))) > 0 })
	reported := r.events("OSDReplaceReadyForSwap", spec.Name(id))
	if len(reported) != 1 || !strings.Contains(reported[0], disk.Serial) || !strings.Contains(reported[0], disk.Slot) {
		t.Errorf("ready for swap is reported as %q, want one event with the serial number %s and the slot %s", reported, disk.Serial, disk.Slot)
	}

	r.until(20*time.Second, "a watch", func() bool { return r.job(spec.WatchName(r.nodeOf(before.UUID))) != nil })
	if policy := r.job(spec.WatchName(r.nodeOf(before.UUID))).Spec.Template.Spec.RestartPolicy; policy != "OnFailure" {
		t.Errorf("with restartPolicy %s, a reboot can leave the pod of the watch pending", policy)
	}

	r.until(30*time.Second, "no writes while it waits for the disk", func() bool {
		r.writes.Reset()
		time.Sleep(4 * time.Second)
		return len(r.writes.Lines()) == 0
	})

	r.swapDisk(id, before.UUID)
	r.until(30*time.Second, "the new disk seen", func() bool {
		e := r.entry(id)
		return e != nil && e.Phase == cephv1.OSDReplacementProvisioning
	})
	r.until(30*time.Second, "up and in", func() bool {
		o, _ := r.osd(id)
		return bool(o.Up) && bool(o.In) && o.UUID != before.UUID
	})

	r.until(10*time.Second, "no marks", func() bool {
		d := r.deployment(id)
		return d != nil && !view.Involved(d) && d.Labels["ceph.rook.io/do-not-reconcile"] == "" && r.entry(id) == nil
	})
	if diff := cmp.Diff(kept, r.place(id)); diff != "" {
		t.Errorf("place, weight or class (-before +after):\n%s", diff)
	}
	sim.Eventually(t, 5*time.Second, "completion is reported", func() error {
		for _, on := range []string{spec.Name(id), "rook-ceph"} {
			if n := len(r.events("OSDReplaceCompleted", on)); n != 1 {
				return fmt.Errorf("%d events on %s, want 1", n, on)
			}
		}
		return nil
	})

	if r.deployment(id).UID != uid {
		t.Log("the Deployment was recreated")
	}
	r.ready(8)
	r.until(10*time.Second, "no watch is left", func() bool { return r.job(spec.WatchName(r.nodeOfID(id))) == nil })
	if c := cephv1.FindCondition(r.get().Status.Conditions, names.ConditionOSDReplacement); c != nil {
		t.Errorf("the condition %+v is left, want none", c)
	}
}

func TestCrashAtEveryEffect(t *testing.T) {
	bs := fixtures{}
	bs.crash(t, small,
		bs.guard(true),
		bs.replace(3),
		bs.is(3, cephv1.OSDReplacementReadyForSwap, "pull the disk"),
		bs.swap(3),
		bs.done(3),
	)
}

func TestCrashAtEveryEffectEncrypted(t *testing.T) {
	testlevel.Slow(t)
	bs := fixtures{}
	bs.crash(t, encrypted,
		bs.guard(true),
		bs.replace(3),
		bs.is(3, cephv1.OSDReplacementReadyForSwap, "pull the disk"),
		bs.swap(3),
		bs.done(3),
	)
}

func TestCrashWhileADiskFails(t *testing.T) {
	testlevel.Slow(t)
	bs := fixtures{}
	for _, c := range []struct {
		name string
		how  sim.Failure
	}{
		{name: "the slot stays", how: sim.Failure{Message: "mkfs failed"}},
		{name: "the slot is lost", how: sim.Failure{Message: "mkfs failed", Gone: true}},
		{name: "the slot is claimed", how: sim.Failure{Message: "the Job was killed", Claimed: true}},
	} {
		t.Run(c.name, func(t *testing.T) {
			var free []int
			o := small
			if c.how.Gone {
				free, o = []int{3}, encrypted // only ceph-volume takes an id out of the maps
			}

			bs.crash(t, o,
				bs.guard(false, free...),
				bs.replace(3),
				bs.act("the next disk fails once", func(_ context.Context, b *fixture) error {
					b.sim.Replacing(func(r *sim.Replacements) { r.FailMake = []sim.Failure{c.how} })
					return nil
				}),
				bs.swap(3),
				bs.is(3, cephv1.OSDReplacementProvisioning, "then delete Job"),
				bs.deleteJob(spec.MakeName(3)),
				bs.done(3),
			)
		})
	}
}

// A second replacement can follow immediately.
func TestReplacedTwice(t *testing.T) {
	testlevel.Slow(t)
	bs := fixtures{}
	bs.play(t, two,
		bs.replace(3),
		bs.swap(3),
		bs.done(3),
		bs.replace(3),
		bs.swap(3),
		bs.done(3),
	)
}

func TestAKilledOSD(t *testing.T) {
	testlevel.Slow(t)
	bs := fixtures{}
	bs.play(t, two,
		bs.act("break it", func(_ context.Context, b *fixture) error {
			b.sim.Break("osd.3", true)
			return nil
		}),
		bs.replace(3),
		bs.is(3, cephv1.OSDReplacementReadyForSwap, "pull"),
		bs.act("repair", func(_ context.Context, b *fixture) error {
			b.sim.Break("osd.3", false)
			return nil
		}),
		bs.swap(3),
		bs.done(3),
	)
}

// A scan that started before the destroy still reports the old uuid. That must not revive the OSD.
func TestAStaleReport(t *testing.T) {
	testlevel.Slow(t)
	bs := fixtures{}
	var old map[string]string
	bs.play(t, two,
		bs.act("keep the report", func(ctx context.Context, b *fixture) error {
			b.track(ctx, 3)
			node, _ := b.sim.DiskOfOSD(b.uuid[3])
			var cm corev1.ConfigMap
			err := b.c.Get(ctx, client.ObjectKey{Namespace: b.ns, Name: spec.StatusMap(node)}, &cm)
			old = cm.Data
			return err
		}),
		bs.replace(3),
		bs.is(3, cephv1.OSDReplacementReadyForSwap, ""),
		bs.act("it comes late", func(ctx context.Context, b *fixture) error {
			node, _ := b.sim.DiskOfOSD(b.uuid[3])
			var cm corev1.ConfigMap
			if err := b.c.Get(ctx, client.ObjectKey{Namespace: b.ns, Name: spec.StatusMap(node)}, &cm); err != nil {
				return err
			}
			cm.Data = old
			return b.c.Update(ctx, &cm)
		}),
		bs.act("nothing comes back", func(ctx context.Context, b *fixture) error {
			var d appsv1.Deployment
			if err := b.c.Get(ctx, client.ObjectKey{Namespace: b.ns, Name: spec.Name(3)}, &d); err != nil {
				return err
			}
			if _, ok := d.Annotations[names.ReadyForSwapAnnotation]; !ok || *d.Spec.Replicas != 0 {
				return fmt.Errorf("the Deployment has %d replicas and the annotations %v, want it scaled to 0 and ready for the swap",
					*d.Spec.Replicas, d.Annotations)
			}
			return nil
		}),
		bs.swap(3),
		bs.done(3),
	)
}

// The close Job fails twice. Nothing is destroyed until it succeeds.
func TestClosingFails(t *testing.T) {
	testlevel.Slow(t)
	bs := fixtures{}
	bs.play(t, encrypted,
		bs.act("closing fails", func(_ context.Context, b *fixture) error {
			b.sim.Replacing(func(r *sim.Replacements) { r.FailClose = 2 })
			return nil
		}),
		bs.replace(3),
		bs.is(3, cephv1.OSDReplacementDestroying, "could not be closed"),
		bs.minute(),
		bs.minute(),
		bs.minute(),
		bs.is(3, cephv1.OSDReplacementReadyForSwap, ""),
		bs.act("closed at last", func(_ context.Context, b *fixture) error {
			var closed []int
			b.sim.Replacing(func(r *sim.Replacements) { closed = r.Closed })
			if len(closed) == 0 {
				return fmt.Errorf("destroyed without a closed mapping")
			}
			return nil
		}),
		bs.swap(3),
		bs.done(3),
	)
}
