package certificate

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"slices"
	"testing"
	"time"

	"github.com/castellan-storage/castellan/internal/kit"
)

const day = 24 * time.Hour

var issued = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)

// Values for the parameter isCA of issue.
const (
	leaf      = false
	authority = true
)

// issue returns a self-signed certificate in PEM that is valid for lifetime, starting at the time issued.
func issue(t *testing.T, lifetime time.Duration, isCA bool) []byte {
	t.Helper()
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	template := &x509.Certificate{NotBefore: issued, NotAfter: issued.Add(lifetime), IsCA: isCA, BasicConstraintsValid: true}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		t.Fatal(err)
	}
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
}

func TestConditionFollowsTheDates(t *testing.T) {
	short := issue(t, 200*time.Second, leaf)
	long := issue(t, 365*day, leaf)
	ca := issue(t, 3650*day, authority)

	for name, c := range map[string]struct {
		pem []byte
		// age is the time since the certificates were issued.
		age         time.Duration
		wantRequeue time.Duration
		// wantReason is "" if the condition must be absent.
		wantReason string
	}{
		"a short lifetime that is due for renewal": {pem: short, age: 150 * time.Second, wantRequeue: 31 * time.Second},
		"the last tenth of a short lifetime": {
			pem:         short,
			age:         181 * time.Second,
			wantRequeue: 20 * time.Second,
			wantReason:  ReasonExpiresSoon,
		},
		"expired":                {pem: short, age: 201 * time.Second, wantReason: ReasonExpired},
		"15 days left of a year": {pem: long, age: 350 * day, wantRequeue: day + time.Second},
		"13 days left of a year": {pem: long, age: 352 * day, wantRequeue: 13*day + time.Second, wantReason: ReasonExpiresSoon},
		"a valid CA does not hide an expired leaf":  {pem: slices.Concat(short, ca), age: day, wantReason: ReasonExpired},
		"an expired intermediate breaks the chain":  {pem: slices.Concat(long, issue(t, day, authority)), age: 2 * day, wantReason: ReasonExpired},
		"content without a certificate has no date": {pem: []byte("broken"), age: day},
	} {
		plan := Plan(issued.Add(c.age), Source{PEM: c.pem})

		got := plan.Conditions[0]
		absent := got.Status == ""
		if got.Reason != c.wantReason || absent != (c.wantReason == "") || plan.Next != c.wantRequeue {
			t.Errorf("%s: condition %+v and requeue after %v, want the reason %q and %v", name, got, plan.Next, c.wantReason, c.wantRequeue)
		}
	}
}

func TestExpiredCertificateOutranksOneThatExpiresSoon(t *testing.T) {
	got := Plan(issued.Add(99*day),
		Source{Field: "spec.a", Secret: kit.Key{Namespace: "ns", Name: "a"}, PEM: issue(t, day, leaf)},
		Source{Field: "spec.b", Secret: kit.Key{Namespace: "ns", Name: "b"}, PEM: issue(t, 100*day, authority)},
	).Conditions[0]

	const want = "spec.a: the certificate in Secret ns/a expired on 2026-01-02T00:00:00Z (remedy: apply a renewed certificate to Secret ns/a); also: " +
		"spec.b: the certificate in Secret ns/b expires on 2026-04-11T00:00:00Z (remedy: apply a renewed certificate to Secret ns/b)"
	if got.Reason != ReasonExpired || got.Message != want {
		t.Errorf("condition = %s: %q, want %s: %q", got.Reason, got.Message, ReasonExpired, want)
	}
}

func TestExpiredCAInABundleIsNoProblem(t *testing.T) {
	bundle := Source{PEM: slices.Concat(issue(t, day, authority), issue(t, 3650*day, authority)), Bundle: true}
	if bundle.Expired(issued.Add(2 * day)) {
		t.Error("the bundle has expired, want it to last as long as its newest CA")
	}
}
