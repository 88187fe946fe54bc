package conn

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"syscall"
	"time"

	"github.com/castellan-storage/castellan/internal/ceph"
)

// This file implements ceph.Objects. Each method describes its work as an objectOp, which a handle executes.

type objectKind int

const (
	objRead objectKind = iota
	objWrite
	objRemove
	objOmap
	objSetOmap
	objRemoveOmapKey
	objList
	objListNamespace
	objStat
	objReadStart
)

func (k objectKind) String() string {
	return [...]string{"read", "write", "remove", "omap", "set omap", "remove omap key", "list", "list", "stat", "read"}[k]
}

// objectOp is one operation. Its kind decides which of the arguments are used.
type objectOp struct {
	kind    objectKind
	at      ceph.Object
	data    []byte                 // objWrite
	kv      map[string][]byte      // objSetOmap
	key     string                 // objRemoveOmapKey
	rewrite ceph.Rewrite           // objRemoveOmapKey
	max     int                    // bytes for a read, objects for a listing
	skip    func(name string) bool // listings
}

// objectReply is the result of an objectOp. For objStat, data is the time in the format of time.Time.MarshalBinary.
type objectReply struct {
	data  []byte
	kv    map[string][]byte
	list  []ceph.Object
	errno syscall.Errno
}

// maxOmap limits the keys and values of one omap, in bytes. Whoever may write to a pool, as a mirroring
// peer may, decides its size. The directory of 100,000 RBD images has about 16 MB.
const maxOmap = 64 << 20

// omapPage is the number of omap entries read in one request.
const omapPage = 512

// readOmap collects the pages of an omap. page returns the entries that follow a key.
func readOmap(page func(after string) (map[string][]byte, error)) (map[string][]byte, error) {
	const perEntry = 64 // what a map entry costs in memory

	all := map[string][]byte{}
	last := ""
	size := 0
	for {
		// librados takes the cursor as a C string, so a binary key is cut, and the page repeats the keys with that prefix.
		after, _, _ := strings.Cut(last, "\x00")
		entries, err := page(after)
		before := len(all)
		for key, value := range entries {
			all[key] = value
			last = max(last, key)
			size = size + len(key) + len(value) + perEntry
		}

		if size > maxOmap {
			return nil, fmt.Errorf("the omap has more than %d MiB", maxOmap>>20)
		}
		// A page without a new key is the end, unless repeated keys have filled it.
		if len(all) == before && len(entries) >= omapPage {
			return nil, fmt.Errorf("the omap has more than %d binary keys that begin alike", omapPage)
		}
		if err != nil || len(all) == before {
			return all, err
		}
	}
}

// ReadObject returns the whole content of an object.
func (c *Cluster) ReadObject(ctx context.Context, at ceph.Object, max int) ([]byte, error) {
	r, err := c.do(ctx, objectOp{kind: objRead, at: at, max: max})
	return r.data, err
}

// ReadStart implements ceph.Objects.
func (c *Cluster) ReadStart(ctx context.Context, at ceph.Object, length int) ([]byte, error) {
	r, err := c.do(ctx, objectOp{kind: objReadStart, at: at, max: length})
	return r.data, err
}

// Modified implements ceph.Objects.
func (c *Cluster) Modified(ctx context.Context, at ceph.Object) (modified time.Time, _ error) {
	r, err := c.do(ctx, objectOp{kind: objStat, at: at})
	if err != nil {
		return modified, err
	}
	err = modified.UnmarshalBinary(r.data)
	return modified, err
}

// WriteObject replaces the content of an object.
func (c *Cluster) WriteObject(ctx context.Context, at ceph.Object, data []byte) error {
	_, err := c.do(ctx, objectOp{kind: objWrite, at: at, data: data})
	return err
}

// RemoveObject removes an object.
func (c *Cluster) RemoveObject(ctx context.Context, at ceph.Object) error {
	_, err := c.do(ctx, objectOp{kind: objRemove, at: at})
	return err
}

// Omap returns an object's omap.
func (c *Cluster) Omap(ctx context.Context, at ceph.Object) (map[string][]byte, error) {
	r, err := c.do(ctx, objectOp{kind: objOmap, at: at})
	return r.kv, err
}

// SetOmap sets keys of an object's omap.
func (c *Cluster) SetOmap(ctx context.Context, at ceph.Object, kv map[string][]byte) error {
	_, err := c.do(ctx, objectOp{kind: objSetOmap, at: at, kv: kv})
	return err
}

// RemoveOmapKey implements ceph.Objects.
func (c *Cluster) RemoveOmapKey(ctx context.Context, at ceph.Object, key string, rewrite ceph.Rewrite) error {
	_, err := c.do(ctx, objectOp{kind: objRemoveOmapKey, at: at, key: key, rewrite: rewrite})
	return err
}

// ListObjects implements ceph.Objects.
func (c *Cluster) ListObjects(ctx context.Context, pool string, limit int, skip func(string) bool) ([]ceph.Object, error) {
	r, err := c.do(ctx, objectOp{kind: objList, at: ceph.Object{Pool: pool}, max: limit, skip: skip})
	return r.list, err
}

// ListNamespace is ListObjects for one RADOS namespace, which the OSDs select.
func (c *Cluster) ListNamespace(ctx context.Context, pool, namespace string, limit int, skip func(string) bool) ([]ceph.Object, error) {
	r, err := c.do(ctx, objectOp{kind: objListNamespace, at: ceph.Object{Pool: pool, Namespace: namespace}, max: limit, skip: skip})
	return r.list, err
}

func (c *Cluster) do(ctx context.Context, op objectOp) (objectReply, error) {
	prefix := fmt.Sprintf("rados %v %s/%s", op.kind, op.at.Pool, op.at.Name)
	ctx, cancel := c.withDefaultTimeout(ceph.Command{}).Bound(ctx)
	defer cancel()

	type result struct {
		objectReply
		err error
	}
	run := func(h handle) result {
		reply, err := h.object(op)
		return result{reply, err}
	}
	outcome, err := c.call(ctx, objectSlot, run, func(r result) bool { return noAnswer(r.errno) })

	switch {
	case err != nil:
		return objectReply{}, &ceph.UnreachableError{Prefix: prefix, Err: err}
	case noAnswer(outcome.errno):
		return objectReply{}, &ceph.UnreachableError{Prefix: prefix, Err: cmp.Or[error](outcome.err, outcome.errno)}
	case outcome.err != nil:
		return objectReply{}, fmt.Errorf("ceph %s: %w", prefix, outcome.err)
	case outcome.errno != 0:
		return objectReply{}, &ceph.Error{Prefix: prefix, Errno: outcome.errno}
	}
	return outcome.objectReply, nil
}
