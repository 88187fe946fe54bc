package sim

import (
	_ "embed" // for udevRecords
	"encoding/hex"
	"fmt"
	"hash/crc32"
	"regexp"
	"slices"
	"strings"

	"github.com/castellan-storage/castellan/internal/node/device"
)

// This file gives simulated disks the identifiers and links that real ones have.

// udevRecords is udev 257's database of a virtual machine with a disk on every common bus, under Linux 6.12.
//
//go:embed testdata/udev-257.txt
var udevRecords string

// Bus is how a disk is attached. Its value is the name of a record in udevRecords.
type Bus string

// The buses. The serial number of a disk on SlotSerials is that of its slot, as under Proxmox. On NoSerials, it has none.
const (
	SATA        Bus = "b8:64"
	SAS         Bus = "b8:32"
	NVMe        Bus = "b259:6"
	SlotSerials Bus = "b8:0"
	NoSerials   Bus = "b254:0"
	virtio      Bus = "b254:16"
)

// ofCapturedDisk matches the lines of a record that are about the contents of the captured disk, or about that boot.
var ofCapturedDisk = regexp.MustCompile(`(?m)^(E:ID_FS_|S:disk/by-diskseq/).*\n`)

// record returns udev's record of a disk. domain is the PCI domain of its controller.
func (b Bus) record(serial string, port, domain int) string {
	_, record, _ := strings.Cut(udevRecords, "/"+string(b)+" <==\n")
	record, _, _ = strings.Cut(record, "==>")

	// Each pair has a value of the captured disk, and the one that takes its place.
	changes := map[Bus][]string{
		SATA:        {"OLD1", serial, "Samsung_SSD_870", "SIM", "ata-2", fmt.Sprint("ata-", port)},
		SAS:         {"OLD8", serial, "00000081", fmt.Sprintf("%08x", crc32.ChecksumIEEE([]byte(serial))), "phy1", fmt.Sprint("phy", port)},
		NVMe:        {"OLD2", serial, "4f4c4432", hex.EncodeToString([]byte(serial)), "01:00.0", fmt.Sprintf("%02x:00.0", port)},
		SlotSerials: {"drive-scsi1", fmt.Sprint("drive-scsi", port), "0:0:0:1", fmt.Sprint("0:0:0:", port)},
		NoSerials:   {"00:10.0", fmt.Sprintf("01:%02x.0", port)},
		virtio:      {"OLD12", serial},
	}[b]
	changes = append(changes, "pci-0000:", fmt.Sprintf("pci-%04x:", domain))
	return strings.NewReplacer(changes...).Replace(ofCapturedDisk.ReplaceAllString(record, ""))
}

// Attach connects the disk to a port, and gives it what udev then records. Its links begin with its ID, if it has one,
// and its path.
func (d *Disk) Attach(bus Bus, port int) {
	d.Bus = bus
	d.Port = port

	var udev device.Device
	device.ApplyUdev(&udev, []byte(bus.record(d.id, port, d.domain)))
	d.Serial = udev.Serial
	d.WWN = udev.WWN
	d.Model = udev.Model
	d.Slot = udev.Slot

	first := slices.DeleteFunc([]string{udev.ByID(), udev.ByPath()}, func(link string) bool { return link == "" })
	d.Links = append(first, slices.DeleteFunc(udev.Links, func(link string) bool { return slices.Contains(first, link) })...)
}

// PortOf returns the port whose disk gets a kernel name at the first boot.
func PortOf(name string) int {
	if letter, ok := strings.CutPrefix(name, "sd"); ok && len(letter) == 1 {
		return int(letter[0] - 'a')
	}
	return 26 + int(crc32.ChecksumIEEE([]byte(name))%200)
}

// MovePaths gives all disks of a node other paths, as a reboot does after a card was added.
func (w *World) MovePaths(node string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	n := w.nodes[node]
	n.domain++
	for _, d := range n.Disks {
		n.connect(d)
	}
	w.needsStep.Store(true)
}

// connect makes the paths of a disk those of this node's controllers.
func (n *Node) connect(d *Disk) {
	if d.domain != n.domain {
		d.domain = n.domain
		d.Attach(d.Bus, d.Port)
	}
}

// systemDisk returns the disk that a node boots from, and its partitions. A pod sees none of the host's mounts, so only
// the inventory shows which of them are in use.
func systemDisk(node string) []*Disk {
	locked := &device.Inventory{Rejected: []string{device.Locked}}
	disk := &Disk{id: "SYSTEM-" + node,
		Name: "vda", Path: "/dev/vda", Type: device.Disk, Size: 64 << 30, HasNode: true, PartTable: "gpt", Inventory: locked}
	disk.Attach(virtio, 0)

	all := []*Disk{disk}
	for i, p := range []struct {
		signature string
		size      uint64
		inventory *device.Inventory
	}{
		{signature: "vfat", size: 100 << 20}, // EFI
		{size: 1 << 20},                      // BIOS boot
		{signature: "ext4", size: 8 << 30},   // the system's previous version
		{signature: "xfs", size: 55 << 30, inventory: locked},
	} {
		name := fmt.Sprint(disk.Name, i+1)
		part := &Disk{
			Name: name, Path: "/dev/" + name, Type: device.Partition, Size: p.size, HasNode: true, Parents: []string{disk.Name},
			Serial: disk.Serial, Slot: disk.Slot, FSType: p.signature, Inventory: p.inventory}
		for _, link := range disk.Links {
			part.Links = append(part.Links, fmt.Sprint(link, "-part", i+1))
		}
		disk.Children = append(disk.Children, name)
		all = append(all, part)
	}
	return all
}
