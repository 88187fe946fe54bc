package v1

import (
	"cmp"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// CephNFS runs NFS-Ganesha servers over CephFS and object stores. Exports are declared in the spec or created with
// "ceph nfs export"; every server of a CephNFS offers all of them. Only NFS version 4 is served.
//
// +genclient
// +kubebuilder:object:root=true
// +kubebuilder:subresource:status
// +kubebuilder:resource:shortName=nfs,path=cephnfses
// +kubebuilder:printcolumn:name="Phase",type=string,JSONPath=`.status.phase`
// +kubebuilder:printcolumn:name="Servers",type=integer,JSONPath=`.spec.server.active`,priority=1
// +kubebuilder:printcolumn:name="Reason",type=string,JSONPath=`.status.conditions[?(@.type=="Ready")].reason`,priority=1
// +kubebuilder:printcolumn:name="Age",type=date,JSONPath=`.metadata.creationTimestamp`
type CephNFS struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata"`

	// Spec is the desired state of the servers.
	Spec NFSGaneshaSpec `json:"spec"`

	// Status is the observed state of the servers.
	// +optional
	// +kubebuilder:pruning:PreserveUnknownFields
	Status NFSStatus `json:"status,omitzero"`
}

// CephNFSList is a list of CephNFS.
//
// +kubebuilder:object:root=true
type CephNFSList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata"`
	Items           []CephNFS `json:"items"`
}

// NFSGaneshaSpec is a group of NFS-Ganesha servers that share their exports
// and their grace period.
type NFSGaneshaSpec struct {
	// RADOS is where exports and client recovery data used to be placed.
	//
	// Deprecated: the pool is ".nfs" and the namespace is the name of the
	// object, as the mgr's nfs module expects. Leave it out.
	// +optional
	// +nullable
	RADOS GaneshaRADOSSpec `json:"rados,omitzero"`

	// Server configures the NFS servers.
	Server GaneshaServerSpec `json:"server"`

	// Security configures user ID mapping and authentication. Without it, servers trust the
	// numeric user ids of clients (AUTH_SYS).
	// +optional
	// +nullable
	Security *NFSSecuritySpec `json:"security,omitempty"`

	// Exports are CephFS directories to export. Removing an entry removes the export and keeps the
	// files. Exports created in other ways are left alone.
	// +optional
	// +kubebuilder:validation:MaxItems=100
	Exports []NFSExport `json:"exports,omitempty"`
}

// NFSExport is a CephFS directory that the servers export.
type NFSExport struct {
	// PseudoPath is the path that clients mount, such as "/shared". It must be unique, and not "/".
	// +kubebuilder:validation:MaxLength=1024
	PseudoPath string `json:"pseudoPath"`

	// FilesystemName is the CephFS. It cannot change while the export exists.
	// +kubebuilder:validation:MaxLength=253
	FilesystemName string `json:"filesystemName"`

	// Path is an existing directory of the filesystem. It cannot change while the export exists.
	// +kubebuilder:validation:MaxLength=1024
	Path string `json:"path"`

	// Access is RW (the default) or RO.
	// +optional
	// +kubebuilder:validation:Enum=RW;RO
	Access string `json:"access,omitempty"`

	// Squash selects the users that become the anonymous user: none (the default), root or all.
	// +optional
	// +kubebuilder:validation:Enum=none;root;all
	Squash string `json:"squash,omitempty"`

	// Clients restricts the export to the listed clients; the first matching entry applies. It is
	// required unless the export accepts only Kerberos, or is already served to every client.
	// +optional
	// +kubebuilder:validation:MaxItems=64
	Clients []NFSExportClients `json:"clients,omitempty"`

	// SecType lists the accepted security flavors. The krb5 flavors need spec.security.kerberos.
	// Default: krb5p with Kerberos, and otherwise sys. An export that is already served with sys keeps that.
	// +optional
	// +kubebuilder:validation:MaxItems=5
	// +kubebuilder:validation:items:Enum=none;sys;krb5;krb5i;krb5p
	SecType []string `json:"sectype,omitempty"`
}

// NFSExportClients is a group of clients that may use an export.
type NFSExportClients struct {
	// Addresses are IP addresses or CIDR networks, as the server sees them. 0.0.0.0/0 stands for every client, also over IPv6.
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=256
	Addresses []string `json:"addresses"`

	// Access overrides the export's access for these clients.
	// +optional
	// +kubebuilder:validation:Enum=RW;RO
	Access string `json:"access,omitempty"`

	// Squash overrides the export's squash for these clients.
	// +optional
	// +kubebuilder:validation:Enum=none;root;all
	Squash string `json:"squash,omitempty"`
}

// GaneshaRADOSSpec is a pool and a namespace in it.
type GaneshaRADOSSpec struct {
	// Pool used to name the pool of the exports.
	//
	// Deprecated: the pool is ".nfs". Another value is reported and has no
	// effect.
	// +optional
	Pool string `json:"pool,omitempty"`

	// Namespace used to be the RADOS namespace.
	//
	// Deprecated: it is the name of the object. Another value is reported and has no effect.
	// +optional
	Namespace string `json:"namespace,omitempty"`
}

// GaneshaServerSpec configures the servers of a CephNFS.
type GaneshaServerSpec struct {
	// Active is the number of servers, 1 to 64. Each has its own Service, because a client must
	// stay with the server that holds its locks. Scaling down removes the highest-numbered servers
	// and their clients' locks.
	Active int `json:"active"`

	// Placement is where the pods may run. It adds to the "all" placement of
	// the CephCluster.
	// +optional
	// +nullable
	// +kubebuilder:pruning:PreserveUnknownFields
	Placement Placement `json:"placement,omitzero"`

	// Annotations are added to the pods. A change restarts them.
	// +optional
	// +nullable
	// +kubebuilder:pruning:PreserveUnknownFields
	Annotations Annotations `json:"annotations,omitempty"`

	// Labels are added to the pods. A change restarts them.
	// +optional
	// +nullable
	// +kubebuilder:pruning:PreserveUnknownFields
	Labels Labels `json:"labels,omitempty"`

	// Resources of each NFS-Ganesha container.
	// +optional
	// +nullable
	// +kubebuilder:pruning:PreserveUnknownFields
	Resources corev1.ResourceRequirements `json:"resources,omitzero"`

	// PriorityClassName is the priority class of the pods.
	// +optional
	PriorityClassName string `json:"priorityClassName,omitempty"`

	// LogLevel is how much the servers log: NIV_NULL, NIV_FATAL, NIV_MAJ,
	// NIV_CRIT, NIV_WARN, NIV_EVENT, NIV_INFO, NIV_DEBUG, NIV_MID_DEBUG or
	// NIV_FULL_DEBUG. NIV_INFO when unset. A change restarts the servers.
	// +optional
	LogLevel string `json:"logLevel,omitempty"`

	// HostNetwork runs the servers on the host network, at most one per node. Default: the CephCluster's setting.
	// +optional
	// +nullable
	HostNetwork *bool `json:"hostNetwork,omitempty"`

	// Port is the TCP port of NFS; 2049 when unset.
	// +optional
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=65535
	Port int32 `json:"port,omitempty"`

	// AllowNFSv40 accepts NFS 4.0 clients, such as libnfs, in addition to 4.1 and 4.2. They cannot
	// report the end of their recovery, so a restart then pauses all clients for the whole grace
	// period of 90 seconds. A change restarts the servers.
	// +optional
	AllowNFSv40 bool `json:"allowNFSv40,omitempty"`

	// LivenessProbe tunes or disables the check that a server answers.
	// +optional
	LivenessProbe *ProbeSpec `json:"livenessProbe,omitempty"`

	// Image is the container image of NFS-Ganesha. It needs RADOS and CephFS libraries that are compatible with the
	// cluster. Default: the CephCluster's image.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=1572864
	Image string `json:"image,omitempty"`

	// ImagePullPolicy is the pull policy of that image. Default: the CephCluster's.
	// +optional
	// +kubebuilder:validation:Enum=IfNotPresent;Always;Never;""
	ImagePullPolicy corev1.PullPolicy `json:"imagePullPolicy,omitempty"`
}

// NFSSecuritySpec configures user ID mapping and authentication.
type NFSSecuritySpec struct {
	// SSSD gives the servers users and groups from a directory, such as LDAP
	// or Active Directory, by way of the System Security Services Daemon.
	// +optional
	// +nullable
	SSSD *SSSDSpec `json:"sssd,omitempty"`

	// Kerberos makes clients authenticate with Kerberos.
	// +optional
	// +nullable
	Kerberos *KerberosSpec `json:"kerberos,omitempty"`
}

// SSSDSpec is where the System Security Services Daemon runs.
type SSSDSpec struct {
	// Sidecar runs SSSD as a sidecar of each NFS server. It is the only supported mode.
	// +optional
	Sidecar *SSSDSidecar `json:"sidecar,omitempty"`
}

// SSSDSidecar is an SSSD container beside an NFS server.
type SSSDSidecar struct {
	// Image is a container image with SSSD in it.
	// +kubebuilder:validation:MinLength=1
	Image string `json:"image"`

	// SSSDConfigFile is where sssd.conf comes from. The source must hold a
	// file of that name that only its owner may read (mode 0600). When unset,
	// the image must hold its configuration itself.
	// +optional
	SSSDConfigFile *SSSDSidecarConfigFile `json:"sssdConfigFile,omitempty"`

	// AdditionalFiles are additional files for SSSD, such as CA certificates. They appear under
	// /etc/sssd/rook-additional/<subPath>, which sssd.conf may name.
	// +optional
	AdditionalFiles AdditionalVolumeMounts `json:"additionalFiles,omitempty"`

	// Resources of the sidecar container.
	// +optional
	Resources corev1.ResourceRequirements `json:"resources,omitzero"`

	// DebugLevel is SSSD's debug level, from 0 (fatal failures) to 10. If it is unset or 0, SSSD's own setting applies.
	// +optional
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=10
	DebugLevel int `json:"debugLevel,omitempty"`
}

// SSSDSidecarConfigFile is where sssd.conf comes from.
type SSSDSidecarConfigFile struct {
	// VolumeSource holds a file "sssd.conf".
	// +optional
	VolumeSource *ConfigFileVolumeSource `json:"volumeSource,omitempty"`
}

// KerberosSpec configures Kerberos for the servers. An export enables Kerberos with "sectype".
type KerberosSpec struct {
	// PrincipalName is the service part of the servers' principal, as in
	// <principalName>/<hostname>@<realm>, where the hostname is
	// <namespace>-<name of the CephNFS>.
	// +optional
	// +kubebuilder:default=nfs
	PrincipalName string `json:"principalName,omitempty"`

	// DomainName is the NFSv4 domain in which names of users are unique
	// (the Domain of idmapd.conf), such as "example.com". When unset, the
	// server derives one from its host name.
	// +optional
	DomainName string `json:"domainName,omitempty"`

	// ConfigFiles is where Kerberos configuration comes from; every file of
	// it is put in /etc/krb5.conf.rook/, which krb5.conf includes. When unset,
	// the image must hold its configuration itself.
	// +optional
	ConfigFiles KerberosConfigFiles `json:"configFiles,omitzero"`

	// KeytabFile is where the keytab of the servers' principal comes from;
	// it becomes /etc/krb5.keytab.
	// +optional
	KeytabFile KerberosKeytabFile `json:"keytabFile,omitzero"`
}

// KerberosConfigFiles is where files for krb5.conf come from.
type KerberosConfigFiles struct {
	// VolumeSource holds one or more krb5.conf fragments.
	// +optional
	VolumeSource *ConfigFileVolumeSource `json:"volumeSource,omitempty"`
}

// KerberosKeytabFile is where the keytab comes from.
type KerberosKeytabFile struct {
	// VolumeSource holds a file "krb5.keytab".
	// +optional
	VolumeSource *ConfigFileVolumeSource `json:"volumeSource,omitempty"`
}

// NFSStatus is the observed state of the servers.
type NFSStatus struct {
	Status `json:",inline"`

	// Cephx describes the keys used by the servers.
	// +optional
	Cephx LocalCephxStatus `json:"cephx,omitzero"`
}

const (
	// DefaultNFSPort is the TCP port of NFS (RFC 7530, section 2.1).
	DefaultNFSPort int32 = 2049
	// NFSPoolName is the pool in which the mgr's nfs module keeps exports.
	NFSPoolName = ".nfs"
	// DefaultKerberosPrincipalName is the service name of NFS in Kerberos
	// (RFC 7530, section 3.2.1.1).
	DefaultKerberosPrincipalName = "nfs"
)

// RADOSPool returns the pool of exports and recovery data; always NFSPoolName, whatever the
// deprecated spec.rados says.
func (n *CephNFS) RADOSPool() string { return NFSPoolName }

// RADOSNamespace returns the RADOS namespace of exports and recovery data, by which the mgr's nfs
// module knows the cluster of servers: the name of the object.
func (n *CephNFS) RADOSNamespace() string { return n.Name }

// EffectivePort returns the TCP port of NFS, with defaults applied.
func (s *GaneshaServerSpec) EffectivePort() int32 {
	return cmp.Or(s.Port, DefaultNFSPort)
}

// UsesHostNetwork reports whether the servers run on the host network. clusterUsesHost is the cluster's setting,
// which applies if they have none.
func (s *GaneshaServerSpec) UsesHostNetwork(clusterUsesHost bool) bool {
	if s.HostNetwork != nil {
		return *s.HostNetwork
	}
	return clusterUsesHost
}

// EffectivePrincipalName returns the service part of the principal, with defaults applied.
func (k *KerberosSpec) EffectivePrincipalName() string {
	return cmp.Or(k.PrincipalName, DefaultKerberosPrincipalName)
}

func init() { SchemeBuilder.Register(&CephNFS{}, &CephNFSList{}) }
