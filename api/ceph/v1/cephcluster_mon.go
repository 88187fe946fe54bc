package v1

import (
	"cmp"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// Counts of mons.
const (
	// DefaultMonCount is the number of mons if the spec does not set it.
	DefaultMonCount = 3
	// MaxMonCount is the maximum number of mons that the API accepts.
	MaxMonCount = 9
)

// MonSpec describes the monitors, which keep the cluster's maps and agree on
// them by a majority.
//
// +kubebuilder:validation:XValidation:rule="!has(self.zones) || (has(self.zones) && (size(self.zones) <= self.count))",message="mon.zones cannot be more than mon.count: raise the count or remove zones"
// +kubebuilder:validation:XValidation:rule="!has(self.stretchCluster) || (has(self.stretchCluster) && (size(self.stretchCluster.zones) > 0) && (size(self.stretchCluster.zones) == 3))",message="mon.stretchCluster needs exactly three zones: two for data and one arbiter"
type MonSpec struct {
	// Count is the number of mons, 3 if unset or 0. Use an odd number of at least 3 to survive a node failure; 1 is for
	// testing. Mons are added and removed one at a time, and never reduced from 2 to 1.
	//
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=9
	Count int `json:"count,omitempty"`
	// AllowMultiplePerNode allows several mons on one node. For testing only: losing that node can
	// break quorum. Default: false.
	AllowMultiplePerNode bool `json:"allowMultiplePerNode,omitempty"`
	// FailureDomainLabel is the node label by which mons are spread over
	// `zones`. Default: topology.kubernetes.io/zone.
	FailureDomainLabel string `json:"failureDomainLabel,omitempty"`
	// Zones are the values of failureDomainLabel over which mons are spread.
	Zones []MonZoneSpec `json:"zones,omitempty"`
	// StretchCluster spreads mons and data over two zones with a tie-breaker in a third. It must
	// be set when the cluster is created.
	StretchCluster *StretchClusterSpec `json:"stretchCluster,omitempty"`
	// VolumeClaimTemplate gives each mon a PVC for its data, instead of dataDirHostPath. Existing mons are replaced one
	// at a time when it is added or removed, or names another StorageClass.
	//
	// +kubebuilder:pruning:PreserveUnknownFields
	VolumeClaimTemplate *VolumeClaimTemplate `json:"volumeClaimTemplate,omitempty"`
	// ExternalMonIDs are quorum members managed outside the operator. They are counted but never
	// modified.
	ExternalMonIDs []string `json:"externalMonIDs,omitempty"`
	// FloatingMon is a mon that follows replicated storage between two nodes,
	// for clusters of two nodes.
	FloatingMon *FloatingMonSpec `json:"floatingMon,omitempty"`
}

// MonZoneSpec is a zone that holds mons.
type MonZoneSpec struct {
	// Name is the value of the failure domain label on the nodes of the zone.
	Name string `json:"name,omitempty"`
	// Arbiter marks the zone of a stretch cluster that holds only a mon.
	Arbiter bool `json:"arbiter,omitempty"`
	// VolumeClaimTemplate replaces mon.volumeClaimTemplate for the mons of this zone.
	//
	// +kubebuilder:pruning:PreserveUnknownFields
	VolumeClaimTemplate *VolumeClaimTemplate `json:"volumeClaimTemplate,omitempty"`
}

// StretchClusterSpec describes a cluster over two data zones and an arbiter.
type StretchClusterSpec struct {
	// FailureDomainLabel is the node label that names the zones. Default:
	// topology.kubernetes.io/zone.
	FailureDomainLabel string `json:"failureDomainLabel,omitempty"`
	// SubFailureDomain is the CRUSH type that separates the two replicas inside a zone. Default:
	// host.
	SubFailureDomain string `json:"subFailureDomain,omitempty"`
	// Zones are the two data zones and the arbiter.
	//
	// +nullable
	Zones []MonZoneSpec `json:"zones,omitempty"`
}

// FloatingMonSpec describes the mon that moves between two nodes.
//
// +kubebuilder:validation:MinProperties=2
type FloatingMonSpec struct {
	// Name is the letter of the mon, for example c.
	//
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=1
	// +kubebuilder:validation:Pattern=`^[a-z]$`
	Name string `json:"name"`
	// ConfigMapName is the ConfigMap in this namespace with the template of the mon's Deployment.
	//
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	ConfigMapName string `json:"configmapName"`
}

// VolumeClaimTemplate is a PVC template. Its metadata supplies the name, labels and annotations.
type VolumeClaimTemplate struct {
	metav1.ObjectMeta `json:"metadata,omitzero"`

	// Spec is the PVC spec. Changes do not apply to existing PVCs, except a larger storage request
	// if the StorageClass allows expansion.
	Spec corev1.PersistentVolumeClaimSpec `json:"spec,omitzero"`
}

// ToPVC returns a new PVC built from the template.
func (v *VolumeClaimTemplate) ToPVC() *corev1.PersistentVolumeClaim {
	if v == nil {
		return nil
	}
	c := v.DeepCopy()
	return &corev1.PersistentVolumeClaim{ObjectMeta: c.ObjectMeta, Spec: c.Spec}
}

// EffectiveCount returns the number of mons to run: the count, or 3.
func (m *MonSpec) EffectiveCount() int {
	if m.Count <= 0 {
		return DefaultMonCount
	}
	return m.Count
}

// EffectiveZones returns the zones over which mons are spread: stretchCluster.zones if there are any, and otherwise
// zones, which may be empty.
func (m *MonSpec) EffectiveZones() []MonZoneSpec {
	if m.StretchCluster != nil && len(m.StretchCluster.Zones) > 0 {
		return m.StretchCluster.Zones
	}
	return m.Zones
}

// EffectiveFailureDomainLabel returns the node label that names a mon's zone.
func (m *MonSpec) EffectiveFailureDomainLabel() string {
	if m.StretchCluster != nil && m.StretchCluster.FailureDomainLabel != "" {
		return m.StretchCluster.FailureDomainLabel
	}
	return cmp.Or(m.FailureDomainLabel, corev1.LabelTopologyZone)
}

// ArbiterZone returns the name of the zone that only breaks ties; empty when the cluster is not
// stretched.
func (m *MonSpec) ArbiterZone() string {
	if m.StretchCluster == nil {
		return ""
	}
	for _, z := range m.StretchCluster.Zones {
		if z.Arbiter {
			return z.Name
		}
	}
	return ""
}

// ClaimFor returns the PVC template for a mon in a zone, or nil when mon data is kept on the node.
// The zone's own template takes precedence.
func (m *MonSpec) ClaimFor(zone string) *VolumeClaimTemplate {
	for _, z := range m.EffectiveZones() {
		if z.Name == zone && z.VolumeClaimTemplate != nil {
			return z.VolumeClaimTemplate
		}
	}
	return m.VolumeClaimTemplate
}

// MgrSpec describes the managers, which serve metrics, the dashboard and other
// modules. One is active, the others stand by.
type MgrSpec struct {
	// Count is the number of mgrs, 1 if unset or 0. The usual choice is 2.
	//
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=5
	Count int `json:"count,omitempty"`
	// AllowMultiplePerNode lets several mgrs run on one node. Default: false.
	AllowMultiplePerNode bool `json:"allowMultiplePerNode,omitempty"`
	// HostNetwork runs the mgrs on the host network. Default: the cluster's setting.
	HostNetwork *bool `json:"hostNetwork,omitempty"`
	// Modules are mgr modules to enable or disable. The dashboard, prometheus and crash modules
	// have their own spec fields.
	//
	// +nullable
	Modules []Module `json:"modules,omitempty"`
}

// DefaultMgrCount is the number of mgrs if the spec does not set it.
const DefaultMgrCount = 1

// EffectiveCount returns the number of mgrs to run: the count, or 1.
func (m *MgrSpec) EffectiveCount() int {
	if m.Count <= 0 {
		return DefaultMgrCount
	}
	return m.Count
}

// Module is a mgr module.
type Module struct {
	// Name is the module's name in `ceph mgr module ls`.
	Name string `json:"name,omitempty"`
	// Enabled switches the module on, or off when false.
	Enabled bool `json:"enabled,omitempty"`
	// Settings configures the module.
	Settings ModuleSettings `json:"settings,omitzero"`
}

// ModuleSettings configures a mgr module.
type ModuleSettings struct {
	// BalancerMode is the mode of the balancer module. Default: upmap. The read modes need Ceph 19 or newer on all
	// clients.
	//
	// +kubebuilder:validation:Enum="";"crush-compat";"upmap";"read";"upmap-read"
	BalancerMode string `json:"balancerMode,omitempty"`
}
