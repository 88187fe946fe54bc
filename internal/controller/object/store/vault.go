package store

import (
	"context"
	"maps"
	"slices"
	"time"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kms"
)

// Reasons of the condition Degraded for a store that encrypts objects. They are those of the OSDs' keys.
const (
	ReasonKMSUnavailable     = "KMSUnavailable"
	ReasonCredentialExpiring = "CredentialExpiring"
)

// observeVaults tries the gateways' Vault settings, because a gateway stays ready while every request for an encrypted object
// fails. It returns the first problem, or nil.
func (c *controller) observeVaults(ctx context.Context, observed *state) *cephv1.Problem {
	if c.stores.KMS == nil || len(observed.Config.Problems) > 0 || observed.deleting() {
		return nil
	}

	var tried []kms.Config
	for _, field := range slices.Sorted(maps.Keys(observed.Config.Vaults)) {
		vault := observed.Config.Vaults[field]
		if slices.ContainsFunc(tried, vault.Equal) {
			continue
		}
		tried = append(tried, vault)

		// A failure is remembered like a success, so that a Vault that hangs delays only one reconcile in each period.
		problem, _ := kit.Memo(ctx, "vault of "+field, []any{vault, observed.now.Truncate(poll).Unix()}, func() (*cephv1.Problem, error) {
			return tryVault(ctx, c.stores.KMS, field, vault, observed.now), nil
		})
		if problem != nil {
			return problem
		}
	}
	return nil
}

// tryVault logs in to Vault. It returns the problem if that fails or the credential expires soon, and otherwise nil.
func tryVault(ctx context.Context, dial kms.Dial, field string, vault kms.Config, now time.Time) *cephv1.Problem {
	session, err := dial(ctx, vault)
	if err != nil {
		return &cephv1.Problem{
			Reason:   ReasonKMSUnavailable,
			Severity: cephv1.Blocked,
			Message:  field + ": encrypted objects may be unreadable, because the operator cannot use the gateways' settings for " + vault.Failure(err),
			Remedy: advice.Do("unseal Vault, let the operator reach it, or put a valid token into the Secret").
				Then("if the keys are gone, restore Vault from its backup, because a new engine or key does not open existing objects"),
		}
	}
	defer session.Close(ctx)

	validity := session.Validity(ctx)
	if !validity.EndsSoon(now) {
		return nil
	}
	return &cephv1.Problem{
		Reason:   ReasonCredentialExpiring,
		Severity: cephv1.Warning,
		Message:  field + ": the token or certificate for " + vault.String() + " expires at " + validity.Until.UTC().Format(time.RFC3339),
		Remedy:   advice.Do("renew it, or put a new one into its Secret; no encrypted object can be read without it"),
	}
}
