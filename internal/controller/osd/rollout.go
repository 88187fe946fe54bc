package osd

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/budget"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/crush"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/daemons/rollout"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/release"
)

// observeRollout sets observed.Rollout, which determines the Deployments that are created or updated next.
func (c *Daemons) observeRollout(ctx context.Context, cl *cephv1.CephCluster, cluster access.Cluster, observed *DaemonObserved) error {
	commander := cluster.Ceph
	daemons, err := observed.rolloutDaemons(ctx, commander)
	if err != nil {
		return err
	}

	up := map[string]bool{}
	for _, d := range observed.Decisions {
		up[ceph.OSDName(d.ID)] = observed.OSDs[d.ID].Ceph.Up
	}

	var state *budget.State // read on the first call of MayStop, and reused by later calls
	observed.Rollout, err = rollout.Observe(ctx, rollout.Group{
		Type: names.OSD, Cluster: cl, NodeImage: observed.Cluster.NodeImage, Daemons: daemons, Cache: c.Cache, Live: c.Live, Ceph: commander,
		Limit: cl.Spec.Storage.EffectiveOSDMaxUpdatesInParallel(),
		Soak:  observed.Soak,
		Up:    func(context.Context) (map[string]bool, error) { return up, nil },
		Domains: func(ctx context.Context) (map[string]string, error) {
			return readFailureDomains(ctx, commander, observed.Map)
		},
		MayStop: func(ctx context.Context, request budget.Request) (_ budget.Answer, err error) {
			if state == nil {
				if state, err = c.Budget(ctx, cluster).OSDs(ctx); err != nil {
					return budget.Answer{}, err
				}
			}
			return observed.mayStop(ctx, cl, state, request)
		},
		Note:          func() string { return budget.DescribePauses(observed.Map.Pools) },
		FailureRecord: spec.FailedTemplateMap,
	})
	return err
}

// rolloutDaemons lists the OSDs in ID order, including those that run but are not managed.
func (s *DaemonObserved) rolloutDaemons(ctx context.Context, commander ceph.Commander) ([]rollout.Daemon, error) {
	byID := map[int]rollout.Daemon{}
	for _, decision := range s.Decisions {
		daemon := rollout.Daemon{
			Name:     ceph.OSDName(decision.ID),
			Live:     s.currentDeployment(decision),
			Recipe:   s.Desired[decision.ID],
			Retiring: s.OSDs[decision.ID].Workload.Replacing,
		}

		// An OSD whose old pod still exists is left out, so that it gets no Deployment and cannot run twice.
		if s.LeftoverPods[decision.ID] == "" {
			byID[decision.ID] = daemon
		}
	}

	// An unmanaged OSD has no desired Deployment, so its version comes from Ceph.
	unmanaged := func(id int) bool { return s.OSDs[id].Ceph.Up && s.Desired[id] == nil && !s.OSDs[id].Workload.Replacing }
	if slices.ContainsFunc(s.Map.OSDs, func(o cephosd.OSD) bool { return unmanaged(o.ID) }) {
		allMetadata, err := cephosd.New(commander).Metadata(ctx)
		if err != nil {
			return nil, fmt.Errorf("querying the versions of unmanaged OSDs: %w", err)
		}
		for _, metadata := range allMetadata {
			if version, err := release.Parse(metadata.Version); err == nil && unmanaged(metadata.ID) {
				byID[metadata.ID] = rollout.Daemon{Name: ceph.OSDName(metadata.ID), Live: s.Deployments[metadata.ID], Version: version}
			}
		}
	}

	var daemons []rollout.Daemon
	for _, id := range slices.Sorted(maps.Keys(byID)) {
		daemons = append(daemons, byID[id])
	}
	return daemons, nil
}

// readFailureDomains returns the failure domain of each OSD, by its name such as "osd.0".
func readFailureDomains(ctx context.Context, commander ceph.Commander, osdMap cephosd.Map) (map[string]string, error) {
	tree, err := cephosd.New(commander).Tree(ctx)
	if err != nil {
		return nil, fmt.Errorf("reading the OSD tree: %w", err)
	}
	rules, err := crush.New(commander).Rules(ctx)
	if err != nil {
		return nil, fmt.Errorf("reading the CRUSH rules: %w", err)
	}
	return tree.Buckets(cephosd.FailureDomain(osdMap.Pools, rules, tree)), nil
}

// mayStop asks the disruption budget whether OSDs may restart, with the spec's upgrade settings. If a single OSD has been refused
// for so long that the spec says to continue anyway, it asks again without the PG checks, and sets s.OverriddenRefusal.
func (s *DaemonObserved) mayStop(ctx context.Context, cl *cephv1.CephCluster, state *budget.State, request budget.Request) (budget.Answer, error) {
	request.IgnorePGs = cl.Spec.SkipUpgradeChecks
	request.RequireClean = cl.Spec.UpgradeOSDRequiresHealthyPGs
	answer, err := state.Ask(ctx, request)

	okToStopFailed := answer.Refusal != nil && answer.Refusal.Reason == budget.ReasonOSD
	if okToStopFailed && len(request.Daemons) == 1 && continueAfterTimeout(cl, s.Now) {
		s.OverriddenRefusal = answer.Refusal.Message
		request.IgnorePGs = true
		return state.Ask(ctx, request)
	}
	return answer, err
}

// continueAfterTimeout reports whether ok-to-stop has failed for the configured timeout and the
// spec allows the update to continue anyway.
func continueAfterTimeout(cl *cephv1.CephCluster, now time.Time) bool {
	last := cl.Status.Components[names.ComponentOSD]
	timedOut := last.Reason == budget.ReasonOSD && !last.Since.IsZero() && now.Sub(last.Since.Time) >= cl.Spec.EffectiveOSDWait()
	return timedOut && cl.Spec.ContinueUpgradeAfterChecksEvenIfNotHealthy
}

// addRollout adds the rollout's effects to result. The rollout's wait takes precedence over any other, because its reason ends up
// in the status, where continueAfterTimeout reads how long ok-to-stop has been failing.
func addRollout(observed DaemonObserved, result *kit.Plan) {
	rolloutPlan := observed.Rollout.Plan()
	result.Apply = append(result.Apply, rolloutPlan.Apply...)
	result.Delete = append(result.Delete, rolloutPlan.Delete...)

	if observed.OverriddenRefusal != "" && len(rolloutPlan.Restart) > 0 {
		result.Events = append(result.Events, kit.Event{Warning: true, Reason: "OSDUpdatedUnchecked",
			Message: observed.OverriddenRefusal + "; restarting it anyway because spec.continueUpgradeAfterChecksEvenIfNotHealthy is set"})
	}

	if rolloutPlan.Wait != nil && result.Wait != nil {
		rolloutPlan.Wait.Others = append(rolloutPlan.Wait.Others, result.Wait.Problems()...)
		rolloutPlan.Wait.For = min(rolloutPlan.Wait.For, result.Wait.For)
	}
	result.Wait = cmp.Or(rolloutPlan.Wait, result.Wait)
}
