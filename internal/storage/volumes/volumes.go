// Package volumes reads PersistentVolumes, and finds the keys that they are mounted with. It reads from
// the API server, since the operator does not cache them. Package consumers says what they use.
package volumes

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/kube"
)

// The Ceph CSI drivers, without the prefix that an installation adds.
const (
	RBD    = "rbd.csi.ceph.com"
	CephFS = "cephfs.csi.ceph.com"
	NFS    = "nfs.csi.ceph.com"
	NVMeoF = "nvmeof.csi.ceph.com"
)

// Volume is a PersistentVolume of a Ceph CSI driver.
type Volume struct {
	// Driver is one of the constants above.
	Driver    string
	ClusterID string
	// Attributes is spec.csi.volumeAttributes: pool, dataPool, fsName, ...
	Attributes map[string]string
}

// Of returns pv as a Volume if it belongs to a Ceph CSI driver.
func Of(pv *corev1.PersistentVolume) (Volume, bool) {
	csi := pv.Spec.CSI
	if csi == nil || DriverOf(csi.Driver) == "" {
		return Volume{}, false
	}
	return Volume{Driver: DriverOf(csi.Driver), ClusterID: csi.VolumeAttributes["clusterID"], Attributes: csi.VolumeAttributes}, true
}

// UsesSecret reports whether the driver needs a Secret to mount, grow or delete a volume.
func UsesSecret(pv *corev1.PersistentVolume, secret corev1.SecretReference) bool {
	csi := pv.Spec.CSI
	if csi == nil {
		return false
	}

	// The provisioner records the Secret for the deletion in annotations.
	const prefix = "volume.kubernetes.io/provisioner-deletion-secret-"
	forDeletion := &corev1.SecretReference{Namespace: pv.Annotations[prefix+"namespace"], Name: pv.Annotations[prefix+"name"]}
	all := []*corev1.SecretReference{
		csi.NodeStageSecretRef, csi.NodePublishSecretRef, csi.NodeExpandSecretRef, csi.ControllerPublishSecretRef, csi.ControllerExpandSecretRef, forDeletion,
	}
	return slices.ContainsFunc(all, func(ref *corev1.SecretReference) bool { return ref != nil && *ref == secret })
}

// RefersTo reports whether the parameters of a CSI StorageClass name the cluster in a namespace. The clusterID is usually that
// namespace. For a RADOS namespace or subvolume group it is a hash, so the namespace of the provisioner's Secret counts too.
func RefersTo(parameters map[string]string, namespace string) bool {
	return parameters["clusterID"] == namespace || parameters["csi.storage.k8s.io/provisioner-secret-namespace"] == namespace
}

// DriverOf returns which Ceph CSI driver a driver name stands for, such as RBD for "rook-ceph.rbd.csi.ceph.com", or "".
func DriverOf(name string) string {
	for _, driver := range []string{RBD, CephFS, NFS, NVMeoF} {
		if strings.HasSuffix("."+name, "."+driver) {
			return driver
		}
	}
	return ""
}

var uuidPattern = regexp.MustCompile(`[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}`)

// UUIDs returns the UUIDs in a text. Every name, handle and path that Ceph CSI makes has the UUID of its volume.
func UUIDs(text string) []string { return uuidPattern.FindAllString(text, -1) }

// Find returns the sorted names of the PersistentVolumes that match, in any phase.
func Find(ctx context.Context, live client.Reader, match func(*corev1.PersistentVolume) bool) ([]string, error) {
	var names []string
	err := Each(ctx, live, func(pv *corev1.PersistentVolume) {
		if match(pv) {
			names = append(names, pv.Name)
		}
	})
	if err != nil {
		return nil, err
	}
	slices.Sort(names)
	return names, nil
}

// Each calls visit for every PersistentVolume.
func Each(ctx context.Context, live client.Reader, visit func(*corev1.PersistentVolume)) error {
	if err := kube.Each(ctx, live, &corev1.PersistentVolumeList{}, visit); err != nil {
		return fmt.Errorf("listing PersistentVolumes: %w", err)
	}
	return nil
}
