package plugin

import (
	"strings"
	"testing"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
)

// chooseCluster returns the one cluster that the target can mean, or an error that says which there are.
func TestChoose(t *testing.T) {
	cluster := func(namespace, name string) cephv1.CephCluster {
		return cephv1.CephCluster{Namespace: namespace, Name: name}
	}
	one := []cephv1.CephCluster{cluster("b", "x")}
	two := []cephv1.CephCluster{cluster("b", "x"), cluster("a", "y")}

	for _, c := range []struct {
		clusters      []cephv1.CephCluster
		target        Target
		want, wantErr string
	}{
		{clusters: one, target: Target{Namespace: "b"}, want: "b/x"},
		{clusters: two, target: Target{Name: "y"}, want: "a/y"},
		{clusters: two, target: Target{}, wantErr: "several CephClusters: name one with -n and --ceph-cluster: a/y, b/x"},
		{clusters: two, target: Target{Name: "z"}, wantErr: "no CephCluster z; there are a/y, b/x"},
		{clusters: nil, target: Target{Namespace: "b", Explicit: true}, wantErr: "no CephCluster in namespace b"},
		{clusters: nil, target: Target{Namespace: "b"}, wantErr: "there is no CephCluster"},
	} {
		got, err := chooseCluster(c.clusters, c.target)
		switch {
		case c.wantErr != "":
			if err == nil || !strings.Contains(err.Error(), c.wantErr) {
				t.Errorf("for %+v the error is %v, want one with %q", c.target, err, c.wantErr)
			}
		case err != nil:
			t.Errorf("for %+v the error is %v, want the cluster %s", c.target, err, c.want)
		case got.Namespace+"/"+got.Name != c.want:
			t.Errorf("for %+v the cluster is %s/%s, want %s", c.target, got.Namespace, got.Name, c.want)
		}
	}
}
