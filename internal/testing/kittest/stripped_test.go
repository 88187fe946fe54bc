package kittest

import (
	"errors"
	"testing"

	corev1 "k8s.io/api/core/v1"
	clientgoscheme "k8s.io/client-go/kubernetes/scheme"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/kit"
)

// Like the operator's cache, the client that a driver gets drops the volumes of pods. Its live reader keeps them.
func TestDriversSeePodVolumesOnlyLive(t *testing.T) {
	pod := &corev1.Pod{Namespace: "ns", Name: "a", Spec: corev1.PodSpec{Volumes: []corev1.Volume{{Name: "key"}}}}
	store, err := NewStore(clientgoscheme.Scheme, pod)
	if err != nil {
		t.Fatal(err)
	}

	// Booting hands the driver its Env, which the test keeps.
	var env kit.Env
	r := running{w: &World{Env: kit.Env{Client: store.Client()}, Drivers: []Driver{func(e kit.Env) Runner { env = e; return Runner{} }}}}
	r.boot()

	for _, tt := range []struct {
		from    client.Reader
		volumes int
	}{
		{from: env.Client, volumes: 0},
		{from: env.Live, volumes: 1},
	} {
		from, want := tt.from, tt.volumes
		got, list := &corev1.Pod{}, &corev1.PodList{}
		err := errors.Join(from.Get(t.Context(), client.ObjectKeyFromObject(pod), got), from.List(t.Context(), list))
		if err != nil || len(got.Spec.Volumes) != want || len(list.Items[0].Spec.Volumes) != want {
			t.Errorf("want %d volumes, got the pod %v and the list %v, error %v", want, got, list, err)
		}
	}
}
