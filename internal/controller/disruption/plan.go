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
	"github.com/castellan-storage/castellan/internal/budget"
	"github.com/castellan-storage/castellan/internal/ceph"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/cluster/pods"
	"github.com/castellan-storage/castellan/internal/daemons/rollout"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
	osdspec "github.com/castellan-storage/castellan/internal/osd/spec"
)

// pollIdle is how long an open PDB can miss an OSD that Ceph loses while its pod stays ready.
const pollIdle = 10 * time.Second

// drain is the state of an ongoing drain. It only serves the noout flag: the PDB does not depend on it.
type drain struct {
	// Domain holds the failure domains of the drained node, separated by spaces. It is "" without a drain.
	Domain string
	Since  time.Time
	// OwnsNoOut reports whether the operator owns their noout flags.
	OwnsNoOut bool
}

// parseDrain decodes the drain state. A start time that is invalid or in the future is treated as now.
func parseDrain(data map[string]string, now time.Time) drain {
	d := drain{Domain: data[keyDomain], OwnsNoOut: data[keyNoOut] == "true"}
	if d.Domain == "" {
		return drain{}
	}
	var err error
	d.Since, err = time.Parse(time.RFC3339, data[keySince])
	if err != nil || d.Since.After(now) {
		d.Since = now
	}
	return d
}

// Plan implements kit.Controller.
func (c *Controller) Plan(cl *cephv1.CephCluster, observed Observed) kit.Plan {
	settings := cl.Spec.DisruptionManagement
	e := observed.Evictions
	var p kit.Plan
	if settings.ManagePodBudgets {
		p = kit.Join(e.Plan, kit.Plan{Next: pollIdle})
	} else {
		e = budget.Evictions{NoOut: e.NoOut, Closed: readFailure(e)}
	}
	for _, pdb := range observed.PDBs {
		// The OSDs have one PDB, where a previous operator may have left more. Deletions follow the apply, so the
		// others go only once that PDB has taken their OSDs over.
		replaced := pdb.Name != budget.OSDPDB && len(e.Plan.Apply) > 0 && !observed.PDBUnwritable
		if replaced || !settings.ManagePodBudgets {
			p.Delete = append(p.Delete, &policyv1.PodDisruptionBudget{ObjectMeta: pdb})
		}
	}
	// The ledger is written after the PDB, because a conflict with a new grant must not keep the PDB open.
	for _, ledger := range observed.Ledger {
		p.Do = append(p.Do, kit.Apply{Object: ledger})
	}
	p = kit.Join(p, planDrain(cl, observed, e))
	p.Await(budgetWait(cl, observed.Holders, e))
	if _, err := regexp.Compile(settings.PGHealthyRegex); err != nil {
		// Not a terminal error, which would end the polling.
		p.Await(&kit.Wait{
			Reason:  kit.ReasonInvalidSpec,
			Message: "spec.disruptionManagement.pgHealthyRegex is ignored: " + err.Error(),
			Blocked: true,
			For:     budget.Poll,
		})
	}
	return p
}

// readFailure returns why Ceph could not be read, or nil. e.NoOut is nil in that case.
func readFailure(e budget.Evictions) *kit.Wait {
	if e.NoOut != nil {
		return nil
	}
	return e.Closed
}

// planDrain keeps Ceph from moving the data of a drained failure domain, until its OSDs are back or
// osdMaintenanceTimeout has passed.
func planDrain(cl *cephv1.CephCluster, observed Observed, e budget.Evictions) (p kit.Plan) {
	d := observed.Drain
	domains := strings.Fields(d.Domain)
	var flagged, downWithoutFlag []string
	allBack := true
	for _, domain := range domains {
		down := slices.Contains(e.Down, domain)
		allBack = allBack && !down
		if e.NoOut[domain] {
			flagged = append(flagged, domain)
		} else if down {
			downWithoutFlag = append(downWithoutFlag, domain)
		}
	}
	timedOut := observed.Now.Sub(d.Since) >= cl.Spec.DisruptionManagement.EffectiveOSDMaintenanceTimeout()
	// A new drain replaces one that has timed out, so that an OSD that never returns does not leave later drains without noout.
	stillDraining := slices.ContainsFunc(e.Draining, func(domain string) bool { return slices.Contains(domains, domain) })
	superseded := timedOut && !d.OwnsNoOut && !stillDraining
	mayRecordNew := d.Domain == "" || superseded
	flagsAreKnown := e.NoOut != nil
	if mayRecordNew && len(e.Draining) > 0 {
		// An existing flag is somebody else's.
		d = drain{Domain: e.Draining[0], Since: observed.Now, OwnsNoOut: !e.NoOut[e.Draining[0]]}
		if d.OwnsNoOut {
			ours := slices.DeleteFunc(slices.Clone(e.Draining), func(domain string) bool { return e.NoOut[domain] })
			d.Domain = strings.Join(ours, " ")
			p.Do = []kit.Action{cephosd.SetGroup("noout", ours...)}
		}
		p.Events = []kit.Event{{Reason: "DrainStarted", Message: "OSDs of " + d.Domain + " are being evicted; other failure domains wait until Ceph has recovered"}}
	} else if d.Domain != "" && flagsAreKnown {
		switch {
		case d.OwnsNoOut && len(flagged) > 0 && (allBack || timedOut):
			p.Do = []kit.Action{cephosd.UnsetGroup("noout", flagged...)}
		case allBack:
			p.Events = []kit.Event{{Reason: "DrainFinished", Message: "the drain of " + d.Domain + " is over"}}
			d = drain{}
		case timedOut:
			d.OwnsNoOut = false // the flag has been cleared, so one that is set later is somebody else's
		case d.OwnsNoOut && len(downWithoutFlag) > 0:
			p.Do = []kit.Action{cephosd.SetGroup("noout", downWithoutFlag...)}
		}
	}
	p.Apply, p.Delete = saveDrain(cl, d, observed.HasStateMap)
	return p
}

// saveDrain returns the change to StateMap that stores d. Without a drain, an existing ConfigMap is emptied,
// or deleted if the PDBs are not managed.
func saveDrain(cl *cephv1.CephCluster, d drain, hasStateMap bool) (toApply, toDelete []kit.Object) {
	cm := &corev1.ConfigMap{
		ObjectMeta: metav1.ObjectMeta{Name: StateMap, Namespace: cl.Namespace, OwnerReferences: []metav1.OwnerReference{pods.Owner(cl)}},
		Data:       map[string]string{keyDomain: "", keySince: "", keyNoOut: ""},
	}
	switch {
	case d.Domain != "":
		cm.Data = map[string]string{keyDomain: d.Domain, keySince: d.Since.UTC().Format(time.RFC3339), keyNoOut: strconv.FormatBool(d.OwnsNoOut)}
		return []kit.Object{cm}, nil
	case hasStateMap && cl.Spec.DisruptionManagement.ManagePodBudgets:
		return []kit.Object{cm}, nil
	case hasStateMap:
		return nil, []kit.Object{cm}
	}
	return nil, nil
}

// budgetWait says who holds the budget and who waits for it. It returns nil at rest.
func budgetWait(cl *cephv1.CephCluster, holders []string, e budget.Evictions) *kit.Wait {
	w := kit.Wait{Reason: budget.ReasonHeld, For: budget.Poll}
	waiting := waiters(cl, e)
	if len(e.Draining) > 0 {
		holders = append(slices.Clip(holders), "the drain of "+kit.Few(e.Draining))
		w.Reason = "Draining"
	}
	restarting := cl.Status.Components[names.ComponentOSD].Reason == rollout.ReasonRestarting
	// The rollout's grant ends with the ready pod, which is before Ceph has recovered.
	if len(holders) == 0 && e.Closed != nil && restarting {
		holders = []string{rollout.Holder}
	}
	var parts []string
	if len(holders) > 0 {
		parts = append(parts, "the disruption budget is held by "+kit.Few(holders))
	}
	if len(waiting) > 0 {
		parts = append(parts, "waiting: "+kit.Few(waiting))
	}
	cause := cmp.Or(e.Blocked, e.Closed)
	switch {
	case len(e.Draining) > 0 && e.Blocked == nil:
		parts = append(parts, "only OSDs of "+kit.Few(e.Draining)+" may be evicted")
	case cause != nil:
		held := "no OSD may be evicted: "
		if e.Offered != "" {
			held = "only OSDs of node " + e.Offered + " may be evicted: "
		}
		parts = append(parts, held+cause.Message)
		w.Hint = cause.Hint
		w.Object = cause.Object
		w.Blocked = cause.Blocked
		drainWaits := e.Blocked != nil && len(e.Waiting) > 0
		if len(holders) == 0 || drainWaits {
			w.Reason = cause.Reason
		}
	}
	if len(parts) == 0 {
		return nil
	}
	if len(waiting) == 0 && len(holders) == 0 && e.Offered == "" {
		w.For = pollIdle // a cordon triggers a reconcile, and a recovery can take days
	}
	w.Message = strings.Join(parts, "; ")
	return &w
}

// waiters collects the refusals that the other controllers have reported, and the nodes that cannot be drained.
func waiters(cl *cephv1.CephCluster, e budget.Evictions) (list []string) {
	for _, node := range e.Waiting {
		list = append(list, "the drain of node "+node)
	}
	for _, daemons := range []string{names.ComponentMon, names.ComponentMgr, names.ComponentOSD} {
		if budget.Refused(cl.Status.Components[daemons].Reason) {
			list = append(list, "the update of the "+daemons+" daemons")
		}
	}
	if s := cl.Status.CephStorage; s != nil {
		for _, r := range s.Replacements {
			if budget.Refused(r.Reason) {
				list = append(list, "the "+osdspec.Operation(r.Operation).Noun()+" of "+ceph.OSDName(r.ID))
			}
		}
	}
	return list
}

// Teardown implements kit.Controller. The PDBs and drain state are garbage-collected.
func (*Controller) Teardown(*cephv1.CephCluster, Observed) kit.Plan { return kit.Plan{} }
