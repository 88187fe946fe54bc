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

// store gives mon a a store, and returns the path of its table.
func (h *host) store(fsid string) string {
	table := h.touch("mon-a/data/store.db/000008.sst")
	h.must(os.WriteFile(table, []byte(fsid), 0o600))
	return table
}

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
	failing := func(program string) func(*host) { return func(h *host) { h.store(ours); h.fails = program } }
	for name, c := range map[string]struct {
		before func(*host)
		// report is a part of the summary, and left the entry that remains in the dataDir.
		report, left string
	}{
		"no dataDir":                 {func(h *host) { h.must(os.Remove(h.mkdir("."))) }, "nothing of the cluster", ""},
		"not a mon":                  {func(h *host) { h.mkdir("mon-") }, "nothing of the cluster", "mon-"},
		"ceph-mon fails":             {failing("ceph-mon"), "ceph-mon has failed", "mon-a"},
		"monmaptool fails":           {failing("monmaptool"), "monmaptool has failed", "mon-a"},
		"a monmap without an fsid":   {func(h *host) { h.store("none") }, "names no fsid", "mon-a"},
		"files that cannot be found": {func(h *host) { h.touch("mon-a/\xff/store.db/000008.sst") }, "verifying the store's owner", "mon-a"},
		"a mounted store":            {mounted("mon-a"), "mon-a: cleaned", "mon-a"},
		"a mount in a store":         {mounted("mon-a/data"), "busy", "mon-a"},
		"a read-only store":          {readOnly("mon-a"), "read-only", "mon-a"},
		"the namespace":              {func(h *host) { h.touch("rook-ceph/log/x") }, "rook-ceph: cleaned", ""},
		"a mounted namespace":        {mounted("rook-ceph"), "rook-ceph: cleaned", "rook-ceph"},
		"a mount in the namespace":   {mounted("rook-ceph/log/osd"), "busy", "rook-ceph"},
		"a read-only namespace":      {readOnly("rook-ceph"), "read-only", "rook-ceph"},
		"mounted sockets":            {mounted("exporter"), "exporter: cleaned", "exporter"},
		"read-only sockets":          {readOnly("exporter"), "read-only", "exporter"},
		"too long for a socket":      {func(h *host) { h.touch("exporter/" + strings.Repeat("x", 110)) }, "exporter: cleaned", ""},
		"a stale socket": {func(h *host) {
			l, err := net.ListenUnix("unix", &net.UnixAddr{Name: h.mkdir("exporter") + "/s"})
			h.must(err)
			l.SetUnlinkOnClose(false)
			h.must(l.Close())
		}, "exporter: cleaned", ""},
	} {
		t.Run(name, func(t *testing.T) {
			h := newHost(t)
			c.before(h)
			report := h.clean(request()).Summary(1000)
			entries, _ := filepath.Glob(filepath.Join(h.dir, "data", "*"))
			if left := strings.TrimPrefix(strings.Join(entries, " "), h.dir+"/data/"); !strings.Contains(report, c.report) || left != c.left {
				t.Errorf("%s; left: %q", report, left)
			}
		})
	}
}

func TestNothingIsRemovedWithoutTheLock(t *testing.T) {
	h := newHost(t)
	table := h.store(ours)
	other, err := os.Open(h.mkdir("."))
	h.must(err)
	h.must(flock(other, unix.LOCK_EX))
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	items := h.host().cleanDirectories(ctx, request())
	if items[0].Outcome != task.Failed || !strings.Contains(items[0].Message, "another cleanup") || !there(table) {
		t.Errorf("%v", items)
	}
	// The abandoned wait gets the lock now, and must give it up.
	h.must(other.Close())
	if r := h.clean(request()); there(table) {
		t.Errorf("%v", r)
	}
}

// Tables can be larger than the free space, and ceph-mon runs as the owner of the store.
func TestSnapshotLinksTablesAndKeepsOwners(t *testing.T) {
	h := newHost(t)
	table := h.store(ours)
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
		t.Errorf("the table has %d links, and the store belongs to %d", links, owner)
	}
}
