package store

import (
	"context"
	"slices"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/access/child"
	"github.com/castellan-storage/castellan/internal/ceph/rgw"
	"github.com/castellan-storage/castellan/internal/kit"
)

// groupController only validates and cleans up. A group is created in Ceph by its first zone, because
// a group without zones makes every commit of its realm fail.
type groupController struct{ reader access.Reader }

// DefineZoneGroup returns the controller of CephObjectZoneGroups.
func DefineZoneGroup(r access.Reader) kit.Definition {
	return child.Define(r, &groupController{r}, kit.Options{
		Dependents: []kit.Dependent{dependent(&cephv1.CephObjectZone{}, func(z *cephv1.CephObjectZone) string { return z.Spec.ZoneGroup })},
		Watches:    watchAll(&cephv1.CephObjectZoneGroupList{}, &cephv1.CephObjectRealm{}),
	})
}

type groupState struct {
	storage
	// parent is the group's CephObjectRealm, or nil.
	parent *cephv1.CephObjectRealm
}

// New implements child.Controller.
func (*groupController) New() *cephv1.CephObjectZoneGroup { return &cephv1.CephObjectZoneGroup{} }

// Observe implements child.Controller.
func (c *groupController) Observe(ctx context.Context, group *cephv1.CephObjectZoneGroup, cluster access.Cluster) (observed groupState, err error) {
	observed.site = rgw.Site{Realm: group.Spec.Realm, Group: group.Name, Zone: group.Name}
	observed.parent, err = lookup[cephv1.CephObjectRealm](ctx, c.reader, group, group.Spec.Realm)
	if observed.parent == nil {
		observed.realm = &rgw.State{}
		return observed, err
	}

	if err := observed.observePools(ctx, c.reader.Cache, group, cluster); err != nil {
		return observed, err
	}
	err = observed.readRealm(ctx, cluster.Ceph)
	return observed, err
}

// foreign reports whether Ceph has a zone group of this name in another realm.
func (s groupState) foreign() bool {
	return rgw.State{Realm: s.realm.Realm, Group: s.realm.Group}.Foreign()
}

// Plan implements child.Controller.
func (*groupController) Plan(group *cephv1.CephObjectZoneGroup, _ access.Cluster, observed groupState) kit.Plan {
	if observed.foreign() {
		return child.Conflict("spec.realm", "zone group %s belongs to another realm and cannot move", group.Name)
	}
	return kit.Plan{Wait: awaitRealm("spec.realm", group.Spec.Realm, observed.parent, *observed.realm)}
}

// Teardown implements child.Controller. A group with zones stays, wherever they live: the next commit
// from this cluster would otherwise drop them.
func (*groupController) Teardown(_ *cephv1.CephObjectZoneGroup, _ access.Cluster, observed groupState) kit.Plan {
	if observed.realm.Group == nil || observed.foreign() {
		return kit.Plan{}
	}
	if len(observed.realm.Group.List("zones")) > 0 || observed.periodGroup() != nil {
		return kit.Plan{}
	}

	return kit.Plan{Do: []kit.Action{kit.IfStillPlanned(observed.site.Command("zonegroup delete"))}}
}

// periodGroup returns the site's zone group in the current period, or nil.
func (s storage) periodGroup() rgw.Document {
	return s.realm.Period.Child("period_map").Find("zonegroups", "name", s.site.Group)
}

// createGroup returns the command that creates the zone group. By default, the operator's radosgw-admin enables
// notification_v2, a format of topics that Ceph 18 lacks. It is disabled on Ceph 18: in a later upgrade, the first new gateway
// would convert the topics at once, and the others would stop sending events.
func (s storage) createGroup(flags ...string) rgw.Command {
	if s.pools.Release == "reef" {
		flags = append(slices.Clip(flags), "--disable-feature=notification_v2")
	}
	return s.site.Command("zonegroup create", flags...)
}
