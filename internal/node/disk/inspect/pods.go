package inspect

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/castellan-storage/castellan/internal/node/device"
)

// UsedByPod reports whether a device is a pod's block volume, a partition of one, or the loop device
// over one. Such a volume need not be open or have a signature, but with every storage driver the
// kubelet keeps a loop device on it while the pod runs (MapBlockVolume in pkg/volume/util).
func (n Node) UsedByPod(ctx context.Context, dev device.Device) (bool, error) {
	// A pod that was given a whole disk also owns the partitions on it, so the disk's number is looked for too.
	deviceNumbers := []string{dev.MajMin}
	if dev.Type == device.Partition {
		// filepath.Join would remove the "..", which must apply to the target of the link.
		disk, err := os.ReadFile(filepath.Join(n.Root, "sys/class/block", dev.Name) + "/../dev")
		if err != nil {
			return false, fmt.Errorf("finding the disk of the partition: %w", err)
		}
		deviceNumbers = append(deviceNumbers, strings.TrimSpace(string(disk)))
	}

	blockDevices, err := os.ReadDir(filepath.Join(n.Root, "sys/class/block"))
	if err != nil {
		return false, fmt.Errorf("listing loop devices: %w", err)
	}
	for _, entry := range blockDevices {
		name := entry.Name()
		if _, err := os.Stat(filepath.Join(n.Root, "sys/class/block", name, "loop")); errors.Is(err, fs.ErrNotExist) {
			continue // This is not an attached loop device.
		}

		// below is empty for a loop device over a file. Such a loop device is not the kubelet's, and may become an OSD.
		below, err := WithTimeout(ctx, "querying it", readTimeout, func() (string, error) {
			return blockDeviceBelowLoop(filepath.Join(n.Root, "dev", name))
		}, nil)
		switch {
		case errors.Is(err, syscall.ENXIO), errors.Is(err, fs.ErrNotExist):
			continue // The loop device was detached meanwhile, or is not exposed to this node.
		case err != nil:
			return false, fmt.Errorf("finding the device below %s: %w", name, err)
			// Either dev is the loop device over a block device, or dev or its disk is the device below that loop device.
		case below != "" && (name == dev.Name || slices.Contains(deviceNumbers, below)):
			return true, nil
		}
	}

	return false, nil
}

// otherPathsInUse returns the other paths to the same disk that have holders or belong to a pod, including this pod. Without
// a multipath device nothing connects the paths, so two PersistentVolumes on two paths of one disk would both count as
// blank. The check is made only if udev has marked dev for multipath.
func (n Node) otherPathsInUse(ctx context.Context, dev device.Device) (paths []string, err error) {
	if dev.FSType != device.MultipathSignature {
		return nil, nil
	}

	devices, err := n.listDevices(ctx)
	if err != nil {
		return nil, err
	}

	for _, other := range devices {
		// Two paths to a disk have the same WWN or, if they have none, the same serial. A partition has the WWN of its disk, so
		// the type and size must match too.
		sameID := other.WWN == dev.WWN && (dev.WWN != "" || other.Serial == dev.Serial)
		if other.Name == dev.Name || !sameID || other.Type != dev.Type || other.Size != dev.Size {
			continue
		}

		used, err := n.UsedByPod(ctx, other)
		if err != nil {
			return nil, err
		}
		if used || len(other.Children) > 0 {
			paths = append(paths, other.Path)
		}
	}

	return paths, nil
}
