package commands

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/plugin/status"
)

func statusCmd(c *connection) *cobra.Command {
	cmd := &cobra.Command{Use: "status", Short: "Show what is wrong and what to do, then health, capacity and upgrades", Args: cobra.NoArgs}
	devices := cmd.Flags().Bool("devices", false, "list every device of every node, and why it is or is not used")
	pools := cmd.Flags().Bool("pools", false, "list every pool, its usable capacity, and whether it could recover from losing its largest failure domain")
	watch := cmd.Flags().BoolP("watch", "w", false, "first show progress and time left until all rollouts have ended")

	c.verb(cmd, func(ctx context.Context, p *plugin.Plugin, target plugin.Target, _ []string) (status.View, error) {
		if *watch {
			if err := status.Watch(ctx, p, target); err != nil {
				return status.View{}, err
			}
		}

		defer whileSlow(p, "Waiting for Kubernetes and Ceph")()
		view, err := status.Read(ctx, p, target)
		view.AllDevices = *devices
		view.AllPools = *pools
		if *pools && err == nil {
			view.ReadPromises(ctx, p)
		}
		return view, err
	})

	cmd.MarkFlagsMutuallyExclusive("watch", "output")
	return cmd
}
