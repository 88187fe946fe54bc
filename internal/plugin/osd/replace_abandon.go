package osd

import (
	"context"
	"fmt"
	"sync"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/plugin"
)

// RequestAbandon builds a request to permanently purge a destroyed OSD.
func RequestAbandon(o OSD) (Request, error) {
	if err := o.checkDeployment(); err != nil {
		return Request{}, err
	}

	// Only an OSD that is destroyed and is not getting a new disk can be abandoned. The first case that applies says why not.
	// A new OSD that its node cannot verify has neither succeeded nor failed, and never will if that node is gone.
	switch {
	case o.annotation(names.ReplaceAbandonAnnotation) == spec.AbandonConfirmation(o.ID):
		return Request{Message: fmt.Sprintf("osd.%d: abandonment was already requested", o.ID)}, nil
	case o.rebuilt():
		return Request{}, fmt.Errorf("osd.%d is replaced and starting on its new disk; if that has failed, "+
			"request its replacement again: `kubectl castellan osd replace %d`", o.ID, o.ID)
	case !o.hasRequest() && !o.underway():
		return Request{}, fmt.Errorf("osd.%d is not being replaced: only an OSD that a replacement has destroyed can be abandoned", o.ID)
	case !o.destroyed():
		return Request{}, fmt.Errorf("osd.%d is not destroyed yet: cancel its replacement with `kubectl castellan osd replace cancel %d`", o.ID, o.ID)
	case o.phase() == cephv1.OSDReplacementProvisioning && !o.accepted().PrepareFailed && o.Replacement.Reason != "NotVerified":
		return Request{}, fmt.Errorf("a new disk is being prepared for osd.%d: wait until that succeeds or fails", o.ID)
	}

	return Request{
		Set:     map[string]string{names.ReplaceAbandonAnnotation: spec.AbandonConfirmation(o.ID)},
		Message: fmt.Sprintf("osd.%d: abandonment requested", o.ID),
	}, nil
}

// Abandon requests the purge of a destroyed OSD that will not get a new disk. confirmation is the value of --confirm.
func Abandon(ctx context.Context, p *plugin.Plugin, c *cephv1.CephCluster, id int, confirmation string, follow bool) error {
	// Submit builds the request again after a conflict, and the user must be asked only once.
	confirm := sync.OnceValue(func() error {
		what := fmt.Sprintf("osd.%d will be permanently purged from Ceph; its disk cannot be replaced afterwards", id)
		return p.Confirm(what, spec.AbandonConfirmation(id), confirmation)
	})
	buildAndConfirm := func(o OSD) (Request, error) {
		r, err := RequestAbandon(o)
		if err != nil || r.Empty() {
			return r, err
		}
		return r, confirm()
	}
	return submitAndFollow(ctx, p, c, []int{id}, buildAndConfirm, follow)
}
