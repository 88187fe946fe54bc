package status

import (
	"fmt"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"

	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/ceph/status"
	"github.com/castellan-storage/castellan/internal/plugin/why"
	"github.com/castellan-storage/castellan/internal/storage/capacity"
	"github.com/castellan-storage/castellan/test/lib/plugintest"
)

func rendered(t *testing.T, v View) string {
	t.Helper()
	var out strings.Builder
	if err := v.Render(&out); err != nil {
		t.Fatal(err)
	}
	return out.String()
}

// The outage has a long remedy and several effects, and the cluster also has warnings and a note.
func TestStatusWithOneOutageFitsTheScreen(t *testing.T) {
	v := sampleView()
	v.AllDevices = false
	v.Problems = nil
	v.PGs = []status.StateCount{{State: "active+clean", Count: 121}}
	v.Pools = []capacity.Pool{{Name: "vms"}}
	v.SingleFault = &SingleFault{}

	outage := &v.Diagnosis.RootCauses[0]
	outage.Affects = []string{"MDS_ALL_DOWN", "FS_DEGRADED", "MDS_DAMAGE", "PVC shop/a", "PVC shop/b"}
	outage.Steps = advice.Do("read its log").Kubectl("ns", "logs pod").Then("try again").Plugin("ns", "ceph mds repaired fs:0").Guide("page.md")
	for i := range 2 {
		v.Diagnosis.OtherWarnings = append(v.Diagnosis.OtherWarnings, why.Finding{Subject: fmt.Sprint("pool ", i), Steps: advice.Do("step %d", i)})
	}
	v.Diagnosis.Notes = []string{strings.Repeat("a note ", 35)}

	out := rendered(t, v)
	if lines := strings.Count(out, "\n"); lines > 30 || !strings.Contains(out, "mds repaired") || !strings.Contains(out, "worst 1 of 3 causes") {
		t.Errorf("got %d lines, want the whole remedy and a count of the other causes in 30:\n%s", lines, out)
	}
}

func TestStatusWithLongWarningsFitsTheScreen(t *testing.T) {
	v := sampleView()
	v.AllDevices = false
	v.Problems = nil
	v.Upgrade = nil
	v.Diagnosis.State = why.Warning
	v.Diagnosis.RootCauses = nil
	for i := range 3 {
		warning := why.Finding{Subject: fmt.Sprint("pool ", i), Message: strings.Repeat("a word ", 70), Steps: advice.Do("step %d", i)}
		v.Diagnosis.RootCauses = append(v.Diagnosis.RootCauses, warning)
	}

	out := rendered(t, v)
	if lines := strings.Count(out, "\n"); lines > 30 || !strings.Contains(out, "step 0") || !strings.Contains(out, "worst 1 of 3 causes") {
		t.Errorf("got %d lines, want the first remedy and a count of the other causes in 30:\n%s", lines, out)
	}
}

func TestRecoveryShowsWhatIsLeftAndItsRate(t *testing.T) {
	for _, c := range []struct {
		state string
		rate  int64
		want  string
	}{
		{state: "active+undersized+degraded+remapped+backfilling", rate: 10 << 20, want: "3072 objects (about 12 GiB) to copy at 10 MiB/s, about 20m left"},
		{state: "active+remapped+backfill_wait", want: "3072 objects (about 12 GiB) to copy; Ceph reports no rate"},
		{state: "active+undersized+degraded"}, // an OSD is down, and nothing is copied
	} {
		v := sampleView()
		v.Recovery = recoveryOf(status.PGMap{
			ByState: []status.StateCount{{State: c.state, Count: 50}}, NumObjects: 1000, DataBytes: 4000 << 20,
			DegradedObjects: 3000, MisplacedObjects: 72, RecoveringBytesPerSec: c.rate,
		})

		out := rendered(t, v)
		if shown := strings.Contains(out, "Recovery"); shown != (c.want != "") || !strings.Contains(out, c.want) {
			t.Errorf("with PGs that are %s, want the recovery %q:\n%s", c.state, c.want, out)
		}
	}
}

func TestPoolsWithOneOutlookSayItOnce(t *testing.T) {
	v := sampleView()
	v.AllPools = true
	for i := range 12 {
		v.Pools = append(v.Pools, capacity.Pool{Name: fmt.Sprint("pool", i), Recovery: capacity.Recovery{Domain: "host", Domains: 3, Needed: 3 - i%2}})
	}

	out := rendered(t, v)
	if strings.Count(out, "it needs 3 and has 3") != 1 || strings.Count(out, "the same") != 10 {
		t.Errorf("want each of the two outlooks once:\n%s", out)
	}
	if strings.Index(out, "  pool10 ") > strings.Index(out, "  pool1 ") {
		t.Errorf("want the pools with one outlook together:\n%s", out)
	}
}

func TestPoolsShowWhatIsPromisedBeyondTheirRoom(t *testing.T) {
	w := plugintest.NewWorld(t)
	add := func(name, size string, attributes map[string]string) {
		pv := &corev1.PersistentVolume{Name: name}
		pv.Spec.Capacity = corev1.ResourceList{corev1.ResourceStorage: resource.MustParse(size)}
		pv.Spec.CSI = &corev1.CSIPersistentVolumeSource{Driver: "x.rbd.csi.ceph.com", VolumeAttributes: attributes}
		w.Add(pv)
	}
	add("a", "6Ti", map[string]string{"clusterID": w.Namespace, "pool": "vms"})
	add("b", "4Ti", map[string]string{"clusterID": w.Namespace, "pool": "metadata", "dataPool": "vms"})
	add("fits", "1Gi", map[string]string{"clusterID": w.Namespace, "pool": "metadata"})
	add("foreign", "1Ti", map[string]string{"clusterID": "another", "pool": "metadata"})

	v := sampleView()
	v.Cluster.Namespace = w.Namespace
	v.AllPools = true
	v.Pools = []capacity.Pool{{Name: "vms", Stored: 1 << 30, Free: 8 << 30}, {Name: "metadata", Free: 8 << 30}}
	v.ReadPromises(t.Context(), w.Plugin)

	const want = "Volumes are promised 10 TiB in pool vms, which can hold 9 GiB. Once a pool is full"
	if out := rendered(t, v); !strings.Contains(out, want) {
		t.Errorf("want %q:\n%s", want, out)
	}
}
