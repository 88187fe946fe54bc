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

// This file turns the operator's reports into findings. A report is a component in the status of a CephCluster that is not
// done, or a condition that is a problem.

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

// needsNoHelp reports whether the cluster has been ready before, and needs nobody's help now. Work that is unfinished is then
// only a warning.
func needsNoHelp(cl *cephv1.CephCluster) bool {
	return cl.Status.ObservedGeneration > 0 && plugin.FindReport(cl, names.ConditionDegraded) == nil
}

// reportedProblem states one of the operator's reports as a problem.
func reportedProblem(cl *cephv1.CephCluster, report plugin.Report) *Finding {
	f := newFinding(cmp.Or(componentSubjects[report.Source], kit.Name(cl)))
	f.is(Problem, "%s", report.Message).withReason(cmp.Or(report.Reason, report.Source)).suggestHint(cl.Namespace, report.Hint)
	f.effect = effectOfReport(report)

	// Each source is one cause. A repair of the mons is the exception: it pauses every component, and their reports are
	// merged.
	f.causeKey = "report " + report.Source
	if report.Reason == access.ReasonMonRepair {
		f.Subject = kit.Name(cl)
		f.causeKey = "report " + report.Reason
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
		return effect{message: report.Message, supersedesPrefix: "mon."}
	case report.Source == names.ComponentDisruption:
		// The message ends with the reason for the refusal, which would retell the cause.
		const refusal = "may be evicted"
		if who, _, refused := strings.Cut(report.Message, refusal); refused {
			return effect{message: who + refusal}
		}
	}
	return effect{message: report.Message}
}

// reportFinding states one of the operator's reports, without its causes. Unlike reportedProblem, it makes a warning of a
// report that does no harm, and adds the remedies that the operator does not give.
func reportFinding(cl *cephv1.CephCluster, report plugin.Report) *Finding {
	f := reportedProblem(cl, report)

	waiting := report.Waiting || report.Reason == "SpecChanged"
	stopsNothing := report.Source == names.ComponentNodeDaemons || report.Source == names.ConditionCephReleaseOld
	if (waiting && needsNoHelp(cl)) || stopsNothing {
		f.State = Warning
	}

	switch {
	case report.Source == names.ConditionCephReleaseOld && cl.Spec.IsExternal():
		f.replaceRemedy(askProvider)
	case report.Source == names.ConditionCephReleaseOld:
		f.suggest("change the image as in " + names.DocsURL + "operations/upgrading.md")
	case report.Reason == kit.ReasonInvalidSpec:
		f.State = Problem
		f.suggest("correct that field%s", whereToEdit(cl, "CephCluster"))
	case report.Reason == rollout.ReasonRestarting:
		f.suggest("wait while the operator restarts them; to follow that: kubectl castellan -n %s status --watch", cl.Namespace)
	}
	return f
}

// explainReport explains one of the operator's reports, with the daemons, disks or other reports that cause it.
func (q *inquiry) explainReport(cl *cephv1.CephCluster, r plugin.Report) *Finding {
	f := reportFinding(cl, r)
	namespace := cl.Namespace

	// The cases for a reason come first, because they are more specific than those for a source.
	switch {
	case r.Reason == "NoOSDs":
		f.needs(q.unusedSelectedDisks(namespace)...)
		if len(f.DependsOn) == 0 {
			f.needs(q.nodesWithoutDisks(namespace)...)
		}
	case saysMoreThanThePod(r.Reason):
		return f
	case r.Reason == rollout.ReasonNotRecovered:
		// The daemon's pod says what fails, and only the report knows that an edit has caused it.
		f.effect.tip = f.Remedy
		if kind, id, _ := strings.Cut(r.Object, "."); slices.Contains(daemonTypes(), kind) {
			f.needs(q.daemon(namespace, kind, id).nilIfOK())
		}
	case r.Reason == rollout.ReasonOrder:
		f.needs(asCausesOf(f.State, q.earlierRollouts(cl, r.Source))...)
	case r.Source == names.ComponentMon:
		f.needs(q.downDaemons(namespace, "mon")...)
	case r.Source == names.ComponentMgr, r.Source == names.ConditionMgrUnschedulable:
		f.needs(q.downDaemons(namespace, "mgr")...)
	case r.Source == names.ComponentOSD, r.Source == names.ConditionOSDsUp:
		f.needs(q.downDaemons(namespace, "osd")...)
	case r.Source == names.ComponentDisruption:
		f.needs(q.causesOfClosedBudget(cl, r, f.State)...)
	case r.Source == names.ConditionOSDReplacement, r.Source == names.ConditionOSDRemoval:
		f.needs(q.replacements(cl, func(f *Finding) *Finding { return f })...)
	case r.Reason == "PodNotRunning" && r.Source != names.ComponentNodeDaemons:
		f.needs(q.deniedDaemons(f, namespace)...).needs(q.troubledDaemons(f, namespace)...)
	}
	return f
}

// saysMoreThanThePod reports whether a report with this reason explains a daemon that does not run better than its pod's
// status and log do.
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
			findings = append(findings, q.explainReport(cl, *r))
		}
	}
	return findings
}

// causesOfClosedBudget explains why the disruption budget lets no OSD stop. state is that of the budget's report.
func (q *inquiry) causesOfClosedBudget(cl *cephv1.CephCluster, r plugin.Report, state State) (causes []*Finding) {
	// A lost key keeps the budget closed, even after the OSDs that are down have returned.
	if keys := plugin.FindReport(cl, names.ComponentEncryption); keys != nil && r.Reason == budget.ReasonKey {
		return asCausesOf(state, []*Finding{q.explainReport(cl, *keys)})
	}
	if down := q.downDaemons(cl.Namespace, "osd"); len(down) > 0 {
		return down
	}

	switch r.Reason {
	case budget.ReasonOSD, budget.ReasonNotClean:
		causes = q.uncleanPools(cl.Namespace)
	case budget.ReasonCheckFailed:
		if mgr := q.mgrProblem(cl.Namespace); mgr != nil {
			causes = append(causes, mgr)
		}
	case budget.ReasonHeld:
		holding := []string{rollout.ReasonRestarting, rollout.ReasonNotRecovered}
		for _, component := range rolloutOrder {
			if holder := plugin.FindReport(cl, component); holder != nil && slices.Contains(holding, holder.Reason) {
				causes = append(causes, q.explainReport(cl, *holder))
			}
		}
	}
	return asCausesOf(state, causes)
}

// replacements explains the replacements, removals and migrations of a cluster. adjust is applied to each finding, for
// example to make a warning of it.
func (q *inquiry) replacements(cl *cephv1.CephCluster, adjust func(*Finding) *Finding) []*Finding {
	return explainFew(plugin.ReplacementsOf(cl), func(r cephv1.OSDReplacement) *Finding { return adjust(q.replacement(cl.Namespace, r)) })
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
	f := newFinding(fmt.Sprint("osd.", entry.ID))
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
	f.suggestHint(namespace, hint)
	switch {
	case entry.Phase == cephv1.OSDReplacementRefused:
		return f.suggest("withdraw the request: kubectl castellan -n %s osd %s cancel %d", namespace, operation.Verb(), entry.ID)
	case entry.Reason == "AwaitingSwap":
		return f.suggest("insert the blank disk, and the rebuild starts by itself")
	}
	return f.suggest("once that is over, the operator continues by itself")
}
