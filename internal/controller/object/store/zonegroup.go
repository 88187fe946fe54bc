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
	parent *cephv1.CephObjectRealm
}

// New implements child.Controller.
func (*groupController) New() *cephv1.CephObjectZoneGroup { return &cephv1.CephObjectZoneGroup{} }

// Observe implements child.Controller.
func (c *groupController) Observe(ctx context.Context, group *cephv1.CephObjectZoneGroup, cluster access.Cluster) (s groupState, err error) {
	s.site = rgw.Site{Realm: group.Spec.Realm, Group: group.Name, Zone: group.Name}
	s.parent, err = lookup[cephv1.CephObjectRealm](ctx, c.reader, group, group.Spec.Realm)
	if s.parent == nil {
		s.realm = &rgw.State{}
		return s, err
	}
	if err := s.observePools(ctx, c.reader.Cache, group, cluster); err != nil {
		return s, err
	}
	err = s.readRealm(ctx, cluster.Ceph)
	return s, err
}

func (s groupState) foreign() bool {
	return rgw.State{Realm: s.realm.Realm, Group: s.realm.Group}.Foreign()
}

// Plan implements child.Controller.
func (*groupController) Plan(group *cephv1.CephObjectZoneGroup, _ access.Cluster, s groupState) kit.Plan {
	if s.foreign() {
		return child.Conflict("spec.realm", "zone group %s belongs to another realm and cannot move", group.Name)
	}
	return kit.Plan{Wait: awaitRealm("spec.realm", group.Spec.Realm, s.parent, *s.realm)}
}

// Teardown implements child.Controller. A group with zones stays, wherever they live: the next commit
// from this cluster would otherwise drop them.
func (*groupController) Teardown(_ *cephv1.CephObjectZoneGroup, _ access.Cluster, s groupState) kit.Plan {
	if s.realm.Group == nil || s.foreign() {
		return kit.Plan{}
	}
	if len(s.realm.Group.List("zones")) > 0 || s.periodGroup() != nil {
		return kit.Plan{}
	}

	return kit.Plan{Do: []kit.Action{kit.IfStillPlanned(s.site.Command("zonegroup delete"))}}
}

// periodGroup returns the site's zone group in the current period, or nil.
func (s storage) periodGroup() rgw.Document {
	return s.realm.Period.Child("period_map").Find("zonegroups", "name", s.site.Group)
}

// createGroup creates the zone group. The operator's radosgw-admin enables a format of topics that Ceph 18 lacks. The
// first upgraded gateway would convert them at once, and the others would stop sending events.
func (s storage) createGroup(flags ...string) rgw.Command {
	if s.pools.Release == "reef" {
		flags = append(slices.Clip(flags), "--disable-feature=notification_v2")
	}
	return s.site.Command("zonegroup create", flags...)
}
