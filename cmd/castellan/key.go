package main

import (
	"github.com/spf13/cobra"

	"github.com/castellan-storage/castellan/internal/kms/provider"
	"github.com/castellan-storage/castellan/internal/osd/osdkey"
)

// fetchKeyCmd returns "fetch-key", which runs in the pod of an encrypted OSD. It is not part of castellan-node, because the KMS
// clients are large, and every probe starts that binary.
func fetchKeyCmd() *cobra.Command {
	return &cobra.Command{
		Use: "fetch-key SECRET_DIR KEY_DIR", Short: "Write the keys of an encrypted OSD to a directory of its pod", Args: cobra.ExactArgs(2),
		RunE: func(cmd *cobra.Command, args []string) error {
			return osdkey.Fetch(cmd.Context(), provider.Dial, args[0], args[1])
		},
	}
}
