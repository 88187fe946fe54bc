package v1

import (
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// ConditionType names one aspect of an object's state. The same strings are the values of
// status.phase.
type ConditionType string

// Phases that users, scripts and dashboards of Rook look for.
const (
	// ConditionConnecting means that an external cluster is being reached.
	ConditionConnecting ConditionType = "Connecting"
	// ConditionConnected means that an external cluster was reached and is being monitored.
	ConditionConnected ConditionType = "Connected"
	// ConditionProgressing means that the object is being reconciled.
	ConditionProgressing ConditionType = "Progressing"
	// ConditionReady means that the object matches its spec and can be used.
	ConditionReady ConditionType = "Ready"
	// ConditionFailure means that the last reconcile ended in an error; the message names it.
	ConditionFailure ConditionType = "Failure"
	// ConditionDeleting means that the object was deleted and is being torn down. This
	// phase is never left.
	ConditionDeleting ConditionType = "Deleting"
)

// ConditionReason is a machine-readable CamelCase reason for a condition's status.
type ConditionReason string

// Reasons known to users of Rook.
const (
	// ClusterCreatedReason means that the cluster is up.
	ClusterCreatedReason ConditionReason = "ClusterCreated"
	// ClusterConnectedReason means that the external cluster is reachable.
	ClusterConnectedReason ConditionReason = "ClusterConnected"
	// ClusterProgressingReason means that a part of the cluster is being changed.
	ClusterProgressingReason ConditionReason = "ClusterProgressing"
	// ClusterDeletingReason means that the cluster is being torn down.
	ClusterDeletingReason ConditionReason = "ClusterDeleting"
	// ClusterConnectingReason means that the external cluster was not reached yet.
	ClusterConnectingReason ConditionReason = "ClusterConnecting"
	// ReconcileSucceeded means that the reconcile ended with nothing left to do.
	ReconcileSucceeded ConditionReason = "ReconcileSucceeded"
	// ReconcileFailed means that the reconcile ended in an error.
	ReconcileFailed ConditionReason = "ReconcileFailed"
	// ReconcileStarted means that a new spec was seen and work on it began.
	ReconcileStarted ConditionReason = "ReconcileStarted"
	// ReconcileRequeuing means that the reconcile is waiting and has been requeued.
	ReconcileRequeuing ConditionReason = "ReconcileRequeuing"
	// DeletingReason means that the object is being torn down.
	DeletingReason ConditionReason = "Deleting"
	// ObjectHasDependentsReason means that other objects need this one.
	ObjectHasDependentsReason ConditionReason = "ObjectHasDependents"
	// ObjectHasNoDependentsReason means that nothing needs this object any more.
	ObjectHasNoDependentsReason ConditionReason = "ObjectHasNoDependents"
	// PoolNotEmptyReason means that the pool holds images.
	PoolNotEmptyReason ConditionReason = "PoolNotEmpty"
	// PoolEmptyReason means that the pool holds no image.
	PoolEmptyReason ConditionReason = "PoolEmpty"
	// RadosNamespaceNotEmptyReason means that the RADOS namespace holds images.
	RadosNamespaceNotEmptyReason ConditionReason = "RadosNamespaceNotEmpty"
	// RadosNamespaceEmptyReason means that the RADOS namespace holds no image.
	RadosNamespaceEmptyReason ConditionReason = "RadosNamespaceEmpty"
)

// Condition is one observed aspect of an object.
type Condition struct {
	// Type is the aspect, for example Ready. There is one condition per type.
	Type ConditionType `json:"type,omitempty"`
	// Status is True, False or Unknown.
	Status corev1.ConditionStatus `json:"status,omitempty"`
	// Reason is a machine-readable CamelCase reason.
	Reason ConditionReason `json:"reason,omitempty"`
	// Message is a human-readable description of the state and any remedy.
	Message string `json:"message,omitempty"`
	// LastHeartbeatTime is when the condition was last written, even if its
	// status stayed the same.
	LastHeartbeatTime metav1.Time `json:"lastHeartbeatTime,omitempty"`
	// LastTransitionTime is when the status last changed.
	LastTransitionTime metav1.Time `json:"lastTransitionTime,omitempty"`
	// ObservedGeneration is the metadata.generation that the condition is based on. If it is lower
	// than the object's, the condition is out of date.
	ObservedGeneration int64 `json:"observedGeneration,omitempty"`
}

// FindCondition returns the condition of the given type, or nil.
func FindCondition(conditions []Condition, t ConditionType) *Condition {
	for i := range conditions {
		if conditions[i].Type == t {
			return &conditions[i]
		}
	}
	return nil
}

// IsConditionTrue reports whether the condition is present and True.
func IsConditionTrue(conditions []Condition, t ConditionType) bool {
	c := FindCondition(conditions, t)
	return c != nil && c.Status == corev1.ConditionTrue
}

// Status is the status of kinds that report nothing but their own progress.
type Status struct {
	// Phase summarizes the state: Progressing, Ready, Failure, Deleting, ...
	Phase ConditionType `json:"phase,omitempty"`
	// ObservedGeneration is the last metadata.generation that was fully reconciled.
	ObservedGeneration int64 `json:"observedGeneration,omitempty"`
	// Conditions provide details about the phase.
	Conditions []Condition `json:"conditions,omitempty"`

	// Problems lists what is wrong or unfinished, with the remedies. The conditions say the same in text.
	// +optional
	// +listType=atomic
	Problems []Problem `json:"problems,omitempty"`
}
