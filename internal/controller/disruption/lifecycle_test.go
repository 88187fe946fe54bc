package disruption

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/apimachinery/pkg/util/sets"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/budget"
	"github.com/castellan-storage/castellan/internal/ceph/crush"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/cluster/pods"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
)

// A drain with a crash at every effect never leaves two domains unprotected and leaks nothing.
func TestDrain(t *testing.T) {
	setUp, acts := script(map[*kittest.World]*world{})
	res := kittest.Run(t, kittest.Scenario{World: setUp, Acts: acts, Settle: 90 * time.Second})
	if len(res.Effects) < 8 {
		t.Errorf("effects = %v, want at least 8", res.Effects)
	}
}

// Each case plays the drain up to one stage, and checks the PDBs and the noout flags.
func TestBudgets(t *testing.T) {
	for _, c := range []struct {
		acts int
		want map[string]string
		// wantNoOut means that the drained host has the flag. No other bucket may ever have one.
		wantNoOut bool
	}{
		{acts: untilCreated, want: map[string]string{"rook-ceph-osd": "1"}},
		{acts: untilEvicted, want: map[string]string{"rook-ceph-osd": "0 NotIn [0 1]"}, wantNoOut: true},
		{acts: untilUpAgain, want: map[string]string{"rook-ceph-osd": "1"}},
		{acts: untilRecovered, want: map[string]string{"rook-ceph-osd": "1"}},
	} {
		worlds := map[*kittest.World]*world{}
		var w *world
		setUp, acts := script(worlds)
		scenario := kittest.Scenario{
			World:  func(t testing.TB) *kittest.World { k := setUp(t); w = worlds[k]; return k },
			Acts:   acts[:c.acts],
			Settle: 90 * time.Second,
		}
		if _, err := kittest.Play(t, scenario, 0, kittest.Before); err != nil {
			t.Fatal(err)
		}

		want, flags := c.want, map[string][]string{}
		if c.wantNoOut {
			flags[w.host(0)] = []string{"noout"}
		}
		if diff := cmp.Diff(want, w.budgets(t)); diff != "" {
			t.Errorf("after %q (-want +got):\n%s", acts[c.acts-1].Name, diff)
		}
		if diff := cmp.Diff(flags, w.flags(t.Context())); diff != "" {
			t.Errorf("flags after %q (-want +got):\n%s", acts[c.acts-1].Name, diff)
		}
	}
}

// Disabling PDB management during a drain removes everything, including noout.
func TestOff(t *testing.T) {
	worlds := map[*kittest.World]*world{}
	var w *world
	setUp, acts := script(worlds)
	acts = append(acts[:untilEvicted:untilEvicted], kittest.Act{Name: "off", Do: func(ctx context.Context, k *kittest.World) error {
		var cl cephv1.CephCluster
		if err := k.Env.Client.Get(ctx, client.ObjectKey{Namespace: ns, Name: "my"}, &cl); err != nil {
			return err
		}
		cl.Spec.DisruptionManagement.ManagePodBudgets = new(false)
		return k.Env.Client.Update(ctx, &cl)
	}})
	if _, err := kittest.Play(t, kittest.Scenario{World: func(t testing.TB) *kittest.World { k := setUp(t); w = worlds[k]; k.Check = nil; return k }, Acts: acts}, 0, kittest.Before); err != nil {
		t.Fatal(err)
	}

	if got := w.budgets(t); len(got) > 0 || len(w.flags(t.Context())) > 0 {
		t.Errorf("PDBs = %v and flags = %v, want none", got, w.flags(t.Context()))
	}
	if err := w.c.Get(t.Context(), client.ObjectKey{Namespace: ns, Name: StateMap}, &corev1.ConfigMap{}); err == nil {
		t.Errorf("ConfigMap %s exists, want it deleted", StateMap)
	}
	if err := w.c.Get(t.Context(), client.ObjectKey{Namespace: ns, Name: "rook-ceph-osd-users-own"}, &policyv1.PodDisruptionBudget{}); err != nil {
		t.Errorf("reading the user's own PDB: %v, want it kept", err)
	}
}

// Rook has one PDB for each other failure domain during a drain, and an earlier build had a second one for some OSDs.
// The operator replaces such PDBs with its single one, and no OSD that had a PDB is ever without one.
func TestOtherPDBsGoWithoutAGap(t *testing.T) {
	type selection struct {
		name     string
		operator metav1.LabelSelectorOperator
		ids      []string
	}
	main := selection{App, metav1.LabelSelectorOpNotIn, []string{"0", "1"}}
	second := selection{App + "-protected", metav1.LabelSelectorOpIn, []string{"0", "1"}}
	perDomain := []selection{
		{App + "-host-b", metav1.LabelSelectorOpIn, []string{"2", "3"}}, {App + "-host-c", metav1.LabelSelectorOpIn, []string{"4", "5"}},
	}
	for name, c := range map[string]struct {
		before []selection
		// labels are those of the PDB named App.
		labels map[string]string
		// left is the number of PDBs expected at the end.
		left int
	}{
		"one for each failure domain": {before: perDomain, left: 1},
		"a second one":                {before: []selection{main, second}, left: 1},
		"the first is not reconciled": {before: []selection{main, second}, labels: map[string]string{names.DoNotReconcileLabel: "true"}, left: 2},
	} {
		t.Run(name, func(t *testing.T) {
			var w *world
			var covered []string
			inherit := kittest.Act{Name: "inherit", Do: func(ctx context.Context, k *kittest.World) error {
				var cl cephv1.CephCluster
				err := errors.Join(create(true).Do(ctx, k), w.c.Get(ctx, client.ObjectKey{Namespace: ns, Name: "my"}, &cl))
				for _, s := range c.before {
					pdb := &policyv1.PodDisruptionBudget{Namespace: ns, Name: s.name, OwnerReferences: []metav1.OwnerReference{pods.Owner(&cl)}}
					if s.name == App {
						pdb.Labels = c.labels
					}
					pdb.Spec.MaxUnavailable = new(intstr.FromInt(0))
					pdb.Spec.Selector = &metav1.LabelSelector{MatchExpressions: []metav1.LabelSelectorRequirement{{Key: "ceph-osd-id", Operator: s.operator, Values: s.ids}}}
					err = errors.Join(err, w.c.Create(ctx, pdb))
				}
				covered = w.coveredOSDs(t)
				return err
			}}
			setUp := func(t testing.TB) *kittest.World {
				w = newWorld(t)
				w.Check = func(_ context.Context, e kit.Effect) error {
					if now := w.coveredOSDs(t); !sets.New(now...).HasAll(covered...) {
						return fmt.Errorf("after %s, OSDs %v have a PDB, want at least %v", e.What, now, covered)
					}
					return nil
				}
				return w.World
			}

			if _, err := kittest.Play(t, kittest.Scenario{World: setUp, Acts: []kittest.Act{inherit}}, 0, kittest.Before); err != nil {
				t.Fatal(err)
			}
			if got := w.budgets(t); len(got) != c.left || got[App] == "" {
				t.Errorf("PDBs = %v, want %d, with %s", got, c.left, App)
			}
		})
	}
}

// coveredOSDs returns the IDs of the OSDs that any PDB selects.
func (w *world) coveredOSDs(t testing.TB) (ids []string) {
	t.Helper()
	var list policyv1.PodDisruptionBudgetList
	if err := w.c.List(t.Context(), &list, client.InNamespace(ns)); err != nil {
		t.Fatal(err)
	}

	for osd := range 6 {
		id := strconv.Itoa(osd)
		selects := func(b policyv1.PodDisruptionBudget) bool {
			selector, err := metav1.LabelSelectorAsSelector(b.Spec.Selector)
			return err == nil && selector.Matches(labelSet{"app": App, "rook_cluster": ns, "ceph-osd-id": id})
		}
		if slices.ContainsFunc(list.Items, selects) {
			ids = append(ids, id)
		}
	}
	return ids
}

// Polling a healthy cluster costs one small query.
func TestSteadyStateOnlyReadsThePGSummary(t *testing.T) {
	var w *world
	reset := kittest.Act{Name: "reset", Do: func(context.Context, *kittest.World) error { w.ceph.Reset(); return nil }}
	if _, err := kittest.Play(t, kittest.Scenario{World: func(t testing.TB) *kittest.World {
		w = newWorld(t)
		w.Digest = func(context.Context) (string, error) { return "", nil } // the usual digest would query Ceph too
		return w.World
	}, Acts: []kittest.Act{create(true), reset}}, 0, kittest.Before); err != nil {
		t.Fatal(err)
	}
	for _, c := range w.ceph.Commands() {
		if c.Prefix != "pg stat" {
			t.Errorf("sent %v, want only pg stat", c)
		}
	}
}

// The cluster's failure domain is the smallest one among the CRUSH rules of its pools.
func TestFailureDomain(t *testing.T) {
	tree := cephosd.Tree{Nodes: []cephosd.Node{{Type: "root", TypeID: 11}, {Type: "zone", TypeID: 9}, {Type: "rack", TypeID: 3}, {Type: "host", TypeID: 1}, {Type: "osd", TypeID: 0}}}
	step := func(op, kind string) crush.Step { return crush.Step{Op: op, Type: kind} }
	rules := []crush.Rule{
		{ID: 0, Steps: []crush.Step{{Op: "take"}, step("chooseleaf_firstn", "host"), {Op: "emit"}}},
		{ID: 1, Steps: []crush.Step{{Op: "take"}, step("chooseleaf_firstn", "zone"), {Op: "emit"}}},
		{ID: 2, Steps: []crush.Step{{Op: "set_chooseleaf_tries"}, {Op: "take"}, step("choose_indep", "osd"), {Op: "emit"}}},
		{ID: 3, Steps: []crush.Step{{Op: "take"}, step("choose_indep", "rack"), step("choose_indep", "osd"), {Op: "emit"}}},
	}
	for want, ruleIDs := range map[string][]int{"host": {0, 1}, "zone": {1}, "osd": {2, 1}, "rack": {3, 1}} {
		var pools []cephosd.Pool
		for _, id := range ruleIDs {
			pools = append(pools, cephosd.Pool{CrushRule: id})
		}
		if got := cephosd.FailureDomain(pools, rules, tree); got != want {
			t.Errorf("rules %v: %s, want %s", ruleIDs, got, want)
		}
	}
	if got := cephosd.FailureDomain(nil, rules, tree); got != "host" {
		t.Errorf("without pools: %s, want host", got)
	}
}

// Without Ceph no OSD's failure domain is known, so all of them are protected.
func TestCephUnreachableDuringDrain(t *testing.T) {
	worlds := map[*kittest.World]*world{}
	var w *world
	setUp, acts := script(worlds)
	acts = append(acts[:untilEvicted:untilEvicted], kittest.Act{Name: "lose quorum", Do: func(context.Context, *kittest.World) error {
		w.ceph.StopMon("a")
		w.ceph.StopMon("b")
		return nil
	}})
	if _, err := kittest.Play(t, kittest.Scenario{World: func(t testing.TB) *kittest.World { k := setUp(t); w = worlds[k]; return k }, Acts: acts}, 0, kittest.Before); err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(map[string]string{App: "0"}, w.budgets(t)); diff != "" {
		t.Errorf("PDBs (-want +got):\n%s", diff)
	}
}

func TestBadPattern(t *testing.T) {
	cl := &cephv1.CephCluster{Spec: cephv1.ClusterSpec{DisruptionManagement: cephv1.DisruptionManagementSpec{ManagePodBudgets: new(true), PGHealthyRegex: "("}}}
	cl.Status.CephVersion = &cephv1.ClusterVersion{Version: "20.2.4-0"}
	if w := (&Controller{}).Plan(cl, Observed{ManagesPDBs: true}).Wait; w == nil || !w.NeedsPerson() || !strings.Contains(w.Message, "spec.disruptionManagement.pgHealthyRegex") {
		t.Errorf("wait = %v, want a blocked one that names spec.disruptionManagement.pgHealthyRegex", w)
	}
}

// Ceph still reports clean PGs when a crash (1 replica) or a rollout (0 replicas) has just stopped an OSD's pod.
// The PDB must close nevertheless.
func TestStoppedOSDUsesUpTheBudget(t *testing.T) {
	for replicas, want := range map[int32]string{1: "0", 0: "0"} {
		var w *world
		stop := kittest.Act{Name: "stop", Do: func(ctx context.Context, _ *kittest.World) error {
			var d appsv1.Deployment
			if err := w.c.Get(ctx, client.ObjectKey{Namespace: ns, Name: App + "-0"}, &d); err != nil {
				return err
			}
			d.Spec.Replicas = &replicas
			if err := w.c.Update(ctx, &d); err != nil {
				return err
			}
			d.Status.ReadyReplicas = 0
			return w.c.Status().Update(ctx, &d)
		}}
		if _, err := kittest.Play(t, kittest.Scenario{World: func(t testing.TB) *kittest.World { w = newWorld(t); return w.World }, Acts: []kittest.Act{create(true), stop}}, 0, kittest.Before); err != nil {
			t.Fatal(err)
		}
		if got := w.budgets(t)[App]; got != want {
			t.Errorf("%d replicas: maxUnavailable %s, want %s", replicas, got, want)
		}
	}
}

// Each case is one reconcile for the failure domain a. It takes the recorded drain from before to after, and do says
// whether it sets or unsets noout.
func TestNoOutFlag(t *testing.T) {
	now := kittest.Epoch()
	a := []string{"a"}
	flagged, unflagged := map[string]bool{"a": true}, map[string]bool{}

	ours := drain{Domain: "a", Since: now, OwnsNoOut: true}
	theirs := drain{Domain: "a", Since: now} // the user has set the flag
	timedOut := drain{Domain: "a", Since: now.Add(-time.Hour), OwnsNoOut: true}

	for name, c := range map[string]struct {
		before    drain
		evictions budget.Evictions
		after     drain
		do        string
	}{
		"an OSD is down without a cordon": {evictions: budget.Evictions{Down: a, NoOut: unflagged}},
		"a drain begins":                  {evictions: budget.Evictions{Down: a, Draining: a, NoOut: unflagged}, after: ours, do: "set"},
		"the user has set the flag":       {evictions: budget.Evictions{Down: a, Draining: a, NoOut: flagged}, after: theirs},
		"setting it was interrupted":      {before: ours, evictions: budget.Evictions{Down: a, Draining: a, NoOut: unflagged}, after: ours, do: "set"},
		"uncordoned, OSDs are starting":   {before: ours, evictions: budget.Evictions{Down: a, NoOut: flagged}, after: ours},
		"the timeout has passed":          {before: timedOut, evictions: budget.Evictions{Down: a, Draining: a, NoOut: flagged}, after: timedOut, do: "unset"},
		"it is not set again": {
			before:    timedOut,
			evictions: budget.Evictions{Down: a, Draining: a, NoOut: unflagged},
			after:     drain{Domain: "a", Since: timedOut.Since},
		},
		"the OSDs are back":     {before: ours, evictions: budget.Evictions{NoOut: flagged}, after: ours, do: "unset"},
		"the flag is cleared":   {before: ours, evictions: budget.Evictions{NoOut: unflagged}},
		"the user's flag stays": {before: theirs, evictions: budget.Evictions{NoOut: flagged}},
		"Ceph is unreachable":   {before: ours, evictions: budget.Evictions{}, after: ours},
	} {
		p := planDrain(&cephv1.CephCluster{}, Observed{ManagesPDBs: true, Now: now, Drain: c.before, HasStateMap: true}, c.evictions)
		want := map[string][]kit.Action{"set": {cephosd.SetGroup("noout", "a")}, "unset": {cephosd.UnsetGroup("noout", "a")}}[c.do]
		if diff := cmp.Diff(c.after, parseDrain(p.Apply[0].(*corev1.ConfigMap).Data, now)); diff != "" || fmt.Sprint(p.Do) != fmt.Sprint(want) {
			t.Errorf("%s: actions = %v, want %v; state (-want +got): %s", name, p.Do, want, diff)
		}
	}
}

// A node has OSDs in three failure domains, and the user has set noout on the one named "users". The first reconcile sets
// the other two flags. The second, with all OSDs back, clears only those two.
func TestNoOutCoversTheWholeNode(t *testing.T) {
	evictions := budget.Evictions{Down: []string{"b"}, Draining: []string{"b", "a", "users"}, NoOut: map[string]bool{"users": true}}
	observed := Observed{Now: kittest.Epoch()}
	for _, want := range []string{"[setting noout of b, a]", "[clearing noout of b, a]"} {
		p := planDrain(&cephv1.CephCluster{}, observed, evictions)
		if fmt.Sprint(p.Do) != want {
			t.Errorf("actions = %v, want %s", p.Do, want)
		}
		observed.Drain = parseDrain(p.Apply[0].(*corev1.ConfigMap).Data, observed.Now)
		evictions = budget.Evictions{NoOut: map[string]bool{"a": true, "b": true, "users": true}}
	}
}

// The drain of domain a has timed out. A drain of b replaces it, but only once the flag of a has been cleared.
func TestExpiredDrainYieldsToTheNext(t *testing.T) {
	for _, c := range []struct {
		draining string
		// flagged means that domain a still has the operator's flag.
		flagged bool
		want    string
	}{
		{draining: "a", want: "[]"},
		{draining: "b", want: "[setting noout of b]"},
		{draining: "b", flagged: true, want: "[clearing noout of a]"},
	} {
		observed := Observed{Now: kittest.Epoch().Add(time.Hour), Drain: drain{Domain: "a", Since: kittest.Epoch(), OwnsNoOut: c.flagged}}
		evictions := budget.Evictions{Down: []string{"a", "b"}, Draining: []string{c.draining}, NoOut: map[string]bool{"a": c.flagged}}
		if p := planDrain(&cephv1.CephCluster{}, observed, evictions); fmt.Sprint(p.Do) != c.want {
			t.Errorf("draining %s: actions = %v, want %s", c.draining, p.Do, c.want)
		}
	}
}

func TestReportNamesHoldersAndWaiters(t *testing.T) {
	cl := &cephv1.CephCluster{}
	cl.Status.Components = map[string]cephv1.ComponentStatus{"osd": {Reason: budget.ReasonHeld}, "mon": {Reason: "RollingOut"}}
	cl.Status.CephStorage = &cephv1.CephStorage{Replacements: []cephv1.OSDReplacement{{ID: 4, Reason: budget.ReasonNotClean}, {ID: 5, Reason: "Draining"}}}
	evictions := budget.Evictions{Closed: &kit.Wait{Message: "PGs lack copies"}, Draining: []string{"a"}, Waiting: []string{"c"}}
	const want = "the disruption budget is held by the maintenance of mon.a (mon.a), the drain of a; " +
		"waiting: the drain of node c, the update of the osd daemons, the replacement of osd.4; only OSDs of a may be evicted"
	if w := budgetWait(cl, []string{"the maintenance of mon.a (mon.a)"}, evictions); w.Message != want {
		t.Errorf("message = %q, want %q", w.Message, want)
	}
}

func TestBudgetHasASubjectOnlyWhileItIsWanted(t *testing.T) {
	closed := &kit.Wait{Subject: "osd.1", Message: "osd.1 is down"}
	if w := budgetWait(&cephv1.CephCluster{}, nil, budget.Evictions{Closed: closed}); w.Subject != "" {
		t.Errorf("subject = %q, want none while nobody waits", w.Subject)
	}
	if w := budgetWait(&cephv1.CephCluster{}, nil, budget.Evictions{Closed: &kit.Wait{}, Waiting: []string{"c"}}); w.Subject == "" {
		t.Error("want a subject while a drain waits")
	}
}
