package v1

import "cmp"

// NetworkProviderType is the kind of network that Ceph daemons use.
type NetworkProviderType string

const (
	// NetworkProviderDefault is the pod network, with Services.
	NetworkProviderDefault NetworkProviderType = ""
	// NetworkProviderHost is the host network.
	NetworkProviderHost NetworkProviderType = "host"
	// NetworkProviderMultus is the pod network with additional interfaces from
	// NetworkAttachmentDefinitions.
	NetworkProviderMultus NetworkProviderType = "multus"
)

// CephNetworkType is one of the two networks of Ceph.
type CephNetworkType string

const (
	// CephNetworkPublic is between clients and daemons.
	CephNetworkPublic CephNetworkType = "public"
	// CephNetworkCluster is between OSDs, for replicas and recovery.
	CephNetworkCluster CephNetworkType = "cluster"
)

// IPFamilyType is an IP family.
type IPFamilyType string

const (
	// IPv4 only.
	IPv4 IPFamilyType = "IPv4"
	// IPv6 only.
	IPv6 IPFamilyType = "IPv6"
)

// NetworkSpec specifies how daemons are reached.
//
// +kubebuilder:validation:XValidation:rule="!has(self.provider) || (self.provider != 'multus' || (self.provider == 'multus' && size(self.selectors) > 0))",message="network.selectors is required with the provider multus: name a NetworkAttachmentDefinition for public, cluster or both"
// +kubebuilder:validation:XValidation:rule=`!has(self.hostNetwork) || self.hostNetwork == false || !has(self.provider) || self.provider == ""`,message="network.hostNetwork and network.provider are mutually exclusive: remove hostNetwork and set provider to host"
type NetworkSpec struct {
	// Provider is empty (the pod network, the default), host or multus. To switch between host and multus, set it to
	// empty first. A change restarts the daemons, and one from or to host replaces the mons.
	//
	// +kubebuilder:validation:Enum="";host;multus
	// +kubebuilder:validation:XValidation:rule="self == '' || oldSelf == '' || self == oldSelf",message="network.provider cannot change from one provider to another: set it to the empty string first"
	// +nullable
	Provider NetworkProviderType `json:"provider,omitempty"`
	// Selectors map the keys public and cluster to a NetworkAttachmentDefinition, given as name or namespace/name.
	//
	// +nullable
	Selectors map[CephNetworkType]string `json:"selectors,omitempty"`
	// AddressRanges are the networks, as CIDRs, in which daemons have their addresses. They are needed for host
	// networking on nodes with several networks, and optional with multus.
	//
	// +nullable
	AddressRanges *AddressRangesSpec `json:"addressRanges,omitempty"`
	// Connections configures Ceph's messenger.
	//
	// +nullable
	Connections *ConnectionsSpec `json:"connections,omitempty"`
	// HostNetwork is the legacy form of provider host. It applies when provider is empty.
	HostNetwork bool `json:"hostNetwork,omitempty"`
	// IPFamily is IPv4 (default) or IPv6. It must be set when the cluster is created.
	//
	// +kubebuilder:validation:Enum=IPv4;IPv6
	// +nullable
	IPFamily IPFamilyType `json:"ipFamily,omitempty"`
	// DualStack makes daemons bind both IP families. Mons and Services keep one address, of ipFamily,
	// so all clients need that family.
	DualStack bool `json:"dualStack,omitempty"`
	// MultiClusterService exports the Services of mons and OSDs to other
	// Kubernetes clusters, for mirroring between clusters whose pods cannot
	// reach each other.
	MultiClusterService MultiClusterServiceSpec `json:"multiClusterService,omitzero"`
}

// NetworkStatus holds the network settings in use.
type NetworkStatus struct {
	// Accepted is the last spec.network that the operator put into effect. Daemons keep it while a change is being
	// checked or has been refused.
	Accepted AcceptedNetwork `json:"accepted,omitzero"`
	// Inherited means that the settings were not checked, because the cluster already ran with them.
	Inherited bool `json:"inherited,omitempty"`
	// SelectPodIP means that daemons choose their address among all IPs of their pod, because
	// the first may be of the other family.
	SelectPodIP bool `json:"selectPodIP,omitempty"`
	// ExportedAddresses maps the name of each exported Service to its IP address in the cluster set.
	ExportedAddresses map[string]string `json:"exportedAddresses,omitempty"`
}

// AcceptedNetwork has the fields of NetworkSpec without its validation rules.
type AcceptedNetwork struct {
	// Provider is as in spec.network.
	Provider NetworkProviderType `json:"provider,omitempty"`
	// Selectors are as in spec.network.
	Selectors map[CephNetworkType]string `json:"selectors,omitempty"`
	// AddressRanges are as in spec.network.
	AddressRanges *AddressRangesSpec `json:"addressRanges,omitempty"`
	// Connections are as in spec.network.
	Connections *ConnectionsSpec `json:"connections,omitempty"`
	// HostNetwork is not used: spec.network.hostNetwork is recorded as the provider host.
	HostNetwork bool `json:"hostNetwork,omitempty"`
	// IPFamily is IPv4 or IPv6.
	IPFamily IPFamilyType `json:"ipFamily,omitempty"`
	// DualStack is as in spec.network.
	DualStack bool `json:"dualStack,omitempty"`
	// MultiClusterService is as in spec.network.
	MultiClusterService MultiClusterServiceSpec `json:"multiClusterService,omitzero"`
}

// MultiClusterServiceSpec configures the export of Services to other clusters.
type MultiClusterServiceSpec struct {
	// Enabled creates a ServiceExport for each Service and announces the exported address instead
	// of the cluster IP.
	Enabled bool `json:"enabled,omitempty"`
	// ClusterID is the name of this Kubernetes cluster in the cluster set.
	ClusterID string `json:"clusterID,omitempty"`
}

// CIDR is a network in the form 192.168.0.0/16 or fd00::/64.
//
// +kubebuilder:validation:Pattern=`^[0-9a-fA-F:.]{2,}\/[0-9]{1,3}$`
type CIDR string

// CIDRList is a list of networks.
type CIDRList []CIDR

// AddressRangesSpec are the networks of the daemons.
type AddressRangesSpec struct {
	// Public lists the networks for clients and daemons (Ceph's public_network).
	Public CIDRList `json:"public,omitempty"`
	// Cluster lists the networks between OSDs (Ceph's cluster_network). Default: the public ones.
	Cluster CIDRList `json:"cluster,omitempty"`
}

// ConnectionsSpec configures the Ceph messenger. A change restarts daemons; clients pick it up
// when they remount.
type ConnectionsSpec struct {
	// Encryption encrypts network traffic.
	//
	// +nullable
	Encryption *EncryptionSpec `json:"encryption,omitempty"`
	// Compression compresses network traffic.
	//
	// +nullable
	Compression *CompressionSpec `json:"compression,omitempty"`
	// RequireMsgr2 allows only the msgr2 protocol on port 3300. Kernel clients need Linux 5.11 or
	// newer. Encryption and compression imply it.
	RequireMsgr2 bool `json:"requireMsgr2,omitempty"`
}

// EncryptionSpec configures encryption on the wire.
type EncryptionSpec struct {
	// Enabled encrypts all connections. When off, connections are still
	// authenticated.
	Enabled bool `json:"enabled,omitempty"`
}

// CompressionSpec configures compression on the wire.
type CompressionSpec struct {
	// Enabled compresses what OSDs send.
	Enabled bool `json:"enabled,omitempty"`
}

// IsHost reports whether daemons use the host network.
func (n *NetworkSpec) IsHost() bool {
	byHostNetworkField := n.HostNetwork && n.Provider == NetworkProviderDefault
	return n.Provider == NetworkProviderHost || byHostNetworkField
}

// IsMultus reports whether daemons have interfaces of their own from multus.
func (n *NetworkSpec) IsMultus() bool {
	return n.Provider == NetworkProviderMultus
}

// IsEncrypted reports whether connections are encrypted.
func (n *NetworkSpec) IsEncrypted() bool {
	return n.Connections != nil && n.Connections.Encryption != nil && n.Connections.Encryption.Enabled
}

// IsCompressed reports whether connections are compressed.
func (n *NetworkSpec) IsCompressed() bool {
	return n.Connections != nil && n.Connections.Compression != nil && n.Connections.Compression.Enabled
}

// RequiresMsgr2 reports whether msgr2 is required, explicitly or by encryption or compression.
func (n *NetworkSpec) RequiresMsgr2() bool {
	explicit := n.Connections != nil && n.Connections.RequireMsgr2
	return explicit || n.IsEncrypted() || n.IsCompressed()
}

// EffectiveIPFamily returns the IP family or its default, IPv4.
func (n *NetworkSpec) EffectiveIPFamily() IPFamilyType {
	return cmp.Or(n.IPFamily, IPv4)
}

// ClusterSecuritySpec configures the keys of a cluster.
type ClusterSecuritySpec struct {
	// KeyManagementService specifies where the keys of encrypted OSDs are stored. Existing keys
	// are not moved when it changes.
	//
	// +nullable
	KeyManagementService KeyManagementServiceSpec `json:"kms,omitzero"`
	// KeyRotation rotates the keys of encrypted OSDs on PVCs.
	//
	// +nullable
	KeyRotation KeyRotationSpec `json:"keyRotation,omitzero"`
	// CephX configures the authentication keys of daemons and clients.
	CephX ClusterCephxConfig `json:"cephx,omitzero"`
}

// ClusterCephxConfig configures cephx keys, by group of users.
type ClusterCephxConfig struct {
	// AllowedCiphers are the ciphers that mons accept. Removing one locks out every user whose key uses it, so rotate
	// all keys first. Default: all that the Ceph release accepts.
	//
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=2
	// +kubebuilder:validation:items:Enum=aes;aes256k
	// +listType=set
	AllowedCiphers []CephxKeyType `json:"allowedCiphers,omitempty"`
	// Daemon is for the keys of the admin and of all daemons. Daemons restart
	// when their key rotates.
	Daemon CephxConfig `json:"daemon,omitzero"`
	// RBDMirrorPeer is for the key inside bootstrap peer tokens. After a rotation the tokens must
	// be imported into the peers again.
	RBDMirrorPeer CephxConfig `json:"rbdMirrorPeer,omitzero"`
	// CSI is for the keys of the CSI drivers.
	CSI CSICephxConfig `json:"csi,omitzero"`
}

// CSICephxConfig configures the keys of the CSI drivers.
type CSICephxConfig struct {
	CephxConfig `json:",inline"`
	// KeepPriorKeyCountMax is the number of previous key generations that remain valid after a
	// rotation. Mounted volumes keep using their original key, so keep at least 1 until all pods
	// have restarted. Default: 0.
	//
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=10
	KeepPriorKeyCountMax uint8 `json:"keepPriorKeyCountMax,omitempty"`
}
