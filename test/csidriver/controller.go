package main

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/timestamppb"
)

func (d *driver) ControllerGetCapabilities(context.Context, *csi.ControllerGetCapabilitiesRequest) (*csi.ControllerGetCapabilitiesResponse, error) {
	r := &csi.ControllerGetCapabilitiesResponse{}
	for _, t := range []csi.ControllerServiceCapability_RPC_Type{
		csi.ControllerServiceCapability_RPC_CREATE_DELETE_VOLUME,
		csi.ControllerServiceCapability_RPC_PUBLISH_UNPUBLISH_VOLUME,
		csi.ControllerServiceCapability_RPC_CREATE_DELETE_SNAPSHOT,
		csi.ControllerServiceCapability_RPC_CLONE_VOLUME,
		csi.ControllerServiceCapability_RPC_EXPAND_VOLUME,
	} {
		r.Capabilities = append(r.Capabilities, &csi.ControllerServiceCapability{
			Type: &csi.ControllerServiceCapability_Rpc{Rpc: &csi.ControllerServiceCapability_RPC{Type: t}},
		})
	}
	return r, nil
}

// supportedParameters are the StorageClass parameters that the stand-in
// implements. Ignoring another one, such as encrypted, would fake a success.
var supportedParameters = []string{"clusterID", "pool", "dataPool", "imageFormat", "imageFeatures", "fsName"}

func (d *driver) validate(r *csi.CreateVolumeRequest) error {
	for name := range r.GetParameters() {
		if !slices.Contains(supportedParameters, name) && !strings.HasPrefix(name, "csi.storage.k8s.io/") {
			return unsupported("the parameter " + name)
		}
	}
	for _, c := range r.GetVolumeCapabilities() {
		if c.GetMount() == nil {
			return unsupported("volumeMode Block")
		}
		if err := d.backend.validate(c); err != nil {
			return err
		}
	}
	return nil
}

func unsupported(what string) error {
	return status.Errorf(codes.InvalidArgument, "the lab's stand-in for ceph-csi does not support %s", what)
}

// sourceOf returns the volume or snapshot to copy, or nil.
func sourceOf(r *csi.CreateVolumeRequest) (*handle, error) {
	s := r.GetVolumeContentSource()
	if s == nil {
		return nil, nil
	}
	h, err := parseHandle(volumePrefix, s.GetVolume().GetVolumeId())
	if s.GetSnapshot() != nil {
		h, err = parseHandle(snapshotPrefix, s.GetSnapshot().GetSnapshotId())
	}
	if err == nil && h.clusterID != r.GetParameters()["clusterID"] {
		err = unsupported("a data source with another clusterID")
	}
	return &h, err
}

func readOnly(r *csi.CreateVolumeRequest) bool {
	return slices.ContainsFunc(r.GetVolumeCapabilities(), func(c *csi.VolumeCapability) bool {
		return c.GetAccessMode().GetMode() == csi.VolumeCapability_AccessMode_MULTI_NODE_READER_ONLY
	})
}

// roundedSize rounds the requested size up to whole MiB.
func roundedSize(r *csi.CapacityRange) int64 { return (r.GetRequiredBytes() + 1<<20 - 1) >> 20 << 20 }

func (d *driver) CreateVolume(_ context.Context, r *csi.CreateVolumeRequest) (*csi.CreateVolumeResponse, error) {
	if err := d.validate(r); err != nil {
		return nil, err
	}
	source, err := sourceOf(r)
	if err != nil {
		return nil, err
	}
	parameters := r.GetParameters()
	v := &csi.Volume{CapacityBytes: roundedSize(r.GetCapacityRange()), ContentSource: r.GetVolumeContentSource(), VolumeContext: maps.Clone(parameters)}
	maps.DeleteFunc(v.VolumeContext, func(name, _ string) bool { return !slices.Contains(supportedParameters, name) })
	return &csi.CreateVolumeResponse{Volume: v}, withCluster(parameters["clusterID"], r.GetSecrets(), func(c *cluster) error {
		location, err := d.backend.locate(c, parameters)
		if err != nil {
			return err
		}
		h := newHandle(volumePrefix, c.ClusterID, location, r.GetName())
		v.VolumeId = h.String()
		attributes, err := d.backend.create(c, newVolume{h, r.GetName(), source, v.CapacityBytes, readOnly(r), parameters})
		maps.Copy(v.VolumeContext, attributes)
		return err
	})
}

func (d *driver) DeleteVolume(_ context.Context, r *csi.DeleteVolumeRequest) (*csi.DeleteVolumeResponse, error) {
	return &csi.DeleteVolumeResponse{}, withHandle(volumePrefix, r.GetVolumeId(), r.GetSecrets(), d.backend.remove)
}

func (d *driver) ControllerExpandVolume(_ context.Context, r *csi.ControllerExpandVolumeRequest) (*csi.ControllerExpandVolumeResponse, error) {
	size := roundedSize(r.GetCapacityRange())
	_, block := d.backend.(*rbdBackend)
	return &csi.ControllerExpandVolumeResponse{CapacityBytes: size, NodeExpansionRequired: block},
		withHandle(volumePrefix, r.GetVolumeId(), r.GetSecrets(), func(c *cluster, h handle) error { return d.backend.resize(c, h, size) })
}

func (d *driver) CreateSnapshot(_ context.Context, r *csi.CreateSnapshotRequest) (*csi.CreateSnapshotResponse, error) {
	s := &csi.Snapshot{SourceVolumeId: r.GetSourceVolumeId(), CreationTime: timestamppb.Now(), ReadyToUse: true}
	return &csi.CreateSnapshotResponse{Snapshot: s}, withHandle(volumePrefix, s.SourceVolumeId, r.GetSecrets(), func(c *cluster, volume handle) (err error) {
		if r.GetParameters()["clusterID"] != volume.clusterID {
			return status.Errorf(codes.InvalidArgument, "the VolumeSnapshotClass must have the volume's clusterID %q", volume.clusterID)
		}
		h := newHandle(snapshotPrefix, volume.clusterID, volume.location, r.GetName())
		s.SnapshotId = h.String()
		s.SizeBytes, err = d.backend.snapshot(c, volume, h, r)
		return err
	})
}

func (d *driver) DeleteSnapshot(_ context.Context, r *csi.DeleteSnapshotRequest) (*csi.DeleteSnapshotResponse, error) {
	return &csi.DeleteSnapshotResponse{}, withHandle(snapshotPrefix, r.GetSnapshotId(), r.GetSecrets(), d.backend.remove)
}
