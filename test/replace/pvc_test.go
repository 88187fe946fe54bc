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

func claimTemplate(name, class, size string) cephv1.VolumeClaimTemplate {
	return cephv1.VolumeClaimTemplate{Name: name, Spec: corev1.PersistentVolumeClaimSpec{
		StorageClassName: &class,
		VolumeMode:       new(corev1.PersistentVolumeBlock),
		AccessModes:      []corev1.PersistentVolumeAccessMode{corev1.ReadWriteOnce},
		Resources:        corev1.VolumeResourceRequirements{Requests: corev1.ResourceList{corev1.ResourceStorage: resource.MustParse(size)}},
	}}
}

// onPinnedPVCs is onPVCs with OSDs that stay on their nodes.
func onPinnedPVCs() clusterOptions { return onPVCs(false) }

// onPortablePVCs is onPVCs with OSDs that can move between nodes.
func onPortablePVCs() clusterOptions { return onPVCs(true) }

// onPVCs is a cluster of four nodes and four OSDs, each with a data and a metadata PVC.
func onPVCs(portable bool) clusterOptions {
	return clusterOptions{nodes: 4, ownedOnly: true, name: fmt.Sprint("PVCs ", portable), change: func(cl *cephv1.CephCluster) {
		cl.Spec.DisruptionManagement.ManagePodBudgets = new(true)
		cl.Spec.Storage = cephv1.StorageScopeSpec{StorageClassDeviceSets: []deviceSet{{
			Name: "set", Count: 4, Portable: portable, TuneFastDeviceClass: true,
			VolumeClaimTemplates: []cephv1.VolumeClaimTemplate{claimTemplate("data", "fast", "10Gi"), claimTemplate("metadata", "fast", "1Gi")},
		}}}
	}}
}

func (stepBuilder) editDeviceSet(change func(*deviceSet)) kittest.Act {
	return step.editCluster(func(cl *cephv1.CephCluster) { change(&cl.Spec.Storage.StorageClassDeviceSets[0]) })
}

// leavingOSD is the ID of an OSD that a lower count is expected to remove.
type leavingOSD int

// setDeviceSetCount changes the count of the first device set, and allows the operator to remove the given OSDs.
func (stepBuilder) setDeviceSetCount(n int, leaving ...leavingOSD) kittest.Act {
	return step.act(fmt.Sprint("count ", n), func(ctx context.Context, env *testEnv) error {
		for _, id := range leaving {
			env.requested[int(id)] = true
			env.track(ctx, int(id))
		}
		return step.editDeviceSet(func(s *deviceSet) { s.Count = n }).Do(ctx, &kittest.World{Data: env})
	})
}

// wantPVCs asserts the number of PVCs, and that no prepare Job is left.
func (stepBuilder) wantPVCs(total int) kittest.Act { return step.wantPVCsAndPrepareJobs(total, 0) }

// wantPVCsAndPrepareJobs asserts the numbers of PVCs and of prepare Jobs, and that there is one Secret per Job.
func (stepBuilder) wantPVCsAndPrepareJobs(total, preparing int) kittest.Act {
	return step.expect(fmt.Sprint(total, " PVCs"), func(ctx context.Context, env *testEnv) error {
		pvcs := corev1.PersistentVolumeClaimList{}
		jobs := batchv1.JobList{}
		keys := corev1.SecretList{}
		prepare := client.MatchingLabels{"app": spec.PrepareApp}
		err := errors.Join(env.client.List(ctx, &pvcs), env.client.List(ctx, &jobs, prepare), env.client.List(ctx, &keys, prepare))
		if len(pvcs.Items) != total || len(jobs.Items) != preparing || len(keys.Items) != preparing {
			return fmt.Errorf("there are %d PVCs, %d Jobs and %d keys, want %d, %d and %d\n%s",
				len(pvcs.Items), len(jobs.Items), len(keys.Items), total, preparing, preparing, env.statusText(ctx))
		}
		return err
	})
}

// withPVCsOf returns a step that calls do with the member of a device set that is that OSD.
func (stepBuilder) withPVCsOf(id int, name string, do func(context.Context, *testEnv, deviceset.Member) error) kittest.Act {
	return step.act(name, func(ctx context.Context, env *testEnv) error {
		in, err := deviceset.Read(ctx, env.client, env.ns)
		for _, m := range in.Members {
			if m.ID == id && m.UUID != "" {
				return do(ctx, env, m)
			}
		}
		return errors.Join(err, fmt.Errorf("osd.%d has no PVC", id))
	})
}

// wantReadyPodWith asserts that an OSD on PVCs has a ready pod, and that its pod template contains text.
func (stepBuilder) wantReadyPodWith(id int, text string) kittest.Act {
	return step.withPVCsOf(id, "its pod has "+text, func(_ context.Context, _ *testEnv, m deviceset.Member) error {
		if pod := m.Deployment.Spec.Template.String(); !strings.Contains(pod, text) || m.Deployment.Status.ReadyReplicas != 1 {
			return fmt.Errorf("osd.%d has %d ready pods, want one with %q:\n%s", id, m.Deployment.Status.ReadyReplicas, text, pod)
		}
		return nil
	})
}

func TestPVCLifecycle(t *testing.T) {
	playAllWithFaults(t, "replace", map[string]story{
		"grow": {
			cluster: onPinnedPVCs(),
			acts: []kittest.Act{
				step.setDeviceSetCount(5),
				step.wantOSDs(osdCount{total: 5, in: 5}),
				step.wantPVCs(10),
			},
		},
		"shrink": {
			cluster: onPortablePVCs(),
			acts: []kittest.Act{
				step.setDeviceSetCount(3, leavingOSD(3)),
				step.wantRemoved(3),
				step.wantPVCs(6),
			},
		},
		"replace": {
			cluster: onPinnedPVCs(),
			acts: []kittest.Act{
				step.requestReplacement(1),
				step.wantReplaced(1),
				step.wantOSDs(osdCount{total: 4, in: 4}),
				step.wantPVCs(8),
			},
		},
	})
}

// Kubernetes keeps a PVC for as long as any pod refers to it, even a pod that has ended.
func TestEvictedPodKeepsNoOldPVC(t *testing.T) {
	var oldPVC string
	leaveEvictedPod := step.withPVCsOf(1, "an eviction has left a pod", func(ctx context.Context, env *testEnv, m deviceset.Member) error {
		oldPVC = m.PVC.Name
		var pods corev1.PodList
		if err := env.client.List(ctx, &pods, client.MatchingLabels{names.OSDIDLabel: "1"}); err != nil {
			return err
		}
		return env.sim.AddEvictedPod(ctx, &pods.Items[0], pods.Items[0].Spec.NodeName, corev1.PodFailed)
	})
	wantOldPVCUnused := step.expect("no pod refers to the old PVC", func(ctx context.Context, env *testEnv) error {
		var pods corev1.PodList
		if err := env.client.List(ctx, &pods, client.MatchingLabels{names.PVCLabel: oldPVC}); err != nil || len(pods.Items) == 0 {
			return err
		}
		return fmt.Errorf("pod %s keeps PVC %s from being deleted", pods.Items[0].Name, oldPVC)
	})

	play(t, onPinnedPVCs(),
		leaveEvictedPod,
		step.requestReplacement(1),
		step.wantReplaced(1),
		wantOldPVCUnused,
	)
}

func TestPVCCases(t *testing.T) {
	testlevel.Slow(t)
	pinned := onPinnedPVCs()
	portable := onPortablePVCs()
	setDataTemplate := func(class, size string) kittest.Act {
		return step.editDeviceSet(func(s *deviceSet) { s.VolumeClaimTemplates[0] = claimTemplate("data", class, size) })
	}
	setSecondDeviceSet := func(class string) kittest.Act {
		return step.editCluster(func(cl *cephv1.CephCluster) {
			s := &cl.Spec.Storage
			s.StorageClassDeviceSets = append(s.StorageClassDeviceSets[:1], deviceSet{
				Name:                 "other",
				Count:                1,
				VolumeClaimTemplates: []cephv1.VolumeClaimTemplate{claimTemplate("", class, "10Gi")},
			})
		})
	}

	makePortableWithWAL := step.editDeviceSet(func(s *deviceSet) {
		s.Portable = true
		s.VolumeClaimTemplates = append(s.VolumeClaimTemplates, claimTemplate("wal", "fast", "1Gi"))
	})
	dropDeviceSets := step.editCluster(func(cl *cephv1.CephCluster) { cl.Spec.Storage.StorageClassDeviceSets = nil })
	wantOSD1NotRestarted := step.withPVCsOf(1, "its Deployment is unchanged", func(_ context.Context, _ *testEnv, m deviceset.Member) error {
		if m.Deployment.Generation != 1 {
			return fmt.Errorf("it has generation %d, want 1", m.Deployment.Generation)
		}
		return nil
	})

	allowExpansion := step.act("allow expansion", func(ctx context.Context, env *testEnv) error {
		return env.client.Create(ctx, &storagev1.StorageClass{Name: "fast", AllowVolumeExpansion: new(true)})
	})

	markOSD1RemoveFirst := step.withPVCsOf(1, "mark its PVC", func(ctx context.Context, env *testEnv, m deviceset.Member) error {
		m.PVC.Annotations[names.RemoveFirstAnnotation] = "true"
		return env.client.Update(ctx, m.PVC)
	})
	losePVCOfOSD1 := step.withPVCsOf(1, "lose its PVC", func(ctx context.Context, env *testEnv, m deviceset.Member) error {
		m.PVC.Finalizers = nil
		return errors.Join(env.client.Update(ctx, m.PVC), env.client.Delete(ctx, m.PVC))
	})
	deletePVCsOfOSD1 := step.withPVCsOf(1, "delete its PVCs", func(ctx context.Context, env *testEnv, m deviceset.Member) error {
		return errors.Join(
			env.client.Delete(ctx, m.PVC),
			env.client.Delete(ctx, &corev1.PersistentVolumeClaim{Namespace: env.ns, Name: m.Volumes.DB}),
		)
	})

	hangPrepareJobs := step.act("preparing hangs", func(_ context.Context, env *testEnv) error {
		env.sim.Hold("n2", true)
		return nil
	})
	killPrepareJob := step.act("kill the prepare Job", func(ctx context.Context, env *testEnv) error {
		env.sim.Hold("n2", false)
		var jobs batchv1.JobList
		return errors.Join(env.client.List(ctx, &jobs, client.HasLabels{names.PVCLabel}), env.client.Delete(ctx, &jobs.Items[0]))
	})

	loseNode := step.act("lose n2", func(_ context.Context, env *testEnv) error {
		env.sim.DeleteNode("n2")
		return nil
	})
	evictOSD1 := step.act("evict osd.1, with nowhere to go", func(ctx context.Context, env *testEnv) error {
		nodes := corev1.NodeList{}
		pods := corev1.PodList{}
		err := errors.Join(env.client.List(ctx, &nodes), env.client.List(ctx, &pods, client.MatchingLabels{names.OSDIDLabel: "1"}))
		for _, n := range nodes.Items {
			n.Spec.Unschedulable = true
			err = errors.Join(err, env.client.Update(ctx, &n))
		}
		return errors.Join(err, env.client.Delete(ctx, &pods.Items[0]))
	})

	confirmDataDeletion := step.editCluster(func(cl *cephv1.CephCluster) {
		cl.Spec.CleanupPolicy.Confirmation = cephv1.DeleteDataDirOnHostsConfirmation
	})
	deleteCluster := step.act("delete the CephCluster", func(ctx context.Context, env *testEnv) error { return env.client.Delete(ctx, env.cluster(ctx)) })
	recreateWithCount3 := step.act("restore it with a lower count", func(ctx context.Context, env *testEnv) error {
		lower := clusterOptions{change: func(cl *cephv1.CephCluster) {
			pinned.change(cl)
			cl.Spec.Storage.StorageClassDeviceSets[0].Count = 3
		}}
		return step.createCluster(lower).Do(ctx, &kittest.World{Data: env})
	})
	wantOnlyPVCsLeft := func(n int) kittest.Act {
		return step.expect("the cluster is gone", func(ctx context.Context, env *testEnv) error {
			pvcs := corev1.PersistentVolumeClaimList{}
			clusters := cephv1.CephClusterList{}
			err := errors.Join(env.client.List(ctx, &pvcs), env.client.List(ctx, &clusters))
			if len(pvcs.Items) != n || len(clusters.Items) > 0 || len(pvcs.Items[0].OwnerReferences) > 0 {
				return fmt.Errorf("%d PVCs and the CephClusters %+v are left, want %d PVCs without an owner and no CephCluster",
					len(pvcs.Items), clusters.Items, n)
			}
			return err
		})
	}

	for name, s := range map[string]story{
		"larger PVCs need an expandable StorageClass": {
			cluster: pinned,
			acts: []kittest.Act{
				setDataTemplate("fast", "20Gi"),
				step.wantInStatus("allowVolumeExpansion"),
				wantOSD1NotRestarted,
				allowExpansion,
				step.waitAMinute(),
				step.wantReadyPodWith(3, "block=20Gi"),
			},
		},
		"PVCs cannot shrink": {
			cluster: pinned,
			acts: []kittest.Act{
				allowExpansion,
				setDataTemplate("fast", "6Gi"),
				step.wantInStatus("cannot shrink from 10Gi to 6Gi"),
				wantOSD1NotRestarted,
			},
		},
		"a pending PVC holds up no other OSD": {
			cluster: pinned,
			acts: []kittest.Act{
				setSecondDeviceSet(sim.ExhaustedClass),
				step.setDeviceSetCount(5),
				step.wantOSDs(osdCount{total: 5, in: 5}),
				step.wantInStatus("PVC other-data-0"),
				step.wantPVCsAndPrepareJobs(11, 1),
				setSecondDeviceSet("fast"),
				step.wantOSDs(osdCount{total: 6, in: 6}),
				step.wantPVCs(11),
			},
		},
		"a PVC that was never bound is deleted with its set": {
			cluster: pinned,
			acts: []kittest.Act{
				setSecondDeviceSet(sim.ExhaustedClass),
				dropDeviceSets,
				step.wantPVCs(8),
			},
		},
		"a PVC with foreign data is neither used nor deleted": {
			cluster: pinned,
			acts: []kittest.Act{
				setSecondDeviceSet(sim.UsedClass),
				step.wantInStatus("Has a FileSystem"),
				step.wantOSDs(osdCount{total: 4, in: 4}),
				confirmDataDeletion,
				deleteCluster,
				wantOnlyPVCsLeft(1),
			},
		},
		"a recreated cluster adopts all PVCs despite a lower count": {
			cluster: pinned,
			acts: []kittest.Act{
				deleteCluster,
				wantOnlyPVCsLeft(8),
				recreateWithCount3,
				step.wantOSDs(osdCount{total: 4, in: 4}),
				step.wantReadyPodWith(3, "set-data-3"),
				step.wantInStatus("when it was adopted"),
				step.wantPVCs(8),
			},
		},
		"changed templates reach an OSD only by a migration": {
			cluster: pinned,
			acts: []kittest.Act{
				makePortableWithWAL,
				step.wantInStatus("osd.1 keeps its earlier portable and volumeClaimTemplates"),
				wantOSD1NotRestarted,
				step.wantPVCs(8),
				step.request(spec.Migrate, 1),
				step.wantReadyPodWith(1, "osd-wal"),
				step.wantOSDs(osdCount{total: 4, in: 4}),
				step.wantPVCs(9),
			},
		},
		"OSDs without a set can be removed but not replaced": {
			cluster: portable,
			acts: []kittest.Act{
				dropDeviceSets,
				step.wantInStatus("not in the spec"),
				wantOSD1NotRestarted,
				step.requestReplacement(2),
				step.wantPhase(2, cephv1.OSDReplacementRefused, "no set"),
				step.requestRemoval(1),
				step.wantRemoved(1),
				step.wantPVCs(6),
			},
		},
		"a count below the number of copies is refused": {
			cluster: pinned,
			acts: []kittest.Act{
				step.setDeviceSetCount(2),
				step.wantPhase(2, cephv1.OSDReplacementRefused, "only 2 are left"),
				step.wantOSDs(osdCount{total: 4, in: 4}),
				step.setDeviceSetCount(3, leavingOSD(3)),
				step.wantRemoved(3),
				step.wantOSDs(osdCount{total: 3, in: 3}),
			},
		},
		"restoring the count cancels a removal": {
			cluster: pinned,
			acts: []kittest.Act{
				step.pauseRecovery(),
				step.setDeviceSetCount(3, leavingOSD(3)),
				step.wantOSDs(osdCount{total: 4, in: 3}),
				step.setDeviceSetCount(4),
				step.wantAsBefore(3),
				step.wantPVCs(8),
			},
		},
		"the marked OSD is removed first, and its PVCs are preserved": {
			cluster: pinned,
			acts: []kittest.Act{
				markOSD1RemoveFirst,
				step.annotate(names.PreservePVCAnnotation, "true", 1),
				step.setDeviceSetCount(3, leavingOSD(1)),
				step.wantRemoved(1),
				step.wantOSDs(osdCount{total: 3, in: 3}),
				step.wantPVCs(8),
			},
		},
		"a removed OSD is made again while the count stays": {
			cluster: pinned,
			acts: []kittest.Act{
				step.requestRemoval(1),
				step.wantOSDs(osdCount{total: 4, in: 4}),
				step.wantReadyPodWith(1, "set-data-4"),
				step.wantPVCs(8),
			},
		},
		"node removed": {
			cluster: pinned,
			acts: []kittest.Act{
				step.pauseRecovery(),
				step.requestWithValue(spec.Remove, spec.NodeConfirmation("n2"), 1),
				step.setDeviceSetCount(3),
				step.resumeRecovery(),
				step.wantRemoved(1),
				step.wantOSDs(osdCount{total: 3, in: 3}),
				step.wantPVCs(6),
			},
		},
		"a failed OSD is removed automatically": {
			cluster: pinned,
			acts: []kittest.Act{
				step.editCluster(func(cl *cephv1.CephCluster) { cl.Spec.RemoveOSDsIfOutAndSafeToRemove = true }),
				step.breakAndMarkOut(1),
				step.waitAMinute(),
				setDataTemplate(sim.ExhaustedClass, "10Gi"),
				step.pretendOutForAnHour(1),
				step.waitAMinute(),
				step.wantRemoved(1),
			},
		},
		"a portable OSD is replaced": {
			cluster: portable,
			acts: []kittest.Act{
				step.requestReplacement(1),
				step.wantReplaced(1),
				step.wantPVCs(8),
			},
		},
		"PVC lost": {
			cluster: pinned,
			acts: []kittest.Act{
				losePVCOfOSD1,
				step.wantInStatus("is missing"),
				step.wantPVCs(7),
				step.requestReplacement(1),
				step.wantReplaced(1),
				step.wantPVCs(8),
			},
		},
		"PVC deleted": {
			cluster: pinned,
			acts: []kittest.Act{
				deletePVCsOfOSD1,
				step.wantInStatus("keeps the deleted PVC set-data-1"),
				step.wantPVCs(8),
				wantOSD1NotRestarted,
				step.requestReplacement(1),
				step.wantReplaced(1),
				step.wantPVCs(8),
			},
		},
		"deleted PVCs outlast the deletion of the cluster": {
			cluster: pinned,
			acts: []kittest.Act{
				deletePVCsOfOSD1,
				deleteCluster,
				wantOnlyPVCsLeft(8),
			},
		},
		"node lost": {
			cluster: pinned,
			acts: []kittest.Act{
				loseNode,
				step.requestReplacement(1),
				step.wantOSDs(osdCount{total: 4, in: 4}),
				step.wantReadyPodWith(1, "host=n1"),
				step.wantPVCs(8),
			},
		},
		"prepare killed": {
			cluster: pinned,
			acts: []kittest.Act{
				hangPrepareJobs,
				step.requestReplacement(1),
				step.wantPhase(1, cephv1.OSDReplacementProvisioning, "waiting for the new OSD"),
				killPrepareJob,
				step.wantReplaced(1),
				step.wantPVCs(8),
			},
		},
		"abandoned": {
			cluster: pinned,
			acts: []kittest.Act{
				setDataTemplate(sim.ExhaustedClass, "10Gi"),
				step.requestReplacement(1),
				step.annotate(names.ReplaceAbandonAnnotation, spec.AbandonConfirmation(1), 1),
				step.wantRemoved(1),
			},
		},
		"an evicted OSD is reported as a drain": {
			cluster: portable,
			acts: []kittest.Act{
				evictOSD1,
				step.wantInStatus("held by the drain of"),
			},
		},
	} {
		t.Run(name, func(t *testing.T) { play(t, s.cluster, s.acts...) })
	}
}

// The steps are those of "Recover a deleted namespace" in docs/guides/osds-on-pvcs.md.
func TestPVCRecoverNamespace(t *testing.T) {
	testlevel.Slow(t)
	o := onPinnedPVCs()
	addDeviceSets := o.change
	o.name = "mons on PVCs"
	o.change = func(cl *cephv1.CephCluster) {
		addDeviceSets(cl)
		cl.Spec.Mon.Count = 3
		cl.Spec.Mon.VolumeClaimTemplate = &cephv1.VolumeClaimTemplate{}
	}

	deleteCluster := step.act("delete the CephCluster", func(ctx context.Context, env *testEnv) error { return env.client.Delete(ctx, env.cluster(ctx)) })
	restore := step.act("recreate only what has the finalizer", func(ctx context.Context, env *testEnv) (err error) {
		var saved []string
		for _, kind := range []string{"PersistentVolumeClaim", "Secret", "ConfigMap", "Service"} {
			list := &unstructured.UnstructuredList{}
			list.SetGroupVersionKind(corev1.SchemeGroupVersion.WithKind(kind + "List"))
			err = errors.Join(err, env.client.List(ctx, list, client.InNamespace(env.ns)))
			for _, obj := range list.Items {
				hadFinalizer := len(obj.GetFinalizers()) > 0
				obj.SetFinalizers(nil)
				err = errors.Join(err, env.client.Update(ctx, &obj), env.client.Delete(ctx, &obj))
				if hadFinalizer {
					obj.SetUID("")
					obj.SetResourceVersion("")
					obj.SetManagedFields(nil)
					saved = append(saved, obj.GetName())
					err = errors.Join(err, env.client.Create(ctx, &obj))
				}
			}
		}

		if len(saved) != 8+3+2 {
			return errors.Join(err, fmt.Errorf("want the PVCs of OSDs and mons, the identity and the endpoints; got %v", saved))
		}
		return errors.Join(err, step.createCluster(o).Do(ctx, &kittest.World{Data: env}))
	})

	play(t, o,
		deleteCluster,
		restore,
		step.wantOSDs(osdCount{total: 4, in: 4}),
		step.wantReadyPodWith(3, "set-data-3"),
		step.wantPVCs(11),
	)
}
