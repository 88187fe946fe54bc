package store

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/rgw"
	"github.com/castellan-storage/castellan/internal/cluster/access"
	"github.com/castellan-storage/castellan/internal/cluster/objectstore"
	"github.com/castellan-storage/castellan/internal/controller/object/store/spec"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kit/naming"
)

func (s state) site() rgw.Site {
	return rgw.Site{Realm: s.Store.Name, Group: s.Store.Name, Zone: s.Store.Name}
}

func (s state) layout() spec.Layout {
	return spec.Layout{Zone: s.Store.Name, Shared: &s.Store.Spec.SharedPools}
}

// syncEndpoints returns the endpoints of the zone and its group.
func (s state) syncEndpoints() []string {
	if s.Store.Spec.Gateway.DisableMultisiteSyncTraffic {
		return []string{}
	}
	return []string{objectstore.Advertised(s.Store).URL()}
}

// realmVersion hashes everything that the realm and the admin user are derived from.
func (s state) realmVersion() string {
	return naming.Hash(rgw.Document{
		"endpoints": s.syncEndpoints(), "pools": s.Store.Spec.SharedPools, "default": s.Store.Spec.DefaultRealm,
		"caps": adminCaps, "fsid": s.Cluster.FSID, "release": s.Version().Codename(),
	}.JSON())
}

// operable reports whether the spec is valid and its pools can be used.
func (s state) operable() bool {
	abandoned := s.deleting() && s.realm != nil && s.realm.Committed() == nil
	return len(s.Config.Problems) == 0 && s.poolsExist() && !refused(s.unusablePools()) && !abandoned
}

func (s *state) readRealm(ctx context.Context, c ceph.Commander) (err error) {
	if s.realm != nil {
		return nil
	}
	if s.realm = (&rgw.State{}); s.poolExists(rgw.RootPool) {
		*s.realm, err = s.site().Read(ctx, c)
	}
	return err
}

func observeRealm(ctx context.Context, s *state, cluster access.Cluster) error {
	applied := s.record.Realm == s.realmVersion() && s.poolsExist()
	if applied || len(s.Config.Problems) > 0 || refused(s.unusablePools()) || s.deployment == nil && refused(s.planPools()) {
		return nil
	}
	if err := s.readRealm(ctx, cluster.Ceph); err != nil || s.realm.Zone == nil {
		return err
	}
	_, dropped, _ := s.editZone() // planRealm reports the error
	var err error
	s.occupied, err = s.nonEmpty(ctx, cluster.Ceph, dropped)
	if w, ok := errors.AsType[*kit.WaitError](err); ok {
		s.unscanned, err = &w.Wait, nil
	}
	return err
}

// scan lists a location. For an empty namespace the OSDs read the whole pool, and go on after a
// timeout, so that is retried rarely.
func scan(ctx context.Context, c ceph.Commander, at rgw.Location, limit int) ([]ceph.Object, error) {
	objects, err := at.List(ctx, c, limit)
	if ceph.Unreachable(err) && at.Namespace() != "" {
		err = kit.Waiting(kit.Wait{Reason: ReasonScanTimeout, Blocked: true, For: 30 * time.Minute,
			Message: fmt.Sprintf("cannot list %s: the pool is very large or has inactive PGs", at),
			Hint:    "keep the placement or storage class; to delete the store, set spec.sharedPools.preserveRadosNamespaceDataOnDelete"})
	}
	return objects, err
}

// nonEmpty returns the locations that hold objects.
func (s state) nonEmpty(ctx context.Context, c ceph.Commander, locations []rgw.Location) (names []string, err error) {
	for _, at := range locations {
		if !s.poolExists(at.Pool()) {
			continue
		}
		objects, err := scan(ctx, c, at, 1)
		if err != nil {
			return nil, err
		}
		if len(objects) > 0 {
			names = append(names, string(at))
		}
	}
	return names, nil
}

func (s state) editZone() (rgw.Document, []rgw.Location, error) {
	return s.layout().EditZone(s.realm.Zone, s.realm.Committed() != nil || s.deployment != nil, s.poolExists)
}

// realmReady reports whether the current period matches the spec.
func (s state) realmReady() bool {
	if s.realm == nil {
		return s.operable() && s.record.Realm == s.realmVersion()
	}
	p := s.planRealm()
	return s.operable() && !s.realm.Foreign() && len(p.Do) == 0 && !refused(p)
}

// canServe reports whether gateways can run: on the desired realm, or on the previous one while a
// change to it is refused.
func (s state) canServe() bool {
	intact := s.poolExists(rgw.RootPool) && s.poolExists(s.record.DomainRoot.Pool()) && (s.realm == nil || s.realm.Committed() != nil)
	return s.realmReady() || intact && len(s.Config.Problems) == 0 && (refused(s.unusablePools()) || refused(s.planRealm()))
}

func (s state) planRealm() kit.Plan {
	if s.realm == nil {
		return kit.Plan{}
	}
	p := s.createRealm()
	if len(p.Do) == 0 {
		p = s.updateRealm()
	} else if s.deployment != nil && s.realm.Zone == nil {
		// Buckets refer to their zone group by ID, so a new one would not serve them.
		return kit.Plan{Wait: &kit.Wait{Reason: ReasonNoZone, Blocked: true, For: time.Minute,
			Message: fmt.Sprintf("the store has gateways, but zone %s is missing from pool %s", s.Store.Name, rgw.RootPool),
			Hint:    "restore it, or delete Deployment " + s.deployment.Name + " to create a new zone"}}
	}
	if !s.operable() {
		p.Do = nil
	}
	return p
}

func (s state) createRealm() (p kit.Plan) {
	site, have, flags := s.site(), s.realm, []string{"--master"}
	for _, url := range s.syncEndpoints() {
		flags = append(flags, "--endpoints="+url)
	}
	if have.Realm == nil {
		p.Do = append(p.Do, site.Command("realm create"))
	}
	if have.Group == nil {
		p.Do = append(p.Do, site.Command("zonegroup create", flags...))
	}
	if have.Zone == nil {
		p.Do = append(p.Do, site.Command("zone create", flags...))
	} else if len(have.Group.List("zones")) == 0 { // zone create was interrupted
		p.Do = append(p.Do, site.Command("zone modify", flags...))
	}
	return p
}

func (s state) updateRealm() (p kit.Plan) {
	site, have := s.site(), s.realm
	zone, _, err := s.editZone()
	if err != nil {
		return kit.Plan{Err: err}
	}
	if s.unscanned != nil {
		return kit.Plan{Wait: s.unscanned}
	}
	if len(s.occupied) > 0 {
		return invalidSpec("spec.sharedPools.poolPlacements: a removed placement or storage class still has objects in " + kit.Few(s.occupied) + "; restore it until they are deleted")
	}
	if zone.JSON() != have.Zone.JSON() {
		p.Do = append(p.Do, site.Set("zone", zone))
	}
	if group := s.editGroup(have.Group, zone); group.JSON() != have.Group.JSON() {
		p.Do = append(p.Do, site.Set("zonegroup", group))
	}
	// A commit pauses every gateway of the realm, so only a difference in our own fields causes one.
	if committed := have.Committed(); committed == nil || s.editGroup(committed, zone).JSON() != committed.JSON() {
		p.Do = append(p.Do, kit.WithEvent{
			Then:  site.Command("period update", "--commit"),
			Event: kit.Event{Reason: "PeriodCommitted", Message: "committed the configuration of realm " + site.Realm},
		})
	}
	return p
}

// editGroup returns a copy of group with the desired placement targets and endpoints. Adoption leaves
// the endpoints as they are, and so does a realm to which someone has added zones.
func (s state) editGroup(group, zone rgw.Document) rgw.Document {
	group = group.Clone()
	keep := s.record.Realm == "" && s.realm.Committed() != nil || len(s.realm.Peers(s.Store.Name)) > 0
	if !keep || s.Store.Spec.SharedPools.IsEnabled() {
		s.layout().EditTargets(group, zone)
	}
	if member := group.Find("zones", "id", zone.Text("id")); !keep && member != nil {
		group["endpoints"], member["endpoints"] = s.syncEndpoints(), s.syncEndpoints()
	}
	return group
}
