package mons

import (
	"fmt"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/test/lib/plugintest"
)

// Mon a can be moved. Mon b is paused and is being removed. The steps run in order, and no operator answers them.
func TestMoveMon(t *testing.T) {
	w := plugintest.NewWorld(t)
	w.Add(&appsv1.Deployment{Namespace: w.Namespace, Name: "rook-ceph-mon-a"})
	w.Add(&appsv1.Deployment{
		Namespace: w.Namespace, Name: "rook-ceph-mon-b",
		Labels: map[string]string{names.DoNotReconcileLabel: "true"}, Annotations: map[string]string{names.MonRemovingAnnotation: "now"}})

	for _, step := range []struct {
		mon                      string
		cancel                   bool
		wantText, wantAnnotation string
	}{
		{mon: "a", wantText: "waiting for the operator", wantAnnotation: "true"},
		{mon: "a", cancel: true, wantText: "is withdrawn"},
		{mon: "b", wantText: "leaves mon b alone"},
		{mon: "b", cancel: true, wantText: "already being removed"},
		{mon: "z", wantText: "there is no mon z"},
	} {
		command := Move
		if step.cancel {
			command = CancelMove
		}
		got := fmt.Sprint(command(w.UntilWaiting(), w.Plugin, w.LatestCluster(), step.mon))

		var d appsv1.Deployment
		if err := w.Get(t.Context(), client.ObjectKey{Namespace: w.Namespace, Name: "rook-ceph-mon-" + step.mon}, &d); client.IgnoreNotFound(err) != nil {
			t.Fatal(err)
		}
		if annotation := d.Annotations[names.MoveMonAnnotation]; annotation != step.wantAnnotation || !strings.Contains(got, step.wantText) {
			t.Errorf("mon %s: annotation %q and %s, want %q and %s", step.mon, annotation, got, step.wantAnnotation, step.wantText)
		}
	}
}
