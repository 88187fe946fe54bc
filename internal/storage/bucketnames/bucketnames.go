// Package bucketnames has the names that bind a bucket claim to its bucket: those of its ObjectBucket, of the keys in
// that object, of its user and of its zone. The kubectl plugin needs them without the S3 client of package objectstore.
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

// Keys of an ObjectBucket's spec.additionalState. All but StateAccess and StateEndpoint are Rook's.
const (
	StateStoreName      = "objectStoreName"
	StateStoreNamespace = "objectStoreNamespace"
	StateUser           = "cephUser"
	// StateAccess is AccessOwner or AccessGrant.
	StateAccess = "access"
	// StateEndpoint is the parameter endpoint of the StorageClass, if it had one.
	StateEndpoint = "endpoint"
)

// Values of StateAccess.
const (
	// AccessOwner means that the claim created the bucket.
	AccessOwner = "owner"
	// AccessGrant means that the claim's StorageClass names the bucket.
	AccessGrant = "grant"
)

// ObjectBuckets returns the names that a claim's ObjectBucket can have, best first. Rook's name is the
// same for the claims a-b/c and a/b-c, and can be too long.
func ObjectBuckets(claim types.NamespacedName) []string {
	names := []string{"obc-" + claim.Namespace + "-" + claim.Name, "obc-" + names.Hash(claim.String())}
	return slices.DeleteFunc(names, func(name string) bool { return len(name) > validation.DNS1123SubdomainMaxLength })
}

// User returns the ID of the user that is generated for a claim.
func User(claim types.NamespacedName, uid types.UID) string {
	return fmt.Sprintf("obc-%s-%s-%s", claim.Namespace, claim.Name, uid)
}

// ClaimsOf is the inverse of User. It returns every claim that the user may have been generated for, because namespaces
// and names can contain hyphens, and none for any other user.
func ClaimsOf(user string) (claims []types.NamespacedName, uid types.UID) {
	const uidLength = 36
	rest, generated := strings.CutPrefix(user, "obc-")
	end := len(rest) - uidLength - 1
	if !generated || end < 0 || rest[end] != '-' || uuid.Validate(rest[end+1:]) != nil {
		return nil, ""
	}

	for i, c := range rest[:end] {
		if c != '-' {
			continue
		}
		claim := types.NamespacedName{Namespace: rest[:i], Name: rest[i+1 : end]}
		if names.ValidKey(claim) {
			claims = append(claims, claim)
		}
	}
	return claims, types.UID(rest[end+1:])
}

// ReasonPurging is the reason of a deleted claim while the objects of its bucket are being deleted.
const ReasonPurging = "DeletingObjects"
