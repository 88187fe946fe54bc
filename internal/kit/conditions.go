package kit

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/castellan-storage/castellan/internal/names"
)

// conditions returns the conditions to set: the outcome's, followed by the plan's.
func (p *run) conditions(result runResult, old []any) []Condition {
	var out []Condition
	if !p.opt.Report.None && result.outcome != again {
		out = p.readyAndProgressing(result, old)
	}
	if !p.opt.Report.None && result.deletion != nil {
		out = append(out, p.deletionCondition(result))
	}
	if !p.opt.Report.Shared {
		out = append(out, Reporting(names.ConditionUnknownKeys, UnknownKeys(p.obj)...))
	}

	// The last of each type wins. Setting both would count as a transition in every reconcile.
	for _, condition := range result.plan.Conditions {
		if i := slices.IndexFunc(out, func(o Condition) bool { return o.Type == condition.Type }); i >= 0 {
			out[i] = condition
		} else {
			out = append(out, condition)
		}
	}
	return out
}

// readyAndProgressing returns the conditions that Options.Report names. old holds the conditions in the status.
func (p *run) readyAndProgressing(result runResult, old []any) []Condition {
	var out []Condition
	ready, progressing := outcomeConditions(result)
	if result.plan.NotApplicable {
		// An empty Status removes a condition.
		ready = Condition{}
		progressing = Condition{}
	}

	ready.Type = p.opt.Report.Ready
	if ready.Type != "" {
		out = append(out, ready)
	}

	// Ready already describes the problem, so Progressing only refers to it.
	if ready.Type != "" && ready.Status != metav1.ConditionTrue {
		progressing.Message = SeeCondition(ready.Type)
	}

	// If Ready has had the same message for too long, Progressing turns False with the reason Stalled.
	_, oldReady := findCondition(old, ready.Type)
	readyUnchanged := oldReady["message"] == ready.Message && oldReady["observedGeneration"] == p.obj.GetGeneration()
	if progressing.Status == metav1.ConditionTrue && readyUnchanged {
		// lastHeartbeatTime moves only when the condition changes, so it is the time of the last progress.
		since, err := time.Parse(time.RFC3339, fmt.Sprint(oldReady["lastHeartbeatTime"]))
		if err == nil && Stalled(since, p.now) {
			progressing = Condition{Status: metav1.ConditionFalse, Reason: ReasonStalled, Message: StalledMessage(since, progressing.Message)}
		}
	}

	progressing.Type = p.opt.Report.Progressing
	if progressing.Type != "" {
		out = append(out, progressing)
	}
	return out
}

// deletionCondition returns DeletionIsBlocked. result.deletion must be set.
func (p *run) deletionCondition(result runResult) Condition {
	condition := result.deletion.condition()

	// With Report.Teardown, any wait or error counts as blocking the deletion, even if no dependent remains.
	waitsOrFailed := result.outcome != done && result.outcome != again
	if p.opt.Report.Teardown && result.deletion.blocker == nil && waitsOrFailed {
		ready, _ := outcomeConditions(result)
		condition.Status = metav1.ConditionTrue
		condition.Reason = ready.Reason
		condition.Message = ready.Message
		condition.Problems = ready.Problems
	}
	return condition
}

// Stalled reports whether a wait or error whose message last changed at since has made no progress
// for too long. The limit exceeds the longest routine wait, the ten minutes before a mon failover.
func Stalled(since, now time.Time) bool { return !since.IsZero() && now.Sub(since) >= 15*time.Minute }

// StalledMessage is the message of a stalled wait.
func StalledMessage(since time.Time, message string) string {
	return message + "; no progress since " + since.UTC().Format(time.RFC3339)
}

// outcomeConditions implements the table documented on Report. The caller sets the types.
func outcomeConditions(result runResult) (ready, progressing Condition) {
	problems := result.problems()
	if len(problems) == 0 {
		ready = Condition{Status: metav1.ConditionTrue, Reason: ReasonSucceeded, Message: "reconciled successfully"}
		return ready, Condition{Status: metav1.ConditionFalse, Reason: ready.Reason, Message: ready.Message}
	}

	ready = Reporting(names.ConditionReady, problems...)
	progressing = Condition{Status: metav1.ConditionTrue, Reason: ready.Reason, Message: ready.Message}
	if problems[0].NeedsPerson() {
		progressing.Status = metav1.ConditionFalse
	}
	return ready, progressing
}

// setConditions merges this reconcile's conditions into status and reports whether any changed
// status or reason. dropUnknownFields later drops fields that the kind lacks.
func (p *run) setConditions(status map[string]any, conditions []Condition) (transitioned bool) {
	list, _ := status["conditions"].([]any)
	now := p.now.UTC().Format(time.RFC3339)
	for _, condition := range conditions {
		i, old := findCondition(list, condition.Type)
		if condition.Status == "" {
			// The condition is to be removed.
			if old != nil {
				list = append(list[:i:i], list[i+1:]...)
				transitioned = true
			}
			continue
		}

		condition.Message = Clip(condition.Message, maxMessage)
		condition.Reason = cmp.Or(condition.Reason, string("Is"+condition.Status))
		next := map[string]any{"type": condition.Type, "status": string(condition.Status), "reason": condition.Reason, "message": condition.Message,
			"lastTransitionTime": now, "lastHeartbeatTime": now, "observedGeneration": p.obj.GetGeneration()}

		if old == nil {
			list = append(list, next)
			transitioned = true
			continue
		}

		// The transition time moves only with the status or the reason.
		if old["status"] == next["status"] && old["reason"] == next["reason"] {
			if since, ok := old["lastTransitionTime"].(string); ok && since != "" {
				next["lastTransitionTime"] = since
			}
			generation, hasGeneration := old["observedGeneration"]
			sameGeneration := !hasGeneration || generation == next["observedGeneration"]
			message, _ := old["message"].(string)
			if message == condition.Message && sameGeneration {
				continue // a heartbeat alone is not worth a write
			}
		} else {
			transitioned = true
		}
		list[i] = next
	}

	if len(list) > 0 {
		status["conditions"] = list
	} else {
		delete(status, "conditions")
	}
	return transitioned
}

// findCondition returns the index and the fields of the condition with the given type, or -1 and nil.
func findCondition(list []any, conditionType string) (int, map[string]any) {
	for i, c := range list {
		if m, ok := c.(map[string]any); ok && m["type"] == conditionType {
			return i, m
		}
	}
	return -1, nil
}
