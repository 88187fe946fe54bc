package provision

import (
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
	old := swap.OldUUIDs(pending)
	return slices.DeleteFunc(osds, func(o wire.OSD) bool { return slices.Contains(old, o.UUID) }), skipped
}

// findReplacementDisks calls swap.Find, treating disks with only leftovers of an interrupted replacement as blank.
// The next attempt clears them.
func findReplacementDisks(facts choice.Facts, scanned inspect.Result) wire.Outcome {
	devices := scanned.Devices
	observed := slices.Clone(devices)
	for i := range observed {
		if holdsOnlyLeftovers(observed[i], devices, facts.Pending, facts.FSID) {
			observed[i].OSDs = nil
			observed[i].Children = nil
			observed[i].FSType = ""
		}
	}

	found := swap.Find(facts.Pending, observed, facts.Volumes...)
	found = swap.Withhold(found, facts.Pending, observed, facts.Adopted)

	// A failed disk shows no OSD either, and must not pass for one that was wiped.
	for i, d := range observed {
		if err := scanned.Unreadable[d.Name]; err != nil {
			observed[i].Inventory = &device.Inventory{Rejected: []string{err.Error()}}
		}
	}
	return swap.AddSwapped(found, facts.Occupants, observed, facts.Adopted, facts.Volumes...)
}

// holdsOnlyLeftovers reports whether a disk holds only data from attempts at pending replacements: raw OSDs
// with an attempt uuid, or this cluster's OSDs with a pending id and a new uuid on LVs with
// replacement names.
func holdsOnlyLeftovers(d device.Device, all []device.Device, pending []wire.Pending, fsid string) bool {
	if len(d.OSDs)+len(d.Children) == 0 || d.PartTable != "" || len(d.Mounts) > 0 {
		return false
	}

	// Without LVM, only raw attempts can be on the disk, and their uuids identify them.
	old := swap.OldUUIDs(pending)
	if len(d.Children) == 0 && d.FSType != "LVM2_member" {
		for _, o := range d.OSDs {
			isAttempt := slices.ContainsFunc(pending, func(p wire.Pending) bool { return volume.IsAttempt(o.UUID, fsid, p.UUID) })
			if !isAttempt {
				return false
			}
		}
		return true
	}

	// ceph-volume's uuids are random, so with LVM both the tags and the name of every LV must fit a pending replacement.
	for _, o := range d.OSDs {
		hasPendingID := slices.ContainsFunc(pending, func(p wire.Pending) bool { return p.OSD == o.ID })
		ofThisCluster := fsid != "" && o.FSID == fsid
		if !hasPendingID || !ofThisCluster || slices.Contains(old, o.UUID) || o.Role != device.RoleBlock {
			return false
		}
	}

	for _, c := range d.Children {
		i := slices.IndexFunc(all, func(o device.Device) bool { return o.Name == c })
		ours := i >= 0 && all[i].Type == device.LVM && slices.ContainsFunc(old, func(u string) bool {
			return volume.MangledIs(path.Base(all[i].Path), volume.BlockName(fsid, u))
		})
		if !ours {
			return false
		}
	}
	return true
}

// mergeReservations merges the reservations of replacements with those in the request.
func mergeReservations(held, more map[string]string) map[string]string {
	if len(more) == 0 {
		return held
	}
	all := maps.Clone(more)
	maps.Copy(all, held)
	return all
}
