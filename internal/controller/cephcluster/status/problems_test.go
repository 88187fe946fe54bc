package status

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/conn"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
)

// storedByStatus returns the problems that a reconcile stores, each as "Type Reason Severity".
func storedByStatus(cl *cephv1.CephCluster, observed Observed) (stored []string) {
	for _, condition := range (&Controller{}).Plan(cl, observed).Conditions {
		for _, problem := range condition.Problems {
			stored = append(stored, fmt.Sprint(condition.Type, " ", problem.Reason, " ", problem.Severity))
		}
	}
	return stored
}

// Each case changes a cluster that has been ready. Ready and Degraded store only what no other type has.
func TestEachProblemIsStoredOnce(t *testing.T) {
	fixImage := advice.Do("correct the image")
	blockedMons := cephv1.ComponentStatus{State: cephv1.ComponentBlocked, ObservedGeneration: 2, Reason: "MonStoreMissing", Message: "why"}
	unreachableFor := func(d time.Duration) func(*cephv1.CephCluster, *Observed) {
		return func(cl *cephv1.CephCluster, o *Observed) {
			o.Reachable = false
			cl.Status.CephStatus = &cephv1.CephStatus{Health: "HEALTH_UNKNOWN", LastChanged: o.Now.Add(-d).Format(time.RFC3339)}
		}
	}

	for name, c := range map[string]struct {
		change func(*cephv1.CephCluster, *Observed)
		want   []string
	}{
		"a blocked component": {change: func(cl *cephv1.CephCluster, _ *Observed) { report(cl, "mon", blockedMons) }},
		"a condition":         {change: func(cl *cephv1.CephCluster, _ *Observed) { report(cl, "OSDsUp", waiting("OSDDown", "why")) }},
		"a pod": {
			change: func(_ *cephv1.CephCluster, o *Observed) { o.PodProblems = failingPods("why") },
			want:   []string{"Degraded PodNotRunning Blocked"},
		},
		"a pod that a component gives as its cause": {change: func(cl *cephv1.CephCluster, o *Observed) {
			report(cl, "mon", blockedMons, fixImage...)
			o.PodProblems = []cephv1.Problem{{Reason: "PodNotRunning", Remedy: fixImage}}
		}},
		"an election":         {change: unreachableFor(5 * time.Second), want: []string{"Ready MonsNotReady Waiting"}},
		"mons that stay away": {change: unreachableFor(2 * time.Minute), want: []string{"Ready MonsNotReady Blocked"}},
		"mons with a known cause": {change: func(cl *cephv1.CephCluster, o *Observed) {
			unreachableFor(time.Hour)(cl, o)
			report(cl, "mon", blockedMons)
		}},
		"a rejected key": {
			change: func(cl *cephv1.CephCluster, o *Observed) {
				o.Reachable = false
				o.LockedOut = access.Cluster{Object: cl}.LockedOut(&ceph.UnreachableError{Err: conn.ErrKeyRejected})
			},
			want: []string{"Ready AdminKeyRejected Blocked"},
		},
	} {
		cl, observed := readyCluster(t)
		cl.Status.ObservedGeneration = cl.Generation
		c.change(cl, &observed)

		if got := storedByStatus(cl, observed); !slices.Equal(got, c.want) {
			t.Errorf("%s: the stored problems are %q, want %q", name, got, c.want)
		}
		if got := plannedCondition(cl, observed, names.ConditionDegraded).Status; got != "True" {
			t.Errorf("%s: Degraded is %s, want True", name, got)
		}
	}
}

func TestOutageComesFirstAndWarningLast(t *testing.T) {
	cl, observed := readyCluster(t)
	for conditionType, severity := range map[string]cephv1.Severity{"CSIConnected": cephv1.Warning, "MgrModulesConfigured": cephv1.Blocked, "OSDsUp": cephv1.Outage} {
		report(cl, conditionType, cephv1.ComponentStatus{State: cephv1.ComponentState(severity), Reason: string(severity), Message: string(severity)})
	}

	const want = "Outage (see condition OSDsUp); also: Blocked (see condition MgrModulesConfigured); also: Warning (see condition CSIConnected)"
	if got := plannedCondition(cl, observed, names.ConditionDegraded).Message; got != want {
		t.Errorf("Degraded says %q, want %q", got, want)
	}
}

// observing is the controller with a fixed observation.
type observing struct {
	*Controller
	observed Observed
}

func (o observing) Observe(context.Context, *cephv1.CephCluster) (Observed, error) {
	return o.observed, nil
}

// The size of the status must not depend on the number of OSDs, or of those that are down.
func TestStatusOfThousandsOfOSDsStaysSmall(t *testing.T) {
	const osds, limit = 3000, 256 << 10
	scheme := runtime.NewScheme()
	if err := cephv1.AddToScheme(scheme); err != nil {
		t.Fatal(err)
	}

	for _, down := range []int{10, osds} {
		cl, observed := readyCluster(t)
		observed.Ceph.OSDMap.NumOSDs = osds
		observed.Ceph.OSDMap.NumUp = osds - down

		// Each OSD that is down has a pod with a long log, and is named by every condition about OSDs.
		var problems []cephv1.Problem
		for id := range down {
			name := ceph.OSDName(id)
			problems = append(problems, cephv1.Problem{
				Reason: "OSDDown", Severity: cephv1.Blocked, Subject: name, Message: name + " is down: " + strings.Repeat("a line of its log; ", 100),
				Remedy: advice.Do("replace it").Plugin("rook-ceph", "osd replace %d", id).Guide("operations/osd-replacement.md"),
			})
			observed.PodProblems = append(observed.PodProblems, failingPods(problems[id].Message)...)
		}
		// Observed.Retention passes any conditions on, here in place of their own controllers.
		for _, conditionType := range []string{names.ConditionOSDsUp, names.ConditionOSDReplacement, names.ConditionOSDRemoval, names.ConditionDiskSwapped} {
			observed.Retention = append(observed.Retention, kit.Reporting(conditionType, problems...))
		}

		cl.Namespace = "rook-ceph"
		cl.Name = "rook-ceph"
		store, err := kittest.NewStore(scheme, cl)
		if err != nil {
			t.Fatal(err)
		}
		key := client.ObjectKeyFromObject(cl)
		reconciler := kit.NewReconciler(observing{&Controller{}, observed}, kit.Env{Client: store.Client()}, Options())

		// The second reconcile sums up what the first has stored.
		for range 2 {
			if _, err := reconciler.Reconcile(t.Context(), reconcile.Request{NamespacedName: key}); err != nil {
				t.Fatal(err)
			}
		}
		if err := store.Client().Get(t.Context(), key, cl); err != nil {
			t.Fatal(err)
		}

		encoded, err := json.Marshal(cl.Status)
		if err != nil || len(encoded) > limit || len(cl.Status.Problems) < 10 {
			t.Errorf("with %d OSDs down, the status has %d bytes and %d problems (%v); want at most %d bytes, and the problems",
				down, len(encoded), len(cl.Status.Problems), err, limit)
		}
	}
}
