package users

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	clientgoscheme "k8s.io/client-go/kubernetes/scheme"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	"github.com/castellan-storage/castellan/internal/ceph/auth"
	cephmon "github.com/castellan-storage/castellan/internal/ceph/mon"
	"github.com/castellan-storage/castellan/internal/cluster/identity"
	"github.com/castellan-storage/castellan/internal/cluster/pods"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/testing/cephtest"
	"github.com/castellan-storage/castellan/internal/testing/childtest"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
)

const (
	clusterNS  = "storage"
	operatorNS = "operators"
)

func testScheme(t testing.TB) *runtime.Scheme {
	t.Helper()
	s := runtime.NewScheme()
	for _, add := range []func(*runtime.Scheme) error{clientgoscheme.AddToScheme, cephv1.AddToScheme, csiv1.AddToScheme} {
		if err := add(s); err != nil {
			t.Fatal(err)
		}
	}
	return s
}

// fixture is a bootstrapped cluster with an in-memory API server and Ceph.
type fixture struct {
	t     testing.TB
	store *kittest.Store
	ceph  *cephtest.Cluster
	// missing are kinds that are not installed.
	missing map[string]bool
}

func cephCluster(ns string) *cephv1.CephCluster {
	return &cephv1.CephCluster{
		Name: "main", Namespace: ns,
		Spec:   cephv1.ClusterSpec{CephVersion: cephv1.CephVersionSpec{Image: "ceph:20"}, DataDirHostPath: "/var/lib/rook"},
		Status: cephv1.ClusterStatus{CephVersion: &cephv1.ClusterVersion{Image: "ceph:20", Version: "20.2.4-0"}},
	}
}

// newFixture creates the CephCluster "main" in namespace ns, with three mons that allow both key types.
func newFixture(t testing.TB, ns string, change ...func(*cephv1.CephCluster)) *fixture {
	t.Helper()
	f := &fixture{t: t, ceph: cephtest.Healthy(t, 3, 1), missing: map[string]bool{}}
	cl := cephCluster(ns)
	for _, edit := range change {
		edit(cl)
	}

	err := cephmon.SetCiphers(cephmon.AllowedCiphers, "aes", "aes256k").Do(t.Context(), f.ceph)
	if err != nil {
		t.Fatal(err)
	}
	f.ceph.Tick(10) // clients have reconnected since the election
	f.store, err = kittest.NewStore(testScheme(t), cl,
		&corev1.Secret{
			Name: identity.Secret, Namespace: ns,
			Data: map[string][]byte{
				"fsid":          []byte(f.ceph.FSID()),
				"mon-secret":    []byte("m"),
				"ceph-username": []byte("client.admin"),
				"ceph-secret":   []byte("k"),
			},
		},
		&corev1.ConfigMap{
			Name: "rook-ceph-mon-endpoints", Namespace: ns,
			Data: map[string]string{"data": "c=10.0.0.3:6789,a=10.0.0.1:6789,b=10.0.0.2:6789", "maxMonId": "2"},
		},
	)
	if err != nil {
		t.Fatal(err)
	}

	f.store.Fail(func(_, kind string, _ types.NamespacedName) error {
		kind = strings.TrimSuffix(kind, "List")
		if f.missing[kind] {
			return &meta.NoKindMatchError{GroupKind: schema.GroupKind{Group: "csi.ceph.io", Kind: kind}}
		}
		return nil
	})
	return f
}

func (f *fixture) driver(ns string) kittest.Driver {
	return kittest.Drive(func(env kit.Env) kit.Controller[*cephv1.CephCluster, Observed] {
		return &Controller{Reader: childtest.Reader(env.Client, f.ceph, pods.Operator{Namespace: operatorNS, Image: "castellan:test", Version: "test"})}
	}, Options(), kittest.KeysOf(&cephv1.CephClusterList{}, ns))
}

func (f *fixture) editCluster(ctx context.Context, ns string, edit func(*cephv1.CephCluster)) error {
	cl := &cephv1.CephCluster{}
	if err := f.store.Client().Get(ctx, types.NamespacedName{Namespace: ns, Name: "main"}, cl); err != nil {
		return err
	}
	edit(cl)
	return f.store.Client().Update(ctx, cl)
}

// users returns the drivers' entities with their caps, one per line.
func (f *fixture) users() string {
	list, err := auth.New(f.ceph).List(context.Background())
	if err != nil {
		f.t.Fatal(err)
	}
	var out strings.Builder
	for _, e := range list {
		if strings.HasPrefix(e.Name, "client.csi-") {
			fmt.Fprintln(&out, e.Name, e.Caps.Args())
		}
	}
	return out.String()
}

// secretsWork is the invariant: whatever a Secret names exists in Ceph, with that key.
func (f *fixture) secretsWork(ctx context.Context, ns string) error {
	list := &corev1.SecretList{}
	if err := f.store.Client().List(ctx, list, client.InNamespace(ns)); err != nil {
		return err
	}
	for _, s := range list.Items {
		id := string(s.Data["userID"])
		key := string(s.Data["userKey"])
		if id != "" && f.ceph.Key("client."+id) != key {
			return fmt.Errorf("Secret %s names %s with a key that does not work", s.Name, id)
		}
	}
	return nil
}

// world runs the controller for the cluster in ns, and checks secretsWork after every effect.
func (f *fixture) world(ns string) *kittest.World {
	c := f.store.Client()
	return &kittest.World{
		Env:     kit.Env{Client: c},
		Drivers: []kittest.Driver{f.driver(ns)},
		Check:   func(ctx context.Context, _ kit.Effect) error { return f.secretsWork(ctx, ns) },
		Digest: func(ctx context.Context) (string, error) {
			text, err := kittest.Digest(ctx, c, "", &csiv1.CephConnectionList{}, &csiv1.ClientProfileList{}, &corev1.SecretList{})
			if err != nil {
				return "", err
			}
			// The order of conditions is that in which they were first set.
			var cl cephv1.CephCluster
			if err := c.Get(ctx, types.NamespacedName{Namespace: ns, Name: "main"}, &cl); err != nil {
				return "", err
			}

			var lines []string
			for _, x := range cl.Status.Conditions {
				lines = append(lines, fmt.Sprintf("%s=%s %s: %s", x.Type, x.Status, x.Reason, x.Message))
			}
			slices.Sort(lines)
			keys, err := json.Marshal(cl.Status.Cephx)
			return text + f.users() + strings.Join(lines, "\n") + string(keys), err
		},
	}
}
