package attach

import (
	"cmp"
	"maps"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/ptr"

	"github.com/castellan-storage/castellan/internal/ceph/images"
	"github.com/castellan-storage/castellan/internal/csi/handle"
	"github.com/castellan-storage/castellan/internal/csi/provisioned"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/storage/volumes"
)

// csiPrefix begins the parameters of a StorageClass that are for Kubernetes' CSI sidecars and not for the driver.
const csiPrefix = "csi.storage.k8s.io/"

// ProvisionedBy is the annotation of a PersistentVolume that names the driver which has created it, and may delete it.
const ProvisionedBy = "pv.kubernetes.io/provisioned-by"

// defaultFSType is the default of the CSI provisioner. The provisioner sets it for CephFS too, where it decides whether fsGroup
// applies.
const defaultFSType = "ext4"

// unlimited is the capacity of a subvolume without a quota. It satisfies any PVC.
const unlimited = 1 << 50

// newPV builds the PersistentVolume that the provisioner has once created for a volume, and reserves it for owner. Its modes and
// class are those of modelPVC. If that is nil, the modes are guessed.
//
// Its reclaim policy is Retain, because the policy that it had is not recorded.
func newPV(name string, volume provisioned.Volume, class Class, owner types.NamespacedName, modelPVC *corev1.PersistentVolumeClaim) *corev1.PersistentVolume {
	secret := func(use string) *corev1.SecretReference { return secretOf(class.Parameters, use, name, owner) }

	// Only a clusterID that is too long fails, and with that the class could not have created the volume.
	volumeHandle, _ := handle.Handle{Version: handle.Version, ClusterID: class.Parameters["clusterID"], Pool: volume.PlaceID, UUID: uuidOf(volume)}.Compose()

	pv := &corev1.PersistentVolume{
		Name:        name,
		Labels:      map[string]string{names.RestoredLabel: "true"},
		Annotations: map[string]string{ProvisionedBy: class.Provisioner},
		Spec: corev1.PersistentVolumeSpec{
			Capacity:         corev1.ResourceList{corev1.ResourceStorage: *resource.NewQuantity(int64(cmp.Or(volume.Size, unlimited)), resource.BinarySI)},
			StorageClassName: class.Name,
			MountOptions:     class.MountOptions,
			PersistentVolumeSource: corev1.PersistentVolumeSource{CSI: &corev1.CSIPersistentVolumeSource{
				Driver: class.Provisioner, VolumeHandle: volumeHandle, VolumeAttributes: attributesOf(volume, class, volumeHandle),
				ControllerPublishSecretRef: secret("controller-publish"), ControllerExpandSecretRef: secret("controller-expand"),
				NodeStageSecretRef: secret("node-stage"), NodePublishSecretRef: secret("node-publish"), NodeExpandSecretRef: secret("node-expand"),
			}},
		},
	}

	volumes.Reserve(pv, owner)

	if deletion := secret("provisioner"); deletion != nil {
		pv.Annotations["volume.kubernetes.io/provisioner-deletion-secret-name"] = deletion.Name
		pv.Annotations["volume.kubernetes.io/provisioner-deletion-secret-namespace"] = deletion.Namespace
	}

	pv.Spec.VolumeMode, pv.Spec.AccessModes = likelyModes(volume)
	if modelPVC != nil {
		pv.Spec.VolumeMode = cmp.Or(modelPVC.Spec.VolumeMode, new(corev1.PersistentVolumeFilesystem))
		pv.Spec.AccessModes = modelPVC.Spec.AccessModes
		pv.Spec.StorageClassName = ptr.Deref(volumes.ClassOf(modelPVC), class.Name)
		pv.Spec.VolumeAttributesClassName = modelPVC.Spec.VolumeAttributesClassName
	}

	if *pv.Spec.VolumeMode == corev1.PersistentVolumeFilesystem {
		pv.Spec.CSI.FSType = cmp.Or(string(volume.Content), class.Parameters[csiPrefix+"fstype"], defaultFSType)
	}
	return pv
}

// likelyModes returns the modes for a volume whose PVC does not exist. A PVC with other modes would not bind the volume.
func likelyModes(volume provisioned.Volume) (*corev1.PersistentVolumeMode, []corev1.PersistentVolumeAccessMode) {
	if volume.Filesystem != "" {
		return new(corev1.PersistentVolumeFilesystem), []corev1.PersistentVolumeAccessMode{corev1.ReadWriteMany, corev1.ReadWriteOnce}
	}

	// With any other access mode, Kubernetes would attach an image to several nodes at once.
	onOneNode := []corev1.PersistentVolumeAccessMode{corev1.ReadWriteOnce}
	if volume.Content == images.Raw {
		return new(corev1.PersistentVolumeBlock), onOneNode
	}
	return new(corev1.PersistentVolumeFilesystem), onOneNode
}

// attributesOf returns the parameters of the class, and those that the driver adds.
func attributesOf(volume provisioned.Volume, class Class, volumeHandle string) map[string]string {
	attributes := maps.Clone(class.Parameters)
	if volume.Filesystem != "" {
		attributes["subvolumeName"] = volume.Name
		attributes["subvolumePath"] = volume.Path
		attributes["pool"] = volume.DataPool
	} else {
		attributes["imageName"] = volume.Name
		attributes["journalPool"] = volume.Pool
		attributes["radosNamespace"] = volume.RadosNamespace
		attributes["dataPool"] = volume.DataPool
	}
	if volume.Exported {
		attributes["share"] = "/" + volumeHandle
	}

	maps.DeleteFunc(attributes, func(key, value string) bool { return value == "" || strings.HasPrefix(key, csiPrefix) })
	return attributes
}

// secretOf returns the Secret that a class names for a use such as "node-stage", or nil.
func secretOf(parameters map[string]string, use, pv string, pvc types.NamespacedName) *corev1.SecretReference {
	ref := volumes.SecretFor(parameters, use)
	if ref.Name == "" {
		return nil
	}

	expand := strings.NewReplacer("${pv.name}", pv, "${pvc.name}", pvc.Name, "${pvc.namespace}", pvc.Namespace).Replace
	return &corev1.SecretReference{Name: expand(ref.Name), Namespace: expand(ref.Namespace)}
}
