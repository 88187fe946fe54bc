package sanitize

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/google/go-cmp/cmp"
	"golang.org/x/sys/unix"

	"github.com/castellan-storage/castellan/internal/node/device"
	"github.com/castellan-storage/castellan/internal/node/disk/label"
	"github.com/castellan-storage/castellan/internal/node/sanitize/task"
)

func TestQuickWipesLabelsWithAllTheirCopiesAndBothEnds(t *testing.T) {
	h := newHost(t)
	ownLabel, data := dataLabel(osd1, ourFSID, 1), []byte("somebody's data")
	const size = 1001 << 30
	path := h.disk("sdb", size, map[int64][]byte{
		0: ownLabel, 1 << 30: ownLabel, 10 << 30: dataLabel(osd2, ourFSID, 1), 100 << 30: data, 1000 << 30: ownLabel,
		8 << 20: data, size - 512: data, 500 << 30: data,
	})
	h.findsRawData("sdb", osd1, ourFSID, 1)

	report := h.clean(request(task.OSD{ID: 1, UUID: osd1}))
	if diff := cmp.Diff(map[string]task.Outcome{"osd.1 /dev/sdb": task.Cleaned}, outcomes(report)); diff != "" {
		t.Fatalf("(-want +got):\n%s\n%v", diff, report)
	}

	for at, wantZero := range map[int64]bool{
		0: true, 8 << 20: true, size - 512: true, 1 << 30: true, 1000 << 30: true,
		10 << 30: false, 100 << 30: false, 500 << 30: false, // not this OSD's label: quick leaves data
	} {
		if got := allZero(h.read(path, at, 15)); got != wantZero {
			t.Errorf("byte %d is zero: %t, want %t", at, got, wantZero)
		}
	}
}

// The disk is filled with 0xAA. After a complete wipe none of that is left: both ends are zeros, and the middle has the
// data of the source.
func TestCompleteOverwritesEverything(t *testing.T) {
	for _, src := range []string{task.Zero, task.Random} {
		h := newHost(t)
		const size = 41<<20 + 512
		path := h.disk("sdb", size, map[int64][]byte{0: dataLabel(osd1, ourFSID, 1)})
		h.findsRawData("sdb", osd1, ourFSID, 1)
		oldData := make([]byte, size-label.Size)
		for i := range oldData {
			oldData[i] = 0xAA
		}
		f, err := os.OpenFile(path, os.O_WRONLY, 0)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := f.WriteAt(oldData, label.Size); err != nil {
			t.Fatal(err)
		}
		_ = f.Close()

		req := request(task.OSD{ID: 1, UUID: osd1})
		req.Method, req.Source, req.Iterations = task.Complete, src, 2
		if r := h.clean(req); len(r.Failures()) > 0 {
			t.Fatal(r)
		}
		content := h.read(path, 0, size)
		middle := content[edgeSize : size-edgeSize]
		if !allZero(content[:edgeSize]) || !allZero(content[size-edgeSize:]) || allZero(middle) != (src == task.Zero) {
			t.Errorf("%s: want zeros at both ends, and in the middle only for the source zero", src)
		}
		for i := 0; i+8 <= len(middle); i += 4096 {
			if string(middle[i:i+8]) == strings.Repeat("\xAA", 8) {
				t.Fatalf("%s: the old data is still there at %d", src, edgeSize+i)
			}
		}
	}
}

// The request expects osd1, but the disk holds something else. In the cases that fail, the disk was reused between the
// scan and the open.
func TestForeignDiskIsNotTouched(t *testing.T) {
	for name, c := range map[string]struct {
		content           []byte
		mode, scannedFSID string
		want              task.Outcome
	}{
		"another cluster's":      {content: dataLabel(osd1, otherFSID, 1), mode: "raw", scannedFSID: otherFSID, want: task.Absent},
		"another cluster by now": {content: dataLabel(osd1, otherFSID, 1), mode: "raw", scannedFSID: ourFSID, want: task.Failed},
		"another OSD by now":     {content: dataLabel(osd2, ourFSID, 2), mode: "raw", scannedFSID: ourFSID, want: task.Failed},
		"no label any more":      {content: []byte("a file system"), mode: "raw", scannedFSID: ourFSID, want: task.Failed},
		"a database by now":      {content: dbLabel(osd1), mode: "raw", scannedFSID: ourFSID, want: task.Failed},
	} {
		t.Run(name, func(t *testing.T) {
			h := newHost(t)
			path := h.disk("sdb", 64<<20, map[int64][]byte{0: c.content})
			h.finds("sdb", c.mode, osd1, c.scannedFSID, 1, device.RoleBlock)
			report := h.clean(request(task.OSD{ID: 1, UUID: osd1}))
			if report.Items[0].Outcome != c.want {
				t.Errorf("report = %v, want the outcome %s", report, c.want)
			}
			if string(h.read(path, 0, len(c.content))) != string(c.content) {
				t.Error("the disk was written to")
			}
		})
	}
}

// Two DBs name no cluster. Only the one whose OSD has its data in our cluster is wiped.
func TestADatabaseIsKnownByItsOSD(t *testing.T) {
	h := newHost(t)
	h.disk("sdb", 64<<20, map[int64][]byte{0: dataLabel(osd1, ourFSID, 1)})
	mine := h.disk("nvme0n1p1", 64<<20, map[int64][]byte{0: dbLabel(osd1)})
	other := h.disk("nvme0n1p2", 64<<20, map[int64][]byte{0: dbLabel(osd2)})
	h.findsRawData("sdb", osd1, ourFSID, 1)
	h.findsRawDB("nvme0n1p1", osd1)
	h.findsRawDB("nvme0n1p2", osd2)
	r := h.clean(request())
	if diff := cmp.Diff(map[string]task.Outcome{"osd.1 /dev/sdb": task.Cleaned, "db of osd.1 /dev/nvme0n1p1": task.Cleaned}, outcomes(r)); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
	if !h.isWiped(mine) || h.isWiped(other) {
		t.Error("the wrong database was wiped")
	}
}

// watching is a context that calls observe ahead of each chunk that is written or read back.
type watching struct {
	context.Context
	observe func()
}

func (w watching) Err() error {
	w.observe()
	return nil
}

func TestDataOutlivesItsDatabase(t *testing.T) {
	h := newHost(t)
	data := h.disk("sdb", label.Size, map[int64][]byte{0: dataLabel(osd1, ourFSID, 1)})
	database := h.disk("nvme0n1p1", 64<<20, map[int64][]byte{0: dbLabel(osd1)})
	h.findsRawData("sdb", osd1, ourFSID, 1)
	h.findsRawDB("nvme0n1p1", osd1)

	var orphaned atomic.Bool
	ctx := watching{t.Context(), func() {
		if h.isWiped(data) && !h.isWiped(database) {
			orphaned.Store(true)
		}
	}}
	report, err := h.host().Clean(ctx, request())
	if err != nil || len(report.Failures()) > 0 {
		t.Fatalf("Clean = %v, %v; want no failure", report, err)
	}

	if orphaned.Load() {
		t.Error("the data device was wiped before its DB, which the next run could not identify after an interruption")
	}
}

func TestDataIsKeptIfItsDatabaseCannotBeWiped(t *testing.T) {
	h := newHost(t)
	kept := h.disk("sdb", 64<<20, map[int64][]byte{0: dataLabel(osd1, ourFSID, 1)})
	h.disk("sdc", 64<<20, map[int64][]byte{0: dataLabel(osd2, ourFSID, 2)})
	h.findsRawData("sdb", osd1, ourFSID, 1)
	h.findsRawData("sdc", osd2, ourFSID, 2)
	h.findsRawDB("nvme0n1p1", osd1) // it cannot be opened

	want := map[string]task.Outcome{"osd.1 /dev/sdb": task.Failed, "db of osd.1 /dev/nvme0n1p1": task.Failed, "osd.2 /dev/sdc": task.Cleaned}
	if diff := cmp.Diff(want, outcomes(h.clean(request()))); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
	if h.isWiped(kept) {
		t.Fatal("the data device was wiped, so the next run cannot identify its DB")
	}

	database := h.disk("nvme0n1p1", 64<<20, map[int64][]byte{0: dbLabel(osd1)})
	h.clean(request())
	if !h.isWiped(kept) || !h.isWiped(database) {
		t.Error("the next run has not wiped both devices")
	}
}

// An expected OSD that is not found counts as absent only if every disk could be read.
func TestMissingOSDs(t *testing.T) {
	h := newHost(t)
	r := h.clean(request(task.OSD{ID: 1, UUID: osd1}))
	if r.Items[0].Outcome != task.Absent {
		t.Errorf("report = %v, want the OSD absent", r)
	}

	h.unreadable = map[string]error{"sdc": errors.New("no answer within 10s")}
	r = h.clean(request(task.OSD{ID: 1, UUID: osd1}))
	if r.Items[0].Outcome != task.Failed || !strings.Contains(r.Items[0].Message, "sdc: no answer") {
		t.Errorf("report = %v, want a failure that names the unreadable disk", r)
	}
}

// An inactive LV is activated, loses the copy of its label, and is then zapped by ceph-volume.
func TestVolumes(t *testing.T) {
	const lvUUID = "TGhIGb-7saw-2ZSa-vETE-07lr-1jhE-tejScT"
	h := newHost(t)
	h.disk("mapper/vg-lv", 2<<30, map[int64][]byte{0: dataLabel(osd1, ourFSID, 1), 1 << 30: dataLabel(osd1, ourFSID, 1)})
	path := filepath.Join(h.dir, "dev/mapper/vg-lv")
	found := h.finds("vg/lv", "lvm", osd1, ourFSID, 1, device.RoleBlock)
	found.VG, found.LV, found.LVUUID = "vg", "lv", lvUUID

	// The volume is inactive, as after the reboot of a host without LVM.
	if err := os.Rename(path, path+".inactive"); err != nil {
		t.Fatal(err)
	}

	h.onRun = func(name string, args []string) error {
		if name == "lvchange" {
			return os.Rename(path+".inactive", path)
		}
		if name == "ceph-volume" && slices.Contains(args, osd1) {
			h.found = nil
		}
		return nil
	}

	if r := h.clean(request(task.OSD{ID: 1, UUID: osd1})); len(r.Failures()) > 0 {
		t.Errorf("report = %v, want no failure", r)
	}
	if diff := cmp.Diff([]string{"lvchange --activate y vg/lv", "vgmknodes vg/lv", "ceph-volume lvm zap --destroy --osd-fsid " + osd1}, h.runs); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
	if !allZero(h.read(path, 1<<30, 64)) {
		t.Error("the copy of the label is still there")
	}
}

// An encrypted volume's mapping is closed first; its inside, which is listed as a
// raw OSD, is not a disk of its own.
func TestEncryptedVolumes(t *testing.T) {
	const lvUUID = "TGhIGb-7saw-2ZSa-vETE-07lr-1jhE-tejScT"
	h := newHost(t)
	h.disk("mapper/vg-lv", 64<<20, map[int64][]byte{0: []byte("LUKS")})
	h.disk("mapper/"+lvUUID, 64<<20, map[int64][]byte{0: dataLabel(osd1, ourFSID, 1)})
	found := h.finds("mapper/vg-lv", "lvm", osd1, ourFSID, 1, device.RoleBlock)
	found.VG, found.LV, found.LVUUID, found.Encrypted = "vg", "lv", lvUUID, true
	h.findsRawData("mapper/"+lvUUID, osd1, ourFSID, 1)
	r := h.clean(request(task.OSD{ID: 1, UUID: osd1}))
	want := []string{"cryptsetup close " + lvUUID, "lvchange --activate y vg/lv", "vgmknodes vg/lv", "ceph-volume lvm zap --destroy --osd-fsid " + osd1}
	if diff := cmp.Diff(want, h.runs); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
	// The fake's second scan still lists the LV, so the success of ceph-volume is not believed.
	if len(r.Failures()) != 1 || !strings.Contains(r.Failures()[0].Message, "still there") {
		t.Errorf("report = %v, want one failure that says that the OSD is still there", r)
	}
}

func TestAVolumeThatIsNotOursIsNotZapped(t *testing.T) {
	h := newHost(t)
	h.disk("mapper/vg-lv", 64<<20, nil)
	h.finds("mapper/vg-lv", "lvm", osd1, otherFSID, 1, device.RoleBlock)
	h.clean(request(task.OSD{ID: 1, UUID: osd1}))
	if len(h.runs) > 0 {
		t.Errorf("ran %v, want no program", h.runs)
	}
}

// The scan finds the OSD on a path (sdb) and on its multipath device (dm-0). It is wiped once, through dm-0.
func TestOnePathOfAMultipathDisk(t *testing.T) {
	h := newHost(t)
	osdLabel := dataLabel(osd1, ourFSID, 1)
	h.disk("sdb", 64<<20, map[int64][]byte{0: osdLabel})
	h.disk("dm-0", 64<<20, map[int64][]byte{0: osdLabel})
	h.devices[0].Children, h.devices[1].Type = []string{"dm-0"}, device.Multipath
	h.findsRawData("sdb", osd1, ourFSID, 1)
	h.findsRawData("dm-0", osd1, ourFSID, 1)
	if diff := cmp.Diff(map[string]task.Outcome{"osd.1 /dev/dm-0": task.Cleaned}, outcomes(h.clean(request()))); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

func TestInterruptedWipeIsDetected(t *testing.T) {
	h := newHost(t)
	p := h.disk("sdb", 64<<20, map[int64][]byte{0: dataLabel(osd1, ourFSID, 1)})
	h.findsRawData("sdb", osd1, ourFSID, 1)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	r, err := h.host().Clean(ctx, request(task.OSD{ID: 1, UUID: osd1}))
	if err != nil || len(r.Failures()) != 1 {
		t.Fatalf("Clean = %v, %v; want a report with one failure", r, err)
	}
	if h.isWiped(p) {
		t.Error("the label went before the rest was done")
	}
}

// mkdir creates a directory in the dataDir and returns its path.
func (h *host) mkdir(p string) string {
	h.t.Helper()
	d := filepath.Join(h.dir, "data", p)
	if err := os.MkdirAll(d, 0o755); err != nil {
		h.t.Fatal(err)
	}
	return d
}

// touch creates a file with the content "x" in the dataDir and returns its path.
func (h *host) touch(p string) string {
	h.t.Helper()
	h.mkdir(filepath.Dir(p))
	f := filepath.Join(h.dir, "data", p)
	if err := os.WriteFile(f, []byte("x"), 0o600); err != nil {
		h.t.Fatal(err)
	}
	return f
}

func exists(p string) bool { _, err := os.Lstat(p); return err == nil }

// One dataDir has every kind of entry. Only what is known to be ours and unused is removed, and no link is followed.
func TestDirectories(t *testing.T) {
	h := newHost(t)
	mon := func(id, fsid string) string {
		h.touch("mon-" + id + "/data/store.db/LOCK")
		h.touch("mon-" + id + "/data/store.db/CURRENT")
		if err := os.WriteFile(h.touch("mon-"+id+"/data/store.db/000008.sst"), []byte(fsid), 0o600); err != nil {
			t.Fatal(err)
		}
		return filepath.Join(h.dir, "data", "mon-"+id)
	}

	// The mons' directories. mon-f is a link that leads out of the dataDir.
	ourMon, otherMon := mon("a", ourFSID), mon("b", otherFSID)
	emptyMon := h.mkdir("mon-c/data")
	fileWithoutStore := h.touch("mon-d/data/keyring")
	runningMon := mon("e", ourFSID)
	outside := filepath.Join(h.dir, "outside")
	if err := os.MkdirAll(outside, 0o755); err != nil {
		t.Fatal(err)
	}
	for _, link := range []string{"data/mon-f", "data/mon-a/data/link"} {
		if err := os.Symlink(outside, filepath.Join(h.dir, link)); err != nil {
			t.Fatal(err)
		}
	}

	// The namespace's directory, which also has the OSD directory of an earlier cluster.
	h.touch("rook-ceph/log/ceph-osd.1.log")
	h.touch("rook-ceph/" + ourFSID + "_" + osd1 + "/whoami")
	otherOSDFile := h.touch("rook-ceph/" + otherFSID + "_" + osd2 + "/whoami")
	unrelatedFile := h.touch("other/file")

	// mon.e runs, and another cluster's daemon listens on a socket.
	stopMon := holdLock(t, filepath.Join(runningMon, "data/store.db/LOCK"))
	closeSocket := listen(t, filepath.Join(h.mkdir("exporter"), "ceph-mon.z.asok"))
	h.touch("exporter/old.asok")

	req := request()
	req.Mons = []string{"a", "g"}
	want := map[string]task.Outcome{
		"mon.a /var/lib/rook/mon-a": task.Cleaned, "mon.b /var/lib/rook/mon-b": task.Left, "mon.c /var/lib/rook/mon-c": task.Cleaned,
		"mon.d /var/lib/rook/mon-d": task.Failed, "mon.e /var/lib/rook/mon-e": task.Failed, "mon.g ": task.Absent,
		"directory /var/lib/rook/rook-ceph/" + otherFSID + "_" + osd2: task.Left, "directory /var/lib/rook/rook-ceph": task.Cleaned,
		"directory /var/lib/rook/exporter": task.Left,
	}
	report := h.clean(req)
	if diff := cmp.Diff(want, outcomes(report)); diff != "" {
		t.Errorf("(-want +got):\n%s\n%v", diff, report)
	}
	for path, stays := range map[string]bool{ourMon: false, emptyMon: false, otherMon: true, fileWithoutStore: true, runningMon: true, otherOSDFile: true, unrelatedFile: true, outside: true,
		filepath.Join(h.dir, "data/rook-ceph/log"): false, filepath.Join(h.dir, "data/exporter/old.asok"): false, filepath.Join(h.dir, "data/mon-f"): true} {
		if exists(path) != stays {
			t.Errorf("%s exists: %t, want %t", path, exists(path), stays)
		}
	}
	if current, err := os.ReadFile(filepath.Join(otherMon, "data/store.db/CURRENT")); err != nil || string(current) != "x" {
		t.Errorf("another cluster's store was written to: %s, %v", current, err)
	}
	if exists(filepath.Join(h.dir, "data", scratchDir)) {
		t.Error("the copy of a store is left")
	}

	// Once unlocked, the store is removed by the next run.
	stopMon()
	closeSocket()
	if err := os.Remove(fileWithoutStore); err != nil {
		t.Fatal(err)
	}
	if report := h.clean(req); len(report.Failures()) > 0 || exists(runningMon) || exists(filepath.Join(h.dir, "data/exporter")) {
		t.Errorf("second report = %v, want no failure, and mon-e and the sockets removed", report)
	}
	for _, line := range h.runs {
		if strings.HasPrefix(line, "ceph-mon ") && !strings.Contains(line, " --setuser-match-path=") {
			t.Errorf("a store is opened as another user than its owner: %s", line)
		}
	}
}

// holdLock locks a file in another process, as a running mon does.
func holdLock(t *testing.T, name string) (free func()) {
	t.Helper()
	cmd := exec.Command(os.Args[0], "-test.run=TestHelperLock")
	cmd.Env = append(os.Environ(), "LOCK_FILE="+name)
	in, err := cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	if _, err := io.ReadFull(out, make([]byte, 6)); err != nil {
		t.Fatal(err)
	}
	free = func() { _ = in.Close(); _ = cmd.Wait() }
	t.Cleanup(free)
	return free
}

func TestHelperLock(t *testing.T) {
	name := os.Getenv("LOCK_FILE")
	if name == "" {
		t.Skip("it is the other process of TestDirectories")
	}
	f, err := os.OpenFile(name, os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	if err := unix.FcntlFlock(f.Fd(), unix.F_SETLK, &unix.Flock_t{Type: unix.F_WRLCK}); err != nil {
		t.Fatal(err)
	}
	fmt.Println("locked")
	_, _ = io.ReadAll(os.Stdin)
}

func listen(t *testing.T, socket string) (stop func()) {
	t.Helper()
	l, err := (&net.ListenConfig{}).Listen(t.Context(), "unix", socket)
	if err != nil {
		t.Skipf("no sockets here: %v", err)
	}
	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			_ = c.Close()
		}
	}()
	return func() { _ = l.Close() }
}

func TestInvalidRequestDoesNothing(t *testing.T) {
	for name, change := range map[string]func(*task.Request){
		"no fsid":       func(r *task.Request) { r.FSID = "" },
		"no namespace":  func(r *task.Request) { r.Namespace = "" },
		"parent":        func(r *task.Request) { r.Namespace = ".." },
		"the dataDir":   func(r *task.Request) { r.Namespace = "." },
		"subdirectory":  func(r *task.Request) { r.Namespace = "a/b" },
		"method":        func(r *task.Request) { r.Method = "fast" },
		"source":        func(r *task.Request) { r.Source = "ones" },
		"no iterations": func(r *task.Request) { r.Iterations = 0 },
	} {
		t.Run(name, func(t *testing.T) {
			h := newHost(t)
			keep := h.touch("rook-ceph/log/x")
			req := request()
			change(&req)
			if _, err := h.host().Clean(t.Context(), req); err == nil || !exists(keep) {
				t.Errorf("error = %v, and the log exists: %t; want an error and the log kept", err, exists(keep))
			}
		})
	}
}

// heldDevice returns a loop device with the label of osd1 that is open exclusively, and the file behind it.
func heldDevice(t *testing.T) (holder *os.File, img string) {
	t.Helper()
	if os.Getuid() != 0 {
		t.Skip("loop devices need root")
	}
	img = filepath.Join(t.TempDir(), "disk")
	if err := os.WriteFile(img, append(dataLabel(osd1, ourFSID, 1), make([]byte, 64<<20)...), 0o600); err != nil {
		t.Fatal(err)
	}
	out, err := exec.Command("losetup", "--find", "--show", img).Output()
	if err != nil {
		t.Skipf("no loop device: %v", err)
	}
	dev := strings.TrimSpace(string(out))
	t.Cleanup(func() { _ = exec.Command("losetup", "-d", dev).Run() })
	holder, err = os.OpenFile(dev, os.O_RDWR|unix.O_EXCL, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = holder.Close() })
	return holder, img
}

// On a real block device, the kernel reports whether it is in use.
func TestADeviceInUseIsNotTouched(t *testing.T) {
	holder, img := heldDevice(t)
	h := newHost(t)
	h.findsRawData(strings.TrimPrefix(holder.Name(), "/dev/"), osd1, ourFSID, 1)
	clean := func() task.Report {
		host := h.host()
		host.Dev = ""
		r, err := host.Clean(t.Context(), request(task.OSD{ID: 1, UUID: osd1}))
		if err != nil {
			t.Fatal(err)
		}
		return r
	}
	r := clean()
	if len(r.Failures()) != 1 || !strings.Contains(r.Failures()[0].Message, "already in use") {
		t.Fatalf("report = %v, want one failure that says that the device is in use", r)
	}
	if _, err := label.Read(holder); err != nil {
		t.Fatalf("the label of a disk in use is gone: %v", err)
	}
	if err := (Host{Root: h.dir, Node: h}).checkStopped(t.Context(), request()); !errors.Is(err, errHeld) {
		t.Errorf("a disk in use does not show that its cluster runs: %v", err)
	}

	// Once the device is free, it is wiped.
	if err := holder.Close(); err != nil {
		t.Fatal(err)
	}
	if r := clean(); len(r.Failures()) > 0 {
		t.Fatalf("report = %v, want no failure", r)
	}
	b, err := os.ReadFile(img)
	if err != nil || !allZero(b[:edgeSize]) {
		t.Errorf("the label is still in the image: %v", err)
	}
}
