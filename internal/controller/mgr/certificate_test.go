package mgr

import (
	"bytes"
	"context"
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/util/cert"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/config"
	cephmgr "github.com/castellan-storage/castellan/internal/ceph/mgr"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/release"
	"github.com/castellan-storage/castellan/internal/testing/cephtest"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
	"github.com/castellan-storage/castellan/internal/testing/saved"
)

func newTLSSecret(t *testing.T) *corev1.Secret {
	t.Helper()
	chain, key, err := cert.GenerateSelfSignedCertKeyWithOptions(cert.SelfSignedCertKeyOptions{Host: "dashboard.example", MaxAge: 100 * 365 * 24 * time.Hour})
	if err != nil {
		t.Fatal(err)
	}
	return &corev1.Secret{
		Namespace: ns, Name: "tls",
		Data: map[string][]byte{corev1.TLSCertKey: chain, corev1.TLSPrivateKeyKey: key},
	}
}

// putSecret returns an act, called name, that creates or replaces the Secret.
func putSecret(name string, s *corev1.Secret) kittest.Act {
	return kittest.Act{Name: name, Do: func(ctx context.Context, w *kittest.World) error {
		if err := w.Env.Client.Delete(ctx, s.DeepCopy()); client.IgnoreNotFound(err) != nil {
			return err
		}
		return w.Env.Client.Create(ctx, s.DeepCopy())
	}}
}

func useCertificate(name string) kittest.Act {
	return kittest.Act{Name: "sslCertificateRef: " + name, Do: withDashboard(cephv1.DashboardSpec{Enabled: true, SSL: new(true), SSLCertificateRef: name})}
}

func cephOf(w *kittest.World) *cephtest.Cluster { return w.Data.(*cephtest.Cluster) }

// serves expects the dashboard to serve the certificate chain.
func serves(chain []byte) kittest.Act {
	return kittest.Act{Name: "check the served certificate", ReadOnly: true, Do: func(_ context.Context, w *kittest.World) error {
		if got := cephOf(w).DashboardCertificate(); strings.TrimSpace(got) != string(bytes.TrimSpace(chain)) {
			return fmt.Errorf("the dashboard serves %.80q, want %.80q", got, chain)
		}
		return nil
	}}
}

// The dashboard ends with the right certificate, whichever effect the operator crashes at.
func TestCertificateLifecycle(t *testing.T) {
	first, renewed, broken := newTLSSecret(t), newTLSSecret(t), newTLSSecret(t)
	broken.Data[corev1.TLSPrivateKeyKey] = first.Data[corev1.TLSPrivateKeyKey]
	selfSigned := []byte(cephtest.SelfSignedCertificate)

	kittest.Run(t, kittest.Scenario{
		World: func(t testing.TB) *kittest.World { return newDashboardFixture(t).World },
		Acts: []kittest.Act{
			{Name: "off", Do: change(func(*cephv1.CephCluster) {}), Setup: true},
			useCertificate("tls"),
			serves(selfSigned),

			putSecret("issue", first),
			serves(first.Data[corev1.TLSCertKey]),

			putSecret("renew", renewed),
			serves(renewed.Data[corev1.TLSCertKey]),

			putSecret("the key of another certificate", broken),
			serves(renewed.Data[corev1.TLSCertKey]),

			useCertificate(""),
			serves(selfSigned),
		},
		Settle: time.Minute,
	})
}

// A certificate that Rook or an administrator has stored stays, and the dashboard is not restarted for it.
func TestStoredCertificateIsKept(t *testing.T) {
	secret := newTLSSecret(t)
	chain := secret.Data[corev1.TLSCertKey]
	store := kittest.Act{Name: "store it", Do: func(ctx context.Context, w *kittest.World) error {
		for _, c := range []ceph.Change{
			config.SetKey(cephmgr.DashboardCertificateKey, bytes.TrimSpace(chain)),
			config.SetKey(cephmgr.DashboardPrivateKeyKey, secret.Data[corev1.TLSPrivateKeyKey]),
		} {
			if err := c.Do(ctx, cephOf(w)); err != nil {
				return err
			}
		}
		return nil
	}}

	f := play(t,
		store,
		putSecret("issue", secret),
		useCertificate(""),
		serves(chain),

		useCertificate("tls"),
		serves(chain),
	)
	if slices.ContainsFunc(f.ceph.Commands(), func(s cephtest.Sent) bool { return s.Prefix == "mgr module disable" }) {
		t.Error("the dashboard was restarted, want it to keep running")
	}
}

func TestExpiredCertificateIsReportedAndNotServed(t *testing.T) {
	valid, expired := newTLSSecret(t), newTLSSecret(t)

	// Give the second Secret a certificate for the same key that expired in 2020.
	pair, err := tls.X509KeyPair(expired.Data[corev1.TLSCertKey], expired.Data[corev1.TLSPrivateKeyKey])
	if err != nil {
		t.Fatal(err)
	}
	key := pair.PrivateKey.(crypto.Signer)
	template := &x509.Certificate{NotAfter: time.Date(2020, 1, 1, 0, 0, 0, 0, time.UTC)}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		t.Fatal(err)
	}
	expired.Data[corev1.TLSCertKey] = pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})

	reportsExpiry := func(want bool) kittest.Act {
		return kittest.Act{Name: "check the condition", ReadOnly: true, Do: func(ctx context.Context, w *kittest.World) error {
			var clusters cephv1.CephClusterList
			if err := w.Env.Client.List(ctx, &clusters); err != nil {
				return err
			}
			conditions := clusters.Items[0].Status.Conditions
			if got := cephv1.IsConditionTrue(conditions, names.ConditionCertificateExpiring); got != want {
				return fmt.Errorf("the conditions are %+v, want CertificateExpiring to be %t", conditions, want)
			}
			return nil
		}}
	}
	play(t,
		putSecret("issue", valid),
		useCertificate("tls"),
		reportsExpiry(false),

		putSecret("go back to an old one", expired),
		reportsExpiry(true),
		serves(valid.Data[corev1.TLSCertKey]),

		useCertificate(""),
		reportsExpiry(false),
	)
}

func TestUnusableCertificateIsReported(t *testing.T) {
	valid := newTLSSecret(t)
	huge := valid.DeepCopy()
	huge.Data[corev1.TLSCertKey] = bytes.Repeat(valid.Data[corev1.TLSCertKey], 64)
	for name, tc := range map[string]struct {
		secret *corev1.Secret
		want   string
	}{
		"missing":             {secret: nil, want: "does not exist"},
		"empty":               {secret: &corev1.Secret{}, want: "no valid pair"},
		"too large for a mon": {secret: huge, want: "64 KiB"},
	} {
		cl := &cephv1.CephCluster{}
		cl.Spec.Dashboard = cephv1.DashboardSpec{Enabled: true, SSL: new(true), SSLCertificateRef: "tls"}
		var p kit.Plan
		problems := []cephv1.Problem{*whyUnusable(tc.secret, release.V(20, 2, 4))}
		planModules(cl, Observed{Supplied: SuppliedCertificate{problems: problems}}, &p)
		if c := p.Conditions[0]; c.Status != metav1.ConditionFalse || !strings.Contains(c.Message, tc.want) {
			t.Errorf("%s: the condition is %s with %q, want False with %q", name, c.Status, c.Message, tc.want)
		}
	}
}

func TestKeyThatTheDashboardCannotLoadIsRefused(t *testing.T) {
	ecdsaKey, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	for name, key := range map[string]crypto.Signer{"ECDSA": ecdsaKey, "Ed25519": ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))} {
		certificate, err := cert.NewSelfSignedCACert(cert.Config{CommonName: "dashboard.example"}, key)
		if err != nil {
			t.Fatal(err)
		}
		encoded, err := x509.MarshalPKCS8PrivateKey(key)
		if err != nil {
			t.Fatal(err)
		}
		secret := &corev1.Secret{Data: map[string][]byte{
			corev1.TLSCertKey:       pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate.Raw}),
			corev1.TLSPrivateKeyKey: pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: encoded}),
		}}

		if got := fmt.Sprint(whyUnusable(secret, release.V(20, 2, 4))); !strings.Contains(got, name) || !strings.Contains(got, "algorithm to RSA") {
			t.Errorf("%s on Ceph 20: %q, want a refusal that names the key's type and the remedy", name, got)
		}
		if got := whyUnusable(secret, release.V(21, 2, 0)); got != nil {
			t.Errorf("%s on Ceph 21: %q, want no refusal", name, got)
		}
	}
}

func TestSavedCertificateIsUsable(t *testing.T) {
	secret := newTLSSecret(t)
	keys := saved.Forms(string(secret.Data[corev1.TLSPrivateKeyKey]))
	for form, chain := range saved.Forms(string(secret.Data[corev1.TLSCertKey])) {
		secret.Data = map[string][]byte{corev1.TLSCertKey: chain, corev1.TLSPrivateKeyKey: keys[form]}
		if why := whyUnusable(secret, release.V(20, 2, 4)); why != nil {
			t.Errorf("%s: the Secret %s, want it to be usable", form, why.Message)
		}
	}
}
