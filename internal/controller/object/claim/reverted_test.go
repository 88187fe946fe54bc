package claim

import (
	"testing"

	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/testing/objectstoretest"
)

// A claim is renamed in Git, the new claim cannot be bound, and the user reverts the commit, as the guides say.
func TestRevertOfAFailedRenameKeepsTheBucket(t *testing.T) {
	for name, renamed := range map[string]*bucketClaim{
		"the class does not exist": newClaim("pictures", "typo", "photos"),
		"a setting is invalid":     newClaim("pictures", "delete", "photos", "maxSize", "lots"),
	} {
		t.Run(name, func(t *testing.T) {
			obc := newClaim("app", "delete", "photos")
			fixture(t).Play(t,
				create(obc),
				callAs(keysOf(obc), "PUT /photos/cat data"),
				create(renamed),
				remove(obc),
				call(asAdmin, getPhotos, `"num_objects":1`),
				remove(renamed),
				call(asAdmin, getPhotos, `"num_objects":1`),
				create(obc),
				callAs(keysOf(obc), "GET /photos/cat", "data"),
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
