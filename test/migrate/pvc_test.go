package migrate

import (
	"fmt"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/yaml"

	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/testing/testlevel"
	"github.com/castellan-storage/castellan/test/lib/rook"
)

// deviceSets returns a patch of the CephCluster with one device set of count OSDs, each with a data and a metadata PVC.
func deviceSets(count int) string {
	return fmt.Sprintf(`spec: {storage: {storageClassDeviceSets: [{name: set, count: %d, portable: true, volumeClaimTemplates: [{metadata: {name: data}, spec: %s}, {metadata: {name: metadata}, spec: %[2]s}]}]}}`, count, rook.BlockVolume)
}

// withDeviceSet returns a cluster with three host OSDs, and a device set that has no OSDs yet.
func withDeviceSet(t *testing.T, count int) *fixture {
	f := newFixture(t)
	f.check(yaml.Unmarshal([]byte(deviceSets(count)), f.Cluster))
	f.Core("sdb")
	f.patch(&corev1.Node{Name: "node2"}, `metadata: {labels: {topology.kubernetes.io/zone: a}}`)
	return f
}

// The device set has a count of 1, but two OSDs. Rook ignores a lowered count, so adoption must not act on it.
func TestAdoptOSDsOnPVCs(t *testing.T) {
	f := withDeviceSet(t, 1)
	f.PVCOSD(0, nil)
	f.PVCOSD(2, nil)
	f.adopt()

	pvcs := f.list(&corev1.PersistentVolumeClaim{})
	f.equal("PVCs", 4, len(pvcs))
	for _, pvc := range pvcs {
		f.equal("owners of "+pvc.Name, 0, len(pvc.OwnerReferences))
		f.equal("finalizers of "+pvc.Name, []string{"ceph.rook.io/disaster-protection"}, pvc.Finalizers)
	}

	for _, job := range f.list(&batchv1.Job{}) {
		f.equal("PVC held by "+job.Name, "", job.Labels[names.PVCLabel])
	}

	t.Run("then upgrade and shrink", func(t *testing.T) {
		testlevel.Slow(t)
		f.T = t
		f.patch(cluster(), `spec: {cephVersion: {image: "`+newImage+`"}}`)
		f.reconcile()
		f.expectReady()
		for _, text := range []string{newImage, `"db":"set-metadata-2x7k2p"`, "host=set-data-2x7k2p zone=a", "topology.kubernetes.io/zone: a", "topology.kubernetes.io/zone=a"} {
			f.expectCastellanPods("rook-ceph-osd-4", text)
		}
		// Go back to Rook as hack/prepare-rollback does, lower the count there, and return.
		f.patch(cluster(), deviceSets(2))
		f.reconcile()
		before := f.workloads()
		for _, pvc := range pvcs {
			f.patch(pvc, `metadata: {finalizers: null, annotations: {castellan.ceph.io/pvc-record: null, castellan.ceph.io/data-pvc: null}}`)
		}
		f.patch(cluster(), deviceSets(1))
		f.reconcile()
		f.equal("restarted", "", f.restarted(before))
		for _, pvc := range pvcs {
			f.equal("finalizers of "+pvc.Name, 1, len(f.get(pvc).Finalizers))
		}

		// A count that is lowered under Castellan does remove an OSD.
		for _, count := range []int{2, 1} {
			f.patch(cluster(), deviceSets(count))
			f.reconcile()
			f.equal("PVCs", 2*count, len(f.list(&corev1.PersistentVolumeClaim{})))
		}
	})
}

// The PVCs of an OSD exist, but its Deployment is gone. The operator starts the OSD from them.
func TestAdoptPVCsWithoutDeployment(t *testing.T) {
	testlevel.Slow(t)
	f := withDeviceSet(t, 1)
	f.check(f.Client.Delete(t.Context(), f.PVCOSD(0, nil)))
	f.reconcile()
	f.expectReady()
	f.equal("PVC", "set-data-0x7k2p", f.get(daemon("osd-3")).Labels[names.PVCLabel])
	f.expectCastellanPods("rook-ceph-osd-3", `"db":"set-metadata-0x7k2p"`)
}

// osd.3 keeps its pod. osd.4, whose init container fetches the key from a KMS, gets Castellan's.
func TestAdoptEncryptedOSDsOnPVCs(t *testing.T) {
	testlevel.Slow(t)
	f := withDeviceSet(t, 2)
	f.patch(cluster(), strings.Replace(deviceSets(2), "portable", "encrypted: true, portable", 1))
	f.patch(cluster(), "status: {observedGeneration: 2}")

	// The keys of both are in Secrets here; package encryption tests adoption from a KMS.
	f.EncryptedPVCOSD(0, "encryption-open")
	f.EncryptedPVCOSD(1, "encryption-kms-get-kek", "encryption-open")

	before := f.workloads()
	f.reconcile()
	f.expectReady()
	f.equal("restarted", "mgr-a mgr-b osd-4", f.restarted(before))
	f.expectCastellanPods("rook-ceph-osd-4", "set-metadata-1x7k2p-db-dmcrypt")
	key := f.get(&corev1.Secret{Namespace: ns, Name: "rook-ceph-osd-encryption-key-set-data-0x7k2p"})
	f.equal("key, owners, finalizers", "key 0 1", fmt.Sprintf("%s %d %d", key.Data["dmcrypt-key"], len(key.OwnerReferences), len(key.Finalizers)))
}

// lvmMode makes an OSD's Deployment say that the OSD was created in LVM mode.
func lvmMode(d *appsv1.Deployment) {
	d.Spec.Template.Spec.Containers[0].Env[1] = corev1.EnvVar{Name: "ROOK_CV_MODE", Value: "lvm"}
}

func TestLVMModeOSDOnPVCsFailsTheCheck(t *testing.T) {
	testlevel.Slow(t)
	f := withEveryKind(t)
	f.PVCOSD(0, lvmMode)
	if r := f.report(); r.Ready || !strings.Contains(r.String(), "only raw-mode OSDs") {
		t.Errorf("want the check to block, because only raw-mode OSDs are adopted:\n%s", r)
	}
}

func TestLVMModeOSDOnPVCsIsLeftRunning(t *testing.T) {
	testlevel.Slow(t)
	f := withDeviceSet(t, 1)
	d := f.PVCOSD(0, lvmMode)
	f.reconcile()
	f.equal("Deployment", d.Spec, f.get(daemon("osd-3")).Spec)
	f.equal("PVCs", 2, len(f.list(&corev1.PersistentVolumeClaim{})))
	if got := fmt.Sprint(f.get(cluster()).Status.Components); !strings.Contains(got, "rook-ceph-osd-3 does not describe an OSD in raw mode") {
		t.Errorf("the components are %s, want them to name the OSD that is not in raw mode", got)
	}
}
