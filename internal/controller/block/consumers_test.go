package block

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/testing/cephtest"
	"github.com/castellan-storage/castellan/internal/testing/childtest"
)

// After a failover, a volume keeps the clusterID of the other site, and a ClientProfileMapping maps that ID to this site's.
// Such a volume must block the forced deletion of a RADOS namespace, as it does that of a pool.
func TestMappedVolumeBlocksForcedNamespaceDeletion(t *testing.T) {
	namespace := parse[radosNamespace]("a", "blockPoolName: p, clusterID: here")
	mapping := &csiv1.ClientProfileMapping{Name: "dr", Spec: csiv1.ClientProfileMappingSpec{
		Mappings: []csiv1.MappingsSpec{{LocalClientProfile: "here", RemoteClientProfile: "there"}},
	}}

	play(t,
		childtest.Create(blockPool("p", size3)),
		childtest.Create(namespace),
		ready(namespace),
		runRBD("create --pool=p --namespace=a --image=i"),
		childtest.Create(mapping),
		childtest.Create(volume("there", "pool", "p")),

		force(namespace),
		childtest.Delete(namespace),
		imagesIn("p", "a", 1),
		blocked(namespace, kit.ReasonHasDependents, "pv-there"),
	)
}

// An object store that names a pool in spec.sharedPools blocks the pool's deletion, as a volume does.
func TestObjectStoreBlocksTheDeletionOfItsSharedPool(t *testing.T) {
	for name, forced := range map[string]bool{"empty": false, "forced": true} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t)
			p := blockPool("rgw-data", size3+", application: rgw")
			all := acts{
				childtest.Create(p),
				ready(p),
				childtest.Create(parse[cephv1.CephObjectStore]("store", "sharedPools: {metadataPoolName: rgw-meta, dataPoolName: rgw-data}")),
			}
			if forced {
				all = append(all,
					force(p),
					inCeph("a tenant stores an object", func(ctx context.Context, c *cephtest.Cluster) error {
						return c.WriteObject(ctx, ceph.Object{Pool: "rgw-data", Namespace: "store.buckets.data", Name: "marker_invoice.pdf"}, []byte("x"))
					}),
				)
			}

			playFor(t, f, 0, append(all, childtest.Delete(p))...)
			if !slices.Contains(f.Ceph.Pools(), "rgw-data") {
				t.Error("pool rgw-data was deleted although CephObjectStore store uses it")
			}
		})
	}
}

func TestAllBlockersOfAPoolAreInOneMessage(t *testing.T) {
	p := blockPool("p", size3)
	play(t,
		childtest.Create(p),
		childtest.Create(parse[radosNamespace]("a", "blockPoolName: p")),
		runRBD("create --pool=p --image=i"),
		childtest.Create(volume("rook-ceph", "pool", "p")),
		childtest.Create(parse[cephv1.CephObjectZone]("z", "sharedPools: {dataPoolName: p}")),

		childtest.Delete(p),
		blocked(p, kit.ReasonHasDependents,
			"CephBlockPoolRadosNamespace rook-ceph/a", "CephObjectZone rook-ceph/z", "PersistentVolume pv-rook-ceph", "1 image (p/i)"),
		childtest.Verify(p, func(p *cephv1.CephBlockPool) error {
			if message := fmt.Sprint(p.Status.Conditions); strings.Contains(message, names.ForceDeletionAnnotation) {
				return fmt.Errorf("the annotation is suggested although it would not help: %s", message)
			}
			return nil
		}),
	)
}

// An object store that starts to use the pool between Observe and the deletion keeps the pool. The test creates the store
// at the first Ceph command after PersistentVolumes are listed, which is the last read of Observe.
func TestConsumersAreConfirmedLive(t *testing.T) {
	f := newFixture(t)
	p := blockPool("p", size3)
	f.Play(t, childtest.Create(p))

	volumesListed := false
	f.Store.Fail(func(_, kind string, _ kit.Key) error {
		volumesListed = volumesListed || strings.HasPrefix(kind, "PersistentVolume")
		return nil
	})
	f.Ceph.OnCommand(func(ceph.Target, ceph.Command) {
		if volumesListed {
			_ = f.Client.Create(t.Context(), parse[cephv1.CephObjectStore]("late", "sharedPools: {dataPoolName: p}")) // it may exist
		}
	})

	reconcilePool(t, f, scenario{
		before: acts{childtest.Delete(p)},
		after: acts{
			blocked(p, kit.ReasonHasDependents, "late"),
			poolHas("p", "size=3"),
		},
	})
}

func TestForcedDeletionSparesOnlyOpenImages(t *testing.T) {
	f := newFixture(t)
	p := blockPool("p", size3)
	f.Play(t,
		childtest.Create(p),
		runRBD("create --pool=p --image=a", "create --pool=p --image=b", "create --pool=p --image=c"),
	)

	f.Ceph.Watch(cephtest.Image{Pool: "p", Name: "a"}, "client-1")
	f.Ceph.Watch(cephtest.Image{Pool: "p", Name: "c"}, "client-2")

	reconcilePool(t, f, scenario{
		before: acts{
			force(p),
			childtest.Delete(p),
		},
		after: acts{
			blocked(p, ReasonInUse, "p/a is open on client-1", "p/c is open on client-2"),
			imagesIn("p", "", 2),
		},
	})
}
