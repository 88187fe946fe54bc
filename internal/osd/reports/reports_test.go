package reports

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/kubernetes/scheme"

	"github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
)

// forged returns a report whose labels and status claim that it comes from the node "good". list is its OSDs and its devices.
func forged(name, list string) *corev1.ConfigMap {
	return &corev1.ConfigMap{
		Namespace: "ns", Name: name, Labels: map[string]string{"app": spec.App, "status": "provisioning", "node": "good"},
		Data: map[string]string{"status": `{"osds":[{"nodeName":"good"}]}`, "osds": list, "devices": list},
	}
}

// A hostile node writes both ConfigMaps that it may write. Only its status ConfigMap must count, under its real name, and
// without the PVCs and the invalid class that it claims.
func TestNodeComesFromTheName(t *testing.T) {
	const node, osds = "bad-status.example.com", `[{"id":1,"deviceClass":"no label","volumes":{"data":"pvc"}}]`
	store, err := kittest.NewStore(scheme.Scheme, forged(spec.StatusMap(node), osds), forged("local-device-good-status", osds))
	if err != nil {
		t.Fatal(err)
	}

	maps, err := StatusMaps(t.Context(), store.Client(), "ns")
	if err != nil || len(maps) != 1 {
		t.Fatalf("StatusMaps returns %d reports and the error %v, want one report", len(maps), err)
	}

	got, err := Records(maps[spec.StatusMap(node)])
	if diff := cmp.Diff([]Record{{ID: 1, Node: node, Host: node}}, got); diff != "" || err != nil {
		t.Errorf("%v (-want +got):\n%s", err, diff)
	}
}

func TestReportsAreBounded(t *testing.T) {
	many := "[" + strings.Repeat("{},", maxEntries) + "{}]"
	if _, err := Devices(forged("x", many)); err == nil {
		t.Error("too many devices are accepted")
	}

	// These lists are too long, have too large an entry, are no list, are truncated, and hold no object.
	for _, list := range []string{many, `[{"uuid":"` + strings.Repeat("x", maxOSDBytes) + `"}]`, "{}", "[{}", "[0]"} {
		if _, err := Records(forged("x", list)); err == nil {
			t.Errorf("%.20s is accepted", list)
		}
	}
}
