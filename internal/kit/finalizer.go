package kit

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"path"
	"slices"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/apiutil"

	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
)

func (p *run) hasFinalizer() bool {
	return slices.Contains(p.obj.GetFinalizers(), p.opt.Finalizer)
}

// addFinalizer runs before anything is created for the object.
func (p *run) addFinalizer(ctx context.Context) error {
	if p.opt.Finalizer == "" || p.hasFinalizer() {
		return nil
	}
	return p.effect(ctx, "finalizer", "adding the finalizer", func(ctx context.Context) error {
		return p.setFinalizers(ctx, append(slices.Clone(p.obj.GetFinalizers()), p.opt.Finalizer))
	})
}

// removeFinalizer is the last effect on an object.
func (p *run) removeFinalizer(ctx context.Context, heir *metav1.OwnerReference) error {
	// The anchor goes first. Once the finalizer is gone, no reconcile would come back to delete the anchor after a crash.
	if err := p.releaseAnchor(ctx, heir); err != nil {
		return err
	}

	return p.effect(ctx, "finalizer", "removing the finalizer", func(ctx context.Context) error {
		err := p.setFinalizers(ctx, slices.DeleteFunc(slices.Clone(p.obj.GetFinalizers()), func(f string) bool {
			return f == p.opt.Finalizer
		}))
		return client.IgnoreNotFound(err)
	})
}

// setFinalizers replaces the finalizer list, with the resourceVersion as a precondition. p.obj is
// refreshed from the response.
func (p *run) setFinalizers(ctx context.Context, finalizers []string) error {
	// A merge patch replaces the whole list. Without the precondition, it could drop a finalizer that was just added by
	// someone else.
	body, err := json.Marshal(map[string]any{"metadata": map[string]any{
		"resourceVersion": p.obj.GetResourceVersion(), "finalizers": finalizers,
	}})
	if err != nil {
		return err
	}
	return p.env.Client.Patch(ctx, p.obj, client.RawPatch(types.MergePatchType, body), client.FieldOwner(kube.FieldOwner))
}

// deletion is the state of an object's deletion.
type deletion struct {
	// blocker names the dependents and the blockers of Teardown. It is nil if there are none.
	blocker *Wait
}

func (d *deletion) condition() Condition {
	if d.blocker == nil {
		return Condition{Type: names.ConditionDeletionIsBlocked, Status: metav1.ConditionFalse, Reason: ReasonNoDependents, Message: "no dependents remain"}
	}
	return Reporting(names.ConditionDeletionIsBlocked, d.blocker.Problems()...)
}

// checkDependents finds the objects that depend on the primary resource. It returns nil if the
// controller does not report DeletionIsBlocked.
func (p *run) checkDependents(ctx context.Context) (*deletion, error) {
	hasFinder := p.ctl.FindDependents != nil
	if len(p.opt.Dependents) == 0 && !hasFinder && !p.opt.Report.Teardown {
		return nil, nil
	}

	var found Blockers
	for _, dep := range p.opt.Dependents {
		names, err := p.dependentsOf(ctx, dep)
		if err != nil {
			return nil, fmt.Errorf("listing dependents of kind %s: %w", KindOf(dep.Object), err)
		}

		// Deleting a dependent loses no data, because its own finalizer waits for that.
		found.Add(Blocker{Kind: KindOf(dep.Object), Names: names, Empty: true})
	}

	if hasFinder {
		more, err := p.ctl.FindDependents(ctx, p.obj)
		if err != nil {
			return nil, err
		}
		found = append(found, more...)
	}

	return &deletion{found.Wait(DeleteThem)}, nil
}

// workBlocked is work for an object whose deletion is blocked by dependents or by a wait of Teardown. It reports the
// blockers, also in deletionState, and never runs the effects of teardown. With Options.PlanWhileBlocked, it runs the
// effects of Plan instead.
//
// deletionState is nil if the controller does not report DeletionIsBlocked. planWith is nil if observeErr is set.
func (p *run) workBlocked(ctx context.Context, deletionState *deletion, teardown Plan, planWith planner, observeErr error) runResult {
	// All that holds up the deletion is reported at once, so that the user does not discover the blockers one by one.
	var report Plan
	if deletionState != nil {
		report.Await(deletionState.blocker)
	}
	if wait := teardown.Wait; wait != nil && wait.NeedsPerson() {
		report.Await(wait)
		report.Conditions = slices.DeleteFunc(slices.Clone(teardown.Conditions), func(c Condition) bool { return c.Type == names.ConditionDeletionIsBlocked })
	}
	if observeErr != nil {
		report.Await(&Wait{Reason: ReasonFailed, Message: "cannot check for other blockers: " + observeErr.Error()})
	}
	if deletionState != nil {
		deletionState.blocker = report.Wait
	}

	// A deletion may stay blocked for weeks, and its dependents need the daemons meanwhile.
	err := observeErr
	if !p.opt.PlanWhileBlocked {
		err = nil // a failed Observe is already in the wait's message, and the wait's requeue retries it
	} else if err == nil {
		upkeep := planWith(p.ctl.Plan)
		upkeep.Phase = "" // the phase stays Deleting
		if invalid, ok := AsTerminal(upkeep.Err); ok {
			// A terminal error is not requeued, so the blockers would not be polled again. Report it as a wait.
			upkeep.Err = nil
			upkeep.Await(&Wait{Message: invalid.Error()})
		}
		report = Join(report, upkeep)
		err = p.act(ctx, upkeep)
	}

	result := p.classify(report, err)
	result.deletion = deletionState
	return result
}

// offerUndo adds the command that cancels the deletion to the remedy of a blocked deletion; see UndoDeletion. It adds nothing
// once names.TeardownAnnotation shows that the teardown of a cluster has begun.
func (p *run) offerUndo(result runResult) runResult {
	kind, err := apiutil.GVKForObject(p.obj, p.env.Client.Scheme())
	if err != nil || p.obj.GetAnnotations()[names.TeardownAnnotation] == string(p.obj.GetUID()) {
		return result
	}

	if result.outcome == waiting && result.wait.NeedsPerson() {
		result.wait.Remedy = UndoDeletion(p.obj, kind, result.wait.Remedy)
	}
	if result.deletion != nil && result.deletion.blocker != nil {
		blocker := *result.deletion.blocker
		blocker.Remedy = UndoDeletion(p.obj, kind, blocker.Remedy)
		result.deletion = &deletion{&blocker}
	}
	return result
}

// dependentsOf names the dependents of one kind. It reads live, because teardown is irreversible.
func (p *run) dependentsOf(ctx context.Context, dep Dependent) ([]string, error) {
	scheme := p.env.Client.Scheme()
	parent := client.ObjectKeyFromObject(p.obj)
	objs, err := kube.Objects(ctx, p.env.Live, scheme, dep.Object, client.InNamespace(parent.Namespace))
	if err != nil {
		if Uninstalled(ctx, dep.Object, err) {
			return nil, nil
		}
		return nil, err
	}

	if dep.AnyNamespace {
		// RBAC may be limited to the watched namespaces, which are exactly what the cache covers.
		all, err := kube.Objects(ctx, p.env.Client, scheme, dep.Object)
		if err != nil {
			return nil, err
		}
		objs = append(objs, slices.DeleteFunc(all, func(o Object) bool { return o.GetNamespace() == parent.Namespace })...)
	}

	// An unreadable object may have lost the very field that names its parent, so it blocks every deletion of this kind in its
	// namespace.
	cache := &checkedReader{reader: p.env.Client}
	var names []string
	for _, obj := range objs {
		name := path.Join(obj.GetNamespace(), obj.GetName())
		if slices.Contains(dep.Parents(kube.AcceptUnreadable(ctx), cache, obj), parent) {
			names = append(names, name)
		} else if kube.Unreadable(obj) && obj.GetNamespace() == parent.Namespace {
			names = append(names, name+" (invalid, so its parent is not known)")
		}
	}

	slices.Sort(names)
	return names, cache.err
}

// deletionRunKey holds the run in the context while it reconciles a deletion, for Uninstalled.
type deletionRunKey struct{}

// Uninstalled reports whether a list failed because its kind does not exist.
//
// A kind that was never installed yields a NoMatch error. A CRD that was deleted after its first use yields NotFound, but a
// proxy can return that too, so NotFound counts only if API discovery agrees. Discovery is asked only while kit reconciles a
// deletion; at other times, NotFound does not count.
func Uninstalled(ctx context.Context, kind Object, listErr error) bool {
	if p, ok := ctx.Value(deletionRunKey{}).(*run); ok {
		return p.uninstalled(kind, listErr)
	}
	return meta.IsNoMatchError(listErr)
}

func (p *run) uninstalled(kind Object, listErr error) bool {
	if !apierrors.IsNotFound(listErr) || p.env.Served == nil {
		return meta.IsNoMatchError(listErr)
	}

	gvk, err := apiutil.GVKForObject(kind, p.env.Client.Scheme())
	if err != nil {
		return false
	}
	served, err := p.env.Served(gvk)
	return err == nil && !served
}

// checkedReader records the first failed read. A map function cannot return an error, and its empty
// result must not be taken for "no parent".
type checkedReader struct {
	reader client.Reader
	err    error
}

// Get implements client.Reader.
func (c *checkedReader) Get(ctx context.Context, key Key, obj Object, opts ...client.GetOption) error {
	err := c.reader.Get(ctx, key, obj, opts...)
	c.err = cmp.Or(c.err, client.IgnoreNotFound(err))
	return err
}

// List implements client.Reader.
func (c *checkedReader) List(ctx context.Context, list client.ObjectList, opts ...client.ListOption) error {
	err := c.reader.List(ctx, list, opts...)
	c.err = cmp.Or(c.err, err)
	return err
}
