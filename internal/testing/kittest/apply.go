package kittest

import (
	"maps"
	"reflect"
	"sync"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured/unstructuredscheme"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/managedfields"
	"k8s.io/client-go/applyconfigurations"
	clientgoscheme "k8s.io/client-go/kubernetes/scheme"

	"github.com/castellan-storage/castellan/internal/kube"
)

// lastApply is an object after its most recent apply, and its metadata.managedFields. The stored
// object omits them, as the operator's cache does. Neither value is ever modified.
type lastApply struct {
	object        *unstructured.Unstructured
	managedFields any
}

// apply performs a forced server-side apply with the API server's field manager.
func (c *storeClient) apply(id ident, u *unstructured.Unstructured, answer runtime.Object, manager string, status bool) error {
	if manager == "" {
		return apierrors.NewBadRequest("apply needs a field manager")
	}
	c.s.mu.Lock()
	defer c.s.mu.Unlock()
	if err := c.begin("apply", id, true); err != nil {
		return err
	}
	if status {
		manager += "/status"
	} else {
		delete(u.Object, "status")
	}
	old := c.s.objects.get(id)
	merged, err := c.s.applied[id].merge(old, u, manager)
	if err != nil {
		return apierrors.NewBadRequest(err.Error())
	}
	fields, _, _ := unstructured.NestedFieldNoCopy(merged.Object, "metadata", "managedFields")
	merged.SetManagedFields(nil)
	if old == nil && !status {
		err = into(c.s.put(id, nil, merged), answer)
	} else {
		err = c.s.write(id, status, answer, func(*unstructured.Unstructured) (*unstructured.Unstructured, error) { return merged, nil })
	}
	if now := c.s.objects.get(id); err == nil && now != nil {
		c.s.applied[id] = lastApply{now, fields}
	}
	return err
}

// merge applies config to stored, which may be nil, and returns the result with managed fields.
// All other writes since the last apply count as one update, so that they need no tracking.
func (l lastApply) merge(stored, config *unstructured.Unstructured, manager string) (*unstructured.Unstructured, error) {
	fm, err := fieldManager(config.GroupVersionKind())
	if err != nil {
		return nil, err
	}
	var live runtime.Object = config.NewEmptyInstance()
	if stored != nil {
		live = stored.DeepCopy()
	}
	switch {
	case l.managedFields == nil:
	case sameButStatus(l.object, stored) && config.Object["status"] == nil:
		live.(*unstructured.Unstructured).Object["metadata"].(map[string]any)["managedFields"] = l.managedFields
	default:
		last := l.object.DeepCopy()
		if err := unstructured.SetNestedField(last.Object, l.managedFields, "metadata", "managedFields"); err != nil {
			return nil, err
		}
		if live, err = fm.Update(last, live, "update"); err != nil {
			return nil, err
		}
	}
	merged, err := fm.Apply(live, config, manager, true)
	if err != nil {
		return nil, err
	}
	content, err := runtime.DefaultUnstructuredConverter.ToUnstructured(merged)
	return &unstructured.Unstructured{Object: content}, err
}

func sameButStatus(a, b *unstructured.Unstructured) bool {
	if b == nil || a.GetGeneration() != b.GetGeneration() {
		return false
	}
	x, y := maps.Clone(a.Object["metadata"].(map[string]any)), b.Object["metadata"].(map[string]any)
	x["resourceVersion"] = y["resourceVersion"]
	return reflect.DeepEqual(x, y)
}

// recordCreator sets the managed fields of an object that another named manager creates. They stay
// visible until the first apply, so that the operator can adopt them.
func recordCreator(u *unstructured.Unstructured, manager string) error {
	if manager == "" || manager == kube.FieldOwner {
		return nil
	}
	fm, err := fieldManager(u.GroupVersionKind())
	if err != nil {
		return err
	}
	created, err := fm.Update(u.NewEmptyInstance(), u, manager)
	if err != nil {
		return err
	}
	u.Object, err = runtime.DefaultUnstructuredConverter.ToUnstructured(created)
	return err
}

var builtinTypes = sync.OnceValue(func() managedfields.TypeConverter {
	return applyconfigurations.NewTypeConverter(clientgoscheme.Scheme)
})

// fieldManager returns the field manager of a kind. Built-in kinds have their real schema; in
// custom resources every list is atomic.
func fieldManager(gvk schema.GroupVersionKind) (*managedfields.FieldManager, error) {
	types := managedfields.NewDeducedTypeConverter()
	if clientgoscheme.Scheme.Recognizes(gvk) {
		types = builtinTypes()
	}
	return managedfields.NewDefaultFieldManager(types, singleVersion{}, unstructuredscheme.NewUnstructuredDefaulter(),
		unstructuredscheme.NewUnstructuredCreator(), gvk, gvk.GroupVersion(), "", nil)
}

// singleVersion is the converter of a store that serves one version of each kind.
type singleVersion struct{ runtime.ObjectConvertor }

// ConvertToVersion is the only method that the field manager calls.
func (singleVersion) ConvertToVersion(in runtime.Object, _ runtime.GroupVersioner) (runtime.Object, error) {
	return in, nil
}
