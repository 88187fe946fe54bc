package mon

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
	cephmon "github.com/castellan-storage/castellan/internal/ceph/mon"
	"github.com/castellan-storage/castellan/internal/controller/mon/plan"
	"github.com/castellan-storage/castellan/internal/endpoints"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/testing/cephtest"
)

// observeStretched observes five mons in stretch mode after an edit of the spec.
func observeStretched(t *testing.T, edit func(*cephv1.ClusterSpec)) (*cephv1.CephCluster, Observed, kit.Plan) {
	t.Helper()
	cl, objs, fake := runningCluster(t, msgr2Port, "a", "b", "c", "d", "e")
	for id, zone := range map[string]string{"a": "eu-west", "b": "east", "c": "arbiter", "d": "eu-west", "e": "east"} {
		fake.BootMon(id, ceph.Addrs{}, cephtest.At(map[string]string{"zone": zone}))
	}

	for _, change := range []ceph.Change{
		{Command: ceph.Cmd("osd crush add-bucket", "name", "eu-west", "type", "zone")},
		{Command: ceph.Cmd("osd crush add-bucket", "name", "east", "type", "zone")},
		cephmon.ElectByConnectivity(),
		cephmon.EnableStretchMode("c", "replicated_rule", "zone"),
	} {
		if err := change.Do(t.Context(), fake); err != nil {
			t.Fatal(err)
		}
	}

	for _, o := range objs {
		if d, ok := o.(*appsv1.Deployment); ok {
			d.Status = appsv1.DeploymentStatus{ObservedGeneration: 1, ReadyReplicas: 1}
		}
	}

	cl.Spec.Mon.Count = 5
	cl.Spec.Mon.StretchCluster = &cephv1.StretchClusterSpec{Zones: []cephv1.MonZoneSpec{{Name: "arbiter", Arbiter: true}, {Name: "eu.west"}, {Name: "east"}}}
	edit(&cl.Spec)
	observed, result := observeWith(t, newStores(t, objs...), cl, fake)
	return cl, observed, result
}

// Each edit contradicts the running stretch cluster, and must change nothing. The key of a case is part of the expected message.
func TestStretchEditsAreRefused(t *testing.T) {
	for want, edit := range map[string]func(*cephv1.ClusterSpec){
		"Ceph is in stretch mode": func(s *cephv1.ClusterSpec) { s.Mon.StretchCluster, s.Mon.Count = nil, 3 },
		"cannot be renamed":       func(s *cephv1.ClusterSpec) { s.Mon.StretchCluster.Zones[2].Name = "north" },
		"location of type room":   func(s *cephv1.ClusterSpec) { s.Mon.StretchCluster.FailureDomainLabel = "topology.rook.io/room" },
		"cannot be changed to east": func(s *cephv1.ClusterSpec) {
			s.Mon.StretchCluster.Zones[0].Arbiter = false
			s.Mon.StretchCluster.Zones[2].Arbiter = true
		},
	} {
		_, _, result := observeStretched(t, edit)
		touched := slices.ContainsFunc(result.Apply, func(o kit.Object) bool {
			_, is := o.(*appsv1.Deployment)
			return is
		})
		if result.Wait == nil || result.Wait.Reason != kit.ReasonInvalidSpec || !strings.Contains(result.Wait.Message, want) || touched || len(result.Do)+len(result.Create) > 0 {
			t.Errorf("the plan is %s, want no change, and a wait for an invalid spec that says %q", result, want)
		}
	}
}

// A mon has its zone as its CRUSH location and in its node affinity. The arbiter's placement replaces placement.all.
func TestStretchPods(t *testing.T) {
	cl, observed, _ := observeStretched(t, func(s *cephv1.ClusterSpec) {
		s.Placement = cephv1.PlacementSpec{"all": {Tolerations: []corev1.Toleration{{Key: "all"}}}, "arbiter": {Tolerations: []corev1.Toleration{{Key: "own"}}}}
	})

	// want has the location, the zones of the node affinity, the number of tolerations, and the key of the first toleration.
	for id, want := range map[string]string{"a": "zone=eu-west [eu.west] 2 all", "c": "zone=arbiter [arbiter] 2 own"} {
		pod := observed.desiredDeployment(cl, id).Spec.Template.Spec
		args := pod.Containers[0].Args
		term := pod.Affinity.NodeAffinity.RequiredDuringSchedulingIgnoredDuringExecution.NodeSelectorTerms[0]
		location := args[slices.Index(args, "--set-crush-location")+1]
		if got := fmt.Sprintf("%s %v %d %s", location, term.MatchExpressions[0].Values, len(pod.Tolerations), pod.Tolerations[0].Key); got != want {
			t.Errorf("mon %s: %s, want %s", id, got, want)
		}
	}

	if n := observed.Evictions.Apply[0].(*policyv1.PodDisruptionBudget).Spec.MaxUnavailable.IntValue(); n != 1 {
		t.Errorf("%d mons may be evicted at once, want 1", n)
	}
}

// Mon f was being placed for another zone when mon a failed. Its PVC, Service and canary are deleted, and its ID is given up, so
// that the replacement of mon a inherits nothing from it.
func TestAbandonedMonLeavesNothingToTheNext(t *testing.T) {
	// An empty reservation is the state after a crash in the middle of the step.
	for _, reserved := range []string{"f", ""} {
		cl, observed, _ := observeStretched(t, func(s *cephv1.ClusterSpec) {
			s.Mon.StretchCluster.Zones[2].VolumeClaimTemplate = &cephv1.VolumeClaimTemplate{}
		})
		s := &observed.State
		s.List.Placing = reserved
		s.List.MaxID = 5
		s.UsableNodes["eu.west"] = 2
		observed.updateMon("a", func(m *plan.Mon) {
			m.InQuorum = false
			m.OutSince = s.Now.Add(-time.Hour)
		})
		observed.updateMon("f", func(m *plan.Mon) { m.Canary = plan.Canary{Exists: true, Stale: true} })

		var result kit.Plan
		if err := planStep(cl, observed, plan.Next(*s), &result); err != nil {
			t.Fatal(err)
		}
		for _, o := range result.Apply {
			if cm, ok := o.(*corev1.ConfigMap); ok {
				reserved = cm.Data[endpoints.PlacingKey]
			}
		}
		if reserved != "" || len(result.Delete) != 3 || kit.KindOf(result.Delete[0]) != "PersistentVolumeClaim" {
			t.Errorf("%q stays reserved after %s, want no reservation, and three deletions with the PVC first", reserved, result)
		}

		// The PVCs of the listed mon b, and of a mon f that has no canary, may hold stores.
		result = kit.Plan{}
		observed.updateMon("b", func(m *plan.Mon) { m.Canary.Exists = true })
		observed.updateMon("f", func(m *plan.Mon) { m.Canary.Exists = false })
		if err := planAbandon(cl, observed, plan.Action{IDs: []string{"b", "f"}}, &result); err != nil || strings.Contains(result.String(), "PersistentVolumeClaim") {
			t.Errorf("planAbandon = %s, %v; want it to keep a PVC that may hold a store", result, err)
		}
	}
}
