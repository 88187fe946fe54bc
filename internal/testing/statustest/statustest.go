// Package statustest lets tests check the components of a CephCluster in the same way as conditions.
package statustest

import (
	corev1 "k8s.io/api/core/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
)

// Find returns the condition or the component of that name, or nil. A component that is Ready is True with the
// reason ReconcileSucceeded.
func Find(cl *cephv1.CephCluster, name string) *cephv1.Condition {
	component, found := cl.Status.Components[name]
	if !found {
		return cephv1.FindCondition(cl.Status.Conditions, cephv1.ConditionType(name))
	}
	c := &cephv1.Condition{
		Type:               cephv1.ConditionType(name),
		Status:             corev1.ConditionFalse,
		Reason:             cephv1.ConditionReason(component.Reason),
		Message:            kit.Describe(kube.ProblemsOf(cl, name)...),
		ObservedGeneration: component.ObservedGeneration,
		LastTransitionTime: component.Since,
		LastHeartbeatTime:  component.Updated,
	}
	if component.State == cephv1.ComponentReady {
		c.Status = corev1.ConditionTrue
		c.Reason = "ReconcileSucceeded"
	}
	return c
}
