package kit

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/controller-runtime/pkg/log"
)

// actionKey holds the run in the context of a Doer's action.
type actionKey struct{}

// Step runs fn as a separate numbered effect within an action. An action with several mutations
// calls Step for each, so that crash tests cover the gaps between them. Outside a reconcile it
// only calls fn.
func Step(ctx context.Context, kind, what string, fn func(ctx context.Context) error) error {
	if p, ok := ctx.Value(actionKey{}).(*run); ok {
		return p.effect(ctx, kind, what, fn)
	}
	return fn(ctx)
}

// effect runs one mutation with numbering, fencing, hooks, logging and metrics.
func (p *run) effect(ctx context.Context, kind, what string, fn func(ctx context.Context) error) error {
	p.effectCount++
	current := Effect{N: p.effectCount, Controller: p.opt.Name, Key: p.key, Kind: kind, What: what}

	if p.isDryRun() {
		*p.dryRunEffects = append(*p.dryRunEffects, current)
		return nil
	}

	if err := ctx.Err(); err != nil {
		return fmt.Errorf("%s: %w", what, err)
	}

	// A process that has lost its leader lease must make no more changes, because another may be making them already.
	if p.env.Fence != nil {
		if err := p.env.Fence(ctx); err != nil {
			return fmt.Errorf("%s: not allowed to act: %w", what, err)
		}
		var cancel context.CancelFunc
		ctx, cancel = context.WithCancel(ctx)
		defer cancel()
		go p.cancelWhenFenced(ctx, cancel)
	}

	// Tests use the hook to crash before or after any effect, or to lose its reply.
	if p.env.Hook != nil {
		if err := p.env.Hook.Before(ctx, current); err != nil {
			return &CrashError{Effect: current, Err: err}
		}
	}

	err := fn(ctx)
	p.env.Metrics.effect(p.opt.Name, kind, err)
	logger := log.FromContext(ctx).WithValues("effect", current.N, "kind", kind)
	if err != nil {
		logger.Info(what, "error", err.Error())
	} else {
		logger.Info(what)
	}

	if p.env.Hook != nil {
		hookErr := p.env.Hook.After(ctx, current, err)
		if lost, ok := errors.AsType[*ReplyLostError](hookErr); ok {
			return fmt.Errorf("%s: %w", what, lost)
		}
		if hookErr != nil {
			return &CrashError{Effect: current, Err: hookErr}
		}
	}

	if err != nil {
		return fmt.Errorf("%s: %w", what, err)
	}
	return nil
}

// cancelWhenFenced polls Env.Fence while an effect runs, and cancels the effect once the leader lease is lost.
func (p *run) cancelWhenFenced(ctx context.Context, cancel context.CancelFunc) {
	defer cancel()
	for p.env.Fence(ctx) == nil {
		select {
		case <-ctx.Done():
			return
		case <-time.After(time.Second):
		}
	}
}

// act executes a plan and stops at the first failed effect.
//
// The exception is an EndpointSlice that the API server denies, as OpenShift's admission can. No other effect depends on it,
// so the rest of the plan runs, and the denial is returned at the end.
func (p *run) act(ctx context.Context, plan Plan) error {
	started := time.Now()
	defer func() { p.env.Metrics.took(p.opt.Name, "act", time.Since(started)) }()

	// The inputs are compared only before the first effect, because the plan's own effects may change them.
	confirmInputsOnce := sync.OnceValue(func() error { return p.confirmUnchanged(ctx, plan.IfUnchanged) })
	beforeEffect := func(context.Context) error {
		if time.Since(started) > p.opt.Timeout/2 {
			// Continue from a fresh observation rather than run into the timeout.
			return Waiting(Wait{Reason: ReasonInProgress, Message: "many objects are being updated", For: requeueMin})
		}
		return confirmInputsOnce()
	}

	for _, obj := range plan.Create {
		if err := p.create(ctx, obj, beforeEffect); err != nil {
			return err
		}
	}

	var endpointSliceErr error
	for _, obj := range inOrder(plan.Apply) {
		err := p.apply(ctx, Apply{Object: obj}, beforeEffect)
		if isDenied(err) && KindOf(obj) == "EndpointSlice" {
			endpointSliceErr = err
			continue
		}
		if err != nil {
			return err
		}
	}

	for _, obj := range plan.Delete {
		if err := p.delete(ctx, Delete{Object: obj}, beforeEffect); err != nil {
			return err
		}
	}

	for _, action := range plan.Do {
		if err := p.do(ctx, action, beforeEffect); err != nil {
			return err
		}
	}
	return endpointSliceErr
}

// isDenied reports whether authorization, admission or validation has rejected a write.
func isDenied(err error) bool { return apierrors.IsForbidden(err) || apierrors.IsInvalid(err) }

// confirmUnchanged returns a conflict if the live version of any object differs from the given one.
func (p *run) confirmUnchanged(ctx context.Context, objs []Object) error {
	for _, obj := range objs {
		live, err := p.read(ctx, p.env.Live, obj)
		if err != nil {
			return err
		}
		if live == nil || live.GetResourceVersion() != obj.GetResourceVersion() {
			return changedSinceRead(obj)
		}
	}
	return nil
}

func changedSinceRead(obj Object) error {
	return apierrors.NewConflict(schema.GroupResource{Resource: strings.ToLower(KindOf(obj))}, obj.GetName(), errors.New("it has changed since it was read"))
}

// precheck is a check run immediately before an effect, and only if the effect is needed.
type precheck func(ctx context.Context) error

// unchecked is the precheck that allows every effect.
func unchecked(context.Context) error { return nil }

// do executes one action.
func (p *run) do(ctx context.Context, action Action, beforeEffect precheck) error {
	// The precheck is passed down instead of being run here, because it must run only just before an effect that is needed.
	switch a := action.(type) {
	case Confirmed:
		return p.do(ctx, a.Then, p.withCheck(a, beforeEffect))
	case WithEvent:
		effectsBefore := p.effectCount
		err := p.do(ctx, a.Then, beforeEffect)
		if err == nil && p.effectCount > effectsBefore {
			p.actionEvents = append(p.actionEvents, a.Event)
		}
		return err
	case Each:
		return p.each(ctx, a, beforeEffect)
	case Sequence:
		return p.sequence(ctx, a, beforeEffect)
	case Apply:
		return p.apply(ctx, a, beforeEffect)
	case Create:
		return p.create(ctx, a.Object, beforeEffect)
	case Delete:
		return p.delete(ctx, a, beforeEffect)
	}

	// What remains is a Patch or an action of the controller. kit cannot tell whether it is needed, so it always runs.
	if err := p.runPrecheck(ctx, beforeEffect); err != nil {
		return err
	}

	p.actionsRun++
	err := p.effect(ctx, kindOf(action), action.String(), func(ctx context.Context) error {
		if patch, ok := action.(Patch); ok {
			return p.patch(ctx, patch)
		}
		if p.ctl.Do == nil {
			return fmt.Errorf("%T is not a Doer", p.ctl.typed)
		}
		return p.ctl.Do(context.WithValue(ctx, actionKey{}, p), p.obj, action)
	})
	p.actionFailed = p.actionFailed || err != nil
	return err
}

// sequence executes steps until one fails. They share one check.
func (p *run) sequence(ctx context.Context, s Sequence, beforeEffect precheck) error {
	precheckOnce := sync.OnceValue(func() error { return p.runPrecheck(ctx, beforeEffect) })
	for _, step := range s.Steps {
		if err := p.do(ctx, step, func(context.Context) error { return precheckOnce() }); err != nil {
			return err
		}
	}
	return nil
}

// each executes all actions, even if some fail.
func (p *run) each(ctx context.Context, actions Each, beforeEffect precheck) error {
	var errs []error
	for _, action := range actions {
		err := p.do(ctx, action, beforeEffect)
		if _, crashed := errors.AsType[*CrashError](err); crashed {
			return err // a crashed process runs no more actions
		}
		errs = append(errs, err)
	}
	return joinErrors(errs)
}

// withCheck returns a precheck that runs outer and then the check of c.
func (p *run) withCheck(c Confirmed, outer precheck) precheck {
	check := p.checkOf(c)
	return func(ctx context.Context) error {
		if err := outer(ctx); err != nil {
			return err
		}

		wait, err := check(ctx)
		if err != nil {
			return fmt.Errorf("confirming that %s: %w", c.Check, err)
		}
		if wait != nil {
			return Waiting(*wait)
		}
		return nil
	}
}

// askController has the controller evaluate one of its own checks.
func (p *run) askController(ctx context.Context, check Check) (*Wait, error) {
	if p.ctl.Confirm == nil {
		return nil, fmt.Errorf("%T is not a Confirmer", p.ctl.typed)
	}
	return p.ctl.Confirm(ctx, p.obj, check)
}

// runPrecheck runs the check, except in a dry run: earlier effects have not happened there, so its result would be
// meaningless.
func (p *run) runPrecheck(ctx context.Context, beforeEffect precheck) error {
	if p.isDryRun() {
		return nil
	}
	return beforeEffect(ctx)
}

// kindOf returns the metric label of an action.
func kindOf(action Action) string {
	if k, ok := action.(interface{ Kind() string }); ok {
		return k.Kind()
	}
	kind, _, _ := strings.Cut(action.String(), " ")
	return kind
}
