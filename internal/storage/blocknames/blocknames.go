// Package blocknames returns the names in Ceph and CSI that block pools and RADOS namespaces are bound
// to. A name is recorded in status.info before its first use. The recorded name then wins over the spec, even if the
// spec is edited later.
package blocknames

import (
	"cmp"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
)

// Keys of status.info.
const (
	InfoPool      = "poolName"
	InfoClusterID = "clusterID"
	InfoNamespace = "radosNamespace"
	// InfoToken names the Secret with the bootstrap token of a mirrored pool.
	InfoToken = "rbdMirrorBootstrapPeerSecretName"
)

// Pool returns the name of the pool.
func Pool(obj *cephv1.CephBlockPool) string { return cmp.Or(obj.Status.Info[InfoPool], obj.PoolName()) }

// Namespace returns the name of the RADOS namespace; "" is the default one.
func Namespace(obj *cephv1.CephBlockPoolRadosNamespace) string {
	if name := cmp.Or(obj.Status.Info[InfoNamespace], obj.NameOrImplicit()); name != cephv1.ImplicitRadosNamespace {
		return name
	}
	return ""
}

// ClusterID returns the clusterID by which StorageClasses refer to the RADOS namespace. It is the name of its ClientProfile.
func ClusterID(obj *cephv1.CephBlockPoolRadosNamespace) string {
	return cmp.Or(obj.Status.Info[InfoClusterID], obj.ClusterID())
}
