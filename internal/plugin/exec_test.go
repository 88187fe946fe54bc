package plugin

import (
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/castellan-storage/castellan/internal/names"
)

// The plugin sends keys and commands to the operator's pod, and believes its answers.
func TestMirrorPodIsNotTheOperator(t *testing.T) {
	pod := func(namespace, name string, labels map[string]string, mirror bool) *corev1.Pod {
		p := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: name, Labels: labels}}
		p.Status.Phase = corev1.PodRunning
		if mirror {
			p.Annotations = map[string]string{corev1.MirrorPodAnnotationKey: "x"}
		}
		return p
	}
	p := &Plugin{Client: fake.NewClientBuilder().WithObjects(
		pod("storage", "a-forged", map[string]string{names.OperatorNamespaceLabel: "attacker"}, true),
		pod("storage", "mon", map[string]string{names.OperatorNamespaceLabel: "system"}, false),
		pod("attacker", "operator", map[string]string{"app": OperatorName}, false),
		pod("system", "a-forged", map[string]string{"app": OperatorName}, true),
		pod("system", "operator", map[string]string{"app": OperatorName}, false),
	).Build()}

	got, err := p.OperatorPod(t.Context(), "storage")
	if err != nil {
		t.Fatal(err)
	}
	if got.Namespace != "system" || got.Name != "operator" {
		t.Errorf("OperatorPod = %s/%s, want system/operator", got.Namespace, got.Name)
	}
}
