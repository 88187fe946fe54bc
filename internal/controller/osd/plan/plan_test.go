package plan

import (
	"strings"
	"testing"

	"github.com/castellan-storage/castellan/internal/cluster/osd/reports"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/node/wire"
)

func rec(id int, uuid, node string) reports.Record {
	return reports.Record{OSD: wire.OSD{ID: id, UUID: uuid, Mode: "raw"}, Node: node, Host: node}
}

func TestDecide(t *testing.T) {
	up := map[int]Known{5: {UUID: "new", Up: true, In: true}}
	onN1 := map[int]Live{5: {UUID: "new", Host: "n1"}}
	cases := []struct {
		name     string
		s        State
		want     Action
		wantText string
	}{
		{"found, known to Ceph, no Deployment", State{MapRead: true, Known: up, Records: []reports.Record{rec(5, "new", "n1")}}, Create, ""},
		{"runs", State{MapRead: true, Known: up, Records: []reports.Record{rec(5, "new", "n1")}, Live: map[int]Live{5: {UUID: "new"}}}, Keep, ""},
		{"old disk still plugged in, nothing runs", State{MapRead: true, Known: up, Records: []reports.Record{rec(5, "old", "n1")}}, Ignore, "old disk"},
		{"old disk beside the new one", State{MapRead: true, Known: up, Records: []reports.Record{rec(5, "old", "n1"), rec(5, "new", "n1")}}, Create, ""},
		{"purged", State{MapRead: true, Known: map[int]Known{}, Records: []reports.Record{rec(5, "new", "n1")}}, Ignore, "no osd.5"},
		{"destroyed", State{MapRead: true, Known: map[int]Known{5: {Destroyed: true}}, Records: []reports.Record{rec(5, "old", "n1")}}, Ignore, "destroyed"},
		{"destroyed, Deployment still there", State{MapRead: true, Known: map[int]Known{5: {Destroyed: true}}, Records: []reports.Record{rec(5, "old", "n1")}, Live: map[int]Live{5: {UUID: "old"}}}, Keep, "destroyed"},
		{"new disk under the id", State{MapRead: true, Known: up, Records: []reports.Record{rec(5, "new", "n1")}, Live: map[int]Live{5: {UUID: "old"}}}, Rebuild, "instead of old"},
		{"one disk seen by two nodes", State{MapRead: true, Known: up, Records: []reports.Record{rec(5, "new", "n1"), rec(5, "new", "n2")}}, Conflict, "n1 and n2"},
		{"claimed by another node while up", State{MapRead: true, Known: up, Records: []reports.Record{rec(5, "new", "n2")}, Live: onN1}, Conflict, "up on host n1"},
		{"moved to another node", State{MapRead: true, Known: map[int]Known{5: {UUID: "new"}}, Records: []reports.Record{rec(5, "new", "n2")}, Live: onN1}, Keep, ""},
		{"fenced", State{MapRead: true, Known: up, Records: []reports.Record{rec(5, "new", "n1")}, Live: map[int]Live{5: {UUID: "old", Skipped: true}}}, Leave, "do-not-reconcile"},
		{"no record, runs", State{MapRead: true, Known: up, Live: map[int]Live{5: {UUID: "new"}}}, Keep, ""},
		{"Ceph unreachable, runs", State{Records: []reports.Record{rec(5, "other", "n1")}, Live: map[int]Live{5: {UUID: "new"}}}, Keep, "unreachable"},
		{"Ceph unreachable, nothing runs", State{Records: []reports.Record{rec(5, "new", "n1")}}, Ignore, "unreachable"},
	}
	for _, c := range cases {
		got := Decide(c.s)
		if len(got) != 1 || got[0].Action != c.want || !strings.Contains(got[0].Why, c.wantText) {
			t.Errorf("%s: %+v, want %s %q", c.name, got, c.want, c.wantText)
		}
	}
}

// In any state, an OSD only starts on or moves to a disk whose UUID matches the OSD map, and never
// while Ceph is unreachable.
func TestNothingStartsFromAnUnprovenDisk(t *testing.T) {
	uuids := []string{"", "a", "b"}
	for _, answered := range []bool{true, false} {
		for _, known := range uuids {
			for _, destroyed := range []bool{true, false} {
				for _, r1 := range uuids {
					for _, r2 := range uuids {
						for _, live := range uuids {
							for _, skipped := range []bool{true, false} {
								s := State{MapRead: answered, Known: map[int]Known{}, Live: map[int]Live{}}
								if known != "" {
									s.Known[1] = Known{UUID: known, Destroyed: destroyed}
								}
								for i, u := range []string{r1, r2} {
									if u != "" {
										s.Records = append(s.Records, rec(1, u, []string{"n1", "n2"}[i]))
									}
								}
								if live != "" {
									s.Live[1] = Live{UUID: live, Skipped: skipped, Record: rec(1, live, "n1")}
								}
								for _, d := range Decide(s) {
									if d.Action != Create && d.Action != Rebuild {
										continue
									}
									if !answered || destroyed || skipped && live != "" || d.Record.UUID != known || known == "" {
										t.Fatalf("%+v from %+v", d, s)
									}
								}
							}
						}
					}
				}
			}
		}
	}
}

// Moved disks start on the new node once the old node is deleted or rescanned. Until then, the
// message explains how to trigger a rescan.
func TestMovedDisks(t *testing.T) {
	known := map[int]Known{5: {UUID: "u", In: true}}
	gone := rec(5, "u", "n1")
	gone.NodeGone = true
	for _, c := range []struct {
		name     string
		records  []reports.Record
		live     map[int]Live
		want     Action
		wantText string
	}{
		{"old node gone", []reports.Record{gone, rec(5, "u", "n2")}, nil, Create, ""},
		{"old node gone, Deployment there", []reports.Record{gone, rec(5, "u", "n2")}, map[int]Live{5: {UUID: "u", Host: "n1"}}, Keep, ""},
		{"reported by both nodes", []reports.Record{rec(5, "u", "n1"), rec(5, "u", "n2")}, nil, Conflict, names.RescanAnnotation},
		{"node gone with its disk", []reports.Record{gone}, nil, Ignore, "n1, which does not exist"},
		{"node gone, Deployment there", []reports.Record{gone}, map[int]Live{5: {UUID: "u", Host: "n1"}}, Keep, ""},
	} {
		got := Decide(State{MapRead: true, Known: known, Records: c.records, Live: c.live})
		if len(got) != 1 || got[0].Action != c.want || !strings.Contains(got[0].Why, c.wantText) {
			t.Errorf("%s: %+v", c.name, got)
		}
		if c.want == Create && got[0].Record.Node != "n2" {
			t.Errorf("%s: it starts on %s", c.name, got[0].Record.Node)
		}
	}
}
