package store

import (
	"context"
	"fmt"
	"slices"
	"time"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/ceph/rgw"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/objectstore"
)

// This file manages the realm, zone group and zone of a store without spec.zone. All three are named after the store.

// syncEndpoints returns the endpoints of the zone and its group.
func (s state) syncEndpoints() []string {
	if s.Store.Spec.Gateway.DisableMultisiteSyncTraffic {
		return []string{}
	}
	return []string{objectstore.Advertised(s.Store).URL()}
}

// realmVersion hashes everything that the realm and the admin user are derived from.
func (s state) realmVersion() string {
	if s.isZoneMember() {
		return names.Hash(fmt.Sprint(s.site, adminCaps, s.Cluster.FSID))
	}
	return names.Hash(rgw.Document{
		"endpoints": s.syncEndpoints(),
		"pools":     s.Store.Spec.SharedPools,
		"default":   s.Store.Spec.DefaultRealm,
		"caps":      adminCaps,
		"fsid":      s.Cluster.FSID,
		"release":   s.Version().Codename(),
	}.JSON())
}

// nameTaken reports whether a new store would create its master zone in someone else's realm, or take
// over their zone. Such a store neither creates nor deletes anything there.
func (s state) nameTaken() bool {
	if s.isZoneMember() || hasRun(s.Store) || s.deployment != nil || s.record.Realm != "" {
		return false
	}

	name := s.Store.Name
	byRealm := slices.ContainsFunc(s.realms, func(r cephv1.CephObjectRealm) bool { return r.Name == name })
	byZone := slices.ContainsFunc(s.zones, func(z cephv1.CephObjectZone) bool { return z.Name == name || z.Spec.ZoneGroup == name })
	if byRealm || byZone {
		return true
	}

	if !s.missingFromPeriod() {
		return false
	}
	return s.realm.Master() != nil || len(s.realm.Peers(name)) > 0 // Ceph has a realm of this name with other zones
}

// missingFromPeriod reports whether the realm has been read, and its period lacks the store's zone.
func (s state) missingFromPeriod() bool { return s.realm != nil && s.realm.Committed() == nil }

// operable reports whether the spec is valid, and the store's pools or its CephObjectZone can be used.
func (s state) operable() bool {
	if s.isZoneMember() {
		return len(s.Config.Problems) == 0 && s.zoneWait == nil
	}

	// A store that is deleted before its zone is in a period is not set up any further.
	abandoned := s.deleting() && s.missingFromPeriod()
	return len(s.Config.Problems) == 0 && s.poolsExist() && !refused(s.unusablePools()) && !abandoned
}

// observeRealm reads the store's own realm, unless the spec has been applied to it or cannot be.
func observeRealm(ctx context.Context, observed *state, cluster access.Cluster) error {
	applied := observed.record.Realm == observed.realmVersion() && observed.poolsExist()
	if observed.isZoneMember() || applied {
		return nil
	}
	if len(observed.Config.Problems) > 0 || refused(observed.unusablePools()) {
		return nil
	}
	if observed.deployment == nil && refused(observed.planPools()) {
		return nil
	}

	if err := observed.readRealm(ctx, cluster.Ceph); err != nil {
		return err
	}
	if observed.realm.Zone == nil {
		return nil
	}
	return observed.observeDroppedPlacements(ctx, cluster.Ceph, observed.inUse())
}

// inUse reports whether the store's own zone may hold data.
func (s state) inUse() bool { return s.realm.Committed() != nil || s.deployment != nil }

// realmReady reports whether the current period matches the spec.
func (s state) realmReady() bool {
	if s.realm == nil {
		return s.operable() && s.record.Realm == s.realmVersion()
	}
	plan := s.planRealm()
	return s.operable() && !s.realm.Foreign() && len(plan.Do) == 0 && !refused(plan)
}

// canServe reports whether gateways can run. That needs a realm that matches the spec, or a working realm to which a change of
// the spec cannot be applied.
func (s state) canServe() bool {
	if s.isZoneMember() {
		return s.operable()
	}
	if s.realmReady() {
		return true
	}

	metadataExists := s.poolExists(rgw.RootPool) && s.poolExists(s.record.DomainRoot.Pool())
	if !metadataExists || s.missingFromPeriod() || len(s.Config.Problems) > 0 {
		return false
	}
	// A change that is refused may last, so the gateways are managed meanwhile. For one that is being applied, they wait.
	return refused(s.unusablePools()) || refused(s.planRealm())
}

// planRealm creates what is missing of the store's own realm or, if nothing is, updates it.
func (s state) planRealm() kit.Plan {
	if s.realm == nil || s.isZoneMember() {
		return kit.Plan{}
	}

	plan := s.createRealm()
	if len(plan.Do) == 0 {
		plan = s.updateRealm()
	} else if s.deployment != nil && s.realm.Zone == nil {
		// Buckets refer to their zone group by ID, so a new one would not serve them.
		return kit.Plan{Wait: &kit.Wait{Reason: ReasonNoZone, Severity: cephv1.Blocked, For: time.Minute,
			Message: fmt.Sprintf("the store has gateways, but zone %s is missing from pool %s", s.Store.Name, rgw.RootPool),
			Remedy:  advice.Do("restore it, or delete Deployment %s to create a new zone", s.deployment.Name)}}
	}

	if !s.operable() {
		plan.Do = nil
	}
	return plan
}

// createRealm plans the creation of those of the realm, zone group and zone that do not exist.
func (s state) createRealm() (plan kit.Plan) {
	site := s.site
	have := s.realm
	flags := []string{"--master"}
	for _, url := range s.syncEndpoints() {
		flags = append(flags, "--endpoints="+url)
	}

	if have.Realm == nil {
		plan.Do = append(plan.Do, site.Command("realm create"))
	}
	if have.Group == nil {
		plan.Do = append(plan.Do, s.createGroup(flags...))
	}
	if have.Zone == nil {
		plan.Do = append(plan.Do, site.Command("zone create", flags...))
	} else if len(have.Group.List("zones")) == 0 { // zone create was interrupted
		plan.Do = append(plan.Do, site.Command("zone modify", flags...))
	}
	return plan
}

// updateRealm plans the edits of the zone and its group, and the commit that publishes them.
func (s state) updateRealm() (plan kit.Plan) {
	site := s.site
	have := s.realm
	zone, plan := s.editZone(s.inUse())
	if refused(plan) {
		return plan
	}

	if zone.JSON() != have.Zone.JSON() {
		plan.Do = append(plan.Do, site.Set("zone", zone))
	}
	group := s.editGroup(have.Group, zone)
	if group.JSON() != have.Group.JSON() {
		plan.Do = append(plan.Do, site.Set("zonegroup", group))
	}

	// A commit pauses every gateway of the realm, so only a difference in our own fields causes one.
	committed := have.Committed()
	if committed == nil || s.editGroup(committed, zone).JSON() != committed.JSON() {
		plan.Do = append(plan.Do, s.withCommitEvent(site.Command("period update", "--commit")))
	}
	return plan
}

// editGroup returns a copy of group with the desired placement targets and endpoints. During an adoption, and in a realm to
// which someone has added zones, the endpoints stay as they are. So do the targets, unless the spec has shared pools.
func (s state) editGroup(group, zone rgw.Document) rgw.Document {
	group = group.Clone()
	adopting := s.record.Realm == "" && s.realm.Committed() != nil
	hasPeers := len(s.realm.Peers(s.Store.Name)) > 0
	keepAsIs := adopting || hasPeers

	if !keepAsIs || s.Store.Spec.SharedPools.IsEnabled() {
		s.layout().EditTargets(group, zone)
	}

	member := group.Find("zones", "id", zone.Text("id"))
	if !keepAsIs && member != nil {
		group["endpoints"] = s.syncEndpoints()
		member["endpoints"] = s.syncEndpoints()
	}
	return group
}
