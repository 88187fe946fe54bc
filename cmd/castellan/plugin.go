package main

import (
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

	// run runs one of Ceph's tools for the cluster in NAMESPACE.
	run := &cobra.Command{
		Use: "run NAMESPACE PROGRAM [ARG...]", Args: cobra.MinimumNArgs(2), DisableFlagParsing: true,
		RunE: func(cmd *cobra.Command, args []string) error {
			login, err := operator.Login(cmd.Context(), ownVersion(), args[0])
			if err != nil {
				return err
			}

			// The tool's exit code becomes this process's, so that it reaches the user's shell.
			code, err := remote.RunTool(cmd.Context(), login, args[1:], os.Stdin, os.Stdout, os.Stderr)
			if code != 0 {
				os.Exit(code)
			}
			return err
		},
	}

	cmd := &cobra.Command{Use: "plugin", Hidden: true}
	cmd.AddCommand(connect, run)
	return cmd
}
