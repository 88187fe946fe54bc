package v1

import (
	"crypto/sha256"
	"encoding/hex"
)

// clusterIDHash returns the first 16 bytes, in hex, of the SHA-256 of s. A CSI cluster ID has at most 36
// characters, too few for the names that it is derived from.
func clusterIDHash(s string) string {
	sum := sha256.Sum256([]byte(s))
	return hex.EncodeToString(sum[:16])
}
