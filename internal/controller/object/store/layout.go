package store

import (
	"context"
	"errors"
	"fmt"
	"time"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/rgw"
	"github.com/castellan-storage/castellan/internal/controller/object/store/spec"
	"github.com/castellan-storage/castellan/internal/kit"
)

// This file reads a zone's configuration, and guards changes of its layout, which is where the zone keeps its data in shared
// pools. A location is a pool, or a RADOS namespace in a pool.

// readRealm reads the realm, zone group, zone and period into s.realm, unless it is set. The subprocesses run only if the root
// pool has changed since the last reconcile, for example by a commit in another cluster.
func (s *storage) readRealm(ctx context.Context, commander ceph.Commander) error {
	if s.realm != nil {
		return nil
	}

	s.realm = &rgw.State{}
	if !s.poolExists(rgw.RootPool) {
		return nil
	}

	version, err := rgw.Version(ctx, commander)
	if err != nil {
		return err
	}
	*s.realm, err = kit.Memo(ctx, "realm", []any{s.site, version}, func() (rgw.State, error) { return s.site.Read(ctx, rgw.Tool(commander)) })
	return err
}

// withCommitEvent adds an event to the commit of a period.
func (s storage) withCommitEvent(commit kit.Action) kit.Action {
	return kit.WithEvent{Then: commit, Event: kit.Event{Reason: "PeriodCommitted", Message: "committed the configuration of realm " + s.site.Realm}}
}

func (s storage) layout() spec.Layout {
	return spec.Layout{Zone: s.site.Zone, Shared: &s.want.SharedPools}
}

// scan lists up to limit objects of a location. To list an empty namespace, the OSDs read the whole pool, and they keep
// reading after the client has timed out. A scan of a namespace that times out is therefore retried rarely.
func scan(ctx context.Context, commander ceph.Commander, at rgw.Location, limit int) ([]ceph.Object, error) {
	objects, err := at.List(ctx, commander, limit)
	if ceph.Unreachable(err) && at.Namespace() != "" {
		err = kit.Waiting(kit.Wait{Reason: ReasonScanTimeout, Severity: cephv1.Blocked, For: 30 * time.Minute,
			Message: fmt.Sprintf("cannot list %s: the pool is very large or has inactive PGs", at),
			Remedy:  advice.Do("keep the placement or storage class; to delete the store, set spec.sharedPools.preserveRadosNamespaceDataOnDelete")})
	}
	return objects, err
}

// nonEmptyLocations returns the locations that hold objects.
func (s storage) nonEmptyLocations(ctx context.Context, commander ceph.Commander, locations []rgw.Location) (names []string, err error) {
	for _, location := range locations {
		if !s.poolExists(location.Pool()) {
			continue
		}

		objects, err := scan(ctx, commander, location, 1)
		if err != nil {
			return nil, err
		}
		if len(objects) > 0 {
			names = append(names, string(location))
		}
	}
	return names, nil
}

// observeDroppedPlacements looks for objects in the placements and storage classes that the spec has dropped. inUse means that
// the zone may hold data.
func (s *storage) observeDroppedPlacements(ctx context.Context, commander ceph.Commander, inUse bool) (err error) {
	_, dropped, _ := s.layout().EditZone(s.realm.Zone, inUse, s.poolExists) // editZone reports the error
	s.droppedWithObjects, err = s.nonEmptyLocations(ctx, commander, dropped)
	if waiting, ok := errors.AsType[*kit.WaitError](err); ok {
		s.scanWait = &waiting.Wait
		err = nil
	}
	return err
}

// editZone returns the zone with the desired layout, or a plan that refuses it.
func (s storage) editZone(inUse bool) (rgw.Document, kit.Plan) {
	zone, _, err := s.layout().EditZone(s.realm.Zone, inUse, s.poolExists)
	if len(s.droppedWithObjects) > 0 {
		return nil, invalidSpec("spec.sharedPools.poolPlacements: a removed placement or storage class still has objects in " +
			kit.Few(s.droppedWithObjects) + "; restore it until they are deleted")
	}
	return zone, kit.Plan{Err: err, Wait: s.scanWait}
}
