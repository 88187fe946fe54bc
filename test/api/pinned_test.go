package api_test

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"

	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	"sigs.k8s.io/yaml"
)

// pinnedFile records the fields of the CRDs at the time of the last release. It has one line for each field, with
// the field's path and its keywords. A third column, if present, names an earlier field that has the same subfields.
const pinnedFile = "testdata/pinned-crds.tsv"

// keywords is the schema of one field as decoded JSON, without its description and its subfields.
type keywords map[string]any

// schemaNode is a field with its subfields.
type schemaNode struct {
	Keywords keywords
	// Children are indexed by what they add to a path: ".name" for a property, "[]" for the items of a list, and
	// "{}" for the values of a map.
	Children map[string]schemaNode
}

// newSchemaNode splits a decoded OpenAPI schema into keywords and subfields. It modifies the schema.
func newSchemaNode(schema map[string]any) schemaNode {
	children := map[string]schemaNode{}
	properties, _ := schema["properties"].(map[string]any)
	for name, property := range properties {
		children["."+name] = newSchemaNode(property.(map[string]any))
	}
	for keyword, suffix := range map[string]string{"items": "[]", "additionalProperties": "{}"} {
		if child, ok := schema[keyword].(map[string]any); ok {
			children[suffix] = newSchemaNode(child)
			delete(schema, keyword)
		}
	}
	delete(schema, "properties")
	delete(schema, "description")

	// A rule's message may be reworded freely.
	rules, _ := schema["x-kubernetes-validations"].([]any)
	for _, rule := range rules {
		delete(rule.(map[string]any), "message")
		delete(rule.(map[string]any), "messageExpression")
	}
	return schemaNode{Keywords: schema, Children: children}
}

// servedSchemas returns a root node, whose children are the served versions of the CRDs, such as "CephCluster/v1".
func servedSchemas(t *testing.T, crds map[string]*apiextensionsv1.CustomResourceDefinition) schemaNode {
	t.Helper()
	all := schemaNode{Children: map[string]schemaNode{}}
	for _, crd := range crds {
		for _, version := range crd.Spec.Versions {
			if !version.Served {
				continue
			}
			root := newSchemaNode(decodeSchema(t, toJSON(version.Schema.OpenAPIV3Schema)))

			// Clients depend on these as much as on the fields.
			root.Keywords["resource"] = crd.Name
			root.Keywords["shortNames"] = decodeSchema(t, toJSON(crd.Spec.Names))["shortNames"]
			root.Keywords["scope"] = string(crd.Spec.Scope)
			if version.Subresources != nil {
				root.Keywords["subresources"] = decodeSchema(t, toJSON(version.Subresources))
			}
			all.Children[crd.Spec.Names.Kind+"/"+version.Name] = root
		}
	}
	return all
}

// formatPinned returns the content of pinnedFile.
func formatPinned(all schemaNode) string {
	var out strings.Builder

	// Types such as placements and volumes occur dozens of times, so each set of subfields is written only once.
	firstPath := map[string]string{}

	var writeChildren func(parentPath string, parent schemaNode)
	writeChildren = func(parentPath string, parent schemaNode) {
		for _, suffix := range slices.Sorted(maps.Keys(parent.Children)) {
			path, node := parentPath+suffix, parent.Children[suffix]
			subfields := toJSON(node.Children)
			if first, written := firstPath[subfields]; written && len(node.Children) > 0 {
				fmt.Fprintf(&out, "%s\t%s\t%s\n", path, toJSON(node.Keywords), first)
				continue
			}

			firstPath[subfields] = path
			fmt.Fprintf(&out, "%s\t%s\n", path, toJSON(node.Keywords))
			writeChildren(path, node)
		}
	}
	writeChildren("", all)
	return out.String()
}

// readPinned is the inverse of formatPinned.
func readPinned(t *testing.T) schemaNode {
	t.Helper()
	text, err := os.ReadFile(pinnedFile)
	if err != nil {
		t.Fatalf("reading the pinned CRDs: %v", err)
	}

	nodes := map[string]schemaNode{"": {Children: map[string]schemaNode{}}}
	for line := range strings.Lines(string(text)) {
		columns := strings.Split(strings.TrimSpace(line), "\t")
		node := schemaNode{Children: map[string]schemaNode{}}
		if len(columns) < 2 || json.Unmarshal([]byte(columns[1]), &node.Keywords) != nil {
			t.Fatalf("%s has the line %q, want a path, a tab and a JSON object", pinnedFile, line)
		}
		if len(columns) > 2 {
			// The third column names an earlier field with the same subfields.
			node.Children = nodes[columns[2]].Children
		}

		// The last element of the path is the key under which the parent has this field.
		path := columns[0]
		cut := max(0, strings.LastIndexAny(path, ".[{"))
		parent, found := nodes[path[:cut]]
		if !found || node.Children == nil {
			t.Fatalf("%s has the line %q, want it to come after the fields that it refers to", pinnedFile, line)
		}
		parent.Children[path[cut:]] = node
		nodes[path] = node
	}
	return nodes[""]
}

// decodeSchema decodes YAML or JSON. All numbers become float64, as they do in readPinned.
func decodeSchema(t *testing.T, text string) map[string]any {
	t.Helper()
	var decoded map[string]any
	if err := yaml.Unmarshal([]byte(text), &decoded); err != nil {
		t.Fatalf("decoding a schema: %v", err)
	}
	return decoded
}

// toJSON encodes values that came from JSON or from a CRD, which cannot fail.
func toJSON(value any) string {
	text, err := json.Marshal(value)
	if err != nil {
		panic(err)
	}
	return string(text)
}
