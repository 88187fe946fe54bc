package sanitize

import (
	"context"
	"errors"
	"net"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/castellan-storage/castellan/internal/node/sanitize/task"
)

// store gives mon.a a store of the cluster fsid, and returns the path of its table file.
func (h *host) store(fsid string) string {
	table := h.touch("mon-a/data/store.db/000008.sst")
	h.must(os.WriteFile(table, []byte(fsid), 0o600))
	return table
}

// mount mounts a tmpfs on a directory of the dataDir.
func (h *host) mount(p string) {
	dir := h.mkdir(p)
	if err := unix.Mount("tmpfs", dir, "tmpfs", 0, ""); err != nil {
		h.t.Skipf("cannot mount a file system: %v", err)
	}
	h.t.Cleanup(func() { _ = unix.Unmount(dir, unix.MNT_DETACH) })
}

func TestOneDirectory(t *testing.T) {
	mounted := func(p string) func(*host) { return func(h *host) { h.mount(p) } }
	readOnly := func(p string) func(*host) {
		return func(h *host) {
			h.mount(".")
			h.mkdir(p)
			h.must(unix.Mount("", h.mkdir("."), "", unix.MS_REMOUNT|unix.MS_RDONLY, ""))
		}
	}
	failing := func(program string) func(*host) { return func(h *host) { h.store(ourFSID); h.fails = program } }
	for name, c := range map[string]struct {
		before func(*host)
		// wantReport is a part of the summary, and wantLeft the entry that remains in the dataDir.
		wantReport, wantLeft string
	}{
		"no dataDir":               {before: func(h *host) { h.must(os.Remove(h.mkdir("."))) }, wantReport: "nothing of the cluster"},
		"not a mon":                {before: func(h *host) { h.mkdir("mon-") }, wantReport: "nothing of the cluster", wantLeft: "mon-"},
		"ceph-mon fails":           {before: failing("ceph-mon"), wantReport: "ceph-mon has failed", wantLeft: "mon-a"},
		"monmaptool fails":         {before: failing("monmaptool"), wantReport: "monmaptool has failed", wantLeft: "mon-a"},
		"a monmap without an fsid": {before: func(h *host) { h.store("none") }, wantReport: "names no fsid", wantLeft: "mon-a"},
		"files that cannot be found": {
			before:     func(h *host) { h.touch("mon-a/\xff/store.db/000008.sst") },
			wantReport: "verifying the store's owner",
			wantLeft:   "mon-a",
		},
		"a mounted store":          {before: mounted("mon-a"), wantReport: "mon-a: cleaned", wantLeft: "mon-a"},
		"a mount in a store":       {before: mounted("mon-a/data"), wantReport: "busy", wantLeft: "mon-a"},
		"a read-only store":        {before: readOnly("mon-a"), wantReport: "read-only", wantLeft: "mon-a"},
		"the namespace":            {before: func(h *host) { h.touch("rook-ceph/log/x") }, wantReport: "rook-ceph: cleaned"},
		"a mounted namespace":      {before: mounted("rook-ceph"), wantReport: "rook-ceph: cleaned", wantLeft: "rook-ceph"},
		"a mount in the namespace": {before: mounted("rook-ceph/log/osd"), wantReport: "busy", wantLeft: "rook-ceph"},
		"a read-only namespace":    {before: readOnly("rook-ceph"), wantReport: "read-only", wantLeft: "rook-ceph"},
		"mounted sockets":          {before: mounted("exporter"), wantReport: "exporter: cleaned", wantLeft: "exporter"},
		"read-only sockets":        {before: readOnly("exporter"), wantReport: "read-only", wantLeft: "exporter"},
		"too long for a socket":    {before: func(h *host) { h.touch("exporter/" + strings.Repeat("x", 110)) }, wantReport: "exporter: cleaned"},
		"a stale socket": {
			before: func(h *host) {
				l, err := net.ListenUnix("unix", &net.UnixAddr{Name: h.mkdir("exporter") + "/s"})
				h.must(err)
				l.SetUnlinkOnClose(false)
				h.must(l.Close())
			},
			wantReport: "exporter: cleaned",
		},
	} {
		t.Run(name, func(t *testing.T) {
			h := newHost(t)
			c.before(h)

			report := h.clean(request()).Summary(1000)

			entries, _ := filepath.Glob(filepath.Join(h.dir, "data", "*"))
			left := strings.TrimPrefix(strings.Join(entries, " "), h.dir+"/data/")
			if !strings.Contains(report, c.wantReport) || left != c.wantLeft {
				t.Errorf("report %q and %q left, want %q in the report and %q left", report, left, c.wantReport, c.wantLeft)
			}
		})
	}
}

// Another cleanup holds the lock on the dataDir, and this one is canceled while it waits.
func TestNothingIsRemovedWithoutTheLock(t *testing.T) {
	h := newHost(t)
	table := h.store(ourFSID)
	other, err := os.Open(h.mkdir("."))
	h.must(err)
	h.must(flock(other, unix.LOCK_EX))

	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	items := h.host().cleanDirectories(ctx, request())
	if items[0].Outcome != task.Failed || !strings.Contains(items[0].Message, "another cleanup") || !exists(table) {
		t.Errorf("items = %v, want a failure that names the other cleanup, and the store kept", items)
	}

	// The abandoned wait gets the lock now, and must give it up.
	h.must(other.Close())
	if r := h.clean(request()); exists(table) {
		t.Errorf("report = %v, want the store removed", r)
	}
}

// Tables can be larger than the free space, and ceph-mon runs as the owner of the store.
func TestSnapshotLinksTablesAndKeepsOwners(t *testing.T) {
	h := newHost(t)
	table := h.store(ourFSID)
	if err := os.Chown(filepath.Dir(table), 167, 167); errors.Is(err, os.ErrPermission) {
		t.Skip("changing the owner needs root")
	}
	root, err := os.OpenRoot(h.mkdir("."))
	h.must(err)
	defer func() { _ = root.Close() }()
	dir, err := copyMonStore(root, "mon-a/data")
	h.must(err)
	stat := func(p string) *syscall.Stat_t {
		info, err := root.Stat(filepath.Join(dir, p))
		h.must(err)
		return info.Sys().(*syscall.Stat_t)
	}
	if links, owner := stat("store.db/000008.sst").Nlink, stat("store.db").Uid; links != 2 || owner != 167 {
		t.Errorf("the table has %d links, and the store belongs to %d; want 2 and 167", links, owner)
	}
}
