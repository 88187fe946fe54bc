package api_test

import (
	"flag"
	"fmt"
	"maps"
	"os"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var updatePinned = flag.Bool("update", false, "pin the current CRDs, if they are compatible with the pinned ones")

// kubernetesFields matches fields that newer Kubernetes releases add to embedded core types.
var kubernetesFields = regexp.MustCompile(`\.volumeSource\.|\.volumes\[\]\.(volume|mount)\.`)

// The pinned CRDs (see pinnedFile) accept the manifests and stored objects of Rook and ceph-csi-operator. Later CRDs must do so too.
func TestCRDsStayCompatible(t *testing.T) {
	current := servedSchemas(t, loadCRDs(t))
	breaking, added := compareSchemas("", readPinned(t), current)
	for _, change := range breaking {
		t.Errorf("%s; want every object that %s allows to stay valid and to keep its meaning", change, pinnedFile)
	}
	if t.Failed() {
		return
	}

	if *updatePinned {
		if err := os.WriteFile(pinnedFile, []byte(formatPinned(current)), 0o644); err != nil {
			t.Fatalf("pinning the CRDs: %v", err)
		}
		return
	}

	// A new field is compatible, but it is a difference from Rook that the docs must list.
	differences, err := os.ReadFile("../../docs/reference/differences.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, path := range added {
		_, field, _ := strings.Cut(path, ".")
		if !kubernetesFields.MatchString(field) && !documented(string(differences), field) {
			t.Errorf("%s is new; want it listed in docs/reference/differences.md, or pinned with -update if Rook has it too", path)
		}
	}
}

// compareSchemas returns the changes at and below a path that break existing objects, and the paths of new fields.
func compareSchemas(path string, pinned, current schemaNode) (breaking, added []string) {
	both := keywords{}
	maps.Copy(both, pinned.Keywords)
	maps.Copy(both, current.Keywords)
	for _, keyword := range slices.Sorted(maps.Keys(both)) {
		before, after := pinned.Keywords[keyword], current.Keywords[keyword]
		if !isCompatibleChange(keyword, before, after) {
			breaking = append(breaking, fmt.Sprintf("%s: %s changed from %s to %s", path, keyword, toJSON(before), toJSON(after)))
		}
	}

	for _, suffix := range slices.Sorted(maps.Keys(pinned.Children)) {
		child, exists := current.Children[suffix]
		if !exists {
			breaking = append(breaking, path+suffix+" was removed")
			continue
		}
		childBreaking, childAdded := compareSchemas(path+suffix, pinned.Children[suffix], child)
		breaking = append(breaking, childBreaking...)
		added = append(added, childAdded...)
	}

	for _, suffix := range slices.Sorted(maps.Keys(current.Children)) {
		if _, existed := pinned.Children[suffix]; !existed {
			added = append(added, path+suffix)
		}
	}
	return breaking, added
}

// isCompatibleChange reports whether a keyword's new value allows all that its old value did. An absent keyword is nil.
func isCompatibleChange(keyword string, before, after any) bool {
	if reflect.DeepEqual(before, after) {
		return true
	}

	switch keyword {
	case "minimum", "minLength", "minItems", "minProperties":
		return after == nil || (before != nil && after.(float64) < before.(float64))
	case "maximum", "maxLength", "maxItems", "maxProperties":
		return after == nil || (before != nil && after.(float64) > before.(float64))
	case "enum":
		return after == nil || (before != nil && isSubset(before, after))
	case "shortNames":
		return isSubset(before, after)
	case "required", "x-kubernetes-validations":
		return isSubset(after, before)
	case "pattern", "format":
		// Nothing here can tell whether one pattern includes another, so a pattern may only be dropped.
		return after == nil
	case "nullable", "x-kubernetes-preserve-unknown-fields":
		return after == true
	}

	// Any other change, such as one of a type, a default or the keys of a list, alters what an object means.
	return false
}

// isSubset reports whether each element of one decoded JSON list is in another. An absent list is empty.
func isSubset(part, whole any) bool {
	elements, _ := part.([]any)
	candidates, _ := whole.([]any)
	for _, element := range elements {
		if !slices.ContainsFunc(candidates, func(candidate any) bool { return reflect.DeepEqual(candidate, element) }) {
			return false
		}
	}
	return true
}

// documented reports whether a page names a field's path, or the path of a field that encloses it.
func documented(page, path string) bool {
	for {
		if strings.Contains(page, "`"+path+"`") || strings.Contains(page, "`"+path+"[]`") {
			return true
		}
		cut := strings.LastIndexAny(path, ".[{")
		if cut < 0 {
			return false
		}
		path = path[:cut]
	}
}

func TestBreakingSchemaChangesAreFound(t *testing.T) {
	for _, c := range []struct {
		name, before, after string
		// reversible is true if the opposite change is compatible.
		reversible bool
	}{
		{name: "a field is removed", before: `{properties: {a: {}}}`, after: `{}`, reversible: true},
		{
			name:       "a field of a list's items is removed",
			before:     `{items: {properties: {a: {}}}}`,
			after:      `{items: {}}`,
			reversible: true,
		},
		{
			name:   "a map's values are retyped",
			before: `{additionalProperties: {type: string}}`,
			after:  `{additionalProperties: {type: integer}}`,
		},
		{name: "a default is added", before: `{}`, after: `{default: 1}`},
		{name: "a list becomes a set", before: `{x-kubernetes-list-type: atomic}`, after: `{x-kubernetes-list-type: set}`},
		{name: "a field becomes required", before: `{required: [a]}`, after: `{required: [a, b]}`, reversible: true},
		{name: "a minimum is added", before: `{}`, after: `{minimum: 0}`, reversible: true},
		{name: "a minimum is raised", before: `{minimum: 1}`, after: `{minimum: 2}`, reversible: true},
		{name: "a maximum is added", before: `{}`, after: `{maxLength: 9}`, reversible: true},
		{name: "a maximum is lowered", before: `{maxItems: 2}`, after: `{maxItems: 1}`, reversible: true},
		{name: "an enum is added", before: `{}`, after: `{enum: [a]}`, reversible: true},
		{name: "an enum loses a value", before: `{enum: [a, b]}`, after: `{enum: [a]}`, reversible: true},
		{name: "a pattern is added", before: `{}`, after: `{pattern: a}`, reversible: true},
		{name: "a pattern is changed", before: `{pattern: a}`, after: `{pattern: b}`},
		{name: "a CEL rule is added", before: `{}`, after: `{x-kubernetes-validations: [{rule: self == oldSelf}]}`, reversible: true},
		{name: "null is no longer allowed", before: `{nullable: true}`, after: `{}`, reversible: true},
		{
			name:       "unknown fields are no longer kept",
			before:     `{x-kubernetes-preserve-unknown-fields: true}`,
			after:      `{}`,
			reversible: true,
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			before := newSchemaNode(decodeSchema(t, c.before))
			after := newSchemaNode(decodeSchema(t, c.after))

			if breaking, _ := compareSchemas("spec", before, after); len(breaking) != 1 {
				t.Errorf("breaking changes = %q, want one", breaking)
			}
			if breaking, _ := compareSchemas("spec", after, before); (len(breaking) == 0) != c.reversible {
				t.Errorf("breaking changes in the opposite direction = %q, want it to be compatible: %t", breaking, c.reversible)
			}
		})
	}
}
