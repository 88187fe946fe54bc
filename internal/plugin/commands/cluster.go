package commands

import (
	"context"
	"strings"

	"github.com/spf13/cobra"

	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/plugin/cluster"
)

func clusterCmd(c *connection) *cobra.Command {
	var force bool
	stop := c.verb(&cobra.Command{Use: "stop", Short: "Stop all Ceph daemons in order, once no pod uses a volume", Args: cobra.NoArgs},
		func(ctx context.Context, p *plugin.Plugin, target plugin.Target, _ []string) (plugin.Outcome, error) {
			return cluster.Stop(ctx, p, target, force)
		})
	stop.Flags().BoolVar(&force, "force", false, "wait neither for pods nor for Ceph; their I/O hangs until the start")

	start := c.verb(&cobra.Command{Use: "start", Short: "Start a stopped cluster, or cancel a stop", Args: cobra.NoArgs}, noArgs(cluster.Start))
	cmd := &cobra.Command{Use: "cluster", Short: "Stop and start a whole cluster"}
	cmd.AddCommand(withTimeoutFlag(noTimeout, stop), withTimeoutFlag(noTimeout, start))
	return cmd
}

func destroyCmd(c *connection) *cobra.Command {
	var confirm string
	cmd := c.verb(&cobra.Command{
		Use: "destroy-cluster [FSID]", Short: "Delete a cluster with all its data, and wait until its disks are wiped", Args: cobra.MaximumNArgs(1),
	}, func(ctx context.Context, p *plugin.Plugin, target plugin.Target, args []string) (plugin.Outcome, error) {
		fsid := strings.Join(args, "") // "" without an argument
		return cluster.Destroy(ctx, p, target, fsid, confirmationOrAuto(confirm, cluster.ConfirmDestroy))
	})
	return withTimeoutFlag(noTimeout, withConfirmFlag(&confirm, cmd))
}
