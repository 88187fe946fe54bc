package remedies

import (
	"time"

	corev1 "k8s.io/api/core/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph/pool"
	"github.com/castellan-storage/castellan/test/lib/follow"
)

var poolSituations = map[string]situation{
	"a pool has an invalid spec": {reasons: []string{"InvalidSpec"}, cause: func(w *world) hands {
		setSize := func(size int) {
			w.kubectl(`patch cephblockpool p --type=merge -p '{"spec":{"replicated":{"size":%d}}}'`, size)
		}
		setSize(1)
		return hands{"InvalidSpec": by(func() { setSize(3) })}
	}},
	"a pool in use is deleted": {reasons: []string{"ObjectHasDependents"}, cause: func(w *world) hands {
		w.addVolume()
		w.kubectl("delete cephblockpool p")
		return nil
	}},
	"the cluster is deleted": {cause: func(w *world) hands {
		w.addVolume()
		w.kubectl("delete cephcluster rook-ceph")
		return nil
	}},
	"a pool is deleted in Ceph": {reasons: []string{"StorageLost"}, cause: func(w *world) hands {
		w.addVolume()
		w.ceph("osd pool set p nodelete false")
		w.must(pool.Delete("p").Do(w.T.Context(), w.Ceph))
		w.pass(10 * time.Minute)
		return nil
	}},
	"a filesystem is taken offline": {reasons: []string{"FilesystemOffline"}, cause: func(w *world) hands {
		w.addFilesystem()
		w.ceph("fs fail fs")
		w.pass(5 * time.Minute)
		return nil
	}},
	"a filesystem is set down": {reasons: []string{"FilesystemOffline"}, cause: func(w *world) hands {
		w.addFilesystem()
		w.ceph("fs set fs down true")
		w.pass(5 * time.Minute)
		return nil
	}},
	"a new pool needs zones that only the nodes' labels have": {reasons: []string{"WaitingForOSDs"}, nodes: 3, cause: func(w *world) hands {
		for i := range 3 {
			w.run("kubectl label node %s %s=zone%d", w.Node(i+1), corev1.LabelTopologyZone, i+1)
		}
		zonal := &cephv1.CephBlockPool{Namespace: w.Namespace, Name: "zonal"}
		zonal.Spec.Replicated.Size = 3
		zonal.Spec.FailureDomain = "zone"
		w.must(w.Client.Create(w.T.Context(), zonal))
		return hands{"WaitingForOSDs": follow.AllCommands}
	}},
	"a pool with the user's own flag nodelete is deleted": {reasons: []string{"PoolProtected"}, nodes: 3, cause: func(w *world) hands {
		w.ceph("osd pool create kept 8")
		w.ceph("osd pool set kept nodelete true")
		kept := &cephv1.CephBlockPool{Namespace: w.Namespace, Name: "kept"}
		kept.Spec.Replicated.Size = 3
		w.must(w.Client.Create(w.T.Context(), kept), w.wait(time.Minute))
		w.kubectl("delete cephblockpool kept")
		return hands{"PoolProtected": follow.LastCommand} // the deletion was meant
	}},
}

// addVolume adds a PersistentVolume in the pool p.
func (w *world) addVolume() {
	pv := &corev1.PersistentVolume{Name: "database"}
	pv.Spec.CSI = &corev1.CSIPersistentVolumeSource{
		Driver: "rook-ceph.rbd.csi.ceph.com", VolumeAttributes: map[string]string{"clusterID": w.Namespace, "pool": "p"},
	}
	w.must(w.Client.Create(w.T.Context(), pv))
}

// addFilesystem adds the filesystem fs.
func (w *world) addFilesystem() {
	fs := &cephv1.CephFilesystem{Namespace: w.Namespace, Name: "fs"}
	fs.Spec.MetadataPool.Replicated.Size = 3
	fs.Spec.MetadataServer.ActiveCount = 1
	fs.Spec.DataPools = []cephv1.NamedPoolSpec{{Replicated: cephv1.ReplicatedSpec{Size: 3}}}
	w.must(w.Client.Create(w.T.Context(), fs), w.wait(2*time.Minute))
}
