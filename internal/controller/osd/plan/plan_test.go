package plan

import (
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"

	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/osd/inventory"
	"github.com/castellan-storage/castellan/internal/osd/reports"
)

func rec(id int, uuid, node string) reports.Record {
	return reports.Record{OSD: wire.OSD{ID: id, UUID: uuid, Mode: "raw"}, Node: node, Host: node}
}

// facts are the parts of a cluster's rows. Every entry of Known and Live exists.
type facts struct {
	MapRead bool
	Known   map[int]inventory.State
	Records []reports.Record
	Live    map[int]inventory.Workload
}

func (f facts) decide() []Decision {
	rows := inventory.Rows{}
	for id, w := range f.Live {
		w.Deployment = &appsv1.Deployment{}
		rows[id] = inventory.OSD{Workload: w}
	}
	for id, state := range f.Known {
		state.Exists = true
		rows[id] = inventory.OSD{Workload: rows[id].Workload, Ceph: state}
	}
	rows.AddDisks(f.Records...)
	return Decide(rows, f.MapRead)
}

func madeFor(uuid string) reports.Record { return reports.Record{OSD: wire.OSD{UUID: uuid}} }

func TestDecide(t *testing.T) {
	up := map[int]inventory.State{5: {UUID: "new", Up: true, In: true}}
	onN1 := map[int]inventory.Workload{5: {Record: madeFor("new"), Host: "n1"}}
	cases := []struct {
		name     string
		s        facts
		want     Action
		wantText string
	}{
		{"found, known to Ceph, no Deployment", facts{MapRead: true, Known: up, Records: []reports.Record{rec(5, "new", "n1")}}, Create, ""},
		{"runs", facts{MapRead: true, Known: up, Records: []reports.Record{rec(5, "new", "n1")}, Live: map[int]inventory.Workload{5: {Record: madeFor("new")}}}, Keep, ""},
		{"old disk still plugged in, nothing runs", facts{MapRead: true, Known: up, Records: []reports.Record{rec(5, "old", "n1")}}, Ignore, "old disk"},
		{"old disk beside the new one", facts{MapRead: true, Known: up, Records: []reports.Record{rec(5, "old", "n1"), rec(5, "new", "n1")}}, Create, ""},
		{"purged", facts{MapRead: true, Known: map[int]inventory.State{}, Records: []reports.Record{rec(5, "new", "n1")}}, Ignore, "no osd.5"},
		{"destroyed", facts{MapRead: true, Known: map[int]inventory.State{5: {Destroyed: true}}, Records: []reports.Record{rec(5, "old", "n1")}}, Ignore, "destroyed"},
		{"destroyed, Deployment still there", facts{MapRead: true, Known: map[int]inventory.State{5: {Destroyed: true}}, Records: []reports.Record{rec(5, "old", "n1")}, Live: map[int]inventory.Workload{5: {Record: madeFor("old")}}}, Keep, "destroyed"},
		{"new disk under the id", facts{MapRead: true, Known: up, Records: []reports.Record{rec(5, "new", "n1")}, Live: map[int]inventory.Workload{5: {Record: madeFor("old")}}}, Rebuild, "instead of old"},
		{"one disk seen by two nodes", facts{MapRead: true, Known: up, Records: []reports.Record{rec(5, "new", "n1"), rec(5, "new", "n2")}}, Conflict, "n1 and n2"},
		{"claimed by another node while up", facts{MapRead: true, Known: up, Records: []reports.Record{rec(5, "new", "n2")}, Live: onN1}, Conflict, "up on host n1"},
		{"moved to another node", facts{MapRead: true, Known: map[int]inventory.State{5: {UUID: "new"}}, Records: []reports.Record{rec(5, "new", "n2")}, Live: onN1}, Keep, ""},
		{"fenced", facts{MapRead: true, Known: up, Records: []reports.Record{rec(5, "new", "n1")}, Live: map[int]inventory.Workload{5: {Record: madeFor("old"), Skipped: true}}}, Leave, "do-not-reconcile"},
		{"no record, runs", facts{MapRead: true, Known: up, Live: map[int]inventory.Workload{5: {Record: madeFor("new")}}}, Keep, ""},
		{"Ceph unreachable, runs", facts{Records: []reports.Record{rec(5, "other", "n1")}, Live: map[int]inventory.Workload{5: {Record: madeFor("new")}}}, Keep, "unreachable"},
		{"Ceph unreachable, nothing runs", facts{Records: []reports.Record{rec(5, "new", "n1")}}, Ignore, "unreachable"},
	}
	for _, c := range cases {
		got := c.s.decide()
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
								s := facts{MapRead: answered, Known: map[int]inventory.State{}, Live: map[int]inventory.Workload{}}
								if known != "" {
									s.Known[1] = inventory.State{UUID: known, Destroyed: destroyed}
								}
								for i, u := range []string{r1, r2} {
									if u != "" {
										s.Records = append(s.Records, rec(1, u, []string{"n1", "n2"}[i]))
									}
								}
								if live != "" {
									s.Live[1] = inventory.Workload{Skipped: skipped, Record: rec(1, live, "n1")}
								}
								for _, d := range s.decide() {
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
	known := map[int]inventory.State{5: {UUID: "u", In: true}}
	gone := rec(5, "u", "n1")
	gone.NodeGone = true
	for _, c := range []struct {
		name     string
		records  []reports.Record
		live     map[int]inventory.Workload
		want     Action
		wantText string
	}{
		{"old node gone", []reports.Record{gone, rec(5, "u", "n2")}, nil, Create, ""},
		{"old node gone, Deployment there", []reports.Record{gone, rec(5, "u", "n2")}, map[int]inventory.Workload{5: {Record: madeFor("u"), Host: "n1"}}, Keep, ""},
		{"reported by both nodes", []reports.Record{rec(5, "u", "n1"), rec(5, "u", "n2")}, nil, Conflict, names.RescanAnnotation},
		{"node gone with its disk", []reports.Record{gone}, nil, Ignore, "n1, which does not exist"},
		{"node gone, Deployment there", []reports.Record{gone}, map[int]inventory.Workload{5: {Record: madeFor("u"), Host: "n1"}}, Keep, ""},
	} {
		got := facts{MapRead: true, Known: known, Records: c.records, Live: c.live}.decide()
		if len(got) != 1 || got[0].Action != c.want || !strings.Contains(got[0].Why, c.wantText) {
			t.Errorf("%s: %+v", c.name, got)
		}
		if c.want == Create && got[0].Record.Node != "n2" {
			t.Errorf("%s: it starts on %s", c.name, got[0].Record.Node)
		}
	}
}
