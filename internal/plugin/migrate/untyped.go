package migrate

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"k8s.io/apiextensions-apiserver/pkg/apis/apiextensions"
	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	structuralschema "k8s.io/apiextensions-apiserver/pkg/apiserver/schema"
	"k8s.io/apiextensions-apiserver/pkg/apiserver/schema/pruning"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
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
	// schemas are those of Castellan's CRDs.
	schemas map[schema.GroupKind]*structuralschema.Structural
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
	if err := c.List(ctx, list, opts...); kube.IgnoreUninstalled(err) != nil {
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
	if kube.IgnoreUninstalled(err) != nil {
		return nil, err
	}
	if !found {
		return nil, nil
	}
	return u, nil
}

func (in *Installation) readUntyped(ctx context.Context, c client.Reader) (found untyped, err error) {
	found.schemas, err = ownSchemas()
	if err != nil {
		return found, fmt.Errorf("reading Castellan's CRDs: %w", err)
	}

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

// ownSchemas returns the schemas of Castellan's kinds, in the form by which the API server prunes.
var ownSchemas = sync.OnceValues(func() (map[schema.GroupKind]*structuralschema.Structural, error) {
	schemas := map[schema.GroupKind]*structuralschema.Structural{}
	var errs []error
	for _, crd := range ownCRDs() {
		kind, fields := storedKind(crd)
		var v1 apiextensionsv1.JSONSchemaProps
		var internal apiextensions.JSONSchemaProps
		decodeErr := runtime.DefaultUnstructuredConverter.FromUnstructured(fields, &v1)
		convertErr := apiextensionsv1.Convert_v1_JSONSchemaProps_To_apiextensions_JSONSchemaProps(&v1, &internal, nil)
		structural, err := structuralschema.NewStructural(&internal)
		schemas[kind.GroupKind()] = structural
		errs = append(errs, decodeErr, convertErr, err)
	}
	return schemas, errors.Join(errs...)
})

// checkPruned names the live fields that the API server drops once it has Castellan's CRDs, and the resources of unknown kinds.
func (in *Installation) checkPruned(f *findings) {
	for _, u := range in.untyped.resources {
		known := in.untyped.schemas[u.GroupVersionKind().GroupKind()]
		if known == nil {
			f.warn(u, "Castellan does not know this kind, so nothing will reconcile or finalize it")
			continue
		}

		content := u.DeepCopy().Object
		dropEmpty(content)
		if pruned := pruning.PruneWithOptions(content, known, true, structuralschema.UnknownFieldPathOptions{TrackUnknownFieldPaths: true}); len(pruned) > 0 {
			f.warn(u, "Castellan's CRD lacks these fields, so they are lost: %s", strings.Join(pruned, ", "))
		}
	}
}

// dropEmpty deletes the fields of value that hold nothing, and reports whether nothing is left. Rook writes such fields for what
// a user has not set.
func dropEmpty(value any) (empty bool) {
	switch value := value.(type) {
	case []any:
		for _, entry := range value {
			dropEmpty(entry)
		}
		return len(value) == 0
	case object:
		maps.DeleteFunc(value, func(_ string, field any) bool { return dropEmpty(field) })
		return len(value) == 0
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
