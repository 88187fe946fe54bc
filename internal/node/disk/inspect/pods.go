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
func (n Node) UsedByPod(ctx context.Context, d device.Device) (bool, error) {
	numbers := []string{d.MajMin}
	if d.Type == device.Partition {
		// Not cleaned, so that ".." applies to the target of the link.
		disk, err := os.ReadFile(filepath.Join(n.Root, "sys/class/block", d.Name) + "/../dev")
		if err != nil {
			return false, fmt.Errorf("finding the disk of the partition: %w", err)
		}
		numbers = append(numbers, strings.TrimSpace(string(disk)))
	}
	all, err := os.ReadDir(filepath.Join(n.Root, "sys/class/block"))
	if err != nil {
		return false, fmt.Errorf("listing loop devices: %w", err)
	}
	for _, entry := range all {
		name := entry.Name()
		if _, err := os.Stat(filepath.Join(n.Root, "sys/class/block", name, "loop")); errors.Is(err, fs.ErrNotExist) {
			continue // not an attached loop device
		}
		below, err := WithTimeout(ctx, "querying it", readTimeout, func() (string, error) {
			return blockDeviceBelowLoop(filepath.Join(n.Root, "dev", name))
		}, nil)
		switch {
		case errors.Is(err, syscall.ENXIO), errors.Is(err, fs.ErrNotExist):
			continue // detached meanwhile, or not this node's
		case err != nil:
			return false, fmt.Errorf("finding the device below %s: %w", name, err)
		case below != "" && (name == d.Name || slices.Contains(numbers, below)):
			return true, nil
		}
	}
	return false, nil
}

// otherPathsInUse returns the other paths to the disk of d that have holders or belong to a pod, which includes this pod.
// It looks only if udev has marked d for multipath. Without a multipath device, nothing else connects the paths.
func (n Node) otherPathsInUse(ctx context.Context, d device.Device) (paths []string, err error) {
	if d.FSType != device.MultipathSignature {
		return nil, nil
	}
	devices, err := n.listDevices(ctx)
	if err != nil {
		return nil, err
	}

	for _, other := range devices {
		// A partition has the WWN of its disk, so the type and size must match too.
		sameID := other.WWN == d.WWN && (d.WWN != "" || other.Serial == d.Serial)
		if other.Name == d.Name || !sameID || other.Type != d.Type || other.Size != d.Size {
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
