package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"net"
	"os"
	"strings"
	"sync"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// backend stores volumes in RBD or CephFS. All methods but mount are idempotent.
// Sizes are in bytes.
type backend interface {
	// validate rejects access modes and file systems that the backend lacks.
	validate(*csi.VolumeCapability) error
	// locate returns the ID of the pool or filesystem that a StorageClass names.
	locate(c *cluster, parameters map[string]string) (int64, error)
	// create creates a volume and returns additional PersistentVolume attributes.
	create(c *cluster, volume newVolume) (map[string]string, error)
	// snapshot returns the size needed to restore the snapshot, or 0 if unknown.
	snapshot(c *cluster, volume, snapshot handle, r *csi.CreateSnapshotRequest) (int64, error)
	resize(c *cluster, volume handle, size int64) error
	// remove deletes a volume or a snapshot.
	remove(c *cluster, h handle) error
	// withMetadata opens a volume. It does not call f for one that cannot have metadata.
	withMetadata(c *cluster, volume handle, f func(metadata) error) error
	// publishSecret returns the Secret for attaching and detaching a volume that names none.
	publishSecret(clusterConfig) secretRef
	mount(ctx context.Context, r *csi.NodeStageVolumeRequest) error
	unmount(ctx context.Context, path string) error
}

// newVolume describes a volume to create.
type newVolume struct {
	handle
	// request is the name that Kubernetes chose.
	request string
	// source is the volume or snapshot to copy, or nil.
	source     *handle
	size       int64
	readOnly   bool
	parameters map[string]string
}

// driver implements the CSI identity, controller and node services.
type driver struct {
	csi.UnimplementedIdentityServer
	csi.UnimplementedNodeServer
	csi.UnimplementedControllerServer
	name, node string
	backend    backend
	fencing    bool
	busy       sync.Map // names and IDs with a request in progress
}

func (d *driver) GetPluginInfo(context.Context, *csi.GetPluginInfoRequest) (*csi.GetPluginInfoResponse, error) {
	return &csi.GetPluginInfoResponse{Name: d.name, VendorVersion: "stand-in"}, nil
}

func (d *driver) GetPluginCapabilities(context.Context, *csi.GetPluginCapabilitiesRequest) (*csi.GetPluginCapabilitiesResponse, error) {
	return &csi.GetPluginCapabilitiesResponse{Capabilities: []*csi.PluginCapability{{
		Type: &csi.PluginCapability_Service_{Service: &csi.PluginCapability_Service{Type: csi.PluginCapability_Service_CONTROLLER_SERVICE}},
	}}}, nil
}

func (d *driver) Probe(context.Context, *csi.ProbeRequest) (*csi.ProbeResponse, error) {
	return &csi.ProbeResponse{}, nil
}

// intercept logs failures and rejects a retry while the first attempt still
// runs, because librados calls cannot be canceled.
func (d *driver) intercept(ctx context.Context, request any, info *grpc.UnaryServerInfo, handler grpc.UnaryHandler) (any, error) {
	key := ""
	switch r := request.(type) {
	case interface{ GetVolumeId() string }:
		key = r.GetVolumeId()
	case interface{ GetName() string }:
		key = r.GetName()
	}
	if key != "" {
		if _, busy := d.busy.LoadOrStore(key, true); busy {
			return nil, status.Errorf(codes.Aborted, "another request for %s is in progress", key)
		}
		defer d.busy.Delete(key)
	}
	response, err := handler(ctx, request)
	if err != nil {
		log.Printf("%s %s: %v", info.FullMethod, key, err)
	}
	return response, err
}

// runPlugin serves CSI until ctx is done. In the containers for liveness
// metrics, the OMAP generator and csi-addons it only keeps the pod running.
func runPlugin(ctx context.Context, flags map[string]string) error {
	if flags["type"] == "liveness" || flags["type"] == "controller" || flags["csi-addons-address"] != "" {
		<-ctx.Done()
		return nil
	}
	d := &driver{name: flags["drivername"], node: flags["nodeid"], fencing: flags["enable-fencing"] == "true"}
	switch flags["type"] {
	case "rbd":
		d.backend = &rbdBackend{kernel: hasOwnKernel(d.node)}
	case "cephfs":
		d.backend = &cephfsBackend{kernel: hasOwnKernel(d.node)}
	default:
		return fmt.Errorf("--type=%s is not supported", flags["type"])
	}
	for _, name := range []string{"drivername", "nodeid", "endpoint"} {
		if flags[name] == "" {
			return fmt.Errorf("--%s is required", name)
		}
	}
	if _, err := os.Stat(configDir); err != nil {
		return fmt.Errorf("the cluster configuration is not mounted: %w", err)
	}
	s := grpc.NewServer(grpc.UnaryInterceptor(d.intercept))
	csi.RegisterIdentityServer(s, d)
	if flags["nodeserver"] == "true" {
		csi.RegisterNodeServer(s, d)
	}
	if flags["controllerserver"] == "true" {
		csi.RegisterControllerServer(s, d)
	}
	path := strings.TrimPrefix(flags["endpoint"], "unix://")
	if err := os.Remove(path); ignore(err, os.ErrNotExist) != nil {
		return fmt.Errorf("removing the old socket: %w", err)
	}
	l, err := net.Listen("unix", path)
	if err != nil {
		return err
	}
	defer context.AfterFunc(ctx, s.Stop)()
	return ignore(s.Serve(l), grpc.ErrServerStopped)
}

// ignore returns nil if err is one of the expected errors.
func ignore(err error, expected ...error) error {
	for _, e := range expected {
		if errors.Is(err, e) {
			return nil
		}
	}
	return err
}
