package commands

import (
	"context"

	"github.com/spf13/cobra"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/recovery/maintenance"
)

func maintenanceCmd(c *connection) *cobra.Command {
	var opt maintenance.Options
	complete := c.completeFirst(onManagedCluster(func(ctx context.Context, p *plugin.Plugin, cluster *cephv1.CephCluster, _ []string) ([]string, error) {
		return maintenance.Daemons(ctx, p.Recovering(cluster))
	}))

	start := c.verb(&cobra.Command{
		Use: "start DAEMON", Short: "Stop a mon or OSD and start an idle pod with its store", Args: cobra.ExactArgs(1), ValidArgsFunction: complete,
		Example: "  kubectl castellan maintenance start osd.3\n  kubectl castellan maintenance start rook-ceph-mon-a",
	}, onManagedCluster(func(ctx context.Context, p *plugin.Plugin, cluster *cephv1.CephCluster, args []string) (plugin.Outcome, error) {
		return maintenance.Start(ctx, p.Recovering(cluster), args[0], opt)
	}))
	start.Flags().StringVar(&opt.Image, "alternate-image", "", "image of the pod (default: the daemon's)")
	start.Flags().BoolVar(&opt.SkipInit, "skip-init", false, "omit the init containers, for an OSD that cannot be activated")

	stop := c.verb(&cobra.Command{Use: "stop DAEMON", Short: "Remove that pod and start the daemon", Args: cobra.ExactArgs(1), ValidArgsFunction: complete},
		onManagedCluster(func(ctx context.Context, p *plugin.Plugin, cluster *cephv1.CephCluster, args []string) (plugin.Outcome, error) {
			return maintenance.Stop(ctx, p.Recovering(cluster), args[0])
		}))

	cmd := &cobra.Command{Use: "maintenance", Short: "Work on the store of a stopped mon or OSD"}
	cmd.AddCommand(withTimeoutFlag(repairTimeout, withConfirmFlag(&opt.Confirm, start)), withTimeoutFlag(repairTimeout, stop))
	return cmd
}
