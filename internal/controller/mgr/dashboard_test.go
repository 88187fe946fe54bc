package mgr

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"golang.org/x/crypto/bcrypt"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	clientgoscheme "k8s.io/client-go/kubernetes/scheme"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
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
			ObjectMeta: metav1.ObjectMeta{Name: "my", Namespace: ns},
			Spec:       cephv1.ClusterSpec{DataDirHostPath: "/var/lib/rook", Mgr: cephv1.MgrSpec{Count: 1}},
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

// The dashboard lifecycle, with a crash at every effect.
func TestDashboardLifecycle(t *testing.T) {
	res := kittest.Run(t, kittest.Scenario{
		World: func(t testing.TB) *kittest.World { return newDashboardFixture(t).World },
		Acts: []kittest.Act{
			{Name: "off", Do: change(func(*cephv1.CephCluster) {}), Setup: true},
			{Name: "on", Do: withDashboard(cephv1.DashboardSpec{Enabled: true, SSL: true})},
			{Name: "another prefix", Do: withDashboard(cephv1.DashboardSpec{Enabled: true, SSL: true, URLPrefix: "/ceph"})},
			{Name: "another password", Do: secret("correct horse battery\n")},
			{Name: "without TLS", Do: withDashboard(cephv1.DashboardSpec{Enabled: true, Port: 7001, URLPrefix: "/ceph"})},
			{Name: "off again", Do: withDashboard(cephv1.DashboardSpec{})},
		},
		Settle: time.Minute,
	})
	if len(res.Effects) < 20 {
		t.Errorf("only %d effects:\n%s", len(res.Effects), res.Trace())
	}
}

// Each case runs its acts, and compares the result with cephState.
func TestDashboard(t *testing.T) {
	const generated = "obyha4dqobyha4dqobyha4dq-A1" // the password that constantReader leads to
	on := kittest.Act{Name: "on", Do: withDashboard(cephv1.DashboardSpec{Enabled: true, SSL: true})}

	// setOwnOptions sets two options in spec.cephConfig, and in Ceph as the controller of that field would.
	setOwnOptions := kittest.Act{Name: "own", Do: func(ctx context.Context, w *kittest.World) error {
		cephOf(w).SetOption("mgr", "mgr/dashboard/url_prefix", "/own")
		cephOf(w).SetOption("mgr", "mgr/prometheus/server_port", "9999")
		return change(func(cl *cephv1.CephCluster) {
			cl.Spec.CephConfig = map[string]map[string]string{"mgr": {"mgr/dashboard/url_prefix": "/own", "mgr/prometheus/server_port": "9999"}}
		})(ctx, w)
	}}

	for _, tc := range []struct {
		name string
		acts []kittest.Act
		want string
	}{
		{
			name: "on",
			acts: []kittest.Act{on},
			want: "on=true err=<nil>\nmgr mgr/dashboard/server_port=8443\nerr=<nil> password=" + generated + " user=true certificate=true",
		},
		{
			name: "the password is changed",
			acts: []kittest.Act{on, {Name: "edit", Do: secret("correct horse\n")}},
			want: "on=true err=<nil>\nmgr mgr/dashboard/server_port=8443\nerr=<nil> password=correct horse user=true certificate=true",
		},
		{
			name: "the password is lost",
			acts: []kittest.Act{on, {Name: "edit", Do: secret("correct horse")}, {Name: "lost", Do: secret("")}},
			want: "on=true err=<nil>\nmgr mgr/dashboard/server_port=8443\nerr=<nil> password=" + generated + " user=true certificate=true",
		},
		{
			name: "no TLS",
			acts: []kittest.Act{{Name: "on", Do: withDashboard(cephv1.DashboardSpec{Enabled: true, URLPrefix: "/c"})}},
			want: "on=true err=<nil>\nmgr mgr/dashboard/server_port=7000\nmgr mgr/dashboard/ssl=false\nmgr mgr/dashboard/url_prefix=/c\n" +
				"err=<nil> password=" + generated + " user=true certificate=false",
		},
		{
			name: "off again",
			acts: []kittest.Act{on, {Name: "off", Do: withDashboard(cephv1.DashboardSpec{})}},
			want: "on=false err=<nil>\nerr=<nil> password=" + generated + " user=true certificate=true",
		},
		{
			name: "the user's own options stay",
			acts: []kittest.Act{setOwnOptions},
			want: "on=false err=<nil>\nmgr mgr/dashboard/url_prefix=/own\nmgr mgr/prometheus/server_port=9999\n" +
				"err=<nil> password= user=false certificate=false",
		},
	} {
		t.Run(tc.name, func(t *testing.T) {
			f := play(t, tc.acts...)
			if diff := cmp.Diff(tc.want, f.cephState(t.Context())); diff != "" {
				t.Errorf("(-want +got):\n%s", diff)
			}
		})
	}
}

// Startup options are set while the dashboard is disabled.
func TestTheDashboardStartsAfterItsOptionsAreSet(t *testing.T) {
	f := play(t,
		kittest.Act{Name: "on", Do: withDashboard(cephv1.DashboardSpec{Enabled: true, SSL: true, Port: 9000})},
		kittest.Act{Name: "prefix", Do: withDashboard(cephv1.DashboardSpec{Enabled: true, SSL: true, Port: 9000, URLPrefix: "/x"})},
		kittest.Act{Name: "a Prometheus", Do: withDashboard(cephv1.DashboardSpec{Enabled: true, SSL: true, Port: 9000, URLPrefix: "/x", PrometheusEndpoint: "http://p"})},
	)
	re := regexp.MustCompile(`\bmgr/dashboard/\w+|\bdashboard\b`)
	var got []string
	for _, s := range f.ceph.Commands() {
		if m := re.FindString(s.Command); s.Mutating && m != "" {
			got = append(got, s.Prefix+" "+m)
		}
	}
	want := []string{
		"config set mgr/dashboard/server_port", "config set mgr/dashboard/ssl_server_port", "mgr module enable dashboard",
		"dashboard create-self-signed-cert dashboard", "dashboard ac-user-create dashboard",
		"mgr module disable dashboard", "config set mgr/dashboard/url_prefix", "mgr module enable dashboard",
		"config set mgr/dashboard/PROMETHEUS_API_SSL_VERIFY", "config set mgr/dashboard/PROMETHEUS_API_HOST",
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

func TestSamePassword(t *testing.T) {
	hash, err := bcrypt.GenerateFromPassword([]byte("right"), bcrypt.MinCost)
	if err != nil {
		t.Fatal(err)
	}
	for _, tc := range []struct {
		hash, password string
		want           bool
	}{
		{hash: string(hash), password: "right", want: true},
		{hash: string(hash), password: "wrong", want: false},
		{hash: string(hash), password: "right", want: true},
		{hash: "a hash of another kind", password: "right", want: true},
		{hash: "", password: "right", want: true},
		{hash: string(hash), password: "", want: true},
	} {
		var p passwords
		for range 2 { // the second answer is the remembered one
			if got := p.matches(ns, ceph.NewSecret(tc.hash), ceph.NewSecret(tc.password)); got != tc.want {
				t.Errorf("matches(%q, %q) = %v, want %v", tc.hash, tc.password, got, tc.want)
			}
		}
	}
}

// An emptied Secret is reported and locks no one out.
func TestEmptyPasswordIsReported(t *testing.T) {
	cl := &cephv1.CephCluster{}
	cl.Spec.Dashboard.Enabled = true
	var p kit.Plan
	planModules(cl, Observed{Dashboard: Dashboard{SecretEmpty: true}, Modules: cephmgr.Modules{Enabled: []string{"dashboard"}}, Stat: cephmgr.Stat{Available: true}}, &p)
	if c := p.Conditions[0]; c.Status != metav1.ConditionFalse || !strings.Contains(c.Message, PasswordSecret) || len(p.Create) > 0 {
		t.Errorf("plan = %s, want a condition that names the Secret, and no new Secret", p)
	}
	for _, a := range p.Do {
		if optional, ok := a.(Optional); ok {
			a = optional.Action
		}
		if _, ok := a.(AdminUser); ok {
			t.Errorf("plan = %s, want no change of the admin user", p)
		}
	}
}
