package remedies

import (
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/test/lib/follow"
	"github.com/castellan-storage/castellan/test/lib/sim"
)

var monSituations = map[string]situation{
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
	"the mons cannot move to their StorageClass": {reasons: []string{"MonMoveFailed"}, cause: func(w *world) hands {
		w.Edit(monsOn(sim.UnwritableClass))
		w.pass(time.Hour)
		return hands{"MonMoveFailed": by(func() { w.Edit(monsOn("fast")) })}
	}},
	"an adopted mon does not fit the spec": {reasons: []string{"Adopted"}, cause: func(w *world) hands {
		node := w.deployment("rook-ceph-mon-a").Spec.Template.Spec.NodeSelector[corev1.LabelHostname]
		w.kubectl("annotate deployment rook-ceph-mon-a %s=true", names.MonAdoptedAnnotation)
		w.Edit(func(cl *cephv1.CephCluster) { cl.Spec.Placement = cephv1.PlacementSpec{"mon": avoiding(node)} })
		return nil
	}},
	"the PVCs of most mons are deleted": {reasons: []string{"HeldByFinalizer"}, spec: monsOn("fast"), cause: func(w *world) hands {
		w.kubectl("delete pvc rook-ceph-mon-a rook-ceph-mon-b")
		return hands{"HeldByFinalizer": follow.FirstCommand}
	}},
	"the PVC of a mon is larger than its template": {reasons: []string{"PVCsDiffer"}, spec: monsOn("fast"), cause: func(w *world) hands {
		w.Edit(func(cl *cephv1.CephCluster) {
			cl.Spec.Mon.VolumeClaimTemplate.Spec.Resources.Requests[corev1.ResourceStorage] = resource.MustParse("5Gi")
		})
		return nil
	}},
	"a mon is scaled to 0": {reasons: []string{"MonOutOfQuorum"}, cause: func(w *world) hands {
		// The operator starts the mon again after this interval.
		w.Edit(func(cl *cephv1.CephCluster) {
			cl.Spec.HealthCheck.DaemonHealth.Monitor.Interval = &metav1.Duration{Duration: 5 * time.Minute}
		})
		w.pass(time.Minute)
		w.kubectl("scale deployment rook-ceph-mon-a --replicas=0")
		w.until("the operator has seen the mon leave", func() bool {
			return w.deployment("rook-ceph-mon-a").Annotations[names.MonOutSinceAnnotation] != ""
		})
		return hands{"MonOutOfQuorum": follow.LastCommand} // the user wants it moved
	}},
	"the Deployment of a former mon is restored": {reasons: []string{"MonUnknown"}, cause: func(w *world) hands {
		old := w.deployment("rook-ceph-mon-a")
		w.plugin("mons move a")
		w.pass(5 * time.Minute)
		old.ResourceVersion = ""
		old.UID = ""
		w.must(w.Client.Create(w.T.Context(), old))
		return hands{"MonUnknown": follow.FirstCommand}
	}},
}

func onHostNetwork(cl *cephv1.CephCluster) { cl.Spec.Network.Provider = cephv1.NetworkProviderHost }

// avoiding returns the placement on all nodes but one.
func avoiding(node string) cephv1.Placement {
	others := corev1.NodeSelectorRequirement{Key: corev1.LabelHostname, Operator: corev1.NodeSelectorOpNotIn, Values: []string{node}}
	selector := &corev1.NodeSelector{NodeSelectorTerms: []corev1.NodeSelectorTerm{{MatchExpressions: []corev1.NodeSelectorRequirement{others}}}}
	return cephv1.Placement{NodeAffinity: &corev1.NodeAffinity{RequiredDuringSchedulingIgnoredDuringExecution: selector}}
}
