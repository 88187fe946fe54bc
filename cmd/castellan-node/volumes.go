package main

import (
	"os"
	"path/filepath"

	"github.com/castellan-storage/castellan/internal/node/wire"
)

// resolve replaces the paths of volumes with the devices that they lead to.
func resolve(volumes []wire.PersistentVolume) []wire.PersistentVolume {
	for i, volume := range volumes {
		if volume.Path == "" {
			continue
		}
		if device, err := filepath.EvalSymlinks(volume.Path); err == nil {
			volumes[i].Path = device
		} else if link, err := os.Readlink(volume.Path); err == nil {
			volumes[i].Path = filepath.Join("/", link) // relative to the host's root, or to a device that is yet to appear
		}
	}
	return volumes
}
