package kit

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/kube/diagnose"
	"github.com/castellan-storage/castellan/internal/names"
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
	p.effects++
	e := Effect{N: p.effects, Controller: p.opt.Name, Key: p.key, Kind: kind, What: what}
	if p.dry != nil {
		*p.dry = append(*p.dry, e)
		return nil
	}
	if err := ctx.Err(); err != nil {
		return fmt.Errorf("%s: %w", what, err)
	}
	if p.env.Fence != nil {
		if err := p.env.Fence(ctx); err != nil {
			return fmt.Errorf("%s: not allowed to act: %w", what, err)
		}
		var cancel context.CancelFunc
		ctx, cancel = context.WithCancel(ctx)
		defer cancel()
		go p.cancelWhenFenced(ctx, cancel)
	}
	if p.env.Hook != nil {
		if err := p.env.Hook.Before(ctx, e); err != nil {
			return &CrashError{Effect: e, Err: err}
		}
	}
	err := fn(ctx)
	p.env.Metrics.effect(p.opt.Name, kind, err)
	l := log.FromContext(ctx).WithValues("effect", e.N, "kind", kind)
	if err != nil {
		l.Info(what, "error", err.Error())
	} else {
		l.Info(what)
	}
	if p.env.Hook != nil {
		hookErr := p.env.Hook.After(ctx, e, err)
		if lost, ok := errors.AsType[*ReplyLostError](hookErr); ok {
			return fmt.Errorf("%s: %w", what, lost)
		}
		if hookErr != nil {
			return &CrashError{Effect: e, Err: hookErr}
		}
	}
	if err != nil {
		return fmt.Errorf("%s: %w", what, err)
	}
	return nil
}

// cancelWhenFenced ends an effect that is still running when the fence closes.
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

// act executes a plan and stops at the first failed effect. An EndpointSlice that is refused, as
// OpenShift's admission can, fails the plan only at its end, because no other effect depends on it.
func (p *run) act(ctx context.Context, plan Plan) error {
	started := time.Now()
	defer func() { p.env.Metrics.took(p.opt.Name, "act", time.Since(started)) }()
	unchanged := sync.OnceValue(func() error { return p.unchanged(ctx, plan.IfUnchanged) })
	ask := func(context.Context) error {
		if time.Since(started) > p.opt.Timeout/2 {
			// Continue from a fresh observation rather than run into the timeout.
			return Waiting(Wait{Reason: ReasonInProgress, Message: "many objects are being updated", For: requeueMin})
		}
		return unchanged()
	}
	for _, obj := range plan.Create {
		if err := p.create(ctx, obj, ask); err != nil {
			return err
		}
	}
	var refused error
	for _, obj := range inOrder(plan.Apply) {
		err := p.apply(ctx, Apply{Object: obj}, ask)
		if denied := apierrors.IsForbidden(err) || apierrors.IsInvalid(err); denied && KindOf(obj) == "EndpointSlice" {
			refused = err
		} else if err != nil {
			return err
		}
	}
	for _, obj := range plan.Delete {
		if err := p.delete(ctx, Delete{Object: obj}, ask); err != nil {
			return err
		}
	}
	for _, action := range plan.Do {
		if err := p.do(ctx, action, ask); err != nil {
			return err
		}
	}
	return refused
}

// unchanged returns a conflict if the live version of any object differs from the given one.
func (p *run) unchanged(ctx context.Context, objs []Object) error {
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

// satisfied reports whether the cached object already has the fields of want. The comparison is
// repeated only when either has changed.
func (p *run) satisfied(ctx context.Context, want Object, owners []metav1.OwnerReference) (bool, error) {
	scheme := p.env.Client.Scheme()
	cached, err := p.read(ctx, p.env.Client, want)
	if err != nil || cached == nil {
		return false, err
	}
	return Memo(ctx, "apply "+Name(want), []any{cached.GetUID(), cached.GetResourceVersion(), want, owners}, func() (bool, error) {
		u, err := kube.ToApply(scheme, want)
		if err != nil {
			return false, err
		}
		setOwners(u, owners)
		difference, err := kube.Changes(scheme, cached, u)
		return difference == "" || kube.Skipped(cached), err
	})
}

// confirm is a check run immediately before an effect, and only if the effect is needed. nil
// allows everything.
type confirm func(ctx context.Context) error

// do executes one action.
func (p *run) do(ctx context.Context, action Action, ask confirm) error {
	switch a := action.(type) {
	case Confirmed:
		return p.do(ctx, a.Then, p.withCheck(a, ask))
	case WithEvent:
		before := p.effects
		err := p.do(ctx, a.Then, ask)
		if err == nil && p.effects > before {
			p.actionEvents = append(p.actionEvents, a.Event)
		}
		return err
	case Each:
		return p.each(ctx, a, ask)
	case Sequence:
		return p.sequence(ctx, a, ask)
	case Apply:
		return p.apply(ctx, a, ask)
	case Create:
		return p.create(ctx, a.Object, ask)
	case Delete:
		return p.delete(ctx, a, ask)
	}
	if err := p.ask(ctx, ask); err != nil {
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
func (p *run) sequence(ctx context.Context, s Sequence, ask confirm) error {
	once := sync.OnceValue(func() error { return p.ask(ctx, ask) })
	for _, step := range s.Steps {
		if err := p.do(ctx, step, func(context.Context) error { return once() }); err != nil {
			return err
		}
	}
	return nil
}

// each executes all actions, even if some fail.
func (p *run) each(ctx context.Context, actions Each, ask confirm) error {
	var all []error
	for _, action := range actions {
		err := p.do(ctx, action, ask)
		if _, crashed := errors.AsType[*CrashError](err); crashed {
			return err // a crashed process runs no more actions
		}
		all = append(all, err)
	}
	return joinErrors(all)
}

// withCheck returns a confirm that runs outer and then the check of c.
func (p *run) withCheck(c Confirmed, outer confirm) confirm {
	check := p.checkOf(c)
	return func(ctx context.Context) error {
		if outer != nil {
			if err := outer(ctx); err != nil {
				return err
			}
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

// confirm has the controller evaluate one of its own checks.
func (p *run) confirm(ctx context.Context, check Check) (*Wait, error) {
	if p.ctl.Confirm == nil {
		return nil, fmt.Errorf("%T is not a Confirmer", p.ctl.typed)
	}
	return p.ctl.Confirm(ctx, p.obj, check)
}

// ask runs the check, except in a dry run, where its result would be meaningless.
func (p *run) ask(ctx context.Context, ask confirm) error {
	if ask == nil || p.dry != nil {
		return nil
	}
	return ask(ctx)
}

// read returns the object with want's kind and key, or nil.
func (p *run) read(ctx context.Context, from client.Reader, want Object) (Object, error) {
	obj, err := kube.NewLike(p.env.Client.Scheme(), want)
	if err != nil {
		return nil, err
	}
	if found, err := kube.Get(ctx, from, client.ObjectKeyFromObject(want), obj); err != nil || !found {
		return nil, err
	}
	return obj, nil
}

// create creates an object unless it exists.
func (p *run) create(ctx context.Context, want Object, ask confirm) error {
	u, err := kube.ToCreate(p.env.Client.Scheme(), want)
	if err != nil {
		return err
	}
	live, err := p.read(ctx, kube.CacheFirst(p.env.Client, p.env.Live), u)
	if err != nil || live != nil {
		return err
	}
	if host := u.GetLabels()[names.WritesDisksLabel]; host != "" && p.dry == nil {
		return p.createAlone(ctx, u.GetNamespace(), host, func() error { return p.createNow(ctx, want, u, ask) })
	}
	return p.createNow(ctx, want, u, ask)
}

func (p *run) createNow(ctx context.Context, want Object, u *unstructured.Unstructured, ask confirm) error {
	if err := p.ask(ctx, ask); err != nil {
		return err
	}
	owners, err := p.owners(ctx, want.GetNamespace(), want.GetOwnerReferences())
	if err != nil {
		return err
	}
	setOwners(u, owners)
	if err := p.mayStart(ctx, u); err != nil {
		return err
	}
	if err := p.beforeWrite(ctx, u, nil); err != nil {
		return err
	}
	return p.effect(ctx, "create", "creating "+Name(u), func(ctx context.Context) error {
		err := p.env.Client.Create(ctx, u, client.FieldOwner(kube.FieldOwner))
		if KindOf(u) == "Pod" && (apierrors.IsForbidden(err) || apierrors.IsInvalid(err)) {
			return Waiting(Wait{Reason: "PodDenied", Message: diagnose.Denied("pod "+u.GetName(), u.GetLabels(), err.Error()), Blocked: true})
		}
		return err
	})
}

// apply applies an object if that changes anything.
func (p *run) apply(ctx context.Context, a Apply, ask confirm) error {
	want := a.Object
	owners, err := p.owners(ctx, want.GetNamespace(), want.GetOwnerReferences())
	if err != nil {
		return err
	}
	if !a.Known {
		if ok, err := p.satisfied(ctx, want, owners); err != nil || ok {
			return err
		}
	}
	scheme := p.env.Client.Scheme()
	u, err := kube.ToApply(scheme, want)
	if err != nil {
		return err
	}
	setOwners(u, owners)
	name := Name(u)
	difference := ""
	live, err := p.current(ctx, a, u)
	if err != nil {
		return err
	}
	if live != nil {
		difference, err = kube.Changes(scheme, live, u)
		if err != nil || difference == "" || kube.Skipped(live) {
			return err
		}
		if !live.GetDeletionTimestamp().IsZero() && !heldByOwnFinalizers(u, live) {
			// Deletion cannot be undone; recreate the object once it is gone.
			p.terminating = name
			return nil
		}
	}
	if rv := want.GetResourceVersion(); rv != "" {
		// want was derived from this resourceVersion, so use it as a precondition.
		if (live == nil && rv != kube.Absent) || (live != nil && live.GetResourceVersion() != rv) {
			return changedSinceRead(u)
		}
		u.SetResourceVersion(rv)
	}
	if err := p.ask(ctx, ask); err != nil {
		return err
	}
	if live != nil {
		if err := p.adopt(ctx, live, name); err != nil {
			return err
		}
		if u.GetResourceVersion() != "" {
			u.SetResourceVersion(live.GetResourceVersion()) // adoption advances it
		}
		log.FromContext(ctx).V(1).Info("differs", "object", name, "field", difference)
	} else if err := p.mayStart(ctx, u); err != nil {
		return err
	}
	if err := p.beforeWrite(ctx, u, live); err != nil {
		return err
	}
	kind := u.GetKind()
	err = p.effect(ctx, "apply", "applying "+name, func(ctx context.Context) error {
		return kube.Apply(ctx, p.env.Client, u)
	})
	if field, ok := kube.ImmutableField(err, kind); ok && live != nil {
		return &ImmutableError{Object: name, Field: field, Err: err}
	}
	return err
}

// current returns the live object that an apply would change, or nil. The cache may be stale, and omits
// objects that lack the owned label.
func (p *run) current(ctx context.Context, a Apply, u Object) (Object, error) {
	switch {
	case !a.Known:
		return p.read(ctx, p.env.Live, u)
	case a.Live == nil:
		return nil, nil
	}
	return a.Live.DeepCopyObject().(Object), nil
}

func (p *run) beforeWrite(ctx context.Context, want *unstructured.Unstructured, live Object) error {
	if p.env.BeforeWrite == nil {
		return nil
	}
	return p.env.BeforeWrite(ctx, want, live)
}

// heldByOwnFinalizers reports whether want's finalizers block the deletion of live. Such an object
// is still in use and must be kept up to date.
func heldByOwnFinalizers(want, live Object) bool {
	mine := want.GetFinalizers()
	return len(mine) > 0 && !slices.ContainsFunc(mine, func(f string) bool { return !slices.Contains(live.GetFinalizers(), f) })
}

// adopt takes field ownership from a previous operator.
func (p *run) adopt(ctx context.Context, live Object, name string) error {
	patch, err := kube.AdoptPatch(live, p.opt.AdoptFrom)
	if err != nil || patch == nil {
		return err
	}
	return p.effect(ctx, "adopt", "adopting the fields of "+name, func(ctx context.Context) error {
		return p.env.Client.Patch(ctx, live, patch, client.FieldOwner(kube.FieldOwner))
	})
}

// delete deletes an object if it exists.
func (p *run) delete(ctx context.Context, d Delete, ask confirm) error {
	want := d.Object
	name := Name(want)
	live, err := p.absentOrLive(ctx, want)
	if err != nil || live == nil || (kube.Skipped(live) && !d.IgnoreSkipLabel) {
		return err
	}
	if want.GetUID() != "" && want.GetUID() != live.GetUID() {
		return nil // same name, different object
	}
	forcible := d.Force && ptr.Deref(live.GetDeletionGracePeriodSeconds(), 1) > 0
	if !live.GetDeletionTimestamp().IsZero() && !forcible {
		p.terminating = name
		return nil
	}
	if err := p.ask(ctx, ask); err != nil {
		return err
	}
	uid := live.GetUID()
	pre := metav1.Preconditions{UID: &uid}
	if rv := want.GetResourceVersion(); rv != "" {
		pre.ResourceVersion = &rv
	}
	opts := []client.DeleteOption{client.Preconditions(pre), client.PropagationPolicy(cmp.Or(d.Propagation, metav1.DeletePropagationBackground))}
	if d.Force {
		opts = append(opts, client.GracePeriodSeconds(0))
	}
	return p.effect(ctx, "delete", "deleting "+name, func(ctx context.Context) error {
		return client.IgnoreNotFound(p.env.Client.Delete(ctx, live, opts...))
	})
}

// absentOrLive reads an object that is to be deleted. During teardown it checks the API server
// even on a cache miss, because finalizer removal depends on the result. So it does for an object
// with a UID, which the controller has seen: the cache omits those of a former operator.
func (p *run) absentOrLive(ctx context.Context, want Object) (Object, error) {
	if p.obj.GetDeletionTimestamp().IsZero() && want.GetUID() == "" {
		if cached, err := p.read(ctx, p.env.Client, want); err != nil || cached == nil {
			return nil, err
		}
	}
	return p.read(ctx, p.env.Live, want)
}

// inOrder returns objs stably sorted with dependencies first.
func inOrder(objs []Object) []Object {
	sorted := slices.Clone(objs)
	slices.SortStableFunc(sorted, func(a, b Object) int { return cmp.Compare(rank(a), rank(b)) })
	return sorted
}

// rankWorkloads is the lowest rank of the kinds that run pods.
const rankWorkloads = 6

// rank follows the order in which Helm installs kinds, where it matters here.
func rank(obj Object) int {
	switch KindOf(obj) {
	case "Namespace", "CustomResourceDefinition":
		return 0
	case "ServiceAccount", "Role", "ClusterRole", "RoleBinding", "ClusterRoleBinding":
		return 1
	case "Secret", "ConfigMap":
		return 2
	case "PersistentVolume", "PersistentVolumeClaim", "StorageClass", "CSIDriver":
		return 3
	case "Service", "EndpointSlice", "PodDisruptionBudget", "NetworkPolicy":
		return 4
	case "Deployment", "DaemonSet", "StatefulSet", "ReplicaSet", "Pod":
		return rankWorkloads
	case "Job", "CronJob":
		return rankWorkloads + 1
	}
	return 5
}

// kindOf returns the metric label of an action.
func kindOf(action Action) string {
	if k, ok := action.(interface{ Kind() string }); ok {
		return k.Kind()
	}
	kind, _, _ := strings.Cut(action.String(), " ")
	return kind
}
