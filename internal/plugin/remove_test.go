package plugin_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/plugin"
)

func TestRemove(t *testing.T) {
	w := newWorld(t)
	w.osd.Spec.Template.Spec.NodeSelector = map[string]string{corev1.LabelHostname: "n1"}
	if err := w.Update(t.Context(), w.osd); err != nil {
		t.Fatal(err)
	}
	w.create(&corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: "n1.example.com", Labels: map[string]string{corev1.LabelHostname: "n1"}}})
	for _, c := range []struct {
		r         plugin.Removal
		err, want string
	}{
		{plugin.Removal{IDs: []int{5}}, "--confirm yes-really-remove-osd-5", ""},
		{plugin.Removal{IDs: []int{5, 9}, Confirm: "yes-really-remove-osd-5,9"}, "no osd.9", ""},
		{plugin.Removal{Host: "n2", Confirm: "yes-really-remove-node-n2"}, "hostname=n2", ""},
		{plugin.Removal{IDs: []int{5}, Confirm: "yes-really-remove-osd-5"}, "<nil>", "yes-really-remove-osd-5"},
		{plugin.Removal{Host: "n1.example.com", Cancel: true}, "<nil>", ""},
		{plugin.Removal{Host: "n1", Confirm: "yes-really-remove-node-n1"}, "<nil>", "yes-really-remove-node-n1"},
	} {
		err := w.plugin.Remove(t.Context(), w.where(), c.r)
		if got := w.annotations()[names.RemoveAnnotation]; got != c.want || !strings.Contains(fmt.Sprint(err), c.err) {
			t.Errorf("%+v: annotation %q, error %v", c.r, got, err)
		}
	}
	if _, err := plugin.RequestReplace(plugin.OSD{ID: 5, Deployment: w.osd}, "", spec.NoConsent); err == nil {
		t.Error("a replacement is requested during a removal")
	}
}

// onWrite calls a function with each line of output.
type onWrite func(string)

func (f onWrite) Write(b []byte) (int, error) { f(string(b)); return len(b), nil }

func TestPurgeJob(t *testing.T) {
	w := newWorld(t)
	force := false
	purge := func(ready int32, operator func(), ids ...int) string {
		w.annotations()
		w.osd.Status = appsv1.DeploymentStatus{Replicas: 1, ReadyReplicas: ready}
		if err := w.Status().Update(t.Context(), w.osd); err != nil {
			t.Fatal(err)
		}
		out := ""
		w.plugin.Out = onWrite(func(line string) {
			if out += line; strings.Contains(line, "requested") && w.annotations()[names.RemoveAnnotation] == "yes-really-remove-osd-5" &&
				spec.Preserved(w.osd) {
				operator()
			}
		})
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		err := w.plugin.Purge(ctx, w.ns, plugin.Removal{IDs: ids, PreservePVCs: true, Force: force})
		return fmt.Sprint(out, err)
	}
	if got := purge(1, func() { t.Fatal("a running OSD is removed") }, 5); !strings.Contains(got, "skipped") {
		t.Error(got)
	}
	withdraw := func() {
		delete(w.osd.Annotations, names.RemoveAnnotation)
		if err := w.Update(t.Context(), w.osd); err != nil {
			t.Fatal(err)
		}
	}
	if got := purge(0, withdraw, 5); !strings.HasSuffix(got, "cancelled\n<nil>") {
		t.Error(got)
	}
	refused := purge(0, func() { w.annotate(names.ReplaceRefusedAnnotation, "InsufficientCapacity") }, 5)
	if !strings.Contains(refused, "refused: InsufficientCapacity") || w.annotations()[names.RemoveAnnotation] != "" {
		t.Error(refused, w.annotations())
	}

	force = true
	forced := purge(0, func() { w.annotate(names.ReplaceRefusedAnnotation, "InsufficientCapacity: only 2 are left") }, 5)
	if a := w.annotations(); a[names.RemoveAnnotation] != "" || a[names.ReplaceAnnotation] != "yes-really-replace-osd-5" {
		t.Errorf("a forced purge without room left %v and printed %q, want a replacement in place", a, forced)
	}
	contains(t, forced, "do not wipe its disk")
	force = false
	w.annotations()
	delete(w.osd.Annotations, names.ReplaceAnnotation)
	withdraw()

	got := purge(0, func() {
		if err := w.Delete(t.Context(), w.osd); err != nil {
			t.Fatal(err)
		}
	}, 2, 5)
	if !strings.Contains(got, "osd.5: removed") || !strings.Contains(got, `"rook-ceph-osd-2" not found`) {
		t.Error(got)
	}
}

func TestRemoveStopped(t *testing.T) {
	w := newWorld(t)
	remove := func(meanwhile func() error) string {
		w.plugin.Err = onWrite(func(line string) {
			if strings.Contains(line, "requested") && w.annotations()[names.RemoveAnnotation] != "" {
				if err := meanwhile(); err != nil {
					t.Fatal(err)
				}
			}
		})
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		return fmt.Sprint(w.plugin.RemoveStopped(ctx, w.where(), plugin.Removal{IDs: []int{5}, Confirm: "yes-really-remove-osd-5"}))
	}
	contains(t, remove(func() error { delete(w.osd.Annotations, names.RemoveAnnotation); return w.Update(t.Context(), w.osd) }), "was cancelled")
	contains(t, remove(func() error { return w.Delete(t.Context(), w.osd) }), "osd.5: removed", "<nil>")
	if out := w.out.String(); out != "" {
		t.Errorf("progress would corrupt the JSON on standard output: %s", out)
	}
}

// answering is an operator that sets an annotation once a replacement is requested.
type answering struct {
	client.Client
	key, value string
}

func (c answering) Get(ctx context.Context, key client.ObjectKey, obj client.Object, opts ...client.GetOption) error {
	err := c.Client.Get(ctx, key, obj, opts...)
	if a := obj.GetAnnotations(); a[names.ReplaceAnnotation] != "" {
		a[c.key] = c.value
	}
	return err
}

func TestForcedPurgeWithoutRoomBecomesAReplacement(t *testing.T) {
	for _, c := range []struct{ key, value, want string }{
		{names.ReplaceInProgressAnnotation, "true", "<nil>"},
		{names.ReplaceRefusedAnnotation, "DataAtRisk: Ceph needs it", "do not wipe its disk: DataAtRisk"},
	} {
		w := newWorld(t)
		w.plugin.Client = answering{w.Client, c.key, c.value}
		w.plugin.Err = onWrite(func(line string) {
			if strings.Contains(line, "requested") {
				w.annotate(names.ReplaceRefusedAnnotation, "InsufficientCapacity: no room")
				w.report(cephv1.OSDReplacement{ID: 5, Operation: string(spec.Remove), Phase: cephv1.OSDReplacementRefused, WaitingFor: "no room"})
			}
		})
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		_, err := w.plugin.RemoveStopped(ctx, w.where(), plugin.Removal{IDs: []int{5}, Confirm: "yes-really-remove-osd-5", Force: true})
		cancel()

		contains(t, fmt.Sprint(err), c.want)
		if a := w.annotations(); a[names.RemoveAnnotation] != "" || a[names.ReplaceAnnotation] != spec.Confirmation(5) {
			t.Errorf("RemoveStopped left %v, want only a request for a replacement, without a consent", a)
		}
	}
}
