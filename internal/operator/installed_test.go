package operator

import (
	"errors"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	"github.com/castellan-storage/castellan/internal/controller"
	"github.com/castellan-storage/castellan/internal/controller/csi/store"
	"github.com/castellan-storage/castellan/internal/testing/testlevel"
)

// fakeMapper holds the error of the lookup of each kind. A kind without an entry is installed.
type fakeMapper map[string]error

func (f fakeMapper) RESTMapping(gk schema.GroupKind, _ ...string) (*meta.RESTMapping, error) {
	return nil, f[gk.Kind]
}

func TestMissingKindsDisableOnlyTheirControllers(t *testing.T) {
	all := controllers(controller.Deps{}, store.Direct(nil, nil))
	for kind, disabled := range map[string]func(entry) bool{
		"Driver":                   isCSI,
		"ClientProfileReplication": isCSI,
		"CephNVMeOFGateway":        func(e entry) bool { return e.name == "cephnvmeofgateway" },
	} {
		got, missing, err := runnable(fakeMapper{kind: &meta.NoKindMatchError{}}, scheme(), all)
		want := slices.DeleteFunc(slices.Clone(all), disabled)
		if err != nil || len(missing) != 1 || missing[0].Kind != kind || !slices.Equal(controllerNames(got), controllerNames(want)) {
			t.Errorf("without %s: running %v, missing %v, error %v; want %v running and only that kind missing",
				kind, controllerNames(got), missing, err, controllerNames(want))
		}
	}

	if _, _, err := runnable(fakeMapper{"ClientProfile": errors.New("timeout")}, scheme(), all); err == nil {
		t.Error("a failed lookup was ignored, want its error")
	}
}

// Without the kinds of csi.ceph.io the operator runs all else, and starts the CSI
// controllers when they are installed.
func TestWithoutCSIKinds(t *testing.T) {
	testlevel.Integration(t)
	const ns = "without-csi"
	c := server.Client(t, scheme())
	ctx := t.Context()
	if err := c.Create(ctx, &corev1.Namespace{Name: ns}); err != nil {
		t.Fatal(err)
	}

	// Remove one CRD of CSI. The other tests share the API server, so it is reinstalled even if this test fails.
	crd := &unstructured.Unstructured{}
	crd.SetGroupVersionKind(schema.GroupVersionKind{Group: "apiextensions.k8s.io", Version: "v1", Kind: "CustomResourceDefinition"})
	key := types.NamespacedName{Name: "clientprofilereplications.csi.ceph.io"}
	if err := c.Get(ctx, key, crd); err != nil {
		t.Fatal(err)
	}
	crdCopy := &unstructured.Unstructured{Object: map[string]any{"apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition",
		"metadata": map[string]any{"name": key.Name}, "spec": crd.DeepCopy().Object["spec"]}}
	if err := c.Delete(ctx, crd); err != nil {
		t.Fatal(err)
	}

	reinstalled := false
	reinstallCRD := func() {
		if !reinstalled {
			reinstalled = true
			if err := c.Create(ctx, crdCopy); err != nil {
				t.Error(err)
			}
		}
	}
	defer reinstallCRD()
	eventually(t, "the CRD is gone", func() error {
		if err := c.Get(ctx, key, &unstructured.Unstructured{Object: map[string]any{"apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition"}}); !apierrors.IsNotFound(err) {
			return errors.New("still there")
		}
		return nil
	})

	// The operator becomes ready without it.
	t.Setenv("CASTELLAN_IMAGE", "castellan:test")
	t.Setenv(envCurrentOnly, "true")
	log := logOf(t)
	f := testFlags(t, ns)
	f.log = log
	stop := start(t, f)
	waitReady(t, f)
	if !strings.Contains(log.String(), "some CRDs are not installed") || !strings.Contains(log.String(), "ClientProfileReplication") {
		t.Fatalf("want a log line that names the missing CRD, got:\n%s", log.String())
	}

	// The first manager only migrates the state. The CRD must still be missing when the second one starts.
	eventually(t, "a second manager", func() error {
		if strings.Count(log.String(), "some CRDs are not installed") < 2 {
			return errors.New("it has not started")
		}
		return nil
	})

	// This profile refers to a connection that does not exist, so its phase becomes Failed once the CSI controllers run.
	profile := &csiv1.ClientProfile{Name: "p", Namespace: ns}
	profile.Spec.CephConnectionRef.Name = "none"
	if err := c.Create(ctx, profile); err != nil {
		t.Fatal(err)
	}
	reinstallCRD()
	eventually(t, "the CSI controllers work", func() error {
		if err := c.Get(ctx, client.ObjectKeyFromObject(profile), profile); err != nil {
			return err
		}
		if profile.Status.Phase != csiv1.ClientProfilePhaseFailed {
			return errors.New("the phase is " + profile.Status.Phase)
		}
		return nil
	})

	profile.Finalizers = nil
	if err := c.Update(ctx, profile); err != nil {
		t.Error(err)
	}
	stop()
	if !strings.Contains(log.String(), "restarting the manager: a missing CRD has been installed") {
		t.Error("the restart was not logged")
	}
}
