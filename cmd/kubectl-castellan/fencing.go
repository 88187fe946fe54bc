package main

import (
	"context"
	"time"

	"github.com/spf13/cobra"

	"github.com/castellan-storage/castellan/internal/plugin"
)

// fencingCmds returns "node fence" and "node unfence".
func fencingCmds(c *connection) []*cobra.Command {
	var confirmation string
	fence := verb(c, &cobra.Command{Use: "fence NODE", Short: "Cut a lost node off from Ceph, and let its volumes move", Args: cobra.ExactArgs(1)},
		func(ctx context.Context, p *plugin.Plugin, w plugin.Target, args []string) (plugin.Outcome, error) {
			return p.FenceNode(ctx, w, args[0], confirmation)
		})
	unfence := verb(c, &cobra.Command{Use: "unfence NODE", Short: "Remove the blocklist entries of a machine that is gone for good", Args: cobra.ExactArgs(1)},
		func(ctx context.Context, p *plugin.Plugin, w plugin.Target, args []string) (plugin.Outcome, error) {
			return p.UnfenceNode(ctx, w, args[0], confirmation)
		})
	cmds := []*cobra.Command{fence, unfence}
	for _, cmd := range cmds {
		withConfirmFlag(&confirmation, withTimeoutFlag(2*time.Minute, cmd))
	}
	return cmds
}
