package main

import "github.com/spf13/cobra"

// commands returns the top-level subcommands.
func commands() []*cobra.Command {
	return []*cobra.Command{
		newBuildCmd(),
		newAssetsCmd(),
		newCacheCmd(),
		newImageCmd(),
		newGuestCmd(),
		newUpCmd(),
		newDownCmd(),
		newStatusCmd(),
		newKubectlCmd(),
		newExecCmd(),
		newLogsCmd(),
		newDiskCmd(),
		newNodeCmd(),
		newResetCmd(),
		newOperatorCmd(),
		newCephCmd(),
		newSuperviseCmd(),
		newNodeInitCmd(),
	}
}
