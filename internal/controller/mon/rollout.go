package mon

import (
	"context"
	"slices"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	"k8s.io/utils/ptr"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
	cephmon "github.com/castellan-storage/castellan/internal/ceph/mon"
	"github.com/castellan-storage/castellan/internal/cluster/pods"
	"github.com/castellan-storage/castellan/internal/controller/mon/spec"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/release"
	"github.com/castellan-storage/castellan/internal/rollout"
)

const namePrefix = "mon."

func (c *Controller) observeRollout(ctx context.Context, cl *cephv1.CephCluster, observed *Observed) (err error) {
	up := map[string]bool{}
	g := rollout.Group{
		Type: release.Mon, Cluster: cl, NodeImage: observed.Cluster.NodeImage, Cache: c.Cache, Live: c.Live,
		Ceph: observed.Stored.Ceph, NoQuorum: !observed.State.Quorum, MayStop: observed.mayStop,
		Up: func(context.Context) (map[string]bool, error) { return up, nil },
	}
	for _, id := range observed.State.List.IDs() {
		g.Daemons = append(g.Daemons, rollout.Daemon{Name: namePrefix + id, Live: observed.Live[id], Desired: observed.desired(cl, id)})
		up[namePrefix+id] = observed.State.Mons[id].InQuorum
	}
	observed.Rollout, err = rollout.Observe(ctx, g)
	r := observed.Rollout.Plan()
	observed.State.Restarting, observed.State.TemplateFailed = r.InFlight, r.CanaryFailed
	observed.State.Paused = rollout.Paused(cl)
	return err
}

// desired builds a listed mon's Deployment, or returns nil if the mon is left alone.
func (s *Observed) desired(cl *cephv1.CephCluster, id string) *appsv1.Deployment {
	if s.State.Mons[id].Skipped || slices.Contains(s.State.External, id) {
		return nil
	}
	user, m, live := s.user(cl, id), s.build(cl, id), s.Live[id]
	d := pods.Stamp(spec.Deployment(s.Cluster, m, user), s.Cluster.NodeImage)
	if live == nil {
		return d
	}
	if !pods.UpToDate(live, d) && !s.Unschedulable[id] {
		// Do not restart a scheduled mon only to drop placement constraints.
		m.AsPlaced = true
		if placed := pods.Stamp(spec.Deployment(s.Cluster, m, user), s.Cluster.NodeImage); pods.UpToDate(live, placed) {
			d = placed
		}
	}
	// Only steps change the state annotations and the replicas.
	for _, a := range []string{spec.LeavingAnnotation, spec.OutSinceAnnotation, spec.VacatedAnnotation} {
		if v := live.Annotations[a]; v != "" {
			d.Annotations[a] = v
		}
	}
	if s.State.Mons[id].Stopped {
		d.Spec.Replicas = ptr.To[int32](0)
	}
	return d
}

// mayStop accepts a brief outage with one or two mons, for which ok-to-stop never passes.
func (s *Observed) mayStop(ctx context.Context, names []string) (*kit.Wait, error) {
	id := strings.TrimPrefix(names[0], namePrefix)
	if why := s.State.RestartBlocker(id); why != "" {
		return notOkToStop(id, why), nil
	}
	if !s.State.Redundant() {
		return nil, nil
	}
	return okToStop(ctx, s.Stored.Ceph, id)
}

func okToStop(ctx context.Context, commander ceph.Commander, id string) (*kit.Wait, error) {
	v, err := cephmon.New(commander).OkToStop(ctx, id)
	if err != nil || v.OK {
		return nil, err
	}
	return notOkToStop(id, v.Why), nil
}

func notOkToStop(id, why string) *kit.Wait {
	return &kit.Wait{Reason: "MonNotOkToStop", Message: "mon " + id + " is not ok to stop: " + why, Object: namePrefix + id, For: 15 * time.Second}
}
