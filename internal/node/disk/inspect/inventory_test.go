package inspect

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/castellan-storage/castellan/internal/node/device"
	"github.com/castellan-storage/castellan/internal/node/disk/label"
	"github.com/castellan-storage/castellan/internal/node/run"
)

// bluestore returns the head of an OSD's device.
func bluestore() []byte {
	b := make([]byte, label.Size)
	copy(b, "bluestore block device\nee0f97f8-6bb3-4d5c-9b4f-000000000001\n")
	return b
}

func TestEvaluate(t *testing.T) {
	disk := func(change ...func(*evidence)) evidence {
		e := evidence{device: device.Device{Name: "sdb", Path: "/dev/sdb", Type: device.Disk, Size: 10 << 30}, head: make([]byte, label.Size)}
		for _, c := range change {
			c(&e)
		}
		return e
	}
	partition := func(change ...func(*evidence)) evidence {
		e := disk(change...)
		e.device.Type = device.Partition
		if e.parentHead == nil {
			e.parentHead = make([]byte, label.Size)
		}
		return e
	}
	tag := func(kv ...string) func(*evidence) {
		return func(e *evidence) {
			e.signatures = map[string]string{}
			for i := 0; i < len(kv); i += 2 {
				e.signatures[kv[i]] = kv[i+1]
			}
		}
	}
	for name, tc := range map[string]struct {
		e    evidence
		want []string
	}{
		"blank disk":        {disk(), nil},
		"blank partition":   {partition(tag("PART_ENTRY_NAME", "data", "PART_ENTRY_TYPE", "0fc63daf-8483-4772-8e79-3d69d8477de4", "PART_ENTRY_SIZE", "9")), nil},
		"volume":            {disk(func(e *evidence) { e.device.Type = device.LVM }), nil},
		"loop":              {disk(func(e *evidence) { e.device.Type = device.Loop }), nil},
		"multipath":         {disk(func(e *evidence) { e.device.Type = device.Multipath }), nil},
		"RAID":              {disk(func(e *evidence) { e.device.Type = "raid1" }), []string{"Device type is not acceptable. It should be raw device or partition"}},
		"open dm-crypt":     {disk(func(e *evidence) { e.device.Type = device.Crypt }), []string{"Device type is not acceptable. It should be raw device or partition"}},
		"small":             {disk(func(e *evidence) { e.device.Size = 5<<30 - 1 }), []string{"Insufficient space (<5GB)"}},
		"read-only":         {disk(func(e *evidence) { e.device.ReadOnly = true }), []string{"read-only"}},
		"USB":               {disk(func(e *evidence) { e.usb = true }), []string{"id_bus"}},
		"open":              {disk(func(e *evidence) { e.busy = true }), []string{"locked"}},
		"mounted":           {disk(func(e *evidence) { e.device.Mounts = []string{"/mnt"} }), []string{"Has a mounted FileSystem"}},
		"holder":            {disk(func(e *evidence) { e.holders = []string{"md0"} }), []string{"Has holders: md0"}},
		"partitions":        {disk(func(e *evidence) { e.device.Children = []string{"sdb1"} }), []string{"Has partitions"}},
		"OSD":               {disk(func(e *evidence) { e.head = bluestore() }), []string{"Has BlueStore device label"}},
		"OSD below":         {partition(func(e *evidence) { e.parentHead = bluestore() }), []string{"Parent has BlueStore device label"}},
		"being replaced":    {disk(func(e *evidence) { copy(e.head, replacedHeader) }), []string{"Is being replaced"}},
		"GPT":               {disk(tag("PTTYPE", "gpt", "PTUUID", "x")), []string{"Has GPT headers"}},
		"GPT, by udev":      {disk(func(e *evidence) { e.device.PartTable = "gpt" }), []string{"Has GPT headers"}},
		"DOS":               {disk(tag("PTTYPE", "dos")), []string{"Has a dos partition table"}},
		"DOS, by udev":      {disk(func(e *evidence) { e.device.PartTable = "dos" }), []string{"Has a dos partition table"}},
		"DOS, by both":      {disk(tag("PTTYPE", "dos"), func(e *evidence) { e.device.PartTable = "dos" }), []string{"Has a dos partition table"}},
		"LVM, by udev":      {disk(func(e *evidence) { e.device.FSType = "LVM2_member" }), []string{"LVM detected"}},
		"ext4, by udev":     {disk(func(e *evidence) { e.device.FSType = "ext4" }), []string{"Has a FileSystem"}},
		"nested table":      {partition(tag("PTTYPE", "dos")), []string{"Has a dos partition table"}},
		"ext4":              {disk(tag("TYPE", "ext4", "USAGE", "filesystem")), []string{"Has a FileSystem"}},
		"multipath member":  {disk(func(e *evidence) { e.device.FSType = "mpath_member" }), []string{device.MultipathPath}},
		"ext4 on a path":    {disk(tag("TYPE", "ext4"), func(e *evidence) { e.device.FSType = "mpath_member" }), []string{"Has a FileSystem", device.MultipathPath}},
		"RAID member":       {disk(tag("TYPE", "linux_raid_member", "USAGE", "raid")), []string{"Has a FileSystem"}},
		"only a usage":      {disk(tag("USAGE", "other")), []string{"Has a FileSystem"}},
		"LVM":               {disk(tag("TYPE", "LVM2_member", "USAGE", "raid")), []string{"LVM detected"}},
		"ceph-disk by name": {partition(tag("PART_ENTRY_NAME", "ceph data")), []string{"Used by ceph-disk"}},
		"ceph-disk by type": {partition(tag("PART_ENTRY_TYPE", "4fbd7e29-9d25-41b8-afd0-062c0ceff05d")), []string{"Used by ceph-disk"}},
	} {
		t.Run(name, func(t *testing.T) {
			got := evaluate(tc.e)
			if diff := cmp.Diff(tc.want, got.Rejected); diff != "" {
				t.Errorf("rejected (-want +got):\n%s", diff)
			}
			if got.Available != (len(tc.want) == 0) {
				t.Errorf("available = %v", got.Available)
			}
			if got.BeingReplaced != (name == "being replaced") {
				t.Errorf("being replaced = %v", got.BeingReplaced)
			}
		})
	}
}

// answers is a runner with fixed answers by program.
type answers map[string]answer

type answer struct {
	out  string
	code int
}

func (a answers) Run(_ context.Context, name string, args ...string) ([]byte, error) {
	r, ok := a[name]
	if !ok {
		return nil, fmt.Errorf("%s is not there", name)
	}
	if r.code != 0 {
		return []byte(r.out), &run.Error{Name: name, Args: args, Code: r.code, Err: errors.New("exit status")}
	}
	return []byte(r.out), nil
}

const lsblkSDB = `{"blockdevices":[{"name":"sdb","kname":"sdb","path":"/dev/sdb","type":"disk","size":10737418240,"ro":false,"rota":true,
	"pkname":null,"mountpoints":[null],"fstype":null,"pttype":null,"serial":null,"wwn":null,"model":null,"vendor":null,"maj:min":"8:16"}]}`

// root returns a file system with one device of this content.
func root(t *testing.T, content []byte, more map[string]string) string {
	t.Helper()
	dir := t.TempDir()
	files := map[string]string{"dev/sdb": string(content), "sys/class/block/sdb/holders/.": ""}
	for k, v := range more {
		files[k] = v
	}
	for name, data := range files {
		p := filepath.Join(dir, name)
		if strings.HasSuffix(name, "/.") {
			if err := os.MkdirAll(p, 0o755); err != nil {
				t.Fatal(err)
			}
			continue
		}
		if err := os.MkdirAll(filepath.Dir(p), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(p, []byte(data), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

// sizeOfSDB is the size that lsblkSDB reports, in bytes.
const sizeOfSDB = 10 << 30

// growSDB extends the device below dir with zeros.
func growSDB(t *testing.T, dir string, size int64) {
	t.Helper()
	if err := os.Truncate(filepath.Join(dir, "dev/sdb"), size); err != nil {
		t.Fatal(err)
	}
}

func TestInventory(t *testing.T) {
	nothing := answer{code: blkidNothing}
	for name, tc := range map[string]struct {
		run   answers
		head  []byte
		more  map[string]string
		want  device.Inventory
		fails string
		// onlyHead makes everything after head unreadable.
		onlyHead bool
	}{
		"blank":    {run: answers{"lsblk": {out: lsblkSDB}, "blkid": nothing}, head: make([]byte, label.Size), want: device.Inventory{Available: true}},
		"ext4":     {run: answers{"lsblk": {out: lsblkSDB}, "blkid": {out: "DEVNAME=/dev/sdb\nTYPE=ext4\nUSAGE=filesystem\n"}}, head: make([]byte, label.Size), want: device.Inventory{Rejected: []string{"Has a FileSystem"}}},
		"OSD":      {run: answers{"lsblk": {out: lsblkSDB}, "blkid": nothing}, head: bluestore(), want: device.Inventory{Rejected: []string{"Has BlueStore device label"}}},
		"USB":      {run: answers{"lsblk": {out: lsblkSDB}, "blkid": nothing}, head: make([]byte, label.Size), more: map[string]string{"run/udev/data/b8:16": "E:ID_BUS=usb\n"}, want: device.Inventory{Rejected: []string{"id_bus"}}},
		"holder":   {run: answers{"lsblk": {out: lsblkSDB}, "blkid": nothing}, head: make([]byte, label.Size), more: map[string]string{"sys/class/block/sdb/holders/dm-0": ""}, want: device.Inventory{Rejected: []string{"Has holders: dm-0"}}},
		"several":  {run: answers{"lsblk": {out: lsblkSDB}, "blkid": {code: 8}}, head: make([]byte, label.Size), fails: "looking for signatures"},
		"bad args": {run: answers{"lsblk": {out: lsblkSDB}, "blkid": {code: 4}}, head: make([]byte, label.Size), fails: "looking for signatures"},
		"no blkid": {run: answers{"lsblk": {out: lsblkSDB}}, head: make([]byte, label.Size), fails: "blkid"},
		"no lsblk": {run: answers{"blkid": nothing}, head: make([]byte, label.Size), fails: "lsblk"},
		"other":    {run: answers{"lsblk": {out: strings.ReplaceAll(lsblkSDB, "sdb", "sdc")}, "blkid": nothing}, head: make([]byte, label.Size), fails: "did not list the requested device"},
		"short":    {run: answers{"lsblk": {out: lsblkSDB}, "blkid": nothing}, head: make([]byte, 100), onlyHead: true, fails: "reading the head"},
		"a disk with an unreadable end is not blank": {
			run: answers{"lsblk": {out: lsblkSDB}, "blkid": nothing}, head: make([]byte, signatureArea), onlyHead: true, fails: "reading the end of /dev/sdb",
		},
		"a disk with an unreadable start is not blank": {
			run: answers{"lsblk": {out: lsblkSDB}, "blkid": nothing}, head: make([]byte, label.Size), onlyHead: true, fails: "reading the start of /dev/sdb",
		},
		"two exits": {
			run: answers{"lsblk": {out: lsblkSDB}, "blkid": {out: "TYPE=ext4\n", code: blkidNothing}}, head: make([]byte, label.Size), fails: "looking for signatures",
		},
	} {
		t.Run(name, func(t *testing.T) {
			dir := root(t, tc.head, tc.more)
			if !tc.onlyHead {
				growSDB(t, dir, sizeOfSDB)
			}

			got, err := Node{Root: dir, Run: tc.run}.Inventory(t.Context(), "/dev/sdb")
			if tc.fails != "" {
				if err == nil || !strings.Contains(err.Error(), tc.fails) || got.Available {
					t.Errorf("got %+v, %v; want an error with %q", got, err, tc.fails)
				}
				return
			}
			if err != nil {
				t.Fatal(err)
			}
			if diff := cmp.Diff(tc.want, got); diff != "" {
				t.Errorf("inventory (-want +got):\n%s", diff)
			}
		})
	}
}

// An unrelated VG on an unreadable disk does not block raw OSDs.
func TestScanWithoutLVM(t *testing.T) {
	devices := `{"blockdevices":[{"name":"sda","kname":"sda","path":"/dev/sda","maj:min":"8:0","type":"disk","size":1,"fstype":"LVM2_member"}]}`
	for _, plain := range []bool{false, true} {
		n := Node{Root: root(t, bluestore(), nil), Run: answers{"lsblk": {out: devices}, "lvs": {code: 5}}, SkipLVM: plain}
		observed, err := n.Scan(t.Context())
		if (err == nil) != plain || plain && len(observed.Devices) != 1 {
			t.Errorf("plain %v: %+v, %v", plain, observed, err)
		}
	}
}

// A disk that has taken the name of the chosen one is not written to.
func TestCheckUnused(t *testing.T) {
	chosen := device.Device{Name: "sdb", Path: "/dev/sdb", MajMin: "8:16", Serial: "A1", Size: label.Size}
	const udev = "run/udev/data/b8:16"
	for name, c := range map[string]struct {
		head  []byte
		more  map[string]string
		d     func(d *device.Device)
		fails string
	}{
		"the same":          {make([]byte, label.Size), map[string]string{udev: "E:ID_SERIAL_SHORT=A1\n"}, nil, ""},
		"no udev data":      {make([]byte, label.Size), nil, nil, ""},
		"no serial known":   {make([]byte, label.Size), map[string]string{udev: "E:ID_SERIAL_SHORT=B2\n"}, func(d *device.Device) { d.Serial = "" }, ""},
		"another serial":    {make([]byte, label.Size), map[string]string{udev: "E:ID_SERIAL_SHORT=B2\n"}, nil, "not the same disk"},
		"another size":      {make([]byte, 2*label.Size), nil, nil, "not the same disk"},
		"now holds an OSD":  {bluestore(), nil, nil, "BlueStore label"},
		"udev's is no file": {make([]byte, label.Size), map[string]string{udev + "/.": ""}, nil, "reading udev's data"},
		"gone":              {make([]byte, label.Size), nil, func(d *device.Device) { d.Path = "/dev/sdz" }, "opening /dev/sdz"},
	} {
		t.Run(name, func(t *testing.T) {
			d := chosen
			if c.d != nil {
				c.d(&d)
			}
			err := Node{Root: root(t, c.head, c.more)}.CheckUnused(t.Context(), d)
			if (err == nil) != (c.fails == "") || err != nil && !strings.Contains(err.Error(), c.fails) {
				t.Errorf("%v, want %q", err, c.fails)
			}
		})
	}
}

// Hold refuses a different disk, and keeps the selected one open until released.
func TestHold(t *testing.T) {
	chosen := device.Device{Name: "sdb", Path: "/dev/sdb", MajMin: "8:16", Serial: "A1", Size: label.Size}
	const udev = "run/udev/data/b8:16"
	for name, c := range map[string]struct {
		head  []byte
		more  map[string]string
		path  string
		fails string
	}{
		"the same":            {bluestore(), map[string]string{udev: "E:ID_SERIAL_SHORT=A1\n"}, "", ""},
		"another serial":      {bluestore(), map[string]string{udev: "E:ID_SERIAL_SHORT=B2\n"}, "", "not the same disk"},
		"another size":        {make([]byte, 2*label.Size), nil, "", "not the same disk"},
		"gone":                {bluestore(), nil, "/dev/sdz", "no such file"},
		"another in its name": {bluestore(), nil, "/dev/null", "not the same disk"},
	} {
		t.Run(name, func(t *testing.T) {
			d, n := chosen, Node{Root: root(t, c.head, c.more)}
			if c.path != "" {
				d.Path = c.path
			}
			if d.Path == "/dev/null" {
				if err := os.Symlink("/dev/null", filepath.Join(n.Root, d.Path)); err != nil {
					t.Fatal(err)
				}
			}
			release, err := n.Hold(t.Context(), d)
			if (err == nil) != (c.fails == "") || err != nil && !strings.Contains(err.Error(), c.fails) {
				t.Fatalf("%v, want %q", err, c.fails)
			}
			if open := opened(t, filepath.Join(n.Root, d.Path)); open != (err == nil) {
				t.Errorf("open: %v, with %v", open, err)
			}
			if err == nil {
				release()
				if opened(t, filepath.Join(n.Root, d.Path)) {
					t.Error("it is open after it was released")
				}
			}
		})
	}
}

// opened reports whether this process has a file open.
func opened(t *testing.T, path string) bool {
	t.Helper()
	fds, err := filepath.Glob("/proc/self/fd/*")
	if err != nil || len(fds) == 0 {
		t.Fatalf("%v, %v", fds, err)
	}
	return slices.ContainsFunc(fds, func(fd string) bool { at, err := os.Readlink(fd); return err == nil && at == path })
}

// A result that arrives after the timeout goes to the callback, so that it can be closed.
func TestWithTimeout(t *testing.T) {
	hangs, late := make(chan struct{}), make(chan int, 1)
	_, err := WithTimeout(t.Context(), "reading it", time.Millisecond, func() (int, error) {
		<-hangs
		return 7, nil
	}, func(n int) { late <- n })
	if err == nil || err.Error() != "reading it: no answer within 1ms" {
		t.Errorf("%v", err)
	}
	close(hangs)
	if n := <-late; n != 7 {
		t.Errorf("%d came late", n)
	}
	gone, cancel := context.WithCancel(t.Context())
	cancel()
	stuck := make(chan struct{})
	defer close(stuck)
	if _, err := WithTimeout(gone, "reading it", time.Minute, func() (int, error) { <-stuck; return 0, nil }, nil); !errors.Is(err, context.Canceled) {
		t.Errorf("%v", err)
	}
	if n, err := WithTimeout(t.Context(), "reading it", time.Minute, func() (int, error) { return 3, nil }, nil); n != 3 || err != nil {
		t.Errorf("%d, %v", n, err)
	}
}

func TestGPTDiskWithAZeroedStartIsNotBlank(t *testing.T) {
	for _, sector := range []int64{smallSector, largeSector} {
		dir := root(t, make([]byte, label.Size), nil)
		growSDB(t, dir, sizeOfSDB-sector)
		f, err := os.OpenFile(filepath.Join(dir, "dev/sdb"), os.O_WRONLY|os.O_APPEND, 0)
		if err != nil {
			t.Fatal(err)
		}
		_, err = f.WriteString("EFI PART")
		if err := errors.Join(err, f.Truncate(sizeOfSDB), f.Close()); err != nil {
			t.Fatal(err)
		}

		node := Node{Root: dir, Run: answers{"lsblk": {out: lsblkSDB}, "blkid": {code: blkidNothing}}}
		got, err := node.Inventory(t.Context(), "/dev/sdb")
		if diff := cmp.Diff(device.Inventory{Rejected: []string{device.HasBackupGPT}}, got); err != nil || diff != "" {
			t.Errorf("sectors of %d bytes: error %v, inventory (-want +got):\n%s", sector, err, diff)
		}
	}
}

func TestDiskWhoseEndCannotBeReadIsNotBlank(t *testing.T) {
	dir := root(t, make([]byte, label.Size), nil)
	if err := os.Truncate(filepath.Join(dir, "dev/sdb"), sizeOfSDB-EndSize); err != nil {
		t.Fatal(err)
	}

	node := Node{Root: dir, Run: answers{"lsblk": {out: lsblkSDB}, "blkid": {code: blkidNothing}}}
	got, err := node.Inventory(t.Context(), "/dev/sdb")
	if got.Available || err == nil || !strings.Contains(err.Error(), "reading the end of /dev/sdb") {
		t.Errorf("got %+v and the error %v, want the failed read of the end", got, err)
	}
}
