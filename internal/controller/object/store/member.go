package store

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/access/child"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/rgw"
	"github.com/castellan-storage/castellan/internal/controller/object/store/spec"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/objectstore"
)

// membership is the observed state of a store in a CephObjectZone.
type membership struct {
	zone *cephv1.CephObjectZone
	// stepDownWait is set while a failover keeps the gateways stopped.
	stepDownWait *kit.Wait
	// zoneWait is why the store cannot serve the zone, or nil.
	zoneWait *kit.Wait
	// adminWait is set while a secondary zone lacks the operator's user.
	adminWait *kit.Wait
	// createAdminAt is a gateway of the master zone if the master zone lacks the user too.
	createAdminAt rgw.Gateway
}

// isZoneMember reports whether the store serves a CephObjectZone, and so has no pools or realm of its own.
func (s state) isZoneMember() bool { return s.Store.Spec.IsMultisite() && !s.Store.Spec.IsExternal() }

func (s state) secondary() bool { return s.isZoneMember() && s.realm != nil && s.realm.Secondary() }

func zoneNotReady(name string) *kit.Wait {
	return &kit.Wait{Reason: ReasonZoneNotReady, Message: "CephObjectZone " + name + " is not ready", For: retry,
		Hint: "run kubectl castellan why cephobjectzone/" + name}
}

// observeSite determines the realm, zone group and zone of a store.
func (c *controller) observeSite(ctx context.Context, s *state) error {
	if name := s.Store.Name; !s.isZoneMember() {
		s.storage = storage{site: rgw.Site{Realm: name, Group: name, Zone: name}, want: impliedZone(s.Store), domainRoot: s.record.DomainRoot}
		s.Zone.Site = s.site
		return nil
	}
	name := s.Store.Spec.Zone.Name
	zone, err := lookup[cephv1.CephObjectZone](ctx, c.reader, s.Store, name)
	if zone == nil {
		s.zoneWait = missing(ReasonNoZone, "spec.zone.name", "CephObjectZone", name)
		return err
	}
	r, _, err := readZoneRecord(ctx, c.reader, zone)
	if r.Site.Realm == "" || r.State == zoneJoining || r.State == zoneLeaving {
		s.zoneWait = zoneNotReady(name)
	}
	s.zone = zone
	s.site = r.Site
	s.Zone = spec.Zone{Site: r.Site, CustomEndpoints: zone.Spec.CustomEndpoints, RestartedAt: s.syncRestart(r.Stall)}
	return err
}

// syncRestart returns the time of the latest restart for a stalled sync that concerns this store. The pod template
// keeps its value if the zone's record is lost, because removing it would restart the gateways too.
func (s state) syncRestart(stall syncStall) string {
	if stall.RestartedAt != "" && !s.Store.Spec.Gateway.DisableMultisiteSyncTraffic {
		return stall.RestartedAt
	}
	if s.deployment == nil {
		return ""
	}
	return s.deployment.Spec.Template.Annotations[names.SyncRestartAnnotation]
}

// observeMembership checks the zone in Ceph. Its resource need not be Ready, so that the gateways are
// still managed while the master zone is down.
func observeMembership(ctx context.Context, s *state, cluster access.Cluster) error {
	if !s.isZoneMember() || s.zoneWait != nil {
		return nil
	}
	if err := s.readRealm(ctx, cluster.Ceph); err != nil {
		return err
	}
	root := rgw.Location(s.realm.Zone.Text("domain_root"))
	switch {
	case s.realm.Foreign() || s.realm.Committed().Text("name") != s.site.Group || !s.poolExists(root.Pool()):
		s.zoneWait = zoneNotReady(s.site.Zone)
	case s.record.DomainRoot != "" && s.record.DomainRoot != root:
		s.zoneWait = invalidSpec(fmt.Sprintf("spec.zone.name: the store serves the buckets in %s, and zone %s has others; "+
			"restore the setting and create another store", s.record.DomainRoot, s.site.Zone)).Wait
	case steppingDown(s.zone, *s.realm):
		s.stepDownWait = &kit.Wait{Reason: ReasonSteppingDown, For: stepDownInterval,
			Message: "the gateways are stopped until zone " + s.site.Zone + " has the period of its successor as the master",
			Hint: "if kubectl castellan multisite failover was interrupted, run it again; only if no other zone has been promoted, you can cancel it " +
				"by removing the annotation " + names.StepDownAnnotation + " from the CephObjectZone"}
	}
	return nil
}

// observeLastGateways finds what needs the last store of a zone: the zones that follow it, and
// buckets that no other zone serves. Deleting the store deletes no data in any case.
func (s *state) observeLastGateways(ctx context.Context, c ceph.Commander) error {
	neverServed := s.deployment == nil && !hasRun(s.Store)
	keepsServing := func(other *cephv1.CephObjectStore) bool {
		return other.Name != s.Store.Name && other.DeletionTimestamp.IsZero() && hasRun(other)
	}
	if s.zoneWait != nil || neverServed || slices.ContainsFunc(s.memberStores(), keepsServing) {
		return nil
	}

	// The followers need a gateway of their master zone. Forcing the deletion does not override that.
	s.contents.blockers.Add("zone", s.realm.Followers()...)

	if len(s.realm.Committed().List("zones")) > 1 || child.Forced(s.Store) {
		return nil
	}
	return s.addBucketBlockers(ctx, c, rgw.Location(s.realm.Zone.Text("domain_root")))
}

// observeServedZones sets spec.zone.name in s.stores to the zone that each store serves. While an edit
// of that field is refused, the gateways stay where they are.
func (s *storage) observeServedZones(ctx context.Context, from client.Reader) error {
	for i := range s.stores {
		store := &s.stores[i]
		r, _, err := storeRecord.Of(store.Name).Read(ctx, from, store.Namespace)
		if err != nil {
			return err
		}
		converting := store.Spec.Zone.Name == store.Name
		staysInOwnZone := r.DomainRoot != "" && !converting
		if r.Zone != "" || staysInOwnZone {
			store.Spec.Zone.Name = r.Zone
		}
	}
	return nil
}

// memberStores returns the stores that serve the zone.
func (s storage) memberStores() (stores []*cephv1.CephObjectStore) {
	for i := range s.stores {
		if s.stores[i].Spec.Zone.Name == s.site.Zone {
			stores = append(stores, &s.stores[i])
		}
	}
	return stores
}

const adminPath = "/admin/user?uid=" + objectstore.AdminUser

// observeMasterAdmin asks the master zone for the operator's user while a secondary zone lacks it.
// Nobody else creates it if the master is not run by an operator.
func (c *controller) observeMasterAdmin(ctx context.Context, s *state, _ access.Cluster) error {
	u, read := s.users[objectstore.AdminUser]
	userMissing := read && u == nil
	if !s.secondary() || !userMissing {
		return nil
	}
	link, err := readLink(ctx, c.reader, s.key(s.site.Realm))
	if err != nil {
		return err
	}
	master, _, err := link.forRealm(*s.realm).reach(ctx, c.stores, s.realm.Master().Strings("endpoints"))
	if err == nil {
		_, err = master(ctx, http.MethodGet, adminPath, nil)
	}
	s.adminWait = &kit.Wait{Reason: ReasonAwaitingSync, For: 2 * time.Second,
		Message: fmt.Sprintf("waiting for user %s to arrive from master zone %s", objectstore.AdminUser, s.realm.Master().Text("name")),
		Hint:    s.stalledMetadataHint(s.Store.Namespace)}
	if objectstore.HasCode(err, "NoSuchUser") {
		s.createAdminAt = master
	} else if err != nil {
		s.adminWait = noMaster(*s.realm, err)
	}
	return nil
}

func (s state) planMasterAdmin() (p kit.Plan) {
	if s.createAdminAt != nil {
		p.Do = append(p.Do, createAdmin{s.createAdminAt})
	}
	return p
}

type createAdmin struct{ master rgw.Gateway }

// String implements kit.Action.
func (createAdmin) String() string {
	return "creating user " + objectstore.AdminUser + " in the master zone"
}

// Do implements access.Action.
func (a createAdmin) Do(ctx context.Context, _ ceph.Commander) error {
	_, err := a.master(ctx, http.MethodPut, adminPath+"&"+url.Values{"display-name": {adminName}, "user-caps": {adminCaps}}.Encode(), nil)
	return objectstore.Ignore(err, "UserAlreadyExists")
}
