package osd

import (
	"cmp"
	"context"
	"fmt"
	"path"
	"strings"
	"sync"

	appsv1 "k8s.io/api/apps/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/osd/reports"
	"github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/plugin"
)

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

// ReplaceOptions are the flags of osd replace.
type ReplaceOptions struct {
	// With is the new device's path, spec.SameDisk, or "".
	With    string
	Consent spec.Consent
	// Confirm is the value of --confirm, which spec.AcceptLoss requires.
	Confirm string
}

// DiskRequest returns the request to submit for each of the OSDs with these ids, whose data disk is to be replaced.
func DiskRequest(p *plugin.Plugin, ids []int, opt ReplaceOptions) func(OSD) (Request, error) {
	return confirmingLoss(p, ids, spec.Confirmation(ids[0]), opt, RequestReplace)
}

// CheckOneDisk returns an error if the consent to one copy fewer is given for OSDs on several disks. The operator would
// keep it for only one of them.
func CheckOneDisk(ctx context.Context, p *plugin.Plugin, w plugin.Target, ids []int, opt ReplaceOptions) error {
	if opt.Consent != spec.OneCopyFewer || len(ids) < 2 {
		return nil
	}
	c, err := p.ManagedCluster(ctx, w)
	if err != nil {
		return err
	}
	deployments, err := Deployments(ctx, p, c.Namespace)
	if err != nil {
		return err
	}
	return onOneDisk(deployments, ids)
}

func onOneDisk(deployments map[int]*appsv1.Deployment, ids []int) error {
	var first *reports.Record
	for _, id := range ids {
		if deployments[id] == nil {
			continue // its request reports that
		}
		record, known := reports.OnDeployment(deployments[id])
		if !known {
			continue
		}

		first = cmp.Or(first, &record)
		sameDisk := !record.OnPVC() && record.Host == first.Host && wire.SameDisk(record.Data, first.Data)
		if record.ID != first.ID && !sameDisk {
			return fmt.Errorf("--one-copy-fewer is for one disk at a time, and osd.%d is on another disk than osd.%d: "+
				"replace one disk, and run the command for the next when all PGs are clean", record.ID, first.ID)
		}
	}
	return nil
}

// confirmingLoss returns a request that asks once for a confirmation before it accepts a loss.
func confirmingLoss(
	p *plugin.Plugin, ids []int, confirmation string, opt ReplaceOptions, build func(OSD, string, spec.Consent) (Request, error),
) func(OSD) (Request, error) {
	confirm := sync.OnceValue(func() error {
		what := fmt.Sprintf("If the device is dead, the OSDs %v are destroyed, and data with no copy on another OSD is lost.", ids)
		return p.Confirm(what, spec.AcceptLoss.Added(confirmation), opt.Confirm)
	})
	return func(o OSD) (Request, error) {
		r, err := build(o, opt.With, opt.Consent)
		if err != nil {
			return r, err
		}
		if opt.Consent == spec.AcceptLoss && !r.Empty() {
			return r, confirm()
		}
		return r, nil
	}
}
