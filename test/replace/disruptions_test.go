package replace

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/view"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
	"github.com/castellan-storage/castellan/internal/testing/testlevel"
	"github.com/castellan-storage/castellan/test/lib/operator"
	"github.com/castellan-storage/castellan/test/lib/sim"
)

// event is a disruption during the replacement of osd.3.
type event struct {
	name string
	// happen is called on each simulation step, with n counting from 0, until it returns over.
	happen func(ctx context.Context, b *fixture, n int) (over bool, err error)
	// end checks the final state. If nil, osd.3 must be replaced normally.
	end func(ctx context.Context, b *fixture) error
	// ends is true if the event may terminate the replacement.
	ends bool
}

// edit changes the CephCluster once.
func edit(change func(*cephv1.CephCluster)) func(context.Context, *fixture, int) (bool, error) {
	return func(ctx context.Context, b *fixture, _ int) (bool, error) {
		var cl cephv1.CephCluster
		if err := b.c.Get(ctx, client.ObjectKey{Namespace: b.ns, Name: "rook-ceph"}, &cl); err != nil {
			return false, err
		}
		change(&cl)
		return true, b.c.Update(ctx, &cl)
	}
}

const later = "quay.io/ceph/ceph:v20.2.5"

// nodeOf3 is the node of osd.3, also while its disk is not there.
const nodeOf3 = "n2"

func events() []event {
	return []event{
		{
			name: "its node reboots",
			happen: func(_ context.Context, b *fixture, n int) (bool, error) {
				switch n {
				case 0:
					b.sim.Kill(nodeOf3)
				case 6:
					b.sim.Revive(nodeOf3)
				}
				return n == 6, nil
			},
		},
		{
			name: "another node reboots",
			happen: func(_ context.Context, b *fixture, n int) (bool, error) {
				switch n {
				case 0:
					b.sim.Kill("n1")
				case 6:
					b.sim.Revive("n1")
				}
				return n == 6, nil
			},
		},
		{
			name: "a second OSD fails",
			happen: func(_ context.Context, b *fixture, n int) (bool, error) {
				b.sim.Break("osd.6", n < 10)
				return n == 10, nil
			},
		},
		{
			name: "new Ceph",
			happen: func(ctx context.Context, b *fixture, n int) (bool, error) {
				b.sim.Versions = map[string]string{later: "20.2.5"}
				return edit(func(cl *cephv1.CephCluster) { cl.Spec.CephVersion.Image = later })(ctx, b, n)
			},
			end: func(ctx context.Context, b *fixture) error {
				var list appsv1.DeploymentList
				if err := b.c.List(ctx, &list, client.InNamespace(b.ns), client.HasLabels{"ceph_daemon_type"}); err != nil {
					return err
				}
				for _, d := range list.Items {
					if img := d.Spec.Template.Spec.Containers[0].Image; img != later {
						return fmt.Errorf("%s runs %s, want %s", d.Name, img, later)
					}
				}
				return b.isDone(ctx, 3)
			},
		},
		{
			name: "another choice of disks",
			happen: edit(func(cl *cephv1.CephCluster) {
				cl.Spec.Storage.UseAllDevices = nil
				cl.Spec.Storage.DeviceFilter = "^sd[bc]$"
			}),
		},
		{
			name: "no disks are chosen any more",
			happen: edit(func(cl *cephv1.CephCluster) {
				cl.Spec.Storage.UseAllDevices = nil
				cl.Spec.Storage.DeviceFilter = "^nothing$"
			}),
		},
		{
			name: "placement and resources",
			happen: edit(func(cl *cephv1.CephCluster) {
				cl.Spec.Resources = cephv1.ResourceSpec{"osd": {Limits: corev1.ResourceList{corev1.ResourceMemory: resource.MustParse("5Gi")}}}
				cl.Spec.Placement = cephv1.PlacementSpec{"osd": {Tolerations: []corev1.Toleration{{Key: "storage", Operator: corev1.TolerationOpExists}}}}
			}),
		},
		{
			name: "sets of claims",
			happen: edit(func(cl *cephv1.CephCluster) {
				cl.Spec.Storage.StorageClassDeviceSets = []cephv1.StorageClassDeviceSet{
					{Name: "set", Count: 1, VolumeClaimTemplates: []cephv1.VolumeClaimTemplate{template("data", sim.ExhaustedClass, "10Gi")}},
				}
			}),
		},
		fenced(),
		copied(),
		purged(),
		retaken(),
		deleted(),
		nodeUnreachable(),
		recorded("the record of the OSD is edited", func(r *wire.OSD) {
			r.UUID = "11111111-0000-4000-8000-000000000000"
			r.Data.Serial = "SERIAL1"
			r.Data.ByPath = "/dev/disk/by-path/pci-0000:00:1f.2-ata-1"
		}),
		recorded("the record of the OSD is that of another", func(r *wire.OSD) { r.ID = 6 }),
		recorded("the record of the OSD is taken away", nil),
		clusterDeleted(false),
		clusterDeleted(true),
	}
}

// fenced labels another OSD do-not-reconcile and marks it out, as an admin might.
func fenced() event {
	return event{
		name: "an admin's fence and out on another OSD",
		happen: func(ctx context.Context, b *fixture, _ int) (bool, error) {
			err := b.change(ctx, 6, func(d *appsv1.Deployment) { d.Labels["ceph.rook.io/do-not-reconcile"] = "mine" })
			if err != nil {
				return false, err
			}

			b.asked[6] = true
			defer func() { b.asked[6] = false }()
			return true, cephosd.Out(6).Do(ctx, b.ceph)
		},
		end: func(ctx context.Context, b *fixture) error {
			m, err := cephosd.New(b.ceph).Dump(ctx)
			if err != nil {
				return err
			}

			var d appsv1.Deployment
			if err := b.c.Get(ctx, client.ObjectKey{Namespace: b.ns, Name: spec.Name(6)}, &d); err != nil {
				return err
			}

			if o, _ := m.Find(6); bool(o.In) || d.Labels["ceph.rook.io/do-not-reconcile"] != "mine" {
				return fmt.Errorf("osd.6 has in = %v and the labels %v, want it out and labeled as its admin left it", bool(o.In), d.Labels)
			}
			return b.isDone(ctx, 3)
		},
	}
}

// copied temporarily adds a maintenance copy of an OSD's Deployment, with the same labels and no
// annotations.
func copied() event {
	name := spec.Name(3) + "-maintenance"
	return event{name: "a copy for maintenance", happen: func(ctx context.Context, b *fixture, n int) (bool, error) {
		switch n {
		case 0:
			var d appsv1.Deployment
			if err := b.c.Get(ctx, client.ObjectKey{Namespace: b.ns, Name: spec.Name(3)}, &d); err != nil {
				return false, err
			}
			zero := int32(0)
			c := &appsv1.Deployment{ObjectMeta: metav1.ObjectMeta{Name: name, Namespace: b.ns, Labels: d.Labels}, Spec: d.Spec}
			c.Spec.Replicas = &zero
			return false, b.c.Create(ctx, c)
		case 12:
			var c appsv1.Deployment
			if err := b.c.Get(ctx, client.ObjectKey{Namespace: b.ns, Name: name}, &c); err != nil {
				return false, err
			}
			if c.Generation != 1 || len(c.Annotations) > 0 {
				b.violation("the copy for maintenance was changed: generation %d, annotations %v", c.Generation, c.Annotations)
			}
			return true, b.c.Delete(ctx, &c)
		}
		return false, nil
	}}
}

// purged purges the OSD manually. Ceph refuses that while it is up.
func purged() event {
	done := "purged by hand"
	return event{
		name: "a purge by hand",
		ends: true,
		happen: func(ctx context.Context, b *fixture, _ int) (bool, error) {
			if err := cephosd.PurgeUnchecked(3).Do(ctx, b.ceph); err == nil {
				b.events = append(b.events, done)
			}
			return true, nil
		},
		end: func(ctx context.Context, b *fixture) error {
			if !slices.Contains(b.events, done) {
				return b.isDone(ctx, 3)
			}
			if p := b.phase(ctx, 3); p != "" {
				return fmt.Errorf("osd.3 was purged, and its replacement is %s, want none", p)
			}

			var list appsv1.DeploymentList
			if err := b.c.List(ctx, &list, client.InNamespace(b.ns), client.MatchingLabels{"app": spec.App}); err != nil {
				return err
			}
			for i := range list.Items {
				if d := &list.Items[i]; view.Involved(d) || *d.Spec.Replicas != 1 {
					return fmt.Errorf("%s is left with %v and %d replicas, want no trace of a replacement and 1 replica",
						d.Name, d.Annotations, *d.Spec.Replicas)
				}
			}
			return nil
		},
	}
}

// retaken purges the OSD and immediately reuses its id on another node.
func retaken() event {
	made := "another OSD has the id: "
	return event{
		name: "a purge by hand, and another OSD gets the id",
		ends: true,
		happen: func(ctx context.Context, b *fixture, n int) (bool, error) {
			if n == 0 && cephosd.PurgeUnchecked(3).Do(ctx, b.ceph) != nil {
				return true, nil // Ceph refuses it of one that is up
			}
			if n == 0 {
				b.protected[b.plug("n4", "sdz", 9).Serial] = true
				id, uuid, err := b.sim.Prepare(ctx, "n4", "sdz", operator.FSID)
				if err != nil || id != 3 {
					return true, fmt.Errorf("preparing another OSD gave the id %d, want 3: %w", id, err)
				}
				b.events = append(b.events, made+uuid)
				return false, nil
			}

			return edit(func(cl *cephv1.CephCluster) { cl.Annotations = map[string]string{"castellan.ceph.io/rescan": "now"} })(ctx, b, n)
		},
		end: func(ctx context.Context, b *fixture) error {
			i := slices.IndexFunc(b.events, func(e string) bool { return strings.HasPrefix(e, made) })
			if i < 0 {
				return b.isDone(ctx, 3)
			}

			m, err := cephosd.New(b.ceph).Dump(ctx)
			if err != nil {
				return err
			}
			var d appsv1.Deployment
			if err := b.c.Get(ctx, client.ObjectKey{Namespace: b.ns, Name: spec.Name(3)}, &d); err != nil {
				return err
			}

			other, _ := m.Find(3)
			isNewOSD := other.UUID == strings.TrimPrefix(b.events[i], made)
			if !isNewOSD || !bool(other.Up) || !bool(other.In) || view.Involved(&d) || *d.Spec.Replicas != 1 {
				return fmt.Errorf("the other osd.3 is %+v, want %s; %q; %d replicas, %v, %v",
					other, b.events[i], b.phase(ctx, 3), *d.Spec.Replicas, d.Labels, d.Annotations)
			}
			return nil
		},
	}
}

// deleted deletes the Deployment and its saved state. An intact OSD comes back unchanged. A
// destroyed one is not recreated, and the new disk becomes a new OSD.
func deleted() event {
	return event{
		name: "the Deployment is deleted",
		ends: true,
		happen: func(ctx context.Context, b *fixture, _ int) (bool, error) {
			return true, b.c.Delete(ctx, &appsv1.Deployment{ObjectMeta: metav1.ObjectMeta{Name: spec.Name(3), Namespace: b.ns}})
		},
		end: func(ctx context.Context, b *fixture) error {
			m, err := cephosd.New(b.ceph).Dump(ctx)
			if err != nil {
				return err
			}

			var d appsv1.Deployment
			err = b.c.Get(ctx, client.ObjectKey{Namespace: b.ns, Name: spec.Name(3)}, &d)
			o, exists := m.Find(3)

			for _, other := range m.OSDs {
				bystanderHarmed := other.ID < 8 && other.ID != 3 && (!bool(other.Up) || !bool(other.In))
				surplus := other.ID > 8 || other.ID == 8 && !o.Destroyed()
				if bystanderHarmed || surplus {
					return fmt.Errorf("osd.%d is %+v, and osd.3 is %+v; want the other OSDs up and in, and osd.8 only if osd.3 is destroyed",
						other.ID, other, o)
				}
			}

			switch {
			case client.IgnoreNotFound(err) != nil:
				return err
			case !exists:
				return fmt.Errorf("osd.3 is not in the map")
			case o.Destroyed():
				if err == nil {
					return fmt.Errorf("a destroyed OSD has got a Deployment: %v", d.Annotations)
				}
				return nil
			case !bool(o.Up) || err != nil || *d.Spec.Replicas != 1 || view.Involved(&d):
				return fmt.Errorf("osd.3 is %+v, want it up with one replica and no replacement; its Deployment: %w, %v", o, err, d.Annotations)
			}
			return nil
		},
	}
}

// nodeUnreachable makes the kubelet unreachable while the disk is swapped.
func nodeUnreachable() event {
	return event{name: "its node's kubelet is unreachable for long", happen: func(_ context.Context, b *fixture, n int) (bool, error) {
		switch n {
		case 0:
			b.sim.Kill(nodeOf3)
		case 60:
			b.sim.Revive(nodeOf3)
		}
		return n == 60, nil
	}}
}

// recorded edits the disk record on the Deployment; a nil change removes it.
func recorded(name string, change func(*wire.OSD)) event {
	return event{name: name, happen: func(ctx context.Context, b *fixture, _ int) (bool, error) {
		return true, b.change(ctx, 3, func(d *appsv1.Deployment) {
			if change == nil {
				delete(d.Annotations, names.OSDRecordAnnotation)
				return
			}
			var r wire.OSD
			if err := json.Unmarshal([]byte(d.Annotations[names.OSDRecordAnnotation]), &r); err != nil {
				b.violation("the record on the Deployment: %v", err)
			}
			change(&r)
			v, _ := json.Marshal(r)
			d.Annotations[names.OSDRecordAnnotation] = string(v)
		})
	}}
}

// clusterDeleted deletes the CephCluster, including its data if confirmed.
func clusterDeleted(confirmed bool) event {
	name := "the CephCluster is deleted"
	if confirmed {
		name += " with its data"
	}
	return event{
		name: name,
		ends: true,
		happen: func(ctx context.Context, b *fixture, n int) (bool, error) {
			if n == 0 && confirmed {
				_, err := edit(func(cl *cephv1.CephCluster) {
					cl.Spec.CleanupPolicy.Confirmation = cephv1.DeleteDataDirOnHostsConfirmation
				})(ctx, b, n)
				return false, err
			}

			// Only pool resources would block an unconfirmed deletion, and there are none.
			return true, b.c.Delete(ctx, &cephv1.CephCluster{ObjectMeta: metav1.ObjectMeta{Name: "rook-ceph", Namespace: b.ns}})
		},
		end: func(ctx context.Context, b *fixture) error {
			var cl cephv1.CephCluster
			if err := b.c.Get(ctx, client.ObjectKey{Namespace: b.ns, Name: "rook-ceph"}, &cl); !apierrors.IsNotFound(err) {
				return fmt.Errorf("the CephCluster is still there: %s, %+v, %w", cl.Status.Message, cl.Status.BlockedBy, err)
			}

			held := 0
			for _, osd := range b.sim.OSDsByDisk() {
				if osd != "" {
					held++
				}
			}
			switch {
			case confirmed && held > 0:
				return fmt.Errorf("%d disks still hold an OSD, want none", held)
			case !confirmed && held < 7: // all but that of osd.3
				return fmt.Errorf("only %d disks still hold their OSD, want at least 7", held)
			}
			return nil
		},
	}
}

// A disruption after any effect breaks no rule of invariantChecker, and the replacement still finishes.
func TestDisruptionsDuringReplacement(t *testing.T) {
	testlevel.Slow(t)
	bs := fixtures{}
	_, base := bs.play(t, two,
		bs.replace(3),
		bs.swap(3),
		bs.done(3),
	)
	own := len(base.Effects) - base.Setup

	// Sample the effects.
	every, pick := kittest.Sample(t, 23, 41)
	for i, e := range events() {
		t.Run(e.name, func(t *testing.T) {
			runs := 0
			for k := i % min(every, 5); k < own; k += every {
				if pick != nil && !pick(k) {
					continue
				}
				runs++
				t.Run(fmt.Sprintf("%03d-%s", k, strings.ReplaceAll(base.Effects[base.Setup+k].What, " ", "_")), func(t *testing.T) {
					t.Parallel()
					bs.during(t, e, k)
				})
			}
			t.Logf("COMBINATION %s: %d of %d effects", e.name, runs, own)
		})
	}
}

// during plays a replacement in which an event comes after effect k.
func (bs fixtures) during(t *testing.T, e event, k int) {
	n, over := 0, false
	watch := bs.expect("watch", func(_ context.Context, b *fixture) error {
		from := b.effects
		b.tamper = func(ctx context.Context) {
			if over || b.effects < from+k {
				return
			}
			var err error
			over, err = e.happen(ctx, b, n)
			if err != nil && !apierrors.IsConflict(err) {
				b.violation("%s: %v", e.name, err)
				over = true
			}
			n++
		}
		return nil
	})

	end := e.end
	if end == nil {
		end = func(ctx context.Context, b *fixture) error { return b.isDone(ctx, 3) }
	}

	swap := bs.swap(3)
	if e.ends {
		swap = bs.act("swap the disk if there is one", func(ctx context.Context, b *fixture) error {
			if _, d := b.sim.DiskOfOSD(b.uuid[3]); d == nil ||
				b.c.Get(ctx, client.ObjectKey{Namespace: b.ns, Name: "rook-ceph"}, &cephv1.CephCluster{}) != nil {
				return nil
			}

			// If the event has cancelled the replacement, the OSD runs on its old disk, and nobody is told to pull that.
			osdMap, err := cephosd.New(b.ceph).Dump(ctx)
			if err != nil {
				return err
			}
			if old, _ := osdMap.Find(3); old.UUID == b.uuid[3] && !old.Destroyed() {
				return nil
			}
			return bs.swap(3).Do(ctx, &kittest.World{Data: b})
		})
	}

	// An event counts steps, and a blocked replacement takes few.
	rest := bs.act("come to rest", func(ctx context.Context, b *fixture) error {
		for range 100 {
			b.runTamper(ctx)
		}
		return nil
	})

	s := bs.scenario(two,
		watch,
		bs.replace(3),
		swap,
		rest,
		bs.expect("end", end),
	)
	if _, err := kittest.Play(t, s, 0, kittest.Before); err != nil {
		t.Error(err)
	}
	if !over {
		t.Errorf("%s did not come", e.name)
	}
}

// The OSD is purged manually while waiting for its disk.
func TestPurgedByHand(t *testing.T) {
	testlevel.Slow(t)
	bs := fixtures{}
	bs.play(t, two,
		bs.replace(3),
		bs.is(3, cephv1.OSDReplacementReadyForSwap, ""),
		bs.act("purge", func(ctx context.Context, b *fixture) error {
			return cephosd.PurgeUnchecked(3).Do(ctx, b.ceph)
		}),
		bs.act("its Deployment is gone", func(ctx context.Context, b *fixture) error {
			err := b.c.Get(ctx, client.ObjectKey{Namespace: b.ns, Name: spec.Name(3)}, &appsv1.Deployment{})
			if err == nil || client.IgnoreNotFound(err) != nil {
				return fmt.Errorf("reading the Deployment of osd.3 in phase %q: %w, want NotFound", b.phase(ctx, 3), err)
			}
			return nil
		}),
	)
}
