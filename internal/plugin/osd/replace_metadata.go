package osd

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	"k8s.io/utils/ptr"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/reports"
	"github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/plugin"
)

// idsOnMetadataDevice returns id, followed by the IDs of the other OSDs on the same metadata device.
func idsOnMetadataDevice(ctx context.Context, p *plugin.Plugin, c *cephv1.CephCluster, id int) ([]int, error) {
	all, err := onMetadataDevice(ctx, p, c, id)

	var ids []int
	for _, o := range all {
		ids = append(ids, o.ID)
	}
	return ids, err
}

// onMetadataDevice returns OSD id, followed by the others whose Deployments record the same metadata
// device. During its replacement, those that are rebuilt already are left out.
func onMetadataDevice(ctx context.Context, p *plugin.Plugin, c *cephv1.CephCluster, id int) ([]OSD, error) {
	named, err := existingOSD(ctx, p, c, id)
	if err != nil {
		return nil, err
	}
	deployments, err := Deployments(ctx, p, c.Namespace)
	if err != nil {
		return nil, err
	}

	all := []OSD{named}
	for _, other := range slices.Sorted(maps.Keys(deployments)) {
		if other == id || !named.sharesMetadataDevice(deployments[other]) {
			continue
		}
		o, err := readOSD(ctx, p, c, other)
		if err != nil {
			return nil, err
		}
		if o.Deployment != nil {
			all = append(all, o)
		}
	}
	return all, nil
}

// sharesMetadataDevice reports whether another OSD is on o's metadata device. Once the operator has accepted
// the replacement, its list of members decides.
func (o OSD) sharesMetadataDevice(other *appsv1.Deployment) bool {
	mine, _ := reports.OnDeployment(o.Deployment)
	record, known := reports.OnDeployment(other)
	// An OSD that was just rebuilt has the record of the old OSD on its Deployment until that is scaled up again.
	recordOutdated := OSD{Deployment: other}.rebuilt() && ptr.Deref(other.Spec.Replicas, 1) == 0
	if !known || recordOutdated || record.Host != mine.Host {
		return false
	}

	// A rebuilt OSD has a new UUID, so it no longer matches its entry among the members.
	if members := o.accepted().OnMetadataDevice; members != nil {
		return members[record.ID] == record.UUID
	}
	device := mine.MetadataPart()
	return device != nil && record.HasMetadataOn(*device)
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

	request := Request{Set: map[string]string{}}
	if !spec.MetadataRequested(o.Deployment.Annotations, o.ID) || o.needsRewrite(consent) {
		request.Set[names.ReplaceMetadataDeviceAnnotation] = consent.Added(spec.MetadataConfirmation(o.ID))
		request.Message = fmt.Sprintf("osd.%d: requested the replacement of its metadata device%s", o.ID, consequences[consent])
	} else {
		request.Message = fmt.Sprintf("osd.%d: the replacement of its metadata device was already requested", o.ID)
	}

	o.addNewDevice(&request, with)

	if !request.Empty() {
		request.Remove = o.outdatedRefusal()
	}
	return request, nil
}

// showMetadataDevice names an OSD's metadata device on standard error. The list of OSDs has only their data disks.
func showMetadataDevice(ctx context.Context, p *plugin.Plugin, c *cephv1.CephCluster, id int) error {
	o, err := existingOSD(ctx, p, c, id)
	if err != nil {
		return err
	}

	record, _ := reports.OnDeployment(o.Deployment)
	device := record.MetadataPart()
	if device == nil {
		return nil // the operator refuses the request, and says why
	}

	description := cmp.Or(device.ByPath, device.ByID, device.Path)
	if device.Serial != "" {
		description = "serial " + device.Serial
	}
	p.Progress("The metadata device to replace: %s", plugin.OneLine(description))
	return nil
}
