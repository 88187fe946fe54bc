package watch

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// fakeNode is a /sys, /run and /dev in a directory.
type fakeNode struct {
	t    *testing.T
	root string
}

func newFakeNode(t *testing.T) fakeNode {
	f := fakeNode{t, t.TempDir()}
	for _, d := range []string{"sys/block", "run/udev/data", "dev"} {
		f.must(os.MkdirAll(filepath.Join(f.root, d), 0o755))
	}
	return f
}

func (f fakeNode) must(err error) {
	f.t.Helper()
	if err != nil {
		f.t.Fatal(err)
	}
}

func (f fakeNode) write(path, text string) {
	p := filepath.Join(f.root, path)
	f.must(os.MkdirAll(filepath.Dir(p), 0o755))
	f.must(os.WriteFile(p, []byte(text), 0o644))
}

// plug adds or replaces the disk with the number 8:minor. A sector has 512 bytes. Creating the device node needs root, so
// the test is skipped without.
func (f fakeNode) plug(name string, minor int, serial string, sectors uint64) {
	f.write("sys/block/"+name+"/size", fmt.Sprintf("%d\n", sectors))
	f.write("sys/block/"+name+"/dev", fmt.Sprintf("8:%d\n", minor))
	f.write(fmt.Sprintf("run/udev/data/b8:%d", minor), "E:ID_SERIAL_SHORT="+serial+"\n")
	node := filepath.Join(f.root, "dev", name)
	_ = os.Remove(node)
	if err := unix.Mknod(node, unix.S_IFBLK|0o600, int(unix.Mkdev(8, uint32(minor)))); err != nil {
		f.t.Skipf("making a device node: %v", err)
	}
}

func (f fakeNode) pull(name string) { f.must(os.RemoveAll(filepath.Join(f.root, "sys/block", name))) }

// The last report had sda and sdb, of 2048 sectors each. Each case changes the node, and wants Wait's description of that,
// or "" if it is no change.
func TestDifferences(t *testing.T) {
	known := []string{"/dev/sda SA 1048576", "/dev/sdb SB 1048576"}
	for name, c := range map[string]struct {
		change func(f fakeNode)
		want   string
	}{
		"nothing":                              {func(fakeNode) {}, ""},
		"pulled":                               {func(f fakeNode) { f.pull("sdb") }, "/dev/sdb (serial SB) is gone"},
		"plugged":                              {func(f fakeNode) { f.plug("sdc", 32, "SC", 4096) }, "/dev/sdc (serial SC) is new"},
		"swapped in place":                     {func(f fakeNode) { f.plug("sdb", 16, "NEW", 2048) }, "/dev/sdb has serial NEW, it had SB"},
		"another size":                         {func(f fakeNode) { f.plug("sdb", 16, "SB", 4096) }, "/dev/sdb has 2097152 bytes, it had 1048576"},
		"udev knows no serial":                 {func(f fakeNode) { f.plug("sdb", 16, "", 2048) }, ""},
		"the kernel's serial":                  {func(f fakeNode) { f.plug("sdb", 16, "", 2048); f.write("sys/block/sdb/serial", "NVME1\n") }, "/dev/sdb has serial NVME1, it had SB"},
		"listed in /sys without a device node": {func(f fakeNode) { f.plug("sdc", 32, "SC", 4096); f.must(os.Remove(filepath.Join(f.root, "dev/sdc"))) }, ""},
		"a stale device node":                  {func(f fakeNode) { f.plug("sdc", 32, "SC", 4096); f.write("sys/block/sdc/dev", "8:33\n") }, ""},
		"a mapping, a CD, a nbd": {func(f fakeNode) {
			f.plug("dm-0", 32, "", 4096)
			f.plug("sr0", 33, "", 4096)
			f.plug("nbd3", 34, "", 4096)
		}, ""},
		"an empty loop device": {func(f fakeNode) { f.plug("loop0", 32, "", 0) }, ""},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFakeNode(t)
			f.plug("sda", 0, "SA", 2048)
			f.plug("sdb", 16, "SB", 2048)
			c.change(f)
			ctx, cancel := context.WithTimeout(t.Context(), 30*time.Millisecond)
			defer cancel()
			got, err := Host{f.root}.Wait(ctx, known, nil, nil)
			if err != nil || got != c.want {
				t.Errorf("Wait = %q, %v, want %q", got, err, c.want)
			}
		})
	}
}

// A wipe changes neither the size nor the serial number.
func TestWipeIsNoticed(t *testing.T) {
	for name, c := range map[string]struct{ known, udev, want string }{
		"a partition table is wiped": {"\tgpt", "", "/dev/sdb no longer holds gpt"},
		"a filesystem is wiped":      {"\txfs", "", "/dev/sdb no longer holds xfs"},
		"it is still there":          {"\tgpt", "E:ID_PART_TABLE_TYPE=gpt\n", ""},
		"the disk is being prepared": {"", "E:ID_FS_TYPE=ceph_bluestore\n", ""},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFakeNode(t)
			f.plug("sdb", 16, "SB", 2048)
			f.write("run/udev/data/b8:16", "E:ID_SERIAL_SHORT=SB\n"+c.udev)
			ctx, cancel := context.WithTimeout(t.Context(), 30*time.Millisecond)
			defer cancel()

			got, err := Host{f.root}.Wait(ctx, []string{"/dev/sdb SB 1048576" + c.known}, nil, nil)
			if err != nil || got != c.want {
				t.Errorf("Wait = %q, %v, want %q", got, err, c.want)
			}
		})
	}
}

// Wait scans on each tick and returns the difference.
func TestWaitScansOnTick(t *testing.T) {
	f := newFakeNode(t)
	f.plug("sda", 0, "SA", 2048)
	tick := make(chan time.Time)
	done := make(chan string, 1)
	go func() {
		got, err := Host{f.root}.Wait(t.Context(), []string{"/dev/sda SA 1048576"}, nil, tick)
		done <- fmt.Sprint(got, err)
	}()
	tick <- time.Time{} // the first scan is over, and found nothing
	f.pull("sda")
	select {
	case tick <- time.Time{}: // The second scan came before the pull, so a third is needed.
	case got := <-done:
		done <- got
	}
	if got := <-done; got != "/dev/sda (serial SA) is gone<nil>" {
		t.Errorf("Wait = %s, want that sda is gone", got)
	}
}

// Polling continues after the uevent channel closes.
func TestEventsEnd(t *testing.T) {
	f := newFakeNode(t)
	events := make(chan struct{})
	close(events)
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Millisecond)
	defer cancel()
	if got, err := (Host{f.root}).Wait(ctx, nil, events, nil); got != "" || err != nil {
		t.Errorf("Wait = %q, %v; want no difference and no error", got, err)
	}
}

func TestErrors(t *testing.T) {
	if _, err := (Host{t.TempDir()}).Wait(t.Context(), nil, nil, nil); err == nil {
		t.Error("no /sys was taken for no disks")
	}
	for _, k := range []string{"/dev/sda", "/dev/sda S", "/dev/sda S x"} {
		if _, err := (Host{t.TempDir()}).Wait(t.Context(), []string{k}, nil, nil); err == nil || !strings.Contains(err.Error(), "known") {
			t.Errorf("the known disk %q gives %v, want a parse error", k, err)
		}
	}
}

func TestAboutDisks(t *testing.T) {
	for event, want := range map[string]bool{
		"add@/devices/x\x00ACTION=add\x00SUBSYSTEM=block\x00DEVTYPE=disk": true,
		"add@/devices/x\x00ACTION=add\x00SUBSYSTEM=net":                   false,
		"": false,
	} {
		if got := aboutDisks([]byte(event)); got != want {
			t.Errorf("aboutDisks(%q) = %t, want %t", event, got, want)
		}
	}
}

// A uevent triggers a scan without waiting for the next tick.
func TestEventTriggersScan(t *testing.T) {
	f := newFakeNode(t)
	f.plug("sda", 0, "SA", 2048)
	events, done := make(chan struct{}), make(chan string, 1)
	go func() {
		got, err := Host{f.root}.Wait(t.Context(), []string{"/dev/sda SA 1048576"}, events, nil)
		done <- fmt.Sprint(got, err)
	}()
	events <- struct{}{} // the first scan has found nothing
	f.pull("sda")
	begun := time.Now()
	select {
	case got := <-done:
		if took := time.Since(begun); got != "/dev/sda (serial SA) is gone<nil>" || took > 900*time.Millisecond {
			t.Errorf("Wait = %s after %v, want that sda is gone within 900ms", got, took)
		}
	case <-time.After(10 * time.Second):
		t.Error("Wait has not noticed the pulled disk")
	}
}
