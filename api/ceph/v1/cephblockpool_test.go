package v1

import (
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

func named(namespace, name string) metav1.ObjectMeta {
	return metav1.ObjectMeta{Namespace: namespace, Name: name}
}

func TestBlockPoolName(t *testing.T) {
	for _, tc := range []struct {
		object, specName, want string
	}{
		{object: "replicapool", want: "replicapool"},
		{object: "builtin-mgr", specName: ".mgr", want: ".mgr"},
	} {
		p := CephBlockPool{ObjectMeta: named("rook-ceph", tc.object), Spec: NamedBlockPoolSpec{Name: tc.specName}}
		if got := p.PoolName(); got != tc.want {
			t.Errorf("PoolName of object %q with spec.name %q = %q, want %q", tc.object, tc.specName, got, tc.want)
		}
	}
}

// The hashed cluster ID is spelled out, because the handles of existing volumes contain it.
func TestRadosNamespaceNames(t *testing.T) {
	for _, tc := range []struct {
		title     string
		in        CephBlockPoolRadosNamespace
		want      string
		implicit  bool
		clusterID string
	}{
		{
			title:     "the name defaults to metadata.name",
			in:        CephBlockPoolRadosNamespace{ObjectMeta: named("rook-ceph", "ns1"), Spec: CephBlockPoolRadosNamespaceSpec{BlockPoolName: "replicapool"}},
			want:      "ns1",
			clusterID: "a45299a0ead7dbd859f26283051fe9d6",
		},
		{
			title:     "spec.name overrides metadata.name, also in the cluster ID",
			in:        CephBlockPoolRadosNamespace{ObjectMeta: named("rook-ceph", "whatever"), Spec: CephBlockPoolRadosNamespaceSpec{BlockPoolName: "replicapool", Name: "ns1"}},
			want:      "ns1",
			clusterID: "a45299a0ead7dbd859f26283051fe9d6",
		},
		{
			title:     "spec.clusterID overrides the hash",
			in:        CephBlockPoolRadosNamespace{ObjectMeta: named("rook-ceph", "ns1"), Spec: CephBlockPoolRadosNamespaceSpec{BlockPoolName: "replicapool", ClusterID: "mine"}},
			want:      "ns1",
			clusterID: "mine",
		},
		{
			title:     "the default namespace",
			in:        CephBlockPoolRadosNamespace{ObjectMeta: named("rook-ceph", "dflt"), Spec: CephBlockPoolRadosNamespaceSpec{BlockPoolName: "replicapool", Name: "<implicit>", ClusterID: "mine"}},
			want:      "",
			implicit:  true,
			clusterID: "mine",
		},
	} {
		t.Run(tc.title, func(t *testing.T) {
			if got := tc.in.RadosNamespace(); got != tc.want {
				t.Errorf("RadosNamespace = %q, want %q", got, tc.want)
			}
			if got := tc.in.IsImplicit(); got != tc.implicit {
				t.Errorf("IsImplicit = %v, want %v", got, tc.implicit)
			}
			if got := tc.in.ClusterID(); got != tc.clusterID {
				t.Errorf("ClusterID = %q, want %q", got, tc.clusterID)
			}
		})
	}
}

// Two different RADOS namespaces must never share a cluster ID, or CSI would mix up their volumes.
func TestRadosNamespaceClusterIDsDiffer(t *testing.T) {
	seen := map[string]string{}
	for _, ns := range []string{"rook-ceph", "second"} {
		for _, pool := range []string{"a", "b"} {
			for _, name := range []string{"x", "y", ImplicitRadosNamespace} {
				n := CephBlockPoolRadosNamespace{ObjectMeta: named(ns, "object"), Spec: CephBlockPoolRadosNamespaceSpec{BlockPoolName: pool, Name: name}}
				place := ns + "/" + pool + "/" + name
				if other, ok := seen[n.ClusterID()]; ok {
					t.Errorf("%s and %s share cluster id %s", place, other, n.ClusterID())
				}
				seen[n.ClusterID()] = place
			}
		}
	}
}
