package guard

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/view"
	"github.com/castellan-storage/castellan/internal/kit"
)

// readOSDMap sets l.ceph and l.osdMap. It fails if another cluster answers at the mons' addresses, because
// every OSD would seem to be gone from that cluster's map.
func (l *live) readOSDMap(ctx context.Context) error {
	stored, err := l.access.Read(ctx, l.cluster.Namespace)
	if err != nil {
		return err
	}
	if !stored.HasMons() {
		return errors.New("the cluster's mons are not known")
	}

	l.ceph = stored.Ceph
	l.osdMap, err = cephosd.New(l.ceph).Dump(ctx)
	if err != nil {
		return fmt.Errorf("reading the OSD map: %w", err)
	}
	if l.osdMap.FSID != stored.Identity.FSID {
		return fmt.Errorf("the OSD map belongs to cluster %s", l.osdMap.FSID)
	}
	return nil
}

// osdCondition is a condition on the OSD's entry in the OSD map. Its name says what is required. Its value is the message for
// when the condition is NOT met, and so says the opposite.
type osdCondition string

const (
	intact    osdCondition = "no longer has the old uuid" // commands take an id, which may have been reused
	theNewOne osdCondition = "no longer has the new uuid"
	recreated osdCondition = "has no new disk"
	uuidGone  osdCondition = "has a uuid that is still in the OSD map"
	out       osdCondition = "is in"
	down      osdCondition = "is up"
	neverRan  osdCondition = "has been started"
	destroyed osdCondition = "is not destroyed"
	vacant    osdCondition = "is not destroyed or purged"
)

// osdIs returns the check that reads the OSD map and requires all the conditions. Later checks use the map that it has read.
func osdIs(conditions ...osdCondition) check {
	return func(ctx context.Context, target *live) error {
		if err := target.readOSDMap(ctx); err != nil {
			return err
		}

		osd, exists := target.osdMap.Find(target.ID)
		alive := exists && !osd.Destroyed()
		holds := map[osdCondition]bool{
			intact:    alive && osd.UUID == target.UUID,
			theNewOne: alive && osd.UUID == target.NewUUID,
			recreated: alive && osd.UUID != target.UUID,
			uuidGone:  !slices.ContainsFunc(target.osdMap.OSDs, func(other cephosd.OSD) bool { return other.UUID == target.UUID }),
			out:       !bool(osd.In),
			down:      !bool(osd.Up),
			neverRan:  osd.New(),
			destroyed: osd.Destroyed(),
			vacant:    !alive,
		}

		for _, required := range conditions {
			if !holds[required] {
				return unmet("osd.%d %s", target.ID, required)
			}
		}
		return nil
	}
}

// notSafe returns the wait of a check that cannot rule out a loss of data.
func notSafe(format string, args ...any) error {
	return kit.Waiting(kit.Wait{Reason: "NotSafeToDestroy", Message: fmt.Sprintf(format, args...), For: time.Second})
}

// checkSafety asks Ceph whether the OSD is down and safe to destroy. With orEmpty, it is enough that the OSD map
// proves it to have no data.
func checkSafety(ctx context.Context, target *live, orEmpty bool) error {
	answer, err := cephosd.New(target.ceph).Safety(ctx, target.ID)
	if err != nil {
		return fmt.Errorf("checking whether osd.%d is safe to destroy: %w", target.ID, err)
	}

	osd, _ := target.osdMap.Find(target.ID)
	reportedSafe := answer.Exists && answer.Safe
	provenEmpty := orEmpty && view.NoData(osd, savedOn(target.deployment, target.ID).LastBoot, answer)
	harmless := reportedSafe || provenEmpty
	if answer.Up || !harmless {
		return notSafe("osd.%d is not safe to destroy: %s", target.ID, answer.Why)
	}
	return nil
}

// safeOrEmpty checks an OSD that is not expected to hold data. It must follow osdIs.
func safeOrEmpty(ctx context.Context, target *live) error {
	const orEmpty = true
	return checkSafety(ctx, target, orEmpty)
}

// safeWithSet checks that the OSD is safe to destroy, also together with the rest of its set. Only
// this OSD's answer counts: an unsafe sibling may be dead, and is not waited for. It must follow osdIs.
func safeWithSet(ctx context.Context, target *live) error {
	const orEmpty = false
	if err := checkSafety(ctx, target, orEmpty); err != nil {
		return err
	}
	if target.Set == nil {
		return nil
	}

	// OSDs that are each safe to destroy can together hold the last copies, so Ceph is asked about all of them at once.
	var ids []int
	for _, member := range target.intactMembers() {
		ids = append(ids, member.ID)
	}
	answer, err := cephosd.New(target.ceph).SafeToDestroy(ctx, ids...)
	if err != nil {
		return fmt.Errorf("checking whether the whole set is safe to destroy: %w", err)
	}
	if !answer.IsSafe(target.ID) {
		return notSafe("osd.%d is not safe to destroy together with its set", target.ID)
	}
	return nil
}
