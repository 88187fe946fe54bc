package filesystem

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	policyv1 "k8s.io/api/policy/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/access/child"
	"github.com/castellan-storage/castellan/internal/budget"
	"github.com/castellan-storage/castellan/internal/ceph/config"
	"github.com/castellan-storage/castellan/internal/ceph/fs"
	"github.com/castellan-storage/castellan/internal/daemons"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
)

// mdsState is the observed state of a filesystem's MDS daemons. Maps are keyed by daemon ID.
type mdsState struct {
	// State provides IDs, Deployments, Pods and Rollout. IDs lists the daemons that exist or are to be created. Their letters
	// can have gaps, because scaling down removes standbys, whatever their names.
	daemons.State
	// hasBudget is true if the daemons' PodDisruptionBudget exists.
	hasBudget bool
	// mds holds every daemon in the FS map, including those of other filesystems.
	mds map[string]fs.MDS

	// dueForRestart holds the daemons that the rollout has asked to stop in this reconcile, whether or not they may.
	dueForRestart []string
	// The accepted version is the Ceph version that the cluster's pods are to run. hasOtherVersion means that a Deployment or
	// a running daemon has another one, and runsAcceptedVersion that at least one daemon runs it. Both are set only during a
	// rollout.
	hasOtherVersion, runsAcceptedVersion bool
}

// observeDaemons sets observed.State and observed.hasBudget.
func (c *controller) observeDaemons(ctx context.Context, filesystem *cephv1.CephFilesystem, cluster access.Cluster, observed *state) error {
	keys, err := c.reader.DaemonKeys(ctx, cluster.Object, cluster.Recent())
	if err != nil {
		return err
	}

	observed.State = daemons.New(cluster, observed.describeDaemons(filesystem, cluster), keys)
	if err := observed.readObjects(ctx, c.reader.Cache, filesystem); err != nil {
		return err
	}

	// The cache lags, and lacks the objects of a former operator. It is trusted only if it has exactly the desired number of
	// Deployments, nothing to remove, and a Deployment for each of the filesystem's daemons in the FS map.
	cacheIsComplete := len(observed.Deployments) == filesystem.Spec.MetadataServer.DaemonCount() && len(observed.Excess()) == 0
	for id := range observed.mds {
		ofThisFilesystem := mdsIndex(filesystem.Name, id) >= 0
		if ofThisFilesystem && observed.Deployments[id] == nil {
			cacheIsComplete = false
		}
	}
	if !cacheIsComplete || deleting(filesystem) {
		return observed.readObjects(ctx, c.reader.Live, filesystem)
	}
	return nil
}

// describeDaemons describes the daemons to package daemons, except for their IDs, which depend on the Deployments. The
// callbacks Up and MayStop run while the rollout is observed, and also store the versions and dueForRestart in s.
func (s *state) describeDaemons(filesystem *cephv1.CephFilesystem, cluster access.Cluster) daemons.Set {
	return daemons.Set{
		Type:    names.MDS,
		Owner:   filesystem,
		Labels:  mdsLabels(filesystem),
		IDLabel: mdsIDLabel,
		Prefix:  "mds.",
		User:    mdsUser,
		Deployment: func(id, keyVersion string) *appsv1.Deployment {
			return MDSDeployment(cluster.Pods, filesystem, id, keyVersion)
		},
		DeleteLostPods: true, // the mons blocklist an MDS before another takes its rank
		// Ceph decides whether a daemon runs, because a pod may linger on a lost node.
		Running: func(id string) bool { return s.mds[id].Up() },
		Unregister: func(id string) []kit.Action {
			if s.mdsOption(id, "mds_join_fs") == "" {
				return nil
			}
			return []kit.Action{config.Remove("mds."+id, "mds_join_fs")}
		},
		Up: func(ctx context.Context) (map[string]bool, error) {
			up := map[string]bool{}
			for _, id := range s.IDs {
				up["mds."+id] = s.mds[id].Up()
			}
			return up, s.readVersions(ctx, cluster)
		},
		// Only daemons without a rank are stopped, so they do not count against the cluster's disruption budget.
		MayStop: func(ctx context.Context, request budget.Request) (answer budget.Answer, err error) {
			id := strings.TrimPrefix(request.Daemons[0], "mds.")
			s.dueForRestart = append(s.dueForRestart, id)
			answer.Refusal = s.mayStop(id)
			if answer.Refusal == nil {
				answer.Refusal, err = sameMap(s.fsmap.Epoch).Confirm(ctx, cluster.Ceph)
			}
			return answer, err
		},
	}
}

// readObjects reads the daemons' Kubernetes objects. It sets IDs to the existing daemons, plus new ones up to the desired
// number.
func (d *mdsState) readObjects(ctx context.Context, from client.Reader, filesystem *cephv1.CephFilesystem) (err error) {
	if err := d.ReadFrom(ctx, from); err != nil {
		return err
	}

	d.IDs = slices.SortedFunc(maps.Keys(d.Deployments), func(a, b string) int { return mdsIndex(filesystem.Name, a) - mdsIndex(filesystem.Name, b) })
	d.growTo(filesystem, filesystem.Spec.MetadataServer.DaemonCount())

	d.hasBudget, err = kube.Get(ctx, from, kit.Key{Namespace: filesystem.Namespace, Name: mdsName(filesystem.Name)}, &policyv1.PodDisruptionBudget{})
	return err
}

// growTo adds the lowest free IDs until there are count.
func (d *mdsState) growTo(filesystem *cephv1.CephFilesystem, count int) {
	for i := 0; len(d.IDs) < count; i++ {
		if id := mdsID(filesystem.Name, i); !slices.Contains(d.IDs, id) {
			d.IDs = append(d.IDs, id)
		}
	}
}

// byRole splits the daemons into those without and with a rank.
func (d *mdsState) byRole() (spares, holders []string) {
	for _, id := range d.IDs {
		if d.mds[id].HoldsRank() {
			holders = append(holders, id)
		} else {
			spares = append(spares, id)
		}
	}
	return spares, holders
}

// validateServer checks spec.metadataServer.
func validateServer(filesystem *cephv1.CephFilesystem) error {
	server := &filesystem.Spec.MetadataServer
	for _, name := range slices.Sorted(maps.Keys(server.Resources.Limits)) {
		limit := server.Resources.Limits[name]
		if limit.Cmp(server.Resources.Requests[name]) < 0 {
			return kit.Terminal("spec.metadataServer.resources", "the %s limit is below the request", name)
		}
	}

	if server.ActiveStandby && server.Standbys() < int(server.ActiveCount) {
		return kit.Terminal("spec.metadataServer.standbyCount",
			"must be at least activeCount (%d) with activeStandby, because a standby-replay daemon covers only one rank", server.ActiveCount)
	}
	return nil
}

// planDaemons plans the daemons of an existing filesystem. Its actions are independent of each other.
func (s *state) planDaemons(filesystem *cephv1.CephFilesystem, cluster access.Cluster) kit.Plan {
	if err := cmp.Or(validateServer(filesystem), child.CheckPods(cluster.Settings.Children, &filesystem.Spec)); err != nil {
		return child.Invalid(err)
	}

	plan := kit.Join(s.planLeftovers(), s.PlanKeys())
	pdb := mdsBudget(cluster.Pods, filesystem)
	if cluster.ManagesPodBudgets() && filesystem.Spec.MetadataServer.DaemonCount() > 1 {
		plan.Apply = append(plan.Apply, pdb)
	} else if s.hasBudget {
		plan.Delete = append(plan.Delete, pdb)
	}

	return kit.Join(plan, s.planUpdate(filesystem, cluster), s.planHung(), s.Lost.PlanInBackground())
}

// nextSurplusDaemon returns the next daemon to remove, or "". It is never one that holds a rank.
func (s *state) nextSurplusDaemon(filesystem *cephv1.CephFilesystem) string {
	server := &filesystem.Spec.MetadataServer
	mdsMap := s.fs.MDSMap
	spares, holders := s.byRole()
	if len(s.IDs) <= server.DaemonCount() {
		return ""
	}
	if len(spares) == 1 && slices.ContainsFunc(holders, s.Outdated) {
		return "" // the only spare is still needed to take over the rank of an outdated daemon
	}

	// Until all ranks are active and the surplus ranks have stopped, a spare may be needed, so only a broken one is removed.
	ranksSettled := mdsMap.Serving() && len(mdsMap.In) <= int(server.ActiveCount)
	// The least useful spare goes first: one that is down, then an outdated one, then a plain standby, and last an up-to-date
	// standby-replay daemon.
	removalOrder := []func(id string) bool{
		func(id string) bool { return !s.mds[id].Up() && (ranksSettled || s.Problem(id) != nil) },
		func(id string) bool { return ranksSettled && s.Outdated(id) },
		func(id string) bool { return ranksSettled && s.mds[id].State == fs.Standby },
		func(string) bool { return ranksSettled },
	}
	for _, expendable := range removalOrder {
		for _, id := range slices.Backward(spares) {
			deployment := s.Deployments[id]
			if deployment != nil && !kube.Skipped(deployment) && expendable(id) {
				return id
			}
		}
	}
	return ""
}

// planLeftovers plans the next step of cleaning up after each daemon whose Deployment has been deleted.
func (s *state) planLeftovers() kit.Plan {
	plan := s.PlanRemoval(slices.DeleteFunc(s.Excess(), func(id string) bool { return s.Deployments[id] != nil }))
	if plan.Wait != nil {
		plan.Wait.Reason = ReasonMDSNotReady
		plan.Wait.For = pollWaiting
	}
	return plan
}

// mdsOption returns the value that Ceph's configuration database has for exactly this daemon, or "".
func (s *state) mdsOption(id, name string) string {
	value, _ := config.Find(s.pools.Config, "mds."+id, name)
	return value
}

// dropAdoptedCacheLimit removes the cache limit that Rook derived from a pod's memory and stored in
// Ceph, where it would override that of the next pod. Any other value is the user's.
func (s *state) dropAdoptedCacheLimit(filesystem *cephv1.CephFilesystem, id string) []kit.Action {
	const name = "mds_cache_memory_limit"
	container := s.Deployments[id].Spec.Template.Spec.Containers[0]
	if slices.Contains(container.Args, joinFlag(filesystem)) {
		return nil // only our own pods have this flag
	}

	// Rook derived the limit with the spec's factors or with the default ones.
	var defaults cephv1.MetadataServerSpec
	for _, server := range []cephv1.MetadataServerSpec{filesystem.Spec.MetadataServer, defaults} {
		server.Resources = container.Resources
		if s.mdsOption(id, name) == fmt.Sprint(server.CacheMemoryLimit()) {
			return []kit.Action{config.Remove("mds."+id, name)}
		}
	}
	return nil
}

// notReady returns what keeps the filesystem from being ready. It returns nil if exactly the given number of ranks is active
// and all other daemons stand by.
func (s *state) notReady(filesystem *cephv1.CephFilesystem, ranks int) *kit.Wait {
	mdsMap := s.fs.MDSMap
	if outage := s.outage(filesystem); outage != nil {
		return outage
	}

	wait := &kit.Wait{Reason: ReasonMDSNotReady, For: pollWaiting}
	var daemonProblems []string
	for _, id := range s.IDs {
		deployment := s.Deployments[id]
		daemon := s.mds[id]
		if deployment != nil && s.now.Sub(deployment.CreationTimestamp.Time) < pollBlocked {
			wait.For = pollStarting // a new daemon is expected to be up soon
		}

		// A daemon with a known cause is listed first, because the message shows only a few.
		problem := s.Problem(id)
		switch {
		case problem != nil:
			daemonProblems = slices.Insert(daemonProblems, 0, "mds."+id+": "+problem.Message)
			wait.Remedy = problem.Remedy
			wait.Severity = cephv1.Blocked
		case !daemon.Up():
			daemonProblems = append(daemonProblems, "mds."+id+" is not up")
		case daemon.FS != "" && daemon.FS != filesystem.Name:
			daemonProblems = append(daemonProblems, "mds."+id+" stands in for filesystem "+daemon.FS)
		}
	}

	// The message names the problems of the ranks, then those of the daemons, and then Ceph's health checks.
	var parts []string
	for _, list := range [][]string{rankProblems(mdsMap, ranks), daemonProblems} {
		if len(list) > 0 {
			parts = append(parts, kit.Few(list))
		}
	}
	if len(parts) == 0 {
		return nil
	}

	if len(s.health) > 0 {
		parts = append(parts, "Ceph reports "+strings.Join(s.health, ", "))
	}
	wait.Message = strings.Join(parts, "; ")
	if wait.NeedsPerson() {
		wait.For = pollBlocked
	}
	return wait
}

// rankProblems describes each of the desired ranks that is not active, and each further rank that has not stopped.
func rankProblems(mdsMap fs.MDSMap, ranks int) (problems []string) {
	for rank := range max(ranks, len(mdsMap.In)) {
		var problem string
		holder, held := mdsMap.Rank(rank)
		switch {
		case !held:
			problem = "has no daemon"
		case !holder.Up():
			problem = "is laggy on mds." + holder.Name
		case holder.State != fs.Active:
			problem = "is " + holder.State + " on mds." + holder.Name
		case rank >= ranks:
			problem = "has not stopped yet"
		default:
			continue
		}
		problems = append(problems, fmt.Sprintf("rank %d %s", rank, problem))
	}
	return problems
}
