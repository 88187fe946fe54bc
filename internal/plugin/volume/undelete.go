package volume

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/util/retry"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/csi/provisioned"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/kube/cli"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/recovery/attach"
	"github.com/castellan-storage/castellan/internal/storage/usage"
	"github.com/castellan-storage/castellan/internal/storage/volumes"
)

// patchVolume edits pv and patches it. It fails with a conflict if the volume has changed since it was read.
func patchVolume(ctx context.Context, c client.Client, pv *corev1.PersistentVolume, edit func(*corev1.PersistentVolume)) error {
	return plugin.Explain(cli.Patch(ctx, c, pv, edit), "changing PersistentVolume "+pv.Name)
}

// Undelete binds a volume that no PVC uses to a PVC, and waits until they are bound. to is the NAME or NAMESPACE/NAME of a
// new or pending PVC; "" creates the former PVC again.
func Undelete(ctx context.Context, p *plugin.Plugin, d Deletion, to string) (none plugin.Outcome, _ error) {
	d, err := d.withNamespaceFromName(ctx, p.Client)
	if err != nil {
		return none, err
	}

	found, err := d.find(ctx, p)
	if err != nil {
		return none, err
	}

	key, err := d.target(found, to)
	if err != nil {
		return none, err
	}
	d.intoPending = to != ""

	// From here on, the volume has a PersistentVolume. If none was found, an earlier run may have bound it already.
	if found != nil {
		pv := found.pv
		if pv == nil {
			pv, err = d.reserveOrphan(ctx, p, *found, key)
			if err != nil {
				return none, err
			}
		}
		d.PVC = unclaimed{pv: pv}.claim()
		d.Volume = pv.Name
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

// target returns the PVC that is to get the volume. to is the value of --to. found is nil if no volume was found, as when an
// earlier run has bound it already.
func (d Deletion) target(found *unclaimed, to string) (client.ObjectKey, error) {
	key := plugin.Recipient(to, d.PVC)

	// The user has given the volume's name in Ceph, so the PVC's name may come from the volume's record. Its namespace must
	// not, because a node can forge the record of an orphan. The record must agree with the user's namespace, unless --to
	// names one.
	if found != nil && found.claim() != d.PVC && !strings.Contains(to, "/") {
		key.Name = cmp.Or(to, found.claim().Name)
		if found.claim().Namespace != key.Namespace || key.Name == "" {
			return key, fmt.Errorf("the volume is not recorded for a PVC in namespace %s: name its new PVC with --to NAMESPACE/NAME", key.Namespace)
		}
	}

	switch {
	case names.ValidKey(key):
		return key, nil
	case found == nil && to == "":
		return key, d.notFound()
	}
	return key, fmt.Errorf("%q is not a valid namespace and name of a PVC", key)
}

// reserveOrphan creates the PersistentVolume of an orphan, reserved for the PVC to, as a restore does.
func (d Deletion) reserveOrphan(ctx context.Context, p *plugin.Plugin, found unclaimed, to client.ObjectKey) (*corev1.PersistentVolume, error) {
	inputs := found.inputs
	inputs.Found = []provisioned.Volume{found.orphan}
	inputs.Attach = map[string]client.ObjectKey{found.orphan.Name: to}
	plan, err := inputs.Plan()
	if err != nil {
		return nil, err
	}

	pv := plan.Create[0].(*corev1.PersistentVolume)
	i := slices.IndexFunc(inputs.PVCs, func(pvc corev1.PersistentVolumeClaim) bool { return client.ObjectKeyFromObject(&pvc) == to })
	isPending := plan.Pins[to] != ""
	mayTake := isPending && d.intoPending
	if i >= 0 && !mayTake && !hasLost(&inputs.PVCs[i], pv) {
		return nil, nameTaken(to)
	}

	// An image must have no other PersistentVolume, because two could be mounted at once. A subvolume may be shared.
	if found.orphan.Filesystem == "" {
		err := searchEach(ctx, p, d.Consumers, pv, func(search usage.Search, data usage.Data) error { return search.CheckNoVolume(ctx, data) })
		if err != nil {
			return nil, err
		}
	}

	p.Progress("Creating PersistentVolume %s for %s", pv.Name, found.orphan)
	return pv, plan.Apply(ctx, p.Client)
}

// hasLost reports whether a PVC was bound to a PersistentVolume of this name, which was then deleted under it. Kubernetes binds
// the two again once the volume's claimRef has the PVC's UID.
func hasLost(pvc *corev1.PersistentVolumeClaim, pv *corev1.PersistentVolume) bool {
	return pvc.Status.Phase == corev1.ClaimLost && pvc.Spec.VolumeName == pv.Name && pvc.DeletionTimestamp == nil
}

// mayBind reports whether a PVC, which may be nil, exists and names no other volume than pv.
func mayBind(pvc *corev1.PersistentVolumeClaim, pv *corev1.PersistentVolume) bool {
	return pvc != nil && (pvc.Spec.VolumeName == "" || pvc.Spec.VolumeName == pv.Name)
}

// checkNotAwaited fails if a PersistentVolume is reserved for a PVC that is about to bind it.
func checkNotAwaited(ctx context.Context, c client.Reader, pv *corev1.PersistentVolume) error {
	if !volumes.Reserved(pv) {
		return nil
	}

	key := unclaimed{pv: pv}.claim()
	pvc, err := kube.Lookup[corev1.PersistentVolumeClaim](ctx, c, key)
	if err != nil {
		return plugin.Explain(err, "reading PVC "+key.String())
	}
	if mayBind(pvc, pv) {
		return fmt.Errorf("PVC %s is about to bind PersistentVolume %s", key, pv.Name)
	}
	return nil
}

func nameTaken(pvc client.ObjectKey) error {
	return fmt.Errorf("there is a PVC %s again: choose another name with --to, or delete that PVC if its data is not needed; "+
		"if it is still pending, --to %[1]s gives it the volume", pvc)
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
			// Both labels together show that the operator, and not the owner, has set the policy Retain.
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

	// A volume that is reserved for one PVC must not go to another while the first is about to bind it.
	if d.PVC != to {
		if err := checkNotAwaited(ctx, p.Client, pv); err != nil {
			return err
		}
	}

	if pvc == nil {
		pvc = newPVCFor(pv, to)
		err = stopExpiryAndCreatePVC(ctx, p, pv, pvc)
	} else {
		err = stopExpiryAndPinPVC(ctx, p, pv, pvc)
	}
	if err != nil {
		return err
	}

	return patchVolume(ctx, p.Client, pv, func(pv *corev1.PersistentVolume) {
		if !volumes.Temporary(pv) {
			delete(pv.Labels, names.DeletedPVCLabel) // Retain is the owner's choice, so Finish must keep it
		}
		pv.Spec.ClaimRef = &corev1.ObjectReference{APIVersion: "v1", Kind: "PersistentVolumeClaim", Namespace: to.Namespace, Name: to.Name, UID: pvc.UID}
	})
}

// findVolume returns the volume to bind to the PVC named to. pvc is that PVC, or nil if it does not exist. There are three
// cases:
//   - An earlier run has created the PVC and was interrupted. The result is the volume of that run.
//   - An earlier run has written the PVC into the volume's claimRef. The result is only alreadyRebound.
//   - Otherwise exactly one volume must match d, and the PVC must not exist, be a pending one that --to names, or have
//     lost that volume.
func findVolume(ctx context.Context, c client.Reader, d Deletion, to client.ObjectKey, pvc *corev1.PersistentVolumeClaim,
) (_ *corev1.PersistentVolume, alreadyRebound bool, _ error) {
	createdByUndelete := pvc != nil && pvc.DeletionTimestamp == nil && pvc.Annotations[names.UndeletedFromAnnotation] == d.PVC.String()
	resuming := createdByUndelete && (d.Volume == "" || d.Volume == pvc.Spec.VolumeName)

	var found []*corev1.PersistentVolume
	if err := volumes.Each(ctx, c, func(pv *corev1.PersistentVolume) {
		boundToPVC := pvc != nil && pv.Spec.ClaimRef != nil && pv.Spec.ClaimRef.UID == pvc.UID
		if boundToPVC && (resuming || d.Volume == pv.Name) {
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

	// Undelete has made sure that only one volume matches.
	if len(found) != 1 {
		return nil, false, d.explainNotFound(ctx, c)
	}
	pv := found[0]

	isPending := mayBind(pvc, pv) && pvc.DeletionTimestamp == nil
	mayTake := isPending && d.intoPending
	if pvc != nil && !mayTake && !hasLost(pvc, pv) {
		return nil, false, nameTaken(to)
	}
	return pv, false, nil
}

// newPVCFor returns a PVC that names a volume, and asks for exactly what the volume has.
func newPVCFor(pv *corev1.PersistentVolume, key client.ObjectKey) *corev1.PersistentVolumeClaim {
	return &corev1.PersistentVolumeClaim{
		Namespace: key.Namespace, Name: key.Name, Annotations: map[string]string{names.UndeletedFromAnnotation: volumes.Claim(pv)},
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
	if apierrors.IsNotFound(err) { // the namespace does not exist
		create = []client.Object{&corev1.Namespace{Name: pvc.Namespace}, pvc}
		err = p.Client.Create(ctx, create[0].DeepCopyObject().(client.Object), client.DryRunAll)
	}
	if err != nil {
		return fmt.Errorf("cannot create %s: %w", kit.Name(create[0]), err)
	}

	if err := stopExpiry(ctx, p.Client, pv, pvc); err != nil {
		return err
	}
	for _, obj := range create {
		p.Progress("Creating %s", kit.Name(obj))
		if err := p.Client.Create(ctx, obj); err != nil {
			return fmt.Errorf("creating %s: %w; the volume does not expire until this command has succeeded", kit.Name(obj), err)
		}
	}
	return nil
}

// stopExpiryAndPinPVC annotates the volume as undeleting, and makes a pending PVC wait for it.
func stopExpiryAndPinPVC(ctx context.Context, p *plugin.Plugin, pv *corev1.PersistentVolume, pvc *corev1.PersistentVolumeClaim) error {
	// Kubernetes does not check the volumeMode of a PVC and a volume that name each other. If a raw block volume were then
	// mounted as a filesystem, it could be formatted.
	const defaultMode = corev1.PersistentVolumeFilesystem
	if mode := ptr.Deref(pv.Spec.VolumeMode, defaultMode); mode != ptr.Deref(pvc.Spec.VolumeMode, defaultMode) {
		return fmt.Errorf("%s needs the volumeMode %s for this volume", kit.Name(pvc), mode)
	}

	if err := stopExpiry(ctx, p.Client, pv, pvc); err != nil {
		return err
	}
	if pvc.Spec.VolumeName == pv.Name {
		return nil
	}
	return attach.Pin(ctx, p.Client, client.ObjectKeyFromObject(pvc), pv.Name)
}

// stopExpiry annotates a volume with the PVC that is to get it. The operator lets no volume with that annotation expire.
func stopExpiry(ctx context.Context, c client.Client, pv *corev1.PersistentVolume, pvc *corev1.PersistentVolumeClaim) error {
	to := client.ObjectKeyFromObject(pvc).String()
	if pv.Annotations[names.UndeletingAnnotation] == to {
		return nil
	}
	return patchVolume(ctx, c, pv, func(pv *corev1.PersistentVolume) {
		metav1.SetMetaDataAnnotation(&pv.ObjectMeta, names.UndeletingAnnotation, to)
	})
}
