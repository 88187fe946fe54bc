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
	// MaxSize is the limit in bytes for the JSON of the kinds that New was told to limit. It does not count managedFields and
	// kubectl's copy of the manifest. For comparison, S3 allows 20 KiB for a bucket policy.
	MaxSize = 128 << 10
	// keptSize is the size to which an object above MaxSize is shrunk.
	keptSize = 16 << 10
)

type object = map[string]any

// Repair returns the JSON of an object in a form that its Go type can decode. It makes these repairs:
//
//   - A number or boolean in a map of strings becomes its text.
//   - An invalid interval or a negative daysToRetain becomes a value that the controllers ignore.
//   - Any other value that does not fit its type is removed, and the object becomes kube.Unreadable.
//   - An object of a limited kind that exceeds MaxSize loses its largest fields, and becomes kube.Unreadable.
//
// It returns raw itself if no repair is needed, or if raw is not an object of one of the Decoder's kinds.
func (d *Decoder) Repair(raw []byte) []byte {
	var obj object
	decoder := json.NewDecoder(bytes.NewReader(raw))
	decoder.UseNumber()
	if err := decoder.Decode(&obj); err != nil {
		return raw
	}

	apiVersion, _ := obj["apiVersion"].(string)
	kind, _ := obj["kind"].(string)
	metadata, _ := obj["metadata"].(object)
	goType := d.types[schema.FromAPIVersionAndKind(apiVersion, kind)]
	if goType == nil || metadata == nil {
		return raw
	}

	delete(obj, "metadata") // it needs no repair, because the API server has decoded it
	var repairs repairer
	repairs.repair(obj, goType)
	obj["metadata"] = metadata

	problem := repairs.summary()
	oversized := d.limited.Has(goType) && len(raw) > MaxSize
	if !oversized && problem == "" && !repairs.converted {
		return raw
	}

	if oversized {
		if sizeProblem := shrink(obj, metadata); sizeProblem != "" {
			problem = sizeProblem
		}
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

// shrink removes the largest fields of an object that exceeds MaxSize, and returns the problem. It returns "" if
// removing managedFields and kubectl's copy of the manifest is enough.
func shrink(obj, metadata object) (problem string) {
	delete(metadata, "managedFields")
	annotations, _ := metadata["annotations"].(object)
	delete(annotations, corev1.LastAppliedConfigAnnotation)
	size := len(encode(obj))
	if size <= MaxSize {
		return ""
	}

	// A field is on the second level of the object, such as spec.quotas.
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

	// Remove the largest fields first. The repairer has removed all unknown fields, so the small ones are too few
	// to add up to keptSize: the loop ends before it reaches metadata.name or the end of the list.
	for ; size > keptSize; fields = fields[1:] {
		delete(obj[fields[0].section].(object), fields[0].name)
		size -= fields[0].size
	}
	return problem
}

// repairer compares JSON values with Go types, and converts or removes what does not fit.
type repairer struct {
	// path leads to the current value. It holds field names as strings and list indexes as ints.
	path []any
	// problem is the first of the problems in alphabetical order, so that a message does not change from read to read.
	problem      string
	problemCount int
	// converted is true if a value was replaced, which does not count as a problem.
	converted bool
}

func (r *repairer) summary() string {
	if r.problemCount > 1 {
		return fmt.Sprintf("%s (the first of %d invalid fields)", r.problem, r.problemCount)
	}
	return r.problem
}

// repair converts or removes, in place, the members of value that do not fit t, and removes unknown fields. It
// returns false if value itself does not fit, in which case the caller removes it.
func (r *repairer) repair(value any, t reflect.Type) (keep bool) {
	for t.Kind() == reflect.Pointer {
		t = t.Elem()
	}

	members, isObject := value.(object)
	items, isList := value.([]any)
	switch {
	case value == nil:
		return true // null fits every type
	case reflect.PointerTo(t).Implements(reflect.TypeFor[json.Unmarshaler]()): // a type that decodes itself, such as a quantity
		return r.validateLeaf(value, t)
	case t.Kind() == reflect.Struct && isObject:
		fields := fieldsOf(t)
		for name, member := range members {
			if replacement := substitute(name, member, fields[name]); replacement != nil {
				members[name] = replacement
				r.converted = true
			} else if fields[name] == nil || !r.repairAt(name, member, fields[name]) {
				delete(members, name)
			}
		}
	case t.Kind() == reflect.Map && isObject:
		for key, member := range members {
			if isUnquoted(member) && t.Elem().Kind() == reflect.String {
				members[key] = fmt.Sprint(member)
				r.converted = true
			} else if !r.repairAt(key, member, t.Elem()) {
				delete(members, key)
			}
		}
	case t.Kind() == reflect.Slice && isList:
		for i, item := range items {
			if !r.repairAt(i, item, t.Elem()) {
				items[i] = nil
			}
		}
	default:
		return r.validateLeaf(value, t)
	}
	return true
}

// Replacements for invalid values. They decode, but are out of range, so the controllers ignore them and package
// unhandled reports them.
const (
	ignoredInterval     = "-1ns"
	ignoredDaysToRetain = math.MaxInt32
)

// substitute returns the replacement of an invalid value that is safe to ignore, or nil. A typo in such a field must
// not make a CephCluster unreadable, which would stop mon failover.
func substitute(name string, value any, t reflect.Type) any {
	switch v := value.(type) {
	case string:
		if name == "interval" && t == reflect.TypeFor[*metav1.Duration]() {
			if _, err := time.ParseDuration(v); err != nil {
				return ignoredInterval
			}
		}
	case json.Number:
		if name == "daysToRetain" && t == reflect.TypeFor[uint]() && strings.HasPrefix(v.String(), "-") {
			return ignoredDaysToRetain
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

// repairAt is repair for the member at step, which is a field name or a list index.
func (r *repairer) repairAt(step, value any, t reflect.Type) bool {
	r.path = append(r.path, step)
	defer func() { r.path = r.path[:len(r.path)-1] }()
	return r.repair(value, t)
}

// validateLeaf reports whether value decodes as t, and records a problem if it does not.
func (r *repairer) validateLeaf(value any, t reflect.Type) bool {
	if _, ok := value.(string); ok && t == reflect.TypeFor[string]() {
		return true
	}

	// A quantity with an extreme exponent is refused without parsing it.
	raw := encode(value)
	extreme := t == reflect.TypeFor[resource.Quantity]() && validate.ExtremeQuantity(string(raw))
	if !extreme && json.Unmarshal(raw, reflect.New(t).Interface()) == nil {
		return true
	}

	var path strings.Builder
	for _, step := range r.path {
		if name, ok := step.(string); ok {
			fmt.Fprintf(&path, ".%.100s", name)
		} else {
			fmt.Fprintf(&path, "[%d]", step)
		}
	}

	// The value is left out, since it may hold a password.
	problem := strings.TrimPrefix(path.String(), ".") + ": must be " + expected(t)
	if r.problem == "" || problem < r.problem {
		r.problem = problem
	}
	r.problemCount++
	return false
}

// expected describes the values of a type. It continues the phrase "must be".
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
		name, _, _ := strings.Cut(f.Tag.Get("json"), ",")
		switch {
		case f.Anonymous && name == "" && f.Type.Kind() == reflect.Pointer:
			maps.Copy(inlined, fieldsOf(f.Type.Elem()))
		case f.Anonymous && name == "":
			maps.Copy(inlined, fieldsOf(f.Type))
		case f.IsExported() && name != "-":
			fields[cmp.Or(name, f.Name)] = f.Type
		}
	}

	// A struct's own fields hide the embedded ones of the same name.
	maps.Copy(inlined, fields)
	knownFields.Store(t, inlined)
	return inlined
}
