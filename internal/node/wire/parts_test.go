package wire

import "testing"

func TestSameDisk(t *testing.T) {
	at := func(disk, path, wwn string) Part {
		return Part{Disk: disk, ByPath: "/dev/disk/by-path/" + path, Serial: "0123456789", WWN: wwn}
	}
	for _, c := range []struct {
		name string
		a, b Part
		want bool
	}{
		{"one disk", at("sdb", "ata-1", ""), at("sdb", "ata-1", ""), true},
		{"two disks that have the same serial", at("sdb", "ata-1", ""), at("sdc", "ata-2", ""), false},
		{"two partitions of one", at("sdb1", "ata-1-part1", ""), at("sdb2", "ata-1-part2", ""), true},
		{"two partitions of one NVMe", at("nvme0n1p1", "pci-1-part1", ""), at("nvme0n1p2", "pci-1-part2", ""), true},
		{"one disk in another slot by now", at("sdb", "ata-1", "0x5"), at("sdc", "ata-2", "0x5"), true},
		{"one disk with another name by now", at("sdb", "ata-1", ""), at("sdc", "ata-1", ""), true},
		{"other WWNs", at("sdb", "ata-1", "0x5"), at("sdc", "ata-2", "0x6"), false},
	} {
		if got := SameDisk(c.a, c.b); got != c.want {
			t.Errorf("%s: %v", c.name, got)
		}
	}
}
