package renew

import (
	"fmt"
	"strings"
	"testing"

	"github.com/castellan-storage/castellan/internal/node/device"
	"github.com/castellan-storage/castellan/internal/node/wire"
)

// Check accepts every valid request while the old OSD is still in the OSD map, and leaves the node as it was.
// TestRefusals covers the other direction: Check refuses what Run would refuse.
func TestCheckPassesAndChangesNothing(t *testing.T) {
	check := func(name string, w *world, r wire.Replace) {
		w.slot, w.uuid = "used", oldUUID
		state := func() string { return fmt.Sprint(w.raw, w.vgs, w.free, len(w.lvs), w.lvs["fast/db5"], w.slot) }
		before := state()

		if err := Check(t.Context(), w, w, r); err != nil {
			t.Errorf("%s: Check = %v, want it to pass while the old OSD is in the map", name, err)
		}
		if state() != before {
			t.Errorf("%s: the node has changed, want no change from:\n%s", name, strings.Join(w.ran, "\n"))
		}
	}

	for name, l := range layouts() {
		check(name, newWorld(l), requestFor(l))
		w, r := inPlace(rebuild{fromLVM: l.lvm, db: l.db, encrypt: l.encrypted})
		check(name+" on its own disk", w, r)
	}
	w, r := lostMetadataDevice(lvmWithDB)
	r.Device = ""
	check("only the new metadata device", w, r)
}

// A raw OSD is to be rebuilt on its own disk. Each case changes that disk so that Check must refuse it.
func TestCheckOfTheOwnDisk(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*world, *wire.Replace)
		want   string
	}{
		"it fails its test":  {change: func(w *world, _ *wire.Replace) { w.broken[newDev] = true }, want: "trying " + newDev},
		"it is held open":    {change: func(w *world, _ *wire.Replace) { w.rejects[newDev] = device.Locked }, want: device.Locked},
		"it has another OSD": {change: func(w *world, _ *wire.Replace) { w.raw[newDev] = labelOf(siblingUUID, 6, true) }, want: "osd.6"},
		"its path leads to a blank disk without a serial number": {
			change: func(w *world, r *wire.Replace) {
				r.Serial = ""
				delete(w.raw, newDev)
			},
			want: "not known to be its disk",
		},
	} {
		w, r := inPlace(rebuild{})
		c.change(w, &r)
		if err := Check(t.Context(), w, w, r); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: Check = %v, want an error with %q", name, err, c.want)
		}
	}
}
