package config

import (
	"fmt"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/util/sets"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph/auth"
	cephmon "github.com/castellan-storage/castellan/internal/ceph/mon"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/testing/cephtest"
)

// The spec and the keys change step by step in one cluster. A cipher must stay allowed for as long as anything uses it.
func TestCiphers(t *testing.T) {
	type list = []cephv1.CephxKeyType
	fake, ctx := cephtest.Healthy(t, 3, 1), t.Context()
	var spec cephv1.ClusterSpec
	cephx := &spec.Security.CephX
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}

	// converge applies the plans until none is left. want is the allowed ciphers, followed by the preferred one.
	// wantProblem is part of the reported problem, or "" for none.
	converge := func(want, wantProblem string) {
		t.Helper()
		for range 4 {
			ciphers, err := readCiphers(ctx, fake, true)
			must(err)
			if !ciphers.allowed().Has(ciphers.Monmap.PreferredCipher.Name) {
				t.Fatal("new keys could not authenticate")
			}
			actions, problems := ciphers.plan(&spec)
			if len(actions) > 0 {
				must(actions[0].(SetCiphers).Do(ctx, fake))
				continue
			}
			got, text := fmt.Sprint(sets.List(ciphers.allowed()), " ", ciphers.Monmap.PreferredCipher.Name), kit.Describe(problems...)
			if got != want || !strings.Contains(text, wantProblem) || wantProblem == "" && text != "" {
				t.Fatalf("got %s (%s), want %s (%s)", got, text, want, wantProblem)
			}
			return
		}
		t.Fatal("does not converge")
	}

	// Nothing asks for aes, so it is not added.
	cephx.CSI.KeyType = "aes256k"
	converge("[aes256k] aes256k", "")

	// A key type that allowedCiphers forbids is reported.
	cephx.CSI.KeyType, cephx.AllowedCiphers = "aes", list{"aes256k"}
	converge("[aes256k] aes256k", "csi.keyType")

	// By default, the CSI keys need aes.
	*cephx = cephv1.ClusterCephxConfig{}
	converge("[aes aes256k] aes256k", "")

	// aes256k stays allowed while keys use it.
	cephx.AllowedCiphers = list{"aes"}
	converge("[aes aes256k] aes256k", "client.admin")

	// The daemons' key type becomes the preferred cipher.
	cephx.AllowedCiphers, cephx.Daemon.KeyType = nil, "aes"
	converge("[aes aes256k] aes", "")

	// aes stays allowed for a client's key, the mons' key, a pending key, and the service tickets.
	must(auth.Create("client.old", auth.Caps{"mon": "allow r"}, "").Do(ctx, fake))
	if (SetCiphers{cephmon.AllowedCiphers, []string{"aes256k"}}).Do(ctx, fake) == nil {
		t.Fatal("a stale plan locked out client.old")
	}
	cephx.AllowedCiphers, cephx.Daemon.KeyType = list{"aes256k"}, ""
	converge("[aes aes256k] aes", "client.old")

	must(auth.Remove("client.old").Do(ctx, fake))
	must(auth.Rotate("mon.", "").Do(ctx, fake))
	converge("[aes aes256k] aes", "mon.")

	must(auth.Rotate("mon.", "aes256k").Do(ctx, fake))
	must(auth.CreatePending("osd.0").Do(ctx, fake))
	converge("[aes aes256k] aes", "osd.0")

	must(auth.ClearPending("osd.0").Do(ctx, fake))
	must(cephmon.SetCiphers(cephmon.ServiceCipher, "aes").Do(ctx, fake))
	converge("[aes aes256k] aes", "service tickets")

	// With rotation, new keys get aes256k at once, and tickets after the last daemon.
	must(auth.Rotate("osd.0", "aes").Do(ctx, fake))
	cephx.Daemon.KeyRotationPolicy = cephv1.KeyGenerationCephxKeyRotationPolicy
	converge("[aes aes256k] aes256k", "osd.0")
	if m, err := cephmon.New(fake).Dump(ctx); err != nil || m.ServiceCipher.Name != "aes" {
		t.Fatalf("tickets use %v: %v", m.ServiceCipher, err)
	}
	must(auth.Rotate("osd.0", "").Do(ctx, fake))
	converge("[aes256k] aes256k", "")
}

// Ceph 18 knows no key types, so nothing is changed, and a spec that forbids aes is reported.
func TestCiphersOnCeph18(t *testing.T) {
	ciphers, err := readCiphers(t.Context(), cephtest.Healthy(t, 3, 1, cephtest.Release("18.2.7")), true)
	var spec cephv1.ClusterSpec
	if actions, problems := ciphers.plan(&spec); err != nil || len(actions)+len(problems) > 0 {
		t.Errorf("by default: actions %v, problems %v, error %v; want none", actions, problems, err)
	}
	spec.Security.CephX.AllowedCiphers = []cephv1.CephxKeyType{"aes256k"}
	if actions, problems := ciphers.plan(&spec); len(actions) > 0 || !strings.Contains(fmt.Sprint(problems), "allowedCiphers: aes stays allowed") {
		t.Errorf("without aes: actions %v, problems %v; want only the problem that aes stays allowed", actions, problems)
	}
}
