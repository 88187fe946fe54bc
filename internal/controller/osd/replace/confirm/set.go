package confirm

import (
	"context"
	"errors"
	"fmt"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/ceph/pg"
	"github.com/castellan-storage/castellan/internal/cluster/osd/spec"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/plan"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/view"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
)

// siblings reads the Deployments of all members of the set, including this OSD, from the API
// server. A missing one is nil.
func (c Checker) siblings(ctx context.Context, s Precondition) (map[int]*appsv1.Deployment, error) {
	out := map[int]*appsv1.Deployment{}
	if s.Set == nil {
		return out, nil
	}
	for _, m := range s.Set.Members {
		d, err := kube.Lookup[appsv1.Deployment](ctx, c.Access.Live, client.ObjectKey{Namespace: s.Namespace, Name: spec.Name(m.ID)})
		if err != nil {
			return nil, err
		}
		out[m.ID] = d
	}
	return out, nil
}

// confirmSet checks the step's requirements on the whole set.
func (c Checker) confirmSet(ctx context.Context, cl *cephv1.CephCluster, s Precondition, siblings map[int]*appsv1.Deployment) (*kit.Wait, error) {
	if s.Set == nil && s.needs(LossAccepted) {
		return unmet("the loss of data is not accepted"), nil
	}
	checkSiblings := s.Set != nil && s.needs(ofSet)
	if !checkSiblings && !s.needs(Turn) {
		return nil, nil
	}
	commander, m, err := c.osdMap(ctx, cl)
	if err != nil {
		return nil, err
	}
	if s.needs(Turn) {
		if w, err := c.turnNow(ctx, commander, m, s); w != nil || err != nil || !checkSiblings {
			return w, err
		}
	}
	for _, sibling := range s.Set.Members {
		o, held := view.Intact(m, sibling.ID, sibling.UUID)
		if sibling.ID == s.ID || !held {
			continue
		}
		if w, err := c.confirmSibling(ctx, s, sibling, o, siblings[sibling.ID]); w != nil || err != nil {
			return w, err
		}
	}
	if s.needs(LossAccepted) {
		return c.confirmLoss(ctx, s, commander, m, siblings)
	}
	return nil, nil
}

// confirmSibling checks a sibling that is not destroyed yet.
func (c Checker) confirmSibling(ctx context.Context, s Precondition, sibling plan.Member, o cephosd.OSD, d *appsv1.Deployment) (*kit.Wait, error) {
	if s.needs(SetDestroyed) {
		return unmet("osd.%d is still on it", sibling.ID), nil
	}
	if d == nil {
		return unmet("osd.%d of the set has no Deployment", sibling.ID), nil
	}
	saved, err := plan.ParseSavedState(d.Annotations[names.ReplacementStateAnnotation], sibling.ID)
	switch {
	case err != nil || saved == nil || saved.UUID != sibling.UUID || !s.Set.Same(saved.Set):
		return unmet("osd.%d is not in the set any more", sibling.ID), nil
	case !s.Set.Kind.Requested(d.Annotations, sibling.ID):
		return unmet("the request for osd.%d was withdrawn", sibling.ID), nil
	case s.needs(SetOut) && bool(o.In):
		return unmet("osd.%d of the set is in", sibling.ID), nil
	case s.needs(SetFailed) && saved.Dead == nil:
		return unmet("osd.%d of the set is not recorded as failed", sibling.ID), nil
	case !s.needs(SetStopped):
		return nil, nil
	case bool(o.Up) || !scaledDown(d):
		return unmet("osd.%d of the set is not stopped", sibling.ID), nil
	}
	return c.noPodOf(ctx, s, sibling.ID)
}

// confirmLoss guards steps on an OSD that is not safe to destroy: data loss is accepted, the
// failure was recorded at least view.DeadAfter ago, no OSD on the device is running, and no PG is
// recovering.
func (c Checker) confirmLoss(ctx context.Context, s Precondition, commander ceph.Commander, m cephosd.Map, siblings map[int]*appsv1.Deployment) (*kit.Wait, error) {
	if !view.LossAccepted(s.Set, siblings, m) {
		return unmet("the loss of data is not accepted"), nil
	}
	mine := siblings[s.ID]
	if mine == nil {
		return unmet("osd.%d has no Deployment", s.ID), nil
	}
	saved, err := plan.ParseSavedState(mine.Annotations[names.ReplacementStateAnnotation], s.ID)
	if err != nil || saved == nil || saved.Dead == nil || kit.Now(ctx).Sub(*saved.Dead) < view.DeadAfter {
		return unmet("osd.%d has not been down long enough to count as failed", s.ID), nil
	}
	for _, sibling := range s.Set.Members {
		o, held := view.Intact(m, sibling.ID, sibling.UUID)
		d := siblings[sibling.ID]
		if held && (bool(o.Up) || d != nil && d.Status.ReadyReplicas > 0) {
			return unmet("osd.%d runs, so the device is not dead", sibling.ID), nil
		}
	}
	node, err := kube.Lookup[corev1.Node](ctx, c.Access.Live, client.ObjectKey{Name: s.Node})
	if err != nil {
		return nil, err
	}
	if node == nil || !kube.NodeReady(node) {
		return unmet("node %s is not ready, so the device failure cannot be confirmed", s.Node), nil
	}
	stat, err := pg.New(commander).Stat(ctx)
	if err != nil {
		return nil, fmt.Errorf("reading PG states: %w", err)
	}
	if !view.Settled(stat) {
		return unmet("PGs are still recovering"), nil
	}
	return nil, nil
}

// setSafe runs safe-to-destroy on all remaining OSDs of the set together.
func (s Precondition) setSafe(ctx context.Context, osds cephosd.Client, m cephosd.Map) (*kit.Wait, error) {
	if s.Set == nil || !s.needs(Safe) {
		return nil, nil
	}
	var left []int
	for _, sibling := range s.Set.Members {
		if _, held := view.Intact(m, sibling.ID, sibling.UUID); held {
			left = append(left, sibling.ID)
		}
	}
	a, err := osds.SafeToDestroy(ctx, left...)
	if err != nil {
		return nil, fmt.Errorf("checking whether the whole set is safe to destroy: %w", err)
	}
	for _, id := range left {
		// Destroying a safe OSD does not wait for a dead sibling.
		if !a.IsSafe(id) && (s.needs(SetSafe) || id == s.ID) {
			return &kit.Wait{Reason: "NotSafeToDestroy", Message: fmt.Sprintf("osd.%d is not safe to destroy together with its set", id), For: time.Second}, nil
		}
	}
	return nil, nil
}

// skipsQueue reports whether data loss is accepted and the set's device is dead now, in which case
// its OSDs do not wait for capacity. Acceptance alone is not enough: a running OSD must be
// drained.
func (c Checker) skipsQueue(ctx context.Context, v *view.View, saved *plan.SavedState) (bool, error) {
	if !view.LossAccepted(saved.Set, v.Deployments, v.OSDMap) {
		return false, nil
	}
	node, err := kube.Lookup[corev1.Node](ctx, c.Access.Live, client.ObjectKey{Name: saved.Node})
	if err != nil {
		return false, err
	}
	v.Nodes[saved.Node] = node
	return v.Dead(saved.Set, saved.Node), nil
}

// turnNow rechecks the queue before the OSD is marked out, because the cache may have missed a
// newly accepted replacement.
func (c Checker) turnNow(ctx context.Context, commander ceph.Commander, osdMap cephosd.Map, s Precondition) (*kit.Wait, error) {
	live, err := kube.List(ctx, c.Access.Live, &appsv1.DeploymentList{}, client.InNamespace(s.Namespace), client.MatchingLabels{"app": spec.App})
	if err != nil {
		return nil, err
	}
	v := &view.View{Now: kit.Now(ctx), Namespace: s.Namespace, Deployments: map[int]*appsv1.Deployment{}, Nodes: map[string]*corev1.Node{}}
	for i := range live.Items {
		if id, err := spec.IDOf(&live.Items[i]); err == nil {
			v.Deployments[id] = &live.Items[i]
		}
	}
	v.Stored.Ceph, v.OSDMap = commander, osdMap
	mine := v.Deployments[s.ID]
	if mine == nil {
		return unmet("the Deployment is gone"), nil
	}
	saved, err := plan.ParseSavedState(mine.Annotations[names.ReplacementStateAnnotation], s.ID)
	if err != nil || saved == nil {
		return unmet("the saved replacement state is missing or has changed"), nil
	}
	f := plan.State{ID: s.ID, Saved: saved}
	if saved.Set != nil {
		for _, m := range saved.Set.Members {
			if m.ID == s.ID {
				continue
			}
			sibling := v.Sibling(m, saved)
			if !sibling.Gone && !sibling.Claimed {
				return unmet("osd.%d is not in the set any more", m.ID), nil
			}
			f.Siblings = append(f.Siblings, sibling)
		}
		skipsQueue, err := c.skipsQueue(ctx, v, saved)
		if err != nil || skipsQueue {
			return nil, err
		}
	}
	capacity, why := v.Capacity(ctx)
	if why != "" {
		return nil, errors.New("checking for capacity: " + why)
	}
	if turn := v.Turn(capacity, saved, f.Remaining()); turn != "" {
		return &kit.Wait{Reason: "Queued", Message: turn, For: time.Second}, nil
	}
	return nil, nil
}
