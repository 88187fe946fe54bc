package commands

import (
	"cmp"
	"strings"

	"github.com/spf13/cobra"

	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/plugin/display"
	"github.com/castellan-storage/castellan/internal/plugin/migrate"
)

// withValues adds the flag --values to the verb "migrate check". With it, the cluster is optional.
func withValues(c *connection, check *cobra.Command) *cobra.Command {
	files := check.Flags().StringArrayP("values", "f", nil, "also check Helm values, HelmReleases or Applications, as FILE or CHART=FILE; needs no cluster")
	checkClusterOnly := check.RunE
	check.RunE = func(cmd *cobra.Command, args []string) error {
		if len(*files) == 0 {
			return checkClusterOnly(cmd, args)
		}

		values, err := migrate.ReadValues(*files)
		if err != nil {
			return err
		}

		if len(values.Skipped) > 0 {
			skipped := "Skipped, as not for Rook's charts: " + strings.Join(values.Skipped, ", ")
			_ = display.WriteLines(display.Open(cmd.ErrOrStderr()), skipped) // the report matters more than this note
		}

		var installation *migrate.Installation
		p, target, clusterErr := c.open(cmd)
		if clusterErr == nil {
			installation, clusterErr = migrate.Read(cmd.Context(), p.Client, target.Namespace, target.Explicit)
		}

		// Without a reachable cluster, the values are checked on their own, and the report says why.
		var report migrate.ValuesReport
		if clusterErr == nil {
			report, err = values.CheckWith(cmd.Context(), p.Client, installation)
		} else {
			report, err = values.Check(cmd.Context(), cmp.Or(c.overrides.Context.Namespace, "rook-ceph"))
			report.NoCluster = clusterErr.Error()
		}
		if err != nil {
			return err
		}
		format := plugin.Format(cmd.Flag("output").Value.String())
		return format.Print(display.Open(cmd.OutOrStdout()), report)
	}
	return check
}
