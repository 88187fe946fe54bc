package operator

import (
	"cmp"
	"errors"
	"net/http/httptest"
	"net/http/httputil"
	"testing"

	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	bucketv1alpha1 "github.com/castellan-storage/castellan/api/objectbucket/v1alpha1"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/objectstore"
	"github.com/castellan-storage/castellan/internal/testing/objectstoretest"
	"github.com/castellan-storage/castellan/internal/testing/rgwtest"
	"github.com/castellan-storage/castellan/internal/testing/testlevel"
)

// With the RBAC in deploy/, claims and users work in a namespace that the operator does not watch.
func TestTenantsOutsideTheScope(t *testing.T) {
	testlevel.Integration(t)
	const own = "rook-ceph"
	tenant, c, ctx := server.Namespace(t), server.Client(t, scheme()), t.Context()
	applyFile(t, c, "common.yaml")
	applyFile(t, c, "bucket-claims.yaml")
	defer func() {
		_ = c.Delete(ctx, &rbacv1.ClusterRoleBinding{Name: "rook-ceph-object-bucket"}) // other tests run without it
	}()
	gateway := httptest.NewServer(&httputil.ReverseProxy{Rewrite: func(*httputil.ProxyRequest) {}, Transport: rgwtest.NewGateway("admin", "a", "s")})
	defer gateway.Close()

	named := func(namespace, name string) metav1.ObjectMeta {
		return metav1.ObjectMeta{Namespace: namespace, Name: name}
	}
	store := &cephv1.CephObjectStore{ObjectMeta: named(own, "s"), Spec: cephv1.ObjectStoreSpec{AllowUsersInNamespaces: []string{tenant}}}
	store.Spec.Gateway.Port = 80
	connection := &corev1.Secret{ObjectMeta: named(own, objectstore.SecretName("s")), StringData: map[string]string{"endpoint": gateway.URL, "accessKey": "a", "secretKey": "s"}}
	connection.Labels = map[string]string{names.OwnedLabel: "true"}
	class := &storagev1.StorageClass{ObjectMeta: named("", tenant), Provisioner: own + ".ceph.rook.io/bucket", Parameters: map[string]string{"objectStoreName": "s"}}
	claim := &bucketv1alpha1.ObjectBucketClaim{ObjectMeta: named(tenant, "app"), Spec: bucketv1alpha1.ObjectBucketClaimSpec{StorageClassName: tenant, GenerateBucketName: "app"}}
	user := &cephv1.CephObjectStoreUser{ObjectMeta: named(tenant, "ann"), Spec: cephv1.ObjectStoreUserSpec{Store: "s", ClusterNamespace: own}}
	userOfOtherOperator := &cephv1.CephObjectStoreUser{ObjectMeta: named(tenant, "bo"), Spec: cephv1.ObjectStoreUserSpec{Store: "s", ClusterNamespace: "elsewhere"}}
	for _, obj := range []client.Object{store, connection, class, userOfOtherOperator, claim, user} {
		if err := c.Create(ctx, obj); err != nil {
			t.Fatal(err)
		}
		defer func() { _ = c.Delete(ctx, obj) }()
	}

	initialVersion := userOfOtherOperator.ResourceVersion

	t.Setenv("CASTELLAN_IMAGE", "castellan:test")
	f := testFlags(t, own)
	log := logOf(t)
	f.kubeconfig = serviceAccountKubeconfig(t, c, own, "rook-ceph-system")
	f.log = log
	f.controllers = "objectbucketclaim,cephobjectstoreuser"
	defer start(t, f)()
	read := func(obj client.Object) error { return c.Get(ctx, client.ObjectKeyFromObject(obj), obj) }

	// The claim and the user get their Secrets, and can be deleted again.
	eventually(t, "the credentials", func() error {
		return errors.Join(read(&corev1.Secret{ObjectMeta: named(tenant, "app")}), read(&corev1.Secret{ObjectMeta: named(tenant, user.SecretName())}))
	})
	for _, obj := range []client.Object{claim, user} {
		eventually(t, "the deletion", func() error {
			return client.IgnoreNotFound(cmp.Or(c.Delete(ctx, obj), errors.New(kit.Name(obj)+" still exists")))
		})
	}

	// A user whose cluster is outside the scope may belong to another operator.
	if err := read(userOfOtherOperator); err != nil || userOfOtherOperator.ResourceVersion != initialVersion {
		t.Errorf("the user of another operator is now %+v (error %v), want it untouched", userOfOtherOperator, err)
	}
	// The log must have none of these words.
	if err := objectstoretest.Match(log.String(), nil, "!forbidden", "!unknown namespace", "!canary"); err != nil {
		t.Error(err)
	}
}
