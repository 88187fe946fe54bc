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
	l := s.State.Spec.Stretch
	tiebreaker := s.State.Tiebreaker
	if l == nil {
		if s.Monmap.StretchMode {
			return kit.Terminal(zones.Field, "it is not set, but Ceph is in stretch mode, which the operator never turns off; set it to the zones in `ceph mon dump`")
		}
		return nil
	}
	err := zones.Validate(&cl.Spec)
	members := map[string]int{}
	for _, id := range slices.Sorted(maps.Keys(s.State.Mons)) {
		m := s.State.Mons[id]
		inMap, _ := s.Monmap.Find(id)
		bucket := cmp.Or(inMap.CrushLocation[l.Type], spec.LocationOf(s.Deployments[id], l.Type))
		if bucket == "" && !m.Deployed && m.Place != nil {
			bucket = m.Place.Zone
		}
		zone := l.Zone(bucket)
		s.updateMon(id, func(m *plan.Mon) { m.Zone = zone })
		if m.Listed && m.InMap {
			members[zone]++
		}
		switch {
		case m.Listed && bucket == "":
			err = cmp.Or(err, kit.Terminal(zones.Field, "mon %s was created without a location of type %s; "+
				"an existing cluster cannot be stretched or get another failureDomainLabel: revert the change", id, l.Type))
		case m.Listed && zone == "":
			err = cmp.Or(err, kit.Terminal(zones.Field+".zones", "mon %s is in %s, which is not listed; zones cannot be renamed", id, bucket))
		case id == tiebreaker && zone != l.Arbiter:
			err = cmp.Or(err, kit.Terminal(zones.Field+".zones", "the tiebreaker, mon %s, is in %s; the arbiter zone cannot be changed to %s", id, bucket, l.Arbiter))
		}
	}
	// See plan.replace for why no mon is removed without a replacement.
	if err == nil && s.State.Spec.Count < 5 && members[l.Data[0]] > 1 && members[l.Data[1]] > 1 {
		return kit.Terminal("spec.mon.count",
			"it cannot be lowered in a stretch cluster, because removing mons can make the remaining ones crash (Ceph 20.2.4); set it to 5")
	}
	return err
}

// podSettings returns the pod settings of a mon. placement.arbiter replaces the other placements.
func (s *Observed) podSettings(cl *cephv1.CephCluster, id string) podspec.User {
	u := podspec.UserOf(&cl.Spec, cephv1.KeyMon, cephv1.ResourcesKeyMon)
	own := cl.Spec.Placement[cephv1.KeyMonArbiter]
	if l := s.State.Spec.Stretch; l != nil && s.zoneOf(cl, id) == l.Arbiter && !equality.Semantic.DeepEqual(own, cephv1.Placement{}) {
		u.Placement = *own.DeepCopy()
	}
	return u
}
