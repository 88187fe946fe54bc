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
	appsv1client "k8s.io/client-go/kubernetes/typed/apps/v1"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/testing/envtestx"
)

// These tests cover the ValidatingAdmissionPolicies of deploy/, which narrow down what RBAC allows a ServiceAccount.

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func mergePatch(patch string) client.Patch {
	return client.RawPatch(types.MergePatchType, []byte(patch))
}

// expectDeniedBy waits until the policy, which takes effect a moment after it is created, denies a request.
func expectDeniedBy(t *testing.T, policy, what string, request func() error) {
	t.Helper()
	var last error
	if wait.PollUntilContextTimeout(t.Context(), 100*time.Millisecond, 20*time.Second, true, func(context.Context) (bool, error) {
		last = request()
		return last != nil && strings.Contains(last.Error(), policy) && !strings.Contains(last.Error(), "resulted in error"), nil
	}) != nil {
		t.Errorf("%s: got %v, want a denial by %s", what, last, policy)
	}
}

func metaWithAppLabel(name, app string) metav1.ObjectMeta {
	return metav1.ObjectMeta{Namespace: rookNamespace, Name: name, Labels: map[string]string{"app": app}}
}

func TestPurgeJobOnlyRequestsRemovals(t *testing.T) {
	admin := install(t, "common.yaml")
	purgeJob := client.NewDryRunClient(clientAs(t, "rook-ceph-purge-osd"))
	for _, app := range []string{"rook-ceph-osd", "rook-ceph-mon"} {
		meta := metaWithAppLabel(app+"-0", app)
		must(t, admin.Create(t.Context(), &appsv1.Deployment{ObjectMeta: meta, Spec: appsv1.DeploymentSpec{
			Selector: &metav1.LabelSelector{MatchLabels: meta.Labels},
			Template: corev1.PodTemplateSpec{ObjectMeta: meta, Spec: corev1.PodSpec{Containers: []corev1.Container{{Name: "x", Image: "x"}}}},
		}}))
	}

	patch := func(name, text string) error {
		return purgeJob.Patch(t.Context(), &appsv1.Deployment{ObjectMeta: metaInRookCeph(name)}, mergePatch(text))
	}

	// The Job may request the removal or replacement of an OSD. It may change nothing else, and give no consent to a
	// risk.
	const request = `{"metadata":{"annotations":{"castellan.ceph.io/remove-osd":"x","osd.rook.io/replace":"yes-really-replace-osd-0","castellan.ceph.io/preserve-pvc":"true"}}}`
	expectDeniedBy(t, "castellan-purge-requests", "a mon", func() error { return patch("rook-ceph-mon-0", request) })
	for _, text := range []string{
		`{"spec":{"replicas":0}}`, `{"metadata":{"labels":{"a":"b"}}}`, `{"metadata":{"annotations":{"castellan.ceph.io/osd-record":"{}"}}}`,
		`{"metadata":{"annotations":{"osd.rook.io/replace":"yes-really-replace-osd-0-accept-data-on-it-is-lost"}}}`,
		`{"metadata":{"annotations":{"osd.rook.io/replace":"yes-really-replace-osd-0-with-one-copy-fewer"}}}`,
		`{"metadata":{"annotations":{"castellan.ceph.io/replace-metadata-device":"yes-really-replace-metadata-of-osd-0-accept-data-on-it-is-lost"}}}`,
	} {
		expectDeniedBy(t, "castellan-purge-requests", text, func() error { return patch("rook-ceph-osd-0", text) })
	}
	must(t, patch("rook-ceph-osd-0", `{"metadata":{"annotations":{"castellan.ceph.io/remove-osd":"x"}}}`))
	must(t, patch("rook-ceph-osd-0", request))
}

func TestOperatorWritesOnlyTenantCredentials(t *testing.T) {
	admin := install(t, "common.yaml", "bucket-claims.yaml")
	ctx := t.Context()
	operator := client.NewDryRunClient(clientAs(t, "rook-ceph-system"))
	tenant := server.Namespace(t)

	const noOwner = ""
	tenantMeta := func(name, ownerKind string) metav1.ObjectMeta {
		meta := metav1.ObjectMeta{Namespace: tenant, Name: name}
		if ownerKind != "" {
			meta.OwnerReferences = []metav1.OwnerReference{{APIVersion: "objectbucket.io/v1alpha1", Kind: ownerKind, Name: "x", UID: "1"}}
		}
		return meta
	}
	foreign := &corev1.Secret{ObjectMeta: tenantMeta("foreign", noOwner)}
	restored := &corev1.Secret{ObjectMeta: tenantMeta("restored", noOwner)}
	restored.Labels, restored.Finalizers = map[string]string{"bucket-provisioner": "x"}, []string{"objectbucket.io/finalizer"}
	must(t, admin.Create(ctx, foreign))
	must(t, admin.Create(ctx, restored))

	// Denied: tokens, objects without an owner, and changes to the tenant's own Secrets.
	token := &corev1.Secret{ObjectMeta: tenantMeta("token", "ObjectBucketClaim"), Type: corev1.SecretTypeServiceAccountToken}
	token.Annotations = map[string]string{corev1.ServiceAccountNameKey: "default"}
	const policy = "castellan-tenant-credentials"
	for what, obj := range map[string]client.Object{
		"a token":                   token,
		"a bootstrap token":         &corev1.Secret{ObjectMeta: tenantMeta("new", "ObjectBucketClaim"), Type: corev1.SecretTypeBootstrapToken},
		"a Secret without owner":    &corev1.Secret{ObjectMeta: tenantMeta("new", noOwner)},
		"a ConfigMap without owner": &corev1.ConfigMap{ObjectMeta: tenantMeta("new", noOwner)},
	} {
		expectDeniedBy(t, policy, what, func() error { return operator.Create(ctx, obj) })
	}
	expectDeniedBy(t, policy, "claiming a Secret", func() error {
		return operator.Patch(ctx, foreign, mergePatch(`{"metadata":{"labels":{"bucket-provisioner":"x"}}}`))
	})
	expectDeniedBy(t, policy, "deleting a Secret", func() error { return operator.Delete(ctx, foreign) })

	// Allowed: giving an owner to credentials that were restored without one.
	for _, c := range []struct {
		object                   client.Object
		label, apiVersion, owner string
	}{
		{
			object: &corev1.Secret{ObjectMeta: tenantMeta("claim", noOwner)},
			label:  "bucket-provisioner", apiVersion: "objectbucket.io/v1alpha1", owner: "ObjectBucketClaim",
		},
		{
			object: &corev1.ConfigMap{ObjectMeta: tenantMeta("claim", noOwner)},
			label:  "bucket-provisioner", apiVersion: "objectbucket.io/v1alpha1", owner: "ObjectBucketClaim",
		},
		{
			object: &corev1.Secret{ObjectMeta: tenantMeta("user", noOwner)},
			label:  "rook_object_store", apiVersion: "ceph.rook.io/v1", owner: "CephObjectStoreUser",
		},
	} {
		c.object.SetLabels(map[string]string{c.label: "x"})
		must(t, admin.Create(ctx, c.object))
		owner := `{"apiVersion":"` + c.apiVersion + `","kind":"` + c.owner + `","name":"x","uid":"1","controller":true}`
		must(t, operator.Patch(ctx, c.object, mergePatch(`{"metadata":{"ownerReferences":[`+owner+`]}}`)))
	}

	// Allowed: creating credentials, removing their finalizer, and Secrets in its own namespace.
	must(t, operator.Create(ctx, &corev1.Secret{ObjectMeta: tenantMeta("new", "ObjectBucketClaim")}))
	must(t, operator.Create(ctx, &corev1.Secret{ObjectMeta: tenantMeta("new", "CephObjectStoreUser"), Type: "kubernetes.io/rook"}))
	must(t, operator.Create(ctx, &corev1.ConfigMap{ObjectMeta: tenantMeta("new", "ObjectBucketClaim")}))
	must(t, operator.Patch(ctx, restored, mergePatch(`{"metadata":{"finalizers":null}}`)))
	must(t, operator.Create(ctx, &corev1.Secret{ObjectMeta: metaInRookCeph("in-its-own-namespace")}))
}

// For a CephCluster in a namespace that the operator does not manage, it may write only the message and conditions
// that explain this. Once another operator has set a phase, it may write nothing.
func TestOperatorOnlyTellsOtherClustersWhy(t *testing.T) {
	admin := install(t, "common.yaml")
	operator := clientAs(t, "rook-ceph-system")
	ctx := t.Context()
	cl := &cephv1.CephCluster{Namespace: server.Namespace(t), Name: "other"}
	must(t, admin.Create(ctx, cl))
	writeStatus := func(c client.Client, status string) error {
		return c.Status().Patch(ctx, cl.DeepCopy(), mergePatch(`{"status":`+status+`}`))
	}

	const policy = "castellan-unserved-clusters"
	expectDeniedBy(t, policy, "an image", func() error { return writeStatus(client.NewDryRunClient(operator), `{"version":{"image":"x"}}`) })
	must(t, writeStatus(operator, `{"message":"why","conditions":[{"type":"Ready","status":"False"}]}`))
	must(t, writeStatus(admin, `{"phase":"Ready"}`))
	expectDeniedBy(t, policy, "a served cluster", func() error { return writeStatus(operator, `{"message":"x","phase":null}`) })

	// In its own namespace, the operator writes the whole status.
	cl = &cephv1.CephCluster{ObjectMeta: metaInRookCeph("served")}
	must(t, admin.Create(ctx, cl))
	must(t, writeStatus(operator, `{"phase":"Ready"}`))
	must(t, admin.Delete(ctx, cl))
}

func TestCOSIDriverWritesOnlyBucketCredentials(t *testing.T) {
	admin := install(t, "common.yaml", "cosi.yaml")
	driver := clientAs(t, "objectstorage-provisioner")
	ctx := t.Context()
	dryRun := client.NewDryRunClient(driver)
	info := map[string]string{"BucketInfo": "{}"}
	foreign := &corev1.Secret{ObjectMeta: metaInRookCeph("not-cosi")}
	own := &corev1.Secret{ObjectMeta: metaInRookCeph("cosi"), StringData: info}
	token := &corev1.Secret{ObjectMeta: metaInRookCeph("cosi-token"), Type: corev1.SecretTypeServiceAccountToken, StringData: info}
	token.Annotations = map[string]string{corev1.ServiceAccountNameKey: "rook-ceph-system"}
	must(t, admin.Create(ctx, foreign))

	const policy = "castellan-cosi-credentials"
	expectDeniedBy(t, policy, "a token", func() error { return dryRun.Create(ctx, token.DeepCopy()) })
	expectDeniedBy(t, policy, "a deletion", func() error { return dryRun.Delete(ctx, foreign) })
	foreign.StringData = info
	expectDeniedBy(t, policy, "an update", func() error { return dryRun.Update(ctx, foreign) })

	must(t, driver.Create(ctx, own))
	must(t, driver.Update(ctx, own))
	must(t, driver.Delete(ctx, own))
}

func TestCSIControllerCreatesNoHostPath(t *testing.T) {
	install(t, "common.yaml", "csi/rbac/rbd.yaml")
	create := func(source corev1.PersistentVolumeSource) error {
		return clientAs(t, "ceph-csi-rbd-ctrlplugin-sa").Create(t.Context(), &corev1.PersistentVolume{
			Name: "new",
			Spec: corev1.PersistentVolumeSpec{
				PersistentVolumeSource: source, AccessModes: []corev1.PersistentVolumeAccessMode{corev1.ReadWriteOnce},
				Capacity: corev1.ResourceList{corev1.ResourceStorage: resource.MustParse("1Gi")},
			},
		}, client.DryRunAll)
	}
	expectDeniedBy(t, "castellan-csi-volumes", "a host path", func() error {
		return create(corev1.PersistentVolumeSource{HostPath: &corev1.HostPathVolumeSource{Path: "/"}})
	})
	must(t, create(corev1.PersistentVolumeSource{CSI: &corev1.CSIPersistentVolumeSource{Driver: "rbd.csi.ceph.com", VolumeHandle: "x"}}))
}

// The policy for node reports must not affect a Rook in another namespace, which names the report of an OSD on a PVC
// after the PVC.
func TestRookReportsInAnotherNamespace(t *testing.T) {
	admin := install(t, "common.yaml")
	other := server.Namespace(t)
	expectDeniedBy(t, "castellan-node-reports", "any name", func() error {
		return clientAs(t, "rook-ceph-osd").Create(t.Context(), &corev1.ConfigMap{ObjectMeta: metaInRookCeph("any")}, client.DryRunAll)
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
	rook := envtestx.NewClient(t, cfg, scheme(t))
	report := metav1.ObjectMeta{Namespace: other, Name: "rook-ceph-osd-set1-data-0-status"}
	must(t, wait.PollUntilContextTimeout(t.Context(), 100*time.Millisecond, 20*time.Second, true, func(ctx context.Context) (bool, error) {
		return rook.Create(ctx, &corev1.ConfigMap{ObjectMeta: report}) == nil, nil
	}))
}

// To keep deleted volumes, the operator may set a Ceph volume to Retain and later back to Delete, and put its
// finalizer on PVCs. It may not touch other volumes or fields, nor let a volume expire that it has not protected
// itself.
func TestRetentionPolicies(t *testing.T) {
	admin := install(t, "common.yaml", "undelete.yaml")
	operator := client.NewDryRunClient(clientAs(t, "rook-ceph-system"))
	ctx := t.Context()
	defer func() { // other tests expect the operator not to have this role
		must(t, admin.Delete(ctx, &rbacv1.ClusterRoleBinding{Name: "castellan-undelete"}))
	}()
	patch := func(c client.Client, name, text string) error {
		return c.Patch(ctx, &corev1.PersistentVolume{Name: name}, mergePatch(text))
	}
	const (
		label   = `"metadata":{"labels":{"castellan.ceph.io/retention":"1d","castellan.ceph.io/deleted-pvc":"a"}}`
		retain  = `"spec":{"persistentVolumeReclaimPolicy":"Retain"}`
		protect = "{" + label + "," + retain + "}"
		expire  = `{"metadata":{"labels":null},"spec":{"persistentVolumeReclaimPolicy":"Delete"}}`
	)

	// Each volume is patched into the state that its name describes.
	for name, state := range map[string]string{
		"foreign":   "{}", // of another CSI driver
		"new":       "{}",
		"retained":  `{"metadata":{"labels":{"castellan.ceph.io/retention":"1d"}},` + retain + "}", // not by the operator
		"protected": protect,
	} {
		source := &corev1.CSIPersistentVolumeSource{Driver: "rbd.csi.ceph.com", VolumeHandle: name}
		if name == "foreign" {
			source.Driver = "ebs.csi.aws.com"
		}
		must(t, admin.Create(ctx, &corev1.PersistentVolume{Name: name, Spec: corev1.PersistentVolumeSpec{
			Capacity: corev1.ResourceList{corev1.ResourceStorage: resource.MustParse("1Gi")}, AccessModes: []corev1.PersistentVolumeAccessMode{corev1.ReadWriteOnce},
			PersistentVolumeSource: corev1.PersistentVolumeSource{CSI: source}, PersistentVolumeReclaimPolicy: corev1.PersistentVolumeReclaimDelete,
			ClaimRef: &corev1.ObjectReference{Namespace: "shop", Name: "data", UID: "a"},
		}}))
		must(t, patch(admin, name, state))
	}

	for _, c := range []patchCase{
		{target: "foreign", patch: protect},
		{target: "retained", patch: expire},
		{target: "retained", patch: protect},
		{target: "protected", patch: `{"spec":{"claimRef":{"namespace":"a","name":"b"}}}`},
		{target: "protected", patch: `{"metadata":{"labels":{"a":"b"}}}`},
		{target: "protected", patch: `{"metadata":{"annotations":{"a":"b"}}}`},
		{target: "protected", patch: `{"metadata":{"finalizers":["a.b/c"]}}`},
	} {
		expectDeniedBy(t, "castellan-volume-retention", c.target+" "+c.patch, func() error { return patch(operator, c.target, c.patch) })
	}

	must(t, patch(operator, "new", protect))
	must(t, patch(operator, "protected", `{"metadata":{"annotations":{"castellan.ceph.io/expires-at":"x"}}}`))
	must(t, patch(operator, "protected", expire))
	must(t, patch(operator, "retained", `{"metadata":{"labels":null}}`))

	pvc := createPVC(t, admin, "new")
	for _, text := range []string{
		`{"metadata":{"labels":{"a":"b"}}}`, `{"metadata":{"annotations":{"a":"b"}}}`, `{"metadata":{"finalizers":null}}`, `{"spec":{"storageClassName":"a"}}`,
	} {
		expectDeniedBy(t, "castellan-pvc-finalizer", text, func() error { return operator.Patch(ctx, pvc.DeepCopy(), mergePatch(text)) })
	}
	must(t, operator.Patch(ctx, pvc, mergePatch(`{"metadata":{"finalizers":["kubernetes.io/pvc-protection","castellan.ceph.io/undelete"]}}`)))
}

// The operator may add and remove its own out-of-service taint, and change nothing else on a node.
func TestNodeFencingPolicy(t *testing.T) {
	admin := install(t, "common.yaml", "node-fencing.yaml")
	operator := client.NewDryRunClient(clientAs(t, "rook-ceph-system"))
	ctx := t.Context()
	defer func() { // other tests expect the operator not to have this role
		must(t, admin.Delete(ctx, &rbacv1.ClusterRoleBinding{Name: "castellan-node-fencing"}))
	}()

	const (
		outOfService = `{"key":"node.kubernetes.io/out-of-service",`
		ownTaint     = outOfService + `"value":"castellan","effect":"NoExecute","timeAdded":"2026-01-01T00:00:00Z"}`
		foreignTaint = outOfService + `"value":"nodeshutdown","effect":"NoExecute"}`
		unreachable  = `{"key":"node.kubernetes.io/unreachable","effect":"NoExecute","timeAdded":"2026-01-01T00:00:00Z"}`
	)
	taints := func(list ...string) string { return `{"spec":{"taints":[` + strings.Join(list, ",") + `]}}` }
	node := func(name string) *corev1.Node {
		return &corev1.Node{Name: "fencing-" + name}
	}

	for name, state := range map[string]string{
		"plain": taints(), "lost": taints(unreachable), "fenced": taints(unreachable, ownTaint), "only-fenced": taints(ownTaint), "foreign": taints(foreignTaint),
	} {
		n := node(name)
		n.Labels = map[string]string{"zone": "a"}
		n.Spec.Unschedulable = name == "fenced"
		must(t, admin.Create(ctx, n))
		defer func() { must(t, admin.Delete(ctx, n)) }()
		must(t, admin.Patch(ctx, n, mergePatch(state)))
	}

	for _, c := range []patchCase{
		{target: "plain", patch: taints(foreignTaint)},
		{target: "plain", patch: taints(outOfService + `"effect":"NoExecute"}`)},
		{target: "plain", patch: taints(outOfService + `"value":"castellan","effect":"NoSchedule"}`)},
		{target: "plain", patch: taints(`{"key":"other","value":"castellan","effect":"NoExecute"}`)},
		{target: "plain", patch: taints(ownTaint, unreachable)},
		{target: "lost", patch: taints(ownTaint)},
		{target: "lost", patch: taints(strings.Replace(unreachable, "2026", "2020", 1), ownTaint)},
		{target: "fenced", patch: `{"spec":{"taints":null}}`},
		{target: "foreign", patch: taints()},
		{target: "foreign", patch: taints(ownTaint)},
		{target: "plain", patch: `{"spec":{"unschedulable":true}}`},
		{target: "fenced", patch: `{"spec":{"unschedulable":null}}`},
		{target: "plain", patch: `{"spec":{"providerID":"a","taints":[` + ownTaint + `]}}`},
		{target: "plain", patch: `{"metadata":{"labels":{"zone":"b"}}}`},
		{target: "plain", patch: `{"metadata":{"labels":null}}`},
		{target: "plain", patch: `{"metadata":{"annotations":{"a":"b"}}}`},
		{target: "plain", patch: `{"metadata":{"finalizers":["a.b/c"]}}`},
	} {
		expectDeniedBy(t, "castellan-node-fencing", c.target+" "+c.patch, func() error { return operator.Patch(ctx, node(c.target), mergePatch(c.patch)) })
	}

	for _, c := range []patchCase{
		{target: "plain", patch: taints(ownTaint)},
		{target: "lost", patch: taints(unreachable, ownTaint)},
		{target: "lost", patch: taints(ownTaint, unreachable)},
		{target: "fenced", patch: taints(unreachable)},
		{target: "only-fenced", patch: `{"spec":{"taints":null}}`},
	} {
		if err := operator.Patch(ctx, node(c.target), mergePatch(c.patch)); err != nil {
			t.Errorf("patching the %s node with %s: %v, want it allowed", c.target, c.patch, err)
		}
	}
}

// patchCase is a merge patch, and the name of the object to which it is sent.
type patchCase struct{ target, patch string }

// Rook's runbooks begin with "kubectl scale" or "kubectl edit". Both stop the operator, with a warning.
func TestStoppingTheOperatorWarnsOfRooksGuides(t *testing.T) {
	admin := install(t, "common.yaml")
	meta := metaWithAppLabel("rook-ceph-operator", "rook-ceph-operator")
	must(t, client.IgnoreAlreadyExists(admin.Create(t.Context(), &appsv1.Deployment{ObjectMeta: meta, Spec: appsv1.DeploymentSpec{
		Selector: &metav1.LabelSelector{MatchLabels: meta.Labels},
		Template: corev1.PodTemplateSpec{ObjectMeta: meta, Spec: corev1.PodSpec{Containers: []corev1.Container{{Name: "x", Image: "x"}}}},
	}})))

	var warnings strings.Builder
	cfg := server.Config(t)
	cfg.WarningHandler = rest.NewWarningWriter(&warnings, rest.WarningWriterOptions{})
	deployments := appsv1client.NewForConfigOrDie(cfg).Deployments(rookNamespace)
	warns := func(replicas string, subresource ...string) bool {
		warnings.Reset()
		patch := []byte(`{"spec":{"replicas":` + replicas + `}}`)
		_, err := deployments.Patch(t.Context(), meta.Name, types.MergePatchType, patch, metav1.PatchOptions{DryRun: []string{metav1.DryRunAll}}, subresource...)
		must(t, err)
		return strings.Contains(warnings.String(), "kubectl castellan restore-deleted")
	}

	// The policy takes effect a moment after it is created.
	if wait.PollUntilContextTimeout(t.Context(), 100*time.Millisecond, 20*time.Second, true, func(context.Context) (bool, error) {
		return warns("0", "scale") && warns("0"), nil
	}) != nil {
		t.Errorf("stopping the operator gave the warnings %q, want the commands to use", &warnings)
	}
	if warns("2", "scale") || warnings.Len() > 0 {
		t.Errorf("scaling the operator up gave the warnings %q, want none", &warnings)
	}
}
