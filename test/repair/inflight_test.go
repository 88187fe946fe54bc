package repair

import (
	"fmt"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/castellan-storage/castellan/internal/budget"
)

// For about 15 seconds after a mon has stopped, Ceph still counts it in ok-to-stop. The rollout
// therefore also looks at the other Deployments, and the plugin must do the same.
func TestMaintenanceWaitsForARestartingMon(t *testing.T) {
	w := newWorld(t)
	w.quorum = true
	w.patch(w.get[appsv1.Deployment]("rook-ceph-mon-a"), `{"metadata":{"annotations":{"castellan.ceph.io/rollout-stopped-at":"2026-01-01T00:00:00Z"}}}`)
	w.patch(w.get[appsv1.Deployment]("rook-ceph-mon-b"), `{"status":{"readyReplicas":1}}`)
	if done, err := maintain("mon.b", unconfirmed)(w); err == nil {
		t.Errorf("got %q, want a request for confirmation while mon a is being restarted and has no ready pod", done.Message)
	}
}

// ready gives daemons a ready pod.
func (w *world) ready(names ...string) {
	for _, name := range names {
		d := w.get[appsv1.Deployment]("rook-ceph-" + name)
		w.patch(d, fmt.Sprintf(`{"status":{"readyReplicas":1,"observedGeneration":%d}}`, d.Generation))
	}
}

// Ceph reports a complete quorum, but mon b may stop only once mon a has a ready pod. Its maintenance is then recorded in the
// disruption budget, and keeps mon a from being stopped too.
func TestMaintenanceTakesTheBudget(t *testing.T) {
	w := newWorld(t)
	w.quorum = true
	w.answers["quorum_status"] = `{"quorum_names":["a","b","c"],"monmap":{"mons":[{"name":"a"},{"name":"b"},{"name":"c"}]}}`
	w.ready("mon-b")
	w.refuses("Ceph still counts on mon.a", maintain("mon.b", unconfirmed))
	w.ready("mon-a")
	w.succeeds(maintain("mon.b", unconfirmed))
	w.contains(w.get[corev1.ConfigMap](budget.Ledger), "the maintenance of mon.b")
	w.refuses("mon.b (stopped by the maintenance of mon.b)", maintain("mon.a", unconfirmed))
}
