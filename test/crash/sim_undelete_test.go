package crash

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/plugin/volume"
	"github.com/castellan-storage/castellan/internal/storage/volumes"
	"github.com/castellan-storage/castellan/internal/testing/testlevel"
)

// This file simulates an application that deletes and undeletes PVCs, and checks the rules undelete-works and retention-ends.

// The application's PVCs are in appNamespace and have appClass.
const appNamespace, appClass = "shop", "block"

// forever is later than any history.
var forever = time.Date(2100, 1, 1, 0, 0, 0, 0, time.UTC)

// claims tracks an application's PVCs, and for how long it may expect the volume of a deleted one to be kept.
type claims struct {
	// keepUntil has the time before which each existing volume must not be removed.
	keepUntil map[string]time.Time
	// protected names the volumes whose PVCs were deleted under protection, since the StorageClass last changed.
	// retained names those whose owner has set Retain.
	protected, retained []string
	// turnedOff is true while the StorageClass exists without a retention time.
	turnedOff bool
	// changes counts what the application and the CSI driver have done.
	changes int
}

// appClaim returns one of the application's two PVCs.
func appClaim(pick int) kit.Key { return kit.Key{Namespace: appNamespace, Name: among(pick, "a", "b")} }

func (s *simulation) appVolumes() (all []*corev1.PersistentVolume) {
	if err := kube.Each(s.ctx, s.client, &corev1.PersistentVolumeList{}, func(pv *corev1.PersistentVolume) {
		if pv.Spec.StorageClassName == appClass {
			all = append(all, pv)
		}
	}); err != nil {
		s.t.Fatal(err)
	}
	return all
}

// setRetention sets the retention time of the StorageClass, which it creates if needed. "off" leaves the class without one,
// and "deleted" deletes it.
func (s *simulation) setRetention(retention string) error {
	s.logf("the StorageClass's retention is %s", retention)
	s.claims.changes++
	s.claims.protected = nil
	s.claims.turnedOff = retention == "off"
	class := &storagev1.StorageClass{Name: appClass, Provisioner: volumes.RBD}
	if retention == "deleted" {
		return client.IgnoreNotFound(s.client.Delete(s.ctx, class))
	} else if retention != "off" {
		class.Annotations = map[string]string{names.KeepDeletedAnnotation: retention}
	}
	if s.client.Create(s.ctx, class) == nil {
		return nil
	}
	return s.client.Update(s.ctx, class)
}

// toggleClaim deletes a PVC, or creates it with a new volume.
func (s *simulation) toggleClaim(pick int) error {
	if s.claims.changes == 0 {
		if err := s.setRetention("10m"); err != nil {
			return err
		}
	}

	s.claims.changes++
	key := appClaim(pick)
	pvc, err := kube.Lookup[corev1.PersistentVolumeClaim](s.ctx, s.client, key)
	if err != nil {
		return err
	}

	if pvc != nil {
		retain := pick%8 >= 6
		return s.deleteClaim(pvc, retain)
	}
	pv := &corev1.PersistentVolume{Name: fmt.Sprint("pv-", s.claims.changes)}
	s.logf("create PVC %s with %s", key, pv.Name)
	pvc = &corev1.PersistentVolumeClaim{Namespace: key.Namespace, Name: key.Name}
	pvc.Spec.VolumeName, s.claims.keepUntil[pv.Name] = pv.Name, forever
	err = s.client.Create(s.ctx, pvc)
	pv.Spec.CSI = &corev1.CSIPersistentVolumeSource{Driver: volumes.RBD, VolumeAttributes: map[string]string{"clusterID": s.ns, "pool": "p"}}
	pv.Spec.ClaimRef = &corev1.ObjectReference{Namespace: key.Namespace, Name: key.Name, UID: pvc.UID}
	pv.Spec.StorageClassName, pv.Spec.PersistentVolumeReclaimPolicy = appClass, corev1.PersistentVolumeReclaimDelete
	return errors.Join(err, s.client.Create(s.ctx, pv), s.moveVolumes())
}

// deleteClaim deletes a PVC. With retain, its owner first makes sure that the volume has that policy.
func (s *simulation) deleteClaim(pvc *corev1.PersistentVolumeClaim, retain bool) error {
	s.logf("delete PVC %s/%s, retained: %t", pvc.Namespace, pvc.Name, retain)
	for _, pv := range s.appVolumes() {
		if pv.Spec.ClaimRef.UID != pvc.UID || pvc.DeletionTimestamp != nil {
			continue
		}
		if len(pvc.Finalizers) > 0 && pv.Labels[names.RetentionLabel] != "" && !s.claims.turnedOff {
			s.claims.protected = append(s.claims.protected, pv.Name)
		}
		if retain {
			s.claims.retained = append(s.claims.retained, pv.Name)
			pv.Spec.PersistentVolumeReclaimPolicy = corev1.PersistentVolumeReclaimRetain
			if err := s.client.Update(s.ctx, pv); err != nil {
				return err
			}
		}
	}
	return s.client.Delete(s.ctx, pvc)
}

// withAppClaims adds the application's PVCs, for which the operator has a second cache, to what the watches see.
func withAppClaims(omits func(client.Object) bool) func(client.Object) bool {
	return func(obj client.Object) bool {
		if _, isPVC := obj.(*corev1.PersistentVolumeClaim); isPVC && obj.GetNamespace() == appNamespace {
			return false
		}
		return omits(obj)
	}
}

// runUndelete is volume.Undelete with a simulated wait.
func (s *simulation) runUndelete(p *plugin.Plugin, key kit.Key, name string) error {
	if err := volume.Rebind(s.ctx, p, volume.Deletion{PVC: key, Volume: name}, key); err != nil {
		return err
	}
	if err := s.moveVolumes(); err != nil {
		return err
	}
	_, err := volume.Finish(s.ctx, s.client, name)
	return err
}

// undelete runs the plugin for a deleted volume. In half of the cases, it is interrupted before one of its writes.
func (s *simulation) undelete(pick int) error {
	var deleted []*corev1.PersistentVolume
	for _, pv := range s.appVolumes() {
		if volumes.Deleted(pv) || volumes.Reserved(pv) {
			deleted = append(deleted, pv)
		}
	}

	pv := among(pick, deleted...)
	if pv == nil {
		return nil
	}
	s.claims.changes++
	writes, key := 0, kit.Key{Namespace: appNamespace, Name: pv.Spec.ClaimRef.Name}
	p := &plugin.Plugin{Client: s.store.Failing(func(verb, _ string, _ kit.Key) error {
		if verb != "get" && verb != "list" {
			writes++
			if writes == among(pick/2, 0, 0, 3, 5) { // 0 interrupts nothing
				return errors.New("interrupted")
			}
		}
		return nil
	})}
	err := s.runUndelete(p, key, pv.Name)
	s.logf("undelete PVC %s with %s: %v", key, pv.Name, err)
	switch promised := s.operator.Now().Before(s.claims.keepUntil[pv.Name]); {
	case err == nil || strings.Contains(err.Error(), "interrupted"):
		s.claims.keepUntil[pv.Name] = forever
	case promised && !strings.Contains(err.Error(), "again: choose another name") && !strings.Contains(err.Error(), "is reserved for PVC"):
		return fmt.Errorf("rule undelete-works: the undelete failed within the retention time: %w", err)
	}
	return nil
}

// moveVolumes stands in for Kubernetes' volume controller and the CSI driver.
func (s *simulation) moveVolumes() error {
	if len(s.claims.keepUntil) == 0 {
		return nil
	}
	for _, pv := range s.appVolumes() {
		ref, phase := pv.Spec.ClaimRef, corev1.VolumeReleased
		pvc, err := kube.Lookup[corev1.PersistentVolumeClaim](s.ctx, s.client, kit.Key{Namespace: ref.Namespace, Name: ref.Name})
		if pvc != nil && pvc.UID == ref.UID {
			phase = corev1.VolumeBound
		} else if volumes.Reserved(pv) {
			phase = corev1.VolumeAvailable
		}
		switch {
		case err != nil:
		case pv.Status.Phase == corev1.VolumeReleased && pv.Spec.PersistentVolumeReclaimPolicy == corev1.PersistentVolumeReclaimDelete:
			s.logf("  the driver removes %s", pv.Name)
			if until := s.claims.keepUntil[pv.Name]; s.operator.Now().Before(until) {
				return fmt.Errorf("rule undelete-works: a volume is removed early: %s had until %s", pv.Name, until.Format(timeFormat))
			}
			delete(s.claims.keepUntil, pv.Name)
			s.claims.changes++
			err = s.client.Delete(s.ctx, pv)
		case phase != pv.Status.Phase:
			if phase == corev1.VolumeReleased {
				s.claims.keepUntil[pv.Name] = s.promisedUntil(pv)
			}
			pv.Status.Phase = phase
			s.claims.changes++
			err = s.client.Status().Update(s.ctx, pv)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// promisedUntil returns the time before which a volume that is being released must not be removed.
func (s *simulation) promisedUntil(pv *corev1.PersistentVolume) time.Time {
	protected := slices.Contains(s.claims.protected, pv.Name)
	s.claims.protected = slices.DeleteFunc(s.claims.protected, func(name string) bool { return name == pv.Name })
	switch {
	case slices.Contains(s.claims.retained, pv.Name):
		return forever
	case volumes.Temporary(pv):
		retention, _ := volumes.ParseRetention(pv.Labels[names.RetentionLabel])
		return s.operator.Now().Add(retention)
	case protected:
		return forever // the operator has released the PVC without keeping its volume, so a removal must fail the history
	}
	return s.operator.Now()
}

// endClaims finishes interrupted undeletes, deletes the PVCs, turns the retention off, and expects no volume to be left.
func (s *simulation) endClaims() error {
	if s.claims.changes == 0 {
		return nil
	}
	deleteAll := func() error {
		return errors.Join(s.client.DeleteAllOf(s.ctx, &corev1.PersistentVolumeClaim{}, client.InNamespace(appNamespace)), s.moveVolumes())
	}

	for _, pv := range s.appVolumes() {
		if key := (kit.Key{Namespace: appNamespace, Name: pv.Spec.ClaimRef.Name}); pv.Annotations[names.UndeletingAnnotation] != "" {
			err := errors.Join(
				deleteAll(),
				s.idle(),
				s.wait(2*time.Minute),
				s.runUndelete(&plugin.Plugin{Client: s.client}, key, pv.Name),
				s.idle(),
			)
			if err != nil {
				return fmt.Errorf("rule retention-ends: an undelete cannot be finished: %w", err)
			}
		}
	}

	if err := errors.Join(s.setRetention("off"), deleteAll(), s.idle(), s.wait(3*time.Hour), s.idle(), s.setRetention("deleted")); err != nil {
		return err
	}
	for _, name := range s.claims.retained {
		delete(s.claims.keepUntil, name)
		if err := s.client.Delete(s.ctx, &corev1.PersistentVolume{Name: name}); client.IgnoreNotFound(err) != nil {
			return err
		}
	}

	if left := s.appVolumes(); len(left) > 0 {
		return fmt.Errorf("rule retention-ends: a volume is left: %s with %v and %v", left[0].Name, left[0].Labels, left[0].Annotations)
	}
	return nil
}

// TestUndeleteHistory has what random histories seldom do: an interrupted undelete outlasts the retention time.
// The expected lines of the log show that the picks still select those cases.
func TestUndeleteHistory(t *testing.T) {
	testlevel.Slow(t)
	log, err := history{
		Nodes: 3, OSDs: "raw", Pool: "size 3",
		Lag:   20,
		Order: 1,
		Events: []event{
			{Kind: "claim"},
			{Kind: "claim", Pick: 1, Rounds: 4},
			{Kind: "crash"},
			{Kind: "claim"},
			{Kind: "claim", Pick: 1, Rounds: 4},
			{Kind: "undelete", Pick: 6},
			{Kind: "retention", Pick: 5},
			{Kind: "wait", Pick: 1, Rounds: 4},
			{Kind: "undelete", Rounds: 4},
			{Kind: "claim", Rounds: 4},
			{Kind: "retention", Pick: 4, Rounds: 4},
			{Kind: "undelete", Rounds: 4},
			{Kind: "retention", Rounds: 4},
			{Kind: "claim", Pick: 6, Rounds: 4},
		},
	}.play(t)
	for _, line := range []string{"undelete PVC shop/a with pv-2: changing", "the driver removes pv-4", "retained: true", "undelete PVC shop/a with pv-2: <nil>"} {
		if err != nil || !strings.Contains(log, line) {
			t.Fatalf("want no error and %q in the log, got %v and:\n%s", line, err, log)
		}
	}
}
