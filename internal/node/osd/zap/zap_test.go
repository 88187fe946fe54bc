package zap

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/castellan-storage/castellan/internal/node/disk/label"
	"github.com/castellan-storage/castellan/internal/node/wire"
)

// node has volumes by name with uuid and tags, and removes them.
type node struct {
	lvs  map[string][2]string
	ran  []string
	open error
	// fails is the command that fails.
	fails string
	// falseSuccess makes lvremove succeed without doing anything.
	falseSuccess bool
	// closed are the uuids whose mappings were to be closed.
	closed []string
	// heads maps LV names to headers, osds is the OSD map, and asked counts its queries. then
	// changes the node after a number of commands.
	heads map[string][]byte
	osds  map[string]bool
	asked int
	then  map[int]func(n *node)
	dead  error
	// unreadable fails Head, and unlisted lvs.
	unreadable, unlisted error
}

func (n *node) Head(_ context.Context, path string) ([]byte, error) {
	if h := n.heads[strings.TrimPrefix(path, "/dev/")]; h != nil {
		return h, nil
	}
	return make([]byte, label.Size), n.unreadable
}

func (n *node) live(context.Context) (map[string]bool, error) {
	n.asked++
	return n.osds, n.dead
}

// labelled returns the head of a plain OSD's database.
func labelled(uuid string) []byte {
	b := make([]byte, label.Size)
	copy(b, "bluestore block device\n"+uuid+"\n\x02\x01\x64")
	return b
}

// sealed returns the LUKS header of ceph-volume's raw mode, or of its LVM mode if uuid is empty.
func sealed(uuid string) []byte {
	b := make([]byte, label.Size)
	copy(b, "LUKS\xba\xbe\x00\x02")
	if uuid != "" {
		copy(b[208:], "osd_fsid="+uuid)
	}
	return b
}

func (n *node) Close(_ context.Context, lvs []wire.LV) ([]string, error) {
	n.ran = append(n.ran, "close")
	for _, l := range lvs {
		n.closed = append(n.closed, l.UUID)
	}
	return nil, n.open
}

func (n *node) Run(_ context.Context, name string, args ...string) ([]byte, error) {
	if name == "lvs" {
		var lines []string
		for full, lv := range n.lvs {
			vg, l, _ := strings.Cut(full, "/")
			lines = append(lines, fmt.Sprintf(`{"vg_name":%q,"lv_name":%q,"lv_uuid":%q,"lv_size":"5","lv_tags":%q,"lv_path":"/dev/%s","devices":"/dev/sdb(0)"}`, vg, l, lv[0], lv[1], full))
		}
		return []byte(`{"report":[{"lv":[` + strings.Join(lines, ",") + `]}]}`), n.unlisted
	}
	n.ran = append(n.ran, name+" "+strings.Join(args, " "))
	if f := n.then[len(n.ran)]; f != nil {
		f(n)
	}
	if len(n.ran) > 1 && n.ran[len(n.ran)-1] == n.fails {
		return nil, errors.New("in use")
	}
	if name == "lvremove" && !n.falseSuccess {
		delete(n.lvs, args[len(args)-1])
	}
	return nil, nil
}

const (
	u5 = "55555555-0000-4000-8000-000000000005"
	u6 = "66666666-0000-4000-8000-000000000006"
	// v5 is an attempt to recreate osd.5, or another OSD that reused its id.
	v5 = "55555555-1111-4000-8000-000000000005"
)

func tags(id int, uuid string) string {
	return fmt.Sprintf("ceph.cluster_fsid=f,ceph.osd_fsid=%s,ceph.osd_id=%d,ceph.cephx_lockbox_secret=s", uuid, id)
}

func TestRun(t *testing.T) {
	mine, other, attempt := tags(5, u5), tags(6, u6), tags(5, v5)
	remade := "castellan.replaces=" + u5
	req := wire.Zap{OSD: 5, UUID: u5, FSID: "f", LVs: []wire.LV{{VG: "fast", Name: "db5", UUID: "L5"}, {VG: "fast", Name: "wal5"}}}
	free := []string{"lvchange --activate n fast/db5", "lvchange --activate y fast/db5"}
	proven := append([]string{"close"}, free...)
	again := slices.Concat(proven, free)
	removed := slices.Concat(again, []string{"wipefs --all /dev/fast/db5", "lvremove --yes fast/db5"})
	alive := map[string]bool{u6: true, v5: true}
	lvs := func(name, uuid, tags string) map[string][2]string { return map[string][2]string{name: {uuid, tags}} }
	for name, c := range map[string]struct {
		node     *node
		req      wire.Zap
		ran      []string
		relation string
	}{
		"ours only":                            {&node{lvs: map[string][2]string{"fast/db5": {"L5", mine}, "fast/db6": {"L6", other}}}, req, removed, ""},
		"ours, labelled":                       {&node{lvs: lvs("fast/db5", "L5", mine), heads: map[string][]byte{"fast/db5": labelled(u5)}}, req, removed, ""},
		"ours, encrypted":                      {&node{lvs: lvs("fast/db5", "L5", mine), heads: map[string][]byte{"fast/db5": sealed("")}}, req, removed, ""},
		"gone already":                         {&node{lvs: lvs("fast/db6", "L6", other)}, req, nil, ""},
		"another's tags":                       {&node{lvs: lvs("fast/db5", "L5", other)}, req, nil, "osd.6"},
		"another cluster's":                    {&node{lvs: lvs("fast/db5", "L5", strings.Replace(mine, "_fsid=f", "_fsid=g", 1))}, req, nil, "cluster g"},
		"no tags":                              {&node{lvs: lvs("fast/db5", "L5", "")}, req, nil, "left alone"},
		"an id and no uuid":                    {&node{lvs: lvs("fast/db5", "L5", "ceph.osd_id=5")}, req, nil, "left alone"},
		"made again":                           {&node{lvs: lvs("fast/db5", "L9", mine)}, req, nil, "L9"},
		"one of two":                           {&node{lvs: map[string][2]string{"fast/db5": {"L5", mine}, "fast/wal5": {"L7", other}}}, req, nil, "left alone"},
		"mapping open":                         {&node{lvs: lvs("fast/db5", "L5", mine), open: errors.New("still open")}, req, []string{"close"}, "still open"},
		"a lie":                                {&node{lvs: lvs("fast/db5", "L5", mine), falseSuccess: true}, req, removed, "still there"},
		"of an attempt":                        {&node{lvs: lvs("fast/db5", "L5", attempt)}, req, removed, ""},
		"of an attempt, its uuid not recorded": {&node{lvs: lvs("fast/wal5", "L7", attempt)}, req, nil, "left alone"},
		"remade":                               {&node{lvs: lvs("fast/db5", "L9", remade)}, req, removed, ""},
		"remade, and then attempted":           {&node{lvs: lvs("fast/db5", "L9", attempt+","+remade)}, req, removed, ""},
		"remade for another":                   {&node{lvs: lvs("fast/db5", "L9", "castellan.replaces="+u6)}, req, nil, "L9"},
		"remade, and another's now":            {&node{lvs: lvs("fast/db5", "L9", other+","+remade)}, req, nil, "osd.6"},
		"in use":                               {&node{lvs: lvs("fast/db5", "L5", mine), fails: free[0]}, req, proven[:2], "nothing uses"},
		"no uuid":                              {&node{}, wire.Zap{OSD: 5}, nil, "uuid"},
		// It was reassigned to another OSD of the same id, which is down.
		"given away by ceph-volume":               {&node{lvs: lvs("fast/db5", "L5", attempt), osds: alive}, req, nil, "in its map"},
		"remade, and given away":                  {&node{lvs: lvs("fast/db5", "L9", attempt+","+remade), osds: alive}, req, nil, "in its map"},
		"given away by its raw mode":              {&node{lvs: lvs("fast/db5", "L5", mine), heads: map[string][]byte{"fast/db5": labelled(v5)}, osds: alive}, req, proven, "in its map"},
		"given away by its raw mode, encrypted":   {&node{lvs: lvs("fast/db5", "L5", mine), heads: map[string][]byte{"fast/db5": sealed(v5)}, osds: alive}, req, proven, "in its map"},
		"remade, and given away by its raw mode":  {&node{lvs: lvs("fast/db5", "L9", remade), heads: map[string][]byte{"fast/db5": labelled(v5)}, osds: alive}, req, proven, "in its map"},
		"the second of two is given away":         {&node{lvs: map[string][2]string{"fast/db5": {"L5", mine}, "fast/wal5": {"L7", mine}}, heads: map[string][]byte{"fast/wal5": labelled(v5)}, osds: alive}, req, slices.Concat(proven, []string{"lvchange --activate n fast/wal5", "lvchange --activate y fast/wal5"}), "in its map"},
		"given away at the last moment":           {&node{lvs: lvs("fast/db5", "L5", mine), osds: alive, then: map[int]func(*node){5: func(n *node) { n.lvs["fast/db5"] = [2]string{"L5", attempt} }}}, req, again, "in its map"},
		"given away raw at the last moment":       {&node{lvs: lvs("fast/db5", "L5", mine), osds: alive, then: map[int]func(*node){5: func(n *node) { n.heads = map[string][]byte{"fast/db5": labelled(v5)} }}}, req, again, "in its map"},
		"another volume at the last moment":       {&node{lvs: lvs("fast/db5", "L5", mine), then: map[int]func(*node){5: func(n *node) { n.lvs["fast/db5"] = [2]string{"L8", mine} }}}, req, again, "L8"},
		"gone at the last moment":                 {&node{lvs: lvs("fast/db5", "L5", mine), then: map[int]func(*node){5: func(n *node) { n.lvs = lvs("fast/db6", "L6", other) }}}, req, again, "changed since"},
		"retagged at the last moment":             {&node{lvs: lvs("fast/db5", "L5", mine), then: map[int]func(*node){5: func(n *node) { n.lvs = lvs("fast/db5", "L5", attempt) }}}, req, again, "changed since"},
		"remade again at the last moment":         {&node{lvs: lvs("fast/db5", "L9", remade), then: map[int]func(*node){5: func(n *node) { n.lvs = lvs("fast/db5", "L8", remade) }}}, req, again, "changed since"},
		"opened at the last moment":               {&node{lvs: lvs("fast/db5", "L5", mine), then: map[int]func(*node){3: func(n *node) { n.fails = free[0] }}}, req, again[:4], "nothing uses"},
		"of an attempt, no uuid at all":           {&node{lvs: lvs("fast/wal5", "", attempt)}, req, nil, "left alone"},
		"wipefs fails":                            {&node{lvs: lvs("fast/db5", "L5", mine), fails: removed[5]}, req, removed[:6], "in use"},
		"lvs fails afterwards":                    {&node{lvs: lvs("fast/db5", "L5", mine), falseSuccess: true, then: map[int]func(*node){7: func(n *node) { n.unlisted = errors.New("timed out") }}}, req, removed, "timed out"},
		"lvs fails":                               {&node{lvs: lvs("fast/db5", "L5", mine), unlisted: errors.New("timed out")}, req, nil, "timed out"},
		"a volume that cannot be read":            {&node{lvs: lvs("fast/db5", "L5", mine), unreadable: errors.New("I/O error")}, req, proven, "I/O error"},
		"the OSD is in Ceph's map again":          {&node{lvs: lvs("fast/db5", "L5", mine), osds: map[string]bool{u5: true}}, req, nil, "in its map"},
		"Ceph does not answer":                    {&node{lvs: lvs("fast/db5", "L5", mine), dead: errors.New("timed out")}, req, nil, "timed out"},
		"a label that cannot be read":             {&node{lvs: lvs("fast/db5", "L5", mine), heads: map[string][]byte{"fast/db5": labelled(u5)[:90]}}, req, proven, "left alone"},
		"without Ceph, only the very uuid":        {&node{lvs: lvs("fast/db5", "L5", mine)}, wire.Zap{OSD: 5, UUID: u5, LVs: req.LVs}, removed, ""},
		"without Ceph, of an attempt":             {&node{lvs: lvs("fast/db5", "L5", attempt)}, wire.Zap{OSD: 5, UUID: u5, LVs: req.LVs}, nil, "left alone"},
		"without Ceph, with the label of another": {&node{lvs: lvs("fast/db5", "L5", mine), heads: map[string][]byte{"fast/db5": labelled(v5)}}, wire.Zap{OSD: 5, UUID: u5, LVs: req.LVs}, proven, "left alone"},
	} {
		t.Run(name, func(t *testing.T) {
			before := maps.Clone(c.node.lvs)
			err := Run(t.Context(), c.node, c.node, c.node.live, c.req)
			if (err == nil) != (c.relation == "") || err != nil && !strings.Contains(err.Error(), c.relation) {
				t.Errorf("err = %v, want %q in it", err, c.relation)
			}
			if diff := cmp.Diff(c.ran, c.node.ran); diff != "" {
				t.Error(diff)
			}
			if c.relation != "" && len(c.node.lvs) != len(before) {
				t.Errorf("volumes %v, there were %v", c.node.lvs, before)
			}
			if c.req.FSID != "" && slices.Contains(c.node.ran, "lvremove --yes fast/db5") && c.node.asked == 0 && !strings.HasPrefix(name, "remade") {
				t.Error("Ceph was not asked")
			}
		})
	}
	if err := Run(t.Context(), &node{}, &node{}, nil, req); err == nil {
		t.Error("a request that wants Ceph to be asked was carried out without it")
	}
}

// A mapping is named by the uuid of the volume that is there, which is not the recorded one when
// it was recreated.
func TestClosesExistingMappings(t *testing.T) {
	n := &node{lvs: map[string][2]string{"fast/db5": {"L9", "castellan.replaces=u5"}}}
	if err := Run(t.Context(), n, n, n.live, wire.Zap{OSD: 5, UUID: "u5", LVs: []wire.LV{{VG: "fast", Name: "db5", UUID: "L5"}}}); err != nil {
		t.Fatal(err)
	}
	for _, uuid := range []string{"L5", "L9"} {
		if !slices.Contains(n.closed, uuid) {
			t.Errorf("%s was not closed: %v", uuid, n.closed)
		}
	}
}
