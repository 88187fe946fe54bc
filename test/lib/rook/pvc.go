package rook

import (
	"crypto/rand"
	"fmt"
	"strconv"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/cluster/identity"
	"github.com/castellan-storage/castellan/internal/node/device"
	"github.com/castellan-storage/castellan/internal/testing/cephtest"
)

// PVCOSD creates a portable OSD of the device set "set" in zone a, with a metadata PVC and a finished
// prepare Job. It returns the Deployment, which change may edit before it is created.
func (b *Builder) PVCOSD(index int, change func(*appsv1.Deployment)) *appsv1.Deployment {
	own, uuid, data := b.ownedBy(b.Cluster), b.Sim.Ceph.NewUUID(), fmt.Sprintf("set-data-%dx7k2p", index)
	key, err := identity.NewKey(rand.Reader, identity.AES256K, time.Now())
	b.check(err)
	n, err := cephtest.NewOSD(b.ctx(), b.Ceph, uuid, -1, key)
	b.check(err)
	id := strconv.Itoa(n)
	d := b.deployment("osd", "app=rook-ceph-osd,rook_cluster=$NS,ceph-osd-id="+id,
		fmt.Sprintf("osd=%s,ceph_daemon_id=%[1]s,ceph_daemon_type=osd,device-class=ssd,encrypted=false,osd-store=bluestore,portable=true,failure-domain=%s,ceph.rook.io/pvc=%[2]s,ceph.rook.io/DeviceSet=set", id, data),
		"--id", id, "--crush-location=root=default host="+data+" zone=a")
	pod := &d.Spec.Template.Spec
	pod.Containers[0].Env = []corev1.EnvVar{
		{Name: "ROOK_OSD_UUID", Value: uuid}, {Name: "ROOK_CV_MODE", Value: "raw"}, {Name: "ROOK_BLOCK_PATH", Value: "/mnt/" + data},
		{Name: "ROOK_PVC_BACKED_OSD", Value: "true"}, {Name: "ROOK_TOPOLOGY_AFFINITY", Value: corev1.LabelTopologyZone + "=a"},
	}
	for _, template := range []string{"data", "metadata"} {
		name, pvc := fmt.Sprintf("set-%s-%dx7k2p", template, index), &corev1.PersistentVolumeClaim{}
		own.object("v1 PersistentVolumeClaim "+name, `metadata: {labels: {ceph.rook.io/DeviceSet: set, ceph.rook.io/setIndex: "%d", ceph.rook.io/DeviceSetPVCId: set-%s-%[1]d}}, spec: %[3]s`, index, template, BlockVolume)
		b.check(b.Client.Get(b.ctx(), client.ObjectKey{Namespace: b.ns(), Name: name}, pvc))
		_, err := b.Sim.Bind(b.ctx(), pvc)
		b.check(err)
		pod.Volumes = append(pod.Volumes, corev1.Volume{Name: name, PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{ClaimName: name}})
		pod.InitContainers = append(pod.InitContainers, corev1.Container{
			Name: strings.TrimSuffix("blkdevmapper-"+template, "-data"), Image: pod.Containers[0].Image, VolumeDevices: []corev1.VolumeDevice{{Name: name, DevicePath: "/" + name}},
		})
	}
	b.Sim.Volume(data).OSD = &device.OSD{ID: n, UUID: uuid, FSID: b.Sim.Ceph.FSID(), Role: device.RoleBlock}
	own.prepareJob(data, "ceph.rook.io/DeviceSet: set, ceph.rook.io/pvc: "+data, "")
	if change != nil {
		change(d)
	}
	own.create("rook-ceph-osd-"+id, d)
	b.Settle()
	return d
}

// EncryptedPVCOSD is PVCOSD with a key Secret and further init containers.
func (b *Builder) EncryptedPVCOSD(index int, initContainers ...string) {
	b.PVCOSD(index, func(d *appsv1.Deployment) {
		pod, pvc := &d.Spec.Template.Spec, d.Labels["ceph.rook.io/pvc"]
		d.Labels["encrypted"] = "true"
		for _, name := range initContainers {
			pod.InitContainers = append(pod.InitContainers, corev1.Container{Name: name, Image: pod.Containers[0].Image})
		}
		b.ownedBy(b.Cluster).object("v1 Secret rook-ceph-osd-encryption-key-"+pvc, `metadata: {labels: {pvc_name: %s}}, type: kubernetes.io/rook, data: {dmcrypt-key: a2V5}`, pvc)
	})
}

// BlockVolume is the spec of the PVCs of PVCOSD.
const BlockVolume = `{volumeMode: Block, accessModes: [ReadWriteOnce], resources: {requests: {storage: 10Gi}}}`
