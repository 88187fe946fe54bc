package v1

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
)

// CommonStatus is what every kind of this group reports in the same way.
type CommonStatus struct {
	// The generation that this status describes. If it is behind metadata.generation, the latest
	// change has not been reconciled yet.
	// +optional
	ObservedGeneration int64 `json:"observedGeneration,omitempty"`

	// The current conditions. "Ready" reports whether the spec is in effect, and "Progressing"
	// whether work is in progress. The reason is machine-readable; the message names what is
	// missing.
	// +optional
	// +listType=map
	// +listMapKey=type
	// +patchMergeKey=type
	// +patchStrategy=merge
	Conditions []metav1.Condition `json:"conditions,omitempty" patchStrategy:"merge" patchMergeKey:"type"`

	// Problems lists what is wrong or unfinished, with the remedies. The conditions say the same in text.
	// +optional
	// +listType=atomic
	Problems []cephv1.Problem `json:"problems,omitempty"`
}

// PodCount compares the pods that should run with those that do.
type PodCount struct {
	// How many pods should run: the replicas of a Deployment, or the number of
	// nodes that a DaemonSet covers.
	Desired int32 `json:"desired"`

	// How many of them run the current spec.
	// +optional
	Updated int32 `json:"updated,omitempty"`

	// How many of them are ready to serve.
	Available int32 `json:"available"`
}

// Complete reports whether every desired pod runs the current spec and is available.
func (c PodCount) Complete() bool { return c.Updated >= c.Desired && c.Available >= c.Desired }

// Published records when an object was published to the driver configuration. Drivers see the
// change after the kubelet refreshes the mounted file, which takes up to about two minutes.
type Published struct {
	// When the current content was first observed in config.json.
	Since metav1.Time `json:"since"`

	// A digest of this object's entry in config.json, used to detect changes.
	Digest string `json:"digest"`
}
