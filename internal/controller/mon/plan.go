package mon

import (
	"slices"
	"time"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/budget"
	"github.com/castellan-storage/castellan/internal/cluster/pods"
	"github.com/castellan-storage/castellan/internal/controller/mon/plan"
	"github.com/castellan-storage/castellan/internal/kit"
)

// Plan implements kit.Controller. It combines the steady objects, the rollout of the Deployments, and the planner's next step.
func (c *Controller) Plan(cl *cephv1.CephCluster, observed Observed) kit.Plan {
	// An invalid spec is terminal only while there are no mons. Existing mons are still managed.
	specErr := observed.ZoneError
	if specErr != nil && len(observed.State.List.Mons) == 0 {
		return kit.Plan{Err: specErr}
	}

	if !observed.Stored.Bootstrapped || !observed.HasKeyring || observed.Version == "" {
		return kit.Plan{Wait: pods.NotBootstrapped()}
	}

	// The first mons are not created from a volumeClaimTemplate that is refused. Later mons get fallback storage instead.
	if refusal := observed.firstTemplateRefusal(cl); refusal != "" && len(observed.State.List.Mons) == 0 {
		// This is no terminal error, because a change of the StorageClasses ends it too.
		wait := &kit.Wait{Reason: kit.ReasonInvalidSpec, Message: refusal, Severity: cephv1.Blocked, For: time.Minute}
		return kit.Plan{Wait: wait, Conditions: advisoryConditions(cl, observed)}
	}

	result := kit.Plan{
		Apply:       steadyObjects(cl, observed),
		Next:        observed.State.Spec.CheckInterval,
		Conditions:  advisoryConditions(cl, observed),
		IfUnchanged: observed.Stored.Sources,
	}

	for _, m := range observed.State.Mons {
		// A mon whose node has a new address is about to leave the quorum. It must be recorded as out before
		// the next node changes its address, or restore-quorum could keep this mon's outdated store.
		if m.NewNodeAddress.IsValid() && m.InQuorum {
			result.Next = min(result.Next, 5*time.Second)
		}
	}

	// While the spec contradicts the mons' zones, nothing is rolled out, because a restart would change a mon's CRUSH location.
	rolloutPlan := observed.Rollout.Plan()
	if observed.State.Frozen {
		rolloutPlan.Apply = nil
		rolloutPlan.Restart = nil
		rolloutPlan.Wait = nil
	}

	// Only the Start step creates Deployments, so the rollout's objects that do not exist yet are dropped.
	result.Apply = append(result.Apply, slices.DeleteFunc(rolloutPlan.Apply, func(o kit.Object) bool { return o.GetResourceVersion() == "" })...)

	// While the rollout restarts a mon, the planner's step is put off. RecordJoined is the exception, because the new pod needs
	// the current joined list.
	next := plan.Next(observed.State)
	if len(rolloutPlan.Restart) == 0 || next.Kind == plan.RecordJoined {
		// A step that stops a mon in quorum needs the consent of the disruption budget, and its claim on that budget.
		result.Await(observed.StopAnswer.Refusal)
		if observed.StopAnswer.Refusal == nil {
			result.Apply = append(result.Apply, observed.StopAnswer.Claim...)
			result.Err = planStep(cl, observed, next, &result)
		}

		wouldLookReady := !result.Pending() && rolloutPlan.Wait == nil
		if next.Kind != plan.Nothing && wouldLookReady {
			result.Wait = changingWait(observed, next)
		}
	}

	// A stop in this plan may have changed the PDB to forbid evictions. The routine update must not overwrite that.
	closesPDB := slices.ContainsFunc(result.Apply, func(o kit.Object) bool { return o.GetName() == budget.MonPDB })
	if !closesPDB {
		result.Apply = append(result.Apply, observed.Evictions.Apply...)
		result.Delete = append(result.Delete, observed.Evictions.Delete...)
	}

	result.Await(rolloutPlan.Wait)
	if image := pods.DesiredImage(cl); result.Wait == nil && image != observed.Cluster.CephImage {
		// Otherwise the cluster would be Ready between accepting an image and the first restart.
		result.Await(&kit.Wait{Reason: "ImageNotAccepted", Message: "the mons wait for " + image + " to be accepted", For: result.Next})
	}

	// The wait so far describes the current step. Its cause, a move or a node's new address, is put in front of it.
	result.Wait = observed.explainMoves(result.Wait)
	if changes := observed.State.Moves(); changes != "" && result.Wait != nil && result.Wait.Reason != plan.ReasonAddressChanged {
		result.Wait = addressChangedWait(observed, changes, *result.Wait)
	}

	// Without a quorum, a mon with an outdated PVC cannot be replaced, so the PVC is deleted instead.
	for _, id := range observed.State.List.IDs() {
		if observed.State.Mons[id].OutdatedPVC && !observed.State.Quorum {
			result.Delete = append(result.Delete, observed.EmptyPVCs[id]) // the resourceVersion precondition spares a PVC that was bound since
		}
	}

	deleteMisaddressed(cl, observed, &result)
	result.Do = append(result.Do, recreateServices(observed)...)

	// Expansions come last, so that one which the API server refuses holds up no other step.
	expansions, volumesApplied := observed.planVolumes(cl)
	if len(expansions) > 0 {
		result.Do = append(result.Do, expansions)
	}
	result.Conditions = append(result.Conditions, volumesApplied)

	if specErr != nil {
		result.Wait = invalidSpecWait(specErr, result)
	}
	return result
}

// changingWait keeps the mons from being reported as ready after a step, which others may follow.
func changingWait(observed Observed, step plan.Action) *kit.Wait {
	wait := &kit.Wait{Reason: "MonsChanging", Message: "a mon is being added or removed", For: time.Second}
	switch {
	case step.Kind == plan.MarkOut:
		wait.Message = "mon " + joinIDs(step.IDs) + " is not in quorum"
	case step.Kind == plan.MarkIn && observed.State.Mons[step.IDs[0]].InQuorum:
		wait.Message = "mon " + joinIDs(step.IDs) + " is back in quorum"
	case step.Kind == plan.MarkIn:
		wait.Message = "mon " + step.IDs[0] + " is not replaced during the node maintenance"
	}
	return wait
}

// addressChangedWait returns the wait for the current step, preceded by its cause. changes describes the mons
// whose nodes have changed their addresses.
func addressChangedWait(observed Observed, changes string, wait kit.Wait) *kit.Wait {
	switch {
	case wait.NeedsPerson() || !observed.State.Quorum:
		wait.Message = changes + "; " + wait.Message
	case observed.State.Spec.OutTimeout == 0:
		wait.Message = changes
		wait.Remedy = advice.Do("restore the address, or enable failover in spec.healthCheck.daemonHealth.mon")
		wait.Severity = cephv1.Blocked
	default:
		wait.Message = changes + ", so the mon is being replaced"
	}
	wait.Reason = plan.ReasonAddressChanged
	return &wait
}

// Teardown implements kit.Controller. Owned objects are garbage-collected once the lifecycle
// controller releases the CephCluster.
func (*Controller) Teardown(*cephv1.CephCluster, Observed) kit.Plan { return kit.Plan{} }
