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

// TestReplace follows one replacement from the annotation to the new disk, with real watches and events.
func TestReplace(t *testing.T) {
	testlevel.Integration(t)
	r := newRig(t, rigSize{nodes: 4, disks: 2})
	const id = 3

	oldOSD, _ := r.osd(id)
	oldPlace := r.place(id)
	uid := r.deployment(id).UID
	_, disk := r.world.DiskOfOSD(oldOSD.UUID)

	// The request leads to a drain, and then the OSD is destroyed.
	r.guard.allowCommandsFor(id)
	r.requestReplacement(id)
	r.waitUntil(30*time.Second, "accepted", func() bool { return r.hasAnnotation(id, names.ReplaceInProgressAnnotation) })
	r.waitUntil(30*time.Second, "out", func() bool {
		o, _ := r.osd(id)
		return !bool(o.In)
	})
	r.waitUntil(60*time.Second, "drained", func() bool {
		s, err := cephosd.New(r.ceph).Safety(t.Context(), id)
		return err == nil && s.Safe
	})
	r.waitUntil(30*time.Second, "ready for swap", func() bool { return r.hasAnnotation(id, names.ReadyForSwapAnnotation) })

	d := r.deployment(id)
	if *d.Spec.Replicas != 0 || d.Labels["ceph.rook.io/do-not-reconcile"] == "" || d.Annotations[names.ReplaceInProgressAnnotation] != "true" {
		t.Errorf("the Deployment has %d replicas, labels %v and annotations %v, want it scaled to 0, do-not-reconcile and in progress",
			*d.Spec.Replicas, d.Labels, d.Annotations)
	}
	if o, _ := r.osd(id); !o.Destroyed() {
		t.Errorf("osd.%d is not destroyed: %+v", id, o)
	}

	r.waitUntil(30*time.Second, "the disk to pull in the status", func() bool {
		e := r.replacementEntry(id)
		return e != nil &&
			e.Phase == cephv1.OSDReplacementReadyForSwap &&
			e.Disk != nil &&
			e.Disk.Serial == disk.Serial &&
			e.Disk.Path == "/dev/disk/by-path/"+disk.Slot
	})

	// Events are sent in the background.
	r.waitUntil(30*time.Second, "the event", func() bool { return len(r.events("OSDReplaceReadyForSwap", spec.Name(id))) > 0 })
	reported := r.events("OSDReplaceReadyForSwap", spec.Name(id))
	if len(reported) != 1 || !strings.Contains(reported[0], disk.Serial) || !strings.Contains(reported[0], disk.Slot) {
		t.Errorf("ready for swap is reported as %q, want one event with the serial number %s and the slot %s", reported, disk.Serial, disk.Slot)
	}

	r.waitUntil(20*time.Second, "a watch", func() bool { return r.job(spec.WatchName(r.nodeOf(oldOSD.UUID))) != nil })
	if policy := r.job(spec.WatchName(r.nodeOf(oldOSD.UUID))).Spec.Template.Spec.RestartPolicy; policy != "OnFailure" {
		t.Errorf("with restartPolicy %s, a reboot can leave the pod of the watch pending", policy)
	}

	r.waitUntil(30*time.Second, "no writes while it waits for the disk", func() bool {
		r.writes.Reset()
		time.Sleep(4 * time.Second)
		return len(r.writes.Lines()) == 0
	})

	// The new disk becomes the same OSD, and no trace of the replacement stays.
	r.swapDisk(id, oldOSD.UUID)
	r.waitUntil(30*time.Second, "the new disk seen", func() bool {
		e := r.replacementEntry(id)
		return e != nil && e.Phase == cephv1.OSDReplacementProvisioning
	})
	r.waitUntil(30*time.Second, "up and in", func() bool {
		o, _ := r.osd(id)
		return bool(o.Up) && bool(o.In) && o.UUID != oldOSD.UUID
	})

	r.waitUntil(10*time.Second, "no annotation, label or status entry is left", func() bool {
		d := r.deployment(id)
		return d != nil && !view.Involved(d) && d.Labels["ceph.rook.io/do-not-reconcile"] == "" && r.replacementEntry(id) == nil
	})
	if diff := cmp.Diff(oldPlace, r.place(id)); diff != "" {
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
	r.waitForReady(8)
	r.waitUntil(10*time.Second, "no watch is left", func() bool { return r.job(spec.WatchName(r.nodeOfID(id))) == nil })
	if c := cephv1.FindCondition(r.cluster().Status.Conditions, names.ConditionOSDReplacement); c != nil {
		t.Errorf("the condition %+v is left, want none", c)
	}
}

func TestCrashAtEveryEffect(t *testing.T) {
	playWithCrashes(t, threeHostsTwoDisks,
		step.enforceInvariants(),
		step.requestReplacement(3),
		step.wantPhase(3, cephv1.OSDReplacementReadyForSwap, "pull the disk"),
		step.swapDisk(3),
		step.wantReplaced(3),
	)
}

func TestCrashAtEveryEffectEncrypted(t *testing.T) {
	testlevel.Slow(t)
	playWithCrashes(t, encryptedDisks,
		step.enforceInvariants(),
		step.requestReplacement(3),
		step.wantPhase(3, cephv1.OSDReplacementReadyForSwap, "pull the disk"),
		step.swapDisk(3),
		step.wantReplaced(3),
	)
}

// The first attempt to make the new OSD fails, in each state in which it can leave the ID. Deleting the Job starts
// another attempt.
func TestCrashWhileADiskFails(t *testing.T) {
	testlevel.Slow(t)
	for _, c := range []struct {
		name    string
		failure sim.Failure
	}{
		{name: "the id stays destroyed", failure: sim.Failure{Message: "mkfs failed"}},
		{name: "the id is purged", failure: sim.Failure{Message: "mkfs failed", Gone: true}},
		{name: "the id is claimed", failure: sim.Failure{Message: "the Job was killed", Claimed: true}},
	} {
		t.Run(c.name, func(t *testing.T) {
			var mayPurge []int
			cluster := threeHostsTwoDisks
			if c.failure.Gone {
				mayPurge, cluster = []int{3}, encryptedDisks // only ceph-volume takes an id out of the maps
			}

			playWithCrashes(t, cluster,
				step.enforceInvariantsExcept(exceptions{mayRebuildTwice: true, mayPurge: mayPurge}),
				step.requestReplacement(3),
				step.act("the next disk fails once", func(_ context.Context, env *testEnv) error {
					env.sim.Replacing(func(r *sim.Replacements) { r.FailMake = []sim.Failure{c.failure} })
					return nil
				}),
				step.swapDisk(3),
				step.wantPhase(3, cephv1.OSDReplacementProvisioning, "delete job rook-ceph-osd-replace-"),
				step.deleteJob(spec.MakeName(3)),
				step.wantReplaced(3),
			)
		})
	}
}

// A second replacement can follow immediately.
func TestReplacedTwice(t *testing.T) {
	testlevel.Slow(t)
	play(t, fourHostsTwoDisks,
		step.requestReplacement(3),
		step.swapDisk(3),
		step.wantReplaced(3),
		step.requestReplacement(3),
		step.swapDisk(3),
		step.wantReplaced(3),
	)
}

// An OSD that is already down is replaced like any other.
func TestAKilledOSD(t *testing.T) {
	testlevel.Slow(t)
	play(t, fourHostsTwoDisks,
		step.act("break it", func(_ context.Context, env *testEnv) error {
			env.sim.Break("osd.3", true)
			return nil
		}),
		step.requestReplacement(3),
		step.wantPhase(3, cephv1.OSDReplacementReadyForSwap, "pull"),
		step.act("repair", func(_ context.Context, env *testEnv) error {
			env.sim.Break("osd.3", false)
			return nil
		}),
		step.swapDisk(3),
		step.wantReplaced(3),
	)
}

// A scan that started before the destroy still reports the old uuid. That must not revive the OSD.
func TestAStaleReport(t *testing.T) {
	testlevel.Slow(t)
	var staleReport map[string]string
	play(t, fourHostsTwoDisks,
		step.act("keep the report", func(ctx context.Context, env *testEnv) error {
			env.track(ctx, 3)
			node, _ := env.sim.DiskOfOSD(env.oldUUID[3])
			var cm corev1.ConfigMap
			err := env.client.Get(ctx, client.ObjectKey{Namespace: env.ns, Name: spec.StatusMap(node)}, &cm)
			staleReport = cm.Data
			return err
		}),
		step.requestReplacement(3),
		step.wantPhase(3, cephv1.OSDReplacementReadyForSwap, anyText),
		step.act("it comes late", func(ctx context.Context, env *testEnv) error {
			node, _ := env.sim.DiskOfOSD(env.oldUUID[3])
			var cm corev1.ConfigMap
			if err := env.client.Get(ctx, client.ObjectKey{Namespace: env.ns, Name: spec.StatusMap(node)}, &cm); err != nil {
				return err
			}
			cm.Data = staleReport
			return env.client.Update(ctx, &cm)
		}),
		step.act("nothing comes back", func(ctx context.Context, env *testEnv) error {
			var d appsv1.Deployment
			if err := env.client.Get(ctx, client.ObjectKey{Namespace: env.ns, Name: spec.Name(3)}, &d); err != nil {
				return err
			}
			if _, ok := d.Annotations[names.ReadyForSwapAnnotation]; !ok || *d.Spec.Replicas != 0 {
				return fmt.Errorf("the Deployment has %d replicas and the annotations %v, want it scaled to 0 and ready for the swap",
					*d.Spec.Replicas, d.Annotations)
			}
			return nil
		}),
		step.swapDisk(3),
		step.wantReplaced(3),
	)
}

// The close Job fails twice. Nothing is destroyed until it succeeds.
func TestClosingFails(t *testing.T) {
	testlevel.Slow(t)
	play(t, encryptedDisks,
		step.act("closing fails", func(_ context.Context, env *testEnv) error {
			env.sim.Replacing(func(r *sim.Replacements) { r.FailClose = 2 })
			return nil
		}),
		step.requestReplacement(3),
		step.wantPhase(3, cephv1.OSDReplacementDestroying, "could not be closed"),
		step.waitAMinute(),
		step.waitAMinute(),
		step.waitAMinute(),
		step.wantPhase(3, cephv1.OSDReplacementReadyForSwap, anyText),
		step.act("closed at last", func(_ context.Context, env *testEnv) error {
			var closed []int
			env.sim.Replacing(func(r *sim.Replacements) { closed = r.Closed })
			if len(closed) == 0 {
				return fmt.Errorf("destroyed without a closed mapping")
			}
			return nil
		}),
		step.swapDisk(3),
		step.wantReplaced(3),
	)
}
