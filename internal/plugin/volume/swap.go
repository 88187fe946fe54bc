package volume

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/util/retry"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kit/recreate"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/recovery/attach"
	"github.com/castellan-storage/castellan/internal/storage/volumes"
)

// swap gives a PVC's name another volume. The order of its writes keeps both volumes, and never leaves the name free for an
// empty volume:
//
//  1. Both volumes are retained, and the PVC is saved on the new volume.
//  2. The other PVC is deleted, and its volume is reserved for the name.
//  3. Only then is the PVC deleted, so its owner may create it again at any time.
type swap struct {
	p   *plugin.Plugin
	key client.ObjectKey
	// volume is the name of the PersistentVolume that the PVC gets.
	volume       string
	ownerCreates bool

	// The other fields are live objects, which read sets. Only pv is never nil.

	// pv is the new volume, and other the PVC that still has it.
	pv    *corev1.PersistentVolume
	other *corev1.PersistentVolumeClaim
	// pvc has the name now, and old is its volume unless that is pv.
	pvc *corev1.PersistentVolumeClaim
	old *corev1.PersistentVolume
}

// Swap gives the PVC key the volume of another PVC in its namespace, and deletes that PVC. with is its name, or "pv/NAME" for a
// PersistentVolume, which may be a released one. ownerCreates makes Swap wait for the PVC instead of creating it again.
func Swap(ctx context.Context, p *plugin.Plugin, key client.ObjectKey, with string, ownerCreates bool) (none plugin.Outcome, _ error) {
	volume, notes, err := findReplacement(ctx, p.Client, key, with)
	if err != nil {
		return none, err
	}

	s := &swap{p: p, key: key, volume: volume, ownerCreates: ownerCreates}
	policy, err := s.run(ctx)
	if err != nil && s.pv != nil && isHeld(s.pv, key) {
		return none, fmt.Errorf("%w; the swap is unfinished, and both volumes are kept: run the command again", err)
	}
	if err != nil {
		return none, err
	}

	done := plugin.Done("PVC %s has PersistentVolume %s, with the reclaim policy %s.", key, volume, policy)
	done.Notes = append(s.describeResult(ctx), notes...)
	return done, nil
}

// findReplacement returns the name of the PersistentVolume that --with stands for, and what the user should know of that choice.
func findReplacement(ctx context.Context, c client.Reader, key client.ObjectKey, with string) (volume string, notes []string, _ error) {
	if name, isVolume := strings.CutPrefix(with, "pv/"); isVolume {
		return name, nil, nil
	}

	otherKey := plugin.Recipient(with, key)
	if otherKey == key {
		return "", nil, fmt.Errorf("--with must name another PVC than %s", key)
	}
	other, err := kube.Lookup[corev1.PersistentVolumeClaim](ctx, c, otherKey)
	if err != nil {
		return "", nil, plugin.Explain(err, "reading PVC "+otherKey.String())
	}

	// earlier is the volume that an earlier run has taken from a PVC of that name. An unfinished run counts most.
	var present, earlier *corev1.PersistentVolume
	if err := volumes.Each(ctx, c, func(pv *corev1.PersistentVolume) {
		isFromOther := pv.Annotations[names.UndeletedFromAnnotation] == otherKey.String()
		isInUse := volumes.Claim(pv) == key.String() && pv.Status.Phase == corev1.VolumeBound
		switch {
		case isBound(pv, other):
			present = pv
		case isFromOther && isHeld(pv, key), isFromOther && isInUse && earlier == nil:
			earlier = pv
		}
	}); err != nil {
		return "", nil, err
	}

	// If the other PVC is in Git, its owner creates it again with an empty volume, which a repeated command must not take.
	switch {
	case earlier == nil && present == nil:
		return "", nil, fmt.Errorf("PVC %s does not exist or is not bound, so it has no volume to give", otherKey)
	case earlier == nil, present != nil && isHeld(present, key):
		return present.Name, nil, nil
	case present == nil:
		return earlier.Name, nil, nil
	}

	recreated := fmt.Sprintf("PVC %s has the volume of an earlier PVC %s; if the present one is not empty and is meant, pass --with pv/%s",
		key, otherKey, present.Name)
	if !isHeld(earlier, key) {
		return "", nil, errors.New(recreated)
	}
	return earlier.Name, []string{recreated}, nil
}

// run does the steps that remain, and returns the reclaim policy of the new volume.
func (s *swap) run(ctx context.Context) (corev1.PersistentVolumeReclaimPolicy, error) {
	// Kubernetes and the operator write to both volumes meanwhile, so conflicts are normal.
	for _, step := range []func(context.Context) error{s.removeOther, s.reserve, s.removeOld} {
		err := retry.RetryOnConflict(retry.DefaultBackoff, func() error {
			if err := s.prepare(ctx); err != nil {
				return err
			}
			return step(ctx)
		})
		if err != nil {
			return "", err
		}
	}

	if err := s.createAgain(ctx); err != nil {
		return "", err
	}
	return finishOnceBound(ctx, s.p, s.volume, s.key)
}

// read reads both PVCs and both volumes.
func (s *swap) read(ctx context.Context) error {
	c := s.p.Client
	pv, pvc, err := readPair(ctx, c, s.volume, s.key)
	if err != nil {
		return err
	}
	s.pv, s.pvc = pv, pvc
	s.other, s.old = nil, nil

	if pv.Spec.ClaimRef == nil || pv.Spec.ClaimRef.Namespace != s.key.Namespace {
		return fmt.Errorf("PersistentVolume %s does not belong to namespace %s: for a volume of Ceph, see `volume undelete --to`", pv.Name, s.key.Namespace)
	}
	other, err := kube.Lookup[corev1.PersistentVolumeClaim](ctx, c, unclaimed{pv: pv}.claim())
	if err != nil {
		return err
	}
	if isBound(pv, other) && other.Name != s.key.Name {
		s.other = other
	}

	if !s.hasOtherVolume() {
		return nil
	}
	old, err := kube.Lookup[corev1.PersistentVolume](ctx, c, client.ObjectKey{Name: pvc.Spec.VolumeName})
	if old != nil && isBound(old, pvc) {
		s.old = old
	}
	return err
}

// hasOtherVolume reports whether the PVC exists and names another volume than the new one, so that it has to be deleted.
func (s *swap) hasOtherVolume() bool { return s.pvc != nil && !mayBind(s.pvc, s.pv) }

// prepare precedes each step. Unless the PVC has been replaced already, it checks the live objects and retains both volumes.
func (s *swap) prepare(ctx context.Context) error {
	if err := s.read(ctx); err != nil {
		return err
	}

	held := isHeld(s.pv, s.key)
	onlyBindingRemains := held && s.other == nil && !s.hasOtherVolume()
	if onlyBindingRemains || isBound(s.pv, s.pvc) {
		return nil
	}
	if err := s.check(ctx); err != nil {
		return err
	}

	// The name must not lose the protection of the policy Retain.
	policy := ownersPolicy(s.pv)
	if !held && s.old != nil && ownersPolicy(s.old) == corev1.PersistentVolumeReclaimRetain {
		policy = corev1.PersistentVolumeReclaimRetain
	}

	// A copy is patched, so that s.pv shows whether the swap has begun even if the patch fails.
	pv := s.pv.DeepCopy()
	if err := patchVolume(ctx, s.p.Client, pv, func(pv *corev1.PersistentVolume) {
		hold(pv, volumes.Claim(pv), s.key, policy)
		volumes.SavePVC(pv, s.pvc)
	}); err != nil {
		return err
	}
	s.pv = pv

	if s.old == nil {
		return nil
	}
	return patchVolume(ctx, s.p.Client, s.old, func(old *corev1.PersistentVolume) {
		old.Spec.PersistentVolumeReclaimPolicy = corev1.PersistentVolumeReclaimRetain
		volumes.Disown(old) // so that it never expires
	})
}

func (s *swap) removeOther(ctx context.Context) error {
	if s.other == nil {
		return nil
	}
	return s.deletePVC(ctx, s.other)
}

// reserve reserves the new volume for the name. While the PVC has its old volume, reserve also waits until Kubernetes' volume
// controller has seen the reservation, because that controller would otherwise provision a volume for the next PVC.
func (s *swap) reserve(ctx context.Context) error {
	if isBound(s.pv, s.pvc) {
		return nil
	}
	if err := patchVolume(ctx, s.p.Client, s.pv, func(pv *corev1.PersistentVolume) { volumes.Reserve(pv, s.key) }); err != nil {
		return err
	}

	return s.p.Await(ctx, func(ctx context.Context) (string, error) {
		err := s.read(ctx)
		if s.hasOtherVolume() && s.pv.Status.Phase != corev1.VolumeAvailable {
			return "Kubernetes to reserve PersistentVolume " + s.volume, err
		}
		return "", err
	})
}

func (s *swap) removeOld(ctx context.Context) error {
	if !s.hasOtherVolume() {
		return nil
	}
	if !volumes.Reserved(s.pv) || volumes.Claim(s.pv) != s.key.String() {
		return fmt.Errorf("PersistentVolume %s is no longer reserved for PVC %s", s.volume, s.key)
	}
	return s.deletePVC(ctx, s.pvc)
}

// deletePVC deletes a PVC, and waits until it is gone. It leaves a later PVC of the same name alone.
func (s *swap) deletePVC(ctx context.Context, pvc *corev1.PersistentVolumeClaim) error {
	key := client.ObjectKeyFromObject(pvc)
	s.p.Progress("Deleting PVC %s, and keeping its PersistentVolume %s", key, pvc.Spec.VolumeName)
	if err := s.p.Client.Delete(ctx, pvc, client.Preconditions{UID: &pvc.UID}); client.IgnoreNotFound(err) != nil {
		return plugin.Explain(err, "deleting PVC "+key.String())
	}

	return s.p.Await(ctx, func(ctx context.Context) (string, error) {
		live, err := kube.Lookup[corev1.PersistentVolumeClaim](ctx, s.p.Client, key)
		if live == nil || live.UID != pvc.UID {
			return "", err
		}
		if pods, _ := podsUsing(ctx, s.p.Client, key); len(pods) > 0 { // a failed read only shortens the explanation
			return fmt.Sprintf("you to stop pod %s, which has just started with PersistentVolume %s", kit.Few(pods), pvc.Spec.VolumeName), nil
		}
		return fmt.Sprintf("PVC %s to lose the finalizer %s", key, kit.Few(live.Finalizers)), nil
	})
}

// createAgain creates the saved PVC for the new volume, unless that is left to its owner.
func (s *swap) createAgain(ctx context.Context) error {
	saved := volumes.SavedPVC(s.pv, s.key)
	if saved == nil || s.leavesToOwner(saved) {
		return nil
	}

	// For an owner that is gone, the garbage collector would delete the PVC, and its new volume with it. An owner that cannot be
	// read is dropped too, because that loses no data.
	saved.OwnerReferences = slices.DeleteFunc(saved.OwnerReferences, func(ref metav1.OwnerReference) bool {
		owner := &metav1.PartialObjectMetadata{APIVersion: ref.APIVersion, Kind: ref.Kind}
		err := s.p.Client.Get(ctx, client.ObjectKey{Namespace: s.key.Namespace, Name: ref.Name}, owner)
		return err != nil || owner.UID != ref.UID || owner.DeletionTimestamp != nil
	})

	// A ResourceQuota counts the deleted PVCs for a moment longer.
	return s.p.Await(ctx, func(ctx context.Context) (string, error) {
		err := createPVC(ctx, s.p.Client, s.successorOf(saved))
		if recreate.OverQuota(err) {
			return "room in the namespace's quota: " + err.Error(), nil
		}
		return "", err
	})
}

// leavesToOwner reports whether the PVC's owner is to create it. The class of a PVC is immutable, so a tool that applies the
// PVC would fail, or delete the PVC, unless the class is that of its manifest. Only the tool knows if the user has edited that yet.
func (s *swap) leavesToOwner(pvc *corev1.PersistentVolumeClaim) bool {
	_, ofFlux := names.Kustomization(pvc)
	argoApplication, _ := names.ArgoCDTracking(pvc)
	isApplied := ofFlux || argoApplication != "" || pvc.Annotations["meta.helm.sh/release-name"] != ""
	return s.ownerCreates || (isApplied && s.changesClass(pvc))
}

func (s *swap) changesClass(pvc *corev1.PersistentVolumeClaim) bool {
	return ptr.Deref(volumes.ClassOf(pvc), "") != s.pv.Spec.StorageClassName
}

// successorOf returns a copy of the PVC that has the new volume and its class.
func (s *swap) successorOf(pvc *corev1.PersistentVolumeClaim) *corev1.PersistentVolumeClaim {
	pvc = pvc.DeepCopy()
	if s.changesClass(pvc) {
		delete(pvc.Annotations, corev1.BetaStorageClassAnnotation)
		pvc.Spec.StorageClassName = new(s.pv.Spec.StorageClassName)
	}
	return forVolume(pvc, s.pv)
}

// describeResult returns the notes of a finished swap: how to go back, and how to remove the old volume.
func (s *swap) describeResult(ctx context.Context) (notes []string) {
	saved := volumes.SavedPVC(s.pv, s.key)
	if saved == nil || saved.Spec.VolumeName == s.volume {
		return nil // the PVC had this volume before the command
	}
	if s.changesClass(saved) {
		notes = append(notes, fmt.Sprintf("The volume has the class %q. To put that into the PVC's manifest, see %sguides/volume-swap.md#if-the-class-changes",
			s.pv.Spec.StorageClassName, names.DocsURL))
	}

	old, err := kube.Lookup[corev1.PersistentVolume](ctx, s.p.Client, client.ObjectKey{Name: saved.Spec.VolumeName})
	if old == nil && err == nil {
		return notes // the PVC was pending or lost
	}
	notes = append(notes, fmt.Sprintf("The old volume stays. To go back to it: `kubectl castellan -n %s volume swap %s --with pv/%s`",
		s.key.Namespace, s.key.Name, saved.Spec.VolumeName))
	if err != nil {
		return notes
	}
	return append(notes, s.describeRemoval(ctx, old))
}

// describeRemoval says how to remove the old volume.
func (s *swap) describeRemoval(ctx context.Context, old *corev1.PersistentVolume) string {
	// No driver removes a volume that was written by hand, and its data may be shared.
	if old.Annotations[attach.ProvisionedBy] == "" {
		return fmt.Sprintf("No driver has created the old volume, so `kubectl delete pv %s` leaves its data for you to remove.", old.Name)
	}

	command := fmt.Sprintf(`kubectl patch pv %s -p '{"spec":{"persistentVolumeReclaimPolicy":"Delete"}}'`, old.Name)
	if storedAs, err := (unclaimed{pv: old}).storedAs(ctx, s.p); err == nil { // it fails for another driver's volume
		command = purgeCommand(storedAs)
	}
	return fmt.Sprintf("To DESTROY the former data of PVC %s, once you have checked the new volume: `%s`", s.key, command)
}
