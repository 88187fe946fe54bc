package plugin

import (
	"slices"

	corev1 "k8s.io/api/core/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/storage/volumes"
)

// LostNode returns a node's entry in status.lostNodes, or nil.
func LostNode(c *cephv1.CephCluster, node string) *cephv1.LostNode {
	i := slices.IndexFunc(c.Status.LostNodes, func(n cephv1.LostNode) bool { return n.Name == node })
	if i < 0 {
		return nil
	}
	return &c.Status.LostNodes[i]
}

// DescribeLostNode returns an entry's state, message and remedy on one line.
func DescribeLostNode(n *cephv1.LostNode) string {
	text := n.Name + " is " + string(n.State)
	if n.Message != "" {
		text += ": " + n.Message
	}
	return cephv1.Problem{Message: text, Remedy: n.Remedy}.String()
}

// CanFence reports whether blocklisting a node in Ceph cuts it off from a volume. That is not so for NFS and NVMe-oF,
// because Ceph sees only the gateway and not the node.
func CanFence(pv *corev1.PersistentVolume) bool {
	v, _ := volumes.Of(pv)
	return v.Driver == volumes.RBD || v.Driver == volumes.CephFS
}
