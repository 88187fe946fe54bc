package mgr

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"strings"

	corev1 "k8s.io/api/core/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/config"
	cephmgr "github.com/castellan-storage/castellan/internal/ceph/mgr"
	"github.com/castellan-storage/castellan/internal/cluster/certificate"
	"github.com/castellan-storage/castellan/internal/cluster/pods"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/release"
	"github.com/castellan-storage/castellan/internal/usertext"
)

// certificateSourceKey is the config key that names the Secret from which the dashboard's certificate came.
// Rook uses the same key, so either operator can remove a certificate that the other has stored.
const certificateSourceKey = "rook/dashboard/sslCertificateRef"

// lastRSAOnlyMajor is the last Ceph release whose dashboard fails with a key other than RSA: its verify_tls_files
// calls pyOpenSSL's PKey.check. Ceph's main branch no longer does.
const lastRSAOnlyMajor = 20

// keyPair is a certificate chain and its private key, both in PEM.
type keyPair struct{ chain, key ceph.Secret }

// equal ignores leading and trailing white space, because such a difference is not worth a restart of the dashboard.
func (p keyPair) equal(other keyPair) bool {
	same := func(a, b ceph.Secret) bool { return strings.TrimSpace(a.Reveal()) == strings.TrimSpace(b.Reveal()) }
	return same(p.chain, other.chain) && same(p.key, other.key)
}

// SuppliedCertificate is the observed state of spec.dashboard.sslCertificateRef. It is empty unless the dashboard uses TLS.
type SuppliedCertificate struct {
	// source names the Secret from which Ceph's stored certificate came: it is the value of certificateSourceKey, or "".
	source string
	// desired is the Secret's pair, and stored is Ceph's. Both are read only if the Secret is usable and has not expired.
	desired, stored keyPair
	// problems says why the Secret is not usable.
	problems []cephv1.Problem
	// dates is the input to the check for expiry. It has the Secret's certificate unless there is a problem.
	dates certificate.Source
}

// usable reports whether the spec names a Secret whose certificate the dashboard can serve.
func (s SuppliedCertificate) usable() bool { return !s.desired.chain.IsZero() }

// observeCertificate reads the Secret and what the mons have stored. The Secret is the user's and is not
// in the cache, so the periodic reconcile is what finds a renewal.
func (c *Controller) observeCertificate(
	ctx context.Context, cl *cephv1.CephCluster, cephVersion string, keys config.Client,
) (supplied SuppliedCertificate, err error) {
	settings := cl.Spec.Dashboard
	if !settings.Enabled || !settings.UsesTLS() {
		return supplied, nil
	}

	source, err := readKey(ctx, keys, certificateSourceKey)
	if err != nil {
		return supplied, err
	}
	supplied.source = source.Reveal()
	if settings.SSLCertificateRef == "" {
		return supplied, nil
	}

	key := kit.Key{Namespace: cl.Namespace, Name: settings.SSLCertificateRef}
	secret, err := kube.Lookup[corev1.Secret](ctx, c.Live, key)
	if err != nil {
		return supplied, fmt.Errorf("reading the dashboard's certificate: %w", err)
	}
	if why := whyUnusable(secret, pods.ServedVersion(cl, cephVersion)); why != nil {
		why.Message = "spec.dashboard.sslCertificateRef: Secret " + settings.SSLCertificateRef + " " + why.Message
		supplied.problems = append(supplied.problems, *why)
		return supplied, nil
	}

	// An expired certificate does not replace the stored one. Its own condition reports it.
	chain, privateKey := pemOf(secret)
	supplied.dates = certificate.Source{Field: "spec.dashboard.sslCertificateRef", Secret: key, PEM: chain}
	if supplied.dates.Expired(kit.Now(ctx)) {
		return supplied, nil
	}
	supplied.desired = keyPair{ceph.NewSecret(string(chain)), ceph.NewSecret(string(privateKey))}

	if supplied.stored.chain, err = readKey(ctx, keys, cephmgr.DashboardCertificateKey); err != nil {
		return supplied, err
	}
	supplied.stored.key, err = readKey(ctx, keys, cephmgr.DashboardPrivateKeyKey)
	return supplied, err
}

// pemOf returns the text of a TLS Secret.
func pemOf(secret *corev1.Secret) (chain, key []byte) {
	return usertext.Decode(secret.Data[corev1.TLSCertKey]), usertext.Decode(secret.Data[corev1.TLSPrivateKeyKey])
}

// readKey returns the value of a config key, which is empty if the key does not exist.
func readKey(ctx context.Context, keys config.Client, key string) (ceph.Secret, error) {
	value, err := keys.GetKey(ctx, key)
	if ceph.IgnoreNotFound(err) != nil {
		return value, fmt.Errorf("reading config key %s: %w", key, err)
	}
	return value, nil
}

// whyUnusable returns why a Secret must not replace the dashboard's certificate, or nil. secret may be nil.
func whyUnusable(secret *corev1.Secret, version release.Version) *cephv1.Problem {
	if secret == nil {
		return new(moduleProblem("does not exist", "create it, or correct the field"))
	}

	chain, key := pemOf(secret)
	pair, err := tls.X509KeyPair(chain, key)
	switch {
	case err != nil:
		return new(moduleProblem("has no valid pair of tls.crt and tls.key", "put the certificate and its private key into these keys, both in PEM"))
	case pair.Leaf.PublicKeyAlgorithm != x509.RSA && version.Major <= lastRSAOnlyMajor:
		problem := fmt.Sprintf("has an %s key, but the dashboard of Ceph %d and older needs RSA", pair.Leaf.PublicKeyAlgorithm, lastRSAOnlyMajor)
		return new(moduleProblem(problem, "issue the certificate with an RSA key; in cert-manager, set spec.privateKey.algorithm to RSA"))
	case max(len(chain), len(key)) > config.MaxKeySize:
		return new(moduleProblem("has a tls.crt or tls.key above Ceph's limit of 64 KiB", "keep only the server's own chain"))
	}
	return nil
}

// planCertificate returns the changes that store the Secret's certificate, or remove one whose field is gone.
// The dashboard reads its certificate only when it starts, so restart says whether it must be off meanwhile.
//
// The source is written first and removed last, so that an interrupted change is resumed.
func planCertificate(cl *cephv1.CephCluster, supplied SuppliedCertificate) (changes []kit.Action, restart bool) {
	name := cl.Spec.Dashboard.SSLCertificateRef
	if name == "" && supplied.source != "" {
		// planDashboard creates a self-signed certificate once there is none.
		for _, key := range []string{cephmgr.DashboardCertificateKey, cephmgr.DashboardPrivateKeyKey, certificateSourceKey} {
			changes = append(changes, config.RemoveKey(key))
		}
		return changes, true
	}
	if !supplied.usable() {
		return nil, false
	}

	if supplied.source != name {
		changes = append(changes, config.SetKey(certificateSourceKey, []byte(name)))
	}
	if supplied.stored.equal(supplied.desired) {
		return changes, false
	}
	return append(changes,
		config.SetKey(cephmgr.DashboardPrivateKeyKey, []byte(supplied.desired.key.Reveal())),
		config.SetKey(cephmgr.DashboardCertificateKey, []byte(supplied.desired.chain.Reveal())),
	), true
}
