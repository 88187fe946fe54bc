package block

import (
	"context"
	"errors"
	"fmt"
	"strings"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/images"
	"github.com/castellan-storage/castellan/internal/ceph/rbd"
	"github.com/castellan-storage/castellan/internal/kit"
)

// ReasonInactive is the reason of the wait for a new pool that does not accept writes.
const ReasonInactive = "PoolInactive"

// initPool is the action that runs `rbd pool init`. That writes to the pool, so it times out while the pool accepts no writes.
type initPool struct{ Pool string }

func (a initPool) String() string { return "initializing pool " + a.Pool + " for RBD" }

func (a initPool) Do(ctx context.Context, commander ceph.Commander) error {
	err := rbd.New(commander).InitPool(ctx, a.Pool)
	if errors.Is(err, context.DeadlineExceeded) {
		return kit.Waiting(kit.Wait{Reason: ReasonInactive, Message: "pool " + a.Pool + " does not accept writes",
			Remedy: advice.Do("check spec.quotas, and that the pool's PGs are active"), For: blockedFor})
	}
	return err
}

// removeNamespace is the action that removes a RADOS namespace from its pool.
type removeNamespace struct{ At images.Location }

func (a removeNamespace) String() string { return "removing RADOS namespace " + a.At.String() }

func (a removeNamespace) Do(ctx context.Context, c ceph.Commander) error {
	return rbd.New(c).RemoveNamespace(ctx, a.At)
}

// purge destroys groups and images, except the images that a client has open. Clients are not
// blocklisted, because that would break every other volume on their node.
type purge struct {
	Groups []group
	Images []images.Image
}

func (a purge) String() string {
	return "destroying " + strings.Join(append(countAndList(a.Groups, "group"), countAndList(a.Images, "image")...), " and ")
}

func (a purge) Do(ctx context.Context, commander ceph.Commander) error {
	client := rbd.New(commander)

	// An image is open if it has watchers. Open images are spared, and reported at the end.
	var closed []images.Image
	var open []string
	for _, image := range a.Images {
		var watchers []string
		if !image.Trashed {
			found, err := client.Watchers(ctx, image)
			if err != nil {
				return err
			}
			for _, watcher := range found {
				watchers = append(watchers, watcher.Address)
			}
		}

		if len(watchers) > 0 {
			open = append(open, fmt.Sprintf("image %s is open on %s", image, kit.Few(watchers)))
		} else {
			closed = append(closed, image)
		}
	}

	for _, imageGroup := range a.Groups {
		remove := func(ctx context.Context) error { return client.RemoveGroup(ctx, imageGroup.Location, imageGroup.Name) }
		if err := kit.Step(ctx, "rbd", "removing group "+imageGroup.String(), remove); err != nil {
			return err
		}
	}
	for _, image := range closed {
		remove := func(ctx context.Context) error { return client.Destroy(ctx, image) }
		if err := kit.Step(ctx, "rbd", "removing image "+image.String(), remove); err != nil {
			return err
		}
	}

	if len(open) > 0 {
		return kit.Waiting(kit.Wait{Reason: ReasonInUse, Message: kit.FewOf(open, "; "),
			Remedy: advice.Do("stop the clients, or unmap the images"), Severity: cephv1.Blocked, For: blockedFor})
	}
	return nil
}
