package wire

import "testing"

func TestSameDisk(t *testing.T) {
	// All of these parts have the same serial number.
	withSerial := func(disk, byPath, wwn string) Part {
		return Part{Disk: disk, ByPath: "/dev/disk/by-path/" + byPath, Serial: "0123456789", WWN: wwn}
	}
	noSerial := func(disk, byPath, vg string) Part { return Part{Disk: disk, ByPath: byPath, VG: vg} }
	for _, c := range []struct {
		name string
		a, b Part
		want bool
	}{
		{"one disk", withSerial("sdb", "ata-1", ""), withSerial("sdb", "ata-1", ""), true},
		{"two disks that have the same serial", withSerial("sdb", "ata-1", ""), withSerial("sdc", "ata-2", ""), false},
		{"two partitions of one", withSerial("sdb1", "ata-1-part1", ""), withSerial("sdb2", "ata-1-part2", ""), true},
		{"two partitions of one NVMe", withSerial("nvme0n1p1", "pci-1-part1", ""), withSerial("nvme0n1p2", "pci-1-part2", ""), true},
		{"two disks that also have the same WWN", withSerial("sdb", "ata-1", "0x5"), withSerial("sdc", "ata-2", "0x5"), false},
		{"one disk in another slot by now", withSerial("sdb", "ata-1", "0x5"), withSerial("sdb", "ata-2", "0x5"), true},
		{"one disk with another name by now", withSerial("sdb", "ata-1", ""), withSerial("sdc", "ata-1", ""), true},
		{"other WWNs", withSerial("sdb", "ata-1", "0x5"), withSerial("sdc", "ata-2", "0x6"), false},
		{"no serial, two partitions", noSerial("sdb1", "ata-1-part1", ""), noSerial("sdb2", "ata-1-part2", ""), true},
		{"no serial, newer links", noSerial("sdb1", "ata-1-part/by-partnum/1", "a"), noSerial("sdb2", "ata-1-part/by-partnum/2", "b"), true},
		{"no serial, numbered disks", noSerial("pmem1", "bus-1", ""), noSerial("pmem2", "bus-1", ""), false},
		{"no serial or slot, other volume groups", noSerial("xvdb", "", "a"), noSerial("xvdb", "", "b"), false},
		{"no serial or slot, one volume group", noSerial("xvdb", "", "a"), noSerial("xvdb", "", "a"), true},
		{"no serial, one slot unknown", noSerial("sdb", "", ""), noSerial("sdb", "ata-1", ""), true},
		{"no serial, the other slot unknown", noSerial("sdb", "ata-1", ""), noSerial("sdb", "", ""), true},
		{"no serial, the name has passed to another disk", noSerial("sdb", "ata-1", ""), noSerial("sdb", "ata-2", ""), false},
		{"no serial, the slot has passed to another disk", noSerial("sdb", "ata-1", "a"), noSerial("sdc", "ata-1", "b"), false},
		{"no serial, a volume group under a new name", noSerial("sdb", "ata-1", "a"), noSerial("sdc", "ata-1", "a"), true},
		{"no serial, a volume group in a new slot", noSerial("sdb", "ata-1", "a"), noSerial("sdb", "ata-2", "a"), true},
		{"no serial, a volume group on two disks", noSerial("sdb", "ata-1", "a"), noSerial("sdc", "ata-2", "a"), false},
	} {
		if got := SameDisk(c.a, c.b); got != c.want {
			t.Errorf("%s: SameDisk = %t, want %t", c.name, got, c.want)
		}
	}
}
