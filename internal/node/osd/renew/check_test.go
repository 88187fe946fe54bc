package renew

import (
	"fmt"
	"strings"
	"testing"

	"github.com/castellan-storage/castellan/internal/node/device"
	"github.com/castellan-storage/castellan/internal/node/wire"
)

// TestRefusals shows that Check foresees what Run refuses.
func TestCheckPassesAndChangesNothing(t *testing.T) {
	check := func(name string, w *world, r wire.Replace) {
		w.slot, w.uuid = "used", oldID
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
		check(name, newWorld(mode(l[0]), l[1], l[2]), ask(mode(l[0]), l[1], l[2]))
		w, r := inPlace(l[0], l[1], l[2])
		check(name+" on its own disk", w, r)
	}
	w, r := lost(false)
	r.Device = ""
	check("only the new metadata device", w, r)
}

func TestCheckOfTheOwnDisk(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*world, *wire.Replace)
		want   string
	}{
		"it fails its test":  {func(w *world, _ *wire.Replace) { w.broken[newDev] = true }, "trying " + newDev},
		"it is held open":    {func(w *world, _ *wire.Replace) { w.rejects[newDev] = device.Locked }, device.Locked},
		"it has another OSD": {func(w *world, _ *wire.Replace) { w.raw[newDev] = labelOf(sibID, 6, true) }, "osd.6"},
		"its path leads to a blank disk without a serial number": {func(w *world, r *wire.Replace) {
			r.Serial = ""
			delete(w.raw, newDev)
		}, "not known to be its disk"},
	} {
		w, r := inPlace(false, false, false)
		c.change(w, &r)
		if err := Check(t.Context(), w, w, r); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: Check = %v, want an error with %q", name, err, c.want)
		}
	}
}
