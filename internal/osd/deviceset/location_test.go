package deviceset

import (
	"strings"
	"testing"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/component-helpers/scheduling/corev1/nodeaffinity"

	"github.com/castellan-storage/castellan/internal/kit"
)

// A node whose zone has the name of its region cannot be put into the CRUSH map. No prepare Job may run there.
func TestRefusalsComeBeforeThePrepareJob(t *testing.T) {
	inZone := func(zone string) corev1.Node {
		labels := map[string]string{corev1.LabelHostname: "in-" + zone, corev1.LabelTopologyRegion: "region", corev1.LabelTopologyZone: zone}
		return corev1.Node{Name: "in-" + zone, Labels: labels}
	}
	bad := inZone("region")
	good := inZone("zone")

	// The first plan creates the data PVC. prepareOn plans again with that PVC, and returns the pod of the Job, if there is one.
	cl := clusterWith(t, `{name: a, count: 1, $TEMPLATES: [{$BLOCK}]}`)
	pvc := Plan(cl, Observed{}).Do[0].(kit.Each)[0].(kit.Create).Object.(*claim)
	prepareOn := func(nodes ...corev1.Node) (pod *corev1.Pod, broken string) {
		result := Plan(cl, Observed{Inventory: NewInventory([]claim{*pvc}, nil), Nodes: nodes})
		for _, each := range result.Do {
			for _, action := range each.(kit.Each) {
				create, _ := action.(kit.Create)
				if job, ok := create.Object.(*batchv1.Job); ok {
					pod = &corev1.Pod{Spec: job.Spec.Template.Spec}
				}
			}
		}
		return pod, kit.Describe(result.Broken...)
	}

	if pod, broken := prepareOn(bad); pod != nil || !strings.Contains(broken, corev1.LabelTopologyRegion) {
		t.Errorf("Broken = %q, want it to name the label, and no Job", broken)
	}

	pod, broken := prepareOn(bad, good)
	if pod == nil {
		t.Fatalf("one refused node stops the set: %s", broken)
	}
	for node, want := range map[*corev1.Node]bool{&bad: false, &good: true} {
		if got, _ := nodeaffinity.GetRequiredNodeAffinity(pod).Match(node); got != want {
			t.Errorf("the Job may run on %s: %t, want %t", node.Name, got, want)
		}
	}

	// An invalid crushRoot refuses every node.
	cl.Spec.Storage.Config = map[string]string{"crushRoot": "not valid"}
	if pod, broken := prepareOn(good); pod != nil || !strings.Contains(broken, "crushRoot") {
		t.Errorf("Broken = %q, want it to name crushRoot, and no Job", broken)
	}
}
