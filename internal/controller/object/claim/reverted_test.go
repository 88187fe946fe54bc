package claim

import (
	"testing"

	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/testing/childtest"
	"github.com/castellan-storage/castellan/internal/testing/objectstoretest"
)

// A claim is renamed in Git, the new claim cannot be bound, and the user reverts the commit, as the guides say. The revert
// prunes the new claim, and cannot create the old one, which is still being deleted. A few reconciles later, the objects must
// still be there.
func TestRevertOfAFailedRenameKeepsTheBucket(t *testing.T) {
	for name, renamed := range map[string]*bucketClaim{
		"the class does not exist": newClaim("pictures", "typo", "photos"),
		"a setting is invalid":     newClaim("pictures", "delete", "photos", "maxSize", "lots"),
	} {
		t.Run(name, func(t *testing.T) {
			obc := newClaim("app", "delete", "photos")
			revert := childtest.Together(remove(renamed), childtest.ReconcileFor(5), call(asAdmin, getPhotos, `"num_objects":1`))
			fixture(t).Play(t,
				create(obc),
				callAs(keysOf(obc), "PUT /photos/cat data"),
				create(renamed),
				remove(obc),
				expect(obc, deletion, kit.ReasonHasDependents, "team/pictures"),
				call(asAdmin, getPhotos, `"num_objects":1`),
				revert,
			)
		})
	}
}

// Deleting the CRDs deletes a claim and its ObjectBucket together. As docs/reference/deletion.md promises, the application's
// key keeps working.
func TestClaimKeepsServingWhenTheCRDsAreDeleted(t *testing.T) {
	for name, class := range map[string]string{"control: Delete": "delete", "Retain": "retain"} {
		t.Run(name, func(t *testing.T) {
			obc := newClaim("app", class, "photos")
			application := objectstoretest.Secret("team", "application")
			fixture(t).Play(t,
				create(obc),
				callAs(keysOf(obc), "PUT /photos/cat data"),
				objectstoretest.Copy(keysOf(obc), application),
				childtest.Together(remove(obc), remove(recordOf(obc))),
				callAs(application, "GET /photos/cat", "data"),
			)
		})
	}
}

// The request for a rotation is on the old claim, and its progress is on the old claim's Secret. A rename loses both, and must
// still revoke the old key.
func TestRenameDuringARotationRevokesTheOldKey(t *testing.T) {
	obc := newClaim("app", "delete", "photos")
	renamed := newClaim("pictures", "delete", "photos")
	renamed.Spec.KeyOverlap = "0s"
	leaked := objectstoretest.Secret("team", "leaked")
	fixture(t).Play(t,
		create(obc),
		callAs(keysOf(obc), "PUT /photos/cat data"),
		objectstoretest.Copy(keysOf(obc), leaked),
		change(obc, `{metadata: {annotations: {`+names.RotateKeyAnnotation+`: a}}, spec: {keyOverlap: 1000h}}`),
		create(renamed),
		remove(obc),
		gone(obc),
		bound(renamed),
		callAs(leaked, "GET /photos/cat", "InvalidAccessKeyId"),
	)
}
