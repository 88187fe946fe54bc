package spec

import (
	"slices"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/endpoints"
	"github.com/castellan-storage/castellan/internal/podspec"
)

// Adding or removing volumeClaimTemplate must not move an existing mon to empty storage.
func TestAMonStaysWhereItsDataIs(t *testing.T) {
	// deployed returns the Deployment of a mon on the pod network whose store is on the given volume.
	deployed := func(store corev1.VolumeSource) *appsv1.Deployment {
		d := &appsv1.Deployment{}
		d.Spec.Template.Spec.Volumes = []corev1.Volume{
			{Name: "other", HostPath: &corev1.HostPathVolumeSource{}},
			{Name: podspec.VolumeData, VolumeSource: store},
		}
		return d
	}
	hostPath := corev1.VolumeSource{HostPath: &corev1.HostPathVolumeSource{}}
	pvc := corev1.VolumeSource{PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{}}
	onHostNetwork := deployed(hostPath)
	onHostNetwork.Spec.Template.Spec.HostNetwork = true

	for _, tc := range []struct {
		name string
		live *appsv1.Deployment
		// specClaim and specHost say whether the spec asks for a PVC, and for the host network.
		specClaim, specHost bool
		wantClaim, wantHost bool
	}{
		{name: "a new mon follows the spec to a PVC", specClaim: true, wantClaim: true},
		{name: "a new mon follows the spec to the host network", specHost: true, wantHost: true},
		{name: "on a host path, a template is added", live: deployed(hostPath), specClaim: true},
		{name: "on a PVC, the template is removed", live: deployed(pvc), wantClaim: true},
		{name: "on a PVC, the template stays", live: deployed(pvc), specClaim: true, wantClaim: true},
		{name: "on the pod network, the spec asks for the host network", live: deployed(hostPath), specHost: true},
		{name: "on the host network, the spec asks for the pod network", live: onHostNetwork, wantHost: true},
	} {
		mon := Mon{ID: "a", HostNetwork: tc.specHost}
		if tc.specClaim {
			mon.Claim = &cephv1.VolumeClaimTemplate{}
		}

		mon.Preserve(tc.live)
		if (mon.Claim != nil) != tc.wantClaim || mon.HostNetwork != tc.wantHost {
			t.Errorf("%s: on a volume: %t, on the host network: %t; want %t and %t", tc.name, mon.Claim != nil, mon.HostNetwork, tc.wantClaim, tc.wantHost)
		}
	}
}

// A host-network mon is pinned even on a PVC, because it cannot bind its address on another node.
func TestAMonStaysWhereItsAddressIs(t *testing.T) {
	cluster := podspec.Cluster{Name: "c", Namespace: "ns"}
	for _, tc := range []struct {
		name        string
		claim, host bool // whether the mon has a PVC, and is on the host network
		wantPinned  bool
	}{
		{name: "host path, pod network", wantPinned: true},
		{name: "host path, host network", host: true, wantPinned: true},
		{name: "PVC, pod network", claim: true},
		{name: "PVC, host network", claim: true, host: true, wantPinned: true},
	} {
		mon := Mon{ID: "a", HostNetwork: tc.host, Place: &endpoints.Place{Name: "n1", Hostname: "h1"}}
		if tc.claim {
			mon.Claim = &cephv1.VolumeClaimTemplate{}
		}

		want := ""
		if tc.wantPinned {
			want = "h1"
		}
		if got := Deployment(cluster, mon, podspec.User{}).Spec.Template.Spec.NodeSelector[corev1.LabelHostname]; got != want {
			t.Errorf("%s: pinned to %q, want %q", tc.name, got, want)
		}

		// If the mon is pinned to the canary's node, the canary must reference the PVC.
		hasPVC := slices.ContainsFunc(Canary(cluster, mon, podspec.User{}).Spec.Volumes, func(v corev1.Volume) bool {
			return v.PersistentVolumeClaim != nil && v.PersistentVolumeClaim.ClaimName == Name("a")
		})
		if hasPVC != (tc.claim && tc.wantPinned) {
			t.Errorf("%s: the canary has the PVC: %t, want %t", tc.name, hasPVC, tc.claim && tc.wantPinned)
		}
	}
}

// A canary only needs scheduling; starting it would cost as much as starting a mon.
func TestACanaryIsNotStarted(t *testing.T) {
	cluster := podspec.Cluster{Name: "c", Namespace: "ns"}
	pod := Canary(cluster, Mon{ID: "a"}, podspec.User{})

	waits := false
	for _, v := range pod.Spec.Volumes {
		// The kubelet waits for what a container mounts, and for nothing else.
		mounted := slices.ContainsFunc(pod.Spec.Containers[0].VolumeMounts, func(m corev1.VolumeMount) bool { return m.Name == v.Name })
		waits = waits || mounted && v.ConfigMap != nil && v.ConfigMap.Name == NonexistentConfigMap && v.ConfigMap.Optional == nil
	}
	if !waits {
		t.Errorf("the canary has the volumes %v, want it to mount a missing ConfigMap, so that it is not started", pod.Spec.Volumes)
	}
}

func TestCanaryToleratesAFence(t *testing.T) {
	pod := Canary(podspec.Cluster{Name: "c", Namespace: "ns"}, Mon{ID: "a"}, podspec.User{})
	if !slices.Contains(pod.Spec.Tolerations, podspec.FenceToleration()) {
		t.Errorf("tolerations = %v, want that of the fence, which the mon has", pod.Spec.Tolerations)
	}
}

// Placement selects nodes for new mons. Later edits must not exclude a pinned mon from its node.
func TestPinnedMonFitsItsNodeDespitePlacement(t *testing.T) {
	cluster := podspec.Cluster{Name: "c", Namespace: "ns"}
	elsewhere := &corev1.NodeSelector{
		NodeSelectorTerms: []corev1.NodeSelectorTerm{
			{MatchExpressions: []corev1.NodeSelectorRequirement{{Key: "role", Operator: corev1.NodeSelectorOpIn, Values: []string{"storage"}}}},
		},
	}
	terms := []corev1.PodAffinityTerm{{TopologyKey: "x"}}
	oldToleration := corev1.Toleration{Key: "control-plane", Operator: corev1.TolerationOpExists}
	addedToleration := corev1.Toleration{Key: "storage"}
	user := podspec.User{Placement: cephv1.Placement{
		NodeAffinity:              &corev1.NodeAffinity{RequiredDuringSchedulingIgnoredDuringExecution: elsewhere},
		PodAffinity:               &corev1.PodAffinity{RequiredDuringSchedulingIgnoredDuringExecution: terms},
		PodAntiAffinity:           &corev1.PodAntiAffinity{RequiredDuringSchedulingIgnoredDuringExecution: terms},
		Tolerations:               []corev1.Toleration{addedToleration},
		TopologySpreadConstraints: []corev1.TopologySpreadConstraint{{TopologyKey: "x"}},
	}}
	live := &appsv1.Deployment{}
	live.Spec.Template.Spec.Tolerations = []corev1.Toleration{oldToleration, addedToleration}

	for _, tc := range []struct {
		name string
		mon  Mon
		free bool // the mon is not pinned
	}{
		{name: "on its node", mon: Mon{}},
		{name: "on a volume", mon: Mon{Claim: &cephv1.VolumeClaimTemplate{}}, free: true},
	} {
		tc.mon.ID = "a"
		tc.mon.Place = &endpoints.Place{Hostname: "h1"}
		tc.mon.ZoneLabel = "zone"
		tc.mon.Zone = "z1"
		if !tc.free {
			tc.mon.Preserve(live)
		}

		pod := Deployment(cluster, tc.mon, user).Spec.Template.Spec
		if got := pod.Affinity.NodeAffinity != nil && pod.Affinity.PodAffinity != nil && len(pod.TopologySpreadConstraints) > 0; got != tc.free {
			t.Errorf("%s: the pod follows the spec's placement: %t, want %t; its affinity is %+v", tc.name, got, tc.free, pod.Affinity)
		}
		if !tc.free && (pod.Affinity.NodeAffinity != nil || pod.Affinity.PodAffinity != nil || len(pod.TopologySpreadConstraints) > 0) {
			t.Errorf("%s: the pod is %+v, want no node affinity, pod affinity or spread constraint", tc.name, pod)
		}

		// Anti-affinity between mons always applies.
		wantTerms := 1
		if tc.free {
			wantTerms = 2
		}
		if n := len(pod.Affinity.PodAntiAffinity.RequiredDuringSchedulingIgnoredDuringExecution); n != wantTerms {
			t.Errorf("%s: the pod has %d anti-affinity terms, want ours, and the spec's only if the mon is not pinned", tc.name, n)
		}
		if !tc.free && !slices.Equal(pod.Tolerations, []corev1.Toleration{addedToleration, oldToleration, podspec.FenceToleration()}) {
			t.Errorf("%s: the pod tolerates %v, want the added toleration, the old one and the fence", tc.name, pod.Tolerations)
		}

		// The canary follows the spec's placement.
		if pod := Canary(cluster, tc.mon, user).Spec; pod.Affinity.NodeAffinity == nil {
			t.Errorf("%s: the canary has the affinity %+v, want the spec's node affinity", tc.name, pod.Affinity)
		}
	}
}

// No scheduler makes room for a pod with a nodeName, so that pod must request nothing. It keeps its limits.
func TestABoundMonFitsOnAFullNode(t *testing.T) {
	memory := func(quantity string) corev1.ResourceList {
		return corev1.ResourceList{corev1.ResourceMemory: resource.MustParse(quantity)}
	}
	user := podspec.User{Resources: corev1.ResourceRequirements{Requests: memory("512Mi"), Limits: memory("1Gi")}}

	pod := Deployment(podspec.Cluster{}, Mon{ID: "a", NodeName: "node1"}, user).Spec.Template.Spec
	for _, c := range slices.Concat(pod.InitContainers, pod.Containers) {
		if request, set := c.Resources.Requests[corev1.ResourceMemory]; !set || !request.IsZero() {
			t.Errorf("container %s requests %v, want an explicit zero", c.Name, c.Resources.Requests)
		}
	}
	if limit := pod.Containers[0].Resources.Limits.Memory().String(); limit != "1Gi" {
		t.Errorf("the memory limit is %s, want 1Gi", limit)
	}
	if request := user.Resources.Requests.Memory().String(); request != "512Mi" {
		t.Errorf("the spec's request has become %s, want it unchanged", request)
	}
}
