// Package handle reads and writes the handles of Ceph CSI volumes, snapshots and volume groups:
// the strings stored in spec.csi.volumeHandle of a PersistentVolume and that tell a driver where a
// volume is.
//
//	0001-000f-primary-cluster-0000000000000001-b0285c97-a0ce-11eb-8c66-0242ac110002
//	VVVV-LLLL-<cluster id>----PPPPPPPPPPPPPPPP-<uuid, 36 bytes>
//
// V is the version of the format, L the length of the cluster id in bytes, P the id of the pool
// (RBD, NVMe-oF) or of the file system (CephFS, NFS), all in hexadecimal, big endian. The package
// accepts exactly what the drivers accept and must not be stricter: a handle that a driver can use
// must be readable here. It knows nothing of clusters or of what a handle refers to.
package handle

import (
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"strings"
)

// Limits of the format, in bytes. The drivers use the same: 128 is the longest id
// that the CSI specification allows.
const (
	// MaxLen is the longest handle.
	MaxLen = 128
	// FixedLen is the length of everything but the cluster id.
	FixedLen = 64
	// MaxClusterID is the longest cluster id.
	MaxClusterID = MaxLen - FixedLen
	// UUIDLen is the length of the last part.
	UUIDLen = 36

	// headerLen is the length of "VVVV-LLLL-" before the cluster id, and poolLen that of "-PPPPPPPPPPPPPPPP" after it. One
	// more separator precedes the UUID.
	headerLen = 10
	poolLen   = 17
)

// ValidClusterID reports whether id fits in a handle and could be the name of a client profile. Use it
// for names from another cluster. Parse accepts more.
func ValidClusterID(id string) bool {
	const allowed = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-"
	return id != "" && len(id) <= MaxClusterID && strings.Trim(id, allowed) == ""
}

// Version is the version of the format that drivers write.
const Version uint16 = 1

// Sentinel errors, wrapped by the errors of Parse and Compose.
var (
	ErrTooShort = errors.New("shorter than the fixed parts of a handle")
	ErrSize     = errors.New("the parts do not add up to the length of the handle")
	ErrHex      = errors.New("not hexadecimal")
	ErrTooLong  = errors.New("longer than a handle can be")
	ErrUUID     = errors.New("the last part of a handle has 36 bytes")
)

// Handle is a parsed CSI handle.
type Handle struct {
	// Version of the format: 1 for all that drivers write. Other values are kept.
	Version uint16
	// ClusterID is the name of the client profile, at most MaxClusterID bytes.
	ClusterID string
	// Pool is the id of the pool, or of the file system for CephFS and NFS.
	Pool int64
	// UUID is the unique part. The drivers do not look into it.
	UUID string
}

// Parse parses a handle. Like the drivers it takes hexadecimal digits in either case and checks
// neither the separators nor the content of the UUID. An id that was not created by a driver, as
// that of a static PersistentVolume, is an error.
func Parse(id string) (Handle, error) {
	if len(id) < FixedLen {
		return Handle{}, fmt.Errorf("parsing handle %q: %d bytes: %w (%d)", id, len(id), ErrTooShort, FixedLen)
	}

	version, err := parseHex(id[0:4])
	if err != nil {
		return Handle{}, fmt.Errorf("parsing handle %q: version: %w", id, err)
	}
	length, err := parseHex(id[5:9])
	if err != nil {
		return Handle{}, fmt.Errorf("parsing handle %q: length of the cluster id: %w", id, err)
	}

	clusterLen := int(length)
	rest := id[headerLen:]
	if len(rest) < clusterLen+poolLen {
		return Handle{}, fmt.Errorf("parsing handle %q: a cluster id of %d bytes: %w", id, clusterLen, ErrSize)
	}
	cluster := rest[:clusterLen]
	rest = rest[clusterLen:]

	pool, err := parseHex(rest[1:poolLen])
	if err != nil {
		return Handle{}, fmt.Errorf("parsing handle %q: pool id: %w", id, err)
	}

	rest = rest[poolLen:]
	if len(rest) != 1+UUIDLen {
		return Handle{}, fmt.Errorf("parsing handle %q: %d bytes after the pool id: %w", id, len(rest), ErrSize)
	}
	return Handle{
		Version:   uint16(version), // 4 digits
		ClusterID: cluster,
		Pool:      int64(pool), // the format stores a signed number in 64 bits
		UUID:      rest[1:],
	}, nil
}

// parseHex reads an even number of hexadecimal digits, at most 16.
func parseHex(s string) (uint64, error) {
	raw, err := hex.DecodeString(s)
	if err != nil {
		return 0, fmt.Errorf("%w: %w", ErrHex, err)
	}
	var buf [8]byte
	copy(buf[8-len(raw):], raw)
	return binary.BigEndian.Uint64(buf[:]), nil
}

// Compose formats a handle, with hexadecimal digits in lower case. It is an error if the result
// would be longer than MaxLen or the UUID is not UUIDLen long.
func (h Handle) Compose() (string, error) {
	if len(h.UUID) != UUIDLen {
		return "", fmt.Errorf("composing a handle: uuid %q has %d bytes: %w", h.UUID, len(h.UUID), ErrUUID)
	}
	if len(h.ClusterID) > MaxClusterID {
		return "", fmt.Errorf("composing a handle: cluster id %q has %d bytes, which makes %d: %w (%d)",
			h.ClusterID, len(h.ClusterID), len(h.ClusterID)+FixedLen, ErrTooLong, MaxLen)
	}
	return fmt.Sprintf("%04x-%04x-%s-%016x-%s", h.Version, len(h.ClusterID), h.ClusterID, uint64(h.Pool), h.UUID), nil
}
