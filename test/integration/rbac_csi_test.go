package integration

import (
	"strings"
	"testing"

	authenticationv1 "k8s.io/api/authentication/v1"
	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// The drivers' accounts read the Secrets of their own namespace and of no other, and
// cannot act as anybody else.
func TestCSIPermissions(t *testing.T) {
	admin := install(t, "common.yaml", "csi/rbac/rbd.yaml", "csi/rbac/cephfs.yaml", "csi/rbac/nfs.yaml", "csi/rbac/nvmeof.yaml")
	other := server.Namespace(t)
	for _, obj := range []client.Object{
		&corev1.Secret{Name: "tenant", Namespace: other}, &corev1.Secret{ObjectMeta: metaInRookCeph("rook-csi-rbd-node")},
		&corev1.Secret{ObjectMeta: metaInRookCeph("rook-csi-cephfs-node")},
	} {
		if err := admin.Create(t.Context(), obj); err != nil {
			t.Fatal(err)
		}
	}

	ctx := t.Context()
	for _, account := range []string{"ceph-csi-rbd-ctrlplugin-sa", "ceph-csi-rbd-nodeplugin-sa", "ceph-csi-cephfs-ctrlplugin-sa", "ceph-csi-cephfs-nodeplugin-sa"} {
		plugin := clientAs(t, account)
		driver, part, _ := strings.Cut(strings.TrimPrefix(account, "ceph-csi-"), "-")
		if err := plugin.Get(ctx, client.ObjectKey{Namespace: rookNamespace, Name: "rook-csi-" + driver + "-node"}, &corev1.Secret{}); err != nil {
			t.Errorf("%s: reading the driver's Secret: %v", account, err)
		}
		if err := plugin.Get(ctx, client.ObjectKey{Namespace: rookNamespace, Name: "rook-ceph-mon"}, &corev1.Secret{}); part == "nodeplugin-sa" && !apierrors.IsForbidden(err) {
			t.Errorf("%s: reading the admin key: %v, want it forbidden", account, err)
		}

		token := &authenticationv1.TokenRequest{Spec: authenticationv1.TokenRequestSpec{Audiences: []string{"x"}}}
		forbidden := map[string]error{
			"reading a Secret elsewhere":    plugin.Get(ctx, client.ObjectKey{Namespace: other, Name: "tenant"}, &corev1.Secret{}),
			"listing Secrets":               plugin.List(ctx, &corev1.SecretList{}, client.InNamespace(rookNamespace)),
			"writing a Secret":              plugin.Create(ctx, &corev1.Secret{ObjectMeta: metaInRookCeph("x")}),
			"writing the configuration":     plugin.Create(ctx, &corev1.ConfigMap{ObjectMeta: metaInRookCeph("ceph-csi-config")}),
			"a token of another account":    plugin.SubResource("token").Create(ctx, &corev1.ServiceAccount{ObjectMeta: metaInRookCeph("rook-ceph-system")}, token),
			"making a pod":                  plugin.Create(ctx, &corev1.Pod{ObjectMeta: metaInRookCeph("x"), Spec: corev1.PodSpec{Containers: []corev1.Container{{Name: "x", Image: "x"}}}}),
			"deleting a node":               plugin.Delete(ctx, &corev1.Node{Name: "x"}),
			"making a binding to any role":  plugin.Create(ctx, &rbacv1.ClusterRoleBinding{Name: "x", RoleRef: rbacv1.RoleRef{APIGroup: rbacv1.GroupName, Kind: "ClusterRole", Name: "cluster-admin"}}),
			"reading Secrets of the system": plugin.List(ctx, &corev1.SecretList{}, client.InNamespace("kube-system")),
		}
		for what, err := range forbidden {
			if !apierrors.IsForbidden(err) {
				t.Errorf("%s: %s: %v, want it forbidden", account, what, err)
			}
		}
	}
}

// The operator can create the csi.ceph.io objects a CephCluster needs, and delete them, without which
// OwnerReferencesPermissionEnforcement would not let it change their owners.
func TestOperatorCSIPermissions(t *testing.T) {
	install(t, "common.yaml")
	operator := clientAs(t, "rook-ceph-system")
	ctx := t.Context()
	object := func(kind, name string, spec map[string]any) *unstructured.Unstructured {
		return &unstructured.Unstructured{Object: map[string]any{"apiVersion": "csi.ceph.io/v1", "kind": kind, "metadata": map[string]any{"name": name, "namespace": rookNamespace}, "spec": spec}}
	}
	for _, obj := range []*unstructured.Unstructured{
		object("CephConnection", "rights", map[string]any{"monitors": []any{"10.0.0.1:3300"}}),
		object("ClientProfile", "rights", map[string]any{"cephConnectionRef": map[string]any{"name": "rights"}}),
		object("ClientProfileMapping", "rights", map[string]any{"mappings": []any{}}),
		object("ClientProfileReplication", "rights", map[string]any{"localClientProfile": "rights", "remoteClientProfile": "x"}),
	} {
		kind := obj.GetKind()
		if err := operator.Apply(ctx, client.ApplyConfigurationFromUnstructured(obj), client.FieldOwner("castellan"), client.ForceOwnership); err != nil {
			t.Errorf("applying %s: %v", kind, err)
			continue
		}
		if err := operator.Delete(ctx, obj); err != nil {
			t.Errorf("deleting %s: %v", kind, err)
		}
	}
}

// The drivers may read their Secrets in the namespace of a second cluster. The Secrets do not exist, so an allowed
// read returns NotFound.
func TestDriversReadSecondCluster(t *testing.T) {
	install(t, "common.yaml", "common-second-cluster.yaml")
	for account, name := range map[string]string{"ceph-csi-rbd-ctrlplugin-sa": "rook-csi-rbd-provisioner", "ceph-csi-cephfs-nodeplugin-sa": "rook-csi-cephfs-node"} {
		if err := clientAs(t, account).Get(t.Context(), client.ObjectKey{Namespace: "rook-ceph-secondary", Name: name}, &corev1.Secret{}); !apierrors.IsNotFound(err) {
			t.Errorf("%s: reading Secret %s: %v, want NotFound", account, name, err)
		}
	}
}
