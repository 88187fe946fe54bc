package main

import (
	"context"
	"encoding/json"
	"time"

	"github.com/spf13/cobra"

	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/node/pod/asok"
)

// handoverTimeout outlasts the mons' election, which takes up to 18 s, and leaves an MDS time to
// notify the mons within the pod's grace period of 30 s.
const handoverTimeout = 24 * time.Second

// mdsCmd groups the commands of MDS pods.
func mdsCmd() *cobra.Command {
	cmd := &cobra.Command{Use: "mds", Short: "Commands for MDS pods"}
	cmd.AddCommand(&cobra.Command{
		// The preStop hook. A drain also stops a mon, and the others commit nothing until they have held an
		// election. The MDS serves meanwhile. The mons move its rank when the next pod registers under its name.
		Use: "await-handover ID", Short: "Wait until an active MDS has lost its rank", Args: cobra.ExactArgs(1),
		Run: func(cmd *cobra.Command, args []string) {
			waitWhile(cmd.Context(), handoverTimeout, func() bool { return mdsActive(asok.Path("mds", args[0])) })
		},
	}, &cobra.Command{
		// On one node, both pods use the same admin socket, and the earlier daemon removes it when it exits.
		Use: "start ID -- COMMAND...", Short: "Run an MDS once its predecessor has left the node", Args: cobra.MinimumNArgs(2),
		RunE: func(cmd *cobra.Command, args []string) error {
			waitWhile(cmd.Context(), handoverTimeout+6*time.Second, func() bool { return asok.Probe("mds", args[0], time.Second) == nil })
			if err := cmd.Context().Err(); err != nil {
				return err
			}
			return execProgram(args[1:])
		},
	})
	return cmd
}

// mdsActive is false for a daemon that does not answer, because it serves nobody.
func mdsActive(socket string) bool {
	var status struct {
		State string `json:"state"`
	}
	reply, err := asok.Query(socket, "status", 2*time.Second)
	return err == nil && json.Unmarshal(ceph.StandardJSON(reply), &status) == nil && status.State == "up:active"
}

// waitWhile polls often: an MDS that has lost its rank restarts itself, and would then displace its successor.
func waitWhile(ctx context.Context, timeout time.Duration, condition func() bool) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	for tick := time.Tick(50 * time.Millisecond); ctx.Err() == nil && condition(); {
		<-tick
	}
}
