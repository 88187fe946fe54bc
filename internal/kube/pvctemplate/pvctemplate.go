// Package pvctemplate compares an existing PVC with the template that it was made from, for mons and OSDs
// alike. It does no I/O.
package pvctemplate

import (
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/utils/ptr"
)

// Resize reports whether the PVC's storage request should be raised to the template's. If not, difference explains why
// the volume's size differs from the template's, or is "" if there is nothing to report.
//
// expandable holds the names of the StorageClasses that allow expansion. replace is the advice for getting a new volume,
// such as "replace its OSD".
func Resize(pvc, template *corev1.PersistentVolumeClaim, expandable map[string]bool, replace string) (grow bool, difference string) {
	want := template.Spec.Resources.Requests.Storage()
	requested := pvc.Spec.Resources.Requests.Storage()
	capacity := pvc.Status.Capacity.Storage()
	class := ptr.Deref(pvc.Spec.StorageClassName, "")

	switch {
	case pvc.Status.Phase != corev1.ClaimBound || want.IsZero():
		return false, ""
	case want.Cmp(*requested) < 0:
		return false, fmt.Sprintf("PVC %s cannot shrink from %s to %s; restore the size, or %s", pvc.Name, requested, want, replace)
	case want.Cmp(*capacity) <= 0:
		return false, "" // the volume is large enough
	case want.Equal(*requested):
		return false, fmt.Sprintf("PVC %s is being expanded from %s to %s by its storage driver", pvc.Name, capacity, want)
	case !expandable[class]:
		return false, fmt.Sprintf("PVC %s cannot grow to %s; set allowVolumeExpansion in StorageClass %q, or %s", pvc.Name, want, class, replace)
	}
	return true, ""
}

// Grow raises the request of pvc to the template's.
func Grow(pvc, template *corev1.PersistentVolumeClaim) {
	pvc.Spec.Resources.Requests[corev1.ResourceStorage] = *template.Spec.Resources.Requests.Storage()
}

// Follows reports whether a PVC has the immutable fields that its template sets.
func Follows(pvc, template *corev1.PersistentVolumeClaim) bool {
	want := corev1.PersistentVolumeClaimSpec{
		AccessModes:      template.Spec.AccessModes,
		Selector:         template.Spec.Selector,
		StorageClassName: template.Spec.StorageClassName,
	}
	return equality.Semantic.DeepDerivative(want, pvc.Spec) // ignores what want leaves unset
}

// Lacking lists the settings of a template that its PVC lacks and that the user can change in place: labels, annotations
// and volumeAttributesClassName. It skips the labels and annotations for whose key ignored returns true.
func Lacking(pvc, template *corev1.PersistentVolumeClaim, ignored func(key string) bool) (found []string) {
	for key, value := range template.Labels {
		if !ignored(key) && pvc.Labels[key] != value {
			found = append(found, "label "+key)
		}
	}
	for key, value := range template.Annotations {
		if !ignored(key) && pvc.Annotations[key] != value {
			found = append(found, "annotation "+key)
		}
	}
	if !equality.Semantic.DeepDerivative(template.Spec.VolumeAttributesClassName, pvc.Spec.VolumeAttributesClassName) {
		found = append(found, "volumeAttributesClassName")
	}
	slices.Sort(found)
	return found
}
