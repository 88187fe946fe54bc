package rollout

import (
	"fmt"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/utils/ptr"

	"github.com/castellan-storage/castellan/internal/cluster/former"
	"github.com/castellan-storage/castellan/internal/cluster/pods"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/podspec"
)

// This file decides whether a former operator's pods keep running. To adopt a Deployment is to take it over with its pod
// template as it is, so that the migration restarts nothing. The next change of the desired template replaces the pods.

// Foreign reports whether a Deployment is a former operator's and has not been adopted.
func Foreign(d *appsv1.Deployment) bool { return d.Annotations[names.TemplateHashAnnotation] == "" }

// hasFormerPods reports whether a Deployment's pod template is still a former operator's.
func hasFormerPods(d *appsv1.Deployment) bool {
	return Foreign(d) || d.Annotations[names.AdoptedAnnotation] != ""
}

// adoptable reports whether the daemon's pods are a former operator's and can be kept.
func (m *member) adoptable(want *appsv1.Deployment) bool {
	// This operator has written the Deployment before. If it adopted the pods then, they stay until the desired template
	// changes.
	if !Foreign(m.Live) {
		adoptedEarlier := m.Live.Annotations[names.AdoptedAnnotation] != ""
		return adoptedEarlier && pods.UpToDate(m.Live, want) && former.MustReplace(m.Live) == ""
	}

	if reasonToRestart := AdoptionRestart(daemonContainer(want), m.Live); reasonToRestart != "" {
		return false
	}

	// The user has edited the spec after the former operator last applied it. Keeping the pods would skip that edit, so they
	// are kept only if they have the desired settings already.
	if m.formerMissedEdit {
		return hasSettings(want, m.Live)
	}
	return true
}

// AdoptionRestart returns why adopting live restarts its pods, or "" if it does not. Only the name,
// image and resources of want, the desired daemon container, are comparable between operators.
func AdoptionRestart(want corev1.Container, live *appsv1.Deployment) string {
	have := containerNamed(live, want.Name)
	switch {
	case have.Name != want.Name:
		return "it has no container named " + want.Name
	case have.Image != want.Image:
		return fmt.Sprintf("it runs %s, and the spec asks for %s", have.Image, want.Image)
	case !equality.Semantic.DeepEqual(have.Resources, want.Resources):
		return "its resource requests or limits differ from the spec"
	}
	return former.MustReplace(live)
}

// containerNamed returns the container of that name, or the zero value if there is none.
func containerNamed(d *appsv1.Deployment, name string) corev1.Container {
	for _, c := range d.Spec.Template.Spec.Containers {
		if c.Name == name {
			return c
		}
	}
	return corev1.Container{}
}

// hasSettings reports whether the pods of live have the settings that the user's spec gives to want. Operators derive these
// settings in slightly different ways, so the comparison could restart pods for nothing. It is therefore made only after an
// edit that the former operator has missed.
//
// Only the settings below are compared. Tolerations and annotations that live has in addition do not count as a difference.
func hasSettings(want, live *appsv1.Deployment) bool {
	wantPod := &want.Spec.Template
	livePod := &live.Spec.Template

	for _, toleration := range wantPod.Spec.Tolerations {
		if toleration == podspec.FenceToleration() {
			continue // this operator adds it, so a former operator's pod lacks it
		}
		if !slices.ContainsFunc(livePod.Spec.Tolerations, func(have corev1.Toleration) bool { return have.MatchToleration(&toleration) }) {
			return false
		}
	}

	hasAnnotations := true
	for key, value := range wantPod.Annotations {
		// The user's annotations are on the Deployment too, which tells them from those that the operator puts on the pod.
		fromUser := want.Annotations[key] == value
		if fromUser && livePod.Annotations[key] != value {
			hasAnnotations = false
		}
	}

	affinity := func(p *corev1.PodTemplateSpec) *corev1.NodeAffinity {
		return ptr.Deref(p.Spec.Affinity, corev1.Affinity{}).NodeAffinity
	}
	// The node affinity is not compared for a pod with a node selector, and neither is the selector itself.
	pinned := len(wantPod.Spec.NodeSelector) > 0
	usesMultus := func(p *corev1.PodTemplateSpec) bool { return p.Annotations[podspec.NetworksAnnotation] != "" }

	samePriority := wantPod.Spec.PriorityClassName == livePod.Spec.PriorityClassName
	sameNetwork := wantPod.Spec.HostNetwork == livePod.Spec.HostNetwork && usesMultus(wantPod) == usesMultus(livePod)
	sameLogCollector := containerNamed(want, "log-collector").Name == containerNamed(live, "log-collector").Name
	samePlacement := pinned || equality.Semantic.DeepEqual(affinity(wantPod), affinity(livePod))
	return hasAnnotations && samePriority && sameNetwork && sameLogCollector && samePlacement
}
