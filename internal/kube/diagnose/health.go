package diagnose

// The health checks for which AESKeyCheck is true are shown as one, with these texts.
const (
	// AESKeysCode stands for the codes of all those checks.
	AESKeysCode = "AUTH_INSECURE_*"
	// AESKeys is their cause.
	AESKeys = "the cluster allows aes keys, which CSI needs below Linux 7.0 or ceph-csi 3.17.1"
)

// AESKeysRemedy says how to end those checks.
var AESKeysRemedy = do("mute the AUTH_INSECURE checks in spec.healthCheck.muteHealthWarning, or move to aes256k").Guide("operations/key-rotation.md#key-types")

// AESKeyCheck reports whether a health check of Ceph follows from the default key type of CSI.
func AESKeyCheck(code string) bool {
	return code == "AUTH_INSECURE_CLIENT_KEY_TYPE" || code == "AUTH_INSECURE_KEYS_ALLOWED" || code == "AUTH_INSECURE_KEYS_CREATABLE"
}
