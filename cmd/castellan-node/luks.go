package main

import (
	"os"

	"github.com/spf13/cobra"

	"github.com/castellan-storage/castellan/internal/node/disk/crypt"
	"github.com/castellan-storage/castellan/internal/node/run"
)

// luksHost returns the dm-crypt tools for the volumes of OSDs on PVCs.
func luksHost() crypt.Host {
	return crypt.Host{Root: "/", Run: run.Exec{Log: os.Stderr, Env: volumeEnv(withoutLoopDevices)}}
}

func luksCmd() *cobra.Command {
	cmd := &cobra.Command{Use: "luks", Short: "Commands for encrypted OSDs on PVCs"}
	cmd.AddCommand(&cobra.Command{
		Use: "hold MAPPING...", Short: "Close dm-crypt mappings when the pod stops", Args: cobra.MinimumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error { return luksHost().LockWhenDone(cmd.Context(), args) },
	}, &cobra.Command{
		Use: "rotate FINGERPRINT MAPPING...", Short: "Install the next key on the volumes of open mappings", Args: cobra.MinimumNArgs(2),
		RunE: func(cmd *cobra.Command, args []string) error {
			return luksHost().Rotate(cmd.Context(), args[0], args[1:])
		},
	}, &cobra.Command{
		Use: "check FINGERPRINT MAPPING...", Short: "Test the current key on the volumes of open mappings", Args: cobra.MinimumNArgs(2),
		RunE: func(cmd *cobra.Command, args []string) error {
			return luksHost().Check(cmd.Context(), args[0], args[1:])
		},
	})
	return cmd
}
