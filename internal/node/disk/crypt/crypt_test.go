package crypt

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/castellan-storage/castellan/internal/node/wire"
)

const (
	dataUUID = "ozJNPe-J6Fy-hwX9-TETv-ScJ5-ElDa-HJL4l4"
	dbUUID   = "iiMSMr-cNbb-zMpH-Ih40-YK2Y-ufuX-TDu6Wa"
	vgUUID   = "0123456789abcdefghijklmnopqrstuv"
)

// sysfs is a fake /sys whose mappings cryptsetup closes.
type sysfs struct {
	t    *testing.T
	root string
	// ran records the command lines.
	ran []string
	// busy has the names of the mappings that cryptsetup cannot close.
	busy map[string]bool
	// falseSuccess makes cryptsetup succeed without doing anything.
	falseSuccess bool
}

// newSysfs returns a node with three LVs, each with an open mapping: the data (dm-0, dm-3) and the DB (dm-1, dm-4) of the
// OSD in lvs, and the DB of another OSD (dm-2, dm-5).
func newSysfs(t *testing.T) *sysfs {
	s := &sysfs{t: t, root: t.TempDir(), busy: map[string]bool{}}
	s.add("sda", "", "")
	s.add("dm-0", "ceph--a-osd--block--b", "LVM-"+vgUUID+strings.ReplaceAll(dataUUID, "-", ""), "sda")
	s.add("dm-1", "ceph--fast-osd--db--1", "LVM-"+vgUUID+strings.ReplaceAll(dbUUID, "-", ""), "sdb")
	s.add("dm-2", "ceph--fast-osd--db--2", "LVM-"+vgUUID+"otherotherotherotherotherotherot", "sdb")
	s.add("dm-3", dataUUID, "CRYPT-LUKS2-0011-"+dataUUID, "dm-0")
	s.add("dm-4", dbUUID, "CRYPT-LUKS2-0022-"+dbUUID, "dm-1")
	s.add("dm-5", "sibling", "CRYPT-LUKS2-0033-sibling", "dm-2")
	return s
}

// add creates a block device that is stacked on slaves.
func (s *sysfs) add(kernel, name, uuid string, slaves ...string) {
	dir := filepath.Join(s.root, "sys/block", kernel)
	for _, d := range []string{"dm", "slaves", "holders"} {
		if err := os.MkdirAll(filepath.Join(dir, d), 0o755); err != nil {
			s.t.Fatal(err)
		}
	}
	for f, v := range map[string]string{"dm/name": name, "dm/uuid": uuid} {
		if err := os.WriteFile(filepath.Join(dir, f), []byte(v+"\n"), 0o644); err != nil {
			s.t.Fatal(err)
		}
	}
	for _, sl := range slaves {
		if err := os.MkdirAll(filepath.Join(dir, "slaves", sl), 0o755); err != nil {
			s.t.Fatal(err)
		}
	}
}

// Run fakes "cryptsetup close NAME".
func (s *sysfs) Run(_ context.Context, name string, args ...string) ([]byte, error) {
	s.ran = append(s.ran, name+" "+strings.Join(args, " "))
	if s.busy[args[1]] {
		return nil, errors.New("Device is still in use")
	}
	if s.falseSuccess {
		return nil, nil
	}
	all, err := os.ReadDir(filepath.Join(s.root, "sys/block"))
	if err != nil {
		return nil, err
	}
	for _, e := range all {
		dir := filepath.Join(s.root, "sys/block", e.Name())
		if b, _ := os.ReadFile(filepath.Join(dir, "dm/name")); strings.TrimSpace(string(b)) == args[1] {
			return nil, os.RemoveAll(dir)
		}
	}
	return nil, errors.New("not active")
}

var lvs = []wire.LV{{VG: "ceph-a", Name: "osd-block-b", UUID: dataUUID}, {VG: "ceph-fast", Name: "osd-db-1", UUID: dbUUID}}

func TestCloseOnlyOurs(t *testing.T) {
	sys := newSysfs(t)
	closed, err := Host{Root: sys.root, Run: sys}.Close(t.Context(), lvs)
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff([]string{dataUUID, dbUUID}, closed); diff != "" {
		t.Error(diff)
	}
	if diff := cmp.Diff([]string{"cryptsetup close " + dataUUID, "cryptsetup close " + dbUUID}, sys.ran); diff != "" {
		t.Error(diff)
	}

	sys.ran = nil
	if closed, err := (Host{Root: sys.root, Run: sys}).Close(t.Context(), lvs); err != nil || len(closed) != 0 || len(sys.ran) != 0 {
		t.Errorf("closing again = %v, %v after running %v; want nothing done", closed, err, sys.ran)
	}
}

func TestByNamesWhereTheUUIDIsNotKnown(t *testing.T) {
	sys := newSysfs(t)
	open, err := Host{Root: sys.root, Run: sys}.Open([]wire.LV{{VG: "ceph-fast", Name: "osd-db-1"}})
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff([]Mapping{{Name: dbUUID, Kernel: "dm-4", Of: "ceph-fast/osd-db-1"}}, open); diff != "" {
		t.Error(diff)
	}
}

func TestTheDiskBelowIsGone(t *testing.T) {
	sys := newSysfs(t)
	if err := os.RemoveAll(filepath.Join(sys.root, "sys/block/dm-0")); err != nil {
		t.Fatal(err)
	}
	if open, err := (Host{Root: sys.root, Run: sys}).Open(lvs[:1]); err != nil || len(open) != 1 || open[0].Kernel != "dm-3" {
		t.Errorf("Open = %+v, %v; want dm-3, which is named after its LV", open, err)
	}
}

func TestNotClosed(t *testing.T) {
	for name, c := range map[string]struct {
		change   func(sys *sysfs)
		wantText string
	}{
		"busy":                           {func(sys *sysfs) { sys.busy[dbUUID] = true }, "still in use"},
		"cryptsetup only claims success": {func(sys *sysfs) { sys.falseSuccess = true }, "still open: " + dataUUID},
		"a device is stacked on it":      {func(sys *sysfs) { sys.add("dm-9", "snap", "LVM-x", "dm-4"); sys.hold("dm-4", "dm-9") }, "dm-9 (snap)"},
	} {
		t.Run(name, func(t *testing.T) {
			sys := newSysfs(t)
			c.change(sys)
			if _, err := (Host{Root: sys.root, Run: sys}).Close(t.Context(), lvs); err == nil || !strings.Contains(err.Error(), c.wantText) {
				t.Errorf("err = %v, want %q in it", err, c.wantText)
			}
		})
	}
}

// A manually created mapping has no dm-crypt uuid, but still makes luksFormat fail unnoticed.
func TestManuallyCreatedMapping(t *testing.T) {
	for name, below := range map[string]string{"by-hand": "dm-1", dbUUID: "sdz"} {
		sys := newSysfs(t)
		if err := os.RemoveAll(filepath.Join(sys.root, "sys/block/dm-4")); err != nil {
			t.Fatal(err)
		}
		sys.add("dm-8", name, "", below)
		sys.add("dm-9", "snapshot", "LVM-x", "dm-1")
		if open, err := (Host{Root: sys.root, Run: sys}).Open(lvs); err != nil || len(open) != 2 || open[1].Kernel != "dm-8" {
			t.Errorf("%s: Open = %+v, %v; want two mappings, the second dm-8", name, open, err)
		}
	}
}

// A partly unreadable device is an error.
func TestHalfReadable(t *testing.T) {
	for _, part := range []string{"dm/uuid", "dm/name", "slaves", "holders"} {
		sys := newSysfs(t)
		if err := os.RemoveAll(filepath.Join(sys.root, "sys/block/dm-4", part)); err != nil {
			t.Fatal(err)
		}
		if open, err := (Host{Root: sys.root, Run: sys}).Open(lvs); err == nil {
			t.Errorf("without %s: Open = %+v, want an error", part, open)
		}
	}
}

// hold records that the device holder is stacked on the device kernel.
func (s *sysfs) hold(kernel, holder string) {
	if err := os.MkdirAll(filepath.Join(s.root, "sys/block", kernel, "holders", holder), 0o755); err != nil {
		s.t.Fatal(err)
	}
}

func TestUnreadableIsNotClosed(t *testing.T) {
	if _, err := (Host{t.TempDir(), nil}).Close(t.Context(), lvs); err == nil {
		t.Error("no /sys was taken for nothing open")
	}
}
