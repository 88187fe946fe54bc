package cephx

import (
	"slices"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/auth"
	"github.com/castellan-storage/castellan/internal/kit/record"
	"github.com/castellan-storage/castellan/internal/names"
)

// RotationRecord is the ConfigMap that stores a cluster's Rotation. It is created by the first rotation. While it exists,
// the operator compares all keyring Secrets with the keys in Ceph.
const RotationRecord = record.InConfigMap[Rotation]("rook-ceph-cephx-rotation")

// Rotation is the state of the latest key rotation. It holds fingerprints, and never a key.
//
// During a rotation, an entity has two keys in Ceph: its current key, and a pending key that will replace it. A daemon
// gets the pending key only after the operator has verified it by logging in.
type Rotation struct {
	// Generation is the generation of the new daemon keys, and CephVersion the Ceph version that creates them.
	Generation  uint32 `json:"generation,omitempty"`
	CephVersion string `json:"cephVersion,omitempty"`
	// Retired holds every key that existed when the rotation began. Replacing exactly those makes
	// each key rotate once, however often the operator restarts.
	Retired Fingerprints `json:"retired,omitempty"`
	// Verified holds the new keys with which the operator has logged in.
	Verified Fingerprints `json:"verified,omitempty"`
	// Remaining counts the keys whose rotation has not finished. Its changes tell other controllers to update their status.
	Remaining int `json:"remaining,omitempty"`
	// WithMons is true if the rotation includes the key of the mons. They restart when MonKeyring,
	// the version of their Secret, changes.
	WithMons   bool   `json:"withMons,omitempty"`
	MonKeyring string `json:"monKeyring,omitempty"`
	// PeerGeneration and PeerRetired are Generation and Retired for the key of RBD mirroring peers.
	PeerGeneration uint32       `json:"peerGeneration,omitempty"`
	PeerRetired    Fingerprints `json:"peerRetired,omitempty"`
}

// Fingerprints is a set of keys, as sorted hashes.
type Fingerprints []string

func fingerprint(key ceph.Secret) string { return names.Hash(key.Reveal())[:16] }

// Has reports whether key is in the set.
func (f Fingerprints) Has(key ceph.Secret) bool {
	if key.IsZero() {
		return false
	}
	_, found := slices.BinarySearch(f, fingerprint(key))
	return found
}

// With returns a copy of the set with the keys that are not empty.
func (f Fingerprints) With(keys ...ceph.Secret) Fingerprints {
	f = slices.Clone(f)
	for _, key := range keys {
		if !key.IsZero() {
			f = append(f, fingerprint(key))
		}
	}
	slices.Sort(f)
	return slices.Compact(f)
}

// Key returns the key that a daemon must start with: the pending key if that is verified, and otherwise the current key.
func (r Rotation) Key(e auth.Entity) ceph.Secret {
	if r.Verified.Has(e.PendingKey) {
		return e.PendingKey
	}
	return e.Key
}

// doneFor reports whether an entity's rotation has finished: it has no pending key, and its current key is not retired.
func (r Rotation) doneFor(e auth.Entity) bool { return e.PendingKey.IsZero() && !r.Retired.Has(e.Key) }

// Keys is what a controller of daemons needs to take part in a rotation. It delivers each key in a
// Secret and restarts the daemon when the key changes.
type Keys struct {
	// Entities are Ceph's users, each with the result of Rotation.Key in its field Key. They are shared between
	// reconciles and must not be modified.
	Entities []auth.Entity
	Rotation Rotation
	// First is the generation in the CephCluster's status.cephx.mgr, or 0. Keys that have no status yet start at that
	// generation, even if the cluster has no Rotation.
	First uint32
}

// Status returns the new status of the named entities' keys. A generation is reached when all of
// their older keys are revoked.
func (k Keys) Status(current cephv1.CephxStatus, cephVersion string, names ...string) cephv1.CephxStatus {
	var key ceph.Secret
	generation := k.Rotation.Generation
	if current.KeyGeneration == 0 {
		generation = max(generation, k.First)
	}

	// The status moves to a newer generation only when every named entity has finished its rotation.
	rotated := generation > current.KeyGeneration
	for _, entity := range k.Entities {
		if slices.Contains(names, entity.Name) {
			key = entity.Key
			rotated = rotated && k.Rotation.doneFor(entity)
		}
	}

	if rotated && !key.IsZero() {
		return cephv1.CephxStatus{KeyGeneration: generation, KeyCephVersion: cephVersion, KeyType: TypeOf(key)}
	}
	return FirstStatus(current, key, cephVersion)
}
