package identity

import (
	"encoding/base64"
	"fmt"
	"strings"

	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/names"
)

// OperatorCredentials is the Secret (userID, userKey) that some imports of an external cluster use
// in place of ceph-username and ceph-secret.
const OperatorCredentials = "rook-ceph-operator-creds"

// Imported reports whether the Secret is known to describe an external cluster. An import fills keys
// that it does not have with their own names.
func Imported(annotations map[string]string, data map[string][]byte) bool {
	return annotations[names.ImportedAnnotation] != "" || strings.TrimSpace(string(data["mon-secret"])) == "mon-secret"
}

// HasMonKey reports whether the Secret holds the mons' key, and so may be the only copy of an identity.
func HasMonKey(data map[string][]byte) bool { return value(data, "mon-secret") != "" }

// NeedsCredentials reports whether the import leaves the user to Secret OperatorCredentials.
func NeedsCredentials(data map[string][]byte) bool {
	return value(data, "ceph-username") == "" && value(data, "admin-secret") == ""
}

// value returns "" for a placeholder.
func value(data map[string][]byte, key string) string {
	if v := strings.TrimSpace(string(data[key])); v != key {
		return v
	}
	return ""
}

// ParseImported parses the Secret of an external cluster. credentials is the content of Secret
// OperatorCredentials, or nil. Errors name the Secret and the key, never a value.
func ParseImported(data, credentials map[string][]byte) (Identity, error) {
	fsid := strings.ToLower(value(data, "fsid"))
	user := value(data, "ceph-username")
	secret := Secret
	field := "ceph-secret"
	switch {
	case fsid == "":
		return Identity{}, fmt.Errorf("there is no fsid in Secret %s", Secret)
	case NeedsCredentials(data):
		data = credentials
		user = value(credentials, "userID")
		secret = OperatorCredentials
		field = "userKey"
	case user == "":
		user = AdminUser
		field = "admin-secret"
	}
	if user == "" {
		return Identity{}, fmt.Errorf("there is no ceph-username in Secret %s, and no userID in Secret %s", Secret, OperatorCredentials)
	}

	// See NewKey for the format.
	const header = 12
	key := value(data, field)
	raw, err := base64.StdEncoding.DecodeString(key)
	if err != nil || len(raw) < header+AES.size() {
		return Identity{}, fmt.Errorf("%s in Secret %s is not a cephx key", field, secret)
	}
	return Identity{FSID: fsid, User: "client." + strings.TrimPrefix(user, "client."), Key: ceph.NewSecret(key)}, nil
}
