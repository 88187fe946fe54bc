// Command castellan is the operator: it runs Ceph clusters and their CSI drivers on Kubernetes.
//
// This package has only the command lines. The operator's process is in internal/operator.
package main

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"runtime"
	"runtime/debug"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/castellan-storage/castellan/internal/ceph/conn"
	"github.com/castellan-storage/castellan/internal/operator"
)

func main() {
	// The operator starts this binary again for some connections to Ceph. In such a child process, this call does not return.
	conn.ServeChild()

	// Nothing serves a heap profile, whose records would take more than a megabyte.
	runtime.MemProfileRate = 0

	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM, os.Interrupt)
	// Restore default handling after the first signal, so that a second one kills the process.
	context.AfterFunc(ctx, stop)

	if err := root().ExecuteContext(ctx); err != nil {
		fmt.Fprintln(os.Stderr, "castellan:", err)
		os.Exit(1)
	}
}

// root returns the root command, which runs the operator when given no arguments.
func root() *cobra.Command {
	operatorCmd := operator.Command(ownVersion())
	cmd := &cobra.Command{
		Use: "castellan", Short: "Run Ceph on Kubernetes",
		Args: cobra.NoArgs, RunE: operatorCmd.RunE, SilenceUsage: true, SilenceErrors: true,
	}

	cmd.Flags().AddFlagSet(operatorCmd.Flags())
	cmd.AddCommand(operatorCmd, versionCmd(), rookCmd(), fetchKeyCmd(), externalCmd(), pluginCmd())
	return cmd
}

func versionCmd() *cobra.Command {
	return &cobra.Command{
		Use: "version", Short: "Print the version", Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			_, err := fmt.Fprintln(cmd.OutOrStdout(), ownVersion())
			return err
		},
	}
}

// version is the version of a release, set by the linker (-X main.version=v1.2.3).
// The program never writes it.
var version string

// ownVersion returns the version set at link time, falling back to Go's build info.
func ownVersion() string {
	if version != "" {
		return version
	}

	info, ok := debug.ReadBuildInfo()
	if !ok || info.Main.Version == "" {
		return "unknown"
	}
	return info.Main.Version
}
