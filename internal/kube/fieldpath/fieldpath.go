// Package fieldpath reads the fields of unstructured objects. It needs no client, so pure packages may use it.
package fieldpath

import "k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

// String returns the string at a path of an object, or "" if the object has no string there.
func String(obj *unstructured.Unstructured, path ...string) string {
	value, _, _ := unstructured.NestedString(obj.Object, path...)
	return value
}
