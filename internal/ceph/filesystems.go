package ceph

import "context"

// Filesystems reads the directory trees of CephFS filesystems. No mon or mgr command shows the
// files outside subvolumes.
type Filesystems interface {
	// Mount mounts a filesystem, calls read and unmounts. It needs active ranks. It is slow and
	// starts a process, so it is not for steady state.
	Mount(ctx context.Context, name string, read func(Tree) error) error
}

// FilesystemsOf returns the Filesystems behind a Commander, or nil if it has none.
func FilesystemsOf(c Commander) Filesystems {
	f, _ := connectionOf(c).(Filesystems)
	return f
}

// SnapDir is the hidden entry of every directory of a Tree that lists its snapshots. Those of
// ancestors appear with a leading underscore.
const SnapDir = ".snap"

// Tree is a read-only view of a mounted filesystem. Paths are absolute.
type Tree interface {
	// ReadDir returns at most limit entries of a directory, without "." and "..".
	ReadDir(path string, limit int) ([]DirEntry, error)
	// LayoutPool returns the data pool named by the layout of a file or directory, or "" if it
	// has no layout of its own.
	LayoutPool(path string, dir bool) (string, error)
	// Clients returns the mounted clients, except mgrs, the mirror daemon and Mount itself.
	Clients() ([]MountedClient, error)
}

// DirEntry is one entry of a directory.
type DirEntry struct {
	Name string
	Dir  bool
}

// MountedClient is a client that has a session with a filesystem.
type MountedClient struct {
	// Name describes it: "client.4123 on n1".
	Name string
	// User is the ID of its cephx user, as the client reports it: "csi-cephfs-node".
	User string
	// ID is its global ID, and Address is in a form that IPOf accepts.
	ID      uint64
	Address string
	// Hostname and Root, the mounted directory, are as the client reports them.
	Hostname, Root string
	// Stale means that it has not renewed its session for session_timeout. Unless mds_defer_session_stale is
	// off, the MDS notices that only when another client needs its files.
	Stale bool
}
