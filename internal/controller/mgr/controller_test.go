package mgr

import (
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph/mgr"
)

func deployment(id string, ready int32) *appsv1.Deployment {
	d := &appsv1.Deployment{}
	d.Name = "rook-ceph-mgr-" + id
	d.Spec.Selector = &metav1.LabelSelector{MatchLabels: map[string]string{"mgr": id}}
	d.Status.ReadyReplicas = ready
	return d
}

func TestActiveMgrRestartsLast(t *testing.T) {
	cl := &cephv1.CephCluster{}
	cl.Spec.Mgr.Count = 2
	for _, active := range []string{"a", "b"} {
		if d := (&Controller{}).group(cl, nil, Observed{Stat: mgr.Stat{Active: active}}).Daemons; len(d) != 2 || d[1].Name != "mgr."+active {
			t.Errorf("active %s: %v", active, d)
		}
	}
}

// A just-updated Deployment still reports its old pod as ready.
func TestAMgrWaitsForTheOneThatWasJustChanged(t *testing.T) {
	for _, tc := range []struct {
		name   string
		status appsv1.DeploymentStatus
		want   bool
	}{
		{"generation not observed yet", appsv1.DeploymentStatus{ObservedGeneration: 1, Replicas: 1, UpdatedReplicas: 1, ReadyReplicas: 1}, false},
		{"the old pod runs", appsv1.DeploymentStatus{ObservedGeneration: 2, Replicas: 1, ReadyReplicas: 1}, false},
		{"the old pod is gone", appsv1.DeploymentStatus{ObservedGeneration: 2}, false},
		{"the new pod starts", appsv1.DeploymentStatus{ObservedGeneration: 2, Replicas: 1, UpdatedReplicas: 1}, false},
		{"the new pod is ready", appsv1.DeploymentStatus{ObservedGeneration: 2, Replicas: 1, UpdatedReplicas: 1, ReadyReplicas: 1}, true},
	} {
		standby := deployment("b", 1)
		standby.Generation, standby.Status = 2, tc.status
		observed := Observed{Live: map[string]*appsv1.Deployment{"a": deployment("a", 1), "b": standby}}
		if got := mayStop(observed, "mgr.a") == nil; got != tc.want {
			t.Errorf("%s: the active mgr restarts: %v, want %v", tc.name, got, tc.want)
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
	live := map[string]*appsv1.Deployment{"a": first}
	for _, tc := range []struct {
		name     string
		cl       *cephv1.CephCluster
		observed Observed
		want     bool
	}{
		{"nothing is there", &cephv1.CephCluster{}, Observed{Now: made}, true},
		{"the first has just started", &cephv1.CephCluster{}, Observed{Now: made.Add(time.Second), Live: live}, true},
		{"the cluster is ready", ready, Observed{Now: made.Add(time.Second), Live: live}, false},
		{"the first is there for long", &cephv1.CephCluster{}, Observed{Now: made.Add(standbyAfter), Live: live}, false},
	} {
		if got := deferStandby(tc.cl, tc.observed); got != tc.want {
			t.Errorf("%s: early = %v", tc.name, got)
		}
	}
}
