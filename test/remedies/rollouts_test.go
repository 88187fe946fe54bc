package remedies

import (
	"time"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph/mgr"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/testing/cephtest"
	"github.com/castellan-storage/castellan/test/lib/follow"
	"github.com/castellan-storage/castellan/test/lib/sim"
)

var rolloutSituations = map[string]situation{
	"an edit breaks the OSDs": {reasons: []string{"DaemonNotRecovered"}, cause: func(w *world) hands {
		w.Edit(annotateOSDs(sim.BrokenAnnotation))
		w.pass(15 * time.Minute)
		return hands{"DaemonNotRecovered": by(func() { w.Edit(func(cl *cephv1.CephCluster) { cl.Spec.Annotations = nil }) })}
	}},
	"a mgr that is to go has the label do-not-reconcile": {reasons: []string{"ReconcileSkipped"}, cause: func(w *world) hands {
		w.kubectl("label deployment rook-ceph-mgr-b %s=true", names.DoNotReconcileLabel)
		w.Edit(func(cl *cephv1.CephCluster) { cl.Spec.Mgr.Count = 1 })
		return hands{"ReconcileSkipped": by(func() { w.kubectl("label deployment rook-ceph-mgr-b %s-", names.DoNotReconcileLabel) })}
	}},
	"the active mgr hangs": {reasons: []string{"MgrUnresponsive"}, cause: func(w *world) hands {
		recovers := w.Ceph.Inject(cephtest.Fault{Prefix: "pg stat", ReplyLost: true})
		return hands{"MgrUnresponsive": w.failingOver(follow.FirstCommand, recovers)}
	}},
	"a rollout is paused": {reasons: []string{"RolloutPaused"}, nodes: 3, cause: func(w *world) hands {
		w.kubectl("annotate cephcluster rook-ceph %s=true", names.PauseRolloutAnnotation)
		w.Edit(annotateOSDs("edited"))
		return nil
	}},
	"a pause holds up the rotation of keys": {reasons: []string{"RotationDeferred"}, nodes: 3, cause: func(w *world) hands {
		w.Sim.CheckKeys()
		w.kubectl("annotate cephcluster rook-ceph %s=true", names.PauseRolloutAnnotation)
		w.kubectl(`patch cephcluster rook-ceph -p '{"spec":{"security":{"cephx":{"daemon":{"keyRotationPolicy":"KeyGeneration","keyGeneration":2}}}}}'`)
		return nil
	}},
	"outdated statistics hold up a rollout": {reasons: []string{"OSDNotOkToStop"}, nodes: 3, cause: func(w *world) hands {
		restartMgr := w.freezeStatistics()
		w.Edit(annotateOSDs("edited"))
		w.pass(20 * time.Minute)
		return hands{"OSDNotOkToStop": restartMgr}
	}},
	"a forgotten drain holds up a rollout": {reasons: []string{"DisruptionBudgetHeld"}, nodes: 3, spec: withBudgets, cause: func(w *world) hands {
		w.run("kubectl cordon %s", w.osd(1).node)
		w.kubectl("delete pod -l ceph-osd-id=1")
		w.pass(time.Minute)
		w.Edit(annotateOSDs("edited"))
		w.pass(20 * time.Minute)
		return nil
	}},
	"a module of the mgr has failed": {reasons: []string{"CephHealthError"}, nodes: 3, cause: func(w *world) hands {
		w.Ceph.SetHealth("MGR_MODULE_ERROR", "HEALTH_ERR", "Module 'devicehealth' has failed: disk I/O error")
		w.user.Otherwise = w.failingOver(follow.LastCommand, func() { w.Ceph.ClearHealth("MGR_MODULE_ERROR") })
		return nil
	}},
}

// annotateOSDs returns an edit that restarts all OSDs.
func annotateOSDs(key string) func(*cephv1.CephCluster) {
	return func(cl *cephv1.CephCluster) { cl.Spec.Annotations = cephv1.AnnotationsSpec{"osd": {key: "true"}} }
}

func (w *world) activeMgr() string {
	mgrs, err := mgr.New(w.Ceph).Dump(w.T.Context())
	w.must(err)
	return mgrs.Active
}

// failingOver wraps a Hand for a fault that only another active mgr ends.
func (w *world) failingOver(hand follow.Hand, recovers func()) follow.Hand {
	return func(a follow.Advice) error {
		faulty := w.activeMgr()
		err := hand(a)
		w.Ceph.Tick(2)
		if w.activeMgr() != faulty {
			recovers()
		}
		return err
	}
}

// freezeStatistics keeps the active mgr from updating the PGs' statistics, and returns the Hand for that.
func (w *world) freezeStatistics() follow.Hand {
	w.Ceph.FreezePGStats(true)
	return w.failingOver(follow.FirstCommand, func() { w.Ceph.FreezePGStats(false) })
}
