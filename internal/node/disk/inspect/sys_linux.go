package inspect

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// BlockNumber returns "major:minor", or false if info is not a block device.
func BlockNumber(info fs.FileInfo) (string, bool) {
	st, ok := info.Sys().(*syscall.Stat_t)
	if !ok || st.Mode&unix.S_IFMT != unix.S_IFBLK {
		return "", false
	}
	return majMin(st.Rdev), true
}

// EraseUnlessPartitionInUse calls erase, which destroys the BlueStore label of an open disk, unless a partition of
// the disk is in use.
//
// A kernel can mistake a BlueStore label for an Atari or Acorn partition table, and then shows phantom partitions,
// which are slices of the OSD. After the erasure they would look like blank devices, so the kernel is made to forget them.
func EraseUnlessPartitionInUse(disk *os.File, erase func() error) error {
	// This first reread is the in-use check: the kernel refuses it while a partition is open.
	if err := rereadPartitions(disk); err != nil {
		return fmt.Errorf("it is left alone: %w", err)
	}

	if err := erase(); err != nil {
		return err
	}

	// With the label gone, the second reread finds no partition table, and the kernel drops the phantoms.
	if err := rereadPartitions(disk); err != nil {
		return fmt.Errorf("it is erased, but needs `blockdev --rereadpt %s` on the node: %w", disk.Name(), err)
	}
	return nil
}

// rereadPartitions makes the kernel read a disk's partition table again. It retries while the disk is busy, because udev and
// LVM open partitions briefly, and fails only if a partition stays open. Other errors are ignored, because not every device
// supports partitions.
func rereadPartitions(disk *os.File) error {
	deadline := time.After(readTimeout)
	for errors.Is(unix.IoctlSetInt(int(disk.Fd()), unix.BLKRRPART, 0), unix.EBUSY) {
		select {
		case <-deadline:
			return errors.New("a program has one of its partitions open")
		case <-time.After(reprobeInterval):
		}
	}
	return nil
}

// blockDeviceBelowLoop returns "major:minor" of the block device below a loop device, or "" if a file is below it. The path
// of the backing file in sysfs is of no use here, because that path belongs to another mount namespace.
func blockDeviceBelowLoop(path string) (string, error) {
	info, err := loopStatus(path)
	if err != nil || info.Rdevice == 0 {
		return "", err
	}
	return majMin(info.Rdevice), nil
}

// deviceHoldingLoopData returns "major:minor" of the block device below a loop device or, if a file is below it,
// of the device of that file's file system.
func deviceHoldingLoopData(path string) (string, error) {
	info, err := loopStatus(path)
	if err != nil {
		return "", err
	}
	return majMin(cmp.Or(info.Rdevice, info.Device)), nil
}

// loopStatus asks the kernel what is below the loop device at path.
func loopStatus(path string) (*unix.LoopInfo64, error) {
	f, err := os.Open(path) //nolint:gosec // a device that the kernel lists
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }()
	return unix.IoctlLoopGetStatus64(int(f.Fd()))
}

func majMin(dev uint64) string { return fmt.Sprintf("%d:%d", unix.Major(dev), unix.Minor(dev)) }
