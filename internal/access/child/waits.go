package child

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"syscall"
	"time"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/mgr"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/validate/refusal"
)

// This file has the waits and errors that the controllers of several kinds share.

// ReasonModule is the reason of the wait for a mgr module.
const ReasonModule = "MgrModuleNotReady"

// pollBlocked is how often a wait that needs the user's attention is checked again.
const pollBlocked = 15 * time.Second

// Blocked returns a wait that needs the user's attention.
func Blocked(reason, message string, remedy advice.Remedy) *kit.Wait {
	return &kit.Wait{Reason: reason, Message: message, Remedy: remedy, Severity: cephv1.Blocked, For: pollBlocked}
}

// ReasonNotFound is the reason of the wait for something that the spec refers to.
const ReasonNotFound = "ReferenceNotFound"

// NotFound returns the error of a field that refers to something missing. It is retried, because manifests
// may be applied in any order. Meanwhile the resource has its failure phase, as with Rook.
func NotFound(field, format string, args ...any) error {
	return &kit.TerminalError{Field: field, Reason: ReasonNotFound, Message: fmt.Sprintf(format, args...)}
}

// Invalid reports a spec error as a wait. Unlike a terminal error it is retried, for errors whose
// remedy may be in Ceph or in a Secret.
func Invalid(err error) kit.Plan {
	invalid, ok := kit.AsTerminal(err)
	if !ok {
		return kit.Plan{Wait: Blocked(kit.ReasonInvalidSpec, err.Error(), nil)}
	}
	if invalid.Reason != ReasonNotFound {
		return kit.Plan{Wait: Blocked(kit.ReasonInvalidSpec, err.Error(), invalid.Remedy)}
	}

	wait := Blocked(ReasonNotFound, err.Error(), advice.Do("create it, or correct the field"))
	wait.Refused = true
	return kit.Plan{Wait: wait}
}

// Refuse turns an error of package refusal into a terminal error. It returns any other error, and nil, as it is.
func Refuse(err error) error {
	if r, ok := errors.AsType[*refusal.Error](err); ok {
		return kit.Terminal(r.Field, "%s", r.Message)
	}
	return err
}

// RequireModules returns the plan that enables the named mgr modules. have is Ceph's list of modules. The plan has a wait until
// all are enabled. A module that the CephCluster's spec disables is not enabled against it.
func RequireModules(cl *cephv1.CephCluster, have mgr.Modules, names ...string) (plan kit.Plan) {
	for _, name := range names {
		if have.On(name) {
			continue
		}

		disabledInSpec := slices.ContainsFunc(cl.Spec.Mgr.Modules, func(m cephv1.Module) bool { return m.Name == name && !m.Enabled })
		canRun := slices.ContainsFunc(have.Disabled, func(m mgr.ModuleStatus) bool { return m.Name == name && m.CanRun })
		switch {
		case disabledInSpec:
			plan.Await(Blocked(ReasonModule, "mgr module "+name+" is disabled",
				advice.Do("set enabled to true for it in spec.mgr.modules of the CephCluster")))
		case !canRun:
			plan.Await(Blocked(ReasonModule, "no mgr can run module "+name,
				advice.Do("set spec.cephVersion.image of the CephCluster to an image that has it")))
		default:
			plan.Do = append(plan.Do, mgr.EnableModule(name))
			plan.Await(&kit.Wait{Reason: ReasonModule, Message: "enabling mgr module " + name, For: time.Second})
		}
	}
	return plan
}

// ModuleFailed returns the wait for a failed query of a mgr module. That is normal for some seconds
// after the mgr has restarted, as it does when a module is enabled.
func ModuleFailed(err error) *kit.Wait {
	return &kit.Wait{Reason: ReasonModule, Message: err.Error(), For: 2 * time.Second}
}

// ReasonRefused is the reason of the wait for a Refusable.
const ReasonRefused = "RefusedByCeph"

// Refusable is a change that Ceph is expected to refuse at times. Such a refusal becomes a wait instead of an error.
type Refusable struct {
	ceph.Change
	// Errno is the errno of the expected refusal. With 0, every errno counts as one.
	Errno syscall.Errno
	// Remedy ends the refusal. Without one, the refusal means that there is nothing to do, and Do succeeds.
	Remedy advice.Remedy
}

// Do implements access.Action.
func (r Refusable) Do(ctx context.Context, c ceph.Commander) error {
	err := r.Change.Do(ctx, c)
	errno := ceph.Errno(err)
	expected := r.Errno == 0 || errno == r.Errno
	if errno == 0 || !expected {
		return err // a success, a failure without a reply from Ceph, or another refusal
	}

	if len(r.Remedy) == 0 {
		return nil
	}
	wait := Blocked(ReasonRefused, r.What+": "+err.Error(), r.Remedy)
	wait.Refused = true
	return kit.Waiting(*wait)
}
