package migrate

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path"
	"strings"
	"text/template"

	"github.com/Masterminds/sprig/v3"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/sets"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	"github.com/castellan-storage/castellan/deploy"

	"github.com/castellan-storage/castellan/internal/plugin/manifest"
)

// This file renders Castellan's embedded Helm charts with Go's templates and stand-ins for Helm's objects and functions,
// so that the check can tell what a chart would do with the user's values.

// object is a YAML map.
type object = map[string]any

// chart is the name of a chart in deploy/charts. Its templates call Get as .Files.Get.
type chart string

const (
	operatorChart chart = "rook-ceph"
	clusterChart  chart = "rook-ceph-cluster"
	driversChart  chart = "ceph-csi-drivers"
)

var charts = []chart{operatorChart, clusterChart, driversChart}

// Get returns a file of the chart. Like Helm, it returns "" for one that is missing.
func (c chart) Get(name string) string {
	b, _ := fs.ReadFile(deploy.Charts, path.Join("charts", string(c), name))
	return string(b)
}

// Glob returns the matching files of the chart as the keys of a map.
func (c chart) Glob(pattern string) (object, error) {
	dir := "charts/" + string(c) + "/"
	files, err := fs.Glob(deploy.Charts, dir+pattern)
	found := object{}
	for _, file := range files {
		found[strings.TrimPrefix(file, dir)] = true
	}
	return found, err
}

// helmRelease is what the templates see of a release and its cluster. Without a client they see what
// they see under `helm template`. They call Has as .Capabilities.APIVersions.Has.
type helmRelease struct {
	name, namespace string
	client          client.Client
	// noLookup hides the cluster's objects but not its kinds, as Argo CD does.
	noLookup bool
}

// Has reports whether the cluster serves "group/version/Kind".
func (r helmRelease) Has(kind string) (bool, error) {
	if r.client == nil {
		return false, nil
	}

	if kind == "security.openshift.io/v1" { // the only API version that the charts ask for without a kind
		kind += "/SecurityContextConstraints"
	}

	gvk := schema.FromAPIVersionAndKind(path.Dir(kind), path.Base(kind))
	_, err := r.client.RESTMapper().RESTMapping(gvk.GroupKind(), gvk.Version)
	if meta.IsNoMatchError(err) {
		return false, nil
	}
	return err == nil, err
}

// lookup implements Helm's function of that name. An empty name lists the kind, and a missing object is an empty map.
func (r helmRelease) lookup(ctx context.Context, apiVersion, kind, namespace, name string) (object, error) {
	if r.client == nil || r.noLookup {
		return object{}, nil
	}

	if name == "" {
		list := &unstructured.UnstructuredList{Object: object{"apiVersion": apiVersion, "kind": kind + "List"}}
		err := r.client.List(ctx, list, client.InNamespace(namespace))
		return list.UnstructuredContent(), err
	}

	u := &unstructured.Unstructured{Object: object{"apiVersion": apiVersion, "kind": kind}}
	if err := r.client.Get(ctx, client.ObjectKey{Namespace: namespace, Name: name}, u); err != nil {
		return object{}, client.IgnoreNotFound(err)
	}
	return u.Object, nil
}

// evaluation is what a chart makes of its values.
type evaluation struct {
	// refusals and warnings are the messages that Helm would print.
	refusals, warnings []string
	// values are merged with the defaults, and converted to their types.
	values object

	// templates has the chart's helpers, and root is the data that they see as ".".
	templates *template.Template
	root      object
}

// query renders a template in the chart's context, and decodes the resulting YAML.
func (e evaluation) query(target any, text string) error {
	t, err := e.templates.New("query").Parse(text)
	if err != nil {
		return err
	}

	var b strings.Builder
	if err := t.Execute(&b, e.root); err != nil {
		return err
	}
	return yaml.Unmarshal([]byte(b.String()), target)
}

// render returns the objects of the chart c, even if the chart refuses its values. e must be an evaluation of c.
func (e evaluation) render(c chart) (objects []*unstructured.Unstructured, err error) {
	// Every template fails if there are refusals, so clear them.
	valueAt[object](e.root, "castellan")["refusals"] = object{}
	files, err := fs.Glob(deploy.Charts, "charts/"+string(c)+"/templates/*.yaml")
	if err != nil {
		return nil, err
	}

	for _, file := range files {
		if _, err := e.templates.ParseFS(deploy.Charts, file); err != nil {
			return nil, err
		}
		var b strings.Builder
		if err := e.templates.ExecuteTemplate(&b, path.Base(file), e.root); err != nil {
			return nil, err
		}

		documents, err := manifest.Split([]byte(strings.ReplaceAll(b.String(), "<no value>", "")))
		if err != nil {
			return nil, fmt.Errorf("decoding the output of %s: %w", file, err)
		}
		for _, document := range documents {
			objects = append(objects, &unstructured.Unstructured{Object: decode[object](string(document))})
		}
	}
	return objects, nil
}

// check evaluates the chart with the values. It runs the chart's own template castellan.check, which validates the values
// and stores its refusals and warnings below .castellan.
func (c chart) check(ctx context.Context, release helmRelease, values object) (evaluation, error) {
	t := template.New("").Option("missingkey=zero")
	t.Funcs(sprig.HermeticTxtFuncMap()).Funcs(helmFuncs(t)).Funcs(template.FuncMap{
		"lookup": func(apiVersion, kind, namespace, name string) (object, error) {
			return release.lookup(ctx, apiVersion, kind, namespace, name)
		},
	})

	if _, err := t.ParseFS(deploy.Charts, "charts/"+string(c)+"/templates/_*.tpl"); err != nil {
		return evaluation{}, fmt.Errorf("loading the chart %s: %w", c, err)
	}

	// The chart refuses Rook's image, and has no default. The migration itself sets the image, so it is no fault of the user's values.
	if c == operatorChart {
		values = merge(values, object{"image": object{"repository": "castellan", "tag": "set-by-the-migration"}})
	}

	// A cluster that is being migrated keeps Rook's default disks, so its values need not select any. The chart may not see that.
	if c == clusterChart && release.client == nil {
		values = merge(object{"cephClusterSpec": object{"storage": object{"useAllDevices": true}}}, values)
	}

	metadata := decode[object](c.Get("Chart.yaml"))
	root := object{
		"Values": merge(decode[object](c.Get("values.yaml")), values), "Files": c,
		"Chart":   object{"Name": string(c), "Version": metadata["version"], "AppVersion": metadata["appVersion"], "Sources": metadata["sources"], "IsRoot": true},
		"Release": object{"Name": release.name, "Namespace": release.namespace, "IsUpgrade": release.client != nil, "Service": "Helm"},
		// The check is about the values, so it claims a version of Kubernetes that passes any minimum. Helm checks the real one.
		"Capabilities": object{"APIVersions": release, "KubeVersion": object{"Version": "v2.0.0"}},
	}

	if err := t.ExecuteTemplate(&strings.Builder{}, "castellan.check", root); err != nil {
		return evaluation{}, fmt.Errorf("checking the values of the chart %s: %w", c, err)
	}

	messages := func(set string) []string {
		m, _, _ := unstructured.NestedFieldNoCopy(root, "castellan", set)
		found, _ := m.(object)
		return sets.List(sets.KeySet(found))
	}
	clean, _ := root["Values"].(object)
	return evaluation{refusals: messages("refusals"), warnings: messages("warnings"), values: clean, templates: t, root: root}, nil
}

// helmFuncs returns the functions that Helm adds to Sprig's.
func helmFuncs(t *template.Template) template.FuncMap {
	return template.FuncMap{
		"include": func(name string, data any) (string, error) {
			var b strings.Builder
			err := t.ExecuteTemplate(&b, name, data)
			return b.String(), err
		},
		"tpl": func(text string, data any) (string, error) {
			var b strings.Builder
			inner, err := t.New("tpl").Parse(text)
			if err == nil {
				err = inner.Execute(&b, data)
			}
			return strings.ReplaceAll(b.String(), "<no value>", ""), err
		},
		"required": func(message string, v any) (any, error) {
			if v == nil || v == "" {
				return nil, errors.New(message)
			}
			return v, nil
		},
		"toYaml": func(v any) (string, error) {
			b, err := yaml.Marshal(v)
			return strings.TrimSuffix(string(b), "\n"), err
		},
		"fromYaml": decode[object], "fromYamlArray": decode[[]any], "fromJsonArray": decode[[]any],
		"fromJson": func(text string) (m object, err error) {
			err = json.Unmarshal([]byte(text), &m)
			return m, err
		},
	}
}

// decode parses YAML that is part of a chart or that a template wrote.
func decode[T object | []any](text string) (v T) {
	_ = yaml.Unmarshal([]byte(text), &v) // Helm goes on as well
	return v
}

// merge overlays maps as Helm does, except that a null stays in the result. The charts remove such keys themselves.
func merge(base, over object) object {
	out := object{}
	maps.Copy(out, base)
	for key, value := range over {
		if m, ok := value.(object); ok {
			if below, ok := out[key].(object); ok {
				value = merge(below, m)
			}
		}
		out[key] = value
	}
	return out
}
