package operator_test

import (
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"

	"github.com/castellan-storage/castellan/internal/cluster/identity"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/plugin"
	statuscmd "github.com/castellan-storage/castellan/internal/plugin/status"
)

// The world's CephCluster has three mons, and omits disruptionManagement.
func TestDrainsAreGuardedByDefault(t *testing.T) {
	w := newWorld(t)
	var budgets policyv1.PodDisruptionBudgetList
	w.must(w.client.List(t.Context(), &budgets))

	view, err := statuscmd.Read(t.Context(), w.plugin, plugin.Target{Namespace: ns})
	w.must(err)
	var screen strings.Builder
	w.must(view.Render(&screen))
	if len(budgets.Items) == 0 {
		t.Errorf("there is no PodDisruptionBudget, so two drains stop all I/O:\n%s", &screen)
	}
}

// A cluster that Rook or an earlier release has created lacks the annotation. Its drains must not begin to wait.
func TestOlderClusterKeepsItsDrainsUnguardedAndSaysSo(t *testing.T) {
	w := newWorld(t)
	expect := func(when string, wantBudgets, wantReport bool) {
		t.Helper()
		var budgets policyv1.PodDisruptionBudgetList
		w.must(w.client.List(t.Context(), &budgets))
		screen := w.statusScreen()
		if hasBudgets := len(budgets.Items) > 0; hasBudgets != wantBudgets {
			t.Errorf("%s: %d PodDisruptionBudgets, want any: %t", when, len(budgets.Items), wantBudgets)
		}
		if strings.Contains(screen, "managePodBudgets") != wantReport {
			t.Errorf("%s: want managePodBudgets to be named: %t\n%s", when, wantReport, screen)
		}
	}

	w.patch(&corev1.Secret{Namespace: ns, Name: identity.Secret}, `{"metadata": {"annotations": {"`+names.SafeDefaultsAnnotation+`": null}}}`)
	w.settle()
	expect("without the field", false, true)

	w.patchCluster(`{"spec": {"disruptionManagement": {"managePodBudgets": true}}}`)
	expect("with true", true, false)

	w.patchCluster(`{"spec": {"disruptionManagement": {"managePodBudgets": false}}}`)
	expect("with false", false, false)
}
