package inspect

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/castellan-storage/castellan/internal/node/device"
	"github.com/castellan-storage/castellan/internal/node/disk/label"
)

// Hold verifies that a device is the selected one and keeps it open until release is called. The
// kernel does not reuse the name or number of a removed disk while it is open, so the path cannot
// come to refer to another disk.
func (n Node) Hold(ctx context.Context, d device.Device) (release func(), err error) {
	doing := "holding " + d.Path
	f, err := WithTimeout(ctx, doing, readTimeout, func() (*os.File, error) {
		f, err := os.Open(filepath.Join(n.Root, d.Path))
		if err != nil {
			return nil, fmt.Errorf("%s: %w", doing, err)
		}
		if err := n.checkUnchanged(f, d); err != nil {
			_ = f.Close()
			return nil, fmt.Errorf("%s: %w", doing, err)
		}
		return f, nil
	}, func(f *os.File) { _ = f.Close() })
	if err != nil {
		return nil, err
	}
	return func() { _ = f.Close() }, nil
}

// checkIdentity verifies that the open device is the selected one. The kernel reuses the names of
// removed disks.
func (n Node) checkIdentity(f *os.File, d device.Device) error {
	info, err := f.Stat()
	if err != nil {
		return fmt.Errorf("inspecting %s: %w", d.Path, err)
	}
	if number, ok := BlockNumber(info); ok && d.MajMin != "" && number != d.MajMin {
		return fmt.Errorf("%s is the device %s, it was %s when it was chosen: not the same disk", d.Path, number, d.MajMin)
	}
	entry, err := os.ReadFile(filepath.Join(n.Root, "run/udev/data", "b"+d.MajMin))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("reading udev's data of %s: %w", d.Path, err)
	}
	var now device.Device
	device.ApplyUdev(&now, entry)
	if now.Serial != "" && d.Serial != "" && now.Serial != d.Serial {
		return fmt.Errorf("%s has the serial %s, it had %s when it was chosen: not the same disk", d.Path, now.Serial, d.Serial)
	}
	return nil
}

// checkUnchanged verifies the identity and size of an open device.
func (n Node) checkUnchanged(f *os.File, d device.Device) error {
	if err := n.checkIdentity(f, d); err != nil {
		return err
	}
	size, err := f.Seek(0, io.SeekEnd)
	if err != nil {
		return fmt.Errorf("measuring %s: %w", d.Path, err)
	}
	if uint64(size) != d.Size {
		return fmt.Errorf("%s has %d bytes, it had %d when it was chosen: not the same disk", d.Path, size, d.Size)
	}
	return nil
}

// CheckUnused verifies, just before a write, that a device exists, is not in use, has the same
// size and has no BlueStore label.
func (n Node) CheckUnused(ctx context.Context, d device.Device) error {
	f, err := os.OpenFile(filepath.Join(n.Root, d.Path), os.O_RDWR|os.O_EXCL, 0)
	if errors.Is(err, syscall.EBUSY) {
		return fmt.Errorf("%s is already in use (mounted, mapped, or part of a volume group)", d.Path)
	}
	if err != nil {
		return fmt.Errorf("opening %s for writing: %w", d.Path, err)
	}
	defer func() { _ = f.Close() }()
	if err := n.checkUnchanged(f, d); err != nil {
		return err
	}
	l, err := n.readLabel(ctx, d.Path)
	switch {
	case errors.Is(err, label.ErrNone):
		return nil
	case err != nil:
		return err
	default:
		return fmt.Errorf("%s now holds an OSD (id %d, uuid %s)", d.Path, l.ID, l.UUID)
	}
}

// CheckBlank is the final check before a program writes to a held device: its identity is
// unchanged and Inventory finds nothing. The error lists what was found. Unlike CheckUnused it
// does not open for writing, because on close udev would probe and lock the device just as the
// program needs it.
func (n Node) CheckBlank(ctx context.Context, d device.Device) error {
	release, err := n.Hold(ctx, d)
	if err != nil {
		return err
	}
	defer release()
	inv, err := n.Inventory(ctx, d.Path)
	if err != nil {
		return err
	}
	if !inv.Available {
		return fmt.Errorf("%s is not blank: %s", d.Path, strings.Join(inv.Rejected, "; "))
	}
	return nil
}
