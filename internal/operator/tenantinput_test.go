package operator

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/wait"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	bucketv1alpha1 "github.com/castellan-storage/castellan/api/objectbucket/v1alpha1"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/testing/testlevel"
)

const (
	operatorNamespace = "rook-ceph"
	// reconcileTimeout is longer than a reconcile takes when no tenant disturbs the operator.
	reconcileTimeout = 25 * time.Second
)

// runDeployed runs all controllers with the default RBAC of deploy/, until the test ends.
func runDeployed(t *testing.T, c client.Client) *lockedBuffer {
	t.Helper()
	applyFile(t, c, "common.yaml")
	applyFile(t, c, "bucket-claims.yaml")
	t.Setenv("CASTELLAN_IMAGE", "castellan:test")
	f := testFlags(t, operatorNamespace)
	log := logOf(t)
	f.kubeconfig = serviceAccountKubeconfig(t, c, operatorNamespace, "rook-ceph-system")
	f.log = log
	f.leaderElection = false
	start(t, f)
	waitReady(t, f)
	return log
}

// createUntilEnd creates an object, and deletes it at the end of the test, whatever its finalizers.
func createUntilEnd(t *testing.T, c client.Client, obj client.Object) error {
	err := c.Create(t.Context(), obj)
	if err == nil {
		t.Cleanup(func() {
			_ = c.Patch(context.Background(), obj, client.RawPatch("application/merge-patch+json", []byte(`{"metadata":{"finalizers":null}}`)))
			_ = c.Delete(context.Background(), obj)
		})
	}
	return err
}

// within reports whether done becomes true within reconcileTimeout.
func within(t *testing.T, done func() bool) bool {
	began := time.Now()
	err := wait.PollUntilContextTimeout(t.Context(), 100*time.Millisecond, reconcileTimeout, true, func(context.Context) (bool, error) { return done(), nil })
	t.Logf("waited %s", time.Since(began).Round(100*time.Millisecond))
	return err == nil
}

// firstTellingLine returns the first log line about a decoding error or about standing by, for a failure message.
func firstTellingLine(log *lockedBuffer) string {
	for line := range strings.Lines(log.String()) {
		if strings.Contains(line, "cannot unmarshal") || strings.Contains(line, "quantit") || strings.Contains(line, "standing by") {
			return fmt.Sprintf("%.500s", line)
		}
	}
	return ""
}

// newCluster creates a CephCluster in the operator's namespace, until the test ends.
func newCluster(t *testing.T, c client.Client) *cephv1.CephCluster {
	cl := &cephv1.CephCluster{
		Namespace: operatorNamespace, Name: "rook-ceph",
		Spec: cephv1.ClusterSpec{CephVersion: cephv1.CephVersionSpec{Image: "quay.io/ceph/ceph:v20.2.4"}, DataDirHostPath: "/var/lib/rook", Mon: cephv1.MonSpec{Count: 1}},
	}
	applyFile(t, c, "common.yaml")
	if err := createUntilEnd(t, c, cl); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = c.DeleteAllOf(context.Background(), &batchv1.Job{}, client.InNamespace(operatorNamespace), client.PropagationPolicy(metav1.DeletePropagationBackground))
	})
	return cl
}

// reconciled returns a check of whether the operator has added its finalizer to cl.
func reconciled(t *testing.T, c client.Client, cl *cephv1.CephCluster) func() bool {
	return func() bool {
		return c.Get(t.Context(), client.ObjectKeyFromObject(cl), cl) == nil && len(cl.Finalizers) > 0
	}
}

func tenantObject(namespace, apiVersion, kind string, spec map[string]any) *unstructured.Unstructured {
	return &unstructured.Unstructured{Object: map[string]any{
		"apiVersion": apiVersion, "kind": kind, "metadata": map[string]any{"namespace": namespace, "name": "x"}, "spec": spec,
	}}
}

// claimWith returns a bucket claim. Its Go type can decode maxObjects only if that is a string.
func claimWith(namespace string, maxObjects any) *unstructured.Unstructured {
	return tenantObject(namespace, "objectbucket.io/v1alpha1", "ObjectBucketClaim", map[string]any{
		"storageClassName": "none", "generateBucketName": "x", "additionalConfig": map[string]any{"maxObjects": maxObjects},
	})
}

func userWith(namespace, maxSize string) *unstructured.Unstructured {
	return tenantObject(namespace, "ceph.rook.io/v1", "CephObjectStoreUser", map[string]any{"store": "none", "quotas": map[string]any{"maxSize": maxSize}})
}

// Whatever the API server accepts in a tenant's namespace, a starting operator manages its CephCluster.
func TestTenantObjectCannotStopTheOperator(t *testing.T) {
	testlevel.Integration(t)
	c := server.Client(t, scheme())
	for _, tc := range []struct {
		name   string
		object func(namespace string) *unstructured.Unstructured
	}{
		{name: "valid claim", object: func(ns string) *unstructured.Unstructured { return claimWith(ns, "1000") }},
		{name: "claim with an unquoted number", object: func(ns string) *unstructured.Unstructured { return claimWith(ns, int64(1000)) }},
		{name: "user with a fractional exponent", object: func(ns string) *unstructured.Unstructured { return userWith(ns, "1e1.5") }},
	} {
		t.Run(tc.name, func(t *testing.T) {
			if err := createUntilEnd(t, c, tc.object(server.Namespace(t))); err != nil {
				t.Logf("refused, which is fine: %v", err)
				return
			}
			cl := newCluster(t, c)
			if log := runDeployed(t, c); !within(t, reconciled(t, c, cl)) {
				t.Errorf("the CephCluster is not reconciled: %s", firstTellingLine(log))
			}
		})
	}
}

// A running operator goes on serving the claims of other tenants.
func TestTenantObjectCannotStopOtherClaims(t *testing.T) {
	testlevel.Integration(t)
	c := server.Client(t, scheme())
	log := runDeployed(t, c)
	newClaimGetsPhase := func(name string) bool {
		obc := &bucketv1alpha1.ObjectBucketClaim{
			Namespace: server.Namespace(t), Name: name,
			Spec: bucketv1alpha1.ObjectBucketClaimSpec{StorageClassName: "none", GenerateBucketName: name},
		}
		if err := createUntilEnd(t, c, obc); err != nil {
			t.Fatal(err)
		}
		return within(t, func() bool {
			return c.Get(t.Context(), client.ObjectKeyFromObject(obc), obc) == nil && obc.Status.Phase != ""
		})
	}

	if !newClaimGetsPhase("before") {
		t.Fatal("a claim gets no phase even before the invalid claim exists")
	}

	invalidClaimStored := createUntilEnd(t, c, claimWith(server.Namespace(t), int64(1000))) == nil
	if invalidClaimStored && !newClaimGetsPhase("after") {
		t.Errorf("another tenant's claim is ignored: %s", firstTellingLine(log))
	}
}

// Anyone may name a Deployment of their own like Rook's. Its ServiceAccount has no rights, and its pod
// need not even exist.
func TestTenantDeploymentIsNoFormerOperator(t *testing.T) {
	testlevel.Integration(t)
	c := server.Client(t, scheme())
	cl, log := newCluster(t, c), runDeployed(t, c)
	if !within(t, reconciled(t, c, cl)) {
		t.Fatal("the CephCluster is not reconciled")
	}

	labels := map[string]string{"a": "b"}
	decoy := &appsv1.Deployment{Namespace: server.Namespace(t), Name: "rook-ceph-operator", Spec: appsv1.DeploymentSpec{
		Selector: &metav1.LabelSelector{MatchLabels: labels},
		Template: corev1.PodTemplateSpec{ObjectMeta: metav1.ObjectMeta{Labels: labels}, Spec: corev1.PodSpec{
			Containers: []corev1.Container{{Name: "c", Image: "busybox", Args: []string{"echo", "ceph", "operator"}}},
		}},
	}}
	if err := createUntilEnd(t, c, decoy); err != nil {
		t.Fatal(err)
	}

	reportsConflict := func() bool {
		return c.Get(t.Context(), client.ObjectKeyFromObject(cl), cl) == nil && cephv1.FindCondition(cl.Status.Conditions, names.ConditionOperatorConflict) != nil
	}
	if within(t, reportsConflict) {
		t.Errorf("all controllers have stopped: %s", firstTellingLine(log))
	}
}
