package scan

import (
	"maps"
	"path"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/component-helpers/scheduling/corev1/nodeaffinity"
	"k8s.io/utils/ptr"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/osd/selection"
)

// Due returns the nodes that may get a prepare Job which picks devices that the spec does not name: for new
// OSDs, or as replacements.
func Due(cl *cephv1.CephCluster, observed Observed) []string {
	var due []string
	for _, n := range Starting(cl, observed) {
		replaces := len(observed.Slots[n.Name]) > 0 || cl.Spec.Storage.ReplaceSwappedDisks
		if len(n.Selection.Named) == 0 || replaces {
			due = append(due, n.Name)
		}
	}
	return due
}

// Starting returns the nodes that are about to get a prepare Job.
func Starting(cl *cephv1.CephCluster, observed Observed) []selection.Node {
	var starting []selection.Node
	for _, n := range observed.Resolved.Nodes {
		if observed.Jobs[n.Name] != nil || observed.Resolved.Waiting[n.Name] != "" {
			continue
		}
		report := observed.Reports[n.Name]
		if _, hash := requestFor(cl, observed, n); report.Request != hash || report.State != "completed" {
			starting = append(starting, n)
		}
	}
	return starting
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
	for _, a := range attachments {
		name := VolumeName(&a)
		context := a.Status.AttachmentMetadata
		v := wire.PersistentVolume{Name: name, IDs: []string{name}}
		if i := slices.IndexFunc(pvs, func(pv corev1.PersistentVolume) bool { return pv.Name == name }); i >= 0 {
			v.IDs = append(v.IDs, path.Base(handle(&pvs[i].Spec)))
		}
		// The other entries are the driver's own, and may be credentials.
		for _, key := range slices.Sorted(maps.Keys(context)) {
			switch strings.ToLower(key) {
			case "devicepath":
				if strings.HasPrefix(context[key], "/dev/") {
					v.Path = context[key]
				}
			case "lun":
				v.Path = "/dev/disk/azure/scsi1/lun" + context[key]
			case "diskuuid", "serial", "wwn", "wwid":
				v.IDs = append(v.IDs, context[key])
			}
		}
		volumes = append(volumes, v)
	}
	return volumes
}

// VolumeName returns the name of an attachment's volume.
func VolumeName(a *storagev1.VolumeAttachment) string {
	return ptr.Deref(a.Spec.Source.PersistentVolumeName, a.Name)
}

// NeedsNoAttachment reports whether VolumesOn may return a volume that has no VolumeAttachment.
func NeedsNoAttachment(pv *corev1.PersistentVolume) bool {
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
