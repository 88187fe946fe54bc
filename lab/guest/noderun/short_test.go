//go:build lab

package noderun_test

import (
	"testing"

	"github.com/castellan-storage/castellan/lab/guest/guesttest"
)

// TestAbandon abandons the replacement of an OSD on a shared DB device. Only its own volume is removed there.
func TestAbandon(t *testing.T) {
	for name, encrypted := range map[string]bool{"plain": false, "encrypted": true} {
		t.Run(name, func(t *testing.T) {
			n := start(t, "abandon", 3)
			config := map[string]any{"MetadataDevice": "/dev/ubdd", "DatabaseSizeMB": 2048, "Encrypted": encrypted}
			osds := n.provision([]string{"/dev/ubdb", "/dev/ubdc"}, config)
			if len(osds) != 2 || osds[0].Encrypted != encrypted {
				t.Fatalf("%+v", osds)
			}
			n.likeCephVolume()
			heads := n.heads(1<<20, osds[1])
			n.must("close", of(osds[0]))
			n.redestroy(0)
			n.abandon(osds[0], osds[1])
			if got := n.heads(1<<20, osds[1]); got != heads {
				t.Errorf("the sibling's volumes have changed:\n%s\n%s", heads, got)
			}
		})
	}
}

// TestOwnDatabaseDevice fails mkfs for an OSD with a dedicated DB device, so that ceph-volume's
// rollback removes the whole volume group.
func TestOwnDatabaseDevice(t *testing.T) {
	n := start(t, "owndb", 2)
	osds := n.provision([]string{"/dev/ubdb"}, map[string]any{"MetadataDevice": "/dev/ubdc"})
	if len(osds) != 1 || osds[0].DB == nil {
		t.Fatalf("%+v", osds)
	}
	old := osds[0]
	n.redestroy(0)
	_, err := n.g.PullDisk(t.Context(), old.Data.Serial)
	n.ok(err)
	d, err := n.g.AddDisk(t.Context(), 10*guesttest.GiB, "NEW1")
	n.ok(err)
	req := n.request(old, d.ByID(), "NEW1", nil)
	r := n.replaceWithFailingMkfs(req)
	if len(r.Remade) != 1 || r.Remade[0] != old.DB.VG+"/"+old.DB.LV {
		t.Errorf("remade %v", r.Remade)
	}
	// The same failure, interrupted before any cleanup.
	guesttest.Must(t, n.g, "env", withoutUdev, "vgremove", "--yes", old.DB.VG)
	guesttest.Must(t, n.g, "pvremove", "--yes", "/dev/ubdc")
	if r = n.replace(req, "done", ""); len(r.Remade) != 1 {
		t.Errorf("remade %v", r.Remade)
	}
	if fresh := n.osd(0); fresh.DB == nil || fresh.DB.VG != old.DB.VG || fresh.DB.LV != old.DB.LV || fresh.DB.Size != old.DB.Size || fresh.Data.Serial != "NEW1" {
		t.Errorf("osd.0 is %+v, DB %+v, was %+v", fresh, fresh.DB, old.DB)
	}
}
