package why

import (
	"cmp"
	"slices"
	"strings"

	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/budget"
	"github.com/castellan-storage/castellan/internal/ceph/status"
	"github.com/castellan-storage/castellan/internal/daemons/rollout"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/kube/diagnose"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/plugin"
)

// This file links the operator's reports, which are the entries of status.problems, into the chain:
//
//   - A report that has established its cause is that cause, also for the daemon that it is about.
//   - Any other report leads to the daemons, pools or disks that explain it.
//   - A report that Ceph's present state refutes is dropped.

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

// reportFilter selects reports.
type reportFilter func(cephv1.Problem) bool

func ofType(types ...string) reportFilter {
	return func(r cephv1.Problem) bool { return slices.Contains(types, r.Type) }
}

func about(subjects ...string) reportFilter {
	return func(r cephv1.Problem) bool { return slices.Contains(subjects, r.Subject) }
}

func isOutage(r cephv1.Problem) bool { return r.Severity == cephv1.Outage }

func withReasons(reasons ...string) reportFilter {
	return func(r cephv1.Problem) bool { return slices.Contains(reasons, r.Reason) }
}

// isSummary matches the reports of the conditions that sum up the others.
var isSummary = ofType(names.ConditionReady, names.ConditionDegraded)

// onlyDown lists the reasons that say that a daemon is down, but not why. Its pod, its log and its node say that.
var onlyDown = []string{
	"OSDDown", "OldOSDsDown", "MonOutOfQuorum", "NoQuorum", diagnose.ReasonPodNotRunning, rollout.ReasonNotRecovered, rollout.ReasonDown, rollout.ReasonCordoned,
}

// hasCause reports whether the operator has established the cause of a problem, and knows what a person must do. A closed
// disruption budget is never a cause: it follows from one.
func hasCause(r cephv1.Problem) bool {
	hasRemedy := len(r.Remedy) > 0 || r.Reason == kit.ReasonInvalidSpec
	return r.NeedsPerson() && hasRemedy && !slices.Contains(onlyDown, r.Reason) && r.Type != names.ComponentDisruption
}

// matching returns the problems that match all filters.
func matching(problems []cephv1.Problem, filters ...reportFilter) []cephv1.Problem {
	return slices.DeleteFunc(slices.Clone(problems), func(r cephv1.Problem) bool {
		return slices.ContainsFunc(filters, func(matches reportFilter) bool { return !matches(r) })
	})
}

// storedReports returns all reports of a cluster. Those of the components come first, in the order in which the components start.
func (q *inquiry) storedReports(namespace string) []cephv1.Problem {
	return q.memoized("reports "+namespace, func() []cephv1.Problem {
		all := kube.Problems(cmp.Or(q.cephCluster(namespace), &cephv1.CephCluster{}))
		position := func(r cephv1.Problem) int { return slices.Index(append(names.Components(), r.Type), r.Type) }
		slices.SortStableFunc(all, func(a, b cephv1.Problem) int { return position(a) - position(b) })
		return all
	})
}

// reports returns the reports of a cluster that match all filters, unless Ceph refutes them.
func (q *inquiry) reports(namespace string, filters ...reportFilter) []cephv1.Problem {
	return slices.DeleteFunc(matching(q.storedReports(namespace), filters...), func(r cephv1.Problem) bool { return q.isRefuted(namespace, r) })
}

// hasReport reports whether any report of a cluster matches all filters.
func (q *inquiry) hasReport(namespace string, filters ...reportFilter) bool {
	return len(q.reports(namespace, filters...)) > 0
}

// reported states the matching reports of a cluster, without their causes.
func (q *inquiry) reported(namespace string, filters ...reportFilter) (findings []*Finding) {
	for _, r := range q.reports(namespace, filters...) {
		findings = append(findings, q.reportFinding(q.cephCluster(namespace), r))
	}
	return findings
}

// explained is like reported, with the causes.
func (q *inquiry) explained(namespace string, filters ...reportFilter) (findings []*Finding) {
	for _, r := range q.reports(namespace, filters...) {
		findings = append(findings, q.explainReport(q.cephCluster(namespace), r))
	}
	return findings
}

// isRefuted reports whether Ceph's present state contradicts a report, which the operator may have written a minute ago.
func (q *inquiry) isRefuted(namespace string, r cephv1.Problem) bool {
	if !q.cephAnswers(namespace) {
		return false
	}

	inCeph := q.ceph(namespace)
	osds := inCeph.status.OSDMap
	allServe := inCeph.status.PGMap.AllClean() && osds.NumUp == osds.NumOSDs
	switch r.Reason {
	case "NoQuorum":
		return true
	case "MonOutOfQuorum":
		return slices.Contains(inCeph.status.QuorumNames, strings.TrimPrefix(r.Subject, "mon."))
	case "CephHealthError":
		return inCeph.status.Health.Status != status.HealthErr
	case "NoOSDs":
		return osds.NumOSDs > 0
	case "OSDsNotUp":
		return osds.NumUp > 0
	case "OSDDown":
		return inCeph.nodeByName[r.Subject].Status == "up"
	case budget.ReasonNotClean:
		return allServe
	case budget.ReasonOSD:
		return allServe && plugin.InProgress(r, q.Now()) // a refusal can also last, as for a pool's min_size or outdated statistics
	}
	return false
}

// setFromReport takes the state, the message and the remedy from a problem that the operator reports in the status of obj.
func (q *inquiry) setFromReport(f *Finding, obj client.Object, r cephv1.Problem) *Finding {
	state := Problem
	if r.Severity == cephv1.Warning {
		state = Warning
	}
	f.is(state, "%s", r.Statement()).withReason(cmp.Or(r.Reason, r.Type)).suggest(r.Remedy)
	f.InProgress = plugin.InProgress(r, q.Now())
	f.needsPerson = r.NeedsPerson()
	f.startsDaemons = f.InProgress && r.Type != names.ComponentDisruption && !slices.Contains(onlyDown, r.Reason)
	f.daemon = r.Subject

	// A field can also be refused because an administrator has not allowed it. The message then names that setting.
	if r.Reason == kit.ReasonInvalidSpec {
		f.suggest(editSpec("change what the cause names; if that is this resource's field, correct it", obj))
	}
	return f
}

// reportFinding states one report of a cluster, without its causes.
func (q *inquiry) reportFinding(cl *cephv1.CephCluster, r cephv1.Problem) *Finding {
	f := q.setFromReport(newFinding(cmp.Or(componentSubjects[r.Type], kit.Name(cl))), cl, r)
	f.effect = effectOfReport(r)
	f.causeKey = "report " + r.Reason + " " + r.Message // several components can report one thing, such as a repair of the mons

	// Routine work in a cluster that is otherwise sound holds nothing up, and neither do the daemons for monitoring.
	isSound := cl.Status.ObservedGeneration > 0 && !cephv1.IsConditionTrue(cl.Status.Conditions, names.ConditionDegraded)
	if (f.InProgress && isSound) || r.Type == names.ComponentNodeDaemons {
		f.State = Warning
	}
	return f
}

// effectOfReport says how a report appears among the effects of its cause.
func effectOfReport(r cephv1.Problem) effect {
	switch {
	case isSummary(r), ofType(names.ConditionOSDsUp, names.ConditionOSDReplacement, names.ConditionOSDRemoval, names.ComponentDisruption)(r):
		return effect{hidden: true} // they retell their cause, or name OSDs that are listed themselves
	case r.Reason == rollout.ReasonOrder:
		return effect{message: "not upgraded yet"}
	case r.Reason == rollout.ReasonNotRecovered:
		// The daemon's pod says what fails, and only the report knows that an edit has caused it.
		return effect{message: "their update has stopped, because " + r.Subject + " has not come back from it", tip: r.Remedy}
	case r.Reason == "MonOutOfQuorum":
		return effect{message: r.Message, supersedesPrefix: "mon.", tip: r.Remedy}
	}
	return effect{}
}

// explainReport explains one report of a cluster, with the daemons, disks or other reports that cause it.
func (q *inquiry) explainReport(cl *cephv1.CephCluster, r cephv1.Problem) *Finding {
	f := q.reportFinding(cl, r)
	namespace := cl.Namespace

	// The cases for a reason come before those for a type, because they are more specific.
	switch {
	case r.Type == names.ConditionOSDReplacement, r.Type == names.ConditionOSDRemoval:
		f.needs(q.replacements(cl, itself)...)
	case hasCause(r), r.Type == names.ComponentNodeDaemons:
		return f
	case r.Reason == "NoOSDs":
		f.needs(q.unusedSelectedDisks(namespace)...)
		if len(f.DependsOn) == 0 {
			f.needs(q.nodesWithoutDisks(namespace)...)
		}
	case r.Reason == rollout.ReasonOrder:
		earlier := rolloutOrder[:max(slices.Index(rolloutOrder, r.Type), 0)]
		f.needs(asCausesOf(f.State, q.explained(namespace, ofType(earlier...)))...)
	case slices.Contains(rolloutOrder, r.Type): // these components are named like their daemons
		f.needs(q.downDaemons(namespace, r.Type)...)
	case r.Type == names.ConditionMgrUnschedulable:
		f.needs(q.downDaemons(namespace, "mgr")...)
	case r.Type == names.ConditionOSDsUp, r.Reason == "OldOSDsDown":
		f.needs(q.downDaemons(namespace, "osd")...)
	case r.Type == names.ComponentDisruption:
		f.needs(q.causesOfClosedBudget(namespace, r, f.State)...)
	case r.Reason == diagnose.ReasonPodNotRunning:
		f.needs(q.deniedDaemons(f, namespace)...).needs(q.troubledDaemons(f, namespace)...)
	}
	return f
}

// rolloutOrder has the components that restart daemons, in the order of an upgrade.
var rolloutOrder = []string{names.ComponentMon, names.ComponentMgr, names.ComponentOSD}

// causesOfClosedBudget explains why the disruption budget lets no OSD stop. state is that of the budget's report.
func (q *inquiry) causesOfClosedBudget(namespace string, r cephv1.Problem, state State) (causes []*Finding) {
	// A lost key keeps the budget closed, even after the OSDs that are down have returned.
	if r.Reason == budget.ReasonKey {
		return asCausesOf(state, q.explained(namespace, ofType(names.ComponentEncryption)))
	}
	if down := q.downDaemons(namespace, "osd"); len(down) > 0 {
		return down
	}

	switch r.Reason {
	case budget.ReasonOSD, budget.ReasonNotClean:
		causes = q.uncleanPools(namespace)
	case budget.ReasonCheckFailed:
		return []*Finding{q.mgrProblem(namespace)}
	case budget.ReasonHeld:
		causes = q.explained(namespace, ofType(rolloutOrder...), withReasons(rollout.ReasonRestarting, rollout.ReasonNotRecovered))
	}
	return asCausesOf(state, causes)
}
