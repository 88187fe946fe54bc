package inspect

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/castellan-storage/castellan/internal/node/device"
	"github.com/castellan-storage/castellan/internal/node/disk/label"
)

// This file checks, just before a device is written to, that it is still the disk that was selected from an earlier scan.
// In each function, dev is the device as that scan saw it.

// Hold verifies that a device is the selected one and keeps it open until release is called. The
// kernel does not reuse the name or number of a removed disk while it is open, so the path cannot
// come to refer to another disk.
func (n Node) Hold(ctx context.Context, dev device.Device) (release func(), err error) {
	doing := "holding " + dev.Path
	file, err := WithTimeout(ctx, doing, readTimeout, func() (*os.File, error) {
		file, err := os.Open(filepath.Join(n.Root, dev.Path))
		if err != nil {
			return nil, fmt.Errorf("%s: %w", doing, err)
		}
		if err := n.checkUnchanged(file, dev); err != nil {
			_ = file.Close()
			return nil, fmt.Errorf("%s: %w", doing, err)
		}
		return file, nil
	}, func(file *os.File) { _ = file.Close() })
	if err != nil {
		return nil, err
	}

	return func() { _ = file.Close() }, nil
}

// checkIdentity verifies that the open device is the selected one. The kernel reuses the names of
// removed disks.
func (n Node) checkIdentity(file *os.File, dev device.Device) error {
	info, err := file.Stat()
	if err != nil {
		return fmt.Errorf("inspecting %s: %w", dev.Path, err)
	}
	if number, ok := BlockNumber(info); ok && dev.MajMin != "" && number != dev.MajMin {
		return fmt.Errorf("%s is the device %s, it was %s when it was chosen: not the same disk", dev.Path, number, dev.MajMin)
	}

	// A new disk can get both the name and the number of a removed disk, so the serial is compared too. Not every device has
	// a serial, so only two known serials that differ count as a mismatch.
	udevData, err := ReadUdev(n.Root, dev.MajMin)
	if err != nil {
		return fmt.Errorf("reading udev's data of %s: %w", dev.Path, err)
	}
	var current device.Device
	device.ApplyUdev(&current, udevData)
	if current.Serial != "" && dev.Serial != "" && current.Serial != dev.Serial {
		return fmt.Errorf("%s has the serial %s, it had %s when it was chosen: not the same disk", dev.Path, current.Serial, dev.Serial)
	}

	return nil
}

// checkUnchanged verifies the identity and size of an open device.
func (n Node) checkUnchanged(file *os.File, dev device.Device) error {
	if err := n.checkIdentity(file, dev); err != nil {
		return err
	}

	size, err := file.Seek(0, io.SeekEnd)
	if err != nil {
		return fmt.Errorf("measuring %s: %w", dev.Path, err)
	}
	if uint64(size) != dev.Size {
		return fmt.Errorf("%s has %d bytes, it had %d when it was chosen: not the same disk", dev.Path, size, dev.Size)
	}
	return nil
}

// CheckUnused verifies, just before a write, that a device is still the selected one, is not in use and has no BlueStore
// label. Other signatures are left to Inventory.
func (n Node) CheckUnused(ctx context.Context, dev device.Device) error {
	file, err := os.OpenFile(filepath.Join(n.Root, dev.Path), os.O_RDWR|os.O_EXCL, 0)
	if errors.Is(err, syscall.EBUSY) {
		return fmt.Errorf("%s is already in use (mounted, mapped, or part of a volume group)", dev.Path)
	}
	if err != nil {
		return fmt.Errorf("opening %s for writing: %w", dev.Path, err)
	}
	defer func() { _ = file.Close() }()

	if err := n.checkUnchanged(file, dev); err != nil {
		return err
	}

	// The exclusive open rules out a running OSD. A stopped OSD shows only in its label.
	osdLabel, err := n.readLabel(ctx, dev.Path)
	switch {
	case errors.Is(err, label.ErrNone):
		return nil
	case err != nil:
		return err
	default:
		return fmt.Errorf("%s now holds an OSD (id %d, uuid %s)", dev.Path, osdLabel.ID, osdLabel.UUID)
	}
}

// CheckBlank is the last check before a program writes to a held device. It verifies that the device is still the selected
// one, and that Inventory finds nothing on it. The error lists what was found.
//
// Unlike CheckUnused, it does not open the device for writing. On close, udev would probe and lock the device just as the
// program needs it.
func (n Node) CheckBlank(ctx context.Context, dev device.Device) error {
	release, err := n.Hold(ctx, dev)
	if err != nil {
		return err
	}
	defer release()

	inventory, err := n.Inventory(ctx, dev.Path)
	if err != nil {
		return err
	}
	if !inventory.Without(device.HasUnknownData).Available { // whoever chose the device has judged such data
		return fmt.Errorf("%s is not blank: %s", dev.Path, strings.Join(inventory.Rejected, "; "))
	}
	return nil
}
