package volume

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/util/retry"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/storage/volumes"
)

// Deletion selects a deleted PVC.
type Deletion struct {
	PVC client.ObjectKey
	// Volume names the PersistentVolume. It may be "" unless several had a PVC of this name.
	Volume string
}

func (d Deletion) matches(pv *corev1.PersistentVolume) bool {
	_, ours := volumes.Of(pv)
	return ours && volumes.Deleted(pv) && volumes.Claim(pv) == d.PVC.String() && d.allowsVolume(pv.Name)
}

func (d Deletion) allowsVolume(name string) bool { return d.Volume == "" || d.Volume == name }

// exactlyOne returns the only volume in found, or an error that tells the user how to select one.
func (d Deletion) exactlyOne(found []*corev1.PersistentVolume) (*corev1.PersistentVolume, error) {
	if len(found) == 0 {
		return nil, fmt.Errorf("no volume is kept for a deleted PVC %s: see kubectl castellan volume ls --deleted", d.PVC)
	}
	if len(found) == 1 {
		return found[0], nil
	}
	var list []string
	for _, pv := range found {
		list = append(list, fmt.Sprintf("%s (created %s)", pv.Name, pv.CreationTimestamp.UTC().Format("2006-01-02 15:04 MST")))
	}
	return nil, fmt.Errorf("several deleted PVCs had the name %s; choose one with --volume: %s", d.PVC, kit.Few(list))
}

// patchVolume edits pv and patches it. It fails with a conflict if the volume has changed since it was read.
func patchVolume(ctx context.Context, c client.Client, pv *corev1.PersistentVolume, edit func(*corev1.PersistentVolume)) error {
	before := pv.DeepCopy()
	edit(pv)
	if err := c.Patch(ctx, pv, client.MergeFromWithOptions(before, client.MergeFromWithOptimisticLock{})); err != nil {
		return plugin.Explain(err, "changing PersistentVolume "+pv.Name)
	}
	return nil
}

// Undelete binds the volume of a deleted PVC to a new PVC, and waits until they are bound. to is the new PVC's NAME or
// NAMESPACE/NAME; "" reuses the name of the deleted one.
func Undelete(ctx context.Context, p *plugin.Plugin, d Deletion, to string) (none plugin.Outcome, _ error) {
	key := client.ObjectKey{Namespace: d.PVC.Namespace, Name: cmp.Or(to, d.PVC.Name)}
	if namespace, name, ok := strings.Cut(to, "/"); ok {
		key = client.ObjectKey{Namespace: namespace, Name: name}
	}
	if !names.ValidKey(key) {
		return none, fmt.Errorf("%q is not a valid namespace and name of a PVC", key)
	}
	if err := retry.RetryOnConflict(retry.DefaultRetry, func() error { return Rebind(ctx, p, d, key) }); err != nil {
		return none, err
	}
	var pvc corev1.PersistentVolumeClaim
	if err := p.Await(ctx, func(ctx context.Context) (string, error) {
		if err := p.Client.Get(ctx, key, &pvc); err != nil {
			return "", err
		}
		if pvc.Status.Phase == corev1.ClaimBound {
			return "", nil
		}
		return "Kubernetes to bind PVC " + key.String(), nil
	}); err != nil {
		return none, err
	}
	policy, err := Finish(ctx, p.Client, pvc.Spec.VolumeName)
	return plugin.Done("PVC %s is back, with PersistentVolume %s and the reclaim policy %s.", key, pvc.Spec.VolumeName, policy), err
}

// Finish gives an undeleted volume the reclaim policy that it had before the deletion, and returns that policy. The operator
// never does this itself, because somebody may have come to rely on the policy Retain of a bound volume.
func Finish(ctx context.Context, c client.Client, volume string) (corev1.PersistentVolumeReclaimPolicy, error) {
	var pv corev1.PersistentVolume
	err := retry.RetryOnConflict(retry.DefaultRetry, func() error {
		pv = corev1.PersistentVolume{}
		if err := c.Get(ctx, client.ObjectKey{Name: volume}, &pv); err != nil {
			return err
		}
		if pv.Annotations[names.UndeletingAnnotation] == "" {
			return nil // already finished
		}
		if pv.Status.Phase != corev1.VolumeBound { // with Delete, the CSI driver would remove it
			return fmt.Errorf("PersistentVolume %s is %s instead of Bound: run the command again", volume, pv.Status.Phase)
		}
		return patchVolume(ctx, c, &pv, func(pv *corev1.PersistentVolume) {
			if metav1.HasLabel(pv.ObjectMeta, names.DeletedPVCLabel) && metav1.HasLabel(pv.ObjectMeta, names.RetentionLabel) {
				pv.Spec.PersistentVolumeReclaimPolicy = corev1.PersistentVolumeReclaimDelete
			}
			volumes.ClearDeletion(pv)
		})
	})
	return pv.Spec.PersistentVolumeReclaimPolicy, err
}

// Rebind is Undelete without the wait and Finish. It stops the volume's expiry, creates the PVC, and writes the PVC's UID
// into the volume's claimRef. The volume is thus never available to another PVC. A second run continues after any of these steps.
func Rebind(ctx context.Context, p *plugin.Plugin, d Deletion, to client.ObjectKey) error {
	pvc, err := kube.Lookup[corev1.PersistentVolumeClaim](ctx, p.Client, to)
	if err != nil {
		return plugin.Explain(err, "reading PVC "+to.String())
	}
	pv, alreadyRebound, err := findVolume(ctx, p.Client, d, to, pvc)
	if err != nil {
		return err
	}
	if alreadyRebound {
		return nil
	}
	if pv.Spec.PersistentVolumeReclaimPolicy != corev1.PersistentVolumeReclaimRetain || pv.DeletionTimestamp != nil {
		return fmt.Errorf("the volume of PVC %s is already being removed", d.PVC)
	}
	if pvc == nil {
		pvc = newPVCFor(pv, to)
		if err := stopExpiryAndCreatePVC(ctx, p, pv, pvc); err != nil {
			return err
		}
	}
	return patchVolume(ctx, p.Client, pv, func(pv *corev1.PersistentVolume) {
		if !volumes.Temporary(pv) {
			delete(pv.Labels, names.DeletedPVCLabel) // so that Finish leaves it retained
		}
		pv.Spec.ClaimRef = &corev1.ObjectReference{APIVersion: "v1", Kind: "PersistentVolumeClaim", Namespace: to.Namespace, Name: to.Name, UID: pvc.UID}
	})
}

// findVolume returns the volume to undelete, unless an earlier run has already bound it to pvc. pvc is the PVC named to, or nil.
func findVolume(ctx context.Context, c client.Reader, d Deletion, to client.ObjectKey, pvc *corev1.PersistentVolumeClaim,
) (_ *corev1.PersistentVolume, alreadyRebound bool, _ error) {
	resuming := pvc != nil && pvc.DeletionTimestamp == nil && pvc.Annotations[names.UndeletedFromAnnotation] == d.PVC.String() &&
		d.allowsVolume(pvc.Spec.VolumeName)
	var found []*corev1.PersistentVolume
	if err := volumes.Each(ctx, c, func(pv *corev1.PersistentVolume) {
		if resuming && pv.Spec.ClaimRef != nil && pv.Spec.ClaimRef.UID == pvc.UID {
			alreadyRebound = true
		}
		if d.matches(pv) {
			found = append(found, pv)
		}
	}); err != nil {
		return nil, false, err
	}
	// The users of the PVC's namespace can forge its annotation, so the volume's annotation must name the PVC too.
	for _, pv := range found {
		if resuming && pv.Name == pvc.Spec.VolumeName && pv.Annotations[names.UndeletingAnnotation] == to.String() {
			return pv, false, nil
		}
	}
	if alreadyRebound {
		return nil, true, nil
	}
	if pvc != nil && len(found) > 0 {
		return nil, false, fmt.Errorf("there is a PVC %s again: choose another name with --to, or delete that PVC if its data is not needed", to)
	}
	pv, err := d.exactlyOne(found)
	return pv, false, err
}

func newPVCFor(pv *corev1.PersistentVolume, key client.ObjectKey) *corev1.PersistentVolumeClaim {
	return &corev1.PersistentVolumeClaim{
		ObjectMeta: metav1.ObjectMeta{Namespace: key.Namespace, Name: key.Name, Annotations: map[string]string{names.UndeletedFromAnnotation: volumes.Claim(pv)}},
		Spec: corev1.PersistentVolumeClaimSpec{
			VolumeName: pv.Name, StorageClassName: new(pv.Spec.StorageClassName), VolumeAttributesClassName: pv.Spec.VolumeAttributesClassName,
			AccessModes: pv.Spec.AccessModes, VolumeMode: pv.Spec.VolumeMode, Resources: corev1.VolumeResourceRequirements{Requests: pv.Spec.Capacity},
		},
	}
}

// stopExpiryAndCreatePVC annotates the volume as undeleting, and creates the PVC and, if needed, its namespace. A dry run comes
// first, so that nothing changes if the API server would refuse the PVC, as for a quota or a terminating namespace.
func stopExpiryAndCreatePVC(ctx context.Context, p *plugin.Plugin, pv *corev1.PersistentVolume, pvc *corev1.PersistentVolumeClaim) error {
	create := []client.Object{pvc}
	err := p.Client.Create(ctx, pvc.DeepCopy(), client.DryRunAll)
	if apierrors.IsNotFound(err) {
		create = []client.Object{&corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: pvc.Namespace}}, pvc}
		err = p.Client.Create(ctx, create[0].DeepCopyObject().(client.Object), client.DryRunAll)
	}
	if err != nil {
		return fmt.Errorf("cannot create %s: %w", kit.Name(create[0]), err)
	}
	if to := client.ObjectKeyFromObject(pvc).String(); pv.Annotations[names.UndeletingAnnotation] != to {
		err := patchVolume(ctx, p.Client, pv, func(pv *corev1.PersistentVolume) {
			metav1.SetMetaDataAnnotation(&pv.ObjectMeta, names.UndeletingAnnotation, to)
		})
		if err != nil {
			return err
		}
	}
	for _, obj := range create {
		p.Progress("Creating %s", kit.Name(obj))
		if err := p.Client.Create(ctx, obj); err != nil {
			return fmt.Errorf("creating %s: %w; the volume does not expire until this command has succeeded", kit.Name(obj), err)
		}
	}
	return nil
}
