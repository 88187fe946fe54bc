package claim

import (
	"context"
	"testing"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
	"github.com/castellan-storage/castellan/internal/testing/objectstoretest"
)

// consent annotates the StorageClass, as an administrator would to let a claim take over an existing bucket.
func consent(obc *bucketClaim, bucket string) kittest.Act {
	return objectstoretest.Do("consent", func(ctx context.Context, f *objectstoretest.Fixture) error {
		var stored bucketClaim
		if err := f.Client.Get(ctx, client.ObjectKeyFromObject(obc), &stored); err != nil {
			return err
		}
		patch := "metadata: {annotations: {" + names.BucketForAnnotation + string(stored.UID) + ": " + bucket + "}}"
		return change(newClass(obc.Spec.StorageClassName), patch).Do(ctx, f.World)
	})
}

func TestRestoredNamespaceGetsItsRetainedBucket(t *testing.T) {
	obc := newClaim("app", "delete", "photos", "maxObjects", "7")
	secret := objectstoretest.Secret("team", "app", "AWS_ACCESS_KEY_ID", "REVOKED", "AWS_SECRET_ACCESS_KEY", "s")
	address := addressOf(obc)
	for _, restored := range []kit.Object{secret, address} {
		restored.SetLabels(map[string]string{provisionerLabel: "rook-ceph.ceph.rook.io-bucket"})
	}
	old := objectstoretest.Secret("team", "old")
	refused := expect(obc, "Ready", ReasonNotOwned, "kubectl annotate storageclass delete "+names.BucketForAnnotation, "=photos")
	objectstoretest.Lifecycle(t, fixture,
		// The claim is deleted, and its bucket is retained for longer than it is kept for the namespace.
		keepFor("delete", "0s"),
		create(obc),
		callAs(keysOf(obc), "PUT /photos/cat data"),
		change(recordOf(obc), `spec: {reclaimPolicy: Retain}`),
		remove(obc),
		gone(recordOf(obc)),

		// A restore brings back the claim, with a Secret whose key is revoked. It needs consent for this very bucket.
		create(secret),
		create(address),
		create(obc),
		refused,
		consent(obc, "another"),
		refused,
		consent(obc, "photos"),
		bound(obc),
		callAs(keysOf(obc), "GET /photos/cat", "data"),
		configure(obc, "maxObjects", "9"),
		ownerShows(`"max_objects":9`),

		// The bucket stays retained although the class says Delete.
		objectstoretest.Copy(keysOf(obc), old),
		remove(obc),
		gone(secret),
		gone(address),
		call(asAdmin, getPhotos, `"num_objects":1`),
		callAs(old, "GET /photos/cat", "InvalidAccessKeyId"),

		// The consent was for one UID, and does not cover the next claim.
		create(obc),
		refused,
		remove(obc),
	)
}

// With consent, a claim takes over a bucket of a user that Rook generated, or of its bucketOwner. A second claim then cannot,
// even with consent.
func TestRetainedBucketOfAnotherKindOfUser(t *testing.T) {
	for user, config := range map[string][]string{"ceph-user-AbCd1234": nil, "ann": {"bucketOwner", "ann"}} {
		t.Run(user, func(t *testing.T) {
			obc := newClaim("app", "retain", "photos", config...)
			rival := newClaim("rival", "retain", "photos", config...)
			fixture(t).Play(t,
				call(asAdmin, "PUT /admin/user?display-name=u&uid="+user),
				call(user, "PUT /photos"),
				call(user, "PUT /photos/cat data"),
				create(obc),
				expect(obc, "Ready", ReasonNotOwned, user),
				consent(obc, "photos"),
				bound(obc),
				callAs(keysOf(obc), "GET /photos/cat", "data"),
				create(rival),
				consent(rival, "photos"),
				expect(rival, "Ready", ReasonNotOwned),
				gone(keysOf(rival)),
			)
		})
	}
}

func TestRetainedBucketOfAnotherClaimNeedsConsent(t *testing.T) {
	first := newClaim("app-two", "retain", "photos")
	other := newClaim("app", "retain", "photos")
	fixture(t).Play(t,
		keepFor("retain", "0s"),
		create(first),
		remove(first),
		create(other),
		shows(other, ReasonNotOwned, "annotate"),
		gone(keysOf(other)),
		consent(other, "photos"),
		bound(other),
	)
}

func TestRenamedClaimKeepsItsBucket(t *testing.T) {
	for _, class := range []string{"delete", "retain"} {
		t.Run(class, func(t *testing.T) {
			obc := newClaim("app", class, "photos", "maxObjects", "7")
			renamed := newClaim("pictures", class, "photos")
			objectstoretest.Lifecycle(t, fixture,
				create(obc),
				callAs(keysOf(obc), "PUT /photos/cat data"),
				create(renamed),
				expect(renamed, "Ready", ReasonNotOwned),
				remove(obc),
				gone(obc),
				gone(recordOf(obc)),
				bound(renamed),
				callAs(keysOf(renamed), "GET /photos/cat", "data"),
				ownerShows(`!"max_objects":7`),
			)
		})
	}
}

func TestClaimOfAnotherNamespaceNeedsConsent(t *testing.T) {
	obc := newClaim("app", "delete", "photos")
	moved := newClaim("app", "delete", "photos")
	moved.Namespace = "other"
	old := objectstoretest.Secret("team", "old")

	fixture(t).Play(t,
		create(obc),
		callAs(keysOf(obc), "PUT /photos/cat data"),
		objectstoretest.Copy(keysOf(obc), old),
		create(moved),
		remove(obc),
		gone(obc),
		callAs(old, "GET /photos/cat", "InvalidAccessKeyId"),
		expect(moved, "Ready", ReasonNotOwned, names.BucketForAnnotation),
		gone(keysOf(moved)),
		consent(moved, "photos"),
		bound(moved),
		callAs(keysOf(moved), "GET /photos/cat", "data"),
	)
}
