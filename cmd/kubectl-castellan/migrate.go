package main

import (
	"context"
	"fmt"
	"io"

	"github.com/spf13/cobra"
	"sigs.k8s.io/yaml"

	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/plugin/migrate"
)

func migrateCmd(c *connection) *cobra.Command {
	command := func(use, short string, do func(*migrate.Installation, io.Writer) error) *cobra.Command {
		return &cobra.Command{Use: use, Short: short, Args: cobra.NoArgs, RunE: c.runE(func(ctx context.Context, p *plugin.Plugin, w plugin.Target, _ []string) error {
			in, err := migrate.Read(ctx, p.Client, w.Namespace, w.Explicit)
			if err != nil {
				return err
			}
			return do(in, p.Out)
		})}
	}
	var format plugin.Format
	check := command("check", "Report blockers, restarts and next steps; exit with 2 if the migration is blocked", func(in *migrate.Installation, out io.Writer) (err error) {
		report := in.Check()
		err = format.Print(out, report, func(out io.Writer) error {
			_, err := fmt.Fprint(out, report)
			return err
		})
		if err == nil && !report.Ready {
			return plugin.ExitCode(2)
		}
		return err
	})
	withOutput(&format, check)
	cmd := &cobra.Command{Use: "migrate", Short: "Prepare the migration from Rook; changes nothing"}
	cmd.AddCommand(check,
		command("settings", "Print Rook's operator settings, including its environment, as one ConfigMap",
			func(in *migrate.Installation, out io.Writer) error { return printYAML(out, in.Settings()) }),
		command("values", "Print Helm values that keep the CSI images and the watched namespaces",
			func(in *migrate.Installation, out io.Writer) error { return printYAML(out, in.Values()) }))
	return cmd
}

func printYAML(out io.Writer, v any) error {
	text, err := yaml.Marshal(v)
	if err == nil {
		_, err = out.Write(text)
	}
	return err
}
