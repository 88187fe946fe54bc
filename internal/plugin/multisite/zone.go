// Package multisite implements "kubectl castellan multisite", which fails over between zones and rotates a realm's keys.
package multisite

import (
	"context"
	"slices"

	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph/rgw"
	"github.com/castellan-storage/castellan/internal/ceph/tool"
	"github.com/castellan-storage/castellan/internal/plugin"
)

// zone is a CephObjectZone that is in its realm's period, and its configuration in Ceph.
type zone struct {
	// State provides the documents Realm, Group, Zone and Period as radosgw-admin prints them, and methods such as Master and Secondary.
	rgw.State
	tool.Runner
	// p reaches the Kubernetes cluster of this zone.
	p      *plugin.Plugin
	object *cephv1.CephObjectZone
	// site has the names of the realm, the zone group and the zone, and builds radosgw-admin commands for them.
	site rgw.Site
}

// readZones returns the zones of a cluster that match and have joined their realm.
func readZones(ctx context.Context, p *plugin.Plugin, target plugin.Target, match func(rgw.Site) bool) (found []*zone, _ error) {
	c, err := p.ManagedCluster(ctx, target)
	if err != nil {
		return nil, err
	}

	var list cephv1.CephObjectZoneList
	if err := p.Client.List(ctx, &list, client.InNamespace(c.Namespace)); err != nil {
		return nil, plugin.Explain(err, "listing CephObjectZones")
	}

	for i := range list.Items {
		z := &zone{Runner: p.ToolRunner(c.Namespace), p: p, object: &list.Items[i]}
		group := &cephv1.CephObjectZoneGroup{}
		if err := p.Client.Get(ctx, client.ObjectKey{Namespace: c.Namespace, Name: z.object.Spec.ZoneGroup}, group); client.IgnoreNotFound(err) != nil {
			return nil, plugin.Explain(err, "reading the zone group of "+z.object.Name)
		}

		z.site = rgw.Site{Realm: group.Spec.Realm, Group: group.Name, Zone: z.object.Name}
		if z.site.Realm == "" || !match(z.site) {
			continue
		}

		z.State, err = z.site.Read(ctx, z)
		if err != nil {
			return nil, err
		}
		// A zone has joined once the realm's period lists it.
		if z.Committed() != nil {
			found = append(found, z)
		}
	}
	return found, nil
}

// readPeers returns the other zones of z's realm in another cluster. It compares realm IDs, since two realms may share a name.
func (z *zone) readPeers(ctx context.Context, other *plugin.Plugin, target plugin.Target) ([]*zone, error) {
	found, err := readZones(ctx, other, target, func(s rgw.Site) bool { return s.Realm == z.site.Realm && s.Zone != z.site.Zone })
	return slices.DeleteFunc(found, func(peer *zone) bool { return peer.Realm.Text("id") != z.Realm.Text("id") }), err
}

// readPeriod replaces z.Period with the realm's current period, as z's cluster knows it.
func (z *zone) readPeriod(ctx context.Context) error {
	period, err := z.site.Get(ctx, z, "period")
	if err != nil {
		return err
	}
	z.Period = period
	return nil
}

// readCondition reads a condition of the CephObjectZone. absent is the message if it has none.
// The message of a problem comes without its remedy, because the caller quotes it within advice of its own.
func (z *zone) readCondition(ctx context.Context, kind cephv1.ConditionType, absent string) (cephv1.Condition, error) {
	var latest cephv1.CephObjectZone
	if err := z.p.Client.Get(ctx, client.ObjectKeyFromObject(z.object), &latest); err != nil {
		return cephv1.Condition{}, err
	}
	conditions := ptr.Deref(latest.Status, cephv1.Status{}).Conditions
	condition := ptr.Deref(cephv1.FindCondition(conditions, kind), cephv1.Condition{Type: kind, Message: absent})
	condition.Message = plugin.ConditionProblems(&latest, condition)[0].Statement()
	return condition, nil
}
