package main

import (
	"context"
	"time"

	"github.com/spf13/cobra"

	"github.com/castellan-storage/castellan/internal/plugin"
)

func multusCmd(c *connection) *cobra.Command {
	var timeout time.Duration
	var format plugin.Format
	run := &cobra.Command{
		Use: "run", Short: "Check that all nodes reach the public network; fail if one does not", Args: cobra.NoArgs,
		RunE: c.runE(func(ctx context.Context, p *plugin.Plugin, w plugin.Target, _ []string) error {
			ctx, cancel := context.WithTimeout(ctx, timeout)
			defer cancel()
			return p.CheckNetwork(ctx, w, format)
		}),
	}
	run.Flags().DurationVar(&timeout, "timeout", 3*time.Minute, "how long to wait for the results")
	config := verb(c, &cobra.Command{Use: "config", Short: "Print the networks that run checks; they are set in the CephCluster", Args: cobra.NoArgs},
		func(ctx context.Context, p *plugin.Plugin, w plugin.Target, _ []string) (plugin.NetworkConfig, error) {
			return p.NetworkConfig(ctx, w)
		})
	cleanup := verb(c, &cobra.Command{Use: "cleanup", Short: "Delete check pods that are stuck or that a stopped operator has left", Args: cobra.NoArgs},
		func(ctx context.Context, p *plugin.Plugin, w plugin.Target, _ []string) (plugin.Outcome, error) {
			return p.DeleteNetworkChecks(ctx, w)
		})
	validation := &cobra.Command{Use: "validation", Short: "Repeat the operator's network checks"}
	validation.AddCommand(withOutput(&format, run), config, cleanup)
	cmd := &cobra.Command{Use: "multus", Short: "Check the networks of a cluster"}
	cmd.AddCommand(validation)
	return cmd
}
