package status

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
	cephstatus "github.com/castellan-storage/castellan/internal/ceph/status"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube/diagnose"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/validate/unhandled"
)

// isObsoleteCondition reports whether a condition is one of Rook's, and is to be removed. An external
// cluster keeps Connecting and Connected, because reportConnection sets them afterwards.
func isObsoleteCondition(t cephv1.ConditionType) bool {
	return t == cephv1.ConditionFailure || t == names.ConditionConnecting || t == names.ConditionConnected
}

// settingsIgnored returns the condition that lists the spec fields without effect. They never degrade a cluster,
// because Rook's own defaults set some of them.
func settingsIgnored(cl *cephv1.CephCluster) kit.Condition {
	condition := kit.Condition{Type: names.ConditionSettingsIgnored}
	if cl.Spec.IsExternal() {
		if paths := unhandled.External(&cl.Spec); len(paths) > 0 {
			condition.Status = metav1.ConditionTrue
			condition.Reason = access.ReasonExternal
			condition.Message = "without effect on this external cluster: " + strings.Join(paths, ", ")
		}
	} else if fields := unhandled.Fields(&cl.Spec); len(fields) > 0 {
		condition.Status = metav1.ConditionTrue
		condition.Reason = "NoEffect"
		condition.Message = unhandled.Join(fields)
	}
	return condition
}

// memoryLow returns the condition that warns of the operator's memory limit. An empty warning removes it.
func memoryLow(warning string) kit.Condition {
	condition := kit.Condition{Type: names.ConditionOperatorMemoryLow}
	if warning != "" {
		condition.Status = metav1.ConditionTrue
		condition.Reason = "LimitTooLow"
		condition.Message = warning
		condition.Hint = cephv1.HintOf(warning)
	}
	return condition
}

// finding is one difference between the cluster and its spec.
type finding struct {
	reason string
	// message has the cause and the remedy.
	message string
	// brief, if set, replaces the message in a list of findings. It says where the rest is.
	brief string
}

// maxListed limits the findings in one condition.
const maxListed = 3

// listFindings lists the first few findings.
func listFindings(list []finding) string {
	var parts []string
	for _, f := range list[:min(len(list), maxListed)] {
		parts = append(parts, cmp.Or(f.brief, f.message))
	}
	if len(list) > maxListed {
		parts = append(parts, fmt.Sprintf("%d more (run kubectl castellan why cluster)", len(list)-maxListed))
	}
	return strings.Join(parts, "; ")
}

// headline returns the message of the first finding. summary is the condition that lists the others.
func headline(list []finding, summary string) string {
	if len(list) == 1 {
		return list[0].message
	}
	return fmt.Sprintf("%s; %d more in condition %s", list[0].message, len(list)-1, summary)
}

// assess sorts the differences between the cluster and its spec into work in progress and problems that need a person.
func assess(cl *cephv1.CephCluster, allComponents []component, observed Observed) (work, problems []finding) {
	for _, entry := range allComponents {
		// A repair of the mons pauses many components, and is listed only once.
		repeated := entry.Reason == access.ReasonMonRepair && slices.ContainsFunc(problems, func(f finding) bool { return f.reason == entry.Reason })
		if entry.ready() || repeated {
			continue
		}

		problem, isProblem := entry.problem(observed.Now)
		if isProblem {
			problems = append(problems, problem)
		} else {
			work = append(work, entry.finding())
		}
	}

	problems = append(problems, conditionProblems(cl)...)

	// A component's message may already quote the problem of a pod.
	for _, why := range observed.PodProblems {
		if !slices.ContainsFunc(problems, func(f finding) bool { return strings.Contains(f.message, why) }) {
			problems = append(problems, finding{reason: "PodNotRunning", message: why})
		}
	}

	if len(observed.SkippedDeployments) > 0 {
		problems = append(problems, finding{
			reason:  kit.ReasonSkipped,
			message: cephv1.WithHint("the label "+names.DoNotReconcileLabel+" pauses Deployment "+kit.Few(observed.SkippedDeployments), "remove it to resume"),
		})
	}
	if cl.Spec.CleanupPolicy.HasDataDirCleanPolicy() && !cl.Spec.IsExternal() {
		problems = append(problems, finding{
			reason: kit.ReasonSkipped, message: "only mons and disruption budgets are reconciled while spec.cleanupPolicy.confirmation is set",
		})
	}

	// Unreachable mons are normal while a cluster is being created, that is, until its status has an observedGeneration.
	switch {
	case !observed.Reachable && cl.Status.ObservedGeneration > 0:
		problems = append(problems, finding{reason: "MonsNotReady", message: "the mons do not answer, so Ceph's health is unknown"})
	case observed.Health.Status == cephstatus.HealthErr:
		checks := healthDetails(observed.Health)
		maps.DeleteFunc(checks, func(_ string, m cephv1.CephHealthMessage) bool { return m.Severity != cephstatus.HealthErr })
		problems = append(problems, finding{
			reason:  "CephHealthError",
			message: cephv1.WithHint("Ceph reports HEALTH_ERR: "+describeChecks(checks), "run kubectl castellan -n "+cl.Namespace+" why cluster"),
		})
	}

	if field := unhandled.Blocking(&cl.Spec); field != nil && !cl.Spec.IsExternal() {
		problems = append(problems, finding{reason: kit.ReasonInvalidSpec, message: field.String()})
	}
	return work, problems
}

// conditionProblems returns a finding for each condition of another controller that degrades the cluster.
func conditionProblems(cl *cephv1.CephCluster) []finding {
	var out []finding
	for _, conditionType := range names.Degrading() {
		condition := cephv1.FindCondition(cl.Status.Conditions, cephv1.ConditionType(conditionType))
		if condition != nil && names.IsProblem(conditionType, metav1.ConditionStatus(condition.Status)) {
			out = append(out, finding{reason: string(condition.Reason), message: condition.Message, brief: kit.SeeCondition(conditionType)})
		}
	}
	return out
}

// summarize returns status.message and the conditions that describe the whole cluster. wait is the
// reason why the cluster is not ready, or nil. Only Ready repeats a remedy: the first finding's.
func summarize(cl *cephv1.CephCluster, allComponents []component, observed Observed, wait *kit.Wait) (string, []kit.Condition) {
	work, problems := assess(cl, allComponents, observed)

	ready := kit.Condition{Type: names.ConditionReady, Status: metav1.ConditionTrue, Reason: kit.ReasonSucceeded, Message: "the cluster matches the spec"}
	progressing := kit.Condition{Type: names.ConditionProgressing, Status: metav1.ConditionFalse, Reason: kit.ReasonSucceeded, Message: "nothing is in progress"}
	degraded := kit.Condition{Type: names.ConditionDegraded, Status: metav1.ConditionFalse, Reason: "NoProblems", Message: "no problems found"}
	message := ready.Message + healthNote(observed.Health, cl.Spec.IsExternal())

	// The order matters: problems replace work in the message of Ready, and a wait replaces both.
	if len(work) > 0 {
		progressing.Status = metav1.ConditionTrue
		progressing.Reason = work[0].reason
		progressing.Message = listFindings(work)
		ready.Reason = "Progressing"
		message = headline(work, names.ConditionProgressing)
		ready.Message = message
		ready.Hint = cephv1.HintOf(message)
	}

	if len(problems) > 0 {
		degraded.Status = metav1.ConditionTrue
		degraded.Reason = problems[0].reason
		degraded.Message = listFindings(problems)
		degraded.Hint = cephv1.HintOf(degraded.Message)
		ready.Reason = "Degraded"
		message = headline(problems, names.ConditionDegraded)
		ready.Message = message
		ready.Hint = cephv1.HintOf(message)
	}

	// A condition without a status is a removal, which is needed only if the cluster has the condition.
	var conditions []kit.Condition
	for _, c := range []kit.Condition{settingsIgnored(cl), memoryLow(observed.MemoryWarning)} {
		if c.Status != "" || cephv1.FindCondition(cl.Status.Conditions, cephv1.ConditionType(c.Type)) != nil {
			conditions = append(conditions, c)
		}
	}
	for _, c := range cl.Status.Conditions {
		if isObsoleteCondition(c.Type) {
			conditions = append(conditions, kit.Condition{Type: string(c.Type)})
		}
	}

	if wait == nil {
		return message, append(conditions, ready, progressing, degraded)
	}

	// The cluster is not ready. wait comes from the first blocker, because later components usually just wait for that one.
	message = wait.Message
	ready.Status = metav1.ConditionFalse
	ready.Reason = wait.Reason
	ready.Message = wait.Message
	ready.Hint = cephv1.HintOf(message)

	progressing.Status = metav1.ConditionTrue
	progressing.Reason = wait.Reason
	progressing.Message = kit.SeeCondition(names.ConditionReady)
	if wait.Blocked {
		progressing.Status = metav1.ConditionFalse
	}

	// Nothing is progressing if the blocker needs a person or has stalled.
	if blocker, found := firstBlocking(allComponents); found && observed.LockedOut == nil {
		if problem, isProblem := blocker.problem(observed.Now); isProblem {
			progressing.Status = metav1.ConditionFalse
			progressing.Reason = problem.reason
		}
		if progressing.Reason == kit.ReasonStalled {
			progressing.Message = kit.StalledMessage(blocker.Updated.Time, progressing.Message)
		}
	}

	// A pod that does not run is often the cause of the wait, so the first one is mentioned.
	if len(observed.PodProblems) > 0 && !strings.Contains(wait.Message, observed.PodProblems[0]) {
		message += "; " + observed.PodProblems[0]
		ready.Message = message
		ready.Hint = cephv1.HintOf(message)
	}
	return message, append(conditions, ready, progressing, degraded)
}

// healthNote returns a suffix for status.message that lists Ceph's warnings, or "". The warnings about aes keys, which the
// default key type causes, are explained if they are the only ones, and are otherwise left out.
func healthNote(health cephstatus.Health, external bool) string {
	if health.Status != cephstatus.HealthWarn {
		return ""
	}

	codes := slices.Sorted(maps.Keys(healthDetails(health)))
	if !external {
		others := slices.DeleteFunc(slices.Clone(codes), diagnose.AESKeyCheck)
		if len(others) == 0 && len(codes) > 0 {
			return cephv1.WithHint("; Ceph reports HEALTH_WARN because "+diagnose.AESKeys, diagnose.AESKeysRemedy)
		}
		codes = others
	}
	return "; Ceph reports HEALTH_WARN: " + kit.Few(codes)
}
