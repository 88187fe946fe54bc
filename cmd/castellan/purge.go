package main

import (
	"errors"
	"os"

	"github.com/spf13/cobra"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/plugin"
)

// purgeCmd returns "ceph osd remove", the command line of Rook's purge Job.
func purgeCmd() *cobra.Command {
	var ids []int
	var force, preserve string
	remove := &cobra.Command{
		Use: "remove", Short: "Have the operator remove stopped OSDs of the cluster in $POD_NAMESPACE, and wait for it", Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			namespace := os.Getenv("POD_NAMESPACE")
			if namespace == "" || len(ids) == 0 {
				return errors.New("--osd-ids and the variable POD_NAMESPACE are required")
			}
			if force != "false" {
				cmd.Println("--force-osd-removal is ignored: an OSD is purged only when it is safe to destroy")
			}
			cfg, err := ctrl.GetConfig()
			if err != nil {
				return err
			}
			c, err := client.New(cfg, client.Options{})
			if err != nil {
				return err
			}
			return (&plugin.Plugin{Client: c, Out: cmd.OutOrStdout()}).Purge(cmd.Context(), namespace, ids, preserve != "false")
		},
	}
	remove.Flags().IntSliceVar(&ids, "osd-ids", nil, "comma-separated OSD ids")
	// These are strings because the manifest passes their values as separate arguments.
	remove.Flags().StringVar(&force, "force-osd-removal", "false", "ignored")
	remove.Flags().StringVar(&preserve, "preserve-pvc", "false", "keep the PVCs of the OSDs")
	osd := &cobra.Command{Use: "osd", Short: "Manage OSDs"}
	osd.AddCommand(remove)
	// With RunE, other arguments left over from Rook, such as "ceph operator", are an error.
	cmd := &cobra.Command{
		Use: "ceph", Short: "Commands for Rook's Job manifests", Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	cmd.AddCommand(osd)
	return cmd
}
