package claim

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"time"

	s3types "github.com/aws/aws-sdk-go-v2/service/s3/types"
	"github.com/ceph/go-ceph/rgw/admin"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/validation"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	bucketv1alpha1 "github.com/castellan-storage/castellan/api/objectbucket/v1alpha1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/access/child"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/ceph/rgw"
	"github.com/castellan-storage/castellan/internal/controller/object/rgwuser"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/objectstore"
	"github.com/castellan-storage/castellan/internal/storage/bucketnames"
	"github.com/castellan-storage/castellan/internal/storage/keptbuckets"
	"github.com/castellan-storage/castellan/internal/validate/refusal"
)

// Keys of an ObjectBucket's spec.additionalState, in addition to those of package bucketnames.
const (
	// stateOwner is the key that Rook uses too. It is set if the user was not generated for the claim.
	stateOwner  = "bucketOwner"
	stateMarker = bucketnames.StateMarker
	// stateRetention is names.KeepDeletedAnnotation of the StorageClass, if it has one.
	stateRetention = "keepDeletedFor"
	// stateDeletedClaim and stateTakenBy are in the record of a kept bucket. They are the UIDs of the claim that has left the
	// bucket, and of the one that is taking it over.
	stateDeletedClaim = "deletedClaimUID"
	stateTakenBy      = "takenByClaimUID"
	// stateManaged lists the quotas, policy statements and lifecycle rules that come from the claim. See config.items.
	stateManaged = "managed"
)

// state is the observed state of a claim.
type state struct {
	// source has storedOB, class and settings.
	source
	// Binding is read from desiredOB. It has Store, Bucket, User, Endpoint and Granted.
	objectstore.Binding
	claim *bucketClaim
	now   time.Time
	// err ended the observation. It is part of the state so that a new claim becomes Pending.
	err error

	// secret and configMap are the objects with the claim's name, or nil. They may belong to someone else.
	secret    *corev1.Secret
	configMap *corev1.ConfigMap
	// desiredOB is the desired ObjectBucket: a copy of storedOB, completed with what Rook did not record, or a new one. It is
	// nil if the claim is being deleted and has no ObjectBucket.
	desiredOB *objectBucket
	config    config

	// site is the realm, zone group and zone for radosgw-admin. It is set only while the owner changes, and only for a local store.
	site *rgw.Site
	// endpoint is the address to publish to applications. Binding.Endpoint is the StorageClass parameter, and usually empty.
	endpoint objectstore.Endpoint
	// bucket is the bucket in RGW that has the name Binding.Bucket, or nil. It may belong to someone else.
	bucket *admin.Bucket
	// user is the RGW user that the ObjectBucket records, and successor the one that the spec names. They differ only until a
	// change of bucketOwner has been applied. Either is nil if it does not exist.
	user, successor *admin.User
	// rotatedKey is the new key of a bucketOwner whose previous keys are about to expire.
	rotatedKey *rgw.Key
	// successorReserved means that the successor's keys must not be given to a tenant.
	successorReserved bool
	// policy and rules are the bucket's. They are read only if the claim manages some of their entries.
	policy policy
	rules  []s3types.LifecycleRule

	// kept is the record that keeps the bucket, or nil.
	kept *objectBucket
	// keptInNamespace are the records of the claim's namespace. They are read only if the claim has no ObjectBucket.
	keptInNamespace []keptbuckets.Record

	// userBuckets are the buckets of the generated user. This field and the next are read only during a deletion.
	userBuckets []string
	// sharers are the bindings of the other claims that have the same bucket, and are not being deleted.
	sharers []objectstore.Binding
}

func (s state) deleting() bool { return !s.claim.DeletionTimestamp.IsZero() }

// wasBound reports whether credentials may have been published.
func (s state) wasBound() bool {
	return s.desiredOB.Status.Phase != "" || s.claim.Status.Phase == bucketv1alpha1.ObjectBucketClaimBound
}

// userIsGenerated reports whether the recorded user exists only for this claim.
func (s state) userIsGenerated() bool {
	hasBucketOwner := s.desiredOB.Spec.AdditionalState[stateOwner] != ""
	return !hasBucketOwner && hasGeneratedName(s.User)
}

// hasGeneratedName reports whether a user is named like those that this operator or any release of Rook creates for a claim.
func hasGeneratedName(user string) bool {
	return strings.HasPrefix(user, "obc-") || strings.HasPrefix(user, "ceph-user-")
}

func generatedUser(obc *bucketClaim) string {
	return bucketnames.User(client.ObjectKeyFromObject(obc), obc.UID)
}

// successorID returns the user that the spec asks for. As with Rook, removing bucketOwner changes no owner.
func (s state) successorID() string { return cmp.Or(s.config.BucketOwner, s.User) }

// changesOwner reports whether the spec asks for another user than the recorded one.
func (s state) changesOwner() bool { return s.successorID() != s.User }

// bucketOwnedBy reports whether the bucket exists and belongs to u, or to the account of u.
func (s state) bucketOwnedBy(u *admin.User) bool {
	return s.bucket != nil && u != nil && s.bucket.Owner == cmp.Or(u.AccountID, u.ID)
}

// markerMatches reports whether the bucket, which must exist, is the one whose marker the ObjectBucket records.
func (s state) markerMatches() bool {
	return s.bucket.Marker == s.desiredOB.Spec.AdditionalState[stateMarker]
}

// createdBucket reports whether the bucket is the one that the claim created, and still its user's.
func (s state) createdBucket() bool {
	return !s.Granted && s.bucketOwnedBy(s.user) && (s.userIsGenerated() || s.markerMatches())
}

// hasGeneratedUser reports whether the user exists, and was created for a claim.
func (s state) hasGeneratedUser() bool { return s.user != nil && s.userIsGenerated() }

func (s state) objectCount() uint64 { return ptr.Deref(s.bucket.Usage.RgwMain.NumObjects, 0) }

// Observe implements kit.Controller.
func (c *controller) Observe(ctx context.Context, obc *bucketClaim) (state, error) {
	observed := state{claim: obc, now: kit.Now(ctx)}
	observed.err = c.observeObjects(ctx, &observed)
	if observed.err == nil && observed.desiredOB != nil {
		observed.err = c.observeGateway(ctx, &observed)
	}
	return observed, nil
}

// blocked returns an error that ends the reconcile with a wait which needs someone to act.
func blocked(reason, format string, args ...any) error {
	return blockedUntil(reason, nil, format, args...)
}

// blockedUntil is like blocked, and names the remedy.
func blockedUntil(reason string, remedy advice.Remedy, format string, args ...any) error {
	return kit.Waiting(kit.Wait{Reason: reason, Message: fmt.Sprintf(format, args...), Remedy: remedy, Severity: cephv1.Blocked})
}

// observeObjects reads the claim's Kubernetes objects, and derives observed.desiredOB and observed.Binding from them.
func (c *controller) observeObjects(ctx context.Context, observed *state) (err error) {
	obc := observed.claim
	key := client.ObjectKeyFromObject(observed.claim)
	observed.source, err = c.resolve(ctx, kube.CacheFirst(c.reader.Cache, c.reader.Live), obc)
	if err != nil {
		return err
	}
	if !observed.ours {
		return apierrors.NewConflict(schema.GroupResource{}, obc.Name, errors.New("the claim belongs to another provisioner"))
	}

	// The operator may neither list nor watch Secrets and ConfigMaps in a tenant's namespace.
	if observed.secret, err = kube.Lookup[corev1.Secret](ctx, c.reader.Live, key); err != nil {
		return err
	}
	if observed.configMap, err = kube.Lookup[corev1.ConfigMap](ctx, c.reader.Live, key); err != nil {
		return err
	}

	_, addressErr := objectstore.ParseEndpoint(observed.address)
	ob := observed.storedOB
	ofThisClaim := ob != nil && ob.Spec.ClaimRef.UID == obc.UID
	ofEarlierClaim := ob != nil && ob.Spec.ClaimRef.UID != "" && !ofThisClaim
	storeUnknown := observed.storeKey.Name == "" && observed.address == ""

	// The order matters: an existing ObjectBucket is used even if its StorageClass is gone.
	switch {
	case observed.deleting() && !ofThisClaim:
		return nil
	case ofEarlierClaim:
		rebind := advice.Do("an administrator can bind it to this one").
			Command(`kubectl patch objectbucket %s --type=merge -p '{"spec":{"claimRef":{"uid":null}}}'`, ob.Name)
		return blockedUntil(child.ReasonConflict, rebind, "metadata.name: %s belongs to an earlier claim of this name", kit.Name(ob))
	case observed.address != "" && addressErr != nil:
		return blockedUntil(kit.ReasonInvalidSpec, advice.Do("an administrator must recreate the StorageClass"),
			"spec.storageClassName: parameter endpoint: %v", addressErr)
	case ob != nil && storeUnknown:
		return blockedUntil(ReasonNoClass, advice.Do("recreate StorageClass %s with the parameter objectStoreName", ob.Spec.StorageClassName),
			"%s does not record its store", kit.Name(ob))
	case ob != nil:
		observed.desiredOB = ob.DeepCopy()
	case observed.class == nil:
		return blockedUntil(ReasonNoClass, advice.Do("create it, or correct the field"),
			"spec.storageClassName: StorageClass %q does not exist", obc.Spec.StorageClassName)
	case storeUnknown:
		return kit.Terminal("spec.storageClassName", "%s has no parameter objectStoreName", kit.Name(observed.class))
	default:
		if observed.keptInNamespace, err = keptbuckets.List(ctx, c.reader.Cache, obc.Namespace); err != nil {
			return err
		}
		if observed.desiredOB, err = observed.newObjectBucket(); err != nil {
			return err
		}
	}
	observed.desiredOB.Spec.ClaimRef.UID = obc.UID

	// The ObjectBucket records what the class says about a deletion, because a prune may delete the class together with the
	// claim. If their reclaim policies disagree, the bucket is retained.
	if class := observed.class; class != nil {
		setState(observed.desiredOB, stateRetention, class.Annotations[names.KeepDeletedAnnotation])
		if ptr.Deref(class.ReclaimPolicy, "") == corev1.PersistentVolumeReclaimRetain {
			observed.desiredOB.Spec.ReclaimPolicy = class.ReclaimPolicy
		}
	}

	observed.desiredOB.Spec.AdditionalState[bucketnames.StateStoreNamespace] = observed.storeKey.Namespace
	observed.desiredOB.Spec.AdditionalState[bucketnames.StateStoreName] = observed.storeKey.Name
	if observed.address != "" {
		observed.desiredOB.Spec.AdditionalState[bucketnames.StateEndpoint] = observed.address
	}
	observed.Binding = objectstore.BindingOf(observed.desiredOB)
	return nil
}

// bucketName excludes the separators of tenants and bucket instances. The gateway checks the rest,
// which depends on rgw_relaxed_s3_bucket_names.
var bucketName = regexp.MustCompile(`^[A-Za-z0-9][\w.-]{2,254}$`)

// newObjectBucket returns the ObjectBucket of a claim that has none. An error is terminal.
func (s state) newObjectBucket() (*objectBucket, error) {
	obc := s.claim
	accessMode := bucketnames.AccessOwner
	name := obc.Spec.BucketName
	field := "spec.bucketName"
	existing := s.class.Parameters["bucketName"]

	switch {
	case existing != "":
		name = existing
		field = "spec.storageClassName"
		accessMode = bucketnames.AccessGrant
	case name == "" && obc.Spec.GenerateBucketName == "":
		return nil, kit.Terminal(field, "set it or spec.generateBucketName")
	case name == "":
		name = fmt.Sprintf("%.26s-%s", obc.Spec.GenerateBucketName, obc.UID)
		if len(validation.IsDNS1123Subdomain(name)) > 0 {
			return nil, kit.Terminal("spec.generateBucketName", "must be lowercase letters, digits, '.' and '-'")
		}
		if kept, found := s.bucketKeptForClaim(); found {
			name = kept
		}
	}
	if !bucketName.MatchString(name) {
		return nil, kit.Terminal(field, "%q is not a bucket name: use 3 to 63 lowercase letters, digits, '.' and '-'", name)
	}

	return &objectBucket{
		Name:       s.freeName,
		Finalizers: []string{bucketv1alpha1.Finalizer},
		Labels:     map[string]string{provisionerLabel: names.LabelValue(s.class.Provisioner)},
		Spec: bucketv1alpha1.ObjectBucketSpec{
			StorageClassName: s.class.Name,
			ReclaimPolicy:    new(ptr.Deref(s.class.ReclaimPolicy, corev1.PersistentVolumeReclaimDelete)),
			ClaimRef: &corev1.ObjectReference{
				APIVersion: claimKind().GroupVersion().String(),
				Kind:       claimKind().Kind,
				Namespace:  obc.Namespace,
				Name:       obc.Name,
			},
			Endpoint:        &bucketv1alpha1.Endpoint{BucketName: name},
			AdditionalState: map[string]string{bucketnames.StateUser: generatedUser(obc), bucketnames.StateAccess: accessMode},
		},
	}, nil
}

// awaitRestore returns a wait while the cluster in namespace is restoring volumes. No bucket is created during that time.
func (c *controller) awaitRestore(ctx context.Context, namespace string) error {
	active, err := access.Active(ctx, c.reader.Cache, namespace)
	if err != nil || active == nil || active.Spec.IsExternal() {
		return err
	}

	cluster, err := c.reader.IgnoringPause().Open(ctx, active)
	if err != nil {
		return err
	}
	if wait := cluster.RestoringVolumes(); wait != nil {
		return kit.Waiting(*wait)
	}
	return nil
}

// observeGateway reads the claim's user, bucket and settings from RGW. It also completes observed.desiredOB with what only RGW
// can tell: for an ObjectBucket from Rook, for a grant, and for a takeover.
func (c *controller) observeGateway(ctx context.Context, observed *state) error {
	if observed.storedOB == nil {
		if err := c.awaitRestore(ctx, observed.Store.Namespace); err != nil {
			return err
		}
	}

	store, endpoint, err := c.stores.OpenAt(ctx, observed.Store, observed.Endpoint)
	if observed.deleting() && objectstore.NotFound(err) {
		return nil
	}
	if err != nil {
		return err
	}
	observed.endpoint = endpoint

	if err := observed.readUserAndBucket(ctx, store); err != nil {
		return err
	}

	writtenByRook := observed.desiredOB.Spec.AdditionalState[bucketnames.StateAccess] == ""
	if writtenByRook {
		if err := observed.adoptFromRook(ctx, store); err != nil {
			return err
		}
	}
	if observed.deleting() {
		return c.observeDeletion(ctx, observed, store)
	}

	// A grant is for the bucket that had the name when it was first seen, not for a later bucket of that name.
	if observed.Granted && observed.bucket != nil {
		record := observed.desiredOB.Spec.AdditionalState
		record[stateMarker] = cmp.Or(record[stateMarker], observed.bucket.Marker)
	}

	if err := c.observeRotatedKey(ctx, observed); err != nil {
		return err
	}
	observed.config, err = parseConfig(observed.claim.Spec.AdditionalConfig, observed.allowedKeys(), observed.Granted, observed.inheritedKeys()...)
	if err != nil {
		return err
	}
	if observed.class != nil {
		observed.config.ignored = append(observed.config.ignored, classProblems(observed.class)...)
	}

	if err := observed.readKept(ctx, c.reader.Cache); err != nil {
		return err
	}
	if observed.storedOB == nil && !observed.Granted {
		if err := c.observeNewClaim(ctx, observed, store); err != nil {
			return err
		}
	}

	observed.successor = observed.user
	if observed.changesOwner() {
		if observed.successor, err = store.User(ctx, observed.successorID()); err != nil {
			return err
		}
		successor := ptr.Deref(observed.successor, admin.User{})
		otherSpelling := successor.ID != observed.successorID() // RGW accepts several spellings of an ID, such as "$name"
		observed.successorReserved = rgwuser.Internal(store, successor.ID, &successor) || refusal.UserName(successor.ID) != nil || otherSpelling

		if !store.Object.Spec.IsExternal() {
			if observed.site, err = bucketnames.SiteOf(ctx, c.reader.Live, store.Object); err != nil {
				return err
			}
		}
	}

	return observed.observeSettings(ctx, store)
}

// readUserAndBucket sets s.user and s.bucket.
func (s *state) readUserAndBucket(ctx context.Context, store *objectstore.Store) (err error) {
	if s.user, err = store.User(ctx, s.User); err != nil {
		return err
	}
	s.bucket, err = store.Bucket(ctx, s.Bucket)
	return err
}

// readKept sets s.kept.
func (s *state) readKept(ctx context.Context, from client.Reader) (err error) {
	if s.bucket != nil {
		s.kept, err = kube.Lookup[objectBucket](ctx, from, kit.Key{Name: keptbuckets.Name(s.Bucket, s.bucket.Marker)})
	}
	return err
}

// observeRotatedKey finds the new key of a bucketOwner whose CephObjectStoreUser is in a key rotation, so that the claim
// publishes that key before the old one expires.
func (c *controller) observeRotatedKey(ctx context.Context, observed *state) error {
	if observed.userIsGenerated() || len(objectstore.Keys(observed.user)) < 2 {
		return nil
	}

	list, err := kube.List(ctx, c.reader.Cache, &cephv1.CephObjectStoreUserList{}, client.UnsafeDisableDeepCopy)
	if err != nil {
		return err
	}
	for i := range list.Items {
		if user := &list.Items[i]; user.Name == observed.User {
			observed.rotatedKey = cmp.Or(observed.rotatedKey, rgwuser.RotatedKey(observed.user, user.Annotations))
		}
	}
	return nil
}

// adoptFromRook completes an ObjectBucket from Rook, which does not record whether the claim created the
// bucket. Without the StorageClass, a bucket of a bucketOwner counts as granted and is never deleted.
func (s *state) adoptFromRook(ctx context.Context, store *objectstore.Store) error {
	switch {
	case s.class != nil:
		s.Granted = s.class.Parameters["bucketName"] != "" // any name counts: the class may have been recreated for another bucket
	// The class is gone. Only a generated user that owns the bucket proves that the claim created it.
	case s.bucket == nil || s.bucketOwnedBy(s.user):
		s.Granted = s.bucket != nil && !s.userIsGenerated()
	default:
		// The class is gone, and another user owns the bucket. Rook's grant is a policy statement named after the claim's user.
		current, err := readPolicy(ctx, store, s.bucket)
		s.Granted = current.has(s.User)
		if err != nil {
			return err
		}
	}

	record := s.desiredOB.Spec.AdditionalState
	record[bucketnames.StateAccess] = bucketnames.AccessOwner
	if s.Granted {
		record[bucketnames.StateAccess] = bucketnames.AccessGrant
	} else if !s.userIsGenerated() && s.bucketOwnedBy(s.user) {
		record[stateMarker] = s.bucket.Marker
	}

	applied, _ := parseConfig(s.desiredOB.Spec.Endpoint.AdditionalConfig, s.allowedKeys(), s.Granted) // what is invalid or not allowed stays unmanaged
	setManaged(s.desiredOB, applied.items())
	return nil
}
