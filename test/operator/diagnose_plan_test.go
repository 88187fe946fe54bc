package operator_test

import (
	"context"
	"encoding/json"
	"fmt"
	"math"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	jsonpatch "gopkg.in/evanphx/json-patch.v4"
	appsv1 "k8s.io/api/apps/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/tool"
	"github.com/castellan-storage/castellan/internal/controller"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kms"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/plugin/display"
	"github.com/castellan-storage/castellan/internal/plugin/plan"
	"github.com/castellan-storage/castellan/internal/plugin/remote"
)

// plan runs "plan" for a merge patch of a resource's spec, without applying it. It returns the edited object, the preview and the
// printed plan. The resource need not exist.
func (w *world) plan(kind, name, spec string) (obj *unstructured.Unstructured, p remote.Preview, text string) {
	w.Helper()
	obj = w.parse(fmt.Sprintf("{apiVersion: ceph.rook.io/v1, kind: %s, metadata: {name: %s, namespace: %s, uid: new}}", kind, name, ns))[0]
	w.must(client.IgnoreNotFound(w.client.Get(w.Context(), client.ObjectKeyFromObject(obj), obj)))
	obj.SetGeneration(obj.GetGeneration() + 1)

	raw, err := obj.MarshalJSON()
	w.must(err)
	patch, err := yaml.YAMLToJSON([]byte("spec: " + spec))
	w.must(err)
	raw, err = jsonpatch.MergePatch(raw, patch)
	w.must(err)
	w.must(obj.UnmarshalJSON(raw))

	w.readOnly(func() { p, err = w.planner.Preview(w.Context(), []json.RawMessage{raw}) })
	w.must(err)

	var out strings.Builder
	unwrapped := display.Open(&out)
	unwrapped.Width = math.MaxInt32
	w.must(plan.Result{Preview: p}.Render(unwrapped))
	w.Logf("%s\n%s", spec, &out)
	if len(p.Failed) > 0 {
		w.Error(p.Failed)
	}
	return obj, p, out.String()
}

// outcome is what an edit does: batches of restarts by daemon type, formatted disks and Ceph commands.
type outcome struct {
	Batches         map[string][][]string
	Disks, Commands []string
	// AroundRestarts has the commands that accompany a rollout, in no fixed order with the others.
	AroundRestarts []string
}

func (o *outcome) add(command string) {
	if strings.Contains(command, "paxos_propose_interval") {
		o.AroundRestarts = append(o.AroundRestarts, command)
	} else {
		o.Commands = append(o.Commands, command)
	}
}

// operatorRecord reports whether a command only stores the operator's own bookkeeping.
func operatorRecord(command string) bool {
	return strings.HasPrefix(command, "config-key set key=castellan/")
}

// planned returns the outcome that a preview predicts.
func planned(p remote.Preview) outcome {
	o := outcome{Batches: map[string][][]string{}}
	for _, r := range p.Restarts {
		o.Batches[string(r.Type)] = r.Batches
	}

	for _, d := range p.Disks {
		o.Disks = append(o.Disks, d.Node+strings.TrimPrefix(d.Device, "/dev"))
	}

	for _, a := range p.Actions {
		if !operatorRecord(a.Command) {
			o.add(a.Command)
		}
	}
	return o
}

// apply makes an edit and records what happens. A batch is the pod templates that one reconcile changes.
func (w *world) apply(obj client.Object) outcome {
	o := outcome{Batches: map[string][][]string{}}
	disksBefore := w.sim.OSDsByDisk()
	templates := map[string]string{} // the latest pod template of each Deployment
	begun := map[string]bool{}       // the daemon types for which this reconcile has begun a batch

	// Check runs after each effect of the operator.
	w.run.Check = func(ctx context.Context, e kit.Effect) error {
		if e.N == 1 { // the first effect of a reconcile
			clear(begun)
		}
		var list appsv1.DeploymentList
		err := w.client.List(ctx, &list)
		for _, d := range list.Items {
			template := d.Spec.Template.String()
			kind := string(names.DaemonOfApp(d.Labels["app"]).Type)
			if old := templates[d.Name]; old != "" && old != template {
				if !begun[kind] {
					o.Batches[kind] = append(o.Batches[kind], nil)
					begun[kind] = true
				}
				batch := &o.Batches[kind][len(o.Batches[kind])-1]
				switch names.DaemonType(kind) {
				case names.CrashCollector:
					*batch = append(*batch, d.Name)
				case names.NFS:
					*batch = append(*batch, d.Labels["instance"])
				default:
					*batch = append(*batch, kind+"."+d.Labels["ceph_daemon_id"])
				}
			}
			templates[d.Name] = template
		}
		return err
	}

	// The first call records the templates from before the edit.
	w.must(w.run.Check(w.Context(), kit.Effect{}))
	w.must(w.client.Update(w.Context(), obj))
	w.settle()

	for disk, osd := range w.sim.OSDsByDisk() {
		if disksBefore[disk] != osd {
			o.Disks = append(o.Disks, disk)
		}
	}
	slices.Sort(o.Disks)

	for _, c := range w.ceph.Commands() {
		if c.Mutating && !operatorRecord(c.Command) && c.Prefix != "osd new" { // the node sends that when it formats a disk
			o.add(c.Command)
		}
	}
	return o
}

func TestPlanMatchesWhatHappens(t *testing.T) {
	w := newWorld(t)
	w.ceph.PutData("vms", 100, 3<<30)

	// Each of these edits is planned and then applied, and must do exactly what was planned. want is a part of the plan's text.
	for _, c := range []struct{ kind, name, spec, want string }{
		{kind: "CephCluster", name: ns, spec: `{}`, want: "would do nothing"},
		{
			kind: "CephCluster",
			name: ns,
			spec: `{resources: {osd: {requests: {cpu: 10m}}}, cephConfig: {osd: {osd_max_scrubs: "2"}}}`,
			want: "osd: 6 in 4 batch",
		},
		{kind: "CephCluster", name: ns, spec: `{cephVersion: {image: "example.org/ceph:v20.2.5"}}`, want: "has not been run"},
		{kind: "CephBlockPool", name: "vms", spec: `{replicated: {size: 2}, quotas: {maxSize: 1Ti}}`, want: "pool vms (3 GiB stored)"},
		{kind: "CephBlockPool", name: "vms", spec: `{failureDomain: osd}`, want: "enableCrushUpdates"},
		{kind: "CephCluster", name: ns, spec: `{storage: {deviceFilter: "^sd"}}`, want: "n2 /dev/sdd"},
	} {
		obj, p, text := w.plan(c.kind, c.name, c.spec)
		if !strings.Contains(text, c.want) {
			t.Errorf("%s: the plan lacks %q", c.spec, c.want)
		}
		if diff := cmp.Diff(planned(p), w.apply(obj), cmpopts.EquateEmpty()); diff != "" {
			t.Errorf("%s (-planned +happened):\n%s", c.spec, diff)
		}
	}

	// These edits are only planned. The Secret's value is "sesame", which no plan may show.
	w.sim.AddNode("n4")
	w.create(`{apiVersion: v1, kind: Secret, metadata: {name: s, namespace: rook-ceph}, data: {k: c2VzYW1l}}`)
	for _, c := range []struct{ kind, name, spec, want string }{
		{kind: "CephCluster", name: ns, spec: `{network: {connections: {encryption: {enabled: true}}}}`, want: "mon: 3 in"},
		{kind: "CephCluster", name: ns, spec: `{network: {ipFamily: IPv6}}`, want: "cannot be IPv6"},
		{kind: "CephBlockPool", name: "new", spec: `{replicated: {size: 3}}`, want: "ceph osd pool create"},
		{kind: "CephBlockPool", name: "vms", spec: `{enableCrushUpdates: true}`, want: "Data moved"},
		{kind: "CephBlockPool", name: "vms", spec: `{parameters: {size: "7"}}`, want: "Refused"},
		{kind: "CephCluster", name: ns, spec: `{cephVersion: {image: "quay.io/ceph/ceph:v19.2.3"}}`, want: "Refused"},
		{
			kind: "CephCluster",
			name: ns,
			spec: `{cephConfigFromSecret: {global: {rgw_keystone_admin_password: {name: s, key: k}}}}`,
			want: "value=REDACTED",
		},
		{kind: "CephCluster", name: ns, spec: `{}`, want: "n4 *: not scanned"},
	} {
		if _, p, text := w.plan(c.kind, c.name, c.spec); !strings.Contains(text, c.want) || strings.Contains(fmt.Sprint(p), "sesame") {
			t.Errorf("%s: the plan lacks %q, or has a secret", c.spec, c.want)
		}
	}

	// A plan changes nothing, even with a controller that tries to.
	w.planner.Deps.KMS = func(context.Context, kms.Config) (kms.Store, error) { return nil, nil }
	w.planner.Controllers = func(d controller.Deps) []kit.Definition {
		return []kit.Definition{kit.Define(vandal{t, d}, kit.Options{})}
	}
	if _, _, text := w.plan("CephCluster", ns, `{}`); !strings.Contains(text, "delete CephCluster") {
		t.Error("the vandal has not run")
	}
}

// vandal is a controller that tries every way to write while it observes.
type vandal struct {
	t *testing.T
	controller.Deps
}

func (vandal) New() *cephv1.CephCluster                    { return &cephv1.CephCluster{} }
func (vandal) Teardown(*cephv1.CephCluster, bool) kit.Plan { return kit.Plan{} }
func (vandal) Plan(cl *cephv1.CephCluster, _ bool) kit.Plan {
	return kit.Plan{Delete: []kit.Object{cl}}
}

func (v vandal) Observe(ctx context.Context, cl *cephv1.CephCluster) (bool, error) {
	c, err := v.Access.Open(ctx, cl)
	if err != nil {
		return false, err
	}
	_, toolErr := c.Objects.(tool.Runner).Run(ctx, tool.Call{Program: "rbd", Args: []string{"namespace", "create", "--pool=vms", "--namespace=x"}})
	_, httpErr := v.WrapGateways(nil).RoundTrip(httptest.NewRequest(http.MethodPost, "/", strings.NewReader("Action=DeleteTopic")))
	keys, _ := v.KMS(ctx, kms.Config{})
	for i, err := range []error{
		keys.Put(ctx, "k", "v"),
		toolErr,
		httpErr,
		ceph.Discard(c.Ceph.Mon(ctx, ceph.Cmd("osd set", "key", "noout"))),
		c.Objects.WriteObject(ctx, ceph.Object{Pool: "vms", Name: "x"}, nil),
	} {
		if err == nil || !strings.Contains(err.Error(), "refused in a dry run") {
			v.t.Errorf("write %d returned %v, want it to be refused in a dry run", i, err)
		}
	}

	obj := (&world{T: v.t}).parse(`{apiVersion: v1, kind: ConfigMap, metadata: {name: x, namespace: rook-ceph}}`)[0]
	return true, v.Env.Client.Apply(ctx, client.ApplyConfigurationFromUnstructured(obj), client.FieldOwner("vandal"))
}
