package operator

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	utilyaml "k8s.io/apimachinery/pkg/util/yaml"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube/lenient"
	"github.com/castellan-storage/castellan/internal/testing/envtestx"
	"github.com/castellan-storage/castellan/internal/testing/testlevel"
)

// manifests decodes the documents of the files in deploy/ that match pattern.
func manifests[T any](t testing.TB, pattern string) (all []*T) {
	files, _ := filepath.Glob(filepath.Join("..", "..", "deploy", pattern))
	for _, file := range files {
		raw, err := os.ReadFile(file)
		for d := utilyaml.NewYAMLOrJSONDecoder(bytes.NewReader(raw), 4096); err == nil; {
			var doc *T
			if err = d.Decode(&doc); doc != nil {
				all = append(all, doc)
			}
		}
		if !errors.Is(err, io.EOF) {
			t.Fatalf("%s: %v", file, err)
		}
	}
	return all
}

// looseServer returns an API server whose CRDs accept anything, and for each kind an object that does not
// decode, because the only field of its spec is a list of lists.
func looseServer(t testing.TB, namespace string) (s *envtestx.Server, broken []*unstructured.Unstructured) {
	s = &envtestx.Server{NoRepositoryCRDs: true, CRDs: manifests[apiextensionsv1.CustomResourceDefinition](t, "crds/*.yaml")}
	t.Cleanup(s.Stop)
	for _, crd := range s.CRDs {
		version := &crd.Spec.Versions[0]
		field := slices.Min(slices.Collect(maps.Keys(version.Schema.OpenAPIV3Schema.Properties["spec"].Properties)))
		version.Schema.OpenAPIV3Schema = &apiextensionsv1.JSONSchemaProps{Type: "object", XPreserveUnknownFields: new(true)}
		obj := tenantObject(namespace, crd.Spec.Group+"/"+version.Name, crd.Spec.Names.Kind, map[string]any{field: []any{[]any{}}})
		if crd.Spec.Scope == apiextensionsv1.ClusterScoped {
			obj.SetNamespace("")
		}
		broken = append(broken, obj)
	}
	return s, broken
}

// brokenField returns the name of the only field in the spec of one of looseServer's objects.
func brokenField(obj *unstructured.Unstructured) string {
	return slices.Collect(maps.Keys(obj.Object["spec"].(map[string]any)))[0]
}

// conditionsOf reads obj, and returns its conditions as text.
func conditionsOf(t testing.TB, c client.Client, obj *unstructured.Unstructured) (*unstructured.Unstructured, string) {
	now := obj.DeepCopy()
	if err := c.Get(t.Context(), client.ObjectKeyFromObject(obj), now); err != nil {
		t.Fatal(err)
	}
	conditions, _, _ := unstructured.NestedSlice(now.Object, "status", "conditions")
	return now, fmt.Sprint(conditions)
}

// An object may have been stored under a looser CRD, so that it does not decode. For every kind, the operator must name the
// field in the object's status, write nothing else to it, and go on with the other objects.
func TestUnreadableObjectsAffectOnlyThemselves(t *testing.T) {
	testlevel.Integration(t)
	const ns = "rook-ceph"
	loose, broken := looseServer(t, ns)
	c, ctx := loose.Client(t, scheme()), t.Context()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	const present, absent = true, false
	awaitCondition := func(obj *unstructured.Unstructured, text string, want bool) {
		t.Helper()
		eventually(t, kit.Name(obj), func() error {
			if _, got := conditionsOf(t, c, obj); strings.Contains(got, text) != want {
				return fmt.Errorf("the conditions are %s, want them to contain %q: %t", got, text, want)
			}
			return nil
		})
	}
	setField := func(obj *unstructured.Unstructured, value string) {
		t.Helper()
		check(c.Patch(ctx, obj.DeepCopy(), client.RawPatch(types.MergePatchType, fmt.Appendf(nil, `{"spec":{%q:%s}}`, brokenField(obj), value))))
	}

	// The broken objects exist before the operator starts.
	for _, name := range []string{ns, "tenant"} {
		check(c.Create(ctx, &corev1.Namespace{Name: name}))
	}
	for _, obj := range broken {
		check(c.Create(ctx, obj.DeepCopy()))
	}
	t.Setenv("CASTELLAN_IMAGE", "castellan:test")
	start(t, flags{
		kubeconfig: envtestx.Kubeconfig(t, loose.Config(t)), namespace: ns, controllers: "all", log: logOf(t), health: "0", metrics: metricsOptions{address: "0"},
	})
	for _, obj := range broken {
		awaitCondition(obj, "spec."+brokenField(obj), present)
		if now, _ := conditionsOf(t, c, obj); now.GetGeneration() != 1 || len(now.GetFinalizers())+len(now.GetAnnotations()) > 0 {
			t.Errorf("more than the status was written: %v", now)
		}
	}

	// More objects arrive while it runs. The child is valid, but its CephCluster is not.
	unquoted := claimWith("tenant", int64(1000))
	huge := claimWith("tenant", strings.Repeat("1", lenient.MaxSize))
	child := userWith(ns, "1G")
	huge.SetName("huge")
	child.SetName("child")
	check(errors.Join(c.Create(ctx, huge), c.Create(ctx, unquoted), c.Create(ctx, child)))
	awaitCondition(huge, "spec.additionalConfig: must be smaller", present)
	awaitCondition(unquoted, "StorageClassNotFound", present)
	awaitCondition(child, "CephCluster rook-ceph/x is invalid: spec.", present) // not ClusterNotFound, which would release it
	check(c.Delete(ctx, huge))

	// Removing the field ends the report.
	for _, obj := range broken {
		setField(obj, "null")
	}
	for _, obj := range broken {
		awaitCondition(obj, "until this is corrected", absent)
	}

	// The pool has a finalizer by now. If it breaks again, its deletion waits for the correction.
	pool := broken[slices.IndexFunc(broken, func(obj *unstructured.Unstructured) bool { return obj.GetKind() == "CephBlockPool" })]
	setField(pool, "[[]]")
	check(c.Delete(ctx, pool))
	awaitCondition(pool, "the deletion waits until this is corrected", present)
	setField(pool, "null")
	eventually(t, "the deletion", func() error {
		if err := c.Get(ctx, client.ObjectKeyFromObject(pool), pool); !apierrors.IsNotFound(err) {
			return fmt.Errorf("%v: %w", pool, err)
		}
		return nil
	})
}
