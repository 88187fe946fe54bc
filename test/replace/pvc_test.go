package replace

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/deviceset"
	"github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
	"github.com/castellan-storage/castellan/internal/testing/testlevel"
	"github.com/castellan-storage/castellan/test/lib/sim"
)

type deviceSet = cephv1.StorageClassDeviceSet

func template(name, class, size string) cephv1.VolumeClaimTemplate {
	return cephv1.VolumeClaimTemplate{ObjectMeta: metav1.ObjectMeta{Name: name}, Spec: corev1.PersistentVolumeClaimSpec{
		StorageClassName: &class,
		VolumeMode:       new(corev1.PersistentVolumeBlock),
		AccessModes:      []corev1.PersistentVolumeAccessMode{corev1.ReadWriteOnce},
		Resources:        corev1.VolumeResourceRequirements{Requests: corev1.ResourceList{corev1.ResourceStorage: resource.MustParse(size)}},
	}}
}

// onPVCs is a cluster of four nodes and four OSDs, each with a data and a metadata PVC.
func onPVCs(portable bool) options {
	return options{nodes: 4, ownedOnly: true, name: fmt.Sprint("PVCs ", portable), change: func(cl *cephv1.CephCluster) {
		cl.Spec.DisruptionManagement.ManagePodBudgets = true
		cl.Spec.Storage = cephv1.StorageScopeSpec{StorageClassDeviceSets: []deviceSet{{
			Name: "set", Count: 4, Portable: portable, TuneFastDeviceClass: true,
			VolumeClaimTemplates: []cephv1.VolumeClaimTemplate{template("data", "fast", "10Gi"), template("metadata", "fast", "1Gi")},
		}}}
	}}
}

func (bs fixtures) editSet(change func(*deviceSet)) kittest.Act {
	return bs.edit(func(cl *cephv1.CephCluster) { change(&cl.Spec.Storage.StorageClassDeviceSets[0]) })
}

// setCount changes the count, and allows the given OSDs to leave.
func (bs fixtures) setCount(n int, leaving ...int) kittest.Act {
	return bs.act(fmt.Sprint("count ", n), func(ctx context.Context, b *fixture) error {
		for _, id := range leaving {
			b.asked[id] = true
			b.track(ctx, id)
		}
		return bs.editSet(func(s *deviceSet) { s.Count = n }).Do(ctx, &kittest.World{Data: b})
	})
}

// pvcs asserts the numbers of PVCs and of prepare Jobs, each with its key.
func (bs fixtures) pvcs(total, preparing int) kittest.Act {
	return bs.expect(fmt.Sprint(total, " PVCs"), func(ctx context.Context, b *fixture) error {
		pvcs := corev1.PersistentVolumeClaimList{}
		jobs := batchv1.JobList{}
		keys := corev1.SecretList{}
		prepare := client.MatchingLabels{"app": spec.PrepareApp}
		err := errors.Join(b.c.List(ctx, &pvcs), b.c.List(ctx, &jobs, prepare), b.c.List(ctx, &keys, prepare))
		if len(pvcs.Items) != total || len(jobs.Items) != preparing || len(keys.Items) != preparing {
			return fmt.Errorf("there are %d PVCs, %d Jobs and %d keys, want %d, %d and %d\n%s",
				len(pvcs.Items), len(jobs.Items), len(keys.Items), total, preparing, preparing, b.conditions(ctx))
		}
		return err
	})
}

func (bs fixtures) member(id int, name string, do func(context.Context, *fixture, deviceset.Member) error) kittest.Act {
	return bs.act(name, func(ctx context.Context, b *fixture) error {
		in, err := deviceset.Read(ctx, b.c, b.ns)
		for _, m := range in.Members {
			if m.ID == id && m.UUID != "" {
				return do(ctx, b, m)
			}
		}
		return errors.Join(err, fmt.Errorf("osd.%d has no PVC", id))
	})
}

func (bs fixtures) podHas(id int, text string) kittest.Act {
	return bs.member(id, "its pod has "+text, func(_ context.Context, _ *fixture, m deviceset.Member) error {
		if pod := m.Deployment.Spec.Template.String(); !strings.Contains(pod, text) || m.Deployment.Status.ReadyReplicas != 1 {
			return fmt.Errorf("osd.%d has %d ready pods, want one with %q:\n%s", id, m.Deployment.Status.ReadyReplicas, text, pod)
		}
		return nil
	})
}

func TestPVCLifecycle(t *testing.T) {
	bs := fixtures{}
	bs.stories(t, "replace", map[string]story{
		"grow": {
			cluster: onPVCs(false),
			acts: []kittest.Act{
				bs.setCount(5),
				bs.osds(5, 5),
				bs.pvcs(10, 0),
			},
		},
		"shrink": {
			cluster: onPVCs(true),
			acts: []kittest.Act{
				bs.setCount(3, 3),
				bs.removed(3),
				bs.pvcs(6, 0),
			},
		},
		"replace": {
			cluster: onPVCs(false),
			acts: []kittest.Act{
				bs.replace(1),
				bs.done(1),
				bs.osds(4, 4),
				bs.pvcs(8, 0),
			},
		},
	})
}

// Kubernetes keeps a PVC for as long as any pod refers to it, even a pod that has ended.
func TestEvictedPodKeepsNoOldPVC(t *testing.T) {
	bs := fixtures{}
	var old string
	evicted := bs.member(1, "an eviction has left a pod", func(ctx context.Context, b *fixture, m deviceset.Member) error {
		old = m.PVC.Name
		var pods corev1.PodList
		if err := b.c.List(ctx, &pods, client.MatchingLabels{names.OSDIDLabel: "1"}); err != nil {
			return err
		}
		return b.sim.AddEvictedPod(ctx, &pods.Items[0], pods.Items[0].Spec.NodeName, corev1.PodFailed)
	})
	released := bs.expect("no pod refers to the old PVC", func(ctx context.Context, b *fixture) error {
		var pods corev1.PodList
		if err := b.c.List(ctx, &pods, client.MatchingLabels{names.PVCLabel: old}); err != nil || len(pods.Items) == 0 {
			return err
		}
		return fmt.Errorf("pod %s keeps PVC %s from being deleted", pods.Items[0].Name, old)
	})

	bs.play(t, onPVCs(false),
		evicted,
		bs.replace(1),
		bs.done(1),
		released,
	)
}

func TestPVCCases(t *testing.T) {
	testlevel.Slow(t)
	bs := fixtures{}
	pinned := onPVCs(false)
	portable := onPVCs(true)
	data := func(class, size string) kittest.Act {
		return bs.editSet(func(s *deviceSet) { s.VolumeClaimTemplates[0] = template("data", class, size) })
	}
	second := func(class string) kittest.Act {
		return bs.edit(func(cl *cephv1.CephCluster) {
			s := &cl.Spec.Storage
			s.StorageClassDeviceSets = append(s.StorageClassDeviceSets[:1], deviceSet{
				Name:                 "other",
				Count:                1,
				VolumeClaimTemplates: []cephv1.VolumeClaimTemplate{template("", class, "10Gi")},
			})
		})
	}

	reshape := bs.editSet(func(s *deviceSet) {
		s.Portable = true
		s.VolumeClaimTemplates = append(s.VolumeClaimTemplates, template("wal", "fast", "1Gi"))
	})
	dropSet := bs.edit(func(cl *cephv1.CephCluster) { cl.Spec.Storage.StorageClassDeviceSets = nil })
	notRestarted := bs.member(1, "its Deployment is unchanged", func(_ context.Context, _ *fixture, m deviceset.Member) error {
		if m.Deployment.Generation != 1 {
			return fmt.Errorf("it has generation %d, want 1", m.Deployment.Generation)
		}
		return nil
	})

	expandable := bs.act("allow expansion", func(ctx context.Context, b *fixture) error {
		return b.c.Create(ctx, &storagev1.StorageClass{ObjectMeta: metav1.ObjectMeta{Name: "fast"}, AllowVolumeExpansion: new(true)})
	})

	mark := bs.member(1, "mark its PVC", func(ctx context.Context, b *fixture, m deviceset.Member) error {
		m.PVC.Annotations[names.RemoveFirstAnnotation] = "true"
		return b.c.Update(ctx, m.PVC)
	})
	lose := bs.member(1, "lose its PVC", func(ctx context.Context, b *fixture, m deviceset.Member) error {
		m.PVC.Finalizers = nil
		return errors.Join(b.c.Update(ctx, m.PVC), b.c.Delete(ctx, m.PVC))
	})
	deletePVCs := bs.member(1, "delete its PVCs", func(ctx context.Context, b *fixture, m deviceset.Member) error {
		return errors.Join(
			b.c.Delete(ctx, m.PVC),
			b.c.Delete(ctx, &corev1.PersistentVolumeClaim{ObjectMeta: metav1.ObjectMeta{Namespace: b.ns, Name: m.Volumes.DB}}),
		)
	})

	hold := bs.act("preparing hangs", func(_ context.Context, b *fixture) error {
		b.sim.Hold("n2", true)
		return nil
	})
	kill := bs.act("kill the prepare Job", func(ctx context.Context, b *fixture) error {
		b.sim.Hold("n2", false)
		var jobs batchv1.JobList
		return errors.Join(b.c.List(ctx, &jobs, client.HasLabels{names.PVCLabel}), b.c.Delete(ctx, &jobs.Items[0]))
	})

	loseNode := bs.act("lose n2", func(_ context.Context, b *fixture) error {
		b.sim.DeleteNode("n2")
		return nil
	})
	evict := bs.act("evict osd.1, with nowhere to go", func(ctx context.Context, b *fixture) error {
		nodes := corev1.NodeList{}
		pods := corev1.PodList{}
		err := errors.Join(b.c.List(ctx, &nodes), b.c.List(ctx, &pods, client.MatchingLabels{names.OSDIDLabel: "1"}))
		for _, n := range nodes.Items {
			n.Spec.Unschedulable = true
			err = errors.Join(err, b.c.Update(ctx, &n))
		}
		return errors.Join(err, b.c.Delete(ctx, &pods.Items[0]))
	})

	confirm := bs.edit(func(cl *cephv1.CephCluster) {
		cl.Spec.CleanupPolicy.Confirmation = cephv1.DeleteDataDirOnHostsConfirmation
	})
	deleteCluster := bs.act("delete the CephCluster", func(ctx context.Context, b *fixture) error { return b.c.Delete(ctx, b.cluster(ctx)) })
	restore := bs.act("restore it with a lower count", func(ctx context.Context, b *fixture) error {
		lower := options{change: func(cl *cephv1.CephCluster) {
			pinned.change(cl)
			cl.Spec.Storage.StorageClassDeviceSets[0].Count = 3
		}}
		return bs.begin(lower)[0].Do(ctx, &kittest.World{Data: b})
	})
	left := func(n int) kittest.Act {
		return bs.expect("the cluster is gone", func(ctx context.Context, b *fixture) error {
			pvcs := corev1.PersistentVolumeClaimList{}
			clusters := cephv1.CephClusterList{}
			err := errors.Join(b.c.List(ctx, &pvcs), b.c.List(ctx, &clusters))
			if len(pvcs.Items) != n || len(clusters.Items) > 0 || len(pvcs.Items[0].OwnerReferences) > 0 {
				return fmt.Errorf("%d PVCs and the CephClusters %+v are left, want %d PVCs without an owner and no CephCluster",
					len(pvcs.Items), clusters.Items, n)
			}
			return err
		})
	}

	for name, s := range map[string]story{
		"expand": {
			cluster: pinned,
			acts: []kittest.Act{
				data("fast", "20Gi"),
				bs.reports("allowVolumeExpansion"),
				notRestarted,
				expandable,
				bs.minute(),
				bs.podHas(3, "block=20Gi"),
			},
		},
		"smaller": {
			cluster: pinned,
			acts: []kittest.Act{
				expandable,
				data("fast", "6Gi"),
				bs.reports("cannot shrink from 10Gi to 6Gi"),
				notRestarted,
			},
		},
		"pending": {
			cluster: pinned,
			acts: []kittest.Act{
				second(sim.ExhaustedClass),
				bs.setCount(5),
				bs.osds(5, 5),
				bs.reports("PVC other-data-0"),
				bs.pvcs(11, 1),
				second("fast"),
				bs.osds(6, 6),
				bs.pvcs(11, 0),
			},
		},
		"never bound": {
			cluster: pinned,
			acts: []kittest.Act{
				second(sim.ExhaustedClass),
				dropSet,
				bs.pvcs(8, 0),
			},
		},
		"foreign data": {
			cluster: pinned,
			acts: []kittest.Act{
				second(sim.UsedClass),
				bs.reports("Has a FileSystem"),
				bs.osds(4, 4),
				confirm,
				deleteCluster,
				left(1),
			},
		},
		"retained": {
			cluster: pinned,
			acts: []kittest.Act{
				deleteCluster,
				left(8),
				restore,
				bs.osds(4, 4),
				bs.podHas(3, "set-data-3"),
				bs.reports("when it was adopted"),
				bs.pvcs(8, 0),
			},
		},
		"migrate": {
			cluster: pinned,
			acts: []kittest.Act{
				reshape,
				bs.reports("osd.1 keeps its earlier portable and volumeClaimTemplates"),
				notRestarted,
				bs.pvcs(8, 0),
				bs.request(spec.Migrate, "", 1),
				bs.podHas(1, "osd-wal"),
				bs.osds(4, 4),
				bs.pvcs(9, 0),
			},
		},
		"set removed": {
			cluster: portable,
			acts: []kittest.Act{
				dropSet,
				bs.reports("not in the spec"),
				notRestarted,
				bs.replace(2),
				bs.is(2, cephv1.OSDReplacementRefused, "no set"),
				bs.remove(1),
				bs.removed(1),
				bs.pvcs(6, 0),
			},
		},
		"too few": {
			cluster: pinned,
			acts: []kittest.Act{
				bs.setCount(2),
				bs.is(2, cephv1.OSDReplacementRefused, "only 2 are left"),
				bs.osds(4, 4),
				bs.setCount(3, 3),
				bs.removed(3),
				bs.osds(3, 3),
			},
		},
		"cancelled": {
			cluster: pinned,
			acts: []kittest.Act{
				bs.holdData(),
				bs.setCount(3, 3),
				bs.osds(4, 3),
				bs.setCount(4),
				bs.asBefore(3),
				bs.pvcs(8, 0),
			},
		},
		"marked": {
			cluster: pinned,
			acts: []kittest.Act{
				mark,
				bs.annotate(names.PreservePVCAnnotation, "true", 1),
				bs.setCount(3, 1),
				bs.removed(1),
				bs.osds(3, 3),
				bs.pvcs(8, 0),
			},
		},
		"count is kept": {
			cluster: pinned,
			acts: []kittest.Act{
				bs.remove(1),
				bs.osds(4, 4),
				bs.podHas(1, "set-data-4"),
				bs.pvcs(8, 0),
			},
		},
		"node removed": {
			cluster: pinned,
			acts: []kittest.Act{
				bs.holdData(),
				bs.request(spec.Remove, spec.NodeConfirmation("n2"), 1),
				bs.setCount(3),
				bs.moveData(),
				bs.removed(1),
				bs.osds(3, 3),
				bs.pvcs(6, 0),
			},
		},
		"failed": {
			cluster: pinned,
			acts: []kittest.Act{
				bs.edit(func(cl *cephv1.CephCluster) { cl.Spec.RemoveOSDsIfOutAndSafeToRemove = true }),
				bs.fail(1),
				bs.minute(),
				data(sim.ExhaustedClass, "10Gi"),
				bs.outForAnHour(1),
				bs.minute(),
				bs.removed(1),
			},
		},
		"portable": {
			cluster: portable,
			acts: []kittest.Act{
				bs.replace(1),
				bs.done(1),
				bs.pvcs(8, 0),
			},
		},
		"PVC lost": {
			cluster: pinned,
			acts: []kittest.Act{
				lose,
				bs.reports("is missing"),
				bs.pvcs(7, 0),
				bs.replace(1),
				bs.done(1),
				bs.pvcs(8, 0),
			},
		},
		"PVC deleted": {
			cluster: pinned,
			acts: []kittest.Act{
				deletePVCs,
				bs.reports("keeps the deleted PVC set-data-1"),
				bs.pvcs(8, 0),
				notRestarted,
				bs.replace(1),
				bs.done(1),
				bs.pvcs(8, 0),
			},
		},
		"both deleted": {
			cluster: pinned,
			acts: []kittest.Act{
				deletePVCs,
				deleteCluster,
				left(8),
			},
		},
		"node lost": {
			cluster: pinned,
			acts: []kittest.Act{
				loseNode,
				bs.replace(1),
				bs.osds(4, 4),
				bs.podHas(1, "host=n1"),
				bs.pvcs(8, 0),
			},
		},
		"prepare killed": {
			cluster: pinned,
			acts: []kittest.Act{
				hold,
				bs.replace(1),
				bs.is(1, cephv1.OSDReplacementProvisioning, "waiting for the new OSD"),
				kill,
				bs.done(1),
				bs.pvcs(8, 0),
			},
		},
		"abandoned": {
			cluster: pinned,
			acts: []kittest.Act{
				data(sim.ExhaustedClass, "10Gi"),
				bs.replace(1),
				bs.annotate(names.ReplaceAbandonAnnotation, spec.AbandonConfirmation(1), 1),
				bs.removed(1),
			},
		},
		"drain": {
			cluster: portable,
			acts: []kittest.Act{
				evict,
				bs.reports("held by the drain of"),
			},
		},
	} {
		t.Run(name, func(t *testing.T) { bs.play(t, s.cluster, s.acts...) })
	}
}

// The steps are those of "Recover a deleted namespace" in docs/guides/osds-on-pvcs.md.
func TestPVCRecoverNamespace(t *testing.T) {
	testlevel.Slow(t)
	bs := fixtures{}
	o := onPVCs(false)
	sets := o.change
	o.name = "mons on PVCs"
	o.change = func(cl *cephv1.CephCluster) {
		sets(cl)
		cl.Spec.Mon.Count = 3
		cl.Spec.Mon.VolumeClaimTemplate = &cephv1.VolumeClaimTemplate{}
	}

	deleteCluster := bs.act("delete the CephCluster", func(ctx context.Context, b *fixture) error { return b.c.Delete(ctx, b.cluster(ctx)) })
	restore := bs.act("recreate only what has the finalizer", func(ctx context.Context, b *fixture) (err error) {
		var saved []string
		for _, kind := range []string{"PersistentVolumeClaim", "Secret", "ConfigMap", "Service"} {
			list := &unstructured.UnstructuredList{}
			list.SetGroupVersionKind(corev1.SchemeGroupVersion.WithKind(kind + "List"))
			err = errors.Join(err, b.c.List(ctx, list, client.InNamespace(b.ns)))
			for _, obj := range list.Items {
				held := len(obj.GetFinalizers()) > 0
				obj.SetFinalizers(nil)
				err = errors.Join(err, b.c.Update(ctx, &obj), b.c.Delete(ctx, &obj))
				if held {
					obj.SetUID("")
					obj.SetResourceVersion("")
					obj.SetManagedFields(nil)
					saved = append(saved, obj.GetName())
					err = errors.Join(err, b.c.Create(ctx, &obj))
				}
			}
		}

		if len(saved) != 8+3+2 {
			return errors.Join(err, fmt.Errorf("want the PVCs of OSDs and mons, the identity and the endpoints; got %v", saved))
		}
		return errors.Join(err, bs.begin(o)[0].Do(ctx, &kittest.World{Data: b}))
	})

	bs.play(t, o,
		deleteCluster,
		restore,
		bs.osds(4, 4),
		bs.podHas(3, "set-data-3"),
		bs.pvcs(11, 0),
	)
}
