package main

import (
	"net"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/castellan-storage/castellan/internal/node/pod/nfs"
)

// missingExportsFile is how "nfs run" tells "nfs ready" which exports Ganesha has dropped. It is in the directory that the pod
// has for Ganesha's pid file.
const missingExportsFile = "/run/ganesha/missing-exports"

// nfsCmd groups the commands of NFS pods.
func nfsCmd() *cobra.Command {
	cmd := &cobra.Command{Use: "nfs", Short: "Commands for NFS pods"}
	cmd.AddCommand(&cobra.Command{
		Use: "run PORT COMMAND...", Short: "Run Ganesha, and retry the exports that it drops", Args: cobra.MinimumNArgs(2), DisableFlagParsing: true,
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := setDaemonLimits(); err != nil {
				return err
			}
			return nfs.Server{
				Command: args[1:], Address: net.JoinHostPort("127.0.0.1", args[0]), MissingFile: missingExportsFile, Log: os.Stderr,
				RestartDelay: 5 * time.Second, ReloadInterval: 30 * time.Second,
				// An MDS may wait five minutes for the server's earlier session, and the startup probe allows ten.
				RestartLimit: 7 * time.Minute,
			}.Run(cmd.Context())
		},
	}, &cobra.Command{
		Use: "ready PROBE...", Short: "Check that Ganesha has all its exports, and then run a probe", Args: cobra.MinimumNArgs(1), DisableFlagParsing: true,
		RunE: func(_ *cobra.Command, args []string) error {
			if err := nfs.CheckExports(missingExportsFile); err != nil {
				return err
			}
			return execProgram(args)
		},
	})
	return cmd
}
