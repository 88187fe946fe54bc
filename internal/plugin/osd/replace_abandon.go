package osd

import (
	"fmt"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/spec"
)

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
