package child

import (
	"reflect"
	"slices"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/event"
	"sigs.k8s.io/controller-runtime/pkg/predicate"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
)

// Mirroring is set up by a second controller, which reports in the condition MirroringReady. This file makes the Ready
// condition of a pool, RADOS namespace or filesystem depend on that condition.

// Reasons of names.ConditionMirroringReady with which a change to spec.mirroring is refused.
const (
	ReasonMirroringInUse       = "MirroringInUse"
	ReasonImagesWouldBeDeleted = "ImagesWouldBeDeleted"
	ReasonPeerConflict         = "PeerConflict"
	ReasonPeersRemain          = "PeersRemain"
)

// mirroringOf returns whether obj asks for mirroring, and its condition MirroringReady or nil.
func mirroringOf(obj kit.Object) (enabled bool, c *cephv1.Condition) {
	var conditions []cephv1.Condition
	switch o := obj.(type) {
	case *cephv1.CephBlockPool:
		// The setting is ignored on an erasure coded pool, which therefore gets no condition.
		enabled = o.Spec.Mirroring.Enabled && !o.Spec.IsErasureCoded()
		conditions = o.Status.Conditions
	case *cephv1.CephBlockPoolRadosNamespace:
		enabled = o.Spec.Mirroring != nil
		conditions = o.Status.Conditions
	case *cephv1.CephFilesystem:
		enabled = o.Spec.Mirroring != nil && o.Spec.Mirroring.Enabled
		conditions = o.Status.Conditions
	}
	return enabled, cephv1.FindCondition(conditions, names.ConditionMirroringReady)
}

// awaitMirroring keeps obj from being Ready until its mirroring controller has seen the spec, and while that
// controller refuses the spec. Other problems, such as an unreachable peer, do not count.
func awaitMirroring(obj kit.Object) *kit.Wait {
	refusals := []string{kit.ReasonInvalidSpec, ReasonConflict, ReasonMirroringInUse, ReasonImagesWouldBeDeleted, ReasonPeerConflict, ReasonPeersRemain}
	enabled, condition := mirroringOf(obj)
	if !enabled && condition == nil {
		return nil
	}

	notYetObserved := condition == nil || condition.ObservedGeneration < obj.GetGeneration()
	if notYetObserved {
		return &kit.Wait{Reason: kit.ReasonInProgress, Message: "spec.mirroring is being applied", For: 5 * time.Second}
	}
	if !slices.Contains(refusals, string(condition.Reason)) {
		return nil
	}

	var plan kit.Plan
	for _, problem := range kube.ProblemsOf(obj, names.ConditionMirroringReady) {
		wait := Blocked(problem.Reason, problem.Message, problem.Remedy)
		wait.Refused = true
		plan.Await(wait)
	}
	return plan.Wait
}

// mirroringChanged accepts the updates that change the result of awaitMirroring.
func mirroringChanged() predicate.Predicate {
	return predicate.Funcs{UpdateFunc: func(e event.UpdateEvent) bool {
		return !reflect.DeepEqual(awaitMirroring(e.ObjectOld), awaitMirroring(e.ObjectNew))
	}}
}
