// Package keptbuckets reads and edits the records of buckets that have outlived their claims. The operator and the kubectl
// plugin share it, so that an expiry and a purge have the same checks.
//
// A record is an ObjectBucket with names.KeptForLabel. It has no claimRef, and its name follows from the bucket's marker,
// which RGW never gives to another bucket.
//
// A purge and a claim that takes the bucket back each begin with a change of the record that requires its resourceVersion.
// So only one of them wins.
package keptbuckets

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"time"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	bucketv1alpha1 "github.com/castellan-storage/castellan/api/objectbucket/v1alpha1"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/storage/bucketnames"
)

// Keys of a record's spec.additionalState, in addition to those that it has from the ObjectBucket of its claim.
const (
	// StateClaim names the claim that gets the bucket back. Its namespace is in names.KeptForLabel.
	StateClaim = "keptFor"
	// StateBytes and StateObjects are the size of the bucket at the time when its claim was deleted.
	StateBytes   = "keptBytes"
	StateObjects = "keptObjects"
	// statePurging is "true" once the bucket can no longer be given back.
	statePurging = "purging"
)

// Record is the ObjectBucket of a kept bucket.
type Record struct{ *bucketv1alpha1.ObjectBucket }

// Name returns the name of the record of a bucket.
func Name(bucket, marker string) string { return "kept-" + names.Hash(bucket + " " + marker)[:12] }

// Is reports whether an ObjectBucket is the record of a kept bucket.
func Is(ob *bucketv1alpha1.ObjectBucket) bool { return ob.Labels[names.KeptForLabel] != "" }

// List returns the records that are kept for the claims of a namespace, or all if that is "". The oldest comes first.
func List(ctx context.Context, from client.Reader, namespace string) (records []Record, _ error) {
	var selector client.ListOption = client.HasLabels{names.KeptForLabel}
	if namespace != "" {
		selector = client.MatchingLabels{names.KeptForLabel: namespace}
	}
	list, err := kube.List(ctx, from, &bucketv1alpha1.ObjectBucketList{}, selector)
	if err != nil {
		return nil, err
	}

	for i := range list.Items {
		records = append(records, Record{&list.Items[i]})
	}
	slices.SortFunc(records, func(a, b Record) int {
		return cmp.Or(a.CreationTimestamp.Compare(b.CreationTimestamp.Time), cmp.Compare(a.Name, b.Name))
	})
	return records, nil
}

func bucketOf(ob *bucketv1alpha1.ObjectBucket) string {
	return ptr.Deref(ob.Spec.Endpoint, bucketv1alpha1.Endpoint{}).BucketName
}

func storeOf(ob *bucketv1alpha1.ObjectBucket) types.NamespacedName {
	state := ob.Spec.AdditionalState
	return types.NamespacedName{Namespace: state[bucketnames.StateStoreNamespace], Name: state[bucketnames.StateStoreName]}
}

func claimOf(ob *bucketv1alpha1.ObjectBucket) types.NamespacedName {
	ref := ptr.Deref(ob.Spec.ClaimRef, corev1.ObjectReference{})
	return types.NamespacedName{Namespace: ref.Namespace, Name: ref.Name}
}

// Bucket returns the bucket's name in S3.
func (r Record) Bucket() string { return bucketOf(r.ObjectBucket) }

// Store returns the bucket's CephObjectStore.
func (r Record) Store() types.NamespacedName { return storeOf(r.ObjectBucket) }

// Endpoint returns the address that the bucket's StorageClass has named, or "". It is used even if the store does not exist.
func (r Record) Endpoint() string { return r.Spec.AdditionalState[bucketnames.StateEndpoint] }

// Claim returns the claim that gets the bucket back: the deleted one, unless an administrator has named another.
func (r Record) Claim() types.NamespacedName {
	return types.NamespacedName{Namespace: r.Labels[names.KeptForLabel], Name: r.Spec.AdditionalState[StateClaim]}
}

// KeepFor sets the result of Claim.
func (r Record) KeepFor(claim types.NamespacedName) {
	metav1.SetMetaDataLabel(&r.ObjectMeta, names.KeptForLabel, claim.Namespace)
	r.Spec.AdditionalState[StateClaim] = claim.Name
}

// Size returns what the bucket held when its claim was deleted.
func (r Record) Size() (bytes, objects uint64) {
	// The operator writes only valid numbers, and any other counts as 0.
	bytes, _ = strconv.ParseUint(r.Spec.AdditionalState[StateBytes], 10, 64)
	objects, _ = strconv.ParseUint(r.Spec.AdditionalState[StateObjects], 10, 64)
	return bytes, objects
}

// Retained reports whether the bucket stays in the store when its record expires.
func (r Record) Retained() bool {
	return ptr.Deref(r.Spec.ReclaimPolicy, "") != corev1.PersistentVolumeReclaimDelete
}

// Expiry returns the time at which the record expires. After an error it never does.
func (r Record) Expiry() (time.Time, error) {
	return time.Parse(time.RFC3339, r.Annotations[names.ExpiresAtAnnotation])
}

// SetExpiry sets the result of Expiry.
func (r Record) SetExpiry(at time.Time) {
	metav1.SetMetaDataAnnotation(&r.ObjectMeta, names.ExpiresAtAnnotation, at.UTC().Format(time.RFC3339))
}

// Purging reports whether BeginPurge was called.
func (r Record) Purging() bool { return r.Spec.AdditionalState[statePurging] != "" }

// BeginPurge ends the time in which the bucket can be given back. The operator then deletes the bucket unless it is
// Retained, and then the record. Call it only if Users, called after the record was read, has found none.
func (r Record) BeginPurge() { r.Spec.AdditionalState[statePurging] = "true" }

// WantedBy reports whether a claim that has no bucket asks for this one: by the bucket's name, or by its own if it leaves
// the choice to the operator. It does not compare stores, because the claim's StorageClass may not exist yet.
func (r Record) WantedBy(claim *bucketv1alpha1.ObjectBucketClaim) bool {
	if claim.Spec.BucketName != "" {
		return claim.Spec.BucketName == r.Bucket()
	}
	return client.ObjectKeyFromObject(claim) == r.Claim()
}

// Sharers returns those ObjectBuckets of claims that have the record's bucket, as its owner or through a grant.
func (r Record) Sharers(ctx context.Context, all []bucketv1alpha1.ObjectBucket) (sharers []*bucketv1alpha1.ObjectBucket, _ error) {
	for i := range all {
		ob := &all[i]
		if name := bucketOf(ob); name != "" && name != r.Bucket() {
			continue
		}
		if err := kube.CheckReadable(ctx, ob); err != nil {
			return nil, err // it may be a sharer's
		}
		if !Is(ob) && r.sameBucket(ob) {
			sharers = append(sharers, ob)
		}
	}
	return sharers, nil
}

// sameBucket reports whether an ObjectBucket with the same bucket name means the same bucket.
func (r Record) sameBucket(ob *bucketv1alpha1.ObjectBucket) bool {
	ours := r.Spec.AdditionalState
	theirs := ob.Spec.AdditionalState

	// The best evidence comes first. A store's name is the weakest, because all stores of a realm serve the same buckets.
	switch {
	case theirs[bucketnames.StateUser] == "":
		return false // it belongs to another provisioner
	case theirs[bucketnames.StateMarker] != "":
		return theirs[bucketnames.StateMarker] == ours[bucketnames.StateMarker]
	case theirs[bucketnames.StateAccess] == bucketnames.AccessOwner:
		return theirs[bucketnames.StateUser] == ours[bucketnames.StateUser]
	}
	return storeOf(ob) == r.Store() || storeOf(ob).Name == "" // early versions of Rook recorded no store
}

// Claims holds all that can use a kept bucket.
type Claims struct {
	objectBuckets []bucketv1alpha1.ObjectBucket
	// unbound are the claims that have no ObjectBucket, and are not being deleted.
	unbound []*bucketv1alpha1.ObjectBucketClaim
	// bucketOfClass has the existing bucket, or "", to which each StorageClass grants access.
	bucketOfClass map[string]string
}

// ReadClaims reads the claims of all namespaces, with their ObjectBuckets and StorageClasses.
func ReadClaims(ctx context.Context, from client.Reader) (found Claims, _ error) {
	// The claims are read first, so that one which is bound meanwhile is found in the second list.
	claims, err := kube.List(ctx, from, &bucketv1alpha1.ObjectBucketClaimList{}, client.UnsafeDisableDeepCopy)
	if err != nil {
		return found, err
	}
	objectBuckets, err := kube.List(ctx, from, &bucketv1alpha1.ObjectBucketList{}, client.UnsafeDisableDeepCopy)
	if err != nil {
		return found, err
	}
	found.objectBuckets = objectBuckets.Items

	classes, err := kube.List(ctx, from, &storagev1.StorageClassList{}, client.UnsafeDisableDeepCopy)
	if err != nil {
		return found, err
	}
	found.bucketOfClass = map[string]string{}
	for _, class := range classes.Items {
		found.bucketOfClass[class.Name] = class.Parameters["bucketName"]
	}

	bound := sets.New[types.NamespacedName]()
	for i := range objectBuckets.Items {
		bound.Insert(claimOf(&objectBuckets.Items[i]))
	}
	for i := range claims.Items {
		claim := &claims.Items[i]
		if claim.DeletionTimestamp == nil && !bound.Has(client.ObjectKeyFromObject(claim)) {
			found.unbound = append(found.unbound, claim)
		}
	}
	return found, nil
}

// Users returns the claims that use a kept bucket or wait for it, as sorted namespace/name. A bucket with users is not purged.
func (c Claims) Users(ctx context.Context, r Record) (users []string, _ error) {
	sharers, err := r.Sharers(ctx, c.objectBuckets)
	if err != nil {
		return nil, err
	}
	for _, ob := range sharers {
		users = append(users, claimOf(ob).String())
	}

	// Once the purge has begun, a claim that names the bucket waits for its end, and then gets a new one.
	for _, claim := range c.unbound {
		wanted := r.WantedBy(claim) || c.bucketOfClass[claim.Spec.StorageClassName] == r.Bucket()
		if wanted && !r.Purging() {
			users = append(users, client.ObjectKeyFromObject(claim).String())
		}
	}
	slices.Sort(users)
	return users, nil
}
