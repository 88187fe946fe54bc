package block

import (
	"testing"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/testing/childtest"
)

func TestGatewaysBlockTheDeletionOfTheirPool(t *testing.T) {
	p := &cephv1.CephBlockPool{Name: "state"}
	gw := &cephv1.CephNVMeOFGateway{Name: "gw"}
	p.Spec.Name = cephv1.NVMeOFPoolName
	p.Spec.Replicated.Size = 3
	f := childtest.New(t, DefinePool)
	f.Ceph.SetOption("global", "mon_allow_pool_delete", "true")

	f.Play(t,
		childtest.Create(p),
		childtest.Create(gw),
		childtest.Delete(p),
		childtest.Expect(p, "DeletionIsBlocked", string(cephv1.ObjectHasDependentsReason), "gw"),
		childtest.Delete(gw),
		childtest.Gone(p),
	)
}
