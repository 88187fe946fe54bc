package main

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/castellan-storage/castellan/internal/node/pod/gateway"
)

// gatewayCmd groups the commands of RGW pods.
func gatewayCmd() *cobra.Command {
	cmd := &cobra.Command{Use: "gateway", Short: "Commands for RGW pods"}
	cmd.AddCommand(awaitIdleCmd(), &cobra.Command{
		Use: "install FROM TO", Short: "Copy secret files for the ceph user", Args: cobra.ExactArgs(2),
		RunE: func(_ *cobra.Command, args []string) error {
			uid, gid, err := cephUser()
			if err != nil {
				return err
			}
			return gateway.Install(args[0], args[1], uid, gid, "/etc/pki/tls/certs/ca-bundle.crt", "/etc/ssl/certs/ca-certificates.crt")
		},
	}, &cobra.Command{
		Use: "probe URL", Short: "Check that the gateway can take requests", Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error { return gateway.Probe(cmd.Context(), args[0]) },
	}, &cobra.Command{
		Use: "localize NODE -- COMMAND...", Short: "Run radosgw with the node's CRUSH location", Args: cobra.MinimumNArgs(2),
		RunE: func(_ *cobra.Command, args []string) error {
			command := args[1:]
			location := "--crush-location=host=" + strings.ReplaceAll(args[0], ".", "-")

			// The location becomes the first flag, so that a flag of the user's overrides it.
			return execProgram(slices.Insert(command, 1, location))
		},
	}, &cobra.Command{
		Use: "ops-log FILE", Short: "Print the operations log", Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			for tick := time.Tick(time.Second); ; {
				select {
				case <-cmd.Context().Done():
					return gateway.Drain(args[0], cmd.OutOrStdout())
				case <-tick:
					if err := gateway.Drain(args[0], cmd.OutOrStdout()); err != nil {
						report(err) // exiting would take the gateway out of its Service
					}
				}
			}
		},
	})
	return cmd
}

// awaitIdleCmd is the gateway's preStop hook.
func awaitIdleCmd() *cobra.Command {
	var after, timeout time.Duration
	cmd := &cobra.Command{
		Use: "await-idle", Short: "Wait until the gateway has no request in flight", Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			// New connections may still arrive for a while, so the hook first sleeps.
			waitWhile(cmd.Context(), after, func() bool { return true })

			boundSockets, err := os.ReadFile("/proc/net/unix")
			if err != nil {
				return err
			}
			ctx, cancel := context.WithTimeout(cmd.Context(), timeout)
			defer cancel()
			return gateway.AwaitIdle(ctx, "/run/ceph", string(boundSockets))
		},
	}

	cmd.Flags().DurationVar(&after, "after", 0, "how long new connections may still arrive")
	cmd.Flags().DurationVar(&timeout, "timeout", time.Minute, "how long to wait after that")
	return cmd
}

// reopenAll makes every process with an admin socket <prefix>.<pid>.<nonce>.asok reopen its log. Several can share a log
// file, such as a store's gateways on one node. The socket of a killed process remains and refuses connections, which is no error.
func reopenAll(prefix string) error {
	sockets, err := filepath.Glob(prefix + ".*.asok")
	for _, socket := range sockets {
		if reopenErr := reopen(socket); !errors.Is(reopenErr, syscall.ECONNREFUSED) {
			err = errors.Join(err, reopenErr)
		}
	}
	return err
}
