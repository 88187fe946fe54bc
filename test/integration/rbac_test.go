package integration

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	storagev1 "k8s.io/api/storage/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	utilyaml "k8s.io/apimachinery/pkg/util/yaml"
	clientgoscheme "k8s.io/client-go/kubernetes/scheme"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/testing/envtestx"
)

// manifests reads all objects of the named files of deploy/.
func manifests(t *testing.T, files ...string) []*unstructured.Unstructured {
	t.Helper()
	var list []*unstructured.Unstructured
	for _, f := range files {
		b, err := os.ReadFile(filepath.Join("..", "..", "deploy", f))
		if err != nil {
			t.Fatal(err)
		}
		d := utilyaml.NewYAMLOrJSONDecoder(bytes.NewReader(b), 4096)
		for {
			u := &unstructured.Unstructured{}
			err := d.Decode(u)
			if errors.Is(err, io.EOF) {
				break
			}
			if err != nil {
				t.Fatalf("%s: %v", f, err)
			}
			if len(u.Object) > 0 {
				list = append(list, u)
			}
		}
	}
	return list
}

func scheme(t *testing.T) *runtime.Scheme {
	t.Helper()
	s := runtime.NewScheme()
	for _, add := range []func(*runtime.Scheme) error{clientgoscheme.AddToScheme, cephv1.AddToScheme} {
		if err := add(s); err != nil {
			t.Fatal(err)
		}
	}
	return s
}

// install applies files of deploy/ to the API server, as kubectl apply --server-side does. It returns a client with
// all permissions.
func install(t *testing.T, files ...string) client.Client {
	t.Helper()
	c := server.Client(t, scheme(t))
	for _, u := range manifests(t, files...) {
		if err := c.Apply(t.Context(), client.ApplyConfigurationFromUnstructured(u), client.FieldOwner("kubectl"), client.ForceOwnership); err != nil {
			t.Fatalf("%s %s: %v", u.GetKind(), u.GetName(), err)
		}
	}
	return c
}

// clientAs returns a client of a service account of rook-ceph, whose token may be bound to a node.
func clientAs(t *testing.T, account string, node ...string) client.Client {
	t.Helper()
	cfg := server.Config(t)
	cfg.Impersonate = rest.ImpersonationConfig{
		UserName: "system:serviceaccount:rook-ceph:" + account,
		Groups:   []string{"system:serviceaccounts", "system:serviceaccounts:rook-ceph", "system:authenticated"},
		Extra:    map[string][]string{"authentication.kubernetes.io/node-name": node},
	}
	return envtestx.NewClient(t, cfg, scheme(t))
}

// rookNamespace is the namespace that the manifests of deploy/ use.
const rookNamespace = "rook-ceph"

func metaInRookCeph(name string) metav1.ObjectMeta {
	return metav1.ObjectMeta{Name: name, Namespace: rookNamespace}
}

// The operator has the permissions it needs and lacks the forbidden ones.
func TestOperatorPermissions(t *testing.T) {
	admin := install(t, "common.yaml", "operator.yaml")
	operator := clientAs(t, "rook-ceph-system")
	ctx := t.Context()
	// Other tests install bucket-claims.yaml on the same server.
	must(t, client.IgnoreNotFound(admin.Delete(ctx, &rbacv1.ClusterRoleBinding{Name: "rook-ceph-object-bucket"})))

	template := corev1.PodTemplateSpec{
		Labels: map[string]string{"a": "b"},
		Spec:   corev1.PodSpec{RestartPolicy: corev1.RestartPolicyNever, Containers: []corev1.Container{{Name: "x", Image: "x"}}},
	}
	restartingTemplate := *template.DeepCopy()
	restartingTemplate.Spec.RestartPolicy = corev1.RestartPolicyAlways
	selector := &metav1.LabelSelector{MatchLabels: map[string]string{"a": "b"}}

	// The operator can create, read, update and delete every kind that a cluster needs.
	for _, obj := range []client.Object{
		&corev1.Secret{ObjectMeta: metaInRookCeph("rights")}, &corev1.ConfigMap{ObjectMeta: metaInRookCeph("rights")},
		&corev1.Service{ObjectMeta: metaInRookCeph("rights"), Spec: corev1.ServiceSpec{Ports: []corev1.ServicePort{{Port: 1}}}},
		&corev1.Pod{ObjectMeta: metaInRookCeph("rights"), Spec: template.Spec},
		&appsv1.Deployment{ObjectMeta: metaInRookCeph("rights"), Spec: appsv1.DeploymentSpec{Selector: selector, Template: restartingTemplate}},
		&appsv1.DaemonSet{ObjectMeta: metaInRookCeph("rights"), Spec: appsv1.DaemonSetSpec{Selector: selector, Template: restartingTemplate}},
		&batchv1.Job{ObjectMeta: metaInRookCeph("rights"), Spec: batchv1.JobSpec{Template: template}},
		&batchv1.CronJob{ObjectMeta: metaInRookCeph("rights"), Spec: batchv1.CronJobSpec{Schedule: "0 0 * * *", JobTemplate: batchv1.JobTemplateSpec{Spec: batchv1.JobSpec{Template: template}}}},
		&policyv1.PodDisruptionBudget{ObjectMeta: metaInRookCeph("rights"), Spec: policyv1.PodDisruptionBudgetSpec{Selector: selector}},
		&storagev1.CSIDriver{Name: "rights.csi.ceph.com"},
	} {
		kind := fmt.Sprintf("%T", obj)
		if err := operator.Create(ctx, obj); err != nil {
			t.Errorf("creating %s: %v", kind, err)
			continue
		}
		if err := operator.Get(ctx, client.ObjectKeyFromObject(obj), obj); err != nil {
			t.Errorf("reading %s: %v", kind, err)
		}
		before := obj.DeepCopyObject().(client.Object)
		obj.SetLabels(map[string]string{"x": "y"})
		if err := operator.Patch(ctx, obj, client.MergeFrom(before)); err != nil {
			t.Errorf("patching %s: %v", kind, err)
		}
		if err := operator.Delete(ctx, obj, client.GracePeriodSeconds(0)); err != nil {
			t.Errorf("deleting %s: %v", kind, err)
		}
	}
	for _, list := range []client.ObjectList{&corev1.NodeList{}, &corev1.PersistentVolumeList{}, &storagev1.CSIDriverList{}} {
		if err := operator.List(ctx, list); err != nil {
			t.Errorf("listing %T: %v", list, err)
		}
	}
	checkCephClusterPermissions(ctx, t, admin, operator)
	if err := operator.Create(ctx, &coordinationv1.Lease{ObjectMeta: metaInRookCeph("castellan.ceph.io")}); err != nil {
		t.Errorf("creating the lease: %v", err)
	}

	// The operator is kept out of other namespaces, and away from nodes and RBAC.
	other := server.Namespace(t)
	for _, obj := range []client.Object{
		&corev1.Secret{Name: "tenant", Namespace: other}, &corev1.Node{Name: "rights"},
	} {
		if err := admin.Create(ctx, obj); err != nil {
			t.Fatal(err)
		}
	}
	forbidden := map[string]error{
		"reading a Secret elsewhere":    operator.Get(ctx, client.ObjectKey{Namespace: other, Name: "tenant"}, &corev1.Secret{}),
		"listing Secrets everywhere":    operator.List(ctx, &corev1.SecretList{}),
		"listing Secrets of the system": operator.List(ctx, &corev1.SecretList{}, client.InNamespace("kube-system")),
		"making a pod elsewhere":        operator.Create(ctx, &corev1.Pod{Name: "x", Namespace: other, Spec: template.Spec}),
		"changing a node":               operator.Delete(ctx, &corev1.Node{Name: "rights"}),
		"making a role":                 operator.Create(ctx, &rbacv1.Role{ObjectMeta: metaInRookCeph("x")}),
		"making an account":             operator.Create(ctx, &corev1.ServiceAccount{ObjectMeta: metaInRookCeph("x")}),
		"deleting the lease":            operator.Delete(ctx, &coordinationv1.Lease{ObjectMeta: metaInRookCeph("castellan.ceph.io")}),
		"deleting all Secrets at once":  operator.DeleteAllOf(ctx, &corev1.Secret{}, client.InNamespace(rookNamespace)),
	}
	for what, err := range forbidden {
		if !apierrors.IsForbidden(err) {
			t.Errorf("%s: %v, want it forbidden", what, err)
		}
	}
}

// checkCephClusterPermissions checks that the operator can write the finalizer and status of a CephCluster, but not delete it.
func checkCephClusterPermissions(ctx context.Context, t *testing.T, admin, operator client.Client) {
	t.Helper()
	cl := &cephv1.CephCluster{ObjectMeta: metaInRookCeph("rights"), Spec: cephv1.ClusterSpec{Mon: cephv1.MonSpec{Count: 3}}}
	if err := admin.Create(ctx, cl); err != nil {
		t.Fatal(err)
	}
	before := cl.DeepCopy()
	cl.Finalizers = []string{"cephcluster.ceph.rook.io"}
	if err := operator.Patch(ctx, cl, client.MergeFrom(before)); err != nil {
		t.Errorf("adding the finalizer: %v", err)
	}
	before = cl.DeepCopy()
	cl.Status.Phase = "Progressing"
	if err := operator.Status().Patch(ctx, cl, client.MergeFrom(before)); err != nil {
		t.Errorf("writing the status: %v", err)
	}
	if err := operator.Delete(ctx, cl); !apierrors.IsForbidden(err) {
		t.Errorf("deleting a CephCluster: %v, want it forbidden", err)
	}
}

// The OSD prepare ServiceAccount can write only node reports.
func TestNodePermissions(t *testing.T) {
	admin := install(t, "common.yaml")
	node := clientAs(t, "rook-ceph-osd", "node1.example.com")
	ctx := t.Context()
	const ownReport = "rook-ceph-osd-node1.example.com-status"
	applyReport := func(name string, data map[string]any, owners []any) error {
		meta := map[string]any{"name": name, "namespace": rookNamespace}
		if owners != nil {
			meta["ownerReferences"] = owners
		}
		u := &unstructured.Unstructured{Object: map[string]any{"apiVersion": "v1", "kind": "ConfigMap", "metadata": meta, "data": data}}
		return node.Apply(ctx, client.ApplyConfigurationFromUnstructured(u), client.FieldOwner("castellan-node"), client.ForceOwnership)
	}
	if err := admin.Create(ctx, &corev1.ConfigMap{ObjectMeta: metaInRookCeph("rook-ceph-mon-endpoints")}); err != nil {
		t.Fatal(err)
	}

	// The policy takes effect shortly after it is created.
	deadline := time.Now().Add(time.Minute)
	for {
		err := applyReport("rook-ceph-mon-endpoints", map[string]any{"data": "a=10.0.0.66:3300"}, nil)
		if err != nil && strings.Contains(err.Error(), "castellan-node-reports") {
			break
		}
		if time.Now().After(deadline) {
			t.Fatalf("the list of mons can be written: %v", err)
		}
		time.Sleep(100 * time.Millisecond)
	}

	// The node can create and update its own two reports.
	for _, name := range []string{ownReport, "local-device-node1.example.com"} {
		for _, state := range []string{"starting", "completed"} {
			if err := applyReport(name, map[string]any{"status": state}, nil); err != nil {
				t.Errorf("%s, %s: %v", name, state, err)
			}
		}
	}

	owner := []any{map[string]any{"apiVersion": "v1", "kind": "Node", "name": "x", "uid": "1"}}
	forbidden := map[string]error{
		"another name":           applyReport("rook-config-override", map[string]any{"config": "x"}, nil),
		"the settings":           applyReport("rook-ceph-operator-config", map[string]any{"ROOK_LOG_LEVEL": "TRACE"}, nil),
		"a name around it":       applyReport("x-"+ownReport, nil, nil),
		"another node's report":  applyReport("rook-ceph-osd-node1-status", nil, nil),
		"another node's devices": applyReport("local-device-node2", nil, nil),
		"a token without a node": clientAs(t, "rook-ceph-osd").Patch(ctx, &corev1.ConfigMap{ObjectMeta: metaInRookCeph(ownReport)}, mergePatch(`{"data":{"a":"b"}}`)),
		"a finalizer":            node.Patch(ctx, &corev1.ConfigMap{ObjectMeta: metaInRookCeph(ownReport)}, mergePatch(`{"metadata":{"finalizers":["a.b/c"]}}`)),
		"an owner":               applyReport(ownReport, map[string]any{"status": "x"}, owner),
		"reading a ConfigMap":    node.Get(ctx, client.ObjectKey{Namespace: rookNamespace, Name: "rook-ceph-mon-endpoints"}, &corev1.ConfigMap{}),
		"reading Secrets":        node.List(ctx, &corev1.SecretList{}, client.InNamespace(rookNamespace)),
		"deleting a report":      node.Delete(ctx, &corev1.ConfigMap{ObjectMeta: metaInRookCeph("rook-ceph-osd-node1-status")}),
		"making a pod":           node.Create(ctx, &corev1.Pod{ObjectMeta: metaInRookCeph("x")}),
	}
	for what, err := range forbidden {
		if !apierrors.IsForbidden(err) && !apierrors.IsInvalid(err) {
			t.Errorf("%s: %v, want it refused", what, err)
		}
	}

	// The ServiceAccounts of the other daemons and Jobs can list none of these kinds.
	for _, account := range []string{"rook-ceph-default", "rook-ceph-mgr", "rook-ceph-purge-osd", "rook-ceph-nvmeof", "rook-ceph-rgw", "rook-ceph-cmd-reporter"} {
		c := clientAs(t, account)
		for _, list := range []client.ObjectList{&corev1.SecretList{}, &corev1.ConfigMapList{}, &corev1.PodList{}, &cephv1.CephClusterList{}} {
			if err := c.List(ctx, list, client.InNamespace(rookNamespace)); !apierrors.IsForbidden(err) {
				t.Errorf("%s: listing %T: %v, want it forbidden", account, list, err)
			}
		}
	}
}

// The pods of the operator and of the toolbox run where Pod Security is "restricted".
func TestRestricted(t *testing.T) {
	c := server.Client(t, scheme(t))
	strict := &corev1.Namespace{Name: "restricted", Labels: map[string]string{"pod-security.kubernetes.io/enforce": "restricted"}}
	if err := c.Create(t.Context(), strict); err != nil {
		t.Fatal(err)
	}

	deployments := 0
	for _, u := range manifests(t, "operator.yaml", "toolbox.yaml") {
		if u.GetKind() != "Deployment" {
			continue
		}
		deployments++
		var d appsv1.Deployment
		if err := runtime.DefaultUnstructuredConverter.FromUnstructuredWithValidation(u.Object, &d, true); err != nil {
			t.Fatalf("Deployment %s: %v", u.GetName(), err)
		}
		pod := &corev1.Pod{Name: d.Name, Namespace: strict.Name, Spec: d.Spec.Template.Spec}
		if err := c.Create(t.Context(), pod); err != nil {
			t.Errorf("pod of %s: %v", d.Name, err)
		}
		for _, ctr := range d.Spec.Template.Spec.Containers {
			if s := ctr.SecurityContext; s == nil || s.ReadOnlyRootFilesystem == nil || !*s.ReadOnlyRootFilesystem {
				t.Errorf("%s: the root file system of %s can be written", d.Name, ctr.Name)
			}
		}
	}
	if deployments != 2 {
		t.Errorf("%d Deployments found, want those of the operator and the toolbox", deployments)
	}

	// As a control, the namespace refuses a pod that is not restricted.
	bad := &corev1.Pod{Name: "bad", Namespace: strict.Name, Spec: corev1.PodSpec{Containers: []corev1.Container{{Name: "x", Image: "x"}}}}
	if err := c.Create(t.Context(), bad); !apierrors.IsForbidden(err) {
		t.Errorf("a pod without a security context: %v, want it forbidden", err)
	}
}

// Importing an external cluster writes the placeholder "mon-secret" as the key, and "{}" as the mapping of the mons.
// An admission policy keeps that from overwriting the real values of a cluster that the operator manages.
func TestImportKeepsManagedIdentity(t *testing.T) {
	admin := install(t, "common.yaml")
	secret := func(key string, annotations map[string]string) client.Object {
		return &corev1.Secret{Name: "rook-ceph-mon", Annotations: annotations, StringData: map[string]string{"mon-secret": key}}
	}
	identity := func(key, user, fsid string) client.Object {
		return &corev1.Secret{Name: "rook-ceph-mon", StringData: map[string]string{"mon-secret": key, "ceph-username": user, "fsid": fsid}}
	}
	const adminUser, importedUser = "client.admin", "client.healthchecker"
	mons := func(mapping string) client.Object {
		return &corev1.ConfigMap{ObjectMeta: metaInRookCeph("rook-ceph-mon-endpoints"), Data: map[string]string{"mapping": mapping}}
	}
	for _, tt := range []struct {
		name          string
		before, after client.Object
		denied        bool
	}{
		{name: "an import overwrites the key", before: secret("key", nil), after: secret("mon-secret", nil), denied: true},
		{name: "an import overwrites the mapping", before: mons(`{"node":{"a":null}}`), after: mons("{}"), denied: true},
		{name: "Rook's script patches the user", before: identity("key", adminUser, "a"), after: identity("key", importedUser, "a"), denied: true},
		{name: "Rook's guide edits the fsid", before: identity("key", adminUser, "a"), after: identity("key", adminUser, "b"), denied: true},
		{name: "the user is repaired", before: identity("key", importedUser, "a"), after: identity("key", adminUser, "a")},
		{name: "a whole identity is restored", before: identity("key", adminUser, "a"), after: identity("restored", adminUser, "b")},
		{name: "a mistyped fsid is removed", before: identity("key", adminUser, "a"), after: identity("key", adminUser, "")},
		{name: "the fsid is added again", before: identity("key", adminUser, ""), after: identity("key", adminUser, "b")},
		{name: "an import gets another user", before: identity("mon-secret", adminUser, "a"), after: identity("mon-secret", importedUser, "a")},
		{name: "the key is rotated", before: secret("key", nil), after: secret("rotated", nil)},
		{name: "an import is repeated", before: secret("mon-secret", nil), after: secret("mon-secret", nil)},
		{name: "a key replaces the placeholder", before: secret("mon-secret", nil), after: secret("restored", nil)},
		{name: "an import overwrites an imported key", before: secret("copy", map[string]string{"castellan.ceph.io/imported": "true"}), after: secret("mon-secret", nil)},
		{name: "the mons change", before: mons(`{"node":{"a":null}}`), after: mons(`{"node":{"b":null}}`)},
		{name: "the mapping was empty", before: mons(`{"node":{}}`), after: mons("{}")},
		{name: "there was no mapping", before: &corev1.ConfigMap{ObjectMeta: metaInRookCeph("rook-ceph-mon-endpoints")}, after: mons("{}")},
	} {
		tt.before.SetNamespace(server.Namespace(t))
		tt.after.SetNamespace(tt.before.GetNamespace())
		if err := admin.Create(t.Context(), tt.before); err != nil {
			t.Fatal(err)
		}

		err := admin.Update(t.Context(), tt.after, client.DryRunAll)
		// The policy takes effect shortly after it is created.
		for deadline := time.Now().Add(30 * time.Second); tt.denied && err == nil && time.Now().Before(deadline); time.Sleep(100 * time.Millisecond) {
			err = admin.Update(t.Context(), tt.after, client.DryRunAll)
		}
		if (err != nil) != tt.denied || err != nil && !strings.Contains(err.Error(), "would overwrite") {
			t.Errorf("%s: got %v, want a denial that says \"would overwrite\": %t", tt.name, err, tt.denied)
		}
	}
}
