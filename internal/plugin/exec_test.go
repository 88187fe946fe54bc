package plugin

import (
	"testing"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/castellan-storage/castellan/internal/names"
)

// The plugin sends keys and commands to the operator's pod, and believes its answers. Any kubelet can create a mirror pod
// with any labels, so such a pod must neither redirect the plugin to another namespace nor pass for the operator.
func TestMirrorPodIsNotTheOperator(t *testing.T) {
	pod := func(namespace, name string, labels map[string]string) *corev1.Pod {
		p := &corev1.Pod{Namespace: namespace, Name: name, Labels: labels}
		p.Status.Phase = corev1.PodRunning
		return p
	}
	asMirrorPod := func(p *corev1.Pod) *corev1.Pod {
		p.Annotations = map[string]string{corev1.MirrorPodAnnotationKey: "x"}
		return p
	}

	// The forged pods have names that come first in a list.
	p := &Plugin{Client: fake.NewClientBuilder().WithObjects(
		asMirrorPod(pod("storage", "a-forged", map[string]string{names.OperatorNamespaceLabel: "attacker"})),
		pod("storage", "mon", map[string]string{names.OperatorNamespaceLabel: "system"}),
		pod("attacker", "operator", map[string]string{"app": OperatorName}),
		asMirrorPod(pod("system", "a-forged", map[string]string{"app": OperatorName})),
		pod("system", "operator", map[string]string{"app": OperatorName}),
	).Build()}

	got, err := p.OperatorPod(t.Context(), "storage")
	if err != nil {
		t.Fatal(err)
	}
	if got.Namespace != "system" || got.Name != "operator" {
		t.Errorf("OperatorPod = %s/%s, want system/operator", got.Namespace, got.Name)
	}
}
