package replication_test

import (
	"testing"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/sets"
	clientgoscheme "k8s.io/client-go/kubernetes/scheme"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/conn"
	"github.com/castellan-storage/castellan/internal/cluster/identity"
	"github.com/castellan-storage/castellan/internal/controller/csi/replication"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/testing/cephtest"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
)

// The operator runs in "operators" and manages the cluster storage/main. Only its own connection to that cluster leads to
// the pools.
func TestPools(t *testing.T) {
	scheme := runtime.NewScheme()
	if err := clientgoscheme.AddToScheme(scheme); err != nil {
		t.Fatal(err)
	}
	cluster := cephtest.Healthy(t, 3, 1)
	if _, err := cluster.Mon(t.Context(), ceph.Cmd("osd pool create", "pool", "rbd", "pool_type", "replicated")); err != nil {
		t.Fatal(err)
	}

	store, err := kittest.NewStore(scheme,
		&corev1.Secret{
			Name: identity.Secret, Namespace: "storage",
			Data: map[string][]byte{
				"fsid":          []byte(cluster.FSID()),
				"mon-secret":    []byte("m"),
				"ceph-username": []byte("client.admin"),
				"ceph-secret":   []byte("k"),
			},
		},
		&corev1.ConfigMap{
			Name: "rook-ceph-mon-endpoints", Namespace: "storage",
			Data: map[string]string{"data": "a=10.0.0.1:3300", "maxMonId": "0"},
		},
	)
	if err != nil {
		t.Fatal(err)
	}

	lister := replication.LocalPools{
		Namespace: "operators",
		Access:    access.Reader{Live: store.Client(), Dial: func(string, conn.Config) ceph.Commander { return cluster }},
	}
	connection := func(namespace, name, annotation string) *csiv1.CephConnection {
		return &csiv1.CephConnection{
			Namespace: namespace, Name: name, Annotations: map[string]string{names.CephClusterAnnotation: annotation},
		}
	}

	for name, tt := range map[string]struct {
		connection *csiv1.CephConnection
		want       sets.Set[string]
		wantOurs   bool
	}{
		"ours":                       {connection: connection("operators", "storage", "storage/main"), want: sets.New(".mgr", "rbd"), wantOurs: true},
		"no annotation":              {connection: connection("operators", "storage", "")},
		"in another namespace":       {connection: connection("storage", "storage", "storage/main")},
		"another cluster's name":     {connection: connection("operators", "mine", "storage/main")},
		"the cluster does not exist": {connection: connection("operators", "gone", "gone/main")},
	} {
		got, ours := lister.Pools(t.Context(), tt.connection)
		if d := cmp.Diff(tt.want, got); d != "" || ours != tt.wantOurs {
			t.Errorf("%s: the cluster is ours: %t, want %t; its pools (-want +got):\n%s", name, ours, tt.wantOurs, d)
		}
	}

	// Unreachable must not be reported as "no pools".
	ownConnection := connection("operators", "storage", "storage/main")
	store.Fail(func(string, string, types.NamespacedName) error {
		return apierrors.NewServerTimeout(corev1.Resource("secrets"), "get", 1)
	})
	if got, managed := lister.Pools(t.Context(), ownConnection); got != nil || !managed {
		t.Errorf("without an answer of the API server, Pools = %v, %t; want nil and true", got, managed)
	}

	store.Fail(nil)
	for _, m := range []string{"a", "b", "c"} {
		cluster.StopMon(m)
	}
	if got, managed := lister.Pools(t.Context(), ownConnection); got != nil || !managed {
		t.Errorf("without an answer of Ceph, Pools = %v, %t; want nil and true", got, managed)
	}
}
