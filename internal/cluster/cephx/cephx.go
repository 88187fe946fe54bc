// Package cephx decides which cephx keys and key types a cluster uses, and plans its users and the
// Secrets that hold their keys. It is pure.
//
// Every client can use an aes key. An aes256k key needs Linux 7.0 for kernel mounts and ceph-csi
// 3.17.1, yet it is the only type that a new Ceph cluster allows.
package cephx

import (
	"encoding/base64"
	"encoding/binary"
	"errors"
	"slices"
	"strings"
	"time"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/auth"
	"github.com/castellan-storage/castellan/internal/release"
)

// TypeOf infers a key's type from its length in base64; see identity.NewKey. It returns "" for an empty or unknown key.
func TypeOf(key ceph.Secret) cephv1.CephxKeyType {
	switch len(key.Reveal()) {
	case 40:
		return cephv1.CephxKeyTypeAES
	case 60:
		return cephv1.CephxKeyTypeAES256K
	}
	return ""
}

// Created returns the creation time that is encoded in a key, or the zero time.
func Created(key ceph.Secret) time.Time {
	const typeSize, secondsSize = 2, 4 // the first two fields of a key: see identity.NewKey
	raw, err := base64.StdEncoding.DecodeString(key.Reveal())
	if err != nil {
		return time.Time{}
	}
	if len(raw) < typeSize+secondsSize {
		return time.Time{}
	}
	return time.Unix(int64(binary.LittleEndian.Uint32(raw[typeSize:])), 0)
}

// FirstStatus returns the status of a key that has not been rotated. That is current, unless current is still empty and
// the key exists: the key is then reported as generation 1.
func FirstStatus(current cephv1.CephxStatus, key ceph.Secret, cephVersion string) cephv1.CephxStatus {
	if current.KeyGeneration > 0 || key.IsZero() {
		return current
	}
	return cephv1.CephxStatus{KeyGeneration: 1, KeyCephVersion: cephVersion, KeyType: TypeOf(key)}
}

// Enabled reports whether spec.keyRotationPolicy allows key rotation.
func Enabled(spec cephv1.CephxConfig) bool {
	return spec.KeyRotationPolicy == cephv1.KeyGenerationCephxKeyRotationPolicy
}

// ClientRotationWanted reports whether a client's key must be rotated, because the spec asks for a newer generation or
// for another key type. key may be empty.
func ClientRotationWanted(cl *cephv1.CephCluster, spec cephv1.CephxConfig, current cephv1.CephxStatus, key ceph.Secret) bool {
	if spec.RotationWanted(current) {
		return true
	}

	keyType := TypeOf(key)
	otherType := keyType != "" && spec.KeyType != "" && keyType != spec.KeyType
	return Enabled(spec) && Selectable(cl) && otherType
}

// DaemonKeyType returns the type of new daemon keys, or "" to keep Ceph's default. If rotation is enabled and the spec
// names no type, it is aes256k, unless allowedCiphers forbids that.
func DaemonKeyType(spec cephv1.ClusterCephxConfig) cephv1.CephxKeyType {
	if spec.Daemon.KeyType == "" && Enabled(spec.Daemon) && Permitted(spec, cephv1.CephxKeyTypeAES256K) {
		return cephv1.CephxKeyTypeAES256K
	}
	return spec.Daemon.KeyType
}

// Selectable reports whether a type can be selected for a new key. Both the Ceph version in status.version and every
// running daemon must support aes256k. Until then, keys must be requested without a type.
func Selectable(cl *cephv1.CephCluster) bool {
	if cl.Status.CephVersion == nil {
		return false
	}

	if status := cl.Status.CephStatus; status != nil && status.Versions != nil {
		for line := range status.Versions.Overall {
			if running, err := release.Parse(line); err == nil && !running.Has(release.AES256K) {
				return false
			}
		}
	}

	accepted, err := release.ParseLabel(cl.Status.CephVersion.Version)
	return err == nil && accepted.Has(release.AES256K)
}

// Permitted reports whether allowedCiphers, if set, includes t.
func Permitted(spec cephv1.ClusterCephxConfig, t cephv1.CephxKeyType) bool {
	return len(spec.AllowedCiphers) == 0 || slices.Contains(spec.AllowedCiphers, t)
}

// CSIKeyType returns the type of new CSI keys. The default is aes, because a node with an older
// kernel can join at any time. It is aes256k if the spec forbids aes or all existing CSI keys
// already are aes256k, so that a rotation never weakens them.
func CSIKeyType(spec cephv1.ClusterCephxConfig, entities []auth.Entity) cephv1.CephxKeyType {
	if spec.CSI.KeyType != "" {
		return spec.CSI.KeyType
	}

	inUse := map[cephv1.CephxKeyType]bool{}
	for _, e := range entities {
		if strings.HasPrefix(e.Name, "client.csi-rbd-") || strings.HasPrefix(e.Name, "client.csi-cephfs-") {
			inUse[TypeOf(e.Key)] = true
		}
	}

	onlyAES256KInUse := inUse[cephv1.CephxKeyTypeAES256K] && !inUse[cephv1.CephxKeyTypeAES]
	if !Permitted(spec, cephv1.CephxKeyTypeAES) || onlyAES256KInUse {
		return cephv1.CephxKeyTypeAES256K
	}
	return cephv1.CephxKeyTypeAES
}

// NotAllowed reports whether Ceph refused to create an aes key. It keeps doing so for up to five
// seconds after the cipher was allowed.
func NotAllowed(err error) bool {
	refusal, ok := errors.AsType[*ceph.Error](err)
	return ok && strings.Contains(refusal.Status, "insecure key type")
}
