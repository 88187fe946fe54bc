package mgr

import (
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/daemons"
)

func deployment(id string, ready int32) *appsv1.Deployment {
	d := &appsv1.Deployment{}
	d.Name = "rook-ceph-mgr-" + id
	d.Spec.Selector = &metav1.LabelSelector{MatchLabels: map[string]string{"mgr": id}}
	d.Status.ReadyReplicas = ready
	return d
}

func TestActiveMgrRestartsLast(t *testing.T) {
	for _, active := range []string{"a", "b"} {
		if d := restartOrder(2, active); len(d) != 2 || d[1] != active || d[0] == active {
			t.Errorf("active %s: %v", active, d)
		}
	}
}

// A standby starts when a new cluster is ready, or after a timeout.
func TestStandbyWaitsForTheClusterToBeReady(t *testing.T) {
	made := time.Unix(1000, 0)
	first := deployment("a", 1)
	first.CreationTimestamp = metav1.NewTime(made)
	ready := &cephv1.CephCluster{}
	ready.Status.Phase, ready.Status.ObservedGeneration = cephv1.ConditionReady, 1
	live := daemons.State{Deployments: map[string]*appsv1.Deployment{"a": first}}
	for _, tc := range []struct {
		name     string
		cl       *cephv1.CephCluster
		observed Observed
		want     bool
	}{
		{"nothing is there", &cephv1.CephCluster{}, Observed{Now: made}, true},
		{"the first has just started", &cephv1.CephCluster{}, Observed{Now: made.Add(time.Second), Mgrs: live}, true},
		{"the cluster is ready", ready, Observed{Now: made.Add(time.Second), Mgrs: live}, false},
		{"the first is there for long", &cephv1.CephCluster{}, Observed{Now: made.Add(standbyAfter), Mgrs: live}, false},
	} {
		if got := deferStandby(tc.cl, tc.observed); got != tc.want {
			t.Errorf("%s: early = %v", tc.name, got)
		}
	}
}
