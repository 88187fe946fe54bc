package main

import (
	"context"
	"time"

	"github.com/spf13/cobra"

	"github.com/castellan-storage/castellan/internal/plugin"
)

func clusterCmd(c *connection) *cobra.Command {
	var force bool
	stop := verb(c, &cobra.Command{Use: "stop", Short: "Stop all Ceph daemons in order, once no pod uses a volume", Args: cobra.NoArgs},
		func(ctx context.Context, p *plugin.Plugin, w plugin.Target, _ []string) (plugin.Outcome, error) {
			return p.StopCluster(ctx, w, force)
		})
	stop.Flags().BoolVar(&force, "force", false, "wait neither for pods nor for Ceph; their I/O hangs until the start")
	start := verb(c, &cobra.Command{Use: "start", Short: "Start a stopped cluster, or cancel a stop", Args: cobra.NoArgs}, noArgs((*plugin.Plugin).StartCluster))
	cmd := &cobra.Command{Use: "cluster", Short: "Stop and start a whole cluster"}
	cmd.AddCommand(withTimeoutFlag(0, stop), withTimeoutFlag(0, start))
	return cmd
}

func nodeMaintenanceCmd(c *connection) *cobra.Command {
	start := verb(c, &cobra.Command{Use: "start NODE", Short: "Keep a node's OSDs in and its mon in place, however long it is down", Args: cobra.ExactArgs(1)},
		func(ctx context.Context, p *plugin.Plugin, w plugin.Target, args []string) (plugin.Outcome, error) {
			return p.StartNodeMaintenance(ctx, w, args[0])
		})
	stop := verb(c, &cobra.Command{Use: "stop NODE", Short: "End that, so that the usual timeouts apply", Args: cobra.ExactArgs(1)},
		func(ctx context.Context, p *plugin.Plugin, w plugin.Target, args []string) (plugin.Outcome, error) {
			return p.StopNodeMaintenance(ctx, w, args[0])
		})
	cmd := &cobra.Command{Use: "maintenance", Short: "Take a node down without rebalancing or mon failover"}
	cmd.AddCommand(withTimeoutFlag(time.Minute, start), stop)
	return cmd
}
