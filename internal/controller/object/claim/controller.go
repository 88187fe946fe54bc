// Package claim binds ObjectBucketClaims to new or existing buckets.
//
// A claim belongs to a tenant, so nothing in it is trusted. The cluster-scoped ObjectBucket is the record: it is written before
// anything is created, and alone decides what a deletion removes. Every new bucket is created by a user whose name has the
// claim's UID, which proves whose it is.
//
// The package uses these terms:
//   - A kept bucket has outlived its claim. Its record is an ObjectBucket of its own: see package keptbuckets.
//   - The generated user is the RGW user that is created for one claim.
//   - A bucketOwner is an existing RGW user that spec.additionalConfig names in place of the generated user.
//   - A grant is a claim whose StorageClass names an existing bucket. It may use the objects, but does not own the bucket.
//   - A hand-over gives a claim's bucket to another RGW user. A takeover gives an existing bucket to another claim.
package claim

import (
	"cmp"
	"context"
	"net"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/validation"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/predicate"

	bucketv1alpha1 "github.com/castellan-storage/castellan/api/objectbucket/v1alpha1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/cluster/former"
	"github.com/castellan-storage/castellan/internal/cluster/pods"
	"github.com/castellan-storage/castellan/internal/controller/object/rgwuser"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/objectstore"
	"github.com/castellan-storage/castellan/internal/settings"
	"github.com/castellan-storage/castellan/internal/storage/bucketnames"
	"github.com/castellan-storage/castellan/internal/storage/keptbuckets"
)

// Reasons of waits, in addition to those of packages objectstore and child.
const (
	ReasonNoClass  = "StorageClassNotFound"
	ReasonNoBucket = "BucketNotFound"
	ReasonNotOwned = "BucketNotOwned"
	ReasonRefused  = "GatewayRefusesSetting"
	ReasonPurging  = "DeletingObjects"

	ReasonNotKept   = "BucketCannotBeKept"
	ReasonKeptLimit = "KeptBucketsOverLimit"
	ReasonKeyInUse  = "KeyInUse"
	// ReasonKept is the event of a deleted claim whose bucket is kept.
	ReasonKept = "BucketKept"
)

const (
	// provisionerLabel is on a claim and on its ObjectBucket, Secret and ConfigMap.
	provisionerLabel = "bucket-provisioner"
	resync           = 5 * time.Minute
	// ownerPoll is the resync of a claim with a bucketOwner, whose key may be rotated. It is shorter than
	// resync, so that these claims do not queue behind all others.
	ownerPoll = 4 * time.Minute
)

type (
	bucketClaim  = bucketv1alpha1.ObjectBucketClaim
	objectBucket = bucketv1alpha1.ObjectBucket
)

type controller struct {
	reader     access.Reader
	stores     *objectstore.Opener
	namespaces []string
	// busy holds the names of the exclusive actions that are running.
	busy sync.Map
}

// Define returns the controller of ObjectBucketClaims. It serves the stores in namespaces, or all
// stores if there are none.
//
// Other provisioners use the same kinds and the same finalizer. The controller therefore selects
// claims in Fetch, and adds the finalizer itself once it provisions one.
func Define(reader access.Reader, stores *objectstore.Opener, namespaces []string) kit.Definition {
	toOwner := kube.ToOwner(claimKind().GroupKind())
	edited := predicate.And(kube.Changed(), kube.NotCreated())
	report := kit.DefaultReport()
	report.Teardown = true

	return kit.Define(&controller{reader: reader, stores: stores, namespaces: namespaces}, kit.Options{
		Name:         "objectbucketclaim",
		Report:       report,
		AdoptFrom:    pods.FormerOperators(),
		PerNamespace: rgwuser.Workers,
		Concurrency:  2 * rgwuser.Workers,
		PollGap:      rgwuser.PollGap,
		// A bound claim stays Bound whatever goes wrong. Its conditions say what did.
		Phases: &kit.Phases{Ready: string(bucketv1alpha1.ObjectBucketClaimBound)},
		Keys: func(ctx context.Context, cache client.Reader) ([]kit.Key, error) {
			return kube.KeysIn(ctx, cache, &bucketv1alpha1.ObjectBucketClaimList{}, ""), nil
		},
		Watches: append(objectstore.Watches(claimsOfStore),
			kit.Watch{Object: &bucketClaim{}, Map: kube.ToSelf(), When: kube.SpecChanged()},
			kit.Watch{Object: &objectBucket{}, Map: claimsOfBucket, When: kube.SpecChanged()},
			kit.Watch{Object: &storagev1.StorageClass{}, Map: claimsOfClass, When: kube.Changed()},
			kit.Watch{Object: &corev1.Secret{}, Map: toOwner, When: edited},
			kit.Watch{Object: &corev1.ConfigMap{}, Map: toOwner, When: edited},
		),
	})
}

func claimKind() schema.GroupVersionKind {
	return bucketv1alpha1.SchemeGroupVersion.WithKind("ObjectBucketClaim")
}

// claimOf returns the key of the claim that an ObjectBucket belongs to, or a zero key.
func claimOf(ob *objectBucket) kit.Key {
	ref := ptr.Deref(ob.Spec.ClaimRef, corev1.ObjectReference{})
	return kit.Key{Namespace: ref.Namespace, Name: ref.Name}
}

// claimsOfBucket maps an ObjectBucket to its claim. One that is Released or kept also concerns the unbound claims of its
// namespace, which may be waiting for its bucket, or for room under the limit.
func claimsOfBucket(ctx context.Context, cache client.Reader, obj kit.Object) []kit.Key {
	ob := obj.(*objectBucket)
	claim := claimOf(ob)
	if keptbuckets.Is(ob) {
		claim = keptbuckets.Record{ObjectBucket: ob}.Claim()
	} else if ob.Status.Phase != bucketv1alpha1.ObjectBucketReleased {
		return []kit.Key{claim}
	}

	// After a failed read, the waiting claims notice the change at their next poll.
	unbound := func(other *bucketClaim) bool { return other.Status.Phase != bucketv1alpha1.ObjectBucketClaimBound }
	return append([]kit.Key{claim}, kube.KeysWhere(ctx, cache, &bucketv1alpha1.ObjectBucketClaimList{}, claim.Namespace, unbound)...)
}

func claimsOfStore(ctx context.Context, cache client.Reader, store kit.Key) (keys []kit.Key) {
	// A failed read loses nothing, because the initial sync enqueues every claim.
	list, _ := kube.List(ctx, cache, &bucketv1alpha1.ObjectBucketList{}, client.UnsafeDisableDeepCopy)
	for i := range list.Items {
		if ob := &list.Items[i]; objectstore.BindingOf(ob).Store == store && !keptbuckets.Is(ob) {
			keys = append(keys, claimOf(ob))
		}
	}
	return keys
}

func claimsOfClass(ctx context.Context, cache client.Reader, class kit.Object) []kit.Key {
	ofClass := func(obc *bucketClaim) bool { return obc.Spec.StorageClassName == class.GetName() }
	return kube.KeysWhere(ctx, cache, &bucketv1alpha1.ObjectBucketClaimList{}, "", ofClass)
}

// New implements kit.Controller.
func (*controller) New() *bucketClaim { return &bucketClaim{} }

// Fetch implements kit.Keyed. The claims of other provisioners and operators are not found.
func (c *controller) Fetch(ctx context.Context, key kit.Key) (*bucketClaim, error) {
	obc := c.New()
	if err := c.reader.Cache.Get(ctx, key, obc); err != nil {
		return nil, err
	}

	src, err := c.resolve(ctx, c.reader.Cache, obc)
	if err == nil && !src.ours {
		err = apierrors.NewNotFound(schema.GroupResource{Resource: "objectbucketclaims"}, key.Name)
	}
	return obc, err
}

// source is the ObjectBucket, the StorageClass and the store of a claim.
type source struct {
	// ours means that this operator serves the claim.
	ours     bool
	settings settings.Claims
	// storedOB is the claim's ObjectBucket as it is in the API server, or nil.
	storedOB *objectBucket
	// freeName is the name for a new ObjectBucket. It is valid only if storedOB is nil.
	freeName string
	// class is the StorageClass of the stored ObjectBucket, or else of the claim. It is nil if it does not exist.
	class    *storagev1.StorageClass
	storeKey kit.Key
	// address is the host:port of the StorageClass parameter "endpoint", or "". See objectstore.OpenAt.
	address string
}

// resolve finds a claim's ObjectBucket, StorageClass and store, and decides whether this operator serves the claim.
func (c *controller) resolve(ctx context.Context, from client.Reader, obc *bucketClaim) (src source, err error) {
	operatorSettings, err := c.reader.Settings(ctx)
	src.settings = operatorSettings.Claims
	if err != nil {
		return src, err
	}
	if src.settings.Disabled {
		return src, nil
	}

	key := client.ObjectKeyFromObject(obc)
	class := obc.Spec.StorageClassName
	// An ObjectBucket has several possible names, because the first may be taken: the claims team/x-app and team-x/app both map
	// to obc-team-x-app.
	for _, name := range bucketnames.ObjectBuckets(key) {
		ob, err := kube.Lookup[objectBucket](ctx, from, kit.Key{Name: name})
		if err != nil {
			return src, err
		}
		if ob == nil {
			src.freeName = cmp.Or(src.freeName, name)
		} else if claimOf(ob) == key {
			src.storedOB = ob
			class = ob.Spec.StorageClassName
			break
		}
	}

	if len(validation.IsDNS1123Subdomain(class)) == 0 {
		if src.class, err = kube.Lookup[storagev1.StorageClass](ctx, from, kit.Key{Name: class}); err != nil {
			return src, err
		}
	}
	if src.class != nil {
		src.storeKey, src.ours = classStore(src.class, src.settings, c.reader.Operator.Namespace)
		src.address = src.class.Parameters["endpoint"]
	} else {
		// Without the class, the provisioner is unknown. This operator serves the claims that it has provisioned, and those
		// that nobody has, so that it can report the missing class.
		hasOurLabel := strings.HasSuffix(obc.Labels[provisionerLabel], names.LabelValue(names.BucketProvisioner))
		unprovisioned := !slices.Contains(obc.Finalizers, bucketv1alpha1.Finalizer)
		src.ours = hasOurLabel || unprovisioned
	}

	if src.storedOB != nil {
		src.preferRecordedStore()
	}
	src.ours = src.ours && c.inScope(src.storeKey)
	return src, nil
}

// inScope reports whether this operator serves a store, which may be unknown.
func (c *controller) inScope(store kit.Key) bool {
	return store.Namespace == "" || len(c.namespaces) == 0 || slices.Contains(c.namespaces, store.Namespace)
}

// preferRecordedStore overrides what the StorageClass says with what the stored ObjectBucket records. The class may have
// been recreated for another gateway, where the same names mean other buckets.
func (s *source) preferRecordedStore() {
	binding := objectstore.BindingOf(s.storedOB)
	// The ObjectBuckets of other provisioners record no Ceph user.
	s.ours = binding.User != ""
	recordsStore := binding.Store.Name != "" || binding.Endpoint != "" // early versions of Rook recorded no store
	if recordsStore && binding.Store.Namespace != "" {
		s.storeKey = binding.Store
	}

	// Rook does not record the parameter "endpoint". If the class has one, the address that Rook has published takes its place.
	writtenByRook := s.storedOB.Spec.AdditionalState[bucketnames.StateAccess] == ""
	endpoint := s.storedOB.Spec.Endpoint
	if !writtenByRook {
		s.address = binding.Endpoint
	} else if s.address != "" && endpoint != nil && endpoint.BucketHost != "" {
		s.address = net.JoinHostPort(endpoint.BucketHost, strconv.Itoa(int(endpoint.BucketPort)))
	}
}

// classStore returns the store of a StorageClass, if the class has this operator's provisioner name.
// As with Rook, a namespace in that name overrides the parameter.
func classStore(class *storagev1.StorageClass, claims settings.Claims, operatorNamespace string) (store kit.Key, ours bool) {
	store = kit.Key{Namespace: cmp.Or(class.Parameters["objectStoreNamespace"], operatorNamespace), Name: class.Parameters["objectStoreName"]}
	switch {
	case claims.Prefix != "":
		ours = class.Provisioner == claims.Prefix+"."+names.BucketProvisioner
	case claims.Namespaced && !former.IsEarlyBucketClass(class):
		store.Namespace, ours = strings.CutSuffix(class.Provisioner, "."+names.BucketProvisioner)
	default:
		ours = class.Provisioner == names.BucketProvisioner
	}

	if !ours {
		return kit.Key{}, false
	}
	return store, true
}

// patch returns the change of a claim or an ObjectBucket. Unlike an apply, it can remove what Rook wrote.
// An ObjectBucket is guarded by Plan.IfUnchanged instead, so that one plan can patch it several times.
func patch(from, to kit.Object) kit.Patch {
	_, isClaim := to.(*bucketClaim)
	return kit.Patch{
		From: from, To: to,
		Unconditional: !isClaim && slices.Equal(from.GetFinalizers(), to.GetFinalizers()),
		IfExists:      !to.GetDeletionTimestamp().IsZero(),
	}
}

// edit returns the patch, if any is needed, that makes a change to obj.
func edit[T kit.Object](obj T, change func(T)) []kit.Action {
	to := obj.DeepCopyObject().(T)
	change(to)
	if reflect.DeepEqual(obj, to) {
		return nil
	}
	return []kit.Action{patch(obj, to)}
}

// exclusive is a change that does not run at the same time as another with the same name.
type exclusive struct {
	objectstore.Change
	name string
}

// inStore is a change of a store. Do does not look the store up again, because a tenant could
// redirect the claim in between.
type inStore struct {
	kit.Action
	store    kit.Key
	endpoint string
}

// Do implements kit.Doer.
func (c *controller) Do(ctx context.Context, _ *bucketClaim, action kit.Action) error {
	pinned := action.(inStore)
	run := func(change objectstore.Change) error {
		store, _, err := c.stores.OpenAt(ctx, pinned.store, pinned.endpoint)
		if err != nil {
			return err
		}
		return change.Run(ctx, store)
	}

	change, ok := pinned.Action.(exclusive)
	if !ok {
		return run(pinned.Action.(objectstore.Change))
	}

	name := pinned.store.String() + " " + change.name
	_, busy := c.busy.LoadOrStore(name, nil)
	if busy {
		return kit.Waiting(kit.Wait{Reason: kit.ReasonInProgress, Message: "waiting for another claim before " + change.What, For: time.Second})
	}
	defer c.busy.Delete(name)
	return run(change.Change)
}
