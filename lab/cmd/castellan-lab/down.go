package main

import (
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/castellan-storage/castellan/lab/cluster"
	"github.com/castellan-storage/castellan/lab/cluster/state"
)

func newDownCmd() *cobra.Command {
	var all bool
	c := &cobra.Command{
		Use:   "down",
		Short: "Stop a lab and delete its data",
		Long: `Remove a lab's processes, namespaces, loop devices, cgroups and files, including
the data on its disks. Also cleans up crashed or partially started labs.`,
		Args: cobra.NoArgs,
	}
	name := labName(c)
	c.Flags().BoolVar(&all, "all", false, "take all labs down")
	c.RunE = func(cmd *cobra.Command, _ []string) error {
		names := []string{*name}
		if all {
			var err error
			if names, err = state.List(); err != nil {
				return err
			}
		}
		var errs []error
		for _, n := range names {
			err := cluster.Down(cmd.Context(), n)
			switch {
			case errors.Is(err, state.ErrNotUp):
				fmt.Printf("Lab %q is not up.\n", n)
			case err != nil:
				errs = append(errs, err)
			default:
				fmt.Printf("Lab %q is down.\n", n)
			}
		}
		return errors.Join(errs...)
	}
	return c
}
