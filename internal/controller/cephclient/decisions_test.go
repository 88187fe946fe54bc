package cephclient

import (
	"testing"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/testing/decisiontest"
)

func TestTeardownDecisions(t *testing.T) {
	type facts struct {
		state
		// Held is the user in the status of the CephClient that is being deleted.
		Held string
	}
	decisiontest.Run(t, "testdata/teardown.txt", decisiontest.Table[facts]{
		Decide: func(f *facts) string {
			obj := &cephv1.CephClient{}
			obj.Status.Info = map[string]string{infoUser: f.Held}
			return decisiontest.Plan(controller{}.Teardown(obj, access.Cluster{}, f.state))
		},
	})
}
