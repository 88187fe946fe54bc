package commands

import (
	"cmp"
	"context"
	"os"
	"time"

	"github.com/spf13/cobra"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/plugin"
)

// This file has the parts that the commands are assembled from. A "verb" is a command that returns one result, which is printed
// in the format of -o.

// producer is the body of a command that prints one result.
type producer[R any] func(ctx context.Context, p *plugin.Plugin, target plugin.Target, args []string) (R, error)

// noArgs adapts a command that takes no arguments.
func noArgs[R any](command func(context.Context, *plugin.Plugin, plugin.Target) (R, error)) producer[R] {
	return func(ctx context.Context, p *plugin.Plugin, target plugin.Target, _ []string) (R, error) {
		return command(ctx, p, target)
	}
}

// clusterProducer is the body of a command that works on one CephCluster, and prints one result.
type clusterProducer[R any] func(ctx context.Context, p *plugin.Plugin, cluster *cephv1.CephCluster, args []string) (R, error)

// clusterOnly is noArgs for a command that works on one CephCluster.
func clusterOnly[R any](command func(context.Context, *plugin.Plugin, *cephv1.CephCluster) (R, error)) clusterProducer[R] {
	return func(ctx context.Context, p *plugin.Plugin, cluster *cephv1.CephCluster, _ []string) (R, error) {
		return command(ctx, p, cluster)
	}
}

// onCluster gives a command the selected CephCluster, which may be external.
func onCluster[R any](do clusterProducer[R]) producer[R] {
	return withCluster((*plugin.Plugin).Cluster, do)
}

// onManagedCluster gives a command the selected CephCluster, and refuses an external one.
func onManagedCluster[R any](do clusterProducer[R]) producer[R] {
	return withCluster((*plugin.Plugin).ManagedCluster, do)
}

func withCluster[R any](find func(*plugin.Plugin, context.Context, plugin.Target) (*cephv1.CephCluster, error), do clusterProducer[R]) producer[R] {
	return func(ctx context.Context, p *plugin.Plugin, target plugin.Target, args []string) (none R, _ error) {
		cluster, err := find(p, ctx, target)
		if err != nil {
			return none, err
		}
		return do(ctx, p, cluster, args)
	}
}

// verb sets the RunE of cmd, adds the flag -o, and returns cmd. The command opens the connection, calls do and prints its result.
func (c *connection) verb[R plugin.Result](cmd *cobra.Command, do producer[R]) *cobra.Command {
	var format plugin.Format
	if cmd.ValidArgsFunction == nil {
		cmd.ValidArgsFunction = cobra.NoFileCompletions
	}

	cmd.RunE = c.runE(func(ctx context.Context, p *plugin.Plugin, target plugin.Target, args []string) error {
		p.Timeout, _ = cmd.Flags().GetDuration("timeout") // no limit without the flag
		r, err := do(ctx, p, target, args)
		if err != nil {
			return err
		}
		return format.Print(p.Out, r)
	})
	return withOutputFlag(&format, cmd)
}

// withOutputFlag adds the flag -o.
func withOutputFlag(format *plugin.Format, cmd *cobra.Command) *cobra.Command {
	cmd.Flags().VarP(format, "output", "o", "output format: text, wide, json or yaml")
	formats := cobra.FixedCompletions([]string{"text", "wide", "json", "yaml"}, cobra.ShellCompDirectiveNoFileComp)
	_ = cmd.RegisterFlagCompletionFunc("output", formats) // the flag exists
	return cmd
}

// noTimeout is the limit of a command that by default waits as long as it takes.
const noTimeout time.Duration = 0

// withTimeoutFlag adds the flag --timeout to a verb, with limit as its default.
func withTimeoutFlag(limit time.Duration, cmd *cobra.Command) *cobra.Command {
	cmd.Flags().Duration("timeout", limit, "how long each wait may take, 0 for no limit; running the command again continues it")
	return cmd
}

// withConfirmFlag adds the flag --confirm.
func withConfirmFlag(word *string, cmd *cobra.Command) *cobra.Command {
	cmd.Flags().StringVar(word, "confirm", "", "the confirmation that the prompt asks for, for non-interactive use")
	return cmd
}

// confirmationOrAuto returns given, the value of --confirm. If that is empty and ROOK_PLUGIN_SKIP_PROMPTS is true, it returns
// the word that the prompt expects, so that scripts that were written for Rook's plugin keep working.
func confirmationOrAuto(given, expected string) string {
	if os.Getenv("ROOK_PLUGIN_SKIP_PROMPTS") == "true" {
		return cmp.Or(given, expected)
	}
	return given
}

// completeFirst completes a command's first argument.
func (c *connection) completeFirst(list producer[[]string]) cobra.CompletionFunc {
	return func(cmd *cobra.Command, args []string, _ string) (names []string, _ cobra.ShellCompDirective) {
		if p, target, err := c.open(cmd); err == nil && len(args) == 0 {
			names, _ = list(cmd.Context(), p, target, args)
		}
		return names, cobra.ShellCompDirectiveNoFileComp
	}
}

// cephResources returns the resource names of the Ceph kinds, such as cephblockpools, for completion.
func cephResources(_ context.Context, p *plugin.Plugin, _ plugin.Target, _ []string) (names []string, _ error) {
	for _, kind := range p.CephKinds() {
		names = append(names, plugin.Resource(kind).Resource)
	}
	return names, nil
}

// withWatchFlag adds the flag --watch.
func withWatchFlag(cmd *cobra.Command, watch *bool) {
	cmd.Flags().BoolVarP(watch, "watch", "w", false, "show progress until the operation finishes")
}

// whileSlow prints a progress line after two seconds, unless the returned function is called first. To cover the rest of a function:
//
//	defer whileSlow(p, "Waiting for Ceph")()
func whileSlow(p *plugin.Plugin, line string) (done func() bool) {
	return time.AfterFunc(2*time.Second, func() { p.Progress("%s", line) }).Stop
}
