package inspect

import (
	"context"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/castellan-storage/castellan/internal/node/device"
)

// udev has recorded a signature for sdb. The record is cleared only if blkid finds none on a readable, unused disk.
func TestForgetErased(t *testing.T) {
	const uevent, entry = "sys/class/block/sdb/uevent", "run/udev/data/b8:16"
	for name, tc := range map[string]struct {
		recorded        string
		children        []string
		blkid           answer
		unreadableBytes uint64
		want            bool
	}{
		"erased":           {recorded: "LVM2_member", blkid: answer{code: blkidNothing}, want: true},
		"cannot be read":   {recorded: "ext4", blkid: answer{code: blkidNothing}, unreadableBytes: 1},
		"still there":      {recorded: "LVM2_member", blkid: answer{out: "TYPE=LVM2_member\n"}},
		"blkid fails":      {recorded: "LVM2_member", blkid: answer{code: 8}},
		"in use":           {recorded: "LVM2_member", children: []string{"dm-0"}, blkid: answer{code: blkidNothing}},
		"multipath member": {recorded: "mpath_member", blkid: answer{code: blkidNothing}},
	} {
		t.Run(name, func(t *testing.T) {
			dir := newRoot(t, nil, map[string]string{"dev/sdb": "data", uevent: "", entry: "E:ID_FS_TYPE=" + tc.recorded + "\n"})
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			go func() { // udev finds nothing once it is asked to probe
				for ; ctx.Err() == nil; time.Sleep(time.Millisecond) {
					if event, _ := os.ReadFile(filepath.Join(dir, uevent)); len(event) > 0 {
						_ = os.Remove(filepath.Join(dir, entry))
					}
				}
			}()
			d := device.Device{Name: "sdb", Path: "/dev/sdb", MajMin: "8:16", Size: 4 + tc.unreadableBytes, FSType: tc.recorded, Children: tc.children}
			if got := (Node{Root: dir, Run: answers{"blkid": tc.blkid}}).clearStaleSignature(ctx, d); got != tc.want {
				t.Errorf("clearStaleSignature = %t, want %t", got, tc.want)
			}
		})
	}
}
