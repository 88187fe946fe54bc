// Package device models a node's block devices, merging data from lsblk, udev, BlueStore labels
// and LV tags.
//
// It only parses. I/O is in internal/node/disk/inspect, and device selection in internal/node/osd/choice.
package device

import (
	"fmt"
	"path"
	"slices"
	"strings"
)

// Type is the kind of block device as lsblk names it.
type Type string

// Device types that affect decisions. Other lsblk types are preserved but never selected
// automatically.
const (
	Disk      Type = "disk"
	Partition Type = "part"
	LVM       Type = "lvm"
	Loop      Type = "loop"
	ROM       Type = "rom"
	Crypt     Type = "crypt"
	Multipath Type = "mpath"
)

// IsWholeDisk reports whether the type is that of a disk, or of a loop device, which stands in for one in tests.
func (t Type) IsWholeDisk() bool { return t == Disk || t == Loop }

// IsAllowedDisk is IsWholeDisk for a device that is to be written. A loop device counts only with allowLoop.
func (t Type) IsAllowedDisk(allowLoop bool) bool {
	if t == Loop {
		return allowLoop
	}
	return t == Disk
}

// Role is the part that a device plays for an OSD.
type Role string

// The roles that ceph-volume gives to a device.
const (
	RoleBlock Role = "block"
	RoleDB    Role = "db"
	RoleWAL   Role = "wal"
)

// OSD is an OSD whose data, DB or WAL was found on a device.
type OSD struct {
	// ID is the OSD id, or -1 if unknown (encrypted LVM OSDs in `raw list`).
	ID int `json:"id"`
	// UUID is the OSD's own uuid (ceph-volume calls it osd_uuid or osd_fsid).
	UUID string `json:"uuid"`
	// FSID is the OSD's cluster, or empty if unknown. Empty never means this cluster.
	FSID string `json:"fsid,omitempty"`
	// Role is the part of the OSD that this device stores.
	Role Role `json:"role"`
}

// Inventory is a device's availability, in the terms of `ceph-volume inventory`.
type Inventory struct {
	Available bool `json:"available"`
	// Rejected are the reasons, sorted: ceph-volume's order varies from run to
	// run and would make equal reports differ.
	Rejected []string `json:"rejected,omitempty"`
	// BeingReplaced is set when ceph-volume found its own "being replaced"
	// header on the device.
	BeingReplaced bool `json:"beingReplaced,omitempty"`
	// Failed is set if the device could not be read. Rejected then has the error.
	Failed bool `json:"failed,omitempty"`
}

// Without returns the inventory as if it did not have these reasons. A device that was rejected without a reason stays so.
func (i Inventory) Without(reasons ...string) Inventory {
	left := slices.DeleteFunc(slices.Clone(i.Rejected), func(reason string) bool { return slices.Contains(reasons, reason) })
	if len(left) < len(i.Rejected) {
		i.Rejected = left
		i.Available = len(left) == 0
	}
	return i
}

// MinSize is the smallest data device that ceph-volume accepts: 5 GiB.
const MinSize = 5 << 30

// InsufficientSpace is ceph-volume's rejection reason for a device too small for OSD data. A DB
// may be smaller.
const InsufficientSpace = "Insufficient space (<5GB)"

// WrongType is ceph-volume's rejection reason for a type such as RAID or dm-crypt.
const WrongType = "Device type is not acceptable. It should be raw device or partition"

// PodVolume is the rejection reason for a device that the kubelet has given to a pod. ceph-volume has
// no such check.
const PodVolume = "Is the block volume of a PVC, or otherwise used through a loop device"

// Locked is ceph-volume's rejection reason for a device that the kernel or a process holds exclusively.
const Locked = "locked"

// OnUSB is ceph-volume's rejection reason for a device that is attached by USB.
const OnUSB = "id_bus"

// HasFilesystem is the rejection reason for a device with a filesystem or another signature that blkid knows.
const HasFilesystem = "Has a FileSystem"

// HasBackupGPT is the rejection reason for a disk that has only the backup of a GPT, at its end. ceph-volume has no
// such check, and udev does not record that backup.
const HasBackupGPT = "Has the backup of a GPT at its end"

// HasUnknownData is the rejection reason for a device that begins with random bytes. Those may be an encrypted volume
// without a header, but a shredded disk and a new encrypted cloud volume look the same. The reason therefore counts only
// where a device is chosen without the user's word that it is meant. ceph-volume has no such check.
const HasUnknownData = "Has random data at its start"

// The rejection reasons for a device that has partitions, a partition table, or LVM. The reason for a table other than GPT
// is "Has a <type>" followed by PartitionTableSuffix.
const (
	HasPartitions        = "Has partitions"
	HasGPT               = "Has GPT headers"
	HasLVM               = "LVM detected"
	PartitionTableSuffix = " partition table"
)

// MultipathPath is the rejection reason for a device that udev has marked for multipath. The mark is not on the disk.
const MultipathPath = "Is marked as a path of a multipath device"

// MultipathSignature is the FSType that stands for that mark.
const MultipathSignature = "mpath_member"

// Device is one block device of a node.
type Device struct {
	// Name is the kernel's name (sdb, dm-3), without a directory.
	Name string `json:"name"`
	// Path is the device node to use: /dev/sdb, /dev/mapper/x.
	Path string `json:"path"`
	Type Type   `json:"type"`
	// Size in bytes.
	Size       uint64 `json:"size"`
	ReadOnly   bool   `json:"readOnly,omitempty"`
	Rotational bool   `json:"rotational,omitempty"`
	// HasNode is true if the device node exists where ceph-volume would open it. /sys/block can
	// list devices that are not exposed to this node.
	HasNode bool `json:"hasNode"`
	// Network is true if the device is an rbd, nbd or drbd device or is stacked on one. It is never read.
	Network bool `json:"network,omitempty"`
	// Parents are the kernel names of the underlying devices; an LV spanning two disks has two.
	Parents  []string `json:"parents,omitempty"`
	Children []string `json:"children,omitempty"`
	// Mounts are the mount points of the device itself, not of its children.
	Mounts []string `json:"mounts,omitempty"`
	// FSType is the signature udev or blkid found (ext4, LVM2_member,
	// ceph_bluestore, crypto_LUKS); empty where none is known.
	FSType string `json:"fsType,omitempty"`
	// PartTable is the kind of partition table (gpt, dos), empty where none.
	PartTable string `json:"partTable,omitempty"`
	// Probed is the signature and the partition table in udev's record, joined by a space. Unlike FSType and PartTable, it
	// owes nothing to lsblk, so package watch can compare it without starting a program or opening the device.
	Probed string `json:"-"`
	Serial string `json:"serial,omitempty"`
	WWN    string `json:"wwn,omitempty"`
	Model  string `json:"model,omitempty"`
	Vendor string `json:"vendor,omitempty"`
	// Slot is udev's ID_PATH: the place the device is plugged in.
	Slot string `json:"slot,omitempty"`
	// Enclosure is the enclosure's id and Bay the kernel's name for the slot. Both or neither are
	// set.
	Enclosure string `json:"enclosure,omitempty"`
	Bay       string `json:"bay,omitempty"`
	// Links are the /dev/disk/by-* and other links that udev made, sorted.
	Links []string `json:"links,omitempty"`
	// MajMin is "major:minor", the device's number in the kernel.
	MajMin string `json:"majMin,omitempty"`

	// Inventory is nil if the device was not inspected.
	Inventory *Inventory `json:"inventory,omitempty"`
	// OSDs are the OSDs that have their data, DB or WAL on the device or on an LV on it. Merge sets them.
	OSDs []OSD `json:"osds,omitempty"`
	// RawLV is true for a logical volume whose OSD was found by its label and not by ceph-volume's tags.
	RawLV bool `json:"rawLV,omitempty"`
}

// ByID returns the most readable /dev/disk/by-id link, or "". It prefers model and serial to a WWN.
//
// others are the node's devices. A link that another device has too is skipped, because it may lead to either device. With
// udev 252, all namespaces of an NVMe controller share such a link.
func (d Device) ByID(others ...Device) string {
	best := ""
	for _, link := range d.Links {
		if !strings.HasPrefix(link, "/dev/disk/by-id/") || d.SharesLink(link, others) {
			continue
		}
		if best == "" || (!isOpaque(link) && isOpaque(best)) {
			best = link
		}
	}
	return best
}

// SharesLink reports whether a device in all, other than d, has the given link.
func (d Device) SharesLink(link string, all []Device) bool {
	return slices.ContainsFunc(all, func(o Device) bool { return o.Name != d.Name && slices.Contains(o.Links, link) })
}

// isOpaque reports whether a by-id link is not human-readable.
func isOpaque(link string) bool {
	base := path.Base(link)
	return strings.HasPrefix(base, "wwn-") || strings.HasPrefix(base, "nvme-eui.") || strings.HasPrefix(base, "lvm-pv-uuid-")
}

// ByPath returns the /dev/disk/by-path link, or "". It prefers the link of Slot, because udev also makes a shorter one that
// all ATA disks on a port share.
func (d Device) ByPath() string {
	const dir = "/dev/disk/by-path/"
	for _, prefix := range []string{dir + d.Slot, dir} {
		if i := slices.IndexFunc(d.Links, func(l string) bool { return strings.HasPrefix(l, prefix) }); i >= 0 {
			return d.Links[i]
		}
	}
	return ""
}

// HasLink reports whether link is one of the device's udev links. A link that was never recorded matches no device.
func (d Device) HasLink(link string) bool { return link != "" && slices.Contains(d.Links, link) }

// Matches reports whether ref names this device: its kernel name, its path, or one of its links.
// Relative names are taken as below /dev.
func (d Device) Matches(ref string) bool {
	if ref == "" {
		return false
	}

	if !strings.HasPrefix(ref, "/") {
		ref = "/dev/" + ref
	}
	ref = path.Clean(ref)
	return ref == d.Path || ref == "/dev/"+d.Name || slices.Contains(d.Links, ref)
}

// Contents describes the volumes, signature or partition table on a device, or returns "". It continues a sentence that
// starts with the device.
func (d Device) Contents() string {
	switch {
	case len(d.Children) > 0:
		return "has partitions or volumes on it: " + strings.Join(d.Children, ", ")
	case d.FSType != "":
		return "holds a " + d.FSType + " signature"
	case d.PartTable != "":
		return "holds a " + d.PartTable + " partition table"
	}

	return ""
}

// Find returns the index of the device that matches ref, or -1.
func Find(devices []Device, ref string) int {
	return slices.IndexFunc(devices, func(d Device) bool { return d.Matches(ref) })
}

// Tree returns d and all devices that are built on it.
func Tree(d Device, all []Device) []Device {
	tree := []Device{d}
	for _, other := range all {
		if slices.Contains(d.Children, other.Name) {
			tree = append(tree, Tree(other, all)...)
		}
	}
	return tree
}

// MultipathOf returns the multipath device that d is a path of.
func MultipathOf(d Device, all []Device) (_ Device, found bool) {
	for _, other := range all {
		if other.Type == Multipath && slices.Contains(d.Children, other.Name) {
			return other, true
		}
	}
	return Device{}, false
}

// FindPartition returns the index of the partition whose udev link has this PARTUUID, or -1 if
// there is none or several (a cloned disk).
func FindPartition(devices []Device, uuid string) int {
	link := "/dev/disk/by-partuuid/" + strings.ToLower(uuid)
	found := -1
	for i, dev := range devices {
		if uuid == "" || dev.Type != Partition || !dev.HasNode || !slices.Contains(dev.Links, link) {
			continue
		}
		if found >= 0 {
			return -1
		}
		found = i
	}
	return found
}

// Place formats an enclosure slot for messages. It returns "" if the slot is unknown.
func Place(enclosure, bay string) string {
	if enclosure == "" || bay == "" {
		return ""
	}
	return fmt.Sprintf("%q of enclosure %s", bay, enclosure)
}
