package kit

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
)

// Plan describes, as values, what a reconcile will do. The zero Plan means that everything is up
// to date.
//
// Effects run in the order Create, Apply, Delete, Do. Within Apply, dependencies come first
// (ServiceAccounts and RBAC, Secrets, ConfigMaps, PVCs, Services, workloads, Jobs); otherwise the
// order is preserved. For a different order, put Apply, Create and Delete actions in Do. The first
// failed effect ends the reconcile, except within Each.
//
// No-ops cause no write and are not numbered as effects: an Apply that the live object already
// satisfies, a Create of an existing object, a Delete of an absent one.
type Plan struct {
	// Create holds objects that are created once and never updated, such as a generated key. On a
	// 409 the reconcile ends, and the next one reads the existing object.
	Create []Object
	// Apply holds objects to server-side apply, with force, as kube.FieldOwner. Labels,
	// annotations and fields set by others are preserved. A previously applied field that is now
	// absent is removed. A resourceVersion, if set, is a precondition: a conflict ends the
	// reconcile and requeues it. With kube.Absent, the object must not exist yet.
	Apply []Object
	// Delete holds objects that must not exist. A UID or resourceVersion that is
	// set becomes a precondition. Propagation is background.
	Delete []Object
	// Do holds changes outside Kubernetes, or changes that need a specific order. A reconcile that
	// ran a Patch or a Doer action is requeued immediately.
	Do []Action

	// IfUnchanged lists cached objects that the plan was derived from. Before the first effect, kit
	// reads them live and requeues if any has another resourceVersion.
	IfUnchanged []Object

	// Heir takes over the objects that the primary resource still owns when its finalizer is removed, so that they are
	// garbage collected only with the heir. It is read from the last plan of Teardown, the one without effects.
	Heir *metav1.OwnerReference

	// Status is a copy of the primary resource with the desired status, or nil for no change. kit
	// sets conditions, observedGeneration and phase in either case.
	Status Object
	// Conditions to set on the primary resource. An empty Status removes the
	// condition of that type.
	Conditions []Condition
	// NotApplicable says that the controller has nothing to do for this object, as when its feature is turned off. kit then
	// removes the conditions and the component that Options.Report names from the status.
	NotApplicable bool
	// Phase overrides the phase derived from the outcome. It requires Options.Phases.
	Phase string
	// Events are emitted only if all effects succeeded and the reconcile changed something (an
	// effect or a condition), so there are none in steady state. Use WithEvent to tie an event to
	// one action.
	Events []Event
	// FinalEvents are for a Teardown. They are emitted once, when the finalizer has been removed, and say what stays behind.
	FinalEvents []Event

	// Wait reports an unmet prerequisite. The plan's effects still run. Add to it with Await.
	Wait *Wait
	// Err fails the reconcile after the effects have run. Use Terminal for an invalid spec; other
	// errors are retried with backoff.
	Err error
	// Next is the requeue delay after success, for polling state that has no watch, such as Ceph
	// health. Zero relies on watches alone.
	Next time.Duration
}

// Pending reports whether the plan has actions in Do or a wait, so that what depends on it is left to a later reconcile.
func (p Plan) Pending() bool { return len(p.Do) > 0 || p.Wait != nil }

// String formats the plan for dry runs and test output, one item per line.
func (p Plan) String() string {
	var lines []string
	for _, o := range p.Create {
		lines = append(lines, "create "+Name(o))
	}
	for _, o := range inOrder(p.Apply) {
		lines = append(lines, "apply "+Name(o))
	}
	for _, o := range p.Delete {
		lines = append(lines, "delete "+Name(o))
	}
	for _, a := range p.Do {
		lines = append(lines, "do: "+a.String())
	}
	for _, c := range p.Conditions {
		lines = append(lines, fmt.Sprintf("condition %s=%s %s: %s", c.Type, c.Status, c.Reason, c.Message))
	}
	if p.Wait != nil {
		lines = append(lines, "wait: "+p.Wait.String())
	}
	if p.Err != nil {
		lines = append(lines, "error: "+p.Err.Error())
	}

	if len(lines) == 0 {
		return "nothing to do"
	}
	return strings.Join(lines, "\n")
}

// Action describes one change outside Kubernetes, executed by the controller's Doer. It should be
// a single idempotent mutation. Use a struct with exported fields, so that tests can compare it
// and dry runs can print it.
type Action interface {
	// String describes the action for errors and logs: "marking osd.5 out". It must not contain
	// secrets. The first word is the metric label unless the action has a Kind() string method.
	String() string
}

// Check describes a precondition of an effect, such as "osd.5 is safe to destroy". The
// controller's Confirmer evaluates it against live state.
type Check interface {
	String() string
}

// Confirmed runs Then only if Check succeeds immediately beforehand.
type Confirmed struct {
	Check Check
	Then  Action
}

// String implements Action.
func (c Confirmed) String() string { return fmt.Sprintf("%s, if %s", c.Then, c.Check) }

// WithEvent runs Then and emits Event if it took effect, even if the rest of the plan fails. Use
// it for steps that the user is waiting for.
type WithEvent struct {
	Event Event
	Then  Action
}

// String implements Action.
func (t WithEvent) String() string { return t.Then.String() }

// Apply is Plan.Apply as an Action, for plans whose order matters.
type Apply struct {
	Object Object
	// Known means that Observe has already read the object from the API server, so kit does not read it again.
	Known bool
	// Live is the object that Observe found, or nil if there was none. It counts only if Known is set.
	Live Object
}

// ApplyOver returns the Apply of an object that Observe has read from the API server, not from the cache.
// live is nil if it does not exist. No earlier effect of the plan may write the object.
func ApplyOver[T Object](want, live T) Apply {
	if isNil(live) {
		return Apply{Object: want, Known: true}
	}
	return Apply{Object: want, Known: true, Live: live}
}

// String implements Action.
func (a Apply) String() string { return "applying " + Name(a.Object) }

// Each groups independent actions. All of them run even if some fail. A failure takes
// precedence over a wait, and the message names both.
type Each []Action

// String implements Action.
func (e Each) String() string {
	all := make([]string, 0, len(e))
	for _, a := range e {
		all = append(all, a.String())
	}
	return strings.Join(all, ", ")
}

// Sequence runs its steps in order and stops at the first failure. A check around it runs once, before
// the first step that has an effect. Each step is an effect of its own, so a crash may come between two.
type Sequence struct {
	// What describes the whole: "deleting pools and configuration".
	What  string
	Steps []Action
}

// String implements Action.
func (s Sequence) String() string { return s.What }

// Create is Plan.Create as an Action.
type Create struct{ Object Object }

// String implements Action.
func (a Create) String() string { return "creating " + Name(a.Object) }

// Delete is Plan.Delete as an Action.
type Delete struct {
	Object Object
	// Propagation is Background if empty.
	Propagation metav1.DeletionPropagation
	// IgnoreSkipLabel deletes the object despite names.DoNotReconcileLabel. Use it when the operator
	// set that label itself.
	IgnoreSkipLabel bool
	// GraceSeconds replaces a pod's grace period, or shortens it if the pod is terminating already. With 0, the
	// pod is deleted by force, and its containers may keep running.
	GraceSeconds *int64
}

// String implements Action.
func (a Delete) String() string { return "deleting " + Name(a.Object) }

// Condition is one condition of the primary resource, in the shape that Rook's and
// Kubernetes' conditions share. kit adds the times and the generation.
//
// Build a condition that reports a problem with Reporting.
type Condition struct {
	Type    string
	Status  metav1.ConditionStatus
	Reason  string // CamelCase, from a documented set
	Message string
	// Problems replace the entries of this type in status.problems.
	Problems []cephv1.Problem
}

// Event is sent on an object that the user touched or watches.
type Event struct {
	Object  Object // nil: the primary resource
	Warning bool
	Reason  string // CamelCase, from a documented set
	Message string
}

// Wait describes what a reconcile is waiting for, when to retry and what the user can do. It is
// not an error and causes no backoff.
type Wait struct {
	// Problem names the blocker. Its reason is a metric label, so it comes from a small set. Its severity is Waiting
	// if unset. kit sets its type and its time.
	cephv1.Problem

	// For is the requeue delay. Zero relies on watches, with a poll every 30 s as the fallback.
	For time.Duration
	// Refused is true if the spec is not applied as it stands, which gives the phase Phases.Failed. The
	// reason InvalidSpec implies it.
	Refused bool
	// BlocksDeletion marks a wait of Teardown that names what prevents the deletion; see Blockers. kit
	// then runs none of that plan's effects, and also reports the dependents.
	BlocksDeletion bool
	// Others are the problems of the other waits of the same reconcile. Plan.Await sets them.
	Others []cephv1.Problem
}

func (w Wait) refused() bool { return w.Refused || w.Reason == ReasonInvalidSpec }

// Problems returns the main problem and then the others, each with a severity.
func (w Wait) Problems() []cephv1.Problem {
	problems := append([]cephv1.Problem{w.Problem}, w.Others...)
	for i := range problems {
		problems[i].Severity = cmp.Or(problems[i].Severity, cephv1.Waiting)
	}
	return problems
}

// String returns the wait in one line.
func (w Wait) String() string {
	return strings.TrimSuffix(w.Reason+": "+Describe(w.Problems()...), ": ")
}

// Name formats an object for messages: "Secret rook-ceph/rook-ceph-mon". If the object has no
// TypeMeta, its Go type name is used as the kind.
func Name(obj Object) string {
	kind := KindOf(obj)
	if ns := obj.GetNamespace(); ns != "" {
		return kind + " " + ns + "/" + obj.GetName()
	}
	return kind + " " + obj.GetName()
}

// KindOf returns the kind of an object, from its type meta or its Go type.
func KindOf(obj Object) string {
	if gvk := obj.GetObjectKind().GroupVersionKind(); gvk.Kind != "" {
		return gvk.Kind
	}
	t := fmt.Sprintf("%T", obj)
	return t[strings.LastIndexByte(t, '.')+1:]
}
