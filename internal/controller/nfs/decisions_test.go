package nfs

import (
	"testing"

	corev1 "k8s.io/api/core/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/testing/decisiontest"
)

func TestTeardownDecisions(t *testing.T) {
	type facts struct {
		state
		decisiontest.Storage
		Volume *corev1.PersistentVolume
		// User is a cephx user, and Caps what it may do on the OSDs.
		User, Caps string
	}
	decisiontest.Run(t, "testdata/teardown.txt", decisiontest.Table[facts]{
		Names: map[string]any{"ourObjects": "allow rw pool=.nfs namespace=my", "otherObjects": "allow rw pool=.nfs namespace=my2"},
		Decide: func(f *facts) string {
			user := map[string]any{"entity": f.User, "caps": map[string]string{"osd": f.Caps}}
			conn := f.Connect(map[string]any{"auth ls": map[string]any{"auth_dump": []any{user}}})
			cluster := access.Cluster{Object: &cephv1.CephCluster{}, Ceph: conn, Objects: conn}
			c := &controller{reader: access.Reader{Live: f.Reader(f.Volume)}}

			if err := c.observeDeletion(t.Context(), &f.state, cluster); err != nil {
				return decisiontest.Wait(nil, err)
			}
			return decisiontest.Plan(c.Teardown(f.NFS, cluster, f.state))
		},
	})
}
