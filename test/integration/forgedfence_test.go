package integration

import (
	"context"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/node/osd/provision"
	"github.com/castellan-storage/castellan/internal/node/osd/statusmap"
	"github.com/castellan-storage/castellan/internal/node/pod/discover"
)

// The operator finds its fencing records by label, so a node that could put that label on its own report could forge
// one. The admission policy prevents that. TestNodeReportIsNoFence covers the operator's own check.
func TestNodeCannotLabelItsReportAsAFence(t *testing.T) {
	admin := install(t, "common.yaml")
	node := clientAs(t, "rook-ceph-osd", "node7")
	createWithLabel := func(name, label string) error {
		cm := &corev1.ConfigMap{ObjectMeta: metaInRookCeph(name), Data: map[string]string{"record": `{"node":"control-plane-1","complete":true}`}}
		cm.Labels = map[string]string{names.OwnedLabel: "true", label: "fence"}
		return node.Create(t.Context(), cm, client.DryRunAll)
	}

	t.Run("control", func(t *testing.T) {
		var err error
		for range 600 { // until the admission policy is in force
			if err = createWithLabel("castellan-fence-control-plane-1", "app"); err != nil && strings.Contains(err.Error(), "castellan-node-reports") {
				return
			}
			time.Sleep(100 * time.Millisecond)
		}
		t.Fatalf("writing a fence under its own name: %v, want it refused", err)
	})

	t.Run("under the name of its report", func(t *testing.T) {
		if createWithLabel("local-device-node7", names.NodeRecordLabel) == nil {
			t.Error("the API server accepts it, want it refused")
		}
	})

	t.Run("as another kind of object", func(t *testing.T) {
		if createWithLabel("local-device-node7", "app") == nil {
			t.Error("the API server accepts a report with any label app, want it refused")
		}
	})

	t.Run("with the labels that reports have", func(t *testing.T) {
		labels := map[string]string{}
		for _, label := range []string{
			names.OwnedLabel, names.ClusterLabel, names.RequestLabel, names.PendingReplacementsLabel,
			names.AfterWatchLabel, names.AfterAttemptLabel, names.AfterRestartLabel,
		} {
			labels[label] = "x"
		}
		status := statusmap.Map(statusmap.Target{Namespace: rookNamespace, Name: "rook-ceph-osd-node7-status", Node: "node7", Labels: labels}, provision.Report{})
		for _, report := range []map[string]any{status, discover.Map(rookNamespace, "node7", nil)} {
			if err := node.Create(t.Context(), &unstructured.Unstructured{Object: report}, client.DryRunAll); err != nil {
				t.Errorf("writing a report: %v, want it accepted", err)
			}
		}
	})

	t.Run("beside a label of an administrator", func(t *testing.T) {
		report := &corev1.ConfigMap{ObjectMeta: metaInRookCeph("local-device-node7")}
		report.Labels = map[string]string{"team": "storage"}
		if err := admin.Create(t.Context(), report); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = admin.Delete(context.Background(), report) })
		if err := node.Patch(t.Context(), report.DeepCopy(), mergePatch(`{"data":{"devices":"[]"}}`)); err != nil {
			t.Errorf("updating the report: %v, want it accepted", err)
		}
		if node.Patch(t.Context(), report.DeepCopy(), mergePatch(`{"metadata":{"labels":{"team":"other"}}}`)) == nil {
			t.Error("the node has changed the label, want it refused")
		}
	})
}
