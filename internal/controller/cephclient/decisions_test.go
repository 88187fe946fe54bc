package cephclient

import (
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/testing/decisiontest"
)

func TestTeardownDecisions(t *testing.T) {
	type facts struct {
		state
		// Held is the user in the status of the CephClient that is being deleted.
		Held string
		// Deleted is the time of the deletion.
		Deleted metav1.Time
	}
	decisiontest.Run(t, "testdata/teardown.txt", decisiontest.Table[facts]{
		Decide: func(f *facts) string {
			obj := &cephv1.CephClient{DeletionTimestamp: &f.Deleted}
			f.Now = decisiontest.Now
			obj.Status.Info = map[string]string{infoUser: f.Held}
			return decisiontest.Plan(controller{}.Teardown(obj, access.Cluster{Object: &cephv1.CephCluster{}}, f.state))
		},
	})
}
