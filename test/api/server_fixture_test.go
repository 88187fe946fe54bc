package api_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"testing"
	"time"

	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/validation/field"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/discovery"
	"k8s.io/client-go/discovery/cached/memory"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/restmapper"
	"sigs.k8s.io/controller-runtime/pkg/envtest"
)

// crdTimeout is how long the API server may take to apply a changed CRD.
const crdTimeout = 60 * time.Second

// server is a real API server with nothing in it.
type server struct {
	dynamic.Interface
	disco  discovery.DiscoveryInterface
	mapper *restmapper.DeferredDiscoveryRESTMapper
}

func startServer(t *testing.T) *server {
	t.Helper()
	env := &envtest.Environment{ControlPlaneStartTimeout: 2 * time.Minute, ControlPlaneStopTimeout: time.Minute}
	cfg, err := env.Start()
	if err != nil {
		t.Fatalf("starting an API server: %v", err)
	}
	t.Cleanup(func() {
		if err := env.Stop(); err != nil {
			t.Errorf("stopping the API server: %v", err)
		}
	})

	cfg.QPS, cfg.Burst = 500, 500
	client, err := dynamic.NewForConfig(cfg)
	if err != nil {
		t.Fatal(err)
	}
	disco, err := discovery.NewDiscoveryClientForConfig(cfg)
	if err != nil {
		t.Fatal(err)
	}
	return &server{Interface: client, disco: disco, mapper: restmapper.NewDeferredDiscoveryRESTMapper(memory.NewMemCacheClient(disco))}
}

func crdResource() schema.GroupVersionResource {
	return apiextensionsv1.SchemeGroupVersion.WithResource("customresourcedefinitions")
}

// applyCRD applies a CRD as `kubectl apply --server-side` does.
func (s *server) applyCRD(ctx context.Context, crd *apiextensionsv1.CustomResourceDefinition) error {
	out := crd.DeepCopy()
	out.SetGroupVersionKind(apiextensionsv1.SchemeGroupVersion.WithKind("CustomResourceDefinition"))
	out.Status = apiextensionsv1.CustomResourceDefinitionStatus{}
	obj, err := runtime.DefaultUnstructuredConverter.ToUnstructured(out)
	if err != nil {
		return err
	}
	unstructured.RemoveNestedField(obj, "status")
	unstructured.RemoveNestedField(obj, "metadata", "creationTimestamp")
	raw, err := json.Marshal(obj)
	if err != nil {
		return err
	}

	_, err = s.Resource(crdResource()).Patch(ctx, crd.Name, types.ApplyPatchType, raw,
		metav1.PatchOptions{FieldManager: "test", FieldValidation: metav1.FieldValidationStrict, Force: new(true)})
	return err
}

// installCRDs applies every CRD and waits until it is served.
func (s *server) installCRDs(ctx context.Context, t *testing.T, crds map[string]*apiextensionsv1.CustomResourceDefinition) {
	t.Helper()
	for plural, crd := range crds {
		if err := s.applyCRD(ctx, crd); err != nil {
			t.Fatalf("installing the CRD of %s: %v", plural, err)
		}
	}

	for plural, crd := range crds {
		err := wait.PollUntilContextTimeout(ctx, 100*time.Millisecond, crdTimeout, true, func(ctx context.Context) (bool, error) {
			got, err := s.Resource(crdResource()).Get(ctx, crd.Name, metav1.GetOptions{})
			if err != nil {
				return false, err
			}
			var typed apiextensionsv1.CustomResourceDefinition
			if err := runtime.DefaultUnstructuredConverter.FromUnstructured(got.Object, &typed); err != nil {
				return false, err
			}

			established := false
			for _, c := range typed.Status.Conditions {
				switch {
				case c.Type == apiextensionsv1.NonStructuralSchema && c.Status == apiextensionsv1.ConditionTrue,
					c.Type == apiextensionsv1.NamesAccepted && c.Status == apiextensionsv1.ConditionFalse:
					return false, fmt.Errorf("%s: %s", c.Type, c.Message)
				case c.Type == apiextensionsv1.Established:
					established = c.Status == apiextensionsv1.ConditionTrue
				}
			}
			return established, nil
		})
		if err != nil {
			t.Fatalf("waiting for %s to be served: %v", plural, err)
		}
	}
	s.mapper.Reset()
}

func (s *server) ensureNamespace(ctx context.Context, t *testing.T, name string) {
	t.Helper()
	ns := &unstructured.Unstructured{Object: map[string]any{
		"apiVersion": "v1", "kind": "Namespace", "metadata": map[string]any{"name": name},
	}}
	_, err := s.Resource(schema.GroupVersionResource{Version: "v1", Resource: "namespaces"}).Create(ctx, ns, metav1.CreateOptions{})
	if err != nil && !apierrors.IsAlreadyExists(err) {
		t.Fatalf("making the namespace %s: %v", name, err)
	}
}

// fieldErrors returns the field errors of a rejection, or err itself if it is not a validation
// error.
func fieldErrors(err error) (field.ErrorList, error) {
	if err == nil {
		return nil, nil
	}
	status, ok := errors.AsType[*apierrors.StatusError](err)
	if !ok || !apierrors.IsInvalid(err) {
		return nil, err
	}
	var out field.ErrorList
	for _, c := range status.Status().Details.Causes {
		out = append(out, &field.Error{Type: field.ErrorTypeInvalid, Field: c.Field, Detail: c.Message, BadValue: field.OmitValueType{}})
	}
	return out, nil
}

// gvr returns the resource under which the first version of a CRD is served.
func gvr(crd *apiextensionsv1.CustomResourceDefinition) schema.GroupVersionResource {
	return schema.GroupVersionResource{Group: crd.Spec.Group, Version: crd.Spec.Versions[0].Name, Resource: crd.Spec.Names.Plural}
}

// object builds an object of the CRD's kind. spec is YAML.
func object(t testing.TB, crd *apiextensionsv1.CustomResourceDefinition, name, spec string) *unstructured.Unstructured {
	t.Helper()
	obj := &unstructured.Unstructured{Object: objectWithSpec(t, spec)}
	obj.SetAPIVersion(crd.Spec.Group + "/" + crd.Spec.Versions[0].Name)
	obj.SetKind(crd.Spec.Names.Kind)
	obj.SetName(name)
	return obj
}
