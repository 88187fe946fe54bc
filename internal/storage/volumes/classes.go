package volumes

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
)

// ClassOf returns the name of the StorageClass that a PVC asks for, or nil if the PVC leaves that to the default.
// As in Kubernetes, the deprecated annotation comes before the field. Older charts still set it.
func ClassOf(pvc *corev1.PersistentVolumeClaim) *string {
	if class, set := pvc.Annotations[corev1.BetaStorageClassAnnotation]; set {
		return &class
	}
	return pvc.Spec.StorageClassName
}

// deprecatedSecretKeys holds, by CSI step, the older name of the class parameter that names the step's Secret. Kubernetes'
// CSI sidecars still accept these names.
var deprecatedSecretKeys = map[string]string{
	"provisioner":        "csiProvisionerSecretName",
	"controller-publish": "csiControllerPublishSecretName",
	"node-stage":         "csiNodeStageSecretName",
	"node-publish":       "csiNodePublishSecretName",
	"snapshotter":        "csiSnapshotterSecretName",
}

// secretForAllSteps is the parameter for the steps that have none of their own.
const secretForAllSteps = "csi.storage.k8s.io/secret-name"

// NamesSecret reports whether a parameter of a class holds the name of a Secret. Appending "space" to such a key gives the
// parameter with the Secret's namespace, as in "secret-name" and "secret-namespace".
func NamesSecret(key string) bool {
	return strings.HasSuffix(key, "-secret-name") || key == secretForAllSteps || slices.Contains(slices.Collect(maps.Values(deprecatedSecretKeys)), key)
}

// SecretFor returns the Secret that the parameters of a class name for a step such as "node-stage", or the zero value.
// Templates such as ${pvc.name} are not expanded.
func SecretFor(parameters map[string]string, step string) corev1.SecretReference {
	for _, key := range []string{"csi.storage.k8s.io/" + step + "-secret-name", deprecatedSecretKeys[step], secretForAllSteps} {
		ref := corev1.SecretReference{Name: parameters[key], Namespace: parameters[key+"space"]}
		if ref != (corev1.SecretReference{}) {
			return ref
		}
	}
	return corev1.SecretReference{}
}

// OwnClasses knows the StorageClasses whose volumes are in one Ceph cluster. A mon or OSD of that cluster on such a
// volume could not start until the cluster runs. The zero value has none.
type OwnClasses struct {
	names map[string]bool
	// defaultClass is the default StorageClass, whether or not it is among names.
	defaultClass string
}

// FindOwnClasses returns the OwnClasses of the cluster that has clusterIDs. classes are all StorageClasses.
func FindOwnClasses(classes []storagev1.StorageClass, clusterIDs ...string) OwnClasses {
	own := OwnClasses{names: map[string]bool{}}
	var chosen *storagev1.StorageClass
	for i := range classes {
		class := &classes[i]
		if DriverOf(class.Provisioner) != "" && slices.Contains(clusterIDs, class.Parameters["clusterID"]) {
			own.names[class.Name] = true
		}
		if isDefault(class) && (chosen == nil || outranks(class, chosen)) {
			chosen = class
			own.defaultClass = class.Name
		}
	}
	return own
}

func isDefault(class *storagev1.StorageClass) bool {
	return class.Annotations["storageclass.kubernetes.io/is-default-class"] == "true" ||
		class.Annotations["storageclass.beta.kubernetes.io/is-default-class"] == "true"
}

// outranks orders several default classes as Kubernetes does: the newest wins, and then the first by name.
func outranks(a, b *storagev1.StorageClass) bool {
	if a.CreationTimestamp.Equal(&b.CreationTimestamp) {
		return a.Name < b.Name
	}
	return a.CreationTimestamp.After(b.CreationTimestamp.Time)
}

// Refusal returns why a daemon must not be stored on a PVC, or "". The caller puts the spec field with the PVC's template in
// front of the text. pvc may be nil.
func (o OwnClasses) Refusal(pvc *corev1.PersistentVolumeClaim) string {
	if pvc == nil {
		return ""
	}

	kind := "the default StorageClass"
	class := o.defaultClass
	if named := ClassOf(pvc); named != nil {
		kind = "StorageClass"
		class = *named
	}

	if !o.names[class] {
		return ""
	}
	return fmt.Sprintf("%s %q keeps its volumes in this Ceph cluster, which could not start from them; set storageClassName to a class of other storage",
		kind, class)
}
