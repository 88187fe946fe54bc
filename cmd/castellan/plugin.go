package main

import (
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"github.com/castellan-storage/castellan/internal/operator"
	"github.com/castellan-storage/castellan/internal/plugin/remote"
)

// pluginCmd returns the commands that kubectl castellan runs in the operator's pod.
func pluginCmd() *cobra.Command {
	// connect relays standard input and output to the socket on which the operator serves the plugin.
	connect := &cobra.Command{
		Use: "connect", Args: cobra.NoArgs,
		RunE: func(*cobra.Command, []string) error { return remote.Relay(remote.Socket, os.Stdin, os.Stdout) },
	}

	// tool runs one of Ceph's tools for the cluster in NAMESPACE.
	tool := &cobra.Command{
		Use: "tool NAMESPACE PROGRAM [ARG...]", Args: cobra.MinimumNArgs(2), DisableFlagParsing: true,
		RunE: func(cmd *cobra.Command, args []string) error {
			login, err := operator.Login(cmd.Context(), ownVersion(), args[0])
			if err != nil {
				return err
			}
			return remote.RunTool(cmd.Context(), login, args[1:], os.Stdin, os.Stdout, os.Stderr)
		},
	}

	// Without RunE, an unknown subcommand would print the help and succeed, and a plugin would take that for a tool's output.
	cmd := &cobra.Command{
		Use: "plugin", Hidden: true, DisableFlagParsing: true,
		RunE: func(*cobra.Command, []string) error {
			return fmt.Errorf("the plugin does not match the operator: install kubectl-castellan %s", ownVersion())
		},
	}
	cmd.AddCommand(connect, tool)
	return cmd
}
