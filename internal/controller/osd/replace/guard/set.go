package guard

import (
	"context"
	"fmt"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/ceph/pg"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/view"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/osd/spec"
)

// intactMembers returns the OSDs of the set, this one included, that l.osdMap has with their old uuids.
func (l *live) intactMembers() (osds []cephosd.OSD) {
	for _, m := range l.Set.Members {
		if o, ok := view.Intact(l.osdMap, m.ID, m.UUID); ok {
			osds = append(osds, o)
		}
	}
	return osds
}

// eachSibling reads the OSD map and checks the other intact OSDs of the set, if there is one.
func eachSibling(ctx context.Context, l *live, check func(cephosd.OSD) error) error {
	if l.Set == nil {
		return nil
	}
	if err := l.readOSDMap(ctx); err != nil {
		return err
	}
	for _, o := range l.intactMembers() {
		if o.ID == l.ID {
			continue
		}
		if err := check(o); err != nil {
			return err
		}
	}
	return nil
}

func siblingsDestroyed(ctx context.Context, l *live) error {
	return eachSibling(ctx, l, func(o cephosd.OSD) error { return unmet("osd.%d is still on it", o.ID) })
}

// siblingsStopped checks that every intact sibling is still requested in this set, out and stopped.
func siblingsStopped(ctx context.Context, l *live) error {
	return eachSibling(ctx, l, func(o cephosd.OSD) error {
		d, err := lookup[appsv1.Deployment](ctx, l, spec.Name(o.ID))
		if err != nil {
			return err
		}
		if d == nil {
			return unmet("osd.%d of the set has no Deployment", o.ID)
		}
		switch saved := savedOn(d, o.ID); {
		case saved.UUID != o.UUID || !l.Set.Same(saved.Set):
			return unmet("osd.%d is not in the set any more", o.ID)
		case !l.Set.Kind.Requested(d.Annotations, o.ID):
			return unmet("the request for osd.%d was withdrawn", o.ID)
		case bool(o.In):
			return unmet("osd.%d of the set is in", o.ID)
		case bool(o.Up) || !scaledDown(d):
			return unmet("osd.%d of the set is not stopped", o.ID)
		}
		return noPodOf(ctx, l, o.ID)
	})
}

// lossAccepted checks an OSD that is not safe to destroy: the loss of data is accepted, every OSD on the
// metadata device is recorded as failed, this one for view.DeadAfter, and no PG is recovering. It must
// follow siblingsStopped.
func lossAccepted(ctx context.Context, l *live) error {
	if l.Set == nil {
		return unmet("the loss of data is not accepted")
	}
	deployments := map[int]*appsv1.Deployment{}
	for _, o := range l.intactMembers() {
		d, err := lookup[appsv1.Deployment](ctx, l, spec.Name(o.ID))
		switch {
		case err != nil:
			return err
		case d == nil:
			return unmet("osd.%d has no Deployment", o.ID)
		case savedOn(d, o.ID).Dead == nil:
			return unmet("osd.%d of the set is not recorded as failed", o.ID)
		case bool(o.Up) || d.Status.ReadyReplicas > 0:
			return unmet("osd.%d runs, so the device is not dead", o.ID)
		}
		deployments[o.ID] = d
	}
	if !view.LossAccepted(l.Set, deployments, l.osdMap) {
		return unmet("the loss of data is not accepted")
	}
	if since := savedOn(l.deployment, l.ID).Dead; since == nil || kit.Now(ctx).Sub(*since) < view.DeadAfter {
		return unmet("osd.%d has not been down long enough to count as failed", l.ID)
	}
	node, err := kube.Lookup[corev1.Node](ctx, l.access.Live, client.ObjectKey{Name: l.Node})
	if err != nil {
		return err
	}
	if node == nil || !kube.NodeReady(node) {
		return unmet("node %s is not ready, so the device failure cannot be confirmed", l.Node)
	}
	stat, err := pg.New(l.ceph).Stat(ctx)
	if err != nil {
		return fmt.Errorf("reading PG states: %w", err)
	}
	if !view.Settled(stat) {
		return unmet("PGs are still recovering")
	}
	return nil
}
