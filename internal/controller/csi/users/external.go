package users

import (
	"context"
	"slices"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/status"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/release"
)

// observeImport completes observed for an external cluster: which Secrets were imported, and whether its mons answer.
func (c *Controller) observeImport(ctx context.Context, cluster access.Cluster, observed Observed) (_ Observed, err error) {
	observed.Imported, err = c.SecretNames(ctx, cluster)
	if err != nil {
		return Observed{}, err
	}

	err = status.New(ceph.WithTimeout(cluster.Ceph, access.ProviderTimeout)).Ping(ctx)
	observed.ProviderFailure = cluster.ProviderFailed(err)
	return observed, nil
}

// planExternal plans the connection and profile of an external cluster, whose users are imported and not created. It
// publishes only mons that have answered as the right cluster, so that a bad import does not cut the drivers off.
func (c *Controller) planExternal(cl *cephv1.CephCluster, observed Observed) kit.Plan {
	if observed.ProviderFailure != nil {
		return kit.Plan{Wait: &kit.Wait{
			Reason:  ReasonMonsNotReady,
			Message: "the external Ceph cluster cannot be queried, so the CSI drivers keep their mon endpoints",
			For:     access.ProviderRetry,
		}}
	}

	plan := kit.Plan{Next: access.ImportPoll}
	version, _ := release.ParseLabel(cl.Status.CephVersion.Version) // an unknown version does not disable read affinity
	problems := c.planConnection(cl, observed, version, &plan)
	if missing := slices.DeleteFunc(slices.Clone(observed.Drivers.Secrets), observed.Imported.Has); len(missing) > 0 {
		problems = slices.Insert(problems, 0, cephv1.Problem{
			Reason: access.ReasonImportMissing, Severity: cephv1.Blocked,
			Message: "StorageClasses name Secrets that have not been imported: " + kit.Few(missing),
			Remedy:  advice.Do("export them at the provider, and import them").Guide("guides/external-cluster.md"),
		})
	}

	plan.Conditions = []kit.Condition{kit.Reporting(names.ConditionCSIConnected, problems...), observed.Drivers.condition()}
	return plan
}
