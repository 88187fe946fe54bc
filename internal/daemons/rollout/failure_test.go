package rollout

import (
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/names"
)

// failedCanary returns a world whose canary a has failed with the image "bad", and a reference to its failure record.
func failedCanary(t *testing.T) (*world, *corev1.ConfigMap) {
	w := newWorld(t, names.OSD, "a b c")
	w.FailureRecord = "failure"
	w.MayStop = nil
	w.setImage("bad")
	w.expect("a", ReasonNotRecovered)
	return w, &corev1.ConfigMap{Namespace: "ns", Name: w.FailureRecord}
}

// The failed canary's Deployment no longer shows the failure. The record must still hold the bad template back, and only that one.
func TestFailedTemplateOutlivesItsCanary(t *testing.T) {
	for name, erase := range map[string]func(*world){
		"its Deployment is deleted": func(w *world) { must(t, w.api.Delete(t.Context(), w.get("a"))) },
		"it is removed": func(w *world) {
			must(t, w.api.Delete(t.Context(), w.get("a")))
			w.removed = map[string]bool{"a": true}
		},
		"it is being replaced": func(w *world) {
			w.edit("a", func(d *appsv1.Deployment) { d.Labels[names.DoNotReconcileLabel] = "true" })
			w.retiring = map[string]bool{"a": true}
		},
	} {
		t.Run(name, func(t *testing.T) {
			w, record := failedCanary(t)
			erase(w)
			w.expect("", "a did not come back with the new pod template")

			w.setImage("v2")
			w.settle()
			if imageOf(w.get("c")) != "v2" {
				t.Errorf("c lacks the corrected image after the restarts %v, want the record to hold only the failed template", w.batches)
			}
			if w.api.Get(t.Context(), client.ObjectKeyFromObject(record), record) == nil {
				t.Error("the failure record is left, want it deleted")
			}
		})
	}
}

// A rotation of keys gives an OSD its next template as soon as it is back, so the rollout may never see it work with the desired one.
func TestRecoveredCanaryEndsTheFailureAlthoughItIsOutdatedAgain(t *testing.T) {
	w := newWorld(t, names.OSD, "a b c")
	w.FailureRecord = "failure"
	w.setImage("v2")
	w.reconcile()
	w.kill("a")
	delete(w.starting, "a")
	w.expect("a", ReasonNotRecovered)

	delete(w.dead, "a")
	w.customize = func(d *appsv1.Deployment) {
		if d.Name == "a" {
			d.Spec.Template.Annotations = map[string]string{"key": "next"}
		}
	}
	w.expect("a b c", "")
}

func TestCanaryThatIsRolledBackByHandProvesNothing(t *testing.T) {
	w, _ := failedCanary(t)
	w.edit("a", func(d *appsv1.Deployment) { d.Spec.Template.Spec.Containers[0].Image = "v1" })
	w.expect("", "a did not come back with the new pod template")
}

// There are two ways to let the rollout go on after a failed canary. In both, b is restarted next, and fails too.
func TestUserOverridesAFailedTemplate(t *testing.T) {
	// The user excludes the canary.
	w, _ := failedCanary(t)
	w.edit("a", func(d *appsv1.Deployment) { d.Labels[names.DoNotReconcileLabel] = "true" })
	w.expect("b", ReasonNotRecovered)

	// The canary is gone, and the user deletes the record.
	w, record := failedCanary(t)
	w.removed = map[string]bool{"a": true}
	must(t, w.api.Delete(t.Context(), record))
	w.expect("b", ReasonNotRecovered)
}
