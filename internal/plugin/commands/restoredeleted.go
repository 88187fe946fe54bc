package commands

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/plugin/restoredeleted"
)

func restoreDeletedCmd(c *connection) *cobra.Command {
	var confirm string
	cmd := c.verb(&cobra.Command{
		Use: "restore-deleted [RESOURCE [NAME]]", Short: "Undo the deletions that have not finished", Args: cobra.MaximumNArgs(2),
		Long: "Without arguments, it restores every resource of the cluster whose deletion still waits, such as after a prune.\n" +
			"With a kind and a name, it restores only that resource.",
		Example:           "  kubectl castellan -n rook-ceph restore-deleted\n  kubectl castellan -n rook-ceph restore-deleted cephblockpools replicapool",
		ValidArgsFunction: c.completeFirst(cephResources),
	}, func(ctx context.Context, p *plugin.Plugin, target plugin.Target, args []string) (plugin.Outcome, error) {
		args = append(args, "", "") // both arguments are optional
		resource := args[0]
		name := args[1]
		return restoredeleted.Run(ctx, p, target, resource, name, confirmationOrAuto(confirm, restoredeleted.Confirmation))
	})
	return withTimeoutFlag(repairTimeout, withConfirmFlag(&confirm, cmd))
}
