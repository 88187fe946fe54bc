package inspect

import (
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
	return fmt.Sprintf("%d:%d", unix.Major(st.Rdev), unix.Minor(st.Rdev)), true
}

// loopBacking returns "major:minor" of the block device below a loop device, or "" if that is a file.
// The path in sysfs would not do: it belongs to another mount namespace.
func loopBacking(path string) (string, error) {
	f, err := os.Open(path) //nolint:gosec // a device that the kernel lists
	if err != nil {
		return "", err
	}
	defer func() { _ = f.Close() }()
	info, err := unix.IoctlLoopGetStatus64(int(f.Fd()))
	if err != nil || info.Rdevice == 0 {
		return "", err
	}
	return fmt.Sprintf("%d:%d", unix.Major(info.Rdevice), unix.Minor(info.Rdevice)), nil
}
