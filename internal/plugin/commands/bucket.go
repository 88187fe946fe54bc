package commands

import (
	"context"
	"errors"
	"time"

	"github.com/spf13/cobra"

	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/plugin/bucket"
)

func bucketCmd(c *connection) *cobra.Command {
	cmd := &cobra.Command{Use: "bucket", Short: "List, undelete and purge the buckets of deleted claims"}
	list := c.verb(&cobra.Command{Use: "ls", Short: "List the kept buckets; -n is their claims' or store's namespace", Args: cobra.NoArgs}, noArgs(bucket.List))
	cmd.AddCommand(list, undeleteBucketCmd(c), purgeBucketCmd(c))
	return cmd
}

func undeleteBucketCmd(c *connection) *cobra.Command {
	cmd := &cobra.Command{Use: "undelete NAME", Short: "Give a kept bucket to a claim", Args: cobra.ExactArgs(1)}
	to := cmd.Flags().String("to", "", "NAME or NAMESPACE/NAME of a new or pending claim (default: the former claim)")

	return withTimeoutFlag(2*time.Minute, c.verb(cmd, func(ctx context.Context, p *plugin.Plugin, target plugin.Target, args []string) (plugin.Outcome, error) {
		return bucket.Undelete(ctx, p, target, args[0], *to)
	}))
}

func purgeBucketCmd(c *connection) *cobra.Command {
	var confirm string
	cmd := &cobra.Command{Use: "purge NAME|--all", Short: "Delete a kept bucket with its objects"}
	withConfirmFlag(&confirm, cmd)
	all := cmd.Flags().Bool("all", false, "purge all that bucket ls lists, except those with the policy Retain")

	cmd.Args = cobra.MatchAll(cobra.MaximumNArgs(1), func(_ *cobra.Command, args []string) error {
		named := len(args) == 1
		switch {
		case *all == named:
			return errors.New("name a kept bucket as bucket ls does, or pass --all")
		case *all && c.cluster != "":
			return errors.New("--all does not select by --ceph-cluster: name the cluster's namespace with -n")
		}
		return nil
	})

	return c.verb(cmd, func(ctx context.Context, p *plugin.Plugin, target plugin.Target, args []string) (plugin.Outcome, error) {
		if *all {
			return bucket.PurgeAll(ctx, p, target, confirm)
		}
		return bucket.Purge(ctx, p, target, args[0], confirm)
	})
}
