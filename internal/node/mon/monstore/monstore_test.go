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

// printedMonmap is the output of monmaptool 20.2.4, shortened.
const printedMonmap = `monmaptool: monmap file mm
epoch 3
fsid ours
0: [v2:127.0.0.1:3300/0,v1:127.0.0.1:6789/0] mon.a; crush_location {zone=x}
1: v2:127.0.0.1:3301/0 mon.b
2: v2:127.0.0.1:3302/0 mon.ext-1
`

// fakeTools stands in for Ceph's programs. Like them, it changes each store that it opens: it sets the content to "new".
type fakeTools struct {
	monmap string
	ran    []string
}

func (f *fakeTools) Run(_ context.Context, name string, args ...string) ([]byte, error) {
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

// setStore creates a fake store in a mon's directory. Its only file, CURRENT, has the given content.
func setStore(dir, content string) error {
	_ = os.Mkdir(filepath.Join(dir, storeDB), 0o700)
	return os.WriteFile(filepath.Join(dir, storeDB, "CURRENT"), []byte(content), 0o600)
}

// storeIn returns the content of the fake store in a directory, whose path is joined from dir.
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

// newMon returns mon a of the cluster "ours", with a store whose content is "old".
func newMon(t *testing.T, f *fakeTools) Mon {
	m := Mon{Dir: t.TempDir(), Runner: f, ID: "a", FSID: "ours"}
	must(t, setStore(m.Dir, "old"))
	return m
}

// Isolate and Commit each run twice. The old store is untouched until the commit, and is then in the backup directory.
func TestTheOldStoreSurvivesRepeatedSteps(t *testing.T) {
	for _, interrupted := range []bool{false, true} {
		tools := &fakeTools{monmap: printedMonmap}
		mon := newMon(t, tools)
		must(t, mon.Isolate(t.Context()))
		must(t, mon.Isolate(t.Context()))
		if ran := strings.Join(tools.ran, "\n"); storeIn(mon.Dir) != "old" || !strings.Contains(ran, "monmap --rm b --rm ext-1\n") {
			t.Fatalf("the store is %q, want it still old and the other mons removed; ran:\n%s", storeIn(mon.Dir), ran)
		}
		if interrupted { // An earlier Commit has moved the old store away, but has not installed the new one.
			must(t, os.Mkdir(mon.stampedDir("backup"), 0o700))
			must(t, os.Rename(filepath.Join(mon.Dir, storeDB), filepath.Join(mon.stampedDir("backup"), storeDB)))
		}
		for range 2 {
			if backup, err := mon.Commit(); err != nil || storeIn(mon.Dir) != "new" || storeIn(mon.Dir, backup) != "old" {
				t.Fatalf("store %q, backup %q, error %v; want new and old", storeIn(mon.Dir), storeIn(mon.Dir, backup), err)
			}
		}
	}
}

func TestIsolateChangesOnlyAChangedAddress(t *testing.T) {
	for addrs, want := range map[string]string{
		"[v2:127.0.0.1:3300]": "monmap --rm b --rm ext-1\nceph-mon", "[v2:127.0.0.11:3300]": "--rm a --rm b --rm ext-1\nmonmaptool --addv a [v2:127.0.0.11:3300] ",
	} {
		tools := &fakeTools{monmap: printedMonmap}
		mon := newMon(t, tools)
		mon.Addrs = addrs
		must(t, mon.Isolate(t.Context()))
		if ran := strings.Join(tools.ran, "\n"); !strings.Contains(ran, want) {
			t.Errorf("for the address %s, want %q among the commands:\n%s", addrs, want, ran)
		}
	}
}

func TestIsolateForgetsConnectionScores(t *testing.T) {
	tools := &fakeTools{monmap: printedMonmap + "election_strategy: 3\n"}
	must(t, newMon(t, tools).Isolate(t.Context()))
	if ran := strings.Join(tools.ran, "\n"); !strings.Contains(ran, "staging/store.db rm monitor connectivity_scores") {
		t.Errorf("want the scores removed from the staged store; ran:\n%s", ran)
	}
}

func TestVersionLeavesNothingToCommit(t *testing.T) {
	mon := newMon(t, &fakeTools{})
	version, err := mon.Version(t.Context())
	if _, commitErr := mon.Commit(); err != nil || version != 258 || commitErr == nil || storeIn(mon.Dir) != "old" {
		t.Errorf("version %d of store %q, error %v, commit error %v; want 258 of the old store, and nothing to commit", version, storeIn(mon.Dir), err, commitErr)
	}
}

// Each case edits the printed monmap: it is another cluster's, has never had a quorum, or lacks this mon.
func TestUnfitStoresAreNotStaged(t *testing.T) {
	for from, to := range map[string]string{"ours": "theirs", "epoch 3": "epoch 0", "mon.a": "mon.aa"} {
		mon := newMon(t, &fakeTools{monmap: strings.Replace(printedMonmap, from, to, 1)})
		isolateErr := mon.Isolate(t.Context())
		if _, err := mon.Commit(); isolateErr == nil || err == nil || storeIn(mon.Dir) != "old" {
			t.Errorf("with %q: Isolate = %v, Commit = %v; want both to fail and the store kept", to, isolateErr, err)
		}
	}
}

func TestInspectIgnoresTheExitCode(t *testing.T) {
	o := OSD{t.TempDir(), &fakeTools{}}
	must(t, os.WriteFile(filepath.Join(o.Dir, "keyring"), []byte("key"), 0o600))
	if got, err := o.Inspect(t.Context()); err != nil || got != (wire.StoppedOSD{FSID: "ours", Epoch: 29, Keyring: "key"}) {
		t.Errorf("Inspect = %+v, %v; want the superblock and the keyring", got, err)
	}
}

// lostStream is a stream whose other end is gone. Its value is a directory. It fails with EWOULDBLOCK if it is used while
// that directory is locked, and otherwise with io.ErrClosedPipe.
type lostStream string

func (s lostStream) Write(p []byte) (int, error) { return s.Read(p) }

func (s lostStream) Read([]byte) (int, error) {
	f, _ := os.Open(string(s))
	return 0, cmp.Or(unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB), f.Close(), io.ErrClosedPipe)
}

func TestAStalledStreamHoldsNoLock(t *testing.T) {
	mon := newMon(t, &fakeTools{})
	for _, err := range []error{mon.Rebuild(t.Context(), lostStream(mon.Dir)), OSD{mon.Dir, mon.Runner}.Export(t.Context(), lostStream(mon.Dir))} {
		if !errors.Is(err, io.ErrClosedPipe) {
			t.Errorf("error = %v, want io.ErrClosedPipe, which shows that the directory was not locked", err)
		}
	}
}

func TestRebuildNeedsTheWholeExport(t *testing.T) {
	var archive bytes.Buffer
	mon := Mon{Dir: t.TempDir(), Runner: &fakeTools{}}
	must(t, OSD{t.TempDir(), mon.Runner}.Export(t.Context(), &archive))
	if mon.Rebuild(t.Context(), bytes.NewReader(archive.Bytes()[:1024])) == nil {
		t.Error("an archive that ends after its first file was accepted")
	}
	must(t, mon.Rebuild(t.Context(), &archive))
	if backup, err := mon.Commit(); err != nil || backup != "" || storeIn(mon.Dir) != "new" {
		t.Errorf("store %q, backup %q, error %v; want the new store and no backup", storeIn(mon.Dir), backup, err)
	}
}
