// Package bucketnames has the names that bind a bucket claim to its bucket: the name of its ObjectBucket, the keys in that
// object, its RGW user and its zone. It is a package of its own, so that the kubectl plugin can use these names without
// importing the S3 client of package objectstore.
package bucketnames

import (
	"fmt"
	"slices"
	"strings"

	"github.com/google/uuid"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/castellan-storage/castellan/internal/names"
)

// Keys of an ObjectBucket's spec.additionalState. All but StateAccess, StateEndpoint and StateMarker are Rook's.
const (
	StateStoreName      = "objectStoreName"
	StateStoreNamespace = "objectStoreNamespace"
	StateUser           = "cephUser"
	// StateAccess is AccessOwner or AccessGrant.
	StateAccess = "access"
	// StateEndpoint is the parameter endpoint of the StorageClass, if it had one.
	StateEndpoint = "endpoint"
	// StateMarker is RGW's marker of the bucket. It identifies a bucket whose owner was not generated for the claim.
	// Unlike the bucket's ID, the marker survives resharding.
	StateMarker = "bucketMarker"
)

// Values of StateAccess.
const (
	// AccessOwner means that the claim created the bucket.
	AccessOwner = "owner"
	// AccessGrant means that the claim's StorageClass names the bucket.
	AccessGrant = "grant"
)

// ObjectBuckets returns the names that a claim's ObjectBucket can have, the preferred one first. That is Rook's name,
// obc-<namespace>-<name>. A hashed name is the fallback, because Rook's name can be too long, and is the same for the
// claims a-b/c and a/b-c.
func ObjectBuckets(claim types.NamespacedName) []string {
	candidates := []string{"obc-" + claim.Namespace + "-" + claim.Name, "obc-" + names.Hash(claim.String())}
	return slices.DeleteFunc(candidates, func(name string) bool { return len(name) > validation.DNS1123SubdomainMaxLength })
}

// User returns the ID of the user that is generated for a claim.
func User(claim types.NamespacedName, uid types.UID) string {
	return fmt.Sprintf("obc-%s-%s-%s", claim.Namespace, claim.Name, uid)
}

// ClaimsOf is the inverse of User. Namespaces and names can contain hyphens, so it returns every claim that the user ID may
// have been generated for. It returns none for a user that was not generated for a claim.
func ClaimsOf(user string) (claims []types.NamespacedName, uid types.UID) {
	const uidLength = 36
	rest, generated := strings.CutPrefix(user, "obc-")
	hyphenBeforeUID := len(rest) - uidLength - 1
	if !generated || hyphenBeforeUID < 0 || rest[hyphenBeforeUID] != '-' || uuid.Validate(rest[hyphenBeforeUID+1:]) != nil {
		return nil, ""
	}

	// Any of the remaining hyphens may be the one between the namespace and the name.
	for i, c := range rest[:hyphenBeforeUID] {
		if c != '-' {
			continue
		}
		claim := types.NamespacedName{Namespace: rest[:i], Name: rest[i+1 : hyphenBeforeUID]}
		if names.ValidKey(claim) {
			claims = append(claims, claim)
		}
	}
	return claims, types.UID(rest[hyphenBeforeUID+1:])
}
