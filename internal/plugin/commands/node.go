package commands

import (
	"context"
	"time"

	"github.com/spf13/cobra"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/plugin/node"
	"github.com/castellan-storage/castellan/internal/plugin/osd"
)

// fencingCmds returns "node fence" and "node unfence".
func fencingCmds(c *connection) []*cobra.Command {
	var confirmation string
	fence := c.verb(&cobra.Command{Use: "fence NODE", Short: "Cut a lost node off from Ceph, and let its volumes move", Args: cobra.ExactArgs(1)},
		onManagedCluster(func(ctx context.Context, p *plugin.Plugin, cluster *cephv1.CephCluster, args []string) (plugin.Outcome, error) {
			return node.Fence(ctx, p, cluster, args[0], confirmation)
		}))

	unfence := c.verb(&cobra.Command{Use: "unfence NODE", Short: "Remove the blocklist entries of a machine that is gone for good", Args: cobra.ExactArgs(1)},
		onManagedCluster(func(ctx context.Context, p *plugin.Plugin, cluster *cephv1.CephCluster, args []string) (plugin.Outcome, error) {
			return node.Unfence(ctx, p, cluster, args[0], confirmation)
		}))

	cmds := []*cobra.Command{fence, unfence}
	for _, cmd := range cmds {
		withConfirmFlag(&confirmation, withTimeoutFlag(2*time.Minute, cmd))
	}
	return cmds
}

func nodeCmd(c *connection) *cobra.Command {
	cmd := &cobra.Command{Use: "node", Short: "Remove or fence a node, or take it down for maintenance"}
	cmd.AddCommand(removeNodeCmd(c), nodeMaintenanceCmd(c))
	cmd.AddCommand(fencingCmds(c)...)
	return cmd
}

func removeNodeCmd(c *connection) *cobra.Command {
	var removal osd.Removal
	return withRemovalFlagsAndCancel(&removal, "a node", &cobra.Command{
		Use: "remove HOSTNAME", Short: "Take the OSDs, mon and fence of a node out of the cluster", Args: cobra.ExactArgs(1),
		RunE: c.runOnManagedCluster(func(ctx context.Context, p *plugin.Plugin, cluster *cephv1.CephCluster, args []string) error {
			removal.Host = args[0]
			return node.Remove(ctx, p, cluster, removal)
		}),
	})
}

func nodeMaintenanceCmd(c *connection) *cobra.Command {
	start := c.verb(&cobra.Command{Use: "start NODE", Short: "Keep a node's OSDs in and its mon in place, however long it is down", Args: cobra.ExactArgs(1)},
		onManagedCluster(func(ctx context.Context, p *plugin.Plugin, cluster *cephv1.CephCluster, args []string) (plugin.Outcome, error) {
			return node.StartMaintenance(ctx, p, cluster, args[0])
		}))

	stop := c.verb(&cobra.Command{Use: "stop NODE", Short: "End that, so that the usual timeouts apply", Args: cobra.ExactArgs(1)},
		onManagedCluster(func(ctx context.Context, p *plugin.Plugin, cluster *cephv1.CephCluster, args []string) (plugin.Outcome, error) {
			return node.StopMaintenance(ctx, p, cluster, args[0])
		}))

	cmd := &cobra.Command{Use: "maintenance", Short: "Take a node down without rebalancing or mon failover"}
	cmd.AddCommand(withTimeoutFlag(time.Minute, start), stop)
	return cmd
}
