package inspect

import (
	"errors"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/castellan-storage/castellan/internal/node/device"
)

// CheckBlank detects new data and reused names. It never opens for writing, which would make udev
// lock the device just as mkfs needs it.
func TestCheckBlank(t *testing.T) {
	nothing := answer{code: blkidNothing}
	chosen := device.Device{Name: "sdb", Path: "/dev/sdb", MajMin: "8:16", Serial: "A1", Size: sizeOfSDB}
	for name, c := range map[string]struct {
		head  []byte
		size  int64
		blkid answer
		udev  string
		fails string
	}{
		"blank":        {nil, sizeOfSDB, nothing, "E:ID_SERIAL_SHORT=A1\n", ""},
		"ext4":         {nil, sizeOfSDB, answer{out: "TYPE=ext4\nUSAGE=filesystem\n"}, "", "/dev/sdb is not blank: Has a FileSystem"},
		"an OSD":       {bluestore(), sizeOfSDB, nothing, "", "Has BlueStore device label"},
		"another disk": {nil, sizeOfSDB, nothing, "E:ID_SERIAL_SHORT=B2\n", "not the same disk"},
		"another size": {nil, 2 * sizeOfSDB, nothing, "", "not the same disk"},
		"no answer":    {nil, sizeOfSDB, answer{code: 4}, "", "looking for signatures"},
	} {
		t.Run(name, func(t *testing.T) {
			n := Node{Root: root(t, c.head, map[string]string{"run/udev/data/b8:16": c.udev}), Run: answers{"lsblk": {out: lsblkSDB}, "blkid": c.blkid}}
			growSDB(t, n.Root, c.size)

			fd, err := unix.InotifyInit1(unix.IN_NONBLOCK | unix.IN_CLOEXEC)
			if err != nil {
				t.Fatal(err)
			}
			defer func() { _ = unix.Close(fd) }()
			if _, err := unix.InotifyAddWatch(fd, filepath.Join(n.Root, "dev/sdb"), unix.IN_CLOSE_WRITE); err != nil {
				t.Fatal(err)
			}
			err = n.CheckBlank(t.Context(), chosen)
			if (err == nil) != (c.fails == "") || err != nil && !strings.Contains(err.Error(), c.fails) {
				t.Errorf("%v, want %q", err, c.fails)
			}
			if _, err := unix.Read(fd, make([]byte, 4096)); !errors.Is(err, unix.EAGAIN) {
				t.Errorf("it was open for writing: %v", err)
			}
		})
	}
}
