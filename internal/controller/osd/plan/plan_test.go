package plan

import (
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"

	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/inventory"
	"github.com/castellan-storage/castellan/internal/osd/reports"
)

// disk returns a node's report of a disk that holds an OSD.
func disk(id int, uuid, node string) reports.Record {
	return reports.Record{ID: id, UUID: uuid, Mode: "raw", Node: node, Host: node}
}

// facts is the input of a test case. Known is the OSD map, Records has the disks that nodes report, and Live the Deployments.
// Every entry of Known and Live counts as existing.
type facts struct {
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
	return Decide(rows)
}

// madeFor returns the record on a Deployment that was created for the disk with this UUID.
func madeFor(uuid string) reports.Record { return reports.Record{UUID: uuid} }

// All cases are about osd.5. Unless a case says otherwise, Ceph knows it by the UUID "new". wantText is a part of Decision.Why.
func TestDecide(t *testing.T) {
	up := map[int]inventory.State{5: {UUID: "new", Up: true, In: true}}
	onN1 := map[int]inventory.Workload{5: {Record: madeFor("new"), Host: "n1"}}
	cases := []struct {
		name     string
		facts    facts
		want     Action
		wantText string
	}{
		{
			name:  "found, known to Ceph, no Deployment",
			facts: facts{Known: up, Records: []reports.Record{disk(5, "new", "n1")}},
			want:  Create,
		},
		{
			name:  "runs",
			facts: facts{Known: up, Records: []reports.Record{disk(5, "new", "n1")}, Live: map[int]inventory.Workload{5: {Record: madeFor("new")}}},
			want:  Keep,
		},
		{
			name:     "old disk still plugged in, nothing runs",
			facts:    facts{Known: up, Records: []reports.Record{disk(5, "old", "n1")}},
			want:     Ignore,
			wantText: "old disk",
		},
		{
			name:  "old disk beside the new one",
			facts: facts{Known: up, Records: []reports.Record{disk(5, "old", "n1"), disk(5, "new", "n1")}},
			want:  Create,
		},
		{
			name:     "purged",
			facts:    facts{Known: map[int]inventory.State{}, Records: []reports.Record{disk(5, "new", "n1")}},
			want:     Ignore,
			wantText: "no osd.5",
		},
		{
			name:     "destroyed",
			facts:    facts{Known: map[int]inventory.State{5: {Destroyed: true}}, Records: []reports.Record{disk(5, "old", "n1")}},
			want:     Ignore,
			wantText: "destroyed",
		},
		{
			name:     "destroyed, Deployment still there",
			facts:    facts{Known: map[int]inventory.State{5: {Destroyed: true}}, Records: []reports.Record{disk(5, "old", "n1")}, Live: map[int]inventory.Workload{5: {Record: madeFor("old")}}},
			want:     Keep,
			wantText: "destroyed",
		},
		{
			name:     "new disk under the id",
			facts:    facts{Known: up, Records: []reports.Record{disk(5, "new", "n1")}, Live: map[int]inventory.Workload{5: {Record: madeFor("old")}}},
			want:     Rebuild,
			wantText: "instead of old",
		},
		{
			name:     "one disk seen by two nodes",
			facts:    facts{Known: up, Records: []reports.Record{disk(5, "new", "n1"), disk(5, "new", "n2")}},
			want:     Conflict,
			wantText: "n1 and n2",
		},
		{
			name:     "claimed by another node while up",
			facts:    facts{Known: up, Records: []reports.Record{disk(5, "new", "n2")}, Live: onN1},
			want:     Conflict,
			wantText: "up on host n1",
		},
		{
			name:  "moved to another node",
			facts: facts{Known: map[int]inventory.State{5: {UUID: "new"}}, Records: []reports.Record{disk(5, "new", "n2")}, Live: onN1},
			want:  Keep,
		},
		{
			name:     "has the do-not-reconcile label",
			facts:    facts{Known: up, Records: []reports.Record{disk(5, "new", "n1")}, Live: map[int]inventory.Workload{5: {Record: madeFor("old"), Skipped: true}}},
			want:     Leave,
			wantText: "do-not-reconcile",
		},
		{
			name:  "no record, runs",
			facts: facts{Known: up, Live: map[int]inventory.Workload{5: {Record: madeFor("new")}}},
			want:  Keep,
		},
		{
			name:     "no OSD map, runs",
			facts:    facts{Records: []reports.Record{disk(5, "other", "n1")}, Live: map[int]inventory.Workload{5: {Record: madeFor("new")}}},
			want:     Keep,
			wantText: "no osd.5",
		},
		{
			name:     "no OSD map, nothing runs",
			facts:    facts{Records: []reports.Record{disk(5, "new", "n1")}},
			want:     Ignore,
			wantText: "no osd.5",
		},
	}
	for _, c := range cases {
		got := c.facts.decide()
		if len(got) != 1 || got[0].Action != c.want || !strings.Contains(got[0].Why, c.wantText) {
			t.Errorf("%s: %+v, want %s %q", c.name, got, c.want, c.wantText)
		}
	}
}

// In any state, an OSD only starts on or moves to a disk whose UUID matches the OSD map, and never
// without an OSD map.
func TestNothingStartsFromAnUnprovenDisk(t *testing.T) {
	uuids := []string{"", "a", "b"} // "" means that the OSD map entry, the disk or the Deployment does not exist
	for _, answered := range []bool{true, false} {
		for _, inCeph := range uuids {
			for _, destroyed := range []bool{true, false} {
				for _, onN1 := range uuids {
					for _, onN2 := range uuids {
						for _, onDeployment := range uuids {
							for _, skipped := range []bool{true, false} {
								state := facts{Known: map[int]inventory.State{}, Live: map[int]inventory.Workload{}}
								if answered && inCeph != "" {
									state.Known[1] = inventory.State{UUID: inCeph, Destroyed: destroyed}
								}
								for i, u := range []string{onN1, onN2} {
									if u != "" {
										state.Records = append(state.Records, disk(1, u, []string{"n1", "n2"}[i]))
									}
								}
								if onDeployment != "" {
									state.Live[1] = inventory.Workload{Skipped: skipped, Record: disk(1, onDeployment, "n1")}
								}
								for _, decision := range state.decide() {
									if decision.Action != Create && decision.Action != Rebuild {
										continue
									}
									if !answered || destroyed || skipped && onDeployment != "" || decision.Record.UUID != inCeph || inCeph == "" {
										t.Fatalf("decision = %+v, want no start from the state %+v", decision, state)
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
	gone := disk(5, "u", "n1")
	gone.NodeGone = true
	for _, c := range []struct {
		name     string
		records  []reports.Record
		live     map[int]inventory.Workload
		want     Action
		wantText string
	}{
		{name: "old node gone", records: []reports.Record{gone, disk(5, "u", "n2")}, want: Create},
		{
			name:    "old node gone, Deployment there",
			records: []reports.Record{gone, disk(5, "u", "n2")},
			live:    map[int]inventory.Workload{5: {Record: madeFor("u"), Host: "n1"}},
			want:    Keep,
		},
		{
			name:     "reported by both nodes",
			records:  []reports.Record{disk(5, "u", "n1"), disk(5, "u", "n2")},
			want:     Conflict,
			wantText: names.RescanAnnotation,
		},
		{name: "node gone with its disk", records: []reports.Record{gone}, want: Ignore, wantText: "n1, which does not exist"},
		{
			name:    "node gone, Deployment there",
			records: []reports.Record{gone},
			live:    map[int]inventory.Workload{5: {Record: madeFor("u"), Host: "n1"}},
			want:    Keep,
		},
	} {
		got := facts{Known: known, Records: c.records, Live: c.live}.decide()
		if len(got) != 1 || got[0].Action != c.want || !strings.Contains(got[0].Why, c.wantText) {
			t.Errorf("%s: decisions = %+v, want %s with %q", c.name, got, c.want, c.wantText)
		}
		if c.want == Create && got[0].Record.Node != "n2" {
			t.Errorf("%s: it starts on %s, want n2", c.name, got[0].Record.Node)
		}
	}
}
