package attach

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/google/uuid"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	bucketv1alpha1 "github.com/castellan-storage/castellan/api/objectbucket/v1alpha1"
	"github.com/castellan-storage/castellan/internal/csi/handle"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/storage/bucketnames"
)

// Bucket is a bucket as `radosgw-admin bucket stats` describes it.
type Bucket struct {
	Name  string `json:"bucket"`
	Owner string `json:"owner"`
	// Created is in the format time.RFC3339.
	Created string `json:"creation_time"`
	// Usage is by category, such as rgw.main.
	Usage map[string]struct {
		Size uint64 `json:"size"`
	} `json:"usage"`
	// Store is the CephObjectStore.
	Store types.NamespacedName `json:"-"`
}

// String returns where the bucket is stored.
func (b Bucket) String() string { return b.Store.Name + "/" + b.Name }

// hasGeneratedUser reports whether the bucket's user was created for a claim. Early releases of Rook gave it a random name.
func (b Bucket) hasGeneratedUser() bool {
	return strings.HasPrefix(b.Owner, "obc-") || strings.HasPrefix(b.Owner, "ceph-user-")
}

// wasClaimed reports whether a claim may have created the bucket. Usually its generated user shows that. A claim with a
// bucketOwner has no such user, and the only sign is then the UUID at the end of a generated bucket name.
func (b Bucket) wasClaimed() bool {
	return b.hasGeneratedUser() || uuid.Validate(b.Name[max(len(b.Name)-handle.UUIDLen, 0):]) == nil
}

// recordedClaims returns the claims that the bucket's user may have been created for. There may be several, because the user's
// name joins namespace and name with a dash: shop-prod/files gives the same name as shop/prod-files.
func (b Bucket) recordedClaims() []types.NamespacedName {
	claims, uid := bucketnames.ClaimsOf(b.Owner)
	if uid == "" { // some releases of Rook have left the UID out
		claims, _ = bucketnames.ClaimsOf(b.Owner + "-" + uuid.Nil.String())
	}
	return claims
}

// mayBelongTo reports whether the bucket could be a claim's. A claim that names its bucket can have no other. Otherwise mayOwn
// decides, and a bucket without a recorded claim could be anyone's.
func (b Bucket) mayBelongTo(claim *bucketv1alpha1.ObjectBucketClaim) bool {
	if claim.Spec.BucketName != "" {
		return claim.Spec.BucketName == b.Name
	}
	recorded := b.recordedClaims()
	return len(recorded) == 0 || slices.ContainsFunc(recorded, func(r types.NamespacedName) bool { return mayOwn(client.ObjectKeyFromObject(claim), r) })
}

// Buckets holds the inputs of the plan for the buckets of claims.
type Buckets struct {
	Choices
	Found []Bucket
	// Stores has the store of each StorageClass that creates buckets in the cluster, by the class's name.
	Stores map[string]types.NamespacedName
	// ObjectBuckets and Claims are all that exist.
	ObjectBuckets []bucketv1alpha1.ObjectBucket
	Claims        []bucketv1alpha1.ObjectBucketClaim
	// Provisioning is as in Volumes.
	Provisioning bool
}

// bucketPlanner builds the Plan of Buckets.
type bucketPlanner struct {
	Buckets
	plan   Plan
	claims map[types.NamespacedName]*bucketv1alpha1.ObjectBucketClaim
	// withBucket has the claims that have or get an ObjectBucket, and objectNames the names of those ObjectBuckets.
	withBucket  sets.Set[types.NamespacedName]
	objectNames sets.Set[string]
	// candidates are the buckets with a generated user that had no ObjectBucket before the restore. They compete for the claims.
	candidates []Bucket
	// undecided are the buckets that wait for the user's choice.
	undecided []Bucket
}

// Plan decides which claim gets each bucket that has no ObjectBucket. It fails if Choices.Attach asks for something impossible.
func (b Buckets) Plan() (Plan, error) {
	planner := b.newPlanner()

	// The user's choices come first, because they take claims that other buckets are recorded for.
	var unchosen []Bucket
	for _, bucket := range slices.SortedFunc(slices.Values(b.Found), func(a, b Bucket) int { return strings.Compare(a.Name, b.Name) }) {
		claim, chosen := b.Attach[bucket.Name]
		skipped := slices.Contains(b.Skip, bucket.Name) || slices.Contains(b.Skip, bucket.String())
		objectBucket := b.objectBucketOf(bucket)

		switch {
		case objectBucket != nil && chosen && claimOf(objectBucket) != claim:
			return Plan{}, fmt.Errorf("the bucket %s already has the ObjectBucket %s", bucket.Name, objectBucket.Name)
		case objectBucket != nil:
			continue
		case chosen && planner.whyImpossible(bucket, claim) != "":
			return Plan{}, fmt.Errorf("the claim %s cannot get the bucket %s: %s", claim, bucket.Name, planner.whyImpossible(bucket, claim))
		case chosen:
			planner.attach(bucket, claim)
		case bucket.wasClaimed() && !skipped && !planner.isNamedWithItsOwner(bucket):
			unchosen = append(unchosen, bucket)
		}
	}

	for _, bucket := range unchosen {
		recorded := bucket.recordedClaims()
		why := planner.whyUndecided(bucket, recorded)
		if why == "" {
			planner.attach(bucket, recorded[0])
			continue
		}

		var described []string
		for _, claim := range recorded {
			described = append(described, claim.String())
		}
		planner.undecided = append(planner.undecided, bucket)
		planner.addRow(Undecided, cmp.Or(kit.FewOf(described, ","), "?/?"), bucket, why)
	}

	planner.planOtherClaims()
	return planner.plan, nil
}

func (b Buckets) newPlanner() *bucketPlanner {
	planner := &bucketPlanner{
		Buckets: b, claims: map[types.NamespacedName]*bucketv1alpha1.ObjectBucketClaim{},
		withBucket: sets.New[types.NamespacedName](), objectNames: sets.New[string](),
	}
	for i := range b.Claims {
		planner.claims[client.ObjectKeyFromObject(&b.Claims[i])] = &b.Claims[i]
	}
	for i := range b.ObjectBuckets {
		planner.withBucket.Insert(claimOf(&b.ObjectBuckets[i]))
		planner.objectNames.Insert(b.ObjectBuckets[i].Name)
	}

	// A bucket that the user has attached or skipped stays a candidate. Otherwise that decision would leave another bucket as the
	// only one for a claim, and it would be attached unasked.
	for _, bucket := range b.Found {
		objectBucket := b.objectBucketOf(bucket)
		if bucket.hasGeneratedUser() && (objectBucket == nil || objectBucket.Labels[names.RestoredLabel] != "") {
			planner.candidates = append(planner.candidates, bucket)
		}
	}
	return planner
}

func claimOf(ob *bucketv1alpha1.ObjectBucket) types.NamespacedName {
	ref := ptr.Deref(ob.Spec.ClaimRef, corev1.ObjectReference{})
	return types.NamespacedName{Namespace: ref.Namespace, Name: ref.Name}
}

// objectBucketOf returns the ObjectBucket of the claim that owns a bucket, or nil. Other claims may only have access to it.
func (b Buckets) objectBucketOf(bucket Bucket) *bucketv1alpha1.ObjectBucket {
	for i := range b.ObjectBuckets {
		objectBucket := &b.ObjectBuckets[i]
		state := objectBucket.Spec.AdditionalState
		owns := state[bucketnames.StateUser] == bucket.Owner || !bucket.hasGeneratedUser()
		if owns && ptr.Deref(objectBucket.Spec.Endpoint, bucketv1alpha1.Endpoint{}).BucketName == bucket.Name {
			return objectBucket
		}
	}
	return nil
}

// isNamedWithItsOwner reports whether a claim names a bucket whose user was not generated. Such a claim needs no help: the
// operator checks its bucketOwner.
func (p *bucketPlanner) isNamedWithItsOwner(bucket Bucket) bool {
	return !bucket.hasGeneratedUser() && slices.ContainsFunc(p.Claims, func(c bucketv1alpha1.ObjectBucketClaim) bool {
		return c.Spec.BucketName == bucket.Name && c.Spec.AdditionalConfig["bucketOwner"] != ""
	})
}

// classesOf returns the sorted names of the StorageClasses that lead to a bucket's store.
func (b Buckets) classesOf(bucket Bucket) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(b.Stores)), func(class string) bool { return b.Stores[class] != bucket.Store })
}

// whyImpossible returns why a claim, which need not exist, cannot get a bucket even by the user's choice, or "".
func (p *bucketPlanner) whyImpossible(bucket Bucket, key types.NamespacedName) string {
	claim := p.claims[key]
	switch {
	case !bucket.hasGeneratedUser():
		return "its user was not created for a claim, so set spec.bucketName and the bucketOwner of its claim"
	case len(p.classesOf(bucket)) == 0:
		return "no StorageClass leads to its store, so apply the old one"
	case p.withBucket.Has(key):
		return "the claim has another bucket"
	case claim != nil && p.Stores[claim.Spec.StorageClassName] != bucket.Store:
		return "the claim's StorageClass leads to another store"
	case claim != nil && claim.Spec.BucketName != "" && claim.Spec.BucketName != bucket.Name:
		return "the claim names another bucket"
	}
	return ""
}

// whyUndecided returns why a bucket is not attached to its recorded claim without the user's choice, or "".
func (p *bucketPlanner) whyUndecided(bucket Bucket, recorded []types.NamespacedName) string {
	switch {
	case len(recorded) == 0:
		return cmp.Or(p.whyImpossible(bucket, types.NamespacedName{}), "its claim is not recorded")
	case len(recorded) > 1:
		// That one of these claims or namespaces exists proves nothing: a tenant may have created it, and the right one may be late.
		return "its user's name fits several namespaces"
	}

	key := recorded[0]
	claim := p.claims[key]
	sameRecord := func(other Bucket) bool {
		return other.Name != bucket.Name && slices.Contains(other.recordedClaims(), key)
	}
	// A rival is another bucket that has lost its own claim, and could have been bound to this one.
	isRival := func(other Bucket) bool {
		return other.Name != bucket.Name && other.mayBelongTo(claim) && !p.isAccountedFor(other)
	}

	// The order of the cases matters: AsRecorded overrules only those below it.
	switch {
	case slices.ContainsFunc(p.candidates, sameRecord):
		return "several buckets have had this claim"
	case p.whyImpossible(bucket, key) != "":
		return p.whyImpossible(bucket, key)
	case p.AsRecorded:
		return ""

	case claim == nil:
		return "the claim does not exist"
	case p.Provisioning:
		return "the restore has ended"
	case slices.ContainsFunc(p.candidates, isRival):
		return "another bucket may have been bound to this claim later"
	}
	return ""
}

// isAccountedFor reports whether a claim exists that a bucket's user may have been created for.
func (p *bucketPlanner) isAccountedFor(bucket Bucket) bool {
	return slices.ContainsFunc(bucket.recordedClaims(), func(key types.NamespacedName) bool { return p.claims[key] != nil })
}

// attach plans an ObjectBucket that only this claim can bind.
func (p *bucketPlanner) attach(bucket Bucket, key types.NamespacedName) {
	class := p.classesOf(bucket)[0]
	if claim := p.claims[key]; claim != nil {
		class = claim.Spec.StorageClassName
		p.addRow(Attach, key.String(), bucket, "")
	} else {
		p.addRow(Reserve, key.String(), bucket, "for a claim with the StorageClass "+class)
	}

	possibleNames := bucketnames.ObjectBuckets(key)
	firstFree := slices.IndexFunc(possibleNames, func(name string) bool { return !p.objectNames.Has(name) })
	name := possibleNames[max(firstFree, 0)]
	objectBucket := &bucketv1alpha1.ObjectBucket{
		Name: name, Labels: map[string]string{names.RestoredLabel: "true"}, Finalizers: []string{bucketv1alpha1.Finalizer},
		Spec: bucketv1alpha1.ObjectBucketSpec{
			StorageClassName: class, ReclaimPolicy: new(corev1.PersistentVolumeReclaimRetain),
			ClaimRef: &corev1.ObjectReference{
				APIVersion: bucketv1alpha1.SchemeGroupVersion.String(), Kind: "ObjectBucketClaim", Namespace: key.Namespace, Name: key.Name,
			},
			Endpoint: &bucketv1alpha1.Endpoint{BucketName: bucket.Name},
			AdditionalState: map[string]string{
				bucketnames.StateUser: bucket.Owner, bucketnames.StateAccess: bucketnames.AccessOwner,
				bucketnames.StateStoreNamespace: bucket.Store.Namespace, bucketnames.StateStoreName: bucket.Store.Name,
			},
		},
	}

	p.withBucket.Insert(key)
	p.objectNames.Insert(name)
	p.plan.Create = append(p.plan.Create, objectBucket)
}

// planOtherClaims adds the rows of the claims that get no old bucket, and would get a new one once the restore has ended.
func (p *bucketPlanner) planOtherClaims() {
	if p.Provisioning {
		return
	}

	for _, key := range slices.SortedFunc(maps.Keys(p.claims), compareKeys) {
		claim := p.claims[key]
		if p.withBucket.Has(key) {
			continue
		}

		// A claim is held whatever its StorageClass, because a class that is not applied yet may turn out to be the cluster's. A
		// claim that names an existing bucket gets no empty one, and so needs no row.
		_, ours := p.Stores[claim.Spec.StorageClassName]
		namesBucket := slices.ContainsFunc(p.Found, func(b Bucket) bool { return b.Name == claim.Spec.BucketName })
		row := Row{Claim: key.String(), Detail: "a bucket claim"}
		switch {
		case slices.ContainsFunc(p.undecided, func(b Bucket) bool { return b.mayBelongTo(claim) }):
			row.Action = Hold
		case ours && !namesBucket:
			row.Action = Empty
		default:
			continue
		}
		p.plan.Rows = append(p.plan.Rows, row)
	}
}

func (p *bucketPlanner) addRow(action Action, claim string, bucket Bucket, detail string) {
	created, _ := time.Parse(time.RFC3339, bucket.Created) // it stays unknown otherwise
	p.plan.Rows = append(p.plan.Rows, Row{
		Action: action, Claim: claim, Stored: bucket.String(), Used: bucket.Usage["rgw.main"].Size, Created: created,
		Detail: strings.TrimSuffix("a bucket, "+detail, ", "),
	})
}
