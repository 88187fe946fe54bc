//go:build lab

package noderun_test

import "testing"

// TestEncryptInPlace recreates a raw OSD, and an LVM OSD with a separate DB, encrypted on their own
// disks, as a migration does. The data is read back after a reboot.
func TestEncryptInPlace(t *testing.T) {
	n := start(t, "inplace", 4)
	osds := n.provisionNamed([]map[string]any{
		{"ref": "/dev/ubdb"},
		{"ref": "/dev/ubde"}, // takes the data meanwhile
		{"ref": "/dev/ubdc", "config": map[string]any{"MetadataDevice": "/dev/ubdd", "DatabaseSizeMB": 2048}},
	})
	if len(osds) != 3 {
		t.Fatalf("%+v", osds)
	}
	n.phantomPartition("/dev/ubdb")
	n.up(osds...)
	n.pool()
	n.write()
	for _, old := range osds {
		if old.Data.Path == "/dev/ubde" {
			continue
		}
		req := n.request(old, old.Data.ByID, old.Data.Serial, nil)
		req.Encrypt = true
		n.replace(req, "refused", "OSDIDInUse")
		n.destroy(old, nil)
		n.replace(req, "done", "")
		now := n.osd(old.ID)
		if !now.Encrypted || now.UUID == old.UUID || now.Data.Serial != old.Data.Serial || (now.DB == nil) != (old.DB == nil) {
			t.Fatalf("%+v became %+v", old, now)
		}
		n.up(now)
		n.wait(n.c.WaitClean)
		n.phase("encrypted the " + old.Mode + " OSD")
	}
	n.restart(n.osds()...)
	n.up(n.osds()...)
	n.wait(n.c.WaitClean)
	n.read()
}
