package osd

import (
	"context"
	"fmt"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/plugin"
)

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
			"insert a new disk, or abandon the OSD with `kubectl castellan osd replace abandon %d`", o.ID, o.ID)
	case !o.hasRequest() && o.underway():
		return Request{Message: fmt.Sprintf("osd.%d: its replacement was already cancelled", o.ID)}, nil
	case !o.hasRequest() && o.rebuilt():
		return Request{}, fmt.Errorf("osd.%d is replaced and starting on its new disk: there is nothing to cancel", o.ID)
	case !o.hasRequest():
		return Request{}, fmt.Errorf("osd.%d is not being replaced: there is nothing to cancel", o.ID)
	}

	request := Request{Message: fmt.Sprintf("osd.%d: cancellation requested", o.ID)}
	for _, a := range []string{names.ReplaceAnnotation, names.ReplaceMetadataDeviceAnnotation, names.ReplaceWithAnnotation, names.ReplaceSeenDownAnnotation} {
		if o.hasAnnotation(a) {
			request.Remove = append(request.Remove, a)
		}
	}
	return request, nil
}

// CancelReplacement withdraws the request for an OSD. If its metadata device is being replaced, it also withdraws
// the requests of the other OSDs on that device.
func CancelReplacement(ctx context.Context, p *plugin.Plugin, c *cephv1.CephCluster, id int, follow bool) error {
	all, err := onMetadataDevice(ctx, p, c, id)
	if err != nil {
		return err
	}
	named, others := all[0], all[1:]

	// The others come first, so that they are cancelled even if it is too late for the named OSD.
	var ids []int
	for _, o := range others {
		if named.replacesMetadata() && o.hasAnnotation(names.ReplaceMetadataDeviceAnnotation) && !o.destroyed() {
			ids = append(ids, o.ID)
		}
	}

	return submitAndFollow(ctx, p, c, append(ids, id), RequestCancel, follow)
}
