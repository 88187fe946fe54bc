package kit

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"sync"
	"time"

	jsonpatch "github.com/evanphx/json-patch/v5"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	utiljson "k8s.io/apimachinery/pkg/util/json"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
)

// Condition and event reasons set by kit. They match Rook's where an equivalent exists.
const (
	ReasonSucceeded     = "ReconcileSucceeded"
	ReasonFailed        = "ReconcileFailed"
	ReasonSkipped       = "ReconcileSkipped"
	ReasonInvalidSpec   = "InvalidSpec"
	ReasonPanic         = "InternalError"
	ReasonNotConverging = "NotConverging"
	ReasonStalled       = "Stalled"
	ReasonInProgress    = "InProgress"
	ReasonTerminating   = "Terminating"
	ReasonStateChanged  = "ReconcileRequeuing"
	ReasonHasDependents = "ObjectHasDependents"
	ReasonNoDependents  = "ObjectHasNoDependents"
)

// maxMessage bounds a condition's message, so that a status never gets too big to
// be written.
const maxMessage = 4096

// maxNote is the limit of the API server for the note of an event.
const maxNote = 1024

// conditions returns the conditions to set: the outcome's, followed by the plan's.
func (p *run) conditions(e runResult, old []any) []Condition {
	var out []Condition
	if !p.opt.Report.None && e.outcome != again {
		ready, progressing := outcomeConditions(e)
		if e.plan.NotApplicable {
			ready = Condition{}
			progressing = Condition{}
		}
		ready.Type = p.opt.Report.Ready
		if ready.Type != "" {
			out = append(out, ready)
		}
		_, was := findCondition(old, ready.Type)
		unchanged := was["message"] == ready.Message && was["observedGeneration"] == p.obj.GetGeneration()
		if ready.Type != "" && ready.Status != metav1.ConditionTrue {
			progressing.Message = SeeCondition(ready.Type)
		}
		if progressing.Status == metav1.ConditionTrue && unchanged {
			// The heartbeat moves only when the condition changes.
			if since, err := time.Parse(time.RFC3339, fmt.Sprint(was["lastHeartbeatTime"])); err == nil && Stalled(since, p.now) {
				progressing = Condition{Status: metav1.ConditionFalse, Reason: ReasonStalled, Message: StalledMessage(since, progressing.Message)}
			}
		}
		progressing.Type = p.opt.Report.Progressing
		if progressing.Type != "" {
			out = append(out, progressing)
		}
	}
	if e.deletion != nil && !p.opt.Report.None {
		c := e.deletion.condition()
		if p.opt.Report.Teardown && e.deletion.blocker == nil && e.outcome != done && e.outcome != again {
			ready, _ := outcomeConditions(e)
			c.Status = metav1.ConditionTrue
			c.Reason = ready.Reason
			c.Message = ready.Message
		}
		out = append(out, c)
	}
	// The last of each type wins. Setting both would count as a transition in every reconcile.
	for _, c := range e.plan.Conditions {
		if i := slices.IndexFunc(out, func(o Condition) bool { return o.Type == c.Type }); i >= 0 {
			out[i] = c
		} else {
			out = append(out, c)
		}
	}
	return out
}

// Stalled reports whether a wait or error whose message last changed at since has made no progress
// for too long. The limit exceeds the longest routine wait, the ten minutes before a mon failover.
func Stalled(since, now time.Time) bool { return !since.IsZero() && now.Sub(since) >= 15*time.Minute }

// StalledMessage is the message of a stalled wait.
func StalledMessage(since time.Time, message string) string {
	return message + "; no progress since " + since.UTC().Format(time.RFC3339)
}

// outcomeConditions implements the table documented on Report.
func outcomeConditions(e runResult) (ready, progressing Condition) {
	c := Condition{Reason: ReasonSucceeded, Message: "reconciled successfully"}
	ready.Status = metav1.ConditionTrue
	progressing.Status = metav1.ConditionFalse
	switch e.outcome {
	case waiting:
		ready.Status = metav1.ConditionFalse
		progressing.Status = metav1.ConditionTrue
		if e.wait.Blocked {
			progressing.Status = metav1.ConditionFalse
		}
		c.Reason = e.wait.Reason
		c.Message = e.wait.text()
	case terminal:
		ready.Status = metav1.ConditionFalse
		progressing.Status = metav1.ConditionFalse
		c.Reason = ReasonInvalidSpec
		c.Message = e.err.Error()
		if t, ok := AsTerminal(e.err); ok && t.Reason != "" {
			c.Reason = t.Reason
		}
	case failed:
		ready.Status = metav1.ConditionFalse
		progressing.Status = metav1.ConditionTrue
		c.Reason = ReasonFailed
		c.Message = e.err.Error()
	case panicked:
		ready.Status = metav1.ConditionFalse
		progressing.Status = metav1.ConditionTrue
		c.Reason = ReasonPanic
		c.Message = e.err.Error()
	}
	ready.Reason = c.Reason
	ready.Message = c.Message
	progressing.Reason = c.Reason
	progressing.Message = c.Message
	return ready, progressing
}

// text formats the wait as a condition message.
func (w Wait) text() string {
	return cephv1.ComponentStatus{Object: w.Object, Message: w.Message, Hint: w.Hint, Also: w.Also}.Text()
}

// report writes the status if it changed, and reports whether a condition transitioned.
func (p *run) report(ctx context.Context, e runResult) (transitioned bool, err error) {
	if err := p.lock.acquire(ctx); err != nil {
		return false, fmt.Errorf("writing the status: waiting for other controllers that write it: %w", err)
	}
	var written Object
	defer func() { p.lock.release(written) }()
	base := newest(p.lock, p.obj)
	for try := range 4 {
		body, changed, err := p.statusPatch(base, e)
		if err != nil || body == nil {
			return false, err
		}
		target := p.ctl.New()
		target.SetNamespace(p.obj.GetNamespace())
		target.SetName(p.obj.GetName())
		err = p.effect(ctx, "status", "writing the status", func(ctx context.Context) error {
			return p.env.Client.Status().Patch(ctx, target, client.RawPatch(types.MergePatchType, body), client.FieldOwner(kube.FieldOwner))
		})
		switch {
		case err == nil:
			if p.dry == nil {
				written = target
				p.written.Store(p.key, target.GetResourceVersion())
			}
			return changed, nil
		case apierrors.IsNotFound(err):
			return false, nil // gone meanwhile
		case !apierrors.IsConflict(err) || try == 3:
			return false, err
		}
		// On conflict, reapply the changes to the latest version.
		fresh := p.ctl.New()
		found, err := kube.Get(kube.AcceptUnreadable(ctx), p.env.Live, client.ObjectKeyFromObject(p.obj), fresh)
		if err != nil || !found || fresh.GetUID() != p.obj.GetUID() {
			return false, err
		}
		base = fresh
	}
	return false, nil
}

// statusPatch returns the merge patch from base's status to the desired status, or nil. The plan's
// status is diffed against the observed object (p.obj), which preserves concurrent writes by other
// controllers.
func (p *run) statusPatch(base Object, e runResult) (body []byte, transitioned bool, err error) {
	if p.statusIsCurrent(base, e) {
		return nil, false, nil
	}
	was, err := statusOf(base)
	if err != nil {
		return nil, false, err
	}
	want, err := p.desiredStatus(was, e)
	if err != nil {
		return nil, false, err
	}
	transitioned = p.setOutcome(want, e)
	if reflect.DeepEqual(was, want) {
		return nil, false, nil
	}
	if err := p.canonical(base, &want); err != nil {
		return nil, false, err
	}
	if reflect.DeepEqual(was, want) {
		return nil, false, nil
	}
	diff, err := mergePatch(was, want)
	if err != nil {
		return nil, false, err
	}
	body, err = json.Marshal(map[string]any{
		"metadata": map[string]any{"resourceVersion": base.GetResourceVersion()},
		"status":   diff,
	})
	return body, transitioned, err
}

// statusIsCurrent reports whether base certainly needs no patch. It spares most reconciles the
// conversion of the whole status. After false, the full comparison decides.
func (p *run) statusIsCurrent(base Object, e runResult) bool {
	if p.planChangesStatus(e) {
		return false
	}
	was, ok := reportedFields(base, p.conditions(e, nil))
	if !ok {
		return false
	}
	want, err := p.desiredStatus(was, e)
	if err != nil {
		return false
	}
	p.setOutcome(want, e)
	return reflect.DeepEqual(was, want)
}

// reportedFields is like statusOf, but converts only the phase, observedGeneration, the components and the
// conditions of the reported types. It returns false unless obj has a typed status with conditions.
func reportedFields(obj Object, reported []Condition) (map[string]any, bool) {
	status := reflect.Indirect(reflect.ValueOf(obj).Elem().FieldByName("Status"))
	if status.Kind() != reflect.Struct {
		return nil, false
	}
	conditions := status.FieldByName("Conditions")
	if conditions.Kind() != reflect.Slice {
		return nil, false
	}
	part := reflect.New(status.Type()).Elem()
	for _, name := range []string{"Phase", "ObservedGeneration", "Components"} {
		if field := status.FieldByName(name); field.IsValid() {
			part.FieldByName(name).Set(field)
		}
	}
	kept := part.FieldByName("Conditions")
	for i := range conditions.Len() {
		kind := conditions.Index(i).FieldByName("Type").String()
		if slices.ContainsFunc(reported, func(c Condition) bool { return c.Type == kind }) {
			kept.Set(reflect.Append(kept, conditions.Index(i)))
		}
	}
	fields, err := runtime.DefaultUnstructuredConverter.ToUnstructured(part.Addr().Interface())
	return fields, err == nil
}

func (p *run) planChangesStatus(e runResult) bool {
	return e.plan.Status != nil && !isNil(e.plan.Status) && !sameStatus(p.obj, e.plan.Status)
}

// desiredStatus applies the plan's changes to a copy of was, and sets phase and
// observedGeneration.
func (p *run) desiredStatus(was map[string]any, e runResult) (map[string]any, error) {
	want := runtime.DeepCopyJSON(was)
	if p.planChangesStatus(e) {
		observed, err := statusOf(p.obj)
		if err != nil {
			return nil, err
		}
		planned, err := statusOf(e.plan.Status)
		if err != nil {
			return nil, err
		}
		// Conditions are merged by type from Plan.Conditions.
		delete(observed, "conditions")
		delete(planned, "conditions")
		if want, err = withChanges(was, observed, planned); err != nil {
			return nil, err
		}
	}
	if p.opt.Report.Shared {
		return want, nil
	}
	if phase := p.phase(e); phase != "" {
		want["phase"] = phase
	}
	if whole := p.opt.Phases != nil && p.opt.Phases.OnlyWhenComplete; e.outcome == done || (e.outcome != again && !whole) {
		want["observedGeneration"] = p.obj.GetGeneration()
	}
	return want, nil
}

func (p *run) phase(e runResult) string {
	switch {
	case p.opt.Phases == nil:
		return ""
	case e.plan.Phase != "":
		return e.plan.Phase
	case !p.obj.GetDeletionTimestamp().IsZero():
		return p.opt.Phases.Deleting
	}
	switch e.outcome {
	case done:
		return p.opt.Phases.Ready
	case waiting:
		if e.wait.refused() {
			return p.opt.Phases.Failed
		}
		return p.opt.Phases.Waiting
	case terminal, failed, panicked:
		return p.opt.Phases.Failed
	}
	return ""
}

// setOutcome merges the conditions and the component of this reconcile into status, and reports whether any of them
// changed its state or reason.
func (p *run) setOutcome(status map[string]any, e runResult) bool {
	conditions := p.setConditions(status, e)
	component := p.setComponent(status, e)
	return conditions || component
}

// setConditions merges this reconcile's conditions into status and reports whether any changed
// status or reason. canonical later drops fields that the kind lacks.
func (p *run) setConditions(status map[string]any, e runResult) (transitioned bool) {
	list, _ := status["conditions"].([]any)
	now := p.now.UTC().Format(time.RFC3339)
	for _, c := range p.conditions(e, list) {
		i, old := findCondition(list, c.Type)
		if c.Status == "" {
			if old != nil {
				list = append(list[:i:i], list[i+1:]...)
				transitioned = true
			}
			continue
		}
		c.Message = Clip(c.Message, maxMessage)
		if c.Reason == "" {
			c.Reason = string("Is" + c.Status)
		}
		next := map[string]any{"type": c.Type, "status": string(c.Status), "reason": c.Reason, "message": c.Message,
			"lastTransitionTime": now, "lastHeartbeatTime": now, "observedGeneration": p.obj.GetGeneration()}
		if old == nil {
			list = append(list, next)
			transitioned = true
			continue
		}
		if old["status"] == next["status"] && old["reason"] == next["reason"] {
			if t, ok := old["lastTransitionTime"].(string); ok && t != "" {
				next["lastTransitionTime"] = t
			}
			generation, hasGeneration := old["observedGeneration"]
			if message, _ := old["message"].(string); message == c.Message && (!hasGeneration || generation == next["observedGeneration"]) {
				continue // as it was: a heartbeat alone is not worth a write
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

func findCondition(list []any, kind string) (int, map[string]any) {
	for i, c := range list {
		if m, ok := c.(map[string]any); ok && m["type"] == kind {
			return i, m
		}
	}
	return -1, nil
}

// canonical round-trips status through its Go type to drop unknown fields. This supports kinds
// without conditions, phase or observedGeneration.
func (p *run) canonical(base Object, status *map[string]any) error {
	typed := p.ctl.New()
	if err := runtime.DefaultUnstructuredConverter.FromUnstructured(map[string]any{"status": *status}, typed); err != nil {
		return fmt.Errorf("converting the status of %s: %w", Name(base), err)
	}
	var err error
	*status, err = statusOf(typed)
	return err
}

// statusOf returns the status of an object as JSON values; empty if it has none. Nothing
// else of the object is converted: every reconcile does this several times.
func statusOf(obj Object) (map[string]any, error) {
	if u, ok := obj.(runtime.Unstructured); ok {
		status, _ := u.UnstructuredContent()["status"].(map[string]any)
		return runtime.DeepCopyJSON(orEmpty(status)), nil
	}
	field := reflect.ValueOf(obj).Elem().FieldByName("Status")
	switch {
	case !field.IsValid():
		return map[string]any{}, nil
	case field.Kind() == reflect.Struct:
		field = field.Addr()
	case field.IsNil():
		return map[string]any{}, nil
	}
	status, err := runtime.DefaultUnstructuredConverter.ToUnstructured(field.Interface())
	if err != nil {
		return nil, fmt.Errorf("converting the status of %s: %w", Name(obj), err)
	}
	return orEmpty(status), nil
}

func sameStatus(a, b Object) bool {
	x := reflect.ValueOf(a).Elem().FieldByName("Status")
	y := reflect.ValueOf(b).Elem().FieldByName("Status")
	return x.IsValid() && y.IsValid() && reflect.DeepEqual(x.Interface(), y.Interface())
}

func orEmpty(m map[string]any) map[string]any {
	if m == nil {
		return map[string]any{}
	}
	return m
}

// mergePatch returns the JSON merge patch from one value to another.
func mergePatch(from, to map[string]any) (json.RawMessage, error) {
	original, fromErr := json.Marshal(from)
	modified, toErr := json.Marshal(to)
	if err := errors.Join(fromErr, toErr); err != nil {
		return nil, err
	}
	return jsonpatch.CreateMergePatch(original, modified)
}

// withChanges returns a copy of base with the changes from one value to another.
func withChanges(base, from, to map[string]any) (map[string]any, error) {
	patch, patchErr := mergePatch(from, to)
	doc, docErr := json.Marshal(base)
	if err := errors.Join(patchErr, docErr); err != nil {
		return nil, err
	}
	doc, err := jsonpatch.MergePatch(doc, patch)
	if err != nil {
		return nil, err
	}
	// Unlike encoding/json, this keeps integers as int64.
	var changed map[string]any
	err = utiljson.Unmarshal(doc, &changed)
	return changed, err
}

func isNil(obj Object) bool {
	v := reflect.ValueOf(obj)
	return v.Kind() == reflect.Pointer && v.IsNil()
}

// Clip shortens a text to n bytes, at a rune boundary.
func Clip(s string, n int) string {
	if len(s) <= n {
		return s
	}
	return strings.ToValidUTF8(s[:n-len("…")], "") + "…"
}

// sentEvents deduplicates events by remembering the last one per key. After a restart one event
// may be repeated.
type sentEvents struct {
	mu   sync.Mutex
	last map[string]string
}

func newSentEvents() *sentEvents { return &sentEvents{last: map[string]string{}} }

// first records text and reports whether it differs from the last text for key.
func (s *sentEvents) first(key, text string) bool {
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

// sendEvents emits the outcome if a condition transitioned (with Report.None, if the reason
// changed), and the plan's events if the reconcile changed something.
func (p *run) sendEvents(e runResult, transitioned bool) {
	if p.env.Recorder == nil || p.dry != nil {
		return
	}
	if e.outcome != again {
		ready, _ := outcomeConditions(e)
		news := p.sent.first(p.key.String(), string(e.outcome)+" "+ready.Reason)
		// A first reconcile with nothing to do needs no event.
		idle := e.outcome == done && p.effects == 0
		if transitioned || (p.opt.Report.None && news && !idle) {
			warning := e.outcome == terminal || e.outcome == failed || e.outcome == panicked || (e.outcome == waiting && e.wait.Blocked)
			p.send(Event{Warning: warning, Reason: ready.Reason, Message: p.subject() + ready.Message})
		}
	}
	if (!transitioned && p.effects == 0) || e.err != nil {
		return // nothing happened, or not all of it
	}
	for _, ev := range e.plan.Events {
		p.send(ev)
	}
}

// subject returns a message prefix naming the key, unless it is the primary resource.
func (p *run) subject() string {
	if p.key == client.ObjectKeyFromObject(p.obj) {
		return ""
	}
	return p.key.Name + ": "
}

func (p *run) send(ev Event) {
	if p.env.Recorder == nil {
		return
	}
	on := p.obj
	if ev.Object != nil {
		on = ev.Object
	}
	kind := corev1.EventTypeNormal
	if ev.Warning {
		kind = corev1.EventTypeWarning
	}
	p.env.Recorder.Eventf(on, nil, kind, ev.Reason, "Reconcile", "%s", Clip(ev.Message, maxNote))
}

// skipped emits one event for an object with the skip label, without modifying it.
func (p *run) skipped() {
	if p.env.Recorder != nil && p.sent.first(p.key.String(), ReasonSkipped) {
		p.send(Event{Reason: ReasonSkipped, Message: "reconciliation is paused; to resume, remove the label " + names.DoNotReconcileLabel})
	}
}
