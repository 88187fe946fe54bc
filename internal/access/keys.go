package access

import (
	"context"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/auth"
	"github.com/castellan-storage/castellan/internal/cluster/cephx"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
)

// DaemonKeys returns Ceph's users with the keys that daemons must start with, and the state of the key rotation. A
// controller of daemons calls it instead of auth.Recent, and also needs the watch WatchKeys.
func (r Reader) DaemonKeys(ctx context.Context, cl *cephv1.CephCluster, recent ceph.Recent) (keys cephx.Keys, err error) {
	if s := cl.Status.Cephx; s != nil && s.Mgr != nil {
		keys.First = s.Mgr.KeyGeneration
	}
	keys.Rotation, _, err = cephx.RotationRecord.Read(ctx, r.Cache, cl.Namespace)
	if err != nil {
		return keys, err
	}

	// During a rotation, a user has a second, pending key. A daemon starts with that key once the rotation has verified it.
	// Only `auth export` shows pending keys, so the usual list is enough until a key is verified.
	if len(keys.Rotation.Verified) == 0 {
		keys.Entities, err = auth.Recent(ctx, recent)
		return keys, err
	}

	// The reply is shared with other reconciles, so the keys are replaced in a copy.
	shared, err := auth.RecentExport(ctx, recent)
	keys.Entities = slices.Clone(shared)
	for i, e := range shared {
		keys.Entities[i].Key = keys.Rotation.Key(e)
	}
	return keys, err
}

// WatchKeys reconciles the objects of list's kind when a key rotation advances.
func WatchKeys(list client.ObjectList) kit.Watch {
	return kit.Watch{Object: &corev1.ConfigMap{}, Map: kube.OnlyNamed(cephx.RotationRecord.Name(), kube.ToAll(list)), When: kube.Changed()}
}

// PeerKeyStatus returns status.cephx.rbdMirrorPeer.
func PeerKeyStatus(cl *cephv1.CephCluster) cephv1.CephxStatus {
	return ptr.Deref(ptr.Deref(cl.Status.Cephx, cephv1.ClusterCephxStatus{}).RBDMirrorPeer, cephv1.CephxStatus{})
}
