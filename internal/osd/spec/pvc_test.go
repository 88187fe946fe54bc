package spec

import (
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	k8slabels "k8s.io/apimachinery/pkg/labels"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/podspec"
)

// penalty is what the scheduler subtracts for two pods that share a topology: the weights of the
// terms of each that select the other.
func penalty(t *testing.T, key string, a, b corev1.PodTemplateSpec) (sum int32) {
	t.Helper()
	for _, pair := range [][2]corev1.PodTemplateSpec{{a, b}, {b, a}} {
		affinity := pair[0].Spec.Affinity
		if affinity == nil || affinity.PodAntiAffinity == nil {
			continue
		}
		for _, term := range affinity.PodAntiAffinity.PreferredDuringSchedulingIgnoredDuringExecution {
			selector, err := metav1.LabelSelectorAsSelector(term.PodAffinityTerm.LabelSelector)
			if err != nil {
				t.Fatal(err)
			}
			if term.PodAffinityTerm.TopologyKey == key && selector.Matches(k8slabels.Set(pair[1].Labels)) {
				sum += term.Weight
			}
		}
	}
	return sum
}

// Without a placement from the user, the pods of a device set spread by preferred anti-affinity. This checks its weights.
func TestDefaultSpread(t *testing.T) {
	podInputs := podspec.Cluster{Namespace: "rook-ceph"}
	cluster := &cephv1.ClusterSpec{}
	osdPod := func(portable bool) corev1.PodTemplateSpec {
		record := wire.OSD{Volumes: &wire.Volumes{Set: "set1", Portable: portable}}
		return Deployment(podInputs, OSD{Record: record, Set: SetPodOf(cluster, "set1", nil)}, podspec.User{}).Spec.Template
	}
	job := PVCJob(podInputs, cluster, &cephv1.StorageClassDeviceSet{Name: "set1"}, &wire.Volumes{}, wire.PreparePVC{})
	preparePod := job.Spec.Template

	// A portable OSD must prefer a node with a few prepare pods to a node with another OSD.
	portableOSD := osdPod(true)
	besideOSD := penalty(t, corev1.LabelHostname, portableOSD, portableOSD)
	besidePreparePod := penalty(t, corev1.LabelHostname, portableOSD, preparePod)
	if besideOSD <= 4*besidePreparePod {
		t.Errorf("an OSD avoids another OSD (%d) no more than four prepare pods (%d each)", besideOSD, besidePreparePod)
	}

	// A prepare pod must avoid an existing OSD exactly as much as one that is being prepared.
	for _, key := range []string{corev1.LabelHostname, corev1.LabelTopologyZone} {
		for _, portable := range []bool{true, false} {
			existing := penalty(t, key, preparePod, osdPod(portable))
			future := penalty(t, key, preparePod, preparePod)
			if existing != future || future == 0 {
				t.Errorf("%s, portable %t: an existing OSD counts %d, and one that is being prepared %d, want the same positive weight",
					key, portable, existing, future)
			}
		}
	}
}
