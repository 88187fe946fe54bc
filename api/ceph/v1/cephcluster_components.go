package v1

import metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

// ComponentState says whether a component has reached the spec.
type ComponentState string

const (
	// ComponentReady means that the component's part of the spec is in effect.
	ComponentReady ComponentState = "Ready"
	// ComponentWaiting means that the operator is working, retrying, or waiting for something that needs no intervention.
	ComponentWaiting ComponentState = "Waiting"
	// ComponentBlocked means that nothing happens until someone intervenes.
	ComponentBlocked ComponentState = "Blocked"
)

// ComponentStatus is the result of the latest reconcile of one part of a cluster, such as its mons.
// Its texts are derived from the entries of status.problems that have its name as their type.
type ComponentStatus struct {
	// State is Ready, Waiting or Blocked.
	State ComponentState `json:"state,omitempty"`
	// ObservedGeneration is the metadata.generation that the result is about.
	ObservedGeneration int64 `json:"observedGeneration,omitempty"`
	// Since is when the state or the reason last changed.
	//
	// +nullable
	Since metav1.Time `json:"since,omitzero"`
	// Reason is one CamelCase word, for example OSDNotOkToStop. While the component is Ready, it is empty, like object,
	// message, hint and also.
	Reason string `json:"reason,omitempty"`
	// Object names what the component waits for, for example osd.5.
	Object string `json:"object,omitempty"`
	// Message describes the problem.
	Message string `json:"message,omitempty"`
	// Hint is what a user can do about it.
	Hint string `json:"hint,omitempty"`
	// Also describes what else the component is waiting for.
	Also string `json:"also,omitempty"`
	// Updated is when any of these fields last changed. A long time without a change means that there is no progress.
	//
	// +nullable
	Updated metav1.Time `json:"updated,omitzero"`
}

// Unfinished reports whether the component has reported anything other than Ready.
func (c ComponentStatus) Unfinished() bool {
	return c.State == ComponentWaiting || c.State == ComponentBlocked
}

// SeenUnset records which destructive settings the operator has observed unset at least once.
//
// Castellan purges or recreates OSDs for these settings, and Rook does not. A value inherited from Rook is
// therefore no consent to that, and is ignored until the user has unset it and set it again.
type SeenUnset struct {
	// RemoveOSDsIfOutAndSafeToRemove is true once the spec field of that name was observed false.
	RemoveOSDsIfOutAndSafeToRemove bool `json:"removeOSDsIfOutAndSafeToRemove,omitempty"`
	// Migration is true once spec.storage.migration.confirmation was observed empty.
	Migration bool `json:"migration,omitempty"`
}
