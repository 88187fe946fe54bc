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

// onNetwork reports whether a device is one that must never be opened, or is stacked on one. A read
// of an RBD image waits for its OSDs, which may include the one that is being started.
func (n Node) onNetwork(ctx context.Context, name string) (bool, error) {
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

// devicesBelow returns the kernel names of the devices that a device is directly built on. lsblk does not
// know them for a loop device.
func (n Node) devicesBelow(ctx context.Context, name string) ([]string, error) {
	dir := filepath.Join(n.Root, "sys/class/block", name)
	has := func(entry string) bool {
		_, err := os.Stat(filepath.Join(dir, entry))
		return err == nil
	}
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
		var slaves []fs.DirEntry
		slaves, err = os.ReadDir(filepath.Join(dir, "slaves"))
		for _, s := range slaves {
			names = append(names, s.Name())
		}
	}
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENXIO) {
		return nil, nil // gone meanwhile, not this node's, or on a file system without a device
	}
	return names, err
}

// Hidden returns the kernel names of the devices that other programs, such as LVM, must not open: those
// that Only excludes, those in Stalled, the paths of multipath devices, which LVM may take for duplicates, those on
// network devices, and those for which that cannot be told.
func (n Node) Hidden(ctx context.Context) ([]string, error) {
	devices, err := n.listDevices(ctx)
	names := slices.Clone(n.Stalled)
	for _, d := range devices {
		if !n.admits(d) || multipathMember(d, devices) {
			names = append(names, d.Name)
		} else if network, err := n.onNetwork(ctx, d.Name); network || err != nil {
			names = append(names, d.Name)
		}
	}
	return names, err
}
