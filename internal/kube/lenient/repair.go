package lenient

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"reflect"
	"slices"
	"strings"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/validate"
)

const (
	// MaxSize is the limit for the JSON of a limited kind, in bytes, without managedFields and kubectl's
	// copy of the manifest. S3 allows 20 KiB for a bucket policy.
	MaxSize = 128 << 10
	// keptSize is the most that remains of a larger object.
	keptSize = 16 << 10
)

type object = map[string]any

// Repair returns the JSON of an object in a form that its Go type decodes. A number or boolean in a
// map of strings becomes its text, and see substitute. Any other mismatch is removed, and makes the object kube.Unreadable.
// Valid objects, and values that are no object of the Decoder's kinds, are returned as they are.
func (d *Decoder) Repair(raw []byte) []byte {
	var obj object
	in := json.NewDecoder(bytes.NewReader(raw))
	in.UseNumber()
	if in.Decode(&obj) != nil {
		return raw
	}
	apiVersion, _ := obj["apiVersion"].(string)
	kind, _ := obj["kind"].(string)
	metadata, _ := obj["metadata"].(object)
	t := d.types[schema.FromAPIVersionAndKind(apiVersion, kind)]
	if t == nil || metadata == nil {
		return raw
	}
	delete(obj, "metadata") // the API server has decoded it
	var c repairer
	c.repair(obj, t)
	obj["metadata"] = metadata
	problem := c.summary()
	if d.limited.Has(t) && len(raw) > MaxSize {
		problem = cmp.Or(shrink(obj, metadata), problem)
	} else if problem == "" && !c.converted {
		return raw
	}
	if problem != "" {
		annotations, _ := metadata["annotations"].(object)
		marked := object{}
		maps.Copy(marked, annotations)
		marked[names.UnreadableAnnotation] = problem
		metadata["annotations"] = marked
	}
	return encode(obj)
}

func encode(value any) []byte {
	raw, _ := json.Marshal(value) // it was decoded from JSON
	return raw
}

// shrink removes the largest fields of an object that exceeds MaxSize, and returns the problem.
func shrink(obj, metadata object) (problem string) {
	delete(metadata, "managedFields")
	annotations, _ := metadata["annotations"].(object)
	delete(annotations, corev1.LastAppliedConfigAnnotation)
	size := len(encode(obj))
	if size <= MaxSize {
		return ""
	}
	type field struct {
		section, name string
		size          int
	}
	var fields []field
	for section, value := range obj {
		members, _ := value.(object)
		for name, value := range members {
			fields = append(fields, field{section, name, len(encode(value))})
		}
	}
	slices.SortFunc(fields, func(a, b field) int {
		return cmp.Or(b.size-a.size, strings.Compare(a.section, b.section), strings.Compare(a.name, b.name))
	})
	problem = fmt.Sprintf("%s.%s: must be smaller: the object has more than %d KiB", fields[0].section, fields[0].name, MaxSize>>10)
	// With unknown fields gone there are few, so this ends long before it reaches a name.
	for ; size > keptSize; fields = fields[1:] {
		delete(obj[fields[0].section].(object), fields[0].name)
		size -= fields[0].size
	}
	return problem
}

// repairer compares JSON values with Go types, and removes what does not fit.
type repairer struct {
	// path has the field names, and the indexes as ints.
	path []any
	// problem is the first in alphabetical order, so that a message does not change from read to read.
	problem   string
	problems  int
	converted bool
}

func (c *repairer) summary() string {
	if c.problems > 1 {
		return fmt.Sprintf("%s (the first of %d invalid fields)", c.problem, c.problems)
	}
	return c.problem
}

// repair reports whether value can be kept.
func (c *repairer) repair(value any, t reflect.Type) bool {
	for t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	members, isObject := value.(object)
	items, isList := value.([]any)
	switch {
	case value == nil:
	case reflect.PointerTo(t).Implements(reflect.TypeFor[json.Unmarshaler]()):
		return c.validateLeaf(value, t)
	case t.Kind() == reflect.Struct && isObject:
		fields := fieldsOf(t)
		for name, member := range members {
			if other := substitute(name, member, fields[name]); other != nil {
				members[name] = other
				c.converted = true
			} else if fields[name] == nil || !c.repairAt(name, member, fields[name]) {
				delete(members, name)
			}
		}
	case t.Kind() == reflect.Map && isObject:
		for key, member := range members {
			if isUnquoted(member) && t.Elem().Kind() == reflect.String {
				members[key] = fmt.Sprint(member)
				c.converted = true
			} else if !c.repairAt(key, member, t.Elem()) {
				delete(members, key)
			}
		}
	case t.Kind() == reflect.Slice && isList:
		for i, item := range items {
			if !c.repairAt(i, item, t.Elem()) {
				items[i] = nil
			}
		}
	default:
		return c.validateLeaf(value, t)
	}
	return true
}

// substitute returns what replaces an invalid value that is safe to ignore, or nil. A typo in such a field must
// not stop mon failover. The controllers ignore the replacement as out of range, and package unhandled reports it.
func substitute(name string, value any, t reflect.Type) any {
	switch v := value.(type) {
	case string:
		if name == "interval" && t == reflect.TypeFor[*metav1.Duration]() {
			if _, err := time.ParseDuration(v); err != nil {
				return "-1ns"
			}
		}
	case json.Number:
		if name == "daysToRetain" && t == reflect.TypeFor[uint]() && strings.HasPrefix(v.String(), "-") {
			return math.MaxInt32
		}
	}
	return nil
}

func isUnquoted(value any) bool {
	switch value.(type) {
	case json.Number, bool:
		return true
	}
	return false
}

func (c *repairer) repairAt(step, value any, t reflect.Type) bool {
	c.path = append(c.path, step)
	defer func() { c.path = c.path[:len(c.path)-1] }()
	return c.repair(value, t)
}

func (c *repairer) validateLeaf(value any, t reflect.Type) bool {
	if _, ok := value.(string); ok && t == reflect.TypeFor[string]() {
		return true
	}
	raw := encode(value)
	extreme := t == reflect.TypeFor[resource.Quantity]() && validate.ExtremeQuantity(string(raw))
	if !extreme && json.Unmarshal(raw, reflect.New(t).Interface()) == nil {
		return true
	}
	var path strings.Builder
	for _, step := range c.path {
		if name, ok := step.(string); ok {
			fmt.Fprintf(&path, ".%.100s", name)
		} else {
			fmt.Fprintf(&path, "[%d]", step)
		}
	}
	// The value is left out, since it may hold a password.
	problem := strings.TrimPrefix(path.String(), ".") + ": must be " + expected(t)
	c.problem = min(cmp.Or(c.problem, problem), problem)
	c.problems++
	return false
}

func expected(t reflect.Type) string {
	switch t {
	case reflect.TypeFor[resource.Quantity]():
		return "a quantity, such as 10Gi"
	case reflect.TypeFor[metav1.Duration]():
		return "a duration, such as 90s"
	case reflect.TypeFor[metav1.Time]():
		return "a time, such as 2025-01-31T12:00:00Z"
	case reflect.TypeFor[intstr.IntOrString]():
		return "a string or a 32-bit integer"
	}
	switch t.Kind() {
	case reflect.Struct, reflect.Map:
		return "an object"
	case reflect.Slice:
		return "a list"
	case reflect.String:
		return "a string"
	case reflect.Bool:
		return "true or false"
	default:
		return "a number that fits the type " + t.Kind().String()
	}
}

// knownFields caches the results of fieldsOf.
var knownFields sync.Map

// fieldsOf returns the types of a struct's fields by their JSON names.
func fieldsOf(t reflect.Type) map[string]reflect.Type {
	if fields, ok := knownFields.Load(t); ok {
		return fields.(map[string]reflect.Type)
	}
	fields := map[string]reflect.Type{}
	inlined := map[string]reflect.Type{}
	for f := range t.Fields() {
		switch name, _, _ := strings.Cut(f.Tag.Get("json"), ","); {
		case f.Anonymous && name == "" && f.Type.Kind() == reflect.Pointer:
			maps.Copy(inlined, fieldsOf(f.Type.Elem()))
		case f.Anonymous && name == "":
			maps.Copy(inlined, fieldsOf(f.Type))
		case f.IsExported() && name != "-":
			fields[cmp.Or(name, f.Name)] = f.Type
		}
	}
	maps.Copy(inlined, fields)
	knownFields.Store(t, inlined)
	return inlined
}
