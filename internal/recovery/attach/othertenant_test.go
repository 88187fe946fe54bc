package attach

import (
	"testing"

	"k8s.io/apimachinery/pkg/types"

	bucketv1alpha1 "github.com/castellan-storage/castellan/api/objectbucket/v1alpha1"
)

// The user of the claim shop-prod/files has the same name as that of a claim shop/prod-files. The other tenant must not get the
// bucket, even with --attach-as-recorded.
func TestBucketIsNotGivenToAnotherNamespace(t *testing.T) {
	own := bucketClaim("shop-prod/files")
	other := bucketClaim("shop/prod-files")
	for name, claims := range map[string][]bucketv1alpha1.ObjectBucketClaim{
		"control both namespaces exist":    {other, own},
		"control neither namespace exists": nil,
		"its own namespace is late":        {other},
	} {
		t.Run(name, func(t *testing.T) {
			store := keyOf("ceph/s")
			plan, err := Buckets{
				Found:  []Bucket{{Name: "files-1", Owner: "obc-shop-prod-files-" + uuidStem + "1", Store: store}},
				Stores: map[string]types.NamespacedName{"buckets": store}, Claims: claims, AsRecorded: true,
			}.Plan()
			if err != nil {
				t.Fatal(err)
			}

			// Without a UID in claimRef, a claim of that name binds without anyone's consent.
			for _, o := range plan.Create {
				if ref := o.(*bucketv1alpha1.ObjectBucket).Spec.ClaimRef; ref.Namespace != "shop-prod" && ref.UID == "" {
					t.Errorf("got the plan %q, want no ObjectBucket for a claim outside shop-prod", outline(plan, nil))
				}
			}
		})
	}
}
