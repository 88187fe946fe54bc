package osd

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/test/lib/plugintest"
)

func TestPurgeJob(t *testing.T) {
	w := plugintest.NewWorld(t)
	force := false
	purge := func(ready int32, operator func(), ids ...int) string {
		w.Annotations()
		w.OSD.Status = appsv1.DeploymentStatus{Replicas: 1, ReadyReplicas: ready}
		if err := w.Status().Update(t.Context(), w.OSD); err != nil {
			t.Fatal(err)
		}
		out := ""
		w.Plugin.Out = plugintest.OnWrite(func(line string) {
			if out += line; strings.Contains(line, "requested") && w.Annotations()[names.RemoveAnnotation] == "yes-really-remove-osd-5" &&
				spec.Preserved(w.OSD) {
				operator()
			}
		})
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		err := Purge(ctx, w.Plugin, w.Namespace, Removal{IDs: ids, PreservePVCs: true, Force: force})
		return fmt.Sprint(out, err)
	}
	if got := purge(1, func() { t.Fatal("a running OSD is removed") }, 5); !strings.Contains(got, "skipped") {
		t.Error(got)
	}
	withdraw := func() {
		delete(w.OSD.Annotations, names.RemoveAnnotation)
		if err := w.Update(t.Context(), w.OSD); err != nil {
			t.Fatal(err)
		}
	}
	if got := purge(0, withdraw, 5); !strings.HasSuffix(got, "cancelled\n<nil>") {
		t.Error(got)
	}
	refused := purge(0, func() { w.Annotate(names.ReplaceRefusedAnnotation, "InsufficientCapacity") }, 5)
	if !strings.Contains(refused, "refused: InsufficientCapacity") || w.Annotations()[names.RemoveAnnotation] != "" {
		t.Error(refused, w.Annotations())
	}

	force = true
	forced := purge(0, func() { w.Annotate(names.ReplaceRefusedAnnotation, "InsufficientCapacity: only 2 are left") }, 5)
	if a := w.Annotations(); a[names.RemoveAnnotation] != "" || a[names.ReplaceAnnotation] != "yes-really-replace-osd-5" {
		t.Errorf("a forced purge without room left %v and printed %q, want a replacement in place", a, forced)
	}
	plugintest.Contains(t, forced, "do not wipe its disk")
	force = false
	w.Annotations()
	delete(w.OSD.Annotations, names.ReplaceAnnotation)
	withdraw()

	got := purge(0, func() {
		if err := w.Delete(t.Context(), w.OSD); err != nil {
			t.Fatal(err)
		}
	}, 2, 5)
	if !strings.Contains(got, "osd.5: removed") || !strings.Contains(got, `"rook-ceph-osd-2" not found`) {
		t.Error(got)
	}
}

func TestRemoveStopped(t *testing.T) {
	w := plugintest.NewWorld(t)
	remove := func(meanwhile func() error) string {
		w.Plugin.Err = plugintest.OnWrite(func(line string) {
			if strings.Contains(line, "requested") && w.Annotations()[names.RemoveAnnotation] != "" {
				if err := meanwhile(); err != nil {
					t.Fatal(err)
				}
			}
		})
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		return fmt.Sprint(RemoveStopped(ctx, w.Plugin, w.Target(), Removal{IDs: []int{5}, Confirm: "yes-really-remove-osd-5"}))
	}
	plugintest.Contains(t, remove(func() error { delete(w.OSD.Annotations, names.RemoveAnnotation); return w.Update(t.Context(), w.OSD) }), "was cancelled")
	plugintest.Contains(t, remove(func() error { return w.Delete(t.Context(), w.OSD) }), "osd.5: removed", "<nil>")
	if out := w.Out.String(); out != "" {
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
		w := plugintest.NewWorld(t)
		w.Plugin.Client = answering{w.Client, c.key, c.value}
		w.Plugin.Err = plugintest.OnWrite(func(line string) {
			if strings.Contains(line, "requested") {
				w.Annotate(names.ReplaceRefusedAnnotation, "InsufficientCapacity: no room")
				w.Report(cephv1.OSDReplacement{ID: 5, Operation: string(spec.Remove), Phase: cephv1.OSDReplacementRefused, WaitingFor: "no room"})
			}
		})
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		_, err := RemoveStopped(ctx, w.Plugin, w.Target(), Removal{IDs: []int{5}, Confirm: "yes-really-remove-osd-5", Force: true})
		cancel()

		plugintest.Contains(t, fmt.Sprint(err), c.want)
		if a := w.Annotations(); a[names.RemoveAnnotation] != "" || a[names.ReplaceAnnotation] != spec.Confirmation(5) {
			t.Errorf("RemoveStopped left %v, want only a request for a replacement, without a consent", a)
		}
	}
}
