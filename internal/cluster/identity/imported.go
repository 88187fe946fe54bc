package identity

import (
	"encoding/base64"
	"fmt"
	"strings"

	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/names"
)

// This file reads the Secret rook-ceph-mon of an external cluster, which an import has written. An import fills each key
// for which it has no value with a placeholder: the key's own name, as in "mon-secret: mon-secret".

// OperatorCredentials is the Secret (userID, userKey) that some imports of an external cluster use
// in place of ceph-username and ceph-secret.
const OperatorCredentials = "rook-ceph-operator-creds"

// Imported reports whether the Secret is known to describe an external cluster: it has the annotation of an import, or a
// placeholder for the mons' key.
func Imported(annotations map[string]string, data map[string][]byte) bool {
	return annotations[names.ImportedAnnotation] != "" || strings.TrimSpace(string(data["mon-secret"])) == "mon-secret"
}

// HasMonKey reports whether the Secret holds the mons' key, and so may be the only copy of an identity.
func HasMonKey(data map[string][]byte) bool { return value(data, "mon-secret") != "" }

// NeedsCredentials reports whether the Secret names no Ceph user, so that the user must come from Secret OperatorCredentials.
func NeedsCredentials(data map[string][]byte) bool {
	return value(data, "ceph-username") == "" && value(data, "admin-secret") == ""
}

// value returns the value of a key in a Secret's data, or "" if it is missing or a placeholder.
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
	secretName := Secret
	keyField := "ceph-secret"

	// The user and its key are in one of three places: in ceph-username and ceph-secret, in Secret OperatorCredentials, or
	// in admin-secret, which implies client.admin.
	switch {
	case fsid == "":
		return Identity{}, fmt.Errorf("there is no fsid in Secret %s", Secret)
	case NeedsCredentials(data):
		data = credentials
		user = value(credentials, "userID")
		secretName = OperatorCredentials
		keyField = "userKey"
	case user == "":
		user = AdminUser
		keyField = "admin-secret"
	}
	if user == "" {
		return Identity{}, fmt.Errorf("there is no ceph-username in Secret %s, and no userID in Secret %s", Secret, OperatorCredentials)
	}

	// See NewKey for the format.
	const headerSize = 12
	key := value(data, keyField)
	raw, err := base64.StdEncoding.DecodeString(key)
	if err != nil || len(raw) < headerSize+AES.size() {
		return Identity{}, fmt.Errorf("%s in Secret %s is not a cephx key", keyField, secretName)
	}
	return Identity{FSID: fsid, User: "client." + strings.TrimPrefix(user, "client."), Key: ceph.NewSecret(key)}, nil
}
