package remedies

import (
	"syscall"
	"time"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/testing/cephtest"
	"github.com/castellan-storage/castellan/test/lib/follow"
)

var osdSituations = map[string]situation{
	"an OSD is scaled to 0": {reasons: []string{"OSDStopped"}, cause: func(w *world) hands {
		w.kubectl("scale deployment rook-ceph-osd-1 --replicas=0")
		return nil
	}},
	"an OSD is destroyed by hand": {reasons: []string{"OSDDestroyed"}, cause: func(w *world) hands {
		o := w.osd(1)
		w.Sim.Break(o.uuid, true)
		w.pass(15 * time.Minute)
		w.ceph("osd destroy 1 --force")
		return hands{"OSDDestroyed": byAnd(func() { w.swap(o) }, follow.AllCommands)}
	}},
	"an OSD is purged by hand": {reasons: []string{"OSDPurged"}, cause: func(w *world) hands {
		w.Sim.Break(w.osd(1).uuid, true)
		w.pass(15 * time.Minute)
		w.ceph("osd purge 1 --force")
		return hands{"OSDPurged": follow.FirstCommand}
	}},
	"an OSD is marked out": {cause: func(w *world) hands {
		w.ceph("osd out 1")
		return nil
	}},
	"noup keeps an OSD down": {cause: func(w *world) hands {
		w.ceph("osd set noup")
		w.kubectl("delete pod -l ceph-osd-id=1")
		return nil
	}},
	"noout is forgotten": {cause: func(w *world) hands {
		w.ceph("osd set noout")
		return nil
	}},
	"an OSD is in the wrong CRUSH host": {reasons: []string{"RedundancyLowerThanReported"}, cause: func(w *world) hands {
		w.Sim.AddDisk(w.osd(1).node, "sdc")
		w.kubectl("annotate cephcluster rook-ceph %s=1", names.RescanAnnotation)
		w.pass(2 * time.Minute)
		w.ceph("osd crush add-bucket other host root=default")
		w.ceph("osd crush move osd.4 host=other")
		w.pass(5 * time.Minute)
		return nil
	}},
	"the spec names a disk that is missing": {reasons: []string{"DeviceMissing"}, cause: func(w *world) hands {
		w.Edit(func(cl *cephv1.CephCluster) {
			cl.Spec.Storage.Nodes[0].Devices = []cephv1.Device{{Name: "sdb"}, {Name: "sdc"}}
		})
		return hands{"DeviceMissing": byAnd(func() { w.Sim.AddDisk(w.Node(1), "sdc") }, follow.FirstCommand)}
	}},
	"the preparation of a new disk fails": {reasons: []string{"StorageProblem"}, nodes: 3, cause: func(w *world) hands {
		recovers := w.Ceph.Inject(cephtest.Fault{Prefix: "osd new", Errno: syscall.EIO})
		w.Sim.AddDisk(w.Node(1), "sdc")
		w.rescan()
		return hands{"StorageProblem": byAnd(recovers, follow.FirstCommand)}
	}},
	"a replacement leaves the old PVC behind": {reasons: []string{"UnusedPVCs"}, spec: onPVCs, cause: func(w *world) hands {
		w.kubectl("annotate deployment rook-ceph-osd-1 %s=true", names.PreservePVCAnnotation)
		w.plugin("osd replace 1")
		w.pass(10 * time.Minute)
		return nil
	}},
	"the template of the PVCs gets a label": {reasons: []string{"OSDsDiffer"}, spec: onPVCs, cause: func(w *world) hands {
		w.Edit(func(cl *cephv1.CephCluster) {
			cl.Spec.Storage.StorageClassDeviceSets[0].VolumeClaimTemplates[0].Labels = map[string]string{"team": "storage"}
		})
		return hands{"OSDsDiffer": by(func() { w.kubectl("label pvc -l %s team=storage", names.DeviceSetLabel) })} // the command opens an editor
	}},
	"the pod of a deleted Deployment stays on a dead node": {reasons: []string{"OldPodExists"}, cause: func(w *world) hands {
		node := w.osd(1).node
		w.Sim.Kill(node)
		w.kubectl("delete deployment rook-ceph-osd-1")
		w.pass(20 * time.Minute)
		revive := by(func() { w.Sim.Revive(node) })
		return w.beginWith("OldPodExists", follow.FirstCommand, hands{"Unreachable": revive, follow.Diagnosed: revive})
	}},
}
