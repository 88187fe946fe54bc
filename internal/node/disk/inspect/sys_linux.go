package inspect

import (
	"cmp"
	"fmt"
	"io/fs"
	"os"
	"syscall"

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

// RereadPartitions makes the kernel forget the phantom partitions of a disk whose BlueStore label has been
// erased. It ignores errors, because not every device supports partitions.
func RereadPartitions(disk *os.File) { _ = unix.IoctlSetInt(int(disk.Fd()), unix.BLKRRPART, 0) }

// loopBacking returns "major:minor" of the block device below a loop device, or "" if that is a file.
// The path in sysfs would not do: it belongs to another mount namespace.
func loopBacking(path string) (string, error) {
	info, err := loopStatus(path)
	if err != nil || info.Rdevice == 0 {
		return "", err
	}
	return majMin(info.Rdevice), nil
}

// loopStorage is like loopBacking, but for a file it returns the device of its file system.
func loopStorage(path string) (string, error) {
	info, err := loopStatus(path)
	if err != nil {
		return "", err
	}
	return majMin(cmp.Or(info.Rdevice, info.Device)), nil
}

func loopStatus(path string) (*unix.LoopInfo64, error) {
	f, err := os.Open(path) //nolint:gosec // a device that the kernel lists
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }()
	return unix.IoctlLoopGetStatus64(int(f.Fd()))
}

func majMin(dev uint64) string { return fmt.Sprintf("%d:%d", unix.Major(dev), unix.Minor(dev)) }
