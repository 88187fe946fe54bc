package integration

import (
	"fmt"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	clocktesting "k8s.io/utils/clock/testing"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/controller/retention"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
)

// createPVC creates the PVC of a volume in a new namespace.
func createPVC(t *testing.T, c client.Client, volume string) *corev1.PersistentVolumeClaim {
	t.Helper()
	pvc := &corev1.PersistentVolumeClaim{
		Namespace: server.Namespace(t), Name: "data", Finalizers: []string{"kubernetes.io/pvc-protection"},
		Spec: corev1.PersistentVolumeClaimSpec{
			VolumeName: volume, AccessModes: []corev1.PersistentVolumeAccessMode{corev1.ReadWriteOnce},
			Resources: corev1.VolumeResourceRequirements{Requests: corev1.ResourceList{corev1.ResourceStorage: resource.MustParse("1Gi")}},
		},
	}
	must(t, c.Create(t.Context(), pvc))
	return pvc
}

// An administrator sets a volume to Retain, and then deletes its PVC. The data stays.
func TestAcceptedRetainKeepsTheVolume(t *testing.T) {
	admin := install(t, "common.yaml", "undelete.yaml")
	ctx := t.Context()
	defer func() { // other tests expect the operator not to have this role
		must(t, admin.Delete(ctx, &rbacv1.ClusterRoleBinding{Name: "castellan-undelete"}))
	}()

	class := &storagev1.StorageClass{
		Name: "kept", Annotations: map[string]string{names.KeepDeletedAnnotation: "7d"}, Provisioner: "rbd.csi.ceph.com",
	}
	must(t, admin.Create(ctx, class))
	defer func() { must(t, admin.Delete(ctx, class)) }()

	const retain = `"spec":{"persistentVolumeReclaimPolicy":"Retain"}`
	for i, c := range []struct{ name, patch string }{
		{name: "control", patch: `{` + retain + `}`},
		{name: "client-side apply", patch: `{"metadata":{"annotations":{"` + corev1.LastAppliedConfigAnnotation + `":` + fmt.Sprintf("%q", "{"+retain+"}") + `}},` + retain + `}`},
		{name: "with a label", patch: `{"metadata":{"labels":{"legal-hold":"true"}},` + retain + `}`},
	} {
		t.Run(c.name, func(t *testing.T) {
			name := fmt.Sprint("explicit-", i)
			clock := clocktesting.NewFakeClock(time.Now())
			pvc := createPVC(t, admin, name)
			pv := &corev1.PersistentVolume{Name: name, Spec: corev1.PersistentVolumeSpec{
				Capacity: corev1.ResourceList{corev1.ResourceStorage: resource.MustParse("1Gi")}, AccessModes: []corev1.PersistentVolumeAccessMode{corev1.ReadWriteOnce},
				PersistentVolumeSource: corev1.PersistentVolumeSource{CSI: &corev1.CSIPersistentVolumeSource{Driver: "rbd.csi.ceph.com", VolumeHandle: name}},
				ClaimRef:               &corev1.ObjectReference{Namespace: pvc.Namespace, Name: pvc.Name, UID: pvc.UID},
				StorageClassName:       "kept", PersistentVolumeReclaimPolicy: corev1.PersistentVolumeReclaimDelete,
			}}

			volumeController := retention.Define(access.Reader{Cache: admin, Live: admin}).Reconciler(kit.Env{Client: admin, Live: admin, Clock: clock})
			pvcController := retention.DefineProtection(access.Reader{Cache: admin, Live: admin}, retention.PVCs{Reader: admin}).Reconciler(kit.Env{Client: admin})

			// reconcileBoth runs both controllers once, and reads pv again.
			reconcileBoth := func() {
				_, err := pvcController.Reconcile(ctx, reconcile.Request{NamespacedName: client.ObjectKeyFromObject(pvc)})
				must(t, err)
				_, err = volumeController.Reconcile(ctx, reconcile.Request{Name: name})
				must(t, err)
				*pv = corev1.PersistentVolume{}
				must(t, admin.Get(ctx, kit.Key{Name: name}, pv))
			}

			must(t, admin.Create(ctx, pv))
			must(t, admin.Status().Patch(ctx, pv, mergePatch(`{"status":{"phase":"Bound"}}`)))
			reconcileBoth()
			if pv.Labels[names.RetentionLabel] != "7d" {
				t.Fatalf("the volume has the labels %v, want it protected", pv.Labels)
			}

			// The administrator sets Retain and deletes the PVC.
			must(t, admin.Patch(ctx, pv, mergePatch(c.patch), client.FieldOwner("kubectl")))
			must(t, admin.Delete(ctx, pvc))
			must(t, admin.Patch(ctx, pvc, mergePatch(`{"metadata":{"finalizers":["`+names.UndeleteFinalizer+`"]}}`))) // Kubernetes removes its own finalizer
			reconcileBoth()
			if admin.Get(ctx, client.ObjectKeyFromObject(pvc), pvc) == nil {
				t.Errorf("the PVC has the finalizers %v, want it gone", pvc.Finalizers)
			}

			// The volume is released, and its seven days pass.
			must(t, admin.Status().Patch(ctx, pv, mergePatch(`{"status":{"phase":"Released"}}`)))
			reconcileBoth()
			clock.Step(7*24*time.Hour + time.Minute)
			reconcileBoth()
			if pv.Spec.PersistentVolumeReclaimPolicy != corev1.PersistentVolumeReclaimRetain {
				t.Errorf("Retain was accepted, and a week later the released volume has the policy %s, so the CSI driver destroys it", pv.Spec.PersistentVolumeReclaimPolicy)
			}
		})
	}
}
