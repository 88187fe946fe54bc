package restoredeleted

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/util/retry"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	bucketv1alpha1 "github.com/castellan-storage/castellan/api/objectbucket/v1alpha1"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kit/recreate"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/kube/cli"
	"github.com/castellan-storage/castellan/internal/kube/fieldpath"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/recovery"
)

const (
	// savedNamespace holds the ConfigMaps with the restorations. What they contain is created with an administrator's
	// permissions, so they must be where neither a tenant nor a node can write.
	savedNamespace = metav1.NamespaceSystem
	// savedKey is the key of the restoration's JSON in its ConfigMap.
	savedKey = "restoration"

	// restoring is the value of names.DoNotReconcileLabel on a resource that is being restored.
	restoring = "restoring"

	// creator is the field manager that creates the new resources.
	creator = "castellan-restore-deleted"
)

// restoration is one resource to recreate.
type restoration struct {
	// Old is the resource that is being deleted.
	Old *resource `json:"object"`
	// Owned has an entry for each dependent, by "Kind name". The value holds two flags of the dependent's owner reference:
	// controller and blockOwnerDeletion, in this order.
	Owned map[string][2]bool `json:"owned"`
	// HasStatus is true once the new resource has got the old status. The operator may have changed it since.
	HasStatus bool `json:"hasStatus,omitempty"`

	// saved is the ConfigMap that holds the restoration. It is nil until the restoration has begun.
	saved *corev1.ConfigMap
	// created is the new resource. It is nil until createNew has run.
	created *resource
}

// readSaved returns the restorations that an earlier run for this namespace has begun.
func (u *undo) readSaved(ctx context.Context) (unfinished []*restoration, _ error) {
	var list corev1.ConfigMapList
	if err := u.p.Client.List(ctx, &list, client.InNamespace(savedNamespace), client.MatchingLabels{names.RestoringLabel: u.namespace}); err != nil {
		return nil, plugin.Explain(err, "listing ConfigMaps in namespace "+savedNamespace)
	}

	for _, saved := range list.Items {
		r := &restoration{saved: &saved}
		if err := json.Unmarshal([]byte(saved.Data[savedKey]), r); err != nil || r.Old == nil {
			return nil, fmt.Errorf("%s does not hold a resource: save a copy, and delete it", kit.Name(&saved))
		}
		unfinished = append(unfinished, r)
	}
	return unfinished, nil
}

// save creates or updates the ConfigMap of a restoration.
func (u *undo) save(ctx context.Context, r *restoration) error {
	text, err := json.Marshal(r)
	if err != nil {
		return err
	}

	saved := &corev1.ConfigMap{Data: map[string]string{savedKey: string(text)}}
	saved.Namespace = savedNamespace
	saved.Name = "castellan-restoring-" + string(r.Old.GetUID())
	saved.Labels = map[string]string{names.RestoringLabel: u.namespace}
	if r.saved == nil {
		err = u.p.Client.Create(ctx, saved)
	} else {
		err = u.p.Client.Update(ctx, saved)
	}
	if err != nil {
		return fmt.Errorf("saving %s: %w", u.describe(r.Old), err)
	}

	r.saved = saved
	return nil
}

// forget deletes the ConfigMaps of the finished restorations.
func (u *undo) forget(ctx context.Context) error {
	return cli.Each(u.restorations, func(r *restoration) error { return client.IgnoreNotFound(u.p.Client.Delete(ctx, r.saved)) })
}

// readOld returns the live resource that is being deleted, or nil if it is gone or replaced.
func (r *restoration) readOld(ctx context.Context, c client.Reader) (*resource, error) {
	live := &resource{}
	live.SetGroupVersionKind(r.Old.GroupVersionKind())
	found, err := kube.Get(ctx, c, client.ObjectKeyFromObject(r.Old), live)
	if kube.IgnoreUninstalled(err) != nil {
		return nil, err
	}
	if !found || live.GetUID() != r.Old.GetUID() {
		return nil, nil
	}
	return live, nil
}

// refresh reads the unsaved resources again, and returns them. It moves those whose deletion has finished from u.restorations
// to u.alreadyGone. That is no error while others remain, because those could be gone too by the time the user tries again.
func (u *undo) refresh(ctx context.Context) (unsaved []*restoration, _ error) {
	var remaining []*restoration
	for _, r := range u.restorations {
		if r.saved == nil {
			live, err := r.readOld(ctx, u.p.Client)
			if err != nil {
				return nil, err
			}
			if live == nil {
				u.alreadyGone = append(u.alreadyGone, r)
				continue
			}
			r.Old = live
			unsaved = append(unsaved, r)
		}
		remaining = append(remaining, r)
	}

	u.restorations = remaining
	if len(remaining) == 0 {
		return nil, errors.New(u.describeAlreadyGone())
	}
	return unsaved, nil
}

func (r *restoration) refersToOld(ref metav1.OwnerReference) bool { return ref.UID == r.Old.GetUID() }

// recordDependents sets Owned, and returns those of the objects that the resource owns.
func (r *restoration) recordDependents(objects []*resource) (dependents []*resource) {
	r.Owned = map[string][2]bool{}
	for _, obj := range objects {
		if i := slices.IndexFunc(obj.GetOwnerReferences(), r.refersToOld); i >= 0 {
			ref := obj.GetOwnerReferences()[i]
			r.Owned[describe(obj)] = [2]bool{ptr.Deref(ref.Controller, false), ptr.Deref(ref.BlockOwnerDeletion, false)}
			dependents = append(dependents, obj)
		}
	}
	return dependents
}

// readPossibleDependents lists, for each namespace with a restoration, the objects of all kinds on which the operator sets
// owner references.
func (u *undo) readPossibleDependents(ctx context.Context) (byNamespace map[string][]*resource, err error) {
	kinds := slices.DeleteFunc(plugin.OwnKinds(u.p.Client.Scheme()), func(k schema.GroupVersionKind) bool {
		return k.Group == bucketv1alpha1.SchemeGroupVersion.Group
	})
	for group, names := range map[string]string{
		"": "ConfigMap Secret Service PersistentVolumeClaim", "apps": "Deployment DaemonSet", "batch": "Job CronJob",
		"policy": "PodDisruptionBudget", "discovery.k8s.io": "EndpointSlice", "networking.k8s.io": "NetworkPolicy",
	} {
		for name := range strings.FieldsSeq(names) {
			kinds = append(kinds, schema.GroupVersionKind{Group: group, Version: "v1", Kind: name})
		}
	}

	byNamespace = map[string][]*resource{"": nil} // a cluster-scoped resource has no dependents
	for _, r := range u.restorations {
		namespace := r.Old.GetNamespace()
		if _, listed := byNamespace[namespace]; listed {
			continue
		}
		byNamespace[namespace], err = u.p.Objects(ctx, namespace, kinds...)
		if err != nil {
			return nil, err
		}
	}
	return byNamespace, nil
}

// restores reports whether the resource with this UID is among the restorations.
func (u *undo) restores(uid types.UID) bool {
	return slices.ContainsFunc(u.restorations, func(r *restoration) bool { return r.Old.GetUID() == uid })
}

// successor returns the copy of a resource for recreate.Create. The copy is paused, because the operator must not reconcile
// it before it has its dependents and its status, which records what it owns in Ceph.
func (u *undo) successor(r *restoration) *resource {
	next := r.Old.DeepCopy()
	next.SetLabels(labels.Merge(next.GetLabels(), labels.Set{names.DoNotReconcileLabel: restoring}))

	// These would let the next deletion destroy data.
	unstructured.RemoveNestedField(next.Object, "spec", "cleanupPolicy", "confirmation")
	unstructured.RemoveNestedField(next.Object, "metadata", "annotations", names.ForceDeletionAnnotation)

	// If its owner is being restored too, the old UID will be gone, and the garbage collector would delete the copy.
	// reattach adds the reference to the new owner.
	next.SetOwnerReferences(slices.DeleteFunc(next.GetOwnerReferences(), func(ref metav1.OwnerReference) bool { return u.restores(ref.UID) }))

	// Kubernetes adds these finalizers when a deletion begins.
	ofDeletion := []string{metav1.FinalizerOrphanDependents, metav1.FinalizerDeleteDependents, "customresourcecleanup.apiextensions.k8s.io"}
	next.SetFinalizers(slices.DeleteFunc(next.GetFinalizers(), func(f string) bool { return slices.Contains(ofDeletion, f) }))

	if next.GetKind() == crdKind {
		delete(next.Object, "status")
	}
	removeDeletionFromStatus(next)
	return next
}

// removeDeletionFromStatus drops what describes the deletion, or the generations of the deleted object.
func removeDeletionFromStatus(obj *resource) {
	unstructured.RemoveNestedField(obj.Object, "status", "observedGeneration")
	unstructured.RemoveNestedField(obj.Object, "status", "components")

	for _, list := range []string{"conditions", "problems"} {
		entries, found, _ := unstructured.NestedSlice(obj.Object, "status", list)
		if !found {
			continue
		}
		entries = slices.DeleteFunc(entries, func(entry any) bool {
			fields, _ := entry.(map[string]any)

			// The copy starts at generation 1. The field is reset and not removed, because the operator would not rewrite a missing one.
			if fields["observedGeneration"] != nil {
				fields["observedGeneration"] = int64(1)
			}
			return strings.Contains(fmt.Sprint(fields["type"]), "Delet") // as in Deleting and DeletionIsBlocked
		})
		_ = unstructured.SetNestedSlice(obj.Object, entries, "status", list) // the path exists
	}
}

// pause sets names.DoNotReconcileLabel on the resources to restore. It also pauses two groups that must not see them absent,
// unless the user has paused those already:
//
//   - the resources for which reactsToAbsence is true;
//   - the cluster's other resources that are being deleted, because a restored resource may be all that blocks their deletion.
func (u *undo) pause(ctx context.Context) error {
	all, err := u.listEverywhere(ctx, plugin.OwnKinds(u.p.Client.Scheme()))
	if err != nil {
		return err
	}
	ofCluster := u.ofCluster(all)

	return cli.Each(all, func(obj *resource) error {
		mustWait := slices.ContainsFunc(u.restorations, func(r *restoration) bool { return reactsToAbsence(obj, r.Old) })
		isDeleted := obj.GetDeletionTimestamp() != nil && ofCluster(obj)
		switch {
		case u.restores(obj.GetUID()):
			return u.setPause(ctx, obj, restoring)
		case !kube.Skipped(obj) && (isDeleted || mustWait):
			return u.setPause(ctx, obj, u.waitingValue())
		}
		return nil
	})
}

// reactsToAbsence reports whether obj could do harm while old is absent. If old is an ObjectBucket, its claim would lose the
// record of its bucket. Otherwise, a resource of the same kind and namespace may be a renamed copy, which would take over what old has in Ceph.
func reactsToAbsence(obj, old *resource) bool {
	if old.GetKind() == bucketKind {
		return claimOf(old) == kit.Name(obj)
	}
	return obj.GetKind() == old.GetKind() && obj.GetNamespace() == old.GetNamespace() && old.GetNamespace() != ""
}

// waitingValue is the value of names.DoNotReconcileLabel on a resource that must not act while the restored ones are absent.
func (u *undo) waitingValue() string { return names.LabelValue("waiting-for-" + u.namespace) }

// setPause sets names.DoNotReconcileLabel, or removes it if value is "".
func (u *undo) setPause(ctx context.Context, obj *resource, value string) error {
	return client.IgnoreNotFound(cli.Edit(ctx, u.p.Client, obj, func(obj *resource) error {
		changed := labels.Merge(obj.GetLabels(), labels.Set{names.DoNotReconcileLabel: value})
		if value == "" {
			delete(changed, names.DoNotReconcileLabel)
		}
		obj.SetLabels(changed)
		return nil
	}))
}

// removeOld lets the deletions finish, and waits until the old resources are gone. It keeps their dependents.
func (u *undo) removeOld(ctx context.Context) error {
	return u.p.Await(ctx, func(ctx context.Context) (pending string, _ error) {
		var remaining []*restoration
		for _, r := range u.restorations {
			live, err := r.readOld(ctx, u.p.Client)
			if err != nil {
				return "", err
			}
			if live == nil {
				continue
			}

			pending = "Kubernetes to remove " + u.describe(live)
			if live.GetKind() == crdKind {
				continue // it goes with its last object
			}

			// The finalizer "orphan" has the garbage collector detach the dependents first, whatever their kind.
			err = u.p.Client.Delete(ctx, live, client.PropagationPolicy(metav1.DeletePropagationOrphan), client.Preconditions{UID: new(live.GetUID())})
			if client.IgnoreNotFound(err) != nil {
				return "", err
			}
			remaining = append(remaining, r)
		}

		if len(remaining) == 0 {
			return pending, nil
		}
		return pending, u.releaseDetached(ctx, remaining)
	})
}

// releaseDetached lets Kubernetes remove each old resource that no dependent refers to any more. For that it removes all
// finalizers but "orphan", which the garbage collector removes itself.
func (u *undo) releaseDetached(ctx context.Context, remaining []*restoration) error {
	dependents, err := u.readPossibleDependents(ctx)
	if err != nil {
		return err
	}

	return cli.Each(remaining, func(r *restoration) error {
		attached := slices.ContainsFunc(dependents[r.Old.GetNamespace()], func(obj *resource) bool {
			return slices.ContainsFunc(obj.GetOwnerReferences(), r.refersToOld)
		})
		if attached {
			return nil
		}

		return client.IgnoreNotFound(cli.Edit(ctx, u.p.Client, r.Old.DeepCopy(), func(live *resource) error {
			if live.GetUID() == r.Old.GetUID() {
				live.SetFinalizers(slices.DeleteFunc(live.GetFinalizers(), func(f string) bool { return f != metav1.FinalizerOrphanDependents }))
			}
			return nil
		}))
	})
}

// createNew creates the successors, and gives them the old status.
func (u *undo) createNew(ctx context.Context) error {
	c := u.p.Client
	for _, r := range u.restorations {
		err := u.p.Await(ctx, func(ctx context.Context) (string, error) {
			var err error
			r.created, _, err = recreate.Create(ctx, c, u.successor(r), creator)
			if apierrors.IsNotFound(err) || meta.IsNoMatchError(err) {
				return "the API server to serve the CRD of " + r.Old.GetKind(), nil
			}
			return "", err
		})
		if err != nil {
			return fmt.Errorf("creating %s, which you can give up by deleting %s: %w", u.describe(r.Old), kit.Name(r.saved), err)
		}
		if r.HasStatus {
			continue
		}

		// If the user has reverted the commit that deleted the resource, a GitOps tool may have created it first, without the label.
		if err := u.setPause(ctx, r.created, restoring); err != nil {
			return err
		}
		if status := u.successor(r).Object["status"]; status != nil {
			if err := u.setStatus(ctx, r.created, status); err != nil {
				return err
			}
		}

		r.HasStatus = true
		if err := u.save(ctx, r); err != nil {
			return err
		}
	}
	return nil
}

// setStatus replaces the status of obj. The operator reports some conditions even of a paused resource, so it may conflict.
func (u *undo) setStatus(ctx context.Context, obj *resource, status any) error {
	return retry.RetryOnConflict(retry.DefaultBackoff, func() error {
		if err := u.p.Client.Get(ctx, client.ObjectKeyFromObject(obj), obj); err != nil {
			return err
		}
		obj.Object["status"] = status
		return u.p.Client.Status().Update(ctx, obj)
	})
}

// reattach points everything that referred to an old resource by its UID to the new one.
func (u *undo) reattach(ctx context.Context) error {
	dependents, err := u.readPossibleDependents(ctx)
	if err != nil {
		return err
	}

	var buckets []*resource
	if slices.ContainsFunc(u.restorations, func(r *restoration) bool { return r.Old.GetKind() == claimKind }) {
		buckets, err = u.p.Objects(ctx, "", bucketv1alpha1.SchemeGroupVersion.WithKind(bucketKind))
		if err != nil {
			return err
		}
	}

	for _, r := range u.restorations {
		// Keep the recorded dependents, and an ObjectBucket whose claimRef has the old UID.
		referring := slices.DeleteFunc(slices.Concat(dependents[r.Old.GetNamespace()], buckets), func(obj *resource) bool {
			_, owned := r.Owned[describe(obj)]
			return !owned && fieldpath.String(obj, "spec", "claimRef", "uid") != string(r.Old.GetUID())
		})
		err := cli.Each(referring, func(obj *resource) error { return client.IgnoreNotFound(cli.Edit(ctx, u.p.Client, obj, r.referToNew)) })
		if err != nil {
			return err
		}
	}
	return nil
}

// referToNew changes a dependent of the old resource, or the ObjectBucket of a claim.
func (r *restoration) referToNew(obj *resource) error {
	if obj.GetKind() == bucketKind {
		return unstructured.SetNestedField(obj.Object, string(r.created.GetUID()), "spec", "claimRef", "uid")
	}

	flags := r.Owned[describe(obj)]
	ref := metav1.OwnerReference{
		APIVersion: r.created.GetAPIVersion(), Kind: r.created.GetKind(), Name: r.created.GetName(), UID: r.created.GetUID(),
		Controller: &flags[0], BlockOwnerDeletion: &flags[1],
	}
	others := slices.DeleteFunc(obj.GetOwnerReferences(), func(other metav1.OwnerReference) bool { return r.refersToOld(other) || other.UID == ref.UID })
	obj.SetOwnerReferences(append(others, ref))
	recovery.MoveRecord(obj, r.Old.GetUID(), ref.UID)
	return nil
}

// resume hands the new resources back to the operator. It then lets the other deletions go on.
func (u *undo) resume(ctx context.Context) error {
	for _, r := range u.restorations {
		err := cli.Edit(ctx, u.p.Client, r.created, func(created *resource) error {
			if created.GetLabels()[names.DoNotReconcileLabel] == restoring { // otherwise an earlier run has resumed it
				created.SetLabels(r.Old.GetLabels())
			}
			return nil
		})
		if err != nil {
			return err
		}
	}

	all, err := u.listEverywhere(ctx, plugin.OwnKinds(u.p.Client.Scheme()))
	if err != nil {
		return err
	}
	return cli.Each(all, func(obj *resource) error {
		if obj.GetLabels()[names.DoNotReconcileLabel] != u.waitingValue() {
			return nil
		}
		return u.setPause(ctx, obj, "")
	})
}
