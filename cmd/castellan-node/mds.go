package main

import (
	"context"
	"encoding/json"
	"time"

	"github.com/spf13/cobra"

	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/node/pod/asok"
)

// handoverTimeout limits how long a terminating MDS waits for its successor. It outlasts an election of the mons, which takes
// up to 18 s, and leaves the MDS time to notify the mons within the pod's grace period of 30 s.
const handoverTimeout = 24 * time.Second

// mdsCmd groups the commands of MDS pods.
func mdsCmd() *cobra.Command {
	cmd := &cobra.Command{Use: "mds", Short: "Commands for MDS pods"}
	cmd.AddCommand(&cobra.Command{
		// This is the preStop hook. It keeps the active MDS serving until the mons have moved its rank, which they do when the
		// next pod registers under the same name. That can take a while: a drain may also stop a mon, and the other mons commit
		// nothing until they have held an election.
		Use: "await-handover ID", Short: "Wait until an active MDS has lost its rank", Args: cobra.ExactArgs(1),
		Run: func(cmd *cobra.Command, args []string) {
			awaitHandover(cmd.Context(), asok.Path("mds", args[0]))
		},
	}, &cobra.Command{
		// If the old and the new pod are on one node, they use the same path for the admin socket. The old daemon removes
		// the socket when it exits, so the new daemon must not create it before then.
		Use: "start ID -- COMMAND...", Short: "Run an MDS once its predecessor has left the node", Args: cobra.MinimumNArgs(2),
		RunE: func(cmd *cobra.Command, args []string) error {
			predecessorRuns := func() bool { return asok.Probe("mds", args[0], time.Second) == nil }
			waitWhile(cmd.Context(), handoverTimeout+6*time.Second, predecessorRuns) // the predecessor's whole grace period
			if err := cmd.Context().Err(); err != nil {
				return err
			}
			return execProgram(args[1:])
		},
	})
	return cmd
}

// awaitHandover waits while the MDS at this admin socket keeps its rank, if it is active.
func awaitHandover(ctx context.Context, socket string) {
	// "status" is sent only once. It reads the MDS map without a lock, so it can crash a daemon that is receiving a new map,
	// as in every handover.
	if askMDS(socket, "status")["state"] != "up:active" {
		return
	}

	// "cache status" takes the lock, and only a daemon with a rank has a cache.
	waitWhile(ctx, handoverTimeout, func() bool { return askMDS(socket, "cache status")["pool"] != nil })
}

// askMDS returns the fields of an MDS's reply. There are none if it fails or does not answer: such a daemon serves nobody.
func askMDS(socket, command string) (fields map[string]any) {
	reply, _ := asok.Query(socket, command, 2*time.Second)
	_ = json.Unmarshal(ceph.StandardJSON(reply), &fields)
	return fields
}

// waitWhile returns once condition is false, timeout has passed or ctx has ended.
//
// It polls often for the sake of await-handover. An MDS that has lost its rank restarts itself, and would displace its
// successor unless it is terminated first.
func waitWhile(ctx context.Context, timeout time.Duration, condition func() bool) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	for tick := time.Tick(50 * time.Millisecond); ctx.Err() == nil && condition(); {
		<-tick
	}
}
