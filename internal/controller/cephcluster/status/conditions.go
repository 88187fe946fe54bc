package status

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	cephstatus "github.com/castellan-storage/castellan/internal/ceph/status"
	"github.com/castellan-storage/castellan/internal/cluster/access"
	"github.com/castellan-storage/castellan/internal/cluster/downtime"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube/diagnose"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/validate/unhandled"
)

// optional lists the conditions of the components that a cluster can serve data without. Every
// other component has a condition named <Name>Ready.
var optional = names.ClusterConditions(names.RoleOptional)

// degrading lists the conditions that exist only in a special situation, and can make the cluster Degraded.
var degrading = slices.Sorted(slices.Values(names.ClusterConditions(names.RoleDegrades)))

// obsolete reports whether only Rook writes a condition, or reportConnection, which overrides the removal.
func obsolete(t cephv1.ConditionType) bool {
	return t == cephv1.ConditionFailure || t == names.ConditionConnecting || t == names.ConditionConnected
}

// fieldsIgnored lists the fields without effect. They never degrade a cluster: Rook's own defaults had some.
func fieldsIgnored(cl *cephv1.CephCluster) kit.Condition {
	c := kit.Condition{Type: names.ConditionFieldsIgnored}
	if cl.Spec.IsExternal() {
		if paths := unhandled.External(&cl.Spec); len(paths) > 0 {
			c.Status, c.Reason, c.Message = metav1.ConditionTrue, access.ReasonExternal, "without effect on this external cluster: "+strings.Join(paths, ", ")
		}
	} else if fields := unhandled.Fields(&cl.Spec); len(fields) > 0 {
		c.Status, c.Reason, c.Message = metav1.ConditionTrue, "NoEffect", unhandled.Join(fields)
	}
	return c
}

func memoryLow(warning string) kit.Condition {
	c := kit.Condition{Type: names.ConditionOperatorMemoryLow}
	if warning != "" {
		c.Status, c.Reason, c.Message = metav1.ConditionTrue, "LimitTooLow", warning
	}
	return c
}

// finding is one difference between the cluster and its spec. condition is the type of the condition
// that has the message, or "" if there is none.
type finding struct{ reason, message, condition string }

// text joins the first few findings.
func text(list []finding) string {
	var messages []string
	for _, f := range list {
		messages = append(messages, f.message)
	}
	return kit.FewOf(messages, "; ")
}

// maxSpelledOut limits the findings whose messages a summary has in full.
const maxSpelledOut = 3

// index spells out the findings that have no condition of their own, and refers to the others.
func index(list []finding) string {
	var types []string
	var own []finding
	for _, f := range list {
		if f.condition == "" {
			own = append(own, f)
		} else {
			types = append(types, f.condition)
		}
	}
	parts := []string{text(own[:min(len(own), maxSpelledOut)])}
	if len(own) > maxSpelledOut {
		parts = append(parts, fmt.Sprintf("%d more (run kubectl castellan why cluster)", len(own)-maxSpelledOut))
	}
	if len(types) > 0 {
		parts = append(parts, kit.SeeCondition(types...))
	}
	return strings.TrimPrefix(strings.Join(parts, "; "), "; ")
}

// headline returns the first finding, and only its cause with a reference to the condition that has
// the remedy. summary is the condition that lists all of them.
func headline(list []finding, summary string) (full, short string) {
	first, more := list[0], ""
	if len(list) > 1 {
		more = fmt.Sprintf("; %d more in condition %s", len(list)-1, summary)
	}
	return first.message + more, kit.Cause(first.message) + " (" + kit.SeeCondition(cmp.Or(first.condition, summary)) + more + ")"
}

func (s Subject) finding() finding {
	if s.Reason == notReported {
		return finding{reason: s.Reason, message: s.Message}
	}
	return finding{s.Reason, s.Message, s.condition()}
}

// problem returns the finding of a subject that needs a person.
func (s Subject) problem(now time.Time) (finding, bool) {
	switch {
	case s.Ready, s.Reason == downtime.ReasonStopped: // it has yet to notice the start
	case s.Blocked, s.Reason == "RolloutPaused", s.tolerated(), s.Reason == kit.ReasonInvalidSpec:
		return s.finding(), true
	case kit.Stalled(s.Changed.Time, now):
		return finding{kit.ReasonStalled, s.Message, s.condition()}, true
	}
	return finding{}, false
}

// assess sorts the differences into work in progress and problems that need a person.
func assess(cl *cephv1.CephCluster, observed Observed) (work, problems []finding) {
	for _, s := range observed.Subjects {
		problem, isProblem := s.problem(observed.Now)
		switch {
		case s.Ready:
		case s.Reason == access.ReasonMonRepair && slices.ContainsFunc(problems, func(f finding) bool { return f.reason == s.Reason }):
		case isProblem:
			problems = append(problems, problem)
		default:
			work = append(work, s.finding())
		}
	}
	problems = append(problems, conditionProblems(cl)...)
	for _, why := range observed.Pods {
		if !strings.Contains(text(problems), why) {
			problems = append(problems, finding{reason: "PodNotRunning", message: why})
		}
	}
	if len(observed.Paused) > 0 {
		problems = append(problems, finding{
			reason: kit.ReasonSkipped, message: "the label " + names.DoNotReconcileLabel + " pauses Deployment " + kit.Few(observed.Paused) + " (remove it to resume)",
		})
	}
	if cl.Spec.CleanupPolicy.HasDataDirCleanPolicy() && !cl.Spec.IsExternal() {
		problems = append(problems, finding{
			reason: kit.ReasonSkipped, message: "only mons and disruption budgets are reconciled while spec.cleanupPolicy.confirmation is set",
		})
	}
	switch {
	case !observed.Reachable && cl.Status.ObservedGeneration > 0:
		problems = append(problems, finding{reason: "MonsNotReady", message: "the mons do not answer, so Ceph's health is unknown"})
	case observed.Health.Status == cephstatus.HealthErr:
		errs := details(observed.Health)
		maps.DeleteFunc(errs, func(_ string, m cephv1.CephHealthMessage) bool { return m.Severity != cephstatus.HealthErr })
		problems = append(problems, finding{
			reason: "CephHealthError", message: "Ceph reports HEALTH_ERR: " + summary(errs) + " (run kubectl castellan -n " + cl.Namespace + " why cluster)",
		})
	}
	if f := unhandled.Blocking(&cl.Spec); f != nil && !cl.Spec.IsExternal() {
		problems = append(problems, finding{reason: kit.ReasonInvalidSpec, message: f.String()})
	}
	return work, problems
}

func conditionProblems(cl *cephv1.CephCluster) []finding {
	var out []finding
	for _, t := range degrading {
		if c := cephv1.FindCondition(cl.Status.Conditions, cephv1.ConditionType(t)); c != nil && names.IsProblem(t, metav1.ConditionStatus(c.Status)) {
			out = append(out, finding{string(c.Reason), c.Message, t})
		}
	}
	return out
}

// summarize returns status.message and the conditions that describe the whole cluster. wait is the
// reason it is not ready, or nil. Each message is in one condition; Ready repeats only the first cause.
func summarize(cl *cephv1.CephCluster, observed Observed, wait *kit.Wait) (string, []kit.Condition) {
	work, problems := assess(cl, observed)
	ready := kit.Condition{Type: names.ConditionReady, Status: metav1.ConditionTrue, Reason: kit.ReasonSucceeded, Message: "the cluster matches the spec"}
	progressing := kit.Condition{Type: names.ConditionProgressing, Status: metav1.ConditionFalse, Reason: kit.ReasonSucceeded, Message: "nothing is in progress"}
	degraded := kit.Condition{Type: names.ConditionDegraded, Status: metav1.ConditionFalse, Reason: "NoProblems", Message: "no problems found"}
	message := ready.Message + healthNote(observed.Health, cl.Spec.IsExternal())
	if len(work) > 0 {
		progressing.Status, progressing.Reason, progressing.Message = metav1.ConditionTrue, work[0].reason, index(work)
		ready.Reason = "Progressing"
		message, ready.Message = headline(work, names.ConditionProgressing)
	}
	if len(problems) > 0 {
		degraded.Status, degraded.Reason, degraded.Message = metav1.ConditionTrue, problems[0].reason, index(problems)
		ready.Reason = "Degraded"
		message, ready.Message = headline(problems, names.ConditionDegraded)
	}
	var conditions []kit.Condition
	for _, c := range []kit.Condition{fieldsIgnored(cl), memoryLow(observed.MemoryWarning)} {
		if c.Status != "" || cephv1.FindCondition(cl.Status.Conditions, cephv1.ConditionType(c.Type)) != nil {
			conditions = append(conditions, c)
		}
	}
	for _, c := range cl.Status.Conditions {
		if obsolete(c.Type) {
			conditions = append(conditions, kit.Condition{Type: string(c.Type)})
		}
	}
	if wait == nil {
		return message, append(conditions, ready, progressing, degraded)
	}
	// The first blocker decides, because later components usually just wait for it.
	message = wait.Message
	ready.Status, ready.Reason, ready.Message = metav1.ConditionFalse, wait.Reason, wait.Message
	progressing.Status, progressing.Reason, progressing.Message = metav1.ConditionTrue, wait.Reason, kit.SeeCondition(names.ConditionReady)
	if wait.Blocked {
		progressing.Status = metav1.ConditionFalse
	}
	if s, found := awaitedSubject(observed); found && !s.Ready && s.Reason != notReported {
		progressing.Message = kit.SeeCondition(s.condition())
		ready.Message = kit.Cause(s.Message) + " (" + progressing.Message + ")"
		if problem, isProblem := s.problem(observed.Now); isProblem {
			progressing.Status, progressing.Reason = metav1.ConditionFalse, problem.reason
		}
		if progressing.Reason == kit.ReasonStalled {
			progressing.Message = kit.StalledMessage(s.Changed.Time, progressing.Message)
		}
	}
	if len(observed.Pods) > 0 && !strings.Contains(wait.Message, observed.Pods[0]) {
		message += "; " + observed.Pods[0]
		ready.Message += "; " + kit.Cause(observed.Pods[0]) + " (" + kit.SeeCondition(names.ConditionDegraded) + ")"
	}
	return message, append(conditions, ready, progressing, degraded)
}

// healthNote mentions Ceph's warnings, and explains them if the default key type causes them all.
func healthNote(h cephstatus.Health, external bool) string {
	if h.Status != cephstatus.HealthWarn {
		return ""
	}
	codes := slices.Sorted(maps.Keys(details(h)))
	if !external {
		others := slices.DeleteFunc(slices.Clone(codes), diagnose.AESKeyCheck)
		if len(others) == 0 && len(codes) > 0 {
			return "; Ceph reports HEALTH_WARN because " + diagnose.AESKeys + " (" + diagnose.AESKeysRemedy + ")"
		}
		codes = others
	}
	return "; Ceph reports HEALTH_WARN: " + kit.Few(codes)
}
