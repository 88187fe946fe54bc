package v1

import (
	"cmp"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// CephCOSIDriver runs the driver of the Container Object Storage Interface for all object stores.
// There is one, usually named ceph-cosi-driver, in the namespace of the operator.
//
// +genclient
// +kubebuilder:object:root=true
// +kubebuilder:subresource:status
// +kubebuilder:resource:shortName=cephcosi
// +kubebuilder:printcolumn:name="Phase",type=string,JSONPath=`.status.phase`
// +kubebuilder:printcolumn:name="Strategy",type=string,JSONPath=`.spec.deploymentStrategy`
// +kubebuilder:printcolumn:name="Reason",type=string,JSONPath=`.status.conditions[?(@.type=="Ready")].reason`,priority=1
// +kubebuilder:printcolumn:name="Age",type=date,JSONPath=`.metadata.creationTimestamp`
type CephCOSIDriver struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata"`

	// Spec is the desired state of the driver.
	Spec CephCOSIDriverSpec `json:"spec"`

	// Status is the observed state of the driver.
	// +optional
	Status Status `json:"status,omitzero"`
}

// CephCOSIDriverList is a list of CephCOSIDriver.
//
// +kubebuilder:object:root=true
type CephCOSIDriverList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata"`
	Items           []CephCOSIDriver `json:"items"`
}

// CephCOSIDriverSpec is the desired state of the driver.
type CephCOSIDriverSpec struct {
	// Image is the driver's image. Default: quay.io/ceph/cosi:v0.1.4.
	Image string `json:"image,omitempty"`
	// ObjectProvisionerImage is the image of the sidecar. Default: version v0.2.2 of the
	// upstream objectstorage-sidecar.
	ObjectProvisionerImage string `json:"objectProvisionerImage,omitempty"`
	// DeploymentStrategy says when the driver runs: Never, Always, or Auto (the default), which runs it once there is
	// an object store.
	//
	// +kubebuilder:validation:Enum=Never;Auto;Always
	DeploymentStrategy COSIDeploymentStrategy `json:"deploymentStrategy,omitempty"`
	// Placement of the driver's pod.
	Placement Placement `json:"placement,omitzero"`
	// Resources of the driver's container.
	Resources corev1.ResourceRequirements `json:"resources,omitzero"`
}

// COSIDeploymentStrategy is when the driver runs.
type COSIDeploymentStrategy string

const (
	// COSIDeploymentStrategyNever means that it does not run.
	COSIDeploymentStrategyNever COSIDeploymentStrategy = "Never"
	// COSIDeploymentStrategyAuto means that it runs while there is an object store.
	COSIDeploymentStrategyAuto COSIDeploymentStrategy = "Auto"
	// COSIDeploymentStrategyAlways means that it runs.
	COSIDeploymentStrategyAlways COSIDeploymentStrategy = "Always"
)

// EffectiveDeploymentStrategy returns the strategy or its default, Auto.
func (s *CephCOSIDriverSpec) EffectiveDeploymentStrategy() COSIDeploymentStrategy {
	return cmp.Or(s.DeploymentStrategy, COSIDeploymentStrategyAuto)
}

func init() {
	SchemeBuilder.Register(&CephCOSIDriver{}, &CephCOSIDriverList{})
}
