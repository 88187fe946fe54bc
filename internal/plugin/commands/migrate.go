package commands

import (
	"cmp"
	"context"
	"errors"

	"github.com/spf13/cobra"

	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/plugin/migrate"
)

func migrateCmd(c *connection) *cobra.Command {
	// yamlCmd returns a subcommand that reads Rook's installation, and prints as YAML what documentOf makes of it.
	yamlCmd := func(use, short string, documentOf func(*migrate.Installation) (any, error)) *cobra.Command {
		return &cobra.Command{
			Use: use, Short: short, Args: cobra.NoArgs,
			RunE: c.runE(func(ctx context.Context, p *plugin.Plugin, target plugin.Target, _ []string) error {
				installation, err := migrate.Read(ctx, p.Client, target.Namespace, target.Explicit)
				if err != nil {
					return err
				}

				// With ErrNotFinal, the document is printed before the command fails.
				document, err := documentOf(installation)
				if err != nil && !errors.Is(err, migrate.ErrNotFinal) {
					return err
				}
				return cmp.Or(plugin.PrintYAML(p.Out, document), err)
			}),
		}
	}

	check := c.verb(&cobra.Command{
		Use: "check", Short: "Report blockers, restarts and next steps; exit with 2 if the migration is blocked", Args: cobra.NoArgs,
	}, func(ctx context.Context, p *plugin.Plugin, target plugin.Target, _ []string) (migrate.Report, error) {
		installation, err := migrate.Read(ctx, p.Client, target.Namespace, target.Explicit)
		if err != nil {
			return migrate.Report{}, err
		}
		return installation.Check(), nil
	})

	var chart string
	var final bool
	values := yamlCmd("values", "Print Helm values that keep what runs now, before or after the switch",
		func(installation *migrate.Installation) (any, error) {
			if final && chart == "rook-ceph" { // the drivers' values have nothing temporary
				return installation.FinalValues()
			}
			return installation.ValuesOf(chart)
		})
	values.Flags().BoolVar(&final, "final", false, "clear the temporary values, such as the pinned CSI images, once the drivers chart is installed")
	values.Flags().StringVar(&chart, "chart", "rook-ceph", "the chart to print values for: rook-ceph, ceph-csi-drivers or rook-ceph-cluster")

	cmd := &cobra.Command{Use: "migrate", Short: "Prepare the migration from Rook; changes nothing"}
	cmd.AddCommand(withValues(c, check),
		yamlCmd("settings", "Print Rook's operator settings, including its environment, as one ConfigMap",
			func(installation *migrate.Installation) (any, error) { return installation.Settings(), nil }),
		values)
	return cmd
}
