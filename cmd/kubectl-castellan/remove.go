package main

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/castellan-storage/castellan/internal/plugin"
)

func nodeCmd(c *connection) *cobra.Command {
	cmd := &cobra.Command{Use: "node", Short: "Remove or fence a node, or take it down for maintenance"}
	cmd.AddCommand(removeCmd(c, true), nodeMaintenanceCmd(c))
	cmd.AddCommand(fencingCmds(c)...)
	return cmd
}

// removeCmd returns "osd remove" or, if node is true, "node remove".
func removeCmd(c *connection, node bool) *cobra.Command {
	var r plugin.Removal
	operand := "ID..."
	what := "OSDs"
	short := "Drain and purge OSDs"
	args := cobra.MinimumNArgs(1)
	if node {
		operand = "HOSTNAME"
		what = "a node"
		short = "Take the OSDs, mon and fence of a node out of the cluster"
		args = cobra.ExactArgs(1)
	}
	run := func(cancel bool) func(*cobra.Command, []string) error {
		return c.runE(func(ctx context.Context, p *plugin.Plugin, w plugin.Target, args []string) error {
			r.Cancel = cancel
			if node {
				r.Host = args[0]
				return p.Remove(ctx, w, r)
			}
			for _, arg := range args {
				id, err := osdID(arg)
				if err != nil {
					return err
				}
				r.IDs = append(r.IDs, id)
			}
			return p.Remove(ctx, w, r)
		})
	}
	cmd := &cobra.Command{Use: "remove " + operand, Short: short, Args: args, RunE: run(false)}
	withWatchFlag(withConfirmFlag(&r.Confirm, cmd), &r.Watch)
	cmd.AddCommand(&cobra.Command{Use: "cancel " + operand, Short: "Cancel the removal of " + what + " before the purge", Args: args, RunE: run(true)})
	return cmd
}
