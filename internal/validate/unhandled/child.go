package unhandled

import cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"

// OfChild is Fields for a resource of any other kind than CephCluster.
func OfChild(obj any) (out []Field) {
	add := func(set bool, path, instead string) {
		if set {
			out = append(out, Field{Path: path, Instead: instead})
		}
	}
	if store, ok := obj.(*cephv1.CephObjectStore); ok {
		keystone, security := store.Spec.Auth.Keystone, store.Spec.Security
		add(keystone != nil && keystone.RevocationInterval != nil, "spec.auth.keystone.revocationInterval", "it no longer exists in Ceph")
		add(security != nil && security.KeyRotation.Enabled, "spec.security.keyRotation", "it applies only to OSDs")
	}
	//nolint:staticcheck // reports the deprecated field
	if n, ok := obj.(*cephv1.CephNFS); ok {
		r := n.Spec.RADOS
		add(r.Pool != "" && r.Pool != n.RADOSPool() || r.Namespace != "" && r.Namespace != n.RADOSNamespace(), "spec.rados",
			"it has no effect; the pool is "+n.RADOSPool()+" and the namespace is "+n.RADOSNamespace())
	}
	if m, ok := obj.(*cephv1.CephRBDMirror); ok {
		peers := m.Spec.Peers //nolint:staticcheck // reports the deprecated field
		add(len(peers.SecretNames) > 0, "spec.peers", "it is ignored and existing peers stay; set spec.mirroring.peers.secretNames on each CephBlockPool")
	}
	return out
}
