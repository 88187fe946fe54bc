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
	// reprobeInterval is the pause between two attempts to make udev or the kernel look at a device again.
	reprobeInterval = 250 * time.Millisecond
	// reprobeTimeout limits the wait for udev to forget a signature.
	reprobeTimeout = 30 * time.Second
)

// Changed triggers a change uevent, which makes udev probe the device again.
func (n Node) Changed(dev device.Device) error {
	uevent, err := os.OpenFile(filepath.Join(n.Root, "sys/class/block", dev.Name, "uevent"), os.O_WRONLY, 0)
	if err == nil {
		_, err = uevent.WriteString("change")
		err = errors.Join(err, uevent.Close())
	}
	if err != nil {
		return fmt.Errorf("triggering udev for %s: %w", dev.Path, err)
	}
	return nil
}

// clearStaleSignature corrects udev's record of an unused device if the record has a signature that blkid no longer finds.
// That happens because udev misses a write that is made while it probes. It reports whether it has made that correction,
// so that udev and blkid now agree that there is no signature.
func (n Node) clearStaleSignature(ctx context.Context, dev device.Device) bool {
	// The multipath mark is not on the disk, so blkid never finds it, and it would always look erased.
	inUse := len(dev.Children) > 0 || len(dev.Mounts) > 0
	if dev.FSType == "" || dev.FSType == device.MultipathSignature || inUse {
		return false
	}

	signatures, err := n.probeSignatures(ctx, dev.Path, int64(dev.Size))
	return err == nil && signatures["TYPE"] == "" && n.AwaitErased(ctx, dev) == nil
}

// AwaitErased waits until udev has forgotten the signature of a device that was just erased. Until
// then the device does not count as blank.
func (n Node) AwaitErased(ctx context.Context, dev device.Device) error {
	ctx, cancel := context.WithTimeout(ctx, reprobeTimeout)
	defer cancel()

	for {
		udevData, err := ReadUdev(n.Root, dev.MajMin)
		if err != nil {
			return fmt.Errorf("reading udev's data of %s: %w", dev.Path, err)
		}
		var current device.Device
		device.ApplyUdev(&current, udevData)
		if current.FSType == "" {
			return nil
		}

		// The event is sent in every round, because udev skips a device that is locked. A failure to send it is reported
		// only if the wait times out.
		err = n.Changed(dev)
		select {
		case <-ctx.Done():
			return errors.Join(fmt.Errorf("udev still reports a %s signature on %s: %w", current.FSType, dev.Path, ctx.Err()), err)
		case <-time.After(reprobeInterval):
		}
	}
}

// ReadUdev returns udev's database entry for the device with this "major:minor". root is "/" except in tests. A device
// that udev does not know has an empty entry.
func ReadUdev(root, majMin string) ([]byte, error) {
	entry, err := os.ReadFile(filepath.Join(root, "run/udev/data", "b"+majMin)) //nolint:gosec // the numbers are the kernel's
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}

	return entry, err
}
