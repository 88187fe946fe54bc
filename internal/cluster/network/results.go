package network

import (
	"encoding/json"
	"time"

	corev1 "k8s.io/api/core/v1"
)

const (
	// CheckApp is the app label of check pods, and the name of the ConfigMap with their Results.
	CheckApp = "rook-ceph-network-check"

	resultsKey = "results"
)

// Results are the outcomes of a cluster's network checks.
type Results struct {
	// Completed is the value of names.CheckNetworkAnnotation for which all checks have an outcome. A user changes that
	// annotation to repeat the checks.
	Completed string `json:"completed,omitempty"`
	// Checks is keyed by what was checked: "node worker-1".
	Checks map[string]Result `json:"checks"`
}

// Result is the outcome of one check.
type Result struct {
	// Input is a hash of what the outcome depends on, and Targets the number of addresses tried.
	Input   string `json:"input,omitempty"`
	Targets int    `json:"targets,omitempty"`
	// Problem is empty if the check passed. In a message it follows the check's key: "node worker-1" "cannot be checked: ...".
	Problem string `json:"problem,omitempty"`
	// Started is when the pod of a failed check was created, which times the retry. It is zero if the check passed.
	Started time.Time `json:"started,omitzero"`
}

// ResultsOf decodes the ConfigMap, which may be nil. Damaged results count as none, so the checks
// run again.
func ResultsOf(cm *corev1.ConfigMap) (r Results) {
	if cm == nil || json.Unmarshal([]byte(cm.Data[resultsKey]), &r) != nil {
		return Results{}
	}
	return r
}

// Data encodes the results for the ConfigMap.
func (r Results) Data() map[string]string {
	text, _ := json.Marshal(r) // plain values always encode
	return map[string]string{resultsKey: string(text)}
}
