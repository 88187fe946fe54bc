// Package identity handles a cluster's fsid and its mon. and client.admin keys. They are generated
// once; losing or regenerating them loses the cluster.
//
// It is pure: randomness and time are parameters. A single read never justifies a bootstrap:
// Evidence lists everything the caller must check with live reads.
package identity

import (
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/google/uuid"

	"github.com/castellan-storage/castellan/internal/ceph"
)

// Names of the Secrets, which must stay compatible with Rook.
const (
	Secret       = "rook-ceph-mon"
	MonsKeyring  = "rook-ceph-mons-keyring"
	AdminKeyring = "rook-ceph-admin-keyring"
	// SecretType marks every Secret that the operator makes.
	SecretType = "kubernetes.io/rook"
)

// CleanupConfigMap exists while a cluster's data is being destroyed, and lists the hosts to clean. The Deployments that name
// those hosts are deleted first, so the list is saved before the first one goes, and kept until the CephCluster is gone.
const CleanupConfigMap = "rook-ceph-cleanup"

// AdminUser is the cephx entity the operator authenticates as.
const AdminUser = "client.admin"

// Identity is what the Secret rook-ceph-mon holds: a cluster's fsid and its first keys.
type Identity struct {
	FSID string
	// Mon is the key of the entity "mon.", which all mons share.
	Mon ceph.Secret
	// User and Key are the operator's credentials.
	User string
	Key  ceph.Secret
}

// Cipher is the type of a cephx key, as encoded in the key's first two bytes.
type Cipher uint16

// The ciphers that Ceph knows. AES256K needs a version that has the feature release.AES256K.
const (
	AES     Cipher = 1
	AES256K Cipher = 2
)

// size returns the number of random bytes in a key.
func (c Cipher) size() int {
	if c == AES256K {
		return 32
	}
	return 16
}

// NewKey generates a cephx key in Ceph's format: type, creation time, length and random bytes,
// base64-encoded (40 or 60 characters).
func NewKey(random io.Reader, cipher Cipher, now time.Time) (ceph.Secret, error) {
	secret := make([]byte, cipher.size())
	if _, err := io.ReadFull(random, secret); err != nil {
		return ceph.Secret{}, fmt.Errorf("creating a cephx key: %w", err)
	}

	header := binary.LittleEndian.AppendUint16(nil, uint16(cipher))
	header = binary.LittleEndian.AppendUint32(header, uint32(now.Unix()))
	header = binary.LittleEndian.AppendUint32(header, uint32(now.Nanosecond()))
	header = binary.LittleEndian.AppendUint16(header, uint16(len(secret)))
	return ceph.NewSecret(base64.StdEncoding.EncodeToString(append(header, secret...))), nil
}

// New generates an identity.
func New(random io.Reader, cipher Cipher, now time.Time) (Identity, error) {
	fsid, err := uuid.NewRandomFromReader(random)
	if err != nil {
		return Identity{}, fmt.Errorf("creating an fsid: %w", err)
	}

	id := Identity{FSID: fsid.String(), User: AdminUser}
	id.Mon, err = NewKey(random, cipher, now)
	if err != nil {
		return Identity{}, err
	}
	id.Key, err = NewKey(random, cipher, now)
	return id, err
}

// Data is the content of Secret rook-ceph-mon.
func (id Identity) Data() map[string][]byte {
	return map[string][]byte{
		"fsid": []byte(id.FSID), "mon-secret": []byte(id.Mon.Reveal()),
		"ceph-username": []byte(id.User), "ceph-secret": []byte(id.Key.Reveal()),
	}
}

// Parse parses the rook-ceph-mon Secret. Missing keys are an error: the cluster exists, so its
// identity must be restored rather than regenerated.
func Parse(data map[string][]byte) (Identity, error) {
	get := func(key string) string { return strings.TrimSpace(string(data[key])) }
	id := Identity{FSID: get("fsid"), Mon: ceph.NewSecret(get("mon-secret")), User: get("ceph-username"), Key: ceph.NewSecret(get("ceph-secret"))}
	if id.User == "" && len(data["admin-secret"]) > 0 { // the format of clusters from before Rook 1.0
		id.User = AdminUser
		id.Key = ceph.NewSecret(get("admin-secret"))
	}

	var missing []string
	lacks := map[string]bool{"fsid": id.FSID == "", "mon-secret": id.Mon.IsZero(), "ceph-username": id.User == "", "ceph-secret": id.Key.IsZero()}
	for key, absent := range lacks {
		if absent {
			missing = append(missing, key)
		}
	}
	if len(missing) > 0 {
		// The message goes into a condition, which must not change between reconciles.
		slices.Sort(missing)
		return Identity{}, fmt.Errorf("Secret %s lacks %s", Secret, strings.Join(missing, ", ")) //nolint:staticcheck // begins with a kind
	}
	return id, nil
}

// MonsKeyringFile is the keyring that mons start with.
func (id Identity) MonsKeyringFile() string {
	return fmt.Sprintf("[mon.]\n\tkey = %s\n\tcaps mon = \"allow *\"\n\n%s", id.Mon.Reveal(), id.AdminKeyringFile())
}

// AdminKeyringFile is client.admin's keyring with its caps.
func (id Identity) AdminKeyringFile() string {
	return fmt.Sprintf("[%s]\n\tkey = %s\n\tcaps mds = \"allow *\"\n\tcaps mon = \"allow *\"\n\tcaps osd = \"allow *\"\n\tcaps mgr = \"allow *\"\n",
		id.User, id.Key.Reveal())
}

// Evidence holds the signs of an existing cluster in a namespace. Each field must come from a
// successful live read.
type Evidence struct {
	// Secret is true if the Secret rook-ceph-mon exists, and Endpoints if the ConfigMap rook-ceph-mon-endpoints does.
	Secret, Endpoints bool
	// Mons are the names of mon Deployments, pods and PVCs.
	Mons []string
	// Ran describes other evidence that Ceph has run here (the CephCluster status, or OSDs), or is
	// "".
	Ran string
}

// CanBootstrap reports whether a new cluster may be bootstrapped and, if not, why. Partial state
// indicates a lost or half-restored cluster, which must never get a second identity.
func (e Evidence) CanBootstrap() (bool, string) {
	var signs []string
	if e.Secret {
		signs = append(signs, "Secret "+Secret)
	}
	if e.Endpoints {
		signs = append(signs, "ConfigMap rook-ceph-mon-endpoints")
	}
	signs = append(signs, e.Mons...)
	if e.Ran != "" {
		signs = append(signs, e.Ran)
	}

	if len(signs) == 0 {
		return true, ""
	}
	return false, "found evidence of an existing cluster: " + strings.Join(signs, ", ")
}
