package rbac

import (
	"path/filepath"
	"strings"
	"testing"

	authenticationv1 "k8s.io/api/authentication/v1"
	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// csiFiles are the manifests of deploy/csi/rbac.
func csiFiles(t *testing.T) []string {
	t.Helper()
	paths, err := filepath.Glob(filepath.Join("..", "..", "deploy", "csi", "rbac", "*.yaml"))
	if err != nil {
		t.Fatal(err)
	}
	var files []string
	for _, p := range paths {
		files = append(files, filepath.Join("csi", "rbac", filepath.Base(p)))
	}
	return files
}

// exceptions returns the forbidden permissions that deploy/csi/rbac grants deliberately. Each is
// in a separate, documented, opt-in file.
func exceptions() map[string][]string {
	return map[string][]string{
		// For StorageClasses with Secrets in any namespace.
		"csi/rbac/secrets-cluster-wide.yaml": {"secrets outside of a namespace", "configmaps outside of a namespace"},
		// The generator reads Secrets through a cache.
		"csi/rbac/omap-generator.yaml": {"secrets outside of a namespace"},
		// For encryption by Vault with the tenants' own accounts, in their namespaces.
		"csi/rbac/kms-tenants.yaml": {"serviceaccounts/token"},
	}
}

// The CSI manifests allow no privilege escalation beyond the listed exceptions, and every
// exception is used.
func TestCSIRules(t *testing.T) {
	rules := 0
	for _, file := range csiFiles(t) {
		allowed := map[string]bool{}
		for _, e := range exceptions()[file] {
			allowed[e] = false
		}
		for _, u := range manifests(t, file) {
			if u.GetKind() != "Role" && u.GetKind() != "ClusterRole" {
				continue
			}
			var r rbacv1.ClusterRole
			if err := runtime.DefaultUnstructuredConverter.FromUnstructuredWithValidation(u.Object, &r, true); err != nil {
				t.Fatalf("%s: %s %s: %v", file, u.GetKind(), u.GetName(), err)
			}
			for _, rule := range r.Rules {
				rules++
				for _, bad := range Check(rule, u.GetKind() == "ClusterRole") {
					if _, ok := allowed[bad]; !ok {
						t.Errorf("%s: %s %s allows %s", file, u.GetKind(), u.GetName(), bad)
					}
					allowed[bad] = true
				}
			}
		}
		for e, used := range allowed {
			if !used {
				t.Errorf("%s: the exception %q is not needed any more", file, e)
			}
		}
	}
	if rules < 40 {
		t.Errorf("only %d rules found", rules)
	}
}

// Every binding refers to a role in its own file and to a defined ServiceAccount.
func TestCSIBindings(t *testing.T) {
	accounts := map[string]bool{"rook-ceph-system": true} // of common.yaml
	for _, u := range manifests(t, csiFiles(t)...) {
		if u.GetKind() == "ServiceAccount" {
			accounts[u.GetName()] = true
		}
	}
	for _, typ := range []string{"rbd", "cephfs", "nfs", "nvmeof"} {
		for _, part := range []string{"ctrlplugin", "nodeplugin"} {
			if name := "ceph-csi-" + typ + "-" + part + "-sa"; !accounts[name] {
				t.Errorf("there is no ServiceAccount %s, which the operator expects", name)
			}
		}
	}
	for _, file := range csiFiles(t) {
		roles := map[string]bool{}
		for _, u := range manifests(t, file) {
			roles[u.GetKind()+"/"+u.GetName()] = true
		}
		for _, u := range manifests(t, file) {
			if u.GetKind() != "RoleBinding" && u.GetKind() != "ClusterRoleBinding" {
				continue
			}
			var b rbacv1.ClusterRoleBinding
			if err := runtime.DefaultUnstructuredConverter.FromUnstructured(u.Object, &b); err != nil {
				t.Fatal(err)
			}
			if !roles[b.RoleRef.Kind+"/"+b.RoleRef.Name] {
				t.Errorf("%s: %s %s: there is no %s %s", file, u.GetKind(), b.Name, b.RoleRef.Kind, b.RoleRef.Name)
			}
			for _, s := range b.Subjects {
				if s.Kind != "ServiceAccount" || !accounts[s.Name] {
					t.Errorf("%s: %s %s: there is no %s %s", file, u.GetKind(), b.Name, s.Kind, s.Name)
				}
			}
		}
	}
}

// The drivers' accounts read the Secrets of their own namespace and of no other, and
// cannot act as anybody else.
func TestCSIPermissions(t *testing.T) {
	admin := install(t, "common.yaml", "csi/rbac/rbd.yaml", "csi/rbac/cephfs.yaml", "csi/rbac/nfs.yaml", "csi/rbac/nvmeof.yaml")
	other := server.Namespace(t)
	for _, obj := range []client.Object{
		&corev1.Secret{ObjectMeta: metav1.ObjectMeta{Name: "tenant", Namespace: other}}, &corev1.Secret{ObjectMeta: named("rook-csi-rbd-node")},
		&corev1.Secret{ObjectMeta: named("rook-csi-cephfs-node")},
	} {
		if err := admin.Create(t.Context(), obj); err != nil {
			t.Fatal(err)
		}
	}
	ctx := t.Context()
	for _, account := range []string{"ceph-csi-rbd-ctrlplugin-sa", "ceph-csi-rbd-nodeplugin-sa", "ceph-csi-cephfs-ctrlplugin-sa", "ceph-csi-cephfs-nodeplugin-sa"} {
		c := as(t, account)
		driver, part, _ := strings.Cut(strings.TrimPrefix(account, "ceph-csi-"), "-")
		if err := c.Get(ctx, client.ObjectKey{Namespace: ns, Name: "rook-csi-" + driver + "-node"}, &corev1.Secret{}); err != nil {
			t.Errorf("%s: reading the driver's Secret: %v", account, err)
		}
		if err := c.Get(ctx, client.ObjectKey{Namespace: ns, Name: "rook-ceph-mon"}, &corev1.Secret{}); part == "nodeplugin-sa" && !apierrors.IsForbidden(err) {
			t.Errorf("%s: reading the admin key: %v, want it forbidden", account, err)
		}
		token := &authenticationv1.TokenRequest{Spec: authenticationv1.TokenRequestSpec{Audiences: []string{"x"}}}
		forbidden := map[string]error{
			"reading a Secret elsewhere":    c.Get(ctx, client.ObjectKey{Namespace: other, Name: "tenant"}, &corev1.Secret{}),
			"listing Secrets":               c.List(ctx, &corev1.SecretList{}, client.InNamespace(ns)),
			"writing a Secret":              c.Create(ctx, &corev1.Secret{ObjectMeta: named("x")}),
			"writing the configuration":     c.Create(ctx, &corev1.ConfigMap{ObjectMeta: named("ceph-csi-config")}),
			"a token of another account":    c.SubResource("token").Create(ctx, &corev1.ServiceAccount{ObjectMeta: named("rook-ceph-system")}, token),
			"making a pod":                  c.Create(ctx, &corev1.Pod{ObjectMeta: named("x"), Spec: corev1.PodSpec{Containers: []corev1.Container{{Name: "x", Image: "x"}}}}),
			"deleting a node":               c.Delete(ctx, &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: "x"}}),
			"making a binding to any role":  c.Create(ctx, &rbacv1.ClusterRoleBinding{ObjectMeta: metav1.ObjectMeta{Name: "x"}, RoleRef: rbacv1.RoleRef{APIGroup: rbacv1.GroupName, Kind: "ClusterRole", Name: "cluster-admin"}}),
			"reading Secrets of the system": c.List(ctx, &corev1.SecretList{}, client.InNamespace("kube-system")),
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
	op := as(t, "rook-ceph-system")
	ctx := t.Context()
	object := func(kind, name string, spec map[string]any) *unstructured.Unstructured {
		return &unstructured.Unstructured{Object: map[string]any{"apiVersion": "csi.ceph.io/v1", "kind": kind, "metadata": map[string]any{"name": name, "namespace": ns}, "spec": spec}}
	}
	for _, obj := range []*unstructured.Unstructured{
		object("CephConnection", "rights", map[string]any{"monitors": []any{"10.0.0.1:3300"}}),
		object("ClientProfile", "rights", map[string]any{"cephConnectionRef": map[string]any{"name": "rights"}}),
		object("ClientProfileMapping", "rights", map[string]any{"mappings": []any{}}),
		object("ClientProfileReplication", "rights", map[string]any{"localClientProfile": "rights", "remoteClientProfile": "x"}),
	} {
		kind := obj.GetKind()
		if err := op.Apply(ctx, client.ApplyConfigurationFromUnstructured(obj), client.FieldOwner("castellan"), client.ForceOwnership); err != nil {
			t.Errorf("applying %s: %v", kind, err)
			continue
		}
		if err := op.Delete(ctx, obj); err != nil {
			t.Errorf("deleting %s: %v", kind, err)
		}
	}
}

func TestDriversReadSecondCluster(t *testing.T) {
	install(t, "common.yaml", "common-second-cluster.yaml")
	for account, name := range map[string]string{"ceph-csi-rbd-ctrlplugin-sa": "rook-csi-rbd-provisioner", "ceph-csi-cephfs-nodeplugin-sa": "rook-csi-cephfs-node"} {
		if err := as(t, account).Get(t.Context(), client.ObjectKey{Namespace: "rook-ceph-secondary", Name: name}, &corev1.Secret{}); !apierrors.IsNotFound(err) {
			t.Errorf("%s: %v", account, err)
		}
	}
}
