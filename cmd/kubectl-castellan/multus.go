package main

import (
	"context"
	"time"

	"github.com/spf13/cobra"

	"github.com/castellan-storage/castellan/internal/plugin"
)

func multusCmd(c *connection) *cobra.Command {
	var timeout time.Duration
	run := &cobra.Command{
		Use: "run", Short: "Check that all nodes reach the public network; fail if one does not", Args: cobra.NoArgs,
		RunE: c.runE(func(ctx context.Context, p *plugin.Plugin, w plugin.Target, _ []string) error {
			ctx, cancel := context.WithTimeout(ctx, timeout)
			defer cancel()
			return p.CheckNetwork(ctx, w)
		}),
	}
	run.Flags().DurationVar(&timeout, "timeout", 3*time.Minute, "how long to wait for the results")
	validation := &cobra.Command{
		Use: "validation", Short: "Repeat the operator's network checks",
		Long: `Repeat the operator's network checks. The networks come from the CephCluster and the
operator removes its check pods, so there is no config or cleanup command.`,
	}
	validation.AddCommand(run)
	cmd := &cobra.Command{Use: "multus", Short: "Check the networks of a cluster"}
	cmd.AddCommand(validation)
	return cmd
}
