package osd

import (
	"context"
	"fmt"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/plugin"
)

// requestRemoval builds a request that sets the remove annotation to value.
func requestRemoval(o OSD, value string) (Request, error) {
	if err := o.checkDeployment(); err != nil {
		return Request{}, err
	}

	busy := o.hasRequest() || o.underway()
	if op := o.operation(); busy && op != spec.Remove {
		return Request{}, fmt.Errorf("osd.%d has a pending %s: cancel or abandon that instead", o.ID, op.Noun())
	}
	if err := o.checkNotPaused(); err != nil {
		return Request{}, err
	}
	return Request{Set: map[string]string{names.RemoveAnnotation: value}, Message: fmt.Sprintf("osd.%d: removal requested", o.ID)}, nil
}

// requestRemovalByID builds a request to remove one OSD, and to keep its PVCs if preservePVCs is set.
func requestRemovalByID(o OSD, preservePVCs bool) (Request, error) {
	r, err := requestRemoval(o, spec.Remove.Confirmation(o.ID))
	if err != nil {
		return Request{}, err
	}
	if preservePVCs {
		r.Set[names.PreservePVCAnnotation] = "true"
	}
	return r, nil
}

// cancelRemoval builds a request that withdraws a removal.
func cancelRemoval(o OSD) (Request, error) {
	if spec.Shrinking(o.Deployment) {
		return Request{}, fmt.Errorf("osd.%d is beyond the count of device set %s: raise that to cancel", o.ID, o.Deployment.Labels[names.DeviceSetLabel])
	}
	if !o.hasAnnotation(names.RemoveAnnotation) {
		return Request{Message: fmt.Sprintf("osd.%d: no removal is requested", o.ID)}, nil
	}
	message := fmt.Sprintf("osd.%d: cancellation requested; it has no effect if the OSD is already purged", o.ID)
	return Request{Remove: []string{names.RemoveAnnotation}, Message: message}, nil
}

// Removal selects OSDs to remove.
type Removal struct {
	// IDs lists the OSDs for Remove.
	IDs []int
	// Host is set instead of IDs for node.Remove, which removes a whole node. It is the node's hostname label or its name.
	Host string
	// Confirm is the value of --confirm.
	Confirm string
	// Cancel withdraws the requests instead. Watch follows them until they end.
	Cancel, Watch bool
	// OnlyStopped refuses a running OSD. PreservePVCs keeps the PVCs of those in IDs.
	OnlyStopped, PreservePVCs bool
	// Force is Rook's flag --force. If an OSD's data has nowhere to go, the OSD is then replaced in place instead of being purged.
	Force bool
}

// Confirmation returns the word that confirms the removal of the OSDs in IDs.
func (r Removal) Confirmation() string { return "yes-really-remove-osd-" + JoinIDs(r.IDs, ",") }

// Request builds the request for one of the selected OSDs.
func (r Removal) Request(o OSD) (Request, error) {
	switch {
	case r.Cancel:
		return cancelRemoval(o)
	case r.Host != "":
		return requestRemoval(o, spec.NodeConfirmation(r.Host))
	case r.OnlyStopped && o.Deployment.Status.ReadyReplicas > 0:
		return Request{}, fmt.Errorf("osd.%d is running: use `kubectl castellan osd remove`", o.ID)
	}
	return requestRemovalByID(o, r.PreservePVCs)
}

// Remove requests or cancels removals. It changes nothing if any of the OSDs is unknown or cannot
// take the request.
func Remove(ctx context.Context, p *plugin.Plugin, cluster *cephv1.CephCluster, removal Removal) error {
	if err := Check(ctx, p, cluster, removal.IDs, removal.Request); err != nil {
		return err
	}

	if !removal.Cancel {
		if _, err := showDisks(ctx, p, cluster, removal.IDs); err != nil {
			return err
		}
		if err := p.Confirm(osdNames(removal.IDs)+" will be drained and permanently purged", removal.Confirmation(), removal.Confirm); err != nil {
			return err
		}
	}

	return submitAndFollow(ctx, p, cluster, removal.IDs, removal.Request, removal.Watch)
}
