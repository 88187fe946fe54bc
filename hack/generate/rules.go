package main

import (
	"bytes"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"sigs.k8s.io/yaml"
)

const rulesIntro = `# Immutable fields

The API server refuses a change of these fields. The CRDs have the validation rules of Rook and ceph-csi-operator, and no others.
The operator [refuses some further edits](differences.md#what-the-operator-refuses).

<!-- This page is generated from the CRDs by "make generate". -->

| Kind | Fields |
|---|---|
`

// writeRules generates the reference page of the fields that the CRDs make immutable.
func writeRules(root string) error {
	files, err := filepath.Glob(filepath.Join(root, "deploy", "crds", "*.yaml"))
	if err != nil {
		return fmt.Errorf("listing the CRDs: %w", err)
	}
	slices.Sort(files)
	var page bytes.Buffer
	page.WriteString(rulesIntro)
	for _, file := range files {
		raw, err := os.ReadFile(file)
		if err != nil {
			return fmt.Errorf("reading a CRD: %w", err)
		}
		var crd node
		if err := yaml.Unmarshal(raw, &crd); err != nil {
			return fmt.Errorf("decoding %s: %w", file, err)
		}
		names, err := at(crd, "spec", "names")
		if err != nil {
			return err
		}
		spec, _ := crd["spec"].(node)
		versions, _ := spec["versions"].([]any)
		var fields []string
		for _, v := range versions {
			version, _ := v.(node)
			schema, err := at(version, "schema", "openAPIV3Schema")
			if err != nil {
				return err
			}
			fields = append(fields, immutableFields("", schema)...)
		}
		if len(fields) == 0 {
			continue
		}
		fmt.Fprintf(&page, "| %v | `%s` |\n", names["kind"], strings.Join(fields, "`, `"))
	}
	out := filepath.Join(root, "docs", "reference", "rules.md")
	if err := os.WriteFile(out, page.Bytes(), 0o644); err != nil {
		return fmt.Errorf("writing the page of rules: %w", err)
	}
	return nil
}

// immutableFields returns the sorted paths of the fields in a schema that a CEL rule keeps from changing.
func immutableFields(path string, schema node) []string {
	var fields []string
	rules, _ := schema["x-kubernetes-validations"].([]any)
	for _, r := range rules {
		if rule, _ := r.(node); rule["rule"] == "self == oldSelf" {
			fields = append(fields, path)
		}
	}

	properties, _ := schema["properties"].(node)
	for _, name := range slices.Sorted(maps.Keys(properties)) {
		if child, ok := properties[name].(node); ok {
			fields = append(fields, immutableFields(strings.TrimPrefix(path+"."+name, "."), child)...)
		}
	}
	if items, ok := schema["items"].(node); ok {
		fields = append(fields, immutableFields(path+"[]", items)...)
	}
	if values, ok := schema["additionalProperties"].(node); ok {
		fields = append(fields, immutableFields(path+"{}", values)...)
	}
	return fields
}
