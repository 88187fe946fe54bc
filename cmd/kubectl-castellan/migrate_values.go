package main

import (
	"cmp"

	"github.com/spf13/cobra"

	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/plugin/display"
	"github.com/castellan-storage/castellan/internal/plugin/migrate"
)

// withValues adds the flag --values to the verb "migrate check". With it, the cluster is optional.
func withValues(c *connection, check *cobra.Command) *cobra.Command {
	files := check.Flags().StringArrayP("values", "f", nil, "also check Helm values, HelmReleases or Applications, as FILE or CHART=FILE; needs no cluster")
	clusterOnly := check.RunE
	check.RunE = func(cmd *cobra.Command, args []string) error {
		if len(*files) == 0 {
			return clusterOnly(cmd, args)
		}

		values, err := migrate.ReadValues(*files)
		if err != nil {
			return err
		}

		var installation *migrate.Installation
		p, w, noCluster := c.open(cmd)
		if noCluster == nil {
			installation, noCluster = migrate.Read(cmd.Context(), p.Client, w.Namespace, w.Explicit)
		}

		// Without a reachable cluster, the values are checked on their own, and the report says why.
		var report migrate.ValuesReport
		if noCluster == nil {
			report, err = values.CheckWith(cmd.Context(), p.Client, installation)
		} else {
			report, err = values.Check(cmd.Context(), cmp.Or(c.overrides.Context.Namespace, "rook-ceph"))
			report.NoCluster = noCluster.Error()
		}
		if err != nil {
			return err
		}
		format := plugin.Format(cmd.Flag("output").Value.String())
		return format.Print(display.Open(cmd.OutOrStdout()), report)
	}
	return check
}
