package kit

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"strings"
	"sync"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/resourceversion"
	"k8s.io/client-go/util/workqueue"
	"k8s.io/utils/clock"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/log"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
)

// Backoff for consecutive reconciles that each make a change. It starts short because workflows
// have many steps, and grows in case a controller is not converging.
const (
	requeueMin = 5 * time.Millisecond
	requeueMax = 30 * time.Second
	// notConvergingAfter is the number of such reconciles before NotConverging is reported.
	notConvergingAfter = 9
)

// defaultWait is the requeue delay for a Wait without For.
const defaultWait = 30 * time.Second

// cacheDelay is how long a write usually takes at most to reach the cache.
const cacheDelay = 100 * time.Millisecond

// reportTimeout is the report step's own timeout, so that a reconcile that timed out can still be
// reported.
const reportTimeout = 15 * time.Second

// maxBusyNamespaces is how many namespaces can use all their workers at once, unless Options.Concurrency is set.
const maxBusyNamespaces = 4

// Reconciler implements reconcile.Reconciler for any Controller.
type Reconciler struct {
	ctl untyped
	env Env
	opt Options

	sentEvents *sentEvents
	// changeBackoff delays the requeue after a reconcile that made a change or lost a write race. failureBackoff
	// delays it after a failed action. They are separate so that the first success after an outage is neither
	// delayed nor reported as NotConverging.
	changeBackoff, failureBackoff workqueue.TypedRateLimiter[Key]
	// lastStatusVersion maps a Key to the resourceVersion of its last status write, until the cache shows that write.
	lastStatusVersion sync.Map
	// loggedWaits maps a Key to the reason of the wait that was last logged at the normal level.
	loggedWaits sync.Map
	ownWrites   ownWrites
}

// NewReconciler returns a reconciler without a manager, for tests and dry runs. Use Register for
// one driven by watches.
func NewReconciler[T Object, S any](ctl Controller[T, S], env Env, opt Options) *Reconciler {
	return newReconciler(withoutTypes(ctl), env, opt)
}

func newReconciler(ctl untyped, env Env, opt Options) *Reconciler {
	env.Clock = cmp.Or[clock.PassiveClock](env.Clock, clock.RealClock{})
	env.Live = cmp.Or[client.Reader](env.Live, env.Client)
	env.Memos = cmp.Or(env.Memos, &Memos{})

	opt.Timeout = cmp.Or(opt.Timeout, 2*time.Minute)
	opt.PerNamespace = cmp.Or(opt.PerNamespace, 4)
	busyNamespaces := min(cmp.Or(env.Namespaces, maxBusyNamespaces), maxBusyNamespaces)
	opt.Concurrency = cmp.Or(opt.Concurrency, busyNamespaces*opt.PerNamespace)
	opt.Report = cmp.Or(opt.Report, DefaultReport())
	if opt.Report.None {
		opt.Report.Shared = true
	}

	return &Reconciler{
		ctl: ctl, env: env, opt: opt,
		changeBackoff:  workqueue.NewTypedItemExponentialFailureRateLimiter[Key](requeueMin, requeueMax),
		failureBackoff: workqueue.NewTypedItemExponentialFailureRateLimiter[Key](requeueMin, requeueMax),
		sentEvents:     newSentEvents(),
		ownWrites:      ownWrites{byKey: map[Key]lastReconcile{}},
	}
}

// outcome classifies how a reconcile ended.
type outcome string

const (
	done     outcome = "done"     // nothing is left to do
	waiting  outcome = "wait"     // a prerequisite is missing; see runResult.wait
	terminal outcome = "terminal" // the spec is invalid, so there is no retry
	failed   outcome = "error"    // retry with backoff
	panicked outcome = "panic"    // retry with backoff
	again    outcome = "again"    // requeue after a conflict or a change
	gone     outcome = "gone"     // teardown is complete
)

// runResult is the result of one reconcile.
type runResult struct {
	outcome outcome
	wait    Wait  // set if the outcome is waiting
	err     error // nil if the outcome is done, waiting or gone
	plan    Plan
	// deletion is the source of the condition DeletionIsBlocked. If it is nil, kit leaves that condition as it is.
	deletion *deletion
}

// run holds the state of one reconcile. Its methods are spread over the package, with the receiver p.
type run struct {
	// Reconciler supplies what outlives the reconcile, above all p.ctl, p.env and p.opt.
	*Reconciler

	key Key
	// obj is the primary resource. A write of the finalizer or a Patch of the resource updates it.
	obj Object
	// statusLock orders the status writes of all controllers of obj. It is nil without Env.Writers.
	statusLock *statusLock
	// now is the start of the reconcile, by Env.Clock.
	now time.Time

	// effectCount counts the effects that were attempted so far.
	effectCount int
	// actionsRun counts the Patches and Doer actions among them. kit cannot tell whether such an action has
	// achieved its aim, so another reconcile follows.
	actionsRun int
	// actionFailed is true if one of those actions has returned an error, which may be a wait.
	actionFailed bool
	// actionEvents holds the events of the WithEvent actions that have taken effect.
	actionEvents []Event
	// replacedVersions holds the versions of the objects that were overwritten so far; see ownWrites.
	replacedVersions []string

	// terminatingObject names an object whose deletion the plan is waiting for.
	terminatingObject string
	// dryRunEffects is nil except in Explain, where effects are collected in it instead of being executed.
	dryRunEffects *[]Effect
	// resolvedOwners caches the results of resolveOwner, by the owner's UID.
	resolvedOwners map[types.UID]resolvedOwner
	// deletionCheckedAt is the time of the last live read by confirmNoMissedDeletion, or zero after a failed check.
	deletionCheckedAt time.Time
}

func (p *run) isDryRun() bool { return p.dryRunEffects != nil }

// Reconcile implements reconcile.Reconciler.
func (r *Reconciler) Reconcile(ctx context.Context, req reconcile.Request) (reconcile.Result, error) {
	started := time.Now()
	p := &run{Reconciler: r, key: req.NamespacedName, now: r.env.Clock.Now()}
	reconcileCtx, cancel := context.WithTimeout(WithRequest(ctx, Request{
		Controller: r.opt.Name, Key: p.key, Now: p.now, DryRunClient: r.env.Client,
	}), r.opt.Timeout)
	defer cancel()

	found, err := p.fetch(reconcileCtx, r.env.Client)
	if err != nil {
		r.env.Metrics.reconciled(r.opt.Name, string(failed))
		return p.retry(err)
	}
	if !found {
		return r.forget(p.key), nil
	}
	if kube.Skipped(p.obj) && r.opt.WhileSkipped == nil {
		p.sendSkippedEvent()
		return r.forget(p.key), nil
	}

	if kube.Unreadable(p.obj) && r.opt.Report.Shared {
		// Some of the object's fields do not decode, and the controller that owns its phase reports that. This
		// controller polls, because its event filter may drop the edit that corrects the object.
		return reconcile.Result{RequeueAfter: defaultWait}, nil
	}

	// Several controllers may write one object's status. They take turns, so that their writes do not conflict.
	p.statusLock = r.env.Writers.join(p.obj.GetUID())
	defer r.env.Writers.leave(p.obj.GetUID())

	// This is decided before the work, which may replace p.obj with a newer version.
	staleStatus := p.predatesOwnStatusWrite()
	result := p.workWithMemo(reconcileCtx)

	// A crash that a test injects stands for the end of the process, so nothing is reported.
	if crash, ok := errors.AsType[*CrashError](result.err); ok {
		return reconcile.Result{}, crash
	}

	reportCtx, cancelReport := context.WithTimeout(ctx, reportTimeout)
	defer cancelReport()
	requeue, err := p.finish(reportCtx, result)
	r.env.Metrics.took(r.opt.Name, "pass", time.Since(started))

	// A reconcile that saw an outdated status may have skipped a write, so it is repeated once the cache has caught up.
	requeuesSoon := requeue.RequeueAfter != 0 && requeue.RequeueAfter <= cacheDelay
	if staleStatus && err == nil && result.outcome != gone && !requeuesSoon {
		requeue.RequeueAfter = cacheDelay
	}
	return requeue, err
}

// predatesOwnStatusWrite reports whether the cached object is older than this controller's last status write.
//
// Suppose that one reconcile writes "waiting", and the next succeeds while the cache still shows the earlier "ready". It
// sees nothing to write, and "waiting" would stay, because status changes trigger no reconcile.
func (p *run) predatesOwnStatusWrite() bool {
	written, ok := p.lastStatusVersion.Load(p.key)
	if !ok {
		return false
	}

	order, err := resourceversion.CompareResourceVersion(p.obj.GetResourceVersion(), written.(string))
	if err == nil && order < 0 {
		return true
	}

	// The cache has caught up.
	p.lastStatusVersion.Delete(p.key)
	return false
}

// forget drops all that is remembered about a key, and returns the result that does not requeue it.
func (r *Reconciler) forget(key Key) reconcile.Result {
	r.changeBackoff.Forget(key)
	r.failureBackoff.Forget(key)
	r.lastStatusVersion.Delete(key)
	r.loggedWaits.Delete(key)
	r.ownWrites.forget(key)
	r.env.Memos.all.Delete(memoOwner{r.opt.Name, key})
	return reconcile.Result{}
}

// fetch reads the primary resource. Panics in a controller's Fetch are errors like
// anywhere else.
func (p *run) fetch(ctx context.Context, from client.Reader) (found bool, err error) {
	defer recovered(&err)
	ctx = kube.AcceptUnreadable(ctx)

	if p.ctl.Fetch == nil {
		p.obj = p.ctl.New()
		return kube.Get(ctx, from, p.key, p.obj)
	}

	p.obj, err = p.ctl.Fetch(ctx, p.key)
	if apierrors.IsNotFound(err) {
		return false, nil
	}
	if err != nil {
		return false, fmt.Errorf("fetching the object of %s: %w", p.key, err)
	}
	return true, nil
}

// recovered turns a panic into an error.
func recovered(err *error) {
	if v := recover(); v != nil {
		*err = &PanicError{Value: v, Stack: string(debug.Stack())}
	}
}

// work observes, plans and acts.
func (p *run) work(ctx context.Context) (result runResult) {
	defer func() {
		if v := recover(); v != nil {
			err := &PanicError{Value: v, Stack: string(debug.Stack())}
			result = runResult{outcome: panicked, err: err, deletion: result.deletion}
		}
	}()

	if kube.Skipped(p.obj) {
		return p.classify(p.opt.WhileSkipped(p.obj), nil)
	}

	// This comes before the test for a deletion, because a teardown must not act on an incomplete spec either.
	if kube.Unreadable(p.obj) {
		return p.classify(p.planUnreadable(), nil)
	}
	if p.tearingDown() {
		return p.offerUndo(p.workDeleting(ctx))
	}

	// The finalizer comes before any other effect, so that nothing is created that a deletion would not wait for.
	if err := p.addFinalizer(ctx); err != nil {
		return p.classify(Plan{Err: err}, nil)
	}

	planWith, err := p.observe(ctx)
	if err != nil {
		return p.classify(Plan{}, err)
	}

	plan := planWith(p.ctl.Plan)
	err = p.act(ctx, plan)
	if err == nil {
		err = p.anchorExisting(ctx)
	}
	return p.classify(plan, err)
}

// tearingDown reports whether Teardown takes the place of Plan.
func (p *run) tearingDown() bool {
	return isDeleting(p.obj) && (p.opt.Serving == nil || !p.opt.Serving(p.obj))
}

// planUnreadable returns the plan for an object with fields that do not decode (see kube.Unreadable). It only reports the
// problem. Even the teardown waits, because one of those fields might forbid deleting data.
func (p *run) planUnreadable() Plan {
	problem := p.obj.GetAnnotations()[names.UnreadableAnnotation]
	remedy := "nothing is changed until this is corrected"
	if isDeleting(p.obj) {
		remedy = "the deletion waits until this is corrected"
	}
	if strings.HasPrefix(problem, "status") {
		remedy += " with kubectl edit --subresource=status"
	}
	return Plan{Err: Terminal("", "%s; %s", problem, remedy)}
}

// workDeleting is work for an object that is being deleted.
func (p *run) workDeleting(ctx context.Context) runResult {
	// Without the finalizer, the teardown is complete, nothing was ever created, or the user has chosen to skip the teardown.
	if p.opt.Finalizer != "" && !p.hasFinalizer() {
		return runResult{outcome: gone}
	}

	ctx = context.WithValue(ctx, deletionRunKey{}, p)
	deletionState, err := p.checkDependents(ctx)
	if err != nil {
		return p.classify(Plan{Err: err}, nil)
	}

	// From here on, a list fails if it has an unreadable object of this namespace. The fields that did not decode might show
	// that the object still uses what the teardown would destroy.
	ctx = kube.RequireReadable(ctx, p.obj.GetNamespace())
	var plan Plan
	planWith, observeErr := p.observe(ctx)
	if observeErr == nil {
		plan = planWith(p.ctl.Teardown)
	}

	// This check follows Observe, which may take long, so that it comes just before the effects.
	hold, err := p.holdTeardown(ctx)
	if err != nil {
		return p.classify(Plan{Err: err}, nil)
	}
	plan.Await(hold)

	// Dependents are reported even if Observe has failed.
	hasDependents := deletionState != nil && deletionState.blocker != nil
	teardownBlocked := plan.Wait != nil && plan.Wait.BlocksDeletion
	if hasDependents || teardownBlocked {
		return p.workBlocked(ctx, deletionState, plan, planWith, observeErr)
	}
	if observeErr != nil {
		result := p.classify(Plan{}, observeErr)
		if p.opt.Report.Teardown {
			result.deletion = deletionState
		}
		return result
	}

	result := p.classify(plan, p.act(ctx, plan))
	result.deletion = deletionState

	// The finalizer stays while the teardown has work left. A dry run has executed nothing, so its effects are still to do.
	dryRunHasEffects := p.isDryRun() && len(*p.dryRunEffects) > 0
	if result.outcome != done || p.opt.Finalizer == "" || dryRunHasEffects {
		return result
	}

	if p.effectCount > 0 {
		// Only a new observation shows whether these effects were the last, so the finalizer stays until a reconcile has none.
		result.outcome = again
		return result
	}

	if err := p.removeFinalizer(ctx, plan.Heir); err != nil {
		return p.classify(Plan{Err: err}, nil)
	}

	if !p.isDryRun() {
		for _, event := range plan.FinalEvents {
			p.sendEvent(event)
		}
	}
	return runResult{outcome: gone}
}

// planner calls the given function, Plan or Teardown, with the primary resource and the state that Observe returned.
type planner func(plan func(Object, any) Plan) Plan

// observe calls Observe, and returns a planner for its result. If Options.Gate returns a plan, Observe is not called, and
// the planner returns the gate's plan whichever function it is given.
func (p *run) observe(ctx context.Context) (planner, error) {
	if p.opt.Gate != nil {
		if gatePlan := p.opt.Gate(p.obj); gatePlan != nil {
			return func(func(Object, any) Plan) Plan { return *gatePlan }, nil
		}
	}

	started := time.Now()
	observed, err := p.ctl.Observe(context.WithValue(ctx, primaryKey{}, p.obj), p.obj)
	p.env.Metrics.took(p.opt.Name, "observe", time.Since(started))
	if err != nil {
		return nil, err
	}
	if err := ctx.Err(); err != nil {
		// If Observe ignored the timeout, its result may be incomplete.
		return nil, fmt.Errorf("observing: %w", err)
	}

	return func(plan func(Object, any) Plan) Plan {
		started := time.Now()
		defer func() { p.env.Metrics.took(p.opt.Name, "plan", time.Since(started)) }()
		if h, ok := p.env.Hook.(PlanHook); ok {
			planned := h.Planning(p.opt.Name, p.obj, observed)
			defer planned()
		}
		return plan(p.obj, observed)
	}, nil
}

// classify derives the result from the plan and the error of Observe or an effect.
func (p *run) classify(plan Plan, err error) runResult {
	// A failed effect takes precedence over the plan's own error, which the next reconcile will find again.
	err = cmp.Or(err, plan.Err)

	result := runResult{outcome: done, plan: plan, err: err}
	wait, isWait := errors.AsType[*WaitError](err)
	_, isTerminal := AsTerminal(err)
	_, isPanic := errors.AsType[*PanicError](err)

	// The order matters. The errors with a meaning of their own come before the general failure. A wait comes before the
	// requeue after an action, so that the status says what the object waits for.
	switch {
	case isPanic:
		result.outcome = panicked
	case isWait:
		result.outcome = waiting
		result.wait = wait.Wait
		result.err = nil
	case isTerminal:
		result.outcome = terminal
	case lostRace(err):
		// Losing a write race is normal; the next reconcile reads the new state.
		result.outcome = again
	case apierrors.IsForbidden(err) && strings.Contains(err.Error(), "cannot find RESTMapping"):
		// Admission looks up an owner's kind in a cache that lags behind a new CRD. Only the text tells this from other refusals.
		result.outcome = waiting
		result.err = nil
		result.wait = Wait{Reason: ReasonInProgress, Message: "waiting for the API server to discover the newly installed CRDs", For: time.Second}
	case err != nil:
		result.outcome = failed
	case plan.Wait != nil:
		result.outcome = waiting
		result.wait = *plan.Wait
	case p.terminatingObject != "":
		result.outcome = waiting
		result.wait = Wait{
			Reason:  ReasonTerminating,
			Message: p.terminatingObject + " is still terminating",
			Subject: p.terminatingObject,
			For:     5 * time.Second,
		}
	case p.actionsRun > 0:
		// Only a new observation shows what the actions have achieved.
		result.outcome = again
	}
	return result
}

// finish reports the result and schedules the next reconcile.
func (p *run) finish(ctx context.Context, result runResult) (reconcile.Result, error) {
	started := time.Now()
	p.env.Metrics.reconciled(p.opt.Name, string(result.outcome))
	p.log(ctx, result)
	if result.outcome == gone {
		return p.forget(p.key), nil
	}

	// A reconcile that ran an action or must be repeated gets a short backoff, so that a change that never sticks cannot
	// become a busy loop. Any other reconcile resets both backoffs.
	pause := time.Duration(0)
	switch {
	case p.actionFailed && result.outcome != again:
		pause = p.failureBackoff.When(p.key)
	case result.outcome == again || p.actionsRun > 0:
		if p.changeBackoff.NumRequeues(p.key) >= notConvergingAfter && result.outcome == again {
			result = p.notConverging(result)
		}
		pause = p.changeBackoff.When(p.key)
	default:
		p.changeBackoff.Forget(p.key)
		p.failureBackoff.Forget(p.key)
	}

	// When a repetition ends, the events of its last writes may still be waiting for the backoff. A requeue takes their place.
	eventDelay := p.ownWrites.finished(p.key, Each(result.plan.Do).String(), pause)
	if pause == 0 && eventDelay > cacheDelay && len(p.replacedVersions) > 0 {
		pause = cacheDelay
	}

	transitioned, err := p.report(ctx, result)
	p.env.Metrics.took(p.opt.Name, "report", time.Since(started))
	if crash, ok := errors.AsType[*CrashError](err); ok {
		return reconcile.Result{}, crash
	}

	// These actions will not run again, so their events must not depend on the status write.
	for _, ev := range p.actionEvents {
		p.sendEvent(ev)
	}
	if err == nil {
		p.sendEvents(result, transitioned)
	}

	return p.requeue(result, pause, err)
}

// notConverging turns a result into a NotConverging wait.
func (p *run) notConverging(result runResult) runResult {
	msg := "not converging, every reconcile makes another change"
	if result.err != nil {
		msg += ": " + result.err.Error()
	} else if len(result.plan.Do) > 0 {
		msg += ": " + Each(result.plan.Do).String()
	}

	result.outcome = waiting
	result.err = nil
	result.wait = Wait{Reason: ReasonNotConverging, Message: msg, Remedy: advice.Do("check whether a webhook or another controller undoes the change")}
	return result
}

// requeue decides when the next reconcile runs. pause is the backoff that finish has chosen: it is zero unless the
// reconcile ran an action or lost a write race, or is a teardown that had effects. reportErr is from the status write.
func (p *run) requeue(result runResult, pause time.Duration, reportErr error) (reconcile.Result, error) {
	// A status that was not written must be retried, whatever the outcome was. A conflict is no failure, and is retried soon.
	if reportErr != nil {
		if apierrors.IsConflict(reportErr) {
			return reconcile.Result{RequeueAfter: max(pause, requeueMin)}, nil
		}
		return p.retry(reportErr)
	}

	if pause > 0 && (result.outcome == again || result.outcome == done) {
		return reconcile.Result{RequeueAfter: pause}, nil
	}

	switch result.outcome {
	case waiting:
		after := result.wait.For
		if after <= 0 {
			after = defaultWait
		}
		p.env.Metrics.wait(p.opt.Name, result.wait.Reason, after)
		if pause > 0 {
			// The change just made may have ended the wait.
			after = min(after, max(pause, 100*time.Millisecond))
		}
		return reconcile.Result{RequeueAfter: after}, nil
	case failed, panicked:
		return p.retry(result.err)
	case terminal:
		// Only an edit can help, and the watch reports that.
		return reconcile.Result{}, nil
	default:
		return reconcile.Result{RequeueAfter: result.plan.Next}, nil
	}
}

// retry requeues with backoff, or after the API server's Retry-After.
func (p *run) retry(err error) (reconcile.Result, error) {
	if seconds, ok := apierrors.SuggestsClientDelay(err); ok && seconds > 0 {
		return reconcile.Result{RequeueAfter: time.Duration(seconds) * time.Second}, nil
	}
	return reconcile.Result{}, err
}

// log logs the outcome, at debug level unless it needs attention or changes what the object waits for. Events
// expire within hours, so only the log can show later what the operator waited for.
func (p *run) log(ctx context.Context, result runResult) {
	logger := log.FromContext(ctx)
	switch result.outcome {
	case terminal:
		logger.Info("invalid spec", "error", result.err.Error())
	case panicked:
		if cause, ok := errors.AsType[*PanicError](result.err); ok {
			logger.Info("panic", "value", fmt.Sprint(cause.Value), "stack", cause.Stack)
		}
	case waiting:
		// A wait is logged at the normal level once, and at debug level while its reason stays the same.
		previous, _ := p.loggedWaits.Swap(p.key, result.wait.Reason)
		if previous == result.wait.Reason {
			logger = logger.V(1)
		}
		logger.Info("waiting", "reason", result.wait.Reason, "message", Describe(result.problems()...), "blocked", result.wait.NeedsPerson())
	case done, gone:
		reason, waited := p.loggedWaits.LoadAndDelete(p.key)
		if waited {
			logger.Info("no longer waiting", "reason", reason)
		}
		fallthrough
	default:
		logger.V(1).Info("reconciled", "outcome", string(result.outcome), "effects", p.effectCount)
	}
}

// Explain is a dry run: it returns the effects that a reconcile would have now, without executing
// them. Later reconciles may have more. The outcome is in the plan's Wait and Err.
func (r *Reconciler) Explain(ctx context.Context, key types.NamespacedName) ([]Effect, Plan, error) {
	effects := []Effect{}
	p := &run{Reconciler: r, key: key, now: r.env.Clock.Now(), dryRunEffects: &effects}
	ctx, cancel := context.WithTimeout(WithRequest(ctx, Request{Controller: r.opt.Name, Key: key, Now: p.now, DryRunClient: r.env.Client}), r.opt.Timeout)
	defer cancel()

	found, err := p.fetch(ctx, r.env.Client)
	if err != nil {
		return nil, Plan{}, err
	}
	if !found || kube.Skipped(p.obj) {
		return nil, Plan{}, nil
	}

	// The dry run may reuse what the running controller has computed for this object.
	if m, ok := r.env.Memos.all.Load(memoOwner{r.opt.Name, key}); ok && m.(*memo).uid == p.obj.GetUID() {
		ctx = context.WithValue(ctx, dryRunMemoKey{}, m)
	}

	result := p.work(ctx)

	// A wait or an error that is not the plan's own, such as one from Observe, reaches the caller in the plan too.
	if result.outcome == waiting && result.plan.Wait == nil {
		result.plan.Wait = &result.wait
	}
	result.plan.Err = cmp.Or(result.plan.Err, result.err)
	return effects, result.plan, nil
}
