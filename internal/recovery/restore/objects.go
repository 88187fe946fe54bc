package restore

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/sets"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/cluster/identity"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kit/recreate"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/kube/cli"
	"github.com/castellan-storage/castellan/internal/kube/fieldpath"
	"github.com/castellan-storage/castellan/internal/kube/lenient"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/recovery"
	"github.com/castellan-storage/castellan/internal/recovery/attach"
	"github.com/castellan-storage/castellan/internal/recovery/backup"
	"github.com/castellan-storage/castellan/internal/recovery/restore/plan"
)

// reference returns an object with only the kind and name of o.
func reference(o *unstructured.Unstructured) *unstructured.Unstructured {
	ref := &unstructured.Unstructured{}
	ref.SetGroupVersionKind(o.GroupVersionKind())
	ref.SetNamespace(o.GetNamespace())
	ref.SetName(o.GetName())
	return ref
}

func kindsOf(objects []*unstructured.Unstructured) []schema.GroupVersionKind {
	kinds := sets.New[schema.GroupVersionKind]()
	for _, o := range objects {
		kinds.Insert(o.GroupVersionKind())
	}
	return kinds.UnsortedList()
}

// checkObjects returns the backup's objects of the cluster itself, as opposed to those of applications. It fails if one of their
// kinds is not installed, if a live object conflicts with one, or if the user may not create every kind in the backup.
func (r *run) checkObjects(ctx context.Context) (plan.Groups, error) {
	groups, _, err := r.plan.Split()
	if err != nil {
		return nil, err
	}

	if err := cli.Each(kindsOf(r.plan.Archive.Objects), func(kind schema.GroupVersionKind) error {
		return r.Require(ctx, "", "create,list,patch "+cli.Resource(kind).String())
	}); err != nil {
		return nil, err
	}
	if err := r.Require(ctx, r.Namespace, "create pods", "create pods/exec", "create,delete deployments.apps", "create services"); err != nil {
		return nil, err
	}

	_, conflicts, err := r.readExisting(ctx, slices.Concat(groups...))
	if err != nil {
		return nil, err
	}

	if len(conflicts) == 0 {
		return groups, nil
	}

	// The message names the same conflict on every run.
	err = conflicts[slices.Min(slices.Collect(maps.Keys(conflicts)))]
	if len(conflicts) > 1 {
		err = fmt.Errorf("%w (and %d more conflicts)", err, len(conflicts)-1)
	}
	return nil, err
}

// readExisting lists the live objects of the kinds in want. The map says, by plan.Describe, why some of want cannot be created.
func (r *run) readExisting(ctx context.Context, want []*unstructured.Unstructured) (live []*unstructured.Unstructured, _ map[string]error, _ error) {
	notInstalled := map[string]error{}
	for _, kind := range kindsOf(want) {
		list := &unstructured.UnstructuredList{}
		list.SetGroupVersionKind(kind.GroupVersion().WithKind(kind.Kind + "List"))
		err := kube.Each(lenient.AsStored(ctx), r.Client, list, func(obj *unstructured.Unstructured) { live = append(live, obj) })
		if meta.IsNoMatchError(err) {
			notInstalled[kind.Kind] = fmt.Errorf("the backup has a %s, and that kind is not installed: apply the CRDs of %s", kind.Kind, kind.Group)
		} else if err != nil {
			return nil, nil, cli.Explain(err, "listing "+cli.Resource(kind).String())
		}
	}

	conflicts := plan.Conflicts(want, live)
	for _, obj := range want {
		if err := notInstalled[obj.GetKind()]; err != nil {
			conflicts[plan.Describe(obj)] = err
		}
	}
	return live, conflicts, nil
}

// createObjects creates the cluster's own objects. The CephCluster is paused from its creation on, and so are the resources in it.
func (r *run) createObjects(ctx context.Context, groups plan.Groups) error {
	state, err := json.Marshal(r.progress)
	if err != nil {
		return err
	}

	uids := map[types.UID]types.UID{}
	for _, group := range groups {
		// The annotations are part of the creation, so that the operator never sees the CephCluster unpaused.
		for _, obj := range group {
			if obj.GetKind() == clusterKind {
				obj.SetAnnotations(labels.Merge(obj.GetAnnotations(), labels.Set{
					names.MonRepairAnnotation: r.command(), names.MonRepairProgressAnnotation: string(state),
				}))
			}
			if obj.GetKind() == "Secret" && client.ObjectKeyFromObject(obj) == r.Key(identity.Secret) {
				obj.SetAnnotations(nothingRestoredYet.Annotate(obj.GetAnnotations()))
			}
		}

		refused := r.createGroup(ctx, group, uids)
		for _, obj := range group {
			err := refused[plan.Describe(obj)]
			if err == nil {
				continue
			}

			rejected := apierrors.IsInvalid(err) || apierrors.IsForbidden(err)
			if name := r.plan.SkipName(obj); name != "" && rejected {
				err = fmt.Errorf("%w; create a corrected one yourself, or do without it: --skip %s", err, name)
			}
			return fmt.Errorf("creating %s: %w", plan.Describe(obj), err)
		}
	}
	return nil
}

// createGroup creates objects in parallel, and returns the failures by plan.Describe. uids maps the UIDs in the backup to those of
// the restored objects. It is used to rewrite owner references, and createGroup adds the objects that it creates.
func (r *run) createGroup(ctx context.Context, group []*unstructured.Unstructured, uids map[types.UID]types.UID) map[string]error {
	var mu sync.Mutex
	// The goroutines read a copy, because they add to uids meanwhile.
	owners := maps.Clone(uids)
	refused := map[string]error{}
	_ = cli.Each(group, func(obj *unstructured.Unstructured) error {
		uid, err := r.createObject(ctx, withOwners(obj, owners))
		mu.Lock()
		defer mu.Unlock()
		if err != nil {
			refused[plan.Describe(obj)] = err
		} else {
			uids[obj.GetUID()] = uid
		}
		return nil
	})
	return refused
}

// withOwners returns a copy of a saved object without its UID, whose owner references have the new UIDs from uids. A reference to
// any other owner is dropped, because the garbage collector would delete the object for it.
func withOwners(saved *unstructured.Unstructured, uids map[types.UID]types.UID) *unstructured.Unstructured {
	obj := saved.DeepCopy()
	var refs []metav1.OwnerReference
	for _, ref := range obj.GetOwnerReferences() {
		newUID := uids[ref.UID]
		if newUID == "" {
			continue
		}

		recovery.MoveRecord(obj, ref.UID, newUID)
		ref.UID = newUID
		refs = append(refs, ref)
	}

	obj.SetOwnerReferences(refs)
	obj.SetUID("")
	return obj
}

// creator is the field manager by which an abort tells the objects of a restore from those that existed before it.
const creator = "castellan-restore"

// createObject creates an object with its status, and returns its UID. A live object of the same name is used instead, unless
// plan.Conflict objects.
func (r *run) createObject(ctx context.Context, want *unstructured.Unstructured) (types.UID, error) {
	live, existed, err := recreate.Create(ctx, r.Client, want, creator)
	if err != nil {
		return "", err
	}

	if existed {
		if err := plan.Conflict(want, live); err != nil {
			return "", err
		}
		if err := r.takeOver(ctx, want, live); err != nil {
			return "", err
		}
	}

	// The API server ignores the status in a creation.
	status := want.Object["status"]
	if status == nil {
		return live.GetUID(), nil
	}
	patch, _ := json.Marshal(map[string]any{"status": status}) // it was decoded from JSON
	return live.GetUID(), r.Client.Status().Patch(ctx, live, client.RawPatch(types.MergePatchType, patch))
}

// takeOver adapts a live object that a GitOps tool or an earlier run has created. Only a CephCluster and a PVC need that.
func (r *run) takeOver(ctx context.Context, want, live *unstructured.Unstructured) error {
	switch want.GetKind() {
	// The CephCluster gets the backup's spec and the annotations that pause the operator. That is refused if the object has
	// appeared, or its progress has changed, since this run read it.
	case clusterKind:
		return cli.Edit(ctx, r.Client, live, func(live *unstructured.Unstructured) error {
			if r.Object == nil || live.GetAnnotations()[names.MonRepairProgressAnnotation] != r.Object.Annotations[names.MonRepairProgressAnnotation] {
				return errors.New("a GitOps tool or another restore has just written it: stop that one")
			}
			live.SetAnnotations(want.GetAnnotations())
			live.Object["spec"] = want.Object["spec"] // the nodes or the image may differ from those of the earlier run
			return nil
		})

	// A pending PVC is pinned to the old volume, because a PVC that names its volume is never provisioned.
	case "PersistentVolumeClaim":
		return attach.Pin(ctx, r.Client, client.ObjectKeyFromObject(live), fieldpath.String(want, "spec", "volumeName"))
	}
	return nil
}

// TryObjects sends the objects of a restore to the API server as dry runs, and describes those that it refuses.
func TryObjects(ctx context.Context, kubeClient client.Client, archive *backup.Archive) ([]string, error) {
	groups, err := (&plan.Plan{Archive: archive}).Objects()
	if err != nil {
		return nil, err
	}

	var mu sync.Mutex
	refused := map[string]error{}
	_ = cli.Each(slices.Concat(groups...), func(obj *unstructured.Unstructured) error {
		if err := tryObject(ctx, kubeClient, obj); err != nil {
			mu.Lock()
			defer mu.Unlock()
			refused[plan.Describe(obj)] = err
		}
		return nil
	})
	return describeRefusals(refused, "would be refused"), ctx.Err()
}

// tryObject creates an object as a dry run. The cluster is still alive, so the errors that only come from that are ignored.
func tryObject(ctx context.Context, kubeClient client.Client, obj *unstructured.Unstructured) error {
	err := recreate.DryRun(ctx, kubeClient, withOwners(obj, nil))
	if apierrors.IsNotFound(err) || apierrors.HasStatusCause(err, corev1.NamespaceTerminatingCause) {
		return nil // the namespace is gone
	}
	if recreate.OverQuota(err) && kubeClient.Get(ctx, client.ObjectKeyFromObject(obj), reference(obj)) == nil {
		return nil
	}
	return err
}

func describeRefusals(refused map[string]error, verdict string) (lines []string) {
	for _, name := range slices.Sorted(maps.Keys(refused)) {
		lines = append(lines, cli.OneLine(fmt.Sprintf("%s %s: %s", name, verdict, kit.Clip(refused[name].Error(), 400))))
	}
	return lines
}
