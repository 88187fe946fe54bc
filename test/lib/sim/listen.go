package sim

import (
	"context"
	"sync"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// listen wakes the loop when relevant objects change, because polling 50 times a second would
// dominate the API server's load. A client without watch support falls back to polling. The
// returned function waits for the watches to stop.
func (w *World) listen(ctx context.Context, c client.Client) (ended func()) {
	var listeners sync.WaitGroup
	watcher, ok := c.(client.WithWatch)
	for _, gvk := range []schema.GroupVersionKind{
		appsv1.SchemeGroupVersion.WithKind("DeploymentList"), batchv1.SchemeGroupVersion.WithKind("JobList"),
		corev1.SchemeGroupVersion.WithKind("PodList"), corev1.SchemeGroupVersion.WithKind("NodeList"),
	} {
		opts := []client.ListOption{client.InNamespace(w.ns)}
		if gvk.Kind == "NodeList" {
			opts = nil
		}
		listeners.Go(func() {
			for ctx.Err() == nil {
				if ok {
					w.watchKind(ctx, watcher, gvk, opts)
				}
				w.needsStep.Store(true) // events may have been missed
				select {
				case <-ctx.Done():
				case <-time.After(20 * time.Millisecond):
				}
			}
		})
	}
	return listeners.Wait
}

// watchKind handles events until the watch ends.
func (w *World) watchKind(ctx context.Context, c client.WithWatch, gvk schema.GroupVersionKind, opts []client.ListOption) {
	list := &metav1.PartialObjectMetadataList{}
	list.SetGroupVersionKind(gvk)
	events, err := c.Watch(ctx, list, opts...)
	if err != nil {
		return
	}
	defer events.Stop()
	w.needsStep.Store(true) // the watch does not report earlier changes
	for range events.ResultChan() {
		w.needsStep.Store(true)
	}
}
