package volume

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/client-go/util/retry"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/csi/provisioned"
	"github.com/castellan-storage/castellan/internal/kit/recreate"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/storage/usage"
	"github.com/castellan-storage/castellan/internal/storage/volumes"
)

// Undelete binds a volume that no PVC uses to a PVC, and waits until they are bound. to is the NAME or NAMESPACE/NAME of a
// new or pending PVC; "" stands for the former PVC.
func Undelete(ctx context.Context, p *plugin.Plugin, d Deletion, to string) (none plugin.Outcome, _ error) {
	d, err := d.withNamespaceFromName(ctx, p.Client)
	if err != nil {
		return none, err
	}
	d.intoPending = to != "" || d.OwnerCreates

	pv, key, err := d.choose(ctx, p, to)
	if err != nil {
		return none, err
	}

	d.Volume = pv.Name
	if err := retry.RetryOnConflict(retry.DefaultRetry, func() error { return Rebind(ctx, p, d, key) }); err != nil {
		return none, err
	}

	policy, err := finishOnceBound(ctx, p, pv.Name, key)
	if err != nil {
		return none, fmt.Errorf("%w; the volume is kept: run the command again", err)
	}

	done := plugin.Done("PVC %s is back, with PersistentVolume %s and the reclaim policy %s.", key, pv.Name, policy)
	isPlain := volumes.SavedPVC(pv, key) == nil && pv.Status.Phase != corev1.VolumeBound // a finished undelete has dropped the saved PVC
	if isPlain && !d.intoPending {
		done.Notes = []string{"If Git or Helm has this PVC, see " + names.DocsURL + "guides/undelete.md#if-git-or-helm-has-the-pvc"}
	}
	return done, nil
}

// choose returns the PersistentVolume to undelete, which it creates for an orphan, and the PVC that is to get it.
func (d Deletion) choose(ctx context.Context, p *plugin.Plugin, to string) (*corev1.PersistentVolume, client.ObjectKey, error) {
	found, findErr := d.find(ctx, p)
	if found == nil {
		// An interrupted run can be finished even if Ceph cannot be searched.
		pv, key, err := d.findUndeleted(ctx, p.Client, to)
		if err == nil && isHeld(pv, key) {
			return pv, key, nil
		}
		return pv, key, cmp.Or(findErr, err)
	}

	key, err := d.target(found.claim(), to)
	if err != nil || found.pv != nil {
		return found.pv, key, err
	}
	pv, err := d.reserveOrphan(ctx, p, *found, key)
	return pv, key, err
}

// findUndeleted returns the volume that an earlier run with the same arguments has reserved or bound, and its PVC.
func (d Deletion) findUndeleted(ctx context.Context, c client.Reader, to string) (found *corev1.PersistentVolume, key client.ObjectKey, _ error) {
	if err := volumes.Each(ctx, c, func(pv *corev1.PersistentVolume) {
		former := cmp.Or(pv.Annotations[names.UndeletedFromAnnotation], pv.Annotations[names.UndeletingAnnotation])
		if _, ours := volumes.Of(pv); !ours || former == "" || !d.selects(former, pv.Name, usage.UUIDOf(pv.Spec.CSI.VolumeHandle)) {
			return
		}

		target, err := d.target(plugin.Recipient(former, client.ObjectKey{}), to)
		if err == nil && target.String() == volumes.Claim(pv) {
			found, key = pv, target
		}
	}); err != nil {
		return nil, key, err
	}

	if found == nil {
		return nil, key, d.explainNotFound(ctx, c)
	}

	// The undeleted PVC may have been deleted again.
	pvc, err := kube.Lookup[corev1.PersistentVolumeClaim](ctx, c, key)
	if pvc != nil && pvc.DeletionTimestamp != nil {
		return nil, key, d.explainNotFound(ctx, c)
	}
	return found, key, err
}

// target returns the PVC that is to get the volume of the PVC former. to is the value of --to.
func (d Deletion) target(former client.ObjectKey, to string) (client.ObjectKey, error) {
	key := plugin.Recipient(to, d.PVC)

	// The user has given the volume's name in Ceph, so the PVC's name may come from the volume's record. Its namespace must
	// not, because a node can forge the record of an orphan. The record must agree with the user's namespace, unless --to
	// names one.
	if former != d.PVC && !strings.Contains(to, "/") {
		key.Name = cmp.Or(to, former.Name)
		if former.Namespace != key.Namespace || key.Name == "" {
			return key, fmt.Errorf("the volume is not recorded for a PVC in namespace %s: name its new PVC with --to NAMESPACE/NAME", key.Namespace)
		}
	}

	if !names.ValidKey(key) {
		return key, fmt.Errorf("%q is not a valid namespace and name of a PVC", key)
	}
	return key, nil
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

	if err := checkNoRival(ctx, p.Client, pv, to); err != nil {
		return nil, err
	}

	// An image must have no other PersistentVolume, because two could be mounted at once. A subvolume may be shared.
	if found.orphan.Filesystem == "" {
		users := newSearcher(ctx, p)
		defer users.close()
		if err := users.searchEach(pv, func(search usage.Search, data usage.Data) error { return search.CheckNoVolume(ctx, data) }); err != nil {
			return nil, err
		}
	}

	hold(pv, found.claim().String(), to, corev1.PersistentVolumeReclaimRetain)
	p.Progress("Creating PersistentVolume %s for %s", pv.Name, found.orphan)
	return pv, plan.Apply(ctx, p.Client)
}

// hasLost reports whether a PVC was bound to a PersistentVolume of this name, which was then deleted under it. Kubernetes binds
// the two again once the volume's claimRef has the PVC's UID.
func hasLost(pvc *corev1.PersistentVolumeClaim, pv *corev1.PersistentVolume) bool {
	return pvc.Status.Phase == corev1.ClaimLost && pvc.Spec.VolumeName == pv.Name && pvc.DeletionTimestamp == nil
}

func nameTaken(pvc client.ObjectKey) error {
	return fmt.Errorf("there is a PVC %s again: choose another name with --to, or delete that PVC if its data is not needed; "+
		"if it is still pending, --to %[1]s gives it the volume", pvc)
}

// Rebind is Undelete without the wait and Finish, for the PersistentVolume d.Volume. It reserves the volume for the PVC to, and
// creates that PVC. A second run continues after any write.
func Rebind(ctx context.Context, p *plugin.Plugin, d Deletion, to client.ObjectKey) error {
	pv, pvc, err := readPair(ctx, p.Client, d.Volume, to)
	if err != nil {
		return err
	}

	if !isBound(pv, pvc) {
		if err := d.reserve(ctx, p, pv, pvc, to); err != nil {
			return err
		}
	}
	if !isHeld(pv, to) {
		return nil // already finished
	}

	if !d.OwnerCreates {
		if err := createPVC(ctx, p.Client, undeletedPVC(pv, to)); err != nil {
			return fmt.Errorf("%w; the volume does not expire until this command has succeeded", err)
		}
	}
	_, err = bindOnce(ctx, p.Client, pv.Name, to)
	return err
}

// reserve reserves a volume that no PVC uses for the PVC to, and creates its namespace if needed. pvc is that PVC, or nil.
func (d Deletion) reserve(ctx context.Context, p *plugin.Plugin, pv *corev1.PersistentVolume, pvc *corev1.PersistentVolumeClaim, to client.ObjectKey) error {
	if err := d.checkRecipient(pv, pvc, to); err != nil {
		return err
	}
	if err := checkCanMove(ctx, p.Client, pv, to); err != nil {
		return err
	}
	if !volumes.Deleted(pv) && !volumes.Reserved(pv) {
		return fmt.Errorf("PersistentVolume %s is still bound to PVC %s: run the command again", pv.Name, volumes.Claim(pv))
	}

	// A dry run comes first, so that nothing changes if the API server would refuse the PVC, as for a quota or a terminating
	// namespace.
	if pvc == nil && !d.OwnerCreates {
		err := recreate.DryRun(ctx, p.Client, unstructuredPVC(undeletedPVC(pv, to)))
		if apierrors.IsNotFound(err) {
			p.Progress("Creating namespace %s", to.Namespace)
			err = p.Client.Create(ctx, &corev1.Namespace{Name: to.Namespace})
		}
		if err != nil {
			return fmt.Errorf("cannot create PVC %s: %w", to, err)
		}
	}

	return patchVolume(ctx, p.Client, pv, func(pv *corev1.PersistentVolume) {
		hold(pv, volumes.Claim(pv), to, ownersPolicy(pv))
		volumes.Reserve(pv, to)
	})
}

// checkRecipient fails if a PVC has the name to, and must not get the volume. That PVC, pvc, may be nil.
func (d Deletion) checkRecipient(pv *corev1.PersistentVolume, pvc *corev1.PersistentVolumeClaim, to client.ObjectKey) error {
	if pvc == nil {
		return nil
	}

	// The users of the namespace can create any PVC, so only the command line or the volume shows that a pending one is meant.
	isMeant := d.intoPending || isHeld(pv, to)
	isPending := mayBind(pvc, pv) && pvc.DeletionTimestamp == nil
	mayTake := isMeant && isPending
	if !mayTake && !hasLost(pvc, pv) {
		return nameTaken(to)
	}
	return checkVolumeMode(pv, pvc)
}

// undeletedPVC returns the PVC to create for a volume: the deleted PVC if that was saved and had this name, and otherwise one
// that asks for exactly what the volume has. A PVC of another name must not get the saved labels, for which Argo CD would prune it.
func undeletedPVC(pv *corev1.PersistentVolume, key client.ObjectKey) *corev1.PersistentVolumeClaim {
	pvc := cmp.Or(volumes.SavedPVC(pv, key), &corev1.PersistentVolumeClaim{
		Namespace: key.Namespace, Name: key.Name,
		Spec: corev1.PersistentVolumeClaimSpec{
			StorageClassName: new(pv.Spec.StorageClassName), VolumeAttributesClassName: pv.Spec.VolumeAttributesClassName,
			AccessModes: pv.Spec.AccessModes, VolumeMode: pv.Spec.VolumeMode, Resources: corev1.VolumeResourceRequirements{Requests: pv.Spec.Capacity},
		},
	})
	pvc.OwnerReferences = nil // the PVC may have gone with its owner, and would do so again
	return forVolume(pvc, pv)
}
