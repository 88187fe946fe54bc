package user

import (
	"testing"

	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/objectstore"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
	"github.com/castellan-storage/castellan/internal/testing/objectstoretest"
)

// The gateway of a secondary zone forwards a deletion to the master, so what it deletes is gone in every zone.
func TestDeletionInASecondaryZone(t *testing.T) {
	user := newUser(ns, "ann", "")
	for kind, c := range map[string]struct {
		obj    kit.Object
		secret string
	}{
		"user":    {user, user.SecretName()},
		"account": {newAccount("team", teamID), rootSecret.Name},
	} {
		application := newSecret(ns, "application")
		keyWorks := callAs(application, "GET /")
		keyIsRevoked := callAs(application, "GET /", "InvalidAccessKeyId")
		waits := expect(c.obj, blocked, objectstore.ReasonSharedWithZones)
		leave := objectstoretest.LeaveRealm()
		confirm := objectstoretest.DeleteInAllZones(c.obj)

		for name, acts := range map[string][]kittest.Act{
			"pruned before its store":     {remove(c.obj), waits, leave, gone(c.obj), keyWorks},
			"pruned after its store":      {leave, remove(c.obj), gone(c.obj), keyWorks},
			"meant for all zones":         {remove(c.obj), waits, confirm, gone(c.obj), keyIsRevoked},
			"meant while the site leaves": {confirm, leave, remove(c.obj), gone(c.obj), keyIsRevoked},
		} {
			t.Run(kind+" "+name, func(t *testing.T) {
				f := withAccounts(t)
				f.Play(t, objectstoretest.BecomeSecondary(), create(c.obj), objectstoretest.Copy(newSecret(ns, c.secret), application))
				f.Play(t, acts...)
			})
		}
	}
}

func TestSecondaryZoneAdvisesNoDeletionOfBuckets(t *testing.T) {
	user := newUser(ns, "ann", "")
	fixture(t).Play(t,
		objectstoretest.BecomeSecondary(),
		create(user),
		callAs(secretOf(user), "PUT /photos"),
		remove(user),
		expect(user, blocked, objectstore.ReasonSharedWithZones),
		objectstoretest.DeleteInAllZones(user),
		expect(user, blocked, kit.ReasonHasDependents, "photos"),
	)
}
