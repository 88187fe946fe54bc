package status

import (
	"maps"
	"slices"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	cephstatus "github.com/castellan-storage/castellan/internal/ceph/status"
	"github.com/castellan-storage/castellan/internal/cluster/access"
	"github.com/castellan-storage/castellan/internal/kit"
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
	return t == cephv1.ConditionFailure || t == names.ConditionConnecting || t == names.ConditionConnected || t == names.ConditionFieldsIgnored
}

// finding is one difference between the cluster and its spec.
type finding struct{ reason, message string }

// text joins the first few findings.
func text(list []finding) string {
	var messages []string
	for _, f := range list {
		messages = append(messages, f.message)
	}
	return kit.FewOf(messages, "; ")
}

// problem returns the finding of a subject that needs a person.
func (s Subject) problem(now time.Time) (finding, bool) {
	switch {
	case s.Ready:
	case s.Blocked, s.Reason == "RolloutPaused", s.tolerated(), s.Reason == kit.ReasonInvalidSpec:
		return finding{s.Reason, s.Message}, true
	case kit.Stalled(s.Changed.Time, now):
		return finding{kit.ReasonStalled, kit.StalledMessage(s.Changed.Time, s.Message)}, true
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
			work = append(work, finding{s.Reason, s.Message})
		}
	}
	problems = append(problems, conditionProblems(cl)...)
	for _, why := range observed.Pods {
		if !strings.Contains(text(problems), why) {
			problems = append(problems, finding{"PodNotRunning", why})
		}
	}
	for _, name := range observed.Paused {
		problems = append(problems, finding{kit.ReasonSkipped, "Deployment " + name + " is not reconciled while it has the label " + names.DoNotReconcileLabel})
	}
	if cl.Spec.CleanupPolicy.HasDataDirCleanPolicy() && !cl.Spec.IsExternal() {
		problems = append(problems, finding{kit.ReasonSkipped, "only mons and disruption budgets are reconciled while spec.cleanupPolicy.confirmation is set"})
	}
	switch {
	case !observed.Reachable && cl.Status.ObservedGeneration > 0:
		problems = append(problems, finding{"MonsNotReady", "the mons are unreachable"})
	case observed.Health.Status == cephstatus.HealthErr:
		problems = append(problems, finding{"CephHealthError", "Ceph reports HEALTH_ERR: " + strings.Join(slices.Sorted(maps.Keys(details(observed.Health))), ", ")})
	}
	if ignored := unhandled.Fields(&cl.Spec); len(ignored) > 0 {
		problems = append(problems, finding{"FieldsWithoutEffect", unhandled.Join(ignored)})
	}
	return work, problems
}

func conditionProblems(cl *cephv1.CephCluster) []finding {
	var out []finding
	for _, t := range degrading {
		if c := cephv1.FindCondition(cl.Status.Conditions, cephv1.ConditionType(t)); c != nil && names.IsProblem(t, metav1.ConditionStatus(c.Status)) {
			out = append(out, finding{string(c.Reason), c.Message})
		}
	}
	return out
}

// summarize returns status.message and the conditions that describe the whole cluster. wait is the
// reason it is not ready, or nil.
func summarize(cl *cephv1.CephCluster, observed Observed, wait *kit.Wait) (string, []kit.Condition) {
	work, problems := assess(cl, observed)
	ready := kit.Condition{Type: names.ConditionReady, Status: metav1.ConditionTrue, Reason: kit.ReasonSucceeded, Message: "the cluster matches the spec"}
	progressing := kit.Condition{Type: names.ConditionProgressing, Status: metav1.ConditionFalse, Reason: kit.ReasonSucceeded, Message: "nothing is in progress"}
	degraded := kit.Condition{Type: names.ConditionDegraded, Status: metav1.ConditionFalse, Reason: "NoProblems", Message: "no problems found"}
	if len(work) > 0 {
		progressing.Status, progressing.Reason, progressing.Message = metav1.ConditionTrue, work[0].reason, text(work)
		ready.Reason, ready.Message = "Progressing", "the cluster is running; in progress: "+text(work)
	}
	if len(problems) > 0 {
		degraded.Status, degraded.Reason, degraded.Message = metav1.ConditionTrue, problems[0].reason, text(problems)
		ready.Reason, ready.Message = "Degraded", "the cluster is running but degraded: "+text(problems)
	}
	var conditions []kit.Condition
	for _, c := range cl.Status.Conditions {
		if obsolete(c.Type) {
			conditions = append(conditions, kit.Condition{Type: string(c.Type)})
		}
	}
	if wait == nil {
		return ready.Message + healthNote(observed.Health, cl.Spec.IsExternal()), append(conditions, ready, progressing, degraded)
	}
	// The first blocker decides, because later components usually just wait for it.
	progressing.Status, progressing.Reason, progressing.Message = metav1.ConditionTrue, wait.Reason, wait.Message
	if wait.Blocked {
		progressing.Status = metav1.ConditionFalse
	}
	if s, found := awaitedSubject(observed); found {
		if problem, isProblem := s.problem(observed.Now); isProblem {
			progressing.Status, progressing.Reason, progressing.Message = metav1.ConditionFalse, problem.reason, problem.message
		}
	}
	ready.Status, ready.Reason, ready.Message = metav1.ConditionFalse, wait.Reason, wait.Message
	if len(observed.Pods) > 0 && !strings.Contains(wait.Message, observed.Pods[0]) {
		ready.Message += "; " + observed.Pods[0]
	}
	return ready.Message, append(conditions, ready, progressing, degraded)
}

// healthNote mentions Ceph's warnings, and explains those that the default key type causes.
func healthNote(h cephstatus.Health, external bool) string {
	if h.Status != cephstatus.HealthWarn {
		return ""
	}
	note := "; Ceph reports " + h.Status
	if _, ok := details(h)["AUTH_INSECURE_KEYS_ALLOWED"]; ok && !external {
		note += ". The AUTH_INSECURE warnings mean that aes keys are allowed, which CSI needs below Linux 7.0 or ceph-csi 3.17.1: " +
			"mute them in spec.healthCheck.muteHealthWarning, or move to aes256k (docs/operations/cephx-keys.md)"
	}
	return note
}
