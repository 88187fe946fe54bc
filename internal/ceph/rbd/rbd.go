// Package rbd changes RBD metadata and mirroring, mostly by running the rbd program. Package images
// reads them without a subprocess. Every operation can be repeated after an interruption.
package rbd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"syscall"
	"time"

	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/images"
	"github.com/castellan-storage/castellan/internal/ceph/tool"
)

// metadataTimeout bounds a small update, which hangs while the pool's PGs are inactive.
const metadataTimeout = 30 * time.Second

// Client runs rbd against one cluster.
type Client struct{ runner tool.Runner }

// New returns a stateless Client. Its calls fail unless the connection behind c is a tool.Runner.
func New(c ceph.Commander) Client {
	runner, _ := ceph.ObjectsOf(c).(tool.Runner)
	return Client{runner}
}

// run runs rbd. Names are passed as --option=value so that none is taken for an option. A timeout
// of 0 is tool.DefaultTimeout.
func (c Client) run(ctx context.Context, at images.Location, timeout time.Duration, args ...string) ([]byte, error) {
	return c.call(ctx, at, tool.Call{Args: args, Timeout: timeout})
}

func (c Client) call(ctx context.Context, at images.Location, call tool.Call) ([]byte, error) {
	if c.runner == nil {
		return nil, errors.New("this connection cannot run rbd")
	}

	call.Program = "rbd"
	call.Args = append(slices.Clone(call.Args), "--pool="+at.Pool)
	if at.Namespace != "" {
		call.Args = append(call.Args, "--namespace="+at.Namespace)
	}

	out, err := c.runner.Run(ctx, call)
	return out.Stdout, err
}

// ignore returns nil if err is errno, and otherwise err.
func ignore(err error, errno syscall.Errno) error {
	if errors.Is(err, errno) {
		return nil
	}
	return err
}

// InitPool prepares a pool that has the rbd tag for images. Afterwards the pool has the flag
// selfmanaged_snaps.
func (c Client) InitPool(ctx context.Context, pool string) error {
	_, err := c.run(ctx, images.Location{Pool: pool}, metadataTimeout, "pool", "init", "--force")
	return err
}

// CreateNamespace creates a namespace unless it exists.
func (c Client) CreateNamespace(ctx context.Context, at images.Location) error {
	_, err := c.run(ctx, at, metadataTimeout, "namespace", "create")
	return ignore(err, syscall.EEXIST)
}

// NewNamespace is Client.CreateNamespace as an action.
type NewNamespace struct{ At images.Location }

// String describes the action.
func (a NewNamespace) String() string { return "creating RADOS namespace " + a.At.String() }

// Do creates the namespace.
func (a NewNamespace) Do(ctx context.Context, c ceph.Commander) error {
	return New(c).CreateNamespace(ctx, a.At)
}

// RemoveNamespace removes a namespace if it exists. EBUSY: it has images.
func (c Client) RemoveNamespace(ctx context.Context, at images.Location) error {
	_, err := c.run(ctx, at, metadataTimeout, "namespace", "remove")
	return ignore(err, syscall.ENOENT)
}

// RemoveGroup removes a group and its snapshots, but not its images.
func (c Client) RemoveGroup(ctx context.Context, at images.Location, name string) error {
	_, err := c.run(ctx, at, 0, "group", "remove", "--group="+name)
	return ignore(err, syscall.ENOENT)
}

// Watcher is a client that has an image open.
type Watcher struct {
	// Client is its global ID, and Address is in a form that ceph.IPOf accepts.
	Client  uint64
	Address string
	Cookie  uint64
}

// Kernel reports whether the watcher is krbd, whose cookies start at CEPH_LINGER_ID_START. Those of librbd are
// addresses in user space.
func (w Watcher) Kernel() bool { return w.Cookie >= 0xffff000000000000 }

// Watchers returns the clients that have an image open. One that is cut off is dropped after 30 s. The image must
// not be in the trash.
func (c Client) Watchers(ctx context.Context, image images.Image) ([]Watcher, error) {
	out, err := c.run(ctx, image.Location, metadataTimeout, "status", "--image="+image.Name, "--format=json")
	if err != nil {
		return nil, ignore(err, syscall.ENOENT)
	}
	status, err := ceph.Decode[struct{ Watchers []Watcher }]("rbd status", out)
	return status.Watchers, err
}

// LockOwners returns the client that holds an image's exclusive lock, if any, even if it is dead.
func (c Client) LockOwners(ctx context.Context, image images.Image) ([]Watcher, error) {
	out, err := c.run(ctx, image.Location, metadataTimeout, "lock", "list", "--image="+image.Name, "--format=json")
	if err != nil {
		return nil, ignore(err, syscall.ENOENT)
	}

	locks, err := ceph.Decode[[]struct{ ID, Locker, Address string }]("rbd lock list", out)
	var owners []Watcher
	for _, lock := range locks {
		owner := Watcher{Address: lock.Address}
		// The exclusive lock has the ID "auto COOKIE". Locks with another ID were added with rbd lock add, and are left out.
		if _, err := fmt.Sscanf(lock.ID+" "+lock.Locker, "auto %d client.%d", &owner.Cookie, &owner.Client); err == nil {
			owners = append(owners, owner)
		}
	}
	return owners, err
}

// Destroy removes an image with its snapshots, protected or not. Its clones must be removed first.
// A large image may need several calls, each of which times out after removing part of it.
func (c Client) Destroy(ctx context.Context, image images.Image) error {
	if err := ignore(c.purgeSnapshots(ctx, image), syscall.ENOENT); err != nil {
		return err
	}

	args := []string{"remove", "--no-progress", "--image=" + image.Name}
	if image.Trashed {
		args = []string{"trash", "remove", "--no-progress", "--force", "--image-id=" + image.ID}
	}
	_, err := c.run(ctx, image.Location, 0, args...)
	return ignore(err, syscall.ENOENT)
}

// purgeSnapshots unprotects and removes all snapshots of an image.
func (c Client) purgeSnapshots(ctx context.Context, image images.Image) error {
	id := "--image-id=" + image.ID
	out, err := c.run(ctx, image.Location, metadataTimeout, "snap", "list", id, "--format=json")
	if err != nil {
		return err
	}
	snapshots, err := ceph.Decode[[]struct{ Name, Protected string }]("rbd snap list", out)
	if err != nil || len(snapshots) == 0 {
		return err
	}

	for _, s := range snapshots {
		if s.Protected != "true" {
			continue
		}
		if _, err := c.run(ctx, image.Location, 0, "snap", "unprotect", id, "--snap="+s.Name); err != nil {
			return err
		}
	}

	_, err = c.run(ctx, image.Location, 0, "snap", "purge", id, "--no-progress")
	return err
}
