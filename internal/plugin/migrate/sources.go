package migrate

import (
	"cmp"
	"encoding/json"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/yaml"

	"github.com/castellan-storage/castellan/internal/plugin/manifest"
	"github.com/castellan-storage/castellan/internal/usertext"
)

// valuesSource is a plain values file, a HelmRelease, or one source of an Application.
type valuesSource struct {
	name string
	// chart and version are empty if the source does not name them.
	chart   chart
	version string
	values  object
	// plain is true for a values file, which is not a release. hint holds the names that a release goes by.
	plain bool
	hint  string
	// indirect names the inputs of the release that the file only refers to, such as valuesFrom. They are missing from values.
	indirect []string
}

// fluxVariable matches what Flux substitutes, and not the ${pvc.name} of StorageClass parameters.
var fluxVariable = regexp.MustCompile(`\$\{\w+([:=][^}]*)?\}`)

// readSources returns the sources in a file, and the names of its other Kubernetes objects.
func readSources(file string) (sources []valuesSource, others []string, _ error) {
	text, err := usertext.ReadFile(file)
	if err != nil {
		return nil, nil, err
	}
	documents, err := manifest.Split(text)
	if err != nil {
		return nil, nil, err
	}
	if len(documents) == 0 {
		return []valuesSource{{name: file, plain: true}}, nil, nil // "helm get values" prints null for a release without values
	}

	// A HelmRelease may come before the OCIRepository or HelmChart that names its chart.
	docs := make([]object, len(documents))
	chartOf := map[string]string{}
	for i, document := range documents {
		if json.Unmarshal(document, &docs[i]) != nil {
			return nil, nil, fmt.Errorf("document %d is not a map of keys and values", i+1)
		}
		chartOf[nameOf(docs[i])] = cmp.Or(valueAt[string](docs[i], "spec", "url"), valueAt[string](docs[i], "spec", "chart"))
	}

	for _, doc := range docs {
		switch {
		case doc["kind"] == "Application":
			found, err := applicationSources(doc)
			if err != nil {
				return nil, nil, err
			}
			sources = append(sources, found...)
		case doc["kind"] == "HelmRelease":
			sources = append(sources, helmReleaseSource(doc, chartOf))
		case doc["kind"] == nil || doc["apiVersion"] == nil:
			sources = append(sources, valuesSource{name: file, values: doc, plain: true})
		default:
			others = append(others, nameOf(doc))
		}
	}
	return sources, others, nil
}

// nameOf returns "Kind name".
func nameOf(doc object) string {
	return valueAt[string](doc, "kind") + " " + valueAt[string](doc, "metadata", "name")
}

// chartAt returns the chart that a name, a path or a URL ends with.
func chartAt(location string) chart {
	_, name := path.Split(strings.TrimRight(location, "/"))
	return chart(name)
}

// helmReleaseSource reads a HelmRelease. chartOf has the location of the chart that a chartRef leads to, by nameOf.
func helmReleaseSource(doc object, chartOf map[string]string) valuesSource {
	spec := valueAt[object](doc, "spec")
	template := valueAt[object](spec, "chart", "spec")
	ref := valueAt[string](spec, "chartRef", "kind") + " " + valueAt[string](spec, "chartRef", "name")
	s := valuesSource{
		name:     nameOf(doc),
		chart:    chartAt(cmp.Or(valueAt[string](template, "chart"), chartOf[ref])),
		version:  valueAt[string](template, "version"),
		values:   valueAt[object](spec, "values"),
		indirect: append(nonEmptyLists(spec, "valuesFrom", "postRenderers"), nonEmptyLists(template, "valuesFiles")...),
	}
	s.hint = valueAt[string](doc, "metadata", "namespace") + " " + s.name + " " + ref
	if variable := fluxVariable.FindString(fmt.Sprint(s.values)); variable != "" {
		s.indirect = append(s.indirect, "variables such as "+variable)
	}
	return s
}

func applicationSources(doc object) (sources []valuesSource, err error) {
	entries := valueAt[[]any](doc, "spec", "sources")
	if len(entries) == 0 {
		entries = []any{valueAt[object](doc, "spec", "source")}
	}

	for _, entry := range entries {
		helm := valueAt[object](entry, "helm")
		s := valuesSource{
			name:     nameOf(doc),
			hint:     nameOf(doc) + " " + valueAt[string](entry, "path"),
			chart:    chartAt(valueAt[string](entry, "chart")),
			version:  valueAt[string](entry, "targetRevision"),
			values:   valueAt[object](helm, "valuesObject"),
			indirect: nonEmptyLists(helm, "valueFiles", "parameters", "fileParameters"),
		}
		if folder := valueAt[string](entry, "path"); folder != "" {
			s.indirect = append(s.indirect, "the files in "+folder)
		}

		// Without valuesObject, the values may be YAML text in helm.values.
		if s.values == nil {
			text, _, err := unstructured.NestedString(helm, "values")
			if err != nil && helm["values"] != nil {
				return nil, err
			}
			if err := yaml.Unmarshal([]byte(text), &s.values); err != nil {
				return nil, err
			}
		}
		sources = append(sources, s)
	}
	return sources, nil
}

// aboutCeph matches the names of a release that may be for one of the charts.
var aboutCeph = regexp.MustCompile(`rook|ceph|castellan`)

// isOfOtherChart reports whether the source must not be merged. alone is true if its file has no other source, and named is the
// CHART of CHART=FILE, or "".
func (s valuesSource) isOfOtherChart(alone bool, named chart) bool {
	switch {
	case s.plain, slices.Contains(charts, s.chart), len(subchartValues(s.values)) > 0:
		return false
	case alone:
		return s.chart != "" && named == "" // CHART=FILE also suits a copy of the chart under another name
	}

	// Most charts share keys such as "resources", so among many releases the keys alone do not tell.
	return s.chart != "" || !aboutCeph.MatchString(s.hint)
}

// nonEmptyLists returns those of the keys whose lists have entries.
func nonEmptyLists(m object, keys ...string) []string {
	return slices.DeleteFunc(slices.Clone(keys), func(key string) bool { return len(valueAt[[]any](m, key)) == 0 })
}

// valueAt returns a field of nested maps, or the zero value if it is missing or has another type.
func valueAt[T any](value any, path ...string) T {
	for _, key := range path {
		m, _ := value.(object)
		value = m[key]
	}
	typed, _ := value.(T)
	return typed
}
