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

// node is a fake Node, runner and OSD map.
type node struct {
	// lvs maps vg/lv to the LV, and heads to its header. An LV without a header reads as zeros.
	lvs   map[string]fakeLV
	heads map[string][]byte
	// osds holds the uuids in the OSD map.
	osds map[string]bool

	// fails is the command line that fails.
	fails string
	// falseSuccess makes lvremove succeed without doing anything.
	falseSuccess bool
	// closeErr fails Close, cephErr the query of the OSD map, unreadable Head, and unlisted lvs.
	closeErr, cephErr, unreadable, unlisted error
	// afterCommand changes the node when ran has reached a length, as another process would.
	afterCommand map[int]func(n *node)

	// ran records "close" and every command except lvs.
	ran []string
	// closed are the uuids whose mappings were to be closed.
	closed     []string
	mapQueries int
}

type fakeLV struct{ uuid, tags string }

func (n *node) Head(_ context.Context, path string) ([]byte, error) {
	if h := n.heads[strings.TrimPrefix(path, "/dev/")]; h != nil {
		return h, nil
	}
	return make([]byte, label.Size), n.unreadable
}

func (n *node) live(context.Context) (map[string]bool, error) {
	n.mapQueries++
	return n.osds, n.cephErr
}

// labelHead returns the head of a plain OSD's database.
func labelHead(uuid string) []byte {
	b := make([]byte, label.Size)
	copy(b, "bluestore block device\n"+uuid+"\n\x02\x01\x64")
	return b
}

// luksHead returns the LUKS header of ceph-volume's raw mode, or of its LVM mode if uuid is empty.
func luksHead(uuid string) []byte {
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
	return nil, n.closeErr
}

func (n *node) Run(_ context.Context, name string, args ...string) ([]byte, error) {
	if name == "lvs" {
		var lines []string
		for full, lv := range n.lvs {
			vg, l, _ := strings.Cut(full, "/")
			lines = append(lines, fmt.Sprintf(`{"vg_name":%q,"lv_name":%q,"lv_uuid":%q,"lv_size":"5","lv_tags":%q,"lv_path":"/dev/%s","devices":"/dev/sdb(0)"}`, vg, l, lv.uuid, lv.tags, full))
		}
		return []byte(`{"report":[{"lv":[` + strings.Join(lines, ",") + `]}]}`), n.unlisted
	}
	n.ran = append(n.ran, name+" "+strings.Join(args, " "))
	if f := n.afterCommand[len(n.ran)]; f != nil {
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
	purgedUUID  = "55555555-0000-4000-8000-000000000005"
	siblingUUID = "66666666-0000-4000-8000-000000000006"
	// reusedIDUUID is an attempt to recreate osd.5, or another OSD that reused its id.
	reusedIDUUID = "55555555-1111-4000-8000-000000000005"
)

func tags(id int, uuid string) string {
	return fmt.Sprintf("ceph.cluster_fsid=f,ceph.osd_fsid=%s,ceph.osd_id=%d,ceph.cephx_lockbox_secret=s", uuid, id)
}

// osd.5 is purged, and its LVs fast/db5 (recorded with the uuid L5) and fast/wal5 (recorded without one) are to be removed.
// Each case gives the commands that must run, and a part of the error if there must be one.
func TestRun(t *testing.T) {
	mine, other, attempt := tags(5, purgedUUID), tags(6, siblingUUID), tags(5, reusedIDUUID)
	remade := "castellan.replaces=" + purgedUUID
	req := wire.Zap{OSD: 5, UUID: purgedUUID, FSID: "f", LVs: []wire.LV{{VG: "fast", Name: "db5", UUID: "L5"}, {VG: "fast", Name: "wal5"}}}

	// These are the commands up to each stage: the check of all LVs, the recheck before the removal, and the removal.
	unusedCheck := []string{"lvchange --activate n fast/db5", "lvchange --activate y fast/db5"}
	firstCheck := append([]string{"close"}, unusedCheck...)
	secondCheck := slices.Concat(firstCheck, unusedCheck)
	removed := slices.Concat(secondCheck, []string{"wipefs --all /dev/fast/db5", "lvremove --yes fast/db5"})

	alive := map[string]bool{siblingUUID: true, reusedIDUUID: true}
	lvs := func(name, uuid, tags string) map[string]fakeLV {
		return map[string]fakeLV{name: {uuid: uuid, tags: tags}}
	}
	for name, c := range map[string]struct {
		node    *node
		req     wire.Zap
		wantRan []string
		wantErr string
	}{
		"ours only": {
			node:    &node{lvs: map[string]fakeLV{"fast/db5": {uuid: "L5", tags: mine}, "fast/db6": {uuid: "L6", tags: other}}},
			req:     req,
			wantRan: removed,
		},
		"ours, labelled": {
			node:    &node{lvs: lvs("fast/db5", "L5", mine), heads: map[string][]byte{"fast/db5": labelHead(purgedUUID)}},
			req:     req,
			wantRan: removed,
		},
		"ours, encrypted": {
			node:    &node{lvs: lvs("fast/db5", "L5", mine), heads: map[string][]byte{"fast/db5": luksHead("")}},
			req:     req,
			wantRan: removed,
		},
		"gone already":   {node: &node{lvs: lvs("fast/db6", "L6", other)}, req: req},
		"another's tags": {node: &node{lvs: lvs("fast/db5", "L5", other)}, req: req, wantErr: "osd.6"},
		"another cluster's": {
			node:    &node{lvs: lvs("fast/db5", "L5", strings.Replace(mine, "_fsid=f", "_fsid=g", 1))},
			req:     req,
			wantErr: "cluster g",
		},
		"no tags":           {node: &node{lvs: lvs("fast/db5", "L5", "")}, req: req, wantErr: "left alone"},
		"an id and no uuid": {node: &node{lvs: lvs("fast/db5", "L5", "ceph.osd_id=5")}, req: req, wantErr: "left alone"},
		"made again":        {node: &node{lvs: lvs("fast/db5", "L9", mine)}, req: req, wantErr: "L9"},
		"one of two": {
			node:    &node{lvs: map[string]fakeLV{"fast/db5": {uuid: "L5", tags: mine}, "fast/wal5": {uuid: "L7", tags: other}}},
			req:     req,
			wantErr: "left alone",
		},
		"mapping open": {
			node:    &node{lvs: lvs("fast/db5", "L5", mine), closeErr: errors.New("still open")},
			req:     req,
			wantRan: []string{"close"},
			wantErr: "still open",
		},
		"a lie":                                {node: &node{lvs: lvs("fast/db5", "L5", mine), falseSuccess: true}, req: req, wantRan: removed, wantErr: "still there"},
		"of an attempt":                        {node: &node{lvs: lvs("fast/db5", "L5", attempt)}, req: req, wantRan: removed},
		"of an attempt, its uuid not recorded": {node: &node{lvs: lvs("fast/wal5", "L7", attempt)}, req: req, wantErr: "left alone"},
		"remade":                               {node: &node{lvs: lvs("fast/db5", "L9", remade)}, req: req, wantRan: removed},
		"remade, and then attempted":           {node: &node{lvs: lvs("fast/db5", "L9", attempt+","+remade)}, req: req, wantRan: removed},
		"remade for another":                   {node: &node{lvs: lvs("fast/db5", "L9", "castellan.replaces="+siblingUUID)}, req: req, wantErr: "L9"},
		"remade, and another's now":            {node: &node{lvs: lvs("fast/db5", "L9", other+","+remade)}, req: req, wantErr: "osd.6"},
		"in use": {
			node:    &node{lvs: lvs("fast/db5", "L5", mine), fails: unusedCheck[0]},
			req:     req,
			wantRan: firstCheck[:2],
			wantErr: "nothing uses",
		},
		"no uuid": {node: &node{}, req: wire.Zap{OSD: 5}, wantErr: "uuid"},
		// It was reassigned to another OSD of the same id, which is down.
		"given away by ceph-volume": {node: &node{lvs: lvs("fast/db5", "L5", attempt), osds: alive}, req: req, wantErr: "in its map"},
		"remade, and given away":    {node: &node{lvs: lvs("fast/db5", "L9", attempt+","+remade), osds: alive}, req: req, wantErr: "in its map"},
		"given away by its raw mode": {
			node:    &node{lvs: lvs("fast/db5", "L5", mine), heads: map[string][]byte{"fast/db5": labelHead(reusedIDUUID)}, osds: alive},
			req:     req,
			wantRan: firstCheck,
			wantErr: "in its map",
		},
		"given away by its raw mode, encrypted": {
			node:    &node{lvs: lvs("fast/db5", "L5", mine), heads: map[string][]byte{"fast/db5": luksHead(reusedIDUUID)}, osds: alive},
			req:     req,
			wantRan: firstCheck,
			wantErr: "in its map",
		},
		"remade, and given away by its raw mode": {
			node:    &node{lvs: lvs("fast/db5", "L9", remade), heads: map[string][]byte{"fast/db5": labelHead(reusedIDUUID)}, osds: alive},
			req:     req,
			wantRan: firstCheck,
			wantErr: "in its map",
		},
		"the second of two is given away": {
			node:    &node{lvs: map[string]fakeLV{"fast/db5": {uuid: "L5", tags: mine}, "fast/wal5": {uuid: "L7", tags: mine}}, heads: map[string][]byte{"fast/wal5": labelHead(reusedIDUUID)}, osds: alive},
			req:     req,
			wantRan: slices.Concat(firstCheck, []string{"lvchange --activate n fast/wal5", "lvchange --activate y fast/wal5"}),
			wantErr: "in its map",
		},
		"given away at the last moment": {
			node:    &node{lvs: lvs("fast/db5", "L5", mine), osds: alive, afterCommand: map[int]func(*node){5: func(n *node) { n.lvs["fast/db5"] = fakeLV{uuid: "L5", tags: attempt} }}},
			req:     req,
			wantRan: secondCheck,
			wantErr: "in its map",
		},
		"given away raw at the last moment": {
			node:    &node{lvs: lvs("fast/db5", "L5", mine), osds: alive, afterCommand: map[int]func(*node){5: func(n *node) { n.heads = map[string][]byte{"fast/db5": labelHead(reusedIDUUID)} }}},
			req:     req,
			wantRan: secondCheck,
			wantErr: "in its map",
		},
		"another volume at the last moment": {
			node:    &node{lvs: lvs("fast/db5", "L5", mine), afterCommand: map[int]func(*node){5: func(n *node) { n.lvs["fast/db5"] = fakeLV{uuid: "L8", tags: mine} }}},
			req:     req,
			wantRan: secondCheck,
			wantErr: "L8",
		},
		"gone at the last moment": {
			node:    &node{lvs: lvs("fast/db5", "L5", mine), afterCommand: map[int]func(*node){5: func(n *node) { n.lvs = lvs("fast/db6", "L6", other) }}},
			req:     req,
			wantRan: secondCheck,
			wantErr: "changed since",
		},
		"retagged at the last moment": {
			node:    &node{lvs: lvs("fast/db5", "L5", mine), afterCommand: map[int]func(*node){5: func(n *node) { n.lvs = lvs("fast/db5", "L5", attempt) }}},
			req:     req,
			wantRan: secondCheck,
			wantErr: "changed since",
		},
		"remade again at the last moment": {
			node:    &node{lvs: lvs("fast/db5", "L9", remade), afterCommand: map[int]func(*node){5: func(n *node) { n.lvs = lvs("fast/db5", "L8", remade) }}},
			req:     req,
			wantRan: secondCheck,
			wantErr: "changed since",
		},
		"opened at the last moment": {
			node:    &node{lvs: lvs("fast/db5", "L5", mine), afterCommand: map[int]func(*node){3: func(n *node) { n.fails = unusedCheck[0] }}},
			req:     req,
			wantRan: secondCheck[:4],
			wantErr: "nothing uses",
		},
		"of an attempt, no uuid at all": {node: &node{lvs: lvs("fast/wal5", "", attempt)}, req: req, wantErr: "left alone"},
		"wipefs fails":                  {node: &node{lvs: lvs("fast/db5", "L5", mine), fails: removed[5]}, req: req, wantRan: removed[:6], wantErr: "in use"},
		"lvs fails afterwards": {
			node:    &node{lvs: lvs("fast/db5", "L5", mine), falseSuccess: true, afterCommand: map[int]func(*node){7: func(n *node) { n.unlisted = errors.New("timed out") }}},
			req:     req,
			wantRan: removed,
			wantErr: "timed out",
		},
		"lvs fails": {node: &node{lvs: lvs("fast/db5", "L5", mine), unlisted: errors.New("timed out")}, req: req, wantErr: "timed out"},
		"a volume that cannot be read": {
			node:    &node{lvs: lvs("fast/db5", "L5", mine), unreadable: errors.New("I/O error")},
			req:     req,
			wantRan: firstCheck,
			wantErr: "I/O error",
		},
		"the OSD is in Ceph's map again": {
			node:    &node{lvs: lvs("fast/db5", "L5", mine), osds: map[string]bool{purgedUUID: true}},
			req:     req,
			wantErr: "in its map",
		},
		"Ceph does not answer": {
			node:    &node{lvs: lvs("fast/db5", "L5", mine), cephErr: errors.New("timed out")},
			req:     req,
			wantErr: "timed out",
		},
		"a label that cannot be read": {
			node:    &node{lvs: lvs("fast/db5", "L5", mine), heads: map[string][]byte{"fast/db5": labelHead(purgedUUID)[:90]}},
			req:     req,
			wantRan: firstCheck,
			wantErr: "left alone",
		},
		"without Ceph, only the very uuid": {
			node:    &node{lvs: lvs("fast/db5", "L5", mine)},
			req:     wire.Zap{OSD: 5, UUID: purgedUUID, LVs: req.LVs},
			wantRan: removed,
		},
		"without Ceph, of an attempt": {
			node:    &node{lvs: lvs("fast/db5", "L5", attempt)},
			req:     wire.Zap{OSD: 5, UUID: purgedUUID, LVs: req.LVs},
			wantErr: "left alone",
		},
		"without Ceph, with the label of another": {
			node:    &node{lvs: lvs("fast/db5", "L5", mine), heads: map[string][]byte{"fast/db5": labelHead(reusedIDUUID)}},
			req:     wire.Zap{OSD: 5, UUID: purgedUUID, LVs: req.LVs},
			wantRan: firstCheck,
			wantErr: "left alone",
		},
	} {
		t.Run(name, func(t *testing.T) {
			before := maps.Clone(c.node.lvs)
			err := Run(t.Context(), c.node, c.node, c.node.live, c.req)
			if (err == nil) != (c.wantErr == "") || err != nil && !strings.Contains(err.Error(), c.wantErr) {
				t.Errorf("err = %v, want %q in it", err, c.wantErr)
			}
			if diff := cmp.Diff(c.wantRan, c.node.ran); diff != "" {
				t.Error(diff)
			}
			if c.wantErr != "" && len(c.node.lvs) != len(before) {
				t.Errorf("volumes %v, there were %v", c.node.lvs, before)
			}
			if c.req.FSID != "" && slices.Contains(c.node.ran, "lvremove --yes fast/db5") && c.node.mapQueries == 0 && !strings.HasPrefix(name, "remade") {
				t.Error("Ceph was not asked")
			}
		})
	}

	if err := Run(t.Context(), &node{}, &node{}, nil, req); err == nil {
		t.Error("a request that wants Ceph to be asked was carried out without it")
	}
}

// A mapping is named after its LV's uuid. A recreated LV has a new uuid, so the mappings of both uuids are closed.
func TestClosesExistingMappings(t *testing.T) {
	n := &node{lvs: map[string]fakeLV{"fast/db5": {uuid: "L9", tags: "castellan.replaces=u5"}}}
	if err := Run(t.Context(), n, n, n.live, wire.Zap{OSD: 5, UUID: "u5", LVs: []wire.LV{{VG: "fast", Name: "db5", UUID: "L5"}}}); err != nil {
		t.Fatal(err)
	}
	for _, uuid := range []string{"L5", "L9"} {
		if !slices.Contains(n.closed, uuid) {
			t.Errorf("%s was not closed: %v", uuid, n.closed)
		}
	}
}
