package notification

import (
	"testing"

	"github.com/castellan-storage/castellan/internal/objectstore"
	"github.com/castellan-storage/castellan/internal/testing/childtest"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
	"github.com/castellan-storage/castellan/internal/testing/objectstoretest"
)

// The gateway of a secondary zone forwards a deletion to the master, so what it deletes is gone in every zone.
func TestDeletionInASecondaryZone(t *testing.T) {
	topic := newTopic("first", hook)
	unused := newTopic("unused", hook)
	notification := newNotification(`topic: first`)

	prune := childtest.Together(childtest.Delete(notification), childtest.Delete(topic), childtest.Delete(unused))
	wait := childtest.Together(
		childtest.Expect(notification, blocked, objectstore.ReasonSharedWithZones),
		childtest.Expect(unused, blocked, objectstore.ReasonSharedWithZones),
	)
	confirm := childtest.Together(
		objectstoretest.DeleteInAllZones(notification), objectstoretest.DeleteInAllZones(topic), objectstoretest.DeleteInAllZones(unused),
	)
	leave := objectstoretest.LeaveRealm()
	stay := childtest.Together(bucketHas("photos", "images"), topicHas("first", "!<nil>"), topicHas("unused", "!<nil>"))
	areDeleted := childtest.Together(bucketHas("photos", "!images"), noTopic("first"), noTopic("unused"))

	for name, acts := range map[string][]kittest.Act{
		"pruned before their store": {prune, wait, leave, stay},
		"pruned after their store":  {leave, prune, stay},
		"meant for all zones":       {prune, wait, confirm, areDeleted},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t)
			f.Play(t,
				objectstoretest.BecomeSecondary(),
				ownedBucket("photos"),
				labelClaim("photos", notification.Name),
				childtest.Create(topic),
				childtest.Create(unused),
				childtest.Create(notification),
			)
			f.Play(t, acts...)
			f.Play(t, childtest.Gone(notification), childtest.Gone(topic), childtest.Gone(unused))
		})
	}
}
