package osdsettings

import (
	"testing"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/kit"
)

// A setting counts whether it is on the cluster, a device, a node or a node's device. A spec without any causes no reads.
func TestAffinityIsFoundAtEveryLevel(t *testing.T) {
	config := map[string]string{"primaryAffinity": "0"}
	devices := cephv1.Selection{Devices: []cephv1.Device{{Name: "sdb", Config: config}}}
	for i, s := range []cephv1.StorageScopeSpec{
		{Config: config}, {Selection: devices}, {Nodes: []cephv1.Node{{Config: config}}}, {Nodes: []cephv1.Node{{Selection: devices}}},
	} {
		if !describesOSDs(&s) {
			t.Errorf("case %d: describesOSDs = false, want true", i)
		}
	}

	// This controller has no client, so any read would panic.
	if observed, err := (&Controller{}).Observe(kit.WithRequest(t.Context(), kit.Request{}), &cephv1.CephCluster{}); err != nil {
		t.Errorf("Observe = %+v, %v; want no error", observed, err)
	}
}
