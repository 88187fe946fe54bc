package claim

import (
	"slices"
	"testing"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	bucketv1alpha1 "github.com/castellan-storage/castellan/api/objectbucket/v1alpha1"
	"github.com/castellan-storage/castellan/internal/access/child"
	"github.com/castellan-storage/castellan/internal/recovery/backup"
	"github.com/castellan-storage/castellan/internal/recovery/restore/plan"
)

// A namespace was deleted by force, and its name given to another team. Their claim has the name of an earlier claim, and is
// refused the earlier bucket until an administrator decides. A backup and restore must not lift that refusal.
func TestRestoreGivesNoBucketToARefusedClaim(t *testing.T) {
	f := fixture(t)
	earlier := newClaim("app", "delete", "photos")
	later := newClaim("app", "delete", "")
	later.Spec.GenerateBucketName = "mine"
	f.Play(t,
		create(earlier),
		callAs(keysOf(earlier), "PUT /photos/cat private"),
		change(recordOf(earlier), `spec: {claimRef: {uid: earlier}}`),
		remove(earlier),
		gone(earlier), // as in TestRestoredClaim
		create(later),
		expect(later, "Ready", child.ReasonConflict, "earlier claim"),
		gone(keysOf(later)),
	)

	// Back up the earlier ObjectBucket and the later claim, and delete both.
	archive := &backup.Archive{}
	for kind, obj := range map[string]client.Object{"ObjectBucket": recordOf(earlier), "ObjectBucketClaim": later} {
		saved := &unstructured.Unstructured{}
		saved.SetGroupVersionKind(bucketv1alpha1.SchemeGroupVersion.WithKind(kind))
		if err := f.Client.Get(t.Context(), client.ObjectKeyFromObject(obj), saved); err != nil {
			t.Fatal(err)
		}
		archive.Objects = append(archive.Objects, saved.DeepCopy())
		saved.SetFinalizers(nil)
		if f.Client.Update(t.Context(), saved) != nil || f.Client.Delete(t.Context(), saved) != nil {
			t.Fatal("cannot remove the ", kind)
		}
	}

	// Restore them with new UIDs.
	groups, err := (&plan.Plan{Archive: archive}).Objects()
	if err != nil {
		t.Fatal(err)
	}
	for _, restored := range slices.Concat(groups...) {
		restored.SetUID("")
		f.Restore(t, restored)
	}

	// The label only triggers a reconcile. The later claim must still have no Secret.
	f.Play(t, change(later, `metadata: {labels: {restored: "true"}}`))
	if keys := keysOf(later); f.Client.Get(t.Context(), client.ObjectKeyFromObject(keys), keys) == nil {
		f.Play(t, callAs(keysOf(later), "GET /photos/cat", "private"))
		t.Error("the later claim has the keys of the earlier one's bucket, and has read its objects")
	}
}
