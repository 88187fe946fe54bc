package main

import (
	"bytes"
	"errors"
	"io/fs"
	"net"
	"os"

	"github.com/spf13/cobra"
)

// substituteCmd completes a configuration file with a value that only the pod knows.
func substituteCmd() *cobra.Command {
	return &cobra.Command{
		Use: "substitute FROM TO PLACEHOLDER VALUE", Short: "Copy a file and replace a placeholder in it", Args: cobra.ExactArgs(4),
		RunE: func(_ *cobra.Command, args []string) error {
			text, err := os.ReadFile(args[0])
			if err != nil {
				return err
			}
			return os.WriteFile(args[1], bytes.ReplaceAll(text, []byte(args[2]), []byte(args[3])), 0o644) // another user reads it, and it holds no secret
		},
	}
}

// socketCmd groups the commands for a server on a Unix socket.
func socketCmd() *cobra.Command {
	cmd := &cobra.Command{Use: "socket", Short: "Commands for servers on a Unix socket"}
	cmd.AddCommand(&cobra.Command{
		// An init container cannot do this, because it does not run when a container restarts.
		Use: "serve PATH -- COMMAND...", Short: "Remove the socket of a killed server and run the server", Args: cobra.MinimumNArgs(2),
		RunE: func(_ *cobra.Command, args []string) error {
			if err := os.Remove(args[0]); err != nil && !errors.Is(err, fs.ErrNotExist) {
				return err
			}
			return execProgram(args[1:])
		},
	}, &cobra.Command{
		Use: "probe PATH", Short: "Check that a server accepts connections", Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			conn, err := new(net.Dialer).DialContext(cmd.Context(), "unix", args[0])
			if err != nil {
				return err
			}
			return conn.Close()
		},
	})
	return cmd
}
