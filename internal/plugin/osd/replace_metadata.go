package osd

import (
	"context"
	"fmt"
	"maps"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	"k8s.io/utils/ptr"

	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/reports"
	"github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/plugin"
)

// SubmitMetadataSiblings requests the replacement of OSD id's metadata device on the other OSDs that use
// it, and returns the request to submit for id. It changes nothing unless all of them can take it.
func SubmitMetadataSiblings(ctx context.Context, p *plugin.Plugin, w plugin.Target, id int, opt ReplaceOptions) (func(OSD) (Request, error), error) {
	all, err := onMetadataDevice(ctx, p, w, id)
	if err != nil {
		return nil, err
	}
	var ids []int
	for _, o := range all {
		if _, err := RequestMetadata(o, opt.With, opt.Consent); err != nil {
			return nil, err
		}
		ids = append(ids, o.ID)
	}
	request := confirmingLoss(p, ids, spec.MetadataConfirmation(id), opt, RequestMetadata)
	for _, o := range all[1:] {
		if _, err := Submit(ctx, p, w, o.ID, request); err != nil {
			return nil, err
		}
	}
	return request, nil
}

// onMetadataDevice returns OSD id, followed by the others whose Deployments record the same metadata
// device. During its replacement, those that are rebuilt already are left out.
func onMetadataDevice(ctx context.Context, p *plugin.Plugin, w plugin.Target, id int) ([]OSD, error) {
	c, err := p.ManagedCluster(ctx, w)
	if err != nil {
		return nil, err
	}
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
	// From the handover until the Deployment is rebuilt, its record is still that of the old OSD.
	outdated := OSD{Deployment: other}.rebuilt() && ptr.Deref(other.Spec.Replicas, 1) == 0
	if !known || outdated || record.Host != mine.Host {
		return false
	}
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
