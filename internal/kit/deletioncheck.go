package kit

import (
	"context"
	"maps"
	"time"
)

const deletionCheckPeriod = time.Second

// confirmNoMissedDeletion returns a conflict if obj runs pods and the cache has missed the deletion of the primary
// resource, or the annotation that starts its teardown. A daemon must not come back then. A reconcile
// that creates many Deployments asks the cache for startCheckPeriod after the API server has allowed one.
// A Job may format disks, so it always needs the API server.
func (p *run) confirmNoMissedDeletion(ctx context.Context, obj Object) error {
	if rank(obj) < rankWorkloads || p.dry != nil || len(p.obj.GetFinalizers()) == 0 {
		return nil
	}
	from := p.env.Live
	checked := p.env.Clock.Now()
	if KindOf(obj) == "Deployment" && checked.Sub(p.deletionCheckedAt) < deletionCheckPeriod {
		from = p.env.Client
		checked = p.deletionCheckedAt
	}
	p.deletionCheckedAt = time.Time{} // the next action of an Each runs even if this one fails
	live, err := p.read(ctx, from, p.obj)
	if err != nil {
		return err
	}
	if live == nil || live.GetUID() != p.obj.GetUID() {
		return changedSinceRead(p.obj)
	}
	if isDeleting(live) && (!isDeleting(p.obj) || !maps.Equal(live.GetAnnotations(), p.obj.GetAnnotations())) {
		return changedSinceRead(p.obj)
	}
	p.deletionCheckedAt = checked
	return nil
}
