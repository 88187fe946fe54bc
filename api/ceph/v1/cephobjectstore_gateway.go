package v1

import (
	"cmp"

	corev1 "k8s.io/api/core/v1"
)

// GatewaySpec describes the RGW daemons of an object store.
type GatewaySpec struct {
	// Port is the HTTP port of the Service. If it is unset or 0, it defaults to 80, unless securePort is set: then HTTP
	// is off.
	Port int32 `json:"port,omitempty"`
	// SecurePort is the HTTPS port of the Service, and needs a certificate. If it is unset or 0, HTTPS is off.
	//
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=65535
	// +nullable
	SecurePort int32 `json:"securePort,omitempty"`
	// Instances is the number of gateways, 1 when unset or 0. Autoscalers change it
	// through the scale subresource.
	//
	// +nullable
	Instances *int32 `json:"instances,omitempty"`
	// HostNetwork runs the gateways on the host network. Default: the cluster's setting.
	//
	// +kubebuilder:pruning:PreserveUnknownFields
	// +nullable
	HostNetwork *bool `json:"hostNetwork,omitempty"`
	// SSLCertificateRef is the Secret with the certificate. Either it has the type kubernetes.io/tls, or its key `cert`
	// holds the private key and the certificates in PEM.
	//
	// +nullable
	SSLCertificateRef string `json:"sslCertificateRef,omitempty"`
	// CaBundleRef is a Secret with additional CA certificates (key `cabundle`) for the gateways to
	// trust, for example for Keystone or Vault.
	//
	// +nullable
	CaBundleRef string `json:"caBundleRef,omitempty"`
	// ExternalRgwEndpoints are the addresses of external gateways. If set, no gateways are
	// deployed.
	//
	// +nullable
	ExternalRgwEndpoints []EndpointAddress `json:"externalRgwEndpoints,omitempty"`
	// Service adds annotations and labels to the gateways' Service.
	//
	// +nullable
	Service *RGWServiceSpec `json:"service,omitempty"`
	// DisableMultisiteSyncTraffic excludes these gateways from multisite sync, so they only serve
	// clients. Another store in the zone must handle sync. Default: false.
	DisableMultisiteSyncTraffic bool `json:"disableMultisiteSyncTraffic,omitempty"`
	// DashboardEnabled shows the store in the dashboard. Default: true.
	//
	// +kubebuilder:pruning:PreserveUnknownFields
	// +nullable
	DashboardEnabled *bool `json:"dashboardEnabled,omitempty"`

	// Placement selects the nodes for the gateways.
	//
	// +kubebuilder:pruning:PreserveUnknownFields
	// +nullable
	Placement Placement `json:"placement,omitzero"`
	// Resources are the requests and limits of each gateway.
	//
	// +kubebuilder:pruning:PreserveUnknownFields
	// +nullable
	Resources corev1.ResourceRequirements `json:"resources,omitzero"`
	// PriorityClassName is the priority class of the gateways.
	PriorityClassName string `json:"priorityClassName,omitempty"`
	// Annotations are added to the pods.
	//
	// +kubebuilder:pruning:PreserveUnknownFields
	// +nullable
	Annotations Annotations `json:"annotations,omitempty"`
	// Labels are added to the pods.
	//
	// +kubebuilder:pruning:PreserveUnknownFields
	// +nullable
	Labels Labels `json:"labels,omitempty"`
	// AdditionalVolumeMounts mount files into the gateways, each at /var/rgw/<subPath>.
	AdditionalVolumeMounts AdditionalVolumeMounts `json:"additionalVolumeMounts,omitempty"`
	// OpsLogSidecar adds a container that prints the log of all requests.
	//
	// +nullable
	OpsLogSidecar *OpsLogSidecar `json:"opsLogSidecar,omitempty"`

	// RgwConfig sets options of these gateways in the mons' configuration database. An option that is removed here is
	// removed there.
	//
	// +nullable
	RgwConfig map[string]string `json:"rgwConfig,omitempty"`
	// RgwConfigFromSecret is like rgwConfig, with values from Secrets.
	//
	// +nullable
	RgwConfigFromSecret map[string]corev1.SecretKeySelector `json:"rgwConfigFromSecret,omitempty"`
	// RgwCommandFlags are flags of the radosgw command, by name without dashes. They override
	// rgwConfig and can break a gateway; prefer rgwConfig.
	//
	// +nullable
	RgwCommandFlags map[string]string `json:"rgwCommandFlags,omitempty"`
	// ReadAffinity specifies from which replica the gateways read.
	ReadAffinity *RgwReadAffinity `json:"readAffinity,omitempty"`
}

// EndpointAddress is an external gateway, by IP or by name.
//
// +structType=atomic
type EndpointAddress struct {
	// IP is the gateway's address. Hostname takes precedence if set.
	IP string `json:"ip,omitempty"`
	// Hostname is a DNS name, required if the certificate is issued for that name.
	Hostname string `json:"hostname,omitempty"`
}

// RGWServiceSpec holds annotations and labels for the gateways' Service.
type RGWServiceSpec struct {
	// Annotations are added to the Service.
	Annotations Annotations `json:"annotations,omitempty"`
	// Labels are added to the Service.
	Labels Labels `json:"labels,omitempty"`
}

// OpsLogSidecar is a container that prints the log of all requests.
type OpsLogSidecar struct {
	// Resources of the container.
	Resources corev1.ResourceRequirements `json:"resources,omitzero"`
}

// RgwReadAffinity specifies from which replica gateways read.
type RgwReadAffinity struct {
	// Type is localize (the replica nearest to the gateway), balance (any replica), or default
	// (the primary replica, as Ceph does by itself).
	//
	// +kubebuilder:validation:Enum=localize;balance;default
	Type string `json:"type"`
}

// HasTLS reports whether the gateways serve HTTPS.
func (g *GatewaySpec) HasTLS() bool {
	if g.SecurePort == 0 {
		return false
	}
	return g.SSLCertificateRef != "" || g.ServingCertificateSecret() != ""
}

// servingCertAnnotation makes OpenShift put a certificate for a Service into
// the Secret that its value names.
const servingCertAnnotation = "service.beta.openshift.io/serving-cert-secret-name"

// ServingCertificateSecret returns the Secret that OpenShift fills with a certificate for the Service, or "" if the
// Service has no annotation that requests one.
func (g *GatewaySpec) ServingCertificateSecret() string {
	if g.Service == nil {
		return ""
	}
	return g.Service.Annotations[servingCertAnnotation]
}

// DefaultGatewayPort is the port of the Service in front of the gateways if the spec does not set
// it.
const DefaultGatewayPort = 80

// EffectiveInstances returns the number of gateways to run, which is at least 1, as with Rook.
func (g *GatewaySpec) EffectiveInstances() int32 {
	if g.Instances == nil {
		return 1
	}
	return max(*g.Instances, 1)
}

// EffectivePort returns the HTTP port. It is 80 if neither port is set, and 0 (no HTTP) if only securePort is set.
func (g *GatewaySpec) EffectivePort() int32 {
	if g.Port == 0 && g.SecurePort == 0 {
		return DefaultGatewayPort
	}
	return g.Port
}

// IsDashboardEnabled reports whether the store is shown in the dashboard;
// unset means yes.
func (g *GatewaySpec) IsDashboardEnabled() bool {
	return g.DashboardEnabled == nil || *g.DashboardEnabled
}

// Host returns the name of an endpoint, or its IP when it has no name.
func (e EndpointAddress) Host() string {
	return cmp.Or(e.Hostname, e.IP)
}
