package main

import (
	"context"
	"encoding/json"
	"os"
	"time"

	"github.com/csi-addons/spec/lib/go/replication"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"
)

// printDestination calls GetReplicationDestinationInfo and prints the response
// or the error as one line of JSON.
func printDestination(ctx context.Context, socket, id string, group bool) error {
	c, err := grpc.NewClient("unix://"+socket, grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		return err
	}
	defer func() { _ = c.Close() }()
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	source := &replication.ReplicationSource{Type: &replication.ReplicationSource_Volume{Volume: &replication.ReplicationSource_VolumeSource{VolumeId: id}}}
	if group {
		source.Type = &replication.ReplicationSource_Volumegroup{Volumegroup: &replication.ReplicationSource_VolumeGroupSource{VolumeGroupId: id}}
	}
	r, err := replication.NewControllerClient(c).GetReplicationDestinationInfo(ctx,
		&replication.GetReplicationDestinationInfoRequest{ReplicationSource: source}, grpc.WaitForReady(true))
	return json.NewEncoder(os.Stdout).Encode(map[string]any{
		"code":    status.Code(err).String(),
		"message": status.Convert(err).Message(),
		"volume":  r.GetReplicationDestination().GetVolume().GetVolumeId(),
		"group":   r.GetReplicationDestination().GetVolumegroup().GetVolumeGroupId(),
		"members": r.GetReplicationDestination().GetVolumegroup().GetVolumeIds(),
	})
}
