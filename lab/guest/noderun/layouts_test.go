//go:build lab

package noderun_test

import (
	"testing"

	"github.com/castellan-storage/castellan/lab/guest/guesttest"
)

// TestLayouts creates an encrypted OSD without a separate DB, and an OSD on an existing LV. Each
// is activated after a reboot, both before and after its first run. See TestSeveralPerDevice for
// two OSDs on one disk.
func TestLayouts(t *testing.T) {
	n := start(t, "layouts", 2)
	guesttest.Must(t, n.g, "vgcreate", "data", "/dev/ubdc")
	guesttest.Must(t, n.g, "lvcreate", "--yes", "--extents", "90%FREE", "--name", "one", "data")
	osds := n.provisionNamed([]map[string]any{
		{"ref": "/dev/ubdb", "config": map[string]any{"Encrypted": true, "DeviceClass": "ssd"}},
		{"ref": "/dev/data/one"},
	})
	if len(osds) != 2 || osds[0].Mode != "lvm" || osds[1].Mode != "lvm" || osds[0].DB != nil || osds[1].DB != nil {
		t.Fatalf("%+v", osds)
	}
	e, v := osds[0], osds[1]
	if v.Encrypted {
		e, v = v, e
	}
	if !e.Encrypted || e.Data.Serial != "DISK1" || v.Encrypted || v.Data.VG != "data" || v.Data.LV != "one" || v.Data.Serial != "DISK2" {
		t.Errorf("encrypted %+v, on a volume %+v", e, v)
	}
	n.likeCephVolume()
	n.phase("provision both")
	for _, o := range osds {
		n.reboot(o)
	}
	n.up(osds...)
	n.pool()
	n.write()
	n.phase("activated, up, clean, data written")
	n.restart(osds...)
	n.phase("restarted")
	n.up(osds...)
	n.wait(n.c.WaitClean)
	n.read()
	n.phase("activated, up, clean, data read")
}

// TestRotatedKeys starts an encrypted OSD with new keys from a Secret, and then from its disk alone.
func TestRotatedKeys(t *testing.T) {
	n := start(t, "rotated", 1)
	o := n.provisionNamed([]map[string]any{{"ref": "/dev/ubdb", "config": map[string]any{"Encrypted": true}}})[0]
	n.reboot(o)
	guesttest.Must(t, n.g, "sh", "-ec", `mkdir -p /etc/castellan/keys
for user in osd.0 client.osd-lockbox.$0; do ceph auth rotate $user; done >/etc/castellan/keys/keyring`, o.UUID)
	n.up(o)
	guesttest.Must(t, n.g, "sh", "-ec", "ceph auth get-key osd.0 | ceph tell osd.0 rotate-stored-key -i -; rm -r /etc/castellan/keys")
	n.restart(o)
	n.up(o)
}
