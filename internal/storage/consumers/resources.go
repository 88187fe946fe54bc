package consumers

import (
	"cmp"
	"context"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph/ganesha"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/storage/pools"
)

// rootPool is the pool of realms, zone groups and zones, which all object stores share. It repeats rgw.RootPool.
const rootPool = ".rgw.root"

// visitResources passes each resource of the cluster that uses pools or filesystems to visit.
func (r Resolver) visitResources(ctx context.Context, visit func(kit.Object, ...Place)) error {
	return cmp.Or(
		r.each(ctx, &cephv1.CephObjectStore{}, visit, storePlaces),
		r.each(ctx, &cephv1.CephObjectZone{}, visit, func(z *cephv1.CephObjectZone) []Place {
			return zonePlaces(z.Name, &z.Spec.SharedPools)
		}),
		r.each(ctx, &cephv1.CephObjectRealm{}, visit, func(*cephv1.CephObjectRealm) []Place { return []Place{Pool(rootPool)} }),
		r.each(ctx, &cephv1.CephNFS{}, visit, nfsPlaces),
		r.each(ctx, &cephv1.CephNVMeOFGateway{}, visit, func(gw *cephv1.CephNVMeOFGateway) []Place {
			return []Place{Pool(gw.PoolName())}
		}),
		r.each(ctx, &cephv1.CephFilesystemSubVolumeGroup{}, visit, func(g *cephv1.CephFilesystemSubVolumeGroup) []Place {
			return []Place{Filesystem(g.Spec.FilesystemName)}
		}),
	)
}

// each calls visit for every resource of a kind in the cluster's namespace, with the places that placesOf returns for it.
func (r Resolver) each[T kit.Object](ctx context.Context, kind T, visit func(kit.Object, ...Place), placesOf func(T) []Place) error {
	objs, err := list(ctx, r.Live, r.Namespace, kind)
	for _, obj := range objs {
		visit(obj, placesOf(obj)...)
	}
	return err
}

func storePlaces(store *cephv1.CephObjectStore) []Place {
	switch {
	case store.Spec.IsExternal():
		return nil
	case store.Spec.IsMultisite(): // its CephObjectZone uses the other pools, and outlives it
		return []Place{Pool(rootPool)}
	}
	return zonePlaces(store.Name, &store.Spec.SharedPools)
}

// zonePlaces returns the pools of an object zone: the shared pools in its spec, and the pools that are named after it. The
// latter count even if the spec names shared pools, because a zone's data never moves out of them.
func zonePlaces(zone string, shared *cephv1.ObjectSharedPoolsSpec) []Place {
	metadata, data := cephv1.PoolNames(zone)
	places := Pools(append(metadata, data, rootPool)...)
	for _, use := range pools.Shared(shared) {
		places = append(places, Pool(use.Pool))
	}
	return places
}

func nfsPlaces(nfs *cephv1.CephNFS) []Place {
	places := []Place{Pool(ganesha.Pool)}
	for _, export := range nfs.Spec.Exports {
		if export.FilesystemName != "" {
			places = append(places, directory(export.FilesystemName, export.Path)...)
		}
	}
	return places
}
