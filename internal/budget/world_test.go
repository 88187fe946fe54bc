package budget

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes/scheme"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kms"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/testing/cephtest"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
)

const ns = "ns"

// world is a Budget with a fake API server and a simulated Ceph. It has mons a to c, mgrs a and b, and by default two OSDs
// on each of the nodes n0 to n2. Its pool "data" holds objects.
type world struct {
	Budget
	t    *testing.T
	api  client.Client
	ceph *cephtest.Cluster
}

// layout is the size of a world.
type layout struct{ hosts, osdsPerHost int }

func newWorld(t *testing.T) *world { return worldOf(t, layout{hosts: 3, osdsPerHost: 2}) }

// worldOf returns a healthy world whose OSDs have their PDB. With one OSD per host, its pool needs every OSD.
func worldOf(t *testing.T, size layout) *world {
	hosts := size.hosts
	perHost := size.osdsPerHost
	store, err := kittest.NewStore(scheme.Scheme)
	w := &world{t: t, api: store.Client(), ceph: cephtest.Healthy(t, hosts, perHost)}
	w.ok(err)

	cl := &cephv1.CephCluster{Namespace: ns, Name: "c", UID: "c"}
	cl.Spec.DisruptionManagement.ManagePodBudgets = new(true)
	w.Budget = Budget{Cluster: cl, Cache: w.api, Live: w.api, Ceph: w.ceph, Now: kittest.Epoch()}

	for _, name := range []string{"mon.a", "mon.b", "mon.c", "mgr.a", "mgr.b"} {
		w.deploy(name, "")
	}
	for id := range hosts * perHost {
		host := fmt.Sprint("n", id/perHost)
		node := &corev1.Node{Name: host, Labels: map[string]string{corev1.LabelHostname: host}}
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

// ok ends the test if err is not nil.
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

// deploy creates the ready Deployment of a daemon.
func (w *world) deploy(name, host string) {
	kind, id, _ := strings.Cut(name, ".")
	d := &appsv1.Deployment{Namespace: ns, Name: deploymentOf(name)}
	d.Labels = map[string]string{"app": deploymentPrefix + kind, "rook_cluster": ns, names.OSDIDLabel: id, monLabel: id}
	d.Spec.Template.Labels = d.Labels
	d.Spec.Template.Spec.NodeSelector = map[string]string{corev1.LabelHostname: host}
	w.ok(w.api.Create(w.t.Context(), d))
	w.setReady(name, true)
}

// edit changes an object and its status.
func (w *world) edit[T any, P interface {
	*T
	client.Object
}](key client.ObjectKey, change func(P)) {
	w.t.Helper()
	var o P = new(T)
	w.ok(w.api.Get(w.t.Context(), key, o))
	change(o)
	w.ok(w.api.Update(w.t.Context(), o))
	change(o)
	_ = w.api.Status().Update(w.t.Context(), o) // not every kind has one
}

func (w *world) editDeployment(name string, change func(*appsv1.Deployment)) {
	w.edit(w.key(deploymentOf(name)), change)
}

func (w *world) editPDB(change func(*policyv1.PodDisruptionBudget)) { w.edit(w.key(OSDPDB), change) }

func (w *world) setReady(name string, ready bool) {
	w.editDeployment(name, func(d *appsv1.Deployment) {
		d.Status = appsv1.DeploymentStatus{ObservedGeneration: d.Generation, ReadyReplicas: map[bool]int32{true: 1}[ready]}
	})
}

func (w *world) cordon(node string) {
	w.edit(client.ObjectKey{Name: node}, func(n *corev1.Node) { n.Spec.Unschedulable = true })
}

// stop stops an OSD in Kubernetes and in Ceph.
func (w *world) stop(id int) {
	w.setReady(ceph.OSDName(id), false)
	w.ceph.StopOSD(id)
	w.ceph.Tick(2)
}

// start starts a stopped OSD of the default layout again.
func (w *world) start(id int) {
	m, err := cephosd.New(w.ceph).Dump(w.t.Context())
	w.ok(err)
	w.ok(w.ceph.BootOSD(id, m.OSDs[id].UUID, cephtest.OSDSpec{Host: fmt.Sprint("n", id/2)}))
	w.setReady(ceph.OSDName(id), true)
	w.ceph.Tick(2)
}

func (w *world) markOut(id int) {
	w.ok(cephosd.Out(id).Do(w.t.Context(), w.ceph))
	w.ceph.Tick(2)
}

// encrypt turns an OSD into an encrypted OSD on a PVC, whose key has just been checked and has this state.
func (w *world) encrypt(name, state string) {
	w.editDeployment(name, func(d *appsv1.Deployment) { d.Labels["encrypted"], d.Labels["ceph.rook.io/pvc"] = "true", "data" })
	key := metav1.ObjectMeta{Namespace: ns, Name: kms.Prefix + "data", Labels: map[string]string{names.KeyStateLabel: state}}
	key.Annotations = map[string]string{names.KeyCheckedAnnotation: w.Now.Format(time.RFC3339)}
	w.ok(w.api.Create(w.t.Context(), &corev1.Secret{ObjectMeta: key}))
}

// apply writes objects as a controller would, with their resourceVersions as preconditions.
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

// ask passes a request to the Ask method for its type of daemon, and turns an error into a refusal.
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

// grant asks to stop daemons and applies the claim, but does not stop them.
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

// describePDB returns maxUnavailable and the IDs of the exempt daemons: "0 except 2 3".
func describePDB(pdb *policyv1.PodDisruptionBudget) string {
	text := pdb.Spec.MaxUnavailable.String()
	for _, e := range pdb.Spec.Selector.MatchExpressions {
		if len(e.Values) > 0 {
			text += " except " + strings.Join(e.Values, " ")
		}
	}
	return text
}

// noRefusal is the expectation for a request that must be granted.
const noRefusal = ""

// expect checks that answer is a refusal that contains want and has no claim. If want is noRefusal, it checks for a claim
// and no refusal.
func expect(t *testing.T, answer Answer, want string) {
	t.Helper()
	if want == noRefusal {
		if answer.Refusal != nil || len(answer.Claim) == 0 {
			t.Errorf("got the refusal %v and %d writes, want a claim and no refusal", answer.Refusal, len(answer.Claim))
		}
		return
	}
	if answer.Refusal == nil || !strings.Contains(fmt.Sprint(answer.Refusal), want) || len(answer.Claim) > 0 {
		t.Errorf("got the refusal %v and %d writes, want a refusal with %q and no writes", answer.Refusal, len(answer.Claim), want)
	}
}
