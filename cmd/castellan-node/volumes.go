package main

import (
	"os"
	"path/filepath"

	"github.com/castellan-storage/castellan/internal/node/wire"
)

// resolve replaces the path of each PersistentVolume, which may be a symlink, with the device that it leads to. It changes
// volumes in place, and returns it.
func resolve(volumes []wire.PersistentVolume) []wire.PersistentVolume {
	for i, volume := range volumes {
		if volume.Path == "" {
			continue
		}
		if device, err := filepath.EvalSymlinks(volume.Path); err == nil {
			volumes[i].Path = device
		} else if link, err := os.Readlink(volume.Path); err == nil {
			// The link cannot be followed in this pod: it is relative and leads out of its mount, or its device is yet to
			// appear. Its target is then taken from the root, so that ../../dev/sdb becomes /dev/sdb.
			volumes[i].Path = filepath.Join("/", link)
		}
	}
	return volumes
}
