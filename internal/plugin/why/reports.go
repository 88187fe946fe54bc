package why

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/util/duration"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/budget"
	"github.com/castellan-storage/castellan/internal/daemons/rollout"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
	osdspec "github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/plugin"
)

// componentSubjects names what each of the operator's components looks after, because users do not know the components.
// The reports of the others, and all conditions, are about the CephCluster itself.
var componentSubjects = map[string]string{
	names.ComponentMon:          "mons",
	names.ComponentMgr:          "mgrs",
	names.ComponentProvisioning: "new OSDs",
	names.ComponentOSD:          "OSDs",
	names.ComponentCSI:          "CSI",
	names.ComponentConfig:       "Ceph's settings",
	names.ComponentNetwork:      "network",
	names.ComponentStretch:      "stretch mode",
	names.ComponentNodeDaemons:  "monitoring",
	names.ComponentDisruption:   "drains and restarts",
	names.ComponentOSDSettings:  "OSD settings",
	names.ComponentEncryption:   "encryption",
	names.ComponentCephx:        "cephx keys",
}

// routine reports whether unfinished work is only a warning: the cluster has been ready, and needs nobody's help.
func routine(cl *cephv1.CephCluster) bool {
	return cl.Status.ObservedGeneration > 0 && plugin.FindReport(cl, names.ConditionDegraded) == nil
}

// reportedProblem states one of the operator's reports as a problem.
func reportedProblem(cl *cephv1.CephCluster, report plugin.Report) *Finding {
	f := about(cmp.Or(componentSubjects[report.Source], kit.Name(cl)))
	f.is(Problem, "%s", report.Message).withReason(cmp.Or(report.Reason, report.Source)).advises(cl.Namespace, report.Hint)
	f.effect = effectOfReport(report)

	// A repair of the mons pauses every component, and each reports that.
	f.fact = "report " + report.Source
	if report.Reason == access.ReasonMonRepair {
		f.Subject = kit.Name(cl)
		f.fact = "report " + report.Reason
	}
	return f
}

// effectOfReport says how a report appears among the effects of its cause.
func effectOfReport(report plugin.Report) effect {
	switch {
	case slices.Contains([]string{names.ConditionOSDsUp, names.ConditionOSDReplacement, names.ConditionOSDRemoval}, report.Source):
		return effect{hidden: true} // the OSDs are listed themselves
	case report.Source == names.ConditionReady, report.Source == names.ConditionDegraded:
		return effect{hidden: true} // they quote their cause
	case report.Reason == rollout.ReasonOrder:
		return effect{message: "not upgraded yet"}
	case report.Reason == rollout.ReasonNotRecovered:
		return effect{message: "their update has stopped, because " + report.Object + " has not come back from it"}
	case report.Reason == "MonOutOfQuorum":
		return effect{message: report.Message, covers: "mon."}
	case report.Source == names.ComponentDisruption:
		// The message ends with the reason for the refusal, which would retell the cause.
		const refusal = "may be evicted"
		if who, _, refused := strings.Cut(report.Message, refusal); refused {
			return effect{message: who + refusal}
		}
	}
	return effect{message: report.Message}
}

// reportFinding states one of the operator's reports, without its causes.
func reportFinding(cl *cephv1.CephCluster, report plugin.Report) *Finding {
	f := reportedProblem(cl, report)

	waiting := report.Waiting || report.Reason == "SpecChanged"
	stopsNothing := report.Source == names.ComponentNodeDaemons || report.Source == names.ConditionCephReleaseOld
	if (waiting && routine(cl)) || stopsNothing {
		f.State = Warning
	}

	switch {
	case report.Source == names.ConditionCephReleaseOld && cl.Spec.IsExternal():
		f.doInstead(askProvider)
	case report.Source == names.ConditionCephReleaseOld:
		f.do("change the image as in " + names.DocsURL + "operations/upgrading.md")
	case report.Reason == kit.ReasonInvalidSpec:
		f.State = Problem
		f.do("correct that field%s", whereToEdit(cl, "CephCluster"))
	case report.Reason == rollout.ReasonRestarting:
		f.do("wait while the operator restarts them; to follow that: kubectl castellan -n %s status --watch", cl.Namespace)
	}
	return f
}

// report explains one of the operator's reports.
func (q *inquiry) report(cl *cephv1.CephCluster, r plugin.Report) *Finding {
	f := reportFinding(cl, r)
	namespace := cl.Namespace

	// The cases for a reason come first, because they are more specific than those for a source.
	switch {
	case r.Reason == "NoOSDs":
		f.needs(q.wastedDisks(namespace)...)
		if len(f.DependsOn) == 0 {
			f.needs(q.nodesWithoutDisks(namespace)...)
		}
	case saysMoreThanThePod(r.Reason):
		return f
	case r.Reason == rollout.ReasonNotRecovered:
		// The daemon's pod says what fails, and only the report knows that an edit has caused it.
		f.effect.tip = f.Remedy
		if kind, id, _ := strings.Cut(r.Object, "."); slices.Contains(daemonTypes(), kind) {
			f.needs(q.daemon(namespace, kind, id).unlessOK())
		}
	case r.Reason == rollout.ReasonOrder:
		f.needs(asCausesOf(f.State, q.earlierRollouts(cl, r.Source))...)
	case r.Source == names.ComponentMon:
		f.needs(q.down(namespace, "mon")...)
	case r.Source == names.ComponentMgr, r.Source == names.ConditionMgrUnschedulable:
		f.needs(q.down(namespace, "mgr")...)
	case r.Source == names.ComponentOSD, r.Source == names.ConditionOSDsUp:
		f.needs(q.down(namespace, "osd")...)
	case r.Source == names.ComponentDisruption:
		f.needs(q.closedBudget(cl, r, f.State)...)
	case r.Source == names.ConditionOSDReplacement, r.Source == names.ConditionOSDRemoval:
		f.needs(q.replacements(cl, func(f *Finding) *Finding { return f })...)
	case r.Reason == "PodNotRunning" && r.Source != names.ComponentNodeDaemons:
		f.needs(q.deniedDaemons(f, namespace)...).needs(q.troubledDaemons(f, namespace)...)
	}
	return f
}

func saysMoreThanThePod(reason string) bool {
	return strings.HasPrefix(reason, "MonStore") ||
		slices.Contains([]string{kit.ReasonInvalidSpec, access.ReasonMonRepair, "MonAddressChanged", "OSDDestroyed", "OSDPurged"}, reason)
}

// reportedCause returns the report that explains why a daemon does not run better than its pod can, or nil.
func (q *inquiry) reportedCause(namespace, daemon string) *Finding {
	cl := q.cephCluster(namespace)
	if cl == nil {
		return nil
	}

	for _, r := range plugin.Reports(cl) {
		if r.Object == daemon && saysMoreThanThePod(r.Reason) {
			return reportedProblem(cl, r)
		}
	}
	return nil
}

// monRepair returns the operator's report that the mons are being repaired, or nil. They are then stopped on purpose.
func (q *inquiry) monRepair(namespace string) *Finding {
	cl := q.cephCluster(namespace)
	if cl == nil {
		return nil
	}

	for _, r := range plugin.Reports(cl) {
		if r.Reason == access.ReasonMonRepair {
			return reportedProblem(cl, r)
		}
	}
	return nil
}

// rolloutOrder has the components that restart daemons, in the order of an upgrade.
var rolloutOrder = []string{names.ComponentMon, names.ComponentMgr, names.ComponentOSD}

// earlierRollouts explains the unfinished components whose daemons are upgraded before those of a component.
func (q *inquiry) earlierRollouts(cl *cephv1.CephCluster, component string) (findings []*Finding) {
	for _, earlier := range rolloutOrder {
		if earlier == component {
			break
		}
		if r := plugin.FindReport(cl, earlier); r != nil {
			findings = append(findings, q.report(cl, *r))
		}
	}
	return findings
}

// closedBudget explains why the disruption budget lets no OSD stop. state is that of the budget's report.
func (q *inquiry) closedBudget(cl *cephv1.CephCluster, r plugin.Report, state State) (causes []*Finding) {
	// A lost key keeps the budget closed, even after the OSDs that are down have returned.
	if keys := plugin.FindReport(cl, names.ComponentEncryption); keys != nil && r.Reason == budget.ReasonKey {
		return asCausesOf(state, []*Finding{q.report(cl, *keys)})
	}
	if down := q.down(cl.Namespace, "osd"); len(down) > 0 {
		return down
	}

	switch r.Reason {
	case budget.ReasonOSD, budget.ReasonNotClean:
		causes = q.uncleanPools(cl.Namespace)
	case budget.ReasonCheckFailed:
		if mgr := q.mgr(cl.Namespace); mgr != nil {
			causes = append(causes, mgr)
		}
	case budget.ReasonHeld:
		holding := []string{rollout.ReasonRestarting, rollout.ReasonNotRecovered}
		for _, component := range rolloutOrder {
			if holder := plugin.FindReport(cl, component); holder != nil && slices.Contains(holding, holder.Reason) {
				causes = append(causes, q.report(cl, *holder))
			}
		}
	}
	return asCausesOf(state, causes)
}

// replacements explains the replacements, removals and migrations of a cluster. Each finding passes through judge.
func (q *inquiry) replacements(cl *cephv1.CephCluster, judge func(*Finding) *Finding) []*Finding {
	return follow(plugin.ReplacementsOf(cl), func(r cephv1.OSDReplacement) *Finding { return judge(q.replacement(cl.Namespace, r)) })
}

// phaseWords describes the phases in which an operation is not simply under way.
var phaseWords = map[cephv1.OSDReplacementPhase]string{
	cephv1.OSDReplacementAccepted:     "is waiting",
	cephv1.OSDReplacementReadyForSwap: "is waiting",
	cephv1.OSDReplacementCancelling:   "is being cancelled",
	cephv1.OSDReplacementAbandoning:   "is being abandoned",
	cephv1.OSDReplacementRefused:      "is refused",
}

// replacement explains an OSD that is being replaced, removed or migrated.
func (q *inquiry) replacement(namespace string, entry cephv1.OSDReplacement) *Finding {
	f := about(fmt.Sprint("osd.", entry.ID))
	if entry.Node != "" {
		f.title = f.Subject + " on node " + entry.Node
	}

	operation := osdspec.Operation(entry.Operation)
	progress := cmp.Or(phaseWords[entry.Phase], "is under way")
	if !entry.Since.IsZero() {
		progress += " (for " + duration.HumanDuration(q.Now().Sub(entry.Since.Time)) + ")"
	}
	if entry.Progress != "" {
		progress += ", " + entry.Progress
	}

	waitingFor, hint := cephv1.SplitHint(entry.WaitingFor)
	f.is(Problem, "its %s %s: %s", operation.Noun(), progress, waitingFor).withReason(string(entry.Phase))

	// A hint of the operator comes first, because it knows more.
	f.advises(namespace, hint)
	switch {
	case entry.Phase == cephv1.OSDReplacementRefused:
		return f.do("withdraw the request: kubectl castellan -n %s osd %s cancel %d", namespace, operation.Verb(), entry.ID)
	case entry.Reason == "AwaitingSwap":
		return f.do("insert the blank disk, and the rebuild starts by itself")
	}
	return f.do("once that is over, the operator continues by itself")
}
