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
		head    []byte
		size    int64
		blkid   answer
		udev    string
		wantErr string
	}{
		"blank": {size: sizeOfSDB, blkid: nothing, udev: "E:ID_SERIAL_SHORT=A1\n"},
		"ext4": {
			size:    sizeOfSDB,
			blkid:   answer{out: "TYPE=ext4\nUSAGE=filesystem\n"},
			wantErr: "/dev/sdb is not blank: Has a FileSystem",
		},
		"random data":  {head: randomBlock(), size: sizeOfSDB, blkid: nothing},
		"an OSD":       {head: bluestore(), size: sizeOfSDB, blkid: nothing, wantErr: "Has BlueStore device label"},
		"another disk": {size: sizeOfSDB, blkid: nothing, udev: "E:ID_SERIAL_SHORT=B2\n", wantErr: "not the same disk"},
		"another size": {size: 2 * sizeOfSDB, blkid: nothing, wantErr: "not the same disk"},
		"no answer":    {size: sizeOfSDB, blkid: answer{code: 4}, wantErr: "looking for signatures"},
	} {
		t.Run(name, func(t *testing.T) {
			n := Node{Root: newRoot(t, c.head, map[string]string{"run/udev/data/b8:16": c.udev}), Run: answers{"lsblk": {out: lsblkSDB}, "blkid": c.blkid}}
			growSDB(t, n.Root, c.size)

			// inotify reports if the device is closed after having been open for writing.
			fd, err := unix.InotifyInit1(unix.IN_NONBLOCK | unix.IN_CLOEXEC)
			if err != nil {
				t.Fatal(err)
			}
			defer func() { _ = unix.Close(fd) }()
			if _, err := unix.InotifyAddWatch(fd, filepath.Join(n.Root, "dev/sdb"), unix.IN_CLOSE_WRITE); err != nil {
				t.Fatal(err)
			}

			err = n.CheckBlank(t.Context(), chosen)
			if (err == nil) != (c.wantErr == "") || err != nil && !strings.Contains(err.Error(), c.wantErr) {
				t.Errorf("CheckBlank = %v, want the error %q", err, c.wantErr)
			}
			if _, err := unix.Read(fd, make([]byte, 4096)); !errors.Is(err, unix.EAGAIN) {
				t.Errorf("it was open for writing: %v", err)
			}
		})
	}
}
