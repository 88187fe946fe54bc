package user

import (
	"net/url"
	"testing"

	corev1 "k8s.io/api/core/v1"

	bucketv1alpha1 "github.com/castellan-storage/castellan/api/objectbucket/v1alpha1"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/storage/bucketnames"
	"github.com/castellan-storage/castellan/internal/testing/objectstoretest"
)

// A CephObjectStoreUser is moved to another namespace. The new object gets the RGW user only when an administrator hands it
// over, by setting its email address.
func TestMovedUserWaitsForTheHandover(t *testing.T) {
	old := newUser(ns, "ann", "")
	moved := newUser("team", "ann", "")
	stranger := newUser("stranger", "ann", "")
	advice := expect(moved, "Ready", "NameConflict", "--email="+markerEmail(moved))
	handOver := call(asAdmin, "POST /admin/user?uid=ann&email="+url.QueryEscape(markerEmail(moved)))
	allow := patch(store, `spec: {allowUsersInNamespaces: [team]}`)

	t.Run("with a bucket", func(t *testing.T) {
		fixture(t).Play(t,
			allow,
			create(old),
			callAs(secretOf(old), "PUT /photos"),
			create(moved),
			remove(old),
			expect(old, blocked, kit.ReasonHasDependents, "photos"),
			advice,
			gone(secretOf(moved)),
			handOver,
			gone(old),
			ready(moved),
			callAs(secretOf(moved), "DELETE /photos"),
		)
	})
	t.Run("without a bucket, and reverted", func(t *testing.T) {
		fixture(t).Play(t,
			allow,
			create(old),
			create(moved),
			remove(old),
			gone(old),
			advice,
			gone(secretOf(moved)),
			remove(moved),
			create(old),
			ready(old),
			callAs(secretOf(old), "GET /"),
		)
	})
	t.Run("to a namespace that the store does not allow", func(t *testing.T) {
		fixture(t).Play(t,
			allow,
			create(old),
			create(stranger),
			remove(old),
			gone(old),
			call(asAdmin, getAnn, "NoSuchUser"),
		)
	})
}

// Deleting a user is how a tenant revokes its key. Another tenant must not be able to prevent that.
func TestAnotherTenantCannotKeepAKeyAlive(t *testing.T) {
	victim := newUser("team", "backup", "")
	squatter := newUser("stranger", "backup", "")
	leaked := newSecret("team", "leaked")

	fixture(t).Play(t,
		patch(store, `spec: {allowUsersInNamespaces: ["*"]}`),
		create(victim),
		objectstoretest.Copy(secretOf(victim), leaked),
		create(squatter),
		remove(victim),
		callAs(leaked, "GET /", "InvalidAccessKeyId"),
		gone(secretOf(squatter)),
	)
}

func TestUserWaitsForTheClaimsWithItsKey(t *testing.T) {
	user := newUser(ns, "ann", "")
	record := &bucketv1alpha1.ObjectBucket{}
	record.Name = "obc-team-app"
	record.Spec.ClaimRef = &corev1.ObjectReference{Namespace: "team", Name: "app"}
	record.Spec.AdditionalState = map[string]string{bucketnames.StateUser: "ann", bucketnames.StateStoreName: store.Name, bucketnames.StateStoreNamespace: ns}

	fixture(t).Play(t,
		create(user),
		create(record),
		remove(user),
		expect(user, blocked, kit.ReasonHasDependents, "ObjectBucketClaim team/app"),
		remove(record),
		gone(user),
	)
}

// The new object has the account's name in spec.name, and takes the account over when the old object is deleted.
func TestRenamedAccountKeepsItsID(t *testing.T) {
	old := newAccount("team", teamID)
	renamed := newAccount("crew", "")
	renamed.Spec.Name = "team"

	withAccounts(t).Play(t,
		create(old),
		create(renamed),
		remove(old),
		gone(old),
		ready(renamed),
		shows(renamed, teamID),
		call(asAdmin, getTeam, `"name":"team"`),
	)
}
