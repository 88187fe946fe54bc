package renew

import (
	"strings"
	"testing"

	"github.com/castellan-storage/castellan/internal/node/wire"
)

// inPlace returns a node whose disk still holds the destroyed, unencrypted OSD, and the request to
// recreate it there.
func inPlace(lvm, db, encrypt bool) (*world, wire.Replace) {
	w, r := newWorld(mode(lvm), db, false), ask(mode(lvm || encrypt), db, encrypt)
	if !lvm {
		w.raw[newDev], r.EraseOld = labelOf(oldID, 5, true), true
		return w, r
	}
	w.vgs["hdd"], w.free["hdd"] = newDev, 10*gib
	w.lvs["hdd/block5"] = &lv{uuid: "LV-B5", size: 90 * gib, dev: newDev, tags: tagsOf(5, oldID, "block", false), head: headOf(false, "old", oldID, 5)}
	r.Data = &wire.LV{VG: "hdd", Name: "block5", UUID: "LV-B5", Size: 90 * gib}
	return w, r
}

func TestInPlaceSurvivesCrashes(t *testing.T) {
	for name, l := range map[string][3]bool{"raw": {}, "raw to encrypted": {false, false, true}, "lvm to encrypted": {true, false, true}, "with DB to encrypted": {true, true, true}} {
		for _, fail := range []string{"", "mkfs"} {
			for at, crashed := 1, true; crashed; at++ {
				w, r := inPlace(l[0], l[1], l[2])
				w.failAt, w.crashAt = fail, at
				sibling := w.sibling()
				_, err := Run(t.Context(), w, w, r, now)
				crashed, w.crashAt, w.failAt = w.calls >= at, 0, ""
				out, err := settle(t, w, r, err)
				if err != nil || w.made != 1 || w.sibling() != sibling || len(out.OSDs) == 0 || out.OSDs[0].Encrypted != l[2] {
					t.Fatalf("%s %s, killed before call %d: %+v, %v\n%s", name, fail, at, out, err, strings.Join(w.ran, "\n"))
				}
			}
		}
	}
}

func TestInPlaceErasesOnlyTheDestroyedOSD(t *testing.T) {
	for name, change := range map[string]func(*world, *wire.Replace){
		"not requested":  func(_ *world, r *wire.Replace) { r.EraseOld = false },
		"not destroyed":  func(w *world, _ *wire.Replace) { w.slot, w.uuid = "used", oldID },
		"another serial": func(w *world, _ *wire.Replace) { w.disks[newDev].Serial = "X" },
		"another OSD with its id": func(w *world, _ *wire.Replace) {
			w.raw[newDev] = labelOf("11111111-0000-4000-8000-000000000007", 5, true)
		},
		"live under another id": func(w *world, r *wire.Replace) { w.raw[newDev], r.OldUUID = labelOf(sibID, 6, true), sibID },
		"a file system":         func(w *world, _ *wire.Replace) { delete(w.raw, newDev); w.disks[newDev].FSType = "xfs" },
	} {
		for _, encrypt := range []bool{false, true} {
			w, r := inPlace(false, false, encrypt)
			change(w, &r)
			if out, _ := Run(t.Context(), w, w, r, now); out.Result != wire.Refused || len(w.writes) > 0 {
				t.Errorf("%s, encrypt %v: %+v, wrote %v", name, encrypt, out.Replaced, w.writes)
			}
		}
	}
}
