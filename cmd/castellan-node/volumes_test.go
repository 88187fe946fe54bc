package main

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"sigs.k8s.io/yaml"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/controller/osd/scan"
	"github.com/castellan-storage/castellan/internal/node/device"
	"github.com/castellan-storage/castellan/internal/node/osd/choice"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/osd/reserved"
	"github.com/castellan-storage/castellan/internal/osd/selection"
)

const persistentVolumes = `
- {metadata: {name: direct}, spec: {local: {path: /dev/xb}}}
- {metadata: {name: linked}, spec: {local: {path: /mnt/disks/a}}}
- {metadata: {name: relative}, spec: {local: {path: /mnt/disks/b}}}
- metadata: {name: other-node}
  spec:
    local: {path: /dev/xa}
    nodeAffinity: {required: {nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [n2]}]}]}}
- {metadata: {name: ebs}, spec: {csi: {volumeHandle: vol-0a1b2c3d4e5f60718}}}
- {metadata: {name: cinder}, spec: {csi: {volumeHandle: 6f1c0c0e-51a7-4b0e-9d35-0f6f3a1c2b4d}}}
- {metadata: {name: gce}, spec: {csi: {volumeHandle: projects/p/zones/z/disks/database-1}}}
- {metadata: {name: san}, spec: {iscsi: {iqn: "iqn.2001-04.com.example:disk1"}}}
`

// useAllDevices must not take a disk that backs a PersistentVolume. The test goes from the objects in Kubernetes, through the Job
// that the operator renders, to the node's choice. Only xa may be used: the volume with that path is on another node.
func TestUseAllDevicesLeavesPersistentVolumesAlone(t *testing.T) {
	var pvs []corev1.PersistentVolume
	if err := yaml.Unmarshal([]byte(persistentVolumes), &pvs); err != nil {
		t.Fatal(err)
	}
	var attached []storagev1.VolumeAttachment
	for _, name := range []string{"ebs", "cinder", "gce"} {
		attached = append(attached, storagev1.VolumeAttachment{
			Spec:   storagev1.VolumeAttachmentSpec{Source: storagev1.VolumeAttachmentSource{PersistentVolumeName: &name}},
			Status: storagev1.VolumeAttachmentStatus{AttachmentMetadata: map[string]string{"password": "hunter2"}},
		})
	}

	// Render the Job for node n1. Its request must not contain the attachments' secrets.
	node := &corev1.Node{Name: "n1", Labels: map[string]string{corev1.LabelHostname: "n1"}}
	cl := &cephv1.CephCluster{}
	observed := scan.Observed{HasBootstrapKey: true, Volumes: map[string][]wire.PersistentVolume{}}
	observed.Resolved.Nodes = []selection.Node{{Name: "n1", Host: "n1", Index: -1, Selection: wire.Selection{UseAll: true}}}
	for _, name := range scan.Due(cl, observed) {
		observed.Volumes[name] = reserved.VolumesOn(node, pvs, attached)
	}
	pod := scan.Plan(cl, observed).Create[0].(*batchv1.Job).Spec.Template.Spec
	var req wire.Provision
	if value := pod.Containers[0].Env[0].Value; wire.Decode(value, &req) != nil || strings.Contains(value, "hunter2") {
		t.Fatalf("the request is %s, want it to be valid and without the password", value)
	}

	// A temporary directory stands in for the pod's mount of the host's /mnt/disks.
	disks := t.TempDir()
	for name, target := range map[string]string{"a": "/dev/xc", "b": "../../dev/xd"} {
		if err := os.Symlink(target, filepath.Join(disks, name)); err != nil {
			t.Fatal(err)
		}
	}
	for _, m := range pod.Containers[0].VolumeMounts {
		host := pod.Volumes[slices.IndexFunc(pod.Volumes, func(v corev1.Volume) bool { return v.Name == m.Name })].HostPath
		for i, v := range req.Volumes {
			if host != nil && host.Path == "/mnt/disks" {
				req.Volumes[i].Path = strings.Replace(v.Path, m.MountPath, disks, 1)
			}
		}
	}

	devices := []device.Device{
		{Name: "xa"},
		{Name: "xb"},                           // the volume "direct"
		{Name: "xb1", Parents: []string{"xb"}}, // a partition of it
		{Name: "xc"},                           // "linked"
		{Name: "xd"},                           // "relative"
		{Name: "xe", Serial: "vol0a1b2c3d4e5f60718"}, // "ebs"
		{Name: "xf", Serial: "6f1c0c0e-51a7-4b0e-9"}, // "cinder"
		{Name: "xg", Links: []string{"/dev/disk/by-id/google-database-1"}},
		{Name: "xh", Links: []string{"/dev/disk/by-path/ip-10.0.0.1:3260-iscsi-iqn.2001-04.com.example:disk1-lun-0"}},
	}
	for i := range devices {
		d := &devices[i]
		d.Path = "/dev/" + d.Name
		d.Type = device.Disk
		d.Size = device.MinSize
		d.HasNode = true
		d.Inventory = &device.Inventory{Available: true}
	}

	for _, verdict := range choice.Choose(devices, choice.Selection{UseAll: true}, choice.Facts{Volumes: resolve(req.Volumes)}) {
		if verdict.Use != (verdict.Device.Name == "xa") {
			t.Errorf("%s is used: %t (%s), want only xa to be used", verdict.Device.Name, verdict.Use, verdict.Message)
		}
	}
}
