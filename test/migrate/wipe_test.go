package migrate

import (
	"testing"
	"time"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/castellan-storage/castellan/internal/node/device"
	osdspec "github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/test/lib/operator"
)

// A new PVC of a device set holds an OSD of the cluster "previous". It is wiped only with wipeDevicesFromOtherClusters, and only if
// that cluster's identity is gone and the volume is not in use.
func TestWipeVolumesOfOtherClusters(t *testing.T) {
	f := withDeviceSet(t, 1)
	hold := func(on bool) {
		for _, node := range f.Cluster.Spec.Storage.Nodes {
			f.Sim.Hold(node.Name, on)
		}
	}

	// The prepare Job is held until the old OSD is on the volume.
	hold(true)
	f.reconcile()
	claim := f.list(&corev1.PersistentVolumeClaim{})[0].Name
	volume := f.Sim.Volume(claim)
	volume.OSD = &device.OSD{UUID: "old", FSID: "previous", Role: device.RoleBlock}
	hold(false)

	// expect runs the operator, and checks which cluster's OSD is on the volume.
	expect := func(when, fsid string) {
		t.Helper()
		f.reconcile()
		f.equal("cluster of the volume "+when, fsid, volume.OSD.FSID)
	}

	expect("without the setting", "previous")

	retained := &corev1.Secret{ObjectMeta: meta("rook-ceph-mon"), Data: map[string][]byte{"fsid": []byte("previous")}}
	retained.Namespace = "previous"
	f.check(f.Client.Create(t.Context(), retained))
	f.patch(cluster(), `spec: {cleanupPolicy: {wipeDevicesFromOtherClusters: true}}`)
	expect("while its identity exists", "previous")

	volume.Mounts = []string{"/in-use"}
	f.check(f.Client.Delete(t.Context(), retained))
	expect("while it is in use", "previous")

	// The refusal lasts until the user deletes the Job.
	volume.Mounts = nil
	job := f.get(&batchv1.Job{ObjectMeta: meta(osdspec.JobName(claim))})
	f.now = job.Status.Conditions[0].LastTransitionTime.Add(time.Hour)
	expect("an hour after the refusal", "previous")

	f.check(f.Client.Delete(t.Context(), job))
	expect("after the Job was deleted", operator.FSID)
}

// A PVC that Rook has created is never wiped, even if it holds the OSD of another cluster and the setting is on.
func TestAdoptedPVCIsNotWiped(t *testing.T) {
	f := withDeviceSet(t, 1)
	f.check(f.Client.Delete(t.Context(), f.PVCOSD(0, nil)))
	volume := f.Sim.Volume("set-data-0x7k2p")
	volume.OSD.FSID = "previous"
	volume.FSType = "ceph_bluestore"
	f.patch(cluster(), `spec: {cleanupPolicy: {wipeDevicesFromOtherClusters: true}}`)
	f.reconcile()
	f.equal("wiped", false, volume.OSD == nil)
}
