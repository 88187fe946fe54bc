package swap

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"syscall"

	"github.com/castellan-storage/castellan/internal/node/disk/inspect"
	"github.com/castellan-storage/castellan/internal/node/wire"
)

// LostProbe is the machine to scan.
type LostProbe interface {
	Scan(ctx context.Context) (inspect.Result, error)
	// Head reads the start of a device, bypassing the page cache.
	Head(ctx context.Context, path string) ([]byte, error)
}

// VerifyLost returns nil if the OSD's recorded disk is lost. Otherwise the error names the device that
// is still present.
//
// OSDs being down is not enough, because a bad setting, image or key also stops them with their
// data intact. A failed scan never counts as a lost device.
func VerifyLost(ctx context.Context, node LostProbe, osd wire.Pending) error {
	observed, err := node.Scan(ctx)
	if err != nil {
		return fmt.Errorf("whether the device is lost is not known: %w", err)
	}
	if observed.Stalled() {
		return fmt.Errorf("whether the device is lost is not known while a disk hangs: %s", strings.Join(observed.Problems(), "; "))
	}

	// Every device that may be the old one has to fail a read with an error of the device itself. Any other error, such as
	// a missing permission, says nothing about the data.
	for _, dev := range Remains(osd, observed.Devices) {
		_, err := node.Head(ctx, dev.Path)
		switch {
		case err == nil:
			return fmt.Errorf("%s can be read, and is, or may be, the old device or a part of it: its data is not lost; "+
				"find out why its OSDs are down; if it is the old device, pull it to abandon the data", Describe(dev))
		case !isDeviceFailure(err):
			return fmt.Errorf("whether %s is lost is not known; pull it to abandon its data: %w", Describe(dev), err)
		}
	}

	return nil
}

// isDeviceFailure reports whether err indicates a device failure.
func isDeviceFailure(err error) bool {
	return slices.ContainsFunc([]syscall.Errno{
		syscall.EIO, syscall.ENXIO, syscall.ENODEV, syscall.ENODATA, syscall.EREMOTEIO, syscall.ENOLINK, syscall.EILSEQ, syscall.ETIMEDOUT, syscall.ENOMEDIUM,
	}, func(e syscall.Errno) bool { return errors.Is(err, e) })
}
