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
func envOf(d *appsv1.Deployment, name string) string {
	for _, c := range slices.Concat(d.Spec.Template.Spec.Containers, d.Spec.Template.Spec.InitContainers) {
		for _, e := range c.Env {
			if e.Name == name && e.Value != "" {
				return e.Value
			}
		}
	}
	return ""
}

// FlagOf returns the value of a flag such as WeightFlag in an OSD's Deployment, or "".
func FlagOf(d *appsv1.Deployment, flag string) string {
	for _, c := range d.Spec.Template.Spec.Containers {
		for _, arg := range slices.Concat(c.Command, c.Args) {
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

func blockPath(d *appsv1.Deployment) string {
	return cmp.Or(envOf(d, "ROOK_BLOCK_PATH"), envOf(d, "ROOK_LV_PATH"))
}

// RookRecord reads enough of Rook's record to run an OSD, and reports whether there is one. The
// result names no disk, because the recorded paths may be stale.
func RookRecord(d *appsv1.Deployment) (wire.OSD, bool) {
	id, err := IDOf(d)
	r := wire.OSD{
		ID: id, UUID: envOf(d, "ROOK_OSD_UUID"), Mode: cmp.Or(envOf(d, "ROOK_CV_MODE"), "lvm"),
		Encrypted: d.Labels[EncryptedLabel] == "true" || strings.Contains(blockPath(d), "-dmcrypt"),
	}
	if d.Labels[names.PVCLabel] != "" {
		rookVolumes(d, &r)
	}
	return r, err == nil && r.UUID != ""
}

// AddRookRecord adds to dep what only Rook reads. live is the Deployment for the same disk, or nil.
// Its values are kept, so that a renamed device does not restart the OSD: both operators search for
// the disk when the pod starts.
func AddRookRecord(dep *appsv1.Deployment, o OSD, live *appsv1.Deployment) {
	path := func(p *wire.Part) string { return cmp.Or(p, &wire.Part{}).Path }
	volumes := cmp.Or(o.Record.Volumes, &wire.Volumes{})
	env := []corev1.EnvVar{
		{Name: "ROOK_BLOCK_PATH", Value: o.Record.Data.Path},
		{Name: "ROOK_METADATA_DEVICE", Value: path(o.Record.DB)},
		{Name: "ROOK_WAL_DEVICE", Value: path(o.Record.WAL)},
		{Name: "ROOK_OSD_DEVICE_CLASS", Value: o.DeviceClass},
		{Name: "ROOK_LV_BACKED_PV"},
		{Name: "ROOK_TOPOLOGY_AFFINITY", Value: volumes.Topology},
	}
	kind := deviceType(o.Record.Data)
	cephx := fmt.Sprintf(`{"keyGeneration":1,"keyCephVersion":%q}`, dep.Labels["ceph-version"])
	if live != nil && blockPath(live) != "" {
		for i := range env {
			env[i].Value = envOf(live, env[i].Name)
		}
		env[0].Value = blockPath(live)
		kind = live.Labels[typeLabel]
		cephx = live.Spec.Template.Annotations[CephxAnnotation]
	}
	env = append(env, corev1.EnvVar{Name: "ROOK_NODE_NAME", Value: cmp.Or(o.Host, volumes.Data)})
	env = slices.DeleteFunc(env, func(e corev1.EnvVar) bool { return e.Value == "" })
	pod := &dep.Spec.Template
	for _, list := range [][]corev1.Container{pod.Spec.InitContainers, pod.Spec.Containers} {
		for i := range list {
			if c := &list[i]; c.Name == "osd" || c.Name == "activate" {
				c.Env = slices.Concat(c.Env, env)
			}
		}
	}
	if kind != "" {
		dep.Labels[typeLabel] = kind
		pod.Labels[typeLabel] = kind
	}
	if cephx != "" {
		pod.Annotations[CephxAnnotation] = cephx
	}
}

func deviceType(p wire.Part) string {
	switch {
	case p.Rotational:
		return "hdd"
	case strings.HasPrefix(p.Disk, "nvme"):
		return "nvme"
	}
	return "ssd"
}
