package keys

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/auth"
	"github.com/castellan-storage/castellan/internal/ceph/conn"
	cephmon "github.com/castellan-storage/castellan/internal/ceph/mon"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/cluster/cephx"
	"github.com/castellan-storage/castellan/internal/cluster/identity"
	nodespec "github.com/castellan-storage/castellan/internal/controller/nodedaemon/spec"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/node/cephconf"
	osdspec "github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/podspec"
	"github.com/castellan-storage/castellan/internal/testing/cephtest"
	"github.com/castellan-storage/castellan/internal/testing/childtest"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
)

const ns = childtest.Namespace

// world runs the controller beside a model of the daemons and their controllers. The real ones run
// in test/crash and test/migrate.
type world struct {
	*childtest.Fixture
	t testing.TB
	// osdUUID is the UUID of osd.0, the only OSD.
	osdUUID string
	// running holds the key that each daemon has started with.
	running map[string]string
	// stuck names a daemon that does not restart, or is "".
	stuck string
	// refused is a key type that the operator cannot log in with.
	refused cephv1.CephxKeyType
	// proven holds the keys that daemons may use: the initial ones, and those that the operator has logged in with.
	proven sets.Set[string]
	// history holds all keys that each user has had.
	history map[string]sets.Set[string]
}

// withoutPods is a cache that lists no pods. The operator's cached pods lack their volumes, so the controller must not
// rely on the cache to find the pods that mount a Secret.
type withoutPods struct{ client.Reader }

func (r withoutPods) List(ctx context.Context, list client.ObjectList, opts ...client.ListOption) error {
	if _, pods := list.(*corev1.PodList); pods {
		return nil
	}
	return r.Reader.List(ctx, list, opts...)
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func (w *world) ok(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

func meta(name string) metav1.ObjectMeta { return metav1.ObjectMeta{Namespace: ns, Name: name} }

// newWorld returns a healthy cluster with one OSD, a mgr, a crash collector, a mirroring peer, and mds.foreign, a user
// that the operator does not own.
func newWorld(t testing.TB) *world {
	ctx := t.Context()
	w := &world{t: t, running: map[string]string{}, proven: sets.New[string](), history: map[string]sets.Set[string]{}}
	w.Fixture = childtest.New(t, func(r access.Reader) kit.Definition {
		r.Cache = withoutPods{r.Cache}
		r.Dial = func(_ string, cfg conn.Config) ceph.Commander { return w.Ceph.As(cfg.User, cfg.Key) }
		return kit.Define(&Controller{Reader: r, Login: w.login}, Options())
	})

	w.Ceph = cephtest.Healthy(t, 1, 1, cephtest.StrictReads())
	w.osdUUID = must(cephosd.New(w.Ceph).Dump(ctx)).OSDs[0].UUID
	w.ok(auth.Import(ceph.NewSecret(w.identity().MonsKeyringFile())).Do(ctx, w.Ceph))
	w.ok(cephmon.SetCiphers(cephmon.AllowedCiphers, "aes", "aes256k").Do(ctx, w.Ceph))
	for _, name := range []string{"mgr.a", "client.crash", cephconf.Lockbox(w.osdUUID), peerUser, "mds.foreign"} {
		w.ok(auth.Create(name, auth.Caps{"mon": "allow r"}, "aes").Do(ctx, w.Ceph))
		w.proven.Insert(w.Ceph.Key(name))
	}
	w.proven.Insert(w.Ceph.Key("osd.0"))

	w.putSecret(nodespec.CrashSecret, "", cephconf.Keyring("client.crash", w.Ceph.Key("client.crash")))
	pod := metav1.ObjectMeta{Namespace: ns, Name: "mgr", Labels: map[string]string{"rook_cluster": ns}}
	w.ok(w.Client.Create(ctx, &corev1.Pod{ObjectMeta: pod, Spec: corev1.PodSpec{Volumes: []corev1.Volume{podspec.KeyringVolume("rook-ceph-mgr-a-keyring")}}}))

	w.World.Step, w.World.Check = w.step, w.check
	w.World.Digest = func(context.Context) (string, error) { return w.summary(), nil }
	must(w.step(ctx))
	w.ok(w.check(ctx, kit.Effect{}))
	return w
}

// login is the controller's Login. It fails for keys of the refused type.
func (w *world) login(cfg conn.Config) (ceph.Commander, func()) {
	if cephx.TypeOf(cfg.Key) == w.refused {
		cfg.Key = ceph.Secret{}
	}
	w.proven.Insert(cfg.Key.Reveal())
	return w.Ceph.As(cfg.User, cfg.Key), func() {}
}

func (w *world) identity() identity.Identity {
	return must(w.Reader().Read(w.t.Context(), ns)).Identity
}

// putSecret writes a keyring Secret with the given app label, and returns its version.
func (w *world) putSecret(name, app, file string) string {
	s := &corev1.Secret{ObjectMeta: meta(name)}
	must(controllerutil.CreateOrUpdate(w.t.Context(), w.Client, s, func() error {
		s.Labels, s.Data = map[string]string{"app": app}, map[string][]byte{"keyring": []byte(file)}
		return nil
	}))
	return cephx.Version(s)
}

// putDeployment rolls out a Deployment with a version of its keyring Secret.
func (w *world) putDeployment(name, version string) {
	d := &appsv1.Deployment{ObjectMeta: meta(name)}
	must(controllerutil.CreateOrUpdate(w.t.Context(), w.Client, d, func() error {
		d.Spec.Template.Annotations = map[string]string{podspec.KeyAnnotation: version}
		return nil
	}))
	if !kube.RolledOut(d) {
		d.Status = appsv1.DeploymentStatus{ObservedGeneration: d.Generation, ReadyReplicas: 1}
		w.ok(w.Client.Status().Update(w.t.Context(), d))
	}
}

// step plays the daemons' controllers: it writes the keyring Secrets and restarts every daemon but the stuck one.
// It reports whether an object has changed.
func (w *world) step(ctx context.Context) (bool, error) {
	before := w.Store.Revision()
	w.Ceph.Tick(1)
	observed := must(w.Reader().DaemonKeys(ctx, childtest.Cluster(), ceph.Recently(w.Ceph)))
	key := map[string]string{}
	for _, e := range observed.Entities {
		key[e.Name] = e.Key.Reveal()
	}
	file := func(name string) string { return cephconf.Keyring(name, key[name]) }

	w.putSecret(identity.MonsKeyring, "", w.identity().MonsKeyringFile())
	w.putDeployment("rook-ceph-mon-a", observed.Rotation.MonKeyring)
	w.putSecret("rook-ceph-mgr-a-keyring", "", file("mgr.a"))
	version := w.putSecret(osdspec.KeyringName(w.osdUUID), osdspec.KeyringApp, file("osd.0")+file(cephconf.Lockbox(w.osdUUID)))
	if w.stuck != "osd.0" {
		w.putDeployment(osdspec.Name(0), version)
		w.running["osd.0"] = key["osd.0"]
	}
	if w.stuck != "mgr.a" {
		w.running["mgr.a"] = key["mgr.a"]
	}
	return w.Store.Revision() != before, w.check(ctx, kit.Effect{})
}

// check runs after every effect. It verifies that nobody is locked out and that daemons use only proven keys, and it
// updates the history.
func (w *world) check(ctx context.Context, _ kit.Effect) error {
	for name, key := range w.running {
		if !w.Ceph.Login(name, key) || !w.proven.Has(key) {
			return fmt.Errorf("%s runs with a revoked or unproven key", name)
		}
	}
	if id := w.identity(); !w.Ceph.Login(id.User, id.Key.Reveal()) {
		return errors.New("the operator is locked out")
	}

	users := auth.New(w.Ceph)
	for _, e := range append(must(users.List(ctx)), must(users.Get(ctx, monUser))) {
		w.history[e.Name] = w.history[e.Name].Clone().Insert(e.Key.Reveal())
	}
	return nil
}

// summary describes each user as name=generation/keys: the generation in status.cephx, and the number of keys that the
// user has had. So "mgr=0/1" is a key that was never rotated, and "mgr=5/2" one that was rotated once, to generation 5.
func (w *world) summary() (text string) {
	status := currentStatus(access.Cluster{Object: must(access.Active(w.t.Context(), w.Client, ns))})
	for _, row := range []struct {
		name, user string
		group      group
	}{
		{name: "admin", user: identity.AdminUser, group: admin},
		{name: "mon", user: monUser, group: mons},
		{name: "mgr", user: "mgr.a", group: mgrs},
		{name: "osd", user: "osd.0", group: osds},
		{name: "lockbox", user: cephconf.Lockbox(w.osdUUID), group: osds},
		{name: "crash", user: "client.crash", group: crashCollectors},
		{name: "bootstrap", user: "client.bootstrap-rgw", group: ungrouped},
		{name: "peer", user: peerUser, group: peers},
		{name: "foreign", user: "mds.foreign", group: ungrouped},
	} {
		text += fmt.Sprintf("%s=%d/%d ", row.name, status[row.group].KeyGeneration, len(w.history[row.user]))
	}
	return text
}

// expect checks that the summary contains want.
func (w *world) expect(want string) {
	w.t.Helper()
	if got := w.summary(); !strings.Contains(got, want) {
		w.t.Errorf("got %s, want %s", got, want)
	}
}

func generation(n uint32) cephv1.CephxConfig {
	return cephv1.CephxConfig{KeyRotationPolicy: cephv1.KeyGenerationCephxKeyRotationPolicy, KeyGeneration: n}
}

func edit(change func(*cephv1.CephCluster, *cephv1.ClusterCephxConfig)) kittest.Act {
	return childtest.Edit(childtest.Cluster(), func(cl *cephv1.CephCluster) { change(cl, &cl.Spec.Security.CephX) })
}

// rotate asks for generation n of the daemon keys.
func rotate(n uint32) kittest.Act {
	return edit(func(_ *cephv1.CephCluster, spec *cephv1.ClusterCephxConfig) { spec.Daemon = generation(n) })
}

// reports expects the condition CephxKeysRotated to have the reason, and the words in its message.
func reports(reason string, words ...string) kittest.Act {
	return childtest.Expect(childtest.Cluster(), names.ConditionCephxKeysRotated, reason, words...)
}

func do(f func()) kittest.Act {
	return kittest.Act{Name: "step", Do: func(context.Context, *kittest.World) error { f(); return nil }}
}
