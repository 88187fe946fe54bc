package block

import (
	"testing"

	corev1 "k8s.io/api/core/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/testing/decisiontest"
)

func TestTeardownDecisions(t *testing.T) {
	// facts is one row of the table. It describes the deletion of Namespace if that is set, and otherwise that of Pool.
	// Other is a second CephBlockPoolRadosNamespace.
	type facts struct {
		decisiontest.Storage
		Pool cephv1.CephBlockPool
		poolState
		Namespace, Other *radosNamespace
		Volume           *corev1.PersistentVolume
		Observed         namespaceState
	}
	decisiontest.Run(t, "testdata/teardown.txt", decisiontest.Table[facts]{
		Decide: func(f *facts) string {
			if f.Namespace == nil {
				return decisiontest.Plan(poolController{}.Teardown(&f.Pool, access.Cluster{}, f.poolState))
			}
			conn := f.Connect(map[string]any{
				"osd dump":        map[string]any{"pools": []any{}},
				"osd crush dump":  struct{}{},
				"config dump":     []any{},
				"config-key dump": struct{}{},
				"df":              struct{}{},
			})
			cluster := access.Cluster{Object: &cephv1.CephCluster{ObjectMeta: f.Namespace.ObjectMeta}, Ceph: conn, Objects: conn}
			c := namespaceController{reader: access.Reader{Live: f.Reader(f.Namespace, f.Other, f.Observed.Profile, f.Volume)}}
			if err := c.observeDeletion(t.Context(), f.Namespace, cluster, &f.Observed); err != nil {
				return decisiontest.Wait(nil, err)
			}
			return decisiontest.Plan(c.Teardown(f.Namespace, cluster, f.Observed))
		},
	})
}
