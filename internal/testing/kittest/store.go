// Package kittest tests controllers of kit: an in-memory API server with the
// semantics that controllers meet (resourceVersion, 409, generation, finalizers,
// garbage collection, server-side apply, status as a subresource), and scenarios that
// are run once without faults and then with a crash at every effect.
//
// It is for tests only. The in-memory server does not validate or default; what
// depends on that is tested on a real API server (package envtestx).
package kittest

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	jsonpatch "gopkg.in/evanphx/json-patch.v4"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	utiljson "k8s.io/apimachinery/pkg/util/json"
	"k8s.io/apimachinery/pkg/util/validation/field"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/apiutil"

	"github.com/castellan-storage/castellan/internal/kube/cached"
)

// epoch is the creation timestamp used by a store without a clock.
const epoch = "2026-01-01T00:00:00Z"

// Store is the state of an in-memory API server. Clients are made by Client.
type Store struct {
	scheme *runtime.Scheme

	mu      sync.Mutex
	objects objects
	// history holds the objects after each of the last writes, for clients that lag
	// behind; the last one is that after write number moment. Objects in it are never
	// changed.
	history []objects
	moment  int64
	rv      int64
	uids    int
	applied map[ident]lastApply
	writes  []string
	fault   func(verb, kind string, key types.NamespacedName) error
	clock   func() time.Time
	// propagating lists the foreground and orphan deletions in progress.
	propagating []ident
}

type ident struct {
	gk  schema.GroupKind
	key types.NamespacedName
}

// NewStore creates a store that holds objs.
func NewStore(scheme *runtime.Scheme, objs ...client.Object) (*Store, error) {
	s := &Store{scheme: scheme, objects: objects{}, applied: map[ident]lastApply{}}
	c := s.Client()
	for _, obj := range objs {
		copied, ok := obj.DeepCopyObject().(client.Object)
		if !ok {
			return nil, fmt.Errorf("copying %T: not an object", obj)
		}
		status, err := toUnstructured(scheme, copied)
		if err != nil {
			return nil, err
		}
		if err := c.Create(context.Background(), copied); err != nil {
			return nil, err
		}
		if status.Object["status"] == nil {
			continue
		}
		status.SetResourceVersion("")
		if err := c.Status().Update(context.Background(), status); err != nil {
			return nil, err
		}
	}
	s.writes = nil
	return s, nil
}

// Client returns a client that reads the current state.
func (s *Store) Client() client.Client { return &storeClient{s: s} }

// Lagging returns a client whose reads are n writes stale, like a cache's.
func (s *Store) Lagging(n int) client.Client { return &storeClient{s: s, lag: n} }

// Restore puts back the objects of an earlier Fork, as a restore of etcd does, except those of the given
// kinds. Resource versions go on from the current one (etcdutl's --bump-revision).
func (s *Store) Restore(from *Store, except ...string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	restored := maps.Clone(from.objects)
	for gk, current := range s.objects {
		if slices.Contains(except, gk.Kind) {
			restored[gk] = current
		}
	}
	s.objects, s.applied, s.propagating = restored, maps.Clone(from.applied), slices.Clone(from.propagating)
	s.moment += maxLag
	s.history = []objects{s.objects}
}

// Fail injects faults. f is called for every request ("get", "list", "create", "update", "patch",
// "delete"), and an error rejects the request. nil disables injection.
func (s *Store) Fail(f func(verb, kind string, key types.NamespacedName) error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.fault = f
}

// Failing is like Fail but affects only the returned client.
func (s *Store) Failing(f func(verb, kind string, key types.NamespacedName) error) client.Client {
	return &storeClient{s: s, fault: f}
}

// Clock sets the source of creation and deletion timestamps. The default is constant.
func (s *Store) Clock(now func() time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.clock = now
}

// now is the time as objects carry it. The lock must be held.
func (s *Store) now() string {
	if s.clock == nil {
		return epoch
	}
	return s.clock().UTC().Format(time.RFC3339)
}

// Writes returns the writes so far that changed something or could have: "apply
// Deployment ns/name".
func (s *Store) Writes() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.writes)
}

// ResetWrites forgets the writes so far.
func (s *Store) ResetWrites() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.writes = nil
}

// Revision returns the resourceVersion of the last change.
func (s *Store) Revision() int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.rv
}

// All returns a copy of every object, ordered by kind, namespace and name.
func (s *Store) All() []*unstructured.Unstructured {
	s.mu.Lock()
	defer s.mu.Unlock()
	var all []*unstructured.Unstructured
	for _, id := range s.objects.idents() {
		all = append(all, s.objects.get(id).DeepCopy())
	}
	return all
}

// at returns the retained snapshot closest to the given write. The lock must be held.
func (s *Store) at(moment int64) objects {
	n := int64(len(s.history))
	switch i := n - 1 - (s.moment - moment); {
	case n == 0 || i >= n:
		return s.objects
	case moment <= 0:
		return objects{}
	default:
		return s.history[max(i, 0)]
	}
}

// begin asks for a fault and logs a write. The lock must be held.
func (s *Store) begin(verb string, id ident, write bool) error {
	if s.fault != nil {
		if err := s.fault(verb, id.gk.Kind, id.key); err != nil {
			return err
		}
	}
	if write {
		s.writes = append(s.writes, verb+" "+id.gk.Kind+" "+strings.TrimPrefix(id.key.String(), "/"))
	}
	return nil
}

// put stores an object, handling resourceVersion, generation and finalizers. It returns nil if
// that removed the object. The lock must be held.
func (s *Store) put(id ident, old, obj *unstructured.Unstructured) *unstructured.Unstructured {
	defer s.collect()
	obj = &unstructured.Unstructured{Object: maps.Clone(obj.Object)} // callers pass a copy, or parts of old
	obj.Object["metadata"] = runtime.DeepCopyJSONValue(obj.Object["metadata"])
	if old == nil {
		s.uids++
		obj.SetUID(types.UID("uid-" + strconv.Itoa(s.uids)))
		obj.SetGeneration(1)
		setMeta(obj, "creationTimestamp", s.now())
	} else {
		obj.SetUID(old.GetUID())
		obj.SetGeneration(old.GetGeneration())
		obj.SetCreationTimestamp(old.GetCreationTimestamp())
		obj.SetDeletionTimestamp(old.GetDeletionTimestamp())
		obj.SetResourceVersion(old.GetResourceVersion())
		if reflect.DeepEqual(old.Object, obj.Object) {
			return old // a write that changes nothing makes no version and no event
		}
		if !reflect.DeepEqual(content(old), content(obj)) {
			obj.SetGeneration(old.GetGeneration() + 1)
		}
	}
	if obj.GetDeletionTimestamp() != nil && len(obj.GetFinalizers()) == 0 {
		s.drop(id, obj)
		return nil
	}
	s.store(id, obj)
	return obj
}

// store gives an object its next resourceVersion. The lock must be held.
func (s *Store) store(id ident, obj *unstructured.Unstructured) {
	s.rv++
	obj.SetResourceVersion(strconv.FormatInt(s.rv, 10))
	s.change(id, obj)
	if propagating(obj) && !slices.Contains(s.propagating, id) {
		s.propagating = append(s.propagating, id)
	}
}

// maxLag is how many writes a reader can be behind.
const maxLag = 64

// change adds a snapshot with one object replaced, or removed if obj is nil. The lock must be
// held.
func (s *Store) change(id ident, obj *unstructured.Unstructured) {
	s.objects = s.objects.with(id, obj)
	s.moment++
	s.history = append(s.history, s.objects)
	if len(s.history) > maxLag {
		s.history = s.history[len(s.history)-maxLag:]
	}
}

// content is what counts for the generation.
func content(u *unstructured.Unstructured) map[string]any {
	m := maps.Clone(u.Object)
	delete(m, "metadata")
	delete(m, "status")
	return m
}

func setMeta(u *unstructured.Unstructured, field, value string) {
	// The metadata of an unstructured object is always a map here.
	_ = unstructured.SetNestedField(u.Object, value, "metadata", field)
}

func toUnstructured(scheme *runtime.Scheme, obj runtime.Object) (*unstructured.Unstructured, error) {
	gvk, err := apiutil.GVKForObject(obj, scheme)
	if err != nil {
		return nil, err
	}
	m, err := plain(obj)
	if err != nil {
		return nil, err
	}
	u := &unstructured.Unstructured{Object: m}
	u.SetGroupVersionKind(gvk)
	if status, ok := m["status"].(map[string]any); ok && len(status) == 0 {
		delete(m, "status")
	}
	if md, ok := m["metadata"].(map[string]any); ok && md["creationTimestamp"] == nil {
		delete(md, "creationTimestamp")
	}
	return u, nil
}

// plain returns a deep copy of obj as JSON values.
func plain(obj any) (map[string]any, error) {
	if u, ok := obj.(interface{ UnstructuredContent() map[string]any }); ok {
		return runtime.DeepCopyJSON(u.UnstructuredContent()), nil
	}
	return runtime.DefaultUnstructuredConverter.ToUnstructured(obj)
}

// read writes a stored object into the caller's.
func read(v *version, obj runtime.Object, strip bool) error {
	switch obj.(type) {
	case *unstructured.Unstructured, *metav1.PartialObjectMetadata:
		err := into(v.Unstructured, obj)
		if strip {
			cached.Strip(obj.(client.Object))
		}
		return err
	}
	kind := obj.GetObjectKind().GroupVersionKind()
	o, err := v.as(reflect.TypeOf(obj).Elem(), strip)
	if err != nil {
		return err
	}
	reflect.ValueOf(obj).Elem().Set(reflect.ValueOf(o.DeepCopyObject()).Elem())
	obj.GetObjectKind().SetGroupVersionKind(kind)
	return nil
}

// readList is read for lists. With shallow, the items share their memory with the store, as they would
// with a cache. The lock must be held.
func (s *Store) readList(gvk schema.GroupVersionKind, found []*version, list client.ObjectList, shallow, strip bool) error {
	switch list.(type) {
	case *unstructured.UnstructuredList, *metav1.PartialObjectMetadataList:
		var plain []any
		for _, v := range found {
			plain = append(plain, v.Object)
		}
		if err := intoList(gvk, plain, s.rv, list); err != nil || !strip {
			return err
		}
		return stripItems(list)
	}
	items, err := meta.GetItemsPtr(list)
	if err != nil {
		return err
	}
	slice := reflect.ValueOf(items).Elem()
	reflect.ValueOf(list).Elem().SetZero()
	slice.Set(reflect.MakeSlice(slice.Type(), len(found), len(found)))
	for i, v := range found {
		var o runtime.Object
		if o, err = v.as(slice.Type().Elem(), strip); err != nil {
			return err
		}
		if !shallow {
			o = o.DeepCopyObject()
		}
		slice.Index(i).Set(reflect.ValueOf(o).Elem())
	}
	list.SetResourceVersion(strconv.FormatInt(s.rv, 10))
	return nil
}

// into writes a stored object into the caller's.
func into(u *unstructured.Unstructured, obj runtime.Object) error {
	if target, ok := obj.(*unstructured.Unstructured); ok {
		target.Object = runtime.DeepCopyJSON(u.Object)
		return nil
	}
	kind := obj.GetObjectKind().GroupVersionKind()
	reflect.ValueOf(obj).Elem().SetZero()
	if err := runtime.DefaultUnstructuredConverter.FromUnstructured(u.Object, obj); err != nil {
		return err
	}
	if _, partial := obj.(*metav1.PartialObjectMetadata); partial {
		kind = u.GroupVersionKind()
	}
	// Typed objects come without a kind, as from a typed client.
	obj.GetObjectKind().SetGroupVersionKind(kind)
	return nil
}

// storeClient implements client.Client on a Store.
type storeClient struct {
	s   *Store
	lag int
	// cache is where it reads, if it is not the store.
	cache *Cache
	// strips is set by Stripped.
	strips bool
	fault  func(verb, kind string, key types.NamespacedName) error
}

// begin asks for faults and logs a write. The lock must be held.
func (c *storeClient) begin(verb string, id ident, write bool) error {
	if c.fault != nil {
		if err := c.fault(verb, id.gk.Kind, id.key); err != nil {
			return err
		}
	}
	return c.s.begin(verb, id, write)
}

// view is where a reader finds the objects of a kind. The lock must be held.
func (c *storeClient) view(gk schema.GroupKind) objects {
	switch {
	case c.cache != nil:
		return c.cache.view(gk)
	case c.lag > 0:
		return c.s.at(c.s.moment - int64(c.lag))
	}
	return c.s.objects
}

var _ client.Client = (*storeClient)(nil)

func (c *storeClient) ident(obj runtime.Object, key types.NamespacedName) (ident, error) {
	gvk, err := apiutil.GVKForObject(obj, c.s.scheme)
	if err != nil {
		return ident{}, err
	}
	return ident{gk: gvk.GroupKind(), key: key}, nil
}

func notFound(id ident) error {
	return apierrors.NewNotFound(resource(id), id.key.Name)
}

func conflict(id ident, format string, args ...any) error {
	return apierrors.NewConflict(resource(id), id.key.Name, fmt.Errorf(format, args...))
}

func resource(id ident) schema.GroupResource {
	plural, _ := meta.UnsafeGuessKindToResource(id.gk.WithVersion("v1"))
	return plural.GroupResource()
}

// Get implements client.Reader.
func (c *storeClient) Get(_ context.Context, key client.ObjectKey, obj client.Object, _ ...client.GetOption) error {
	id, err := c.ident(obj, key)
	if err != nil {
		return err
	}
	c.s.mu.Lock()
	defer c.s.mu.Unlock()
	if err := c.begin("get", id, false); err != nil {
		return err
	}
	v := c.view(id.gk)[id.gk].get(id.key)
	if v == nil {
		return notFound(id)
	}
	return read(v, obj, c.strips)
}

// List implements client.Reader. Field selectors know metadata.name and
// metadata.namespace.
func (c *storeClient) List(_ context.Context, list client.ObjectList, opts ...client.ListOption) error {
	gvk, err := apiutil.GVKForObject(list, c.s.scheme)
	if err != nil {
		return err
	}
	gk := schema.GroupKind{Group: gvk.Group, Kind: strings.TrimSuffix(gvk.Kind, "List")}
	lo := client.ListOptions{}
	lo.ApplyOptions(opts)
	c.s.mu.Lock()
	defer c.s.mu.Unlock()
	if err := c.begin("list", ident{gk: gk, key: types.NamespacedName{Namespace: lo.Namespace}}, false); err != nil {
		return err
	}
	var items []*version
	for _, u := range c.view(gk)[gk].all() {
		if lo.Namespace != "" && u.key.Namespace != lo.Namespace || lo.LabelSelector != nil && !lo.LabelSelector.Matches(u.labels) {
			continue
		}
		if lo.FieldSelector != nil {
			ok, err := fieldsMatch(lo, u.Unstructured)
			if err != nil {
				return err
			}
			if !ok {
				continue
			}
		}
		items = append(items, u)
	}
	return c.s.readList(gvk, items, list, ptr.Deref(lo.UnsafeDisableDeepCopy, false), c.strips)
}

func fieldsMatch(lo client.ListOptions, u *unstructured.Unstructured) (bool, error) {
	for _, req := range lo.FieldSelector.Requirements() {
		have := map[string]string{"metadata.name": u.GetName(), "metadata.namespace": u.GetNamespace()}
		if u.GetKind() == "Event" {
			have["involvedObject.uid"], _, _ = unstructured.NestedString(u.Object, "involvedObject", "uid")
		}
		if u.GetKind() == "Pod" {
			for _, field := range []string{"status.podIP", "status.phase", "spec.nodeName"} {
				have[field], _, _ = unstructured.NestedString(u.Object, strings.Split(field, ".")...)
			}
		}
		if strings.HasPrefix(req.Field, "spec.") && u.GroupVersionKind().Group == "csi.ceph.io" { // the cache's indexes
			have[req.Field], _, _ = unstructured.NestedString(u.Object, strings.Split(req.Field, ".")...)
		}
		val, known := have[req.Field]
		if !known {
			return false, apierrors.NewBadRequest("field selector on " + req.Field + " is not supported by the in-memory API server")
		}
		if (val == req.Value) == (req.Operator == "!=") {
			return false, nil
		}
	}
	return true, nil
}

func intoList(gvk schema.GroupVersionKind, items []any, rv int64, list client.ObjectList) error {
	if items == nil {
		items = []any{}
	}
	data, err := json.Marshal(map[string]any{"apiVersion": gvk.GroupVersion().String(), "kind": gvk.Kind,
		"metadata": map[string]any{"resourceVersion": strconv.FormatInt(rv, 10)}, "items": items})
	if err != nil {
		return err
	}
	if target, ok := list.(*unstructured.UnstructuredList); ok {
		return target.UnmarshalJSON(data)
	}
	reflect.ValueOf(list).Elem().SetZero()
	if err := json.Unmarshal(data, list); err != nil {
		return err
	}
	if _, partial := list.(*metav1.PartialObjectMetadataList); partial {
		return nil
	}
	return meta.EachListItem(list, func(o runtime.Object) error {
		o.GetObjectKind().SetGroupVersionKind(schema.GroupVersionKind{})
		return nil
	})
}

// Create implements client.Writer.
func (c *storeClient) Create(_ context.Context, obj client.Object, opts ...client.CreateOption) error {
	if obj.GetName() == "" && obj.GetGenerateName() != "" {
		c.s.mu.Lock()
		obj.SetName(obj.GetGenerateName() + strconv.Itoa(c.s.uids))
		c.s.mu.Unlock()
	}
	id, err := c.ident(obj, client.ObjectKeyFromObject(obj))
	if err != nil {
		return err
	}
	u, err := toUnstructured(c.s.scheme, obj)
	if err != nil {
		return err
	}
	c.s.mu.Lock()
	defer c.s.mu.Unlock()
	if err := c.begin("create", id, true); err != nil {
		return err
	}
	if u.GetName() == "" {
		return apierrors.NewBadRequest("an object needs a name")
	}
	if u.GetResourceVersion() != "" {
		return apierrors.NewBadRequest("resourceVersion should not be set on objects to be created")
	}
	if c.s.objects.get(id) != nil {
		return apierrors.NewAlreadyExists(resource(id), id.key.Name)
	}
	delete(u.Object, "status")
	unstructured.RemoveNestedField(u.Object, "metadata", "deletionTimestamp")
	options := new(client.CreateOptions).ApplyOptions(opts)
	if len(options.DryRun) > 0 {
		return nil
	}
	if err := recordCreator(u, options.FieldManager); err != nil {
		return apierrors.NewBadRequest(err.Error())
	}
	return into(c.s.put(id, nil, u), obj)
}

// Update implements client.Writer.
func (c *storeClient) Update(_ context.Context, obj client.Object, _ ...client.UpdateOption) error {
	return c.update(obj, false)
}

func (c *storeClient) update(obj client.Object, status bool) error {
	id, err := c.ident(obj, client.ObjectKeyFromObject(obj))
	if err != nil {
		return err
	}
	u, err := toUnstructured(c.s.scheme, obj)
	if err != nil {
		return err
	}
	c.s.mu.Lock()
	defer c.s.mu.Unlock()
	if err := c.begin("update", id, true); err != nil {
		return err
	}
	return c.s.write(id, status, obj, func(*unstructured.Unstructured) (*unstructured.Unstructured, error) { return u, nil })
}

// write replaces an object by what next makes of it, without changing it. The lock is
// held.
func (s *Store) write(id ident, status bool, obj runtime.Object, next func(old *unstructured.Unstructured) (*unstructured.Unstructured, error)) error {
	old := s.objects.get(id)
	if old == nil {
		return notFound(id)
	}
	u, err := next(old)
	if err != nil {
		return err
	}
	if rv := u.GetResourceVersion(); rv != "" && rv != old.GetResourceVersion() {
		return conflict(id, "the object has been modified; please apply your changes to the latest version and try again")
	}
	if uid := u.GetUID(); uid != "" && uid != old.GetUID() {
		return conflict(id, "Precondition failed: UID in precondition: %s, UID in object meta: %s", uid, old.GetUID())
	}
	if status {
		u = withStatus(old, u)
	} else {
		u = withStatus(u, old)
	}
	if s.put(id, old, u) == nil || s.objects.get(id) == nil {
		return into(u, obj)
	}
	return read(s.objects[id.gk].get(id.key), obj, false)
}

// withStatus is an object with the status of another one. It has its parts in common
// with both.
func withStatus(u, of *unstructured.Unstructured) *unstructured.Unstructured {
	m := maps.Clone(u.Object)
	delete(m, "status")
	if v, ok := of.Object["status"]; ok {
		m["status"] = v
	}
	return &unstructured.Unstructured{Object: m}
}

// Patch implements client.Writer.
func (c *storeClient) Patch(_ context.Context, obj client.Object, patch client.Patch, opts ...client.PatchOption) error {
	po := client.PatchOptions{}
	po.ApplyOptions(opts)
	return c.patch(obj, patch, po.FieldManager, false)
}

func (c *storeClient) patch(obj client.Object, patch client.Patch, manager string, status bool) error {
	id, err := c.ident(obj, client.ObjectKeyFromObject(obj))
	if err != nil {
		return err
	}
	data, err := patch.Data(obj)
	if err != nil {
		return err
	}
	if patch.Type() == types.ApplyPatchType {
		u := &unstructured.Unstructured{}
		if err := u.UnmarshalJSON(data); err != nil {
			return err
		}
		return c.apply(id, u, obj, manager, status)
	}
	c.s.mu.Lock()
	defer c.s.mu.Unlock()
	if err := c.begin("patch", id, true); err != nil {
		return err
	}
	return c.s.write(id, status, obj, func(old *unstructured.Unstructured) (*unstructured.Unstructured, error) {
		next, err := patched(old, patch.Type(), data)
		if err != nil {
			return nil, err
		}
		if rv := next.GetResourceVersion(); rv == old.GetResourceVersion() && next.GetUID() != old.GetUID() {
			return nil, apierrors.NewInvalid(id.gk, id.key.Name, field.ErrorList{
				field.Invalid(field.NewPath("metadata", "uid"), next.GetUID(), "field is immutable")})
		}
		return next, nil
	})
}

func patched(old *unstructured.Unstructured, kind types.PatchType, data []byte) (*unstructured.Unstructured, error) {
	switch kind {
	case types.MergePatchType:
		patch := map[string]any{}
		if err := utiljson.Unmarshal(data, &patch); err != nil {
			return nil, apierrors.NewBadRequest("reading the patch: " + err.Error())
		}
		return &unstructured.Unstructured{Object: mergePatch(old.Object, patch)}, nil
	case types.JSONPatchType:
		after, err := jsonPatch(old.Object, data)
		if err != nil {
			return nil, apierrors.NewBadRequest("applying the patch: " + err.Error())
		}
		return &unstructured.Unstructured{Object: after}, nil
	}
	return nil, apierrors.NewBadRequest("patch type " + string(kind) + " is not supported by the in-memory API server")
}

func jsonPatch(old map[string]any, data []byte) (map[string]any, error) {
	before, err := json.Marshal(old)
	if err != nil {
		return nil, err
	}
	p, err := jsonpatch.DecodePatch(data)
	if err != nil {
		return nil, err
	}
	after, err := p.Apply(before)
	if err != nil {
		return nil, err
	}
	m := map[string]any{}
	err = utiljson.Unmarshal(after, &m)
	return m, err
}

// mergePatch is RFC 7386. What is not patched is shared with old.
func mergePatch(old, patch map[string]any) map[string]any {
	next := maps.Clone(old)
	if next == nil {
		next = map[string]any{}
	}
	for key, val := range patch {
		sub, isMap := val.(map[string]any)
		switch {
		case val == nil:
			delete(next, key)
		case isMap:
			have, _ := old[key].(map[string]any)
			next[key] = mergePatch(have, sub)
		default:
			next[key] = val
		}
	}
	return next
}

// Apply implements client.Writer.
func (c *storeClient) Apply(_ context.Context, ac runtime.ApplyConfiguration, opts ...client.ApplyOption) error {
	ao := client.ApplyOptions{}
	ao.ApplyOptions(opts)
	if len(ao.DryRun) > 0 {
		c = &storeClient{s: c.s.Fork()}
	}
	return c.applyConfiguration(ac, ao.FieldManager, false)
}

func (c *storeClient) applyConfiguration(ac runtime.ApplyConfiguration, manager string, status bool) error {
	u := &unstructured.Unstructured{}
	if content, ok := ac.(interface{ UnstructuredContent() map[string]any }); ok {
		u.Object = runtime.DeepCopyJSON(content.UnstructuredContent())
	} else {
		data, err := json.Marshal(ac)
		if err != nil {
			return err
		}
		if err := u.UnmarshalJSON(data); err != nil {
			return err
		}
	}
	id := ident{gk: u.GroupVersionKind().GroupKind(), key: client.ObjectKeyFromObject(u)}
	answer := &unstructured.Unstructured{}
	if err := c.apply(id, u, answer, manager, status); err != nil {
		return err
	}
	if content, ok := ac.(interface{ SetUnstructuredContent(m map[string]any) }); ok {
		content.SetUnstructuredContent(answer.Object)
		return nil
	}
	data, err := json.Marshal(answer)
	if err != nil {
		return err
	}
	return json.Unmarshal(data, ac)
}

// Delete implements client.Writer. The garbage collector has done its work when it returns.
func (c *storeClient) Delete(_ context.Context, obj client.Object, opts ...client.DeleteOption) error {
	id, err := c.ident(obj, client.ObjectKeyFromObject(obj))
	if err != nil {
		return err
	}
	do := client.DeleteOptions{}
	do.ApplyOptions(opts)
	c.s.mu.Lock()
	defer c.s.mu.Unlock()
	if err := c.begin("delete", id, true); err != nil {
		return err
	}
	u := c.s.objects.get(id)
	if u == nil {
		return notFound(id)
	}
	if pre := do.Preconditions; pre != nil {
		if pre.UID != nil && *pre.UID != u.GetUID() || pre.ResourceVersion != nil && *pre.ResourceVersion != u.GetResourceVersion() {
			return conflict(id, "Precondition failed")
		}
	}
	c.s.remove(id, u, ptr.Deref(do.PropagationPolicy, ""))
	// A pod that a finalizer holds shows that it was deleted by force.
	held := c.s.objects.get(id)
	if held != nil && held.GetKind() == "Pod" && ptr.Deref(do.GracePeriodSeconds, 1) == 0 && held.GetDeletionGracePeriodSeconds() == nil {
		held = held.DeepCopy()
		held.SetDeletionGracePeriodSeconds(new(int64(0)))
		c.s.store(id, held)
	}
	c.s.collect()
	return nil
}

// DeleteAllOf implements client.Writer.
func (c *storeClient) DeleteAllOf(ctx context.Context, obj client.Object, opts ...client.DeleteAllOfOption) error {
	gvk, err := apiutil.GVKForObject(obj, c.s.scheme)
	if err != nil {
		return err
	}
	do := client.DeleteAllOfOptions{}
	do.ApplyOptions(opts)
	list := &unstructured.UnstructuredList{}
	list.SetGroupVersionKind(gvk.GroupVersion().WithKind(gvk.Kind + "List"))
	if err := c.List(ctx, list, &do.ListOptions); err != nil {
		return err
	}
	for i := range list.Items {
		if err := c.Delete(ctx, &list.Items[i], &do.DeleteOptions); client.IgnoreNotFound(err) != nil {
			return err
		}
	}
	return nil
}

// Status implements client.Client.
func (c *storeClient) Status() client.SubResourceWriter { return statusClient{c} }

// SubResource implements client.Client; only "status" is there.
func (c *storeClient) SubResource(string) client.SubResourceClient { return statusClient{c} }

// Scheme implements client.Client.
func (c *storeClient) Scheme() *runtime.Scheme { return c.s.scheme }

// RESTMapper implements client.Client. The in-memory server has no discovery.
func (c *storeClient) RESTMapper() meta.RESTMapper { return meta.MultiRESTMapper{} }

// GroupVersionKindFor implements client.Client.
func (c *storeClient) GroupVersionKindFor(obj runtime.Object) (schema.GroupVersionKind, error) {
	return apiutil.GVKForObject(obj, c.s.scheme)
}

// IsObjectNamespaced implements client.Client: by whether the object has a
// namespace.
func (c *storeClient) IsObjectNamespaced(obj runtime.Object) (bool, error) {
	m, err := meta.Accessor(obj)
	if err != nil {
		return false, err
	}
	return m.GetNamespace() != "", nil
}

// statusClient writes the status.
type statusClient struct{ c *storeClient }

// Get implements client.SubResourceReader.
func (statusClient) Get(context.Context, client.Object, client.Object, ...client.SubResourceGetOption) error {
	return apierrors.NewBadRequest("reading a subresource is not supported by the in-memory API server")
}

// Create implements client.SubResourceWriter.
func (statusClient) Create(context.Context, client.Object, client.Object, ...client.SubResourceCreateOption) error {
	return apierrors.NewBadRequest("creating a subresource is not supported by the in-memory API server")
}

// Update implements client.SubResourceWriter.
func (s statusClient) Update(_ context.Context, obj client.Object, _ ...client.SubResourceUpdateOption) error {
	return s.c.update(obj, true)
}

// Patch implements client.SubResourceWriter.
func (s statusClient) Patch(_ context.Context, obj client.Object, patch client.Patch, opts ...client.SubResourcePatchOption) error {
	po := client.SubResourcePatchOptions{}
	po.ApplyOptions(opts)
	return s.c.patch(obj, patch, po.FieldManager, true)
}

// Apply implements client.SubResourceWriter.
func (s statusClient) Apply(_ context.Context, ac runtime.ApplyConfiguration, opts ...client.SubResourceApplyOption) error {
	ao := client.SubResourceApplyOptions{}
	ao.ApplyOpts(opts)
	return s.c.applyConfiguration(ac, ao.FieldManager, true)
}

// Epoch returns a fixed start time for test clocks.
func Epoch() time.Time { return time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC) }
