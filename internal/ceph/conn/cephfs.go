//go:build cgo

package conn

import (
	"fmt"
	"slices"
	"strings"
	"syscall"

	"github.com/ceph/go-ceph/cephfs"

	"github.com/castellan-storage/castellan/internal/ceph"
)

// sessionTag is the client metadata key that identifies the operator's own MDS sessions.
const sessionTag = "castellan"

// mount mounts a filesystem over a connection of its own, calls read and unmounts. It runs in the child process of mount.go.
func mount(cfg Config, name string, read func(ceph.Tree) error) error {
	cluster, err := dialRados(cfg, withOpTimeout)
	if err != nil {
		return err
	}
	defer cluster.close()
	if got, _ := cluster.fsid(); cfg.FSID != "" && got != cfg.FSID {
		return fmt.Errorf("cluster %s answered instead of %s", got, cfg.FSID)
	}

	filesystem, err := cephfs.CreateFromRados(cluster.(radosHandle).c)
	if err != nil {
		return fmt.Errorf("creating a libcephfs handle: %w", err)
	}
	defer func() { _ = filesystem.Release() }()

	if err := filesystem.SelectFilesystem(name); err != nil {
		return fmt.Errorf("selecting the filesystem: %w", err)
	}
	if err := filesystem.Mount(); err != nil {
		return fmt.Errorf("mounting: %w", err)
	}
	defer func() { _ = filesystem.Unmount() }()
	return read(tree{filesystem, name})
}

// tree implements ceph.Tree for the mounted filesystem of that name.
type tree struct {
	m    *cephfs.MountInfo
	name string
}

func (t tree) ReadDir(path string, limit int) ([]ceph.DirEntry, error) {
	if parent, ok := strings.CutSuffix(path, "/"+ceph.SnapDir); ok {
		// libcephfs 20.2.4 crashes on the snapshots of a directory that it knows only from a listing, so open it first.
		parentDir, err := t.m.Open(parent+"/", syscall.O_RDONLY|syscall.O_DIRECTORY, 0)
		if err != nil {
			return nil, fmt.Errorf("opening %s: %w", parent, err)
		}
		defer func() { _ = parentDir.Close() }()
	}

	dir, err := t.m.OpenDir(path)
	if err != nil {
		return nil, fmt.Errorf("opening %s: %w", path, err)
	}
	defer func() { _ = dir.Close() }()

	var entries []ceph.DirEntry
	for len(entries) < limit {
		entry, err := dir.ReadDir()
		if err != nil {
			return nil, fmt.Errorf("listing %s: %w", path, err)
		}
		if entry == nil {
			break
		}
		if entry.Name() != "." && entry.Name() != ".." {
			entries = append(entries, ceph.DirEntry{Name: entry.Name(), Dir: entry.DType() == cephfs.DTypeDir})
		}
	}
	return entries, nil
}

func (t tree) LayoutPool(path string, dir bool) (string, error) {
	attr := "ceph.file.layout.pool"
	if dir {
		attr = "ceph.dir.layout.pool"
	}

	pool, err := t.m.LgetXattr(path, attr)
	errno, _ := splitErrno(err)
	hasNoLayout := errno == syscall.ENODATA
	if err != nil && !hasNoLayout {
		return "", fmt.Errorf("reading the layout of %s: %w", path, err)
	}
	return string(pool), nil
}

func (t tree) Clients() ([]ceph.MountedClient, error) {
	// Every client has a session with rank 0, which holds the root directory.
	out, _, err := t.m.MdsCommand(t.name+":0", [][]byte{[]byte(`{"prefix":"session ls","format":"json"}`)})
	if err != nil {
		return nil, fmt.Errorf("listing sessions: %w", err)
	}
	sessions, err := ceph.Decode[[]session]("session ls", out)
	if err != nil {
		return nil, err
	}

	var clients []ceph.MountedClient
	for _, s := range sessions {
		if isUserMount(s) {
			clients = append(clients, mountedClientOf(s))
		}
	}
	slices.SortFunc(clients, func(a, b ceph.MountedClient) int { return strings.Compare(a.Name, b.Name) })
	return clients, nil
}

// session is one entry of an MDS's "session ls".
type session = struct {
	ID    uint64 `json:"id"`
	State string `json:"state"`
	// Inst is "client.4123 v1:10.0.0.1:0/123".
	Inst string `json:"inst"`
	Auth struct {
		Type int `json:"type"`
	} `json:"auth_name"`
	Metadata map[string]any `json:"client_metadata"`
}

// entityTypeMgr is Ceph's CEPH_ENTITY_TYPE_MGR.
const entityTypeMgr = 16

// isUserMount reports whether the session is not closed, and belongs neither to Ceph nor to the operator.
func isUserMount(s session) bool {
	ofMgr := s.Auth.Type == entityTypeMgr
	// The mirror daemon mounts every mirrored filesystem, and only reads.
	ofMirrorDaemon := s.Metadata["entity_id"] == "fs-mirror"
	ofOperator := s.Metadata[sessionTag] != nil
	if ofMgr || ofMirrorDaemon || ofOperator {
		return false
	}
	return s.State != "closed"
}

func mountedClientOf(s session) ceph.MountedClient {
	user, _ := s.Metadata["entity_id"].(string)
	hostname, _ := s.Metadata["hostname"].(string)
	root, _ := s.Metadata["root"].(string)
	_, address, _ := strings.Cut(s.Inst, " ")
	return ceph.MountedClient{
		Name: fmt.Sprintf("client.%d on %s", s.ID, hostname), User: user,
		ID: s.ID, Address: address, Hostname: hostname, Root: root, Stale: s.State == "stale",
	}
}
