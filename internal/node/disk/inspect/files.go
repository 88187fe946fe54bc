package inspect

import (
	"errors"
	"io/fs"
	"os"
	"syscall"
)

// This file reads /sys and /dev, whose entries can disappear at any moment.

// EntryNames returns the sorted names in a directory, such as the kernel names in a device's holders or slaves.
func EntryNames(dir string) ([]string, error) {
	entries, err := os.ReadDir(dir)

	var names []string
	for _, entry := range entries {
		names = append(names, entry.Name())
	}
	return names, err
}

// IsNodeOf reports whether path is the node of the block device with this "major:minor". /sys also lists devices that are not
// exposed to this machine, and a stale node can lead to another device.
func IsNodeOf(path, majMin string) bool {
	info, err := os.Stat(path)
	if err != nil {
		return false
	}

	number, isBlockDevice := BlockNumber(info)
	return isBlockDevice && number == majMin
}

// IsBeingRemoved reports whether an error from sysfs means that the entry is missing, or that its device is being removed.
func IsBeingRemoved(err error) bool {
	return errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENODEV) || errors.Is(err, syscall.ENXIO)
}

// isAbsent is IsBeingRemoved for an entry that a driver need not support.
func isAbsent(err error) bool { return IsBeingRemoved(err) || errors.Is(err, syscall.EINVAL) }
