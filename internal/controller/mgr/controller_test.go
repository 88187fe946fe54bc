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
		if order := restartOrder(2, active); len(order) != 2 || order[1] != active || order[0] == active {
			t.Errorf("active %s: order = %v, want the standby and then the active mgr", active, order)
		}
	}
}

// A standby starts when a new cluster is ready, or after a timeout.
func TestStandbyWaitsForTheClusterToBeReady(t *testing.T) {
	created := time.Unix(1000, 0)
	first := deployment("a", 1)
	first.CreationTimestamp = metav1.NewTime(created)
	ready := &cephv1.CephCluster{}
	ready.Status.Phase, ready.Status.ObservedGeneration = cephv1.ConditionReady, 1
	live := daemons.State{Deployments: map[string]*appsv1.Deployment{"a": first}}
	for _, tc := range []struct {
		name     string
		cl       *cephv1.CephCluster
		observed Observed
		want     bool
	}{
		{name: "no mgr exists yet", cl: &cephv1.CephCluster{}, observed: Observed{Now: created}, want: true},
		{
			name:     "the first mgr has just started",
			cl:       &cephv1.CephCluster{},
			observed: Observed{Now: created.Add(time.Second), Mgrs: live},
			want:     true,
		},
		{
			name:     "the cluster is ready",
			cl:       ready,
			observed: Observed{Now: created.Add(time.Second), Mgrs: live},
			want:     false,
		},
		{
			name:     "the first mgr is as old as standbyAfter",
			cl:       &cephv1.CephCluster{},
			observed: Observed{Now: created.Add(standbyAfter), Mgrs: live},
			want:     false,
		},
	} {
		if got := deferStandby(tc.cl, tc.observed); got != tc.want {
			t.Errorf("%s: deferStandby = %v, want %v", tc.name, got, tc.want)
		}
	}
}
