package main

import (
	"fmt"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/castellan-storage/castellan/internal/node/osd/statusmap"
	"github.com/castellan-storage/castellan/internal/node/pod/discover"
)

// discoverCmd keeps a ConfigMap up to date with the node's block devices.
func discoverCmd() *cobra.Command {
	var interval time.Duration
	var skip string
	var includeLoop bool
	cmd := &cobra.Command{
		Use: "discover", Short: "Publish this node's block devices in the ConfigMap local-device-<node>", Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			namespace := os.Getenv("POD_NAMESPACE")
			node := os.Getenv("NODE_NAME")
			if namespace == "" || node == "" {
				return fmt.Errorf("POD_NAMESPACE and NODE_NAME must be set")
			}
			if interval < time.Second {
				return fmt.Errorf("--interval: %v is less than a second", interval)
			}
			filter, err := discover.NewFilter(skip, includeLoop)
			if err != nil {
				return fmt.Errorf("--skip: %w", err)
			}

			client, err := statusmap.InCluster()
			if err != nil {
				return err
			}

			logLine := func(line string) { fmt.Fprintln(os.Stderr, "castellan-node:", line) }
			events, err := discover.Listen(cmd.Context(), filter)
			if err != nil {
				logLine(err.Error()) // fall back to polling
			}

			discover.Daemon{
				List:     func() ([]discover.Disk, error) { return discover.List("/", filter) },
				Store:    discover.Storer{Client: client, Namespace: namespace, Node: node}.Store,
				Interval: interval, Log: logLine,
			}.Run(cmd.Context(), events)
			return nil
		},
	}

	cmd.Flags().DurationVar(&interval, "interval", time.Hour, "interval between periodic device scans")
	cmd.Flags().StringVar(&skip, "skip", "", "comma-separated regular expressions of devices to ignore")
	cmd.Flags().BoolVar(&includeLoop, "loop", false, "include loop devices")
	return cmd
}
