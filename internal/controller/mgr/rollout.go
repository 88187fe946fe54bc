package mgr

import (
	"context"
	"maps"
	"slices"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	"k8s.io/utils/ptr"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
	cephmgr "github.com/castellan-storage/castellan/internal/ceph/mgr"
	"github.com/castellan-storage/castellan/internal/cluster/zones"
	"github.com/castellan-storage/castellan/internal/controller/mgr/spec"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/podspec"
	"github.com/castellan-storage/castellan/internal/release"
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
		Type: release.Mgr, Cluster: cl, NodeImage: observed.Cluster.NodeImage, Daemons: slices.Concat(standbys, active),
		Cache: c.Cache, Live: c.Live, Ceph: commander,
		MayStop: func(_ context.Context, names []string) (*kit.Wait, error) { return mayStop(observed, names[0]), nil },
		Up: func(ctx context.Context) (map[string]bool, error) {
			m, err := cephmgr.New(commander).Dump(ctx)
			up := map[string]bool{namePrefix + m.Active: m.Available}
			for _, s := range m.Standbys {
				up[namePrefix+s.Name] = true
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

// mayStop requires the other mgrs to be ready, except those that may never start.
func mayStop(observed Observed, name string) *kit.Wait {
	for _, id := range slices.Sorted(maps.Keys(observed.Live)) {
		if d := observed.Live[id]; namePrefix+id != name && !rollout.RolledOut(d) && !kube.Skipped(d) && unschedulableReason(observed, id) == "" {
			return &kit.Wait{Reason: "MgrNotOkToStop", Message: name + " is not ok to stop: mgr." + id + " is not ready", Object: namePrefix + id, For: 5 * time.Second}
		}
	}
	return nil
}
