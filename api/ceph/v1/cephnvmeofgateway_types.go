package v1

import (
	"cmp"
	"strconv"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// CephNVMeOFGateway runs gateways that offer RBD images as NVMe namespaces over TCP. The gateways
// of one group provide failover for each other. The pool of spec.pool must exist.
//
// +genclient
// +kubebuilder:object:root=true
// +kubebuilder:subresource:status
// +kubebuilder:resource:shortName=nvmeof
// +kubebuilder:printcolumn:name="Phase",type=string,JSONPath=`.status.phase`
// +kubebuilder:printcolumn:name="Group",type=string,JSONPath=`.spec.group`,priority=1
// +kubebuilder:printcolumn:name="Instances",type=integer,JSONPath=`.spec.instances`,priority=1
// +kubebuilder:printcolumn:name="Reason",type=string,JSONPath=`.status.conditions[?(@.type=="Ready")].reason`,priority=1
// +kubebuilder:printcolumn:name="Age",type=date,JSONPath=`.metadata.creationTimestamp`
type CephNVMeOFGateway struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata"`

	// Spec is the desired state of the gateways.
	Spec NVMeOFGatewaySpec `json:"spec"`

	// Status is the observed state of the gateways.
	// +optional
	Status NVMeOFGatewayStatus `json:"status,omitzero"`
}

// CephNVMeOFGatewayList is a list of CephNVMeOFGateway.
//
// +kubebuilder:object:root=true
type CephNVMeOFGatewayList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata"`
	Items           []CephNVMeOFGateway `json:"items"`
}

// NVMeOFGatewaySpec is one group of gateways.
type NVMeOFGatewaySpec struct {
	// Image is the container image of the gateway. By default, the operator chooses it for the running Ceph version,
	// and adopted gateways keep theirs. A change restarts the gateways one by one.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=1024
	Image string `json:"image,omitempty"`

	// Group is the gateway group name. Subsystems, hosts and namespaces belong to the group, so
	// the operator refuses to change the name.
	// +kubebuilder:validation:MinLength=1
	Group string `json:"group"`

	// Pool is the pool in which the gateways keep their subsystems, so the operator refuses to
	// change it. Default: ".nvmeof", which a CephBlockPool with that spec.name creates.
	// +optional
	Pool string `json:"pool,omitempty"`

	// Instances is the number of gateways; Ceph 20 allows 16 in a group. Initiators need two to
	// survive a failure. Scaling down removes the highest-numbered gateways from the group.
	// +kubebuilder:validation:Minimum=1
	Instances int `json:"instances"`

	// ConfigMapRef is the name of a ConfigMap in the same namespace whose key "config" is the
	// nvmeof.conf to use instead of the generated one. @@POD_NAME@@, @@POD_IP@@ and @@ANA_GROUP@@
	// in it are replaced. An edit restarts the gateways one by one.
	// +optional
	// +kubebuilder:validation:MinLength=1
	ConfigMapRef string `json:"configMapRef,omitempty"`

	// NVMeOFConfig sets options of the generated nvmeof.conf: section, then option, then value.
	// They override generated ones. A change restarts the gateways.
	// +optional
	NVMeOFConfig map[string]map[string]string `json:"nvmeofConfig,omitempty"`

	// Ports are the TCP ports of each gateway.
	// +optional
	Ports *NVMeOFGatewayPorts `json:"ports,omitempty"`

	// HostNetwork runs the gateways on the host network. No NetworkPolicy protects their management port there,
	// so a cluster on the host network gets new gateways only if this field is set.
	// +optional
	HostNetwork *bool `json:"hostNetwork,omitempty"`

	// ExternalServiceType gives each gateway a second Service of this type, with only the I/O and
	// discovery ports. It is a stable address for initiators outside Kubernetes.
	// +optional
	// +kubebuilder:validation:Enum=LoadBalancer;NodePort
	ExternalServiceType corev1.ServiceType `json:"externalServiceType,omitempty"`

	// Placement is where the pods may run. It adds to the "all" placement of
	// the CephCluster.
	// +optional
	Placement Placement `json:"placement,omitzero"`

	// Annotations are added to the pods. A change restarts them.
	// +optional
	Annotations Annotations `json:"annotations,omitempty"`

	// Labels are added to the pods. A change restarts them.
	// +optional
	Labels Labels `json:"labels,omitempty"`

	// Resources of each gateway container. The gateway also needs huge pages when its
	// configuration requests them.
	// +optional
	Resources corev1.ResourceRequirements `json:"resources,omitzero"`

	// PriorityClassName is the priority class of the pods.
	// +optional
	PriorityClassName string `json:"priorityClassName,omitempty"`

	// LivenessProbe turns on and tunes a check that the gateway answers on its
	// TCP port. There is none when unset.
	// +optional
	LivenessProbe *ProbeSpec `json:"livenessProbe,omitempty"`
}

// NVMeOFGatewayPorts are the TCP ports of a gateway. All four must differ.
type NVMeOFGatewayPorts struct {
	// IOPort is the port for initiator I/O. Default: 4420.
	// +optional
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=65535
	IOPort int32 `json:"ioPort,omitempty"`

	// GatewayPort is the gRPC management port. Default: 5500.
	// +optional
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=65535
	GatewayPort int32 `json:"gatewayPort,omitempty"`

	// MonitorPort is the port for the gateway's monitor client. Default: 5499.
	// +optional
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=65535
	MonitorPort int32 `json:"monitorPort,omitempty"`

	// DiscoveryPort is the subsystem discovery port. Default: 8009.
	// +optional
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=65535
	DiscoveryPort int32 `json:"discoveryPort,omitempty"`
}

// NVMeOFGatewayStatus is the observed state of the gateways.
type NVMeOFGatewayStatus struct {
	Status `json:",inline"`

	// Cephx describes the keys used by the gateways.
	// +optional
	Cephx LocalCephxStatus `json:"cephx,omitzero"`

	// Group is the group in which the gateways are registered in Ceph.
	// +optional
	Group string `json:"group,omitempty"`

	// Pool is the pool in which the gateways are registered in Ceph.
	// +optional
	Pool string `json:"pool,omitempty"`

	// Gateways lists the gateways.
	// +optional
	// +listType=atomic
	Gateways []NVMeOFInstanceStatus `json:"gateways,omitempty"`
}

// NVMeOFInstanceStatus is the observed state of one gateway.
type NVMeOFInstanceStatus struct {
	// Name is the gateway's name in Ceph, and that of its Deployment and Service.
	Name string `json:"name"`

	// State is Ceph's view: CREATED, AVAILABLE, UNAVAILABLE or DELETING. It is empty until the
	// gateway is registered.
	// +optional
	State string `json:"state,omitempty"`

	// Address is the load balancer's address if there is one, and otherwise the Service's cluster IP. It survives
	// restarts.
	// +optional
	Address string `json:"address,omitempty"`
}

const (
	// NVMeOFPoolName is the default of spec.pool.
	NVMeOFPoolName = ".nvmeof"
	// DefaultNVMeOFIOPort is the IANA port of NVMe over TCP.
	DefaultNVMeOFIOPort int32 = 4420
	// DefaultNVMeOFGatewayPort is the gRPC port of ceph-nvmeof.
	DefaultNVMeOFGatewayPort int32 = 5500
	// DefaultNVMeOFMonitorPort is the monitor client port of ceph-nvmeof.
	DefaultNVMeOFMonitorPort int32 = 5499
	// DefaultNVMeOFDiscoveryPort is the IANA port of NVMe discovery over TCP.
	DefaultNVMeOFDiscoveryPort int32 = 8009
)

// EffectivePool returns spec.pool or its default.
func (s *NVMeOFGatewaySpec) EffectivePool() string { return cmp.Or(s.Pool, NVMeOFPoolName) }

// PoolName returns the pool that holds the gateways' state, even if spec.pool has changed since.
func (g *CephNVMeOFGateway) PoolName() string { return cmp.Or(g.Status.Pool, g.Spec.EffectivePool()) }

// EffectivePorts returns the ports with defaults applied.
func (s *NVMeOFGatewaySpec) EffectivePorts() NVMeOFGatewayPorts {
	var ports NVMeOFGatewayPorts
	if s.Ports != nil {
		ports = *s.Ports
	}

	ports.IOPort = cmp.Or(ports.IOPort, DefaultNVMeOFIOPort)
	ports.GatewayPort = cmp.Or(ports.GatewayPort, DefaultNVMeOFGatewayPort)
	ports.MonitorPort = cmp.Or(ports.MonitorPort, DefaultNVMeOFMonitorPort)
	ports.DiscoveryPort = cmp.Or(ports.DiscoveryPort, DefaultNVMeOFDiscoveryPort)
	return ports
}

// PortsConflict names two ports that conflict after defaulting, or returns "".
func (s *NVMeOFGatewaySpec) PortsConflict() string {
	effective := s.EffectivePorts()
	ports := []struct {
		name string
		port int32
	}{
		{"ioPort", effective.IOPort}, {"gatewayPort", effective.GatewayPort},
		{"monitorPort", effective.MonitorPort}, {"discoveryPort", effective.DiscoveryPort},
	}

	for i, a := range ports {
		for _, b := range ports[i+1:] {
			if a.port == b.port {
				return "ports." + a.name + " and ports." + b.name + " are both " + strconv.Itoa(int(a.port))
			}
		}
	}
	return ""
}

// UsesHostNetwork reports whether the gateways run on the host network. clusterUsesHost is the cluster's setting,
// which applies if they have none.
func (s *NVMeOFGatewaySpec) UsesHostNetwork(clusterUsesHost bool) bool {
	if s.HostNetwork != nil {
		return *s.HostNetwork
	}
	return clusterUsesHost
}

func init() { SchemeBuilder.Register(&CephNVMeOFGateway{}, &CephNVMeOFGatewayList{}) }
