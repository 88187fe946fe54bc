package inventory

import (
	"encoding/json"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/osd/reports"
	"github.com/castellan-storage/castellan/internal/osd/spec"
)

const fsid = "ours"

func encode(v any) string {
	text, _ := json.Marshal(v)
	return string(text)
}

func disk(id int, uuid string) wire.OSD { return wire.OSD{ID: id, UUID: uuid, FSID: fsid} }

// report sets the OSDs that a node reports.
func (o Objects) report(node string, osds ...wire.OSD) {
	name := spec.StatusMap(node)
	o.Reports[name] = &corev1.ConfigMap{Name: name, Data: map[string]string{reports.OSDsKey: encode(osds)}}
}

// deploy adds the Deployment of an OSD, pinned to host, and returns it.
func (o Objects) deploy(host string, osd wire.OSD) *appsv1.Deployment {
	d := &appsv1.Deployment{}
	d.Name = spec.Name(osd.ID)
	d.Labels = map[string]string{"app": spec.App, names.OSDIDLabel: fmt.Sprint(osd.ID)}
	d.Annotations = map[string]string{names.OSDRecordAnnotation: encode(osd)}
	d.Spec.Template.Spec.NodeSelector = map[string]string{corev1.LabelHostname: host}
	o.Deployments[osd.ID] = d
	return d
}

// oneOSD has osd.0 on the node n1, whose hostname label is h1.
func oneOSD() Objects {
	o := Objects{
		Deployments: map[int]*appsv1.Deployment{},
		Reports:     map[string]*corev1.ConfigMap{},
		Nodes:       map[string]*corev1.Node{"n1": {ObjectMeta: metav1.ObjectMeta{Labels: map[string]string{corev1.LabelHostname: "h1"}}}},
	}
	o.report("n1", disk(0, "a"))
	o.deploy("h1", disk(0, "a"))
	return o
}

// A row has every disk of this cluster with its ID, also from a node that is gone. An unreadable report is left out and named.
func TestDisksOfARow(t *testing.T) {
	objects := oneOSD()
	objects.report("n1", disk(0, "b"), disk(0, "a"), wire.OSD{UUID: "c", FSID: "theirs"})
	objects.report("gone", disk(0, "a"))
	objects.report("broken")
	objects.Reports[spec.StatusMap("broken")].Data[reports.OSDsKey] = "{"

	rows, unreadable := new(Parser).Join(objects, fsid)
	want := []reports.Record{
		{OSD: disk(0, "a"), Node: "gone", Host: "gone", NodeGone: true},
		{OSD: disk(0, "a"), Node: "n1", Host: "h1"},
		{OSD: disk(0, "b"), Node: "n1", Host: "h1"},
	}
	if diff := cmp.Diff(want, rows[0].Disks); diff != "" {
		t.Errorf("Disks (-want +got):\n%s", diff)
	}
	if diff := cmp.Diff(want[1:], rows.DisksOn("n1")); diff != "" {
		t.Errorf("DisksOn (-want +got):\n%s", diff)
	}
	if len(unreadable) != 1 {
		t.Errorf("unreadable = %v, want the report of one node", unreadable)
	}
}

// A replacement must know of a database volume whose device has failed.
func TestLostPartsAreKeptOnlyForTheSameDisk(t *testing.T) {
	objects := oneOSD()
	before := disk(0, "a")
	before.DB = &wire.Part{Path: "/dev/db"}
	before.WAL = &wire.Part{Path: "/dev/wal"}
	objects.deploy("h1", before)
	objects.report("n1", disk(0, "a"), disk(0, "b"))
	rows, _ := new(Parser).Join(objects, fsid)
	got := []wire.OSD{rows[0].Disks[0].OSD, rows[0].Disks[1].OSD}
	if diff := cmp.Diff([]wire.OSD{before, disk(0, "b")}, got); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

// osd.0 has this operator's record, osd.1 has only Rook's, and osd.2 has none.
func TestRooksRecordIsNotScanned(t *testing.T) {
	objects := oneOSD()
	d := objects.deploy("h1", disk(1, "b"))
	d.Annotations = nil
	d.Spec.Template.Spec.Containers = []corev1.Container{{Env: []corev1.EnvVar{{Name: "ROOK_OSD_UUID", Value: "b"}}}}
	objects.deploy("h1", disk(2, "c")).Annotations = nil

	rows := new(Parser).Workloads(objects.Deployments)
	var got []string
	for _, id := range rows.IDs() {
		got = append(got, fmt.Sprintf("%q %t", rows[id].Workload.Record.UUID, rows[id].Workload.Scanned()))
	}
	if want := []string{`"a" true`, `"b" false`, `"" false`}; !slices.Equal(got, want) {
		t.Errorf("UUID and Scanned = %v, want %v", got, want)
	}
}

// After each change, a parser with a cache must return the same rows as one without, and parse only the texts that are new. No
// object has a resourceVersion, so only its content can tell the parser of a change.
func TestRememberedRowsEqualFreshOnes(t *testing.T) {
	objects := oneOSD()
	parser := &Parser{}
	for _, step := range []struct {
		name   string
		change func()
		parses int
	}{
		{name: "the first join", parses: 2, change: func() {}},
		{name: "no change", parses: 0, change: func() {}},
		{name: "another key of the report", parses: 0, change: func() { objects.Reports[spec.StatusMap("n1")].Data["devices"] = "[]" }},
		{name: "a new disk", parses: 1, change: func() { objects.report("n1", disk(0, "b")) }},
		{name: "its Deployment", parses: 1, change: func() { objects.deploy("h1", disk(0, "b")) }},
		{name: "another host", parses: 0, change: func() { objects.deploy("h2", disk(0, "b")) }},
		{name: "the same text from another node", parses: 1, change: func() { objects.report("n2", disk(0, "b")) }},
		{name: "a deleted node", parses: 0, change: func() { delete(objects.Nodes, "n1") }},
		{name: "a stale read", parses: 1, change: func() { objects.report("n1", disk(0, "a")) }},
		{name: "a damaged record", parses: 1, change: func() { objects.Deployments[0].Annotations[names.OSDRecordAnnotation] = "{" }},
		{name: "a deleted Deployment", parses: 0, change: func() { delete(objects.Deployments, 0) }},
	} {
		step.change()
		before := parser.Parses()
		got, _ := parser.Join(objects, fsid)
		want, _ := (*Parser)(nil).Join(objects, fsid)
		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("%s (-fresh +remembered):\n%s", step.name, diff)
		}
		if n := parser.Parses() - before; n != step.parses {
			t.Errorf("%s: %d parses, want %d", step.name, n, step.parses)
		}
	}
}

// The join caches a report and a Deployment. Only the Deployment is looked up during the next two periods, so only it is kept.
func TestUnusedResultsAreForgotten(t *testing.T) {
	parser := &Parser{}
	parser.Join(oneOSD(), fsid)
	used := source{name: spec.Name(0)}
	now := time.Now()
	for range 2 {
		now = now.Add(keepUnused)
		if parser.lookup(used, now) == nil {
			t.Fatal("a result in use was forgotten")
		}
	}
	if n := len(parser.recent) + len(parser.older); n != 1 {
		t.Errorf("%d results are kept, want only the one in use", n)
	}
}
