package mon

import (
	"cmp"
	"maps"
	"slices"

	"k8s.io/apimachinery/pkg/api/equality"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/cluster/zones"
	"github.com/castellan-storage/castellan/internal/controller/mon/plan"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/mon/spec"
	"github.com/castellan-storage/castellan/internal/podspec"
)

// assignZones sets the zone of each existing mon of a stretch cluster. It returns a terminal error
// if the spec is invalid or contradicts the mons.
func (s *Observed) assignZones(cl *cephv1.CephCluster) error {
	layout := s.State.Spec.Stretch
	if layout == nil {
		if s.Monmap.StretchMode {
			return kit.Terminal(zones.Field, "it is not set, but Ceph is in stretch mode, which the operator never turns off; set it to the zones in `ceph mon dump`")
		}
		return nil
	}

	// Only the first error is returned, but the loop goes on, because every mon needs its zone.
	err := zones.Validate(&cl.Spec)
	members := map[string]int{}
	for _, id := range slices.Sorted(maps.Keys(s.State.Mons)) {
		mon := s.State.Mons[id]

		// The location comes from the monmap, else from the Deployment, else from the place of a mon that has not started.
		inMap, _ := s.Monmap.Find(id)
		bucket := cmp.Or(inMap.CrushLocation[layout.Type], spec.LocationOf(s.Deployments[id], layout.Type))
		if bucket == "" && !mon.Deployed && mon.Place != nil {
			bucket = mon.Place.Zone
		}

		zone := layout.Zone(bucket)
		s.updateMon(id, func(mon *plan.Mon) { mon.Zone = zone })
		if mon.Listed && mon.InMap {
			members[zone]++
		}

		switch {
		case mon.Listed && bucket == "":
			err = cmp.Or(err, kit.Terminal(zones.Field, "mon %s was created without a location of type %s; "+
				"an existing cluster cannot be stretched or get another failureDomainLabel: revert the change", id, layout.Type))
		case mon.Listed && zone == "":
			err = cmp.Or(err, kit.Terminal(zones.Field+".zones", "mon %s is in %s, which is not listed; zones cannot be renamed", id, bucket))
		case id == s.State.Tiebreaker && zone != layout.Arbiter:
			err = cmp.Or(err, kit.Terminal(zones.Field+".zones",
				"the tiebreaker, mon %s, is in %s; the arbiter zone cannot be changed to %s", id, bucket, layout.Arbiter))
		}
	}

	// A lower count would remove mons without replacing them, which can crash the other mons. replaceMon in package plan has the details.
	if err == nil && s.State.Spec.Count < 5 && members[layout.Data[0]] > 1 && members[layout.Data[1]] > 1 {
		return kit.Terminal("spec.mon.count",
			"it cannot be lowered in a stretch cluster, because removing mons can make the remaining ones crash (Ceph 20.2.4); set it to 5")
	}
	return err
}

// podSettings returns the pod settings of a mon. placement.arbiter replaces the other placements.
func (s *Observed) podSettings(cl *cephv1.CephCluster, id string) podspec.User {
	user := podspec.UserOf(&cl.Spec, cephv1.KeyMon, cephv1.ResourcesKeyMon)
	arbiterPlacement := cl.Spec.Placement[cephv1.KeyMonArbiter]
	layout := s.State.Spec.Stretch
	isArbiter := layout != nil && s.zoneOf(cl, id) == layout.Arbiter
	if isArbiter && !equality.Semantic.DeepEqual(arbiterPlacement, cephv1.Placement{}) {
		user.Placement = *arbiterPlacement.DeepCopy()
	}
	return user
}
