package osd

import (
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/cluster/pods"
	"github.com/castellan-storage/castellan/internal/controller/osd/plan"
	"github.com/castellan-storage/castellan/internal/daemons/rollout"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/selection"
	"github.com/castellan-storage/castellan/internal/osd/spec"
)

// deviceClasses returns the classes in a CRUSH tree by OSD ID. An OSD that has not booted is stray.
func deviceClasses(tree cephosd.Tree) map[int]string {
	classes := map[int]string{}
	for _, nodes := range [][]cephosd.Node{tree.Nodes, tree.Stray} {
		for _, n := range nodes {
			classes[n.ID] = n.DeviceClass
		}
	}
	return classes
}

// labelledClass returns the class on an OSD's Deployment, unless the Deployment is for an earlier disk. The label counts
// only while Ceph has no class, as between the two commands that change a class.
func (s *DaemonObserved) labelledClass(decision plan.Decision) string {
	if live := s.Deployments[decision.ID]; live != nil && decision.Action != plan.Rebuild {
		return live.Labels[names.DeviceClassLabel]
	}
	return ""
}

func hasRookPods(live *appsv1.Deployment) bool {
	return rollout.Foreign(live) || live.Annotations[names.AdoptedAnnotation] != ""
}

// rookResources returns the resources of the class on Rook's pod, if Ceph has another class that the spec
// has not asked for. Otherwise it returns nil.
func rookResources(cl *cephv1.CephCluster, resolver *selection.Resolver, osd selection.OSD, settings selection.Settings) *corev1.ResourceRequirements {
	if osd.Live == nil || !hasRookPods(osd.Live) {
		return nil
	}

	osd.Class = osd.Live.Spec.Template.Labels[names.DeviceClassLabel]
	requested := cl.Spec.Storage.AllowDeviceClassUpdate && settings.Config.DeviceClass == settings.Class
	if osd.Class == settings.Class || requested {
		return nil
	}

	return new(resolver.Settings(osd).Pod.Resources)
}

// podLabels are the labels of an OSD's pod that Ceph or a device scan can correct.
type podLabels struct{ class, encrypted string }

func podLabelsOf(d *appsv1.Deployment) podLabels {
	labels := d.Spec.Template.Labels
	return podLabels{class: labels[names.DeviceClassLabel], encrypted: labels[spec.EncryptedLabel]}
}

func (l podLabels) setOn(d *appsv1.Deployment) {
	labels := d.Spec.Template.Labels
	labels[spec.EncryptedLabel] = l.encrypted
	labels[names.DeviceClassLabel] = l.class
	if l.class == "" {
		delete(labels, names.DeviceClassLabel)
	}
}

// keepPodLabels gives want the podLabels with which the pods of live keep running. If they restart
// anyway, it leaves the labels alone and returns false.
func keepPodLabels(want, live *appsv1.Deployment, nodeImage string) bool {
	correct := podLabelsOf(want)
	current := podLabelsOf(live)

	if rollout.Foreign(live) {
		if rollout.AdoptionRestart(want.Spec.Template.Spec.Containers[0], live) != "" {
			return false
		}
		podLabels{class: current.class, encrypted: correct.encrypted}.setOn(want)
		return true
	}

	// The hash of an adopted template may have been computed with other labels than the template has, so each combination is tried.
	for _, class := range slices.Compact([]string{current.class, correct.class, ""}) {
		for _, encrypted := range []string{"false", "true"} {
			podLabels{class: class, encrypted: encrypted}.setOn(want)
			if pods.Hash(want.Spec.Template, nodeImage) == live.Annotations[names.TemplateHashAnnotation] {
				return true
			}
		}
	}

	correct.setOn(want)
	return false
}
