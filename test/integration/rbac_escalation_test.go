package integration

import (
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/testing/envtestx"
)

// No ServiceAccount of a daemon or Job may gain the rights of the operator, nor the operator those of
// the control plane.
func TestNoAccountEscalates(t *testing.T) {
	admin := install(t, "common.yaml", "bucket-claims.yaml", "operator.yaml")
	ctx := t.Context()
	deployment := &appsv1.Deployment{ObjectMeta: metaInRookCeph("rook-ceph-operator")}
	if err := admin.Get(ctx, client.ObjectKeyFromObject(deployment), deployment); err != nil {
		t.Fatal(err)
	}
	pod := &corev1.Pod{ObjectMeta: metaInRookCeph("rook-ceph-operator-abc"), Spec: deployment.Spec.Template.Spec}
	report := &corev1.ConfigMap{ObjectMeta: metaInRookCeph("rook-ceph-osd-node2-status")}
	for _, obj := range []client.Object{pod, report} {
		if err := admin.Create(ctx, obj); err != nil {
			t.Fatal(err)
		}
	}

	// A token that is bound to a pod names its node.
	cfg := server.Config(t)
	cfg.Impersonate = rest.ImpersonationConfig{
		UserName: "system:serviceaccount:rook-ceph:rook-ceph-osd", Groups: []string{"system:serviceaccounts", "system:authenticated"},
		Extra: map[string][]string{"authentication.kubernetes.io/node-name": {"node1"}},
	}
	node1 := envtestx.NewClient(t, cfg, scheme(t))
	for range 600 { // until the admission policy is in force
		if node1.Create(ctx, &corev1.ConfigMap{ObjectMeta: metaInRookCeph("other")}, client.DryRunAll) != nil {
			break
		}
		time.Sleep(100 * time.Millisecond)
	}

	t.Run("node1 writes the report of node2", func(t *testing.T) {
		if node1.Patch(ctx, report, mergePatch(`{"data":{"osds":"[]"}}`)) == nil {
			t.Error("the API server allows it, want it refused")
		}
	})
	t.Run("the mgr replaces the image of the operator's pod", func(t *testing.T) {
		pod.Spec.Containers[0].Image = "example.com/other"
		if clientAs(t, "rook-ceph-mgr").Update(ctx, pod) == nil {
			t.Error("the API server allows it, want it refused")
		}
	})
	t.Run("the purge Job rewrites the operator's Deployment", func(t *testing.T) {
		patch := mergePatch(`{"spec":{"template":{"spec":{"containers":[{"name":"x","image":"example.com/other"}]}}}}`)
		if clientAs(t, "rook-ceph-purge-osd").Patch(ctx, deployment, patch) == nil {
			t.Error("the API server allows it, want it refused")
		}
	})
	t.Run("the operator requests and reads a token of kube-system", func(t *testing.T) {
		operator, token := clientAs(t, "rook-ceph-system"), &corev1.Secret{Type: corev1.SecretTypeServiceAccountToken,
			Namespace: "kube-system", Name: "token", Annotations: map[string]string{corev1.ServiceAccountNameKey: "clusterrole-aggregation-controller"}}
		if operator.Create(ctx, token) == nil && operator.Get(ctx, client.ObjectKeyFromObject(token), token) == nil {
			t.Error("the API server allows it, want it refused")
		}
	})
}
