package monstore

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/castellan-storage/castellan/internal/node/wire"
)

// printed is the output of monmaptool 20.2.4, shortened.
const printed = `monmaptool: monmap file mm
epoch 3
fsid ours
0: [v2:127.0.0.1:3300/0,v1:127.0.0.1:6789/0] mon.a; crush_location {zone=x}
1: v2:127.0.0.1:3301/0 mon.b
2: v2:127.0.0.1:3302/0 mon.ext-1
`

// tools stands in for Ceph's programs, which overwrite CURRENT in the store that they open.
type tools struct {
	monmap string
	ran    []string
}

func (f *tools) Run(_ context.Context, name string, args ...string) ([]byte, error) {
	f.ran = append(f.ran, name+" "+strings.Join(args, " "))
	if i := max(slices.Index(args, "--mon-data"), slices.Index(args, "--mon-store-path")); i >= 0 {
		return nil, setStore(args[i+1], "new")
	}
	if slices.Contains(args, "last_committed") {
		return nil, errors.Join(setStore(filepath.Dir(args[1]), "new"), os.WriteFile(args[len(args)-1], []byte{2, 1, 0, 0, 0, 0, 0, 0}, 0o600))
	}
	if slices.Contains(args, "dump-super") {
		return []byte(`{"cluster_fsid":"ours","current_epoch":29}`), errors.New("exit status 94")
	}
	return []byte(f.monmap), nil
}

func setStore(dir, content string) error {
	_ = os.Mkdir(filepath.Join(dir, storeDB), 0o700)
	return os.WriteFile(filepath.Join(dir, storeDB, "CURRENT"), []byte(content), 0o600)
}

func storeIn(dir ...string) string {
	content, _ := os.ReadFile(filepath.Join(append(dir, storeDB, "CURRENT")...))
	return string(content)
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func newMon(t *testing.T, f *tools) Mon {
	m := Mon{Dir: t.TempDir(), Runner: f, MonStore: wire.MonStore{ID: "a", FSID: "ours"}}
	must(t, setStore(m.Dir, "old"))
	return m
}

func TestTheOldStoreSurvivesRepeatedSteps(t *testing.T) {
	for _, interrupted := range []bool{false, true} {
		f := &tools{monmap: printed}
		m := newMon(t, f)
		must(t, m.Isolate(t.Context()))
		must(t, m.Isolate(t.Context()))
		if ran := strings.Join(f.ran, "\n"); storeIn(m.Dir) != "old" || !strings.Contains(ran, "monmap --rm b --rm ext-1\n") {
			t.Fatalf("the store is %s after\n%s", storeIn(m.Dir), ran)
		}
		if interrupted { // between the two renames
			must(t, os.Mkdir(m.stampedDir("backup"), 0o700))
			must(t, os.Rename(filepath.Join(m.Dir, storeDB), filepath.Join(m.stampedDir("backup"), storeDB)))
		}
		for range 2 {
			if backup, err := m.Commit(); err != nil || storeIn(m.Dir) != "new" || storeIn(m.Dir, backup) != "old" {
				t.Fatalf("store %q, backup %q: %v", storeIn(m.Dir), storeIn(m.Dir, backup), err)
			}
		}
	}
}

func TestIsolateChangesOnlyAChangedAddress(t *testing.T) {
	for addrs, want := range map[string]string{
		"[v2:127.0.0.1:3300]": "monmap --rm b --rm ext-1\nceph-mon", "[v2:127.0.0.11:3300]": "--rm a --rm b --rm ext-1\nmonmaptool --addv a [v2:127.0.0.11:3300] ",
	} {
		f := &tools{monmap: printed}
		m := newMon(t, f)
		m.Addrs = addrs
		must(t, m.Isolate(t.Context()))
		if ran := strings.Join(f.ran, "\n"); !strings.Contains(ran, want) {
			t.Errorf("%s:\n%s", addrs, ran)
		}
	}
}

func TestIsolateForgetsConnectionScores(t *testing.T) {
	f := &tools{monmap: printed + "election_strategy: 3\n"}
	must(t, newMon(t, f).Isolate(t.Context()))
	if ran := strings.Join(f.ran, "\n"); !strings.Contains(ran, "staging/store.db rm monitor connectivity_scores") {
		t.Error(ran)
	}
}

func TestVersionLeavesNothingToCommit(t *testing.T) {
	m := newMon(t, &tools{})
	version, err := m.Version(t.Context())
	if _, commit := m.Commit(); err != nil || version != 258 || commit == nil || storeIn(m.Dir) != "old" {
		t.Errorf("version %d of store %q: %v; commit: %v", version, storeIn(m.Dir), err, commit)
	}
}

func TestUnfitStoresAreNotStaged(t *testing.T) {
	for from, to := range map[string]string{"ours": "theirs", "epoch 3": "epoch 0", "mon.a": "mon.aa"} {
		m := newMon(t, &tools{monmap: strings.Replace(printed, from, to, 1)})
		staging := m.Isolate(t.Context())
		if _, err := m.Commit(); staging == nil || err == nil || storeIn(m.Dir) != "old" {
			t.Errorf("%s: %v, %v", to, staging, err)
		}
	}
}

func TestInspectIgnoresTheExitCode(t *testing.T) {
	o := OSD{t.TempDir(), &tools{}}
	must(t, os.WriteFile(filepath.Join(o.Dir, "keyring"), []byte("key"), 0o600))
	if got, err := o.Inspect(t.Context()); err != nil || got != (wire.StoppedOSD{FSID: "ours", Epoch: 29, Keyring: "key"}) {
		t.Error(got, err)
	}
}

// lostStream fails with io.ErrClosedPipe, or with EWOULDBLOCK if its directory is locked.
type lostStream string

func (s lostStream) Write(p []byte) (int, error) { return s.Read(p) }

func (s lostStream) Read([]byte) (int, error) {
	f, _ := os.Open(string(s))
	return 0, cmp.Or(unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB), f.Close(), io.ErrClosedPipe)
}

func TestAStalledStreamHoldsNoLock(t *testing.T) {
	m := newMon(t, &tools{})
	for _, err := range []error{m.Rebuild(t.Context(), lostStream(m.Dir)), OSD{m.Dir, m.Runner}.Export(t.Context(), lostStream(m.Dir))} {
		if !errors.Is(err, io.ErrClosedPipe) {
			t.Error(err)
		}
	}
}

func TestRebuildNeedsTheWholeExport(t *testing.T) {
	var archive bytes.Buffer
	m := Mon{Dir: t.TempDir(), Runner: &tools{}}
	must(t, OSD{t.TempDir(), m.Runner}.Export(t.Context(), &archive))
	if m.Rebuild(t.Context(), bytes.NewReader(archive.Bytes()[:1024])) == nil {
		t.Error("an archive that ends after its first file was accepted")
	}
	must(t, m.Rebuild(t.Context(), &archive))
	if backup, err := m.Commit(); err != nil || backup != "" || storeIn(m.Dir) != "new" {
		t.Errorf("store %q, backup %q: %v", storeIn(m.Dir), backup, err)
	}
}
