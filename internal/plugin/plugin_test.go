package plugin

import (
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
)

func TestChoose(t *testing.T) {
	cluster := func(ns, name string) cephv1.CephCluster {
		return cephv1.CephCluster{ObjectMeta: metav1.ObjectMeta{Namespace: ns, Name: name}}
	}
	two := []cephv1.CephCluster{cluster("b", "x"), cluster("a", "y")}
	for _, c := range []struct {
		list        []cephv1.CephCluster
		where       Target
		want, error string
	}{
		{two[:1], Target{Namespace: "b"}, "b/x", ""},
		{two, Target{Name: "y"}, "a/y", ""},
		{two, Target{}, "", "several CephClusters: name one with -n and --ceph-cluster: a/y, b/x"},
		{two, Target{Name: "z"}, "", "no CephCluster z; there are a/y, b/x"},
		{nil, Target{Namespace: "b", Explicit: true}, "", "no CephCluster in namespace b"},
		{nil, Target{Namespace: "b"}, "", "there is no CephCluster"},
	} {
		got, err := chooseCluster(c.list, c.where)
		switch {
		case c.error != "":
			if err == nil || !strings.Contains(err.Error(), c.error) {
				t.Errorf("%+v: %v", c.where, err)
			}
		case err != nil:
			t.Errorf("%+v: %v", c.where, err)
		case got.Namespace+"/"+got.Name != c.want:
			t.Errorf("%+v: %s/%s", c.where, got.Namespace, got.Name)
		}
	}
}
