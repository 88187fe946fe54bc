package kit

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"

	jsonpatch "github.com/evanphx/json-patch/v5"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	utiljson "k8s.io/apimachinery/pkg/util/json"
	"sigs.k8s.io/controller-runtime/pkg/client"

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
	ReasonMoreProblems  = "MoreProblems"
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

// statusWriteAttempts limits how often one reconcile writes a status that conflicts.
const statusWriteAttempts = 4

// report writes the status if it changed, and reports whether a condition transitioned.
func (p *run) report(ctx context.Context, result runResult) (transitioned bool, err error) {
	if err := p.statusLock.acquire(ctx); err != nil {
		return false, fmt.Errorf("writing the status: waiting for other controllers that write it: %w", err)
	}
	var written Object
	defer func() { p.statusLock.release(written) }()

	// The patch is based on the newest known version, which may be another controller's status write that the cache lacks.
	base := newest(p.statusLock, p.obj)
	for try := range statusWriteAttempts {
		body, changed, err := p.statusPatch(base, result)
		if err != nil {
			return false, err
		}
		if body == nil {
			return false, nil // the status is up to date
		}

		// target only addresses the patch, and receives the response.
		target := p.ctl.New()
		target.SetNamespace(p.obj.GetNamespace())
		target.SetName(p.obj.GetName())
		err = p.effect(ctx, "status", "writing the status", func(ctx context.Context) error {
			return p.env.Client.Status().Patch(ctx, target, client.RawPatch(types.MergePatchType, body), client.FieldOwner(kube.FieldOwner))
		})

		switch {
		case err == nil:
			if !p.isDryRun() {
				written = target
				p.lastStatusVersion.Store(p.key, target.GetResourceVersion())
			}
			return changed, nil
		case apierrors.IsNotFound(err):
			return false, nil // gone meanwhile
		case !apierrors.IsConflict(err) || try == statusWriteAttempts-1:
			return false, err
		}

		// On conflict, reapply the changes to the latest version.
		fresh := p.ctl.New()
		found, err := kube.Get(kube.AcceptUnreadable(ctx), p.env.Live, client.ObjectKeyFromObject(p.obj), fresh)
		if err != nil {
			return false, err
		}
		if !found || fresh.GetUID() != p.obj.GetUID() {
			return false, nil // gone meanwhile
		}
		base = fresh
	}
	return false, nil
}

// statusPatch returns the merge patch from base's status to the desired status, or nil if they are equal. base may be newer
// than p.obj. Only the fields that the plan has changed relative to p.obj are carried over to it, which preserves what other
// controllers have written meanwhile.
func (p *run) statusPatch(base Object, result runResult) (body []byte, transitioned bool, err error) {
	if p.statusIsCurrent(base, result) {
		return nil, false, nil
	}

	was, err := statusOf(base)
	if err != nil {
		return nil, false, err
	}
	want, err := p.desiredStatus(was, result)
	if err != nil {
		return nil, false, err
	}
	transitioned, err = p.setOutcome(want, result)
	if err != nil {
		return nil, false, err
	}
	if reflect.DeepEqual(was, want) {
		return nil, false, nil
	}

	// The difference may be only in fields that this kind's status does not have, so compare again without them.
	if err := p.dropUnknownFields(base, &want); err != nil {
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

// statusIsCurrent is a shortcut for the usual reconcile, which changes nothing. It compares only the fields that kit sets,
// to avoid converting the whole status. True means that base needs no patch. False means that it may need one.
func (p *run) statusIsCurrent(base Object, result runResult) bool {
	if p.planChangesStatus(result) {
		return false
	}

	was, ok := reportedFields(base, p.conditions(result, nil))
	if !ok {
		return false
	}
	want, err := p.desiredStatus(was, result)
	if err != nil {
		return false
	}
	_, err = p.setOutcome(want, result)
	return err == nil && reflect.DeepEqual(was, want)
}

// reportedFields is like statusOf, but converts only the phase, observedGeneration, the components, the problems and the
// conditions of the reported and retired types. It returns false unless obj has a typed status with conditions.
func reportedFields(obj Object, reported []Condition) (map[string]any, bool) {
	status := reflect.Indirect(reflect.ValueOf(obj).Elem().FieldByName("Status"))
	if status.Kind() != reflect.Struct {
		return nil, false
	}
	conditions := status.FieldByName("Conditions")
	if conditions.Kind() != reflect.Slice {
		return nil, false
	}

	partialStatus := reflect.New(status.Type()).Elem()
	for _, name := range []string{"Phase", "ObservedGeneration", "Components", "Problems"} {
		if field := status.FieldByName(name); field.IsValid() {
			partialStatus.FieldByName(name).Set(field)
		}
	}

	kept := partialStatus.FieldByName("Conditions")
	for i := range conditions.Len() {
		conditionType := conditions.Index(i).FieldByName("Type").String()
		isSet := slices.ContainsFunc(reported, func(c Condition) bool { return c.Type == conditionType })
		if isSet || names.IsRetired(conditionType) {
			kept.Set(reflect.Append(kept, conditions.Index(i)))
		}
	}

	fields, err := runtime.DefaultUnstructuredConverter.ToUnstructured(partialStatus.Addr().Interface())
	return fields, err == nil
}

func (p *run) planChangesStatus(result runResult) bool {
	return result.plan.Status != nil && !isNil(result.plan.Status) && !sameStatus(p.obj, result.plan.Status)
}

// desiredStatus applies the plan's changes to a copy of was. Unless the report is shared, it also sets phase and
// observedGeneration, and drops what is retired.
func (p *run) desiredStatus(was map[string]any, result runResult) (map[string]any, error) {
	want := runtime.DeepCopyJSON(was)
	if p.planChangesStatus(result) {
		observed, err := statusOf(p.obj)
		if err != nil {
			return nil, err
		}
		planned, err := statusOf(result.plan.Status)
		if err != nil {
			return nil, err
		}
		// These lists are merged by type from Plan.Conditions.
		for _, list := range []string{"conditions", "problems"} {
			delete(observed, list)
			delete(planned, list)
		}
		want, err = withChanges(was, observed, planned)
		if err != nil {
			return nil, err
		}
	}

	if p.opt.Report.Shared {
		return want, nil
	}

	dropRetired(want)
	if phase := p.phase(result); phase != "" {
		want["phase"] = phase
	}

	// A success always advances observedGeneration. A wait or an error does so unless the kind has Phases.OnlyWhenComplete.
	onlyWhenComplete := p.opt.Phases != nil && p.opt.Phases.OnlyWhenComplete
	advancesWithoutSuccess := !onlyWhenComplete && result.outcome != again
	if result.outcome == done || advancesWithoutSuccess {
		want["observedGeneration"] = p.obj.GetGeneration()
	}
	return want, nil
}

// phase returns the value for status.phase, or "" to leave it as it is.
func (p *run) phase(result runResult) string {
	switch {
	case p.opt.Phases == nil:
		return ""
	case result.plan.Phase != "":
		return result.plan.Phase
	case !p.obj.GetDeletionTimestamp().IsZero():
		return p.opt.Phases.Deleting
	}

	switch result.outcome {
	case done:
		return p.opt.Phases.Ready
	case waiting:
		if result.wait.refused() {
			return p.opt.Phases.Failed
		}
		return p.opt.Phases.Waiting
	case terminal, failed, panicked:
		return p.opt.Phases.Failed
	}
	return ""
}

// setOutcome merges the conditions, the component and the problems of this reconcile into status. It reports whether a
// condition or the component changed its state or reason.
func (p *run) setOutcome(status map[string]any, result runResult) (transitioned bool, err error) {
	old, _ := status["conditions"].([]any)
	conditions := p.conditions(result, old)

	conditionTransitioned := p.setConditions(status, conditions)
	componentTransitioned := p.setComponent(status, result)
	return conditionTransitioned || componentTransitioned, p.setProblems(status, conditions, result)
}

// dropUnknownFields round-trips status through its Go type to drop unknown fields. This supports kinds
// without conditions, phase or observedGeneration.
func (p *run) dropUnknownFields(base Object, status *map[string]any) error {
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

// withChanges is a three-way merge: it returns a copy of base, with the changes that lead from "from" to "to".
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

// isNil reports whether obj holds a nil pointer, which a comparison of the interface with nil does not detect.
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
