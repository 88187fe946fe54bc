package podspec

import (
	"cmp"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
)

// Place applies a placement to a pod spec.
func Place(pod *corev1.PodSpec, placement cephv1.Placement) {
	if placement.NodeAffinity != nil || placement.PodAffinity != nil || placement.PodAntiAffinity != nil {
		own := ptr.Deref(pod.Affinity, corev1.Affinity{})
		pod.Affinity = &corev1.Affinity{
			NodeAffinity:    cmp.Or(placement.NodeAffinity.DeepCopy(), own.NodeAffinity),
			PodAffinity:     cmp.Or(placement.PodAffinity.DeepCopy(), own.PodAffinity),
			PodAntiAffinity: cmp.Or(placement.PodAntiAffinity.DeepCopy(), own.PodAntiAffinity),
		}
	}

	pod.Tolerations = append(pod.Tolerations, placement.Tolerations...)
	pod.TopologySpreadConstraints = append(pod.TopologySpreadConstraints, placement.TopologySpreadConstraints...)
}

// PreferOtherZones spreads the pods with the given labels over the zones, as far as they fit.
func (c Cluster) PreferOtherZones(pod *corev1.PodSpec, labels map[string]string) {
	if c.ZoneLabel != "" {
		AddAntiAffinity(pod, labels, c.ZoneLabel, false)
	}
}

// AddAntiAffinity adds required or preferred anti-affinity to pods with the given labels.
func AddAntiAffinity(pod *corev1.PodSpec, labels map[string]string, topologyKey string, required bool) {
	if pod.Affinity == nil {
		pod.Affinity = &corev1.Affinity{}
	}
	if pod.Affinity.PodAntiAffinity == nil {
		pod.Affinity.PodAntiAffinity = &corev1.PodAntiAffinity{}
	}

	anti := pod.Affinity.PodAntiAffinity
	term := corev1.PodAffinityTerm{LabelSelector: &metav1.LabelSelector{MatchLabels: labels}, TopologyKey: topologyKey}
	if required {
		anti.RequiredDuringSchedulingIgnoredDuringExecution = append(anti.RequiredDuringSchedulingIgnoredDuringExecution, term)
		return
	}
	anti.PreferredDuringSchedulingIgnoredDuringExecution = append(anti.PreferredDuringSchedulingIgnoredDuringExecution,
		corev1.WeightedPodAffinityTerm{Weight: 50, PodAffinityTerm: term})
}

// FenceTaint returns the taint with which the operator releases the volumes of a fenced node.
func FenceTaint() corev1.Taint {
	return corev1.Taint{Key: corev1.TaintNodeOutOfService, Value: "castellan", Effect: corev1.TaintEffectNoExecute}
}

// FenceToleration returns the toleration of FenceTaint. Mons, OSDs, exporters and crash collectors have it, so that fencing
// does not evict them. A fence lasts until the machine reboots, and it concerns only clients: Ceph's blocklist stops neither
// a mon nor an OSD.
func FenceToleration() corev1.Toleration {
	taint := FenceTaint()
	return corev1.Toleration{Key: taint.Key, Operator: corev1.TolerationOpEqual, Value: taint.Value, Effect: taint.Effect}
}

// tolerateFence adds FenceToleration. It is always last, so that the template is the same whether or not the
// tolerations were copied from a running daemon.
func tolerateFence(pod *corev1.PodSpec) {
	fence := FenceToleration()
	others := slices.DeleteFunc(slices.Clone(pod.Tolerations), func(t corev1.Toleration) bool { return t == fence })
	pod.Tolerations = append(others, fence)
}

// AddUnreachableToleration makes a pod without local data be evicted quickly from an unreachable
// node, unless the user's tolerations already cover that taint.
func AddUnreachableToleration(pod *corev1.PodSpec, c Cluster) {
	const key = "node.kubernetes.io/unreachable"
	covers := func(t corev1.Toleration) bool {
		return (t.Key == key || t.Key == "") && (t.Effect == corev1.TaintEffectNoExecute || t.Effect == "")
	}
	if slices.ContainsFunc(pod.Tolerations, covers) {
		return
	}

	pod.Tolerations = append(pod.Tolerations, corev1.Toleration{
		Key: key, Operator: corev1.TolerationOpExists, Effect: corev1.TaintEffectNoExecute, TolerationSeconds: new(c.UnreachableSeconds),
	})
}
