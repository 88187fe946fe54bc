package provision

import (
	"context"
	"maps"
	"path"
	"slices"

	"github.com/castellan-storage/castellan/internal/node/device"
	"github.com/castellan-storage/castellan/internal/node/disk/inspect"
	"github.com/castellan-storage/castellan/internal/node/disk/volume"
	"github.com/castellan-storage/castellan/internal/node/osd/choice"
	"github.com/castellan-storage/castellan/internal/node/osd/prepare"
	"github.com/castellan-storage/castellan/internal/node/osd/swap"
	"github.com/castellan-storage/castellan/internal/node/wire"
)

// ActiveOSDs returns the cluster's OSDs on this node, except destroyed ones awaiting replacement.
// Their old disks may still be attached and must not be started.
func ActiveOSDs(observed inspect.Result, fsid string, pending []wire.Pending) (osds []wire.OSD, skipped []string) {
	osds, skipped = prepare.Results(observed.Found, observed.Devices, fsid)
	neighbors := swap.Neighbors(observed.Devices, fsid)
	for i := range osds {
		osds[i].Neighbors = neighbors
	}

	old := swap.OldUUIDs(pending)
	return slices.DeleteFunc(osds, func(o wire.OSD) bool { return slices.Contains(old, o.UUID) }), skipped
}

// inspectReplacementDisks is findReplacementDisks with an inventory of the candidates. A match can be all that is required
// before an OSD is destroyed, so a disk that the inventory rejects must not match.
func inspectReplacementDisks(ctx context.Context, node Scanner, facts choice.Facts, scanned inspect.Result) wire.Outcome {
	// Every disk that could match is reserved, so a first search shows which are worth an inventory.
	first := findReplacementDisks(facts, scanned)
	scanned.Devices = slices.Clone(scanned.Devices)
	for i, dev := range scanned.Devices {
		ownerKnown := len(dev.OSDs) > 0 || wire.VolumeWithin(dev, scanned.Devices, facts.Volumes) != ""
		if first.Reserved[dev.Path] != "" && !ownerKnown && scanned.Unreadable[dev.Name] == nil {
			scanned.Devices[i].Inventory = inventoryOf(ctx, node, dev)
		}
	}

	// A disk that the inventory has ruled out stays reserved, because the user may yet correct it.
	found := findReplacementDisks(facts, scanned)
	found.Reserved = mergeReservations(found.Reserved, first.Reserved)
	return found
}

// inventoryOf inspects a device. A device whose inventory fails counts as rejected.
func inventoryOf(ctx context.Context, node Scanner, d device.Device) *device.Inventory {
	inventory, err := node.Inventory(ctx, d.Path)
	if err != nil {
		return failedInventory(err)
	}
	return &inventory
}

func failedInventory(err error) *device.Inventory {
	return &device.Inventory{Failed: true, Rejected: []string{err.Error()}}
}

// findReplacementDisks calls swap.Find, treating disks with only leftovers of an interrupted replacement as blank.
// The next attempt clears them.
func findReplacementDisks(facts choice.Facts, scanned inspect.Result) wire.Outcome {
	devices := scanned.Devices
	observed := slices.Clone(devices)
	for i, dev := range observed {
		if holdsOnlyLeftovers(dev, devices, facts.Pending, facts.FSID) {
			observed[i].OSDs = nil
			observed[i].Children = nil
			observed[i].FSType = ""
			observed[i].Inventory = nil
		}

		// A failed disk shows no OSD either, and must not pass for one that is blank.
		if err := scanned.Unreadable[dev.Name]; err != nil {
			observed[i].Inventory = failedInventory(err)
		}
	}

	found := swap.Find(facts.Pending, observed, facts.Volumes...)
	return swap.AddSwapped(found, facts.Occupants, observed, facts.Volumes...)
}

// holdsOnlyLeftovers reports whether all that is on a disk was written by failed attempts at the pending replacements.
func holdsOnlyLeftovers(disk device.Device, all []device.Device, pending []wire.Pending, fsid string) bool {
	if len(disk.OSDs)+len(disk.Children) == 0 || disk.PartTable != "" || len(disk.Mounts) > 0 {
		return false
	}

	// Without LVM, only raw attempts can be on the disk, and their uuids identify them.
	old := swap.OldUUIDs(pending)
	if len(disk.Children) == 0 && disk.FSType != "LVM2_member" {
		for _, o := range disk.OSDs {
			isAttempt := slices.ContainsFunc(pending, func(p wire.Pending) bool { return volume.IsAttempt(o.UUID, fsid, p.UUID) })
			if !isAttempt {
				return false
			}
		}
		return true
	}

	// ceph-volume's uuids are random, so with LVM both the tags and the name of every LV must fit a pending replacement.
	for _, o := range disk.OSDs {
		hasPendingID := slices.ContainsFunc(pending, func(p wire.Pending) bool { return p.OSD == o.ID })
		ofThisCluster := fsid != "" && o.FSID == fsid
		if !hasPendingID || !ofThisCluster || slices.Contains(old, o.UUID) || o.Role != device.RoleBlock {
			return false
		}
	}

	for _, child := range disk.Children {
		i := slices.IndexFunc(all, func(o device.Device) bool { return o.Name == child })
		ours := i >= 0 && all[i].Type == device.LVM && slices.ContainsFunc(old, func(u string) bool {
			return volume.MangledIs(path.Base(all[i].Path), volume.BlockName(fsid, u))
		})
		if !ours {
			return false
		}
	}
	return true
}

// mergeReservations returns the reservations of both maps. For a disk that is in both, preferred wins.
func mergeReservations(preferred, more map[string]string) map[string]string {
	all := map[string]string{}
	maps.Copy(all, more)
	maps.Copy(all, preferred)
	return all
}
