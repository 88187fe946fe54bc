package kube

import (
	"reflect"
	"sync"

	"sigs.k8s.io/controller-runtime/pkg/client"
)

// maxSiblingGroups limits the entries of compactor.previous. It needs a limit because anyone can choose an app label.
const maxSiblingGroups = 256

// compactor reduces the memory of objects that are only read from then on. Thousands of OSDs have nearly the
// same Deployment and pod, so each object shares its equal parts with the previous one of its kind and app.
// That changes no value.
type compactor struct {
	// strip, if set, removes more than managedFields.
	strip func(client.Object)

	mu sync.Mutex
	// previous holds the object of each group that was compacted last.
	previous map[siblings]reflect.Value
}

// siblings identifies a group of objects that probably resemble each other: they have the same Go type and app label.
type siblings struct {
	kind reflect.Type
	app  string
}

// compact strips obj, and makes it share memory with the previous object of its group. Nothing else may be reading obj.
func (c *compactor) compact(obj client.Object) {
	c.mu.Lock()
	defer c.mu.Unlock()

	// An informer passes an object twice. By the second time its managedFields are gone, and its parts are shared
	// with other objects and must not be written.
	firstTime := len(obj.GetManagedFields()) > 0
	if firstTime {
		obj.SetManagedFields(nil)
	}
	if c.strip != nil {
		c.strip(obj)
	}
	if !firstTime {
		return
	}

	value := reflect.ValueOf(obj).Elem()
	key := siblings{value.Type(), obj.GetLabels()["app"]}
	if like, ok := c.previous[key]; ok {
		share(value, like)
	} else if c.previous == nil || len(c.previous) >= maxSiblingGroups {
		// This creates the map, or forgets all groups when there are too many.
		c.previous = map[siblings]reflect.Value{}
	}
	c.previous[key] = value
}

// share replaces each string, pointer, slice and map in v by its counterpart in like if the two are equal. It
// reports whether v equals like, and does not modify like.
func share(v, like reflect.Value) (equal bool) {
	if !v.CanSet() { // an unexported field, as in a time or a quantity
		return v.Comparable() && v.Equal(like)
	}

	switch v.Kind() {
	case reflect.Struct:
		equal = true
		for i := range v.NumField() {
			equal = share(v.Field(i), like.Field(i)) && equal
		}
		return equal
	case reflect.String:
		equal = v.String() == like.String()
	case reflect.Pointer:
		if v.IsNil() || like.IsNil() {
			return v.IsNil() && like.IsNil()
		}
		equal = share(v.Elem(), like.Elem())
	case reflect.Slice:
		equal = shareSlice(v, like)
	case reflect.Map:
		equal = shareMap(v, like)
	default:
		return v.Comparable() && v.Equal(like)
	}

	if equal {
		v.Set(like)
	}
	return equal
}

// shareSlice calls share for each pair of elements, and reports whether the slices are equal.
func shareSlice(v, like reflect.Value) (equal bool) {
	if v.Type().Elem().Kind() == reflect.Uint8 {
		return reflect.DeepEqual(v.Bytes(), like.Bytes())
	}
	equal = v.Len() == like.Len() && v.IsNil() == like.IsNil()
	for i := range min(v.Len(), like.Len()) {
		equal = share(v.Index(i), like.Index(i)) && equal
	}

	// A slice that differs keeps its own array. Decoding leaves up to half of that unused, so it is copied to one that fits.
	if !equal && v.Cap() > v.Len() {
		exact := reflect.MakeSlice(v.Type(), v.Len(), v.Len())
		reflect.Copy(exact, v)
		v.Set(exact)
	}
	return equal
}

// shareMap reports whether two maps are equal. In a map of strings, it also shares the keys and values that are equal.
func shareMap(v, like reflect.Value) (equal bool) {
	mine, ok := reflect.TypeAssert[map[string]string](v)
	if !ok {
		return reflect.DeepEqual(v.Interface(), like.Interface())
	}

	theirs, _ := reflect.TypeAssert[map[string]string](like)
	equal = len(mine) == len(theirs) && v.IsNil() == like.IsNil()
	for key, value := range theirs {
		own, found := mine[key]
		if found && own == value {
			own = value // equal text, but now in the memory of like
		}
		if found {
			mine[key] = own // the assignment also replaces the stored key with that of like
		}
		equal = equal && found && own == value
	}
	return equal
}
