package names

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/validation"
)

// This file builds owner references, and names and label values that fit Kubernetes limits.

// CopySecretType is the type of a Secret that holds the copy of a deleted object until the object is recreated. A
// label would not be enough to mark such a copy: the COSI driver may create Opaque Secrets with any label, and
// could forge a copy from which the operator creates a ServiceAccount token.
const CopySecretType = Prefix + "copy"

// BucketProvisioner is the provisioner of a StorageClass for bucket claims. A namespace or another prefix may precede it, with a dot.
const BucketProvisioner = "ceph.rook.io/bucket"

// SnapshotGroup is the API group of VolumeSnapshots.
const SnapshotGroup = "snapshot.storage.k8s.io"

// MaxLabel is the longest label value, and the longest name that is usable as one
// (RFC 1123 label).
const MaxLabel = validation.LabelValueMaxLength

// Hash returns the first 16 bytes of the SHA-256 of s as 32 hex characters. Object names and
// volume handles in existing Rook clusters depend on this format.
func Hash(s string) string {
	sum := sha256.Sum256([]byte(s))
	return hex.EncodeToString(sum[:16])
}

// Fit puts name into a format such as "rook-ceph-osd-prepare-%s". If the result is longer than max, it uses the
// hash of name instead. The same name always gives the same result.
func Fit(format, name string, max int) string {
	if s := fmt.Sprintf(format, name); len(s) <= max {
		return s
	}
	return fmt.Sprintf(format, Hash(name))
}

// LabelValue converts text to a valid label value. Invalid characters become '-', and long values are
// truncated and suffixed with a hash. Valid values are unchanged. Inputs collide only if they
// differ solely in invalid characters.
func LabelValue(text string) string {
	if len(validation.IsValidLabelValue(text)) == 0 {
		return text
	}

	value := strings.Map(func(r rune) rune {
		switch {
		case r >= 'a' && r <= 'z', r >= 'A' && r <= 'Z', r >= '0' && r <= '9', r == '-', r == '_', r == '.':
			return r
		}
		return '-'
	}, text)

	if len(value) > MaxLabel {
		sum := Hash(text)[:8]
		value = strings.TrimRight(value[:MaxLabel-1-len(sum)], "-_.") + "-" + sum
	}
	return strings.Trim(value, "-_.")
}

// Owner returns a controller reference to obj with blockOwnerDeletion set, as on Rook's objects.
// obj must have a UID.
func Owner(obj metav1.Object, gvk schema.GroupVersionKind) metav1.OwnerReference {
	return *metav1.NewControllerRef(obj, gvk)
}

// CoOwner returns a non-controller owner reference to obj, used only for garbage collection.
func CoOwner(obj metav1.Object, gvk schema.GroupVersionKind) metav1.OwnerReference {
	ref := *metav1.NewControllerRef(obj, gvk)
	ref.Controller = nil
	ref.BlockOwnerDeletion = nil
	return ref
}

// Anchor returns the name of the ConfigMap that co-owns a resource's objects until its teardown is complete. The
// name does not depend on the resource's UID, so that a recreated resource adopts the objects.
func Anchor(kind, name string) string {
	return Fit("castellan-anchor-"+strings.ToLower(kind)+"-%s", name, validation.DNS1123SubdomainMaxLength)
}

// OwnedBy reports whether obj belongs to owner, directly or through its anchor. Use it instead of
// comparing UIDs: a foreground or orphan deletion removes the direct reference.
func OwnedBy(obj metav1.Object, kind string, owner metav1.Object) bool {
	return slices.ContainsFunc(obj.GetOwnerReferences(), func(ref metav1.OwnerReference) bool {
		if ref.UID == owner.GetUID() {
			return true
		}
		return ref.Kind == "ConfigMap" && ref.Name == Anchor(kind, owner.GetName())
	})
}

// ValidKey reports whether key is a valid namespace and name for a PVC, or for another kind whose names are DNS
// subdomains.
func ValidKey(key types.NamespacedName) bool {
	return len(validation.IsDNS1123Label(key.Namespace)) == 0 && len(validation.IsDNS1123Subdomain(key.Name)) == 0
}

// VersionJob is the name and app label of the Job that detects an image's Ceph version.
const VersionJob = "rook-ceph-detect-version"
