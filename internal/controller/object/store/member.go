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
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/rgw"
	"github.com/castellan-storage/castellan/internal/controller/object/store/spec"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/objectstore"
)

// This file has what is special to a zone member: a store whose spec.zone names a CephObjectZone.

// membership is the observed state of a store in a CephObjectZone.
type membership struct {
	zone *cephv1.CephObjectZone
	// copiedUntil is zoneProgress.CopiedUntil.
	copiedUntil time.Time
	// zoneForced means that the CephObjectZone has names.ForceDeletionAnnotation, which covers its stores.
	zoneForced bool
	// leavesRealm means that the store is being deleted, and is the last one of a secondary zone.
	leavesRealm bool
	// stepDownWait is set while a failover keeps the gateways stopped.
	stepDownWait *kit.Wait
	// zoneWait is why the store cannot serve the zone, or nil.
	zoneWait *kit.Wait
	// adminWait is set while a secondary zone lacks the operator's user.
	adminWait *kit.Wait
	// createAdminAt is the gateway of the master zone at which to create the operator's user. It is nil unless the master lacks
	// it too.
	createAdminAt rgw.Gateway
}

// isZoneMember reports whether the store serves a CephObjectZone, and so has no pools or realm of its own.
func (s state) isZoneMember() bool { return s.Store.Spec.IsMultisite() && !s.Store.Spec.IsExternal() }

// secondary reports whether the store serves a zone that is not the master of its realm.
func (s state) secondary() bool { return s.isZoneMember() && s.realm != nil && s.realm.Secondary() }

func zoneNotReady(name string) *kit.Wait {
	return &kit.Wait{Reason: ReasonZoneNotReady, Message: "CephObjectZone " + name + " is not ready", For: retry}
}

// observeSite determines the realm, zone group and zone of a store.
func (c *controller) observeSite(ctx context.Context, observed *state) error {
	if !observed.isZoneMember() {
		// A store that is in no zone has a realm, a zone group and a zone of its own name.
		name := observed.Store.Name
		observed.storage = storage{site: rgw.Site{Realm: name, Group: name, Zone: name}, want: impliedZone(observed.Store), domainRoot: observed.record.DomainRoot}
		observed.Zone.Site = observed.site
		return nil
	}

	name := observed.Store.Spec.Zone.Name
	zone, err := lookup[cephv1.CephObjectZone](ctx, c.reader, observed.Store, name)
	if zone == nil {
		observed.zoneWait = missing(ReasonNoZone, "spec.zone.name", "CephObjectZone", name)
		return err
	}

	progress, _, err := readZoneRecord(ctx, c.reader, zone)
	if progress.Site.Realm == "" || progress.State == zoneJoining || progress.State == zoneLeaving {
		observed.zoneWait = zoneNotReady(name)
	}

	observed.zone = zone
	observed.zoneForced = child.Forced(zone)
	observed.copiedUntil = progress.CopiedUntil
	observed.site = progress.Site
	observed.Zone = spec.Zone{Site: progress.Site, CustomEndpoints: zone.Spec.CustomEndpoints, RestartedAt: observed.syncRestart(progress.Stall)}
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
func observeMembership(ctx context.Context, observed *state, cluster access.Cluster) error {
	if !observed.isZoneMember() || observed.zoneWait != nil {
		return nil
	}
	if err := observed.readRealm(ctx, cluster.Ceph); err != nil {
		return err
	}

	root := rgw.Location(observed.realm.Zone.Text("domain_root"))
	switch {
	// The zone is not in the period under its zone group, or its metadata pool is missing.
	case observed.realm.Foreign() || observed.realm.Committed().Text("name") != observed.site.Group || !observed.poolExists(root.Pool()):
		observed.zoneWait = zoneNotReady(observed.site.Zone)
	// spec.zone.name was edited to name a zone with other buckets. The store's users and claims would lose theirs.
	case observed.record.DomainRoot != "" && observed.record.DomainRoot != root:
		observed.zoneWait = invalidSpec(fmt.Sprintf("spec.zone.name: the store serves the buckets in %s, and zone %s has others; "+
			"restore the setting and create another store", observed.record.DomainRoot, observed.site.Zone)).Wait
	case steppingDown(observed.zone, *observed.realm):
		observed.stepDownWait = &kit.Wait{Reason: ReasonSteppingDown, For: stepDownInterval,
			Message: "the gateways are stopped until zone " + observed.site.Zone + " has the period of its successor as the master",
			Remedy: advice.Do("if the plugin's failover was interrupted, run it again").Guide(multisiteGuide + "#fail-over").
				Then("only if no other zone has been promoted, you can cancel it by removing the annotation " + names.StepDownAnnotation + " from the CephObjectZone")}
	}
	return nil
}

// observeLastGateways finds what blocks the deletion of the last store of a zone: the zones whose master it is, and objects that
// no other zone has. Deleting the store deletes no data, but other zones can copy only from running gateways.
func (s *state) observeLastGateways(ctx context.Context, commander ceph.Commander) error {
	neverServed := s.deployment == nil && !hasRun(s.Store)
	keepsServing := func(other *cephv1.CephObjectStore) bool {
		return other.Name != s.Store.Name && other.DeletionTimestamp.IsZero() && hasRun(other)
	}
	if s.zoneWait != nil || neverServed || slices.ContainsFunc(s.memberStores(), keepsServing) {
		return nil
	}

	// The followers need a gateway of their master zone. Forcing the deletion does not override that.
	s.contents.followers = s.realm.Followers()
	s.leavesRealm = s.secondary()

	copied := s.sharesBuckets() && !s.copiedUntil.Before(s.Store.DeletionTimestamp.Time)
	if copied || child.Forced(s.Store) || s.zoneForced {
		return nil
	}
	return s.observeLastCopies(ctx, commander)
}

// applyRecordedZones overwrites spec.zone.name in the copies in s.stores with the zone that each store really serves. The two
// differ while an edit of that field is refused, because the gateways stay where they are.
func (s *storage) applyRecordedZones(ctx context.Context, from client.Reader) error {
	for i := range s.stores {
		store := &s.stores[i]
		recorded, _, err := storeRecord.Of(store.Name).Read(ctx, from, store.Namespace)
		if err != nil {
			return err
		}

		// A store with its own realm can join only the CephObjectZone of its own name, which converts that realm to multisite.
		converting := store.Spec.Zone.Name == store.Name
		staysInOwnZone := recorded.DomainRoot != "" && !converting
		if recorded.Zone != "" || staysInOwnZone {
			store.Spec.Zone.Name = recorded.Zone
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

// syncingStores returns the member stores whose gateways take part in the sync.
func (s storage) syncingStores() []*cephv1.CephObjectStore {
	return slices.DeleteFunc(s.memberStores(), func(store *cephv1.CephObjectStore) bool { return store.Spec.Gateway.DisableMultisiteSyncTraffic })
}

const adminPath = "/admin/user?uid=" + objectstore.AdminUser

// observeMasterAdmin asks the master zone for the operator's user while a secondary zone lacks it.
// Nobody else creates it if the master is not run by an operator.
func (c *controller) observeMasterAdmin(ctx context.Context, observed *state, _ access.Cluster) error {
	admin, wasRead := observed.users[objectstore.AdminUser]
	userMissing := wasRead && admin == nil
	if !observed.secondary() || !userMissing {
		return nil
	}

	link, err := readLink(ctx, c.reader, observed.key(observed.site.Realm))
	if err != nil {
		return err
	}
	master, _, err := link.forRealm(*observed.realm).reach(ctx, c.stores, observed.realm.Master().Strings("endpoints"))
	if err == nil {
		_, err = master(ctx, http.MethodGet, adminPath, nil)
	}

	observed.adminWait = &kit.Wait{Reason: ReasonAwaitingSync, For: 2 * time.Second,
		Message: fmt.Sprintf("waiting for user %s to arrive from master zone %s", objectstore.AdminUser, observed.realm.Master().Text("name")),
		Remedy:  observed.stalledMetadataRemedy(observed.Store.Namespace)}
	if objectstore.HasCode(err, "NoSuchUser") {
		observed.createAdminAt = master
	} else if err != nil {
		observed.adminWait = noMaster(*observed.realm, err)
	}
	return nil
}

func (s state) planMasterAdmin() (plan kit.Plan) {
	if s.createAdminAt != nil {
		plan.Do = append(plan.Do, createAdmin{s.createAdminAt})
	}
	return plan
}

// createAdmin is the action that creates the operator's RGW user through a gateway of the master zone.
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
