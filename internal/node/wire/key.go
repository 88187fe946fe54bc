package wire

import (
	"crypto/sha256"
	"encoding/hex"
)

// Files in memory that hold the LUKS passphrases of an OSD on PVCs. During a rotation both may
// exist, and each volume accepts at least one.
const (
	LUKSKeyDir = "/castellan-keys"
	CurrentKey = "current"
	NextKey    = "next"
)

// WrongKeyExitCode is the exit code of castellan-node if a stored key does not open its volume.
const WrongKeyExitCode = 89

// CryptLockDir is cryptsetup's lock directory. Pods share the host's.
const CryptLockDir = "/run/cryptsetup"

// Fingerprint identifies a key. Keys are random, so it is not secret.
func Fingerprint(key string) string {
	sum := sha256.Sum256([]byte(key))
	return hex.EncodeToString(sum[:8])
}

// MappingName names the dm-crypt mapping of a PVC with the role block, db or wal. It must stay
// compatible with Rook.
func MappingName(pvc, role string) string { return pvc + "-" + role + "-dmcrypt" }
