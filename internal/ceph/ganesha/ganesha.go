// Package ganesha provides access to what NFS-Ganesha servers keep in Ceph: their exports, which the
// mgr's nfs module writes, and their grace database.
package ganesha

import (
	"context"
	"math"
	"slices"
	"strings"

	"github.com/castellan-storage/castellan/internal/ceph"
)

const (
	// Pool has one RADOS namespace for each Cluster.
	Pool = ".nfs"
	// Module is the mgr module, and the application tag of Pool.
	Module = "nfs"

	maxObjectSize = 4 << 20
)

// Cluster names a group of servers that share their exports and their grace period.
type Cluster string

// Object returns an object of the cluster's namespace.
func (c Cluster) Object(name string) ceph.Object {
	return ceph.Object{Pool: Pool, Namespace: string(c), Name: name}
}

// Index returns the name of the object that includes all exports. The mgr knows a cluster by it, and
// rewrites it without a lock, so nothing else may modify it.
func (c Cluster) Index() string { return "conf-nfs." + string(c) }

// URL returns an object's address in Ganesha's configuration.
func (c Cluster) URL(name string) string { return "rados://" + Pool + "/" + string(c) + "/" + name }

// Read returns the content of an object, which is nil only if the object or the pool is absent.
func (c Cluster) Read(ctx context.Context, objects ceph.Objects, name string) ([]byte, error) {
	data, err := objects.ReadObject(ctx, c.Object(name), maxObjectSize)
	return data, ceph.IgnoreNotFound(err)
}

// List returns the cluster's objects.
func (c Cluster) List(ctx context.Context, objects ceph.Objects) ([]ceph.Object, error) {
	all, err := list(ctx, objects, "")
	return slices.DeleteFunc(all, func(o ceph.Object) bool { return o.Namespace != string(c) }), err
}

// list returns the objects of all clusters whose names start with prefix. A missing pool has none.
func list(ctx context.Context, objects ceph.Objects, prefix string) ([]ceph.Object, error) {
	all, err := objects.ListObjects(ctx, Pool, math.MaxInt, func(name string) bool { return !strings.HasPrefix(name, prefix) })
	return all, ceph.IgnoreNotFound(err)
}

// Change is one idempotent mutation of an object: it writes Data, or removes the object. With a Key it
// applies to that member of the grace database instead.
type Change struct {
	What   string
	Object ceph.Object
	Key    string
	Data   []byte
	Remove bool
}

// String returns What.
func (c Change) String() string { return c.What }

// Do executes the change. Errors are those of ceph.Objects.
func (c Change) Do(ctx context.Context, commander ceph.Commander) (err error) {
	objects := ceph.ObjectsOf(commander)
	switch {
	case !c.Remove && c.Key == "": // Write
		return objects.WriteObject(ctx, c.Object, c.Data)
	case !c.Remove: // AddMember
		return objects.SetOmap(ctx, c.Object, map[string][]byte{c.Key: c.Data})
	case c.Key == "": // Remove
		err = objects.RemoveObject(ctx, c.Object)
	default: // RemoveMember
		err = objects.RemoveOmapKey(ctx, c.Object, c.Key, liftGrace)
	}

	// Removing what is absent counts as done.
	return ceph.IgnoreNotFound(err)
}

// Write replaces the content of an object.
func (c Cluster) Write(name string, data []byte) Change {
	return Change{What: "writing " + c.URL(name), Object: c.Object(name), Data: data}
}

// Remove removes an object.
func (c Cluster) Remove(name string) Change {
	return Change{What: "removing " + c.URL(name), Object: c.Object(name), Remove: true}
}

// The grace database is described in ganesha-rados-cluster-design(8). Its data is the current and the
// recovery epoch, as little-endian 64-bit integers, and its omap has one byte of flags for each server.
const (
	grace = "grace"
	// enforcing is the flag of a server that grants no new state. Others need not wait for it.
	enforcing = 0x2
	// needsGrace is the flag of a server whose clients may reclaim state. It is set by a clean shutdown too.
	needsGrace = 0x1
)

// liftGrace is a ceph.Rewrite that ends the grace period if no remaining member needs it. A server checks that only when
// it clears its own flag. So if the last member with needsGrace were just removed, the period would never end.
func liftGrace(epochs []byte, members map[string][]byte) []byte {
	for _, flags := range members {
		if len(flags) > 0 && flags[0]&needsGrace != 0 {
			return epochs
		}
	}

	// The second epoch is the recovery epoch, and zero means that there is no grace period.
	clear(epochs[min(8, len(epochs)):])
	return epochs
}

// Members returns the flags in the grace database by node ID, or nil if there is no database.
func (c Cluster) Members(ctx context.Context, objects ceph.Objects) (map[string][]byte, error) {
	epochs, err := c.Read(ctx, objects, grace)
	if len(epochs) == 0 {
		return nil, err
	}
	return objects.Omap(ctx, c.Object(grace))
}

// CreateGrace creates a missing grace database. Its 16 bytes are the current epoch, 1, and the recovery epoch, 0.
func (c Cluster) CreateGrace() Change { return c.Write(grace, []byte{0: 1, 15: 0}) }

// AddMember adds a missing server to the grace database. A server exits if it is not a member.
func (c Cluster) AddMember(node string) Change {
	return Change{What: "adding " + node + " to the grace database", Object: c.Object(grace), Key: node, Data: []byte{enforcing}}
}

// RemoveMember removes a stopped server, which would keep the others in their grace period.
func (c Cluster) RemoveMember(node string) Change {
	return Change{What: "removing " + node + " from the grace database", Object: c.Object(grace), Key: node, Remove: true}
}
