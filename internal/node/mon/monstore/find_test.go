package monstore

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/castellan-storage/castellan/internal/node/wire"
)

// mon-a has its fsid in the write-ahead log, and mon-b in a table, across the end of the first read. mon-c has it only in
// a line of the cluster's log, which does not count. mon-d and mon-e have no store, and mon-a.saved is no mon's directory.
func TestFind(t *testing.T) {
	const (
		fsid    = "11111111-2222-4333-8444-555555555555"
		inLog   = "monitor\x00cluster_uuid\x25" + fsid + "\n"
		inTable = "luster_uuid\x01\x07\x00\x00\x00\x00\x00\x00" + fsid + "\n"
	)
	root := t.TempDir()
	for name, content := range map[string]string{
		"mon-a/data/store.db/000004.log":    inLog,
		"mon-b/data/store.db/000009.sst":    strings.Repeat("x", searchChunk+entryLength/2) + inTable,
		"mon-c/data/store.db/000009.sst":    "a line of the log with the uuid " + fsid + "\n",
		"mon-d/data/keyring":                "",
		"mon-a.saved/data/store.db/CURRENT": inLog,
		"rook-ceph/" + fsid + "_x/whoami":   "0",
		"rook-ceph/log_dir/file":            "",
	} {
		must(t, os.MkdirAll(filepath.Dir(filepath.Join(root, name)), 0o700))
		must(t, os.WriteFile(filepath.Join(root, name), []byte(content), 0o600))
	}
	must(t, os.MkdirAll(filepath.Join(root, "mon-e/data/store.db"), 0o700))

	got, err := Find(root)
	want := wire.DataDir{Stores: map[string]string{"a": fsid, "b": fsid, "c": ""}, OSDsOf: []string{fsid}}
	if diff := cmp.Diff(want, got); diff != "" || err != nil {
		t.Errorf("%v (-want +got):\n%s", err, diff)
	}

	if _, err := Find(filepath.Join(root, "unreadable")); err == nil {
		t.Error("a directory that cannot be read looks empty")
	}
}
