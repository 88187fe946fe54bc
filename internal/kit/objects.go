package kit

import (
	"cmp"
	"context"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/sets"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/log"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/kube/diagnose"
	"github.com/castellan-storage/castellan/internal/names"
)

// read returns the object with want's kind and key, or nil.
func (p *run) read(ctx context.Context, from client.Reader, want Object) (Object, error) {
	obj, err := kube.NewLike(p.env.Client.Scheme(), want)
	if err != nil {
		return nil, err
	}
	found, err := kube.Get(ctx, from, client.ObjectKeyFromObject(want), obj)
	if err != nil {
		return nil, err
	}
	if !found {
		return nil, nil
	}
	return obj, nil
}

// create creates an object unless it exists.
func (p *run) create(ctx context.Context, want Object, beforeEffect precheck) error {
	desired, err := kube.ToCreate(p.env.Client.Scheme(), want)
	if err != nil {
		return err
	}

	live, err := p.read(ctx, kube.CacheFirst(p.env.Client, p.env.Live), desired)
	if err != nil {
		return err
	}
	if live != nil {
		return nil
	}

	// Only one Job at a time may write to the disks of a node.
	if host := desired.GetLabels()[names.WritesDisksLabel]; host != "" && !p.isDryRun() {
		return p.createIfDisksIdle(ctx, desired.GetNamespace(), host, func() error { return p.createNow(ctx, want, desired, beforeEffect) })
	}
	return p.createNow(ctx, want, desired, beforeEffect)
}

// createNow creates an object that was found missing. want is the object from the plan, and desired its converted form,
// which is sent.
func (p *run) createNow(ctx context.Context, want Object, desired *unstructured.Unstructured, beforeEffect precheck) error {
	if err := p.runPrecheck(ctx, beforeEffect); err != nil {
		return err
	}

	owners, err := p.anchoredOwnerRefs(ctx, want.GetNamespace(), want.GetOwnerReferences())
	if err != nil {
		return err
	}
	desired.SetOwnerReferences(owners)

	if err := p.confirmNoMissedDeletion(ctx, desired); err != nil {
		return err
	}
	if err := p.beforeWrite(ctx, desired, nil); err != nil {
		return err
	}

	return p.effect(ctx, "create", "creating "+Name(desired), func(ctx context.Context) error {
		err := p.env.Client.Create(ctx, desired, client.FieldOwner(kube.FieldOwner))
		if KindOf(desired) == "Pod" && isDenied(err) {
			denied := diagnose.Denied("pod "+desired.GetName(), desired.GetLabels(), err.Error())
			return Waiting(Wait{Reason: "PodDenied", Severity: cephv1.Blocked, Message: denied.Message, Remedy: denied.Remedy})
		}
		return err
	})
}

// apply applies an object if that changes anything.
func (p *run) apply(ctx context.Context, a Apply, beforeEffect precheck) error {
	want := a.Object
	owners, err := p.anchoredOwnerRefs(ctx, want.GetNamespace(), want.GetOwnerReferences())
	if err != nil {
		return err
	}

	// Most applies change nothing, and the cache shows that without a request to the API server.
	if !a.Known {
		satisfied, err := p.satisfiedInCache(ctx, want, owners)
		if err != nil {
			return err
		}
		if satisfied {
			return nil
		}
	}

	scheme := p.env.Client.Scheme()
	desired, err := kube.ToApply(scheme, want)
	if err != nil {
		return err
	}
	desired.SetOwnerReferences(owners)
	name := Name(desired)

	// difference names a field in which the live object differs. It is empty if there is none, or no live object.
	difference := ""
	live, err := p.readForApply(ctx, a, desired)
	if err != nil {
		return err
	}
	if live != nil {
		difference, err = kube.Changes(scheme, live, desired)
		if err != nil {
			return err
		}
		if difference == "" || kube.Skipped(live) {
			return nil
		}
		if isDeleting(live) && !heldByOwnFinalizers(desired, live) {
			// Deletion cannot be undone; recreate the object once it is gone.
			p.terminatingObject = name
			return nil
		}
	}

	if rv := want.GetResourceVersion(); rv != "" {
		// want was derived from this resourceVersion, so use it as a precondition.
		if !hasResourceVersion(live, rv) {
			return changedSinceRead(desired)
		}
		desired.SetResourceVersion(rv)
	}

	// Only now is it certain that a write is needed, which is when a precheck must run.
	if err := p.runPrecheck(ctx, beforeEffect); err != nil {
		return err
	}

	// A former operator's fields are adopted first, because an apply removes only the fields of its own field manager.
	if live != nil {
		if err := p.adopt(ctx, live, name); err != nil {
			return err
		}
		if desired.GetResourceVersion() != "" {
			desired.SetResourceVersion(live.GetResourceVersion()) // adoption advances it
		}
		log.FromContext(ctx).V(1).Info("differs", "object", name, "field", difference)
		if err := p.deleteEndedPods(ctx, live); err != nil {
			return err
		}
	} else if err := p.confirmNoMissedDeletion(ctx, desired); err != nil {
		return err
	}
	if err := p.beforeWrite(ctx, desired, live); err != nil {
		return err
	}

	return p.effect(ctx, "apply", "applying "+name, func(ctx context.Context) error {
		p.replacing(live)
		return kube.Apply(ctx, p.env.Client, desired)
	})
}

// hasResourceVersion reports whether live has that resourceVersion. A nil object has kube.Absent.
func hasResourceVersion(live Object, resourceVersion string) bool {
	if live == nil {
		return resourceVersion == kube.Absent
	}
	return live.GetResourceVersion() == resourceVersion
}

// readForApply returns the live object that an apply would change, or nil. That is what Observe has found if the Apply is
// Known, and otherwise comes from the API server. The cache may be stale, and omits objects without names.OwnedLabel.
func (p *run) readForApply(ctx context.Context, a Apply, desired Object) (Object, error) {
	switch {
	case !a.Known:
		return p.read(ctx, p.env.Live, desired)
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

// heldByOwnFinalizers reports whether want has finalizers, and live still has all of them. Such an object is still in use
// while it is terminating, and must be kept up to date.
func heldByOwnFinalizers(want, live Object) bool {
	own := want.GetFinalizers()
	return len(own) > 0 && sets.New(live.GetFinalizers()...).HasAll(own...)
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
func (p *run) delete(ctx context.Context, action Delete, beforeEffect precheck) error {
	want := action.Object
	name := Name(want)
	live, err := p.readForDelete(ctx, want)
	if err != nil {
		return err
	}
	if live == nil {
		return nil
	}

	if kube.Skipped(live) && !action.IgnoreSkipLabel {
		return nil
	}
	if want.GetUID() != "" && want.GetUID() != live.GetUID() {
		return nil // same name, different object
	}

	// A second deletion has an effect only if it shortens the grace period. Otherwise the reconcile waits for the object to
	// go.
	gracePeriod := live.GetDeletionGracePeriodSeconds()
	shortensGracePeriod := action.GraceSeconds != nil && (gracePeriod == nil || *gracePeriod > *action.GraceSeconds)
	if isDeleting(live) && !shortensGracePeriod {
		p.terminatingObject = name
		return nil
	}

	if err := p.runPrecheck(ctx, beforeEffect); err != nil {
		return err
	}

	// The UID keeps the request from deleting an object that has replaced the one that was just checked.
	uid := live.GetUID()
	preconditions := metav1.Preconditions{UID: &uid}
	if rv := want.GetResourceVersion(); rv != "" {
		preconditions.ResourceVersion = &rv
	}
	opts := []client.DeleteOption{client.Preconditions(preconditions), client.PropagationPolicy(cmp.Or(action.Propagation, metav1.DeletePropagationBackground))}
	if action.GraceSeconds != nil {
		opts = append(opts, client.GracePeriodSeconds(*action.GraceSeconds))
	}

	return p.effect(ctx, "delete", "deleting "+name, func(ctx context.Context) error {
		return client.IgnoreNotFound(p.env.Client.Delete(ctx, live, opts...))
	})
}

// readForDelete returns the live object that is to be deleted, or nil. A cache miss counts as absent, except in
// two cases. During teardown, the removal of the finalizer depends on the result. And if want has a UID, the
// controller has seen the object, which may be a former operator's that the cache omits.
func (p *run) readForDelete(ctx context.Context, want Object) (Object, error) {
	trustCacheMiss := !isDeleting(p.obj) && want.GetUID() == ""
	if trustCacheMiss {
		cached, err := p.read(ctx, p.env.Client, want)
		if err != nil {
			return nil, err
		}
		if cached == nil {
			return nil, nil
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

// rank orders kinds so that an object is applied after what it needs. It follows the order in which Helm installs kinds.
// Kinds that are not listed come just before the workloads.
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

// satisfiedInCache reports whether the cache shows that want needs no apply: the object already has its fields, or has the
// do-not-reconcile label. The comparison is repeated only when want or the cached object has changed.
func (p *run) satisfiedInCache(ctx context.Context, want Object, owners []metav1.OwnerReference) (bool, error) {
	scheme := p.env.Client.Scheme()
	cached, err := p.read(ctx, p.env.Client, want)
	if err != nil || cached == nil {
		return false, err
	}

	return Memo(ctx, "apply "+Name(want), []any{cached.GetUID(), cached.GetResourceVersion(), want, owners}, func() (bool, error) {
		desired, err := kube.ToApply(scheme, want)
		if err != nil {
			return false, err
		}
		desired.SetOwnerReferences(owners)
		difference, err := kube.Changes(scheme, cached, desired)
		return difference == "" || kube.Skipped(cached), err
	})
}
