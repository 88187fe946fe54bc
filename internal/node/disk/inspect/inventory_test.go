package inspect

import (
	"context"
	"errors"
	"fmt"
	"maps"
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

// Each case changes the evidence of a blank disk or partition, and lists the reasons for which it is then rejected.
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
	blkidFinds := func(kv ...string) func(*evidence) {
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
		"blank partition":   {partition(blkidFinds("PART_ENTRY_NAME", "data", "PART_ENTRY_TYPE", "0fc63daf-8483-4772-8e79-3d69d8477de4", "PART_ENTRY_SIZE", "9")), nil},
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
		"GPT":               {disk(blkidFinds("PTTYPE", "gpt", "PTUUID", "x")), []string{"Has GPT headers"}},
		"GPT, by udev":      {disk(func(e *evidence) { e.device.PartTable = "gpt" }), []string{"Has GPT headers"}},
		"DOS":               {disk(blkidFinds("PTTYPE", "dos")), []string{"Has a dos partition table"}},
		"DOS, by udev":      {disk(func(e *evidence) { e.device.PartTable = "dos" }), []string{"Has a dos partition table"}},
		"DOS, by both":      {disk(blkidFinds("PTTYPE", "dos"), func(e *evidence) { e.device.PartTable = "dos" }), []string{"Has a dos partition table"}},
		"LVM, by udev":      {disk(func(e *evidence) { e.device.FSType = "LVM2_member" }), []string{"LVM detected"}},
		"ext4, by udev":     {disk(func(e *evidence) { e.device.FSType = "ext4" }), []string{"Has a FileSystem"}},
		"nested table":      {partition(blkidFinds("PTTYPE", "dos")), []string{"Has a dos partition table"}},
		"ext4":              {disk(blkidFinds("TYPE", "ext4", "USAGE", "filesystem")), []string{"Has a FileSystem"}},
		"multipath member":  {disk(func(e *evidence) { e.device.FSType = "mpath_member" }), []string{device.MultipathPath}},
		"ext4 on a path":    {disk(blkidFinds("TYPE", "ext4"), func(e *evidence) { e.device.FSType = "mpath_member" }), []string{"Has a FileSystem", device.MultipathPath}},
		"RAID member":       {disk(blkidFinds("TYPE", "linux_raid_member", "USAGE", "raid")), []string{"Has a FileSystem"}},
		"only a usage":      {disk(blkidFinds("USAGE", "other")), []string{"Has a FileSystem"}},
		"LVM":               {disk(blkidFinds("TYPE", "LVM2_member", "USAGE", "raid")), []string{"LVM detected"}},
		"ceph-disk by name": {partition(blkidFinds("PART_ENTRY_NAME", "ceph data")), []string{"Used by ceph-disk"}},
		"ceph-disk by type": {partition(blkidFinds("PART_ENTRY_TYPE", "4fbd7e29-9d25-41b8-afd0-062c0ceff05d")), []string{"Used by ceph-disk"}},
	} {
		t.Run(name, func(t *testing.T) {
			got := evaluate(tc.e)
			if diff := cmp.Diff(tc.want, got.Rejected); diff != "" {
				t.Errorf("rejected (-want +got):\n%s", diff)
			}
			if got.Available != (len(tc.want) == 0) {
				t.Errorf("Available = %t, want it true only without reasons", got.Available)
			}
			if got.BeingReplaced != (name == "being replaced") {
				t.Errorf("BeingReplaced = %t, want it true only for ceph-volume's header", got.BeingReplaced)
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

// newRoot returns the root of a fake node whose /dev/sdb has the given content. files are further files, by path. A path
// that ends with "/." is a directory.
func newRoot(t *testing.T, content []byte, files map[string]string) string {
	t.Helper()
	dir := t.TempDir()
	all := map[string]string{"dev/sdb": string(content), "sys/class/block/sdb/holders/.": ""}
	maps.Copy(all, files)

	for name, data := range all {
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
		run     answers
		head    []byte
		files   map[string]string
		want    device.Inventory
		wantErr string
		// onlyHead makes everything after head unreadable.
		onlyHead bool
	}{
		"blank":                      {run: answers{"lsblk": {out: lsblkSDB}, "blkid": nothing}, head: make([]byte, label.Size), want: device.Inventory{Available: true}},
		"ext4":                       {run: answers{"lsblk": {out: lsblkSDB}, "blkid": {out: "DEVNAME=/dev/sdb\nTYPE=ext4\nUSAGE=filesystem\n"}}, head: make([]byte, label.Size), want: device.Inventory{Rejected: []string{"Has a FileSystem"}}},
		"OSD":                        {run: answers{"lsblk": {out: lsblkSDB}, "blkid": nothing}, head: bluestore(), want: device.Inventory{Rejected: []string{"Has BlueStore device label"}}},
		"USB":                        {run: answers{"lsblk": {out: lsblkSDB}, "blkid": nothing}, head: make([]byte, label.Size), files: map[string]string{"run/udev/data/b8:16": "E:ID_BUS=usb\n"}, want: device.Inventory{Rejected: []string{"id_bus"}}},
		"holder":                     {run: answers{"lsblk": {out: lsblkSDB}, "blkid": nothing}, head: make([]byte, label.Size), files: map[string]string{"sys/class/block/sdb/holders/dm-0": ""}, want: device.Inventory{Rejected: []string{"Has holders: dm-0"}}},
		"conflicting signatures":     {run: answers{"lsblk": {out: lsblkSDB}, "blkid": {code: 8}}, head: make([]byte, label.Size), wantErr: "looking for signatures"},
		"bad args":                   {run: answers{"lsblk": {out: lsblkSDB}, "blkid": {code: 4}}, head: make([]byte, label.Size), wantErr: "looking for signatures"},
		"no blkid":                   {run: answers{"lsblk": {out: lsblkSDB}}, head: make([]byte, label.Size), wantErr: "blkid"},
		"no lsblk":                   {run: answers{"blkid": nothing}, head: make([]byte, label.Size), wantErr: "lsblk"},
		"lsblk lists another device": {run: answers{"lsblk": {out: strings.ReplaceAll(lsblkSDB, "sdb", "sdc")}, "blkid": nothing}, head: make([]byte, label.Size), wantErr: "did not list the requested device"},
		"shorter than a label":       {run: answers{"lsblk": {out: lsblkSDB}, "blkid": nothing}, head: make([]byte, 100), onlyHead: true, wantErr: "reading the head"},
		"a disk with an unreadable end is not blank": {
			run: answers{"lsblk": {out: lsblkSDB}, "blkid": nothing}, head: make([]byte, signatureArea), onlyHead: true, wantErr: "reading the end of /dev/sdb",
		},
		"a disk with an unreadable start is not blank": {
			run: answers{"lsblk": {out: lsblkSDB}, "blkid": nothing}, head: make([]byte, label.Size), onlyHead: true, wantErr: "reading the start of /dev/sdb",
		},
		"blkid prints a signature but exits as if it found none": {
			run: answers{"lsblk": {out: lsblkSDB}, "blkid": {out: "TYPE=ext4\n", code: blkidNothing}}, head: make([]byte, label.Size), wantErr: "looking for signatures",
		},
	} {
		t.Run(name, func(t *testing.T) {
			dir := newRoot(t, tc.head, tc.files)
			if !tc.onlyHead {
				growSDB(t, dir, sizeOfSDB)
			}

			got, err := Node{Root: dir, Run: tc.run}.Inventory(t.Context(), "/dev/sdb")
			if tc.wantErr != "" {
				if err == nil || !strings.Contains(err.Error(), tc.wantErr) || got.Available {
					t.Errorf("got %+v, %v; want an error with %q", got, err, tc.wantErr)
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
	for _, skipLVM := range []bool{false, true} {
		node := Node{Root: newRoot(t, bluestore(), nil), Run: answers{"lsblk": {out: devices}, "lvs": {code: 5}}, SkipLVM: skipLVM}
		observed, err := node.Scan(t.Context())
		if (err == nil) != skipLVM || skipLVM && len(observed.Devices) != 1 {
			t.Errorf("SkipLVM %t: Scan = %+v, %v; want one device with SkipLVM, and the failure of lvs without", skipLVM, observed, err)
		}
	}
}

// A disk that has taken the name of the chosen one is not written to.
func TestCheckUnused(t *testing.T) {
	chosen := device.Device{Name: "sdb", Path: "/dev/sdb", MajMin: "8:16", Serial: "A1", Size: label.Size}
	const udev = "run/udev/data/b8:16"
	for name, c := range map[string]struct {
		head         []byte
		files        map[string]string
		changeChosen func(d *device.Device)
		wantErr      string
	}{
		"the same":     {head: make([]byte, label.Size), files: map[string]string{udev: "E:ID_SERIAL_SHORT=A1\n"}},
		"no udev data": {head: make([]byte, label.Size)},
		"no serial known": {
			head:         make([]byte, label.Size),
			files:        map[string]string{udev: "E:ID_SERIAL_SHORT=B2\n"},
			changeChosen: func(d *device.Device) { d.Serial = "" },
		},
		"another serial": {
			head:    make([]byte, label.Size),
			files:   map[string]string{udev: "E:ID_SERIAL_SHORT=B2\n"},
			wantErr: "not the same disk",
		},
		"another size":                {head: make([]byte, 2*label.Size), wantErr: "not the same disk"},
		"now holds an OSD":            {head: bluestore(), wantErr: "BlueStore label"},
		"udev's record is unreadable": {head: make([]byte, label.Size), files: map[string]string{udev + "/.": ""}, wantErr: "reading udev's data"},
		"gone":                        {head: make([]byte, label.Size), changeChosen: func(d *device.Device) { d.Path = "/dev/sdz" }, wantErr: "opening /dev/sdz"},
	} {
		t.Run(name, func(t *testing.T) {
			d := chosen
			if c.changeChosen != nil {
				c.changeChosen(&d)
			}
			err := Node{Root: newRoot(t, c.head, c.files)}.CheckUnused(t.Context(), d)
			if (err == nil) != (c.wantErr == "") || err != nil && !strings.Contains(err.Error(), c.wantErr) {
				t.Errorf("error = %v, want %q", err, c.wantErr)
			}
		})
	}
}

// Hold refuses a different disk, and keeps the selected one open until released.
func TestHold(t *testing.T) {
	chosen := device.Device{Name: "sdb", Path: "/dev/sdb", MajMin: "8:16", Serial: "A1", Size: label.Size}
	const udev = "run/udev/data/b8:16"
	for name, c := range map[string]struct {
		head    []byte
		files   map[string]string
		path    string
		wantErr string
	}{
		"the same":                    {head: bluestore(), files: map[string]string{udev: "E:ID_SERIAL_SHORT=A1\n"}},
		"another serial":              {head: bluestore(), files: map[string]string{udev: "E:ID_SERIAL_SHORT=B2\n"}, wantErr: "not the same disk"},
		"another size":                {head: make([]byte, 2*label.Size), wantErr: "not the same disk"},
		"gone":                        {head: bluestore(), path: "/dev/sdz", wantErr: "no such file"},
		"another device has its path": {head: bluestore(), path: "/dev/null", wantErr: "not the same disk"},
	} {
		t.Run(name, func(t *testing.T) {
			d, n := chosen, Node{Root: newRoot(t, c.head, c.files)}
			if c.path != "" {
				d.Path = c.path
			}
			if d.Path == "/dev/null" {
				if err := os.Symlink("/dev/null", filepath.Join(n.Root, d.Path)); err != nil {
					t.Fatal(err)
				}
			}
			release, err := n.Hold(t.Context(), d)
			if (err == nil) != (c.wantErr == "") || err != nil && !strings.Contains(err.Error(), c.wantErr) {
				t.Fatalf("error = %v, want %q", err, c.wantErr)
			}
			if open := isOpen(t, filepath.Join(n.Root, d.Path)); open != (err == nil) {
				t.Errorf("the device is open: %t after the error %v, want it open only after a success", open, err)
			}
			if err == nil {
				release()
				if isOpen(t, filepath.Join(n.Root, d.Path)) {
					t.Error("it is open after it was released")
				}
			}
		})
	}
}

// isOpen reports whether this process has a file open.
func isOpen(t *testing.T, path string) bool {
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
		t.Errorf("error = %v, want a timeout", err)
	}
	close(hangs)
	if n := <-late; n != 7 {
		t.Errorf("the late result is %d, want 7", n)
	}

	canceled, cancel := context.WithCancel(t.Context())
	cancel()
	stuck := make(chan struct{})
	defer close(stuck)
	if _, err := WithTimeout(canceled, "reading it", time.Minute, func() (int, error) { <-stuck; return 0, nil }, nil); !errors.Is(err, context.Canceled) {
		t.Errorf("with a canceled context: error = %v, want context.Canceled", err)
	}

	if n, err := WithTimeout(t.Context(), "reading it", time.Minute, func() (int, error) { return 3, nil }, nil); n != 3 || err != nil {
		t.Errorf("a call that returns at once gives %d, %v; want 3", n, err)
	}
}

func TestGPTDiskWithAZeroedStartIsNotBlank(t *testing.T) {
	for _, sector := range []int64{smallSector, largeSector} {
		dir := newRoot(t, make([]byte, label.Size), nil)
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
	dir := newRoot(t, make([]byte, label.Size), nil)
	if err := os.Truncate(filepath.Join(dir, "dev/sdb"), sizeOfSDB-EndSize); err != nil {
		t.Fatal(err)
	}

	node := Node{Root: dir, Run: answers{"lsblk": {out: lsblkSDB}, "blkid": {code: blkidNothing}}}
	got, err := node.Inventory(t.Context(), "/dev/sdb")
	if got.Available || err == nil || !strings.Contains(err.Error(), "reading the end of /dev/sdb") {
		t.Errorf("got %+v and the error %v, want the failed read of the end", got, err)
	}
}
