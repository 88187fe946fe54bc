package compat

import (
	"encoding/json"
	"io/fs"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/castellan-storage/castellan/internal/names"
)

const repository = "../../"

// addDocumentedNames adds the names that do not belong to the plugin. Other tests keep the generated files that it reads current.
func addDocumentedNames(t *testing.T, all inventory) {
	addMatches := func(kind, path, pattern string) {
		_, generated, _ := strings.Cut(read(t, repository+path), "generated")
		for _, match := range regexp.MustCompile(pattern).FindAllStringSubmatch(generated, -1) {
			all.add(kind, "%s", match[1])
		}
	}
	const firstCell = "(?m)^\\| `([^`]+)` \\|"
	addMatches("key", "docs/reference/annotations.md", firstCell)
	addMatches("condition", "docs/reference/conditions.md", firstCell)

	for _, match := range regexp.MustCompile(`\balert: (\w+)`).FindAllStringSubmatch(read(t, repository+"deploy/monitoring/rules.yaml"), -1) {
		all.add("alert", "%s", match[1])
	}
	for _, component := range names.Components() {
		all.add("component", "status.components.%s", component)
	}
	for _, metric := range names.Metrics() {
		all.add("metric", "%s", metric.Name)
		for _, label := range metric.Labels {
			all.add("metric", "%s{%s}", metric.Name, label)
		}
	}

	addFiles(t, all)
	for _, chart := range []string{"rook-ceph", "rook-ceph-cluster", "ceph-csi-drivers"} {
		addValues(t, all, chart)
	}
}

// addFiles adds the manifests, examples and values files that users apply.
func addFiles(t *testing.T, all inventory) {
	for _, pattern := range []string{"*.yaml", "examples/*.*", "examples/*/*", "monitoring/*.*", "monitoring/*/*", "charts/*/values-*.yaml"} {
		paths, err := fs.Glob(os.DirFS(repository), "deploy/"+pattern)
		if err != nil {
			t.Fatal(err)
		}
		for _, path := range paths {
			all.add("file", "%s", path)
		}
	}
}

// definedElsewhere are the values whose fields are those of Kubernetes, or of a CRD, which TestCRDsStayCompatible pins.
var definedElsewhere = regexp.MustCompile(`(?i)^(spec|cephClusterSpec|.*affinity|resources|tolerations|.*securityContext|.*strategy|volumes|env)$`)

// addValues adds the values that a chart accepts, as in "rook-ceph monitoring.enabled".
func addValues(t *testing.T, all inventory, chart string) {
	var schema struct {
		Root  string
		Types map[string]struct {
			Fields map[string]string
			// Elem is the type of the items of a list, or of the values of a map.
			Elem string
		}
	}
	if err := json.Unmarshal([]byte(read(t, repository+"deploy/charts/"+chart+"/value-types.json")), &schema); err != nil {
		t.Fatal(err)
	}

	var walk func(path []string, typeID string)
	walk = func(path []string, typeID string) {
		valueType := schema.Types[typeID]
		if valueType.Elem != "" {
			walk(path, valueType.Elem)
		}
		for name, fieldType := range valueType.Fields {
			field := append(slices.Clip(path), name)
			all.add("value", "%s %s", chart, strings.Join(field, "."))
			if !definedElsewhere.MatchString(name) {
				walk(field, fieldType)
			}
		}
	}
	walk(nil, schema.Root)
}
