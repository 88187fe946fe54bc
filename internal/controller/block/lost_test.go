package block

import (
	"context"
	"fmt"
	"testing"

	corev1 "k8s.io/api/core/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph/pool"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/storage/loss"
	"github.com/castellan-storage/castellan/internal/storage/pools"
	"github.com/castellan-storage/castellan/internal/testing/childtest"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
)

// claimedVolume returns the volume of the PVC shop/db in the pool p.
func claimedVolume(clusterID string) *corev1.PersistentVolume {
	pv := volume(clusterID, "pool", "p")
	pv.Spec.ClaimRef = &corev1.ObjectReference{Namespace: "shop", Name: "db", UID: "uid"}
	return pv
}

// poolID expects the ID of a pool, which is 0 if there is no such pool.
func poolID(name string, want int) kittest.Act {
	return cephHas(fmt.Sprint(want), func(s pools.State) string { return fmt.Sprint(s.Pools[name].ID) })
}

func poolIsLost(p kit.Object, words ...string) kittest.Act {
	return childtest.Expect(p, "Ready", loss.Reason, words...)
}

// forgetProtection removes the pool's record, as a rebuild of the mons without a backup does.
func forgetProtection() kittest.Act {
	return command("config-key rm", "key", "castellan/protected-pools/p")
}

// forgetStatus empties the status, as a restore by a tool that leaves it out does.
func forgetStatus(p *cephv1.CephBlockPool) kittest.Act {
	return childtest.Step("empty the status", func(ctx context.Context, f *childtest.Fixture) error {
		var live cephv1.CephBlockPool
		if err := f.Client.Get(ctx, kit.Key{Namespace: p.Namespace, Name: p.Name}, &live); err != nil {
			return err
		}
		live.Status = cephv1.CephBlockPoolStatus{}
		return f.Client.Status().Update(ctx, &live)
	})
}

// Accepting the loss of a pool covers its namespaces, but not the next loss.
func TestLostPoolWaitsForAcceptance(t *testing.T) {
	p := blockPool("p", size3)
	tenant := parse[radosNamespace]("tenant", "blockPoolName: p")
	withCrashes(t,
		childtest.Create(claimedVolume("rook-ceph")), // a volume alone does not show that its pool has existed
		childtest.Create(p),
		childtest.Create(tenant),
		childtest.Undeletable("p"),

		childtest.LosePool("p"),
		poolIsLost(p, "pool p (ID 2) was deleted", "PVC shop/db", "kubectl -n rook-ceph annotate --overwrite cephblockpool p"),
		poolID("p", 0),

		childtest.AcceptLoss(p),
		ready(p),
		ready(tenant),
		childtest.Undeletable("p"),

		childtest.LosePool("p"),
		poolIsLost(p, "pool p (ID 3) was deleted"),
	)
}

func TestRecordOrStatusAloneShowsTheLoss(t *testing.T) {
	p := blockPool("p", size3)
	for name, forget := range map[string]kittest.Act{"only the status": forgetProtection(), "only the record": forgetStatus(p)} {
		t.Run(name, func(t *testing.T) {
			play(t,
				childtest.Create(p),
				childtest.Together(childtest.LosePool("p"), forget),
				poolIsLost(p),
				poolID("p", 0),
			)
		})
	}
}

func TestPoolThatWasReplacedByHandIsLost(t *testing.T) {
	p := blockPool("p", size3)
	play(t,
		childtest.Create(p),
		childtest.Together(childtest.LosePool("p"), childtest.ByHand(pool.Create(pool.Spec{Name: "p", PGNum: 4}))),
		poolIsLost(p, "another pool (ID 3) has its name"),
		childtest.AcceptLoss(p),
		ready(p),
		poolID("p", 3),
	)
}

// Otherwise a prune and its revert would bring the pool back empty.
func TestVolumesBlockTheDeletionOfALostPool(t *testing.T) {
	p := blockPool("p", size3)
	pv := claimedVolume("rook-ceph")
	play(t,
		childtest.Create(p),
		childtest.Create(pv),
		childtest.LosePool("p"),
		childtest.Delete(p),
		blocked(p, kit.ReasonHasDependents, "PVC shop/db"),
		childtest.Delete(pv),
		childtest.Gone(p),
		pristine(),
	)
}

func TestOnlyOwnNoDeleteFlagIsLifted(t *testing.T) {
	p := blockPool("p", size3)
	for name, setup := range map[string]acts{
		"set before the pool was adopted": {
			childtest.ByHand(pool.Create(pool.Spec{Name: "p", PGNum: 4})),
			setByHand("nodelete", "true"),
			childtest.Create(p),
		},
		"its record is lost": {childtest.Create(p), forgetProtection()},
	} {
		t.Run(name, func(t *testing.T) {
			play(t, append(setup,
				ready(p),
				childtest.Delete(p),
				blocked(p, ReasonProtected, "osd pool set p nodelete false"),
				setByHand("nodelete", "false"),
				childtest.Gone(p),
				pristine(),
			)...)
		})
	}
}

func TestNoDeleteFlagFollowsTheSpec(t *testing.T) {
	p := blockPool("p", size3)
	play(t,
		childtest.Create(p),
		setByHand("nodelete", "false"),
		childtest.Undeletable("p"),

		setSpec(p, size3+", parameters: {nodelete: 'false'}"),
		childtest.Undeletable(),
		setSpec(p, size3),
		childtest.Undeletable("p"),
	)
}

func TestMgrPoolIsReleased(t *testing.T) {
	p := blockPool("builtin-mgr", "name: .mgr, "+size3)
	play(t,
		childtest.Create(p),
		childtest.Undeletable(".mgr"),
		childtest.Delete(p),
		childtest.Gone(p),
		childtest.Undeletable(),
		poolID(".mgr", 1),
	)
}

func TestLostNamespaceWaitsForAcceptance(t *testing.T) {
	tenant := parse[radosNamespace]("tenant", "blockPoolName: p, clusterID: tenant")
	remove := runRBD("namespace remove --pool=p --namespace=tenant")
	isLost := childtest.Expect(tenant, "Ready", loss.Reason, "p/tenant was deleted", "PVC shop/db")
	withCrashes(t,
		childtest.Create(blockPool("p", size3)),
		childtest.Create(claimedVolume("tenant")),
		childtest.Create(tenant),
		ready(tenant),

		remove,
		isLost,
		namespacesOf("p"),

		childtest.AcceptLoss(tenant),
		ready(tenant),
		namespacesOf("p", "tenant"),

		remove,
		isLost,
	)
}
