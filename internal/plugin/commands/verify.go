package commands

import (
	"context"
	"os/signal"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/plugin/verify"
)

func verifyCmd(c *connection) *cobra.Command {
	cmd := &cobra.Command{
		Use: "verify [STORAGECLASS...]", Short: "Check that volumes and buckets work; exit with 2 if a check fails",
		Long: `For each StorageClass of the cluster, create a small volume or bucket in a temporary namespace,
write to it, read it from another node, expand it and restore a snapshot of it.
Everything that is created is deleted at the end, also after Ctrl-C.`,
		Example: `  kubectl castellan verify
  kubectl castellan verify ceph-block --all-nodes`,
	}
	allNodes := cmd.Flags().Bool("all-nodes", false, "also use each class on every node")
	cmd.Flags().Duration("timeout", 3*time.Minute, "how long each wait may take, 0 for no limit")
	return c.verb(cmd, func(ctx context.Context, p *plugin.Plugin, target plugin.Target, classes []string) (verify.Report, error) {
		// The cleanup must also run after the terminal, or the other end of a pipe, has gone.
		signal.Ignore(syscall.SIGPIPE)
		if !signal.Ignored(syscall.SIGHUP) {
			var stop context.CancelFunc
			ctx, stop = signal.NotifyContext(ctx, syscall.SIGHUP)
			defer stop()
		}
		return verify.Run(ctx, p, target, verify.Options{Classes: classes, AllNodes: *allNodes})
	})
}
