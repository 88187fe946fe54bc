package testlab

import (
	"fmt"
	"maps"
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/castellan-storage/castellan/lab/disk"
)

const (
	cloudProvisioner = "lab.castellan.ceph.io/cloud"
	// cloudDiskSize is the real size of every volume, whatever its PVC requests.
	cloudDiskSize = "10Gi"
)

const cloudClass = `apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: {name: %s}
provisioner: ` + cloudProvisioner + `
reclaimPolicy: Delete
volumeBindingMode: WaitForFirstConsumer
`

const cloudVolume = `apiVersion: v1
kind: PersistentVolume
metadata:
  name: %[1]s
  annotations: {pv.kubernetes.io/provisioned-by: ` + cloudProvisioner + `}
spec:
  storageClassName: %[2]s
  persistentVolumeReclaimPolicy: Delete
  volumeMode: %[3]s
  accessModes: [ReadWriteOnce]
  capacity: {storage: %[4]s}
  claimRef: {namespace: %[5]s, name: %[6]s, uid: %[7]s}
  local: {path: /dev/%[8]s, fsType: ext4}
  nodeAffinity:
    required:
      nodeSelectorTerms:
        - matchExpressions: [{key: ` + corev1.LabelTopologyZone + `, operator: In, values: [%[9]s]}]
`

// Cloud is a StorageClass like that of a cloud: each PVC gets a new disk, which is tied to a zone and destroyed with the PVC.
// It acts only in Sync, which a test calls while it waits.
type Cloud struct {
	lab   *Lab
	class string
	// Zones has the nodes of each zone.
	Zones map[string][]string
	// disks are by the name of their PersistentVolume.
	disks map[string]cloudDisk
}

type cloudDisk struct {
	disk.Disk
	zone string
}

// NewCloud labels the nodes with their zones, and creates the class.
func (l *Lab) NewCloud(t testing.TB, class string, zones map[string][]string) *Cloud {
	t.Helper()
	for zone, nodes := range zones {
		l.MustKubectl(t, slices.Concat([]string{"label", "node"}, nodes, []string{corev1.LabelTopologyZone + "=" + zone})...)
	}
	l.Apply(t, fmt.Sprintf(cloudClass, class))
	return &Cloud{lab: l, class: class, Zones: zones, disks: map[string]cloudDisk{}}
}

// Sync creates a volume for each PVC whose pod has been given a node, and destroys those of deleted PVCs.
func (c *Cloud) Sync(t testing.TB) {
	t.Helper()
	pvcs, err := c.lab.kube.CoreV1().PersistentVolumeClaims("").List(t.Context(), metav1.ListOptions{})
	if err != nil {
		t.Fatal(err)
	}

	unclaimed := maps.Clone(c.disks)
	for _, pvc := range pvcs.Items {
		name, node := "pvc-"+string(pvc.UID), pvc.Annotations["volume.kubernetes.io/selected-node"]
		_, exists := c.disks[name]
		delete(unclaimed, name)
		if !exists && node != "" && *pvc.Spec.StorageClassName == c.class {
			c.create(t, name, &pvc, c.ZoneOf(node))
		}
	}

	for name, d := range unclaimed {
		c.lab.PullDisk(t, c.Zones[d.zone][0], d.Name())
		c.lab.MustKubectl(t, "delete", "pv", name)
		delete(c.disks, name)
	}
}

func (c *Cloud) create(t testing.TB, name string, pvc *corev1.PersistentVolumeClaim, zone string) {
	t.Helper()
	d := cloudDisk{c.lab.AddDisk(t, c.Zones[zone][0], cloudDiskSize), zone}
	c.disks[name] = d
	c.Attach(t, zone)
	c.lab.Apply(t, fmt.Sprintf(cloudVolume, name, c.class, *pvc.Spec.VolumeMode, pvc.Spec.Resources.Requests.Storage(),
		pvc.Namespace, pvc.Name, pvc.UID, d.Name(), zone))
}

// Attach offers a zone's disks to all of its nodes. Only the first one keeps them when it restarts.
func (c *Cloud) Attach(t testing.TB, zone string) {
	t.Helper()
	for _, node := range c.Zones[zone][1:] {
		for _, d := range c.disks {
			if d.zone == zone {
				c.lab.MustExec(t, node, "sh", "-c", fmt.Sprintf("test -b /dev/%[1]s || mknod /dev/%[1]s b 7 %[2]d", d.Name(), d.Number))
			}
		}
	}
}

// ZoneOf returns the zone of a node, or "".
func (c *Cloud) ZoneOf(node string) string {
	for zone, nodes := range c.Zones {
		if slices.Contains(nodes, node) {
			return zone
		}
	}
	return ""
}
