package node

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/plugin/osd"
	"github.com/castellan-storage/castellan/test/lib/plugintest"
)

// Node n1 has only mon c. A watched removal succeeds if the mon's Deployment goes, and fails if only its request does.
func TestWatchedNodeRemovalEndsWithTheMon(t *testing.T) {
	for name, c := range map[string]struct {
		monLeaves bool
		want      string
	}{
		"the mon is replaced": {monLeaves: true, want: "node n1: removed"},
		"its move fails":      {monLeaves: false, want: "mon c stays on node n1"},
	} {
		t.Run(name, func(t *testing.T) {
			w := plugintest.NewWorld(t)
			w.Add(&corev1.Node{Name: "n1", Labels: map[string]string{corev1.LabelHostname: "n1"}})
			mon := w.OSD.DeepCopy()
			mon.ObjectMeta = metav1.ObjectMeta{Namespace: w.Namespace, Name: "rook-ceph-mon-c", Labels: map[string]string{"app": names.Mon.App(), "mon": "c"}}
			mon.Spec.Template.Spec.NodeSelector = map[string]string{corev1.LabelHostname: "n1"}
			w.Add(mon)

			// The operator answers as soon as the plugin waits for the mon.
			w.Plugin.Err = plugintest.OnWrite(func(line string) {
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

			err := Remove(ctx, w.Plugin, w.LatestCluster(), osd.Removal{Host: "n1", Confirm: "yes-really-remove-node-n1", Watch: true})
			got := w.Out.String()
			if err != nil {
				got += err.Error()
			}
			plugintest.Contains(t, got, "mon c: move requested", c.want)
		})
	}
}

// Node a is lost, and the new Node a.example.com has the same hostname label and runs mon c. Removing a must declare it gone,
// and leave that mon alone.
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
			w := plugintest.NewWorld(t)
			hostname := map[string]string{corev1.LabelHostname: c.hostname}
			if !c.deleted {
				lost := &corev1.Node{Name: "a", Labels: hostname}
				w.Add(lost)
				lost.Status.Conditions = []corev1.NodeCondition{{Type: corev1.NodeReady, Status: corev1.ConditionUnknown}}
				if err := w.Status().Update(t.Context(), lost); err != nil {
					t.Fatal(err)
				}
			}

			w.Add(&corev1.Node{Name: "a.example.com", Labels: hostname})
			mon := w.OSD.DeepCopy()
			mon.ObjectMeta = metav1.ObjectMeta{Namespace: w.Namespace, Name: "rook-ceph-mon-c", Labels: map[string]string{"app": names.Mon.App(), "mon": "c"}}
			mon.Spec.Template.Spec.NodeSelector = hostname
			w.Add(mon)

			w.Cluster.Status.LostNodes = []cephv1.LostNode{{Name: "a", State: cephv1.NodeFenced}}
			if err := w.Status().Update(t.Context(), w.Cluster); err != nil {
				t.Fatal(err)
			}

			if err := Remove(t.Context(), w.Plugin, w.LatestCluster(), osd.Removal{Host: "a", Confirm: GoneConfirmation("a")}); err != nil {
				t.Fatal(err)
			}

			if err := w.Get(t.Context(), client.ObjectKeyFromObject(w.Cluster), w.Cluster); err != nil {
				t.Fatal(err)
			}
			if got := w.Cluster.Annotations[names.GoneNodesAnnotation]; got != "a" {
				t.Errorf("the nodes that are declared gone are %q, want a", got)
			}
			if strings.Contains(w.Out.String(), "mon c") {
				t.Errorf("the successor's mon must stay:\n%s", &w.Out)
			}
		})
	}
}

// osd.5 is on the Node n1.example.com, whose hostname is n1. The steps run in order, and request its removal by ID or by node.
func TestRemove(t *testing.T) {
	const noError = "<nil>"
	w := plugintest.NewWorld(t)
	w.OSD.Spec.Template.Spec.NodeSelector = map[string]string{corev1.LabelHostname: "n1"}
	if err := w.Update(t.Context(), w.OSD); err != nil {
		t.Fatal(err)
	}
	w.Add(&corev1.Node{Name: "n1.example.com", Labels: map[string]string{corev1.LabelHostname: "n1"}})

	for _, step := range []struct {
		removal                 osd.Removal
		wantErr, wantAnnotation string
	}{
		{removal: osd.Removal{IDs: []int{5}}, wantErr: "--confirm yes-really-remove-osd-5"},
		{removal: osd.Removal{IDs: []int{5, 9}, Confirm: "yes-really-remove-osd-5,9"}, wantErr: "no osd.9"},
		{removal: osd.Removal{Host: "n2", Confirm: "yes-really-remove-node-n2"}, wantErr: "hostname=n2"},
		{removal: osd.Removal{IDs: []int{5}, Confirm: "yes-really-remove-osd-5"}, wantErr: noError, wantAnnotation: "yes-really-remove-osd-5"},
		{removal: osd.Removal{Host: "n1.example.com", Cancel: true}, wantErr: noError},
		{removal: osd.Removal{Host: "n1", Confirm: "yes-really-remove-node-n1"}, wantErr: noError, wantAnnotation: "yes-really-remove-node-n1"},
	} {
		remove := osd.Remove
		if step.removal.Host != "" {
			remove = Remove
		}
		err := remove(t.Context(), w.Plugin, w.LatestCluster(), step.removal)

		if got := w.Annotations()[names.RemoveAnnotation]; got != step.wantAnnotation || !strings.Contains(fmt.Sprint(err), step.wantErr) {
			t.Errorf("%+v: annotation %q and error %v, want %q and %s", step.removal, got, err, step.wantAnnotation, step.wantErr)
		}
	}

	if _, err := osd.RequestReplace(osd.OSD{ID: 5, Deployment: w.OSD}, "", spec.NoConsent); err == nil {
		t.Error("RequestReplace succeeded during a removal, want an error")
	}
}
