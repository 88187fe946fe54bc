package chart

import (
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	rbacv1 "k8s.io/api/rbac/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
)

// manifests reads all objects of the named files of deploy/.
func manifests(t *testing.T, files ...string) (list []*unstructured.Unstructured) {
	t.Helper()
	for _, f := range files {
		list = append(list, objects(t, readFile(t, filepath.Join(deploy, f)))...)
	}
	return list
}

// roleFiles returns the names of the manifests directly in deploy/, which have the ServiceAccounts and roles.
func roleFiles(t *testing.T) []string {
	t.Helper()
	paths, err := filepath.Glob(filepath.Join("..", "..", "deploy", "*.yaml"))
	if err != nil {
		t.Fatal(err)
	}
	var files []string
	for _, p := range paths {
		if f := filepath.Base(p); f != "kustomization.yaml" {
			files = append(files, f)
		}
	}
	if !slices.Contains(files, "common.yaml") {
		t.Fatalf("common.yaml is not in %v", files)
	}
	return files
}

// No single rule grants a forbidden permission, apart from the exceptions. That does not rule out a chain of
// steps: TestWritesAreConfined and TestNoAccountEscalates cover those.
func TestRules(t *testing.T) {
	// These must match exactly, so that no verb is added unnoticed.
	exceptions := map[string]rbacv1.PolicyRule{
		"castellan-node-fencing":         {APIGroups: []string{""}, Resources: []string{"nodes"}, Verbs: []string{"patch"}},
		"objectstorage-provisioner-role": {APIGroups: []string{""}, Resources: []string{"secrets"}, Verbs: []string{"get", "create", "update", "delete"}},
		"rook-ceph-global":               {APIGroups: []string{"apps"}, Resources: []string{"deployments"}, Verbs: []string{"list"}},
		"rook-ceph-object-bucket":        {APIGroups: []string{""}, Resources: []string{"configmaps", "secrets"}, Verbs: []string{"get", "create", "patch", "delete"}},
	}

	// This ClusterRole may be bound only by RoleBindings, so its rules are judged like those of a Role.
	const perNamespace = "rook-ceph-cluster-mgmt"

	rules := 0
	for _, u := range manifests(t, roleFiles(t)...) {
		if role, _, _ := unstructured.NestedString(u.Object, "roleRef", "name"); role == perNamespace && u.GetKind() != "RoleBinding" {
			t.Errorf("%s grants %s in all namespaces", u.GetName(), role)
		}
		if u.GetKind() != "Role" && u.GetKind() != "ClusterRole" {
			continue
		}
		var r rbacv1.ClusterRole
		if err := runtime.DefaultUnstructuredConverter.FromUnstructuredWithValidation(u.Object, &r, true); err != nil {
			t.Fatalf("%s %s: %v", u.GetKind(), u.GetName(), err)
		}
		for _, rule := range r.Rules {
			rules++
			if cmp.Equal(rule, exceptions[r.Name]) {
				continue
			}
			clusterWide := u.GetKind() == "ClusterRole" && r.Name != perNamespace
			for _, bad := range Check(rule, clusterWide) {
				t.Errorf("%s %s allows %s", u.GetKind(), u.GetName(), bad)
			}
		}
	}

	if rules < 10 {
		t.Errorf("found %d rules, want at least 10", rules)
	}
}

// Check detects each kind of violation.
func TestCheckFinds(t *testing.T) {
	rule := func(group, resource, verb string) rbacv1.PolicyRule {
		return rbacv1.PolicyRule{APIGroups: []string{group}, Resources: []string{resource}, Verbs: []string{verb}}
	}
	const inRole, inClusterRole = false, true

	// These are forbidden even within one namespace.
	for _, r := range []rbacv1.PolicyRule{
		rule("", "pods/exec", "create"),
		rule("", "nodes/proxy", "get"),
		rule("rbac.authorization.k8s.io", "roles", "bind"),
		rule("rbac.authorization.k8s.io", "roles", "create"),
		rule("", "users", "impersonate"),
		rule("", "*", "get"),
		rule("*", "pods", "get"),
		rule("apps", "deployments", "*"),
		rule("", "serviceaccounts/token", "create"),
		rule("", "secrets", "deletecollection"),
		rule("admissionregistration.k8s.io", "validatingwebhookconfigurations", "patch"),
		rule("apiextensions.k8s.io", "customresourcedefinitions", "update"),
		rule("", "pods/*", "get"),
		{NonResourceURLs: []string{"/*"}, Verbs: []string{"get"}},
	} {
		if len(Check(r, inRole)) == 0 {
			t.Errorf("Check accepts %v, want a violation", r)
		}
	}

	// These may be read only within one namespace.
	for _, res := range []string{"secrets", "pods", "pods/status", "deployments", "configmaps"} {
		if r := rule("", res, "get"); len(Check(r, inClusterRole)) == 0 || len(Check(r, inRole)) != 0 {
			t.Errorf("%s: %v in a ClusterRole, %v in a Role; want a violation only in the ClusterRole", res, Check(r, inClusterRole), Check(r, inRole))
		}
	}
}

// ServiceAccounts leave it to pods whether to mount a token, and all bindings and pods refer to existing
// ServiceAccounts and roles.
func TestAccounts(t *testing.T) {
	accounts, roles := map[string]bool{}, map[string]bool{}
	mountsToken := map[string]bool{}
	list := manifests(t, append(roleFiles(t), csiFiles(t)...)...)
	for _, u := range list {
		switch u.GetKind() {
		case "ServiceAccount":
			accounts[u.GetName()] = true
			automount, found, err := unstructured.NestedBool(u.Object, "automountServiceAccountToken")
			if err != nil {
				t.Fatal(err)
			}
			mountsToken[u.GetName()] = !found || automount
		case "Role", "ClusterRole":
			roles[u.GetKind()+"/"+u.GetName()] = true
		}
	}

	for _, u := range list {
		switch u.GetKind() {
		case "RoleBinding", "ClusterRoleBinding":
			var b rbacv1.ClusterRoleBinding
			if err := runtime.DefaultUnstructuredConverter.FromUnstructured(u.Object, &b); err != nil {
				t.Fatal(err)
			}
			if !roles[b.RoleRef.Kind+"/"+b.RoleRef.Name] {
				t.Errorf("%s %s: there is no %s %s", u.GetKind(), b.Name, b.RoleRef.Kind, b.RoleRef.Name)
			}
			for _, s := range b.Subjects {
				if s.Kind != "ServiceAccount" || !accounts[s.Name] {
					t.Errorf("%s %s: there is no %s %s", u.GetKind(), b.Name, s.Kind, s.Name)
				}
			}
		case "Deployment":
			name, _, err := unstructured.NestedString(u.Object, "spec", "template", "spec", "serviceAccountName")
			if err != nil || !accounts[name] {
				t.Errorf("Deployment %s: there is no ServiceAccount %q (%v)", u.GetName(), name, err)
			}
		}
	}

	for name := range accounts {
		if !mountsToken[name] {
			t.Errorf("%s mounts no token, which pods adopted from Rook may need", name)
		}
	}

	// ServiceAccounts used by the pod builders.
	for _, name := range []string{"rook-ceph-system", "rook-ceph-default", "rook-ceph-osd", "rook-ceph-mgr"} {
		if !accounts[name] {
			t.Errorf("there is no ServiceAccount %s", name)
		}
	}
}

// kustomization.yaml names every file there is to apply.
func TestKustomization(t *testing.T) {
	kustomization := manifests(t, "kustomization.yaml")[0]
	got, _, err := unstructured.NestedStringSlice(kustomization.Object, "resources")
	if err != nil {
		t.Fatal(err)
	}

	crds, err := filepath.Glob("../../deploy/crds/*.yaml")
	if err != nil {
		t.Fatal(err)
	}
	want := []string{"common.yaml", "bucket-claims.yaml", "operator.yaml"}
	for _, f := range crds {
		want = append(want, "crds/"+filepath.Base(f))
	}

	slices.Sort(want)
	slices.Sort(got)
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

// csiFiles returns the paths of the manifests in deploy/csi/rbac, relative to deploy/.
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
		// For encryption by Vault with the tenants' own accounts, in their namespaces.
		"csi/rbac/kms-tenants.yaml": {"serviceaccounts/token"},
	}
}

// The CSI manifests allow no privilege escalation beyond the listed exceptions, and every
// exception is used.
func TestCSIRules(t *testing.T) {
	rules := 0
	for _, file := range csiFiles(t) {
		// The keys are the file's exceptions, and a value says whether a rule has needed the exception.
		exceptionUsed := map[string]bool{}
		for _, e := range exceptions()[file] {
			exceptionUsed[e] = false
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
					if _, ok := exceptionUsed[bad]; !ok {
						t.Errorf("%s: %s %s allows %s", file, u.GetKind(), u.GetName(), bad)
					}
					exceptionUsed[bad] = true
				}
			}
		}

		for e, used := range exceptionUsed {
			if !used {
				t.Errorf("%s: the exception %q is not needed any more", file, e)
			}
		}
	}
	if rules < 40 {
		t.Errorf("found %d rules, want at least 40", rules)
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

// Whoever may write workloads, Secrets, ConfigMaps, PersistentVolumes or nodes can obtain other credentials. Apart from the
// operator's own roles, a role may have such a write only if it is listed here as confined by an admission policy.
func TestWritesAreConfined(t *testing.T) {
	operatorRoles := []string{"rook-ceph-cluster-mgmt", "rook-ceph-object-bucket", "castellan-csi"}
	// The keys are "role resource", and the values are the exact verbs.
	confined := map[string]string{
		"rook-ceph-osd configmaps":               "create patch",
		"rook-ceph-purge-osd deployments":        "patch",
		"objectstorage-provisioner-role secrets": "create update delete",
		"castellan-undelete persistentvolumes":   "patch",
		"castellan-node-fencing nodes":           "patch",
		"ctrlplugin-cr persistentvolumes":        "create update patch delete",
	}

	unused := maps.Clone(confined)
	for _, u := range manifests(t, append(roleFiles(t), csiFiles(t)...)...) {
		if !strings.HasSuffix(u.GetKind(), "Role") || slices.Contains(operatorRoles, u.GetName()) {
			continue
		}
		var role rbacv1.ClusterRole
		must(t, runtime.DefaultUnstructuredConverter.FromUnstructured(u.Object, &role))

		// The controller plugins of all drivers share one entry, so drop the part of the name that identifies the driver.
		if i := strings.Index(role.Name, "ctrlplugin"); i >= 0 {
			role.Name = role.Name[i:]
		}

		for _, rule := range role.Rules {
			writes := strings.Join(slices.DeleteFunc(rule.Verbs, func(v string) bool { return slices.Contains(reads, v) }), " ")
			for _, kind := range rule.Resources {
				isWorkloadOrConfig := kind != "leases" && slices.Contains(deniedClusterWide, kind)
				leadsToCredentials := kind == "persistentvolumes" || kind == "nodes" || isWorkloadOrConfig
				if !leadsToCredentials || writes == "" {
					continue
				}

				key := role.Name + " " + kind
				delete(unused, key)
				if confined[key] != writes {
					t.Errorf("%s may %s %s, and no admission policy confines that", u.GetName(), writes, kind)
				}
			}
		}
	}

	if len(unused) > 0 {
		t.Errorf("not granted any more: %v", unused)
	}
}
