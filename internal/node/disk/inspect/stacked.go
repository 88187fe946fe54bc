package inspect

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"github.com/castellan-storage/castellan/internal/node/device"
)

// onNetwork reports whether a device is a network block device such as an RBD image (see device.NeverOpen), or is stacked
// on one. Such a device must not be read: a read of an RBD image waits for its OSDs, which may include the OSD that is
// being started.
func (n Node) onNetwork(ctx context.Context, name string) (bool, error) {
	// The search goes down through every layer, such as dm-crypt on an LV on an RBD image. The queue keeps the devices that
	// were visited, so that none is visited twice.
	queue := []string{name}
	for i := 0; i < len(queue); i++ {
		if device.NeverOpen(queue[i]) {
			return true, nil
		}

		below, err := n.devicesBelow(ctx, queue[i])
		if err != nil {
			return false, fmt.Errorf("finding the devices below %s: %w", queue[i], err)
		}
		queue = append(queue, slices.DeleteFunc(below, func(b string) bool { return slices.Contains(queue, b) })...)
	}
	return false, nil
}

// devicesBelow returns the kernel names of the devices that a device is directly built on. It asks the kernel, because lsblk
// does not know what is below a loop device.
func (n Node) devicesBelow(ctx context.Context, name string) ([]string, error) {
	dir := filepath.Join(n.Root, "sys/class/block", name)
	has := func(entry string) bool {
		_, err := os.Stat(filepath.Join(dir, entry))
		return err == nil
	}

	// sysfs lists slaves only for devices such as LVs and RAID. A partition's directory is inside the directory of its disk,
	// and a loop device must be asked for its backing device.
	var names []string
	var err error
	switch {
	case has("partition"):
		dir, err = filepath.EvalSymlinks(dir)
		names = []string{filepath.Base(filepath.Dir(dir))}
	case has("loop"):
		var number string
		number, err = WithTimeout(ctx, "querying it", readTimeout, func() (string, error) {
			return deviceHoldingLoopData(filepath.Join(n.Root, "dev", name))
		}, nil)
		if err == nil {
			dir, err = os.Readlink(filepath.Join(n.Root, "sys/dev/block", number))
			names = []string{filepath.Base(dir)}
		}
	default:
		names, err = EntryNames(filepath.Join(dir, "slaves"))
	}

	// There is nothing below a device that has gone meanwhile or is not exposed to this node, or below a loop device whose
	// file is on a file system without a device, such as tmpfs.
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENXIO) {
		return nil, nil
	}
	return names, err
}

// Hidden returns the kernel names of the devices that other programs, such as LVM, must not open.
//
// These are:
//   - stalled devices, devices on the network, and devices whose lower layers are unknown, which could hang the program
//   - the paths of a multipath device, which LVM may take for duplicates
//   - the devices that n.Only excludes
func (n Node) Hidden(ctx context.Context) ([]string, error) {
	devices, err := n.listDevices(ctx)
	names := slices.Clone(n.Stalled)
	for _, dev := range devices {
		if !n.isInScope(dev) || isMultipathMember(dev, devices) {
			names = append(names, dev.Name)
		} else if network, err := n.onNetwork(ctx, dev.Name); network || err != nil {
			names = append(names, dev.Name)
		}
	}
	return names, err
}
