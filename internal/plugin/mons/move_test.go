package mons

import (
	"fmt"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/test/lib/plugintest"
)

func TestMoveMon(t *testing.T) {
	w := plugintest.NewWorld(t)
	w.Add(&appsv1.Deployment{ObjectMeta: metav1.ObjectMeta{Namespace: w.Namespace, Name: "rook-ceph-mon-a"}})
	w.Add(&appsv1.Deployment{ObjectMeta: metav1.ObjectMeta{
		Namespace: w.Namespace, Name: "rook-ceph-mon-b",
		Labels: map[string]string{names.DoNotReconcileLabel: "true"}, Annotations: map[string]string{names.MonRemovingAnnotation: "now"},
	}})
	for _, c := range []struct {
		id            string
		cancel        bool
		text, request string
	}{
		{"a", false, "waiting for the operator", "true"},
		{"a", true, "is withdrawn", ""},
		{"b", false, "leaves mon b alone", ""},
		{"b", true, "already being removed", ""},
		{"z", false, "there is no mon z", ""},
	} {
		command := Move
		if c.cancel {
			command = CancelMove
		}
		got := fmt.Sprint(command(w.UntilWaiting(), w.Plugin, w.Target(), c.id))
		var d appsv1.Deployment
		if err := w.Get(t.Context(), client.ObjectKey{Namespace: w.Namespace, Name: "rook-ceph-mon-" + c.id}, &d); client.IgnoreNotFound(err) != nil {
			t.Fatal(err)
		}
		if request := d.Annotations[names.MoveMonAnnotation]; request != c.request || !strings.Contains(got, c.text) {
			t.Errorf("mon %s: annotation %q and %s, want %q and %s", c.id, request, got, c.request, c.text)
		}
	}
}
