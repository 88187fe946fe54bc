package mon

import (
	"context"
	"fmt"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	"k8s.io/apimachinery/pkg/api/equality"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/budget"
	"github.com/castellan-storage/castellan/internal/cluster/pods"
	"github.com/castellan-storage/castellan/internal/controller/mon/plan"
	"github.com/castellan-storage/castellan/internal/daemons/rollout"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/mon/spec"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/selection"
	"github.com/castellan-storage/castellan/internal/release"
)

// namePrefix turns a mon's ID into its name in Ceph, such as "mon.a", which the rollout and the disruption budget use.
const namePrefix = "mon."

// observeRollout observes the update of the mons' Deployments, and tells the planner whether a mon is restarting.
func (c *Controller) observeRollout(ctx context.Context, cl *cephv1.CephCluster, observed *Observed) (err error) {
	up := map[string]bool{}
	group := rollout.Group{
		Type: names.Mon, Cluster: cl, NodeImage: observed.Cluster.NodeImage, Cache: c.Cache, Live: c.Live,
		Ceph: observed.Stored.Ceph, NoQuorum: !observed.State.Quorum, Soak: observed.Stored.Settings.RolloutSoak,
		CannotStart: observed.refuseDowngrade(),
		// The rollout calls MayStop before it restarts a mon.
		MayStop: func(ctx context.Context, request budget.Request) (budget.Answer, error) {
			// A restart during a change of the monmap could cost the quorum.
			if why := observed.State.MembershipChange(); why != "" {
				message := "cannot stop " + request.Daemons[0] + ": " + why
				return budget.Answer{Refusal: &kit.Wait{Reason: budget.ReasonMon, Message: message, For: 15 * time.Second}}, nil
			}

			request.AcceptOutage = observed.outageUnavoidable(cl, strings.TrimPrefix(request.Daemons[0], namePrefix))
			return c.Budget(ctx, observed.Stored).AskMons(ctx, request)
		},
		Up: func(context.Context) (map[string]bool, error) { return up, nil },
	}

	for _, id := range observed.State.List.IDs() {
		group.Daemons = append(group.Daemons, rollout.Daemon{Name: namePrefix + id, Live: observed.Deployments[id], Desired: observed.desiredDeployment(cl, id)})
		up[namePrefix+id] = observed.State.Mons[id].InQuorum
	}

	observed.Rollout, err = rollout.Observe(ctx, group)
	rolloutPlan := observed.Rollout.Plan()
	observed.State.Restarting = rolloutPlan.InFlight
	observed.State.TemplateFailed = rolloutPlan.CanaryFailed

	// An unschedulable mon that is in quorum is restarting: Ceph has yet to notice that its previous pod is gone.
	for id, m := range observed.State.Mons {
		restarts := m.Unschedulable && m.InQuorum && !observed.State.OutlivedNode(id)
		observed.State.Restarting = observed.State.Restarting || restarts
	}
	return err
}

// outageUnavoidable reports whether mon id must restart although that ends the quorum, as it does with fewer than three mons.
// Usually the restart waits for a third mon. That is pointless in two cases: the spec asks for fewer than three, or the new
// mon finds no node and this restart changes the anti-affinity that may be the cause.
func (s *Observed) outageUnavoidable(cl *cephv1.CephCluster, id string) bool {
	if s.State.Spec.Count < 3 {
		return true
	}

	noNode := s.State.Mons[s.State.List.Placing].Canary.Refused != ""
	return noNode && !equality.Semantic.DeepEqual(antiAffinity(s.Deployments[id]), antiAffinity(s.desiredDeployment(cl, id)))
}

// refuseDowngrade returns a wait if the accepted version is too old to open the mons' stores. That happens if the
// last old mon was removed after a revert was accepted, or if the CephCluster was restored from before an upgrade.
func (s *Observed) refuseDowngrade() *kit.Wait {
	accepted, err := release.ParseLabel(s.Version)
	if err != nil || accepted.Major >= s.Monmap.MinMonRelease {
		return nil
	}

	return &kit.Wait{
		Reason: budget.ReasonMon, Severity: cephv1.Blocked, For: time.Minute,
		Message: fmt.Sprintf("no mon is restarted with Ceph %s, which cannot open their stores: all have run Ceph %d", accepted, s.Monmap.MinMonRelease),
		Remedy:  advice.Do("set spec.cephVersion.image to Ceph %d or newer", s.Monmap.MinMonRelease),
	}
}

// desiredDeployment builds a listed mon's Deployment, or returns nil if the mon is left alone.
func (s *Observed) desiredDeployment(cl *cephv1.CephCluster, id string) *appsv1.Deployment {
	if s.State.LeftAlone(id) {
		return nil
	}

	user := s.podSettings(cl, id)
	mon := s.monSpec(cl, id)
	live := s.Deployments[id]

	// If the mon's node could never meet the spec's request, the mon keeps its present resources until it has moved.
	if s.excessiveRequest(cl, id) != "" {
		user.Resources = liveResources(live, user.Resources)
	}

	desired := pods.Stamp(spec.Deployment(s.Cluster, mon, user), s.Cluster.NodeImage)
	if live == nil {
		// If the spec does not tolerate the node's taints, the canary got there through a toleration that admission added. The mon
		// is marked as adopted so that it does not move, because a replacement would get the same toleration.
		if node := s.Nodes[id]; node != nil && !selection.Tolerates(node, user.Placement) {
			desired.Annotations[names.MonAdoptedAnnotation] = "true"
		}
		return desired
	}

	if !pods.UpToDate(live, desired) && !s.State.Mons[id].Unschedulable {
		// A pinned mon may still have the full placement of its canary (see spec.Mon.AsPlaced). If that is the only difference,
		// the mon is not restarted for it, unless the placement keeps its pod from being scheduled.
		mon.AsPlaced = true
		if placed := pods.Stamp(spec.Deployment(s.Cluster, mon, user), s.Cluster.NodeImage); pods.UpToDate(live, placed) {
			desired = placed
		}
	}

	// The state annotations and the replicas are carried over, because only the planner's steps change them.
	for _, key := range stateAnnotations {
		if value := live.Annotations[key]; value != "" {
			desired.Annotations[key] = value
		}
	}
	if s.Misfits[id].adopted {
		desired.Annotations[names.MonAdoptedAnnotation] = "true"
	}

	if s.State.Mons[id].Stopped {
		desired.Spec.Replicas = new(int32(0))
	}
	return desired
}

// observeBudget sets observed.Evictions, the update of the PDB. If the planner's next step stops a mon that is in quorum, it also
// asks the disruption budget for permission, and sets observed.StopAnswer.
func (c *Controller) observeBudget(ctx context.Context, cl *cephv1.CephCluster, observed *Observed) (err error) {
	stopBudget := c.Budget(ctx, observed.Stored)

	inQuorum := map[string]bool{}
	var unjoined []string
	for _, id := range observed.State.List.IDs() {
		mon := observed.State.Mons[id]
		// A mon that is not in the monmap does not count for the quorum, so it must not hold up a drain.
		if observed.State.Quorum && !mon.InMap && observed.State.List.NeverJoined(id) {
			unjoined = append(unjoined, id)
			continue
		}
		inQuorum[id] = mon.InQuorum
	}
	if len(inQuorum) == 0 {
		return nil
	}

	for _, mon := range observed.External {
		inQuorum[mon.ID] = observed.State.Quorum && !mon.OutOfQuorum
	}

	stretched := observed.State.Spec.Stretch != nil || observed.Monmap.StretchMode
	observed.Evictions, err = stopBudget.MonEvictions(ctx, inQuorum, stretched, unjoined...)
	if err != nil {
		return err
	}

	next := plan.Next(observed.State)
	stopsMon := next.Kind == plan.Vacate || next.Kind == plan.RemoveFromMonmap
	if !stopsMon || !observed.State.Mons[next.IDs[0]].InQuorum {
		return nil
	}

	name := namePrefix + next.IDs[0]
	observed.StopAnswer, err = stopBudget.AskMons(ctx, budget.Request{
		Holder: "the removal of " + name, Daemons: []string{name}, Permanent: next.Kind == plan.RemoveFromMonmap, ScaleDown: next.Kind == plan.Vacate,
	})
	if err != nil {
		observed.StopAnswer.Refusal = budget.Unanswered(name, err)
	}
	return nil
}
