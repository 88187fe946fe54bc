package bucket

import (
	"context"
	"errors"
	"io"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	bucketv1alpha1 "github.com/castellan-storage/castellan/api/objectbucket/v1alpha1"
	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/storage/bucketnames"
	"github.com/castellan-storage/castellan/internal/storage/keptbuckets"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
)

// everywhere is the target of a command without -n.
var everywhere = plugin.Target{Namespace: "default"}

// kept returns the record kept-BUCKET of a bucket that the claim NAMESPACE/app has left.
func kept(namespace, bucket string, policy corev1.PersistentVolumeReclaimPolicy) *bucketv1alpha1.ObjectBucket {
	record := keptbuckets.Record{ObjectBucket: &bucketv1alpha1.ObjectBucket{Name: "kept-" + bucket, Spec: bucketv1alpha1.ObjectBucketSpec{
		StorageClassName: "s3", ReclaimPolicy: &policy,
		Endpoint: &bucketv1alpha1.Endpoint{BucketName: bucket, AdditionalConfig: map[string]string{"maxSize": "5Gi"}},
		AdditionalState: map[string]string{
			bucketnames.StateStoreNamespace: "rook-ceph", bucketnames.StateStoreName: "west", bucketnames.StateUser: "obc-" + bucket,
			keptbuckets.StateBytes: "2147483648", keptbuckets.StateObjects: "7",
		},
	}}}
	record.KeepFor(client.ObjectKey{Namespace: namespace, Name: "app"})
	record.SetExpiry(time.Date(2027, 1, 11, 12, 0, 0, 0, time.UTC))
	return record.ObjectBucket
}

func newClaim(namespace, name, class, bucket string) *bucketv1alpha1.ObjectBucketClaim {
	return &bucketv1alpha1.ObjectBucketClaim{
		Namespace: namespace, Name: name, Spec: bucketv1alpha1.ObjectBucketClaimSpec{StorageClassName: class, BucketName: bucket},
	}
}

type fixture struct {
	*testing.T
	*plugin.Plugin
	output strings.Builder
}

// newFixture has the kept buckets photos of shop/app and videos of blog/app, in a multisite store.
func newFixture(t *testing.T, more ...client.Object) *fixture {
	scheme := runtime.NewScheme()
	if err := errors.Join(cephv1.AddToScheme(scheme), bucketv1alpha1.AddToScheme(scheme), storagev1.AddToScheme(scheme)); err != nil {
		t.Fatal(err)
	}
	west := &cephv1.CephObjectStore{Namespace: "rook-ceph", Name: "west"}
	west.Spec.Zone.Name = "eu-west"
	store, err := kittest.NewStore(scheme, append(more, west, kept("shop", "photos", "Delete"), kept("blog", "videos", "Delete"))...)
	if err != nil {
		t.Fatal(err)
	}

	f := &fixture{T: t}
	f.Plugin = &plugin.Plugin{Client: store.Client(), Out: &f.output, Err: &f.output, PollInterval: time.Millisecond, Timeout: time.Minute}
	return f
}

func (f *fixture) record(name string) keptbuckets.Record {
	record := keptbuckets.Record{ObjectBucket: &bucketv1alpha1.ObjectBucket{}}
	if err := f.Client.Get(f.Context(), client.ObjectKey{Name: name}, record.ObjectBucket); err != nil {
		f.Fatal(err)
	}
	return record
}

// expectPurged checks which buckets the operator would now delete.
func (f *fixture) expectPurged(want string) {
	f.Helper()
	records, err := keptbuckets.List(f.Context(), f.Client, "")
	var got []string
	for _, record := range records {
		if record.Purging() && !record.Retained() {
			got = append(got, record.Bucket())
		}
	}
	if strings.Join(got, " ") != want || err != nil {
		f.Errorf("the buckets %v are purged, want %q: %v", got, want, err)
	}
}

// expectText ignores how text is wrapped.
func (f *fixture) expectText(text string, parts ...string) {
	f.Helper()
	for _, part := range parts {
		if !strings.Contains(strings.Join(strings.Fields(text), " "), part) {
			f.Errorf("want %q in:\n%s", part, text)
		}
	}
}

func (f *fixture) expectError(err error, parts ...string) {
	f.Helper()
	if err == nil {
		f.Fatalf("the command succeeded, want an error with %q", parts)
	}
	f.expectText(err.Error(), parts...)
}

func TestList(t *testing.T) {
	f := newFixture(t, kept("shop", "archive", "Retain"))
	for namespace, want := range map[string]int{"shop": 2, "rook-ceph": 3, "other": 0} {
		listing, err := List(t.Context(), f.Plugin, plugin.Target{Namespace: namespace, Explicit: true})
		if err != nil || len(listing.Buckets) != want {
			t.Errorf("with -n %s: got %+v, %v, want %d buckets", namespace, listing, err, want)
		}
	}

	listing, err := List(t.Context(), f.Plugin, everywhere)
	if err := errors.Join(err, listing.Render(f.Out)); err != nil {
		t.Fatal(err)
	}
	f.expectText(f.output.String(),
		"kept-photos shop/app 2 GiB 7 2027-01-11 12:00 UTC bucket photos in store rook-ceph/west", "kept-archive shop/app 2 GiB 7 never")
}

func TestPurgeTakesOnlyTheExactName(t *testing.T) {
	f := newFixture(t)
	for _, name := range []string{"photos", "app", "shop/app"} {
		_, err := Purge(t.Context(), f.Plugin, everywhere, name, plugin.ConfirmDelete)
		f.expectError(err, "kubectl castellan bucket purge kept-photos")
	}
	_, err := Purge(t.Context(), f.Plugin, everywhere, "kept-p", plugin.ConfirmDelete)
	f.expectError(err, "no kept bucket")
	_, err = Purge(t.Context(), f.Plugin, everywhere, "kept-photos", "")
	f.expectError(err, "--confirm "+plugin.ConfirmDelete)
	f.expectPurged("")

	f.output.Reset()
	if _, err := Purge(t.Context(), f.Plugin, everywhere, "kept-photos", plugin.ConfirmDelete); err != nil {
		t.Fatal(err)
	}
	f.expectText(f.output.String(), "bucket photos of claim shop/app, with 7 object(s) and 2 GiB", "every other site that replicates zone eu-west")
	f.expectPurged("photos")
}

func TestUnknownKeyHoldsOnlyItsOwnBucket(t *testing.T) {
	held := kept("shop", "archive", "Delete")
	held.Annotations["castellan.ceph.io/keep"] = ""
	f := newFixture(t, held)

	_, err := Purge(t.Context(), f.Plugin, everywhere, "kept-archive", plugin.ConfirmDelete)
	f.expectError(err, "kubectl annotate objectbucket kept-archive castellan.ceph.io/keep-")
	f.expectPurged("")

	_, err = PurgeAll(t.Context(), f.Plugin, everywhere, plugin.ConfirmDelete)
	f.expectError(err, "kept-archive")
	f.expectPurged("photos videos")
}

func TestOnlyItsNamePurgesARetainedBucket(t *testing.T) {
	f := newFixture(t, kept("shop", "archive", "Retain"), kept("shop", "old", "Retain"))
	_, byName := Purge(t.Context(), f.Plugin, everywhere, "kept-old", plugin.ConfirmDelete)
	_, all := PurgeAll(t.Context(), f.Plugin, everywhere, plugin.ConfirmDelete)
	if err := errors.Join(byName, all); err != nil {
		t.Fatal(err)
	}

	f.expectText(f.output.String(), "deletes bucket photos", "deletes bucket videos", "Retain leaves bucket archive")
	f.expectPurged("old photos videos")
	if !f.record("kept-archive").Purging() {
		t.Error("the record of the retained bucket stays, want it to go, so that an uninstall leaves nothing")
	}
}

func TestPurgeWithoutAStoreDeletesOnlyTheRecord(t *testing.T) {
	stranded := kept("shop", "stranded", "Delete")
	stranded.Spec.AdditionalState[bucketnames.StateStoreName] = "gone"
	remote := kept("shop", "remote", "Delete")
	remote.Spec.AdditionalState[bucketnames.StateStoreName] = "gone"
	remote.Spec.AdditionalState[bucketnames.StateEndpoint] = "s3.example.net:443"
	f := newFixture(t, stranded, remote)

	outcome, err := Purge(t.Context(), f.Plugin, everywhere, "kept-stranded", plugin.ConfirmDelete)
	if err != nil {
		t.Fatal(err)
	}
	f.expectText(f.output.String()+outcome.Message, "kept-stranded: only the record goes, because the store is gone", "deletes 0 bucket(s)")
	f.expectPurged("")
	if !f.record("kept-stranded").Purging() {
		t.Error("the record stays, want it to go")
	}

	// The operator reaches the endpoint of a StorageClass without a store.
	if _, err := Purge(t.Context(), f.Plugin, everywhere, "kept-remote", plugin.ConfirmDelete); err != nil {
		t.Fatal(err)
	}
	f.expectText(f.output.String(), "deletes bucket remote")
	f.expectPurged("remote")
}

func TestEveryPurgeRefusesABucketThatAClaimWants(t *testing.T) {
	grant := kept("other", "photos", "Delete")
	grant.Name = "obc-other-guest"
	grant.Labels = nil
	grant.Spec.ClaimRef = &corev1.ObjectReference{Namespace: "other", Name: "guest"}

	for user, obj := range map[string]client.Object{
		"other/moved": newClaim("other", "moved", "s3", "photos"),
		"shop/app":    newClaim("shop", "app", "typo", ""),
		"other/guest": grant,
	} {
		f := newFixture(t, obj)
		_, err := Purge(t.Context(), f.Plugin, everywhere, "kept-photos", plugin.ConfirmDelete)
		f.expectError(err, user)
		_, err = PurgeAll(t.Context(), f.Plugin, everywhere, plugin.ConfirmDelete)
		f.expectError(err, user)
		f.expectPurged("")
	}
}

// slowUser does something before it types the confirmation.
type slowUser func() error

func (u slowUser) Read(p []byte) (int, error) { return copy(p, plugin.ConfirmDelete+"\n"), u() }

func TestPurgeChecksAgainAfterThePrompt(t *testing.T) {
	for want, meanwhile := range map[string]func(*fixture) error{
		"shop/app": func(f *fixture) error { return f.Client.Create(f.Context(), newClaim("shop", "app", "s3", "photos")) },
		"has changed": func(f *fixture) error {
			record := f.record("kept-photos")
			record.SetExpiry(time.Time{})
			return f.Client.Update(f.Context(), record.ObjectBucket)
		},
	} {
		f := newFixture(t)
		f.Interactive = true
		f.In = slowUser(func() error { return meanwhile(f) })

		_, err := Purge(t.Context(), f.Plugin, everywhere, "kept-photos", "")
		f.expectError(err, want)
		f.expectPurged("")
	}
}

// failingClaims cannot list claims.
type failingClaims struct{ client.Client }

func (c failingClaims) List(ctx context.Context, list client.ObjectList, opts ...client.ListOption) error {
	if _, ofClaims := list.(*bucketv1alpha1.ObjectBucketClaimList); ofClaims {
		return io.ErrUnexpectedEOF
	}
	return c.Client.List(ctx, list, opts...)
}

func TestIncompleteSearchPurgesNothing(t *testing.T) {
	f := newFixture(t)
	f.Client = failingClaims{f.Client}
	_, err := PurgeAll(t.Context(), f.Plugin, everywhere, plugin.ConfirmDelete)
	f.expectError(err, "looking for the claims")
	f.expectPurged("")
}

// binding stands in for the operator: each claim that is read is Bound.
type binding struct{ client.Client }

func (c binding) Get(ctx context.Context, key client.ObjectKey, obj client.Object, opts ...client.GetOption) error {
	err := c.Client.Get(ctx, key, obj, opts...)
	if claim, ok := obj.(*bucketv1alpha1.ObjectBucketClaim); ok {
		claim.Status.Phase = bucketv1alpha1.ObjectBucketClaimBound
	}
	return err
}

func TestUndelete(t *testing.T) {
	for to, want := range map[string]client.ObjectKey{
		"":              {Namespace: "shop", Name: "app"},
		"pictures":      {Namespace: "shop", Name: "pictures"},
		"other/new":     {Namespace: "other", Name: "new"},
		"other/pending": {Namespace: "other", Name: "pending"},
	} {
		f := newFixture(t, newClaim("other", "pending", "s3", ""))
		f.Client = binding{f.Client}

		var claim bucketv1alpha1.ObjectBucketClaim
		_, err := Undelete(t.Context(), f.Plugin, everywhere, "kept-photos", to)
		if err := errors.Join(err, f.Client.Get(t.Context(), want, &claim)); err != nil {
			t.Fatalf("--to %q: %v", to, err)
		}
		if keptFor := f.record("kept-photos").Claim(); claim.Spec.BucketName != "photos" || keptFor.Namespace != want.Namespace {
			t.Errorf("--to %q: the claim names %q, which is kept for %s, want photos and %s", to, claim.Spec.BucketName, keptFor, want.Namespace)
		}
		if created := want.Name != "pending"; created && claim.Spec.AdditionalConfig["maxSize"] != "5Gi" {
			t.Errorf("--to %q: the settings are %v, want the quota of the deleted claim", to, claim.Spec.AdditionalConfig)
		}
	}
}

func TestUndeleteRefuses(t *testing.T) {
	purging := keptbuckets.Record{ObjectBucket: kept("shop", "late", "Delete")}
	purging.BeginPurge()
	f := newFixture(t, purging.ObjectBucket, newClaim("other", "bound", "s3", "music"), newClaim("other", "far", "east", ""))

	for to, want := range map[string]string{"other/bound": "another bucket, music", "other/far": "another StorageClass", "a/b/c": "expected NAME"} {
		_, err := Undelete(t.Context(), f.Plugin, everywhere, "kept-photos", to)
		f.expectError(err, want)
	}
	_, err := Undelete(t.Context(), f.Plugin, everywhere, "kept-late", "")
	f.expectError(err, "cannot be given back")

	if keptFor := f.record("kept-photos").Claim().String(); keptFor != "shop/app" {
		t.Errorf("the bucket is kept for %s, want shop/app", keptFor)
	}
}
