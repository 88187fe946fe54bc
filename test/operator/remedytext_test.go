package operator_test

import (
	"strings"
	"testing"

	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/plugin/why"
)

// printedByWhy returns the output of "why cluster", with its line breaks.
func (w *world) printedByWhy() string {
	w.Helper()
	answer, err := why.Ask(w.Context(), w.plugin, plugin.Target{Namespace: ns}, "cluster")
	w.must(err)
	var text strings.Builder
	w.must(answer.Render(&text))
	return text.String()
}

// Undelete was turned off while a volume was still protected. The plugin refuses "volume purge --all" together with -n.
func TestRemedyForStrandedVolumesIsAccepted(t *testing.T) {
	w := newWorld(t)
	w.create(`{apiVersion: v1, kind: PersistentVolume, metadata: {name: pv1, labels: {castellan.ceph.io/retention: 24h}},
  spec: {persistentVolumeReclaimPolicy: Retain, csi: {driver: rook-ceph.rbd.csi.ceph.com, volumeHandle: h}}}`)
	w.run.Env.Memos = &kit.Memos{} // the operator restarts, as it does after a change of its permissions
	w.settle()

	screen := w.printedByWhy()
	if !strings.Contains(screen, "volume purge --all") {
		t.Fatalf("the answer does not offer volume purge --all:\n%s", screen)
	}
	if strings.Contains(screen, "-n rook-ceph volume purge --all") {
		t.Errorf("the answer offers a command that the plugin refuses:\n%s", screen)
	}
}

// The dashboard's Secret has no certificate. A line that is set apart for pasting must be a whole command.
func TestRemedyForABadCertificateIsAWholeCommand(t *testing.T) {
	w := newWorld(t)
	w.create(`{apiVersion: v1, kind: Secret, metadata: {name: dashboard-tls, namespace: rook-ceph}}`)
	w.patchCluster(`{"spec":{"dashboard":{"enabled":true,"ssl":true,"sslCertificateRef":"dashboard-tls"}}}`)

	screen := w.printedByWhy()
	if !strings.Contains(screen, "dashboard-tls") {
		t.Fatalf("the answer does not name the Secret:\n%s", screen)
	}
	for line := range strings.Lines(screen) {
		if strings.TrimSpace(line) == "kubectl create secret tls" {
			t.Errorf("the answer offers a command without its arguments:\n%s", screen)
		}
	}
}

// Two entries of spec.mgr.modules are wrong. Each remedy must be shown as a remedy, and for its own problem.
func TestEachOfTwoProblemsKeepsItsRemedy(t *testing.T) {
	w := newWorld(t)
	w.patchCluster(`{"spec":{"mgr":{"modules":[{"name":"restful","enabled":true},{"name":"typo","enabled":true}]}}}`)

	screen := w.printedByWhy()
	if !strings.Contains(screen, "restful") || !strings.Contains(screen, "typo") {
		t.Fatalf("the answer does not name both modules:\n%s", screen)
	}
	if strings.Contains(screen, "(hint:") {
		t.Errorf("one remedy is left inside the cause, and Do has only the other:\n%s", screen)
	}
}
