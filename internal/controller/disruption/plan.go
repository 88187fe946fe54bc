package disruption

import (
	"cmp"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/budget"
	"github.com/castellan-storage/castellan/internal/ceph"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/cluster/noout"
	"github.com/castellan-storage/castellan/internal/cluster/pods"
	"github.com/castellan-storage/castellan/internal/daemons/rollout"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
	osdspec "github.com/castellan-storage/castellan/internal/osd/spec"
)

// pollIdle is the time between reconciles while nobody waits. If Ceph loses an OSD whose pod stays ready, no event reports
// that, so the PDB may stay open for this long.
const pollIdle = 10 * time.Second

// drain is the state of an ongoing drain. It only serves the noout flag: the PDB does not depend on it.
type drain struct {
	// Domain holds the failure domains of the drained node, separated by spaces. It is "" without a drain.
	Domain string
	Since  time.Time
	// OwnsNoOut is true if the operator set the noout flags of these domains, and must remove them. Other flags are left alone.
	OwnsNoOut bool
}

// parseDrain decodes the drain state. A start time that is invalid or in the future is treated as now.
func parseDrain(data map[string]string, now time.Time) drain {
	state := drain{Domain: data[keyDomain], OwnsNoOut: data[keyNoOut] == "true"}
	if state.Domain == "" {
		return drain{}
	}

	var err error
	state.Since, err = time.Parse(time.RFC3339, data[keySince])
	if err != nil || state.Since.After(now) {
		state.Since = now
	}
	return state
}

// Plan implements kit.Controller.
func (c *Controller) Plan(cl *cephv1.CephCluster, observed Observed) kit.Plan {
	settings := cl.Spec.DisruptionManagement
	evictions := observed.Evictions

	// If the PDBs are not managed, evictions is reduced to the noout flags and a failure to read them. With no domain listed
	// as down, planDrain then ends a recorded drain.
	var plan kit.Plan
	if observed.ManagesPDBs {
		plan = kit.Join(evictions.Plan, kit.Plan{Next: pollIdle})
	} else {
		evictions = budget.Evictions{NoOut: evictions.NoOut, Closed: readFailure(evictions)}
	}

	for _, pdb := range observed.PDBs {
		// The OSDs have a single PDB, but a former operator may have left more. kit runs deletions after applies, so the
		// other PDBs go only once the operator's PDB covers their OSDs.
		replaced := pdb.Name != budget.OSDPDB && len(evictions.Plan.Apply) > 0 && !observed.PDBUnwritable
		if replaced || !observed.ManagesPDBs {
			plan.Delete = append(plan.Delete, &policyv1.PodDisruptionBudget{ObjectMeta: pdb})
		}
	}

	// The ledger is written after the PDB, because a conflict with a new grant must not keep the PDB open.
	for _, ledger := range observed.Ledger {
		plan.Do = append(plan.Do, kit.Apply{Object: ledger})
	}

	plan = kit.Join(plan, planDrain(cl, observed, evictions))
	plan.Await(budgetWait(cl, observed.Holders, evictions))
	plan.Conditions = append(plan.Conditions, unguardedCondition(settings, observed))

	if _, err := regexp.Compile(settings.PGHealthyRegex); err != nil {
		// This is a wait and not a terminal error, because such an error would end the polling that keeps the PDB current.
		plan.Await(&kit.Wait{
			Reason:   kit.ReasonInvalidSpec,
			Message:  "spec.disruptionManagement.pgHealthyRegex is ignored: " + err.Error(),
			Severity: cephv1.Blocked,
			For:      budget.Poll,
		})
	}
	return plan
}

// unguardedCondition reports that nothing holds up a drain, unless the user has chosen that.
func unguardedCondition(settings cephv1.DisruptionManagementSpec, observed Observed) kit.Condition {
	if observed.ManagesPDBs || settings.ManagePodBudgets != nil {
		return kit.Condition{Type: names.ConditionDrainsUnguarded}
	}
	return kit.Reporting(names.ConditionDrainsUnguarded, cephv1.Problem{
		Reason: "NoPodBudgets", Severity: cephv1.Warning,
		Message: "nothing holds up a node drain, so two drains in a row can stop all I/O",
		Remedy:  advice.Do("set spec.disruptionManagement.managePodBudgets to true, or to false to accept that"),
	})
}

// readFailure returns why Ceph could not be read, or nil. evictions.NoOut is nil if it could not.
func readFailure(evictions budget.Evictions) *kit.Wait {
	if evictions.NoOut != nil {
		return nil
	}
	return evictions.Closed
}

// planDrain sets noout on a drained failure domain, which keeps Ceph from moving its data, until its OSDs are back or
// osdMaintenanceTimeout has passed. It either records a new drain or continues the recorded one. While Ceph cannot be
// read, the record stays as it is.
func planDrain(cl *cephv1.CephCluster, observed Observed, evictions budget.Evictions) (plan kit.Plan) {
	state := observed.Drain
	domains := strings.Fields(state.Domain)
	allBack := !slices.ContainsFunc(domains, func(domain string) bool { return slices.Contains(evictions.Down, domain) })

	timedOut := observed.Now.Sub(state.Since) >= cl.Spec.DisruptionManagement.EffectiveOSDMaintenanceTimeout()

	// A new drain replaces one that has timed out, so that an OSD that never returns does not leave later drains without noout.
	stillDraining := slices.ContainsFunc(evictions.Draining, func(domain string) bool { return slices.Contains(domains, domain) })
	superseded := timedOut && !state.OwnsNoOut && !stillDraining
	mayRecordNew := state.Domain == "" || superseded
	flagsAreKnown := evictions.NoOut != nil

	if mayRecordNew && len(evictions.Draining) > 0 {
		// A drain begins.
		var flags []noout.Flag
		for _, domain := range evictions.Draining {
			flags = append(flags, noout.Flag{Who: domain, Set: evictions.NoOut[domain], Desired: true})
		}
		changes := noout.Plan(flags)

		// The record has one OwnsNoOut for all its domains. If the first domain's flag is the operator's, the record lists
		// the domains whose flags the operator sets. Otherwise it lists only the first domain, and no flag is set.
		// kit writes the record before it runs the command.
		state = drain{Domain: evictions.Draining[0], Since: observed.Now, OwnsNoOut: slices.Contains(changes.Record, evictions.Draining[0])}
		if state.OwnsNoOut {
			state.Domain = strings.Join(changes.Record, " ")
			plan.Do = []kit.Action{cephosd.SetGroup("noout", changes.Set...)}
		}
		message := "OSDs of " + state.Domain + " are being evicted; other failure domains wait until Ceph has recovered"
		plan.Events = []kit.Event{{Reason: "DrainStarted", Message: message}}
	} else if state.Domain != "" && flagsAreKnown {
		// The recorded drain continues or ends. The flags of a node's domains are cleared together, once all its OSDs are back.
		var flags []noout.Flag
		for _, domain := range domains {
			desired := state.OwnsNoOut && !timedOut && slices.Contains(evictions.Down, domain)
			flags = append(flags, noout.Flag{Who: domain, Set: evictions.NoOut[domain], Recorded: state.OwnsNoOut, Desired: desired, Down: !allBack, TimedOut: timedOut})
		}
		changes := noout.Plan(flags)

		// The order matters: the flags are removed first, and the record changes only when a later reconcile finds them gone.
		switch {
		case len(changes.Unset) > 0:
			plan.Do = []kit.Action{cephosd.UnsetGroup("noout", changes.Unset...)}
		case allBack:
			plan.Events = []kit.Event{{Reason: "DrainFinished", Message: "the drain of " + state.Domain + " is over"}}
			state = drain{}
		case timedOut:
			state.OwnsNoOut = false // the flag has been cleared, so one that is set later is somebody else's
		case len(changes.Set) > 0:
			// The flag is missing, as after a crash between the record and the command.
			plan.Do = []kit.Action{cephosd.SetGroup("noout", changes.Set...)}
		}
	}

	plan.Apply, plan.Delete = saveDrain(cl, state, observed)
	return plan
}

// saveDrain returns the change to StateMap that stores state. Without a drain, an existing ConfigMap is emptied, or deleted
// if the PDBs are not managed.
func saveDrain(cl *cephv1.CephCluster, state drain, observed Observed) (toApply, toDelete []kit.Object) {
	stateMap := &corev1.ConfigMap{
		Name: StateMap, Namespace: cl.Namespace, OwnerReferences: []metav1.OwnerReference{pods.Owner(cl)},
		Data: map[string]string{keyDomain: "", keySince: "", keyNoOut: ""},
	}

	switch {
	case state.Domain != "":
		stateMap.Data = map[string]string{keyDomain: state.Domain, keySince: state.Since.UTC().Format(time.RFC3339), keyNoOut: strconv.FormatBool(state.OwnsNoOut)}
		return []kit.Object{stateMap}, nil
	case observed.HasStateMap && observed.ManagesPDBs:
		return []kit.Object{stateMap}, nil
	case observed.HasStateMap:
		return nil, []kit.Object{stateMap}
	}
	return nil, nil
}

// budgetWait returns the wait that reports who holds the disruption budget, who waits for it, and which OSDs may be evicted.
// It returns nil if nobody holds or waits, and any OSD may be evicted.
func budgetWait(cl *cephv1.CephCluster, holders []string, evictions budget.Evictions) *kit.Wait {
	wait := kit.Wait{Reason: budget.ReasonHeld, For: budget.Poll}
	waiting := waiters(cl, evictions)
	if len(evictions.Draining) > 0 {
		holders = append(slices.Clip(holders), "the drain of "+kit.Few(evictions.Draining))
		wait.Reason = "Draining"
	}

	// The rollout's grant ends when its pod is ready, which is before Ceph has recovered. Until then the rollout is still
	// named as the holder.
	restarting := cl.Status.Components[names.ComponentOSD].Reason == rollout.ReasonRestarting
	if len(holders) == 0 && evictions.Closed != nil && restarting {
		holders = []string{rollout.Holder}
	}

	var parts []string
	if len(holders) > 0 {
		parts = append(parts, "the disruption budget is held by "+kit.Few(holders))
	}
	if len(waiting) > 0 {
		parts = append(parts, "waiting: "+kit.Few(waiting))
	}

	// A drain that has begun and may go on needs no explanation. Every other limit on evictions is reported with its cause.
	cause := cmp.Or(evictions.Blocked, evictions.Closed)
	switch {
	case len(evictions.Draining) > 0 && evictions.Blocked == nil:
		parts = append(parts, "only OSDs of "+kit.Few(evictions.Draining)+" may be evicted")
	case cause != nil:
		restriction := "no OSD may be evicted: "
		if evictions.Offered != "" {
			restriction = "only OSDs of node " + evictions.Offered + " may be evicted: "
		}
		parts = append(parts, restriction+cause.Message)
		wait.Remedy = cause.Remedy
		wait.Subject = cause.Subject
		wait.Severity = cause.Severity

		// The wait takes the cause's reason if nobody holds the budget, or if a cordoned node is refused for a cause of its own.
		drainWaits := evictions.Blocked != nil && len(evictions.Waiting) > 0
		if len(holders) == 0 || drainWaits {
			wait.Reason = cause.Reason
		}
	}

	if len(parts) == 0 {
		return nil
	}

	// Nobody is waiting, so slow polling is enough: a recovery can take days, and a cordon triggers a reconcile anyway.
	if len(waiting) == 0 && len(holders) == 0 && evictions.Offered == "" {
		wait.For = pollIdle
		wait.Subject = "" // the plugin then leaves the report out
	}

	wait.Subject = cmp.Or(slices.Concat([]string{wait.Subject}, waiting, holders)...)
	wait.Message = strings.Join(parts, "; ")
	return &wait
}

// waiters collects the refusals that the other controllers have reported, and the nodes that cannot be drained.
func waiters(cl *cephv1.CephCluster, evictions budget.Evictions) (list []string) {
	for _, node := range evictions.Waiting {
		list = append(list, "the drain of node "+node)
	}

	for _, daemons := range []string{names.ComponentMon, names.ComponentMgr, names.ComponentOSD} {
		if budget.Refused(cl.Status.Components[daemons].Reason) {
			list = append(list, "the update of the "+daemons+" daemons")
		}
	}

	if storage := cl.Status.CephStorage; storage != nil {
		for _, replacement := range storage.Replacements {
			if budget.Refused(replacement.Reason) {
				list = append(list, "the "+osdspec.Operation(replacement.Operation).Noun()+" of "+ceph.OSDName(replacement.ID))
			}
		}
	}
	return list
}

// Teardown implements kit.Controller. The PDBs and drain state are garbage-collected.
func (*Controller) Teardown(*cephv1.CephCluster, Observed) kit.Plan { return kit.Plan{} }
