package claim

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"reflect"
	"strconv"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/ceph/go-ceph/rgw/admin"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"

	bucketv1alpha1 "github.com/castellan-storage/castellan/api/objectbucket/v1alpha1"
	"github.com/castellan-storage/castellan/internal/access/child"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/controller/object/rgwuser"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/objectstore"
	"github.com/castellan-storage/castellan/internal/storage/bucketnames"
	"github.com/castellan-storage/castellan/internal/validate/bucketconfig"
)

// This file plans a claim that is not being deleted. Each reconcile plans the next step from what it observes.

// Plan implements kit.Controller.
func (*controller) Plan(obc *bucketClaim, observed state) kit.Plan {
	plan := kit.Plan{Err: observed.err}
	if observed.err == nil {
		plan = kit.Join(observed.bind(), kit.Plan{Next: resync, Conditions: []kit.Condition{observed.config.condition()}})
		if !observed.userIsGenerated() {
			plan = kit.Join(plan, kit.Plan{Next: ownerPoll})
		}
	}

	// A new claim that cannot be bound becomes Pending. A claim that has a phase keeps it.
	if obc.Status.Phase == "" && plan.Err != nil {
		plan.Phase = string(bucketv1alpha1.ObjectBucketClaimPending)
	}
	return observed.pinToStore(plan)
}

// pinToStore ties a plan to the store and to the version of the ObjectBucket that it was made for.
func (s state) pinToStore(plan kit.Plan) kit.Plan {
	if s.storedOB != nil {
		plan.IfUnchanged = []kit.Object{s.storedOB}
	}
	for i, action := range plan.Do {
		switch action.(type) {
		case objectstore.Change, exclusive:
			plan.Do[i] = inStore{action, s.Store, s.Endpoint}
		}
	}
	return plan
}

// bind plans the next of these steps: write the ObjectBucket, create the user and the bucket, apply the settings, hand the
// bucket over to a bucketOwner, and publish the Secret and the ConfigMap.
func (s state) bind() (plan kit.Plan) {
	err := s.checkBinding()
	refusal := s.gatewayRefusal()
	if err == nil && !s.wasBound() {
		err = refusal // only a bound claim goes on with its previous settings
	}
	if err != nil {
		plan.Err = err
		if s.storedOB != nil && s.neverUsed() {
			plan.Do = s.rollBack()
		}
		return plan
	}

	// The ObjectBucket is written before anything is created in the gateway, so that a deletion finds all of it.
	plan.Do = append(s.endRetention(), s.updateClaim()...)
	switch {
	case s.storedOB == nil:
		created := s.configuredObjectBucket()
		// After a takeover, the managed items include those of the earlier claim, so that configure removes them.
		setManaged(created, s.managedItems().Union(s.config.items())) // a bucket that is taken over may have others
		plan.Do = append(plan.Do, kit.Create{Object: created})
	case !reflect.DeepEqual(s.storedOB, s.desiredOB):
		plan.Do = append(plan.Do, patch(s.storedOB, s.desiredOB))
		return plan
	}

	if create := s.createUserAndBucket(); len(create) > 0 {
		plan.Do = append(plan.Do, create...)
		return plan
	}
	// The user and the bucket exist already, but the ObjectBucket is created only by this plan. The next reconcile goes on.
	if s.storedOB == nil {
		plan.Wait = &kit.Wait{Reason: kit.ReasonInProgress, Message: "recreating " + kit.Name(s.desiredOB), For: time.Second}
		return plan
	}

	var configure []kit.Action
	plan.Err = refusal
	if refusal == nil && s.configurable() {
		configure = s.configure()
	}
	plan.Do = append(plan.Do, configure...)

	if s.changesOwner() {
		// The settings are applied as the current owner, so the hand-over waits for the next reconcile.
		if len(configure) > 0 {
			return plan
		}
		return kit.Join(plan, s.handOver())
	}

	plan.Do = append(plan.Do, s.setPhase(bucketv1alpha1.ObjectBucketBound)...)
	return kit.Join(plan, s.publish())
}

// configurable reports whether the claim's settings can be applied now. They cannot for a grant that is about to get
// its bucketOwner, nor in the middle of a hand-over.
func (s state) configurable() bool {
	if s.bucket == nil {
		return false
	}
	settledGrant := s.Granted && s.markerMatches() && !s.changesOwner()
	return s.createdBucket() || settledGrant
}

// checkBinding returns why the claim cannot be bound, or is no longer intact.
func (s state) checkBinding() error {
	spec := s.claim.Spec
	for _, existing := range s.publishedObjects() {
		if !rgwuser.MayOverwrite(existing, s.claim, provisionerLabel) {
			return blockedUntil(child.ReasonConflict, advice.Do("create the claim with another name"),
				"metadata.name: %s exists and does not belong to this claim", kit.Name(existing))
		}
	}

	// In the middle of a hand-over, the bucket belongs to the new user while the ObjectBucket still records the previous one.
	handedOver := s.changesOwner() && s.bucketOwnedBy(s.successor) && s.markerMatches()
	switch {
	case spec.StorageClassName != s.desiredOB.Spec.StorageClassName:
		return blockedUntil(kit.ReasonInvalidSpec, advice.Do("restore that value"),
			"spec.storageClassName: cannot change from %s", s.desiredOB.Spec.StorageClassName)
	case !s.Granted && spec.BucketName != "" && spec.BucketName != s.Bucket:
		return blockedUntil(kit.ReasonInvalidSpec, advice.Do("restore that value"),
			"spec.bucketName: cannot change from %s", s.Bucket)
	case s.bucket == nil && (s.Granted || s.wasBound()):
		return blockedUntil(ReasonNoBucket, advice.Do("create it, or use a StorageClass that names no bucket"),
			"bucket %s does not exist in %s",
			s.Bucket, cmp.Or(s.Endpoint, "CephObjectStore "+s.Store.String()))
	case s.bucket != nil && !s.Granted && !s.createdBucket() && !handedOver:
		return blockedUntil(ReasonNotOwned, advice.Do("change the name, or use a StorageClass that names the bucket").
			Then("if the claim was renamed or moved, delete the earlier one"),
			"spec.bucketName: bucket %s exists and does not belong to this claim", s.Bucket)
	case s.Granted && !s.markerMatches():
		return blockedUntil(ReasonNotOwned, advice.Do("create the claim again to use that one"),
			"bucket %s was deleted, and another one has its name", s.Bucket)
	case s.Granted && !s.wasBound() && s.config.customGrant:
		return blocked(kit.ReasonInvalidSpec, "%s: a claim cannot set the policy of a bucket that it did not create", configField+bucketconfig.BucketPolicy)
	}
	return s.checkBucketOwner()
}

// checkBucketOwner returns why the claim cannot have the user that bucketOwner names, or named earlier.
func (s state) checkBucketOwner() error {
	const ownerField = configField + bucketconfig.BucketOwner
	hasOrHadBucketOwner := s.config.BucketOwner != "" || s.desiredOB.Spec.AdditionalState[stateOwner] != ""
	switch {
	case s.changesOwner() && s.Granted && s.wasBound():
		return blocked(kit.ReasonInvalidSpec, "%s: cannot change for a bucket that the claim did not create", ownerField)
	case s.successor == nil && hasOrHadBucketOwner:
		// The claim must not create this user, even after the field was removed: it would get whatever policies grant to that name.
		return blockedUntil(child.ReasonNotFound, advice.Do("create it, or correct the field"),
			"%s: the store has no user %q", ownerField, s.successorID())
	case s.config.BucketOwner == "":
		return nil
	case len(objectstore.Keys(s.successor)) == 0:
		return blocked(kit.ReasonInvalidSpec, "%s: user %q has no S3 key", ownerField, s.config.BucketOwner)
	case s.changesOwner() && (s.successorReserved || s.successor.AccountID != ""):
		return blocked(kit.ReasonInvalidSpec, "%s: user %q is internal, or belongs to a claim, a tenant or an account", ownerField, s.config.BucketOwner)
	}
	return nil
}

// gatewayRefusal returns the error with which the gateway has refused the current spec, or nil. A refused spec is not sent
// again until it changes.
func (s state) gatewayRefusal() error {
	ready := meta.FindStatusCondition(s.claim.Status.Conditions, names.ConditionReady)
	refused := ready != nil && ready.Reason == ReasonRefused
	if refused && ready.ObservedGeneration == s.claim.Generation {
		return blocked(ReasonRefused, "%s", ready.Message)
	}
	return nil
}

// asRefusal turns an error that blames the request into a refusal of field.
func asRefusal(field string, err error) error {
	gatewayErr, ok := errors.AsType[*objectstore.Error](err)
	if !ok {
		return err
	}

	invalid := objectstore.HasCode(gatewayErr, "InvalidArgument", "InvalidRequest", "InvalidBucketName", "MalformedPolicy", "MalformedXML")
	if invalid || gatewayErr.Status == http.StatusMethodNotAllowed {
		return blocked(ReasonRefused, "%s: %v", field, gatewayErr)
	}
	return err
}

// labels returns the labels for the claim, its Secret and its ConfigMap.
func (s state) labels() map[string]string {
	return map[string]string{provisionerLabel: cmp.Or(s.desiredOB.Labels[provisionerLabel], names.LabelValue(names.BucketProvisioner))}
}

// updateClaim gives the claim its finalizer, its label, and the names of its bucket and ObjectBucket.
func (s state) updateClaim() []kit.Action {
	return edit(s.claim, func(obc *bucketClaim) {
		controllerutil.AddFinalizer(obc, bucketv1alpha1.Finalizer)
		metav1.SetMetaDataLabel(&obc.ObjectMeta, provisionerLabel, s.labels()[provisionerLabel])
		obc.Spec.BucketName = cmp.Or(obc.Spec.BucketName, s.Bucket)
		obc.Spec.ObjectBucketName = s.desiredOB.Name
	})
}

// createUser creates a generated user. It may own one bucket or, for a grant, none.
func (s state) createUser(id string) kit.Action {
	maxBuckets := 1
	if s.Granted {
		maxBuckets = -1 // to RGW, a negative limit forbids buckets, and 0 allows any number
	}
	return rgwuser.Create(admin.User{ID: id, DisplayName: id, MaxBuckets: &maxBuckets})
}

// createUserAndBucket returns the actions that create whichever of the two is missing.
func (s state) createUserAndBucket() (do []kit.Action) {
	// The generated user creates the bucket even for a bucketOwner. It is not needed if the bucket exists and the claim is
	// about to get another user.
	needsUser := s.bucket == nil || !s.changesOwner()
	if s.user == nil && needsUser {
		do = append(do, s.createUser(s.User))
	}
	if s.bucket != nil {
		return do
	}

	return append(do, objectstore.Change{What: "creating bucket " + s.Bucket, Run: func(ctx context.Context, store *objectstore.Store) error {
		api, err := asOwner(ctx, store, &admin.Bucket{Bucket: s.Bucket, Owner: s.User})
		if err != nil {
			return err
		}
		_, err = api.CreateBucket(ctx, &s3.CreateBucketInput{Bucket: &s.Bucket})
		return asRefusal("spec.bucketName", err)
	}})
}

// asOwner returns an S3 client with a key of the bucket's owner.
func asOwner(ctx context.Context, store *objectstore.Store, bucket *admin.Bucket) (*s3.Client, error) {
	key, err := store.OwnerKey(ctx, bucket)
	return store.S3(key), err
}

// chownRemedy says how an administrator gives the bucket and its objects to the successor.
func (s state) chownRemedy() advice.Remedy {
	if s.site == nil {
		return advice.Do("have the store's provider make %s the owner of bucket %s and of its objects", s.successorID(), s.Bucket)
	}
	return advice.Do("have an administrator change their owner").Plugin(s.Store.Namespace,
		"radosgw-admin bucket chown --bucket=%s --uid=%s --rgw-realm=%s --rgw-zonegroup=%s --rgw-zone=%s",
		s.Bucket, s.successorID(), s.site.Realm, s.site.Group, s.site.Zone)
}

// handOver plans the next step in making the successor the claim's user: first the link of the bucket, then the removal of the
// generated user. Linking a bucket does not change who owns its objects, so the operator links only empty buckets.
func (s state) handOver() (plan kit.Plan) {
	next := s.successorID()
	if !s.Granted && !s.bucketOwnedBy(s.successor) {
		// After the link, the owner's name no longer proves that the claim created the bucket. The marker does.
		plan.Do = edit(s.desiredOB, func(ob *objectBucket) { ob.Spec.AdditionalState[stateMarker] = s.bucket.Marker })
		if s.objectCount() > 0 {
			plan.Err = blockedUntil(kit.ReasonInvalidSpec, s.chownRemedy(),
				"%s: the new owner could not read the existing objects", configField+bucketconfig.BucketOwner)
			return plan
		}

		link := func(ctx context.Context, store *objectstore.Store) error {
			if err := s.confirmBucket(ctx, store); err != nil {
				return err
			}
			return store.Admin.LinkBucket(ctx, admin.BucketLinkInput{Bucket: s.Bucket, BucketID: s.bucket.ID, UID: next})
		}
		plan.Do = append(plan.Do, objectstore.Change{What: "linking bucket " + s.Bucket + " to user " + next, Run: link})
		return plan
	}

	// The bucket needs no link, or has been linked, so the previous user can go.
	if s.hasGeneratedUser() {
		plan.Do = append(plan.Do, rgwuser.Remove(s.User))
	}
	plan.Do = append(plan.Do, edit(s.desiredOB, func(ob *objectBucket) {
		ob.Spec.AdditionalState[bucketnames.StateUser] = next
		ob.Spec.AdditionalState[stateOwner] = next
	})...)
	return plan
}

// setState sets a key of spec.additionalState, or removes it if value is empty.
func setState(ob *objectBucket, key, value string) {
	ob.Spec.AdditionalState[key] = value
	if value == "" {
		delete(ob.Spec.AdditionalState, key)
	}
}

// setPhase returns the action, if any is needed, that sets the phase of the ObjectBucket.
func (s state) setPhase(phase bucketv1alpha1.ObjectBucketPhase) []kit.Action {
	if s.storedOB.Status.Phase == phase && s.storedOB.Status.ObservedGeneration == s.storedOB.Generation {
		return nil
	}
	to := s.storedOB.DeepCopy()
	to.Status.Phase = phase
	to.Status.ObservedGeneration = to.Generation
	return []kit.Action{kit.Patch{From: s.storedOB, To: to, Status: true, Unconditional: true}}
}

// publishedObjects returns the Secret and the ConfigMap that have the claim's name.
func (s state) publishedObjects() (objs []kit.Object) {
	if s.secret != nil {
		objs = append(objs, s.secret)
	}
	if s.configMap != nil {
		objs = append(objs, s.configMap)
	}
	return objs
}

// publish writes the ConfigMap and the Secret, in Rook's format. If either is being deleted, it only removes
// that object's finalizer, so that the next reconcile can create it again.
func (s state) publish() kit.Plan {
	for _, obj := range s.publishedObjects() {
		do := removeFinalizer(obj)
		if obj.GetDeletionTimestamp() != nil && len(do) > 0 {
			return kit.Plan{Do: do}
		}
	}

	metadata := metav1.ObjectMeta{
		Namespace:       s.claim.Namespace,
		Name:            s.claim.Name,
		Labels:          s.labels(),
		Finalizers:      []string{bucketv1alpha1.Finalizer},
		OwnerReferences: []metav1.OwnerReference{names.Owner(s.claim, claimKind())},
	}
	address := &corev1.ConfigMap{ObjectMeta: metadata, Data: map[string]string{
		"BUCKET_NAME":      s.Bucket,
		"BUCKET_HOST":      s.endpoint.Host,
		"BUCKET_PORT":      strconv.Itoa(int(s.endpoint.Port)),
		"BUCKET_REGION":    s.desiredOB.Spec.Endpoint.Region,
		"BUCKET_SUBREGION": s.desiredOB.Spec.Endpoint.SubRegion,
	}}

	credentials := rgwuser.Credentials{
		User:        s.user,
		Published:   s.secret,
		Preferred:   s.rotatedKey,
		AccessField: "AWS_ACCESS_KEY_ID",
		SecretField: "AWS_SECRET_ACCESS_KEY",
		Now:         s.now,
	}
	// A claim rotates only the key of its own user. That of a bucketOwner is not the claim's to change.
	if s.userIsGenerated() {
		credentials.Generated = true
		credentials.Annotations = s.claim.Annotations
		credentials.Overlap = s.claim.Spec.KeyOverlap
	}

	keys, _ := credentials.Plan(&corev1.Secret{ObjectMeta: metadata, Data: map[string][]byte{}})
	return kit.Join(kit.Plan{Do: []kit.Action{kit.ApplyOver(address, s.configMap)}}, keys)
}
