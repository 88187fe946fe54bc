package claim

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	clocktesting "k8s.io/utils/clock/testing"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/objectstore"
	migrations "github.com/castellan-storage/castellan/internal/state"
	"github.com/castellan-storage/castellan/internal/storage/keptbuckets"
	"github.com/castellan-storage/castellan/internal/storage/volumes"
	"github.com/castellan-storage/castellan/internal/testing/childtest"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
	"github.com/castellan-storage/castellan/internal/testing/objectstoretest"
)

const day = 24 * time.Hour

// annotateClass sets an annotation of a StorageClass.
func annotateClass(class, key, value string) kittest.Act {
	return change(newClass(class), fmt.Sprintf("metadata: {annotations: {%s: %q}}", key, value))
}

func keepFor(class, retention string) kittest.Act {
	return annotateClass(class, names.KeepDeletedAnnotation, retention)
}

// onRecord plays the act that is returned for the only record of a kept bucket.
func onRecord(act func(record *objectBucket) kittest.Act) kittest.Act {
	return objectstoretest.Do("find the record", func(ctx context.Context, f *objectstoretest.Fixture) error {
		records, err := keptbuckets.List(ctx, f.Client, "")
		if err != nil || len(records) != 1 {
			return fmt.Errorf("%d buckets are kept, want 1: %w", len(records), err)
		}
		return act(&objectBucket{Name: records[0].Name}).Do(ctx, f.World)
	})
}

func editRecord(edit func(keptbuckets.Record)) kittest.Act {
	return onRecord(func(record *objectBucket) kittest.Act {
		return childtest.Edit(record, func(ob *objectBucket) { edit(keptbuckets.Record{ObjectBucket: ob}) })
	})
}

// purgeKept does what the plugin's command does.
func purgeKept() kittest.Act { return editRecord(keptbuckets.Record.BeginPurge) }

func retainKept() kittest.Act {
	return editRecord(func(r keptbuckets.Record) { r.Spec.ReclaimPolicy = new(corev1.PersistentVolumeReclaimRetain) })
}

func recordReports(reason string, words ...string) kittest.Act {
	return onRecord(func(record *objectBucket) kittest.Act {
		return expect(record, names.ConditionOnSchedule, reason, words...)
	})
}

func nothingIsKept() kittest.Act {
	return objectstoretest.Do("nothing is kept", func(ctx context.Context, f *objectstoretest.Fixture) error {
		records, err := keptbuckets.List(ctx, f.Client, "")
		if len(records) > 0 {
			return fmt.Errorf("bucket %s is kept, want none", records[0].Bucket())
		}
		return err
	})
}

// playAt plays acts at a time after the expiry of the only kept bucket, or before it.
func playAt(t *testing.T, f *objectstoretest.Fixture, sinceExpiry time.Duration, acts ...kittest.Act) {
	t.Helper()
	records, err := keptbuckets.List(t.Context(), f.Client, "")
	if err != nil || len(records) != 1 {
		t.Fatalf("%d buckets are kept, want 1: %v", len(records), err)
	}
	expiresAt, err := records[0].Expiry()
	if err != nil {
		t.Fatal(err)
	}

	f.World.Start = expiresAt.Add(sinceExpiry)
	f.Play(t, append([]kittest.Act{objectstoretest.Reachable(true)}, acts...)...) // any act lets the controllers run
}

// withKeptPhotos returns a fixture in which the claim team/app has left one object in the bucket "photos".
func withKeptPhotos(t *testing.T, first ...kittest.Act) *objectstoretest.Fixture {
	f := fixture(t)
	obc := newClaim("app", "delete", "photos")
	f.Play(t, append(first, create(obc), callAs(keysOf(obc), "PUT /photos/cat data"), remove(obc), gone(obc))...)
	return f
}

var (
	hasItsObject = call(asAdmin, getPhotos, `"num_objects":1`)
	isPurged     = call(asAdmin, getPhotos, "NoSuchBucket")
)

func generating(name string) *bucketClaim {
	obc := newClaim(name, "delete", "")
	obc.Spec.GenerateBucketName = "photos"
	return obc
}

// inOwnBucket sends a request, in which %s is the name of the claim's bucket, with the claim's key.
func inOwnBucket(obc *bucketClaim, request string, words ...string) kittest.Act {
	return objectstoretest.Do(request, func(ctx context.Context, f *objectstoretest.Fixture) error {
		var address corev1.ConfigMap
		if err := f.Client.Get(ctx, client.ObjectKeyFromObject(obc), &address); err != nil {
			return err
		}
		return callAs(keysOf(obc), fmt.Sprintf(request, address.Data["BUCKET_NAME"]), words...).Do(ctx, f.World)
	})
}

func TestBucketOutlivesItsClaimByThreeDays(t *testing.T) {
	f := fixture(t)
	obc := newClaim("app", "delete", "photos")
	obc.Annotations = map[string]string{names.ForceDeletionAnnotation: "true"} // a tenant cannot shorten the time
	old := objectstoretest.Secret("team", "old")
	f.Play(t,
		create(obc),
		callAs(keysOf(obc), "PUT /photos/cat data"),
		objectstoretest.Copy(keysOf(obc), old),

		// No time passes in this step.
		childtest.Together(remove(obc), childtest.ReconcileFor(5), gone(obc), callAs(old, "GET /photos/cat", "InvalidAccessKeyId")),
	)

	f.World.Start = kittest.Epoch().Add(3*day - time.Hour)
	f.Play(t, objectstoretest.Reachable(true), hasItsObject)
	f.World.Start = kittest.Epoch().Add(3*day + 30*time.Minute)
	f.Play(t, objectstoretest.Reachable(true), isPurged, nothingIsKept(), call(asAdmin, listUsers, "!obc-"))
}

func TestExpirySurvivesCrashes(t *testing.T) {
	obc := newClaim("app", "delete", "photos")
	objectstoretest.Lifecycle(t, fixture,
		keepFor("delete", "0s"),
		create(obc),
		callAs(keysOf(obc), "PUT /photos/cat data"),
		remove(obc),
		isPurged,
		nothingIsKept(),
		call(asAdmin, listUsers, "!obc-"),
	)
}

// The record expires at once. If it went before its claim, the claim would write it again.
func TestRecordOutlastsTheDeletionOfItsClaim(t *testing.T) {
	f := fixture(t)
	obc := newClaim("app", "retain", "photos")
	f.Play(t, keepFor("retain", "0s"), create(obc))

	f.World.Drivers = append(f.World.Drivers, f.World.Drivers[1], f.World.Drivers[1]) // the expiry is faster than the claim
	f.Play(t, childtest.Together(remove(obc), childtest.ReconcileFor(5), gone(obc)), nothingIsKept(), call(asAdmin, getPhotos))
}

func TestRetentionOfAPrunedClass(t *testing.T) {
	f := fixture(t)
	obc := newClaim("app", "delete", "photos")
	f.Play(t,
		keepFor("delete", "a month"),
		annotateClass("delete", names.KeepDeletedLimitAnnotation, "lots"),
		create(obc),
		expect(obc, names.ConditionSettingsIgnored, "NoEffect", names.KeepDeletedAnnotation, names.KeepDeletedLimitAnnotation),
		keepFor("delete", "30d"),
		callAs(keysOf(obc), "PUT /photos/cat data"),
		childtest.Together(remove(newClass("delete")), remove(obc)),
	)

	f.World.Start = kittest.Epoch().Add(3*day + 30*time.Minute)
	f.Play(t, objectstoretest.Reachable(true), hasItsObject)
	playAt(t, f, time.Minute, isPurged)
}

func TestRevertGetsTheObjectsBack(t *testing.T) {
	app := generating("app")
	renamed := generating("pictures")
	for name, acts := range map[string][]kittest.Act{
		"pruned":                 {remove(app), create(app)},
		"renamed, created first": {create(renamed), remove(app), create(app), remove(renamed)},
		"renamed, deleted first": {remove(app), create(renamed), remove(renamed), create(app)},
		"retained":               {change(recordOf(app), `spec: {reclaimPolicy: Retain}`), remove(app), create(app), shows(recordOf(app), "Retain")},
	} {
		t.Run(name, func(t *testing.T) {
			story := append([]kittest.Act{create(app), inOwnBucket(app, "PUT /%s/cat data")}, acts...)
			objectstoretest.Lifecycle(t, fixture, append(story, bound(app), inOwnBucket(app, "GET /%s/cat", "data"), nothingIsKept())...)
		})
	}
}

func TestOnlyTheSameClaimOrBucketNameGetsItBack(t *testing.T) {
	elsewhere := generating("app")
	elsewhere.Namespace = "other"
	for name, obc := range map[string]*bucketClaim{
		"another namespace":   elsewhere,
		"another claim name":  generating("other"),
		"another bucket name": newClaim("app", "delete", "videos"),
	} {
		t.Run(name, func(t *testing.T) {
			f := withKeptPhotos(t)
			f.Play(t, create(obc), bound(obc), callAs(keysOf(obc), "GET /photos/cat", "AccessDenied"), hasItsObject)
			playAt(t, f, time.Minute, isPurged, bound(obc))
		})
	}
}

func TestAdministratorKeepsABucketForAnotherNamespace(t *testing.T) {
	moved := newClaim("app", "delete", "photos")
	moved.Namespace = "other"
	withKeptPhotos(t).Play(t,
		create(moved),
		expect(moved, "Ready", ReasonNotOwned),
		editRecord(func(r keptbuckets.Record) { r.KeepFor(client.ObjectKeyFromObject(moved)) }),
		callAs(keysOf(moved), "GET /photos/cat", "data"),
		nothingIsKept(),
	)
}

func TestKeptBucketOfABucketOwner(t *testing.T) {
	obc := newClaim("app", "delete", "photos", "bucketOwner", "ann")
	stranger := newClaim("stranger", "delete", "photos")
	fixture(t).Play(t,
		call(asAdmin, addAnn),
		create(obc),
		callAs(keysOf(obc), "PUT /photos/cat data"),
		remove(obc),
		create(stranger),
		expect(stranger, "Ready", ReasonNotOwned), // it would get the key of ann
		remove(stranger),
		create(obc),
		bound(obc),
		callAs(keysOf(obc), "GET /photos/cat", "data"),
		nothingIsKept(),
	)
}

// Release 0.1.0 held a claim that seemed to be deleted by accident, and its bucket, for as long as nobody decided.
func TestBucketThatAnEarlierReleaseHeldDoesNotExpire(t *testing.T) {
	obc := newClaim("app", "delete", "photos")
	hold := objectstoretest.Do("the earlier release holds the claim, and is upgraded", func(ctx context.Context, f *objectstoretest.Fixture) error {
		held := &bucketClaim{}
		if err := f.Client.Get(ctx, client.ObjectKeyFromObject(obc), held); err != nil {
			return err
		}
		meta.SetStatusCondition(&held.Status.Conditions, metav1.Condition{Type: deletion, Status: metav1.ConditionTrue, Reason: kit.ReasonHasDependents})
		if err := f.Client.Status().Update(ctx, held); err != nil {
			return err
		}
		return migrations.Current().Migrate(ctx, migrations.Operator{Client: f.Client, Namespace: childtest.Namespace})
	})

	for _, reachable := range []bool{true, false} {
		t.Run(fmt.Sprint("gateway reachable at the upgrade: ", reachable), func(t *testing.T) {
			f := fixture(t)
			f.Play(t,
				create(obc),
				callAs(keysOf(obc), "PUT /photos/cat data"),
				childtest.Together(remove(obc), hold, objectstoretest.Reachable(reachable)),
				objectstoretest.Reachable(true),
				gone(obc),
			)
			playAt(t, f, time.Minute, nothingIsKept(), hasItsObject)
		})
	}
}

// In each case the time is over, and the object must survive.
func TestExpiryHasGuards(t *testing.T) {
	moved := newClaim("app", "delete", "photos")
	moved.Namespace = "other"
	withoutClass := generating("app")
	brokenGuest := newClaim("guest", "photos", "", "bucketOwner", "nobody")
	withoutClass.Spec.StorageClassName = "typo"
	newKey := objectstoretest.Do("another cluster takes the bucket over", func(ctx context.Context, f *objectstoretest.Fixture) error {
		bucket, err := f.RGW.Bucket(ctx, "photos")
		if err != nil {
			return err
		}
		return call(asAdmin, "PUT /admin/user?key&access-key=NEW&secret-key=s&uid="+bucket.Owner).Do(ctx, f.World)
	})

	for name, c := range map[string]struct {
		before []kittest.Act
		want   kittest.Act
	}{
		"a claim names the bucket":    {[]kittest.Act{create(moved)}, recordReports(kit.ReasonHasDependents, "other/app")},
		"the claim is back, broken":   {[]kittest.Act{create(withoutClass)}, recordReports(kit.ReasonHasDependents, "team/app")},
		"a grant uses the bucket":     {[]kittest.Act{create(newClaim("guest", "photos", ""))}, recordReports(kit.ReasonHasDependents, "team/guest")},
		"a broken grant waits for it": {[]kittest.Act{create(brokenGuest)}, recordReports(kit.ReasonHasDependents, "team/guest")},
		"the user has a key again":    {[]kittest.Act{newKey}, recordReports(ReasonKeyInUse)},
		"the policy is Retain":        {[]kittest.Act{retainKept()}, nothingIsKept()},
		"the store is gone":           {[]kittest.Act{remove(objectstoretest.Store())}, nothingIsKept()},
		"the zone is leaving":         {[]kittest.Act{objectstoretest.LeaveRealm()}, nothingIsKept()},
		"the bucket was relinked":     {[]kittest.Act{call(asAdmin, addAnn), call(asAdmin, "PUT /admin/bucket?bucket=photos&uid=ann")}, nothingIsKept()},
		"the name was used again": {[]kittest.Act{
			call(asAdmin, "DELETE /admin/bucket?bucket=photos&purge-objects=true"),
			create(moved),
			callAs(keysOf(moved), "PUT /photos/dog data"),
		}, nothingIsKept()},
	} {
		t.Run(name, func(t *testing.T) {
			f := withKeptPhotos(t)
			f.Play(t, c.before...)
			playAt(t, f, time.Minute, hasItsObject, c.want)
		})
	}
}

// An administrator sets Retain while the claim's deletion waits, after its record has been written.
func TestLateRetainRewritesTheRecord(t *testing.T) {
	withPolicy := func(policy corev1.PersistentVolumeReclaimPolicy) *objectBucket {
		ob := &objectBucket{}
		ob.Spec.ReclaimPolicy = &policy
		ob.Spec.AdditionalState = map[string]string{stateDeletedClaim: "uid"}
		return ob
	}

	var s state
	s.claim = newClaim("app", "delete", "photos")
	s.claim.UID = "uid"
	s.kept = withPolicy(corev1.PersistentVolumeReclaimDelete)
	for policy, want := range map[corev1.PersistentVolumeReclaimPolicy]bool{"Delete": true, "Retain": false} {
		s.desiredOB = withPolicy(policy)
		if got := s.isKept(); got != want {
			t.Errorf("with the policy %s, a record with Delete suffices: %t, want %t", policy, got, want)
		}
	}
}

func TestMissedExpiryStartsAgain(t *testing.T) {
	f := withKeptPhotos(t)
	playAt(t, f, volumes.MaxOverdue+time.Minute, hasItsObject)
	playAt(t, f, -day, hasItsObject)
	playAt(t, f, time.Minute, isPurged)
}

func TestInvalidExpiryPurgesNothing(t *testing.T) {
	withKeptPhotos(t).Play(t,
		editRecord(func(r keptbuckets.Record) { r.Annotations[names.ExpiresAtAnnotation] = "tomorrow" }),
		recordReports(kit.ReasonInvalidSpec, names.ExpiresAtAnnotation),
		hasItsObject,
	)
}

func TestDeletedRecordWaitsForItsTime(t *testing.T) {
	f := withKeptPhotos(t)
	f.Play(t, onRecord(func(record *objectBucket) kittest.Act { return remove(record) }), hasItsObject)
	playAt(t, f, time.Minute, isPurged, nothingIsKept())
}

// A claim never gets what a purge has left of a bucket.
func TestClaimWaitsForAPurge(t *testing.T) {
	f := withKeptPhotos(t)
	obc := newClaim("app", "delete", "photos")
	f.Intercept = func(r *http.Request) error {
		if r.URL.Query().Has("versions") {
			return context.DeadlineExceeded
		}
		return nil
	}
	stalled := childtest.Together(purgeKept(), create(obc), childtest.ReconcileFor(3))
	stalled.ReadOnly = true // the purge is retried, so the controller never becomes idle
	f.Play(t,
		stalled,
		expect(obc, "Ready", ReasonPurging),
		objectstoretest.Reachable(true),
		bound(obc),
		call(asAdmin, getPhotos, `!"num_objects":1`),
	)
}

// The purge begins after the claim has read the record.
func TestTakeoverLosesAgainstAPurge(t *testing.T) {
	f := withKeptPhotos(t)
	obc := newClaim("app", "delete", "photos")
	userReads := 0
	f.Intercept = func(r *http.Request) error {
		if r.URL.Path == "/admin/user" {
			userReads++
		}
		if r.URL.Path == "/admin/user" && userReads == 2 { // that of the bucket's owner, once the takeover is allowed
			return purgeKept().Do(r.Context(), f.World)
		}
		return nil
	}
	f.Play(t, create(obc), bound(obc), call(asAdmin, getPhotos, `!"num_objects":1`))
}

func TestNewClaimsWaitAtTheLimit(t *testing.T) {
	big := editRecord(func(r keptbuckets.Record) { r.Spec.AdditionalState[keptbuckets.StateBytes] = fmt.Sprint(100 << 30) })
	next := newClaim("next", "delete", "videos")
	neighbor := newClaim("next", "delete", "music")
	neighbor.Namespace = "other"
	back := newClaim("app", "delete", "photos")

	for name, remedy := range map[string][]kittest.Act{
		"a higher limit": {annotateClass("delete", names.KeepDeletedLimitAnnotation, "101Gi"), hasItsObject},
		"a purge":        {purgeKept()},
		"an undelete":    {create(back), callAs(keysOf(back), "GET /photos/cat", "data")},
	} {
		t.Run(name, func(t *testing.T) {
			f := withKeptPhotos(t)
			f.Play(t,
				big,
				create(next),
				expect(next, "Ready", ReasonKeptLimit, "100", "kubectl castellan -n team bucket ls"),
				call(asAdmin, "GET /admin/bucket?bucket=videos", "NoSuchBucket"),
				hasItsObject,
				create(neighbor),
				bound(neighbor),
			)
			f.Play(t, append(remedy, bound(next))...)
		})
	}
}

func TestSmallBucketsCountTowardsTheLimit(t *testing.T) {
	f := fixture(t)
	f.Play(t, annotateClass("delete", names.KeepDeletedLimitAnnotation, "1Gi"))
	for i := range 11 {
		obc := generating(fmt.Sprint("app-", i))
		f.Play(t, create(obc), inOwnBucket(obc, "PUT /%s/cat data"), remove(obc))
	}
	f.Play(t, create(generating("last")), expect(generating("last"), "Ready", ReasonKeptLimit))
}

func TestRecordHasTheSizeOfItsBucket(t *testing.T) {
	f := fixture(t)
	if f.Gateway == nil {
		t.Skip("needs the fake gateway")
	}
	obc := newClaim("app", "delete", "photos")
	f.Play(t, create(obc), callAs(keysOf(obc), "PUT /photos/cat data"))
	f.Gateway.Buckets["photos"].Usage.RgwMain.SizeActual = new(uint64(4096))
	f.Play(t, remove(obc), onRecord(func(record *objectBucket) kittest.Act {
		return shows(record, `"keptBytes":"4096"`, `"keptObjects":"1"`)
	}))
}

// An object is written after the claim's deletion has found the bucket empty.
func TestLastMomentWriteIsKept(t *testing.T) {
	f := fixture(t)
	obc := newClaim("app", "delete", "photos")
	f.Play(t, create(obc))
	f.Intercept = func(r *http.Request) error {
		if r.Method == http.MethodDelete && r.URL.Path == "/photos" {
			return callAs(keysOf(obc), "PUT /photos/cat data").Do(r.Context(), f.World)
		}
		return nil
	}
	f.Play(t, remove(obc), gone(obc), hasItsObject, recordReports(kit.ReasonSucceeded))
}

// refusingCreation is an API server whose CRD of ObjectBuckets is being deleted.
type refusingCreation struct{ client.Client }

func (refusingCreation) Create(_ context.Context, obj client.Object, _ ...client.CreateOption) error {
	return apierrors.NewForbidden(schema.GroupResource{Resource: "objectbuckets"}, obj.GetName(), errors.New("the CRD is terminating"))
}

// Deleting the CRDs deletes a claim and its ObjectBucket together. As docs/reference/deletion.md promises, the application's
// key keeps working.
func TestClaimKeepsServingWhenTheCRDsAreDeleted(t *testing.T) {
	for name, class := range map[string]string{"control: Delete": "delete", "Retain": "retain"} {
		t.Run(name, func(t *testing.T) {
			f := fixture(t)
			obc := newClaim("app", class, "photos")
			application := objectstoretest.Secret("team", "application")
			f.Play(t, create(obc), callAs(keysOf(obc), "PUT /photos/cat data"), objectstoretest.Copy(keysOf(obc), application))

			f.World.Env.Client = refusingCreation{f.Client}
			deleteCRDs := childtest.Together(
				remove(obc),
				remove(recordOf(obc)),
				childtest.ReconcileFor(8),
				expect(obc, deletion, ReasonNotKept, "restore-deleted"),
				callAs(application, "GET /photos/cat", "data"),
			)

			// The record's creation is retried for ever, so no scenario would end.
			if err := deleteCRDs.Do(t.Context(), f.World); err != nil {
				t.Error(err)
			}
		})
	}
}

func TestKeptBucketsCostNothing(t *testing.T) {
	f := withKeptPhotos(t)
	records, err := keptbuckets.List(t.Context(), f.Client, "")
	if err != nil {
		t.Fatal(err)
	}
	keys := []kit.Key{{Name: records[0].Name}}
	for i := range 999 {
		record := records[0].DeepCopy()
		record.Name = fmt.Sprint("kept-", i)
		record.UID = ""
		record.ResourceVersion = ""
		f.Restore(t, record)
		keys = append(keys, kit.Key{Name: record.Name})
	}

	reader := f.Reader()
	cache := &counting{Reader: reader.Cache}
	live := &counting{Reader: reader.Live}
	reader.Cache = cache
	reader.Live = live
	env := f.World.Env
	env.Live = live
	env.Clock = clocktesting.NewFakePassiveClock(kittest.Epoch().Add(day))
	reconciler := DefineExpiry(reader, &objectstore.Opener{Cache: cache, Live: live, Transport: f}, nil).Reconciler(env)

	// The first round may write the status of the copies.
	for range 2 {
		f.Requests = nil
		f.Store.ResetWrites()
		for _, key := range keys {
			if result, err := reconciler.Reconcile(t.Context(), reconcile.Request{NamespacedName: key}); err != nil || result.RequeueAfter < 2*day {
				t.Fatalf("%s: the reconcile returned %+v, %v, want the next one at the expiry", key.Name, result, err)
			}
		}
	}
	got := cost{LiveReads: live.gets, Writes: len(f.Store.Writes()), Listed: cache.listed + live.listed, Gateway: strings.Join(f.Requests, ", ")}
	if got != (cost{}) {
		t.Errorf("a thousand kept buckets cost %+v, want nothing", got)
	}
}

// The tenant's key is revoked at once. Only the purge waits, on the record.
func TestUnknownKeyOfAClaimHoldsThePurge(t *testing.T) {
	const unknown = "castellan.ceph.io/keep-forever"
	f := fixture(t)
	obc := newClaim("app", "delete", "photos")
	obc.Annotations = map[string]string{unknown: "true"}
	obc.Labels = map[string]string{names.ExpiresAtAnnotation: "never"} // it must not replace the record's annotation
	old := objectstoretest.Secret("team", "old")
	f.Play(t,
		keepFor("delete", "0s"),
		create(obc),
		expect(obc, names.ConditionUnknownKeys, kit.ReasonUnknownKey, unknown),
		callAs(keysOf(obc), "PUT /photos/cat data"),
		objectstoretest.Copy(keysOf(obc), old),
		remove(obc),
		gone(obc),
		callAs(old, "GET /photos/cat", "InvalidAccessKeyId"),
		recordReports(kit.ReasonUnknownKey, names.ExpiresAtAnnotation),

		editRecord(func(r keptbuckets.Record) { delete(r.Labels, names.ExpiresAtAnnotation) }),
		purgeKept(),
		recordReports(kit.ReasonUnknownKey, unknown),
		hasItsObject,

		editRecord(func(r keptbuckets.Record) { delete(r.Annotations, unknown) }),
		isPurged,
	)
}
