package commands

import (
	"cmp"

	"github.com/spf13/cobra"

	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/plugin/display"
	"github.com/castellan-storage/castellan/internal/plugin/operator"
)

// versionCmd returns "version", which is also "rook version".
func versionCmd(c *connection) *cobra.Command {
	var format plugin.Format
	cmd := &cobra.Command{Use: "version", Short: "Print the versions of the plugin and the operator", Args: cobra.NoArgs}

	// Like kubectl, the plugin prints its own version even if it reaches no cluster.
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		versions := operator.Versions{Plugin: cmd.Root().Version}

		p, target, err := c.open(cmd)
		if err == nil {
			versions.Operator, err = operator.Version(cmd.Context(), p, target)
		}
		return cmp.Or(format.Print(display.Open(cmd.OutOrStdout()), versions), err)
	}
	return withOutputFlag(&format, cmd)
}
