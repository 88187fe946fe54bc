package kit

import (
	"context"
	"fmt"
)

// Effect describes one mutation outside the process: a finalizer, object or status write, or an
// action.
type Effect struct {
	// N counts from 1 within the reconcile.
	N          int
	Controller string
	Key        Key
	// Kind is the metric label: "apply", "create", "delete", "finalizer", "status", or
	// the kind of the action.
	Kind string
	// What is the description: "applying Deployment rook-ceph/rook-ceph-mon-a".
	What string
}

// String returns the effect in one line.
func (e Effect) String() string {
	return fmt.Sprintf("%s %s #%d: %s", e.Controller, e.Key, e.N, e.What)
}

// Hook intercepts every effect in tests. Returning an error simulates a process crash: the
// reconcile stops without writing status or events. The exception is a ReplyLostError from After,
// which is handled as an ordinary failure of the effect.
type Hook interface {
	// Before is called immediately before the effect.
	Before(ctx context.Context, e Effect) error
	// After is called when the effect is done; err is its result.
	After(ctx context.Context, e Effect, err error) error
}

// PlanHook is a Hook that also sees the inputs of Plan and Teardown.
type PlanHook interface {
	// Planning is called before the planner runs, and done after it has returned.
	Planning(controller string, obj Object, observed any) (done func())
}

// CrashError wraps a Hook's error. Reconcile returns it unchanged.
type CrashError struct {
	Effect Effect
	Err    error
}

// Error implements error.
func (e *CrashError) Error() string { return fmt.Sprintf("crash at %s: %v", e.Effect, e.Err) }

// Unwrap returns the hook's error.
func (e *CrashError) Unwrap() error { return e.Err }

// ReplyLostError simulates a connection lost after the effect succeeded but before the response
// arrived.
type ReplyLostError struct{ Effect Effect }

// Error implements error.
func (e *ReplyLostError) Error() string { return "no reply: connection lost" }
