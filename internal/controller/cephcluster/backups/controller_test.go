package backups

import (
	"context"
	"errors"
	"testing"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime"
	utilruntime "k8s.io/apimachinery/pkg/util/runtime"
	"k8s.io/client-go/kubernetes/scheme"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
)

func TestFingerprintChangesWhenAMonJoins(t *testing.T) {
	kinds := runtime.NewScheme()
	utilruntime.Must(scheme.AddToScheme(kinds))
	utilruntime.Must(cephv1.AddToScheme(kinds))
	store, err := kittest.NewStore(kinds)
	if err != nil {
		t.Fatal(err)
	}

	c := &Controller{Cache: store.Client()}
	fingerprint := func(joined ...string) string {
		cluster := access.Cluster{Object: &cephv1.CephCluster{}}
		cluster.List.Joined = joined
		sum, err := c.fingerprint(t.Context(), cluster, settingsWith())
		if err != nil {
			t.Fatal(err)
		}
		return sum
	}

	if fingerprint("a", "b") == fingerprint("a", "b", "c") {
		t.Error("a backup whose monmap lacks mon c counts as current")
	}
}

// ownNamespaceOnly is an API server that, like the operator's RBAC, shows Services only in the namespace "own".
type ownNamespaceOnly struct{ client.Client }

func (c ownNamespaceOnly) Get(ctx context.Context, key client.ObjectKey, obj client.Object, options ...client.GetOption) error {
	if key.Namespace != "own" {
		return apierrors.NewForbidden(corev1.Resource("services"), key.Name, errors.New("no RoleBinding"))
	}
	return c.Client.Get(ctx, key, obj, options...)
}

func TestIsInsideCluster(t *testing.T) {
	store, err := kittest.NewStore(scheme.Scheme)
	if err != nil {
		t.Fatal(err)
	}
	for _, obj := range []client.Object{
		&corev1.Namespace{Name: "storage", Labels: map[string]string{corev1.LabelMetadataName: "storage"}},
		&corev1.Service{Namespace: "own", Name: "minio", Spec: corev1.ServiceSpec{Selector: map[string]string{"app": "minio"}}},
		&corev1.Service{Namespace: "own", Name: "offsite", Spec: corev1.ServiceSpec{Type: corev1.ServiceTypeExternalName, ExternalName: "s3.example.com"}},
	} {
		if err := store.Client().Create(t.Context(), obj); err != nil {
			t.Fatal(err)
		}
	}
	c := &Controller{Live: ownNamespaceOnly{store.Client()}}
	c.Operator.Namespace = "own"

	for host, want := range map[string]bool{
		"minio":                           true,
		"minio.own":                       true,
		"minio.storage":                   true,
		"minio.storage.svc":               true,
		"minio.storage.svc.cluster.local": true,
		"minio-0.minio.storage.svc.corp":  true,
		"offsite.own.svc":                 false,
		"nas":                             false,
		"nas.lan":                         false,
		"s3.storage.example.com":          false,
		"s3.eu.svc.example.com":           false,
		"192.0.2.1":                       false,
	} {
		if got, err := c.isInsideCluster(t.Context(), target{Host: host}); err != nil || got != want {
			t.Errorf("isInsideCluster(%s) = %t, %v, want %t", host, got, err, want)
		}
	}
}
