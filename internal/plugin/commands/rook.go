package commands

import (
	"context"
	"strings"

	"github.com/spf13/cobra"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/plugin/osd"
	"github.com/castellan-storage/castellan/internal/plugin/rook"
)

// rookCmd has the commands that Rook's plugin groups under this name.
func rookCmd(c *connection) *cobra.Command {
	status := c.verb(&cobra.Command{
		Use: "status [all|RESOURCE]", Short: "Print the status of resources (default: cephclusters)", Args: cobra.MaximumNArgs(1),
		ValidArgsFunction: c.completeFirst(cephResources),
	}, func(ctx context.Context, p *plugin.Plugin, target plugin.Target, args []string) (rook.Statuses, error) {
		resource := "cephclusters"
		if len(args) > 0 {
			resource = args[0]
		}
		return rook.Status(ctx, p, target, resource)
	})

	// --json shares the value of -o, and sets it to "json".
	format := status.Flags().Lookup("output").Value
	jsonFlag := status.Flags().VarPF(format, "json", "", "the same as -o json")
	jsonFlag.NoOptDefVal = "json"

	cmd := &cobra.Command{Use: "rook", Short: "Commands with the names of Rook's plugin"}
	cmd.AddCommand(status, purgeCmd(c), versionCmd(c))
	return cmd
}

func purgeCmd(c *connection) *cobra.Command {
	removal := osd.Removal{}
	cmd := c.verb(&cobra.Command{
		Use: "purge-osd ID[,ID...]", Short: "Remove OSDs that are down, as osd remove --watch does",
		Args: cobra.MatchAll(cobra.ExactArgs(1), func(_ *cobra.Command, args []string) (err error) {
			removal.IDs, err = osdIDs(strings.Split(args[0], ","))
			return err
		}),
	}, onManagedCluster(func(ctx context.Context, p *plugin.Plugin, cluster *cephv1.CephCluster, _ []string) (plugin.Outcome, error) {
		removal.Confirm = confirmationOrAuto(removal.Confirm, removal.Confirmation())
		return osd.RemoveStopped(ctx, p, cluster, removal)
	}))

	cmd.Flags().BoolVar(&removal.Force, "force", false, "replace an OSD in place if its data has nowhere to go")
	cmd.Flags().BoolVar(&removal.PreservePVCs, "preserve-pvc", false, "keep the PVCs of the OSDs")
	return withConfirmFlag(&removal.Confirm, cmd)
}
