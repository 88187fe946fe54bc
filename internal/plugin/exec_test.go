package plugin

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/plugin/remote"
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

// A repair of the mons takes minutes, and often runs while nodes fail.
func TestAConnectionOutlastsTheEvictionOfTheOperator(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		evicted := make(chan error)
		p := &Plugin{Client: fake.NewClientBuilder().Build(), OperatorNamespace: "system"}
		p.Exec = func(ctx context.Context, pod *corev1.Pod, _ string, _ []string, s Streams) error {
			namesPod := ceph.Func(func(context.Context, ceph.Target, ceph.Command) (ceph.Reply, error) {
				return ceph.Reply{Out: []byte(pod.Name)}, nil
			})
			go remote.Server{Ceph: func(context.Context, string) (ceph.Commander, error) { return namesPod, nil }}.Serve(ctx, s.In, s.Out)
			return <-evicted
		}
		defer close(evicted)

		start := func(name string) *corev1.Pod {
			pod := &corev1.Pod{Namespace: "system", Name: name, Labels: map[string]string{"app": OperatorName}}
			pod.Status.Phase = corev1.PodRunning
			if err := p.Client.Create(t.Context(), pod); err != nil {
				t.Fatal(err)
			}
			return pod
		}
		old := start("old")
		operator, err := p.Connect(t.Context(), "storage")
		if err != nil {
			t.Fatal(err)
		}
		defer operator.Close()
		ask := func() (ceph.Reply, error) {
			synctest.Wait()
			return operator.Ceph("storage").Mon(t.Context(), ceph.Cmd("quorum_status"))
		}

		if err := p.Client.Delete(t.Context(), old); err != nil {
			t.Fatal(err)
		}
		evicted <- ExitCode(137)

		if _, err := ask(); err == nil || !strings.Contains(err.Error(), "the operator has no running pod") {
			t.Errorf("between the pods the error is %v, want it to name the missing pod", err)
		}

		start("new")
		if reply, err := ask(); err != nil || string(reply.Out) != "new" {
			t.Errorf("got %q, %v; want the answer of the new pod", reply.Out, err)
		}
	})
}
