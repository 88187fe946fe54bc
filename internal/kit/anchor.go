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
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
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
	// Existing lists kinds to search, once per process, in the namespace of each primary resource. What
	// any resource owns there is anchored, even if no plan applies it, as with a former operator's objects.
	Existing []Object
	// Except exempts objects from that search.
	Except func(obj Object) bool
	// Off returns true for a primary resource in a namespace where the operator may not delete.
	Off func(primary Object) bool
}

// resolvedOwner is the state of one owner. Without an anchor, its references are written unchanged.
type resolvedOwner struct {
	anchor *metav1.OwnerReference
	// detaching is true while the garbage collector would remove a reference to the owner.
	detaching bool
}

func anchorConfigMap(namespace, kind, name string) *corev1.ConfigMap {
	return &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{
		Namespace: namespace, Name: names.Anchor(kind, name), Labels: map[string]string{names.AnchorLabel: kind},
		Annotations: map[string]string{
			"kubernetes.io/description": "Keeps the objects of " + kind + " " + name + " until its deletion is complete. Do not delete.",
		},
	}}
}

// mainOwnerIndex returns the index of the controller reference, or else of the first. refs must not be empty.
func mainOwnerIndex(refs []metav1.OwnerReference) int {
	return max(0, slices.IndexFunc(refs, func(r metav1.OwnerReference) bool { return r.Controller != nil && *r.Controller }))
}

// anchoredOwnerRefs returns the references to write in place of refs. It creates the anchor if necessary.
func (p *run) anchoredOwnerRefs(ctx context.Context, namespace string, refs []metav1.OwnerReference) ([]metav1.OwnerReference, error) {
	if len(refs) == 0 {
		return nil, nil
	}
	i := mainOwnerIndex(refs)
	a, err := p.resolveOwner(ctx, namespace, refs[i])
	if err != nil || a.anchor == nil {
		return refs, err
	}
	refs = slices.Clone(refs)
	if a.detaching {
		refs = slices.Delete(refs, i, i+1)
	}
	if !slices.ContainsFunc(refs, func(r metav1.OwnerReference) bool { return r.UID == a.anchor.UID }) {
		refs = append(refs, *a.anchor)
	}
	return refs, nil
}

// setOwners leaves the applied hash as it is, so that others can compute it from the plan alone.
func setOwners(u *unstructured.Unstructured, owners []metav1.OwnerReference) {
	if len(owners) > 0 {
		u.SetOwnerReferences(owners)
	}
}

// resolveOwner reads an owner and its anchor once per reconcile.
func (p *run) resolveOwner(ctx context.Context, namespace string, ref metav1.OwnerReference) (a resolvedOwner, err error) {
	if known, ok := p.resolvedOwners[ref.UID]; ok {
		return known, nil
	}
	owner, err := p.readOwnerToAnchor(ctx, namespace, ref)
	if err == nil && owner != nil {
		// A paused resource that is being deleted is about to be replaced by a copy.
		a.detaching = isDeleting(owner) && (kube.Skipped(owner) || slices.ContainsFunc(owner.GetFinalizers(), func(f string) bool {
			return f == metav1.FinalizerDeleteDependents || f == metav1.FinalizerOrphanDependents
		}))
		a.anchor, err = p.ensureAnchor(ctx, ref.Kind, owner)
	}
	if err != nil {
		return a, err
	}
	if p.resolvedOwners == nil {
		p.resolvedOwners = map[types.UID]resolvedOwner{}
	}
	p.resolvedOwners[ref.UID] = a
	return a, nil
}

func isDeleting(obj Object) bool { return !obj.GetDeletionTimestamp().IsZero() }

// readOwnerToAnchor returns the object that ref names if it needs an anchor, or nil.
func (p *run) readOwnerToAnchor(ctx context.Context, namespace string, ref metav1.OwnerReference) (owner Object, err error) {
	scheme := p.env.Client.Scheme()
	gvk := schema.FromAPIVersionAndKind(ref.APIVersion, ref.Kind)
	primary, err := apiutil.GVKForObject(p.obj, scheme)
	switch {
	case err != nil || namespace == "" || gvk.Group == "" || gvk.Group != primary.Group || !scheme.Recognizes(gvk):
		return nil, err // the operator may not be allowed to read a third party's kind
	case ref.UID == p.obj.GetUID():
		if off := p.opt.Anchors.Off; off != nil && off(p.obj) {
			return nil, nil
		}
		owner = p.obj
	default:
		empty, err := scheme.New(gvk)
		kind, ok := empty.(Object)
		if !ok {
			return nil, err
		}
		kind.SetNamespace(namespace)
		kind.SetName(ref.Name)
		owner, err = p.read(ctx, p.env.Client, kind)
		if err != nil || owner == nil || owner.GetUID() != ref.UID {
			return nil, err
		}
	}
	if !slices.Contains(owner.GetFinalizers(), strings.ToLower(gvk.GroupKind().String())) {
		return nil, nil
	}
	return owner, nil
}

// ensureAnchor returns the reference to an owner's anchor, or nil if there can be none. None is created
// once the deletion has begun, because it might outlive the finalizer.
func (p *run) ensureAnchor(ctx context.Context, kind string, owner Object) (*metav1.OwnerReference, error) {
	want := anchorConfigMap(owner.GetNamespace(), kind, owner.GetName())
	anchor, err := p.read(ctx, kube.CacheFirst(p.env.Client, p.env.Live), want)
	if err != nil || (anchor == nil && isDeleting(owner)) || (anchor != nil && isDeleting(anchor)) {
		return nil, err
	}
	if anchor == nil {
		anchor, err = p.createAnchor(ctx, want, owner)
		if err != nil || p.dry != nil {
			return nil, err
		}
	}
	return new(names.CoOwner(anchor, corev1.SchemeGroupVersion.WithKind("ConfigMap"))), nil
}

func (p *run) createAnchor(ctx context.Context, want, owner Object) (Object, error) {
	live, err := p.read(ctx, p.env.Live, owner)
	if err != nil {
		return nil, err
	}
	if live == nil || live.GetUID() != owner.GetUID() || isDeleting(live) {
		return nil, changedSinceRead(owner)
	}
	u, err := kube.ToCreate(p.env.Client.Scheme(), want)
	if err != nil {
		return nil, err
	}
	return u, p.effect(ctx, "create", "creating "+Name(u), func(ctx context.Context) error {
		return p.env.Client.Create(ctx, u, client.FieldOwner(kube.FieldOwner))
	})
}

// releaseAnchor deletes the anchor of the primary resource, or gives it to heir if that is not nil.
func (p *run) releaseAnchor(ctx context.Context, heir *metav1.OwnerReference) error {
	if !strings.HasPrefix(p.opt.Finalizer, strings.ToLower(KindOf(p.obj))+".") {
		return nil
	}
	anchor, err := p.read(ctx, p.env.Live, anchorConfigMap(p.obj.GetNamespace(), KindOf(p.obj), p.obj.GetName()))
	if err != nil || anchor == nil || anchor.GetLabels()[names.AnchorLabel] == "" {
		return err
	}
	if heir == nil {
		return p.delete(ctx, Delete{Object: anchor}, nil)
	}
	owners, err := p.anchoredOwnerRefs(ctx, anchor.GetNamespace(), []metav1.OwnerReference{*heir})
	if err != nil {
		return err
	}
	return p.patchOwners(ctx, "handing over", anchor, "", owners)
}

// patchOwners sets the JSON pointer at, relative to the owner references.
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

// anchorExisting implements Anchors.Existing. It searches again if the anchor was replaced.
func (p *run) anchorExisting(ctx context.Context) error {
	if len(p.opt.Anchors.Existing) == 0 {
		return nil
	}
	own := anchorConfigMap(p.obj.GetNamespace(), KindOf(p.obj), p.obj.GetName())
	if _, err := kube.Get(ctx, p.env.Client, client.ObjectKeyFromObject(own), own); err != nil {
		return err
	}
	_, err := Memo(ctx, "anchors", own.UID, func() (done struct{}, _ error) {
		for _, kind := range p.opt.Anchors.Existing {
			if err := p.anchorExistingOfKind(ctx, kind); err != nil {
				return done, fmt.Errorf("anchoring objects of kind %s: %w", KindOf(kind), err)
			}
		}
		return done, nil
	})
	return err
}

func (p *run) anchorExistingOfKind(ctx context.Context, kind Object) error {
	// Only metadata is kept, because there may be many thousands, and they are not the cache's copies.
	var owned []metav1.ObjectMeta
	list, err := kube.NewList(p.env.Client.Scheme(), kind)
	if err == nil {
		err = kube.Each(ctx, p.env.Live, list, func(obj Object) {
			if except := p.opt.Anchors.Except; len(obj.GetOwnerReferences()) > 0 && !isDeleting(obj) && (except == nil || !except(obj)) {
				owned = append(owned, metav1.ObjectMeta{Name: obj.GetName(), UID: obj.GetUID(), OwnerReferences: obj.GetOwnerReferences()})
			}
		}, client.InNamespace(p.obj.GetNamespace()))
	}
	if meta.IsNoMatchError(err) || runtime.IsNotRegisteredError(err) || p.uninstalled(kind, err) {
		return nil
	}
	if err != nil {
		return err
	}
	for _, found := range owned {
		refs := found.OwnerReferences
		a, err := p.resolveOwner(ctx, p.obj.GetNamespace(), refs[mainOwnerIndex(refs)])
		if err == nil && a.anchor != nil && !slices.ContainsFunc(refs, func(r metav1.OwnerReference) bool { return r.UID == a.anchor.UID }) {
			obj := kind.DeepCopyObject().(Object)
			obj.SetNamespace(p.obj.GetNamespace())
			obj.SetName(found.Name)
			obj.SetUID(found.UID)
			err = p.patchOwners(ctx, "anchoring", obj, "/-", a.anchor)
		}
		if err != nil {
			return err
		}
	}
	return nil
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
