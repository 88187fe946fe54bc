package integration

import (
	"context"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/wait"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/testing/envtestx"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func merge(patch string) client.Patch { return client.RawPatch(types.MergePatchType, []byte(patch)) }

// deniedBy waits until the policy, which takes effect a moment after it is created, denies a request.
func deniedBy(t *testing.T, policy, what string, request func() error) {
	t.Helper()
	var last error
	if wait.PollUntilContextTimeout(t.Context(), 100*time.Millisecond, 20*time.Second, true, func(context.Context) (bool, error) {
		last = request()
		return last != nil && strings.Contains(last.Error(), policy) && !strings.Contains(last.Error(), "resulted in error"), nil
	}) != nil {
		t.Errorf("%s: got %v, want a denial by %s", what, last, policy)
	}
}

func labelled(name, app string) metav1.ObjectMeta {
	return metav1.ObjectMeta{Namespace: ns, Name: name, Labels: map[string]string{"app": app}}
}

func TestPurgeJobOnlyRequestsRemovals(t *testing.T) {
	admin, job := install(t, "common.yaml"), client.NewDryRunClient(as(t, "rook-ceph-purge-osd"))
	for _, app := range []string{"rook-ceph-osd", "rook-ceph-mon"} {
		meta := labelled(app+"-0", app)
		must(t, admin.Create(t.Context(), &appsv1.Deployment{ObjectMeta: meta, Spec: appsv1.DeploymentSpec{
			Selector: &metav1.LabelSelector{MatchLabels: meta.Labels},
			Template: corev1.PodTemplateSpec{ObjectMeta: meta, Spec: corev1.PodSpec{Containers: []corev1.Container{{Name: "x", Image: "x"}}}},
		}}))
	}
	patch := func(name, text string) error {
		return job.Patch(t.Context(), &appsv1.Deployment{ObjectMeta: named(name)}, merge(text))
	}
	const request = `{"metadata":{"annotations":{"castellan.ceph.io/remove-osd":"x","osd.rook.io/replace":"yes-really-replace-osd-0","castellan.ceph.io/preserve-pvc":"true"}}}`
	deniedBy(t, "castellan-purge-requests", "a mon", func() error { return patch("rook-ceph-mon-0", request) })
	for _, text := range []string{
		`{"spec":{"replicas":0}}`, `{"metadata":{"labels":{"a":"b"}}}`, `{"metadata":{"annotations":{"castellan.ceph.io/osd-record":"{}"}}}`,
		`{"metadata":{"annotations":{"osd.rook.io/replace":"yes-really-replace-osd-0-accept-data-on-it-is-lost"}}}`,
		`{"metadata":{"annotations":{"osd.rook.io/replace":"yes-really-replace-osd-0-with-one-copy-fewer"}}}`,
		`{"metadata":{"annotations":{"castellan.ceph.io/replace-metadata-device":"yes-really-replace-metadata-of-osd-0-accept-data-on-it-is-lost"}}}`,
	} {
		deniedBy(t, "castellan-purge-requests", text, func() error { return patch("rook-ceph-osd-0", text) })
	}
	must(t, patch("rook-ceph-osd-0", `{"metadata":{"annotations":{"castellan.ceph.io/remove-osd":"x"}}}`))
	must(t, patch("rook-ceph-osd-0", request))
}

func TestOperatorWritesOnlyTenantCredentials(t *testing.T) {
	admin, ctx := install(t, "common.yaml", "bucket-claims.yaml"), t.Context()
	op, tenant := client.NewDryRunClient(as(t, "rook-ceph-system")), server.Namespace(t)
	in := func(name, ownerKind string) metav1.ObjectMeta {
		meta := metav1.ObjectMeta{Namespace: tenant, Name: name}
		if ownerKind != "" {
			meta.OwnerReferences = []metav1.OwnerReference{{APIVersion: "objectbucket.io/v1alpha1", Kind: ownerKind, Name: "x", UID: "1"}}
		}
		return meta
	}
	foreign, restored := &corev1.Secret{ObjectMeta: in("foreign", "")}, &corev1.Secret{ObjectMeta: in("restored", "")}
	restored.Labels, restored.Finalizers = map[string]string{"bucket-provisioner": "x"}, []string{"objectbucket.io/finalizer"}
	must(t, admin.Create(ctx, foreign))
	must(t, admin.Create(ctx, restored))
	token := &corev1.Secret{ObjectMeta: in("token", "ObjectBucketClaim"), Type: corev1.SecretTypeServiceAccountToken}
	token.Annotations = map[string]string{corev1.ServiceAccountNameKey: "default"}
	const policy = "castellan-tenant-credentials"
	for what, obj := range map[string]client.Object{
		"a token":                   token,
		"a bootstrap token":         &corev1.Secret{ObjectMeta: in("new", "ObjectBucketClaim"), Type: corev1.SecretTypeBootstrapToken},
		"a Secret without owner":    &corev1.Secret{ObjectMeta: in("new", "")},
		"a ConfigMap without owner": &corev1.ConfigMap{ObjectMeta: in("new", "")},
	} {
		deniedBy(t, policy, what, func() error { return op.Create(ctx, obj) })
	}
	deniedBy(t, policy, "claiming a Secret", func() error {
		return op.Patch(ctx, foreign, merge(`{"metadata":{"labels":{"bucket-provisioner":"x"}}}`))
	})
	deniedBy(t, policy, "deleting a Secret", func() error { return op.Delete(ctx, foreign) })
	for _, c := range []struct {
		object                   client.Object
		label, apiVersion, owner string
	}{
		{&corev1.Secret{ObjectMeta: in("claim", "")}, "bucket-provisioner", "objectbucket.io/v1alpha1", "ObjectBucketClaim"},
		{&corev1.ConfigMap{ObjectMeta: in("claim", "")}, "bucket-provisioner", "objectbucket.io/v1alpha1", "ObjectBucketClaim"},
		{&corev1.Secret{ObjectMeta: in("user", "")}, "rook_object_store", "ceph.rook.io/v1", "CephObjectStoreUser"},
	} { // restored without their owners
		c.object.SetLabels(map[string]string{c.label: "x"})
		must(t, admin.Create(ctx, c.object))
		owner := `{"apiVersion":"` + c.apiVersion + `","kind":"` + c.owner + `","name":"x","uid":"1","controller":true}`
		must(t, op.Patch(ctx, c.object, merge(`{"metadata":{"ownerReferences":[`+owner+`]}}`)))
	}
	must(t, op.Create(ctx, &corev1.Secret{ObjectMeta: in("new", "ObjectBucketClaim")}))
	must(t, op.Create(ctx, &corev1.Secret{ObjectMeta: in("new", "CephObjectStoreUser"), Type: "kubernetes.io/rook"}))
	must(t, op.Create(ctx, &corev1.ConfigMap{ObjectMeta: in("new", "ObjectBucketClaim")}))
	must(t, op.Patch(ctx, restored, merge(`{"metadata":{"finalizers":null}}`)))
	must(t, op.Create(ctx, &corev1.Secret{ObjectMeta: named("in-its-own-namespace")}))
}

func TestOperatorOnlyTellsOtherClustersWhy(t *testing.T) {
	admin, op, ctx := install(t, "common.yaml"), as(t, "rook-ceph-system"), t.Context()
	cl := &cephv1.CephCluster{ObjectMeta: metav1.ObjectMeta{Namespace: server.Namespace(t), Name: "other"}}
	must(t, admin.Create(ctx, cl))
	write := func(c client.Client, status string) error {
		return c.Status().Patch(ctx, cl.DeepCopy(), merge(`{"status":`+status+`}`))
	}
	const policy = "castellan-unserved-clusters"
	deniedBy(t, policy, "an image", func() error { return write(client.NewDryRunClient(op), `{"version":{"image":"x"}}`) })
	must(t, write(op, `{"message":"why","conditions":[{"type":"Ready","status":"False"}]}`))
	must(t, write(admin, `{"phase":"Ready"}`))
	deniedBy(t, policy, "a served cluster", func() error { return write(op, `{"message":"x","phase":null}`) })

	cl = &cephv1.CephCluster{ObjectMeta: named("served")}
	must(t, admin.Create(ctx, cl))
	must(t, write(op, `{"phase":"Ready"}`))
	must(t, admin.Delete(ctx, cl))
}

func TestCOSIDriverWritesOnlyBucketCredentials(t *testing.T) {
	admin, driver, ctx := install(t, "common.yaml", "cosi.yaml"), as(t, "objectstorage-provisioner"), t.Context()
	dry, info := client.NewDryRunClient(driver), map[string]string{"BucketInfo": "{}"}
	foreign, own := &corev1.Secret{ObjectMeta: named("not-cosi")}, &corev1.Secret{ObjectMeta: named("cosi"), StringData: info}
	token := &corev1.Secret{ObjectMeta: named("cosi-token"), Type: corev1.SecretTypeServiceAccountToken, StringData: info}
	token.Annotations = map[string]string{corev1.ServiceAccountNameKey: "rook-ceph-system"}
	must(t, admin.Create(ctx, foreign))
	const policy = "castellan-cosi-credentials"
	deniedBy(t, policy, "a token", func() error { return dry.Create(ctx, token.DeepCopy()) })
	deniedBy(t, policy, "a deletion", func() error { return dry.Delete(ctx, foreign) })
	foreign.StringData = info
	deniedBy(t, policy, "an update", func() error { return dry.Update(ctx, foreign) })
	must(t, driver.Create(ctx, own))
	must(t, driver.Update(ctx, own))
	must(t, driver.Delete(ctx, own))
}

func TestCSIControllerCreatesNoHostPath(t *testing.T) {
	install(t, "common.yaml", "csi/rbac/rbd.yaml")
	create := func(source corev1.PersistentVolumeSource) error {
		return as(t, "ceph-csi-rbd-ctrlplugin-sa").Create(t.Context(), &corev1.PersistentVolume{
			ObjectMeta: metav1.ObjectMeta{Name: "new"},
			Spec: corev1.PersistentVolumeSpec{
				PersistentVolumeSource: source, AccessModes: []corev1.PersistentVolumeAccessMode{corev1.ReadWriteOnce},
				Capacity: corev1.ResourceList{corev1.ResourceStorage: resource.MustParse("1Gi")},
			},
		}, client.DryRunAll)
	}
	deniedBy(t, "castellan-csi-volumes", "a host path", func() error {
		return create(corev1.PersistentVolumeSource{HostPath: &corev1.HostPathVolumeSource{Path: "/"}})
	})
	must(t, create(corev1.PersistentVolumeSource{CSI: &corev1.CSIPersistentVolumeSource{Driver: "rbd.csi.ceph.com", VolumeHandle: "x"}}))
}

// Rook names the report of an OSD on a PVC after the PVC.
func TestRookReportsInAnotherNamespace(t *testing.T) {
	admin, other := install(t, "common.yaml"), server.Namespace(t)
	deniedBy(t, "castellan-node-reports", "any name", func() error {
		return as(t, "rook-ceph-osd").Create(t.Context(), &corev1.ConfigMap{ObjectMeta: named("any")}, client.DryRunAll)
	})
	meta := metav1.ObjectMeta{Namespace: other, Name: "rook-ceph-osd"}
	must(t, admin.Create(t.Context(), &rbacv1.Role{ObjectMeta: meta, Rules: []rbacv1.PolicyRule{
		{APIGroups: []string{""}, Resources: []string{"configmaps"}, Verbs: []string{"create", "update"}},
	}}))
	must(t, admin.Create(t.Context(), &rbacv1.RoleBinding{
		ObjectMeta: meta, RoleRef: rbacv1.RoleRef{Kind: "Role", Name: meta.Name},
		Subjects: []rbacv1.Subject{{Kind: "ServiceAccount", Namespace: other, Name: meta.Name}},
	}))
	cfg := server.Config(t)
	cfg.Impersonate.UserName = "system:serviceaccount:" + other + ":rook-ceph-osd"
	rook, report := envtestx.NewClient(t, cfg, scheme(t)), metav1.ObjectMeta{Namespace: other, Name: "rook-ceph-osd-set1-data-0-status"}
	must(t, wait.PollUntilContextTimeout(t.Context(), 100*time.Millisecond, 20*time.Second, true, func(ctx context.Context) (bool, error) {
		return rook.Create(ctx, &corev1.ConfigMap{ObjectMeta: report}) == nil, nil
	}))
}

func TestRetentionPolicies(t *testing.T) {
	admin, op, ctx := install(t, "common.yaml", "undelete.yaml"), client.NewDryRunClient(as(t, "rook-ceph-system")), t.Context()
	defer func() { // other tests run without it
		must(t, admin.Delete(ctx, &rbacv1.ClusterRoleBinding{ObjectMeta: metav1.ObjectMeta{Name: "castellan-undelete"}}))
	}()
	patch := func(c client.Client, name, text string) error {
		return c.Patch(ctx, &corev1.PersistentVolume{ObjectMeta: metav1.ObjectMeta{Name: name}}, merge(text))
	}
	const (
		label   = `"metadata":{"labels":{"castellan.ceph.io/retention":"1d","castellan.ceph.io/deleted-pvc":"a"}}`
		retain  = `"spec":{"persistentVolumeReclaimPolicy":"Retain"}`
		protect = "{" + label + "," + retain + "}"
		expire  = `{"metadata":{"labels":null},"spec":{"persistentVolumeReclaimPolicy":"Delete"}}`
	)
	for name, state := range map[string]string{"foreign": "{}", "new": "{}", "retained": `{"metadata":{"labels":{"castellan.ceph.io/retention":"1d"}},` + retain + "}", "protected": protect} {
		source := &corev1.CSIPersistentVolumeSource{Driver: map[bool]string{true: "ebs.csi.aws.com", false: "rbd.csi.ceph.com"}[name == "foreign"], VolumeHandle: name}
		must(t, admin.Create(ctx, &corev1.PersistentVolume{ObjectMeta: metav1.ObjectMeta{Name: name}, Spec: corev1.PersistentVolumeSpec{
			Capacity: corev1.ResourceList{corev1.ResourceStorage: resource.MustParse("1Gi")}, AccessModes: []corev1.PersistentVolumeAccessMode{corev1.ReadWriteOnce},
			PersistentVolumeSource: corev1.PersistentVolumeSource{CSI: source}, PersistentVolumeReclaimPolicy: corev1.PersistentVolumeReclaimDelete,
			ClaimRef: &corev1.ObjectReference{Namespace: "shop", Name: "data", UID: "a"},
		}}))
		must(t, patch(admin, name, state))
	}
	for _, c := range [][2]string{
		{"foreign", protect}, {"retained", expire}, {"retained", protect}, {"protected", `{"spec":{"claimRef":{"namespace":"a","name":"b"}}}`},
		{"protected", `{"metadata":{"labels":{"a":"b"}}}`}, {"protected", `{"metadata":{"annotations":{"a":"b"}}}`},
		{"protected", `{"metadata":{"finalizers":["a.b/c"]}}`},
	} {
		deniedBy(t, "castellan-volume-retention", c[0]+" "+c[1], func() error { return patch(op, c[0], c[1]) })
	}
	must(t, patch(op, "new", protect))
	must(t, patch(op, "protected", `{"metadata":{"annotations":{"castellan.ceph.io/expires-at":"x"}}}`))
	must(t, patch(op, "protected", expire))
	must(t, patch(op, "retained", `{"metadata":{"labels":null}}`))

	pvc := createPVC(t, admin, "new")
	for _, text := range []string{
		`{"metadata":{"labels":{"a":"b"}}}`, `{"metadata":{"annotations":{"a":"b"}}}`, `{"metadata":{"finalizers":null}}`, `{"spec":{"storageClassName":"a"}}`,
	} {
		deniedBy(t, "castellan-pvc-finalizer", text, func() error { return op.Patch(ctx, pvc.DeepCopy(), merge(text)) })
	}
	must(t, op.Patch(ctx, pvc, merge(`{"metadata":{"finalizers":["kubernetes.io/pvc-protection","castellan.ceph.io/undelete"]}}`)))
}

func TestNodeFencingPolicy(t *testing.T) {
	admin, op, ctx := install(t, "common.yaml", "node-fencing.yaml"), client.NewDryRunClient(as(t, "rook-ceph-system")), t.Context()
	defer func() { // other tests run without it
		must(t, admin.Delete(ctx, &rbacv1.ClusterRoleBinding{ObjectMeta: metav1.ObjectMeta{Name: "castellan-node-fencing"}}))
	}()
	const (
		outOfService = `{"key":"node.kubernetes.io/out-of-service",`
		own          = outOfService + `"value":"castellan","effect":"NoExecute","timeAdded":"2026-01-01T00:00:00Z"}`
		foreign      = outOfService + `"value":"nodeshutdown","effect":"NoExecute"}`
		unreachable  = `{"key":"node.kubernetes.io/unreachable","effect":"NoExecute","timeAdded":"2026-01-01T00:00:00Z"}`
	)
	taints := func(list ...string) string { return `{"spec":{"taints":[` + strings.Join(list, ",") + `]}}` }
	node := func(name string) *corev1.Node {
		return &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: "fencing-" + name}}
	}
	for name, state := range map[string]string{
		"plain": taints(), "lost": taints(unreachable), "fenced": taints(unreachable, own), "only-fenced": taints(own), "foreign": taints(foreign),
	} {
		n := node(name)
		n.Labels = map[string]string{"zone": "a"}
		n.Spec.Unschedulable = name == "fenced"
		must(t, admin.Create(ctx, n))
		defer func() { must(t, admin.Delete(ctx, n)) }()
		must(t, admin.Patch(ctx, n, merge(state)))
	}
	for _, c := range [][2]string{
		{"plain", taints(foreign)},
		{"plain", taints(outOfService + `"effect":"NoExecute"}`)},
		{"plain", taints(outOfService + `"value":"castellan","effect":"NoSchedule"}`)},
		{"plain", taints(`{"key":"other","value":"castellan","effect":"NoExecute"}`)},
		{"plain", taints(own, unreachable)},
		{"lost", taints(own)},
		{"lost", taints(strings.Replace(unreachable, "2026", "2020", 1), own)},
		{"fenced", `{"spec":{"taints":null}}`},
		{"foreign", taints()},
		{"foreign", taints(own)},
		{"plain", `{"spec":{"unschedulable":true}}`},
		{"fenced", `{"spec":{"unschedulable":null}}`},
		{"plain", `{"spec":{"providerID":"a","taints":[` + own + `]}}`},
		{"plain", `{"metadata":{"labels":{"zone":"b"}}}`},
		{"plain", `{"metadata":{"labels":null}}`},
		{"plain", `{"metadata":{"annotations":{"a":"b"}}}`},
		{"plain", `{"metadata":{"finalizers":["a.b/c"]}}`},
	} {
		deniedBy(t, "castellan-node-fencing", c[0]+" "+c[1], func() error { return op.Patch(ctx, node(c[0]), merge(c[1])) })
	}
	for _, c := range [][2]string{
		{"plain", taints(own)},
		{"lost", taints(unreachable, own)},
		{"lost", taints(own, unreachable)},
		{"fenced", taints(unreachable)},
		{"only-fenced", `{"spec":{"taints":null}}`},
	} {
		if err := op.Patch(ctx, node(c[0]), merge(c[1])); err != nil {
			t.Errorf("patching the %s node with %s: %v, want it allowed", c[0], c[1], err)
		}
	}
}
