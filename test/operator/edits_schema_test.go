package operator_test

import (
	"context"
	"encoding/json"
	"maps"
	"os"
	"path"
	"slices"
	"strings"

	jsonpatch "gopkg.in/evanphx/json-patch.v4"
	"k8s.io/apiextensions-apiserver/pkg/apis/apiextensions"
	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	structuralschema "k8s.io/apiextensions-apiserver/pkg/apiserver/schema"
	"k8s.io/apiextensions-apiserver/pkg/apiserver/schema/cel"
	"k8s.io/apiextensions-apiserver/pkg/apiserver/validation"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/validation/field"
	celconfig "k8s.io/apiserver/pkg/apis/cel"
	"sigs.k8s.io/yaml"
)

// crdSchema is the schema of a kind's spec.
type crdSchema struct {
	kind       string
	structural *structuralschema.Structural
	// openAPI checks types and formats, and rules checks the CEL rules.
	openAPI validation.SchemaValidator
	rules   *cel.Validator
}

func loadCRD(kind string) crdSchema {
	var crd apiextensionsv1.CustomResourceDefinition
	if err := yaml.Unmarshal(must(os.ReadFile("../../deploy/crds/ceph.rook.io_"+strings.ToLower(kind)+"s.yaml")), &crd); err != nil {
		panic(err)
	}
	external := crd.Spec.Versions[0].Schema.OpenAPIV3Schema.Properties["spec"]
	var spec apiextensions.JSONSchemaProps
	if err := apiextensionsv1.Convert_v1_JSONSchemaProps_To_apiextensions_JSONSchemaProps(&external, &spec, nil); err != nil {
		panic(err)
	}
	openAPI, _, err := validation.NewSchemaValidator(&spec)
	structural := must(structuralschema.NewStructural(&spec))
	return crdSchema{kind: kind, structural: structural, openAPI: must(openAPI, err), rules: cel.NewValidator(structural, false, celconfig.PerCallLimit)}
}

// validate judges an update as the API server does.
func (c crdSchema) validate(ctx context.Context, obj, old *unstructured.Unstructured) field.ErrorList {
	errs := validation.ValidateCustomResource(nil, obj.Object["spec"], c.openAPI)
	if len(errs) == 0 {
		errs, _ = c.rules.Validate(ctx, nil, c.structural, obj.Object["spec"], old.Object["spec"], celconfig.RuntimeCELCostBudget)
	}
	return errs
}

// specField is a leaf of a schema. Its name is the kind and the path, such as "CephCluster.mgr.modules.0.name".
type specField struct {
	name   string
	schema structuralschema.Structural
	// inCollection is true for the value of a map and the item of a list.
	inCollection bool
}

// editsWhole reports whether the table has an object or list as the value of a field, which then counts as a leaf.
func (table editTable) editsWhole(name string) bool {
	pattern, _ := findPattern(slices.Collect(maps.Keys(table.Values)), name)
	switch table.Values[pattern].(type) {
	case map[string]any, []any:
		return true
	}
	return false
}

// fields returns every leaf, with the first item of each list and the given keys of each map.
func (c crdSchema) fields(table editTable) (all []specField) {
	var walk func(f specField)
	walk = func(f specField) {
		switch s := f.schema; {
		case table.editsWhole(f.name):
			all = append(all, f)
		case s.Items != nil:
			walk(specField{name: f.name + ".0", schema: *s.Items, inCollection: true})
		case s.AdditionalProperties != nil:
			pattern, _ := findPattern(slices.Collect(maps.Keys(table.Keys)), f.name)
			for _, key := range table.Keys[pattern] {
				walk(specField{name: f.name + "." + key, schema: *s.AdditionalProperties.Structural, inCollection: true})
			}
		case len(s.Properties) > 0:
			for _, key := range slices.Sorted(maps.Keys(s.Properties)) {
				walk(specField{name: f.name + "." + key, schema: s.Properties[key]})
			}
		default:
			all = append(all, f)
		}
	}
	walk(specField{name: c.kind, schema: *c.structural})
	return all
}

// inside returns the leaves that can be edited once the field has been given a value: those of an object or
// list, or the field itself if it is an entry that the first edit has added to a map or list.
func (f specField) inside(value any) (all []specField) {
	switch value := value.(type) {
	case []any:
		return specField{name: f.name + ".0", schema: *f.schema.Items, inCollection: true}.inside(value[0])
	case map[string]any:
		for _, key := range slices.Sorted(maps.Keys(value)) {
			schema, isProperty := f.schema.Properties[key]
			if !isProperty {
				schema = *f.schema.AdditionalProperties.Structural
			}
			all = append(all, specField{name: f.name + "." + key, schema: schema, inCollection: true}.inside(value[key])...)
		}
		return all
	}
	if f.inCollection {
		return []specField{f}
	}
	return nil
}

// fieldMatches reports whether a name ends with a pattern, in which * stands for any text.
func fieldMatches(pattern, name string) bool { return must(path.Match("*."+pattern, "."+name)) }

// findPattern returns the longest pattern that matches a name.
func findPattern(patterns []string, name string) (longest string, found bool) {
	for _, pattern := range slices.Sorted(slices.Values(patterns)) {
		if fieldMatches(pattern, name) && len(pattern) > len(longest) {
			longest = pattern
		}
	}
	return longest, longest != ""
}

// words returns what a message may call the field: its own name, or that of what contains it.
func (f specField) words() []string {
	return slices.DeleteFunc(strings.Split(f.name, ".")[1:], func(word string) bool { return word == "0" || word == "spec" })
}

// change gives the field another value in obj, and returns that value.
func (f specField) change(obj *unstructured.Unstructured, values map[string]any) (value any) {
	// set follows the steps of the field's path, creates missing objects and lists on the way, and returns the changed parent.
	var set func(parent any, steps []string) any
	set = func(parent any, steps []string) any {
		if len(steps) == 0 {
			value = f.otherValue(parent, values)
			return value
		}
		if steps[0] == "0" {
			list, _ := parent.([]any)
			if len(list) == 0 {
				list = []any{nil}
			}
			list[0] = set(list[0], steps[1:])
			return list
		}
		object, _ := parent.(map[string]any)
		if object == nil {
			object = map[string]any{}
		}
		object[steps[0]] = set(object[steps[0]], steps[1:])
		return object
	}
	set(obj.Object["spec"], strings.Split(f.name, ".")[1:])
	*obj = *withSpec(obj, nil) // turns whole numbers into int64
	return value
}

// otherValue returns a new value for the field: the one in values if a pattern matches, else another member of its enum, else one
// that suits its type.
func (f specField) otherValue(current any, values map[string]any) any {
	if pattern, found := findPattern(slices.Collect(maps.Keys(values)), f.name); found {
		return values[pattern]
	}
	if current == nil {
		current = f.schema.Default.Object
	}
	if v := f.schema.ValueValidation; v != nil {
		for _, option := range slices.Backward(v.Enum) {
			if option.Object != current && option.Object != "" {
				return option.Object
			}
		}
	}
	switch f.schema.Type {
	case "boolean":
		was, _ := current.(bool)
		return !was
	case "integer":
		was, _ := current.(int64)
		return max(was+1, 2)
	case "number":
		return 0.7
	}
	if current == "other" {
		return "another"
	}
	return "other"
}

// withSpec returns a copy of obj with a merge patch applied to its spec.
func withSpec(obj *unstructured.Unstructured, patch map[string]any) *unstructured.Unstructured {
	data := must(obj.MarshalJSON())
	if patch != nil {
		data = must(jsonpatch.MergePatch(data, must(json.Marshal(map[string]any{"spec": patch}))))
	}
	patched := &unstructured.Unstructured{}
	return must(patched, patched.UnmarshalJSON(data))
}
