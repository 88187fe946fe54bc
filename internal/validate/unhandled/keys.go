package unhandled

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
)

// podKeys lists the keys that select a type of pod in placement, labels, annotations and priorityClassNames.
const podKeys = "all mon mgr osd prepareosd cleanup crashcollector exporter cmdreporter keyrotation"

var healthCode = regexp.MustCompile(`^[A-Z][A-Z0-9_]*$`)

// unknownKeys returns the map keys that select nothing, which the CRD schema cannot reject. Ceph
// validates the keys of cephConfig, and package storageconfig those of storage.config.
func unknownKeys(spec *cephv1.ClusterSpec) []Field {
	// Any device class may follow "osd-", so those keys are always valid.
	resources := maps.Clone(spec.Resources)
	maps.DeleteFunc(resources, func(key string, _ corev1.ResourceRequirements) bool {
		return strings.HasPrefix(key, cephv1.ResourcesKeyOSDPrefix)
	})

	out := slices.Concat(
		keysOutside("spec.placement", spec.Placement, podKeys+" arbiter"),
		keysOutside("spec.annotations", spec.Annotations, podKeys+" dashboard clusterMetadata"),
		keysOutside("spec.labels", spec.Labels, podKeys+" dashboard monitoring"),
		keysOutside("spec.priorityClassNames", spec.PriorityClassNames, podKeys),
		// mgr-sidecar is in the default Helm values; mgr pods need no such container.
		keysOutside("spec.resources", resources, "mon mgr mgr-sidecar osd osd-<class> prepareosd cleanup crashcollector logcollector exporter cmd-reporter"),
		keysOutside("spec.healthCheck.livenessProbe", spec.HealthCheck.LivenessProbe, "mon mgr osd"),
		keysOutside("spec.healthCheck.startupProbe", spec.HealthCheck.StartupProbe, "mon mgr osd"),
		keysOutside("spec.network.selectors", spec.Network.Selectors, "public cluster"),
	)

	for _, code := range slices.Sorted(maps.Keys(spec.HealthCheck.MuteHealthWarning)) {
		if !healthCode.MatchString(code) {
			out = append(out, Field{
				Path:    "spec.healthCheck.muteHealthWarning[" + code + "]",
				Instead: "this key has no effect; use a Ceph health code such as OSD_DOWN",
			})
		}
	}
	return out
}

// keysOutside returns a Field for each key of m that is not in known, a list separated by spaces.
func keysOutside[K ~string, V any](path string, m map[K]V, known string) []Field {
	var out []Field
	for _, key := range slices.Sorted(maps.Keys(m)) {
		if names := strings.Fields(known); !slices.Contains(names, string(key)) {
			out = append(out, Field{Path: fmt.Sprintf("%s[%s]", path, key), Instead: "this key has no effect; the supported keys are " + strings.Join(names, ", ")})
		}
	}
	return out
}
