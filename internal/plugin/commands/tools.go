package commands

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/plugin/remote"
)

// toolCmds returns the commands that run Ceph's own tools. Their output may be binary, so it is not
// filtered.
func toolCmds(c *connection) (cmds []*cobra.Command) {
	for _, name := range remote.Tools() {
		cmd := &cobra.Command{
			Use: name + " [ARG...]", Short: "Run " + name + "; no toolbox is needed", DisableFlagParsing: true,
			Long: "Run " + name + " in the operator's pod, passing on standard input, output and the exit code.\n" +
				"Put the plugin's own flags, such as -n, before " + name + ". Use - in place of a local file.",
		}

		cmd.RunE = c.runE(func(ctx context.Context, p *plugin.Plugin, target plugin.Target, args []string) error {
			cluster, err := p.Cluster(ctx, target)
			if err != nil {
				return err
			}

			// The plugin answers a bare "rbd ls" itself. Every other command line goes to the tool.
			if format, isBare := parseBareRBDList(append([]string{name}, args...)); isBare {
				return listAllImages(ctx, p, cluster, format)
			}

			if len(args) == 0 {
				args = []string{"--help"} // ceph would wait for commands without a prompt
			}
			return p.Tool(ctx, cluster.Namespace, append([]string{name}, args...), plugin.Streams{In: p.In, Out: cmd.OutOrStdout(), Err: cmd.ErrOrStderr()})
		})
		cmds = append(cmds, cmd)
	}
	return cmds
}
