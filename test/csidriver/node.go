package main

import (
	"context"
	"fmt"
	"os"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"golang.org/x/sys/unix"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

func (d *driver) NodeGetInfo(context.Context, *csi.NodeGetInfoRequest) (*csi.NodeGetInfoResponse, error) {
	return &csi.NodeGetInfoResponse{NodeId: d.node}, nil
}

func (d *driver) NodeGetCapabilities(context.Context, *csi.NodeGetCapabilitiesRequest) (*csi.NodeGetCapabilitiesResponse, error) {
	types := []csi.NodeServiceCapability_RPC_Type{csi.NodeServiceCapability_RPC_STAGE_UNSTAGE_VOLUME}
	if _, block := d.backend.(*rbdBackend); block {
		types = append(types, csi.NodeServiceCapability_RPC_EXPAND_VOLUME)
	}
	r := &csi.NodeGetCapabilitiesResponse{}
	for _, t := range types {
		r.Capabilities = append(r.Capabilities, &csi.NodeServiceCapability{
			Type: &csi.NodeServiceCapability_Rpc{Rpc: &csi.NodeServiceCapability_RPC{Type: t}},
		})
	}
	return r, nil
}

func (d *driver) NodeStageVolume(ctx context.Context, r *csi.NodeStageVolumeRequest) (*csi.NodeStageVolumeResponse, error) {
	mounted, err := isMounted(r.GetStagingTargetPath())
	if err != nil || mounted {
		return &csi.NodeStageVolumeResponse{}, err
	}
	if err := d.recordClient(r); err != nil {
		return nil, err
	}
	return &csi.NodeStageVolumeResponse{}, d.backend.mount(ctx, r)
}

func (d *driver) NodeUnstageVolume(ctx context.Context, r *csi.NodeUnstageVolumeRequest) (*csi.NodeUnstageVolumeResponse, error) {
	err := d.backend.unmount(ctx, r.GetStagingTargetPath())
	if err == nil && hasOwnKernel(d.node) {
		err = unmapImage(r.GetVolumeId())
	}
	return &csi.NodeUnstageVolumeResponse{}, err
}

func (d *driver) NodePublishVolume(_ context.Context, r *csi.NodePublishVolumeRequest) (*csi.NodePublishVolumeResponse, error) {
	staging, target := r.GetStagingTargetPath(), r.GetTargetPath()
	// Without this check a pod could write to the node's own disk.
	if staged, err := isMounted(staging); err != nil {
		return nil, err
	} else if !staged {
		return nil, status.Errorf(codes.FailedPrecondition, "nothing is mounted at %s", staging)
	}
	if err := os.MkdirAll(target, 0o750); err != nil {
		return nil, err
	}
	mounted, err := isMounted(target)
	if err == nil && !mounted {
		// The container runtime enforces readOnly.
		err = os.NewSyscallError("mount", unix.Mount(staging, target, "", unix.MS_BIND, ""))
	}
	return &csi.NodePublishVolumeResponse{}, err
}

func (d *driver) NodeUnpublishVolume(_ context.Context, r *csi.NodeUnpublishVolumeRequest) (*csi.NodeUnpublishVolumeResponse, error) {
	if err := unmount(r.GetTargetPath()); err != nil {
		return nil, err
	}
	return &csi.NodeUnpublishVolumeResponse{}, ignore(os.Remove(r.GetTargetPath()), os.ErrNotExist)
}

func (d *driver) NodeExpandVolume(_ context.Context, r *csi.NodeExpandVolumeRequest) (*csi.NodeExpandVolumeResponse, error) {
	return &csi.NodeExpandVolumeResponse{}, growMounted(r.GetVolumePath())
}

func isMounted(path string) (bool, error) {
	var s unix.Statx_t
	if err := unix.Statx(unix.AT_FDCWD, path, 0, 0, &s); err != nil {
		return false, fmt.Errorf("checking for a mount at %s: %w", path, err)
	}
	return s.Attributes&unix.STATX_ATTR_MOUNT_ROOT != 0, nil
}

func unmount(path string) error {
	return os.NewSyscallError("umount", ignore(unix.Unmount(path, 0), unix.EINVAL, unix.ENOENT))
}
