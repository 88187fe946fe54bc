package device

import (
	"slices"
	"strings"
)

// Numbered reports whether name is one of kinds followed by a digit: "sr0" matches "sr", "srv"
// does not.
func Numbered(name string, kinds ...string) bool {
	return slices.ContainsFunc(kinds, func(kind string) bool {
		rest, ok := strings.CutPrefix(name, kind)
		return ok && rest != "" && rest[0] >= '0' && rest[0] <= '9'
	})
}

// NeverOpen reports whether a device must not be opened. Network devices (rbd, nbd, drbd) can
// block forever in the kernel, and zram is memory.
func NeverOpen(name string) bool { return Numbered(name, "rbd", "nbd", "drbd", "zram") }

// NotPluggable reports whether a /sys/block entry is something other than a disk that can be swapped: a network device,
// a RAM disk, an optical or floppy drive, a device mapper device or a software RAID.
func NotPluggable(name string) bool {
	return NeverOpen(name) || Numbered(name, "ram", "sr", "fd", "dm-", "md")
}
