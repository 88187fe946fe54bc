package status

import (
	"maps"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/advice"
	cephstatus "github.com/castellan-storage/castellan/internal/ceph/status"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube/diagnose"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/validate/unhandled"
)

// ignoredSettings returns a warning for each spec field without effect. Those never degrade a cluster, because Rook's own
// defaults set some of them.
func ignoredSettings(cl *cephv1.CephCluster) (problems []cephv1.Problem) {
	warn := func(reason, message string) {
		problems = append(problems, cephv1.Problem{Reason: reason, Severity: cephv1.Warning, Message: message, Remedy: advice.Do("correct or remove the field")})
	}

	if !cl.Spec.IsExternal() {
		for _, field := range unhandled.Fields(&cl.Spec) {
			warn("NoEffect", field.String())
		}
	} else if paths := unhandled.External(&cl.Spec); len(paths) > 0 {
		warn(access.ReasonExternal, "without effect on this external cluster: "+strings.Join(paths, ", "))
	}
	return problems
}

// memoryLow returns the condition that warns of the operator's memory limit. A nil warning removes it.
func memoryLow(warning *cephv1.Problem) kit.Condition {
	if warning == nil {
		return kit.Reporting(names.ConditionOperatorMemoryLow)
	}
	problem := cephv1.Problem{Reason: "LimitTooLow", Severity: cephv1.Warning}
	return kit.Reporting(names.ConditionOperatorMemoryLow, problem.Because(warning))
}

// summarize returns status.message and the conditions that describe the whole cluster. Only Ready repeats a remedy that a
// component or another condition has.
func summarize(cl *cephv1.CephCluster, reported reports, observed Observed) (string, []kit.Condition) {
	blocking := blockingProblems(cl, reported.components, observed)
	work, problems := assess(cl, reported, observed)

	ready := kit.Condition{Type: names.ConditionReady, Status: metav1.ConditionTrue, Reason: kit.ReasonSucceeded, Message: "the cluster matches the spec"}
	progressing := kit.Condition{Type: names.ConditionProgressing, Status: metav1.ConditionFalse, Reason: kit.ReasonSucceeded, Message: "nothing is in progress"}
	degraded := kit.Condition{Type: names.ConditionDegraded, Status: metav1.ConditionFalse, Reason: "NoProblems", Message: "no problems found"}

	// The order matters: problems replace work in the message of Ready, and what keeps the cluster from being ready replaces both.
	if len(work) > 0 {
		progressing = kit.Reporting(names.ConditionProgressing, withReferences(work)...)
		progressing.Problems = nil
		ready.Reason = "Progressing"
		ready.Message = work[0].String()
	}
	if len(problems) > 0 {
		degraded = kit.Reporting(names.ConditionDegraded, withReferences(problems)...)
		degraded.Problems = slices.DeleteFunc(ownProblems(problems), func(p cephv1.Problem) bool { return isAmong(blocking, p) })
		ready.Reason = "Degraded"
		ready.Message = problems[0].String()
	}
	if len(blocking) > 0 {
		ready = notReady(blocking)
		progressing = progressTowardsReady(blocking[0], reported.components, observed)

		// A pod that does not run is often the cause of the wait, so the first one is mentioned.
		pods := unquoted(observed.PodProblems, blocking)
		ready.Message = kit.Describe(slices.Concat(blocking, pods[:min(len(pods), 1)])...)
	}

	message := ready.Message
	if ready.Reason == kit.ReasonSucceeded {
		message += healthNote(observed.Health, cl.Spec.IsExternal())
	}
	return message, []kit.Condition{
		// These are Rook's, and are removed. An external cluster keeps the last two, because reportConnection sets them afterwards.
		{Type: string(cephv1.ConditionFailure)}, {Type: names.ConditionConnecting}, {Type: names.ConditionConnected},
		kit.Reporting(names.ConditionSettingsIgnored, ignoredSettings(cl)...),
		memoryLow(observed.MemoryWarning),
		ready, progressing, degraded,
	}
}

// notReady returns the condition Ready for the problems that keep a cluster from being ready.
func notReady(blocking []cephv1.Problem) kit.Condition {
	ready := kit.Reporting(names.ConditionReady, blocking...)
	ready.Problems = ownProblems(blocking)
	return ready
}

// progressTowardsReady returns the condition Progressing of a cluster that is not ready. Nothing is progressing if the main
// problem needs a person or has stalled.
func progressTowardsReady(main cephv1.Problem, all []component, observed Observed) kit.Condition {
	progressing := kit.Condition{
		Type: names.ConditionProgressing, Status: metav1.ConditionTrue, Reason: main.Reason, Message: kit.SeeCondition(names.ConditionReady),
	}
	if main.NeedsPerson() {
		progressing.Status = metav1.ConditionFalse
		return progressing
	}

	blocker, _ := firstBlocking(all)
	if reason, degrades := blocker.degrades(observed.Now); degrades {
		progressing.Status = metav1.ConditionFalse
		progressing.Reason = reason
	}
	if progressing.Reason == kit.ReasonStalled {
		progressing.Message = kit.StalledMessage(blocker.Updated.Time, progressing.Message)
	}
	return progressing
}

// withReferences returns a copy of the problems in which those of other controllers refer to their place instead of having a remedy.
func withReferences(problems []cephv1.Problem) []cephv1.Problem {
	problems = slices.Clone(problems)
	for i, problem := range problems {
		if problem.Type == "" {
			continue
		}

		reference := kit.SeeCondition(problem.Type)
		if slices.Contains(names.Components(), problem.Type) {
			reference = "see status.components." + problem.Type
		}
		problems[i].Message += " (" + reference + ")"
		problems[i].Remedy = nil
	}
	return problems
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
			return "; " + kit.Describe(cephv1.Problem{Message: "Ceph reports HEALTH_WARN because " + diagnose.AESKeys, Remedy: diagnose.AESKeysRemedy})
		}
		codes = others
	}
	return "; Ceph reports HEALTH_WARN: " + kit.Few(codes)
}
