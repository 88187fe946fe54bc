package commands

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/plugin/osd"
)

func osdCmd(c *connection) *cobra.Command {
	cmd := &cobra.Command{Use: "osd", Short: "List, replace and remove OSDs"}
	list := &cobra.Command{Use: "ls", Short: "List the OSDs with their nodes, disks, use and state", Args: cobra.NoArgs}
	cmd.AddCommand(c.verb(list, onCluster(clusterOnly(osd.List))), replaceCmd(c), removeOSDsCmd(c))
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
		RunE: c.runOnOSDs(func(ctx context.Context, p *plugin.Plugin, cluster *cephv1.CephCluster, ids []int) error {
			if sameDisk {
				opt.With = spec.SameDisk
			}
			if oneCopyFewer {
				opt.Consent = spec.OneCopyFewer
			}
			if acceptLoss {
				opt.Consent = spec.AcceptLoss
			}
			return osd.Replace(ctx, p, cluster, ids, opt)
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
		RunE: c.runOnOSDs(func(ctx context.Context, p *plugin.Plugin, cluster *cephv1.CephCluster, ids []int) error {
			return osd.CancelReplacement(ctx, p, cluster, ids[0], watch)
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
		RunE: c.runOnOSDs(func(ctx context.Context, p *plugin.Plugin, cluster *cephv1.CephCluster, ids []int) error {
			return osd.Abandon(ctx, p, cluster, ids[0], confirm, watch)
		}),
	}
	withWatchFlag(withConfirmFlag(&confirm, cmd), &watch)
	return cmd
}

// runOnOSDs is runOnManagedCluster for a command whose arguments are OSDs.
func (c *connection) runOnOSDs(do func(context.Context, *plugin.Plugin, *cephv1.CephCluster, []int) error) func(*cobra.Command, []string) error {
	return c.runOnManagedCluster(func(ctx context.Context, p *plugin.Plugin, cluster *cephv1.CephCluster, args []string) error {
		ids, err := osdIDs(args)
		if err != nil {
			return err
		}
		return do(ctx, p, cluster, ids)
	})
}

func removeOSDsCmd(c *connection) *cobra.Command {
	var removal osd.Removal
	return withRemovalFlagsAndCancel(&removal, "OSDs", &cobra.Command{
		Use: "remove ID...", Short: "Drain and purge OSDs", Args: osdOperands,
		RunE: c.runOnOSDs(func(ctx context.Context, p *plugin.Plugin, cluster *cephv1.CephCluster, ids []int) error {
			removal.IDs = ids
			return osd.Remove(ctx, p, cluster, removal)
		}),
	})
}

// withRemovalFlagsAndCancel completes "osd remove" or "node remove". Its subcommand "cancel" runs the same with removal.Cancel set.
func withRemovalFlagsAndCancel(removal *osd.Removal, what string, cmd *cobra.Command) *cobra.Command {
	withWatchFlag(withConfirmFlag(&removal.Confirm, cmd), &removal.Watch)
	cmd.AddCommand(&cobra.Command{
		Use: "cancel" + strings.TrimPrefix(cmd.Use, "remove"), Short: "Cancel the removal of " + what + " before the purge", Args: cmd.Args,
		PreRun: func(*cobra.Command, []string) { removal.Cancel = true },
		RunE:   cmd.RunE,
	})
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
