package main

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/plugin/cluster"
)

func clusterCmd(c *connection) *cobra.Command {
	var force bool
	stop := verb(c, &cobra.Command{Use: "stop", Short: "Stop all Ceph daemons in order, once no pod uses a volume", Args: cobra.NoArgs},
		func(ctx context.Context, p *plugin.Plugin, w plugin.Target, _ []string) (plugin.Outcome, error) {
			return cluster.Stop(ctx, p, w, force)
		})
	stop.Flags().BoolVar(&force, "force", false, "wait neither for pods nor for Ceph; their I/O hangs until the start")

	start := verb(c, &cobra.Command{Use: "start", Short: "Start a stopped cluster, or cancel a stop", Args: cobra.NoArgs}, noArgs(cluster.Start))
	cmd := &cobra.Command{Use: "cluster", Short: "Stop and start a whole cluster"}
	cmd.AddCommand(withTimeoutFlag(0, stop), withTimeoutFlag(0, start))
	return cmd
}

func destroyCmd(c *connection) *cobra.Command {
	var confirm string
	return withTimeoutFlag(0, withConfirmFlag(&confirm, verb(c, &cobra.Command{
		Use: "destroy-cluster", Short: "Delete a cluster with all its data, and wait until its disks are wiped", Args: cobra.NoArgs,
	}, func(ctx context.Context, p *plugin.Plugin, w plugin.Target, _ []string) (plugin.Outcome, error) {
		return cluster.Destroy(ctx, p, w, orSkipped(confirm, cluster.ConfirmDestroy))
	})))
}
