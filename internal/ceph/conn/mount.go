package conn

import (
	"context"
	"fmt"

	"github.com/castellan-storage/castellan/internal/ceph"
)

// Mount implements ceph.Filesystems. libcephfs waits for an MDS without a timeout, so mounts have
// their own handle, where a hung one delays no command.
func (c *Cluster) Mount(ctx context.Context, name string, read func(ceph.Tree) error) error {
	ctx, cancel := context.WithTimeout(ctx, DefaultOpTimeout)
	defer cancel()
	readErr, err := call(ctx, c, mountSlot, func(h handle) error { return h.mount(ctx, name, read) }, func(error) bool { return false })
	if err != nil {
		return &ceph.UnreachableError{Prefix: "mount " + name, Err: err}
	}
	if readErr != nil {
		return fmt.Errorf("reading filesystem %s: %w", name, readErr)
	}
	return nil
}
