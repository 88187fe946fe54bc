package v1

import "slices"

// ProtocolSpec specifies which interfaces gateways offer.
type ProtocolSpec struct {
	// EnableAPIs are the interfaces to offer (RGW's rgw_enable_apis). Default: all of them. It overrides s3.enabled.
	// Bucket claims and the dashboard need s3, and managing users needs admin.
	//
	// +nullable
	EnableAPIs []ObjectStoreAPI `json:"enableAPIs,omitempty"`
	// S3 configures the S3 interface.
	//
	// +nullable
	S3 *S3Spec `json:"s3,omitempty"`
	// Swift configures the Swift interface.
	//
	// +nullable
	Swift *SwiftSpec `json:"swift,omitempty"`
}

// ObjectStoreAPI is one interface of the gateways.
//
// +kubebuilder:validation:Enum=s3;s3website;swift;swift_auth;admin;sts;iam;notifications
type ObjectStoreAPI string

// S3Spec configures the S3 interface.
type S3Spec struct {
	// Enabled switches S3 on or off. Deprecated: use enableAPIs.
	//
	// +nullable
	Enabled *bool `json:"enabled,omitempty"`
	// AuthUseKeystone lets users of Keystone use S3.
	//
	// +nullable
	AuthUseKeystone *bool `json:"authUseKeystone,omitempty"`
}

// SwiftSpec configures the Swift interface.
type SwiftSpec struct {
	// AccountInUrl puts the account into the URL, as OpenStack expects.
	//
	// +nullable
	AccountInUrl *bool `json:"accountInUrl,omitempty"`
	// UrlPrefix is the first part of the path of Swift URLs. Default: swift. With "/", Swift takes over the paths of
	// S3, so S3 must be off.
	//
	// +nullable
	UrlPrefix *string `json:"urlPrefix,omitempty"`
	// VersioningEnabled lets Swift keep versions of objects.
	//
	// +nullable
	VersioningEnabled *bool `json:"versioningEnabled,omitempty"`
}

// AuthSpec configures external authentication.
type AuthSpec struct {
	// Keystone enables OpenStack Keystone authentication.
	//
	// +nullable
	Keystone *KeystoneSpec `json:"keystone,omitempty"`
}

// KeystoneSpec connects gateways to Keystone.
type KeystoneSpec struct {
	// Url is the URL of Keystone, for example https://keystone.example.net/
	Url string `json:"url"`
	// ServiceUserSecretName is the Secret with the account that the gateways use to check tokens. It holds the
	// variables of an OpenStack rc file (OS_USERNAME, OS_PASSWORD, OS_PROJECT_NAME, ...) for API version 3 with a
	// password.
	ServiceUserSecretName string `json:"serviceUserSecretName"`
	// AcceptedRoles are the Keystone roles that are granted access.
	AcceptedRoles []string `json:"acceptedRoles"`
	// ImplicitTenants gives each Keystone project a tenant of its own: true,
	// false, swift (only for Swift) or s3 (only for S3).
	ImplicitTenants ImplicitTenantSetting `json:"implicitTenants,omitempty"`
	// TokenCacheSize is the number of tokens to remember.
	//
	// +nullable
	TokenCacheSize *int `json:"tokenCacheSize,omitempty"`
	// RevocationInterval is how often, in seconds, revoked tokens are polled.
	//
	// +nullable
	RevocationInterval *int `json:"revocationInterval,omitempty"`
}

// ImplicitTenantSetting is true, false, swift or s3.
type ImplicitTenantSetting string

const (
	// ImplicitTenantSwift is for Swift only.
	ImplicitTenantSwift ImplicitTenantSetting = "swift"
	// ImplicitTenantS3 is for S3 only.
	ImplicitTenantS3 ImplicitTenantSetting = "s3"
	// ImplicitTenantTrue is for both Swift and S3.
	ImplicitTenantTrue ImplicitTenantSetting = "true"
	// ImplicitTenantFalse is for neither Swift nor S3.
	ImplicitTenantFalse ImplicitTenantSetting = "false"
)

// ObjectStoreHostingSpec configures the DNS names of a store.
//
// By default clients use the Service and path-style addressing. For virtual-hosted-style
// addressing, list all hosts in dnsNames and point a wildcard record for each (*.name) at the
// gateways.
type ObjectStoreHostingSpec struct {
	// AdvertiseEndpoint is the address that is given to users, in the status, in
	// Secrets of users and in bucket claims. Default: the Service, or the first
	// external gateway.
	//
	// +nullable
	AdvertiseEndpoint *ObjectEndpointSpec `json:"advertiseEndpoint,omitempty"`
	// DNSNames are the host names that the gateways answer to. Unless the list is empty, the advertised name and the
	// Service's are added to it.
	DNSNames []string `json:"dnsNames,omitempty"`
}

// ObjectEndpointSpec is an address of a store.
type ObjectEndpointSpec struct {
	// DnsName is the host name, without wildcard.
	//
	// +kubebuilder:validation:MinLength=1
	DnsName string `json:"dnsName"`
	// Port is the TCP port.
	//
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=65535
	Port int32 `json:"port"`
	// UseTls makes it an https address.
	UseTls bool `json:"useTls"`
}

// ObjectStoreSecuritySpec configures encryption of objects and of connections.
type ObjectStoreSecuritySpec struct {
	SecuritySpec `json:",inline"`
	// ServerSideEncryptionS3 specifies where the keys of SSE-S3 are stored. Only Vault with the transit engine is
	// supported.
	//
	// +nullable
	ServerSideEncryptionS3 KeyManagementServiceSpec `json:"s3,omitzero"`
	// SSLOptions are options of OpenSSL for the gateways' HTTPS.
	SSLOptions *SSLOptionsSpec `json:"sslOptions,omitempty"`
	// Ciphers are the ciphers of TLS up to 1.2, by OpenSSL name, in order of preference. Default:
	// those of OpenSSL.
	//
	// +kubebuilder:validation:MinItems=0
	// +kubebuilder:validation:MaxItems=1000
	Ciphers []string `json:"ciphers,omitempty"`
	// CipherSuites are the cipher suites of TLS 1.3, by OpenSSL name, in order of preference.
	//
	// +kubebuilder:validation:MinItems=0
	// +kubebuilder:validation:MaxItems=1000
	CipherSuites []string `json:"cipherSuites,omitempty"`
	// TLSGroups are the key exchange groups of TLS, by OpenSSL name, in order of preference.
	TLSGroups []string `json:"tlsGroups,omitempty"`
}

// SSLOptionsSpec are options of OpenSSL for the gateways' HTTPS. Each is off when omitted, unless
// noted otherwise.
type SSLOptionsSpec struct {
	// DefaultWorkarounds keeps OpenSSL's workarounds for faulty clients.
	DefaultWorkarounds *bool `json:"defaultWorkarounds,omitempty"`
	// NoCompression disables compression of TLS.
	NoCompression *bool `json:"noCompression,omitempty"`
	// SingleDiffieHellmanUse creates a new key for each exchange.
	SingleDiffieHellmanUse *bool `json:"singleDiffieHellmanUse,omitempty"`
	// SSLv2 allows SSL 2, which is broken.
	SSLv2 *bool `json:"sslv2,omitempty"`
	// SSLv3 allows SSL 3, which is broken.
	SSLv3 *bool `json:"sslv3,omitempty"`
	// TLSv1_0 allows TLS 1.0, which is obsolete.
	TLSv1_0 *bool `json:"tlsv1_0,omitempty"`
	// TLSv1_1 allows TLS 1.1, which is obsolete.
	TLSv1_1 *bool `json:"tlsv1_1,omitempty"`
	// TLSv1_2 allows TLS 1.2. Default: allowed.
	TLSv1_2 *bool `json:"tlsv1_2,omitempty"`
}

// IsS3Enabled reports whether the gateways offer S3. If enableAPIs is not empty, it decides. Otherwise S3 is on
// unless s3.enabled is false.
func (p *ProtocolSpec) IsS3Enabled() bool {
	if len(p.EnableAPIs) > 0 {
		return slices.Contains(p.EnableAPIs, "s3")
	}
	return p.S3 == nil || p.S3.Enabled == nil || *p.S3.Enabled
}
