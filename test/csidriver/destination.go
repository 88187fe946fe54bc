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
func printDestination(ctx context.Context, socket, volumeID string) error {
	c, err := grpc.NewClient("unix://"+socket, grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		return err
	}
	defer func() { _ = c.Close() }()
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	r, err := replication.NewControllerClient(c).GetReplicationDestinationInfo(ctx, &replication.GetReplicationDestinationInfoRequest{
		ReplicationSource: &replication.ReplicationSource{Type: &replication.ReplicationSource_Volume{Volume: &replication.ReplicationSource_VolumeSource{VolumeId: volumeID}}},
	}, grpc.WaitForReady(true))
	return json.NewEncoder(os.Stdout).Encode(map[string]string{
		"code":    status.Code(err).String(),
		"message": status.Convert(err).Message(),
		"volume":  r.GetReplicationDestination().GetVolume().GetVolumeId(),
	})
}
