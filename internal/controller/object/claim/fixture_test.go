package claim

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/ceph/go-ceph/rgw/admin"
	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"

	bucketv1alpha1 "github.com/castellan-storage/castellan/api/objectbucket/v1alpha1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/objectstore"
	"github.com/castellan-storage/castellan/internal/testing/childtest"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
	"github.com/castellan-storage/castellan/internal/testing/objectstoretest"
	"github.com/castellan-storage/castellan/internal/validate/bucketconfig"
)

const (
	// asAdmin makes call use the admin user.
	asAdmin = ""
	// deletion is the condition that says why a deleted object is still there.
	deletion = "DeletionIsBlocked"

	getPhotos = "GET /admin/bucket?bucket=photos"
	listUsers = "GET /admin/metadata/user"
	addAnn    = "PUT /admin/user?uid=ann&display-name=ann"
)

// The steps of a scenario. The controllers run after each step that changes something. The trailing arguments of shows,
// call and callAs are words that the object or the reply must have, or must lack if they begin with "!".
var (
	create = childtest.Create
	remove = childtest.Delete
	gone   = childtest.Gone
	expect = childtest.Expect
	change = objectstoretest.Patch
	shows  = objectstoretest.Shows
	// call sends a request to the gateway as the named RGW user, and callAs with the key in a Secret.
	call   = objectstoretest.Call
	callAs = objectstoretest.CallAs
)

// fixture allows all settings, and has the StorageClasses "delete", "retain" and "photos". The last
// one names a bucket.
func fixture(t testing.TB) *objectstoretest.Fixture { return fixtureWith(t) }

// fixtureWith is fixture with more controllers.
func fixtureWith(t testing.TB, others ...objectstoretest.Define) (f *objectstoretest.Fixture) {
	f = objectstoretest.New(t, append(others, func(r access.Reader, stores *objectstore.Opener) kit.Definition {
		return Define(r, stores, []string{childtest.Namespace})
	}, func(r access.Reader, stores *objectstore.Opener) kit.Definition {
		return DefineExpiry(r, stores, []string{childtest.Namespace})
	})...)
	f.Settings.Claims.AllowedConfig = strings.Join(bucketconfig.Known(), ",")
	retain := newClass("retain")
	photos := newClass("photos")
	retain.ReclaimPolicy = new(corev1.PersistentVolumeReclaimRetain)
	photos.Parameters["bucketName"] = "photos"
	for _, class := range []kit.Object{newClass("delete"), retain, photos} {
		f.Restore(t, class)
	}
	return f
}

func newClass(name string) *storagev1.StorageClass {
	return &storagev1.StorageClass{
		Name: name, Provisioner: "rook-ceph.ceph.rook.io/bucket", Parameters: map[string]string{"objectStoreName": objectstoretest.StoreName},
	}
}

// newClaim returns a claim in the namespace "team". config are the keys and values of spec.additionalConfig, in turn.
func newClaim(name, class, bucket string, config ...string) *bucketClaim {
	obc := &bucketClaim{Namespace: "team", Name: name}
	obc.Spec = bucketv1alpha1.ObjectBucketClaimSpec{StorageClassName: class, BucketName: bucket, AdditionalConfig: map[string]string{}}
	for pair := range slices.Chunk(config, 2) {
		obc.Spec.AdditionalConfig[pair[0]] = pair[1]
	}
	return obc
}

// configure replaces the whole spec.additionalConfig of a claim. Without arguments, it removes all settings.
func configure(obc *bucketClaim, config ...string) kittest.Act {
	return childtest.Edit(obc, func(obc *bucketClaim) {
		obc.Spec.AdditionalConfig = newClaim("", "", "", config...).Spec.AdditionalConfig
	})
}

// keysOf names the claim's Secret.
func keysOf(obc *bucketClaim) *corev1.Secret { return objectstoretest.Secret(obc.Namespace, obc.Name) }

// addressOf names the claim's ConfigMap.
func addressOf(obc *bucketClaim) kit.Object {
	return &corev1.ConfigMap{ObjectMeta: keysOf(obc).ObjectMeta}
}

// recordOf names the claim's ObjectBucket.
func recordOf(obc *bucketClaim) *objectBucket {
	return &objectBucket{Name: "obc-" + obc.Namespace + "-" + obc.Name}
}

// bound expects the claim to be Bound and Ready.
func bound(obc *bucketClaim) kittest.Act { return shows(obc, `"phase":"Bound"`, kit.ReasonSucceeded) }

// ownerShows matches the user that owns the bucket "photos".
func ownerShows(words ...string) kittest.Act {
	return objectstoretest.Do("read the owner", func(ctx context.Context, f *objectstoretest.Fixture) error {
		bucket, err := f.RGW.Admin.GetBucketInfo(ctx, admin.Bucket{Bucket: "photos"})
		reply, userErr := f.Call(ctx, "", "GET /admin/user?uid="+bucket.Owner)
		return objectstoretest.Match(reply, cmp.Or(err, userErr), words...)
	})
}

// allow returns a policy for the bucket "photos" that allows action, with one statement for each Sid.
func allow(action string, sids ...string) string {
	var list []string
	for _, sid := range sids {
		list = append(list, fmt.Sprintf(`{"Sid":%q, "Effect":"Allow", "Principal":{"AWS":["arn:aws:iam:::user/reader"]}, "Action":%q, "Resource":"arn:aws:s3:::photos/*"}`, sid, action))
	}
	return `{"Version":"2012-10-17","Statement":[` + strings.Join(list, ",") + `]}`
}

// expire returns a value for bucketLifecycle with one rule.
func expire(id string, days int) string {
	return fmt.Sprintf(`{"Rules":[{"ID":%q,"Status":"Enabled","Filter":{"Prefix":"tmp/"},"Expiration":{"Days":%d}}]}`, id, days)
}

// putRule returns the request that gives the bucket "photos" one lifecycle rule, as a user would by hand.
func putRule(id, filter string) string {
	return "PUT /photos?lifecycle <LifecycleConfiguration><Rule><ID>" + id + "</ID><Filter>" + filter +
		"</Filter><Status>Enabled</Status><Expiration><Days>9</Days></Expiration></Rule></LifecycleConfiguration>"
}
