package mon

import (
	"slices"
	"time"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/budget"
	"github.com/castellan-storage/castellan/internal/cluster/pods"
	"github.com/castellan-storage/castellan/internal/controller/mon/plan"
	"github.com/castellan-storage/castellan/internal/kit"
)

// Plan implements kit.Controller.
func (c *Controller) Plan(cl *cephv1.CephCluster, observed Observed) kit.Plan {
	specErr := observed.ZoneError
	if specErr != nil && len(observed.State.List.Mons) == 0 {
		return kit.Plan{Err: specErr}
	}
	if !observed.Stored.Bootstrapped || !observed.HasKeyring || observed.Version == "" {
		return kit.Plan{Wait: pods.NotBootstrapped()}
	}
	p := kit.Plan{Apply: steadyObjects(cl, observed), Next: observed.State.Spec.CheckInterval, Conditions: advisoryConditions(cl, observed)}
	p.IfUnchanged = observed.Stored.Sources
	for _, m := range observed.State.Mons {
		// It must be marked as out before the next node changes, or restore-quorum could keep its outdated store.
		if m.MovedTo.IsValid() && m.InQuorum {
			p.Next = min(p.Next, 5*time.Second)
		}
	}
	roll := observed.Rollout.Plan()
	if observed.State.Frozen {
		roll.Apply = nil
		roll.Restart = nil
		roll.Wait = nil // a restart would change the mon's location
	}
	// Only the Start step creates Deployments.
	p.Apply = append(p.Apply, slices.DeleteFunc(roll.Apply, func(o kit.Object) bool { return o.GetResourceVersion() == "" })...)
	// A restart excludes other steps, except that the new pod needs the joined list.
	if next := plan.Next(observed.State); len(roll.Restart) == 0 || next.Kind == plan.RecordJoined {
		p.Await(observed.StopAnswer.Refusal)
		if observed.StopAnswer.Refusal == nil {
			p.Apply = append(p.Apply, observed.StopAnswer.Claim...)
			p.Err = planStep(cl, observed, next, &p)
		}
		if next.Kind != plan.Nothing && p.Wait == nil && roll.Wait == nil && len(p.Do) == 0 {
			// More steps may follow, so the mons are not ready yet.
			p.Wait = &kit.Wait{Reason: "MonsChanging", Message: "a mon is being added or removed", For: time.Second}
			switch next.Kind {
			case plan.MarkIn:
				p.Wait.Message = "mon " + joinIDs(next.IDs) + " is back in quorum"
				if !observed.State.Mons[next.IDs[0]].InQuorum {
					p.Wait.Message = "mon " + next.IDs[0] + " is not replaced during the node maintenance"
				}
			case plan.MarkOut:
				p.Wait.Message = "mon " + joinIDs(next.IDs) + " is not in quorum"
			default:
			}
		}
	}
	if closed := slices.ContainsFunc(p.Apply, func(o kit.Object) bool { return o.GetName() == budget.MonPDB }); !closed {
		p.Apply = append(p.Apply, observed.Evictions.Apply...)
		p.Delete = append(p.Delete, observed.Evictions.Delete...)
	}
	p.Await(roll.Wait)
	if image := pods.DesiredImage(cl); p.Wait == nil && image != observed.Cluster.CephImage {
		// Otherwise the cluster would be Ready between accepting an image and the first restart.
		p.Await(&kit.Wait{Reason: "ImageNotAccepted", Message: "the mons wait for " + image + " to be accepted", For: p.Next})
	}
	p.Wait = observed.explainMoves(p.Wait)
	if moves := observed.State.Moves(); moves != "" && p.Wait != nil && p.Wait.Reason != plan.ReasonAddressChanged {
		p.Wait = movedWait(observed, moves, *p.Wait)
	}
	for _, id := range observed.State.List.IDs() {
		if observed.State.Mons[id].OutdatedPVC && !observed.State.Quorum { // with a quorum, the mon is replaced
			p.Delete = append(p.Delete, observed.EmptyPVCs[id]) // its resourceVersion spares one that was bound since
		}
	}
	deleteMisaddressed(cl, observed, &p)
	p.Do = append(p.Do, recreateServices(observed)...)
	if specErr != nil {
		p.Wait = invalidSpecWait(specErr, p)
	}
	return p
}

// movedWait puts changed addresses, as the cause, before the wait for the current step.
func movedWait(observed Observed, moves string, w kit.Wait) *kit.Wait {
	switch {
	case w.Blocked || !observed.State.Quorum:
		w.Message = moves + "; " + w.Message
	case observed.State.Spec.OutTimeout == 0:
		w.Message = moves + " (restore the address, or enable failover in spec.healthCheck.daemonHealth.mon)"
		w.Blocked = true
	default:
		w.Message = moves + ", so the mon is being replaced"
	}
	w.Reason = plan.ReasonAddressChanged
	return &w
}

// Teardown implements kit.Controller. Owned objects are garbage-collected once the lifecycle
// controller releases the CephCluster.
func (*Controller) Teardown(*cephv1.CephCluster, Observed) kit.Plan { return kit.Plan{} }
