package block

import (
	"testing"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/testing/spectest"
)

func TestRookSemantics(t *testing.T) {
	tag := func(o *cephv1.CephBlockPool) any { return desiredPool(o).Tag() }
	spectest.Row(t, "L20", `name: .mgr`, tag, "mgr")
	spectest.Row(t, "L20", `name: .nfs`, tag, "nfs")
	spectest.Row(t, "L20", `name: .rgw.root`, tag, "rgw")
}
