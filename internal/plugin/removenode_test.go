package plugin_test

import (
	"context"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/plugin"
)

func TestWatchedNodeRemovalEndsWithTheMon(t *testing.T) {
	for name, c := range map[string]struct {
		monLeaves bool
		want      string
	}{
		"the mon is replaced": {true, "node n1: removed"},
		"its move fails":      {false, "mon c stays on node n1"},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			w.create(&corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: "n1", Labels: map[string]string{corev1.LabelHostname: "n1"}}})
			mon := w.osd.DeepCopy()
			mon.ObjectMeta = metav1.ObjectMeta{Namespace: w.ns, Name: "rook-ceph-mon-c", Labels: map[string]string{"app": names.Mon.App(), "mon": "c"}}
			mon.Spec.Template.Spec.NodeSelector = map[string]string{corev1.LabelHostname: "n1"}
			w.create(mon)

			w.plugin.Err = onWrite(func(line string) {
				if !strings.Contains(line, "waiting for mon c to be replaced") {
					return
				}
				err := w.Patch(t.Context(), mon, client.RawPatch("application/merge-patch+json", []byte(`{"metadata":{"annotations":null}}`)))
				if err == nil && c.monLeaves {
					err = w.Delete(t.Context(), mon)
				}
				if err != nil {
					t.Error(err)
				}
			})
			ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
			defer cancel()

			err := w.plugin.Remove(ctx, w.where(), plugin.Removal{Host: "n1", Confirm: "yes-really-remove-node-n1", Watch: true})
			got := w.out.String()
			if err != nil {
				got += err.Error()
			}
			contains(t, got, "mon c: move requested", c.want)
		})
	}
}

func TestRemovingALostNodeSparesTheSuccessorWithItsHostname(t *testing.T) {
	for name, c := range map[string]struct {
		hostname string
		deleted  bool
	}{
		"the lost Node is deleted":                 {hostname: "a", deleted: true},
		"the lost Node still exists":               {hostname: "a"},
		"the hostname is the name of neither Node": {hostname: "storage-1"},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			hostname := map[string]string{corev1.LabelHostname: c.hostname}
			if !c.deleted {
				lost := &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: "a", Labels: hostname}}
				w.create(lost)
				lost.Status.Conditions = []corev1.NodeCondition{{Type: corev1.NodeReady, Status: corev1.ConditionUnknown}}
				if err := w.Status().Update(t.Context(), lost); err != nil {
					t.Fatal(err)
				}
			}
			w.create(&corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: "a.example.com", Labels: hostname}})
			mon := w.osd.DeepCopy()
			mon.ObjectMeta = metav1.ObjectMeta{Namespace: w.ns, Name: "rook-ceph-mon-c", Labels: map[string]string{"app": names.Mon.App(), "mon": "c"}}
			mon.Spec.Template.Spec.NodeSelector = hostname
			w.create(mon)
			w.cluster.Status.LostNodes = []cephv1.LostNode{{Name: "a", State: cephv1.NodeFenced}}
			if err := w.Status().Update(t.Context(), w.cluster); err != nil {
				t.Fatal(err)
			}

			if err := w.plugin.Remove(t.Context(), w.where(), plugin.Removal{Host: "a", Confirm: plugin.GoneConfirmation("a")}); err != nil {
				t.Fatal(err)
			}

			if err := w.Get(t.Context(), client.ObjectKeyFromObject(w.cluster), w.cluster); err != nil {
				t.Fatal(err)
			}
			if got := w.cluster.Annotations[names.GoneNodesAnnotation]; got != "a" {
				t.Errorf("the nodes that are declared gone are %q, want a", got)
			}
			if strings.Contains(w.out.String(), "mon c") {
				t.Errorf("the successor's mon must stay:\n%s", &w.out)
			}
		})
	}
}
