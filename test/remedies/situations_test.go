package remedies

import (
	"time"

	corev1 "k8s.io/api/core/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph/mgr"
	"github.com/castellan-storage/castellan/internal/ceph/pool"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/testing/cephtest"
	"github.com/castellan-storage/castellan/test/lib/follow"
	"github.com/castellan-storage/castellan/test/lib/sim"
)

var situations = map[string]situation{
	// OSDs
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

	// Replacements
	"a disk dies": {reasons: []string{"OSDDown", "AwaitingSwap"}, cause: func(w *world) hands {
		o := w.osd(1)
		w.kill(o)
		w.pass(5 * time.Minute)
		return hands{"OSDDown": follow.LastCommand, "AwaitingSwap": w.swapping(o)}
	}},
	"a disk dies, and its data has nowhere to go": {reasons: []string{"OSDDown", "AwaitingSwap"}, nodes: 3, cause: func(w *world) hands {
		o := w.osd(1)
		w.kill(o)
		w.pass(5 * time.Minute)
		return hands{"OSDDown": follow.LastCommand, "AwaitingSwap": w.swapping(o)}
	}},
	"a disk is swapped without a request": {reasons: []string{"AwaitingRequest"}, cause: func(w *world) hands {
		w.swap(w.osd(1))
		w.kubectl("annotate cephcluster rook-ceph %s=1", names.RescanAnnotation)
		w.pass(15 * time.Minute)
		return nil
	}},
	"a working disk cannot be drained": {reasons: []string{"InsufficientCapacity"}, nodes: 3, cause: func(w *world) hands {
		w.plugin("osd replace 1")
		return hands{"InsufficientCapacity": follow.FirstCommand, "AwaitingSwap": w.swapping(w.osd(1))} // the user has no further host
	}},
	"a removal has nowhere to put the data": {reasons: []string{"InsufficientCapacity"}, nodes: 3, cause: func(w *world) hands {
		w.plugin("osd remove 1")
		return hands{"InsufficientCapacity": follow.FirstCommand}
	}},
	"a request has the wrong confirmation": {reasons: []string{"WrongConfirmation"}, cause: func(w *world) hands {
		w.kubectl("annotate deployment rook-ceph-osd-1 %s=yes", names.ReplaceAnnotation)
		return hands{"AwaitingSwap": w.swapping(w.osd(1))}
	}},
	"a request meets the label do-not-reconcile": {reasons: []string{"Fenced"}, cause: func(w *world) hands {
		w.kubectl("label deployment rook-ceph-osd-1 %s=true", names.DoNotReconcileLabel)
		w.kubectl("annotate deployment rook-ceph-osd-1 %s=%s", names.ReplaceAnnotation, spec.Confirmation(1))
		return hands{"AwaitingSwap": w.swapping(w.osd(1))}
	}},
	"a request for an OSD that is destroyed": {reasons: []string{"AlreadyDestroyed"}, cause: func(w *world) hands {
		w.Sim.Break(w.osd(1).uuid, true)
		w.pass(15 * time.Minute)
		w.ceph("osd destroy 1 --force")
		w.plugin("osd replace 1")
		return hands{"AlreadyDestroyed": follow.AllCommands}
	}},
	"a request for an OSD that is purged": {reasons: []string{"NoSuchOSD"}, cause: func(w *world) hands {
		w.Sim.Break(w.osd(1).uuid, true)
		w.pass(15 * time.Minute)
		w.ceph("osd purge 1 --force")
		w.plugin("osd replace 1")
		return nil
	}},
	"an OSD on a PVC is to keep its disk": {reasons: []string{"OnPVC"}, spec: onPVCs, cause: func(w *world) hands {
		w.plugin("osd replace 1 --same-disk")
		return nil
	}},
	"noin keeps the new OSD out": {reasons: []string{"NotIn"}, cause: func(w *world) hands {
		o := w.readyForSwap(1)
		w.ceph("osd set noin")
		w.swap(o)
		w.pass(30 * time.Minute)
		return nil
	}},
	"the new disk has been used": {reasons: []string{"NewDiskAmbiguous"}, cause: func(w *world) hands {
		o := w.readyForSwap(1)
		w.swap(o).PartTable = "gpt"
		return hands{"NewDiskAmbiguous": w.wiping(o.node)}
	}},
	"the new disk is too small": {reasons: []string{"DiskTooSmall"}, nodes: 3, cause: func(w *world) hands {
		w.Ceph.PutData("p", 100000, 7<<30)
		o := w.osd(1)
		w.kill(o)
		w.plugin("osd replace 1")
		w.pass(15 * time.Minute)
		w.swap(o).Size = 6 << 30
		return hands{"DiskTooSmall": w.swapping(o)}
	}},
	"the node of a replacement loses power": {cause: func(w *world) hands {
		o := w.readyForSwap(1)
		w.Sim.Kill(o.node)
		revive := by(func() { w.Sim.Revive(o.node) })
		return hands{"NodeUnavailable": revive, "Unreachable": revive, "AwaitingSwap": w.swapping(o)}
	}},
	"a replacement loses its saved state": {reasons: []string{"SavedStateMissing"}, cause: func(w *world) hands {
		w.readyForSwap(1)
		w.kubectl("annotate deployment rook-ceph-osd-1 %s-", names.ReplacementStateAnnotation)
		return hands{"SavedStateMissing": follow.AllCommands}
	}},
	"the new disk cannot be written at first": {reasons: []string{"PrepareFailed"}, cause: func(w *world) hands {
		disk := w.swap(w.readyForSwap(1))
		disk.WriteError = "input/output error"
		w.pass(30 * time.Minute)
		return hands{"PrepareFailed": byAnd(func() { disk.WriteError = "" }, follow.FirstCommand)}
	}},

	// Nodes
	"a node loses power": {reasons: []string{"Unreachable"}, cause: func(w *world) hands {
		w.Sim.Kill(w.Node(1))
		return hands{"Unreachable": by(func() { w.Sim.Revive(w.Node(1)) })}
	}},
	"a node never returns": {reasons: []string{"Unreachable"}, spec: onAllNodes, cause: func(w *world) hands {
		w.Sim.Kill(w.Node(1))
		w.pass(30 * time.Minute)
		return hands{"Unreachable": follow.FirstCommand, follow.Diagnosed: w.awaitExporter}
	}},
	"a cordon holds up an update": {reasons: []string{"NodeCordoned"}, cause: func(w *world) hands {
		node := w.osd(1).node
		w.run("kubectl cordon %s", node)
		w.Edit(annotateOSDs("edited"))
		w.pass(30 * time.Minute)
		return hands{"NodeCordoned": by(func() { w.run("kubectl uncordon %s", node) })}
	}},
	"a node is deleted": {spec: onAllNodes, cause: func(w *world) hands {
		w.Sim.Kill(w.Node(1))
		w.must(w.Sim.ForgetNode(w.T.Context(), w.Node(1)))
		w.pass(30 * time.Minute)
		return hands{follow.Diagnosed: follow.FirstCommand}
	}},
	"a lost node holds the volumes of daemons": {reasons: []string{"PodNotRunning"}, nodes: 5, spec: onPVCs, cause: func(w *world) hands {
		w.Sim.Kill(w.Node(1))
		w.pass(15 * time.Minute)
		return hands{follow.Diagnosed: w.awaitExporter}
	}},
	"a drained node stays cordoned": {spec: withBudgets, cause: func(w *world) hands {
		w.run("kubectl cordon %s", w.osd(1).node)
		w.kubectl("delete pod -l ceph-osd-id=1")
		return nil
	}},
	"a maintenance is not ended": {reasons: []string{"InMaintenance"}, cause: func(w *world) hands {
		w.plugin("node maintenance start %s", w.Node(1))
		return nil
	}},
	"the cluster is stopped": {reasons: []string{"ClusterStopped"}, cause: func(w *world) hands {
		w.plugin("cluster stop")
		return nil
	}},

	// Mons, mgrs and rollouts
	"mons are older than the requirement of msgr2": {reasons: []string{"MonsPredateSetting"}, cause: func(w *world) hands {
		w.Edit(func(cl *cephv1.CephCluster) {
			cl.Spec.Network.Connections = &cephv1.ConnectionsSpec{RequireMsgr2: true}
		})
		w.pass(15 * time.Minute)
		return nil
	}},
	"a mon crashes, and no node is free": {reasons: []string{"MonUnschedulable"}, nodes: 3, spec: onHostNetwork, cause: func(w *world) hands {
		w.Sim.Break("mon.a", true)
		w.pass(30 * time.Minute)
		return hands{"MonUnschedulable": follow.FirstCommand} // the user has no further node
	}},
	"an edit breaks the OSDs": {reasons: []string{"DaemonNotRecovered"}, cause: func(w *world) hands {
		w.Edit(annotateOSDs(sim.BrokenAnnotation))
		w.pass(15 * time.Minute)
		return hands{"DaemonNotRecovered": by(func() { w.Edit(func(cl *cephv1.CephCluster) { cl.Spec.Annotations = nil }) })}
	}},
	"the mons cannot move to their StorageClass": {reasons: []string{"MonMoveFailed"}, cause: func(w *world) hands {
		w.Edit(monsOn(sim.UnwritableClass))
		w.pass(time.Hour)
		return hands{"MonMoveFailed": by(func() { w.Edit(monsOn("fast")) })}
	}},
	"a pool has an invalid spec": {reasons: []string{"InvalidSpec"}, cause: func(w *world) hands {
		setSize := func(size int) {
			w.kubectl(`patch cephblockpool p --type=merge -p '{"spec":{"replicated":{"size":%d}}}'`, size)
		}
		setSize(1)
		return hands{"InvalidSpec": by(func() { setSize(3) })}
	}},
	"the spec names a disk that is missing": {reasons: []string{"DeviceMissing"}, cause: func(w *world) hands {
		w.Edit(func(cl *cephv1.CephCluster) {
			cl.Spec.Storage.Nodes[0].Devices = []cephv1.Device{{Name: "sdb"}, {Name: "sdc"}}
		})
		return hands{"DeviceMissing": byAnd(func() { w.Sim.AddDisk(w.Node(1), "sdc") }, follow.FirstCommand)}
	}},
	"a rollout is paused": {reasons: []string{"RolloutPaused"}, cause: func(w *world) hands {
		w.kubectl("annotate cephcluster rook-ceph %s=true", names.PauseRolloutAnnotation)
		w.Edit(annotateOSDs("edited"))
		return hands{"RolloutPaused": by(func() { w.kubectl("annotate cephcluster rook-ceph %s-", names.PauseRolloutAnnotation) })}
	}},
	"a mgr that is to go has the label do-not-reconcile": {reasons: []string{"ReconcileSkipped"}, cause: func(w *world) hands {
		w.kubectl("label deployment rook-ceph-mgr-b %s=true", names.DoNotReconcileLabel)
		w.Edit(func(cl *cephv1.CephCluster) { cl.Spec.Mgr.Count = 1 })
		return hands{"ReconcileSkipped": by(func() { w.kubectl("label deployment rook-ceph-mgr-b %s-", names.DoNotReconcileLabel) })}
	}},
	"the active mgr hangs": {reasons: []string{"MgrUnresponsive"}, cause: func(w *world) hands {
		recovers := w.Ceph.Inject(cephtest.Fault{Prefix: "pg stat", ReplyLost: true})
		return hands{"MgrUnresponsive": func(a follow.Advice) error {
			hanging := w.activeMgr()
			err := follow.FirstCommand(a)
			w.Ceph.Tick(2)
			if w.activeMgr() != hanging {
				recovers()
			}
			return err
		}}
	}},

	// Pools and filesystems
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
}

func onAllNodes(cl *cephv1.CephCluster) {
	cl.Spec.Storage.Nodes = nil
	cl.Spec.Storage.UseAllNodes = true
}

// annotateOSDs returns an edit that restarts all OSDs.
func annotateOSDs(key string) func(*cephv1.CephCluster) {
	return func(cl *cephv1.CephCluster) { cl.Spec.Annotations = cephv1.AnnotationsSpec{"osd": {key: "true"}} }
}

func withBudgets(cl *cephv1.CephCluster) { cl.Spec.DisruptionManagement.ManagePodBudgets = new(true) }

func onHostNetwork(cl *cephv1.CephCluster) { cl.Spec.Network.Provider = cephv1.NetworkProviderHost }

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

func (w *world) activeMgr() string {
	mgrs, err := mgr.New(w.Ceph).Dump(w.T.Context())
	w.must(err)
	return mgrs.Active
}

// awaitExporter is the Hand for the advice to start a machine that is gone for good. Only its exporter is left there, which outlasts
// the node's last daemon by five minutes.
func (w *world) awaitExporter(follow.Advice) error { return w.wait(5 * time.Minute) }
