package attach

import (
	"testing"

	"k8s.io/apimachinery/pkg/types"

	bucketv1alpha1 "github.com/castellan-storage/castellan/api/objectbucket/v1alpha1"
)

func bucketClaim(key string) (c bucketv1alpha1.ObjectBucketClaim) {
	c.Namespace = keyOf(key).Namespace
	c.Name = keyOf(key).Name
	c.Spec.StorageClassName = "buckets"
	return c
}

// Each case starts from the bucket b1 in store s and its pending claim shop/files, and expects the outline of the plan.
func TestPlanBuckets(t *testing.T) {
	store := keyOf("ceph/s")
	// addBucket adds a bucket whose user was generated for a claim, which is given as "namespace-name".
	addBucket := func(b *Buckets, name, claim string) {
		b.Found = append(b.Found, Bucket{Name: name, Owner: "obc-" + claim + "-" + uuidStem + "1", Store: store})
	}
	chooseBucket := func(b *Buckets, name, claim string) { b.Attach = map[string]types.NamespacedName{name: keyOf(claim)} }
	// apply creates the planned ObjectBucket, as an earlier run would have.
	apply := func(b *Buckets) {
		plan, _ := b.Plan()
		b.ObjectBuckets = append(b.ObjectBuckets, *plan.Create[0].(*bucketv1alpha1.ObjectBucket))
		b.Attach = nil
	}
	const generatedName = "files-" + uuidStem + "7"
	const attached = "attach shop/files s/b1; create obc-shop-files"
	const held = "undecided shop/files s/b1; hold shop/files"

	for _, tc := range []struct {
		name   string
		change func(*Buckets)
		want   string
	}{
		{name: "a pending claim", change: func(*Buckets) {}, want: attached},
		{name: "no claim yet", change: func(b *Buckets) { b.Claims = nil }, want: "undecided shop/files s/b1"},
		{name: "as recorded", change: func(b *Buckets) { b.Claims = nil; b.AsRecorded = true }, want: "reserve shop/files s/b1; create obc-shop-files"},
		{name: "a renamed claim", change: func(b *Buckets) { b.Claims[0].Name = "docs" }, want: "undecided shop/files s/b1; hold shop/docs"},
		{name: "an unrelated claim", change: func(b *Buckets) { b.Claims[0] = bucketClaim("web/logs") }, want: "undecided shop/files s/b1; new, empty web/logs"},
		{name: "no class yet", change: func(b *Buckets) { b.Stores = nil }, want: held},
		{name: "a class of another store", change: func(b *Buckets) { b.Stores["other"] = keyOf("ceph/t"); b.Claims[0].Spec.StorageClassName = "other" }, want: held},
		{name: "the claim names another bucket", change: func(b *Buckets) { b.Claims[0].Spec.BucketName = "new" }, want: "undecided shop/files s/b1; new, empty shop/files"},
		{name: "the restore has ended", change: func(b *Buckets) { b.Provisioning = true }, want: "undecided shop/files s/b1"},

		// The users of all releases.
		{name: "a user without a UID", change: func(b *Buckets) { b.Found[0].Owner = "obc-shop-files" }, want: attached},
		{name: "a random user", change: func(b *Buckets) { b.Found[0].Owner = "ceph-user-AbCdEfGh" }, want: "undecided ?/? s/b1; hold shop/files"},
		{name: "a random user is chosen", change: func(b *Buckets) { b.Found[0].Owner = "ceph-user-AbCdEfGh"; chooseBucket(b, "b1", "shop/files") }, want: attached},
		{name: "a user's own bucket", change: func(b *Buckets) { b.Found[0].Owner = "alice" }, want: "new, empty shop/files"},
		{
			name: "a claim with a bucketOwner", change: func(b *Buckets) { b.Found[0].Name = generatedName; b.Found[0].Owner = "alice" },
			want: "undecided ?/? s/" + generatedName + "; hold shop/files",
		},
		{name: "a claim with a bucketOwner that names its bucket", want: "", change: func(b *Buckets) {
			b.Found[0] = Bucket{Name: generatedName, Owner: "alice", Store: store}
			b.Claims[0].Spec.BucketName = generatedName
			b.Claims[0].Spec.AdditionalConfig = map[string]string{"bucketOwner": "alice"}
		}},
		{name: "two namespaces fit", want: "undecided my/shop-files,my-shop/files s/b1; hold my-shop/files", change: func(b *Buckets) {
			b.Found = nil
			addBucket(b, "b1", "my-shop-files")
			b.Claims[0].Namespace = "my-shop"
		}},

		// Another bucket could be the claim's.
		{name: "two buckets", change: func(b *Buckets) { addBucket(b, "b0", "shop-files") }, want: "undecided shop/files s/b0; " + held},
		{name: "the bucket of a renamed claim", change: func(b *Buckets) { addBucket(b, "b0", "shop-old") }, want: "undecided shop/old s/b0; " + held},
		{name: "the other is skipped", change: func(b *Buckets) { addBucket(b, "b0", "shop-files"); b.Skip = []string{"s/b0"} }, want: held},
		{name: "the other was attached elsewhere", change: func(b *Buckets) { addBucket(b, "b0", "shop-files"); chooseBucket(b, "b0", "shop/peek"); apply(b) }, want: held},
		{
			name: "one of them is chosen", change: func(b *Buckets) { addBucket(b, "b2", "shop-files"); chooseBucket(b, "b1", "shop/files") },
			want: "attach shop/files s/b1; undecided shop/files s/b2; create obc-shop-files",
		},

		{name: "a second run", change: apply, want: ""},
		{name: "chosen for another claim since", change: func(b *Buckets) { apply(b); chooseBucket(b, "b1", "web/files") }, want: "the bucket b1 already has the ObjectBucket obc-shop-files"},
	} {
		b := Buckets{Claims: []bucketv1alpha1.ObjectBucketClaim{bucketClaim("shop/files")}, Stores: map[string]types.NamespacedName{"buckets": store}}
		addBucket(&b, "b1", "shop-files")
		tc.change(&b)
		if got := outline(b.Plan()); got != tc.want {
			t.Errorf("%s:\n got %s\nwant %s", tc.name, got, tc.want)
		}
	}
}
