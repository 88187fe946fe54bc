package operator_test

import (
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/cluster/identity"
	"github.com/castellan-storage/castellan/internal/names"
)

// expectPriority checks the Deployments of one type of daemon.
func (w *world) expectPriority(t *testing.T, daemon names.DaemonType, want string) {
	t.Helper()
	var list appsv1.DeploymentList
	w.must(w.client.List(t.Context(), &list, client.MatchingLabels{"app": daemon.App()}))
	if len(list.Items) == 0 {
		t.Fatalf("there is no %s", daemon)
	}
	for _, d := range list.Items {
		if got := d.Spec.Template.Spec.PriorityClassName; got != want {
			t.Errorf("%s has the priority class %q, want %q", d.Name, got, want)
		}
	}
}

// The world's CephCluster omits priorityClassNames.
func TestDaemonsOutlastMemoryPressureByDefault(t *testing.T) {
	w := newWorld(t)
	w.expectPriority(t, names.Mon, "system-node-critical")
	w.expectPriority(t, names.OSD, "system-node-critical")
	w.expectPriority(t, names.Mgr, "system-cluster-critical")

	w.patchCluster(`{"spec": {"priorityClassNames": {"mgr": ""}}}`)
	w.expectPriority(t, names.Mgr, "")
	w.expectPriority(t, names.OSD, "system-node-critical")
}

// A cluster that Rook or an earlier release has created lacks the annotation. A default would restart its daemons.
func TestOlderClusterGetsNoPriorityClass(t *testing.T) {
	w := newWorld(t)
	w.patch(&corev1.Secret{Namespace: ns, Name: identity.Secret}, `{"metadata": {"annotations": {"`+names.SafeDefaultsAnnotation+`": null}}}`)
	w.settle()
	w.expectPriority(t, names.Mgr, "")
}
