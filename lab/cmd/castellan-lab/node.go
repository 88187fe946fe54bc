package main

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/castellan-storage/castellan/lab/cluster/control"
)

func newNodeCmd() *cobra.Command {
	c := &cobra.Command{Use: "node", Short: "Stop, start and partition nodes", Args: cobra.NoArgs}
	name := labName(c)
	for _, v := range []struct{ verb, short, done string }{
		{control.Stop, "Simulate a power failure: kill all of a node's processes", "is stopped"},
		{control.Start, "Start a node that was stopped, with its disks and files", "is running"},
		{control.Partition, "Disconnect a running node from the network", "is partitioned"},
		{control.Heal, "Reconnect a partitioned node", "is back on the network"},
	} {
		c.AddCommand(&cobra.Command{
			Use: v.verb + " NODE", Short: v.short, Args: cobra.ExactArgs(1),
			RunE: func(cmd *cobra.Command, args []string) error {
				_, _, client, err := running(*name)
				if err != nil {
					return err
				}
				if err := client.Node(cmd.Context(), args[0], v.verb); err != nil {
					return err
				}
				fmt.Printf("%s %s\n", args[0], v.done)
				return nil
			},
		})
	}
	return c
}
