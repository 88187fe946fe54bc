package ceph

import (
	"context"
	"time"
)

// ParallelReads is how many objects a listing reads at once. It leaves half of a connection's calls to the controllers.
const ParallelReads = 32

// Objects reads and writes single RADOS objects, for the few things that Ceph's
// own daemons read from there (the export list of an NFS server, the grace
// database). Errors are those of Commander: ENOENT when the pool or the object
// does not exist, *UnreachableError when there was no answer.
type Objects interface {
	// ReadObject returns the whole content of an object of at most max bytes; EFBIG when there is
	// more.
	ReadObject(ctx context.Context, at Object, max int) ([]byte, error)
	// ReadStart returns the first length bytes of an object, or all if it has fewer. length must be positive.
	ReadStart(ctx context.Context, at Object, length int) ([]byte, error)
	// Modified returns when an object was last written. ENOENT: it does not exist.
	Modified(ctx context.Context, at Object) (time.Time, error)
	// WriteObject replaces the content, creating the object if needed.
	WriteObject(ctx context.Context, at Object, data []byte) error
	// RemoveObject removes an object.
	RemoveObject(ctx context.Context, at Object) error
	// Omap returns all keys and values of an object's omap.
	Omap(ctx context.Context, at Object) (map[string][]byte, error)
	// SetOmap sets keys of an object's omap, creating the object if needed.
	SetOmap(ctx context.Context, at Object, kv map[string][]byte) error
	// RemoveOmapKey removes one key of an object's omap, if it is there, and atomically rewrites its
	// content, of at most 4 KiB. ERANGE: the object was changed meanwhile.
	RemoveOmapKey(ctx context.Context, at Object, key string, rewrite Rewrite) error
	// ListObjects returns up to limit objects from all namespaces of a pool, leaving out those whose
	// name skip accepts. It asks the OSDs, so it fails if a PG is inactive.
	ListObjects(ctx context.Context, pool string, limit int, skip func(name string) bool) ([]Object, error)
}

// Rewrite returns an object's new content, given the old one and the remaining omap. It cannot empty an
// object: with librados, an empty result keeps the old content.
type Rewrite func(data []byte, omap map[string][]byte) []byte

// Object names one RADOS object.
type Object struct {
	Pool string
	// Namespace is the RADOS namespace, often empty.
	Namespace string
	Name      string
}
