package view

import (
	"strings"
	"testing"

	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/osd/inventory"
	"github.com/castellan-storage/castellan/internal/osd/reports"
)

// An earlier osd.3 has left a logical volume. That blocks the migration of the current osd.3 only if it is on the same node, n1.
func TestVolumeOfRemovedOSDBlocksMigration(t *testing.T) {
	record := func(node, uuid string) reports.Record {
		return reports.Record{Node: node, ID: 3, UUID: uuid, Data: wire.Part{LV: "osd-block-" + uuid}}
	}
	for node, want := range map[string]bool{"n1": true, "n2": false} {
		v := View{OSDs: inventory.Rows{}}
		v.OSDs.AddDisks(record("n1", "new"), record(node, "removed"))
		if got := v.MigrationBlocker(record("n1", "new")); strings.Contains(got, "earlier OSD") != want {
			t.Errorf("with an old volume on %s, MigrationBlocker = %q, want it to name an earlier OSD: %t", node, got, want)
		}
	}
}
