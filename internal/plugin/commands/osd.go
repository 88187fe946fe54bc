package commands

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/plugin/node"
	"github.com/castellan-storage/castellan/internal/plugin/osd"
)

func osdCmd(c *connection) *cobra.Command {
	cmd := &cobra.Command{Use: "osd", Short: "List, replace and remove OSDs"}
	list := &cobra.Command{Use: "ls", Short: "List the OSDs with their nodes, disks, use and state", Args: cobra.NoArgs}
	cmd.AddCommand(c.verb(list, noArgs(osd.List)), replaceCmd(c), removeCmd(c, removeOSDs))
	return cmd
}

func replaceCmd(c *connection) *cobra.Command {
	var opt osd.ReplaceOptions
	var sameDisk, oneCopyFewer, acceptLoss bool
	cmd := &cobra.Command{
		Use: "replace ID...", Short: "Replace the disk of an OSD, or its metadata device; OSDs keep their ids",
		Long: `Replace the disk of an OSD, which keeps its id: its data is moved to other OSDs, it is
destroyed, and an event reports when the disk may be pulled. The new disk is detected when it
is plugged in, or named by --with. If several OSDs share the disk, list them all.

The command shows the node and the disk, and asks for a confirmation unless the OSD is down.

If the data has nowhere to go, the OSD is replaced in place: it is destroyed once the new disk
is there and Ceph has all data without the old one. A working disk then needs --one-copy-fewer,
which is for one disk at a time. If that disk is not swapped within osdMaintenanceTimeout
(30 minutes by default), its OSD starts again.

With --same-disk no disk is swapped. The OSD is erased and rebuilt on its own disk, after
the same checks. Use it if the OSD's store is damaged and the disk is sound.

With --metadata the device that holds the OSD's database is replaced, and all OSDs that
have their database on it are rebuilt, with their ids, on their existing data disks.`,
		Example: `  kubectl castellan osd replace 5 --watch
  kubectl castellan osd replace 3 4
  kubectl castellan osd replace 5 --same-disk
  kubectl castellan osd replace 5 --metadata
  kubectl castellan osd replace status`,
		Args: cobra.MatchAll(osdOperands, func(_ *cobra.Command, args []string) error {
			switch {
			case acceptLoss && oneCopyFewer:
				return errors.New("--one-copy-fewer is for a working disk and --accept-loss for a dead one: choose one")
			case sameDisk && (opt.With != "" || opt.Metadata || acceptLoss):
				return errors.New("--same-disk rebuilds an OSD whose data is elsewhere on its own disk: it takes no --with, --metadata or --accept-loss")
			case opt.Metadata && len(args) > 1:
				return errors.New("--metadata takes one OSD: the others on its metadata device are included automatically")
			}
			return nil
		}),
		RunE: c.runE(func(ctx context.Context, p *plugin.Plugin, target plugin.Target, args []string) error {
			ids, err := osdIDs(args)
			if err != nil {
				return err
			}

			if sameDisk {
				opt.With = spec.SameDisk
			}
			if oneCopyFewer {
				opt.Consent = spec.OneCopyFewer
			}
			if acceptLoss {
				opt.Consent = spec.AcceptLoss
			}
			return osd.Replace(ctx, p, target, ids, opt)
		}),
	}

	cmd.Flags().StringVar(&opt.With, "with", "", "the new disk, as /dev/disk/by-id/... (default: detect it)")
	cmd.Flags().BoolVar(&sameDisk, "same-disk", false, "erase the OSD and rebuild it on its own disk")
	cmd.Flags().BoolVar(&opt.Metadata, "metadata", false, "replace the device that holds the OSD's database, with all OSDs on it")
	cmd.Flags().BoolVar(&oneCopyFewer, "one-copy-fewer", false, "if a working disk cannot be drained, run with one copy fewer until the new disk is filled")
	cmd.Flags().BoolVar(&acceptLoss, "accept-loss", false, "if the device is dead, data stored only on it may be lost")
	withWatchFlag(withConfirmFlag(&opt.Confirm, cmd), &opt.Watch)

	status := &cobra.Command{Use: "status", Short: "Show all replacements, removals and migrations", Args: cobra.NoArgs}
	cmd.AddCommand(c.verb(status, noArgs(osd.ReplaceStatus)), cancelCmd(c), abandonCmd(c))
	return cmd
}

func cancelCmd(c *connection) *cobra.Command {
	var watch bool
	cmd := &cobra.Command{
		Use: "cancel ID", Short: "Cancel a replacement before the OSD is destroyed", Args: cobra.MatchAll(cobra.ExactArgs(1), osdOperands),
		RunE: c.runE(func(ctx context.Context, p *plugin.Plugin, target plugin.Target, args []string) error {
			id, err := osdID(args[0])
			if err != nil {
				return err
			}
			return osd.CancelReplacement(ctx, p, target, id, watch)
		}),
	}
	withWatchFlag(cmd, &watch)
	return cmd
}

func abandonCmd(c *connection) *cobra.Command {
	var watch bool
	var confirm string
	cmd := &cobra.Command{
		Use: "abandon ID", Short: "Purge a destroyed OSD that will not get a new disk", Args: cobra.MatchAll(cobra.ExactArgs(1), osdOperands),
		Long: `Abandon the replacement of a destroyed OSD that will not get a new disk. The id is
purged, and the OSD's volumes on a shared metadata device are wiped. It cannot be
undone, so it has to be confirmed.`,
		RunE: c.runE(func(ctx context.Context, p *plugin.Plugin, target plugin.Target, args []string) error {
			id, err := osdID(args[0])
			if err != nil {
				return err
			}
			return osd.Abandon(ctx, p, target, id, confirm, watch)
		}),
	}
	withWatchFlag(withConfirmFlag(&confirm, cmd), &watch)
	return cmd
}

// removalScope is what a remove command takes out of the cluster.
type removalScope int

const (
	removeOSDs removalScope = iota
	removeNode
)

// removeCmd returns "osd remove" or "node remove", with its subcommand "cancel".
func removeCmd(c *connection, scope removalScope) *cobra.Command {
	wholeNode := scope == removeNode

	var removal osd.Removal
	operand := "ID..."
	what := "OSDs"
	short := "Drain and purge OSDs"
	args := osdOperands
	if wholeNode {
		operand = "HOSTNAME"
		what = "a node"
		short = "Take the OSDs, mon and fence of a node out of the cluster"
		args = cobra.ExactArgs(1)
	}

	run := func(cancel bool) func(*cobra.Command, []string) error {
		return c.runE(func(ctx context.Context, p *plugin.Plugin, target plugin.Target, args []string) error {
			removal.Cancel = cancel
			if wholeNode {
				removal.Host = args[0]
				return node.Remove(ctx, p, target, removal)
			}

			ids, err := osdIDs(args)
			if err != nil {
				return err
			}
			removal.IDs = ids
			return osd.Remove(ctx, p, target, removal)
		})
	}

	const start, cancel = false, true
	cmd := &cobra.Command{Use: "remove " + operand, Short: short, Args: args, RunE: run(start)}
	withWatchFlag(withConfirmFlag(&removal.Confirm, cmd), &removal.Watch)
	cmd.AddCommand(&cobra.Command{Use: "cancel " + operand, Short: "Cancel the removal of " + what + " before the purge", Args: args, RunE: run(cancel)})
	return cmd
}

// osdID accepts both "5" and "osd.5".
func osdID(text string) (int, error) {
	id, err := strconv.Atoi(strings.TrimPrefix(text, "osd."))
	if err != nil || id < 0 {
		return 0, fmt.Errorf("invalid OSD id %q: expected a number or a name, such as 5 or osd.5", text)
	}
	return id, nil
}

func osdIDs(texts []string) ([]int, error) {
	var ids []int
	for _, text := range texts {
		id, err := osdID(text)
		if err != nil {
			return nil, err
		}
		ids = append(ids, id)
	}
	return ids, nil
}
