package reports

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes/scheme"

	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
)

func forged(name, list string) *corev1.ConfigMap {
	return &corev1.ConfigMap{
		ObjectMeta: metav1.ObjectMeta{Namespace: "ns", Name: name, Labels: map[string]string{"app": spec.App, "status": "provisioning", "node": "good"}},
		Data:       map[string]string{"status": `{"osds":[{"nodeName":"good"}]}`, "osds": list, "devices": list},
	}
}

func TestNodeComesFromTheName(t *testing.T) {
	const node, osds = "bad-status.example.com", `[{"id":1,"deviceClass":"no label","volumes":{"data":"pvc"}}]`
	store, err := kittest.NewStore(scheme.Scheme, forged(spec.StatusMap(node), osds), forged("local-device-good-status", osds))
	if err != nil {
		t.Fatal(err)
	}
	maps, err := StatusMaps(t.Context(), store.Client(), "ns")
	if err != nil || len(maps) != 1 {
		t.Fatalf("%d reports: %v", len(maps), err)
	}
	got, err := Records(maps[spec.StatusMap(node)])
	if diff := cmp.Diff([]Record{{OSD: wire.OSD{ID: 1}, Node: node, Host: node}}, got); diff != "" || err != nil {
		t.Errorf("%v (-want +got):\n%s", err, diff)
	}
}

func TestReportsAreBounded(t *testing.T) {
	many := "[" + strings.Repeat("{},", maxEntries) + "{}]"
	if _, err := Devices(forged("x", many)); err == nil {
		t.Error("too many devices are accepted")
	}
	for _, list := range []string{many, `[{"uuid":"` + strings.Repeat("x", maxOSDBytes) + `"}]`, "{}", "[{}", "[0]"} {
		if _, err := Records(forged("x", list)); err == nil {
			t.Errorf("%.20s is accepted", list)
		}
	}
}
