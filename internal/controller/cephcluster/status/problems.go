package status

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"k8s.io/utils/ptr"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/advice"
	cephstatus "github.com/castellan-storage/castellan/internal/ceph/status"
	cephhealth "github.com/castellan-storage/castellan/internal/health"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/validate/unhandled"
)

// This file sorts the problems of a cluster. Those that other controllers have stored have a type. Those that this controller
// finds have none yet, and are the only ones that it stores, so that status.problems says each thing once.

// ownProblems returns the problems that no other controller has stored.
func ownProblems(problems []cephv1.Problem) []cephv1.Problem {
	return slices.DeleteFunc(slices.Clone(problems), func(p cephv1.Problem) bool { return p.Type != "" })
}

// isAmong reports whether a list has a problem with the same reason.
func isAmong(list []cephv1.Problem, problem cephv1.Problem) bool {
	return slices.ContainsFunc(list, func(p cephv1.Problem) bool { return p.Reason == problem.Reason })
}

// unquoted returns the problems of pods that none of the other problems has as its cause. Such a problem has the pod's remedy.
func unquoted(pods, others []cephv1.Problem) []cephv1.Problem {
	return slices.DeleteFunc(slices.Clone(pods), func(pod cephv1.Problem) bool {
		return len(pod.Remedy) > 0 && slices.ContainsFunc(others, func(p cephv1.Problem) bool { return slices.Contains(p.Remedy, pod.Remedy[0]) })
	})
}

// blockingProblems returns why the cluster is not ready: a rejected key, the first unready component, unreachable mons or no
// OSD that is up. Later components usually just wait for the first one.
func blockingProblems(cl *cephv1.CephCluster, all []component, observed Observed) []cephv1.Problem {
	waiting := func(reason, message string, remedy advice.Remedy) []cephv1.Problem {
		return []cephv1.Problem{{Reason: reason, Severity: cephv1.Waiting, Message: message, Remedy: remedy}}
	}

	blocker, isBlocked := firstBlocking(all)
	osds := observed.Ceph.OSDMap
	switch {
	case observed.LockedOut != nil:
		return observed.LockedOut.Problems() // the components mistake a rejected key for a lost quorum
	case isBlocked && blocker.ready():
		return waiting("SpecChanged", "the spec has changed, and the component "+blocker.name+" has not seen it yet", nil)
	case isBlocked:
		return blocker.problems
	case !observed.Reachable:
		return []cephv1.Problem{unreachableMons(cl, observed)}
	case osds.NumOSDs == 0:
		return waiting("NoOSDs", "no OSD exists yet", advice.Do("find out why each disk is unused").Plugin(cl.Namespace, "status --devices"))
	case osds.NumUp == 0:
		return waiting("OSDsNotUp", fmt.Sprintf("none of %d OSDs is up", osds.NumOSDs), nil)
	}
	return nil
}

// electionTime is longer than an election or the restart of a mon takes.
const electionTime = time.Minute

// unreachableMons returns the problem of mons that do not answer the operator.
func unreachableMons(cl *cephv1.CephCluster, observed Observed) cephv1.Problem {
	if observed.LockedOut != nil {
		return observed.LockedOut.Problem
	}

	problem := cephv1.Problem{
		Reason: access.ReasonNoMons, Severity: cephv1.Waiting,
		Message: fmt.Sprintf("the mons %s do not answer: %s", observed.Mons, observed.Unreachable),
		Remedy: advice.Do("start the mons that do not run").
			Then("if all of them run, open " + cephhealth.MonPorts + " between their nodes and from the operator's pod to them, in firewalls and NetworkPolicies").
			Then("if most of them are gone for good, restore the quorum").Guide("operations/mons.md#restore-quorum-from-one-mon"),
	}

	// The health has been unknown since the mons last answered.
	last := ptr.Deref(cl.Status.CephStatus, cephv1.CephStatus{})
	since, err := time.Parse(time.RFC3339, last.LastChanged)
	if err == nil && last.Health == cephstatus.HealthUnknown && observed.Now.Sub(since) >= electionTime {
		problem.Severity = cephv1.Blocked
	}
	return problem
}

// assess sorts the differences between the cluster and its spec into work in progress and problems that degrade it.
func assess(cl *cephv1.CephCluster, reported reports, observed Observed) (work, problems []cephv1.Problem) {
	for _, entry := range reported.components {
		reason, degrades := entry.degrades(observed.Now)
		switch {
		case !degrades:
			work = append(work, entry.problems...)
		case reason == access.ReasonMonRepair && isAmong(problems, entry.problems[0]):
			continue // a repair of the mons pauses many components, and is listed only once
		default:
			main := len(problems)
			problems = append(problems, entry.problems...)
			problems[main].Reason = reason
		}
	}

	problems = append(problems, reported.degrading...)
	problems = slices.Concat(problems, unquoted(observed.PodProblems, problems), pauses(cl, observed), cephProblems(cl, observed))
	if field := unhandled.Blocking(&cl.Spec); field != nil && !cl.Spec.IsExternal() {
		problems = append(problems, cephv1.Problem{Reason: kit.ReasonInvalidSpec, Severity: cephv1.Blocked, Message: field.String()})
	}

	// An outage comes first, and a mere warning last. The others keep their order, in which causes precede their effects.
	rank := map[cephv1.Severity]int{cephv1.Outage: -1, cephv1.Warning: 1}
	slices.SortStableFunc(problems, func(a, b cephv1.Problem) int { return rank[a.Severity] - rank[b.Severity] })
	return work, problems
}

// pauses returns what the user has told the operator to leave alone.
func pauses(cl *cephv1.CephCluster, observed Observed) (problems []cephv1.Problem) {
	if len(observed.SkippedDeployments) > 0 {
		problems = append(problems, cephv1.Problem{
			Reason: kit.ReasonSkipped, Severity: cephv1.Blocked,
			Message: "the label " + names.DoNotReconcileLabel + " pauses Deployment " + kit.Few(observed.SkippedDeployments),
			Remedy:  advice.Do("remove it to resume"),
		})
	}
	if cl.Spec.CleanupPolicy.HasDataDirCleanPolicy() && !cl.Spec.IsExternal() {
		problems = append(problems, cephv1.Problem{
			Reason: kit.ReasonSkipped, Severity: cephv1.Warning, // the lifecycle component is blocked, and has the remedy
			Message: "only mons and disruption budgets are reconciled while spec.cleanupPolicy.confirmation is set",
		})
	}
	return problems
}

// cephProblems returns the problem of mons that do not answer, or one for each health check that Ceph rates as an error.
func cephProblems(cl *cephv1.CephCluster, observed Observed) (problems []cephv1.Problem) {
	// Unreachable mons are normal while a cluster is being created, that is, until its status has an observedGeneration.
	// A mon component that is blocked has the cause.
	isExplained := cl.Status.Components[names.ComponentMon].State == cephv1.ComponentBlocked
	if !observed.Reachable && cl.Status.ObservedGeneration > 0 && !isExplained {
		return []cephv1.Problem{unreachableMons(cl, observed)}
	}
	if observed.Health.Status != cephstatus.HealthErr {
		return nil
	}

	checks := healthDetails(observed.Health)
	for _, code := range slices.Sorted(maps.Keys(checks)) {
		if check := checks[code]; check.Severity == cephstatus.HealthErr {
			problems = append(problems, cephv1.Problem{
				Reason: "CephHealthError", Severity: cephv1.Blocked,
				Message: "Ceph reports HEALTH_ERR: " + code + " (" + check.Message + ")",
				Remedy:  cephhealth.Reported(code, check.Severity, check.Message).Remedy(cl.Namespace),
			})
		}
	}
	return problems
}
