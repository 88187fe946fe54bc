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

// deviceClasses returns the device classes in a CRUSH tree by OSD ID. Ceph lists an OSD that has not booted under Stray.
func deviceClasses(tree cephosd.Tree) map[int]string {
	classes := map[int]string{}
	for _, n := range slices.Concat(tree.Nodes, tree.Stray) {
		classes[n.ID] = n.DeviceClass
	}
	return classes
}

// labelledClass returns the device class in the label of an OSD's Deployment, or "" if the Deployment is for an earlier disk.
// It is the fallback for an OSD without a class in Ceph, such as between `rm-device-class` and `set-device-class`.
func (s *DaemonObserved) labelledClass(decision plan.Decision) string {
	if live := s.currentDeployment(decision); live != nil {
		return live.Labels[names.DeviceClassLabel]
	}
	return ""
}

// hasRookPods reports whether a Deployment still runs the pods that Rook created, before or after its adoption.
func hasRookPods(live *appsv1.Deployment) bool {
	return rollout.Foreign(live) || live.Annotations[names.AdoptedAnnotation] != ""
}

// rookResources returns the value of daemonInputs.rookResources. The spec sets resources by device class, and Rook's pod may be
// labeled with another class than the OSD has in Ceph. The result is nil if the classes agree, or if the user has asked for
// the new class with allowDeviceClassUpdate.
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

func (l podLabels) setOn(template *corev1.PodTemplateSpec) {
	labels := template.Labels
	labels[spec.EncryptedLabel] = l.encrypted
	labels[names.DeviceClassLabel] = l.class
	if l.class == "" {
		delete(labels, names.DeviceClassLabel)
	}
}

// labelsThatAvoidRestart returns the podLabels with which want leaves the pods of live running, so that no restart only
// corrects these labels. If the pods have to restart anyway, it returns the correct labels and false.
func labelsThatAvoidRestart(want, live *appsv1.Deployment, nodeImage string) (_ podLabels, found bool) {
	correct := podLabelsOf(want)
	current := podLabelsOf(live)

	// Rook's Deployment has no template hash to compare with.
	if rollout.Foreign(live) {
		if rollout.AdoptionRestart(want.Spec.Template.Spec.Containers[0], live) != "" {
			return correct, false
		}
		return podLabels{class: current.class, encrypted: correct.encrypted}, true
	}

	// The hash of an adopted template may have been computed with other labels than the template has, so each combination is tried.
	trial := want.Spec.Template.DeepCopy()
	for _, class := range slices.Compact([]string{current.class, correct.class, ""}) {
		for _, encrypted := range []string{"false", "true"} {
			labels := podLabels{class: class, encrypted: encrypted}
			labels.setOn(trial)
			if pods.Hash(*trial, nodeImage) == live.Annotations[names.TemplateHashAnnotation] {
				return labels, true
			}
		}
	}

	return correct, false
}
