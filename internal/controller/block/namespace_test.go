package block

import (
	"context"
	"fmt"
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"

	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	"github.com/castellan-storage/castellan/internal/access/child"
	"github.com/castellan-storage/castellan/internal/ceph/images"
	"github.com/castellan-storage/castellan/internal/csi/clientprofile"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/testing/cephtest"
	"github.com/castellan-storage/castellan/internal/testing/childtest"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
)

func profile(id string) *csiv1.ClientProfile {
	return &csiv1.ClientProfile{Name: id}
}

// profileHas checks the RADOS namespace and the node Secret of the ClientProfile id.
func profileHas(id, namespace, nodeSecret string) kittest.Act {
	return childtest.Verify(profile(id), func(p *csiv1.ClientProfile) error {
		if r := p.Spec.Rbd; *r.RadosNamespace != namespace || r.CephCsiSecrets.NodePublishSecret.Name != nodeSecret {
			return fmt.Errorf("the profile has the namespace %q and the Secrets %+v, want %q and the node Secret %q",
				*r.RadosNamespace, r.CephCsiSecrets, namespace, nodeSecret)
		}
		return nil
	})
}

// namespacesOf expects the pool to have exactly the RADOS namespaces in want.
func namespacesOf(poolName string, want ...string) kittest.Act {
	return inCeph("list namespaces", func(ctx context.Context, c *cephtest.Cluster) error {
		got, err := images.New(c).Namespaces(ctx, poolName)
		if err == nil && !slices.Equal(got, want) {
			err = fmt.Errorf("got %v, want %v", got, want)
		}
		return err
	})
}

func TestNamespaceLifecycle(t *testing.T) {
	const id = "80fc4f4bacc064be641633e6ed25ba7e" // as computed by Rook
	p := blockPool("replicapool", size3)
	tenant := parse[radosNamespace]("namespace-a", "blockPoolName: replicapool")
	pv := volume(id, "pool", p.Name)

	withCrashes(t,
		childtest.Create(tenant),
		childtest.Expect(tenant, "Ready", ReasonNoPool, "spec.blockPoolName"),
		childtest.Gone(profile(id)),

		childtest.Create(p),
		ready(tenant),
		namespacesOf(p.Name, tenant.Name),
		profileHas(id, tenant.Name, "rook-csi-rbd-node"),

		childtest.Create(&corev1.Secret{Name: "own", Annotations: map[string]string{clientprofile.RBDNodeAnnotation: "true"}}),
		profileHas(id, tenant.Name, "own"),

		runRBD("create --pool=replicapool --namespace=namespace-a --image=a", "create --pool=replicapool --image=a"),
		childtest.Delete(p),
		blocked(p, kit.ReasonHasDependents, tenant.Name),

		childtest.Delete(tenant),
		childtest.Expect(tenant, "RadosNamespaceDeletionIsBlocked", "RadosNamespaceNotEmpty", "replicapool/namespace-a/a"),

		childtest.Create(pv),
		force(tenant),
		blocked(tenant, kit.ReasonHasDependents, pv.Name),
		imagesIn(p.Name, tenant.Name, 1),

		childtest.Delete(pv),
		childtest.Gone(tenant),
		childtest.Gone(profile(id)),
		namespacesOf(p.Name),
		imagesIn(p.Name, "", 1),
	)
}

// The name <implicit> stands for the pool's default namespace. Even a forced deletion removes only the ClientProfile.
func TestImplicitNamespaceNeverTouchesData(t *testing.T) {
	implicit := parse[radosNamespace]("n", "blockPoolName: p, name: <implicit>")
	id := names.Hash("rook-ceph-p-block-")
	play(t,
		childtest.Create(blockPool("p", size3)),
		childtest.Create(implicit),
		ready(implicit),
		profileHas(id, "", "rook-csi-rbd-node"),

		runRBD("create --pool=p --image=a"),
		force(implicit),
		childtest.Delete(implicit),
		childtest.Gone(implicit),
		childtest.Gone(profile(id)),
		imagesIn("p", "", 1),
	)
}

// Three other objects lay claim to the owner's storage: twin has the same RADOS namespace and clusterID, thief has only the
// same clusterID, and renamed is edited to name the same RADOS namespace. Their forced deletion must remove nothing of the owner's.
func TestOtherObjectsCannotHarmANamespace(t *testing.T) {
	owner := parse[radosNamespace]("a", "blockPoolName: p, clusterID: id")
	twin := parse[radosNamespace]("twin", "blockPoolName: p, name: a, clusterID: id")
	thief := parse[radosNamespace]("thief", "blockPoolName: p, clusterID: id")
	renamed := parse[radosNamespace]("renamed", "blockPoolName: p")

	all := acts{
		childtest.Create(blockPool("p", size3)),
		childtest.Create(owner),
		runRBD("create --pool=p --namespace=a --image=i"),

		childtest.Create(twin),
		ready(twin),
		childtest.Create(thief),
		childtest.Expect(thief, "Ready", child.ReasonConflict, "spec.clusterID"),

		childtest.Create(renamed),
		childtest.Edit(renamed, func(owner *radosNamespace) { owner.Spec.Name = "a" }),
		childtest.Expect(renamed, "Ready", kit.ReasonInvalidSpec, "spec.name"),

		// Paused, so that it cannot repair any damage.
		childtest.Edit(owner, func(owner *radosNamespace) { owner.Labels = map[string]string{"ceph.rook.io/do-not-reconcile": ""} }),
	}

	for _, other := range []kit.Object{twin, thief, renamed} {
		all = append(all,
			force(other),
			childtest.Delete(other),
			childtest.Gone(other),
		)
	}

	play(t, append(all,
		namespacesOf("p", "a"),
		imagesIn("p", "a", 1),
		profileHas("id", "a", "rook-csi-rbd-node"),
	)...)
}
