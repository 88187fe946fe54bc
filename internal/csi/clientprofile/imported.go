package clientprofile

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/castellan-storage/castellan/internal/endpoints"
)

// Annotations of imported Secrets. With the value "true", they mark a Secret that can be used in place of the default
// one.
const (
	RBDProvisionerAnnotation    = "csi.rook.io/RBDProvisionerSecret"
	RBDNodeAnnotation           = "csi.rook.io/RBDNodeSecret"
	CephFSProvisionerAnnotation = "csi.rook.io/CephFSProvisionerSecret"
)

// Secrets are those of a CephCluster's namespace, sorted by name.
type Secrets []metav1.PartialObjectMetadata

// Has reports whether a Secret exists.
func (s Secrets) Has(name string) bool {
	return slices.ContainsFunc(s, func(m metav1.PartialObjectMetadata) bool { return m.Name == name })
}

// Annotated returns the name of a Secret with the annotation, or "". If there are several, it prefers the one whose name
// ends in "-" and scope, and otherwise takes the first. Rook's import ends the name of a restricted user with its RADOS
// namespace or filesystem.
func (s Secrets) Annotated(annotation, scope string) (name string) {
	for i := range s {
		if s[i].Annotations[annotation] != "true" {
			continue
		}
		if strings.HasSuffix(s[i].Name, "-"+scope) {
			return s[i].Name
		}
		name = cmp.Or(name, s[i].Name)
	}
	return name
}

// Imported adapts the settings to the mons and Secrets of an external cluster.
func (c Cluster) Imported(mons endpoints.List, secrets Secrets) Cluster {
	c.imported = secrets

	// The kernel defaults to messenger v1, which that port does not speak. A mode that is already set wins.
	if mons.OnPortV2() {
		kernel := map[string]string{"ms_mode": "prefer-crc"}
		maps.Copy(kernel, c.Kernel)
		c.Kernel = kernel
	}
	return c
}

// defaultSecret refers to the Secret with this name. If an import lacks it, a Secret with the annotation takes its place.
func (c Cluster) defaultSecret(name, annotation string) corev1.SecretReference {
	if !c.imported.Has(name) {
		name = cmp.Or(c.imported.Annotated(annotation, ""), name)
	}
	return c.secret(name)
}
