package main

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/castellan-storage/castellan/lab/cluster/control"
	"github.com/castellan-storage/castellan/lab/kernelnode"
)

func newNodeCmd() *cobra.Command {
	c := &cobra.Command{Use: "node", Short: "Stop, start and partition nodes", Args: cobra.NoArgs}
	name := labName(c)
	var boot kernelnode.Boot
	for _, v := range []struct{ verb, short, done string }{
		{control.Stop, "Simulate a power failure: kill all of a node's processes", "is stopped"},
		{control.Start, "Start a node that was stopped, with its disks and files", "is running"},
		{control.Partition, "Disconnect a running node from the network", "is partitioned"},
		{control.Heal, "Reconnect a partitioned node", "is back on the network"},
		{control.Readdress, "Give a stopped node another address, or its first one back", "will start with another address"},
		{control.Reinstall, "Erase a stopped node's dataDirHostPath and kubelet state, and change its machine ID", "will start as a new installation"},
	} {
		sub := &cobra.Command{
			Use: v.verb + " NODE", Short: v.short, Args: cobra.ExactArgs(1),
			RunE: func(cmd *cobra.Command, args []string) error {
				_, _, client, err := running(*name)
				if err != nil {
					return err
				}
				if slices.Contains(kernelnode.Names(), args[0]) {
					err = kernelNodeVerb(cmd.Context(), *name, args[0], v.verb, boot)
				} else {
					err = client.Node(cmd.Context(), args[0], v.verb)
				}
				if err != nil {
					return err
				}
				fmt.Printf("%s %s\n", args[0], v.done)
				return nil
			},
		}
		if v.verb == control.Start {
			sub.Flags().BoolVar(&boot.RenameDisks, "rename-disks", false, "kernel node: give every disk another device name")
			sub.Flags().BoolVar(&boot.WithoutLVM, "without-lvm", false, "kernel node: boot without LVM's udev rules")
		}
		c.AddCommand(sub)
	}
	return c
}

func newResetCmd() *cobra.Command {
	c := &cobra.Command{Use: "reset", Short: "Erase etcd, and start Kubernetes again on the same disks with other names and addresses", Args: cobra.NoArgs}
	name := labName(c)
	c.RunE = func(cmd *cobra.Command, _ []string) error {
		_, _, client, err := running(*name)
		if err != nil {
			return err
		}
		return client.Reset(cmd.Context())
	}
	return c
}

func kernelNodeVerb(ctx context.Context, lab, node, verb string, boot kernelnode.Boot) error {
	switch verb {
	case control.Stop:
		return kernelnode.PowerOff(ctx, lab, node)
	case control.Start:
		_, err := kernelnode.PowerOn(ctx, lab, node, boot)
		return err
	case control.Partition:
		return kernelnode.Partition(lab, node)
	case control.Heal:
		return kernelnode.Heal(lab, node)
	default:
		return errors.New("a kernel node cannot change its address or be reinstalled")
	}
}
