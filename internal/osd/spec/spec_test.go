package spec

import (
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/podspec"
)

// Dashboards and users' own tools select the pods of a rack or a host by these labels.
func TestTopologyLabels(t *testing.T) {
	for _, c := range []struct {
		name, location string
		want           map[string]string
	}{
		{name: "host only", location: "root=default host=node1", want: map[string]string{"topology-location-root": "default", "topology-location-host": "node1"}},
		{name: "with a rack and a zone", location: "root=default host=n-1 rack=r_2 zone=a.b", want: map[string]string{
			"topology-location-root": "default", "topology-location-host": "n-1", "topology-location-rack": "r_2", "topology-location-zone": "a.b"}},
		{name: "a name that is no label's value", location: "root=default host=" + strings.Repeat("n", 64), want: map[string]string{"topology-location-root": "default"}},
		{name: "none", location: "", want: map[string]string{}},
	} {
		dep := Deployment(podspec.Cluster{Name: "c", Namespace: "ns", FSID: "f"}, OSD{Record: wire.OSD{ID: 1, UUID: "u"}, Host: "node1", Location: c.location}, podspec.User{})
		for what, labels := range map[string]map[string]string{"Deployment": dep.Labels, "pod": dep.Spec.Template.Labels} {
			got := map[string]string{}
			for k, v := range labels {
				if strings.HasPrefix(k, "topology-location-") {
					got[k] = v
				}
			}
			if diff := cmp.Diff(c.want, got); diff != "" {
				t.Errorf("%s, %s (-want +got):\n%s", c.name, what, diff)
			}
		}
	}
}

// The readiness probe must fail while the marker of hold-flapping exists. The test runs its command with other paths.
func TestHeldOSDIsNotReady(t *testing.T) {
	probe := Deployment(podspec.Cluster{}, OSD{FlappingHours: 1}, podspec.User{}).Spec.Template.Spec.Containers[0].ReadinessProbe
	if probe == nil {
		t.Fatal("no readiness probe")
	}

	existing := t.TempDir()
	argv := probe.Exec.Command
	markerIndex := slices.Index(argv, wire.HeldMarker)
	for marker, ready := range map[string]bool{existing: false, existing + "/absent": true} {
		argv[markerIndex] = marker
		if err := exec.CommandContext(t.Context(), argv[0], argv[1:]...).Run(); (err == nil) != ready {
			t.Errorf("%v returns %v, want the pod to be ready: %t", argv, err, ready)
		}
	}
}
