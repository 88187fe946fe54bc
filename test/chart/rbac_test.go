package chart

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	rbacv1 "k8s.io/api/rbac/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
)

// permission is one verb on one resource.
type permission struct {
	Scope                 string // "cluster", or a namespace
	Group, Resource, Verb string
}

// permissions returns what the roles and bindings in list grant, keyed by the name of the ServiceAccount.
func permissions(t *testing.T, list []*unstructured.Unstructured) map[string][]permission {
	t.Helper()
	roles := map[string][]rbacv1.PolicyRule{}
	key := func(kind, namespace, name string) string { return kind + "/" + namespace + "/" + name }
	for _, u := range list {
		if u.GetKind() != "Role" && u.GetKind() != "ClusterRole" {
			continue
		}
		var r rbacv1.ClusterRole
		if err := runtime.DefaultUnstructuredConverter.FromUnstructuredWithValidation(u.Object, &r, true); err != nil {
			t.Fatalf("%s %s: %v", u.GetKind(), u.GetName(), err)
		}
		roles[key(u.GetKind(), u.GetNamespace(), u.GetName())] = r.Rules
	}

	out := map[string][]permission{}
	for _, u := range list {
		if u.GetKind() != "RoleBinding" && u.GetKind() != "ClusterRoleBinding" {
			continue
		}
		var b rbacv1.RoleBinding
		if err := runtime.DefaultUnstructuredConverter.FromUnstructuredWithValidation(u.Object, &b, true); err != nil {
			t.Fatalf("%s %s: %v", u.GetKind(), u.GetName(), err)
		}

		scope := u.GetNamespace()
		if scope == "" {
			scope = "cluster"
		}
		rules, ok := roles[key(b.RoleRef.Kind, u.GetNamespace(), b.RoleRef.Name)]
		if !ok {
			t.Errorf("%s %s refers to a role that does not exist", u.GetKind(), u.GetName())
		}
		for _, s := range b.Subjects {
			for _, r := range rules {
				out[s.Name] = append(out[s.Name], expand(scope, r)...)
			}
		}
	}

	for name := range out {
		slices.SortFunc(out[name], func(a, b permission) int { return strings.Compare(fmt.Sprint(a), fmt.Sprint(b)) })
		out[name] = slices.Compact(out[name])
	}
	return out
}

// expand lists each combination of group, resource and verb in a rule.
func expand(scope string, r rbacv1.PolicyRule) []permission {
	var out []permission
	for _, g := range r.APIGroups {
		for _, res := range r.Resources {
			for _, v := range r.Verbs {
				out = append(out, permission{Scope: scope, Group: g, Resource: res, Verb: v})
			}
		}
	}
	return out
}

// readManifests reads the objects of the named files in deploy/csi/rbac.
func readManifests(t *testing.T, files ...string) []*unstructured.Unstructured {
	t.Helper()
	var list []*unstructured.Unstructured
	for _, f := range files {
		b, err := os.ReadFile(filepath.Join(deploy, "csi", "rbac", f))
		if err != nil {
			t.Fatal(err)
		}
		list = append(list, objects(t, string(b))...)
	}
	return list
}

// Sensitive permissions are granted only on request.
func TestLeastPrivilege(t *testing.T) {
	type finding struct{ account, what string }
	risky := func(list []*unstructured.Unstructured) []finding {
		var out []finding
		for account, rs := range permissions(t, list) {
			for _, r := range rs {
				switch {
				case r.Verb == "*" || r.Group == "*" || r.Resource == "*", r.Verb == "escalate" || r.Verb == "bind" || r.Verb == "impersonate":
					out = append(out, finding{account, fmt.Sprint(r)})
				case strings.Contains(r.Resource, "exec") || strings.Contains(r.Resource, "proxy") || r.Resource == "serviceaccounts/token":
					out = append(out, finding{account, fmt.Sprint(r)})
				case r.Resource == "secrets" && (r.Scope == "cluster" || r.Verb != "get"):
					out = append(out, finding{account, fmt.Sprint(r)})
				case r.Scope == "cluster" && slices.Contains([]string{"configmaps", "leases", "pods", "deployments", "daemonsets", "replicasets", "csiaddonsnodes", "serviceaccounts"}, r.Resource):
					out = append(out, finding{account, fmt.Sprint(r)})
				}
			}
		}
		slices.SortFunc(out, func(a, b finding) int { return strings.Compare(fmt.Sprint(a), fmt.Sprint(b)) })
		return out
	}

	allFeatures := `{drivers: {nfs: {enabled: true}, nvmeof: {enabled: true}}, operatorConfig: {driverSpecDefaults: {deployCsiAddons: true, generateOMapInfo: true}}, rbac: {secretNamespaces: [other]}}`
	if f := risky(render(t, drivers, allFeatures, snapshots)); len(f) > 0 {
		t.Errorf("the chart grants %v, want no sensitive permission", f)
	}
	if f := risky(readManifests(t, "rbd.yaml", "cephfs.yaml", "nfs.yaml", "nvmeof.yaml")); len(f) > 0 {
		t.Errorf("the manifests grant %v, want no sensitive permission", f)
	}

	// Verify that the check detects these permissions when they are requested. A permission prints as {scope group resource verb},
	// and the core group is empty.
	for values, want := range map[string]string{
		`{rbac: {secretsClusterWide: true}}`:           "{cluster  secrets get}",
		`{rbac: {kmsTenants: {clusterWide: true}}}`:    "{cluster  serviceaccounts/token create}",
		`{rbac: {kmsTenants: {namespaces: [tenant]}}}`: "{tenant  serviceaccounts/token create}",
	} {
		found := risky(render(t, drivers, values))
		if !slices.ContainsFunc(found, func(f finding) bool { return f.what == want }) {
			t.Errorf("%s: the sensitive permissions are %v, want %s among them", values, found, want)
		}
	}
}

// A feature that the values turn off, or that a driver lacks, grants no permissions.
func TestRBACFollowsFeatures(t *testing.T) {
	has := func(values, account, resource string, apis ...string) bool {
		return slices.ContainsFunc(permissions(t, render(t, drivers, values, apis...))[account], func(r permission) bool { return r.Resource == resource })
	}
	const rbdController = "rbd-csi-ceph-com-ctrlplugin-sa"
	for _, c := range []struct {
		values, account, resource string
		apis                      []string
		want                      bool
	}{
		{account: rbdController, resource: "volumesnapshotcontents", want: true},
		{account: rbdController, resource: "volumesnapshotcontents", apis: []string{snapshots}, want: true},
		{
			values:   `drivers: {rbd: {snapshotPolicy: none}}`,
			account:  rbdController,
			resource: "volumesnapshotcontents",
			apis:     []string{snapshots},
			want:     false,
		},
		{
			values:   `operatorConfig: {driverSpecDefaults: {snapshotPolicy: volumeSnapshot}}`,
			account:  rbdController,
			resource: "volumesnapshotcontents",
			want:     true,
		},
		{
			values:   `drivers: {nfs: {enabled: true, deployCsiAddons: true}}`,
			account:  "nfs-csi-ceph-com-nodeplugin-sa",
			resource: "csiaddonsnodes",
			want:     false,
		},
	} {
		if got := has(c.values, c.account, c.resource, c.apis...); got != c.want {
			t.Errorf("%q %v: %s may use %s: %t, want %t", c.values, c.apis, c.account, c.resource, got, c.want)
		}
	}
}

// Users turn csi-addons on by editing the Driver, as Rook's guide says, so the chart cannot know that they will.
func TestRBACAllowsCSIAddonsWithDefaultValues(t *testing.T) {
	granted := permissions(t, render(t, drivers, ""))
	for _, driver := range []string{"rbd", "cephfs"} {
		for _, plugin := range []string{"ctrlplugin", "nodeplugin"} {
			account := driver + "-csi-ceph-com-" + plugin + "-sa"
			for _, want := range []permission{
				{Scope: "rook-ceph", Resource: "pods", Verb: "get"},
				{Scope: "rook-ceph", Group: "apps", Resource: "replicasets", Verb: "get"},
				{Scope: "rook-ceph", Group: "csiaddons.openshift.io", Resource: "csiaddonsnodes", Verb: "create"},
				{Scope: "cluster", Group: "authentication.k8s.io", Resource: "tokenreviews", Verb: "create"},
			} {
				if !slices.Contains(granted[account], want) {
					t.Errorf("%s lacks %v", account, want)
				}
			}
		}
	}
}

// The provisioner keeps a snapshot from being deleted during a restore by adding a finalizer to it.
func TestProvisionerMayProtectASnapshot(t *testing.T) {
	granted := permissions(t, render(t, drivers, ""))
	want := permission{Scope: "cluster", Group: "snapshot.storage.k8s.io", Resource: "volumesnapshots", Verb: "update"}
	for _, account := range []string{"rbd-csi-ceph-com-ctrlplugin-sa", "cephfs-csi-ceph-com-ctrlplugin-sa"} {
		if !slices.Contains(granted[account], want) {
			t.Errorf("%s lacks %v", account, want)
		}
	}
}
