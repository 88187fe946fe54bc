package v1

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// CephObjectStore is an object store: its pools, its gateways (RGW), and how they are reached.
// With a zone it is a part of a multisite setup; with gateway.externalRgwEndpoints it represents
// external gateways.
//
// +genclient
// +kubebuilder:object:root=true
// +kubebuilder:subresource:status
// +kubebuilder:subresource:scale:specpath=.spec.gateway.instances,statuspath=.status.replicas,selectorpath=.status.selector
// +kubebuilder:resource:shortName=cephos
// +kubebuilder:printcolumn:name="Phase",type=string,JSONPath=`.status.phase`
// +kubebuilder:printcolumn:name="Endpoint",type=string,JSONPath=`.status.info.endpoint`
// +kubebuilder:printcolumn:name="SecureEndpoint",type=string,JSONPath=`.status.info.secureEndpoint`
// +kubebuilder:printcolumn:name="Reason",type=string,JSONPath=`.status.conditions[?(@.type=="Ready")].reason`,priority=1
// +kubebuilder:printcolumn:name="Age",type=date,JSONPath=`.metadata.creationTimestamp`
type CephObjectStore struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata"`

	// Spec is the desired state of the store.
	Spec ObjectStoreSpec `json:"spec"`
	// Status is the observed state of the store.
	//
	// +kubebuilder:pruning:PreserveUnknownFields
	Status *ObjectStoreStatus `json:"status,omitempty"`
}

// CephObjectStoreList is a list of CephObjectStore.
//
// +kubebuilder:object:root=true
type CephObjectStoreList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata"`
	Items           []CephObjectStore `json:"items"`
}

// ObjectStoreSpec is the desired state of an object store.
//
// The pools are given in one of three ways: metadataPool and dataPool create pools for this store
// alone, sharedPools puts the store into existing pools, and zone leaves the pools to a
// CephObjectZone.
//
// +kubebuilder:validation:XValidation:rule="!(has(self.defaultRealm) && self.defaultRealm == true && has(self.zone) && size(self.zone.name) > 0)",message="defaultRealm and zone.name are mutually exclusive: the realm of a zone is made the default by its CephObjectRealm"
type ObjectStoreSpec struct {
	// --- pools

	// MetadataPool describes the pools of the store's indexes and accounts. They must be replicated.
	//
	// +nullable
	MetadataPool PoolSpec `json:"metadataPool,omitzero"`
	// DataPool describes the pool of the objects' data.
	//
	// +nullable
	DataPool PoolSpec `json:"dataPool,omitzero"`
	// SharedPools puts the store into existing pools, in RADOS namespaces of its own.
	//
	// +nullable
	SharedPools ObjectSharedPoolsSpec `json:"sharedPools,omitzero"`
	// PreservePoolsOnDelete keeps the pools when the object is deleted. By default, the data is deleted with the
	// object.
	PreservePoolsOnDelete bool `json:"preservePoolsOnDelete,omitempty"`

	// --- multisite

	// Zone is the zone that the store belongs to. A store cannot join or leave a zone later.
	//
	// +nullable
	Zone ZoneSpec `json:"zone,omitzero"`
	// DefaultRealm makes this store's realm the default of Ceph's tools. It is only for stores without a zone.
	DefaultRealm bool `json:"defaultRealm,omitempty"`

	// --- gateways

	// Gateway describes the RGW daemons.
	//
	// +nullable
	Gateway GatewaySpec `json:"gateway,omitzero"`
	// HealthCheck changes the probes of the gateways.
	//
	// +nullable
	HealthCheck ObjectHealthCheckSpec `json:"healthCheck,omitzero"`

	// --- protocols and names

	// Protocols specifies which interfaces the gateways offer.
	Protocols ProtocolSpec `json:"protocols,omitzero"`
	// Hosting configures the DNS names under which clients reach the store.
	//
	// +nullable
	Hosting *ObjectStoreHostingSpec `json:"hosting,omitempty"`

	// --- users and security

	// Auth configures external authentication.
	Auth AuthSpec `json:"auth,omitzero"`
	// AllowUsersInNamespaces lists the namespaces, besides the store's own, whose CephObjectStoreUsers and
	// CephBucketTopics may use the store. "*" allows all of them.
	AllowUsersInNamespaces []string `json:"allowUsersInNamespaces,omitempty"`
	// AllowCapabilitiesInNamespaces lists the namespaces, besides the store's own, whose users may have capabilities.
	// "*" allows all of them. Capabilities apply to all tenants: users=read reveals every key.
	//
	// +kubebuilder:validation:items:Pattern=`^(\*|[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?)$`
	AllowCapabilitiesInNamespaces []string `json:"allowCapabilitiesInNamespaces,omitempty"`
	// Security configures encryption of objects and of connections.
	//
	// +nullable
	Security *ObjectStoreSecuritySpec `json:"security,omitempty"`
}

// ZoneSpec names a zone.
type ZoneSpec struct {
	// Name of the CephObjectZone in the namespace of the store.
	Name string `json:"name"`
}

// ObjectSharedPoolsSpec puts a store into existing pools.
type ObjectSharedPoolsSpec struct {
	// MetadataPoolName is the pool for indexes and accounts. It cannot change.
	//
	// +kubebuilder:validation:XValidation:rule="self == oldSelf",message="sharedPools.metadataPoolName is immutable: it contains the store's data"
	MetadataPoolName string `json:"metadataPoolName,omitempty"`
	// DataPoolName is the pool for the objects' data. It cannot change.
	//
	// +kubebuilder:validation:XValidation:rule="self == oldSelf",message="sharedPools.dataPoolName is immutable: it contains the store's data"
	DataPoolName string `json:"dataPoolName,omitempty"`
	// PreserveRadosNamespaceDataOnDelete keeps the store's data in the pools when the object is
	// deleted. Default: false.
	PreserveRadosNamespaceDataOnDelete bool `json:"preserveRadosNamespaceDataOnDelete,omitempty"`
	// PoolPlacements are the placement targets available to buckets. Unless one is marked as default, buckets default
	// to metadataPoolName and dataPoolName.
	PoolPlacements []PoolPlacementSpec `json:"poolPlacements,omitempty"`
}

// PoolPlacementSpec is a placement target for buckets.
type PoolPlacementSpec struct {
	// Name is the name by which users choose the placement. The name "default" has no special meaning: the field
	// default selects Ceph's default-placement.
	//
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:Pattern=`^[a-zA-Z0-9._/-]+$`
	Name string `json:"name"`
	// Default makes this the placement of buckets that choose none. Set it on at most one placement.
	Default bool `json:"default,omitempty"`
	// MetadataPoolName is the pool of the bucket indexes.
	//
	// +kubebuilder:validation:MinLength=1
	MetadataPoolName string `json:"metadataPoolName"`
	// DataPoolName is the pool of the objects' data in the class STANDARD.
	//
	// +kubebuilder:validation:MinLength=1
	DataPoolName string `json:"dataPoolName"`
	// DataNonECPoolName is a replicated pool for data that an erasure coded pool cannot hold. It is needed if
	// dataPoolName is erasure coded.
	DataNonECPoolName string `json:"dataNonECPoolName,omitempty"`
	// StorageClasses are additional classes besides STANDARD, each with a pool.
	//
	// +kubebuilder:validation:MaxItems=10
	StorageClasses []PlacementStorageClassSpec `json:"storageClasses,omitempty"`
}

// PlacementStorageClassSpec is a storage class of S3 and the pool behind it.
type PlacementStorageClassSpec struct {
	// Name is the class's name, as clients write it. S3 libraries know a fixed list of names, for example STANDARD_IA
	// or GLACIER.
	//
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:Pattern=`^[a-zA-Z0-9._/-]+$`
	Name string `json:"name"`
	// DataPoolName is the pool of the objects of this class.
	//
	// +kubebuilder:validation:MinLength=1
	DataPoolName string `json:"dataPoolName"`
}

// ObjectHealthCheckSpec changes the probes of gateways.
type ObjectHealthCheckSpec struct {
	// ReadinessProbe changes when a gateway gets requests.
	//
	// +kubebuilder:pruning:PreserveUnknownFields
	ReadinessProbe *ProbeSpec `json:"readinessProbe,omitempty"`
	// StartupProbe changes how long a gateway may take to start.
	StartupProbe *ProbeSpec `json:"startupProbe,omitempty"`
}

// ObjectStoreStatus is the observed state of an object store.
type ObjectStoreStatus struct {
	// Phase summarizes the state.
	Phase ConditionType `json:"phase,omitempty"`
	// Message is a human-readable explanation of the phase.
	Message string `json:"message,omitempty"`
	// Endpoints are the URLs under which the store is reached.
	Endpoints ObjectEndpoints `json:"endpoints,omitzero"`
	// Info holds the first HTTP URL as `endpoint`, and the first HTTPS URL as `secureEndpoint`.
	//
	// +nullable
	Info map[string]string `json:"info,omitempty"`
	// Conditions provide details about the phase.
	Conditions []Condition `json:"conditions,omitempty"`

	// Problems lists what is wrong or unfinished, with the remedies. The conditions say the same in text.
	// +optional
	// +listType=atomic
	Problems []Problem `json:"problems,omitempty"`
	// ObservedGeneration is the last metadata.generation that was fully reconciled.
	ObservedGeneration int64 `json:"observedGeneration,omitempty"`
	// Cephx describes the keys of the gateways.
	Cephx LocalCephxStatus `json:"cephx,omitzero"`
	// Replicas is the number of gateways that run, for autoscalers.
	Replicas int32 `json:"replicas,omitempty"`
	// Selector selects the pods of the gateways, for autoscalers.
	Selector string `json:"selector,omitempty"`
}

// ObjectEndpoints are URLs of a store.
type ObjectEndpoints struct {
	// Insecure are the URLs with http.
	//
	// +nullable
	Insecure []string `json:"insecure,omitempty"`
	// Secure are the URLs with https.
	//
	// +nullable
	Secure []string `json:"secure,omitempty"`
}

// IsMultisite reports whether the store belongs to a CephObjectZone.
func (s *ObjectStoreSpec) IsMultisite() bool {
	return s.Zone.Name != ""
}

// IsExternal reports whether the gateways are external.
func (s *ObjectStoreSpec) IsExternal() bool {
	return len(s.Gateway.ExternalRgwEndpoints) > 0
}

// IsEnabled reports whether the store uses shared pools instead of creating its own.
func (p *ObjectSharedPoolsSpec) IsEnabled() bool {
	return p.MetadataPoolName != "" || p.DataPoolName != "" || len(p.PoolPlacements) > 0
}

// DefaultPlacement returns the placement of buckets that choose none. That is the placement marked as default, or
// else an unnamed one made of metadataPoolName and dataPoolName. It returns false if there is neither.
func (p *ObjectSharedPoolsSpec) DefaultPlacement() (PoolPlacementSpec, bool) {
	for _, placement := range p.PoolPlacements {
		if placement.Default {
			return placement, true
		}
	}

	if p.MetadataPoolName != "" && p.DataPoolName != "" {
		return PoolPlacementSpec{
			Default:          true,
			MetadataPoolName: p.MetadataPoolName,
			DataPoolName:     p.DataPoolName,
		}, true
	}
	return PoolPlacementSpec{}, false
}

// RealmRootPool is the pool of realms, zone groups and zones of all stores.
const RealmRootPool = ".rgw.root"

// ObjectMetadataPools returns the name suffixes of the pools created from metadataPool. The prefix
// is the zone name.
func ObjectMetadataPools() []string {
	return []string{
		"rgw.control", "rgw.meta", "rgw.log", "rgw.buckets.index", "rgw.buckets.non-ec", "rgw.otp",
	}
}

// ObjectDataPool is the name suffix of the pool created from dataPool. The prefix is the zone
// name.
const ObjectDataPool = "rgw.buckets.data"

// PoolNames returns the names in Ceph of a zone's own pools, such as <zone>.rgw.meta. A store without multisite has
// a zone with the store's name. RealmRootPool is not among them, since all stores share it.
func PoolNames(zone string) (metadata []string, data string) {
	for _, part := range ObjectMetadataPools() {
		metadata = append(metadata, zone+"."+part)
	}
	return metadata, zone + "." + ObjectDataPool
}

// ServiceName returns the name of the Service in front of the gateways.
func (s *CephObjectStore) ServiceName() string {
	return "rook-ceph-rgw-" + s.Name
}

// ServiceDomainName returns the DNS name of that Service inside the cluster.
func (s *CephObjectStore) ServiceDomainName() string {
	return s.ServiceName() + "." + s.Namespace + ".svc"
}

func init() {
	SchemeBuilder.Register(&CephObjectStore{}, &CephObjectStoreList{})
}
