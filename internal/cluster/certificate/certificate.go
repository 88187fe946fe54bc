// Package certificate reports the certificates in users' Secrets that have expired or are about to. It is pure.
package certificate

import (
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"slices"
	"time"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
)

// Reasons of names.ConditionCertificateExpiring.
const (
	ReasonExpiresSoon = "CertificateExpiresSoon"
	ReasonExpired     = "CertificateExpired"
)

// The warning covers the last tenth of a certificate's lifetime, but at most maxWarning. Tools such as cert-manager
// renew after two thirds, so even a certificate that lasts an hour causes no warning while its renewal works.
const (
	warningDivisor = 10
	maxWarning     = 14 * 24 * time.Hour
)

// Source is the PEM content of a Secret that a spec field names.
type Source struct {
	Field  string
	Secret kit.Key
	PEM    []byte
	// Bundle is true if PEM holds CAs to trust, and false if it holds a server's certificate chain.
	Bundle bool
}

// Expired reports whether the source's certificate has expired.
func (s Source) Expired(now time.Time) bool {
	c := s.decisive()
	return c != nil && now.After(c.NotAfter)
}

// decisive returns the certificate whose expiry makes the source useless, or nil if it has none. In a server's chain
// that is the first to expire. In a bundle of CAs it is the last to expire, because bundles often keep expired CAs.
func (s Source) decisive() *x509.Certificate {
	var all []*x509.Certificate
	for block, rest := pem.Decode(s.PEM); block != nil; block, rest = pem.Decode(rest) {
		if c, err := x509.ParseCertificate(block.Bytes); err == nil {
			all = append(all, c)
		}
	}

	if len(all) == 0 {
		return nil
	}

	byExpiry := func(a, b *x509.Certificate) int { return a.NotAfter.Compare(b.NotAfter) }
	if s.Bundle {
		return slices.MaxFunc(all, byExpiry)
	}
	return slices.MinFunc(all, byExpiry)
}

// Plan returns a plan with the condition names.ConditionCertificateExpiring. The condition is absent unless a certificate
// has expired or is about to. The plan's Next requeues for when the condition changes, and is zero if it never does.
func Plan(now time.Time, sources ...Source) kit.Plan {
	var plan kit.Plan
	var expired, expiring []cephv1.Problem
	for _, source := range sources {
		cert := source.decisive()
		if cert == nil {
			continue
		}

		// Each requeue is a second late, because a certificate is still valid at NotAfter.
		timeLeft := cert.NotAfter.Sub(now)
		warningPeriod := min(cert.NotAfter.Sub(cert.NotBefore)/warningDivisor, maxWarning)
		switch {
		case timeLeft < 0:
			expired = append(expired, source.problem(ReasonExpired, cephv1.Blocked, "expired", cert))
		case timeLeft <= warningPeriod:
			expiring = append(expiring, source.problem(ReasonExpiresSoon, cephv1.Warning, "expires", cert))
			plan = kit.Join(plan, kit.Plan{Next: timeLeft + time.Second})
		default:
			// The warning period has not begun. The delay is capped, because a date that is centuries away would overflow it.
			plan = kit.Join(plan, kit.Plan{Next: min(timeLeft-warningPeriod, maxWarning) + time.Second})
		}
	}

	plan.Conditions = []kit.Condition{kit.Reporting(names.ConditionCertificateExpiring, slices.Concat(expired, expiring)...)}
	return plan
}

// problem describes the expiry of the source's certificate. verb is "expires" or "expired".
func (s Source) problem(reason string, severity cephv1.Severity, verb string, cert *x509.Certificate) cephv1.Problem {
	return cephv1.Problem{
		Reason: reason, Severity: severity,
		Message: fmt.Sprintf("%s: the certificate in Secret %s %s on %s", s.Field, s.Secret, verb, cert.NotAfter.UTC().Format(time.RFC3339)),
		Remedy:  advice.Do("apply a renewed certificate to Secret %s", s.Secret),
	}
}
