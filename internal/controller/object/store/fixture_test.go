package store

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"math"
	"net/http"
	"net/http/httptest"
	"os"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/auth"
	"github.com/castellan-storage/castellan/internal/ceph/config"
	"github.com/castellan-storage/castellan/internal/ceph/conn"
	"github.com/castellan-storage/castellan/internal/ceph/pool"
	"github.com/castellan-storage/castellan/internal/ceph/rgw"
	"github.com/castellan-storage/castellan/internal/ceph/tool"
	"github.com/castellan-storage/castellan/internal/daemons/rollout"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/objectstore"
	"github.com/castellan-storage/castellan/internal/testing/childtest"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
	"github.com/castellan-storage/castellan/internal/testing/rgwtest"
)

const (
	ready   = "ReconcileSucceeded"
	blocked = "DeletionIsBlocked"
	// onePool is the spec of a pool, and dedicated that of a store or zone with pools of its own.
	onePool   = `{failureDomain: osd, replicated: {size: 1, requireSafeReplicaSize: false}}`
	dedicated = `metadataPool: ` + onePool + `, dataPool: ` + onePool
	// entity is the cephx user of the gateways of "my-store", which most tests use.
	entity = "client.rgw.my.store.a"
)

type cephBackend interface {
	ceph.Commander
	rgw.Backend
}

// fixture is a cluster whose Deployments become ready and whose gateways answer.
type fixture struct {
	*childtest.Fixture
	cephBackend
	t testing.TB
	// runs are the subcommands of radosgw-admin that were run.
	runs []string
	// errorCode is what the gateways answer, if it is set.
	errorCode string
	// unreachable matches the hosts that refuse connections, if it is set.
	unreachable *regexp.Regexp
	// stuck keeps new pods from becoming ready.
	stuck bool
	// listError fails listings.
	listError error
	// peer answers the multisite requests.
	peer *peer
}

// newFixture runs the store controller, and those that more defines, against a fake Ceph.
func newFixture(t testing.TB, more ...func(access.Reader, *objectstore.Opener) kit.Definition) *fixture {
	f := &fixture{t: t}
	var defines []func(access.Reader) kit.Definition
	for _, define := range append(more, Define) {
		defines = append(defines, func(r access.Reader) kit.Definition {
			r.Dial = func(string, conn.Config) ceph.Commander { return f }
			return define(r, &objectstore.Opener{Cache: r.Cache, Live: r.Live, Transport: f, KMS: dialVault})
		})
	}
	f.Fixture = childtest.New(t, defines...)
	f.cephBackend = rgwtest.Cluster{Cluster: f.Ceph, T: t}
	f.Ceph.SetOption("global", "mon_allow_pool_delete", "true")
	f.Ceph.SetOption("global", "mon_allow_pool_size_one", "true")
	f.World.Step = f.step
	f.World.KeyReader = carrier{f.Client, f}
	return f
}

// carrier lets an act find the fixture of its world. It is stored in World.KeyReader, because childtest uses World.Data.
type carrier struct {
	client.Reader
	f *fixture
}

// useRealCeph switches to the cluster of the contract suite, and reports whether there is one.
func (f *fixture) useRealCeph() bool {
	host := os.Getenv("CASTELLAN_CONTRACT_MON_HOST")
	if host == "" {
		return false
	}
	ring := must(os.ReadFile(os.Getenv("CASTELLAN_CONTRACT_KEYRING")))
	p := conn.New()
	f.t.Cleanup(func() { p.Close() })
	key := regexp.MustCompile(`key = (\S+)`).FindSubmatch(ring)[1]
	f.cephBackend = p.Cluster("real", conn.Config{MonHost: host, User: "client.admin", Key: ceph.NewSecret(string(key))})
	f.Accept(f.t, must(rollout.Running(f.t.Context(), f.cephBackend)).Oldest().String())
	return true
}

func scenario(world func(testing.TB) *kittest.World, acts []kittest.Act) kittest.Scenario {
	return kittest.Scenario{World: world, Acts: acts, Settle: 3 * time.Second, QuickRuns: 2}
}

// play starts a new operator, and runs acts once, without crashes. The controllers run after each act that changes something.
func (f *fixture) play(acts ...kittest.Act) {
	f.t.Helper()
	if _, err := kittest.Play(f.t, scenario(func(testing.TB) *kittest.World { return f.World }, acts), 0, kittest.Before); err != nil {
		f.t.Fatal(err)
	}
}

// lifecycle runs acts with crashes on the fake, or once on real Ceph.
func lifecycle(t *testing.T, acts ...kittest.Act) {
	t.Helper()
	if f := newFixture(t); f.useRealCeph() {
		f.play(acts...)
		return
	}
	kittest.Run(t, scenario(func(t testing.TB) *kittest.World { return newFixture(t).World }, acts))
}

// Run records a radosgw-admin command, and fails the test if a key is among its arguments.
func (f *fixture) Run(ctx context.Context, call tool.Call) (tool.Output, error) {
	f.runs = append(f.runs, strings.Join(call.Args[:2], " "))
	if strings.Contains(call.String(), "canary") {
		f.t.Errorf("a key is in the arguments of %s", call)
	}
	return f.cephBackend.Run(ctx, call)
}

func (f *fixture) ListNamespace(ctx context.Context, pool, namespace string, limit int, skip func(string) bool) ([]ceph.Object, error) {
	if f.listError != nil {
		return nil, f.listError
	}
	return f.cephBackend.ListNamespace(ctx, pool, namespace, limit, skip)
}

// RoundTrip plays the gateways. It passes Admin Ops requests to the peer, and answers all others as a ListBuckets.
func (f *fixture) RoundTrip(req *http.Request) (*http.Response, error) {
	if f.unreachable != nil && f.unreachable.MatchString(req.URL.Host) {
		return nil, syscall.ECONNREFUSED
	}
	if strings.HasPrefix(req.URL.Path, "/admin/") {
		return f.peer.RoundTrip(req)
	}
	w := httptest.NewRecorder()
	body := "<ListAllMyBucketsResult/>"
	if f.errorCode != "" {
		w.WriteHeader(http.StatusForbidden)
		body = "<Error><Code>" + f.errorCode + "</Code></Error>"
	}
	_, err := w.WriteString(body)
	return w.Result(), err
}

// step plays the Deployment controller. It makes one Deployment ready, and reports whether there was one.
func (f *fixture) step(ctx context.Context) (bool, error) {
	for _, d := range must(kube.List(ctx, f.Client, &appsv1.DeploymentList{})).Items {
		if n := ptr.Deref(d.Spec.Replicas, 1); d.Status.ObservedGeneration != d.Generation && !f.stuck {
			updated := d.DeepCopy()
			updated.Status = appsv1.DeploymentStatus{ObservedGeneration: d.Generation, Replicas: n, UpdatedReplicas: n, ReadyReplicas: n}
			return true, f.Client.Status().Update(ctx, updated)
		}
	}
	return false, nil
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func named(name string) metav1.ObjectMeta {
	return metav1.ObjectMeta{Namespace: childtest.Namespace, Name: name}
}

// newStore returns a store. fields are those of its spec, in YAML.
func newStore(name, fields string) *cephv1.CephObjectStore {
	s := &cephv1.CephObjectStore{ObjectMeta: named(name)}
	return must(s, yaml.UnmarshalStrict([]byte("{"+fields+"}"), &s.Spec))
}

// setStoreSpec replaces the whole spec of a store.
func setStoreSpec(s *cephv1.CephObjectStore, fields string) kittest.Act {
	return childtest.Edit(newStore(s.Name, ""), func(s *cephv1.CephObjectStore) { s.Spec = newStore("", fields).Spec })
}

// newSecret returns a Secret. pairs are its keys and values, in turn.
func newSecret(name string, pairs ...string) *corev1.Secret {
	s := &corev1.Secret{ObjectMeta: named(name), Data: map[string][]byte{}}
	for pair := range slices.Chunk(pairs, 2) {
		s.Data[pair[0]] = []byte(pair[1])
	}
	return s
}

// replace overwrites the data of an existing Secret.
func replace(s *corev1.Secret) kittest.Act {
	return childtest.Edit(s, func(live *corev1.Secret) { live.Data = s.Data })
}

// newCertificate returns the Secret "tls" with a new self-signed certificate.
func newCertificate() *corev1.Secret {
	key := must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader))
	template := &x509.Certificate{NotAfter: kittest.Epoch().AddDate(100, 0, 0)}
	encode := func(kind string, der []byte) string {
		return string(pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}))
	}
	return newSecret("tls", "tls.key", encode("PRIVATE KEY", must(x509.MarshalPKCS8PrivateKey(key))),
		"tls.crt", encode("CERTIFICATE", must(x509.CreateCertificate(rand.Reader, template, template, key.Public(), key))))
}

func do(name string, act func(context.Context, *fixture) error) kittest.Act {
	return kittest.Act{Name: name, Do: func(ctx context.Context, w *kittest.World) error { return act(ctx, w.KeyReader.(carrier).f) }}
}

// changeCeph runs commands in the local Ceph cluster, as an administrator would.
func changeCeph(actions ...kit.Action) kittest.Act {
	return do("change Ceph", func(ctx context.Context, f *fixture) (err error) {
		for _, a := range actions {
			err = errors.Join(err, a.(access.Action).Do(ctx, f))
		}
		return err
	})
}

// reconcileAgain changes nothing, and only lets the controllers run.
func reconcileAgain() kittest.Act { return changeCeph() }

func createPools(names ...string) kittest.Act {
	var all []kit.Action
	for _, name := range names {
		all = append(all, ceph.Change{Command: ceph.Cmd("osd pool create", "pool", name, "pg_num", 1, "yes_i_really_mean_it", true)})
	}
	return changeCeph(all...)
}

// deletePool deletes a pool by hand, which Ceph refuses if the pool is managed.
func deletePool(name string) kittest.Act { return changeCeph(pool.Delete(name)) }

// write creates a RADOS object. One in a zone's domain_root, such as the namespace "root" of its .rgw.meta pool, counts as a
// bucket.
func write(o ceph.Object) kittest.Act {
	return do("write "+o.Name, func(ctx context.Context, f *fixture) error { return f.WriteObject(ctx, o, []byte("x")) })
}

// view describes a part of the world.
type view func(context.Context, *fixture) any

// shows verifies that a view, as JSON, has each word, and lacks those that begin with "!".
func shows(v view, words ...string) kittest.Act {
	a := do(fmt.Sprintf("look for %q", words), func(ctx context.Context, f *fixture) error {
		text := string(must(json.Marshal(v(ctx, f))))
		for _, w := range words {
			if word, absent := strings.CutPrefix(w, "!"); strings.Contains(text, word) == absent {
				return fmt.Errorf("want %s in %s", w, text)
			}
		}
		return nil
	})
	a.ReadOnly = true
	return a
}

// inventory names the Kubernetes objects and Ceph's pools, rules, keys, users and options.
func inventory(ctx context.Context, f *fixture) any {
	var all []string
	for _, prefix := range []string{"osd pool ls", "osd crush rule ls", "config-key ls"} {
		for _, name := range must(ceph.MonJSON[[]string](ctx, f, ceph.Query(prefix))) {
			if !strings.HasPrefix(name, "config-history/") {
				all = append(all, strings.TrimSuffix(prefix, "ls")+name)
			}
		}
	}
	for _, e := range must(auth.New(f).List(ctx)) {
		all = append(all, e.Name)
	}
	for _, o := range must(config.New(f).Dump(ctx)) {
		all = append(all, o.Who()+" "+o.Name+"="+o.Value)
	}
	for _, o := range f.Store.All() {
		all = append(all, kit.KindOf(o)+" "+o.GetName())
	}
	return all
}

func site(name string) rgw.Site { return rgw.Site{Realm: name, Group: name, Zone: name} }

// committedGroup is the zone group of "my-store" in the current period.
func committedGroup(ctx context.Context, f *fixture) any {
	return must(site("my-store").Read(ctx, f)).Committed()
}

// zoneOf is the configuration of the zone "my-store".
func zoneOf(ctx context.Context, f *fixture) any { return must(site("my-store").Read(ctx, f)).Zone }

// objectsOf is the list of RADOS objects in a pool. Each has a field "Name", so the word "!Name" expects an empty pool.
func objectsOf(pool string) view {
	return func(ctx context.Context, f *fixture) any {
		return must(f.ListObjects(ctx, pool, math.MaxInt, func(string) bool { return false }))
	}
}

// stored is the current version of a Kubernetes object.
func stored(obj kit.Object) view {
	return func(ctx context.Context, f *fixture) any {
		live := must(kube.NewLike(f.Client.Scheme(), obj))
		return must(live, f.Client.Get(ctx, client.ObjectKeyFromObject(obj), live))
	}
}

// gateways names the Deployment of "my-store".
func gateways() *appsv1.Deployment {
	return &appsv1.Deployment{ObjectMeta: named("rook-ceph-rgw-my-store-a")}
}

// template returns the pod template of "my-store" as JSON. A change of it restarts the gateways.
func (f *fixture) template() string {
	return string(must(json.Marshal(stored(gateways())(f.t.Context(), f).(*appsv1.Deployment).Spec.Template)))
}

// commits is the number of period commits, in brackets so that the word "[1]" does not match 10.
func commits(_ context.Context, f *fixture) any {
	return []int{strings.Count(strings.Join(f.runs, ","), "period update")}
}
