package kube

import (
	"encoding/json"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// Conditions returns status.conditions of any kind.
func Conditions(obj client.Object) []metav1.Condition {
	var view struct {
		Status struct{ Conditions []metav1.Condition }
	}
	data, _ := json.Marshal(obj) // an API object always has an encoding
	if err := json.Unmarshal(data, &view); err != nil {
		return nil
	}
	return view.Status.Conditions
}
