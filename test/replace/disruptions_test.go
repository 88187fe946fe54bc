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

// disruption is a disruption during the replacement of osd.3.
type disruption struct {
	name string
	// happen is called after each effect and simulation step, with tick counting from 0, until it returns over.
	happen func(ctx context.Context, env *testEnv, tick int) (over bool, err error)
	// checkEnd checks the final state. If nil, osd.3 must be replaced normally.
	checkEnd func(ctx context.Context, env *testEnv) error
	// mayAbort is true if the disruption may terminate the replacement.
	mayAbort bool
}

// editClusterOnce changes the CephCluster once.
func editClusterOnce(change func(*cephv1.CephCluster)) func(context.Context, *testEnv, int) (bool, error) {
	return func(ctx context.Context, env *testEnv, _ int) (bool, error) {
		var cl cephv1.CephCluster
		if err := env.client.Get(ctx, client.ObjectKey{Namespace: env.ns, Name: "rook-ceph"}, &cl); err != nil {
			return false, err
		}
		change(&cl)
		return true, env.client.Update(ctx, &cl)
	}
}

const newerCephImage = "quay.io/ceph/ceph:v20.2.5"

// nodeOf3 is the node of osd.3, also while its disk is not there.
const nodeOf3 = "n2"

func disruptions() []disruption {
	return []disruption{
		{
			name: "its node reboots",
			happen: func(_ context.Context, env *testEnv, tick int) (bool, error) {
				switch tick {
				case 0:
					env.sim.Kill(nodeOf3)
				case 6:
					env.sim.Revive(nodeOf3)
				}
				return tick == 6, nil
			},
		},
		{
			name: "another node reboots",
			happen: func(_ context.Context, env *testEnv, tick int) (bool, error) {
				switch tick {
				case 0:
					env.sim.Kill("n1")
				case 6:
					env.sim.Revive("n1")
				}
				return tick == 6, nil
			},
		},
		{
			name: "a second OSD fails",
			happen: func(_ context.Context, env *testEnv, tick int) (bool, error) {
				env.sim.Break("osd.6", tick < 10)
				return tick == 10, nil
			},
		},
		{
			name: "new Ceph",
			happen: func(ctx context.Context, env *testEnv, tick int) (bool, error) {
				env.sim.Versions = map[string]string{newerCephImage: "20.2.5"}
				return editClusterOnce(func(cl *cephv1.CephCluster) { cl.Spec.CephVersion.Image = newerCephImage })(ctx, env, tick)
			},
			checkEnd: func(ctx context.Context, env *testEnv) error {
				var list appsv1.DeploymentList
				if err := env.client.List(ctx, &list, client.InNamespace(env.ns), client.HasLabels{"ceph_daemon_type"}); err != nil {
					return err
				}
				for _, d := range list.Items {
					if img := d.Spec.Template.Spec.Containers[0].Image; img != newerCephImage {
						return fmt.Errorf("%s runs %s, want %s", d.Name, img, newerCephImage)
					}
				}
				return env.checkReplaced(ctx, 3)
			},
		},
		{
			name: "another choice of disks",
			happen: editClusterOnce(func(cl *cephv1.CephCluster) {
				cl.Spec.Storage.UseAllDevices = nil
				cl.Spec.Storage.DeviceFilter = "^sd[bc]$"
			}),
		},
		{
			name: "no disks are chosen any more",
			happen: editClusterOnce(func(cl *cephv1.CephCluster) {
				cl.Spec.Storage.UseAllDevices = nil
				cl.Spec.Storage.DeviceFilter = "^nothing$"
			}),
		},
		{
			name: "placement and resources",
			happen: editClusterOnce(func(cl *cephv1.CephCluster) {
				cl.Spec.Resources = cephv1.ResourceSpec{"osd": {Limits: corev1.ResourceList{corev1.ResourceMemory: resource.MustParse("5Gi")}}}
				cl.Spec.Placement = cephv1.PlacementSpec{"osd": {Tolerations: []corev1.Toleration{{Key: "storage", Operator: corev1.TolerationOpExists}}}}
			}),
		},
		{
			name: "sets of claims",
			happen: editClusterOnce(func(cl *cephv1.CephCluster) {
				cl.Spec.Storage.StorageClassDeviceSets = []cephv1.StorageClassDeviceSet{
					{Name: "set", Count: 1, VolumeClaimTemplates: []cephv1.VolumeClaimTemplate{claimTemplate("data", sim.ExhaustedClass, "10Gi")}},
				}
			}),
		},
		otherOSDFenced(),
		maintenanceCopy(),
		purgedByHand(),
		idReused(),
		deploymentDeleted(),
		nodeUnreachable(),
		recordEdited("the record of the OSD is edited", func(r *wire.OSD) {
			r.UUID = "11111111-0000-4000-8000-000000000000"
			r.Data.Serial = "SERIAL1"
			r.Data.ByPath = "/dev/disk/by-path/pci-0000:00:1f.2-ata-1"
		}),
		recordEdited("the record of the OSD is that of another", func(r *wire.OSD) { r.ID = 6 }),
		recordEdited("the record of the OSD is taken away", nil),
		clusterDeleted(deletion{withData: false}),
		clusterDeleted(deletion{withData: true}),
	}
}

// otherOSDFenced labels another OSD do-not-reconcile and marks it out, as an admin might.
func otherOSDFenced() disruption {
	return disruption{
		name: "an admin's fence and out on another OSD",
		happen: func(ctx context.Context, env *testEnv, _ int) (bool, error) {
			err := env.editDeployment(ctx, 6, func(d *appsv1.Deployment) { d.Labels["ceph.rook.io/do-not-reconcile"] = "mine" })
			if err != nil {
				return false, err
			}

			env.requested[6] = true
			defer func() { env.requested[6] = false }()
			return true, cephosd.Out(6).Do(ctx, env.ceph)
		},
		checkEnd: func(ctx context.Context, env *testEnv) error {
			m, err := cephosd.New(env.ceph).Dump(ctx)
			if err != nil {
				return err
			}

			var d appsv1.Deployment
			if err := env.client.Get(ctx, client.ObjectKey{Namespace: env.ns, Name: spec.Name(6)}, &d); err != nil {
				return err
			}

			if o, _ := m.Find(6); bool(o.In) || d.Labels["ceph.rook.io/do-not-reconcile"] != "mine" {
				return fmt.Errorf("osd.6 has in = %v and the labels %v, want it out and labeled as its admin left it", bool(o.In), d.Labels)
			}
			return env.checkReplaced(ctx, 3)
		},
	}
}

// maintenanceCopy temporarily adds a maintenance copy of an OSD's Deployment, with the same labels and no
// annotations.
func maintenanceCopy() disruption {
	name := spec.Name(3) + "-maintenance"
	return disruption{name: "a copy for maintenance", happen: func(ctx context.Context, env *testEnv, tick int) (bool, error) {
		switch tick {
		case 0:
			var d appsv1.Deployment
			if err := env.client.Get(ctx, client.ObjectKey{Namespace: env.ns, Name: spec.Name(3)}, &d); err != nil {
				return false, err
			}
			zero := int32(0)
			c := &appsv1.Deployment{Name: name, Namespace: env.ns, Labels: d.Labels, Spec: d.Spec}
			c.Spec.Replicas = &zero
			return false, env.client.Create(ctx, c)
		case 12:
			var c appsv1.Deployment
			if err := env.client.Get(ctx, client.ObjectKey{Namespace: env.ns, Name: name}, &c); err != nil {
				return false, err
			}
			if c.Generation != 1 || len(c.Annotations) > 0 {
				env.violation("the copy for maintenance was changed: generation %d, annotations %v", c.Generation, c.Annotations)
			}
			return true, env.client.Delete(ctx, &c)
		}
		return false, nil
	}}
}

// purgedByHand purges the OSD manually. Ceph refuses that while it is up.
func purgedByHand() disruption {
	// happen adds this text to the events, to tell checkEnd that Ceph has accepted the purge.
	purgeSucceeded := "purged by hand"
	return disruption{
		name:     "a purge by hand",
		mayAbort: true,
		happen: func(ctx context.Context, env *testEnv, _ int) (bool, error) {
			if err := cephosd.PurgeUnchecked(3).Do(ctx, env.ceph); err == nil {
				env.events = append(env.events, purgeSucceeded)
			}
			return true, nil
		},
		checkEnd: func(ctx context.Context, env *testEnv) error {
			if !slices.Contains(env.events, purgeSucceeded) {
				return env.checkReplaced(ctx, 3)
			}
			if p := env.replacementStatus(ctx, 3); p != "" {
				return fmt.Errorf("osd.3 was purged, and its replacement is %s, want none", p)
			}

			var list appsv1.DeploymentList
			if err := env.client.List(ctx, &list, client.InNamespace(env.ns), client.MatchingLabels{"app": spec.App}); err != nil {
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

// idReused purges the OSD and immediately reuses its id on another node.
func idReused() disruption {
	// happen adds this text and the UUID of the other OSD to the events, for checkEnd.
	reusedPrefix := "another OSD has the id: "
	return disruption{
		name:     "a purge by hand, and another OSD gets the id",
		mayAbort: true,
		happen: func(ctx context.Context, env *testEnv, tick int) (bool, error) {
			if tick == 0 && cephosd.PurgeUnchecked(3).Do(ctx, env.ceph) != nil {
				return true, nil // Ceph refuses it of one that is up
			}
			if tick == 0 {
				env.protected[env.plug("n4", "sdz", 9).Serial] = true
				id, uuid, err := env.sim.Prepare(ctx, "n4", "sdz", operator.FSID)
				if err != nil || id != 3 {
					return true, fmt.Errorf("preparing another OSD gave the id %d, want 3: %w", id, err)
				}
				env.events = append(env.events, reusedPrefix+uuid)
				return false, nil
			}

			return editClusterOnce(func(cl *cephv1.CephCluster) { cl.Annotations = map[string]string{"castellan.ceph.io/rescan": "now"} })(ctx, env, tick)
		},
		checkEnd: func(ctx context.Context, env *testEnv) error {
			i := slices.IndexFunc(env.events, func(e string) bool { return strings.HasPrefix(e, reusedPrefix) })
			if i < 0 {
				return env.checkReplaced(ctx, 3)
			}

			m, err := cephosd.New(env.ceph).Dump(ctx)
			if err != nil {
				return err
			}
			var d appsv1.Deployment
			if err := env.client.Get(ctx, client.ObjectKey{Namespace: env.ns, Name: spec.Name(3)}, &d); err != nil {
				return err
			}

			other, _ := m.Find(3)
			isNewOSD := other.UUID == strings.TrimPrefix(env.events[i], reusedPrefix)
			if !isNewOSD || !bool(other.Up) || !bool(other.In) || view.Involved(&d) || *d.Spec.Replicas != 1 {
				return fmt.Errorf("the other osd.3 is %+v, want %s; %q; %d replicas, %v, %v",
					other, env.events[i], env.replacementStatus(ctx, 3), *d.Spec.Replicas, d.Labels, d.Annotations)
			}
			return nil
		},
	}
}

// deploymentDeleted deletes the Deployment and its saved state. An intact OSD comes back unchanged. A
// destroyed one is not recreated, and the new disk becomes a new OSD.
func deploymentDeleted() disruption {
	return disruption{
		name:     "the Deployment is deleted",
		mayAbort: true,
		happen: func(ctx context.Context, env *testEnv, _ int) (bool, error) {
			return true, env.client.Delete(ctx, &appsv1.Deployment{Name: spec.Name(3), Namespace: env.ns})
		},
		checkEnd: func(ctx context.Context, env *testEnv) error {
			m, err := cephosd.New(env.ceph).Dump(ctx)
			if err != nil {
				return err
			}

			var d appsv1.Deployment
			err = env.client.Get(ctx, client.ObjectKey{Namespace: env.ns, Name: spec.Name(3)}, &d)
			o, exists := m.Find(3)

			for _, other := range m.OSDs {
				// The cluster began with osd.0 to osd.7, so a new OSD would be osd.8.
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
func nodeUnreachable() disruption {
	return disruption{name: "its node's kubelet is unreachable for long", happen: func(_ context.Context, env *testEnv, tick int) (bool, error) {
		switch tick {
		case 0:
			env.sim.Kill(nodeOf3)
		case 60:
			env.sim.Revive(nodeOf3)
		}
		return tick == 60, nil
	}}
}

// recordEdited edits the disk record on the Deployment; a nil change removes it.
func recordEdited(name string, change func(*wire.OSD)) disruption {
	return disruption{name: name, happen: func(ctx context.Context, env *testEnv, _ int) (bool, error) {
		return true, env.editDeployment(ctx, 3, func(d *appsv1.Deployment) {
			if change == nil {
				delete(d.Annotations, names.OSDRecordAnnotation)
				return
			}
			var r wire.OSD
			if err := json.Unmarshal([]byte(d.Annotations[names.OSDRecordAnnotation]), &r); err != nil {
				env.violation("the record on the Deployment: %v", err)
			}
			change(&r)
			v, _ := json.Marshal(r)
			d.Annotations[names.OSDRecordAnnotation] = string(v)
		})
	}}
}

// deletion says whether the user confirms that the data is deleted too.
type deletion struct{ withData bool }

// clusterDeleted deletes the CephCluster.
func clusterDeleted(how deletion) disruption {
	name := "the CephCluster is deleted"
	if how.withData {
		name += " with its data"
	}
	return disruption{
		name:     name,
		mayAbort: true,
		happen: func(ctx context.Context, env *testEnv, tick int) (bool, error) {
			if tick == 0 && how.withData {
				_, err := editClusterOnce(func(cl *cephv1.CephCluster) {
					cl.Spec.CleanupPolicy.Confirmation = cephv1.DeleteDataDirOnHostsConfirmation
				})(ctx, env, tick)
				return false, err
			}

			// Only pool resources would block an unconfirmed deletion, and there are none.
			return true, env.client.Delete(ctx, &cephv1.CephCluster{Name: "rook-ceph", Namespace: env.ns})
		},
		checkEnd: func(ctx context.Context, env *testEnv) error {
			var cl cephv1.CephCluster
			if err := env.client.Get(ctx, client.ObjectKey{Namespace: env.ns, Name: "rook-ceph"}, &cl); !apierrors.IsNotFound(err) {
				return fmt.Errorf("the CephCluster is still there: %s, %+v, %w", cl.Status.Message, cl.Status.BlockedBy, err)
			}

			held := 0
			for _, osd := range env.sim.OSDsByDisk() {
				if osd != "" {
					held++
				}
			}
			switch {
			case how.withData && held > 0:
				return fmt.Errorf("%d disks still hold an OSD, want none", held)
			case !how.withData && held < 7: // all but that of osd.3
				return fmt.Errorf("only %d disks still hold their OSD, want at least 7", held)
			}
			return nil
		},
	}
}

// A disruption after any effect breaks no rule of invariantChecker, and the replacement still finishes.
func TestDisruptionsDuringReplacement(t *testing.T) {
	testlevel.Slow(t)
	_, undisturbed := play(t, fourHostsTwoDisks,
		step.requestReplacement(3),
		step.swapDisk(3),
		step.wantReplaced(3),
	)
	replacementEffects := len(undisturbed.Effects) - undisturbed.Setup

	// Only a sample of the effects is tried. The offset makes different disruptions hit different effects.
	every, pick := kittest.Sample(t, 23, 41)
	for i, e := range disruptions() {
		t.Run(e.name, func(t *testing.T) {
			runs := 0
			for k := i % min(every, 5); k < replacementEffects; k += every {
				if pick != nil && !pick(k) {
					continue
				}
				runs++
				t.Run(fmt.Sprintf("%03d-%s", k, strings.ReplaceAll(undisturbed.Effects[undisturbed.Setup+k].What, " ", "_")), func(t *testing.T) {
					t.Parallel()
					playWithDisruption(t, e, k)
				})
			}
			t.Logf("COMBINATION %s: %d of %d effects", e.name, runs, replacementEffects)
		})
	}
}

// playWithDisruption plays the replacement of osd.3, and starts the disruption after effect k.
func playWithDisruption(t *testing.T, e disruption, k int) {
	tick, over := 0, false
	armDisruption := step.expect("watch", func(_ context.Context, env *testEnv) error {
		from := env.effects
		env.tamper = func(ctx context.Context) {
			if over || env.effects < from+k {
				return
			}
			var err error
			over, err = e.happen(ctx, env, tick)
			if err != nil && !apierrors.IsConflict(err) {
				env.violation("%s: %v", e.name, err)
				over = true
			}
			tick++
		}
		return nil
	})

	end := e.checkEnd
	if end == nil {
		end = func(ctx context.Context, env *testEnv) error { return env.checkReplaced(ctx, 3) }
	}

	swap := step.swapDisk(3)
	if e.mayAbort {
		swap = step.act("swap the disk if there is one", func(ctx context.Context, env *testEnv) error {
			if _, d := env.sim.DiskOfOSD(env.oldUUID[3]); d == nil ||
				env.client.Get(ctx, client.ObjectKey{Namespace: env.ns, Name: "rook-ceph"}, &cephv1.CephCluster{}) != nil {
				return nil
			}

			// If the disruption has cancelled the replacement, the OSD runs on its old disk, and nobody is told to pull that.
			osdMap, err := cephosd.New(env.ceph).Dump(ctx)
			if err != nil {
				return err
			}
			if old, _ := osdMap.Find(3); old.UUID == env.oldUUID[3] && !old.Destroyed() {
				return nil
			}
			return step.swapDisk(3).Do(ctx, &kittest.World{Data: env})
		})
	}

	// A disruption lasts for a number of ticks, and a blocked replacement causes too few of them. This step supplies the rest.
	finishDisruption := step.act("come to rest", func(ctx context.Context, env *testEnv) error {
		for range 100 {
			env.runTamper(ctx)
		}
		return nil
	})

	s := newScenario(fourHostsTwoDisks,
		armDisruption,
		step.requestReplacement(3),
		swap,
		finishDisruption,
		step.expect("end", end),
	)
	if _, err := kittest.Play(t, s, 0, kittest.Before); err != nil {
		t.Error(err)
	}
	if !over {
		t.Errorf("the disruption %q never ran to its end, want it to", e.name)
	}
}

// The OSD is purged manually while waiting for its disk.
func TestPurgedByHand(t *testing.T) {
	testlevel.Slow(t)
	play(t, fourHostsTwoDisks,
		step.requestReplacement(3),
		step.wantPhase(3, cephv1.OSDReplacementReadyForSwap, anyText),
		step.act("purge", func(ctx context.Context, env *testEnv) error {
			return cephosd.PurgeUnchecked(3).Do(ctx, env.ceph)
		}),
		step.act("its Deployment is gone", func(ctx context.Context, env *testEnv) error {
			err := env.client.Get(ctx, client.ObjectKey{Namespace: env.ns, Name: spec.Name(3)}, &appsv1.Deployment{})
			if err == nil || client.IgnoreNotFound(err) != nil {
				return fmt.Errorf("reading the Deployment of osd.3 in phase %q: %w, want NotFound", env.replacementStatus(ctx, 3), err)
			}
			return nil
		}),
	)
}

// After a power cut, the OSDs can miss the map that begins a drain. The drain must still happen.
func TestDrainWhoseMapIsLost(t *testing.T) {
	playAll(t, map[string]story{
		"replacement": {
			cluster: threeHostsTwoDisks,
			acts:    steps(step.loseOSDMaps(), step.requestReplacement(3), step.swapDisk(3), step.wantReplaced(3)),
		},
		"removal": {
			cluster: threeHostsTwoDisks,
			acts:    steps(step.loseOSDMaps(), step.requestRemoval(3), step.wantRemoved(3)),
		},
	})
}
