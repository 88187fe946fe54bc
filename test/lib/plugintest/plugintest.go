// Package plugintest connects the kubectl plugin to an operator in the same process.
package plugintest

import (
	"context"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/plugin/remote"
)

// Connect returns a plugin whose exec into the operator's pod reaches server.
func Connect(t *testing.T, c client.Client, namespace string, server remote.Server) *plugin.Plugin {
	pod := &corev1.Pod{
		Name: "operator", Namespace: namespace, Labels: map[string]string{"app": plugin.OperatorName},
		Spec: corev1.PodSpec{Containers: []corev1.Container{{Name: plugin.OperatorName, Image: "castellan:test"}}},
	}
	if err := c.Create(t.Context(), pod); err != nil {
		t.Fatal(err)
	}
	pod.Status = corev1.PodStatus{Phase: corev1.PodRunning, ContainerStatuses: []corev1.ContainerStatus{{Name: plugin.OperatorName}}}
	if err := c.Status().Update(t.Context(), pod); err != nil {
		t.Fatal(err)
	}
	return &plugin.Plugin{Client: c, Now: time.Now, OperatorNamespace: namespace, Exec: func(ctx context.Context, _ *corev1.Pod, _ string, _ []string, s plugin.Streams) error {
		server.Serve(ctx, s.In, s.Out)
		return nil
	}}
}
