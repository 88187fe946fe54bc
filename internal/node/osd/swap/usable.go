package swap

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/castellan-storage/castellan/internal/node/device"
	"github.com/castellan-storage/castellan/internal/node/wire"
)

// This file decides whether a disk could take an OSD. The rules of Find decide only which disk is meant, and none of them
// waives a check in this file.

// obstacle is why a disk cannot be written. The zero value means that it can.
type obstacle struct {
	// problem continues a sentence that starts with the disk.
	problem string
	// remedy makes this disk usable without harm to any data. It may be "".
	remedy string
	// onlyOldData means that nothing is known to use the disk, and that a wipe would remove the obstacle.
	onlyOldData bool
}

// advice returns the remedy followed by the alternative, which is to use another disk.
func (o obstacle) advice(anotherDisk string) string {
	if o.remedy == "" {
		return anotherDisk
	}
	return o.remedy + "; or " + anotherDisk
}

// noMultipath is the remedy for a multipath disk. multipathd can remove a path at any time, and
// the multipath device has no serial or slot to verify.
const noMultipath = "multipath devices are not taken as replacements: leave the disk out of multipath (blacklist in /etc/multipath.conf of this node)"

// usable reports whether a disk has no obstacle.
func (f *finder) usable(d device.Device) bool { return f.obstacleOf(d) == obstacle{} }

// obstacleOf returns why a disk cannot be written. The cases that forbid a wipe come before those that allow one. A disk
// without an inventory passes, because the scan asks again once it has inspected the candidates.
func (f *finder) obstacleOf(disk device.Device) obstacle {
	contents := contentsOf(disk)

	// Random data is no obstacle in a disk that the user has named or put into the old slot. mayPair deals with other disks.
	inventory := inventoryOf(disk).Without(device.HasUnknownData)
	rejected := inventory.Rejected

	multipath, isPath := f.multipathOf(disk)

	switch pv := wire.VolumeWithin(disk, f.all, f.volumes); {
	case pv != "":
		return obstacle{problem: "belongs to the PersistentVolume " + pv} // Such a disk can look blank, and be in use.
	case disk.Type == device.Multipath:
		return obstacle{problem: "is a multipath device", remedy: noMultipath}
	case isPath:
		return obstacle{problem: "is a path of " + multipath, remedy: noMultipath}
	case unreadable(disk):
		return obstacle{problem: "cannot be read: " + strings.Join(rejected, "; "), remedy: "check its cable, and unlock it if it is locked"}
	case len(disk.OSDs) > 0:
		return obstacle{problem: contents, remedy: "leave it alone while any cluster may need that OSD"}
	case disk.ReadOnly:
		return obstacle{problem: "is read-only"}
	case disk.Size < device.MinSize:
		return obstacle{problem: fmt.Sprintf("has %d bytes, and an OSD needs %d", disk.Size, uint64(device.MinSize))}
	case slices.Contains(rejected, device.OnUSB):
		return obstacle{problem: "is attached by USB"}
	case f.inUse(disk):
		problem := strings.Join(append([]string{"is in use"}, nonEmpty(contents, strings.Join(rejected, ", "))...), ": ")
		return obstacle{problem: problem, remedy: "leave it alone, unless nothing needs what is on it and you release it"}
	case slices.ContainsFunc(rejected, outlastsWipe):
		return obstacle{problem: "is rejected by ceph-volume: " + strings.Join(rejected, "; ")}
	case contents != "":
		return obstacle{problem: contents, onlyOldData: true}
	case len(rejected) > 0:
		// udev has no record of this data, so the watch does not see the wipe.
		const remedy = "a wipe is noticed within ten minutes, or at once if you request a rescan"
		return obstacle{problem: "is not blank: " + strings.Join(rejected, "; "), remedy: remedy, onlyOldData: true}
	case !inventory.Available:
		return obstacle{problem: "is rejected by ceph-volume"}
	}
	return obstacle{}
}

// inventoryOf returns a disk's inventory. A disk that has not been inspected yet counts as available.
func inventoryOf(d device.Device) device.Inventory {
	return *cmp.Or(d.Inventory, &device.Inventory{Available: true})
}

// outlastsWipe reports whether a reason of the inventory is not known to be about a signature or a partition table.
func outlastsWipe(reason string) bool {
	erased := []string{device.HasFilesystem, device.HasBackupGPT, device.HasGPT, device.HasPartitions, device.HasLVM}
	return !slices.Contains(erased, reason) && !strings.HasSuffix(reason, device.PartitionTableSuffix)
}

// WipeOf decides whether the user may be told to wipe a device, and returns nil if not.
//
// The device must have an inventory, because only an exclusive open shows that the host uses a disk. It must also be a
// whole disk: an idle partition may be a part of the system, as the EFI partition is.
func WipeOf(d device.Device, all []device.Device, volumes []wire.PersistentVolume) *wire.Wipe {
	f := finder{all: all, volumes: volumes}
	if d.Inventory == nil || !isWhole(d) || !f.obstacleOf(d).onlyOldData {
		return nil
	}
	return &wire.Wipe{ByID: d.ByID(all...)}
}

// wipeFor returns the result of WipeOf for the first of a group's candidates that the user may be told to wipe, or nil.
// That is never a disk that the node had before, unless the user has named it.
func (f *finder) wipeFor(g *group) *wire.Wipe {
	for _, i := range g.candidates {
		d := f.all[i]
		if wipe := WipeOf(d, f.all, f.volumes); wipe != nil && (g.userNamed(d) || !g.mayHaveHadBefore(d)) {
			return wipe
		}
	}
	return nil
}

func nonEmpty(texts ...string) []string {
	return slices.DeleteFunc(texts, func(text string) bool { return text == "" })
}

// unreadable reports whether a disk has failed a read. Nothing is then known of its contents.
func unreadable(d device.Device) bool { return d.Inventory != nil && d.Inventory.Failed }

// contentsOf describes what a disk is known to hold, or returns "".
func contentsOf(disk device.Device) string {
	switch {
	case len(disk.OSDs) > 0:
		return fmt.Sprintf("holds the %s of osd.%d", disk.OSDs[0].Role, disk.OSDs[0].ID)
	case len(disk.Mounts) > 0:
		return "is mounted at " + strings.Join(disk.Mounts, ", ")
	}

	return disk.Contents()
}

// inUse reports whether anything but idle partitions is on a disk. The pod does not see the host's mounts, which show
// only in the inventory.
func (f *finder) inUse(d device.Device) bool {
	if d.Inventory != nil && (slices.Contains(d.Inventory.Rejected, device.Locked) || slices.Contains(d.Inventory.Rejected, device.PodVolume)) {
		return true
	}
	return slices.ContainsFunc(device.Tree(d, f.all), func(part device.Device) bool {
		mapped := part.Name != d.Name && part.Type != device.Partition
		return mapped || len(part.Mounts) > 0 || len(part.OSDs) > 0
	})
}

// multipathOf names the multipath device that disk is a path of.
func (f *finder) multipathOf(disk device.Device) (name string, isPath bool) {
	if multipath, found := device.MultipathOf(disk, f.all); found {
		return multipath.Path, true
	}

	// udev also marks a path whose multipath device is not set up at the moment.
	return "a multipath device", disk.FSType == device.MultipathSignature
}
