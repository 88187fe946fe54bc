package migrate

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"

	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/sets"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
)

// untyped holds what is read without Go types, which would drop the fields that Castellan does not know.
type untyped struct {
	// crds are the live CRDs of Castellan's API groups, and resources their objects in all namespaces.
	crds, resources []*unstructured.Unstructured
	// monitors are the ServiceMonitors that Rook has created for Ceph.
	monitors []*unstructured.Unstructured
	// helmReleases are those of Flux that have installed the charts. One that is missing is nil.
	helmReleases map[kit.Key]*unstructured.Unstructured
	// openShift is true if the cluster has a CRD of the group security.openshift.io.
	openShift bool
}

// ownCRDs returns Castellan's CRDs by name.
var ownCRDs = sync.OnceValue(func() map[string]object {
	crds := map[string]object{}
	files, _ := operatorChart.Glob("definitions/*.yaml") // the pattern is valid
	for file := range files {
		crd := decode[object](operatorChart.Get(file))
		crds[valueAt[string](crd, "metadata", "name")] = crd
	}
	return crds
})

// storedKind returns the kind that a CRD defines, in its storage version, and the schema of that version.
func storedKind(crd object) (schema.GroupVersionKind, object) {
	kind := schema.GroupVersionKind{Group: valueAt[string](crd, "spec", "group"), Kind: valueAt[string](crd, "spec", "names", "kind")}
	for _, version := range valueAt[[]any](crd, "spec", "versions") {
		if valueAt[bool](version, "storage") {
			kind.Version = valueAt[string](version, "name")
			return kind, valueAt[object](version, "schema", "openAPIV3Schema")
		}
	}
	return kind, nil
}

// listKind returns the objects of a kind, and none if the cluster does not serve it.
func listKind(ctx context.Context, c client.Reader, kind schema.GroupVersionKind, opts ...client.ListOption) (objects []*unstructured.Unstructured, err error) {
	list := &unstructured.UnstructuredList{}
	list.SetGroupVersionKind(kind.GroupVersion().WithKind(kind.Kind + "List"))
	if err := c.List(ctx, list, opts...); err != nil && !meta.IsNoMatchError(err) {
		return nil, fmt.Errorf("listing %s: %w", kind.Kind, err)
	}

	for i := range list.Items {
		objects = append(objects, &list.Items[i])
	}
	return objects, nil
}

// lookupKind returns an object, or nil if it or its kind does not exist.
func lookupKind(ctx context.Context, c client.Reader, apiVersion, kind string, key kit.Key) (*unstructured.Unstructured, error) {
	u := &unstructured.Unstructured{Object: object{"apiVersion": apiVersion, "kind": kind}}
	found, err := kube.Get(ctx, c, key, u)
	if err != nil && !meta.IsNoMatchError(err) {
		return nil, err
	}
	if !found {
		return nil, nil
	}
	return u, nil
}

func (in *Installation) readUntyped(ctx context.Context, c client.Reader) (found untyped, err error) {
	// The kinds to list are Castellan's own, and any others that the cluster has in the same API groups.
	var kinds []schema.GroupVersionKind
	groups := sets.New[string]()
	for _, name := range sets.List(sets.KeySet(ownCRDs())) {
		kind, _ := storedKind(ownCRDs()[name])
		kinds = append(kinds, kind)
		groups.Insert(kind.Group)
	}

	crds, err := listKind(ctx, c, schema.FromAPIVersionAndKind("apiextensions.k8s.io/v1", "CustomResourceDefinition"))
	if err != nil {
		return found, err
	}
	for _, crd := range crds {
		kind, _ := storedKind(crd.Object)
		found.openShift = found.openShift || kind.Group == "security.openshift.io"
		if !groups.Has(kind.Group) {
			continue
		}
		found.crds = append(found.crds, crd)
		if ownCRDs()[crd.GetName()] == nil {
			kinds = append(kinds, kind)
		}
	}

	for _, kind := range kinds {
		objects, err := listKind(ctx, c, kind)
		if err != nil {
			return found, err
		}
		found.resources = append(found.resources, objects...)
	}

	for _, cl := range in.objectsOf[*cephv1.CephCluster]("") {
		for _, name := range []string{"rook-ceph-mgr", "rook-ceph-exporter"} {
			monitor, err := lookupKind(ctx, c, "monitoring.coreos.com/v1", "ServiceMonitor", kit.Key{Namespace: cl.Namespace, Name: name})
			if err != nil {
				return found, err
			}
			if monitor != nil {
				found.monitors = append(found.monitors, monitor)
			}
		}
	}

	found.helmReleases, err = in.readHelmReleases(ctx, c)
	return found, err
}

// checkPruned names the live fields that the API server drops once it has Castellan's CRDs, and the resources of unknown kinds.
func (in *Installation) checkPruned(f *findings) {
	schemas := map[schema.GroupKind]object{}
	for _, crd := range ownCRDs() {
		kind, fields := storedKind(crd)
		schemas[kind.GroupKind()] = fields
	}

	for _, u := range in.untyped.resources {
		known := schemas[u.GroupVersionKind().GroupKind()]
		if known == nil {
			f.warn(u, "Castellan does not know this kind, so nothing will reconcile or finalize it")
			continue
		}

		// These three fields are never pruned, so they are blanked.
		content := merge(u.Object, object{"apiVersion": nil, "kind": nil, "metadata": nil})
		if pruned := prunedFields("", content, known); len(pruned) > 0 {
			f.warn(u, "Castellan's CRD lacks these fields, so they are lost: %s", strings.Join(pruned, ", "))
		}
	}
}

// prunedFields returns the paths of the fields in value that the OpenAPI schema known does not keep. path is that of value
// itself. Fields with empty values are left out, because nothing is lost with them.
func prunedFields(path string, value any, known object) (pruned []string) {
	switch value := value.(type) {
	case []any:
		items := valueAt[object](known, "items")
		if items == nil {
			return nil // the schema keeps a value of any type
		}
		for i, entry := range value {
			pruned = append(pruned, prunedFields(fmt.Sprintf("%s[%d]", path, i), entry, items)...)
		}
	case object:
		keepsUnknown := valueAt[bool](known, "x-kubernetes-preserve-unknown-fields") || valueAt[bool](known, "additionalProperties")
		for _, key := range sets.List(sets.KeySet(value)) {
			at := strings.TrimPrefix(path+"."+key, ".")
			field := valueAt[object](known, "properties", key)
			if field == nil {
				field = valueAt[object](known, "additionalProperties")
			}

			switch {
			case field != nil:
				pruned = append(pruned, prunedFields(at, value[key], field)...)
			case !keepsUnknown && !isEmpty(value[key]):
				pruned = append(pruned, at)
			}
		}
	}
	return pruned
}

// isEmpty reports whether a value holds nothing. Rook writes such values for the fields that a user has not set.
func isEmpty(value any) bool {
	switch value := value.(type) {
	case []any:
		return len(value) == 0
	case object:
		for _, field := range value {
			if !isEmpty(field) {
				return false
			}
		}
		return true
	}
	return value == nil || value == ""
}

// checkServiceMonitors warns that Ceph's metrics get the label "cluster", which Rook 1.18 and older do not give them.
func (in *Installation) checkServiceMonitors(f *findings) {
	setsCluster := func(rule any) bool { return valueAt[string](rule, "targetLabel") == "cluster" }
	lacksCluster := func(endpoint any) bool {
		return !slices.ContainsFunc(valueAt[[]any](endpoint, "relabelings"), setsCluster)
	}

	for _, monitor := range in.untyped.monitors {
		if slices.ContainsFunc(valueAt[[]any](monitor.Object, "spec", "endpoints"), lacksCluster) {
			f.warn(monitor, "its series get the label cluster=%s and so become new series; that label takes precedence over an external label of the same name",
				monitor.GetNamespace())
		}
	}
}
