package kit

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/apiutil"

	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
)

// A finalizer does not protect what a resource owns: a foreground deletion collects it at once, and an
// orphan deletion detaches it. So everything that a resource with the finalizer "<kind>.<group>" owns
// gets a second owner, the resource's anchor. That is an empty ConfigMap without an owner, which kit
// deletes just before it removes the finalizer. Every propagation then acts like a background deletion.

// Anchors configures the anchoring of a controller's objects. The zero value suits most.
type Anchors struct {
	// Existing lists kinds whose objects need an anchor even if no plan applies them, such as those that a former operator
	// created. kit searches the namespace of each primary resource for them once per process, and gives each object the
	// anchor of its owner, whichever resource that is.
	Existing []Object
	// Except exempts objects from that search.
	Except func(obj Object) bool
	// Off turns anchoring off for a primary resource. Use it in a namespace where the operator may not delete, and so could
	// not remove the anchor.
	Off func(primary Object) bool
}

// resolvedOwner says how to write the owner references of the objects that one resource owns.
type resolvedOwner struct {
	// anchor is the reference to the owner's anchor. If it is nil, the references are written unchanged.
	anchor *metav1.OwnerReference
	// detaching is true if the reference to the owner itself must be left out. See isDetaching.
	detaching bool
}

// anchorConfigMap builds the anchor of the resource with the given kind and name.
func anchorConfigMap(namespace, kind, name string) *corev1.ConfigMap {
	return &corev1.ConfigMap{
		Namespace: namespace, Name: names.Anchor(kind, name), Labels: map[string]string{names.AnchorLabel: kind},
		Annotations: map[string]string{
			"kubernetes.io/description": "Keeps the objects of " + kind + " " + name + " until its deletion is complete. Do not delete.",
		}}
}

// mainOwnerIndex returns the index of the controller reference, or else of the first. refs must not be empty.
func mainOwnerIndex(refs []metav1.OwnerReference) int {
	return max(0, slices.IndexFunc(refs, func(r metav1.OwnerReference) bool { return r.Controller != nil && *r.Controller }))
}

// anchoredOwnerRefs returns the references to write in place of refs. It creates the anchor if necessary.
//
// Set them after names.AppliedHashAnnotation is computed, so that other code can compute that hash from the planned object,
// which has no anchor.
func (p *run) anchoredOwnerRefs(ctx context.Context, namespace string, refs []metav1.OwnerReference) ([]metav1.OwnerReference, error) {
	if len(refs) == 0 {
		return nil, nil
	}

	i := mainOwnerIndex(refs)
	owner, err := p.resolveOwner(ctx, namespace, refs[i])
	if err != nil {
		return nil, err
	}
	if owner.anchor == nil {
		return refs, nil
	}

	refs = slices.Clone(refs)
	if owner.detaching {
		refs = slices.Delete(refs, i, i+1)
	}
	if !hasOwnerUID(refs, owner.anchor.UID) {
		refs = append(refs, *owner.anchor)
	}
	return refs, nil
}

func hasOwnerUID(refs []metav1.OwnerReference, uid types.UID) bool {
	return slices.ContainsFunc(refs, func(r metav1.OwnerReference) bool { return r.UID == uid })
}

// resolveOwner reads the owner that ref names, and reads or creates its anchor. It does so once per reconcile.
func (p *run) resolveOwner(ctx context.Context, namespace string, ref metav1.OwnerReference) (resolvedOwner, error) {
	if known, ok := p.resolvedOwners[ref.UID]; ok {
		return known, nil
	}

	owner, err := p.readOwnerToAnchor(ctx, namespace, ref)
	if err != nil {
		return resolvedOwner{}, err
	}

	var resolved resolvedOwner
	if owner != nil {
		resolved.detaching = isDetaching(owner)
		resolved.anchor, err = p.ensureAnchor(ctx, ref.Kind, owner)
		if err != nil {
			return resolvedOwner{}, err
		}
	}

	if p.resolvedOwners == nil {
		p.resolvedOwners = map[types.UID]resolvedOwner{}
	}
	p.resolvedOwners[ref.UID] = resolved
	return resolved, nil
}

func isDeleting(obj Object) bool { return !obj.GetDeletionTimestamp().IsZero() }

// isDetaching reports whether objects must no longer refer to owner, but only to its anchor. During a foreground or orphan
// deletion, the garbage collector would remove such a reference again.
func isDetaching(owner Object) bool {
	if !isDeleting(owner) {
		return false
	}
	// A resource that is deleted with the do-not-reconcile label is about to be replaced by a copy.
	beingReplaced := kube.Skipped(owner)
	finalizers := owner.GetFinalizers()
	foregroundOrOrphan := slices.Contains(finalizers, metav1.FinalizerDeleteDependents) || slices.Contains(finalizers, metav1.FinalizerOrphanDependents)
	return beingReplaced || foregroundOrOrphan
}

// readOwnerToAnchor returns the owner that ref names, or nil if that owner is gone or needs no anchor.
func (p *run) readOwnerToAnchor(ctx context.Context, namespace string, ref metav1.OwnerReference) (Object, error) {
	scheme := p.env.Client.Scheme()
	primaryKind, err := apiutil.GVKForObject(p.obj, scheme)
	if err != nil {
		return nil, err
	}
	if namespace == "" {
		return nil, nil // a ConfigMap cannot own a cluster-scoped object
	}

	ownerKind := schema.FromAPIVersionAndKind(ref.APIVersion, ref.Kind)
	inOwnGroup := ownerKind.Group != "" && ownerKind.Group == primaryKind.Group
	if !inOwnGroup || !scheme.Recognizes(ownerKind) {
		return nil, nil // the operator may not be allowed to read a third party's kind
	}

	// The owner is usually the primary resource, but a controller may also write objects that another resource owns.
	owner := p.obj
	if ref.UID != p.obj.GetUID() {
		owner, err = p.readCachedOwner(ctx, namespace, ownerKind, ref)
		if err != nil {
			return nil, err
		}
	} else if off := p.opt.Anchors.Off; off != nil && off(p.obj) {
		return nil, nil
	}

	// kit deletes an anchor when it removes this finalizer. Without the finalizer, the anchor would keep the objects for good.
	if owner == nil || !hasKindFinalizer(owner, ownerKind.GroupKind()) {
		return nil, nil
	}
	return owner, nil
}

// readCachedOwner returns the object with the name and UID of ref, or nil if the cache has none.
func (p *run) readCachedOwner(ctx context.Context, namespace string, kind schema.GroupVersionKind, ref metav1.OwnerReference) (Object, error) {
	empty, err := p.env.Client.Scheme().New(kind)
	if err != nil {
		return nil, err
	}
	want, ok := empty.(Object)
	if !ok {
		return nil, nil
	}

	want.SetNamespace(namespace)
	want.SetName(ref.Name)

	owner, err := p.read(ctx, p.env.Client, want)
	if err != nil {
		return nil, err
	}
	if owner == nil || owner.GetUID() != ref.UID {
		return nil, nil
	}
	return owner, nil
}

// hasKindFinalizer reports whether obj has the finalizer "<kind>.<group>".
func hasKindFinalizer(obj Object, kind schema.GroupKind) bool {
	return slices.Contains(obj.GetFinalizers(), strings.ToLower(kind.String()))
}

// ensureAnchor returns the reference to an owner's anchor, or nil if there can be none. No anchor is created
// once the owner's deletion has begun, because the anchor might outlive the finalizer.
func (p *run) ensureAnchor(ctx context.Context, kind string, owner Object) (*metav1.OwnerReference, error) {
	want := anchorConfigMap(owner.GetNamespace(), kind, owner.GetName())
	anchor, err := p.read(ctx, kube.CacheFirst(p.env.Client, p.env.Live), want)
	if err != nil {
		return nil, err
	}
	if anchor != nil && isDeleting(anchor) {
		return nil, nil
	}

	if anchor == nil {
		if isDeleting(owner) {
			return nil, nil
		}
		anchor, err = p.createAnchor(ctx, want, owner)
		if err != nil {
			return nil, err
		}
		if p.isDryRun() {
			return nil, nil // a dry run has created nothing to refer to
		}
	}
	return new(names.CoOwner(anchor, corev1.SchemeGroupVersion.WithKind("ConfigMap"))), nil
}

// createAnchor creates want, or returns a conflict if the API server says that owner is gone or being deleted.
func (p *run) createAnchor(ctx context.Context, want, owner Object) (Object, error) {
	live, err := p.read(ctx, p.env.Live, owner)
	if err != nil {
		return nil, err
	}
	if live == nil || live.GetUID() != owner.GetUID() || isDeleting(live) {
		return nil, changedSinceRead(owner)
	}

	anchor, err := kube.ToCreate(p.env.Client.Scheme(), want)
	if err != nil {
		return nil, err
	}
	return anchor, p.effect(ctx, "create", "creating "+Name(anchor), func(ctx context.Context) error {
		return p.env.Client.Create(ctx, anchor, client.FieldOwner(kube.FieldOwner))
	})
}

// releaseAnchor deletes the anchor of the primary resource, or gives it to heir if that is not nil.
func (p *run) releaseAnchor(ctx context.Context, heir *metav1.OwnerReference) error {
	// Several controllers may share the primary resource. Only the one that manages the finalizer "<kind>.<group>" releases
	// the anchor.
	managesKindFinalizer := strings.HasPrefix(p.opt.Finalizer, strings.ToLower(KindOf(p.obj))+".")
	if !managesKindFinalizer {
		return nil
	}

	anchor, err := p.read(ctx, p.env.Live, anchorConfigMap(p.obj.GetNamespace(), KindOf(p.obj), p.obj.GetName()))
	if err != nil {
		return err
	}
	if anchor == nil {
		return nil
	}
	if anchor.GetLabels()[names.AnchorLabel] == "" {
		return nil // someone else's ConfigMap has the anchor's name
	}

	if heir == nil {
		return p.delete(ctx, Delete{Object: anchor}, unchecked)
	}
	owners, err := p.anchoredOwnerRefs(ctx, anchor.GetNamespace(), []metav1.OwnerReference{*heir})
	if err != nil {
		return err
	}
	return p.patchOwners(ctx, "handing over", anchor, replaceOwners, owners)
}

// JSON pointers for patchOwners, relative to metadata.ownerReferences.
const (
	replaceOwners = ""
	appendOwner   = "/-"
)

// patchOwners writes value at replaceOwners or appendOwner, provided that the object still has the UID of obj.
func (p *run) patchOwners(ctx context.Context, verb string, obj Object, at string, value any) error {
	body, err := json.Marshal([]map[string]any{
		{"op": "test", "path": "/metadata/uid", "value": obj.GetUID()},
		{"op": "add", "path": "/metadata/ownerReferences" + at, "value": value},
	})
	if err != nil {
		return err
	}
	return p.effect(ctx, "anchor", verb+" "+Name(obj), func(ctx context.Context) error {
		return client.IgnoreNotFound(p.env.Client.Patch(ctx, obj, client.RawPatch(types.JSONPatchType, body), client.FieldOwner(kube.FieldOwner)))
	})
}

// anchorExisting implements Anchors.Existing.
func (p *run) anchorExisting(ctx context.Context) error {
	if len(p.opt.Anchors.Existing) == 0 {
		return nil
	}

	anchor := anchorConfigMap(p.obj.GetNamespace(), KindOf(p.obj), p.obj.GetName())
	if _, err := kube.Get(ctx, p.env.Client, client.ObjectKeyFromObject(anchor), anchor); err != nil {
		return err
	}

	// Memo serves as "once" here. The search runs again only if the anchor's UID changes, as when someone has deleted it.
	_, err := Memo(ctx, "anchors", anchor.UID, func() (nothing struct{}, _ error) {
		for _, kind := range p.opt.Anchors.Existing {
			if err := p.anchorExistingOfKind(ctx, kind); err != nil {
				return nothing, fmt.Errorf("anchoring objects of kind %s: %w", KindOf(kind), err)
			}
		}
		return nothing, nil
	})
	return err
}

// anchorExistingOfKind adds the main owner's anchor to each object of a kind that lacks it.
func (p *run) anchorExistingOfKind(ctx context.Context, kind Object) error {
	candidates, err := p.listToAnchor(ctx, kind)
	if meta.IsNoMatchError(err) || runtime.IsNotRegisteredError(err) || p.uninstalled(kind, err) {
		return nil // the kind is not installed, so it has no objects
	}
	if err != nil {
		return err
	}

	for _, found := range candidates {
		refs := found.OwnerReferences
		owner, err := p.resolveOwner(ctx, p.obj.GetNamespace(), refs[mainOwnerIndex(refs)])
		if err != nil {
			return err
		}
		if owner.anchor == nil || hasOwnerUID(refs, owner.anchor.UID) {
			continue
		}

		obj := kind.DeepCopyObject().(Object)
		obj.SetNamespace(p.obj.GetNamespace())
		obj.SetName(found.Name)
		obj.SetUID(found.UID)
		if err := p.patchOwners(ctx, "anchoring", obj, appendOwner, owner.anchor); err != nil {
			return err
		}
	}
	return nil
}

// listToAnchor lists the live objects of a kind in the primary resource's namespace that shouldAnchor accepts. It
// keeps only their metadata, because there may be many thousands, and they share no memory with the cache.
func (p *run) listToAnchor(ctx context.Context, kind Object) ([]metav1.ObjectMeta, error) {
	list, err := kube.NewList(p.env.Client.Scheme(), kind)
	if err != nil {
		return nil, err
	}

	var found []metav1.ObjectMeta
	err = kube.Each(ctx, p.env.Live, list, func(obj Object) {
		if p.opt.Anchors.shouldAnchor(obj) {
			found = append(found, metav1.ObjectMeta{Name: obj.GetName(), UID: obj.GetUID(), OwnerReferences: obj.GetOwnerReferences()})
		}
	}, client.InNamespace(p.obj.GetNamespace()))
	return found, err
}

// shouldAnchor reports whether an existing object has an owner, is not being deleted, and is not exempt.
func (a Anchors) shouldAnchor(obj Object) bool {
	if len(obj.GetOwnerReferences()) == 0 || isDeleting(obj) {
		return false
	}
	return a.Except == nil || !a.Except(obj)
}

// toAnchored maps an object to the resources of a kind whose anchors own it.
func toAnchored(kind string) kube.MapFunc {
	return func(_ context.Context, _ client.Reader, obj Object) (keys []Key) {
		for _, ref := range obj.GetOwnerReferences() {
			if name, ok := strings.CutPrefix(ref.Name, names.Anchor(kind, "")); ok && ref.Kind == "ConfigMap" {
				keys = append(keys, Key{Namespace: obj.GetNamespace(), Name: name})
			}
		}
		return keys
	}
}
