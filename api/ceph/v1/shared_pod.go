package v1

import (
	"cmp"
	"maps"

	corev1 "k8s.io/api/core/v1"
)

// KeyType is a key of the per-daemon maps of a CephCluster: placement,
// resources, annotations, labels, priorityClassNames and probes.
type KeyType string

// Keys of the per-daemon maps. KeyAll is the base for all daemons. A daemon's own placement, labels and annotations
// add to it, and its own priority class replaces it. The ResourcesKey constants are the keys of spec.resources.
const (
	KeyAll                       KeyType = "all"
	KeyMon                       KeyType = "mon"
	KeyMonArbiter                KeyType = "arbiter"
	KeyMgr                       KeyType = "mgr"
	KeyDashboard                 KeyType = "dashboard"
	KeyOSD                       KeyType = "osd"
	KeyOSDPrepare                KeyType = "prepareosd"
	KeyRotation                  KeyType = "keyrotation"
	KeyMds                       KeyType = "mds"
	KeyRgw                       KeyType = "rgw"
	KeyCleanup                   KeyType = "cleanup"
	KeyMonitoring                KeyType = "monitoring"
	KeyCrashCollector            KeyType = "crashcollector"
	KeyCephExporter              KeyType = "exporter"
	KeyClusterMetadata           KeyType = "clusterMetadata"
	KeyCmdReporter               KeyType = "cmdreporter"
	KeyStatus                    KeyType = "status"
	ResourcesKeyMon                      = "mon"
	ResourcesKeyMgr                      = "mgr"
	ResourcesKeyMgrSidecar               = "mgr-sidecar"
	ResourcesKeyOSD                      = "osd"
	ResourcesKeyOSDPrefix                = "osd-" // followed by the device class
	ResourcesKeyPrepareOSD               = "prepareosd"
	ResourcesKeyCmdReporter              = "cmd-reporter"
	ResourcesKeyMDS                      = "mds"
	ResourcesKeyCrashCollector           = "crashcollector"
	ResourcesKeyLogCollector             = "logcollector"
	ResourcesKeyRBDMirror                = "rbdmirror"
	ResourcesKeyFilesystemMirror         = "fsmirror"
	ResourcesKeyCleanup                  = "cleanup"
	ResourcesKeyCephExporter             = "exporter"
	// ResourcesKeyFloatingMonShutdown is for the container that stops the
	// floating mon in time on a node that goes down.
	ResourcesKeyFloatingMonShutdown = "floating-mon-shutdown"
)

// Annotations are added to the pods and Deployments of a daemon.
type Annotations map[string]string

// AnnotationsSpec holds annotations per daemon type.
type AnnotationsSpec map[KeyType]Annotations

// Labels are added to the pods and Deployments of a daemon.
type Labels map[string]string

// LabelsSpec holds labels per daemon type.
type LabelsSpec map[KeyType]Labels

// PriorityClassNamesSpec holds the name of a PriorityClass per daemon type.
type PriorityClassNamesSpec map[KeyType]string

// ResourceSpec holds requests and limits per daemon type. Besides the names of the daemons it
// knows `osd-<device class>`, which overrides `osd`.
type ResourceSpec map[string]corev1.ResourceRequirements

// PlacementSpec holds placement per daemon type.
type PlacementSpec map[KeyType]Placement

// Placement selects the nodes on which pods may run. A change moves pods one at a time as far as
// the daemon allows; OSDs on host devices stay where their disk is.
type Placement struct {
	// NodeAffinity selects nodes by their labels.
	NodeAffinity *corev1.NodeAffinity `json:"nodeAffinity,omitempty"`
	// PodAffinity puts pods near to other pods.
	PodAffinity *corev1.PodAffinity `json:"podAffinity,omitempty"`
	// PodAntiAffinity keeps pods away from other pods.
	PodAntiAffinity *corev1.PodAntiAffinity `json:"podAntiAffinity,omitempty"`
	// Tolerations let pods run on tainted nodes.
	Tolerations []corev1.Toleration `json:"tolerations,omitempty"`
	// TopologySpreadConstraints spread pods over zones, racks or other domains.
	TopologySpreadConstraints []corev1.TopologySpreadConstraint `json:"topologySpreadConstraints,omitempty"`
}

// ForDaemon returns the placement of KeyAll with the daemon type's own on top (see Merge).
func (p PlacementSpec) ForDaemon(key KeyType) Placement {
	return p[KeyAll].Merge(p[key])
}

// Merge returns p overlaid by with. Affinities and spread constraints set in with replace those of
// p; tolerations are concatenated.
func (p Placement) Merge(with Placement) Placement {
	merged := *p.DeepCopy()
	overlay := with.DeepCopy()

	merged.NodeAffinity = cmp.Or(overlay.NodeAffinity, merged.NodeAffinity)
	merged.PodAffinity = cmp.Or(overlay.PodAffinity, merged.PodAffinity)
	merged.PodAntiAffinity = cmp.Or(overlay.PodAntiAffinity, merged.PodAntiAffinity)

	merged.Tolerations = append(merged.Tolerations, overlay.Tolerations...)
	if overlay.TopologySpreadConstraints != nil { // an empty list clears them
		merged.TopologySpreadConstraints = overlay.TopologySpreadConstraints
	}
	return merged
}

// ForDaemon returns the annotations of one daemon type: those of KeyAll with the daemon's own on
// top.
func (a AnnotationsSpec) ForDaemon(key KeyType) Annotations {
	return mergeStrings(a[KeyAll], a[key])
}

// ForDaemon returns the labels of one daemon type: those of KeyAll with the daemon's own on top.
func (l LabelsSpec) ForDaemon(key KeyType) Labels {
	return mergeStrings(l[KeyAll], l[key])
}

// ForDaemon returns the priority class of one daemon type, or that of KeyAll.
func (p PriorityClassNamesSpec) ForDaemon(key KeyType) string {
	if name, ok := p[key]; ok {
		return name
	}
	return p[KeyAll]
}

// mergeStrings returns a new map with the entries of base, overridden by those of top. It is nil if both are empty.
func mergeStrings[M ~map[string]string](base, top M) M {
	if len(base)+len(top) == 0 {
		return nil
	}
	out := make(M, len(base)+len(top))
	maps.Copy(out, base)
	maps.Copy(out, top)
	return out
}

// ProbeSpec changes or disables one probe of a daemon.
type ProbeSpec struct {
	// Disabled removes the probe from the pods.
	Disabled bool `json:"disabled,omitempty"`
	// Probe replaces the timings of the built-in probe. Its handler (exec, httpGet, ...) is ignored, except for an
	// NVMe-oF gateway.
	Probe *corev1.Probe `json:"probe,omitempty"`
}
