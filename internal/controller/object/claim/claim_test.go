package claim

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/ceph/go-ceph/rgw/admin"
	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	bucketv1alpha1 "github.com/castellan-storage/castellan/api/objectbucket/v1alpha1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/access/child"
	"github.com/castellan-storage/castellan/internal/cluster/identity"
	objectuser "github.com/castellan-storage/castellan/internal/controller/object/user"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/objectstore"
	"github.com/castellan-storage/castellan/internal/settings"
	"github.com/castellan-storage/castellan/internal/testing/childtest"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
	"github.com/castellan-storage/castellan/internal/testing/objectstoretest"
	"github.com/castellan-storage/castellan/internal/testing/rgwtest"
	"github.com/castellan-storage/castellan/internal/validate/bucketconfig"
)

func TestLifecycle(t *testing.T) {
	obc := newClaim("app", "delete", "photos", "maxSize", "2Mi", "colour", "red")
	old := objectstoretest.Secret("team", "old")
	objectstoretest.Lifecycle(t, fixture,
		// The claim gets a bucket and a user with a quota. The unknown setting "colour" is reported.
		create(obc),
		bound(obc),
		expect(obc, names.ConditionSettingsIgnored, "NoEffect", "colour"),
		ownerShows(`"max_size":2097152`),
		shows(obc, `"objectBucketName":"obc-team-app"`, `"bucket-provisioner":"rook-ceph.ceph.rook.io-bucket"`),
		shows(addressOf(obc), `{"BUCKET_HOST":"rook-ceph-rgw-my-store.rook-ceph.svc","BUCKET_NAME":"photos","BUCKET_PORT":"80","BUCKET_REGION":"","BUCKET_SUBREGION":""}`),
		callAs(keysOf(obc), "PUT /photos/cat data"),
		callAs(keysOf(obc), "PUT /second", "TooManyBuckets"),

		// Settings that are removed from the spec are undone.
		configure(obc),
		ownerShows(`!"enabled":true`),
		shows(obc, "!"+names.ConditionSettingsIgnored),

		// The ConfigMap follows the store's address.
		change(objectstoretest.Store(), `spec: {hosting: {advertiseEndpoint: {dnsName: s3.example.net, port: 443, useTls: true}}}`),
		shows(addressOf(obc), "s3.example.net", "443"),

		// A rotation without overlap revokes the old key.
		objectstoretest.Copy(keysOf(obc), old),
		change(obc, `{metadata: {annotations: {`+names.RotateKeyAnnotation+`: a}}, spec: {keyOverlap: 0s}}`),
		callAs(old, "GET /photos/cat", "InvalidAccessKeyId"),
		callAs(keysOf(obc), "GET /photos/cat", "data"),

		// The claim does not need its StorageClass any more.
		keepFor("delete", "10s"),
		remove(newClass("delete")),
		bound(obc),

		// The deletion waits for the gateway, and the bucket's expiry then removes everything.
		objectstoretest.Reachable(false),
		shows(obc, `"phase":"Bound"`, objectstore.ReasonUnreachable),
		remove(obc),
		expect(obc, deletion, objectstore.ReasonUnreachable),
		objectstoretest.Reachable(true),
		gone(obc),
		gone(recordOf(obc)),
		gone(keysOf(obc)),
		gone(addressOf(obc)),
		call(asAdmin, getPhotos, "NoSuchBucket"),
		call(asAdmin, listUsers, "!obc-"),
	)
}

func TestNoBucketIsCreatedDuringARestore(t *testing.T) {
	obc := newClaim("app", "delete", "photos")
	restoring := func(value string) kittest.Act {
		return change(&corev1.Secret{Namespace: childtest.Cluster().Namespace, Name: identity.Secret},
			`{metadata: {annotations: {`+names.RestoringVolumesAnnotation+`: `+value+`}}}`)
	}
	fixture(t).Play(t,
		restoring(`"true"`),
		create(obc),
		expect(obc, "Ready", access.ReasonRestoring),
		gone(recordOf(obc)),
		call(asAdmin, getPhotos, "NoSuchBucket"),
		restoring("null"),
		bound(obc),
	)
}

// A policy without statements of others keeps its layout, and an edit that changes no statement is written too.
func TestOnlyPolicyIsStoredAsWritten(t *testing.T) {
	written := strings.ReplaceAll(allow("s3:GetObject", "first"), ",", ",\n  ") + "\n"
	withID := strings.Replace(written, "{", `{"Id": "edited", `, 1)
	obc := newClaim("app", "delete", "photos", "bucketPolicy", written)
	fixture(t).Play(t,
		create(obc),
		bound(obc),
		callAs(keysOf(obc), "GET /photos?policy", written),
		configure(obc, "bucketPolicy", withID),
		bound(obc),
		callAs(keysOf(obc), "GET /photos?policy", withID),
	)
}

// Another claim of the bucket may store the same statements as a different text. That is left alone, or the two claims would
// overwrite each other forever.
func TestRewordedPolicyIsNotOverwritten(t *testing.T) {
	written := allow("s3:GetObject", "first")
	reworded := strings.Replace(written, "{", `{"Id":"theirs",`, 1)
	obc := newClaim("app", "delete", "photos", "bucketPolicy", written)
	fixture(t).Play(t,
		create(obc),
		bound(obc),
		callAs(keysOf(obc), "PUT /photos?policy "+reworded),
		configure(obc, "bucketPolicy", written, "maxSize", "2Mi"),
		bound(obc),
		callAs(keysOf(obc), "GET /photos?policy", reworded),
	)
}

func TestSettingsOfOthersStay(t *testing.T) {
	obc := newClaim("app", "delete", "photos")
	keys := keysOf(obc)
	objectstoretest.Lifecycle(t, fixture,
		// Someone sets a policy statement, a lifecycle rule and an object quota by hand. The claim then adds its own.
		create(obc),
		callAs(keys, "PUT /photos?policy "+allow("s3:GetObject", "theirs")),
		callAs(keys, putRule("theirs", "<Prefix>logs/</Prefix>")),
		call(asAdmin, "PUT /admin/bucket?quota&bucket=photos&enabled=true&max-objects=77&max-size=-1&uid="+objectstore.AdminUser),
		configure(obc, "bucketPolicy", allow("s3:GetObject", "first", ""), "bucketLifecycle", expire("first", 1), "bucketMaxSize", "4Ki"),
		bound(obc),
		call(asAdmin, getPhotos, `"max_objects":77`, `"max_size":4096`),

		// The gateway refuses the new policy, so the previous one stays. The lifecycle rule is still updated.
		configure(obc, "bucketPolicy", allow("s3:Nope", "second"), "bucketLifecycle", expire("first", 2)),
		expect(obc, "Ready", ReasonRefused, "spec.additionalConfig.bucketPolicy", "s3:Nope"),
		callAs(keys, "GET /photos?policy", "first"),
		callAs(keys, "GET /photos?lifecycle", "<Days>2<", "!<Days>1<"),

		// Replacing and removing the claim's settings leaves those made by hand.
		configure(obc, "bucketPolicy", allow("s3:PutObject", "second"), "bucketLifecycle", expire("second", 3)),
		bound(obc),
		callAs(keys, "GET /photos?policy", "theirs", "second", "!first", `!""`),
		callAs(keys, "GET /photos?lifecycle", "theirs", "second", "!first"),
		configure(obc),
		callAs(keys, "GET /photos?policy", "theirs", "!second"),
		callAs(keys, "GET /photos?lifecycle", "<Prefix>logs/<", "!second"),
		call(asAdmin, getPhotos, `"max_objects":77`, `"max_size":-1`),

		// A rule with Ceph's ArchiveZone filter cannot be written back, so the claim's rule is refused.
		callAs(keys, putRule("archive", "<Prefix>a</Prefix><ArchiveZone/>")),
		configure(obc, "bucketLifecycle", expire("first", 1)),
		expect(obc, "Ready", ReasonRefused, "ArchiveZone"),
	)
}

func TestRetainAndGrant(t *testing.T) {
	first := newClaim("first", "retain", "photos")
	again := newClaim("again", "delete", "photos")
	guest := newClaim("guest", "photos", "")
	old := objectstoretest.Secret("team", "old")
	objectstoretest.Lifecycle(t, fixture,
		// With Retain, the bucket outlives its claim, but the key does not.
		keepFor("retain", "10s"),
		create(first),
		callAs(keysOf(first), "PUT /photos/cat data"),
		objectstoretest.Copy(keysOf(first), old),
		remove(first),
		gone(first),
		callAs(old, "GET /photos/cat", "InvalidAccessKeyId"),

		// Once its record has expired, a new claim does not get the bucket just by naming it.
		create(again),
		expect(again, "Ready", ReasonNotOwned),
		remove(again),

		// A StorageClass that names the bucket grants access to the objects, and to nothing else.
		create(guest),
		bound(guest),
		callAs(keysOf(guest), "GET /photos/cat", "data"),
		callAs(keysOf(guest), "PUT /photos/dog data"),
		callAs(keysOf(guest), "DELETE /photos?policy", "AccessDenied"),
		callAs(keysOf(guest), "PUT /own", "AccessDenied"),

		// Deleting the grant removes its user and keeps the objects.
		remove(newClass("photos")),
		remove(guest),
		gone(guest),
		call(asAdmin, getPhotos, `"num_objects":2`),
		call(asAdmin, listUsers, "!guest"),
	)
}

// One claim creates a bucket, and two others get grants on it: one with a generated user, and one as the user "ann".
func TestSharedBucket(t *testing.T) {
	owner := newClaim("owner", "delete", "photos", "bucketPolicy", allow("s3:GetObject", "own"))
	guest := newClaim("a", "photos", "", "bucketLifecycle", expire("all", 1))
	annsGuest := newClaim("b", "photos", "", "bucketOwner", "ann")
	objectstoretest.Lifecycle(t, fixture,
		call(asAdmin, addAnn),
		create(guest),
		expect(guest, "Ready", ReasonNoBucket),
		create(owner),
		create(annsGuest),
		bound(guest),
		bound(annsGuest),
		expect(guest, names.ConditionSettingsIgnored, "NoEffect", "bucketLifecycle"),
		callAs(keysOf(owner), "GET /photos?lifecycle", "NoSuchLifecycleConfiguration"),

		// Deleting a grant removes only its own statement.
		call("ann", "PUT /photos/cat data"),
		remove(annsGuest),
		callAs(keysOf(owner), "GET /photos?policy", `"own"`, "obc-team-a", "!user/ann"),

		// The bucket is deleted only after its last grant.
		keepFor("delete", "0s"),
		remove(owner),
		gone(owner),
		recordReports(kit.ReasonHasDependents, "team/a"),
		callAs(keysOf(guest), "GET /photos/cat"),
		remove(guest),
		call(asAdmin, getPhotos, "NoSuchBucket"),
		call(asAdmin, listUsers, "ann", "!obc-"),
	)
}

func TestBucketOwner(t *testing.T) {
	obc := newClaim("app", "delete", "photos", "bucketOwner", "ann", "bucketLifecycle", expire("tmp", 1))
	obc.Annotations = map[string]string{names.RotateKeyAnnotation: "a"}
	obc.Spec.KeyOverlap = "0s"
	objectstoretest.Lifecycle(t, fixture,
		call(asAdmin, addAnn+"&access-key=ANN&secret-key=s"),
		call(asAdmin, "PUT /admin/user?uid=bo&display-name=bo"),

		// The bucket goes to ann. The claim publishes her key, and does not rotate it despite the annotation.
		create(obc),
		bound(obc),
		shows(keysOf(obc), "AWS_ACCESS_KEY_ID:ANN"),
		call(asAdmin, listUsers, "!obc-"),
		call("ann", "GET /photos?lifecycle", "tmp"),

		// Removing bucketOwner changes no owner.
		configure(obc),
		bound(obc),
		ownerShows(`"ann"`),
		callAs(keysOf(obc), "PUT /photos/cat data"),

		// A bucket with objects is not handed over to bo, and the change can be reverted.
		configure(obc, "bucketOwner", "bo"),
		expect(obc, "Ready", kit.ReasonInvalidSpec, "bucket chown"),
		ownerShows(`"ann"`),
		configure(obc),
		bound(obc),
		shows(keysOf(obc), "AWS_ACCESS_KEY_ID:ANN"),

		// Once an administrator has linked the bucket to bo, the claim follows.
		configure(obc, "bucketOwner", "bo"),
		call(asAdmin, "PUT /admin/bucket?bucket=photos&uid=bo"),
		bound(obc),
		callAs(keysOf(obc), "PUT /photos/dog data"),

		// The purge removes the bucket, but neither user.
		configure(obc),
		remove(obc),
		gone(obc),
		purgeKept(),
		call(asAdmin, getPhotos, "NoSuchBucket"),
		call(asAdmin, listUsers, `"ann"`, `"bo"`, "!obc-"),
	)
}

// The user "bo" is deleted after bucketOwner was removed from the spec. A new user of that name would get whatever policies
// grant to bo.
func TestClaimDoesNotRecreateItsFormerBucketOwner(t *testing.T) {
	guest := newClaim("guest", "photos", "", "bucketOwner", "bo")
	fixture(t).Play(t,
		call(asAdmin, addAnn),
		call("ann", "PUT /photos"),
		call(asAdmin, "PUT /admin/user?uid=bo&display-name=bo"),
		create(guest),
		bound(guest),
		configure(guest),
		bound(guest),
		call(asAdmin, "DELETE /admin/user?uid=bo"),
		configure(guest, "maxObjects", "1"),
		call(asAdmin, listUsers, `!"bo"`),
		expect(guest, "Ready", child.ReasonNotFound, `"bo"`),
		remove(guest),
		gone(guest),
	)
}

// Each claim stays Pending with the given reason, and gets no ObjectBucket, ConfigMap, user or bucket. The bucket "photos" and
// the Secret "occupied" belong to others, and stay as they are.
func TestRefusedClaimsLeaveNothing(t *testing.T) {
	acts := []kittest.Act{
		call(asAdmin, addAnn),
		call("ann", "PUT /photos"),
		create(objectstoretest.Secret("team", "occupied", "password", "mine")),
	}
	for _, c := range []struct {
		claim        *bucketClaim
		reason, word string
	}{
		{claim: newClaim("app", "delete", "photos"), reason: ReasonNotOwned, word: "spec.bucketName"},
		{claim: newClaim("app", "delete", "photos", "bucketOwner", "ann"), reason: ReasonNotOwned, word: "spec.bucketName"},
		{claim: newClaim("app", "missing", "new"), reason: ReasonNoClass, word: "spec.storageClassName"},
		{claim: newClaim("occupied", "delete", "new"), reason: child.ReasonConflict, word: "Secret team/occupied"},
		{claim: newClaim("app", "delete", ""), reason: kit.ReasonInvalidSpec, word: "spec.bucketName"},
		{claim: newClaim("app", "delete", "tenant/photos"), reason: kit.ReasonInvalidSpec, word: "spec.bucketName"},
		{claim: newClaim("app", "delete", "Not_Valid"), reason: ReasonRefused, word: "spec.bucketName: the gateway answers InvalidBucketName"},
		{claim: newClaim("app", "delete", "new", "maxSize", "lots"), reason: kit.ReasonInvalidSpec, word: "spec.additionalConfig.maxSize"},
		{claim: newClaim("app", "retain", "new", "bucketPolicy", allow("s3:Nope", "a")), reason: ReasonRefused, word: "not a valid action"},
		{claim: newClaim("app", "photos", "", "bucketPolicy", allow("s3:*", "a")), reason: kit.ReasonInvalidSpec, word: "bucketPolicy"},
		{claim: newClaim("app", "delete", "new", "bucketLifecycle", strings.Replace(expire("a", 1), "Prefix", "Prefx", 1)), reason: kit.ReasonInvalidSpec, word: "Prefx"},
		{claim: newClaim("app", "delete", "new", "bucketLifecycle", strings.Replace(expire("a", 1), `"Prefix":"tmp/"`, `"Tag":{}`, 1)), reason: ReasonRefused, word: "bucketLifecycle"},
		{claim: newClaim("app", "delete", "new", "bucketLifecycle", expire("", 1)), reason: kit.ReasonInvalidSpec, word: "needs an ID"},
		{claim: newClaim("app", "delete", "new", "bucketOwner", "nobody"), reason: child.ReasonNotFound, word: "has no user"},
		{claim: newClaim("app", "delete", "new", "bucketOwner", objectstore.AdminUser), reason: kit.ReasonInvalidSpec, word: "internal"},
		{claim: newClaim("app", "delete", "new", "bucketOwner", "$"+objectstore.AdminUser), reason: kit.ReasonInvalidSpec, word: "internal"},
	} {
		acts = append(acts,
			create(c.claim),
			expect(c.claim, "Ready", c.reason, c.word),
			shows(c.claim, `"phase":"Pending"`),
			gone(recordOf(c.claim)),
			gone(addressOf(c.claim)),
			call(asAdmin, listUsers, "!obc-"),
			call(asAdmin, "GET /admin/bucket", `!"new"`),
			remove(c.claim),
			gone(c.claim),
		)
	}
	fixture(t).Play(t, append(acts,
		ownerShows(`"ann"`),
		shows(objectstoretest.Secret("team", "occupied"), "map[password:mine]"),
	)...)
}

// With the default settings, tenants may not set bucketOwner.
func TestDefaultAllowlist(t *testing.T) {
	f := fixture(t)
	obc := newClaim("app", "delete", "photos", "bucketOwner", "ann")
	f.Settings = settings.Default()
	f.Play(t,
		call(asAdmin, addAnn),
		create(obc),
		expect(obc, "Ready", kit.ReasonInvalidSpec, bucketconfig.AllowSetting),
		objectstoretest.Untouched(),
	)
}

// The user "ann" creates the bucket just before the operator does. The claim is rolled back, and can then choose another name.
func TestNameTakenDuringCreation(t *testing.T) {
	f := fixture(t)
	obc := newClaim("app", "delete", "photos")
	f.Intercept = func(r *http.Request) (err error) {
		if r.Method == http.MethodPut && r.URL.Path == "/photos" {
			_, err = f.Call(r.Context(), "ann", "PUT /photos")
		}
		return err
	}
	f.Play(t,
		call(asAdmin, addAnn),
		create(obc),
		expect(obc, "Ready", ReasonNotOwned),
		call(asAdmin, listUsers, "!obc-"),
		change(obc, `spec: {bucketName: other}`),
		bound(obc),
		remove(obc),
		ownerShows(`"ann"`),
	)
}

// In each case, the claim "app" is deleted at the end, and the bucket "photos" must survive that.
func TestOnlyItsOwnBucketIsDeleted(t *testing.T) {
	obc := newClaim("app", "delete", "photos")
	victim := newClaim("victim", "delete", "photos")
	owned := newClaim("app", "delete", "photos", "bucketOwner", "ann")
	attacker := newClaim("app", "delete", "other")
	const drop = "DELETE /admin/bucket?bucket=photos"
	for name, acts := range map[string][]kittest.Act{
		"relinked":           {create(obc), call(asAdmin, "PUT /admin/bucket?bucket=photos&uid=ann"), expect(obc, "Ready", ReasonNotOwned)},
		"name reused":        {create(obc), call(asAdmin, drop), expect(obc, "Ready", ReasonNoBucket), create(victim), bound(victim)},
		"recreated by owner": {create(owned), call(asAdmin, drop), call("ann", "PUT /photos"), expect(obc, "Ready", ReasonNotOwned)},
		"policy changed":     {create(obc), change(recordOf(obc), `spec: {reclaimPolicy: Retain}`)},
		"class changed":      {create(newClaim("app", "retain", "photos")), change(obc, `spec: {storageClassName: delete}`), expect(obc, "Ready", kit.ReasonInvalidSpec)},
		"spec redirected":    {create(victim), create(attacker), change(obc, `spec: {bucketName: photos, objectBucketName: obc-team-victim}`), shows(addressOf(obc), "!photos")},
		"store removed":      {create(obc), remove(objectstoretest.Store())},
		"relinked during deletion": {create(obc), callAs(keysOf(obc), "PUT /photos/cat data"), objectstoretest.Do("race", func(_ context.Context, f *objectstoretest.Fixture) error {
			// The bucket changes its owner between the listing of its objects and the check that follows it.
			f.Intercept = func(r *http.Request) (err error) {
				if strings.HasSuffix(strings.Join(f.Requests, ","), "GET /photos,GET /admin/bucket") {
					_, err = f.Call(r.Context(), "", "PUT /admin/bucket?bucket=photos&uid=ann")
				}
				return err
			}
			return nil
		})},
	} {
		t.Run(name, func(t *testing.T) {
			fixture(t).Play(t, slices.Concat([]kittest.Act{call(asAdmin, addAnn)}, acts, []kittest.Act{
				keepFor("delete", "0s"),
				remove(obc),
				gone(obc),
				gone(recordOf(obc)),
				call(asAdmin, getPhotos),
			})...)
		})
	}
}

// The claims team/x-app and team-x/app both map to the ObjectBucket name obc-team-x-app. Each must get its own bucket and user.
func TestCollidingNames(t *testing.T) {
	first := newClaim("x-app", "delete", "photos")
	second := newClaim("app", "delete", "")
	second.Namespace = "team-x"
	second.Spec.GenerateBucketName = strings.Repeat("p", 40)
	fixture(t).Play(t,
		create(first),
		create(second),
		bound(second),
		shows(second, `"bucketName":"`+strings.Repeat("p", 26)+"-uid-"),
		callAs(keysOf(second), "PUT /photos/cat data", "AccessDenied"),
		remove(first),
		bound(second),
		gone(recordOf(first)),
		remove(second),
		gone(second),
		call(asAdmin, listUsers, "!obc-"),
	)
}

// A versioned bucket with a little more than two batches of objects is emptied in three requests, and is then deleted through
// S3.
func TestLargeBucketIsDeletedInBatches(t *testing.T) {
	f := fixture(t)
	obc := newClaim("app", "delete", "photos")
	f.Play(t,
		create(obc),
		callAs(keysOf(obc), "PUT /photos?versioning <VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>"),
	)
	bucket, err := f.RGW.Admin.GetBucketInfo(t.Context(), admin.Bucket{Bucket: "photos"})
	api, keyErr := asOwner(t.Context(), f.RGW, &bucket)
	for i := 0; i <= 2*purgeBatch && err == nil; i++ {
		// The first key needs escaping, and the second cannot be written in XML.
		key := fmt.Sprint([]string{"a+b %41&<", "control\x01", "plain"}[min(i, 2)], i)
		_, err = api.PutObject(t.Context(), &s3.PutObjectInput{Bucket: &bucket.Bucket, Key: &key})
	}
	if err := cmp.Or(err, keyErr); err != nil {
		t.Fatal(err)
	}
	f.Intercept = func(r *http.Request) error {
		if r.Method == http.MethodDelete && r.URL.Path == "/admin/bucket" {
			t.Error("the bucket was deleted through Admin Ops, which a secondary zone does not forward to the master")
		}
		if r.Method == http.MethodDelete && r.URL.Path == "/photos" {
			api, _ := asOwner(r.Context(), f.RGW, &bucket) // the claim's key is revoked; the listing shows an error
			if page, err := api.ListObjectVersions(r.Context(), &s3.ListObjectVersionsInput{Bucket: &bucket.Bucket}); err != nil || len(page.Versions)+len(page.DeleteMarkers) > 0 {
				t.Errorf("the listing before the bucket is deleted = %+v, %v, want it empty", page, err)
			}
		}
		return nil
	}
	f.Play(t,
		callAs(keysOf(obc), "DELETE /photos/marker"),
		remove(obc),
		gone(obc),
		purgeKept(),
		call(asAdmin, getPhotos, "NoSuchBucket"),
	)
	if n := strings.Count(strings.Join(f.Requests, ","), "POST /photos"); n != 3 {
		t.Errorf("%d batches, want 3", n)
	}
}

// The operator binds a claim only if its StorageClass has this operator's provisioner name, which depends on a setting. It
// leaves the other claims and their finalizers alone.
func TestProvisionerNames(t *testing.T) {
	for _, c := range []struct {
		provisioner, setting, value string
		ours                        bool
	}{
		{provisioner: "rook-ceph.ceph.rook.io/bucket", setting: "ROOK_DISABLE_OBJECT_BUCKET_CLAIM", value: "true", ours: false},
		{provisioner: "rook-ceph.ceph.rook.io/bucket", setting: "ROOK_OBC_PROVISIONER_NAME_PREFIX", value: "acme", ours: false},
		{provisioner: "acme.ceph.rook.io/bucket", setting: "ROOK_OBC_PROVISIONER_NAME_PREFIX", value: "acme", ours: true},
		{provisioner: "ceph.rook.io/bucket", setting: "ROOK_OBC_WATCH_OPERATOR_NAMESPACE", value: "false", ours: true},
		{provisioner: "ceph.rook.io/bucket"},
		{provisioner: "unwatched.ceph.rook.io/bucket"},
		{provisioner: "noobaa.io/obc"},
	} {
		t.Run(c.provisioner+c.value, func(t *testing.T) {
			f := fixture(t)
			class := newClass("custom")
			obc := newClaim("app", "custom", "photos")
			f.Settings, _ = settings.Parse(map[string]string{c.setting: c.value})
			class.Provisioner = c.provisioner
			obc.Finalizers = []string{bucketv1alpha1.Finalizer}
			f.Play(t, create(class), create(obc))
			if c.ours {
				f.Play(t, bound(obc))
				return
			}
			f.Play(t,
				remove(class),
				remove(obc),
				shows(obc, bucketv1alpha1.Finalizer, "!conditions"),
				objectstoretest.Untouched(),
			)
		})
	}
}

// Early releases of Rook had no namespace in the provisioner's name, and named it in a parameter instead.
func TestEarlyProvisionerName(t *testing.T) {
	class := newClass("early")
	class.Provisioner = "ceph.rook.io/bucket"
	class.Parameters["objectStoreNamespace"] = childtest.Namespace
	obc := newClaim("app", "early", "photos")
	fixture(t).Play(t,
		create(class),
		create(obc),
		bound(obc),
	)
}

// boundByRook creates the objects of a claim as Rook leaves them. The user's key is ROOK.
func boundByRook(t *testing.T, f *objectstoretest.Fixture, obc *bucketClaim, state map[string]string) {
	ob := recordOf(obc)
	secret := objectstoretest.Secret(obc.Namespace, obc.Name, "AWS_ACCESS_KEY_ID", "ROOK", "AWS_SECRET_ACCESS_KEY", "s")
	for _, obj := range []kit.Object{obc, ob, secret} {
		obj.SetFinalizers([]string{bucketv1alpha1.Finalizer})
		obj.SetLabels(map[string]string{provisionerLabel: "rook-ceph.ceph.rook.io-bucket"})
	}
	obc.Spec.ObjectBucketName = ob.Name
	obc.Status.Phase = "Bound"
	ob.Status.Phase = "Bound"
	ob.Spec = bucketv1alpha1.ObjectBucketSpec{
		StorageClassName: obc.Spec.StorageClassName, ReclaimPolicy: new(corev1.PersistentVolumeReclaimDelete), AdditionalState: state,
		ClaimRef: &corev1.ObjectReference{Namespace: obc.Namespace, Name: obc.Name, UID: f.Restore(t, obc)},
		Endpoint: &bucketv1alpha1.Endpoint{BucketName: "photos", AdditionalConfig: obc.Spec.AdditionalConfig},
	}
	f.Restore(t, ob)
	f.Restore(t, secret)
}

// A claim that Rook has bound is adopted without any change in the gateway. Rook does not record whether the claim created its
// bucket, so each case checks whether deleting the claim deletes the bucket.
func TestAdoptClaim(t *testing.T) {
	const user = "ceph-user-AbCd1234"
	for name, c := range map[string]struct {
		// class is the StorageClass. Only "delete", "photos" and "videos" exist.
		class string
		// creator is the RGW user that owns the bucket.
		creator, bucketOwner string
		// storeUnknown means that the ObjectBucket names no store.
		storeUnknown bool
		// deleted is whether the bucket must go with the claim.
		deleted bool
	}{
		"created":                {class: "delete", creator: user, deleted: true},
		"created by early Rook":  {class: "delete", creator: user, storeUnknown: true, deleted: true},
		"created, class gone":    {class: "gone", creator: user, deleted: true},
		"with owner":             {class: "delete", creator: user, bucketOwner: user, deleted: true},
		"with owner, class gone": {class: "gone", creator: user, bucketOwner: user},
		"granted":                {class: "photos", creator: "ann"},
		"granted to its owner":   {class: "photos", creator: user, bucketOwner: user},
		"granted, class changed": {class: "videos", creator: user, bucketOwner: user},
		"granted, class gone":    {class: "gone", creator: "ann"},
	} {
		t.Run(name, func(t *testing.T) {
			f := fixture(t)
			videos := newClass("videos")
			videos.Parameters["bucketName"] = "videos"
			f.Restore(t, videos)
			obc := newClaim("app", c.class, "photos", "bucketOwner", c.bucketOwner, "maxObjects", "5", "bucketLifecycle", expire("rook", 9))
			f.Play(t,
				call(asAdmin, addAnn),
				call(asAdmin, "PUT /admin/user?display-name=u&access-key=ROOK&secret-key=s&uid="+user),
				call(asAdmin, "PUT /admin/user?key&access-key=BYHAND&secret-key=t&uid="+user),
				call(asAdmin, "PUT /admin/user?quota&quota-type=user&enabled=true&max-objects=5&max-size=-1&uid="+user),
				call(c.creator, "PUT /photos"),
				call(c.creator, "PUT /photos?policy "+allow("s3:GetObject", user)),
				call(c.creator, putRule("rook", "<Prefix>tmp/</Prefix>")),
			)
			state := map[string]string{"cephUser": user, "bucketOwner": c.bucketOwner}
			if !c.storeUnknown {
				state["objectStoreName"] = objectstoretest.StoreName
				state["objectStoreNamespace"] = childtest.Namespace
			}
			boundByRook(t, f, obc, state)
			f.Play(t,
				objectstoretest.Reachable(true),
				bound(obc),
				shows(keysOf(obc), "map[AWS_ACCESS_KEY_ID:ROOK AWS_SECRET_ACCESS_KEY:s]"),
				objectstoretest.Untouched(),
				remove(obc),
				gone(obc),
				gone(keysOf(obc)),
			)
			if bucket, err := f.RGW.Bucket(t.Context(), "photos"); err != nil || (bucket == nil) != c.deleted {
				t.Errorf("bucket %v, want deleted=%t: %v", bucket, c.deleted, err)
			}
		})
	}
}

// The claim has two settings that the administrator does not allow. Rook has applied the lifecycle rule, and has only recorded
// the quota. Both stay as they are, until an edit makes them subject to the allowlist.
func TestAdoptClaimWithRestrictedKeys(t *testing.T) {
	const user = "ceph-user-AbCd1234"
	f := fixture(t)
	f.Settings.Claims.AllowedConfig = ""
	obc := newClaim("app", "delete", "photos", "bucketMaxSize", "1Gi", "bucketLifecycle", expire("rook", 9))
	f.Play(t,
		call(asAdmin, "PUT /admin/user?display-name=u&access-key=ROOK&secret-key=s&uid="+user),
		call(user, "PUT /photos"),
		call(user, putRule("rook", "<Prefix>tmp/</Prefix>")),
	)
	boundByRook(t, f, obc, map[string]string{"cephUser": user})
	f.Play(t,
		objectstoretest.Reachable(true),
		bound(obc),
		shows(obc, "stays as Rook left it"),
		objectstoretest.Untouched(),
		configure(obc, "bucketMaxSize", "2Gi"),
		shows(obc, "is not allowed here"),
	)
}

// classAt returns the StorageClass "legacy", which has the parameter "endpoint".
func classAt(store, endpoint string) *storagev1.StorageClass {
	class := newClass("legacy")
	class.Parameters = map[string]string{"objectStoreName": store, "endpoint": endpoint}
	return class
}

// onlyAt fails the test on any request that is not for url. It returns the Secret with the gateway's admin key, without
// creating it.
func onlyAt(t *testing.T, f *objectstoretest.Fixture, url string) kit.Object {
	if f.Gateway == nil {
		t.Skip("needs the fake gateway; TestObjectTenants in lab/e2e covers the real one")
	}
	f.Intercept = func(r *http.Request) error {
		if !strings.HasPrefix(r.URL.String(), url+"/") {
			t.Errorf("a request went to %s, want %s", r.URL.Host, url)
		}
		return nil
	}
	return objectstoretest.Secret(childtest.Namespace, objectstore.AdminUser, "accessKey", "admin", "secretKey", "canary\n")
}

// Applications always get the StorageClass's endpoint, 127.0.0.1:2. The table has the URL that the operator itself must use for
// each spec of the store: a local store is reached directly, and an external one at that endpoint.
func TestEndpointOfAStore(t *testing.T) {
	for url, spec := range map[string]string{
		"http://127.0.0.1:1":  "{}",
		"http://127.0.0.1:2":  "{gateway: {port: 1, externalRgwEndpoints: [{ip: 127.0.0.1}]}}",
		"https://127.0.0.1:2": "{gateway: {securePort: 2, externalRgwEndpoints: [{ip: 127.0.0.2}]}}",
	} {
		f := fixture(t)
		obc := newClaim("app", "legacy", "photos")
		onlyAt(t, f, url)
		f.Play(t,
			change(objectstoretest.Store(), "spec: "+spec),
			create(classAt(objectstoretest.StoreName, "127.0.0.1:2")),
			create(obc),
			bound(obc),
			shows(addressOf(obc), `"BUCKET_HOST":"127.0.0.1"`, `"BUCKET_PORT":"2"`),
			remove(obc),
			gone(obc),
			call(asAdmin, getPhotos, "NoSuchBucket"),
		)
	}
}

func TestEndpointWithoutAStore(t *testing.T) {
	for _, store := range []string{"", "absent"} {
		f := fixture(t)
		obc := newClaim("app", "legacy", "photos")
		class := classAt(store, "[::1]:2")
		key := onlyAt(t, f, "http://[::1]:2")
		f.Play(t,
			// The claim waits for a valid endpoint, and then for the admin key.
			create(classAt(store, "rgw/path:80")),
			create(obc),
			expect(obc, "Ready", kit.ReasonInvalidSpec, "is not host:port"),
			remove(class),
			create(class),
			expect(obc, "Ready", objectstore.ReasonNotReady, "Secret rook-ceph/"+objectstore.AdminUser),
			create(key),
			bound(obc),
			callAs(keysOf(obc), "PUT /photos/cat data"),

			// A class that is recreated for another gateway does not move the claim.
			remove(class),
			create(classAt(objectstoretest.StoreName, "127.0.0.1:3")),
			shows(addressOf(obc), `"BUCKET_HOST":"::1"`, `"BUCKET_PORT":"2"`),

			// The deletion needs the admin key, but not the class.
			remove(class),
			remove(key),
			remove(obc),
			expect(obc, deletion, objectstore.ReasonNotReady),
			call(asAdmin, getPhotos),
			create(key),
			gone(obc),
			purgeKept(),
			call(asAdmin, getPhotos, "NoSuchBucket"),
		)
	}
}

// Rook has bound the claim at port 2, and its class now says port 3. The operator goes on using port 2.
func TestAdoptedClaimKeepsItsEndpoint(t *testing.T) {
	const user = "ceph-user-AbCd1234"
	f := fixture(t)
	obc := newClaim("app", "legacy", "photos")
	f.Play(t,
		create(onlyAt(t, f, "http://127.0.0.1:2")),
		create(classAt("", "127.0.0.1:3")),
		call(asAdmin, "PUT /admin/user?display-name=u&access-key=ROOK&secret-key=s&uid="+user),
		call(user, "PUT /photos"),
	)
	boundByRook(t, f, obc, map[string]string{"cephUser": user})
	f.Play(t,
		change(recordOf(obc), "spec: {endpoint: {bucketHost: 127.0.0.1, bucketPort: 2}}"),
		bound(obc),
		shows(keysOf(obc), "AWS_ACCESS_KEY_ID:ROOK"),
		objectstoretest.Untouched(),
		remove(obc),
		gone(obc),
		call(asAdmin, getPhotos, "NoSuchBucket"),
	)
}

// The granted bucket is deleted, and another claim creates one of the same name. The grant must not extend to it.
func TestGrantEndsWithItsBucket(t *testing.T) {
	guest := newClaim("guest", "photos", "")
	next := newClaim("next", "delete", "photos")
	fixture(t).Play(t,
		call(asAdmin, addAnn),
		call("ann", "PUT /photos"),
		create(guest),
		bound(guest),
		remove(newClass("photos")),
		call(asAdmin, "DELETE /admin/bucket?bucket=photos"),
		create(next),
		callAs(keysOf(next), "PUT /photos/cat data"),
		callAs(keysOf(guest), "GET /photos/cat", "AccessDenied"),
		expect(guest, "Ready", ReasonNotOwned),
		remove(next),
		gone(next),
	)
}

// The grant names another store, but has the bucket's marker. It still blocks the deletion of the bucket.
func TestSharerInAnotherStoreOfTheRealm(t *testing.T) {
	owner := newClaim("owner", "delete", "photos")
	guest := newClaim("guest", "photos", "")
	fixture(t).Play(t,
		create(owner),
		create(guest),
		change(recordOf(guest), `spec: {additionalState: {objectStoreName: second}}`),
		remove(owner),
		purgeKept(),
		recordReports(kit.ReasonHasDependents, "team/guest"),
		call(asAdmin, getPhotos),
	)
}

func TestUnreadableRecordMayShareTheBucket(t *testing.T) {
	owner := newClaim("owner", "delete", "photos")
	guest := newClaim("guest", "photos", "")
	damage := change(recordOf(guest), `{metadata: {annotations: {`+names.UnreadableAnnotation+`: x}}, spec: {additionalState: null}}`)
	deleteOwner := childtest.Together(remove(owner), childtest.ReconcileFor(8))
	deleteOwner.ReadOnly = true // the error is retried, so the controller never becomes idle
	fixture(t).Play(t,
		create(owner),
		create(guest),
		damage,
		deleteOwner,
		expect(owner, deletion, kit.ReasonFailed, "obc-team-guest is invalid"),
		call(asAdmin, getPhotos),
		change(recordOf(guest), `metadata: {annotations: null}`),
		gone(owner),
	)
}

// During the overlap, the claim's Secret must already have the new key of its bucketOwner. A pod that starts then still works
// after the old key is revoked.
func TestClaimFollowsRotationOfItsOwner(t *testing.T) {
	obc := newClaim("app", "delete", "photos", "bucketOwner", "ann")
	pod := objectstoretest.Secret("team", "pod")
	ann := &cephv1.CephObjectStoreUser{Namespace: childtest.Namespace, Name: "ann"}
	ann.Spec.Store = objectstoretest.StoreName
	fixtureWith(t, objectuser.Define).Play(t,
		create(ann),
		create(obc),
		bound(obc),
		change(ann, `{metadata: {annotations: {`+names.RotateKeyAnnotation+`: a}}, spec: {keyOverlap: 24h}}`),
		objectstoretest.Copy(keysOf(obc), pod),
		change(ann, `spec: {keyOverlap: 0s}`),
		callAs(pod, "PUT /photos/cat data"),
	)
}

func TestDeletedSecretAndConfigMapReturn(t *testing.T) {
	obc := newClaim("app", "delete", "photos")
	fixture(t).Play(t,
		create(obc),
		callAs(keysOf(obc), "PUT /photos/cat data"),
		remove(keysOf(obc)),
		remove(addressOf(obc)),
		shows(keysOf(obc), "!deletionTimestamp"),
		shows(addressOf(obc), "!deletionTimestamp"),
		callAs(keysOf(obc), "GET /photos/cat", "data"),
	)
}

// After a restore, the ObjectBucket has the UID of an earlier claim. The new claim is refused until an administrator removes
// that UID.
func TestRestoredClaim(t *testing.T) {
	obc := newClaim("app", "delete", "photos")
	fixture(t).Play(t,
		create(obc),
		callAs(keysOf(obc), "PUT /photos/cat data"),
		change(recordOf(obc), `spec: {claimRef: {uid: earlier}}`),
		remove(obc),
		gone(obc),
		create(obc),
		expect(obc, "Ready", child.ReasonConflict, `kubectl patch objectbucket obc-team-app --type=merge -p '{"spec":{"claimRef":{"uid":null}}}'`),
		gone(keysOf(obc)),
		change(recordOf(obc), `spec: {claimRef: {uid: null}}`),
		bound(obc),
		callAs(keysOf(obc), "GET /photos/cat", "data"),
	)
}

func TestObjectLockBlocksDeletion(t *testing.T) {
	f := fixture(t)
	obc := newClaim("app", "delete", "photos")
	if f.Reef {
		t.Skip("Ceph 18 cannot enable object lock on an existing bucket")
	}
	f.Play(t, create(obc))
	if f.Gateway != nil {
		f.Gateway.Extensions = append(f.Gateway.Extensions, func(r rgwtest.Request) *rgwtest.Response {
			if r.Query.Has("delete") || r.Query.Has("object-lock") {
				return rgwtest.OK("<DeleteResult><Error><Key>cat</Key><Code>AccessDenied</Code></Error></DeleteResult>")
			}
			return nil
		})
	}
	f.Play(t,
		callAs(keysOf(obc), "PUT /photos?versioning <VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>"),
		callAs(keysOf(obc), "PUT /photos?object-lock <ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled>"+
			"<Rule><DefaultRetention><Mode>GOVERNANCE</Mode><Days>1</Days></DefaultRetention></Rule></ObjectLockConfiguration>"),
		callAs(keysOf(obc), "PUT /photos/cat data"),
	)

	// The purge is retried for ever, so no scenario would end.
	purge := childtest.Together(purgeKept(), childtest.ReconcileFor(3))
	purge.ReadOnly = true
	reported := recordReports(kit.ReasonFailed, "object lock")
	reported.ReadOnly = true
	f.Play(t,
		remove(obc),
		gone(obc),
		purge,
		reported,
		retainKept(),
		nothingIsKept(),
		call(asAdmin, getPhotos, `"num_objects":1`),
	)
}
