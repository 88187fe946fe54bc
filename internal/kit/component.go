package kit

import (
	"maps"
	"reflect"
	"time"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
)

// setComponent stores the outcome in status.components, and reports whether its state or reason changed.
func (p *run) setComponent(status map[string]any, result runResult) (transitioned bool) {
	name := p.opt.Report.Component
	// A reconcile that is about to be repeated has no outcome to report yet.
	if name == "" || result.outcome == again {
		return false
	}

	components, _ := status["components"].(map[string]any)
	old, _ := components[name].(map[string]any)
	if result.plan.NotApplicable {
		delete(components, name)
		return old != nil
	}

	next := outcomeComponent(result)
	next["observedGeneration"] = p.obj.GetGeneration()
	transitioned = old["state"] != next["state"] || old["reason"] != next["reason"]

	// If only the timestamps would change, the component stays as it is, to avoid a status write.
	oldWithoutTimes := maps.Clone(old)
	delete(oldWithoutTimes, "since")
	delete(oldWithoutTimes, "updated")
	if reflect.DeepEqual(oldWithoutTimes, next) {
		return false
	}

	// "since" is when the state or the reason last changed. "updated" is when anything last changed, such as the message.
	now := p.now.UTC().Format(time.RFC3339)
	next["since"] = now
	if since, ok := old["since"].(string); ok && !transitioned {
		next["since"] = since
	}
	if result.outcome != done {
		next["updated"] = now
	}

	if components == nil {
		components = map[string]any{}
		status["components"] = components
	}
	components[name] = next
	return transitioned
}

// outcomeComponent returns the fields of a cephv1.ComponentStatus that describe an outcome, without the empty ones.
func outcomeComponent(result runResult) map[string]any {
	problems := result.problems()
	if len(problems) == 0 {
		return map[string]any{"state": string(cephv1.ComponentReady)}
	}

	main := problems[0]
	state := cephv1.ComponentWaiting
	if main.NeedsPerson() {
		state = cephv1.ComponentBlocked
	}

	fields := map[string]any{"state": string(state)}
	also := Clip(Describe(problems[1:]...), maxNote)
	for name, text := range map[string]string{"reason": main.Reason, "object": main.Subject, "message": main.Message, "hint": main.Hint(), "also": also} {
		if text != "" {
			fields[name] = Clip(text, maxMessage)
		}
	}
	return fields
}
