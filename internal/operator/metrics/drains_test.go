package metrics

import (
	"fmt"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/budget"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
)

// Two nodes run a pod each, and one of them is cordoned. Of three PDBs that select every pod, two allow no eviction.
// Those two get a series for the cordoned node, and that of the OSDs takes its reason from the CephCluster.
func TestBlockedDrains(t *testing.T) {
	scheme := runtime.NewScheme()
	must(t, cephv1.AddToScheme(scheme))
	must(t, corev1.AddToScheme(scheme))
	must(t, policyv1.AddToScheme(scheme))
	store, err := kittest.NewStore(scheme)
	must(t, err)
	api := store.Client()

	cluster := &cephv1.CephCluster{Namespace: "ns", Name: "c"}
	must(t, api.Create(t.Context(), cluster))
	cluster.Status.Components = components("disruption/CheckFailed")
	must(t, api.Status().Update(t.Context(), cluster))

	for name, allowed := range map[string]int32{budget.OSDPDB: 0, budget.MonPDB: 0, "open": 1} {
		pdb := &policyv1.PodDisruptionBudget{Namespace: "ns", Name: name}
		pdb.Spec.Selector = &metav1.LabelSelector{}
		must(t, api.Create(t.Context(), pdb))
		pdb.Status.DisruptionsAllowed = allowed
		must(t, api.Status().Update(t.Context(), pdb))
	}

	for node, cordoned := range map[string]bool{"n1": true, "n2": false} {
		must(t, api.Create(t.Context(), &corev1.Node{Name: node, Spec: corev1.NodeSpec{Unschedulable: cordoned}}))
		pod := &corev1.Pod{Namespace: "ns", Name: node, Spec: corev1.PodSpec{NodeName: node}}
		must(t, api.Create(t.Context(), pod))
		pod.Status.Phase = corev1.PodRunning
		must(t, api.Status().Update(t.Context(), pod))
	}

	registry := prometheus.NewPedanticRegistry()
	must(t, registry.Register(&Status{cache: api}))
	families, err := registry.Gather()
	must(t, err)

	var got []string
	for _, m := range families[0].GetMetric() {
		for _, l := range m.GetLabel() {
			got = append(got, l.GetValue())
		}
	}
	// Each series has the PDB, the namespace, the node and the reason.
	if want := "[rook-ceph-mon-pdb ns n1 AnotherDaemonDown rook-ceph-osd ns n1 CheckFailed]"; fmt.Sprint(got) != want {
		t.Errorf("labels = %v, want %s", got, want)
	}
}
