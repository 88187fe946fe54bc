package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/castellan-storage/castellan/internal/node/mon/monmap"
	"github.com/castellan-storage/castellan/internal/node/run"
)

// awaitMons returns the mons that are still unreachable at its timeout, and notices a mon that starts during the wait.
func TestAwaitMons(t *testing.T) {
	listen := func() (net.Listener, netip.AddrPort) {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = l.Close() })
		return l, netip.MustParseAddrPort(l.Addr().String())
	}
	_, running := listen()
	lateListener, late := listen()
	_ = lateListener.Close()

	// The late mon does not listen yet.
	if missing := awaitMons(t.Context(), []netip.AddrPort{running, late}, 300*time.Millisecond); !slices.Equal(missing, []netip.AddrPort{late}) {
		t.Errorf("missing %v, want %v", missing, late)
	}

	// It starts while awaitMons waits.
	opened := make(chan error, 1)
	time.AfterFunc(200*time.Millisecond, func() {
		l, err := net.Listen("tcp", late.String())
		if err == nil {
			t.Cleanup(func() { _ = l.Close() })
		}
		opened <- err
	})
	missing := awaitMons(t.Context(), []netip.AddrPort{running, late}, 10*time.Second)
	if err := <-opened; err != nil {
		t.Skipf("the port %v was taken meanwhile: %v", late, err)
	}
	if len(missing) > 0 {
		t.Errorf("missing %v, want none", missing)
	}
}

// A mon that has been in quorum does not recreate a lost store. A read failure is an error.
func TestLostMonStoreIsNotRecreated(t *testing.T) {
	const none = "-"
	for name, c := range map[string]struct {
		// store names the only file in store.db. With "", store.db is empty, and with none it does not exist.
		store string
		// joinedFile is the content of the list of joined mons, or none if there is no such file. The mon under test is b.
		joinedFile string
		exists     bool
		// code is the expected exit code. It is 0 if mkfs may run.
		code int
	}{
		"bootstrap, no joined list":                    {store: none, joinedFile: none},
		"bootstrap, empty joined list":                 {store: none, joinedFile: ""},
		"a new mon":                                    {store: none, joinedFile: "a,c"},
		"a mon with the same prefix":                   {store: none, joinedFile: "a,bb"},
		"its store is there":                           {store: "CURRENT", joinedFile: "a,b,c", exists: true},
		"its store is there, no joined list":           {store: "CURRENT", joinedFile: none, exists: true},
		"its store is gone":                            {store: none, joinedFile: "a,b,c", code: monmap.ExitStoreGone},
		"its store is gone, and it is alone":           {store: none, joinedFile: "b\n", code: monmap.ExitStoreGone},
		"its store is empty":                           {store: "", joinedFile: "a,b,c", code: monmap.ExitStoreGone},
		"the joined list is damaged":                   {store: none, joinedFile: "{", code: 1},
		"the joined list is damaged, a store is there": {store: "CURRENT", joinedFile: "{", code: 1},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			mounted := t.TempDir()
			if c.store != none {
				if err := os.Mkdir(filepath.Join(dir, "store.db"), 0o755); err != nil {
					t.Fatal(err)
				}
			}
			if c.store != none && c.store != "" {
				if err := os.WriteFile(filepath.Join(dir, "store.db", c.store), nil, 0o600); err != nil {
					t.Fatal(err)
				}
			}
			joinedFile := filepath.Join(mounted, "joined")
			if c.joinedFile != none {
				if err := os.WriteFile(joinedFile, []byte(c.joinedFile), 0o600); err != nil {
					t.Fatal(err)
				}
			}

			exists, err := checkMkfs("b", dir, joinedFile)
			code := 0
			if err != nil {
				code = exitCode(fmt.Errorf("wrapped: %w", err))
			}
			if code != c.code || err == nil && exists != c.exists {
				t.Errorf("store exists: %v, exit %d (%v); want %v, %d", exists, code, err, c.exists, c.code)
			}
			if left, err := os.ReadDir(dir); err != nil || (len(left) > 0) != (c.store != none) {
				t.Errorf("the directory holds %v (%v), want nothing to be written", left, err)
			}
		})
	}

	// A store or a joined list that cannot be read is an ordinary error, and does not count as absent.
	file := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := checkMkfs("b", file, ""); err == nil || exitCode(err) != 1 {
		t.Errorf("a store that cannot be read: got %v, want exit code 1", err)
	}
	if _, err := checkMkfs("b", t.TempDir(), filepath.Join(t.TempDir(), "not-mounted", "joined")); err == nil || exitCode(err) != 1 {
		t.Errorf("a joined list that is not mounted: got %v, want exit code 1", err)
	}
}

// fakeMonTools fakes ceph-mon and monmaptool for a store with this fsid; "" means unreadable.
type fakeMonTools string

func (fsid fakeMonTools) Run(_ context.Context, name string, args ...string) ([]byte, error) {
	switch {
	case fsid == "":
		return nil, errors.New("no such map")
	case name == "ceph-mon" && slices.Contains(args, "--extract-monmap") && !slices.Contains(args, "--mkfs"):
		return nil, nil
	case name == "monmaptool" && args[0] == "--print":
		return []byte("monmaptool: monmap file /tmp/x\nepoch 1\nfsid " + string(fsid) + "\nlast_changed 2026-01-01\n"), nil
	}
	return nil, fmt.Errorf("%s %v was not expected", name, args)
}

// A mon refuses another cluster's store, whether its own cluster is new or adopted. It starts if
// the store may be its own.
func TestAMonDoesNotTakeTheStoreOfAnotherCluster(t *testing.T) {
	const none = "-"
	keyring := func(key string) string { return "[mon.]\n\tkey = " + key + "\n\tcaps mon = \"allow *\"\n" }
	for name, c := range map[string]struct {
		// stored is the keyring in the store, and joinedFile the list of joined mons. With none, the file does not exist.
		// The mon under test is b, and its cluster has the key "new" and the fsid "ours".
		stored, joinedFile string
		// fsid is the store's, or "" if it cannot be read.
		fsid fakeMonTools
		// code is the expected exit code.
		code int
	}{
		"its own store": {
			stored:     keyring("new"),
			joinedFile: "",
			fsid:       "",
			code:       0,
		},
		"another cluster's store": {
			stored:     keyring("old"),
			joinedFile: "",
			fsid:       "other",
			code:       monmap.ExitStoreForeign,
		},
		"another cluster's store, other mons have joined": {
			stored:     keyring("old"),
			joinedFile: "a",
			fsid:       "other",
			code:       monmap.ExitStoreForeign,
		},
		"a new mon, another key, unknown fsid": {
			stored:     keyring("old"),
			joinedFile: "",
			fsid:       "",
			code:       monmap.ExitStoreForeign,
		},
		"its own store with an old key": {
			stored:     keyring("old"),
			joinedFile: "",
			fsid:       "ours",
			code:       0,
		},
		"it has joined, another cluster's store": {
			stored:     keyring("old"),
			joinedFile: "a,b",
			fsid:       "other",
			code:       monmap.ExitStoreForeign,
		},
		"it has joined with an old key": {
			stored:     keyring("old"),
			joinedFile: "a,b",
			fsid:       "ours",
			code:       0,
		},
		"joined, unknown fsid": {
			stored:     keyring("old"),
			joinedFile: "a,b",
			fsid:       "",
			code:       0,
		},
		"another cluster's store, no joined list": {
			stored:     keyring("old"),
			joinedFile: none,
			fsid:       "other",
			code:       monmap.ExitStoreForeign,
		},
		"no joined list, unknown fsid": {
			stored:     keyring("old"),
			joinedFile: none,
			fsid:       "",
			code:       0,
		},
		"no key is in the store": {
			stored:     none,
			joinedFile: "",
			fsid:       "other",
			code:       0,
		},
		"the store's keyring is damaged": {
			stored:     "garbage",
			joinedFile: "",
			fsid:       "other",
			code:       0,
		},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			mounted := t.TempDir()
			write := func(path, text string) {
				if text == none {
					return
				}
				if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
					t.Fatal(err)
				}
			}
			given := filepath.Join(mounted, "keyring")
			write(given, "[client.admin]\n\tkey = old\n"+keyring("new"))
			write(filepath.Join(dir, "keyring"), c.stored)
			write(filepath.Join(mounted, "joined"), c.joinedFile)
			t.Setenv("NODE_NAME", "n7")

			mkfs := []string{"ceph-mon", "--keyring=" + given, "--id=b", "--mkfs"}
			err := checkStoreOwner(t.Context(), c.fsid, "b", "ours", dir, filepath.Join(mounted, "joined"), mkfs)

			// Only a store that is known to be this cluster's gets the current key.
			after, _ := os.ReadFile(filepath.Join(dir, "keyring"))
			current, _ := os.ReadFile(given)
			own := c.fsid == "ours"
			if own && monmap.OtherKey(string(after), string(current)) {
				t.Errorf("the mon's keyring is %q, want the current key", after)
			}
			if !own && c.stored != none && string(after) != c.stored {
				t.Errorf("the mon's keyring is %q, want it unchanged: %q", after, c.stored)
			}

			code := 0
			if err != nil {
				code = exitCode(fmt.Errorf("wrapped: %w", err))
			}
			if code != c.code {
				t.Errorf("exit %d, want %d: %v", code, c.code, err)
			}
			if code != 0 && (!strings.Contains(err.Error(), "n7") || !strings.Contains(err.Error(), string(c.fsid))) {
				t.Errorf("got %q, want it to name the node n7 and the fsid %q", err, c.fsid)
			}
		})
	}
}

// failingStore fakes ceph-mon for a store that fails to open with this log; "" means that it opens.
type failingStore string

func (f failingStore) Run(_ context.Context, _ string, args ...string) ([]byte, error) {
	if dir, ok := strings.CutPrefix(args[0], "--mon-data="); ok {
		return nil, os.MkdirAll(filepath.Join(dir, "store.db", "new"), 0o700)
	}
	if f == "" {
		return nil, nil
	}
	return nil, &run.Error{Code: 1, Stderr: string(f)}
}

// Mon b gets a new store only if the operator allows that, by listing other mons but not b as joined, and only if its store is
// corrupt or gone. The old files are always kept.
func TestCorruptStoreIsSetAside(t *testing.T) {
	const corrupt = "rocksdb: Corruption: checksum mismatch\nerror opening mon data directory at '/var/lib/ceph/mon/ceph-b': (22) Invalid argument"
	for name, c := range map[string]struct {
		log    failingStore
		joined string
		// old is a path in the mon's directory before the call, and wantOld a pattern for its place afterwards.
		old, wantOld string
		rebuilt      bool
	}{
		"allowed": {
			log:     corrupt,
			joined:  "a,c",
			old:     "store.db/old",
			wantOld: "backup-*/store.db/old",
			rebuilt: true,
		},
		"not allowed": {
			log:     corrupt,
			joined:  "a,b,c",
			old:     "store.db/old",
			wantOld: "store.db/old",
			rebuilt: false,
		},
		"no mon has joined": {
			log:     corrupt,
			joined:  "",
			old:     "store.db/old",
			wantOld: "store.db/old",
			rebuilt: false,
		},
		"repaired since": {
			log:     "",
			joined:  "a,c",
			old:     "store.db/old",
			wantOld: "store.db/old",
			rebuilt: false,
		},
		"locked": {
			log:     "IO error: lock\nerror opening mon data directory",
			joined:  "a,c",
			old:     "store.db/old",
			wantOld: "store.db/old",
			rebuilt: false,
		},
		"only store.db is gone": {
			log:     "",
			joined:  "a,c",
			old:     "other",
			wantOld: "other",
			rebuilt: true,
		},
		"a new mon": {
			log:     "",
			joined:  "a,c",
			old:     ".",
			wantOld: ".",
			rebuilt: false,
		},
	} {
		dir := t.TempDir()
		joined := filepath.Join(t.TempDir(), "joined")
		if err := errors.Join(os.MkdirAll(filepath.Join(dir, c.old), 0o700), os.WriteFile(joined, []byte(c.joined), 0o600)); err != nil {
			t.Fatal(err)
		}

		storeExists := c.old == "store.db/old"
		rebuilt, err := rebuildStore(t.Context(), c.log, "b", dir, joined, storeExists, []string{"ceph-mon", "--mkfs"})

		_, noNewStore := os.Stat(filepath.Join(dir, "store.db", "new"))
		if err != nil || rebuilt != c.rebuilt || (noNewStore == nil) != c.rebuilt {
			t.Errorf("%s: rebuilt = %t (%v, %v), want %t", name, rebuilt, err, noNewStore, c.rebuilt)
		}
		if kept, _ := filepath.Glob(filepath.Join(dir, c.wantOld)); len(kept) != 1 {
			t.Errorf("%s: found %v, want the old files in %s", name, kept, c.wantOld)
		}
	}
}
