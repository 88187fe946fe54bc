package kit

import (
	"context"
	"maps"
	"time"
)

// deletionCheckPeriod is how long confirmNoMissedDeletion relies on its last live read of the primary resource before it
// creates a Deployment or pod. During that time it reads the cache instead.
const deletionCheckPeriod = time.Second

// confirmNoMissedDeletion keeps a controller with a stale cache from recreating a daemon that a teardown has just deleted.
// It runs before obj is created. If obj runs pods, it reads the primary resource again, and returns a conflict if the
// resource's deletion or teardown has begun since it was observed.
//
// Deployments and pods share a live read, because a reconcile may create one for each node. Other kinds always get their own
// live read, because a Job may format disks.
func (p *run) confirmNoMissedDeletion(ctx context.Context, obj Object) error {
	runsPods := rank(obj) >= rankWorkloads
	if !runsPods || p.isDryRun() || len(p.obj.GetFinalizers()) == 0 {
		return nil
	}

	from := p.env.Live
	checkedAt := p.env.Clock.Now()
	sharesRead := KindOf(obj) == "Deployment" || KindOf(obj) == "Pod"
	if sharesRead && checkedAt.Sub(p.deletionCheckedAt) < deletionCheckPeriod {
		from = p.env.Client
		checkedAt = p.deletionCheckedAt
	}

	// If this check fails, the next must read live. There can be a next, because an Each continues after a failure.
	p.deletionCheckedAt = time.Time{}
	current, err := p.read(ctx, from, p.obj)
	if err != nil {
		return err
	}
	if current == nil || current.GetUID() != p.obj.GetUID() || deletionAdvanced(p.obj, current) {
		return changedSinceRead(p.obj)
	}

	p.deletionCheckedAt = checkedAt
	return nil
}

// deletionAdvanced reports whether the deletion of a resource has begun since it was observed, or its annotations
// have changed during the deletion. Any annotation counts, since one may start the teardown.
func deletionAdvanced(observed, current Object) bool {
	if !isDeleting(current) {
		return false
	}
	return !isDeleting(observed) || !maps.Equal(current.GetAnnotations(), observed.GetAnnotations())
}
