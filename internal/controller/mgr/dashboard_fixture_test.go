package mgr

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"
	clientgoscheme "k8s.io/client-go/kubernetes/scheme"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph/config"
	cephmgr "github.com/castellan-storage/castellan/internal/ceph/mgr"
	"github.com/castellan-storage/castellan/internal/cluster/pods"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/testing/cephtest"
	"github.com/castellan-storage/castellan/internal/testing/childtest"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
)

const ns = "rook-ceph"

// constantReader is a deterministic random source.
type constantReader struct{}

func (constantReader) Read(b []byte) (int, error) {
	for i := range b {
		b[i] = 'p'
	}
	return len(b), nil
}

// dashboardFixture is a running cluster that records dashboard commands.
type dashboardFixture struct {
	*kittest.World
	c    client.Client
	ceph *cephtest.Cluster
}

func newDashboardFixture(t testing.TB) *dashboardFixture {
	t.Helper()
	scheme := runtime.NewScheme()
	for _, add := range []func(*runtime.Scheme) error{clientgoscheme.AddToScheme, cephv1.AddToScheme} {
		if err := add(scheme); err != nil {
			t.Fatal(err)
		}
	}
	store, err := kittest.NewStore(scheme)
	if err != nil {
		t.Fatal(err)
	}
	f := &dashboardFixture{c: store.Client(), ceph: cephtest.Healthy(t, 2, 1)}
	for _, o := range childtest.Bootstrapped(t, ns) {
		if err := f.c.Create(t.Context(), o); err != nil {
			t.Fatal(err)
		}
	}
	f.World = &kittest.World{
		Env:  kit.Env{Client: f.c},
		Data: f.ceph,
		Drivers: []kittest.Driver{kittest.Drive(func(env kit.Env) kit.Controller[*cephv1.CephCluster, Observed] {
			operator := pods.Operator{Image: "castellan:1", Namespace: ns, Version: "1"}
			return &Controller{Reader: childtest.Reader(env.Client, f.ceph, operator), Random: constantReader{}}
		}, Options(), kittest.KeysOf(&cephv1.CephClusterList{}, ns))},
		Digest: func(ctx context.Context) (string, error) {
			s, err := kittest.Digest(ctx, f.c, ns, &appsv1.DeploymentList{}, &corev1.SecretList{}, &corev1.ServiceList{})
			return s + f.cephState(ctx), err
		},
	}
	return f
}

// cephState summarizes the dashboard's state in Ceph. The first line says whether the module is on, each further line is
// a mgr option, and the last line has the admin's password and whether that user and a certificate exist.
func (f *dashboardFixture) cephState(ctx context.Context) string {
	var out []string
	mods, err := cephmgr.New(f.ceph).Modules(ctx)
	out = append(out, fmt.Sprintf("on=%v err=%v", mods.On("dashboard"), err))
	opts, err := config.New(f.ceph).Dump(ctx)
	for _, o := range opts {
		if strings.HasPrefix(o.Name, "mgr/") {
			out = append(out, o.Who()+" "+o.Name+"="+o.Value)
		}
	}
	slices.Sort(out[1:])
	password, hasUser := f.ceph.DashboardPassword("admin")
	hasCertificate, _ := cephmgr.New(f.ceph).HasDashboardCertificate(ctx)
	return strings.Join(append(out, fmt.Sprintf("err=%v password=%s user=%v certificate=%v", err, password, hasUser, hasCertificate)), "\n")
}

func withDashboard(d cephv1.DashboardSpec) func(context.Context, *kittest.World) error {
	return change(func(cl *cephv1.CephCluster) { cl.Spec.Dashboard = d })
}

// change creates or updates the CephCluster.
func change(edit func(*cephv1.CephCluster)) func(context.Context, *kittest.World) error {
	return func(ctx context.Context, w *kittest.World) error {
		cl := &cephv1.CephCluster{
			Name: "my", Namespace: ns,
			Spec: cephv1.ClusterSpec{DataDirHostPath: "/var/lib/rook", Mgr: cephv1.MgrSpec{Count: 1}},
		}
		err := w.Env.Client.Get(ctx, client.ObjectKeyFromObject(cl), cl)
		if client.IgnoreNotFound(err) != nil {
			return err
		}
		edit(cl)
		if err == nil {
			st := cl.Status
			if err := w.Env.Client.Update(ctx, cl); err != nil {
				return err
			}
			cl.Status = st
			return w.Env.Client.Status().Update(ctx, cl)
		}
		if err := w.Env.Client.Create(ctx, cl); err != nil {
			return err
		}
		cl.Status = cephv1.ClusterStatus{ObservedGeneration: 1, Phase: cephv1.ConditionReady, CephVersion: &cephv1.ClusterVersion{Image: "quay.io/ceph/ceph:v20.2.4", Version: "20.2.4-0"}}
		return w.Env.Client.Status().Update(ctx, cl)
	}
}

// secret puts a password into the Secret. With "", it deletes the Secret.
func secret(password string) func(context.Context, *kittest.World) error {
	return func(ctx context.Context, w *kittest.World) error {
		var s corev1.Secret
		if err := w.Env.Client.Get(ctx, client.ObjectKey{Namespace: ns, Name: PasswordSecret}, &s); err != nil {
			return err
		}
		if password == "" {
			return w.Env.Client.Delete(ctx, &s)
		}
		s.Data = map[string][]byte{"password": []byte(password)}
		return w.Env.Client.Update(ctx, &s)
	}
}

// play runs acts once on a new fixture, and returns that fixture.
func play(t *testing.T, acts ...kittest.Act) *dashboardFixture {
	t.Helper()
	var f *dashboardFixture
	if _, err := kittest.Play(t, kittest.Scenario{
		World: func(t testing.TB) *kittest.World { f = newDashboardFixture(t); return f.World }, Acts: acts, Settle: time.Minute,
	}, 0, kittest.Before); err != nil {
		t.Fatal(err)
	}
	return f
}
