package why

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/util/duration"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/budget"
	"github.com/castellan-storage/castellan/internal/daemons/rollout"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	osdspec "github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/plugin"
)

// This file turns the operator's reports into findings. A report is an entry of status.problems of a CephCluster.

// reportsOf returns the problems of a cluster's components, in the order in which those start, and then those of its conditions.
// It leaves out the settings without effect, which say nothing about the cluster's health.
func reportsOf(cl *cephv1.CephCluster) []cephv1.Problem {
	leftOut := []string{names.ConditionCephxKeysRotated, names.ConditionSettingsIgnored, names.ConditionOSDSettingsPending,
		names.ConditionProgressing, names.ConditionStopped, names.ConditionNodeMaintenance}
	problems := slices.DeleteFunc(kube.Problems(cl), func(p cephv1.Problem) bool { return slices.Contains(leftOut, p.Type) })

	position := func(p cephv1.Problem) int { return slices.Index(append(names.Components(), p.Type), p.Type) }
	slices.SortStableFunc(problems, func(a, b cephv1.Problem) int { return position(a) - position(b) })
	return problems
}

// findReport returns the main problem of a component or condition, or nil. The cluster may be nil.
func findReport(cl *cephv1.CephCluster, source string) *cephv1.Problem {
	if cl == nil {
		return nil
	}
	if problems := plugin.ProblemsOf(cl, source); len(problems) > 0 {
		return &problems[0]
	}
	return nil
}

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
	return cl.Status.ObservedGeneration > 0 && findReport(cl, names.ConditionDegraded) == nil
}

// reportedProblem states one of the operator's reports as a problem.
func reportedProblem(cl *cephv1.CephCluster, report cephv1.Problem) *Finding {
	f := newFinding(cmp.Or(componentSubjects[report.Type], kit.Name(cl)))
	f.setFromOperator(Problem, report).withReason(cmp.Or(report.Reason, report.Type))
	f.effect = effectOfReport(report)

	// Each problem is one cause. A repair of the mons is the exception: it pauses every component, and their reports are
	// merged.
	f.causeKey = "report " + report.Type + " " + f.Message
	if report.Reason == access.ReasonMonRepair {
		f.Subject = kit.Name(cl)
		f.causeKey = "report " + report.Reason
	}
	return f
}

// effectOfReport says how a report appears among the effects of its cause.
func effectOfReport(report cephv1.Problem) effect {
	switch {
	case slices.Contains([]string{names.ConditionOSDsUp, names.ConditionOSDReplacement, names.ConditionOSDRemoval}, report.Type):
		return effect{hidden: true} // the OSDs are listed themselves
	case report.Type == names.ConditionReady, report.Type == names.ConditionDegraded:
		return effect{hidden: true} // they quote their cause
	case report.Reason == rollout.ReasonOrder:
		return effect{message: "not upgraded yet"}
	case report.Reason == rollout.ReasonNotRecovered:
		return effect{message: "their update has stopped, because " + report.Subject + " has not come back from it"}
	case report.Reason == "MonOutOfQuorum":
		return effect{message: report.Message, supersedesPrefix: "mon."}
	case report.Type == names.ComponentDisruption:
		return effect{message: "no OSD may be evicted"} // the message would retell the cause
	}
	return effect{message: report.Message}
}

// reportFinding states one of the operator's reports, without its causes. Unlike reportedProblem, it makes a warning of a
// report that does no harm, and adds the remedies that the operator does not give.
func reportFinding(cl *cephv1.CephCluster, report cephv1.Problem) *Finding {
	f := reportedProblem(cl, report)

	waiting := report.Severity == cephv1.Waiting && report.Reason != kit.ReasonInvalidSpec
	stopsNothing := report.Type == names.ComponentNodeDaemons || report.Type == names.ConditionCephReleaseOld || report.Severity == cephv1.Warning
	if (waiting && needsNoHelp(cl)) || stopsNothing {
		f.State = Warning
	}

	switch {
	case report.Type == names.ConditionCephReleaseOld && cl.Spec.IsExternal():
		f.replaceRemedy(askProvider)
	case report.Type == names.ConditionCephReleaseOld:
		f.suggest(advice.Do("change the image").Guide("operations/upgrading.md"))
	case report.Reason == kit.ReasonInvalidSpec:
		f.State = Problem
		f.suggest(editSpec("correct that field", cl))
	case report.Reason == rollout.ReasonRestarting:
		f.suggest(advice.Do("wait while the operator restarts them; to follow that").Plugin(cl.Namespace, "status --watch"))
	}
	return f
}

// explainReport explains one of the operator's reports, with the daemons, disks or other reports that cause it.
func (q *inquiry) explainReport(cl *cephv1.CephCluster, r cephv1.Problem) *Finding {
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
		f.effect.tip = f.Steps
		if kind, id, _ := strings.Cut(r.Subject, "."); slices.Contains(daemonTypes(), kind) {
			f.needs(q.daemon(namespace, kind, id).nilIfOK())
		}
	case r.Reason == rollout.ReasonOrder:
		f.needs(asCausesOf(f.State, q.earlierRollouts(cl, r.Type))...)
	case r.Type == names.ComponentMon:
		f.needs(q.downDaemons(namespace, "mon")...)
	case r.Type == names.ComponentMgr, r.Type == names.ConditionMgrUnschedulable:
		f.needs(q.downDaemons(namespace, "mgr")...)
	case r.Type == names.ComponentOSD, r.Type == names.ConditionOSDsUp:
		f.needs(q.downDaemons(namespace, "osd")...)
	case r.Type == names.ComponentDisruption:
		f.needs(q.causesOfClosedBudget(cl, r, f.State)...)
	case r.Type == names.ConditionOSDReplacement, r.Type == names.ConditionOSDRemoval:
		f.needs(q.replacements(cl, func(f *Finding) *Finding { return f })...)
	case r.Reason == "PodNotRunning" && r.Type != names.ComponentNodeDaemons:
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

	for _, r := range reportsOf(cl) {
		if r.Subject == daemon && saysMoreThanThePod(r.Reason) {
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

	for _, r := range reportsOf(cl) {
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
		if r := findReport(cl, earlier); r != nil {
			findings = append(findings, q.explainReport(cl, *r))
		}
	}
	return findings
}

// causesOfClosedBudget explains why the disruption budget lets no OSD stop. state is that of the budget's report.
func (q *inquiry) causesOfClosedBudget(cl *cephv1.CephCluster, r cephv1.Problem, state State) (causes []*Finding) {
	// A lost key keeps the budget closed, even after the OSDs that are down have returned.
	if keys := findReport(cl, names.ComponentEncryption); keys != nil && r.Reason == budget.ReasonKey {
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
			if holder := findReport(cl, component); holder != nil && slices.Contains(holding, holder.Reason) {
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

	f.is(Problem, "its %s %s: %s", operation.Noun(), progress, entry.WaitingFor).withReason(string(entry.Phase))

	// The operator's remedy comes first, because it knows more.
	f.suggest(entry.Remedy)
	switch {
	case entry.Phase == cephv1.OSDReplacementRefused:
		return f.suggest(advice.Do("withdraw the request").Plugin(namespace, "osd %s cancel %d", operation.Verb(), entry.ID))
	case entry.Reason == "AwaitingSwap":
		return f.suggest(advice.Do("insert the blank disk, and the rebuild starts by itself"))
	}
	return f.suggest(advice.Do("once that is over, the operator continues by itself"))
}
