package commands

import (
	"context"
	"time"

	"github.com/spf13/cobra"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/plugin/multus"
)

func multusCmd(c *connection) *cobra.Command {
	run := &cobra.Command{Use: "run", Short: "Check that all nodes reach the public network; exit with 2 if one does not", Args: cobra.NoArgs}
	timeout := run.Flags().Duration("timeout", 3*time.Minute, "how long to wait for the results")
	check := onCluster(func(ctx context.Context, p *plugin.Plugin, cluster *cephv1.CephCluster, _ []string) (multus.NetworkReport, error) {
		ctx, cancel := context.WithTimeout(ctx, *timeout)
		defer cancel()
		return multus.Run(ctx, p, cluster)
	})

	config := &cobra.Command{Use: "config", Short: "Print the networks that run checks; they are set in the CephCluster", Args: cobra.NoArgs}
	cleanup := &cobra.Command{Use: "cleanup", Short: "Delete check pods that are stuck or that a stopped operator has left", Args: cobra.NoArgs}

	validation := &cobra.Command{Use: "validation", Short: "Repeat the operator's network checks"}
	validation.AddCommand(
		c.verb(run, check),
		c.verb(config, onCluster(clusterOnly(multus.Config))),
		c.verb(cleanup, onCluster(clusterOnly(multus.Cleanup))),
	)

	cmd := &cobra.Command{Use: "multus", Short: "Check the networks of a cluster"}
	cmd.AddCommand(validation)
	return cmd
}
