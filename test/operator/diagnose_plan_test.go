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

// plan previews a merge patch of a spec, and returns the edited object.
func (w *world) plan(kind, name, spec string) (obj *unstructured.Unstructured, p remote.Preview, text string) {
	w.Helper()
	obj = w.parse(fmt.Sprintf("{apiVersion: ceph.rook.io/v1, kind: %s, metadata: {name: %s, namespace: %s, uid: new}}", kind, name, ns))[0]
	w.must(client.IgnoreNotFound(w.c.Get(w.Context(), client.ObjectKeyFromObject(obj), obj)))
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
	if w.Logf("%s\n%s", spec, &out); len(p.Failed) > 0 {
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
	o, templates, disks, begun := outcome{Batches: map[string][][]string{}}, map[string]string{}, w.sim.OSDsByDisk(), map[string]bool{}
	w.run.Check = func(ctx context.Context, e kit.Effect) error {
		if e.N == 1 {
			clear(begun)
		}
		var list appsv1.DeploymentList
		err := w.c.List(ctx, &list)
		for _, d := range list.Items {
			template, kind := d.Spec.Template.String(), string(names.DaemonOfApp(d.Labels["app"]).Type)
			if old := templates[d.Name]; old != "" && old != template {
				if !begun[kind] {
					o.Batches[kind], begun[kind] = append(o.Batches[kind], nil), true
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
	w.must(w.run.Check(w.Context(), kit.Effect{}))
	w.must(w.c.Update(w.Context(), obj))
	w.settle()
	for disk, osd := range w.sim.OSDsByDisk() {
		if disks[disk] != osd {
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
	for _, c := range []struct{ kind, name, spec, want string }{
		{"CephCluster", ns, `{}`, "would do nothing"},
		{"CephCluster", ns, `{resources: {osd: {requests: {cpu: 10m}}}, cephConfig: {osd: {osd_max_scrubs: "2"}}}`, "osd: 6 in 4 batch"},
		{"CephCluster", ns, `{cephVersion: {image: "example.org/ceph:v20.2.5"}}`, "has not been run"},
		{"CephBlockPool", "vms", `{replicated: {size: 2}, quotas: {maxSize: 1Ti}}`, "pool vms (3 GiB stored)"},
		{"CephBlockPool", "vms", `{failureDomain: osd}`, "enableCrushUpdates"},
		{"CephCluster", ns, `{storage: {deviceFilter: "^sd"}}`, "n2 /dev/sdd"},
	} {
		obj, p, text := w.plan(c.kind, c.name, c.spec)
		if !strings.Contains(text, c.want) {
			t.Errorf("%s: the plan lacks %q", c.spec, c.want)
		}
		if diff := cmp.Diff(planned(p), w.apply(obj), cmpopts.EquateEmpty()); diff != "" {
			t.Errorf("%s (-planned +happened):\n%s", c.spec, diff)
		}
	}
	w.sim.AddNode("n4")
	w.create(`{apiVersion: v1, kind: Secret, metadata: {name: s, namespace: rook-ceph}, data: {k: c2VzYW1l}}`)
	for _, c := range []struct{ kind, name, spec, want string }{
		{"CephCluster", ns, `{network: {connections: {encryption: {enabled: true}}}}`, "mon: 3 in"},
		{"CephCluster", ns, `{network: {ipFamily: IPv6}}`, "cannot be IPv6"},
		{"CephBlockPool", "new", `{replicated: {size: 3}}`, "ceph osd pool create"},
		{"CephBlockPool", "vms", `{enableCrushUpdates: true}`, "Data moved"},
		{"CephBlockPool", "vms", `{parameters: {size: "7"}}`, "Refused"},
		{"CephCluster", ns, `{cephVersion: {image: "quay.io/ceph/ceph:v19.2.3"}}`, "Refused"},
		{"CephCluster", ns, `{cephConfigFromSecret: {global: {rgw_keystone_admin_password: {name: s, key: k}}}}`, "value=REDACTED"},
		{"CephCluster", ns, `{}`, "n4 *: not scanned"},
	} {
		if _, p, text := w.plan(c.kind, c.name, c.spec); !strings.Contains(text, c.want) || strings.Contains(fmt.Sprint(p), "sesame") {
			t.Errorf("%s: the plan lacks %q, or has a secret", c.spec, c.want)
		}
	}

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
	for i, err := range []error{keys.Put(ctx, "k", "v"), toolErr, httpErr, ceph.Discard(c.Ceph.Mon(ctx, ceph.Cmd("osd set", "key", "noout"))), c.Objects.WriteObject(ctx, ceph.Object{Pool: "vms", Name: "x"}, nil)} {
		if err == nil || !strings.Contains(err.Error(), "refused in a dry run") {
			v.t.Errorf("write %d: %v", i, err)
		}
	}
	obj := (&world{T: v.t}).parse(`{apiVersion: v1, kind: ConfigMap, metadata: {name: x, namespace: rook-ceph}}`)[0]
	return true, v.Env.Client.Apply(ctx, client.ApplyConfigurationFromUnstructured(obj), client.FieldOwner("vandal"))
}
