package migrate

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"regexp"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	utilyaml "k8s.io/apimachinery/pkg/util/yaml"
	"sigs.k8s.io/yaml"
)

// valuesSource is a plain values file, a HelmRelease, or one source of an Application.
type valuesSource struct {
	name string
	// chart and version are empty if the source does not name them.
	chart   chart
	version string
	values  object
	// indirect names the inputs of the release that the file only refers to, such as valuesFrom. They are missing from values.
	indirect []string
}

// fluxVariable matches what Flux substitutes, and not the ${pvc.name} of StorageClass parameters.
var fluxVariable = regexp.MustCompile(`\$\{\w+([:=][^}]*)?\}`)

// readSources returns the sources in a YAML file. It skips Kubernetes objects other than HelmReleases and Applications.
func readSources(file string) (sources []valuesSource, err error) {
	data, err := os.ReadFile(file) //nolint:gosec // named by the user
	if err != nil {
		return nil, err
	}

	documents := utilyaml.NewYAMLToJSONDecoder(bytes.NewReader(data))
	for {
		var doc object
		err := documents.Decode(&doc)
		if errors.Is(err, io.EOF) {
			return sources, nil
		}
		if err != nil {
			return nil, err
		}

		switch {
		case doc["kind"] == "Application":
			found, err := applicationSources(doc)
			if err != nil {
				return nil, err
			}
			sources = append(sources, found...)
		case doc["kind"] == "HelmRelease":
			sources = append(sources, helmReleaseSource(doc))
		case doc["kind"] == nil || doc["apiVersion"] == nil:
			sources = append(sources, valuesSource{name: file, values: doc})
		}
	}
}

func helmReleaseSource(doc object) valuesSource {
	spec := valueAt[object](doc, "spec")
	template := valueAt[object](spec, "chart", "spec")
	s := valuesSource{
		name:     "HelmRelease " + valueAt[string](doc, "metadata", "name"),
		chart:    chart(valueAt[string](template, "chart")),
		version:  valueAt[string](template, "version"),
		values:   valueAt[object](spec, "values"),
		indirect: append(nonEmptyLists(spec, "valuesFrom", "postRenderers"), nonEmptyLists(template, "valuesFiles")...),
	}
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
			name:     "Application " + valueAt[string](doc, "metadata", "name"),
			chart:    chart(valueAt[string](entry, "chart")),
			version:  valueAt[string](entry, "targetRevision"),
			values:   valueAt[object](helm, "valuesObject"),
			indirect: nonEmptyLists(helm, "valueFiles", "parameters", "fileParameters"),
		}
		if path := valueAt[string](entry, "path"); path != "" {
			s.indirect = append(s.indirect, "the files in "+path)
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

// nonEmptyLists returns those of the keys whose lists have entries.
func nonEmptyLists(m object, keys ...string) (found []string) {
	for _, key := range keys {
		if len(valueAt[[]any](m, key)) > 0 {
			found = append(found, key)
		}
	}
	return found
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
