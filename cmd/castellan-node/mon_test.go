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

// The mon that wins elections starts after its peers, or after a timeout.
func TestAwaitMons(t *testing.T) {
	listen := func() (net.Listener, netip.AddrPort) {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = l.Close() })
		return l, netip.MustParseAddrPort(l.Addr().String())
	}
	_, exists := listen()
	gone, later := listen()
	_ = gone.Close()
	if missing := awaitMons(t.Context(), []netip.AddrPort{exists, later}, 300*time.Millisecond); !slices.Equal(missing, []netip.AddrPort{later}) {
		t.Errorf("missing %v, want %v", missing, later)
	}
	opened := make(chan error, 1)
	time.AfterFunc(200*time.Millisecond, func() {
		l, err := net.Listen("tcp", later.String())
		if err == nil {
			t.Cleanup(func() { _ = l.Close() })
		}
		opened <- err
	})
	missing := awaitMons(t.Context(), []netip.AddrPort{exists, later}, 10*time.Second)
	if err := <-opened; err != nil {
		t.Skipf("the port %v was taken meanwhile: %v", later, err)
	}
	if len(missing) > 0 {
		t.Errorf("missing %v", missing)
	}
}

// A mon that has been in quorum does not recreate a lost store. A read failure is an error.
func TestLostMonStoreIsNotRecreated(t *testing.T) {
	const none = "-"
	for name, c := range map[string]struct {
		// store is the only file in store.db, none for no store.db at all.
		store, joinedFile string
		exists            bool
		code              int // of the process, 0 where the store may be made
	}{
		"bootstrap, no joined list":          {store: none, joinedFile: none},
		"bootstrap, empty joined list":       {store: none, joinedFile: ""},
		"a new mon":                          {store: none, joinedFile: "a,c"},
		"a mon with the same prefix":         {store: none, joinedFile: "a,bb"},
		"its store is there":                 {store: "CURRENT", joinedFile: "a,b,c", exists: true},
		"its store is there, no note":        {store: "CURRENT", joinedFile: none, exists: true},
		"its store is gone":                  {store: none, joinedFile: "a,b,c", code: 87},
		"its store is gone, and it is alone": {store: none, joinedFile: "b\n", code: 87},
		"its store is empty":                 {store: "", joinedFile: "a,b,c", code: 87},
		"the note is none":                   {store: none, joinedFile: "{", code: 1},
		"the note is none, a store is there": {store: "CURRENT", joinedFile: "{", code: 1},
	} {
		t.Run(name, func(t *testing.T) {
			dir, journal := t.TempDir(), t.TempDir()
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
			joinedFile := filepath.Join(journal, "joined")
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
				t.Errorf("there %v, exit %d (%v); want %v, %d", exists, code, err, c.exists, c.code)
			}
			if left, err := os.ReadDir(dir); err != nil || (len(left) > 0) != (c.store != none) {
				t.Errorf("something was written: %v, %v", left, err)
			}
		})
	}
	// Neither the store nor the joined file is readable.
	file := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := checkMkfs("b", file, ""); err == nil || exitCode(err) != 1 {
		t.Errorf("a store that cannot be read: %v", err)
	}
	if _, err := checkMkfs("b", t.TempDir(), filepath.Join(t.TempDir(), "not-mounted", "joined")); err == nil || exitCode(err) != 1 {
		t.Errorf("a note that is not mounted: %v", err)
	}
}

// fakeMonTools fakes ceph-mon and monmaptool for a store with this fsid; "" means unreadable.
type fakeMonTools string

func (a fakeMonTools) Run(_ context.Context, name string, args ...string) ([]byte, error) {
	switch {
	case a == "":
		return nil, errors.New("no such map")
	case name == "ceph-mon" && slices.Contains(args, "--extract-monmap") && !slices.Contains(args, "--mkfs"):
		return nil, nil
	case name == "monmaptool" && args[0] == "--print":
		return []byte("monmaptool: monmap file /tmp/x\nepoch 1\nfsid " + string(a) + "\nlast_changed 2026-01-01\n"), nil
	}
	return nil, fmt.Errorf("%s %v was not expected", name, args)
}

// A mon refuses another cluster's store, whether its own cluster is new or adopted. It starts if
// the store may be its own.
func TestAMonDoesNotTakeTheStoreOfAnotherCluster(t *testing.T) {
	const none = "-"
	keyring := func(key string) string { return "[mon.]\n\tkey = " + key + "\n\tcaps mon = \"allow *\"\n" }
	for name, c := range map[string]struct {
		stored, joinedFile string
		fsid               fakeMonTools
		code               int
	}{
		"its own":                        {keyring("new"), "", "", 0},
		"another's":                      {keyring("old"), "", "other", 88},
		"another's, others have joined":  {keyring("old"), "a", "other", 88},
		"another's, it cannot be read":   {keyring("old"), "", "", 88},
		"its own, with a key of before":  {keyring("old"), "", "ours", 0},
		"it has joined, another's":       {keyring("old"), "a,b", "other", 88},
		"it has joined with an old key":  {keyring("old"), "a,b", "ours", 0},
		"joined, unknown fsid":           {keyring("old"), "a,b", "", 0},
		"no note of who joined":          {keyring("old"), none, "other", 88},
		"no joined list, unknown fsid":   {keyring("old"), none, "", 0},
		"no key is in the store":         {none, "", "other", 0},
		"the store's keyring is no such": {"garbage", "", "other", 0},
	} {
		t.Run(name, func(t *testing.T) {
			dir, journal := t.TempDir(), t.TempDir()
			write := func(path, text string) {
				if text == none {
					return
				}
				if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
					t.Fatal(err)
				}
			}
			given := filepath.Join(journal, "keyring")
			write(given, "[client.admin]\n\tkey = old\n"+keyring("new"))
			write(filepath.Join(dir, "keyring"), c.stored)
			write(filepath.Join(journal, "joined"), c.joinedFile)
			t.Setenv("NODE_NAME", "n7")
			err := checkStoreOwner(t.Context(), c.fsid, "b", "ours", dir, filepath.Join(journal, "joined"), []string{"ceph-mon", "--keyring=" + given, "--id=b", "--mkfs"})
			now, _ := os.ReadFile(filepath.Join(dir, "keyring"))
			want, _ := os.ReadFile(given)
			if own := c.fsid == "ours"; own && monmap.OtherKey(string(now), string(want)) || !own && c.stored != none && string(now) != c.stored {
				t.Errorf("the mon's keyring is %q", now)
			}
			code := 0
			if err != nil {
				code = exitCode(fmt.Errorf("wrapped: %w", err))
			}
			if code != c.code || code != 0 && (!strings.Contains(err.Error(), "n7") || !strings.Contains(err.Error(), string(c.fsid))) {
				t.Errorf("exit %d, want %d: %v", code, c.code, err)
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

func TestCorruptStoreIsSetAside(t *testing.T) {
	const corrupt = "rocksdb: Corruption: checksum mismatch\nerror opening mon data directory at '/var/lib/ceph/mon/ceph-b': (22) Invalid argument"
	for name, c := range map[string]struct {
		log                  failingStore
		joined, old, wantOld string
		rebuilt              bool
	}{
		"allowed":               {corrupt, "a,c", "store.db/old", "backup-*/store.db/old", true},
		"not allowed":           {corrupt, "a,b,c", "store.db/old", "store.db/old", false},
		"no mon has joined":     {corrupt, "", "store.db/old", "store.db/old", false},
		"repaired since":        {"", "a,c", "store.db/old", "store.db/old", false},
		"locked":                {"IO error: lock\nerror opening mon data directory", "a,c", "store.db/old", "store.db/old", false},
		"only store.db is gone": {"", "a,c", "other", "other", true},
		"a new mon":             {"", "a,c", ".", ".", false},
	} {
		dir := t.TempDir()
		joined := filepath.Join(t.TempDir(), "joined")
		if err := errors.Join(os.MkdirAll(filepath.Join(dir, c.old), 0o700), os.WriteFile(joined, []byte(c.joined), 0o600)); err != nil {
			t.Fatal(err)
		}
		rebuilt, err := rebuildStore(t.Context(), c.log, "b", dir, joined, c.old == "store.db/old", []string{"ceph-mon", "--mkfs"})
		_, noNewStore := os.Stat(filepath.Join(dir, "store.db", "new"))
		if err != nil || rebuilt != c.rebuilt || (noNewStore == nil) != c.rebuilt {
			t.Errorf("%s: rebuilt = %t (%v, %v), want %t", name, rebuilt, err, noNewStore, c.rebuilt)
		}
		if kept, _ := filepath.Glob(filepath.Join(dir, c.wantOld)); len(kept) != 1 {
			t.Errorf("%s: found %v, want the old files in %s", name, kept, c.wantOld)
		}
	}
}
