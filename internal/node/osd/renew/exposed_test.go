package renew

import (
	"testing"

	"github.com/castellan-storage/castellan/internal/node/disk/volume"
	"github.com/castellan-storage/castellan/internal/node/wire"
)

// The rollback of ceph-volume goes by the id alone. While the node has a volume with that id
// which is not the destroyed OSD's, ceph-volume is not run at all.
func TestVolumesWithTheSameID(t *testing.T) {
	const foreign = "44444444-0000-4000-8000-000000000005"

	// tags returns the tags of a data LV of osd.5. change holds pairs of a tag and the value that overrides it.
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
		"another cluster's":                    {volume: "other/data", tags: tags(foreign, "ceph.cluster_fsid", "another"), refused: true},
		"another cluster's, of the same uuid":  {volume: "other/data", tags: tags(oldUUID, "ceph.cluster_fsid", "another"), refused: true},
		"of an OSD that Ceph has":              {volume: "other/data", tags: tags(siblingUUID), refused: true},
		"of an earlier OSD with the id":        {volume: "other/data", tags: tags(foreign), refused: true},
		"of another id":                        {volume: "other/data", tags: tags(foreign, "ceph.osd_id", "7", "ceph.cluster_fsid", "another")},
		"the destroyed OSD's own":              {volume: "other/data", tags: tags(oldUUID)},
		"of an attempt on another disk":        {volume: "other/" + volume.BlockName(fsid, oldUUID), tags: tags(foreign)},
		"a database that was made again there": {volume: "other/db", tags: tags(foreign, volume.RemadeTag, oldUUID)},
	} {
		for _, encrypted := range []bool{false, true} {
			for _, mode := range []string{"lvm", "raw"} {
				if mode == "raw" && !encrypted {
					continue // it is made without ceph-volume
				}
				l := layout{lvm: mode == "lvm", encrypted: encrypted}
				w := newWorld(l)
				w.failAt = "mkfs"
				w.vgs["other"] = "/dev/nvm"
				w.lvs[c.volume] = &lv{uuid: "LV-X", size: gib, dev: "/dev/nvm", tags: c.tags}

				// mkfs fails, so a run that gets as far as ceph-volume also triggers its rollback.
				out, err := Run(t.Context(), w, w, requestFor(l), now)

				ran := w.timesRun("ceph-volume") > 0
				if refused := out.Reason == wire.VolumeExposed && out.Result == wire.Refused; refused != c.refused || err == nil || ran == c.refused {
					t.Errorf("%s, %s: %s %s, %v; ceph-volume was run: %v; want a refusal before ceph-volume: %v", name, mode, out.Result, out.Reason, err, ran, c.refused)
				}
				if c.refused && w.timesRun("vgcreate") > 0 {
					t.Errorf("%s, %s: the new disk was changed first", name, mode)
				}
				if c.refused && (w.lvs[c.volume] == nil || w.slot != "destroyed" || w.vgs["other"] == "") {
					t.Errorf("%s, %s: slot %s, volumes %v; want the id still destroyed and the volume kept", name, mode, w.slot, w.lvs)
				}
			}
		}
	}
}
