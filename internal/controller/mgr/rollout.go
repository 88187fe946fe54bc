package mgr

import (
	"context"
	"maps"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	"k8s.io/utils/ptr"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
	cephmgr "github.com/castellan-storage/castellan/internal/ceph/mgr"
	"github.com/castellan-storage/castellan/internal/cluster/budget"
	"github.com/castellan-storage/castellan/internal/cluster/zones"
	"github.com/castellan-storage/castellan/internal/controller/mgr/spec"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/podspec"
	"github.com/castellan-storage/castellan/internal/rollout"
)

const namePrefix = "mgr."

// group lists the standbys first, so that the active mgr fails over once, to an updated one.
func (c *Controller) group(cl *cephv1.CephCluster, commander ceph.Commander, observed Observed) rollout.Group {
	var standbys, active []rollout.Daemon
	for i := range cl.Spec.Mgr.EffectiveCount() {
		id := spec.ID(i)
		d := rollout.Daemon{Name: namePrefix + id, Live: observed.Live[id]}
		if observed.Keys[id] != "" && (d.Live != nil || i == 0 || !deferStandby(cl, observed)) {
			d.Desired = desired(cl, observed, id)
		}
		if id == observed.Stat.Active {
			active = append(active, d)
		} else {
			standbys = append(standbys, d)
		}
	}
	return rollout.Group{
		Type: names.Mgr, Cluster: cl, NodeImage: observed.Cluster.NodeImage, Daemons: slices.Concat(standbys, active),
		Cache: c.Cache, Live: c.Live, Ceph: commander,
		MayStop: func(ctx context.Context, r budget.Request) (budget.Answer, error) {
			return c.Budget(ctx, cl, commander).AskMgrs(ctx, expected(observed), r)
		},
		Up: func(ctx context.Context) (map[string]bool, error) {
			m, err := cephmgr.New(commander).Dump(ctx)
			up := map[string]bool{}
			for id := range observed.Live {
				up[namePrefix+id] = m.Runs(id)
			}
			return up, err
		},
	}
}

func desired(cl *cephv1.CephCluster, observed Observed, id string) *appsv1.Deployment {
	return spec.Deployment(observed.Cluster, spec.Mgr{
		ID: id, HostNetwork: ptr.Deref(cl.Spec.Mgr.HostNetwork, observed.Cluster.HostNetwork), AllowMultiplePerNode: cl.Spec.Mgr.AllowMultiplePerNode,
		MetricsPort: spec.MetricsPort(cl.Spec.Monitoring), Dashboard: spec.DashboardOf(cl.Spec.Dashboard),
		Startup: cl.Spec.HealthCheck.StartupProbe[cephv1.KeyMgr], Liveness: cl.Spec.HealthCheck.LivenessProbe[cephv1.KeyMgr],
		KeyVersion: observed.Keys[id], ZoneLabel: ptr.Deref(zones.Of(&cl.Spec), zones.Layout{}).Label,
	}, podspec.UserOf(&cl.Spec, cephv1.KeyMgr, cephv1.ResourcesKeyMgr))
}

// expected returns the IDs of the mgrs, except those that may never start.
func expected(observed Observed) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(observed.Live)), func(id string) bool {
		return kube.Skipped(observed.Live[id]) || unschedulableReason(observed, id) != ""
	})
}
