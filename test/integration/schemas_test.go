package integration

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/serializer"
	utilyaml "k8s.io/apimachinery/pkg/util/yaml"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/event"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/conn"
	"github.com/castellan-storage/castellan/internal/controller"
	"github.com/castellan-storage/castellan/internal/controller/csi"
	csistore "github.com/castellan-storage/castellan/internal/controller/csi/store"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kms"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/kube/lenient"
	"github.com/castellan-storage/castellan/internal/node/pod/netcheck"
	"github.com/castellan-storage/castellan/internal/objectstore"
	"github.com/castellan-storage/castellan/internal/testing/cephtest"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
	"github.com/castellan-storage/castellan/internal/testing/rgwtest"
	"github.com/castellan-storage/castellan/test/lib/operator"
	"github.com/castellan-storage/castellan/test/lib/rig"
	"github.com/castellan-storage/castellan/test/lib/sim"
)

var (
	firstSeed = flag.Uint64("seed", 1, "first seed of TestAcceptedObjectsDoNotPanic")
	seeds     = flag.Uint64("seeds", 4, "number of objects of each kind in TestAcceptedObjectsDoNotPanic")
	search    = flag.Duration("search", 0, "time in which TestAcceptedObjectsDoNotPanic tries further seeds")
)

// TestAcceptedObjectsDoNotPanic generates objects from the schema of each CRD. Whatever a real API server
// accepts must decode, and is then reconciled and deleted in a running fake cluster. make fuzz runs it longer.
func TestAcceptedObjectsDoNotPanic(t *testing.T) {
	scheme := operator.Scheme(t)
	api := server.Client(t, scheme)
	scratch := server.Namespace(t)
	groups := []string{"ceph.rook.io", "csi.ceph.io", "objectbucket.io"}
	decoder := lenient.New(scheme, groups)
	typed := serializer.NewCodecFactory(scheme).UniversalDeserializer()

	examples := map[string][]*unstructured.Unstructured{}
	for _, obj := range documents[unstructured.Unstructured](t, "examples") {
		if obj.GetNamespace() != "" {
			obj.SetNamespace(rookNamespace)
		}
		examples[obj.GetKind()] = append(examples[obj.GetKind()], obj)
	}
	examples["ObjectBucket"] = []*unstructured.Unstructured{{Object: map[string]any{
		"apiVersion": "objectbucket.io/v1alpha1", "kind": "ObjectBucket", "metadata": map[string]any{"name": "obc-rook-ceph-photos"},
	}}}
	base := withExamples(t, examples, groups)

	crds := documents[apiextensionsv1.CustomResourceDefinition](t, "crds")
	for _, crd := range crds {
		kind := crd.Spec.Names.Kind
		schema := crd.Spec.Versions[0].Schema.OpenAPIV3Schema.Properties["spec"]
		t.Run(kind, func(t *testing.T) {
			unreadable, counter := 0, &planCounter{}
			base.hook = counter

			// Try the fixed number of seeds, and more while this kind's share of the search time lasts.
			end := time.Now().Add(*search / time.Duration(len(crds)))
			for seed := *firstSeed; seed < *firstSeed+*seeds || time.Now().Before(end); seed++ {
				g := generator{rand.New(rand.NewPCG(seed, uint64(len(kind))))}
				stored := generate(t, api, scratch, g, schema, g.pick(examples[kind]...))
				if stored == nil {
					continue
				}

				raw := orPanic(stored.MarshalJSON())
				obj, err := runtime.Decode(typed, decoder.Repair(raw))
				if err == nil {
					err = base.fork(t).exercise(t, obj.(kit.Object))
				}
				if err != nil {
					t.Fatalf("%v\n%s\nto replay: make fuzz SEED=%d", err, raw, seed)
				}
				if kube.Unreadable(obj.(kit.Object)) {
					unreadable++
				}
			}

			t.Logf("%d plans; %d objects are reported as unreadable", counter.plans, unreadable)
			if counter.plans == 0 && *seeds > 1 {
				t.Error("no object reached Plan, want at least one")
			}
		})
	}
}

// documents decodes the documents in a directory of deploy/.
func documents[T any](t testing.TB, dir string) (all []*T) {
	for _, file := range orPanic(filepath.Glob(filepath.Join("..", "..", "deploy", dir, "*.yaml"))) {
		raw, err := os.ReadFile(file)
		for d := utilyaml.NewYAMLOrJSONDecoder(bytes.NewReader(raw), 4096); err == nil; {
			var doc *T
			if err = d.Decode(&doc); doc != nil {
				all = append(all, doc)
			}
		}
		if !errors.Is(err, io.EOF) {
			t.Fatalf("%s: %v", file, err)
		}
	}
	return all
}

// generate returns an object as the API server would store it, or nil. It reverts the fields that are refused, and tries again.
// The dry runs happen in the namespace scratch, because other tests have objects in the namespace of the examples.
func generate(t *testing.T, api client.Client, scratch string, g generator, spec apiextensionsv1.JSONSchemaProps, example *unstructured.Unstructured) *unstructured.Unstructured {
	obj := example.DeepCopy()
	obj.Object["spec"] = g.value(spec, obj.Object["spec"])
	for range 6 {
		stored := obj.DeepCopy()
		if obj.GetNamespace() != "" {
			stored.SetNamespace(scratch)
		}
		err := api.Create(t.Context(), stored, client.DryRunAll)
		if err == nil {
			stored.SetNamespace(obj.GetNamespace())
			stored.SetManagedFields(nil)
			return stored
		}
		refusal, ok := errors.AsType[*apierrors.StatusError](err)
		if !ok || !apierrors.IsInvalid(err) {
			t.Fatalf("creating %v: %v", obj, err)
		}
		for _, cause := range refusal.Status().Details.Causes {
			revert(obj.Object, example.DeepCopy().Object, cause.Field)
		}
	}
	return nil
}

func orPanic[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// idleCluster is an in-memory cluster with nothing to do.
type idleCluster struct {
	store   *kittest.Store
	cluster *cephtest.Cluster
	parts   operator.Parts
	hook    kit.Hook
}

func newIdleCluster(t *testing.T) idleCluster {
	r := rig.InMemory(t, 3, 2)
	r.Create()
	r.Ready(6)
	r.Settle()
	return idleCluster{store: r.Store, cluster: r.Ceph, parts: r.Parts(r.Client)}
}

// withExamples returns an idle cluster with the first example of each name, so that references resolve.
func withExamples(t *testing.T, examples map[string][]*unstructured.Unstructured, groups []string) idleCluster {
	s := newIdleCluster(t).fork(t)
	for _, kind := range slices.Sorted(maps.Keys(examples)) {
		for _, obj := range examples[kind] {
			isOurs := slices.Contains(groups, obj.GroupVersionKind().Group)
			if kind == "StorageClass" || isOurs && kind != "CephCluster" && kind != "ObjectBucket" {
				if err := s.store.Client().Create(t.Context(), obj.DeepCopy()); client.IgnoreAlreadyExists(err) != nil {
					t.Fatal(err)
				}
			}
		}
	}

	if err := s.reconcile(t, func(d kit.Definition, _ kit.Key) bool { return kit.KindOf(d.Primary) != "CephCluster" }); err != nil {
		t.Fatal(err)
	}

	// The controllers of users, buckets and topics need the object store's connection Secret.
	connection := &corev1.Secret{Namespace: rookNamespace, Name: objectstore.SecretName("my-store")}
	_ = s.store.Client().Delete(t.Context(), connection) // it may not exist yet
	connection.Data = objectstore.Connection{URL: "http://127.0.0.1:1", AccessKey: ceph.NewSecret("a"), SecretKey: ceph.NewSecret("s")}.Data()
	if err := s.store.Client().Create(t.Context(), connection); err != nil {
		t.Fatal(err)
	}
	return s
}

// ignoreErrors ignores the fake Ceph's complaints about arguments, which real Ceph would refuse.
type ignoreErrors struct{ testing.TB }

func (ignoreErrors) Errorf(string, ...any) {}

func (s idleCluster) fork(t *testing.T) idleCluster {
	s.store, s.cluster = s.store.Fork(), s.cluster.Fork(ignoreErrors{t})
	return s
}

// unindexed ignores the field selectors of the CSI controllers, which need a real cache.
type unindexed struct{ client.Client }

func (c unindexed) List(ctx context.Context, list client.ObjectList, opts ...client.ListOption) error {
	return c.Client.List(ctx, list, slices.DeleteFunc(slices.Clone(opts), func(o client.ListOption) bool {
		_, ok := o.(client.MatchingFields)
		return ok && strings.HasPrefix(fmt.Sprintf("%T", list), "*v1.ClientProfile")
	})...)
}

var errOffline = errors.New("the test has no network")

// offline stands in for the network: every address is reachable, and no name resolves.
type offline struct{}

func (offline) Reach(context.Context, []netcheck.Target) string { return "" }

func (offline) LookupNetIP(context.Context, string, string) ([]netip.Addr, error) {
	return nil, errOffline
}

// cephWithRGWAdmin is a bootstrapped fake Ceph that also runs radosgw-admin.
type cephWithRGWAdmin struct {
	rgwtest.Cluster
	fsid string
}

func (c cephWithRGWAdmin) Mon(ctx context.Context, cmd ceph.Command) (ceph.Reply, error) {
	return sim.Bootstrapped{Cluster: c.Cluster.Cluster, As: c.fsid}.Mon(ctx, cmd)
}

// planCounter counts the calls of Plan, to show that the objects get past Observe.
type planCounter struct{ plans int }

func (*planCounter) Before(context.Context, kit.Effect) error       { return nil }
func (*planCounter) After(context.Context, kit.Effect, error) error { return nil }

func (c *planCounter) Planning(_ string, obj kit.Object, _ any) func() {
	if obj.GetDeletionTimestamp().IsZero() {
		c.plans++
	}
	return func() {}
}

// controllers returns all Ceph and CSI controllers, connected to the fakes.
func (s idleCluster) controllers(t *testing.T) (kit.Env, []kit.Definition) {
	c := kube.GuardedClient(unindexed{s.store.Client()})
	env := kit.Env{Client: c, Live: c, Hook: s.hook}
	parts := s.parts
	parts.Net, parts.Access.Live = offline{}, c
	parts.Access.Dial = func(_ string, cfg conn.Config) ceph.Commander {
		return cephWithRGWAdmin{rgwtest.Cluster{Cluster: s.cluster, T: ignoreErrors{t}}, cfg.FSID}
	}
	deps := parts.Deps(env)
	gateway := rgwtest.NewGateway(objectstore.AdminUser, "a", "s")
	gateway.Extensions = append(gateway.Extensions, (&rgwtest.Topics{Gateway: gateway}).Serve)
	deps.Gateways = gateway
	deps.KMS = func(context.Context, kms.Config) (kms.Store, error) { return nil, errOffline }
	csiOptions := csi.Options{OperatorNamespace: rookNamespace, OperatorImage: parts.Operator.Image}
	return env, append(controller.Ceph(deps), controller.CSI(deps, csistore.Direct(c, c), csiOptions)...)
}

// reconcile runs the selected reconciles a few times, and returns the first panic.
func (s idleCluster) reconcile(t *testing.T, selected func(kit.Definition, kit.Key) bool) error {
	env, all := s.controllers(t)
	for round := range 10 {
		for _, d := range all {
			if round >= 3 && kit.KindOf(d.Primary) == "CephCluster" {
				continue // a CephCluster has many controllers, and they soon wait for pods
			}
			for _, key := range orPanic(d.Keys(t.Context(), env.Client, env.Client.Scheme())) {
				if !selected(d, key) {
					continue
				}
				ended := make(chan error, 1)
				go func() {
					_, err := d.Reconciler(env).Reconcile(t.Context(), reconcile.Request{NamespacedName: key})
					ended <- err
				}()
				select {
				case err := <-ended:
					if p, ok := errors.AsType[*kit.PanicError](err); ok {
						return fmt.Errorf("controller %s: %w\n%s", d.Options.Name, p, p.Stack)
					}
				case <-time.After(time.Minute):
					return fmt.Errorf("controller %s does not return", d.Options.Name)
				}
			}
		}
	}
	return nil
}

// exercise stores obj, in place of the object of its name, and runs its watches, its controllers and its deletion.
func (s idleCluster) exercise(t *testing.T, obj kit.Object) error {
	c, kind := s.store.Client(), kit.KindOf(obj)
	if kind == "CephCluster" {
		obj.SetName("rook-ceph")
	}
	self := client.ObjectKeyFromObject(obj)
	old := orPanic(kube.NewLike(c.Scheme(), obj))
	var err error
	if orPanic(kube.Get(t.Context(), c, self, old)) {
		obj.SetUID(old.GetUID())
		obj.SetResourceVersion(old.GetResourceVersion())
		obj.SetFinalizers(old.GetFinalizers())
		err = c.Update(t.Context(), obj)
	} else {
		err = c.Create(t.Context(), obj)
	}
	if err != nil {
		return err
	}

	// CSI's files are reconciled under the key of their ConfigMap, which Definition.Keys does not return.
	env, all := s.controllers(t)
	for _, d := range all {
		for _, w := range d.Options.Watches {
			if kit.KindOf(w.Object) != kind {
				continue
			}
			if w.When != nil {
				w.When.Update(event.UpdateEvent{ObjectOld: old, ObjectNew: obj})
			}
			if keys := w.Map(t.Context(), c, obj); d.Keyed && d.Options.Keys == nil && len(keys) > 0 {
				_, err := d.Reconciler(env).Reconcile(t.Context(), reconcile.Request{NamespacedName: keys[0]})
				if p, ok := errors.AsType[*kit.PanicError](err); ok {
					return fmt.Errorf("controller %s: %w\n%s", d.Options.Name, p, p.Stack)
				}
			}
		}
	}

	selected := func(d kit.Definition, key kit.Key) bool {
		if kind == "ObjectBucket" {
			return strings.HasPrefix(kit.KindOf(d.Primary), kind) // and its claim
		}
		return kit.KindOf(d.Primary) == kind && (key == self || kind == "CephCluster")
	}
	if err := s.reconcile(t, selected); err != nil {
		return err
	}
	if err := c.Delete(t.Context(), obj); err != nil {
		return err
	}
	return s.reconcile(t, selected)
}
