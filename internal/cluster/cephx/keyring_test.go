package cephx

import (
	"testing"

	corev1 "k8s.io/api/core/v1"
)

// Pods restart when the version of their keyring Secret changes. Another operator may have formatted the same key
// differently, which must restart nothing.
func TestVersionGoesByTheKey(t *testing.T) {
	versionOf := func(keyring string) string {
		return Version(&corev1.Secret{Data: map[string][]byte{"keyring": []byte(keyring)}})
	}
	original := versionOf("[mgr.a]\n\tkey = AQB==\n")

	if got := versionOf("\n[mgr.a]\n\tkey=AQB==\n\tcaps mon = \"allow profile mgr\"\n"); got != original {
		t.Errorf("with other spacing and with caps, the version is %s, want it to stay %s", got, original)
	}
	if versionOf("[mgr.a]\n\tkey = AQC==\n") == original {
		t.Error("with another key, the version is unchanged, want a new one")
	}
	if versionOf("[mgr.b]\n\tkey = AQB==\n") == original {
		t.Error("with another entity, the version is unchanged, want a new one")
	}
}
