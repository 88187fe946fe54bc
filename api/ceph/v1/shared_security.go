package v1

import "cmp"

// KeyManagementServiceSpec specifies where encryption keys are stored.
type KeyManagementServiceSpec struct {
	// ConnectionDetails are the settings of the key management service, with upper case names. KMS_PROVIDER selects
	// vault, ibmkeyprotect, kmip or azure-kv; without it, keys are stored in Kubernetes Secrets. Vault, for example,
	// accepts VAULT_ADDR, VAULT_BACKEND_PATH and VAULT_AUTH_METHOD. Put secret values into the Secrets that these
	// settings name.
	//
	// +kubebuilder:pruning:PreserveUnknownFields
	// +nullable
	ConnectionDetails map[string]string `json:"connectionDetails,omitempty"`
	// TokenSecretName is the Secret, in the namespace of this object, that
	// holds the credential for the service (key `token` for Vault).
	TokenSecretName string `json:"tokenSecretName,omitempty"`
}

// IsEnabled reports whether keys are stored in a key management service rather than in Kubernetes
// Secrets.
func (k KeyManagementServiceSpec) IsEnabled() bool {
	return len(k.ConnectionDetails) > 0
}

// KeyRotationSpec rotates the keys that encrypt OSDs at rest on a schedule.
type KeyRotationSpec struct {
	// Enabled turns on rotation. It applies to encrypted OSDs on PVCs.
	//
	// +kubebuilder:default=false
	Enabled bool `json:"enabled,omitempty"`
	// Schedule is the rotation schedule in cron format. Default: @weekly.
	Schedule string `json:"schedule,omitempty"`
}

// DefaultKeyRotationSchedule is the schedule when rotation is on and none is given.
const DefaultKeyRotationSchedule = "@weekly"

// EffectiveSchedule returns the schedule or its default.
func (k KeyRotationSpec) EffectiveSchedule() string {
	return cmp.Or(k.Schedule, DefaultKeyRotationSchedule)
}

// SecuritySpec is where keys are stored and how they rotate.
type SecuritySpec struct {
	// KeyManagementService specifies where encryption keys are stored. Existing keys are not moved
	// when it changes.
	//
	// +nullable
	KeyManagementService KeyManagementServiceSpec `json:"kms,omitzero"`
	// KeyRotation rotates the keys of encrypted OSDs.
	//
	// +nullable
	KeyRotation KeyRotationSpec `json:"keyRotation,omitzero"`
}
