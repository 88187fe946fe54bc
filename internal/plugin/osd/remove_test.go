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
	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/test/lib/plugintest"
)

// Rook's purge Job runs several times for osd.5, and the operator reacts differently each time.
func TestPurgeJob(t *testing.T) {
	const stopped, running = 0, 1 // the ready replicas of osd.5
	w := plugintest.NewWorld(t)
	force := false

	// purge returns the output followed by the error. It calls operator once the removal, with its PVCs preserved, is requested.
	purge := func(ready int32, operator func(), ids ...int) string {
		w.Annotations() // reads w.OSD again
		w.OSD.Status = appsv1.DeploymentStatus{Replicas: 1, ReadyReplicas: ready}
		if err := w.Status().Update(t.Context(), w.OSD); err != nil {
			t.Fatal(err)
		}

		out := ""
		w.Plugin.Out = plugintest.OnWrite(func(line string) {
			out += line
			if strings.Contains(line, "requested") && w.Annotations()[names.RemoveAnnotation] == "yes-really-remove-osd-5" && spec.Preserved(w.OSD) {
				operator()
			}
		})

		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		err := Purge(ctx, w.Plugin, w.Namespace, Removal{IDs: ids, PreservePVCs: true, Force: force})
		return fmt.Sprint(out, err)
	}
	withdraw := func() {
		delete(w.OSD.Annotations, names.RemoveAnnotation)
		if err := w.Update(t.Context(), w.OSD); err != nil {
			t.Fatal(err)
		}
	}

	if got := purge(running, func() { t.Fatal("a running OSD is removed") }, 5); !strings.Contains(got, "skipped") {
		t.Errorf("the result is %q, want a running OSD to be skipped", got)
	}

	if got := purge(stopped, withdraw, 5); !strings.HasSuffix(got, "cancelled\n<nil>") {
		t.Errorf("the result is %q, want a cancelled removal to end without an error", got)
	}

	refused := purge(stopped, func() { w.Annotate(names.ReplaceRefusedAnnotation, "InsufficientCapacity") }, 5)
	if !strings.Contains(refused, "refused: InsufficientCapacity") || w.Annotations()[names.RemoveAnnotation] != "" {
		t.Errorf("the result is %q with the annotations %v, want the refusal and no request", refused, w.Annotations())
	}

	// With force, the same refusal leads to a replacement. The operator never accepts that here, so the Job fails.
	force = true
	forced := purge(stopped, func() { w.Annotate(names.ReplaceRefusedAnnotation, "InsufficientCapacity: only 2 are left") }, 5)
	if a := w.Annotations(); a[names.RemoveAnnotation] != "" || a[names.ReplaceAnnotation] != "yes-really-replace-osd-5" {
		t.Errorf("a forced purge without room left %v and printed %q, want a replacement in place", a, forced)
	}
	plugintest.Contains(t, forced, "do not wipe its disk")

	// Remove that request again.
	force = false
	w.Annotations() // reads w.OSD again
	delete(w.OSD.Annotations, names.ReplaceAnnotation)
	withdraw()

	// osd.2 does not exist, which must not keep osd.5 from being removed.
	deleteDeployment := func() {
		if err := w.Delete(t.Context(), w.OSD); err != nil {
			t.Fatal(err)
		}
	}
	got := purge(stopped, deleteDeployment, 2, 5)
	if !strings.Contains(got, "osd.5: removed") || !strings.Contains(got, `"rook-ceph-osd-2" not found`) {
		t.Errorf("the result is %q, want osd.5 to be removed and osd.2 not to be found", got)
	}
}

// Rook's guide stops the operator before a purge, and starts it only afterwards.
func TestPurgeRefusesAStoppedOperator(t *testing.T) {
	w := plugintest.NewWorld(t)
	operator := &appsv1.Deployment{Namespace: w.Namespace, Name: plugin.OperatorName, Spec: appsv1.DeploymentSpec{Replicas: new(int32(0))}}
	if err := w.Create(t.Context(), operator); err != nil {
		t.Fatal(err)
	}

	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
	defer cancel()
	removal := Removal{IDs: []int{5}, Confirm: "yes-really-remove-osd-5"}
	start := "kubectl -n " + w.Namespace + " scale deployment rook-ceph-operator --replicas=1"
	plugintest.Contains(t, fmt.Sprint(Purge(ctx, w.Plugin, w.Namespace, removal)), start)
	plugintest.Contains(t, fmt.Sprint(RemoveStopped(ctx, w.Plugin, w.LatestCluster(), removal)), start)
	if request := w.Annotations()[names.RemoveAnnotation]; request != "" {
		t.Errorf("the request %q is left, want none", request)
	}
}

// RemoveStopped fails if the removal is cancelled while it waits, and succeeds once the Deployment is gone.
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
		return fmt.Sprint(RemoveStopped(ctx, w.Plugin, w.LatestCluster(), Removal{IDs: []int{5}, Confirm: "yes-really-remove-osd-5"}))
	}
	cancelRequest := func() error {
		delete(w.OSD.Annotations, names.RemoveAnnotation)
		return w.Update(t.Context(), w.OSD)
	}
	deleteDeployment := func() error { return w.Delete(t.Context(), w.OSD) }

	plugintest.Contains(t, remove(cancelRequest), "was cancelled")
	plugintest.Contains(t, remove(deleteDeployment), "osd.5: removed", "<nil>")
	if out := w.Out.String(); out != "" {
		t.Errorf("progress would corrupt the JSON on standard output: %s", out)
	}
}

// answering is a client that plays the operator: an object with a request for a replacement is read with the annotation key=value.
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

// The operator refuses the removal for lack of room, so a forced purge requests a replacement. The command succeeds only if
// the operator accepts that.
func TestForcedPurgeWithoutRoomBecomesAReplacement(t *testing.T) {
	for _, c := range []struct{ answerKey, answerValue, wantErr string }{
		{answerKey: names.ReplaceInProgressAnnotation, answerValue: "true", wantErr: "<nil>"},
		{answerKey: names.ReplaceRefusedAnnotation, answerValue: "DataAtRisk: Ceph needs it", wantErr: "do not wipe its disk: DataAtRisk"},
	} {
		w := plugintest.NewWorld(t)
		w.Plugin.Client = answering{Client: w.Client, key: c.answerKey, value: c.answerValue}
		w.Plugin.Err = plugintest.OnWrite(func(line string) {
			if strings.Contains(line, "requested") {
				w.Annotate(names.ReplaceRefusedAnnotation, "InsufficientCapacity: no room")
				w.Report(cephv1.OSDReplacement{ID: 5, Operation: string(spec.Remove), Phase: cephv1.OSDReplacementRefused, WaitingFor: "no room"})
			}
		})

		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		_, err := RemoveStopped(ctx, w.Plugin, w.LatestCluster(), Removal{IDs: []int{5}, Confirm: "yes-really-remove-osd-5", Force: true})
		cancel()

		plugintest.Contains(t, fmt.Sprint(err), c.wantErr)
		if a := w.Annotations(); a[names.RemoveAnnotation] != "" || a[names.ReplaceAnnotation] != spec.Confirmation(5) {
			t.Errorf("RemoveStopped left %v, want only a request for a replacement, without a consent", a)
		}
	}
}
