package plan

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	"github.com/castellan-storage/castellan/internal/csi/handle"
)

// This file selects the active ClientProfileReplication of a client profile and explains why
// the others are rejected. The replication controller and the configuration writer both use it, so
// they cannot disagree.
//
// The decision is a pure function of specs and metadata. status.phase is never read, because it
// may be stale or show two replications as active.

// Machine-readable Verdict reasons.
const (
	ReasonAccepted        = "Accepted"
	ReasonConflict        = "Conflict"
	ReasonProfileNotFound = "ClientProfileNotFound"
	ReasonProfileDeleting = "ClientProfileDeleting"
	ReasonDeleting        = "Deleting"
	ReasonInvalid         = "InvalidSpec"
)

// Verdict is the outcome for one ClientProfileReplication.
type Verdict struct {
	// Phase is Ready or Rejected.
	Phase string
	// Reason is one of the constants above.
	Reason string
	// Message is human-readable.
	Message string
	// Field is the path of the field that is wrong, for ReasonInvalid.
	Field string
}

// Accepted reports whether this is the one in effect.
func (v Verdict) Accepted() bool { return v.Reason == ReasonAccepted }

// Decision says which replication of one profile is in effect, and why the others are not.
type Decision struct {
	// Winner is the replication in effect, or nil.
	Winner *csiv1.ClientProfileReplication
	// Verdicts has one entry for every replication of the profile, by name.
	Verdicts map[string]Verdict
}

// DecideReplication evaluates the replications in all (from one namespace) that refer to the named profile.
// profile is nil if it does not exist.
//
// The oldest wins, by creation time and then name. A replication is ineligible if it is
// terminating, would produce invalid handles, or was created after its profile started
// terminating.
func DecideReplication(name string, profile *csiv1.ClientProfile, all []csiv1.ClientProfileReplication) Decision {
	decision := Decision{Verdicts: map[string]Verdict{}}
	var candidates []*csiv1.ClientProfileReplication
	for i := range all {
		replication := &all[i]
		if replication.Spec.LocalClientProfile != name {
			continue
		}

		verdict, eligible := checkEligible(replication, name, profile)
		if eligible {
			candidates = append(candidates, replication)
			continue
		}
		decision.Verdicts[replication.Name] = verdict
	}
	if len(candidates) == 0 {
		return decision
	}

	decision.Winner = slices.MinFunc(candidates, older).DeepCopy()
	for _, replication := range candidates {
		decision.Verdicts[replication.Name] = rejected(ReasonConflict,
			"another ClientProfileReplication '%s' is already active for localClientProfile '%s'", decision.Winner.Name, name)
	}

	// The oldest candidate's verdict replaces the rejection that all have just got.
	decision.Verdicts[decision.Winner.Name] = Verdict{Phase: csiv1.ClientProfileReplicationPhaseReady, Reason: ReasonAccepted, Message: "accepted"}
	return decision
}

// older orders by creation time, then by name. Two objects of the same second are
// common: both halves of a manifest are applied at once.
func older(a, b *csiv1.ClientProfileReplication) int {
	return cmp.Or(a.CreationTimestamp.Compare(b.CreationTimestamp.Time), cmp.Compare(a.Name, b.Name))
}

// checkEligible validates a replication independently of the others. ok is true if it is eligible.
func checkEligible(replication *csiv1.ClientProfileReplication, name string, profile *csiv1.ClientProfile) (v Verdict, ok bool) {
	switch {
	case profile == nil:
		return rejected(ReasonProfileNotFound, "ClientProfile '%s' not found", name), false
	case !replication.DeletionTimestamp.IsZero():
		return rejected(ReasonDeleting, "this ClientProfileReplication is being deleted"), false
	case deletedBefore(profile.DeletionTimestamp, replication.CreationTimestamp):
		return rejected(ReasonProfileDeleting, "ClientProfile '%s' is being deleted", name), false
	}

	if field, problem := ValidateReplication(&replication.Spec); problem != "" {
		v := rejected(ReasonInvalid, "%s: %s", field, problem)
		v.Field = field
		return v, false
	}
	return Verdict{}, true
}

// deletedBefore reports whether one object's deletion began before another object was created. deletion may be nil.
func deletedBefore(deletion *metav1.Time, created metav1.Time) bool {
	return !deletion.IsZero() && deletion.Time.Before(created.Time)
}

func rejected(reason, format string, args ...any) Verdict {
	return Verdict{Phase: csiv1.ClientProfileReplicationPhaseRejected, Reason: reason, Message: "rejected: " + fmt.Sprintf(format, args...)}
}

// ValidateReplication returns the first spec field that would prevent composing a valid handle, and the
// problem, or empty strings.
func ValidateReplication(spec *csiv1.ClientProfileReplicationSpec) (field, problem string) {
	switch n := len(spec.RemoteClientProfile); {
	case n == 0:
		return "spec.remoteClientProfile", "must not be empty; write the name of the client profile in the destination cluster"
	case n > handle.MaxClusterID:
		return "spec.remoteClientProfile", fmt.Sprintf("has %d bytes, a volume handle can hold %d; use a shorter profile name in the destination cluster",
			n, handle.MaxClusterID)
	}

	seen := map[string]int{}
	for i, pool := range MappedPools(spec) {
		at := "spec.rbd.poolMapping[" + strconv.Itoa(i) + "]"
		if pool.Name == "" {
			return at + ".name", "must not be empty; write the name of the mirrored pool"
		}
		if first, twice := seen[pool.Name]; twice {
			return at + ".name", fmt.Sprintf("pool '%s' is listed twice, first as poolMapping[%d]; list it once", pool.Name, first)
		}
		seen[pool.Name] = i
		if !IsPoolID(pool.RemoteID) {
			return at + ".remoteID", fmt.Sprintf("'%s' is not a valid pool ID; write a decimal number from 1 to %d, as `ceph osd pool ls detail` prints it",
				pool.RemoteID, math.MaxInt64)
		}
	}
	return "", ""
}

// IsPoolID reports whether s is the id of a pool as Ceph prints it: digits without a leading zero,
// from 1 to 2^63-1.
func IsPoolID(s string) bool {
	id, _ := strconv.ParseInt(s, 10, 64)
	return id > 0 && strconv.FormatInt(id, 10) == s
}

// MappedPools returns spec.rbd.poolMapping.
func MappedPools(spec *csiv1.ClientProfileReplicationSpec) []csiv1.PoolMappingSpec {
	return ptr.Deref(spec.RBD, csiv1.RBDReplicationSpec{}).PoolMapping
}

// Warnings describes settings that are valid but probably mistakes.
func Warnings(spec *csiv1.ClientProfileReplicationSpec) []string {
	var warnings []string
	firstPoolByRemoteID := map[string]string{}
	for _, p := range MappedPools(spec) {
		if other, shared := firstPoolByRemoteID[p.RemoteID]; shared {
			warnings = append(warnings, fmt.Sprintf("pools '%s' and '%s' both map to remote pool %s", other, p.Name, p.RemoteID))
			continue
		}
		firstPoolByRemoteID[p.RemoteID] = p.Name
	}
	return warnings
}

// AbsentPools returns a warning for each mapped pool for which exists returns false.
func AbsentPools(spec *csiv1.ClientProfileReplicationSpec, exists func(pool string) bool) []string {
	var list []string
	for _, p := range MappedPools(spec) {
		if !exists(p.Name) {
			list = append(list, fmt.Sprintf("pool '%s' does not exist in the local cluster; "+
				"if it was renamed, its volumes are looked up under their local pool id in the destination", p.Name))
		}
	}
	return list
}

// Referrers returns the names of all replications that refer to a profile. Each blocks the
// profile's deletion, even if rejected or terminating.
func Referrers(name string, all []csiv1.ClientProfileReplication) []string {
	var names []string
	for _, r := range all {
		if r.Spec.LocalClientProfile == name {
			names = append(names, r.Name)
		}
	}
	slices.Sort(names)
	return names
}

// BlockedMessage explains why a profile cannot be deleted.
func BlockedMessage(referrers []string) string {
	return "cannot delete: ClientProfileReplication CRs still reference this profile: [" + strings.Join(referrers, ", ") + "]"
}
