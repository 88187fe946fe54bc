package rawosd

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/castellan-storage/castellan/internal/node/device"
)

// leftGroup is a world with one volume group, which has at most one volume.
type leftGroup struct {
	*world
	// pvs lists the kernel names of the group's disks, separated by spaces. tags are those of the volume lv.
	vg, pvs, lv, tags string
	// failing is a program that fails.
	failing string
	// changes records the programs other than vgs and lvs that were run.
	changes []string
}

func (g *leftGroup) Run(_ context.Context, name string, _ ...string) ([]byte, error) {
	var rows []string
	switch name {
	case g.failing:
		return nil, errors.New("it hangs")
	case "vgs":
		for pv := range strings.FieldsSeq(g.pvs) {
			rows = append(rows, fmt.Sprintf(`{"vg_name":%q,"pv_name":"/dev/%s","vg_size":"1","vg_free":"1","vg_extent_size":"1"}`, g.vg, pv))
		}
	case "lvs":
		if g.lv != "" {
			rows = append(rows, fmt.Sprintf(`{"vg_name":%q,"lv_name":%q,"lv_tags":%q,"lv_size":"1"}`, g.vg, g.lv, g.tags))
		}
	default:
		g.changes = append(g.changes, name)
	}
	return fmt.Appendf(nil, `{"report":[{%q:[%s]}]}`, name[:2], strings.Join(rows, ",")), nil
}

// ceph-volume fails on sdb and leaves a group behind. want lists the programs that clean up, and journal counts the attempts left.
func TestGroupOfAFailedPrepareIsRemoved(t *testing.T) {
	disks := []device.Device{{Name: "sdb", Path: "/dev/sdb", Size: size}}
	failure := errors.New("lvcreate failed")
	for name, c := range map[string]struct {
		left    leftGroup
		want    string
		journal int
	}{
		"empty":                {left: leftGroup{vg: "ceph-1", pvs: "sdb"}, want: "vgremove pvremove"},
		"an unwritten volume":  {left: leftGroup{vg: "ceph-1", pvs: "sdb", lv: "osd-block-new", tags: "ceph.type=block"}, want: "lvremove vgremove pvremove"},
		"an OSD":               {left: leftGroup{vg: "ceph-1", pvs: "sdb", lv: "osd-block-new", tags: "ceph.osd_fsid=new"}},
		"an OSD without tags":  {left: leftGroup{vg: "ceph-1", pvs: "sdb", lv: "osd-block-other"}, journal: 1},
		"a volume of the user": {left: leftGroup{vg: "ceph-1", pvs: "sdb", lv: "home"}},
		"a group of the user":  {left: leftGroup{vg: "mine", pvs: "sdb"}},
		"on another disk":      {left: leftGroup{vg: "ceph-1", pvs: "sdc"}},
		"on two disks":         {left: leftGroup{vg: "ceph-1", pvs: "sdb sdc"}},
	} {
		for _, failing := range []string{"", "vgs", "lvs"} { // if listing fails, the next Job has to clean up
			g := c.left
			g.world = newWorld(t)
			g.failing = failing
			job := func() *Maker { return &Maker{Run: &g, Journal: g.world, Random: rand.Reader} }
			if err := job().WithGroupCleanup(t.Context(), disks, func() error { return failure }); !errors.Is(err, failure) {
				t.Errorf("%s: error = %v, want that of ceph-volume", name, err)
			}
			if failing != "" {
				g.failing = ""
				job().Recover(t.Context(), disks)
			}
			if got := strings.Join(g.changes, " "); got != c.want || len(g.journal) != c.journal {
				t.Errorf("%s, %q failing: ran %q and left %d attempts, want %q and %d", name, failing, got, len(g.journal), c.want, c.journal)
			}
		}
	}
}
