package mgr

import (
	"context"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"golang.org/x/crypto/bcrypt"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
	cephmgr "github.com/castellan-storage/castellan/internal/ceph/mgr"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
)

// The dashboard lifecycle, with a crash at every effect.
func TestDashboardLifecycle(t *testing.T) {
	res := kittest.Run(t, kittest.Scenario{
		World: func(t testing.TB) *kittest.World { return newDashboardFixture(t).World },
		Acts: []kittest.Act{
			{Name: "off", Do: change(func(*cephv1.CephCluster) {}), Setup: true},
			{Name: "on", Do: withDashboard(cephv1.DashboardSpec{Enabled: true, SSL: new(true)})},
			{Name: "another prefix", Do: withDashboard(cephv1.DashboardSpec{Enabled: true, SSL: new(true), URLPrefix: "/ceph"})},
			{Name: "another password", Do: secret("correct horse battery\n")},
			{Name: "without TLS", Do: withDashboard(cephv1.DashboardSpec{Enabled: true, SSL: new(false), Port: 7001, URLPrefix: "/ceph"})},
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
	on := kittest.Act{Name: "on", Do: withDashboard(cephv1.DashboardSpec{Enabled: true, SSL: new(true)})}
	plain := kittest.Act{Name: "without TLS", Do: withDashboard(cephv1.DashboardSpec{Enabled: true, SSL: new(false)})}
	omitted := kittest.Act{Name: "ssl is omitted", Do: withDashboard(cephv1.DashboardSpec{Enabled: true})}
	const servesHTTP = "on=true err=<nil>\nmgr mgr/dashboard/server_port=7000\nmgr mgr/dashboard/ssl=false\n" +
		"err=<nil> password=" + generated + " user=true certificate=false"
	loseService := kittest.Act{Name: "the Service is lost", Do: func(ctx context.Context, w *kittest.World) error {
		return w.Env.Client.Delete(ctx, &corev1.Service{Namespace: ns, Name: "rook-ceph-mgr-dashboard"})
	}}
	loseOption := kittest.Act{Name: "the option is lost", Do: func(ctx context.Context, w *kittest.World) error {
		return Setting{Name: optSSL}.change().Do(ctx, cephOf(w))
	}}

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
			acts: []kittest.Act{{Name: "on", Do: withDashboard(cephv1.DashboardSpec{Enabled: true, SSL: new(false), URLPrefix: "/c"})}},
			want: "on=true err=<nil>\nmgr mgr/dashboard/server_port=7000\nmgr mgr/dashboard/ssl=false\nmgr mgr/dashboard/url_prefix=/c\n" +
				"err=<nil> password=" + generated + " user=true certificate=false",
		},
		{
			name: "TLS by default",
			acts: []kittest.Act{omitted},
			want: "on=true err=<nil>\nmgr mgr/dashboard/server_port=8443\nerr=<nil> password=" + generated + " user=true certificate=true",
		},
		{name: "HTTP is kept", acts: []kittest.Act{plain, omitted}, want: servesHTTP},
		{name: "HTTP is kept without the Service", acts: []kittest.Act{plain, omitted, loseService}, want: servesHTTP},
		{name: "HTTP is kept without the option", acts: []kittest.Act{plain, omitted, loseOption}, want: servesHTTP},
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
		kittest.Act{Name: "on", Do: withDashboard(cephv1.DashboardSpec{Enabled: true, SSL: new(true), Port: 9000})},
		kittest.Act{Name: "prefix", Do: withDashboard(cephv1.DashboardSpec{Enabled: true, SSL: new(true), Port: 9000, URLPrefix: "/x"})},
		kittest.Act{Name: "a Prometheus", Do: withDashboard(cephv1.DashboardSpec{Enabled: true, SSL: new(true), Port: 9000, URLPrefix: "/x", PrometheusEndpoint: "http://p"})},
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

func TestCertificateOfAnHTTPDashboardIsReported(t *testing.T) {
	cl := &cephv1.CephCluster{}
	cl.Spec.Dashboard = cephv1.DashboardSpec{Enabled: true, SSLCertificateRef: "tls"}
	problem := kit.Describe(planDashboard(cl, Observed{Dashboard: Dashboard{KeepsHTTP: true}}, &kit.Plan{})...)
	if !strings.Contains(problem, "set spec.dashboard.ssl to true") {
		t.Errorf("the problem is %q, want it to ask for spec.dashboard.ssl", problem)
	}
}
