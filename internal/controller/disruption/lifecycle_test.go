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
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/apimachinery/pkg/util/sets"
	clientgoscheme "k8s.io/client-go/kubernetes/scheme"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/budget"
	"github.com/castellan-storage/castellan/internal/ceph/crush"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/cluster/pods"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/testing/cephtest"
	"github.com/castellan-storage/castellan/internal/testing/childtest"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
)

const ns = "rook-ceph"

func scheme(t testing.TB) *runtime.Scheme {
	t.Helper()
	s := runtime.NewScheme()
	for _, add := range []func(*runtime.Scheme) error{clientgoscheme.AddToScheme, cephv1.AddToScheme} {
		if err := add(s); err != nil {
			t.Fatal(err)
		}
	}
	return s
}

// world is three hosts with two OSDs each, in Kubernetes and in Ceph.
type world struct {
	*kittest.World
	c    client.Client
	ceph *cephtest.Cluster
	tree cephosd.Tree
}

// host returns the CRUSH host of an OSD. OSDs 0 and 1 share a host, as do 2 and 3, and 4 and 5.
func (w *world) host(id int) string { return w.tree.Location(id)["host"] }

func newWorld(t testing.TB) *world {
	t.Helper()
	store, err := kittest.NewStore(scheme(t))
	if err != nil {
		t.Fatal(err)
	}
	w := &world{c: store.Client(), ceph: cephtest.Healthy(t, 3, 2)}
	if w.tree, err = cephosd.New(w.ceph).Tree(t.Context()); err != nil {
		t.Fatal(err)
	}

	// A user's PDB that is unrelated to OSDs, although its name begins like theirs.
	objs := append(childtest.Bootstrapped(t, ns), &policyv1.PodDisruptionBudget{ObjectMeta: metav1.ObjectMeta{Name: "rook-ceph-osd-users-own", Namespace: ns}})
	for osd := range 6 {
		if osd%2 == 0 {
			objs = append(objs, &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: "node-" + w.host(osd), Labels: map[string]string{corev1.LabelHostname: w.host(osd)}}})
		}
		d := &appsv1.Deployment{ObjectMeta: metav1.ObjectMeta{Name: "rook-ceph-osd-" + strconv.Itoa(osd), Namespace: ns, Labels: map[string]string{"app": App, "ceph-osd-id": strconv.Itoa(osd)}}}
		d.Spec.Template.Spec.NodeSelector = map[string]string{corev1.LabelHostname: w.host(osd)}
		d.Spec.Template.Labels = map[string]string{"app": App, "rook_cluster": ns, "ceph-osd-id": strconv.Itoa(osd)}
		d.Status = appsv1.DeploymentStatus{ReadyReplicas: 1, ObservedGeneration: 1}
		objs = append(objs, d)
	}

	// Create drops the status, so that of the Deployments is written separately.
	for _, o := range objs {
		made := o.DeepCopyObject().(client.Object)
		if err := w.c.Create(t.Context(), made); err != nil {
			t.Fatal(err)
		}
		if d, ok := o.(*appsv1.Deployment); ok {
			live := made.(*appsv1.Deployment)
			live.Status = d.Status
			if err := w.c.Status().Update(t.Context(), live); err != nil {
				t.Fatal(err)
			}
		}
	}
	w.World = &kittest.World{
		Env: kit.Env{Client: w.c},
		Drivers: []kittest.Driver{kittest.Drive(func(env kit.Env) kit.Controller[*cephv1.CephCluster, Observed] {
			return &Controller{Reader: childtest.Reader(env.Client, w.ceph, pods.Operator{})}
		}, Options(), kittest.KeysOf(&cephv1.CephClusterList{}, ns))},
		Check: w.check,
		Digest: func(ctx context.Context) (string, error) {
			s, err := kittest.Digest(ctx, w.c, ns, &policyv1.PodDisruptionBudgetList{})
			return s + fmt.Sprint(w.flags(ctx)), err
		},
	}
	return w
}

// flags returns the flags, such as noout, of each CRUSH bucket.
func (w *world) flags(ctx context.Context) map[string][]string {
	m, err := cephosd.New(w.ceph).Dump(ctx)
	if err != nil {
		return map[string][]string{"error": {err.Error()}}
	}
	return m.CrushNodeFlags
}

// check verifies that at most one failure domain is ever unprotected; all other OSDs must be
// covered by the cluster-wide PDB or a blocking one.
func (w *world) check(ctx context.Context, _ kit.Effect) error {
	var list policyv1.PodDisruptionBudgetList
	if err := w.c.List(ctx, &list, client.InNamespace(ns)); err != nil {
		return err
	}
	if len(list.Items) < 2 {
		return nil // only the user's PDB exists: the operator has not created its own yet, or has removed it
	}
	unprotected := map[string]bool{}
	for osd := range 6 {
		covered := false
		for _, pdb := range list.Items {
			if pdb.Spec.Selector == nil {
				continue
			}
			sel, err := metav1.LabelSelectorAsSelector(pdb.Spec.Selector)
			if err != nil {
				return err
			}
			covered = covered || sel.Matches(labelSet{"app": App, "rook_cluster": ns, "ceph-osd-id": strconv.Itoa(osd)})
		}
		if !covered {
			unprotected[w.host(osd)] = true
		}
	}
	if len(unprotected) > 1 {
		return fmt.Errorf("OSDs of %v are without a budget", unprotected)
	}
	return nil
}

// labelSet implements labels.Labels for the labels of an OSD's pod.
type labelSet map[string]string

func (l labelSet) Has(k string) bool              { _, ok := l[k]; return ok }
func (l labelSet) Get(k string) string            { return l[k] }
func (l labelSet) Lookup(k string) (string, bool) { v, ok := l[k]; return v, ok }

// create creates the CephCluster. managed is its spec.disruptionManagement.managePodBudgets.
func create(managed bool) kittest.Act {
	return kittest.Act{Name: "create", Do: func(ctx context.Context, w *kittest.World) error {
		cl := &cephv1.CephCluster{ObjectMeta: metav1.ObjectMeta{Name: "my", Namespace: ns}, Spec: cephv1.ClusterSpec{DisruptionManagement: cephv1.DisruptionManagementSpec{ManagePodBudgets: managed}}}
		if err := w.Env.Client.Create(ctx, cl); err != nil {
			return err
		}
		cl.Status.CephVersion = &cephv1.ClusterVersion{Image: "x", Version: "20.2.4-0"}
		return w.Env.Client.Status().Update(ctx, cl)
	}}
}

func (w *world) cordon(ctx context.Context, host string, on bool) error {
	var n corev1.Node
	if err := w.c.Get(ctx, client.ObjectKey{Name: "node-" + host}, &n); err != nil {
		return err
	}
	n.Spec.Unschedulable = on
	return w.c.Update(ctx, &n)
}

// run starts or stops an OSD, in Kubernetes and in Ceph.
func (w *world) run(ctx context.Context, id int, on bool) error {
	var d appsv1.Deployment
	if err := w.c.Get(ctx, client.ObjectKey{Namespace: ns, Name: "rook-ceph-osd-" + strconv.Itoa(id)}, &d); err != nil {
		return err
	}
	d.Status.ReadyReplicas = 0
	if on {
		d.Status.ReadyReplicas = 1
		m, err := cephosd.New(w.ceph).Dump(ctx)
		if err != nil {
			return err
		}
		o, _ := m.Find(id)
		if err := w.ceph.BootOSD(id, o.UUID, cephtest.OSDSpec{Host: w.host(id), Bytes: 10 << 30}); err != nil {
			return err
		}
	} else {
		w.ceph.StopOSD(id)
	}
	w.ceph.Tick(3)
	return w.c.Status().Update(ctx, &d)
}

// budgets describes each PDB, by name, as its maxUnavailable and its selector's expressions, such as "0 NotIn [0 1]".
func (w *world) budgets(t testing.TB) map[string]string {
	t.Helper()
	var list policyv1.PodDisruptionBudgetList
	if err := w.c.List(t.Context(), &list, client.InNamespace(ns)); err != nil {
		t.Fatal(err)
	}
	out := map[string]string{}
	for _, pdb := range list.Items {
		if pdb.Spec.MaxUnavailable != nil {
			out[pdb.Name] = pdb.Spec.MaxUnavailable.String()
			for _, e := range pdb.Spec.Selector.MatchExpressions {
				out[pdb.Name] += fmt.Sprint(" ", e.Operator, " ", e.Values)
			}
		}
	}
	return out
}

// The number of acts of script up to and including a stage of the drain.
const (
	untilCreated   = 1
	untilEvicted   = 4
	untilUpAgain   = 6
	untilRecovered = 7
)

// script returns the world and the acts of a scenario that drains the host of OSDs 0 and 1, and brings it back.
// worlds maps each run's kittest.World to its fixture.
func script(worlds map[*kittest.World]*world) (func(t testing.TB) *kittest.World, []kittest.Act) {
	act := func(name string, f func(ctx context.Context, w *world) error) kittest.Act {
		return kittest.Act{Name: name, Do: func(ctx context.Context, k *kittest.World) error { return f(ctx, worlds[k]) }}
	}
	return func(t testing.TB) *kittest.World {
			w := newWorld(t)
			worlds[w.World] = w
			return w.World
		}, []kittest.Act{
			create(true),
			act("cordon", func(ctx context.Context, w *world) error { return w.cordon(ctx, w.host(0), true) }),
			act("evict", func(ctx context.Context, w *world) error { return w.run(ctx, 0, false) }),
			act("evict the other", func(ctx context.Context, w *world) error { return w.run(ctx, 1, false) }),
			act("uncordon", func(ctx context.Context, w *world) error { return w.cordon(ctx, w.host(0), false) }),
			act("up again", func(ctx context.Context, w *world) error {
				if err := w.run(ctx, 0, true); err != nil {
					return err
				}
				return w.run(ctx, 1, true)
			}),
			act("recovered", func(_ context.Context, w *world) error { w.ceph.Settle(); return nil }),
		}
}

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
		cl.Spec.DisruptionManagement.ManagePodBudgets = false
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
					pdb := &policyv1.PodDisruptionBudget{ObjectMeta: metav1.ObjectMeta{Namespace: ns, Name: s.name, OwnerReferences: []metav1.OwnerReference{pods.Owner(&cl)}}}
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
	cl := &cephv1.CephCluster{Spec: cephv1.ClusterSpec{DisruptionManagement: cephv1.DisruptionManagementSpec{ManagePodBudgets: true, PGHealthyRegex: "("}}}
	cl.Status.CephVersion = &cephv1.ClusterVersion{Version: "20.2.4-0"}
	if w := (&Controller{}).Plan(cl, Observed{}).Wait; w == nil || !w.Blocked || !strings.Contains(w.Message, "spec.disruptionManagement.pgHealthyRegex") {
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
		cl := &cephv1.CephCluster{Spec: cephv1.ClusterSpec{DisruptionManagement: cephv1.DisruptionManagementSpec{ManagePodBudgets: true}}}
		p := planDrain(cl, Observed{Now: now, Drain: c.before, HasStateMap: true}, c.evictions)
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
