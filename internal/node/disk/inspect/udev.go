package inspect

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/castellan-storage/castellan/internal/node/device"
)

const (
	reprobeInterval = 250 * time.Millisecond
	reprobeTimeout  = 30 * time.Second
	// signatureArea is how many bytes blkid searches at each end of a device.
	signatureArea = 4 << 20
)

// Changed triggers a change uevent, which makes udev probe the device again.
func (n Node) Changed(d device.Device) error {
	f, err := os.OpenFile(filepath.Join(n.Root, "sys/class/block", d.Name, "uevent"), os.O_WRONLY, 0)
	if err == nil {
		_, err = f.WriteString("change")
		err = errors.Join(err, f.Close())
	}
	if err != nil {
		return fmt.Errorf("triggering udev for %s: %w", d.Path, err)
	}
	return nil
}

// forgetErased makes udev probe an unused device again if it records a signature that blkid does not
// find, and reports whether both now agree that there is none. udev misses a write made while it probes.
func (n Node) forgetErased(ctx context.Context, d device.Device) bool {
	inUse := len(d.Children) > 0 || len(d.Mounts) > 0
	if d.FSType == "" || d.FSType == device.MultipathSignature || inUse { // multipath's claim is not on the disk
		return false
	}
	signatures, err := n.probeSignatures(ctx, d.Path)
	return err == nil && signatures["TYPE"] == "" && n.endsReadable(ctx, d) && n.AwaitErased(ctx, d) == nil
}

// endsReadable reports whether the areas with signatures can be read. blkid finds nothing after a read
// error too.
func (n Node) endsReadable(ctx context.Context, d device.Device) bool {
	size := int64(d.Size)
	length := min(size, signatureArea)
	for _, offset := range []int64{0, size - length} {
		if _, err := n.readAt(ctx, "reading "+d.Path, d.Path, offset, length); err != nil {
			return false
		}
	}
	return true
}

// AwaitErased waits until udev has forgotten the signature of a device that was just erased. Until
// then the device does not count as blank.
func (n Node) AwaitErased(ctx context.Context, d device.Device) error {
	ctx, cancel := context.WithTimeout(ctx, reprobeTimeout)
	defer cancel()
	for {
		entry, err := os.ReadFile(filepath.Join(n.Root, "run/udev/data", "b"+d.MajMin))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("reading udev's data of %s: %w", d.Path, err)
		}
		var now device.Device
		device.ApplyUdev(&now, entry)
		if now.FSType == "" {
			return nil
		}
		// Repeated, because udev skips a device that is locked.
		err = n.Changed(d)
		select {
		case <-ctx.Done():
			return errors.Join(fmt.Errorf("udev still reports a %s signature on %s: %w", now.FSType, d.Path, ctx.Err()), err)
		case <-time.After(reprobeInterval):
		}
	}
}
