package names

import (
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
)

// PluginFieldManager is the field manager of the kubectl plugin, and of the kubectl commands that the guides and
// remedies give. kubectl's default would not do: at each sync, a Flux Kustomization removes the fields of all
// managers whose names begin with "kubectl".
const PluginFieldManager = "castellan-plugin"

// FieldManagerFlag makes the change of a kubectl command survive a sync by Flux. See PluginFieldManager.
const FieldManagerFlag = "--field-manager=" + PluginFieldManager

// HelmRelease returns the HelmRelease of Flux that has applied obj, and false if there is none.
func HelmRelease(obj metav1.Object) (types.NamespacedName, bool) { return fluxOwner(obj, "helm") }

// Kustomization returns the Kustomization of Flux that has applied obj, and false if there is none.
func Kustomization(obj metav1.Object) (types.NamespacedName, bool) {
	return fluxOwner(obj, "kustomize")
}

// ArgoCDTracking returns the two parts of the annotation with which Argo CD tracks obj: the name of the Application,
// and the object as GROUP/KIND:NAMESPACE/NAME. Both are "" if obj has no such annotation.
func ArgoCDTracking(obj metav1.Object) (application, tracked string) {
	application, tracked, _ = strings.Cut(obj.GetAnnotations()["argocd.argoproj.io/tracking-id"], ":")
	return application, tracked
}

// fluxOwner reads the labels that one of Flux's controllers puts on what it applies.
func fluxOwner(obj metav1.Object, controller string) (types.NamespacedName, bool) {
	prefix := controller + ".toolkit.fluxcd.io/"
	labels := obj.GetLabels()
	owner := types.NamespacedName{Namespace: labels[prefix+"namespace"], Name: labels[prefix+"name"]}
	return owner, owner.Name != ""
}
