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
	held := cephv1.Condition{Type: "DeletionIsBlocked", Status: "True", Reason: "CleaningHosts", Message: cleaning, LastTransitionTime: since}
	free := cephv1.Condition{Type: "DeletionIsBlocked", Status: "False", Reason: "NoDependents", Message: "nothing holds it back"}
	type results = map[string]cephv1.ComponentStatus
	for _, tc := range []struct {
		name       string
		components results
		conditions []cephv1.Condition
		message    string
		blocked    []cephv1.BlockedBy
	}{
		{"nothing reported", nil, nil, "the cluster is being deleted", nil},
		{
			"a host is cleaned", results{"lifecycle": waiting("CleaningHosts", cleaning)}, []cephv1.Condition{held}, cleaning,
			[]cephv1.BlockedBy{{Subject: "deletion", Reason: "CleaningHosts", Message: cleaning, Since: since}},
		},
		{"all are cleaned", results{"lifecycle": waiting("Deleting", "letting go")}, []cephv1.Condition{free}, "letting go", nil},
		{
			"other components do not count", results{"lifecycle": {State: cephv1.ComponentReady}, "osd": waiting("OSDsNotUp", "osd.1 is not up yet")},
			nil, "the cluster is being deleted", nil,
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
			if next.Status.Message != tc.message {
				t.Errorf("message %q, want %q", next.Status.Message, tc.message)
			}
			if diff := cmp.Diff(tc.blocked, next.Status.BlockedBy); diff != "" {
				t.Errorf("blockedBy (-want +got):\n%s", diff)
			}
		})
	}
}
