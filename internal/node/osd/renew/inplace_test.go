package renew

import (
	"strings"
	"testing"

	"github.com/castellan-storage/castellan/internal/node/wire"
)

// rebuild describes an unencrypted OSD that is recreated on its own disk. The zero value is a raw OSD that stays raw.
type rebuild struct {
	// fromLVM and db describe the old OSD: it is on LVM, and it has a DB volume.
	fromLVM, db bool
	// encrypt asks for an encrypted new OSD, which is always on LVM.
	encrypt bool
}

// inPlace returns a node whose disk still holds the destroyed OSD, and the request to recreate it there.
func inPlace(how rebuild) (*world, wire.Replace) {
	w := newWorld(layout{lvm: how.fromLVM, db: how.db})
	r := requestFor(layout{lvm: how.fromLVM || how.encrypt, db: how.db, encrypted: how.encrypt})
	if !how.fromLVM {
		w.raw[newDev] = labelOf(oldUUID, 5, true)
		r.EraseOld = true
		return w, r
	}

	w.vgs["hdd"] = newDev
	w.free["hdd"] = 10 * gib
	w.lvs["hdd/block5"] = &lv{uuid: "LV-B5", size: 90 * gib, dev: newDev, tags: tagsOf(5, oldUUID, "block", false), head: headOf(false, "old", oldUUID, 5)}
	r.Data = &wire.LV{VG: "hdd", Name: "block5", UUID: "LV-B5", Size: 90 * gib}
	return w, r
}

// A rebuild is killed before each of its calls in turn, with and without a failing mkfs. The retries must complete it.
func TestInPlaceSurvivesCrashes(t *testing.T) {
	for name, how := range map[string]rebuild{
		"raw":                  {},
		"raw to encrypted":     {encrypt: true},
		"lvm to encrypted":     {fromLVM: true, encrypt: true},
		"with DB to encrypted": {fromLVM: true, db: true, encrypt: true},
	} {
		for _, fail := range []string{"", "mkfs"} {
			for at, crashed := 1, true; crashed; at++ {
				w, r := inPlace(how)
				w.failAt, w.crashAt = fail, at
				sibling := w.sibling()
				_, err := Run(t.Context(), w, w, r, now)
				crashed = w.calls >= at

				w.crashAt, w.failAt = 0, ""
				out, err := retryLikeOperator(t, w, r, err)
				if err != nil || w.made != 1 || w.sibling() != sibling || len(out.OSDs) == 0 || out.OSDs[0].Encrypted != how.encrypt {
					t.Fatalf("%s %s, killed before call %d: %+v, %v; want one new OSD, encrypted as requested, and an unchanged sibling\n%s", name, fail, at, out, err, strings.Join(w.ran, "\n"))
				}
			}
		}
	}
}

// A raw OSD is to be rebuilt on its own disk. Each case removes one precondition for erasing that disk.
func TestInPlaceErasesOnlyTheDestroyedOSD(t *testing.T) {
	for name, change := range map[string]func(*world, *wire.Replace){
		"not requested":  func(_ *world, r *wire.Replace) { r.EraseOld = false },
		"not destroyed":  func(w *world, _ *wire.Replace) { w.slot, w.uuid = "used", oldUUID },
		"another serial": func(w *world, _ *wire.Replace) { w.disks[newDev].Serial = "X" },
		"another OSD with its id": func(w *world, _ *wire.Replace) {
			w.raw[newDev] = labelOf("11111111-0000-4000-8000-000000000007", 5, true)
		},
		"live under another id": func(w *world, r *wire.Replace) { w.raw[newDev], r.OldUUID = labelOf(siblingUUID, 6, true), siblingUUID },
		"a file system":         func(w *world, _ *wire.Replace) { delete(w.raw, newDev); w.disks[newDev].FSType = "xfs" },
	} {
		for _, encrypt := range []bool{false, true} {
			w, r := inPlace(rebuild{encrypt: encrypt})
			change(w, &r)
			if out, _ := Run(t.Context(), w, w, r, now); out.Result != wire.Refused || len(w.writes) > 0 {
				t.Errorf("%s, encrypt %v: %+v, wrote %v; want a refusal without any write", name, encrypt, out.Replaced, w.writes)
			}
		}
	}
}
