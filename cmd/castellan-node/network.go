package main

import (
	"encoding/json"
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"github.com/castellan-storage/castellan/internal/node/pod/netcheck"
	"github.com/castellan-storage/castellan/internal/node/wire"
)

// networkCmd groups the commands that take a netcheck.Request as JSON.
func networkCmd() *cobra.Command {
	var req netcheck.Request
	var locals []netcheck.Local
	// load runs before each subcommand. It sets req from the first argument, and locals from the network interfaces.
	load := func(_ *cobra.Command, args []string) (err error) {
		if err := json.Unmarshal([]byte(args[0]), &req); err != nil {
			return fmt.Errorf("reading the request: %w", err)
		}
		locals, err = netcheck.Locals()
		return err
	}

	cmd := &cobra.Command{Use: "network", Short: "Commands for Ceph's public and cluster networks"}
	cmd.AddCommand(&cobra.Command{
		Use: "exec REQUEST -- COMMAND...", Short: "Run a daemon with this pod's addresses in its arguments", Args: cobra.MinimumNArgs(2), PreRunE: load,
		RunE: func(_ *cobra.Command, args []string) error {
			addrs, err := req.Select(os.Getenv(netcheck.PodIPsEnv), locals)
			if err != nil {
				return fmt.Errorf("cannot choose an address: this node %w", err)
			}
			return execProgram(addrs.Substitute(args[1:]))
		},
	}, &cobra.Command{
		Use: "check REQUEST", Short: "Report this pod's addresses or routes as the termination message", Args: cobra.ExactArgs(1), PreRunE: load,
		RunE: func(cmd *cobra.Command, _ []string) (err error) {
			// A request with targets asks whether they can be reached. Any other asks which addresses this pod would use.
			var result netcheck.Result
			if len(req.Targets) > 0 {
				result.Problem = netcheck.Reach(cmd.Context(), req.Targets)
			} else if result.Addresses, err = req.Select(os.Getenv(netcheck.PodIPsEnv), locals); err != nil {
				result.Problem = err.Error()
			}

			return os.WriteFile(terminationLog, []byte(wire.Encode(result)), 0o644)
		},
	})
	return cmd
}
