package renew

import (
	"slices"
	"strings"
	"testing"

	"github.com/castellan-storage/castellan/internal/node/disk/volume"
	"github.com/castellan-storage/castellan/internal/node/wire"
)

// The rollback of ceph-volume goes by the id alone. While the node has a volume with that id
// which is not the destroyed OSD's, ceph-volume is not run at all.
func TestVolumesWithTheSameID(t *testing.T) {
	const foreign = "44444444-0000-4000-8000-000000000005"
	tags := func(uuid string, change ...string) map[string]string {
		all := tagsOf(5, uuid, "block", false)
		for i := 0; i < len(change); i += 2 {
			all[change[i]] = change[i+1]
		}
		return all
	}
	for name, c := range map[string]struct {
		volume  string
		tags    map[string]string
		refused bool
	}{
		"another cluster's":                    {"other/data", tags(foreign, "ceph.cluster_fsid", "another"), true},
		"another cluster's, of the same uuid":  {"other/data", tags(oldID, "ceph.cluster_fsid", "another"), true},
		"of an OSD that Ceph has":              {"other/data", tags(sibID), true},
		"of an earlier OSD with the id":        {"other/data", tags(foreign), true},
		"of another id":                        {"other/data", tags(foreign, "ceph.osd_id", "7", "ceph.cluster_fsid", "another"), false},
		"the destroyed OSD's own":              {"other/data", tags(oldID), false},
		"of an attempt on another disk":        {"other/" + volume.BlockName(fsid, oldID), tags(foreign), false},
		"a database that was made again there": {"other/db", tags(foreign, volume.RemadeTag, oldID), false},
	} {
		for _, encrypted := range []bool{false, true} {
			for _, mode := range []string{"lvm", "raw"} {
				if mode == "raw" && !encrypted {
					continue // it is made without ceph-volume
				}
				w := newWorld(mode, false, encrypted)
				w.failAt = "mkfs"
				w.vgs["other"] = "/dev/nvm"
				w.lvs[c.volume] = &lv{uuid: "LV-X", size: gib, dev: "/dev/nvm", tags: c.tags}
				out, err := Run(t.Context(), w, w, ask(mode, false, encrypted), now)
				ran := slices.ContainsFunc(w.ran, func(s string) bool { return strings.HasPrefix(s, "ceph-volume") })
				if refused := out.Reason == wire.VolumeExposed && out.Result == wire.Refused; refused != c.refused || err == nil || ran == c.refused {
					t.Errorf("%s, %s: %s %s, %v; ceph-volume was run: %v", name, mode, out.Result, out.Reason, err, ran)
				}
				if made := slices.ContainsFunc(w.ran, func(s string) bool { return strings.HasPrefix(s, "vgcreate") }); c.refused && made {
					t.Errorf("%s, %s: the new disk was changed first", name, mode)
				}
				if c.refused && (w.lvs[c.volume] == nil || w.slot != "destroyed" || w.vgs["other"] == "") {
					t.Errorf("%s, %s: slot %s, volumes %v", name, mode, w.slot, w.lvs)
				}
			}
		}
	}
}
