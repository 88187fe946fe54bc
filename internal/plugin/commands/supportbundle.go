package commands

import (
	"context"
	"errors"
	"os"

	"github.com/spf13/cobra"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/plugin/supportbundle"
)

func bundleCmd(c *connection) *cobra.Command {
	var opt supportbundle.Options
	cmd := &cobra.Command{
		Use: "support-bundle [FILE]", Short: "Collect objects, logs and Ceph's state in an archive, without secrets",
		Args: cobra.MatchAll(cobra.MaximumNArgs(1), func(*cobra.Command, []string) error {
			if opt.Tail < 0 || opt.Pods < 0 {
				return errors.New("--tail and --pods must not be negative")
			}
			return nil
		}),
		ValidArgsFunction: cobra.FixedCompletions(nil, cobra.ShellCompDirectiveDefault), // file names
	}

	cmd.Flags().Int64Var(&opt.Tail, "tail", 2000, "log lines per container")
	cmd.Flags().IntVar(&opt.Pods, "pods", 20, "collect the logs of this many healthy, and as many troubled, pods of each type")

	return c.verb(cmd, onCluster(func(ctx context.Context, p *plugin.Plugin, cluster *cephv1.CephCluster, args []string) (none supportbundle.Summary, _ error) {
		name := "castellan-" + cluster.Namespace + p.Now().UTC().Format("-20060102-150405") + ".tar.gz"
		if len(args) > 0 {
			name = args[0]
		}
		file, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600) //nolint:gosec // the user names the file
		if err != nil {
			return none, err
		}

		summary, err := supportbundle.Write(ctx, p, cluster, file, opt)
		err = errors.Join(err, file.Close())
		if err != nil {
			return none, errors.Join(err, os.Remove(name))
		}

		if n := len(summary.Missing); n > 0 {
			p.Progress("%d item(s) could not be collected; see summary.json. The first: %s", n, summary.Missing[0])
		}
		summary.File = name
		return summary, nil
	}))
}
