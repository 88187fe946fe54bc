package commands

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/plugin/csi"
)

func csiCmd(c *connection) *cobra.Command {
	cmd := &cobra.Command{Use: "csi", Short: "Inspect CSI volumes"}
	cmd.AddCommand(&cobra.Command{
		Use: "destination HANDLE", Short: "Show where a replicated volume is found in the other cluster, and why", Args: cobra.ExactArgs(1),
		Example: "  kubectl castellan csi destination $(kubectl get pv NAME -o jsonpath='{.spec.csi.volumeHandle}')",
		RunE: c.runE(func(ctx context.Context, p *plugin.Plugin, target plugin.Target, args []string) error {
			return csi.Destination(ctx, p, target, args[0])
		}),
	})
	return cmd
}
