package spec

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/node/wire"
)

// Rook's only record of an OSD is its Deployment. This file reads that record for adoption, and
// writes it so that a cluster can go back to Rook.

const (
	// CephxAnnotation on an OSD's pods is the cephv1.CephxStatus of its key, as JSON.
	CephxAnnotation = "cephx-status"

	// LocationFlag is the argument of ceph-osd with the CRUSH location that it joins when it starts.
	LocationFlag = "--crush-location="

	typeLabel = "device-type"
)

// envOf returns the first value that the daemon or an init container has for a variable, or "".
func envOf(deployment *appsv1.Deployment, name string) string {
	for _, container := range slices.Concat(deployment.Spec.Template.Spec.Containers, deployment.Spec.Template.Spec.InitContainers) {
		for _, env := range container.Env {
			if env.Name == name && env.Value != "" {
				return env.Value
			}
		}
	}
	return ""
}

// FlagOf returns the value of a flag such as WeightFlag in an OSD's Deployment, or "".
func FlagOf(deployment *appsv1.Deployment, flag string) string {
	for _, container := range deployment.Spec.Template.Spec.Containers {
		for _, arg := range slices.Concat(container.Command, container.Args) {
			if value, ok := strings.CutPrefix(arg, flag); ok {
				return value
			}
		}
	}
	return ""
}

// LocationOf returns the CRUSH location in which an OSD belongs, or "".
func LocationOf(d *appsv1.Deployment) string {
	return cmp.Or(d.Annotations[names.CrushLocationAnnotation], FlagOf(d, LocationFlag))
}

// blockPath returns the path of the OSD's data device from either of the variables in which Rook records it, or "".
func blockPath(d *appsv1.Deployment) string {
	return cmp.Or(envOf(d, "ROOK_BLOCK_PATH"), envOf(d, "ROOK_LV_PATH"))
}

// RookRecord reads enough of Rook's record to run an OSD, and reports whether there is one. The
// result names no disk, because the recorded paths may be stale.
func RookRecord(deployment *appsv1.Deployment) (wire.OSD, bool) {
	id, err := IDOf(deployment)
	record := wire.OSD{
		ID: id, UUID: envOf(deployment, "ROOK_OSD_UUID"), Mode: cmp.Or(envOf(deployment, "ROOK_CV_MODE"), "lvm"),
		Encrypted: deployment.Labels[EncryptedLabel] == "true" || strings.Contains(blockPath(deployment), "-dmcrypt"),
	}
	if deployment.Labels[names.PVCLabel] != "" {
		rookVolumes(deployment, &record)
	}
	return record, err == nil && record.UUID != ""
}

// AddRookRecord adds to a Deployment what only Rook reads. live is the existing Deployment for the same disk, or nil. Its
// values are kept, so that a renamed device does not restart the OSD: both operators search for the disk when the pod
// starts.
func AddRookRecord(deployment *appsv1.Deployment, osd OSD, live *appsv1.Deployment) {
	path := func(p *wire.Part) string { return cmp.Or(p, &wire.Part{}).Path }
	volumes := cmp.Or(osd.Record.Volumes, &wire.Volumes{})
	env := []corev1.EnvVar{
		{Name: "ROOK_BLOCK_PATH", Value: osd.Record.Data.Path},
		{Name: "ROOK_METADATA_DEVICE", Value: path(osd.Record.DB)},
		{Name: "ROOK_WAL_DEVICE", Value: path(osd.Record.WAL)},
		{Name: "ROOK_OSD_DEVICE_CLASS", Value: osd.DeviceClass},
		{Name: "ROOK_LV_BACKED_PV"},
		{Name: "ROOK_TOPOLOGY_AFFINITY", Value: volumes.Topology},
	}
	diskType := deviceType(osd.Record.Data)
	cephxStatus := fmt.Sprintf(`{"keyGeneration":1,"keyCephVersion":%q}`, deployment.Labels["ceph-version"])

	if live != nil && blockPath(live) != "" {
		for i := range env {
			env[i].Value = envOf(live, env[i].Name)
		}
		env[0].Value = blockPath(live) // ROOK_BLOCK_PATH, which live may have as ROOK_LV_PATH
		diskType = live.Labels[typeLabel]
		cephxStatus = live.Spec.Template.Annotations[CephxAnnotation]
	}

	env = append(env, corev1.EnvVar{Name: "ROOK_NODE_NAME", Value: cmp.Or(osd.Host, volumes.Data)})
	env = slices.DeleteFunc(env, func(e corev1.EnvVar) bool { return e.Value == "" })

	pod := &deployment.Spec.Template
	for _, container := range containersNamed(&pod.Spec, "activate", "osd") {
		container.Env = slices.Concat(container.Env, env)
	}

	if diskType != "" {
		deployment.Labels[typeLabel] = diskType
		pod.Labels[typeLabel] = diskType
	}
	if cephxStatus != "" {
		pod.Annotations[CephxAnnotation] = cephxStatus
	}
}

// deviceType returns the value of Rook's label device-type for a disk.
func deviceType(part wire.Part) string {
	switch {
	case part.Rotational:
		return "hdd"
	case strings.HasPrefix(part.Disk, "nvme"):
		return "nvme"
	}
	return "ssd"
}
