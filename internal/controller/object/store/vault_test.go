package store

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/kms"
	"github.com/castellan-storage/castellan/internal/testing/childtest"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
)

// vaultSession is a session that only knows the lifetime of its token.
type vaultSession struct {
	kms.Store
	validity kms.Validity
}

func (v vaultSession) Validity(context.Context) kms.Validity { return v.validity }
func (vaultSession) Close(context.Context)                   {}

// dialVault accepts the tokens "valid" and "expiring". TestRealVault shows which faults fail the real connection.
func dialVault(_ context.Context, c kms.Config) (kms.Store, error) {
	switch c.Token {
	case "valid":
		return vaultSession{}, nil
	case "expiring":
		return vaultSession{validity: kms.Validity{From: kittest.Epoch().AddDate(0, 0, -30), Until: kittest.Epoch().Add(48 * time.Hour)}}, nil
	case "":
		return nil, errors.New("logged in as the operator")
	}
	return nil, errors.New("permission denied")
}

func TestVaultOfEncryptedObjectsIsChecked(t *testing.T) {
	const vault = `KMS_PROVIDER: vault, VAULT_ADDR: "https://vault:8200", VAULT_SECRET_ENGINE: transit`
	for name, c := range map[string]struct {
		token, security, gateway string
		// reason is that of Degraded, or "" if the store must not be degraded.
		reason, message string
	}{
		"a valid token":         {token: "valid\n"},
		"a revoked token":       {token: "revoked", reason: ReasonKMSUnavailable, message: "spec.security.kms: encrypted objects may be unreadable"},
		"a token about to end":  {token: "expiring", reason: ReasonCredentialExpiring, message: "expires at"},
		"a blank token":         {token: " ", reason: ReasonKMSUnavailable, message: "permission denied"},
		"a token for SSE-S3":    {token: "revoked", security: `s3: {tokenSecretName: vault, connectionDetails: {` + vault + `}}`, reason: ReasonKMSUnavailable},
		"an agent":              {token: "revoked", security: `kms: {connectionDetails: {VAULT_AUTH_METHOD: agent, ` + vault + `}}`},
		"options set otherwise": {token: "revoked", gateway: `, rgwCommandFlags: {rgw-crypt-vault-namespace: team}`},
	} {
		t.Run(name, func(t *testing.T) {
			if c.security == "" {
				c.security = `kms: {tokenSecretName: vault, connectionDetails: {` + vault + `}}`
			}
			store := newStore("my-store", dedicated+`, gateway: {port: 80`+c.gateway+`}, security: {`+c.security+`}`)
			f := newFixture(t)

			f.play(
				childtest.Create(newSecret("vault", "token", c.token)),
				childtest.Create(store),
				childtest.Expect(store, "Ready", ready),
			)

			var got cephv1.Condition
			if degraded := cephv1.FindCondition(stored(store)(t.Context(), f).(*cephv1.CephObjectStore).Status.Conditions, "Degraded"); degraded != nil {
				got = *degraded
			}
			if string(got.Reason) != c.reason || !strings.Contains(got.Message, c.message) {
				t.Errorf("Degraded = %+v, want the reason %q and %q", got, c.reason, c.message)
			}
		})
	}
}
