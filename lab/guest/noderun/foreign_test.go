//go:build lab

package noderun_test

import (
	"strings"
	"testing"
)

// TestWipeOtherCluster acts as a second cluster that selects disks of the guest's cluster.
func TestWipeOtherCluster(t *testing.T) {
	n := start(t, "foreign", 4)
	named := []map[string]any{
		{"ref": "/dev/ubdb"},
		{"ref": "/dev/ubdc", "config": map[string]any{"Encrypted": true, "MetadataDevice": "/dev/ubdd", "DatabaseSizeMB": 1024, "WALSizeMB": 512}},
		{"ref": "/dev/ubde"},
	}
	old := n.provisionNamed(named)
	n.phantomPartition("/dev/ubdb")
	var kept osd
	for _, o := range old {
		if o.Data.Path == "/dev/ubde" {
			kept = o
		}
		if o.DB != nil && o.DB.Size != 1536<<20 {
			t.Errorf("the database volume has %d bytes, so no room for the WAL", o.DB.Size)
		}
	}
	// The missing metadata device keeps the second cluster, which has no mons, from creating OSDs.
	var selected []map[string]any
	for _, disk := range []string{"ubdb", "ubdc", "ubdd"} {
		selected = append(selected, map[string]any{"ref": disk, "config": map[string]any{"MetadataDevice": "none"}})
	}
	wipe := request{}.with(map[string]any{"fsid": "11111111-1111-1111-1111-111111111111", "wipe": []string{n.c.FSID}, "selection": map[string]any{"named": selected}})

	n.up(kept)
	if out, _ := n.run("provision", wipe); !strings.Contains(out, "/dev/ubde: is already in use") || len(n.provisionNamed(nil)) != 3 {
		t.Fatalf("disks of a running cluster must be kept:\n%s", out)
	}
	n.ok(n.c.StopOSD(t.Context(), kept.ID, false))
	n.must("provision", wipe)
	if left := n.provisionNamed(nil); len(left) != 1 || left[0].UUID != kept.UUID {
		t.Fatalf("want only the OSD on the unselected disk, got %+v", left)
	}
	if now := n.provision([]string{"ubdb", "ubdc", "ubdd"}, nil); len(now) != 4 {
		t.Fatalf("the wiped disks did not all become OSDs: %+v", now)
	}
}
