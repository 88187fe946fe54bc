// Package reserved finds the PersistentVolumes that may be devices of a node. No Job that creates or replaces an OSD may
// format those devices.
package reserved

import (
	"context"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/component-helpers/scheduling/corev1/nodeaffinity"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/node/wire"
)

// ReadVolumes returns, by node name, the PersistentVolumes whose devices a Job on that node must leave alone. due names the
// nodes that are about to get a Job, and only those are in the result.
func ReadVolumes(ctx context.Context, live client.Reader, due []string, nodes []corev1.Node) (map[string][]wire.PersistentVolume, error) {
	if len(due) == 0 {
		return nil, nil
	}

	isDue := sets.New(due...)
	attached := map[string][]storagev1.VolumeAttachment{}
	attachedNames := sets.New[string]()
	err := kube.Each(ctx, live, &storagev1.VolumeAttachmentList{}, func(attachment *storagev1.VolumeAttachment) {
		if isDue.Has(attachment.Spec.NodeName) {
			attached[attachment.Spec.NodeName] = append(attached[attachment.Spec.NodeName], *attachment)
			attachedNames.Insert(volumeName(attachment))
		}
	})
	if err != nil {
		return nil, fmt.Errorf("listing VolumeAttachments: %w", err)
	}

	var pvs []corev1.PersistentVolume
	err = kube.Each(ctx, live, &corev1.PersistentVolumeList{}, func(pv *corev1.PersistentVolume) {
		if attachedNames.Has(pv.Name) || needsNoAttachment(pv) {
			pvs = append(pvs, *pv)
		}
	})
	if err != nil {
		return nil, fmt.Errorf("listing PersistentVolumes: %w", err)
	}

	volumes := map[string][]wire.PersistentVolume{}
	for i := range nodes {
		if node := &nodes[i]; isDue.Has(node.Name) {
			volumes[node.Name] = VolumesOn(node, pvs, attached[node.Name])
		}
	}
	return volumes, nil
}

// VolumesOn returns the PersistentVolumes that may be devices of a node: local ones that it can use,
// and those that are attached to it or are about to be. attachments are those of the node.
func VolumesOn(node *corev1.Node, pvs []corev1.PersistentVolume, attachments []storagev1.VolumeAttachment) []wire.PersistentVolume {
	var volumes []wire.PersistentVolume
	for i := range pvs {
		pv := &pvs[i]
		if local := localPath(pv); local != "" && usableOn(pv, node) {
			volumes = append(volumes, wire.PersistentVolume{Name: pv.Name, Path: path.Clean(local)})
		} else if ids := sanIDs(pv); len(ids) > 0 {
			volumes = append(volumes, wire.PersistentVolume{Name: pv.Name, IDs: ids})
		}
	}

	// The device of an attached volume has no standard name, so everything that may identify it is collected.
	for _, attachment := range attachments {
		name := volumeName(&attachment)
		metadata := attachment.Status.AttachmentMetadata
		volume := wire.PersistentVolume{Name: name, IDs: []string{name}}
		if i := slices.IndexFunc(pvs, func(pv corev1.PersistentVolume) bool { return pv.Name == name }); i >= 0 {
			volume.IDs = append(volume.IDs, path.Base(handle(&pvs[i].Spec)))
		}

		// Only the metadata keys that identify a device are copied. The other entries are the driver's own, and may be credentials.
		for _, key := range slices.Sorted(maps.Keys(metadata)) {
			switch strings.ToLower(key) {
			case "devicepath":
				if strings.HasPrefix(metadata[key], "/dev/") {
					volume.Path = metadata[key]
				}
			case "lun":
				volume.Path = "/dev/disk/azure/scsi1/lun" + metadata[key]
			case "diskuuid", "serial", "wwn", "wwid":
				volume.IDs = append(volume.IDs, metadata[key])
			}
		}
		volumes = append(volumes, volume)
	}
	return volumes
}

// volumeName returns the name of an attachment's volume.
func volumeName(a *storagev1.VolumeAttachment) string {
	return ptr.Deref(a.Spec.Source.PersistentVolumeName, a.Name)
}

// needsNoAttachment reports whether VolumesOn may return a volume that has no VolumeAttachment.
func needsNoAttachment(pv *corev1.PersistentVolume) bool {
	return localPath(pv) != "" || len(sanIDs(pv)) > 0
}

// localPath returns the host path of a volume if that may be a device. The kubelet formats the device of
// a local volume in Filesystem mode only when a pod first uses it.
func localPath(pv *corev1.PersistentVolume) string {
	if pv.Spec.Local != nil {
		return pv.Spec.Local.Path
	}
	host := pv.Spec.HostPath
	if host == nil {
		return ""
	}
	if ptr.Deref(host.Type, "") == corev1.HostPathBlockDev || strings.HasPrefix(host.Path, "/dev/") {
		return host.Path
	}
	return ""
}

// usableOn reports whether a volume's node affinity admits a node. An invalid affinity admits all.
func usableOn(pv *corev1.PersistentVolume, node *corev1.Node) bool {
	if pv.Spec.NodeAffinity == nil || pv.Spec.NodeAffinity.Required == nil {
		return true
	}
	selector, err := nodeaffinity.NewNodeSelector(pv.Spec.NodeAffinity.Required)
	return err != nil || selector.Match(node)
}

// sanIDs identifies the volumes that the kubelet attaches by itself, without a VolumeAttachment.
func sanIDs(pv *corev1.PersistentVolume) []string {
	if iscsi := pv.Spec.ISCSI; iscsi != nil {
		return []string{iscsi.IQN}
	}
	if fc := pv.Spec.FC; fc != nil {
		return slices.Concat(fc.WWIDs, fc.TargetWWNs)
	}
	return nil
}

// handle returns the storage system's name for a volume, also one of an in-tree type that CSI now serves.
func handle(pv *corev1.PersistentVolumeSpec) string {
	switch {
	case pv.CSI != nil:
		return pv.CSI.VolumeHandle
	case pv.AWSElasticBlockStore != nil:
		return pv.AWSElasticBlockStore.VolumeID
	case pv.GCEPersistentDisk != nil:
		return pv.GCEPersistentDisk.PDName
	case pv.Cinder != nil:
		return pv.Cinder.VolumeID
	}
	return ""
}
