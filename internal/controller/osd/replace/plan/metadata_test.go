package plan

import (
	"testing"

	"github.com/castellan-storage/castellan/internal/node/wire"
)

// Whatever device MinMetadataSize accepts must hold the databases that DBSize asks for.
func TestDatabasesFitTheNewDevice(t *testing.T) {
	const gib = 1 << 30
	osd := SavedState{Record: wire.OSD{DB: &wire.Part{Size: 50 * gib}}, Set: &Set{Members: make([]Member, 2)}}

	smallest := MinMetadataSize([]SavedState{osd, osd})
	if smallest > 96*gib {
		t.Errorf("MinMetadataSize = %d, want it to accept a device that is 4 %% smaller", smallest)
	}
	for _, device := range []uint64{smallest, 96 * gib, 100 * gib, 200 * gib} {
		if got := osd.DBSize(device); 2*got > device-2*extent || got > 50*gib || got < 45*gib {
			t.Errorf("DBSize(%d) = %d, want 45 to 50 GiB, and room for two", device, got)
		}
	}

	other := SavedState{Record: wire.OSD{DB: &wire.Part{Size: 30 * gib}}}
	if got := MinMetadataSize([]SavedState{osd, other}); got != 80*gib {
		t.Errorf("MinMetadataSize = %d for databases of two sizes, want their sum", got)
	}
}
