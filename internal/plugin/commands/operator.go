package commands

import (
	"context"
	"math"
	"time"

	"github.com/spf13/cobra"
	corev1 "k8s.io/api/core/v1"

	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/plugin/operator"
)

func operatorCmd(c *connection) *cobra.Command {
	cmd := &cobra.Command{Use: "operator", Short: "Restart or configure the operator, or read its log"}
	restart := c.verb(&cobra.Command{Use: "restart", Short: "Restart the operator", Args: cobra.NoArgs}, noArgs(operator.Restart))
	set := &cobra.Command{Use: "set KEY VALUE", Short: "Change a setting, such as ROOK_LOG_LEVEL", Args: cobra.ExactArgs(2)}
	cmd.AddCommand(logsCmd(c), restart, c.verb(set,
		func(ctx context.Context, p *plugin.Plugin, target plugin.Target, args []string) (plugin.Outcome, error) {
			return operator.Set(ctx, p, target, args[0], args[1])
		}))
	return cmd
}

func logsCmd(c *connection) *cobra.Command {
	var opt corev1.PodLogOptions
	var tail int64
	var since time.Duration

	cmd := &cobra.Command{Use: "logs", Short: "Print the operator's log", Args: cobra.NoArgs}
	cmd.RunE = c.runE(func(ctx context.Context, p *plugin.Plugin, target plugin.Target, _ []string) error {
		if tail != -1 {
			opt.TailLines = &tail
		}
		if since != 0 {
			opt.SinceSeconds = new(int64(math.Ceil(since.Seconds())))
		}
		return operator.Logs(ctx, p, target, opt, cmd.OutOrStdout())
	})

	flags := cmd.Flags()
	flags.BoolVarP(&opt.Follow, "follow", "f", false, "keep printing new lines")
	flags.BoolVarP(&opt.Previous, "previous", "p", false, "print the log from before the last crash")
	flags.BoolVar(&opt.Timestamps, "timestamps", false, "prefix each line with its time")
	flags.Int64Var(&tail, "tail", -1, "number of recent lines, -1 for all")
	flags.DurationVar(&since, "since", 0, "only lines newer than this, such as 5m")
	return cmd
}
