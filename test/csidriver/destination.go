package main

import (
	"context"
	"encoding/json"
	"io"
	"os"
	"path/filepath"
	"time"

	"github.com/csi-addons/spec/lib/go/replication"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"
)

// printDestination calls GetReplicationDestinationInfo and prints the response
// or the error as one line of JSON. args are SOCKET HANDLE [SECRET], where SECRET
// is the directory of a mounted Secret, which is sent along as csi-addons does.
func printDestination(ctx context.Context, out io.Writer, args []string, group bool) error {
	if len(args) < 2 || len(args) > 3 {
		return errUsage
	}
	socket := args[0]
	id := args[1]
	secret := map[string]string{}
	if len(args) == 3 {
		for _, key := range []string{"userID", "userKey"} {
			value, err := os.ReadFile(filepath.Join(args[2], key))
			if err != nil {
				return err
			}
			secret[key] = string(value)
		}
	}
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
		&replication.GetReplicationDestinationInfoRequest{ReplicationSource: source, Secrets: secret}, grpc.WaitForReady(true))
	return json.NewEncoder(out).Encode(map[string]any{
		"code":    status.Code(err).String(),
		"message": status.Convert(err).Message(),
		"volume":  r.GetReplicationDestination().GetVolume().GetVolumeId(),
		"group":   r.GetReplicationDestination().GetVolumegroup().GetVolumeGroupId(),
		"members": r.GetReplicationDestination().GetVolumegroup().GetVolumeIds(),
	})
}
