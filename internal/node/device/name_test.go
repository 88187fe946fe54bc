package device

import "testing"

func TestNames(t *testing.T) {
	type kind struct{ neverOpen, notPluggable bool }
	disk := kind{}
	forbidden := kind{neverOpen: true, notPluggable: true}
	fixed := kind{notPluggable: true}

	for name, want := range map[string]kind{
		"sda": disk, "nvme0n1": disk, "vda1": disk, "loop0": disk, "mmcblk0": disk, "": disk, "rbd": disk, "md": disk, "srv0": disk, "sdrbd1": disk,
		"rbd0": forbidden, "nbd12": forbidden, "drbd1p1": forbidden, "zram0": forbidden,
		"ram3": fixed, "sr0": fixed, "fd0": fixed, "dm-3": fixed, "md127": fixed,
	} {
		if got := NeverOpen(name); got != want.neverOpen {
			t.Errorf("NeverOpen(%q) = %t, want %t", name, got, want.neverOpen)
		}
		if got := NotPluggable(name); got != want.notPluggable {
			t.Errorf("NotPluggable(%q) = %t, want %t", name, got, want.notPluggable)
		}
	}
}
