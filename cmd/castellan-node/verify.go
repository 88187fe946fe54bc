package main

import (
	"github.com/spf13/cobra"

	"github.com/castellan-storage/castellan/internal/node/pod/verify"
)

// verifyCmd runs in the pods of "kubectl castellan verify".
func verifyCmd() *cobra.Command {
	cmd := &cobra.Command{Use: "verify DIR SEED", Short: "Check that a volume or bucket holds the test data of SEED", Args: cobra.ExactArgs(2)}
	bucket := cmd.Flags().Bool("bucket", false, "DIR is not a volume, but has the ConfigMap and Secret of a bucket claim")
	write := cmd.Flags().Bool("write", false, "write the data first")
	largerThan := cmd.Flags().Uint64("larger-than", 0, "also check that the volume has more than this many bytes")

	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		ctx := cmd.Context()
		volume := verify.Volume(args[0])
		seed := args[1]

		var store verify.Store = volume
		if *bucket {
			var err error
			store, err = verify.OpenBucket(ctx, args[0])
			if err != nil {
				return err
			}
		}

		if *write {
			if err := verify.Write(ctx, store, seed); err != nil {
				return err
			}
		}
		if *largerThan > 0 {
			if err := volume.CheckSize(*largerThan); err != nil {
				return err
			}
		}

		return verify.Read(ctx, store, seed)
	}
	return cmd
}
