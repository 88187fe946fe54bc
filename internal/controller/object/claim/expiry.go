package claim

import (
	"context"
	"fmt"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	bucketv1alpha1 "github.com/castellan-storage/castellan/api/objectbucket/v1alpha1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/controller/object/rgwuser"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/objectstore"
	"github.com/castellan-storage/castellan/internal/storage/keptbuckets"
	"github.com/castellan-storage/castellan/internal/storage/volumes"
)

// keepForGood ends every wait of a kept bucket without a loss.
var keepForGood = advice.Do("to leave the bucket in the store for good, set spec.reclaimPolicy of this ObjectBucket to Retain")

// DefineExpiry returns the controller that purges kept buckets when their time is over. It serves the same stores as Define.
// Until then, a kept bucket costs one timer, and no request.
func DefineExpiry(reader access.Reader, stores *objectstore.Opener, namespaces []string) kit.Definition {
	const released = string(bucketv1alpha1.ObjectBucketReleased)
	return kit.Define(expiry{&controller{reader: reader, stores: stores, namespaces: namespaces}}, kit.Options{
		Name:         "keptbucket",
		Report:       kit.Report{Ready: names.ConditionOnSchedule},
		Phases:       &kit.Phases{Ready: released, Waiting: released, Failed: released, Deleting: released},
		PerNamespace: rgwuser.Workers,
		Keys: func(ctx context.Context, cache client.Reader) ([]kit.Key, error) {
			return kube.KeysIn(ctx, cache, &bucketv1alpha1.ObjectBucketList{}, ""), nil
		},
		Watches: []kit.Watch{{Object: &objectBucket{}, Map: recordsOfBucket, When: kube.SpecChanged()}},
	})
}

// recordsOfBucket maps a record to itself, and the ObjectBucket of a deleted claim to the records that may wait for it.
func recordsOfBucket(ctx context.Context, cache client.Reader, obj kit.Object) (keys []kit.Key) {
	ob := obj.(*objectBucket)
	if keptbuckets.Is(ob) {
		return []kit.Key{{Name: ob.Name}}
	}
	if ob.Status.Phase != bucketv1alpha1.ObjectBucketReleased {
		return nil
	}

	records, _ := keptbuckets.List(ctx, cache, "") // after a failed read, they notice it at their next poll
	for _, record := range records {
		if record.Bucket() == objectstore.BindingOf(ob).Bucket {
			keys = append(keys, kit.Key{Name: record.Name})
		}
	}
	return keys
}

type expiry struct{ claims *controller }

// keptState is the observed state of a kept bucket. Its state has no claim, and has the record as both ObjectBuckets.
type keptState struct {
	state
	// users are the claims that use the bucket or wait for it. They are read only once the record has expired.
	users []string
}

// New implements kit.Controller.
func (expiry) New() *objectBucket { return &objectBucket{} }

// Fetch implements kit.Keyed. It finds only the records of this operator's stores.
func (e expiry) Fetch(ctx context.Context, key kit.Key) (*objectBucket, error) {
	ob := e.New()
	if err := e.claims.reader.Cache.Get(ctx, key, ob); err != nil {
		return nil, err
	}
	if !keptbuckets.Is(ob) || !e.claims.inScope(objectstore.BindingOf(ob).Store) {
		return nil, apierrors.NewNotFound(schema.GroupResource{Resource: "objectbuckets"}, key.Name)
	}
	return ob, nil
}

// Observe implements kit.Controller.
func (e expiry) Observe(ctx context.Context, ob *objectBucket) (observed keptState, _ error) {
	observed.now = kit.Now(ctx)
	observed.storedOB = ob
	observed.desiredOB = ob
	observed.Binding = objectstore.BindingOf(ob)

	record := keptbuckets.Record{ObjectBucket: ob}
	expiresAt, err := record.Expiry()
	expired := err == nil && !observed.now.Before(expiresAt)
	if !expired && !record.Purging() {
		return observed, nil
	}
	if record.Retained() {
		observed.users, err = e.findLeavingClaim(ctx, record)
		return observed, err
	}

	// A stale cache is enough to go on waiting, but not to purge.
	for _, from := range []client.Reader{e.claims.reader.Cache, e.claims.reader.Live} {
		claims, err := keptbuckets.ReadClaims(ctx, from)
		if err != nil {
			return observed, err
		}
		observed.users, err = claims.Users(ctx, record)
		if err != nil || len(observed.users) > 0 {
			return observed, err
		}
	}
	if !record.Purging() {
		return observed, nil
	}

	store, _, err := e.claims.stores.OpenAt(ctx, observed.Store, observed.Endpoint)
	if objectstore.NotFound(err) {
		return observed, nil // only the record is left to delete
	}
	if err != nil || store.LeavesRealm() {
		return observed, err // a site that leaves deletes nothing at the others
	}
	if err := observed.readUserAndBucket(ctx, store); err != nil {
		return observed, err
	}
	err = observed.readUserBuckets(ctx, store)
	return observed, err
}

// findLeavingClaim returns the claim that has left the bucket, while its deletion is unfinished. It would write the record
// again. No other claim holds up the record of a retained bucket, because nothing is lost with it.
func (e expiry) findLeavingClaim(ctx context.Context, record keptbuckets.Record) (claims []string, _ error) {
	list, err := kube.List(ctx, e.claims.reader.Cache, &bucketv1alpha1.ObjectBucketList{}, client.UnsafeDisableDeepCopy)
	for i := range list.Items {
		ref := list.Items[i].Spec.ClaimRef
		if ref != nil && string(ref.UID) == record.Spec.AdditionalState[stateDeletedClaim] {
			claims = append(claims, claimOf(&list.Items[i]).String())
		}
	}
	return claims, err
}

// Plan implements kit.Controller.
func (expiry) Plan(ob *objectBucket, observed keptState) kit.Plan {
	record := keptbuckets.Record{ObjectBucket: ob}
	expiresAt, err := record.Expiry()
	hold := kit.HoldDestruction(ob)
	change := func(what string, edit func(keptbuckets.Record)) kit.Plan {
		patch := kit.Edit(what+" of bucket "+record.Bucket(), ob, func(ob *objectBucket) { edit(keptbuckets.Record{ObjectBucket: ob}) })
		return kit.Plan{Do: []kit.Action{patch}}
	}

	// The order matters: every reason to keep the bucket comes before the case that begins the purge.
	switch {
	case len(observed.users) > 0:
		return kit.Plan{Wait: &kit.Wait{
			Reason: kit.ReasonHasDependents, Severity: cephv1.Blocked, For: time.Minute,
			Message: "bucket " + record.Bucket() + " is not purged while it is used or asked for by ObjectBucketClaim " + kit.Few(observed.users),
			Remedy:  keepForGood.Then("to let its objects be deleted, delete those claims"),
		}}
	case hold != nil && !record.Retained():
		return kit.Plan{Wait: hold}
	case record.Purging():
		return observed.pinToStore(observed.planPurge())
	case err != nil:
		return kit.Plan{Err: kit.Terminal("metadata.annotations", "%s must be a time such as 2027-01-31T12:00:00Z, or the bucket never expires",
			names.ExpiresAtAnnotation)}
	case observed.now.Before(expiresAt):
		return kit.Plan{Next: expiresAt.Sub(observed.now)}
	case observed.now.Sub(expiresAt) > volumes.MaxOverdue:
		return change("restarting the retention", func(r keptbuckets.Record) { r.SetExpiry(observed.expiryFromNow()) })
	}
	return change("ending the retention", keptbuckets.Record.BeginPurge)
}

// planPurge plans the next step in deleting the bucket, its generated user and the record. Nothing was read from the gateway
// if the bucket is retained or its store is gone or leaving, so only the record goes then.
func (s keptState) planPurge() (plan kit.Plan) {
	sameBucket := s.createdBucket() && s.markerMatches()

	switch {
	// The claim's deletion revoked every key. A new one comes from a claim that this API server does not know, such as one in
	// another Kubernetes cluster.
	case s.hasGeneratedUser() && len(rgwuser.Revoke(s.user)) > 0:
		plan.Wait = &kit.Wait{
			Reason: ReasonKeyInUse, Severity: cephv1.Blocked, For: resync,
			Message: "bucket " + s.Bucket + " is not purged, because its user " + s.User + " has a key again",
			Remedy:  keepForGood.Then("to let its objects be deleted, remove that key"),
		}
	case sameBucket && s.objectCount() > purgeBatch:
		// One large bucket at a time leaves the store's other request slots free.
		plan.Do = append(plan.Do, exclusive{s.purge(), "purge"})
		plan.Wait = &kit.Wait{Reason: ReasonPurging, Message: fmt.Sprintf("bucket %s has %d objects left", s.Bucket, s.objectCount()), For: time.Millisecond}
	case sameBucket:
		plan.Do = append(plan.Do, s.purge())
		plan.Wait = &kit.Wait{Reason: ReasonPurging, Message: "deleting bucket " + s.Bucket, For: 10 * time.Millisecond}
	case s.hasGeneratedUser() && len(s.userBuckets) == 0:
		plan.Do = append(plan.Do, rgwuser.Remove(s.User))
	default:
		plan.Do = deleteObjectBucket(s.storedOB)
	}
	return plan
}

// Teardown implements kit.Controller. A record that is deleted, as with its CRD, stays until its time is over.
func (e expiry) Teardown(ob *objectBucket, observed keptState) kit.Plan { return e.Plan(ob, observed) }

// Do implements kit.Doer.
func (e expiry) Do(ctx context.Context, _ *objectBucket, action kit.Action) error {
	return e.claims.Do(ctx, nil, action)
}
