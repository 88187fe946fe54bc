package store

import (
	"fmt"
	"testing"

	apimeta "k8s.io/apimachinery/pkg/api/meta"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	bucketv1alpha1 "github.com/castellan-storage/castellan/api/objectbucket/v1alpha1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/ceph/rgw"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/testing/decisiontest"
)

// realmOf returns a function that returns the realm "s" with the given zones, of which the first is the
// master. The local zone is "s".
func realmOf(zones ...string) func() *rgw.State {
	return func() *rgw.State {
		var members []any
		for _, name := range zones {
			members = append(members, map[string]any{"id": name, "name": name})
		}
		group := map[string]any{"id": "g", "name": "s", "realm_id": "realm", "master_zone": zones[0], "zones": members}
		placement := map[string]any{"val": map[string]any{"index_pool": "s.rgw.buckets.index", "data_pool": "s.rgw.buckets.data", "data_extra_pool": "shared:s.extra"}}
		return &rgw.State{
			Realm: rgw.Document{"id": "realm"}, Group: rgw.Document(group).Clone(),
			Zone:   rgw.Document{"id": "s", "name": "s", "realm_id": "realm", "domain_root": "s.rgw.meta:root", "placement_pools": []any{placement}},
			Period: rgw.Document{"master_zone": zones[0], "period_map": map[string]any{"zonegroups": []any{group}}},
		}
	}
}

// deleted is a store, zone, zone group or realm that is being deleted. All four use the storage of the embedded state.
type deleted struct {
	state
	decisiontest.Storage
	// Kind selects what is decided: "Zone", "Group", "Realm", "Dependents" for otherDependents, or "" for a store.
	Kind string
	// AsZone and AsRealm have the rest of the state for those kinds.
	AsZone  zoneState
	AsRealm realmState
	// Claim and Namesake are the objects that otherDependents finds.
	Claim    *bucketv1alpha1.ObjectBucket
	Namesake *cephv1.CephObjectZone
	// NoCRD makes the request that Fails answer that there is no such kind.
	NoCRD bool
}

// teardown observes and plans the deletion of the resource that f.Kind selects.
func (f *deleted) teardown(t *testing.T) (kit.Plan, error) {
	ctx := t.Context()
	conn := f.Connect(nil)
	if f.NoCRD {
		f.With = &apimeta.NoKindMatchError{}
	}
	switch f.Kind {
	case "Dependents":
		found, err := (&controller{reader: access.Reader{Live: f.Reader(f.Claim, f.Namesake)}}).otherDependents(ctx, f.Store)
		return kit.Plan{Wait: found.Wait(nil)}, err
	case "Group":
		return (&groupController{}).Teardown(nil, access.Cluster{}, groupState{storage: f.storage}), nil
	case "Realm":
		f.AsRealm.storage = f.storage
		err := f.AsRealm.observeDeletion(ctx, conn)
		return (&realmController{}).Teardown(&cephv1.CephObjectRealm{}, access.Cluster{}, f.AsRealm), err
	case "Zone":
		zone := &f.AsZone
		zone.storage = f.storage
		err := observeZoneBuckets(ctx, zone, conn)
		if err == nil {
			err = observeZoneContents(ctx, zone, conn)
		}
		return (&zoneController{}).Teardown(zone.zone, access.Cluster{}, *zone), err
	}
	err := observeContents(ctx, &f.state, access.Cluster{Ceph: conn})
	return (&controller{}).Teardown(f.Store, access.Cluster{}, f.state), err
}

// Each row of the table sets the fields of a deleted, and names the plan that must follow. Names are the realms that rows can
// refer to, by the role of the zone "s" in them.
func TestTeardownDecisions(t *testing.T) {
	decisiontest.Run(t, "testdata/teardown.txt", decisiontest.Table[deleted]{
		Names: map[string]any{
			"alone":     realmOf("s"),
			"master":    realmOf("s", "west"),
			"secondary": realmOf("west", "s"),
			"left":      realmOf("west"),
			"noZones":   []any{},
		},
		Decide: func(f *deleted) string {
			plan, err := f.teardown(t)
			if err != nil {
				return decisiontest.Wait(nil, err)
			}
			var steps []kit.Action
			for _, action := range plan.Do {
				if c, ok := action.(kit.Confirmed); ok {
					sequence, _ := c.Then.(kit.Sequence)
					steps = sequence.Steps
				}
			}
			return fmt.Sprint(decisiontest.Plan(plan), "; steps: ", steps)
		},
	})
}
