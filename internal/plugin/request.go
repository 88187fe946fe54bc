package plugin

import (
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/spec"
)

// OSD is the state that a request is validated against.
type OSD struct {
	ID int
	// Deployment of the OSD, which carries the requests.
	Deployment *appsv1.Deployment
	// Replacement is its entry in the CephCluster's status; nil if there is none.
	Replacement *cephv1.OSDReplacement
}

// Request is a change of the annotations of an OSD's Deployment.
type Request struct {
	// Set lists annotations to write, Remove those to delete.
	Set    map[string]string
	Remove []string
	// Message is printed after the request is applied.
	Message string
}

// Empty reports whether there is nothing to change.
func (r Request) Empty() bool { return len(r.Set) == 0 && len(r.Remove) == 0 }

func (o OSD) annotation(name string) string {
	if o.Deployment == nil {
		return ""
	}
	return o.Deployment.Annotations[name]
}

func (o OSD) hasAnnotation(name string) bool {
	_, ok := o.Deployment.Annotations[name]
	return ok
}

// accepted returns what the operator has saved about the OSD's request, or the zero value.
func (o OSD) accepted() spec.Accepted {
	a, _ := spec.AcceptedOf(o.Deployment.Annotations)
	return a
}

// replacesMetadata reports whether the replacement of the OSD's metadata device is requested or under way.
func (o OSD) replacesMetadata() bool {
	return o.hasAnnotation(names.ReplaceMetadataDeviceAnnotation) || o.accepted().OnMetadataDevice != nil
}

func (o OSD) replaceRequested() bool {
	return spec.DiskRequested(o.Deployment.Annotations, o.ID)
}

// hasRequest reports whether any request annotation is present, with any value.
func (o OSD) hasRequest() bool {
	return len(spec.Requests(o.Deployment.Annotations)) > 0
}

// underway reports whether the operator has accepted a request, and has not finished or undone it.
func (o OSD) underway() bool { return spec.Replacing(o.Deployment.Annotations) }

func (o OSD) phase() cephv1.OSDReplacementPhase {
	if o.Replacement == nil {
		return ""
	}
	return o.Replacement.Phase
}

// rebuilt reports whether the OSD has been handed over on its new disk. The operator accepts a new
// request from then on, since the OSD may never come up.
func (o OSD) rebuilt() bool {
	return o.hasAnnotation(names.ReplacedAnnotation) && !o.underway()
}

// destroyed reports whether the OSD is known to be destroyed, so that it is too late to cancel.
func (o OSD) destroyed() bool {
	if o.rebuilt() || o.accepted().InPlace {
		return false
	}
	afterDestruction := []cephv1.OSDReplacementPhase{cephv1.OSDReplacementReadyForSwap, cephv1.OSDReplacementProvisioning, cephv1.OSDReplacementAbandoning}
	return o.hasAnnotation(names.ReadyForSwapAnnotation) || slices.Contains(afterDestruction, o.phase())
}

// checkDeployment refuses a Deployment that is not the OSD's own.
func (o OSD) checkDeployment() error {
	id, err := spec.IDOf(o.Deployment)
	if err != nil {
		return err
	}
	if id != o.ID {
		return fmt.Errorf("the Deployment %s belongs to osd.%d, not to osd.%d", o.Deployment.Name, id, o.ID)
	}
	return nil
}

// RequestReplace builds a request to replace the OSD's disk. with is the new disk's path, spec.SameDisk, or "" to
// detect it. Repeating the request can only change that path, or give another consent.
func RequestReplace(o OSD, with string, consent spec.Consent) (Request, error) {
	if err := o.checkDeployment(); err != nil {
		return Request{}, err
	}
	if err := checkDevice(with); err != nil && with != spec.SameDisk {
		return Request{}, err
	}
	if with == spec.SameDisk && o.accepted().Together && !o.replacesMetadata() {
		return Request{}, fmt.Errorf("osd.%d is being replaced together with the other OSDs on its disk: cancel that first, "+
			"or, if they are destroyed, wipe the disk and name it with --with", o.ID)
	}
	if o.replacesMetadata() {
		return Request{}, fmt.Errorf("the metadata device of osd.%d is being replaced: replace its disk when that is done", o.ID)
	}
	if err := o.checkCanRequest(o.replaceRequested()); err != nil {
		return Request{}, err
	}

	// A request without --same-disk is one for a swap. Only the consent to stop a working OSD adds to a rebuild.
	followsRebuild := with == "" && spec.OnSameDisk(o.Deployment.Annotations)
	addsToRebuild := followsRebuild && consent == spec.OneCopyFewer && o.replaceRequested()
	consequence := consequences[consent]
	if addsToRebuild || (with == spec.SameDisk && consent == spec.OneCopyFewer) {
		consequence = "; if it cannot be drained, it is stopped and erased without a swap, and its data has one copy fewer until it is filled again"
	}

	r := Request{Set: map[string]string{}}
	if !o.replaceRequested() || o.lacks(consent) {
		r.Set[names.ReplaceAnnotation] = consent.Added(spec.Confirmation(o.ID))
		r.Message = fmt.Sprintf("osd.%d: replacement requested%s", o.ID, consequence)
	} else {
		r.Message = fmt.Sprintf("osd.%d: its replacement was already requested", o.ID)
	}
	o.addNewDevice(&r, with)

	if followsRebuild && !addsToRebuild {
		r.Remove = append(r.Remove, names.ReplaceWithAnnotation)
		r.Message += ", and is no longer on the same disk"
	}

	if !r.Empty() {
		r.Remove = append(r.Remove, o.outdatedRefusal()...)
	}
	return r, nil
}

// consequences ends the message about a request with a consent.
var consequences = map[spec.Consent]string{
	spec.OneCopyFewer: "; if it cannot be drained, it is stopped for the swap, and its data has one copy fewer until the new disk is filled. " +
		"Swap the disk within osdMaintenanceTimeout (30 minutes by default), or the OSD starts again",
	spec.AcceptLoss: "; data stored only on it may be lost, if it is dead",
}

// lacks reports whether the OSD's request has yet to get a consent, or is only the operator's, which it may withdraw.
// A request without a consent withdraws none.
func (o OSD) lacks(consent spec.Consent) bool {
	if spec.Replace.Automatic(o.Deployment) {
		return true
	}
	return consent != spec.NoConsent && consent != spec.ConsentOf(o.Deployment.Annotations, o.ID)
}

// outdatedRefusal returns the annotations to remove when a request changes. It is a new request, which must not
// expire because the earlier one was refused long ago.
func (o OSD) outdatedRefusal() []string {
	if !o.hasAnnotation(names.ReplaceRefusedAnnotation) {
		return nil
	}
	return []string{names.ReplaceRefusedAnnotation, names.ReplaceRefusedSinceAnnotation, names.ReplaceRefusedUUIDAnnotation}
}

// addNewDevice adds the replace-with annotation to r.
func (o OSD) addNewDevice(r *Request, with string) {
	if with != "" && o.annotation(names.ReplaceWithAnnotation) != with {
		r.Set[names.ReplaceWithAnnotation] = with
		r.Message += ", using " + strings.Replace(with, spec.SameDisk, "its own disk, which is erased", 1)
	}
}

// RequestMetadata builds a request to replace the OSD's metadata device. Each OSD on it needs one. with
// is the new device's path, or "".
func RequestMetadata(o OSD, with string, consent spec.Consent) (Request, error) {
	if err := o.checkDeployment(); err != nil {
		return Request{}, err
	}
	if err := checkDevice(with); err != nil {
		return Request{}, err
	}
	if o.hasAnnotation(names.ReplaceAnnotation) {
		return Request{}, fmt.Errorf("osd.%d is being replaced on its own: replace its metadata device when that is done, or cancel that", o.ID)
	}
	if err := o.checkCanRequest(spec.MetadataRequested(o.Deployment.Annotations, o.ID)); err != nil {
		return Request{}, err
	}
	r := Request{Set: map[string]string{}}
	if !spec.MetadataRequested(o.Deployment.Annotations, o.ID) || o.lacks(consent) {
		r.Set[names.ReplaceMetadataDeviceAnnotation] = consent.Added(spec.MetadataConfirmation(o.ID))
		r.Remove = o.outdatedRefusal()
		r.Message = fmt.Sprintf("osd.%d: requested the replacement of its metadata device%s", o.ID, consequences[consent])
	} else {
		r.Message = fmt.Sprintf("osd.%d: the replacement of its metadata device was already requested", o.ID)
	}
	o.addNewDevice(&r, with)
	return r, nil
}

// checkCanRequest returns an error if the OSD cannot accept a request now. repeated is true if the same request
// is already present.
func (o OSD) checkCanRequest(repeated bool) error {
	withdrawn := !repeated && o.underway()
	returnsToService := o.phase() == cephv1.OSDReplacementCancelling || !o.destroyed()
	switch {
	case o.operation() != spec.Replace:
		return o.otherOperationError()
	case withdrawn && returnsToService:
		return fmt.Errorf("osd.%d is returning to service after a cancelled replacement: retry when that is done (kubectl castellan osd replace status)", o.ID)
	case o.phase() == cephv1.OSDReplacementAbandoning && !o.rebuilt():
		return fmt.Errorf("osd.%d is being abandoned", o.ID)
	}
	return o.checkNotPaused()
}

func (o OSD) otherOperationError() error {
	return fmt.Errorf("osd.%d has a pending %s: cancel it by removing the annotation %s", o.ID, o.operation().Noun(), o.operation().Annotation())
}

// checkNotPaused returns an error if the user has paused the OSD.
func (o OSD) checkNotPaused() error {
	if o.Deployment.Labels[names.DoNotReconcileLabel] != "" && !o.underway() {
		return fmt.Errorf("the label %s is set on the Deployment %s, so the operator would not act: remove it with kubectl -n %s label deployment %s %s-",
			names.DoNotReconcileLabel, o.Deployment.Name, o.Deployment.Namespace, o.Deployment.Name, names.DoNotReconcileLabel)
	}
	return nil
}

// checkDevice rejects device paths that are not stable across reboots.
func checkDevice(with string) error {
	switch {
	case with == "":
		return nil
	case !strings.HasPrefix(with, "/dev/") || path.Clean(with) != with:
		return fmt.Errorf("--with %s: name the new disk by its path below /dev, preferably in /dev/disk/by-id", with)
	case !strings.HasPrefix(with, "/dev/disk/") && !strings.HasPrefix(with, "/dev/mapper/"):
		return fmt.Errorf("--with %s: this name can refer to a different disk after a restart of the node: "+
			"use its link below /dev/disk/by-id (ls -l /dev/disk/by-id on the node)", with)
	}
	return nil
}

// RequestCancel builds a request to cancel a replacement. It fails if the OSD is already
// destroyed.
func RequestCancel(o OSD) (Request, error) {
	if err := o.checkDeployment(); err != nil {
		return Request{}, err
	}
	switch {
	case o.operation() != spec.Replace:
		return Request{}, o.otherOperationError()
	case o.destroyed():
		return Request{}, fmt.Errorf("osd.%d is destroyed already, so its replacement cannot be cancelled: "+
			"insert a new disk, or abandon the OSD with kubectl castellan osd replace abandon %d", o.ID, o.ID)
	case !o.hasRequest() && o.underway():
		return Request{Message: fmt.Sprintf("osd.%d: its replacement was already cancelled", o.ID)}, nil
	case !o.hasRequest() && o.rebuilt():
		return Request{}, fmt.Errorf("osd.%d is replaced and starting on its new disk: there is nothing to cancel", o.ID)
	case !o.hasRequest():
		return Request{}, fmt.Errorf("osd.%d is not being replaced: there is nothing to cancel", o.ID)
	}
	r := Request{Message: fmt.Sprintf("osd.%d: cancellation requested", o.ID)}
	for _, a := range []string{names.ReplaceAnnotation, names.ReplaceMetadataDeviceAnnotation, names.ReplaceWithAnnotation} {
		if o.hasAnnotation(a) {
			r.Remove = append(r.Remove, a)
		}
	}
	return r, nil
}

// RequestAbandon builds a request to permanently purge a destroyed OSD.
func RequestAbandon(o OSD) (Request, error) {
	if err := o.checkDeployment(); err != nil {
		return Request{}, err
	}
	switch {
	case o.annotation(names.ReplaceAbandonAnnotation) == spec.AbandonConfirmation(o.ID):
		return Request{Message: fmt.Sprintf("osd.%d: abandonment was already requested", o.ID)}, nil
	case o.rebuilt():
		return Request{}, fmt.Errorf("osd.%d is replaced and starting on its new disk; if that has failed, "+
			"request its replacement again: kubectl castellan osd replace %d", o.ID, o.ID)
	case !o.hasRequest() && !o.underway():
		return Request{}, fmt.Errorf("osd.%d is not being replaced: only an OSD that a replacement has destroyed can be abandoned", o.ID)
	case !o.destroyed():
		return Request{}, fmt.Errorf("osd.%d is not destroyed yet: cancel its replacement with kubectl castellan osd replace cancel %d", o.ID, o.ID)
	case o.phase() == cephv1.OSDReplacementProvisioning && !o.accepted().PrepareFailed:
		return Request{}, fmt.Errorf("a new disk is being prepared for osd.%d: wait until that succeeds or fails", o.ID)
	}
	return Request{
		Set:     map[string]string{names.ReplaceAbandonAnnotation: spec.AbandonConfirmation(o.ID)},
		Message: fmt.Sprintf("osd.%d: abandonment requested", o.ID),
	}, nil
}

// apply makes the change on a Deployment.
func (r Request) apply(m *metav1.ObjectMeta) {
	if m.Annotations == nil {
		m.Annotations = map[string]string{}
	}
	maps.Copy(m.Annotations, r.Set)
	for _, k := range r.Remove {
		delete(m.Annotations, k)
	}
}
