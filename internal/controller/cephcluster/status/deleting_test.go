package status

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
)

// Deletion progress replaces the earlier status message and blockers.
func TestDeletionReportsBlockers(t *testing.T) {
	since := metav1.NewTime(time.Unix(1790000000, 0))
	const cleaning = "2 of 3 hosts are being cleaned: node1, node2"
	deletionBlocked := cephv1.Condition{Type: "DeletionIsBlocked", Status: "True", Reason: "CleaningHosts", Message: cleaning, LastTransitionTime: since}
	deletionUnblocked := cephv1.Condition{Type: "DeletionIsBlocked", Status: "False", Reason: "NoDependents", Message: "nothing holds it back"}
	type results = map[string]cephv1.ComponentStatus

	for _, tc := range []struct {
		name          string
		components    results
		conditions    []cephv1.Condition
		wantMessage   string
		wantBlockedBy []cephv1.BlockedBy
	}{
		{name: "nothing reported", wantMessage: "the cluster is being deleted"},
		{
			name:          "a host is cleaned",
			components:    results{"lifecycle": waiting("CleaningHosts", cleaning)},
			conditions:    []cephv1.Condition{deletionBlocked},
			wantMessage:   cleaning,
			wantBlockedBy: []cephv1.BlockedBy{{Subject: "deletion", Reason: "CleaningHosts", Message: cleaning, Since: since}},
		},
		{
			name:        "all are cleaned",
			components:  results{"lifecycle": waiting("Deleting", "letting go")},
			conditions:  []cephv1.Condition{deletionUnblocked},
			wantMessage: "letting go",
		},
		{
			name:        "other components do not count",
			components:  results{"lifecycle": {State: cephv1.ComponentReady}, "osd": waiting("OSDsNotUp", "osd.1 is not up yet")},
			wantMessage: "the cluster is being deleted",
		},
	} {
		t.Run(tc.name, func(t *testing.T) {
			cl := &cephv1.CephCluster{}
			cl.Status.Components = tc.components
			cl.Status.Conditions = tc.conditions
			cl.Status.Message = "spec.cleanupPolicy.confirmation is set: reconciliation is paused, and deleting the CephCluster wipes its data"
			cl.Status.BlockedBy = []cephv1.BlockedBy{{Subject: "lifecycle", Message: "old"}}

			next, ok := (&Controller{}).Teardown(cl, Observed{}).Status.(*cephv1.CephCluster)
			if !ok {
				t.Fatal("no status")
			}
			if next.Status.Message != tc.wantMessage {
				t.Errorf("message %q, want %q", next.Status.Message, tc.wantMessage)
			}
			if diff := cmp.Diff(tc.wantBlockedBy, next.Status.BlockedBy); diff != "" {
				t.Errorf("blockedBy (-want +got):\n%s", diff)
			}
		})
	}
}
