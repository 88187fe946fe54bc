package cli

import (
	"testing"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"
)

func TestEditOutlastsABurstOfWrites(t *testing.T) {
	obj := &corev1.ConfigMap{Name: "busy"}
	c := fake.NewClientBuilder().WithObjects(obj).Build()

	const burst = 10
	tries := 0
	err := Edit(t.Context(), c, obj, func(cm *corev1.ConfigMap) error {
		tries++
		if tries <= burst {
			// Another writer gets in between Edit's read and its patch, which causes a conflict.
			return c.Update(t.Context(), cm.DeepCopy())
		}
		return nil
	})

	if err != nil || tries != burst+1 {
		t.Errorf("Edit = %v after %d tries, want success after %d", err, tries, burst+1)
	}
}
