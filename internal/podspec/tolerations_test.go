package podspec

import (
	"testing"

	corev1 "k8s.io/api/core/v1"
)

func TestTolerates(t *testing.T) {
	taint := corev1.Taint{Key: "tier", Value: "5", Effect: corev1.TaintEffectNoSchedule}

	for _, c := range []struct {
		name     string
		operator corev1.TolerationOperator
		value    string
		want     bool
	}{
		{name: "Exists matches any value", operator: corev1.TolerationOpExists, want: true},
		{name: "the default operator matches the same value", value: "5", want: true},
		{name: "Equal does not match another value", operator: corev1.TolerationOpEqual, value: "4", want: false},
		{name: "Gt matches a taint with a greater value", operator: corev1.TolerationOpGt, value: "4", want: true},
		{name: "Gt does not match the same value", operator: corev1.TolerationOpGt, value: "5", want: false},
		{name: "Lt matches a taint with a smaller value", operator: corev1.TolerationOpLt, value: "10", want: true},
	} {
		t.Run(c.name, func(t *testing.T) {
			tolerations := []corev1.Toleration{{Key: "other"}, {Key: "tier", Operator: c.operator, Value: c.value}}
			if got := Tolerates(tolerations, taint); got != c.want {
				t.Errorf("Tolerates(%v, %v) = %t, want %t", tolerations, taint, got, c.want)
			}
		})
	}
}
