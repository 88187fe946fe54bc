package main

import (
	"context"
	"math"
	"strings"
	"time"

	"github.com/spf13/cobra"
	corev1 "k8s.io/api/core/v1"

	"github.com/castellan-storage/castellan/internal/plugin"
)

func operatorCmd(c *connection) *cobra.Command {
	cmd := &cobra.Command{Use: "operator", Short: "Restart or configure the operator, or read its log"}
	restart := verb(c, &cobra.Command{Use: "restart", Short: "Restart the operator", Args: cobra.NoArgs}, noArgs((*plugin.Plugin).RestartOperator))
	set := &cobra.Command{Use: "set KEY VALUE", Short: "Change a setting, such as ROOK_LOG_LEVEL", Args: cobra.ExactArgs(2)}
	cmd.AddCommand(logsCmd(c), restart, verb(c, set,
		func(ctx context.Context, p *plugin.Plugin, w plugin.Target, args []string) (plugin.Outcome, error) {
			return p.SetOperator(ctx, w, args[0], args[1])
		}))
	return cmd
}

func logsCmd(c *connection) *cobra.Command {
	var opt corev1.PodLogOptions
	var tail int64
	var since time.Duration
	cmd := &cobra.Command{Use: "logs", Short: "Print the operator's log", Args: cobra.NoArgs}
	cmd.RunE = c.runE(func(ctx context.Context, p *plugin.Plugin, w plugin.Target, _ []string) error {
		if tail != -1 {
			opt.TailLines = &tail
		}
		if since != 0 {
			opt.SinceSeconds = new(int64(math.Ceil(since.Seconds())))
		}
		return p.OperatorLogs(ctx, w, opt, cmd.OutOrStdout())
	})
	f := cmd.Flags()
	f.BoolVarP(&opt.Follow, "follow", "f", false, "keep printing new lines")
	f.BoolVarP(&opt.Previous, "previous", "p", false, "print the log from before the last crash")
	f.BoolVar(&opt.Timestamps, "timestamps", false, "prefix each line with its time")
	f.Int64Var(&tail, "tail", -1, "number of recent lines, -1 for all")
	f.DurationVar(&since, "since", 0, "only lines newer than this, such as 5m")
	return cmd
}

// rookCmd has the commands that Rook's plugin groups under this name.
func rookCmd(c *connection) *cobra.Command {
	status := verb(c, &cobra.Command{
		Use: "status [all|RESOURCE]", Short: "Print the status of resources (default: cephclusters)", Args: cobra.MaximumNArgs(1),
		ValidArgsFunction: c.completeFirst(cephResources),
	}, func(ctx context.Context, p *plugin.Plugin, w plugin.Target, args []string) (plugin.Statuses, error) {
		return p.Statuses(ctx, w, append(args, "cephclusters")[0])
	})
	status.Flags().VarPF(status.Flags().Lookup("output").Value, "json", "", "the same as -o json").NoOptDefVal = "json"
	cmd := &cobra.Command{Use: "rook", Short: "Commands with the names of Rook's plugin"}
	cmd.AddCommand(status, purgeCmd(c), verb(c, &cobra.Command{Use: "version", Short: "Print the versions of the plugin and the operator", Args: cobra.NoArgs},
		func(ctx context.Context, p *plugin.Plugin, w plugin.Target, _ []string) (plugin.Versions, error) {
			return p.Versions(ctx, w, version)
		}))
	return cmd
}

func purgeCmd(c *connection) *cobra.Command {
	r := plugin.Removal{}
	cmd := verb(c, &cobra.Command{Use: "purge-osd ID[,ID...]", Short: "Remove OSDs that are down, as osd remove --watch does", Args: cobra.ExactArgs(1)},
		func(ctx context.Context, p *plugin.Plugin, w plugin.Target, args []string) (plugin.Outcome, error) {
			for text := range strings.SplitSeq(args[0], ",") {
				id, err := osdID(text)
				if err != nil {
					return plugin.Outcome{}, err
				}
				r.IDs = append(r.IDs, id)
			}
			r.Confirm = orSkipped(r.Confirm, "yes-really-remove-osd-"+args[0])
			return p.RemoveStopped(ctx, w, r)
		})
	cmd.Flags().BoolVar(&r.Force, "force", false, "replace an OSD in place if its data has nowhere to go")
	cmd.Flags().BoolVar(&r.PreservePVCs, "preserve-pvc", false, "keep the PVCs of the OSDs")
	return withConfirmFlag(&r.Confirm, cmd)
}
