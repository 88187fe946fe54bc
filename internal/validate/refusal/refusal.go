// Package refusal has the rules by which the operator refuses a spec that Rook accepts. The controllers
// enforce them, and `kubectl castellan migrate check` applies them to a Rook installation. Each has a row
// in docs/reference/differences.md.
//
// Add a rule only if the input would lose data or give away access, and otherwise report it in package
// unhandled. A spec that does not work with Rook either needs no rule here.
//
// The package is pure. Its functions return nil or an *Error.
package refusal

import (
	"cmp"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/utils/ptr"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/validate/poolparams"
)

// Error is a refused field.
type Error struct {
	// Rule names the row in docs/reference/differences.md.
	Rule           string
	Field, Message string
}

// Error implements error.
func (e *Error) Error() string { return e.Field + ": " + e.Message }

// New returns an *Error.
func New(rule, field, format string, args ...any) error {
	return &Error{Rule: rule, Field: field, Message: fmt.Sprintf(format, args...)}
}

// DataDirectory checks spec.dataDirHostPath of a cluster that is not external.
func DataDirectory(spec *cephv1.ClusterSpec) error {
	const field = "spec.dataDirHostPath"
	dir := spec.DataDirHostPath
	switch {
	case dir == "":
		return New("DataDirectory", field, "a host directory is required, for example /var/lib/rook")
	case slices.Contains(strings.Split(dir, "/"), ".."):
		return New("DataDirectory", field, "Kubernetes does not mount a path with '..'; name the directory itself, for example /var/lib/rook")
	case slices.Contains([]string{"/etc/ceph", "/rook", "/var/log/ceph", "/"}, path.Clean(dir)):
		return New("DataDirectory", field, "%q is used by Ceph inside its pods; use another directory, for example /var/lib/rook", dir)
	}
	return nil
}

// Pool checks the pool whose spec is at field.
func Pool(field string, spec *cephv1.PoolSpec) error {
	// The size of a pool in Ceph is its number of replicas, or of chunks if it is erasure coded.
	size := spec.Replicated.Size + spec.ErasureCoded.DataChunks + spec.ErasureCoded.CodingChunks
	if conflicts := poolparams.ConflictsWith(spec.Parameters, size); len(conflicts) > 0 {
		return New("PoolSizeParameter", field+".parameters.size", "%s; %s", conflicts[0].Problem, conflicts[0].Hint)
	}

	if h := spec.Replicated.HybridStorage; h != nil && spec.IsReplicated() && h.PrimaryDeviceClass == h.SecondaryDeviceClass {
		return New("HybridClasses", field+".replicated.hybridStorage",
			"with one class for both, two replicas can land on the same OSD; use two classes, or deviceClass")
	}
	return nil
}

// MirrorPeers checks the peers of a mirrored CephBlockPool.
func MirrorPeers(secretNames []string) error {
	if len(secretNames) > 1 {
		return New("MirrorPeers", "spec.mirroring.peers.secretNames", "a pool can have only one peer; remove the others")
	}
	return nil
}

// Names checks the names by which an object refers to its storage in Ceph. Nothing may be read, changed
// or deleted under a refused name, because Ceph might take it for other storage.
func Names(obj any) error {
	switch o := obj.(type) {
	case *cephv1.CephBlockPoolRadosNamespace:
		return cmp.Or(checkName("spec.blockPoolName", o.Spec.BlockPoolName), checkOptionalName("spec.name", o.Spec.Name))
	case *cephv1.CephFilesystemSubVolumeGroup:
		return cmp.Or(checkName("spec.filesystemName", o.Spec.FilesystemName), checkOptionalName("spec.name", o.Spec.Name))
	}
	return nil
}

// RemoteNamespace checks the name of a RADOS namespace at a mirroring peer.
func RemoteNamespace(value string) error {
	return checkOptionalName("spec.mirroring.remoteNamespace", value)
}

// SameGroupSettings reports whether two resources for one subvolume group ask for the same quota, pinning and data
// pool.
func SameGroupSettings(a, b *cephv1.CephFilesystemSubVolumeGroup) bool {
	settings := func(g *cephv1.CephFilesystemSubVolumeGroup) string {
		pinning := g.Spec.Pinning
		quota := ptr.Deref(g.Spec.Quota, resource.Quantity{})
		// Without any pin, a group is pinned "distributed: 1".
		if pinning == (cephv1.CephFilesystemSubVolumeGroupSpecPinning{}) {
			pinning.Distributed = new(1)
		}

		// An unset pin gets a number outside its valid range. That is -2 for export, where -1 is valid.
		return fmt.Sprint(quota.Value(), ptr.Deref(pinning.Export, -2), ptr.Deref(pinning.Distributed, -1), ptr.Deref(pinning.Random, -1), g.Spec.DataPoolName)
	}

	return settings(a) == settings(b)
}

func checkOptionalName(field, value string) error {
	if value == "" {
		return nil
	}
	return checkName(field, value)
}

// checkName refuses a name that Ceph would take for a path or an option.
func checkName(field, value string) error {
	unsafe := func(r rune) bool { return r == '/' || r == '@' || unicode.IsSpace(r) || unicode.IsControl(r) }
	if value == "" || value == "." || value == ".." || value[0] == '-' || strings.ContainsFunc(value, unsafe) {
		return New("Name", field, "Ceph would take %q for a path or an option; use a name without '/', '@' and spaces that does not start with '-'", value)
	}
	return nil
}

var (
	csiUser = regexp.MustCompile(`^csi-(rbd|cephfs)-(node|provisioner)(\.[0-9]+)?$`)
	// clientName matches what is safe as a keyring's section and as a key of a Secret.
	clientName = regexp.MustCompile(`^[\w.][\w.-]*$`)
)

// IsCSIUser reports whether name, without "client.", is a user of the CSI drivers, of any key generation.
func IsCSIUser(name string) bool { return csiUser.MatchString(name) }

// ReservedClient reports whether the user name, without "client.", belongs to Ceph or the operator.
func ReservedClient(name string, cluster *cephv1.ClusterSpec) bool {
	return cephv1.ReservedClientName(name) || (IsCSIUser(name) && !cluster.CSI.SkipUserCreation)
}

// Client checks the user and the Secret that a CephClient names.
func Client(c *cephv1.CephClient, cluster *cephv1.ClusterSpec) error {
	field := "metadata.name"
	if c.Spec.Name != "" {
		field = "spec.name"
	}

	// The Secret of a CSI user is named "rook-<user>", so a CephClient could overwrite it through spec.secretName.
	secretUser, hasRookPrefix := strings.CutPrefix(c.SecretName(), "rook-")
	switch {
	case !clientName.MatchString(c.ClientName()):
		return New("Name", field, "%q cannot be written to a keyring; use letters, digits, '.', '_' and '-', and do not start with '-'", c.ClientName())
	case ReservedClient(c.ClientName(), cluster):
		return New("ReservedClient", field, "%s belongs to Ceph or the operator; choose another name", c.EntityName())
	case hasRookPrefix && IsCSIUser(secretUser) && ReservedClient(secretUser, cluster):
		return New("ReservedClient", "spec.secretName", "Secret %s belongs to the operator unless the CephCluster sets spec.csi.skipUserCreation", c.SecretName())
	}
	return nil
}

// MaxNFSServers limits the objects that one CephNFS makes the operator build.
const MaxNFSServers = 64

// GaneshaRule describes what IsGaneshaText accepts.
const GaneshaRule = "may contain only letters, digits and . _ / @ + : -"

var ganeshaText = regexp.MustCompile(`^[\pL\pN._/@+:-]*$`)

// IsGaneshaText reports whether s is safe in a configuration file. Neither Ganesha nor the mgr has escapes,
// and the mgr also splits at commas and drops spaces within quotes.
func IsGaneshaText(s string) bool { return ganeshaText.MatchString(s) }

// NFS checks the servers of a CephNFS.
func NFS(n *cephv1.CephNFS) error {
	if n.Spec.Server.Active > MaxNFSServers {
		return New("NFSServers", "spec.server.active", "a CephNFS runs at most %d servers; create another one for more", MaxNFSServers)
	}
	if n.Spec.Security == nil || n.Spec.Security.Kerberos == nil {
		return nil
	}

	kerberos := n.Spec.Security.Kerberos
	switch {
	case !IsGaneshaText(kerberos.PrincipalName):
		return New("KerberosName", "spec.security.kerberos.principalName", GaneshaRule)
	case !IsGaneshaText(kerberos.DomainName):
		return New("KerberosName", "spec.security.kerberos.domainName", GaneshaRule)
	}
	return nil
}

// IsInternalUser reports whether the operator or RGW itself uses the RGW user id.
func IsInternalUser(id string) bool {
	return slices.Contains([]string{"rgw-admin-ops-user", "dashboard-admin", "anonymous"}, id)
}

// generatedUser matches the IDs of the RGW users that are generated: see UserName.
var generatedUser = regexp.MustCompile(`^(obc-.*|ceph-user-\w{8}|.*-system-user|dashboard|[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12})$`)

// UserName refuses the IDs of internal RGW users, and the IDs that are generated for bucket claims, realms, the
// dashboard and the root users of accounts. A CephObjectStoreUser with such a name would get that user's keys.
func UserName(id string) error {
	if IsInternalUser(id) || generatedUser.MatchString(id) {
		return New("ReservedUser", "metadata.name", "the name is reserved for users that the operator or Ceph creates; choose another one")
	}
	return nil
}

// allows reports whether namespace is the store's own, or in its list, which may have "*" for all.
func allows(list []string, storeNamespace, namespace string) bool {
	return namespace == storeNamespace || slices.Contains(list, "*") || slices.Contains(list, namespace)
}

// Namespace checks that a store allows users and topics from namespace. field is the path of the spec field that
// names the store's namespace, for the error.
func Namespace(store *cephv1.CephObjectStore, namespace, field string) error {
	if allows(store.Spec.AllowUsersInNamespaces, store.Namespace, namespace) {
		return nil
	}
	return New("TopicNamespace", field, "CephObjectStore %s/%s does not list %s in spec.allowUsersInNamespaces", store.Namespace, store.Name, namespace)
}

// Capabilities checks that the users of namespace may be granted capabilities in a store.
func Capabilities(store *cephv1.CephObjectStore, namespace string) error {
	if allows(store.Spec.AllowCapabilitiesInNamespaces, store.Namespace, namespace) {
		return nil
	}
	return New("Capabilities", "spec.capabilities", "they apply to all tenants, so CephObjectStore %s/%s must list %s in spec.allowCapabilitiesInNamespaces",
		store.Namespace, store.Name, namespace)
}
