package kit

import (
	"cmp"
	"sync"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/names"
)

// sentEvents deduplicates events by remembering the last one per key. After a restart one event
// may be repeated.
type sentEvents struct {
	mu   sync.Mutex
	last map[string]string
}

func newSentEvents() *sentEvents { return &sentEvents{last: map[string]string{}} }

// recordIfNew records text and reports whether it differs from the last text for key.
func (s *sentEvents) recordIfNew(key, text string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.last[key] == text {
		return false
	}
	// A cluster has a few hundred keys; this limit only guards against a leak.
	if len(s.last) >= 10000 {
		clear(s.last)
	}
	s.last[key] = text
	return true
}

// sendEvents emits an event for the outcome if that is news, and the plan's events if the reconcile changed something.
// transitioned is true if a condition or the component has changed its state or reason.
func (p *run) sendEvents(result runResult, transitioned bool) {
	if p.isDryRun() {
		return
	}

	if result.outcome != again {
		ready, _ := outcomeConditions(result)
		isNew := p.sentEvents.recordIfNew(p.key.String(), string(result.outcome)+" "+ready.Reason)
		// With Report.None there is no condition that could transition, so a new outcome or reason counts instead. A success
		// without effects is not worth an event.
		idle := result.outcome == done && p.effectCount == 0
		newsWithoutCondition := p.opt.Report.None && isNew && !idle
		if transitioned || newsWithoutCondition {
			hasFailed := result.outcome == terminal || result.outcome == failed || result.outcome == panicked
			blocked := result.outcome == waiting && result.wait.NeedsPerson()
			p.sendEvent(Event{Warning: hasFailed || blocked, Reason: ready.Reason, Message: p.subject() + ready.Message})
		}
	}

	if result.err != nil {
		return // the plan's events may describe effects that have not run
	}
	if !transitioned && p.effectCount == 0 {
		return // nothing has changed
	}
	for _, ev := range result.plan.Events {
		p.sendEvent(ev)
	}
}

// subject returns a message prefix naming the key, unless it is the primary resource.
func (p *run) subject() string {
	if p.key == client.ObjectKeyFromObject(p.obj) {
		return ""
	}
	return p.key.Name + ": "
}

func (p *run) sendEvent(event Event) {
	if p.env.Recorder == nil {
		return
	}

	regarding := cmp.Or(event.Object, p.obj)
	eventType := corev1.EventTypeNormal
	if event.Warning {
		eventType = corev1.EventTypeWarning
	}

	p.env.Recorder.Eventf(regarding, nil, eventType, event.Reason, "Reconcile", "%s", Clip(event.Message, maxNote))
}

// sendSkippedEvent emits one event for an object with the skip label, without modifying it.
func (p *run) sendSkippedEvent() {
	if p.sentEvents.recordIfNew(p.key.String(), ReasonSkipped) {
		p.sendEvent(Event{Reason: ReasonSkipped, Message: "reconciliation is paused; to resume, remove the label " + names.DoNotReconcileLabel})
	}
}
