package rawosd

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/castellan-storage/castellan/internal/node/device"
	"github.com/castellan-storage/castellan/internal/node/disk/label"
	"github.com/castellan-storage/castellan/internal/node/run"
)

func TestMake(t *testing.T) {
	w := newWorld(t)
	if err := w.provision(t.Context()); err != nil {
		t.Fatal(err)
	}
	w.expectOneFinishedOSD()
	if want := []string{"ceph-authtool", "ceph", "ceph-osd"}; len(w.commands) != len(want) {
		t.Errorf("ran %q, want one each of %q", w.commands, want)
	}
	if err := w.provision(t.Context()); err != nil || len(w.commands) != 3 {
		t.Errorf("a second run: %v, ran %q; want no command", err, w.commands[3:])
	}
}

// Whatever fails, nothing is left behind, and the next run makes the OSD.
func TestFailure(t *testing.T) {
	for _, program := range []string{"ceph-authtool", "ceph", "ceph-osd"} {
		t.Run(program, func(t *testing.T) {
			w := newWorld(t)
			w.fail = func(p string, n int) error {
				if p == program && n == 1 {
					return &run.Error{Name: p, Code: 1, Err: errors.New("exit status 1")}
				}
				return nil
			}
			if err := w.provision(t.Context()); err == nil || !strings.Contains(err.Error(), "exit status 1") {
				t.Errorf("first run: %v; want the program's error", err)
			}
			if len(w.osds) != 1 || len(w.journal) != 0 {
				t.Errorf("Ceph knows %v, journal %v; want only osd.0 and an empty journal", w.osds, w.journal)
			}
			if err := w.provision(t.Context()); err != nil {
				t.Fatal(err)
			}
			w.expectOneFinishedOSD()
		})
	}
}

// A lock that udevd holds for a moment is waited for.
func TestLockedForAMoment(t *testing.T) {
	w := newWorld(t)
	w.fail = func(p string, n int) error {
		if p == "ceph-osd" && n == 1 {
			return &run.Error{Name: p, Code: 11, Err: errors.New("exit status 11")}
		}
		return nil
	}
	if err := w.provision(t.Context()); err != nil {
		t.Fatal(err)
	}
	w.expectOneFinishedOSD()
}

// A crash at any point followed by a rerun yields exactly one OSD.
func TestCrash(t *testing.T) {
	total := 0
	for crashAt := 1; ; crashAt++ {
		w := newWorld(t)
		passed := 0
		w.crashPoint = func() {
			passed++
			if passed == crashAt {
				panic(crash{})
			}
		}
		crashed := func() (crashed bool) {
			defer func() {
				if v := recover(); v != nil {
					if _, ok := v.(crash); !ok {
						panic(v)
					}
					crashed = true
				}
			}()
			if err := w.provision(t.Context()); err != nil {
				t.Errorf("crash at %d: %v", crashAt, err)
			}
			return false
		}()
		if !crashed {
			w.expectOneFinishedOSD()
			break
		}
		total++
		w.crashPoint = func() {}
		if err := w.provision(t.Context()); err != nil {
			t.Errorf("run after a crash at %d: %v", crashAt, err)
		}
		w.expectOneFinishedOSD()
	}
	if total < 12 {
		t.Errorf("only %d moments", total)
	}
	t.Logf("crashed at %d moments", total)
}

// A destroyed OSD is recreated with its id, using three commands and no journal entry.
func TestRenew(t *testing.T) {
	const uuid = "11111111-2222-8333-8444-555555555555"
	w := newWorld(t)
	w.osds[5] = ""
	if err := w.maker().Renew(t.Context(), w.disk(), 5, uuid, "ssd"); err != nil {
		t.Fatal(err)
	}
	if l, err := w.labelAt(0); err != nil || l.ID != 5 || l.UUID != uuid || !l.Ready || w.osds[5] != uuid || len(w.commands) != 3 {
		t.Errorf("label %+v, %v; Ceph knows %v; ran %q; want a finished osd.5 after three commands", l, err, w.osds, w.commands)
	}
	if err := w.maker().Renew(t.Context(), w.disk(), 0, uuid, "ssd"); err == nil || w.osds[0] != "other" {
		t.Errorf("over a live OSD: %v, %v; want an error, and osd.0 unchanged", err, w.osds)
	}
	if err := w.maker().Renew(t.Context(), w.disk(), -1, uuid, "ssd"); err == nil {
		t.Error("Renew accepts the id -1, want an error")
	}
	for _, a := range w.commands {
		if strings.Contains(a, key) {
			t.Errorf("a key is an argument: %s", a)
		}
	}
}

// mkfs runs fsck for a replacement OSD but not for a new one.
func TestWhichStoresAreChecked(t *testing.T) {
	checked := func(w *world) bool {
		mkfs := slices.IndexFunc(w.commands, func(a string) bool { return strings.Contains(a, "--mkfs") })
		if mkfs < 0 {
			t.Fatalf("no store was made: %q", w.commands)
		}
		return !strings.Contains(w.commands[mkfs], "--bluestore-fsck-on-mkfs=false")
	}
	fresh, renewed := newWorld(t), newWorld(t)
	renewed.osds[5] = ""
	if err := errors.Join(fresh.maker().Make(t.Context(), fresh.disk(), "ssd"), renewed.maker().Renew(t.Context(), renewed.disk(), 5, "11111111-2222-8333-8444-555555555555", "ssd")); err != nil {
		t.Fatal(err)
	}
	if checked(fresh) || !checked(renewed) {
		t.Errorf("checked: a new OSD's store %v, a renewed one's %v; want false and true", checked(fresh), checked(renewed))
	}
}

// When mkfs fails, the id stays claimed, with its CRUSH weight and location, and is not purged.
func TestRenewFails(t *testing.T) {
	w := newWorld(t)
	w.osds[5] = ""
	w.fail = func(p string, _ int) error {
		if p == "ceph-osd" {
			return &run.Error{Name: p, Code: 1, Err: errors.New("exit status 1")}
		}
		return nil
	}
	if err := w.maker().Renew(t.Context(), w.disk(), 5, "11111111-2222-8333-8444-555555555555", "ssd"); err == nil {
		t.Error("Renew succeeds, want the error of mkfs")
	}
	if w.osds[5] == "" || w.calls["ceph"] != 1 || len(w.journal) != 0 {
		t.Errorf("Ceph knows %v, ran %q, journal %v; want osd.5 still claimed, one ceph command and an empty journal", w.osds, w.commands, w.journal)
	}
	if left, _ := filepath.Glob(filepath.Join(w.root, Dir, "*")); len(left) > 0 {
		t.Errorf("left: %v; want no OSD directory", left)
	}
}

// An OSD is never rolled back if it has booted or its disk is missing.
func TestLeftAlone(t *testing.T) {
	w := newWorld(t)
	if err := w.provision(t.Context()); err != nil {
		t.Fatal(err)
	}
	created, _ := w.labelAt(0)

	// The journal still lists the OSD, which is finished and has booted. It is kept.
	attempt := Attempt{UUID: created.UUID, Path: "/dev/sdb", ByID: "/dev/disk/by-id/wwn-1", Size: size}
	w.journal, w.booted[created.ID] = []Attempt{attempt}, true
	if err := w.provision(t.Context()); err != nil {
		t.Error(err)
	}
	w.expectOneFinishedOSD()

	// Without its label the OSD looks unfinished, but Ceph refuses to purge it.
	w.journal = []Attempt{attempt}
	w.write("/dev/sdb", make([]byte, label.Size), 0) // the disk was wiped externally
	if err := w.provision(t.Context()); err == nil || !strings.Contains(err.Error(), "not new") {
		t.Errorf("taking back an OSD that has run: %v; want Ceph's refusal", err)
	}
	if diff := cmp.Diff(map[int]string{0: "other", created.ID: created.UUID}, w.osds); diff != "" {
		t.Errorf("Ceph knows (-want +got):\n%s", diff)
	}

	// Another disk has the recorded path. Nothing is run, and the attempt stays in the journal.
	before := len(w.commands)
	other := w.disk()
	other.Links = []string{"/dev/disk/by-id/wwn-2"}
	if problems := w.maker().Recover(t.Context(), []device.Device{other}); len(problems) != 1 || !strings.Contains(problems[0], "not there") || len(w.commands) != before || len(w.journal) != 1 {
		t.Errorf("a disk that is away: %q, ran %q, journal %v; want one problem, no command and the attempt kept", problems, w.commands[before:], w.journal)
	}
}

// A disk that comes into use during id allocation is not written. A new id is purged; a destroyed
// OSD's id stays claimed for the operator to release. The check runs after allocation, before each
// mkfs.
func TestNoLongerBlank(t *testing.T) {
	found := errors.New("/dev/sdb is not blank: Has a FileSystem")
	foreign := bytes.Repeat([]byte("somebody's data "), label.Size/16)
	for _, c := range []struct {
		name string
		nth  int // the first blank check that fails
	}{{name: "at the first check", nth: 1}, {name: "while a lock was waited for", nth: 2}} {
		for _, renew := range []bool{false, true} {
			w := newWorld(t)
			w.fail = func(p string, _ int) error {
				if p == "ceph-osd" {
					return &run.Error{Name: p, Code: 11, Err: errors.New("exit status 11")}
				}
				return nil
			}
			w.blankResult = func(n int) error {
				if n < c.nth {
					return nil
				}
				w.write("/dev/sdb", foreign, 0)
				return found
			}
			var err error
			if renew {
				w.osds[5] = ""
				err = w.maker().Renew(t.Context(), w.disk(), 5, "11111111-2222-8333-8444-555555555555", "ssd")
			} else {
				err = w.maker().Make(t.Context(), w.disk(), "ssd")
			}
			if _, ok := errors.AsType[*NotBlankError](err); !ok || !strings.Contains(err.Error(), "Has a FileSystem") {
				t.Errorf("%s, renewed %v: %v; want a NotBlankError with the reason", c.name, renew, err)
			}
			if w.calls["ceph-osd"] != c.nth-1 || len(w.blankChecks) != c.nth || len(w.blankChecks[0]) != 2 || !strings.Contains(w.blankChecks[0][1], "osd new") {
				t.Errorf("%s, renewed %v: ran %q, looked after %q; want a check after `osd new` and before each mkfs", c.name, renew, w.commands, w.blankChecks)
			}
			on := make([]byte, label.Size)
			if f, ferr := os.Open(filepath.Join(w.root, "dev/sdb")); ferr != nil {
				t.Fatal(ferr)
			} else if _, ferr = f.ReadAt(on, 0); ferr != nil || !bytes.Equal(on, foreign) {
				t.Errorf("%s, renewed %v: the disk was written to: %v", c.name, renew, ferr)
			}
			if claimed := w.osds[5] != ""; claimed != renew || !renew && len(w.osds) != 1 || len(w.journal) != 0 {
				t.Errorf("%s, renewed %v: Ceph knows %v, journal %v; want the id kept only for a renewal, and an empty journal", c.name, renew, w.osds, w.journal)
			}
			if left, _ := filepath.Glob(filepath.Join(w.root, Dir, "*")); len(left) > 0 {
				t.Errorf("left: %v; want no OSD directory", left)
			}
		}
	}
}

// A store is never written where nothing can prove that the disk is blank.
func TestBlankCheckIsRequired(t *testing.T) {
	w := newWorld(t)
	m := w.maker()
	m.CheckBlank = nil
	if err := m.Make(t.Context(), w.disk(), ""); err == nil || w.calls["ceph-osd"] != 0 || len(w.osds) != 1 {
		t.Errorf("got %v, Ceph knows %v, ran %q; want an error, no mkfs and no new id", err, w.osds, w.commands)
	}
}
