package why

import (
	"cmp"
	"path"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/ceph/fs"
	"github.com/castellan-storage/castellan/internal/storage/volumes"
)

// subvolume explains the directory of a CephFS or NFS volume: its quotas and, for a static volume, the PVC that owns the files.
func (q *inquiry) subvolume(v volume, pv *corev1.PersistentVolume) (findings []*Finding) {
	group, name, found := subvolumeOf(v.parameters)
	isFileVolume := v.kind == csiv1.CephFSDriver || v.kind == csiv1.NFSDriver
	if !found || !isFileVolume || awaitsDeletion(pv) {
		return nil
	}

	// A static volume mounts a path in a subvolume that was provisioned for another PersistentVolume, its owner.
	owner := pv
	if v.parameters[volumes.RootPath] != "" {
		var readFailure *Finding
		owner, readFailure = q.provisionedVolume(group, name)
		findings = append(findings, readFailure, sharedFiles(owner, pv))
	}

	// Quotas limit only writes. The subvolume's own quota is also left out while its PVC grows, because it is about to be
	// raised.
	readOnly := !slices.ContainsFunc(pv.Spec.AccessModes, func(m corev1.PersistentVolumeAccessMode) bool { return m != corev1.ReadOnlyMany })
	if readOnly {
		return findings
	}
	if owner != nil && !v.growing {
		findings = append(findings, q.subvolumeQuota(v.Cluster, group, name, owner))
	}
	return append(findings, q.groupQuota(v.Cluster, group))
}

// subvolumeOf returns the subvolume that holds the directory in a volume's attributes, which is in /volumes/GROUP/SUBVOLUME.
func subvolumeOf(attributes map[string]string) (_ fs.Group, name string, found bool) {
	directory := path.Join("/", cmp.Or(attributes[volumes.RootPath], attributes["subvolumePath"]))
	below, inVolumes := strings.CutPrefix(directory, "/volumes/")
	group, below, inGroup := strings.Cut(below, "/")
	name, _, _ = strings.Cut(below, "/")
	return fs.Group{FS: attributes["fsName"], Name: group}, name, inVolumes && inGroup && attributes["fsName"] != ""
}

// provisionedVolume returns the PersistentVolume for which a driver has created a subvolume, or nil. The finding is nil
// unless the volumes could not be read.
func (q *inquiry) provisionedVolume(group fs.Group, name string) (owner *corev1.PersistentVolume, readFailure *Finding) {
	err := volumes.Each(q.ctx, q.Client, func(pv *corev1.PersistentVolume) {
		v, ours := volumes.Of(pv)
		otherGroup, otherName, _ := subvolumeOf(v.Attributes)
		if ours && v.Attributes[volumes.RootPath] == "" && otherGroup == group && otherName == name {
			owner = pv.DeepCopy()
		}
	})
	if err != nil {
		return nil, failedRead("Kubernetes", err)
	}
	return owner, nil
}

// sharedFiles warns that the files of a static volume are deleted with the PVC of owner, for which their subvolume was
// provisioned. The static volume's own policy Retain does not prevent that. It returns nil if owner is nil or retained.
func sharedFiles(owner, static *corev1.PersistentVolume) *Finding {
	if owner == nil || owner.Spec.PersistentVolumeReclaimPolicy == corev1.PersistentVolumeReclaimRetain {
		return nil
	}
	return newFinding("PVC "+volumes.Claim(owner)).
		is(Warning, "owns the files of %s, and deleting it deletes them for both", cmp.Or(volumes.Claim(static), static.Name)).
		suggest(advice.Do("to keep the files in that case").Command(`kubectl patch pv %s -p '{"spec":{"persistentVolumeReclaimPolicy":"Retain"}}'`, owner.Name))
}
