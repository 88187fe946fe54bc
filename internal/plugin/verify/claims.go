package verify

import (
	"context"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	bucketv1alpha1 "github.com/castellan-storage/castellan/api/objectbucket/v1alpha1"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/storage/volumes"
)

// The sizes of a volume in bytes. Ceph allocates only what is written.
const (
	initialSize  = 1 << 30
	expandedSize = 2 * initialSize
)

// await reads obj again and again until done returns true. goal completes the progress message "waiting for KIND NAME", such
// as "to be bound". subject is what "why" is asked about after a timeout, such as "pvc/data".
func (r *run) await(ctx context.Context, obj client.Object, goal, subject string, done func() bool) error {
	what := kit.KindOf(obj) + " " + obj.GetName() + " " + goal

	// Warnings are normal at first, as while a volume is detached from its previous node.
	warnFrom := r.Now().Add(min(10*time.Second, r.Timeout/2))
	err := r.Await(ctx, func(ctx context.Context) (string, error) {
		if err := r.Client.Get(ctx, client.ObjectKeyFromObject(obj), obj); err != nil {
			return what + ": " + err.Error(), nil
		}
		if done() {
			return "", nil
		}

		if r.Now().Before(warnFrom) {
			return what, nil
		}
		if blocker := r.blocker(ctx, obj); blocker != "" {
			return what + ": " + blocker, nil
		}
		return what, nil
	})
	if err != nil {
		return failure{err, subject}
	}
	return nil
}

// blocker returns what an object says about its own delay, or "".
func (r *run) blocker(ctx context.Context, obj client.Object) string {
	switch obj := obj.(type) {
	case *bucketv1alpha1.ObjectBucketClaim:
		if ready := meta.FindStatusCondition(obj.Status.Conditions, names.ConditionReady); ready != nil {
			return ready.Message
		}
	case *unstructured.Unstructured:
		if message, found, _ := unstructured.NestedString(obj.Object, "status", "error", "message"); found {
			return message
		}
	}

	events, _ := r.Events(ctx, obj) // the wait goes on without them
	return plugin.LastWarning(events)
}

// createBucket creates the bucket claim, and waits until it is bound.
func (c *classRun) createBucket(ctx context.Context) error {
	claim := &bucketv1alpha1.ObjectBucketClaim{ObjectMeta: c.inNamespace(c.claim)}
	claim.Spec.StorageClassName = c.temporary.Name
	claim.Spec.GenerateBucketName = app
	metav1.SetMetaDataAnnotation(&claim.ObjectMeta, names.ForceDeletionAnnotation, "true") // its deletion need not wait for a rename
	if err := c.create(ctx, claim); err != nil {
		return err
	}
	return c.await(ctx, claim, "to be bound", "obc/"+claim.Name, func() bool { return claim.Status.Phase == bucketv1alpha1.ObjectBucketClaimBound })
}

// createPVC creates a PVC, which is restored from snapshot unless that is nil. It waits until the PVC is bound, unless the
// class binds only once a pod uses the PVC.
func (c *classRun) createPVC(ctx context.Context, name string, class *storagev1.StorageClass, snapshot *unstructured.Unstructured) error {
	mode := corev1.ReadWriteOnce
	if driver := volumes.DriverOf(c.class.Provisioner); driver == volumes.CephFS || driver == volumes.NFS {
		mode = corev1.ReadWriteMany
	}

	pvc := &corev1.PersistentVolumeClaim{ObjectMeta: c.inNamespace(name), Spec: corev1.PersistentVolumeClaimSpec{
		StorageClassName: &class.Name,
		AccessModes:      []corev1.PersistentVolumeAccessMode{mode},
	}}
	size := int64(initialSize)
	if snapshot != nil {
		size = expandedSize // the source may have grown
		pvc.Spec.DataSource = &corev1.TypedLocalObjectReference{APIGroup: new(names.SnapshotGroup), Kind: snapshot.GetKind(), Name: snapshot.GetName()}
	}
	pvc.Spec.Resources.Requests = corev1.ResourceList{corev1.ResourceStorage: *resource.NewQuantity(size, resource.BinarySI)}
	if err := c.create(ctx, pvc); err != nil {
		return err
	}

	if ptr.Deref(class.VolumeBindingMode, "") == storagev1.VolumeBindingWaitForFirstConsumer {
		return nil
	}
	return c.await(ctx, pvc, "to be bound", "pvc/"+name, func() bool { return pvc.Status.Phase == corev1.ClaimBound })
}

// expand grows the first volume while no pod uses it. Its file system may grow only with the next mount.
func (c *classRun) expand(ctx context.Context) error {
	if !ptr.Deref(c.class.AllowVolumeExpansion, false) {
		return skip("the class does not allow expansion")
	}

	pvc := &corev1.PersistentVolumeClaim{ObjectMeta: c.inNamespace(c.claim)}
	patch := fmt.Appendf(nil, `{"spec":{"resources":{"requests":{"storage":"%d"}}}}`, expandedSize)
	if err := c.Client.Patch(ctx, pvc, client.RawPatch(types.MergePatchType, patch)); err != nil {
		return plugin.Explain(err, "expanding PVC "+pvc.Name)
	}

	err := c.await(ctx, pvc, "to be expanded", "pvc/"+pvc.Name, func() bool {
		awaitsMount := slices.ContainsFunc(pvc.Status.Conditions, func(c corev1.PersistentVolumeClaimCondition) bool {
			return c.Type == corev1.PersistentVolumeClaimFileSystemResizePending
		})
		return awaitsMount || pvc.Status.Capacity.Storage().Value() >= expandedSize
	})

	const secret = "csi.storage.k8s.io/controller-expand-secret-name"
	if err != nil && c.class.Parameters[secret] == "" {
		return fmt.Errorf("%w; the class lacks the parameter %s", err, secret)
	}
	return err
}

func snapshotKind(kind string) schema.GroupVersionKind {
	return schema.GroupVersionKind{Group: names.SnapshotGroup, Version: "v1", Kind: kind}
}

func snapshotClassList() *unstructured.UnstructuredList {
	list := &unstructured.UnstructuredList{}
	list.SetGroupVersionKind(snapshotKind("VolumeSnapshotClassList"))
	return list
}

// findSnapshotClass returns the first VolumeSnapshotClass for the volumes of the class, or else a skip.
func (c *classRun) findSnapshotClass(ctx context.Context) (*unstructured.Unstructured, error) {
	list := snapshotClassList()
	if err := c.Client.List(ctx, list); kube.IgnoreUninstalled(err) != nil {
		return nil, plugin.Explain(err, "listing VolumeSnapshotClasses")
	}

	for i := range list.Items {
		found := &list.Items[i]
		clusterID, _, _ := unstructured.NestedString(found.Object, "parameters", "clusterID")
		temporary := found.GetLabels()[appLabel] == app
		if found.Object["driver"] == c.class.Provisioner && clusterID == c.class.Parameters["clusterID"] && !temporary {
			return found, nil
		}
	}
	return nil, skip("no VolumeSnapshotClass has the driver and clusterID of the class")
}

// restoreSnapshot takes a snapshot of the first volume, and restores it as a new PVC.
func (c *classRun) restoreSnapshot(ctx context.Context, claim string) error {
	original, err := c.findSnapshotClass(ctx)
	if err != nil {
		return err
	}

	class := &unstructured.Unstructured{Object: map[string]any{
		"driver":         original.Object["driver"],
		"parameters":     original.Object["parameters"],
		"deletionPolicy": "Delete",
	}}
	class.SetGroupVersionKind(snapshotKind("VolumeSnapshotClass"))
	class.SetName(c.copyName(c.class.Name))
	c.markAsCopy(class)
	if err := c.create(ctx, class); err != nil {
		return err
	}

	snapshot := &unstructured.Unstructured{Object: map[string]any{"spec": map[string]any{
		"volumeSnapshotClassName": class.GetName(),
		"source":                  map[string]any{"persistentVolumeClaimName": c.claim},
	}}}
	snapshot.SetGroupVersionKind(snapshotKind("VolumeSnapshot"))
	snapshot.SetNamespace(c.namespace.Name)
	snapshot.SetName(c.claim)
	if err := c.create(ctx, snapshot); err != nil {
		return err
	}

	err = c.await(ctx, snapshot, "to be ready", "pvc/"+c.claim, func() bool {
		ready, _, _ := unstructured.NestedBool(snapshot.Object, "status", "readyToUse")
		return ready
	})
	if err != nil && snapshot.Object["status"] == nil {
		return fmt.Errorf("%w; it has no status, so check that a snapshot controller is running", err)
	}
	if err != nil {
		return err
	}
	return c.createPVC(ctx, claim, c.temporary, snapshot)
}
