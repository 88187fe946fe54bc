package budget

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/client-go/kubernetes/scheme"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kms"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/osdkey"
	"github.com/castellan-storage/castellan/internal/testing/cephtest"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
)

const ns = "ns"

// world has mons a to c, mgrs a and b, and two OSDs on each of the nodes n0 to n2. Its pool has data.
type world struct {
	Budget
	t    *testing.T
	api  client.Client
	ceph *cephtest.Cluster
}

func newWorld(t *testing.T) *world { return worldOf(t, 3, 2) }

func worldOf(t *testing.T, hosts, perHost int) *world {
	store, err := kittest.NewStore(scheme.Scheme)
	w := &world{t: t, api: store.Client(), ceph: cephtest.Healthy(t, hosts, perHost)}
	w.ok(err)
	cl := &cephv1.CephCluster{ObjectMeta: metav1.ObjectMeta{Namespace: ns, Name: "c", UID: "c"}}
	cl.Spec.DisruptionManagement.ManagePodBudgets = true
	w.Budget = Budget{Cluster: cl, Cache: w.api, Live: w.api, Ceph: w.ceph, Now: kittest.Epoch()}
	for _, name := range []string{"mon.a", "mon.b", "mon.c", "mgr.a", "mgr.b"} {
		w.deploy(name, "")
	}
	for id := range hosts * perHost {
		host := fmt.Sprint("n", id/perHost)
		node := &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: host, Labels: map[string]string{corev1.LabelHostname: host}}}
		w.ok(client.IgnoreAlreadyExists(w.api.Create(t.Context(), node)))
		w.deploy(ceph.OSDName(id), host)
	}
	w.command("osd pool create", "pool", "data", "pg_num", 16)
	if perHost == 1 { // no OSD can be spared
		w.command("osd pool set", "pool", "data", "var", "size", "val", fmt.Sprint(hosts))
		w.command("osd pool set", "pool", "data", "var", "min_size", "val", fmt.Sprint(hosts))
	}
	w.ceph.Settle()
	w.ceph.PutData("data", 200, 2<<20)
	w.evictions()
	return w
}

func (w *world) ok(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

func (w *world) command(prefix string, args ...any) {
	w.t.Helper()
	_, err := w.ceph.Mon(w.t.Context(), ceph.Cmd(prefix, args...))
	w.ok(err)
}

func (w *world) deploy(name, host string) {
	kind, id, _ := strings.Cut(name, ".")
	d := &appsv1.Deployment{ObjectMeta: metav1.ObjectMeta{Namespace: ns, Name: deploymentOf(name)}}
	d.Labels = map[string]string{"app": deploymentPrefix + kind, "rook_cluster": ns, names.OSDIDLabel: id, monLabel: id}
	d.Spec.Template.Labels, d.Spec.Template.Spec.NodeSelector = d.Labels, map[string]string{corev1.LabelHostname: host}
	w.ok(w.api.Create(w.t.Context(), d))
	w.setReady(name, true)
}

// edit changes an object and its status.
func edit[T any, P interface {
	*T
	client.Object
}](w *world, key client.ObjectKey, change func(P)) {
	w.t.Helper()
	var o P = new(T)
	w.ok(w.api.Get(w.t.Context(), key, o))
	change(o)
	w.ok(w.api.Update(w.t.Context(), o))
	change(o)
	_ = w.api.Status().Update(w.t.Context(), o) // not every kind has one
}

func (w *world) editDeployment(name string, change func(*appsv1.Deployment)) {
	edit(w, w.key(deploymentOf(name)), change)
}

func (w *world) editPDB(change func(*policyv1.PodDisruptionBudget)) { edit(w, w.key(OSDPDB), change) }

func (w *world) setReady(name string, ready bool) {
	w.editDeployment(name, func(d *appsv1.Deployment) {
		d.Status = appsv1.DeploymentStatus{ObservedGeneration: d.Generation, ReadyReplicas: map[bool]int32{true: 1}[ready]}
	})
}

func (w *world) cordon(node string) {
	edit(w, client.ObjectKey{Name: node}, func(n *corev1.Node) { n.Spec.Unschedulable = true })
}

// stop stops an OSD in Kubernetes and in Ceph.
func (w *world) stop(id int) {
	w.setReady(ceph.OSDName(id), false)
	w.ceph.StopOSD(id)
	w.ceph.Tick(2)
}

func (w *world) start(id int) {
	m, err := cephosd.New(w.ceph).Dump(w.t.Context())
	w.ok(err)
	w.ok(w.ceph.BootOSD(id, m.OSDs[id].UUID, cephtest.OSDSpec{Host: fmt.Sprint("n", id/2)}))
	w.setReady(ceph.OSDName(id), true)
	w.ceph.Tick(2)
}

func (w *world) markOut(id int) { w.ok(cephosd.Out(id).Do(w.t.Context(), w.ceph)); w.ceph.Tick(2) }

func (w *world) encrypt(name, state string) {
	w.editDeployment(name, func(d *appsv1.Deployment) { d.Labels["encrypted"], d.Labels["ceph.rook.io/pvc"] = "true", "data" })
	key := metav1.ObjectMeta{Namespace: ns, Name: kms.Prefix + "data", Labels: map[string]string{names.KeyStateLabel: state}}
	key.Annotations = map[string]string{names.KeyCheckedAnnotation: w.Now.Format(time.RFC3339)}
	w.ok(w.api.Create(w.t.Context(), &corev1.Secret{ObjectMeta: key}))
}

func (w *world) apply(objs []kit.Object) error {
	for _, obj := range objs {
		u, err := kube.ToApply(scheme.Scheme, obj)
		w.ok(err)
		u.SetResourceVersion(obj.GetResourceVersion())
		if err := kube.ServerSideApply(w.t.Context(), w.api, u); err != nil {
			return err
		}
	}
	return nil
}

func (w *world) ask(r Request) Answer {
	w.t.Helper()
	ask := w.AskOSDs
	switch kind, _, _ := strings.Cut(r.Daemons[0], "."); kind {
	case "mon":
		ask = w.AskMons
	case "mgr":
		ask = func(ctx context.Context, r Request) (Answer, error) { return w.AskMgrs(ctx, []string{"a", "b"}, r) }
	}
	answer, err := ask(w.t.Context(), r)
	if err != nil {
		answer.Refusal = Unanswered("it", err)
	}
	return answer
}

func request(daemons ...string) Request { return Request{Holder: "the test", Daemons: daemons} }

func (w *world) grant(daemons ...string) {
	w.t.Helper()
	answer := w.ask(request(daemons...))
	if answer.Refusal != nil {
		w.t.Fatal(answer.Refusal)
	}
	w.ok(w.apply(answer.Claim))
}

// evictions updates the OSDs' PDB until it is steady, and describes it: "0 except 2 3".
func (w *world) evictions() (text string) {
	for range 3 {
		p := w.Evictions(w.t.Context()).Plan
		for _, obj := range p.Delete {
			w.ok(w.api.Delete(w.t.Context(), obj))
		}
		w.ok(w.apply(p.Apply))
	}
	pdb, err := kube.Lookup[policyv1.PodDisruptionBudget](w.t.Context(), w.api, w.key(OSDPDB))
	w.ok(err)
	return describePDB(pdb)
}

func describePDB(pdb *policyv1.PodDisruptionBudget) string {
	text := pdb.Spec.MaxUnavailable.String()
	for _, e := range pdb.Spec.Selector.MatchExpressions {
		if len(e.Values) > 0 {
			text += " except " + strings.Join(e.Values, " ")
		}
	}
	return text
}

func expect(t *testing.T, answer Answer, want string) {
	t.Helper()
	if (answer.Refusal == nil) != (want == "") || !strings.Contains(fmt.Sprint(answer.Refusal), want) || (len(answer.Claim) > 0) != (want == "") {
		t.Errorf("got %v with %d writes, want %q", answer.Refusal, len(answer.Claim), want)
	}
}

// Each refusal comes from a different check. The OSDs' PDB follows the same decision.
func TestOSDs(t *testing.T) {
	with := func(change func(*Request)) Request {
		r := request("osd.2")
		change(&r)
		return r
	}
	osd2, unchecked := request("osd.2"), with(func(r *Request) { r.IgnorePGs = true })
	recovering := func(w *world) { w.command("osd set", "key", "norecover"); w.stop(0); w.start(0) }
	lose := func(w *world, ids ...int) {
		w.command("osd set", "key", "norecover")
		for _, id := range ids {
			w.stop(id)
			w.markOut(id)
		}
	}
	backfilling := func(w *world) {
		for _, pool := range w.ceph.Pools() {
			w.ceph.PutData(pool, 100_000, 2<<20)
		}
		w.command("osd set", "key", "norecover")
		w.markOut(0)
	}
	for name, c := range map[string]struct {
		before       func(*world)
		request      Request
		refusal, pdb string
	}{
		"at rest":                    {func(*world) {}, request("osd.2", "osd.3"), "", "1"},
		"a cordon alone":             {func(w *world) { w.cordon("n0"); w.cordon("n1") }, osd2, "", "1"},
		"granted elsewhere":          {func(w *world) { w.grant("osd.0") }, unchecked, "the test is about to stop osd.0", "0"},
		"granted in the same domain": {func(w *world) { w.grant("osd.3") }, osd2, "", "0"},
		"a holder that vanished":     {func(w *world) { w.grant("osd.0"); w.Now = w.Now.Add(grantTimeout) }, osd2, "", "1"},
		"a grant from a clock ahead": {func(w *world) { w.grant("osd.0"); w.Now = w.Now.Add(-time.Hour) }, osd2, "", "1"},
		"Ceph has not noticed":       {func(w *world) { w.setReady("osd.0", false) }, unchecked, "Ceph still counts on osd.0", "0"},
		"down elsewhere":             {func(w *world) { w.stop(0) }, osd2, "while Ceph has osd.0 down", "0 except 0"},
		"down in maintenance": {func(w *world) {
			w.Cluster.Annotations = map[string]string{names.NodeMaintenanceAnnotation: "n0"}
			w.stop(0)
		}, osd2, "node n0 is in maintenance, so Ceph waits for osd.0", "0 except 0"},
		"down with noout":         {func(w *world) { w.command("osd set", "key", "noout"); w.stop(0) }, osd2, "the flag noout is set", "0 except 0"},
		"down with a ready pod":   {func(w *world) { w.stop(0); w.setReady("osd.0", true) }, osd2, "while Ceph has osd.0 down", "0"},
		"down in the same domain": {func(w *world) { w.stop(3) }, osd2, "", "0 except 3"},
		"down here, PGs await recovery": {func(w *world) {
			w.stop(3)
			const stat = `{"pg_ready":true,"pg_summary":{"num_pgs":1,"num_pg_by_state":[{"name":"undersized+degraded+backfill_wait+peered","num":1}]}}`
			w.ceph.Inject(cephtest.Fault{Prefix: "pg stat", Answer: []byte(stat)})
		}, osd2, "inactive PGs wait for a recovery", "0 except 3"},
		"scaled down, its pod is still ready": {func(w *world) {
			w.editDeployment("osd.3", func(d *appsv1.Deployment) { d.Spec.Replicas = new(int32(0)) })
		}, osd2, "", "0 except 3"},
		"granted for good, but not scaled down": {func(w *world) {
			w.ok(w.apply(w.ask(with(func(r *Request) { r.Permanent = true })).Claim))
		}, request("osd.3"), "", "0"},
		"about to be scaled down": {func(w *world) {
			w.ok(w.apply(w.ask(with(func(r *Request) { r.ScaleDown = true })).Claim))
			edit(w, w.key(OSDPDB), func(p *policyv1.PodDisruptionBudget) {
				if got := describePDB(p); got != "0 except 2" {
					w.t.Errorf("the claimed PDB: %s", got)
				}
			})
		}, request("osd.3"), "", "0 except 2"},
		"down here and elsewhere":       {func(w *world) { w.stop(3); w.stop(0) }, osd2, "while Ceph has osd.0 down", "0 except 0 3"},
		"it is down itself":             {func(w *world) { w.stop(2); w.stop(0) }, osd2, "", "0 except 0 2"},
		"recovering":                    {recovering, osd2, "PGs are not healthy", "0"},
		"recovering, checks skipped":    {recovering, unchecked, "", "0"},
		"recovering, one down here":     {func(w *world) { recovering(w); w.stop(3) }, osd2, "would be inactive", "0 except 3"},
		"dead and recovered":            {func(w *world) { w.stop(0); w.markOut(0); w.ceph.Settle() }, osd2, "", "1 except 0"},
		"backfilling":                   {backfilling, osd2, "", "1"},
		"backfilling, clean required":   {backfilling, with(func(r *Request) { r.RequireClean = true }), ReasonNotClean, "1"},
		"out, recovering from the log":  {func(w *world) { w.command("osd set", "key", "norecover"); w.markOut(2) }, with(func(r *Request) { r.Permanent = true }), ReasonNotClean, "0"},
		"a drain":                       {func(w *world) { w.cordon("n0"); w.stop(0) }, unchecked, "the drain of node n0 has stopped osd.0", "0 except 0 1"},
		"a drain during recovery":       {func(w *world) { recovering(w); w.cordon("n1"); w.stop(3) }, osd2, "would be inactive", "0 except 3"},
		"two drains":                    {func(w *world) { w.cordon("n0"); w.cordon("n1"); w.stop(0); w.stop(3) }, osd2, "the drain of node n0", "0 except 0 3"},
		"a drained node was given up":   {func(w *world) { w.cordon("n0"); w.stop(0); w.markOut(0); w.ceph.Settle() }, osd2, "", "1 except 0"},
		"statistics miss a stop":        {func(w *world) { w.ceph.FreezePGStats(true); w.stop(0) }, osd2, "older than the last start or stop of osd.0", "0 except 0"},
		"statistics miss a restart":     {func(w *world) { w.ceph.FreezePGStats(true); recovering(w) }, osd2, "older than the last start or stop of osd.0", "0"},
		"no quorum":                     {func(w *world) { w.ceph.StopMon("a"); w.ceph.StopMon("b") }, osd2, ReasonCheckFailed, "0"},
		"its key is available":          {func(w *world) { w.encrypt("osd.2", osdkey.Ready) }, osd2, "", "1"},
		"its key is not":                {func(w *world) { w.encrypt("osd.2", "Mismatch") }, unchecked, ReasonKey, "0"},
		"a drain meets a locked OSD":    {func(w *world) { w.encrypt("osd.2", "Mismatch"); w.cordon("n1"); w.stop(3) }, osd2, ReasonKey, "0 except 3"},
		"a locked OSD is down":          {func(w *world) { w.encrypt("osd.2", "Mismatch"); lose(w, 2) }, osd2, ReasonKey, "0"},
		"a locked OSD is replaced":      {func(w *world) { w.encrypt("osd.2", "Mismatch"); lose(w, 2) }, with(func(r *Request) { r.Permanent = true }), "", "0"},
		"its key is from an old backup": {func(w *world) { w.encrypt("osd.2", osdkey.Ready); w.Now = w.Now.Add(osdkey.RotationInterval) }, osd2, ReasonKey, "0"},
		"another OSD is locked":         {func(w *world) { w.encrypt("osd.0", "Mismatch"); w.evictions() }, osd2, "", "0"},
		"a cordon beside a locked OSD":  {func(w *world) { w.encrypt("osd.0", "Mismatch"); w.cordon("n2"); w.evictions() }, osd2, "allows the eviction of osd.4", "0 except 4 5"},
		"a pool that tolerates nothing": {func(w *world) {
			w.command("osd pool set", "pool", "data", "var", "min_size", "val", "3")
			w.cordon("n1")
			w.setReady("osd.3", false)
		}, osd2, "would be inactive", "0 except 2 3"},
		"a stricter pgHealthyRegex": {func(w *world) { backfilling(w); w.Cluster.Spec.DisruptionManagement.PGHealthyRegex = `^active\+clean$` }, osd2, "", "0"},
		"a looser pgHealthyRegex":   {func(w *world) { recovering(w); w.Cluster.Spec.DisruptionManagement.PGHealthyRegex = `^active` }, request("osd.1"), "", "1"},
		"a looser pgHealthyRegex and a dead node": {func(w *world) {
			lose(w, 0, 1)
			w.Cluster.Spec.DisruptionManagement.PGHealthyRegex = `^active`
		}, osd2, "would be inactive", "0 except 0 1"},
		"out elsewhere and not recovered": {func(w *world) { lose(w, 0, 1); w.cordon("n1"); w.stop(3) }, osd2, "while Ceph has osd.0, osd.1 down", "0 except 0 1 3"},
		"the node of a failed OSD drains": {func(w *world) { lose(w, 3); w.cordon("n1") }, osd2, "", "0 except 2 3"},
		"a drain beside a recovered OSD": {func(w *world) {
			w.stop(0)
			w.markOut(0)
			w.ceph.Settle()
			w.evictions()
			w.ceph.StopMon("a") // the record survives an outage of Ceph
			w.ceph.StopMon("b")
			w.evictions()
			w.ceph.BootMon("a", ceph.Addrs{})
			w.cordon("n1")
			w.stop(3)
		}, osd2, "", "0 except 0 2 3"},
		"a purged OSD still has a pod": {func(w *world) {
			w.stop(0)
			w.ok(cephosd.PurgeUnchecked(0).Do(t.Context(), w.ceph))
			w.ceph.Settle()
			pod := metav1.ObjectMeta{Namespace: ns, Name: "pod", Labels: map[string]string{"app": names.OSD.App(), names.OSDIDLabel: "0"}}
			w.ok(w.api.Create(t.Context(), &corev1.Pod{ObjectMeta: pod}))
		}, osd2, "", "1 except 0"},
		"no mgr, checks skipped": {func(w *world) { w.ceph.StopMgr("a"); w.ceph.StopMgr("b"); w.ceph.Tick(10) }, unchecked, "", "0"},
		"an eviction is on its way": {func(w *world) {
			w.editPDB(func(p *policyv1.PodDisruptionBudget) {
				p.Status.DisruptedPods = map[string]metav1.Time{"pod": {Time: w.Now}}
			})
		}, osd2, "allowed an eviction", "1"},
		"the PDB has counted an eviction": {func(w *world) {
			w.editPDB(func(p *policyv1.PodDisruptionBudget) {
				p.Status.ObservedGeneration, p.Status.CurrentHealthy = p.Generation, 5
			})
		}, osd2, "allowed an eviction", "1"},
		"the PDB's selector is edited": {func(w *world) {
			w.editPDB(func(p *policyv1.PodDisruptionBudget) { p.Spec.Selector.MatchLabels["x"] = "y" })
		}, osd2, "allows the eviction of osd.0", "1"},
		"the PDB has minAvailable": {func(w *world) {
			w.editPDB(func(p *policyv1.PodDisruptionBudget) {
				p.Spec.MinAvailable, p.Spec.MaxUnavailable = new(intstr.FromInt(1)), nil
			})
		}, osd2, "has minAvailable", "1"},
		"the ledger is damaged": {func(w *world) {
			w.grant("osd.0")
			edit(w, w.key(Ledger), func(cm *corev1.ConfigMap) { cm.Data[ledgerKey] = "{" })
		}, osd2, "", "1"},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			c.before(w)
			expect(t, w.ask(c.request), c.refusal)
			if _, open := w.StaysOpen(t.Context()); open && c.pdb != "1" && !strings.HasPrefix(name, "statistics miss a restart") {
				t.Error("the PDB is taken to stay open")
			}
			if got := w.evictions(); got != c.pdb {
				t.Errorf("PDB: %s, want %s (%v)", got, c.pdb, w.Evictions(t.Context()).Closed)
			}
		})
	}
}

func TestOnlyOneOfTwoCallersIsGranted(t *testing.T) {
	w := newWorld(t)
	for _, ledger := range []string{"is created", "exists"} {
		first, second := w.ask(request("osd.0")), w.ask(request("osd.2"))
		w.ok(w.apply(first.Claim))
		if err := w.apply(second.Claim); !apierrors.IsConflict(err) && !apierrors.IsAlreadyExists(err) {
			t.Errorf("the ledger %s: %v", ledger, err)
		}
		w.Now = w.Now.Add(grantTimeout)
	}
}

func TestGrantAndEvictionExcludeEachOther(t *testing.T) {
	w := newWorld(t)
	answer := w.ask(request("osd.0"))
	w.editPDB(func(p *policyv1.PodDisruptionBudget) {
		p.Status.DisruptedPods = map[string]metav1.Time{"pod": {Time: w.Now}}
	})
	if err := w.apply(answer.Claim); !apierrors.IsConflict(err) {
		t.Errorf("a grant after an eviction: %v", err)
	}

	w = newWorld(t)
	w.setReady("osd.0", false)
	w.evictions()
	w.setReady("osd.0", true)
	reopen := w.Evictions(t.Context()).Plan
	w.grant("osd.2")
	if err := w.apply(reopen.Apply); !apierrors.IsConflict(err) {
		t.Errorf("reopening the PDB after a grant: %v", err)
	}
}

func TestGrantNamesItsHolderUntilTheDaemonIsBack(t *testing.T) {
	w := newWorld(t)
	holders := func(want string) {
		t.Helper()
		if g, err := w.Grants(t.Context()); err != nil || strings.Join(g.Holders(), "") != want {
			t.Errorf("%v, %v; want %q", g.Holders(), err, want)
		}
	}
	w.grant("osd.0", "osd.1")
	holders("the test (osd.0, osd.1)")
	for _, name := range []string{"osd.0", "osd.1"} {
		w.editDeployment(name, func(d *appsv1.Deployment) { d.Spec.Template.Spec.Hostname = "new" })
	}
	w.Now = w.Now.Add(time.Hour)
	expect(t, w.ask(request("osd.2")), "osd.0 (stopped by the test), osd.1")
	w.setReady("osd.0", true)
	holders("the test (osd.1)")
}

// The pool of these clusters has a copy on each OSD, and needs them all.
func TestPoolWithoutRedundancyHoldsNoRollout(t *testing.T) {
	for _, hosts := range []int{2, 3} {
		r := request("osd.0")
		w := worldOf(t, hosts, 1)
		expect(t, w.ask(r), `PGs of pool "data" would be inactive, because its min_size equals its size`)

		r.AcceptOutage = true
		expect(t, w.ask(r), "")

		w.stop(1)
		expect(t, w.ask(r), "PGs are not healthy")
	}
}

// Ceph 20.2.4 answers ok-to-stop with yes even for all OSDs of a zone, and I/O then stops.
func TestStretchMode(t *testing.T) {
	tree := cephosd.Tree{Nodes: []cephosd.Node{
		{ID: -1, Name: "west", Type: "zone", TypeID: 9, Children: []int{0, 1}}, {ID: -2, Name: "east", Type: "zone", TypeID: 9, Children: []int{2, 3}},
	}}
	var m cephosd.Map
	for id, status := range []string{"up", "up", "up", "down"} {
		tree.Nodes = append(tree.Nodes, cephosd.Node{ID: id, Name: ceph.OSDName(id), Type: "osd", Status: status})
		m.OSDs = append(m.OSDs, cephosd.OSD{ID: id, Up: status == "up"})
	}
	w := newWorld(t)
	w.Ceph = ceph.Func(func(_ context.Context, _ ceph.Target, cmd ceph.Command) (ceph.Reply, error) {
		reply, ok := map[string]any{
			"osd dump": m, "osd tree": tree, "osd ok-to-stop": cephosd.StopAnswer{OK: true}, "osd crush rule dump": []any{},
			"pg dump": json.RawMessage(`{"pg_ready":true,"pg_stats":[{"pgid":"1.0","acting":[0,1,2,3]}]}`),
		}[cmd.Prefix]
		if !ok {
			reply = map[string]bool{"pg_ready": true}
		}
		out, err := json.Marshal(reply)
		return ceph.Reply{Out: out}, err
	})
	m.StretchMode = cephosd.Stretch{Enabled: true, BucketType: 9}
	expect(t, w.ask(request("osd.0")), "")
	expect(t, w.ask(request("osd.0", "osd.1")), "PGs of pool 1 would be inactive")
	expect(t, w.ask(request("osd.2")), "PGs of pool 1 would be inactive")
	m.StretchMode.Degraded = 1
	expect(t, w.ask(request("osd.0")), ReasonZoneLost)
}

func TestMonsAndMgrs(t *testing.T) {
	skip := func(w *world) {
		w.ceph.StopMon("a")
		w.editDeployment("mon.a", func(d *appsv1.Deployment) { d.Labels[names.DoNotReconcileLabel] = "true" })
	}
	leaving := Request{Daemons: []string{"mon.b"}, Permanent: true}
	for name, c := range map[string]struct {
		before  func(*world)
		request Request
		refusal string
	}{
		"at rest":                  {func(*world) {}, request("mon.b"), ""},
		"another is granted":       {func(w *world) { w.grant("mon.a") }, leaving, "about to stop mon.a"},
		"an OSD is granted":        {func(w *world) { w.grant("osd.0") }, request("mon.b"), ""},
		"Ceph has not noticed":     {func(w *world) { w.setReady("mon.a", false) }, request("mon.b"), "Ceph still counts on mon.a"},
		"another is out of quorum": {func(w *world) { w.ceph.StopMon("a") }, request("mon.b"), "mon.a is not in quorum"},
		"another is in repair":     {skip, Request{Daemons: []string{"mon.b"}, AcceptOutage: true}, "only 1 of 3 mons would be left"},
		"a removal":                {func(*world) {}, leaving, ""},
		"a removal without quorum": {func(w *world) { w.ceph.StopMon("a") }, leaving, "only 1 of 2 mons would be left"},
		"the standby runs":         {func(w *world) { w.ceph.BootMgr("b") }, request("mgr.a"), ""},
		"the standby is unknown":   {func(w *world) { w.ceph.StopMgr("b"); w.ceph.Tick(10) }, request("mgr.a"), "mgr.b is not running"},
		"the standby has just been changed": {func(w *world) {
			w.ceph.BootMgr("b")
			w.editDeployment("mgr.b", func(d *appsv1.Deployment) { d.Spec.Template.Spec.Hostname = "new" })
		}, request("mgr.a"), "Ceph still counts on mgr.b"},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			c.before(w)
			expect(t, w.ask(c.request), c.refusal)
		})
	}
}

func TestMonEvictions(t *testing.T) {
	for name, c := range map[string]struct {
		// quorum has a letter for each mon, in upper case if it is out of quorum.
		quorum    string
		before    func(*world)
		stretched bool
		want      string
	}{
		"three":                     {quorum: "abc", want: "1"},
		"two of three":              {quorum: "ab", want: "0"},
		"five":                      {quorum: "abcde", want: "2"},
		"five, stretched":           {quorum: "abcde", stretched: true, want: "1"},
		"five, one is out":          {quorum: "abcdE", want: "1"},
		"out of quorum but ready":   {quorum: "Abc", want: "0"},
		"out of quorum and unready": {quorum: "Abc", before: func(w *world) { w.setReady("mon.a", false) }, want: "0 except a"},
		"in quorum but unready":     {quorum: "abc", before: func(w *world) { w.setReady("mon.a", false) }, want: "0"},
		"granted":                   {quorum: "abc", before: func(w *world) { w.grant("mon.a") }, want: "0"},
		"no quorum":                 {quorum: "ABC", before: func(w *world) { w.setReady("mon.a", false) }, want: "0"},
	} {
		w, inQuorum := newWorld(t), map[string]bool{}
		for _, letter := range strings.Split(c.quorum, "") {
			inQuorum[strings.ToLower(letter)] = letter == strings.ToLower(letter)
		}
		if c.before != nil {
			c.before(w)
		}
		p, err := w.MonEvictions(t.Context(), inQuorum, c.stretched)
		w.ok(err)
		if got := describePDB(p.Apply[0].(*policyv1.PodDisruptionBudget)); got != c.want {
			t.Errorf("%s: %s, want %s", name, got, c.want)
		}
	}
}

func TestDrainIsRecognizedWithoutAMgr(t *testing.T) {
	w := newWorld(t)
	w.cordon("n1")
	w.cordon("n2")
	w.stop(2)
	w.setReady("osd.3", false)
	w.ceph.StopMgr("a")
	w.ceph.StopMgr("b")
	w.ceph.Tick(10)
	e := w.Evictions(t.Context())
	if got := fmt.Sprint(len(e.Draining), e.Waiting); got != "1 [n2]" || e.Blocked == nil || e.Blocked.Reason != ReasonCheckFailed {
		t.Errorf("draining and waiting: %s, blocked: %v", got, e.Blocked)
	}
}
