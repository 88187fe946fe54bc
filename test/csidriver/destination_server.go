package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"github.com/csi-addons/spec/lib/go/replication"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// destinationServer answers GetReplicationDestinationInfo, which ceph-csi offers from v3.18, from the
// replicationDestination of config.json. It has no other replication call.
type destinationServer struct {
	replication.UnimplementedControllerServer
	find finder
}

// finder looks up a volume or, with group, a volume group. ENOENT means that it is not where h says.
type finder func(h handle, group bool, secret map[string]string) (found, error)

// found is a volume or volume group in Ceph.
type found struct {
	pool    string
	members []handle
}

// serveDestination serves --endpoint=unix://PATH until ctx ends. With --pool=NAME, it does not ask
// Ceph, and takes every volume to exist in a pool of that name.
func serveDestination(ctx context.Context, args []string) error {
	flags, err := parseFlags(args)
	if err != nil {
		return err
	}
	path, ok := strings.CutPrefix(flags["endpoint"], "unix://")
	if !ok {
		return errors.New("--endpoint=unix://PATH is required")
	}
	server := &destinationServer{find: findInCeph}
	if pool := flags["pool"]; pool != "" {
		server.find = func(handle, bool, map[string]string) (found, error) { return found{pool: pool}, nil }
	}
	if err := os.Remove(path); ignore(err, os.ErrNotExist) != nil {
		return fmt.Errorf("removing the old socket: %w", err)
	}
	l, err := net.Listen("unix", path)
	if err != nil {
		return err
	}
	s := grpc.NewServer()
	replication.RegisterControllerServer(s, server)
	defer context.AfterFunc(ctx, s.Stop)()
	return ignore(s.Serve(l), grpc.ErrServerStopped)
}

func (s *destinationServer) GetReplicationDestinationInfo(
	_ context.Context, r *replication.GetReplicationDestinationInfoRequest,
) (*replication.GetReplicationDestinationInfoResponse, error) {
	var to *replication.ReplicationDestination
	var err error
	if group := r.GetReplicationSource().GetVolumegroup(); group != nil {
		to, err = s.group(group.GetVolumeGroupId(), r.GetSecrets())
	} else {
		to, err = s.volume(r.GetReplicationSource().GetVolume().GetVolumeId(), r.GetSecrets())
	}
	if err != nil {
		return nil, err
	}
	return &replication.GetReplicationDestinationInfoResponse{ReplicationDestination: to}, nil
}

func (s *destinationServer) volume(id string, secret map[string]string) (*replication.ReplicationDestination, error) {
	to, _, err := s.translate(id, false, secret)
	if err != nil {
		return nil, err
	}
	volume := &replication.ReplicationDestination_VolumeDestination{VolumeId: to}
	return &replication.ReplicationDestination{Type: &replication.ReplicationDestination_Volume{Volume: volume}}, nil
}

// group fails if any member does, because a partial answer would look complete.
func (s *destinationServer) group(id string, secret map[string]string) (*replication.ReplicationDestination, error) {
	to, members, err := s.translate(id, true, secret)
	if err != nil {
		return nil, err
	}
	group := &replication.ReplicationDestination_VolumeGroupDestination{VolumeGroupId: to, VolumeIds: map[string]string{}}
	for _, member := range members {
		to, _, err := s.translate(member.String(), false, secret)
		if err != nil {
			return nil, fmt.Errorf("member %s: %w", member, err)
		}
		group.VolumeIds[member.String()] = to
	}
	return &replication.ReplicationDestination{Type: &replication.ReplicationDestination_Volumegroup{Volumegroup: group}}, nil
}

// translate returns the remote handle of the first place that has the volume or group, and a group's
// members. The places are the handle's own and those that cluster-mapping.json leads to.
func (s *destinationServer) translate(id string, group bool, secret map[string]string) (string, []handle, error) {
	h, err := parseHandle(volumePrefix, id)
	if err != nil {
		return "", nil, err
	}
	mapped, err := mappedHandles(h)
	if err != nil {
		return "", nil, err
	}
	profiles, err := readDestinations()
	if err != nil {
		return "", nil, err
	}
	for _, place := range append([]handle{h}, mapped...) {
		i := slices.IndexFunc(profiles, func(p profileDestination) bool { return p.ClusterID == place.clusterID })
		if i < 0 {
			continue
		}
		source, err := s.find(place, group, secret)
		if ignoreErrno(err, syscall.ENOENT) != nil {
			return "", nil, err
		}
		if err != nil {
			continue
		}
		to, err := profiles[i].remote(place, source.pool)
		return to, source.members, err
	}
	return "", nil, status.Errorf(codes.NotFound, "no cluster of config.json has %s", id)
}

// profileDestination is the part of an entry of config.json that a ClientProfileReplication sets.
type profileDestination struct {
	ClusterID              string
	ReplicationDestination *struct {
		RemoteClusterID string
		RBD             struct {
			RemotePoolMapping map[string]struct{ PoolID string }
		}
	}
}

func readDestinations() ([]profileDestination, error) {
	b, err := os.ReadFile(configDir + "/config.json")
	if err != nil {
		return nil, err
	}
	var profiles []profileDestination
	if err := json.Unmarshal(b, &profiles); err != nil {
		return nil, fmt.Errorf("reading config.json: %w", err)
	}
	return profiles, nil
}

// remote returns the handle at the destination. A pool that is not mapped keeps its ID.
func (p profileDestination) remote(h handle, pool string) (string, error) {
	to := p.ReplicationDestination
	if to == nil {
		return "", status.Errorf(codes.Unavailable, "clusterID %q has no replicationDestination", p.ClusterID)
	}
	h.clusterID = to.RemoteClusterID
	if mapping, ok := to.RBD.RemotePoolMapping[pool]; ok {
		id, err := strconv.ParseInt(mapping.PoolID, 10, 64)
		if err != nil {
			return "", fmt.Errorf("reading the remote ID of pool %s: %w", pool, err)
		}
		h.location = id
	}
	return h.String(), nil
}
