package commands

import (
	"context"
	"strings"

	"github.com/spf13/cobra"

	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/plugin/why"
)

func whyCmd(c *connection) *cobra.Command {
	return c.verb(&cobra.Command{
		Use: "why KIND/NAME", Short: "Follow a problem to its root cause and say what to do", Args: cobra.RangeArgs(1, 2),
		Example: `  kubectl castellan why cluster
  kubectl castellan why pvc/data -n shop
  kubectl castellan why cephobjectstore/my-store
  kubectl castellan why osd.5`,
		ValidArgsFunction: func(cmd *cobra.Command, args []string, prefix string) ([]string, cobra.ShellCompDirective) {
			p, target, err := c.open(cmd)
			if err != nil || len(args) > 0 {
				return nil, cobra.ShellCompDirectiveNoFileComp
			}
			return why.Complete(cmd.Context(), p, target, prefix), cobra.ShellCompDirectiveNoFileComp | cobra.ShellCompDirectiveNoSpace
		},
	}, func(ctx context.Context, p *plugin.Plugin, target plugin.Target, args []string) (why.Answer, error) {
		defer whileSlow(p, "Waiting for Kubernetes and Ceph")()
		return why.Ask(ctx, p, target, strings.Join(args, "/"))
	})
}

func healthCmd(c *connection) *cobra.Command {
	cmd := &cobra.Command{
		Use: "health", Short: "Run \"why cluster\"; exit with 2 if there is a problem or something cannot be checked", Args: cobra.NoArgs,
	}
	cmd.Flags().Bool("verbose", false, "has no effect; for scripts written for Rook's plugin")
	return c.verb(cmd, func(ctx context.Context, p *plugin.Plugin, target plugin.Target, _ []string) (why.Health, error) {
		defer whileSlow(p, "Waiting for Kubernetes and Ceph")()
		return why.CheckHealth(ctx, p, target)
	})
}
