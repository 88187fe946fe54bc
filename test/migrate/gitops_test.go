package migrate

import (
	"cmp"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	kstatus "github.com/fluxcd/cli-utils/pkg/kstatus/status"
	lua "github.com/yuin/gopher-lua"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/json"
	"k8s.io/apimachinery/pkg/util/sets"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/testing/testlevel"
)

// gitOps is a fixture with an object of every kind, and the health checks of Flux and Argo CD.
type gitOps struct {
	*fixture
	// defaults holds the status that the API server gives a new object of each kind.
	defaults map[string]map[string]any
	// checks holds Argo CD's resource customizations, by "group/*" and then by file name.
	checks map[string]map[string]string
}

// statusDefaults returns, for each of the operator's kinds, the status that the API server gives a new object.
var statusDefaults = sync.OnceValues(func() (map[string]map[string]any, error) {
	defaults := map[string]map[string]any{}
	for _, file := range must(filepath.Glob("../../deploy/crds/*.yaml")) {
		var crd apiextensionsv1.CustomResourceDefinition
		if err := yaml.Unmarshal(must(os.ReadFile(file)), &crd); err != nil {
			return nil, err
		}

		var status map[string]any
		if value := crd.Spec.Versions[0].Schema.OpenAPIV3Schema.Properties["status"].Default; value != nil {
			if err := json.Unmarshal(value.Raw, &status); err != nil {
				return nil, err
			}
		}
		defaults[crd.Spec.Names.Kind] = status
	}
	return defaults, nil
})

func newGitOps(t *testing.T) gitOps {
	g := gitOps{fixture: withEveryKind(t), defaults: must(statusDefaults())}
	var patch corev1.ConfigMap
	g.check(yaml.UnmarshalStrict(must(os.ReadFile("../../deploy/argocd/argocd-cm.yaml")), &patch))
	g.check(yaml.UnmarshalStrict([]byte(patch.Data["resource.customizations"]), &g.checks))

	g.allCSI = true
	g.writeCSI = true
	g.Sim.Clock = func() time.Time { return g.now }
	g.add("csi.ceph.io/v1", "ClientProfileMapping", "old", `mappings: [{localClientProfile: rook-ceph, remoteClientProfile: old}]`)
	g.add("csi.ceph.io/v1", "ClientProfile", "team", `cephConnectionRef: {name: rook-ceph}`)
	g.add("csi.ceph.io/v1", "ClientProfileReplication", "team", `localClientProfile: team, remoteClientProfile: team`)
	g.reconcile()
	return g
}

// reconcile also makes the pods of DaemonSets ready, which the simulated nodes do not run.
func (g gitOps) reconcile() {
	g.T.Helper()
	g.fixture.reconcile()
	changed := false
	for _, d := range g.list(&appsv1.DaemonSet{}) {
		if d.Status.ObservedGeneration < d.Generation {
			changed = true
			d.Status = appsv1.DaemonSetStatus{ObservedGeneration: d.Generation, DesiredNumberScheduled: 3, UpdatedNumberScheduled: 3, NumberAvailable: 3}
			g.check(g.Client.Status().Update(g.T.Context(), d))
		}
	}

	if changed {
		g.fixture.reconcile()
	}
}

// add creates a resource in the cluster's namespace, and returns a reference to it for get.
func (g gitOps) add(apiVersion, kind, name, spec string) *unstructured.Unstructured {
	g.create("{apiVersion: " + apiVersion + ", kind: " + kind + ", metadata: {namespace: " + ns + ", name: " + name + "}, spec: {" + spec + "}}")
	return &unstructured.Unstructured{Object: map[string]any{"apiVersion": apiVersion, "kind": kind, "metadata": map[string]any{"namespace": ns, "name": name}}}
}

// objects returns all objects whose kinds have a CRD in deploy/crds.
func (g gitOps) objects() []*unstructured.Unstructured {
	return slices.DeleteFunc(g.store.All(), func(o *unstructured.Unstructured) bool {
		_, ours := g.defaults[o.GetKind()]
		return !ours
	})
}

// argoCD runs a health check as Argo CD does by default: without the string library.
func (g gitOps) argoCD(o *unstructured.Unstructured) string {
	vm := lua.NewState(lua.Options{SkipOpenLibs: true})
	defer vm.Close()
	lua.OpenBase(vm)
	vm.SetGlobal("obj", toLua(vm, o.Object))
	g.check(vm.DoString(g.checks[o.GroupVersionKind().Group+"/*"]["health.lua"]))
	return vm.GetField(vm.Get(-1), "status").String()
}

func toLua(vm *lua.LState, value any) lua.LValue {
	table := vm.NewTable()
	switch v := value.(type) {
	case map[string]any:
		for key, item := range v {
			table.RawSetString(key, toLua(vm, item))
		}
	case []any:
		for _, item := range v {
			table.Append(toLua(vm, item))
		}
	case string:
		return lua.LString(v)
	case int64:
		return lua.LNumber(v)
	case float64:
		return lua.LNumber(v)
	case bool:
		return lua.LBool(v)
	default:
		return lua.LNil
	}
	return table
}

// expectHealth checks the verdicts of Flux's kstatus and of Argo CD on each object. want has both, as in "Current Healthy".
func (g gitOps) expectHealth(when, want string, objs ...*unstructured.Unstructured) {
	g.T.Helper()
	for _, o := range objs {
		if got := must(kstatus.Compute(o)).Status.String() + " " + g.argoCD(o); got != want {
			g.T.Errorf("%s: %s is %s, want %s: %v", when, kit.Name(o), got, want, o.Object["status"])
		}
	}
}

func phase(o *unstructured.Unstructured) string {
	phase, _, _ := unstructured.NestedString(o.Object, "status", "phase")
	return phase
}

// Flux and Argo CD must judge every kind correctly when it is ready, new, edited, refused and corrected.
func TestHealthOfEveryKind(t *testing.T) {
	g := newGitOps(t)
	kinds := sets.KeySet(g.defaults)
	for _, o := range g.objects() {
		kinds.Delete(o.GetKind())
		g.expectHealth("ready", "Current Healthy", o)
		o.Object["status"] = g.defaults[o.GetKind()]
		g.expectHealth("just created", "InProgress Progressing", o)
	}

	g.equal("kinds without an object", []string{}, sets.List(kinds))

	// The in-memory API server keeps the unknown field, so this is an edit that every kind accepts.
	for _, o := range g.objects() {
		g.patch(o, `spec: {edit: 1}`)
	}

	g.expectHealth("just edited", "InProgress Progressing", g.objects()...)
	g.reconcile()
	g.expectHealth("edit applied", "Current Healthy", g.objects()...)

	// And this is one that every kind refuses.
	for _, o := range g.objects() {
		g.patch(o, `spec: {edit: 2}, metadata: {annotations: {`+names.UnreadableAnnotation+`: "spec.edit: is not a string"}}`)
	}

	g.writeCSI = false // that would fail, and so end the test
	g.reconcile()
	g.writeCSI = true
	g.expectHealth("refused", "InProgress Degraded", g.objects()...)

	// These kinds have another phase for a refusal than the usual one of their API group.
	phases := map[string]string{
		"CephRBDMirror": "Failed", "CephFilesystemMirror": "Failed", "CephObjectRealm": "ReconcileFailed", "CephObjectZoneGroup": "ReconcileFailed",
		"CephObjectZone": "ReconcileFailed", "CephObjectStoreUser": "ReconcileFailed", "CephObjectStoreAccount": "ReconcileFailed",
		"CephBucketTopic": "ReconcileFailed", "CephBucketNotification": "ReconcileFailed", "ObjectBucketClaim": "Bound", "ObjectBucket": "Bound",
		"ClientProfileReplication": "Rejected",
	}
	for _, o := range g.objects() {
		usual := "Failed"
		if o.GroupVersionKind().Group == "ceph.rook.io" {
			usual = "Failure"
		}
		g.equal("phase of "+kit.Name(o), cmp.Or(phases[o.GetKind()], usual), phase(o))
		g.patch(o, `spec: {edit: 3}, metadata: {annotations: {`+names.UnreadableAnnotation+`: null}}`)
	}

	g.expectHealth("just corrected", "InProgress Progressing", g.objects()...)
	g.reconcile()
	g.expectHealth("correction applied", "Current Healthy", g.objects()...)

	t.Run("secret is deleted", func(t *testing.T) {
		testlevel.Slow(t)
		g.T = t
		secret := &corev1.Secret{ObjectMeta: meta("input"), Data: map[string][]byte{"a": []byte("ACCESS"), "b": []byte("secret")}}
		g.check(g.Client.Create(t.Context(), secret))
		user := g.add("ceph.rook.io/v1", "CephObjectStoreUser", "ann",
			`store: my-store, keys: [{accessKeyRef: {name: input, key: a}, secretKeyRef: {name: input, key: b}}]`)
		g.reconcile()
		g.expectHealth("with the Secret", "Current Healthy", g.get(user))
		g.check(g.Client.Delete(t.Context(), secret))
		topic := g.add("ceph.rook.io/v1", "CephBucketTopic", "kafka", `objectStoreName: my-store, objectStoreNamespace: rook-ceph,
  endpoint: {kafka: {uri: "kafka://broker:9092", useSSL: true, userSecretRef: {name: input, key: a}, passwordSecretRef: {name: input, key: b}}}`)
		g.reconcile()
		g.reconcile()
		// The Secret may be part of the same sync, which Degraded would end.
		g.expectHealth("without the Secret", "InProgress Progressing", g.get(user), g.get(topic))
		g.equal("phases", "ReconcileFailed ReconcileFailed", phase(user)+" "+phase(topic))
	})

	t.Run("dependency comes later", func(t *testing.T) {
		testlevel.Slow(t)
		g.T = t
		early := []*unstructured.Unstructured{
			g.add("ceph.rook.io/v1", "CephObjectZoneGroup", "early", `realm: late`),
			g.add("ceph.rook.io/v1", "CephBucketNotification", "early", `topic: late`),
			g.add("ceph.rook.io/v1", "CephBlockPoolRadosNamespace", "early", `blockPoolName: late`),
			g.add("ceph.rook.io/v1", "CephFilesystemSubVolumeGroup", "early", `filesystemName: late`),
			g.add("ceph.rook.io/v1", "CephObjectStoreUser", "early", `store: late`),
			g.add("csi.ceph.io/v1", "ClientProfile", "early", `cephConnectionRef: {name: late}`),
			g.add("objectbucket.io/v1alpha1", "ObjectBucketClaim", "early", `storageClassName: late, bucketName: early`),
		}
		g.reconcile()
		for _, o := range early {
			g.expectHealth("waiting", "InProgress Progressing", g.get(o))
		}
		g.equal("phase of the zone group", "Reconciling", phase(early[0]))
	})

	t.Run("cluster", func(t *testing.T) {
		testlevel.Slow(t)
		g.T = t
		cl := &unstructured.Unstructured{}
		cl.SetGroupVersionKind(cephv1.SchemeGroupVersion.WithKind("CephCluster"))
		g.check(g.Client.Get(t.Context(), client.ObjectKeyFromObject(cluster()), cl))
		failing := cl.DeepCopy()
		g.check(unstructured.SetNestedField(failing.Object, "HEALTH_ERR", "status", "ceph", "health"))
		g.expectHealth("Ceph reports an error", "Current Degraded", failing)
		failing.SetLabels(map[string]string{names.DoNotReconcileLabel: "true"})
		g.expectHealth("paused", "Current Suspended", failing)

		g.patch(cl, `spec: {cephVersion: {image: ""}}`)
		g.reconcile()
		g.expectHealth("refused", "InProgress Degraded", g.get(cl))
		g.equal("phase", "Failure", phase(cl))
		g.check(g.Client.Delete(t.Context(), cl))
		g.reconcile()
		g.expectHealth("deletion is blocked", "Terminating Progressing", g.get(cl))
	})
}

// generated returns the operator's objects that have no controller of their own, and its CSI objects.
func (g gitOps) generated() map[string]*unstructured.Unstructured {
	all := map[string]*unstructured.Unstructured{}
	for _, o := range g.store.All() {
		// Rook's record of drains and its hashed names are not created again.
		rooks := o.GetName() == "rook-ceph-pdbstatemap" || strings.Contains(o.GetName(), "-0123456789abcdef")
		// The budget's record returns with the next grant.
		onDemand := o.GetName() == "rook-ceph-disruption-budget"
		if strings.HasSuffix(o.GetName(), "-admin-ops") {
			// Only this Secret remembers Rook's address of a store. Its successor may have that of the Service.
			unstructured.RemoveNestedField(o.Object, "data", "endpoint")
		}
		if o.GetLabels()[names.OwnedLabel] != "" && !rooks && !onDemand && o.GetKind() != "Pod" && o.GetKind() != "Job" {
			all[kit.Name(o)] = o
		}
	}
	return all
}

// All generated objects of one kind are deleted at a time. The operator must create them again, with the same data and finalizers.
func TestDeletedObjectsReturn(t *testing.T) {
	testlevel.Slow(t)
	g := newGitOps(t)
	byKind := map[string][]string{}
	for name, o := range g.generated() {
		byKind[o.GetKind()] = append(byKind[o.GetKind()], name)
	}

	for _, kind := range slices.Sorted(maps.Keys(byKind)) {
		before := g.generated()
		for _, name := range byKind[kind] {
			g.check(client.IgnoreNotFound(g.Client.Delete(t.Context(), before[name].DeepCopy())))
		}
		g.reconcile()
		after := g.generated()
		for name, was := range before {
			switch is := after[name]; {
			case is == nil:
				t.Errorf("%s is missing after the deletion of each %s", name, kind)
			case is.GetDeletionTimestamp() != nil:
				t.Errorf("%s is terminating", name)
			case is.GetKind() == kind: // others may hold the address of a Service
				g.equal("data of "+name, was.Object["data"], is.Object["data"])
				g.equal("finalizers of "+name, was.GetFinalizers(), is.GetFinalizers())
			}
		}
		g.expectHealth("each "+kind+" was deleted", "Current Healthy", g.objects()...)
	}
}
