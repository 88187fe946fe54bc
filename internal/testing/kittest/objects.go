package kittest

import (
	"cmp"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"sync"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/kube/cached"
)

// objects is an immutable snapshot, by kind. A write creates a new snapshot that shares all
// unchanged kinds.
type objects map[schema.GroupKind]*kindOf

// kindOf holds the objects of one kind, sorted by key. A nil one has none.
type kindOf struct{ sorted []*version }

// version is a stored object. It never changes, so forked stores share it.
type version struct {
	*unstructured.Unstructured
	key    types.NamespacedName
	labels labels.Set
	// decoded holds it by Go type: tests read far more than they write. stripped holds the same as the operator's cache would.
	decoded, stripped sync.Map
}

// as returns the object as a Go type of the scheme, without a kind. With strip, it lacks what the operator's cache omits.
// The result is shared.
func (v *version) as(t reflect.Type, strip bool) (client.Object, error) {
	if strip {
		return v.asStripped(t)
	}
	if o, ok := v.decoded.Load(t); ok {
		return o.(client.Object), nil
	}
	o, ok := reflect.TypeAssert[client.Object](reflect.New(t))
	if !ok {
		return nil, fmt.Errorf("reading as %v: not an object", t)
	}
	if err := into(v.Unstructured, o); err != nil {
		return nil, err
	}
	v.decoded.Store(t, o)
	return o, nil
}

func (v *version) asStripped(t reflect.Type) (client.Object, error) {
	if o, ok := v.stripped.Load(t); ok {
		return o.(client.Object), nil
	}
	whole, err := v.as(t, false)
	if err != nil {
		return nil, err
	}

	shallow := reflect.New(t)
	shallow.Elem().Set(reflect.ValueOf(whole).Elem())
	o := shallow.Interface().(client.Object)
	cached.Strip(o)
	v.stripped.Store(t, o)
	return o, nil
}

func (k *kindOf) all() []*version {
	if k == nil {
		return nil
	}
	return k.sorted
}

func (k *kindOf) find(key types.NamespacedName) (int, bool) {
	return slices.BinarySearchFunc(k.all(), key, func(v *version, key types.NamespacedName) int { return compareKeys(v.key, key) })
}

// get returns an object, or nil.
func (k *kindOf) get(key types.NamespacedName) *version {
	if i, found := k.find(key); found {
		return k.sorted[i]
	}
	return nil
}

func compareKeys(a, b types.NamespacedName) int {
	return cmp.Or(cmp.Compare(a.Namespace, b.Namespace), cmp.Compare(a.Name, b.Name))
}

// get returns an object, or nil.
func (o objects) get(id ident) *unstructured.Unstructured {
	if v := o[id.gk].get(id.key); v != nil {
		return v.Unstructured
	}
	return nil
}

// with returns a snapshot with one object replaced, or removed if obj is nil.
func (o objects) with(id ident, obj *unstructured.Unstructured) objects {
	sorted := slices.Clone(o[id.gk].all())
	i, found := o[id.gk].find(id.key)
	if found {
		sorted = slices.Delete(sorted, i, i+1)
	}
	if obj != nil {
		sorted = slices.Insert(sorted, i, &version{Unstructured: obj, key: id.key, labels: obj.GetLabels()})
	}
	next := maps.Clone(o)
	next[id.gk] = &kindOf{sorted}
	return next
}

// idents returns all object identities, sorted.
func (o objects) idents() []ident {
	kinds := slices.SortedFunc(maps.Keys(o), func(a, b schema.GroupKind) int { return cmp.Compare(a.String(), b.String()) })
	var ids []ident
	for _, gk := range kinds {
		for _, v := range o[gk].all() {
			ids = append(ids, ident{gk: gk, key: v.key})
		}
	}
	return ids
}

// Fork returns an independent copy of the store, without its faults and clock.
func (s *Store) Fork() *Store {
	s.mu.Lock()
	defer s.mu.Unlock()
	return &Store{
		scheme: s.scheme, objects: s.objects, history: slices.Clone(s.history), moment: s.moment, rv: s.rv, uids: s.uids,
		applied: maps.Clone(s.applied), writes: slices.Clip(s.writes), propagating: slices.Clone(s.propagating),
	}
}
