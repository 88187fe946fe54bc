package bucketnames

import (
	"context"

	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph/rgw"
)

// SiteOf returns the realm, zone group and zone that hold a store's buckets and users.
func SiteOf(ctx context.Context, from client.Reader, store *cephv1.CephObjectStore) (*rgw.Site, error) {
	if !store.Spec.IsMultisite() {
		return &rgw.Site{Realm: store.Name, Group: store.Name, Zone: store.Name}, nil
	}

	var zone cephv1.CephObjectZone
	var group cephv1.CephObjectZoneGroup
	if err := from.Get(ctx, client.ObjectKey{Namespace: store.Namespace, Name: store.Spec.Zone.Name}, &zone); err != nil {
		return nil, err
	}
	err := from.Get(ctx, client.ObjectKey{Namespace: store.Namespace, Name: zone.Spec.ZoneGroup}, &group)
	return &rgw.Site{Realm: group.Spec.Realm, Group: group.Name, Zone: zone.Name}, err
}
