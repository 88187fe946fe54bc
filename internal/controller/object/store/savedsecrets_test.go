package store

import (
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/util/cert"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/controller/object/store/spec"
	"github.com/castellan-storage/castellan/internal/release"
	"github.com/castellan-storage/castellan/internal/testing/saved"
)

func TestSavedSecretsReachTheGateways(t *testing.T) {
	chain, key, err := cert.GenerateSelfSignedCertKey("s3.example", nil, nil) // a certificate and its CA
	if err != nil {
		t.Fatal(err)
	}
	store := &cephv1.CephObjectStore{Namespace: "ns", Name: "store"}
	store.Spec.Gateway = cephv1.GatewaySpec{
		SecurePort: 443, SSLCertificateRef: "s", CaBundleRef: "s",
		RgwConfigFromSecret: map[string]corev1.SecretKeySelector{"rgw_sts_key": {Name: "s", Key: "sts"}},
	}

	for form, savedChain := range saved.Forms(string(chain)) {
		data := map[string][]byte{
			"tls.crt": savedChain, "ca.crt": savedChain, "cabundle": savedChain,
			"tls.key": saved.Forms(string(key))[form], "sts": saved.Forms("word\n")[form],
		}
		config := spec.Resolve(store, spec.Zone{}, release.V(20, 2, 4), func(string) (map[string][]byte, bool) { return data, true })

		if len(config.Problems) > 0 {
			t.Errorf("%s: got the problems %q, want none", form, config.Problems)
		}
		for name, content := range config.Files {
			if !strings.HasPrefix(string(content), "-----BEGIN ") {
				t.Errorf("%s: %s begins with %.11q, want PEM", form, name, content)
			}
		}
		if got := strings.Count(config.Connection.Trust, "BEGIN CERTIFICATE"); got != 4 {
			t.Errorf("%s: %d certificates are trusted, want both of tls.crt and both of ca.crt", form, got)
		}
		if got := config.Options[spec.Option(store, "rgw_sts_key")].Text.Reveal(); got != "word" {
			t.Errorf("%s: rgw_sts_key = %q, want %q", form, got, "word")
		}
	}
}
