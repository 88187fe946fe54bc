package commands

import (
	"context"
	"time"

	"github.com/spf13/cobra"

	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/plugin/multisite"
)

func multisiteCmd(c *connection) *cobra.Command {
	cmd := &cobra.Command{Use: "multisite", Short: "Fail over between the zones of a realm, and rotate its keys"}
	cmd.AddCommand(failoverCmd(c), rotateKeysCmd(c))
	return cmd
}

func failoverCmd(c *connection) *cobra.Command {
	var confirmation string
	cmd := &cobra.Command{
		Use: "failover ZONE", Short: "Make a zone of this cluster the master of its realm", Args: cobra.ExactArgs(1),
		Example: `  kubectl castellan --context second multisite failover zone-east --peer-context first
  kubectl castellan --context second multisite failover zone-east --force`,
	}

	openPeer := c.peerFlags(cmd)
	force := cmd.Flags().Bool("force", false, "do without the present master, and lose the changes that were not copied from it")
	cmd.MarkFlagsMutuallyExclusive("force", "peer-context")
	cmd.MarkFlagsMutuallyExclusive("force", "peer-namespace")

	c.verb(cmd, func(ctx context.Context, p *plugin.Plugin, target plugin.Target, args []string) (plugin.Outcome, error) {
		if *force {
			return multisite.ForceFailover(ctx, p, target, args[0], confirmation)
		}

		other, otherTarget, err := openPeer()
		if err != nil {
			return plugin.Outcome{}, err
		}
		return multisite.Failover(ctx, p, target, args[0], other, otherTarget)
	})

	return withTimeoutFlag(10*time.Minute, withConfirmFlag(&confirmation, cmd))
}

func rotateKeysCmd(c *connection) *cobra.Command {
	cmd := &cobra.Command{
		Use: "rotate-keys REALM", Short: "Replace the keys with which the zones of a realm authenticate to each other", Args: cobra.ExactArgs(1),
		Example: "  kubectl castellan --context first multisite rotate-keys realm-a --peer-context second",
	}

	openPeer := c.peerFlags(cmd)
	return withTimeoutFlag(10*time.Minute, c.verb(cmd, func(ctx context.Context, p *plugin.Plugin, target plugin.Target, args []string) (plugin.Outcome, error) {
		other, otherTarget, err := openPeer()
		if err != nil {
			return plugin.Outcome{}, err
		}

		p.PollInterval = 5 * time.Second // a poll may run radosgw-admin
		return multisite.RotateRealmKeys(ctx, p, target, args[0], other, otherTarget)
	}))
}
