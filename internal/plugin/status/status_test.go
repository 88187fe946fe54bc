package status

import (
	"bytes"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	bucketv1alpha1 "github.com/castellan-storage/castellan/api/objectbucket/v1alpha1"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/plugin/osd"
	"github.com/castellan-storage/castellan/internal/plugin/why"
	"github.com/castellan-storage/castellan/internal/storage/capacity"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
	"github.com/castellan-storage/castellan/test/lib/plugintest"
)

var update = flag.Bool("update", false, "update the golden files")

var now = time.Date(2026, 11, 30, 12, 0, 0, 0, time.UTC)

// golden compares got with a file in testdata, which -update rewrites.
func golden(t *testing.T, name, got string) {
	t.Helper()
	path := filepath.Join("testdata", name)
	if *update {
		if err := os.MkdirAll("testdata", 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(got), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(string(want), got); diff != "" {
		t.Errorf("%s (-want +got):\n%s", name, diff)
	}
}

// answerWithDownOSDs returns an answer with some OSDs that are down.
func answerWithDownOSDs(problems int) why.Answer {
	a := why.Answer{State: why.Problem, Chain: &why.Finding{Subject: "CephCluster rook-ceph/rook-ceph", State: why.Problem}}
	for id := range problems {
		a.RootCauses = append(a.RootCauses, why.Finding{Subject: fmt.Sprint("osd.", id), Message: "down", Steps: advice.Do("start it")})
	}
	return a
}

// sampleView returns the status of a cluster in the middle of an update, with one mon and one OSD down, and one failed read.
func sampleView() View {
	c := &cephv1.CephCluster{Name: "rook-ceph", Namespace: "rook-ceph", Generation: 4}
	c.Status = cephv1.ClusterStatus{
		Phase: "Progressing", Message: "2 OSDs are being updated", ObservedGeneration: 3,
		CephStatus: &cephv1.CephStatus{
			Health: "HEALTH_WARN", LastChecked: now.Add(-time.Second).Format(time.RFC3339), LastChanged: now.Add(-40 * time.Second).Format(time.RFC3339),
			Details: map[string]cephv1.CephHealthMessage{"PG_DEGRADED": {Severity: "HEALTH_WARN", Message: "3 pgs degraded"},
				"OSD_DOWN": {Severity: "HEALTH_WARN", Message: "1 osds down"}},
			Capacity: cephv1.Capacity{TotalBytes: 6 << 40, UsedBytes: 3 << 39, AvailableBytes: 9 << 39},
		},
		CephVersion: &cephv1.ClusterVersion{Version: "20.2.4-0", Image: "quay.io/ceph/ceph:v20.2.4"},
		Mon:         &cephv1.MonStatus{InQuorum: 2, Desired: 3},
		OSD:         &cephv1.OSDSummary{Up: 5, In: 6, Total: 6},
	}
	return View{
		Cluster: c, Now: now, AllDevices: true, Diagnosis: answerWithDownOSDs(1),
		Nodes: []NodeDevices{
			{Node: "worker-1", Devices: []wire.Device{
				{Path: "/dev/sda", Type: "disk", Size: 240 << 30, Reason: "Mounted", Message: "mounted at /"},
				{Path: "/dev/sdb", Type: "disk", Size: 18 << 40, Use: true, Reason: "Selected", Message: "new OSD"},
				{Path: "/dev/sdc", Type: "disk", Size: 18 << 40, Reason: "InUse", Message: "it holds the block of osd.4"},
			}},
			{Node: "worker-2", Devices: []wire.Device{{Path: "/dev/sdz", Reason: "NoSuchDevice",
				Message: "the spec names it, and the node has no such device"}}},
		},
		Drivers: []csiv1.Driver{{
			Name: "rook-ceph.rbd.csi.ceph.com", Namespace: "rook-ceph",
			Status: csiv1.DriverStatus{Phase: "Progressing", Message: "1 of 3 node pods is not available",
				ControllerPlugin: &csiv1.PodCount{Desired: 2, Available: 2}, NodePlugin: &csiv1.PodCount{Desired: 3, Available: 2}},
		}},
		Problems: []string{"ConfigMap x: its devices cannot be read"},
	}
}

func TestRenderStatus(t *testing.T) {
	var out bytes.Buffer
	if err := sampleView().Render(&out); err != nil {
		t.Fatal(err)
	}
	golden(t, "status.txt", out.String())
}

// With 100 nodes and 200 pools, the status only counts the disks and pools, and lists no device.
func TestStatusOfALargeClusterFitsOneScreen(t *testing.T) {
	const smallScreen = 24

	v := sampleView()
	v.Problems = nil
	v.AllDevices = false
	v.Cluster.Status.CephStatus.Details = map[string]cephv1.CephHealthMessage{
		"AUTH_INSECURE_CLIENT_KEY_TYPE": {}, "AUTH_INSECURE_KEYS_ALLOWED": {}, "AUTH_INSECURE_KEYS_CREATABLE": {},
	}
	v.Drivers = slices.Repeat(v.Drivers, 3)
	v.Pools = slices.Repeat([]capacity.Pool{{Name: "p", Recovery: capacity.Recovery{Possible: true, Domains: 4, Needed: 3}}}, 200)

	// Each node has one OSD and one spare disk. Only the spare disk of the last node holds data.
	v.Nodes = nil
	for i := range 100 {
		spare := wire.Device{Path: "/dev/sdc", Type: "disk", Size: 1 << 40, Reason: wire.NotSelected}
		if i == 99 {
			spare.Reason = wire.HasData
		}
		v.Nodes = append(v.Nodes, NodeDevices{Node: "n", Devices: []wire.Device{
			{Path: "/dev/loop0", Reason: wire.NotSelected},
			{Path: "/dev/sda", Size: 1 << 40, Reason: wire.Mounted},
			{Path: "/dev/sdb", Size: 1 << 40, Reason: wire.InUse},
			spare,
		}})
	}

	var out strings.Builder
	if err := v.Render(&out); err != nil {
		t.Fatal(err)
	}

	for _, want := range []string{"lists all 200", "100 in use, 1 selected but not used, 99 blank but not selected"} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("the status lacks %q:\n%s", want, &out)
		}
	}
	if strings.Contains(out.String(), "/dev/") {
		t.Errorf("the status names a device, want only counts:\n%s", &out)
	}
	if lines := strings.Count(out.String(), "\n"); lines > smallScreen {
		t.Errorf("the status has %d lines, want at most %d:\n%s", lines, smallScreen, &out)
	}
}

// While the operator is down or Ceph does not answer, the last reported figures may be out of date, and are left out.
func TestStatusHidesWhatIsUnknown(t *testing.T) {
	operatorDown := sampleView()
	operatorDown.OperatorDown = true

	cephUnreachable := sampleView()
	cephUnreachable.Cluster.Status.CephStatus.Health = "HEALTH_UNKNOWN"

	for name, v := range map[string]View{"the operator is down": operatorDown, "Ceph is unreachable": cephUnreachable} {
		var out strings.Builder
		if err := v.Render(&out); err != nil {
			t.Errorf("%s: %v", name, err)
		}

		for _, outdated := range []string{"HEALTH_WARN", "in quorum", "Capacity"} {
			if strings.Contains(out.String(), outdated) {
				t.Errorf("%s: the status shows %q, want it left out:\n%s", name, outdated, &out)
			}
		}
	}
}

func TestStatusShowsTheSpaceOfKeptBuckets(t *testing.T) {
	scheme := runtime.NewScheme()
	if err := bucketv1alpha1.AddToScheme(scheme); err != nil {
		t.Fatal(err)
	}
	v := sampleView()
	record := func(name, storeNamespace string) *bucketv1alpha1.ObjectBucket {
		ob := &bucketv1alpha1.ObjectBucket{Name: name, Labels: map[string]string{names.KeptForLabel: "shop"}}
		ob.Spec.AdditionalState = map[string]string{"objectStoreNamespace": storeNamespace, "keptBytes": "1073741824"}
		return ob
	}
	store, err := kittest.NewStore(scheme, record("a", v.Cluster.Namespace), record("b", v.Cluster.Namespace), record("c", "another-cluster"))
	if err != nil {
		t.Fatal(err)
	}

	v.readKeptBuckets(t.Context(), &plugin.Plugin{Client: store.Client()})

	var out strings.Builder
	const want = "2 GiB in 2 bucket(s) of deleted claims"
	if err := v.Render(&out); err != nil || !strings.Contains(out.String(), want) {
		t.Errorf("want %q in the status, got %v and:\n%s", want, err, &out)
	}
}

// A write error is returned instead of truncating the output silently.
func TestRenderFails(t *testing.T) {
	for writes := range 12 {
		if err := sampleView().Render(&failingWriter{writesLeft: writes}); !errors.Is(err, errFull) {
			t.Errorf("with a failure after %d writes, Render returned %v, want %v", writes, err, errFull)
		}
	}
}

var errFull = errors.New("full")

// failingWriter returns errFull once writesLeft writes have succeeded.
type failingWriter struct{ writesLeft int }

func (w *failingWriter) Write(text []byte) (int, error) {
	w.writesLeft--
	if w.writesLeft < 0 {
		return 0, errFull
	}
	return len(text), nil
}

func TestStatusShowsAFewOfManyCauses(t *testing.T) {
	v := sampleView()
	v.AllDevices = false
	v.Diagnosis = answerWithDownOSDs(500)
	v.Problems = slices.Repeat([]string{"unreadable"}, 1000)

	var out strings.Builder
	if err := v.Render(&out); err != nil || strings.Count(out.String(), "\n") > 30 || !strings.Contains(out.String(), "worst 3 of 500 causes") {
		t.Errorf("want three causes and a count of the others in 30 lines: %v\n%.3000s", err, &out)
	}
}

// Read collects a node's device report and a replacement from the API server. "osd replace status" shows the same
// replacement, as text and as JSON.
func TestStatus(t *testing.T) {
	w := plugintest.NewWorld(t)
	devices, err := json.Marshal([]wire.Device{{Path: "/dev/sdb", Type: "disk", Size: 1 << 40, Reason: "HasData", Message: "it has an ext4 file system"}})
	if err != nil {
		t.Fatal(err)
	}
	w.Add(&corev1.ConfigMap{
		Name: spec.StatusMap("worker-1"), Namespace: w.Namespace,
		Labels: map[string]string{"app": "rook-ceph-osd", "status": "provisioning", "node": "worker-1"},
		Data:   map[string]string{"devices": string(devices)},
	})
	w.Report(cephv1.OSDReplacement{ID: 5, Phase: cephv1.OSDReplacementDraining, Progress: "1%"})

	v, err := Read(t.Context(), w.Plugin, w.Target())
	v.AllDevices = true
	if err := plugintest.Show(w.Plugin, "")(v, err); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{w.Namespace + "/rook-ceph", "the operator has not reconciled it", "osd.5: its replacement is under way, 1%",
		"worker-1", "/dev/sdb", "1 TiB", "HasData", "it has an ext4 file system"} {
		if !strings.Contains(w.Out.String(), want) {
			t.Errorf("the status lacks %q:\n%s", want, w.Out.String())
		}
	}

	w.Out.Reset()
	if err := plugintest.Show(w.Plugin, "")(osd.ReplaceStatus(t.Context(), w.Plugin, w.Target())); err != nil || !strings.Contains(w.Out.String(), "osd.5") {
		t.Errorf("osd replace status returned %v and wrote %q, want it to name osd.5", err, w.Out.String())
	}

	w.Out.Reset()
	var list []cephv1.OSDReplacement
	err = errors.Join(plugintest.Show(w.Plugin, "json")(osd.ReplaceStatus(t.Context(), w.Plugin, w.Target())), json.Unmarshal(w.Out.Bytes(), &list))
	if err != nil || len(list) != 1 || list[0].ID != 5 || list[0].Phase != cephv1.OSDReplacementDraining {
		t.Errorf("osd replace status -o json returned %v and wrote %s, want only osd.5, draining", err, w.Out.String())
	}
}
