package commands

import (
	"context"
	"strings"

	"github.com/spf13/cobra"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/plugin/cluster"
)

func clusterCmd(c *connection) *cobra.Command {
	var force bool
	stop := c.verb(&cobra.Command{Use: "stop", Short: "Stop all Ceph daemons in order, once no pod uses a volume", Args: cobra.NoArgs},
		onManagedCluster(func(ctx context.Context, p *plugin.Plugin, selected *cephv1.CephCluster, _ []string) (plugin.Outcome, error) {
			return cluster.Stop(ctx, p, selected, force)
		}))
	stop.Flags().BoolVar(&force, "force", false, "wait neither for pods nor for Ceph; their I/O hangs until the start")

	start := c.verb(&cobra.Command{Use: "start", Short: "Start a stopped cluster, or cancel a stop", Args: cobra.NoArgs},
		onManagedCluster(clusterOnly(cluster.Start)))
	cmd := &cobra.Command{Use: "cluster", Short: "Stop and start a whole cluster"}
	cmd.AddCommand(withTimeoutFlag(noTimeout, stop), withTimeoutFlag(noTimeout, start))
	return cmd
}

func destroyCmd(c *connection) *cobra.Command {
	var confirm string
	cmd := c.verb(&cobra.Command{
		Use: "destroy-cluster [FSID]", Short: "Delete a cluster with all its data, and wait until its disks are wiped", Args: cobra.MaximumNArgs(1),
	}, onManagedCluster(func(ctx context.Context, p *plugin.Plugin, selected *cephv1.CephCluster, args []string) (plugin.Outcome, error) {
		fsid := strings.Join(args, "") // "" without an argument
		return cluster.Destroy(ctx, p, selected, fsid, confirmationOrAuto(confirm, cluster.ConfirmDestroy))
	}))
	return withTimeoutFlag(noTimeout, withConfirmFlag(&confirm, cmd))
}
