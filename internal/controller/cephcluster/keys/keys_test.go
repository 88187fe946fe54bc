package keys

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/sets"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/budget"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/auth"
	"github.com/castellan-storage/castellan/internal/ceph/conn"
	cephmon "github.com/castellan-storage/castellan/internal/ceph/mon"
	"github.com/castellan-storage/castellan/internal/ceph/nvmegw"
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

// kittest.Run repeats the scenario with crashes of the operator. Every key that the operator owns must still change exactly once.
func TestEveryKeyRotatesOnce(t *testing.T) {
	var w *world
	verify := do(func() {
		w.expect("admin=5/2 mon=5/2 mgr=5/2 osd=5/2 lockbox=5/2 crash=5/2 bootstrap=0/2 peer=2/2 foreign=0/1")
		if w.Ceph.Key(probeUser) != "" || w.Ceph.StoredKey("osd.0") != w.Ceph.Key("osd.0") || w.identity().Mon.Reveal() != w.Ceph.Key(monUser) {
			w.t.Error("the probe user is left, or a copy of a key is stale")
		}
		const aesLength, aes256kLength = 40, 60
		if len(w.Ceph.Key(peerUser)) != aesLength || len(w.Ceph.Key("client.crash")) != aes256kLength {
			w.t.Error("peers must keep aes, and daemons get aes256k")
		}
	})
	verify.ReadOnly = true
	res := kittest.Run(t, kittest.Scenario{
		World: func(t testing.TB) *kittest.World { w = newWorld(t); return w.World }, Settle: 10 * time.Second,
		Acts: []kittest.Act{
			edit(func(_ *cephv1.CephCluster, spec *cephv1.ClusterCephxConfig) {
				spec.Daemon, spec.RBDMirrorPeer = generation(5), generation(2)
			}),
			reports(kit.ReasonSucceeded), verify,
		},
	})
	t.Logf("%d effects, %d crashes", len(res.Effects), res.Runs)
}

// A daemon that cannot restart keeps its key, and delays neither the others nor the next rotation.
func TestStuckDaemon(t *testing.T) {
	for stuck, want := range map[string]string{"mgr.a": "mgr=0/1 osd=3/3 lockbox=3/3", "osd.0": "mgr=3/3 osd=0/1 lockbox=0/1"} {
		w := newWorld(t)
		w.stuck = stuck

		w.Play(t,
			rotate(2),
			rotate(3),
			reports(ReasonRotating, stuck),
			do(func() {
				w.expect(want)
				w.stuck = ""
			}),
			reports(kit.ReasonSucceeded),
		)
		w.expect("admin=3/3 mon=3/3 mgr=3/3 osd=3/3 lockbox=3/3")
	}
}

// A replacement sets the do-not-reconcile label on its OSD. The rotation must name the replacement as the cause, because
// removing that label is no remedy.
func TestOSDInReplacement(t *testing.T) {
	w := newWorld(t)
	w.stuck = "osd.0"
	replace := childtest.Edit(&appsv1.Deployment{ObjectMeta: meta(osdspec.Name(0))}, func(d *appsv1.Deployment) {
		metav1.SetMetaDataLabel(&d.ObjectMeta, names.DoNotReconcileLabel, "true")
		metav1.SetMetaDataAnnotation(&d.ObjectMeta, names.ReplaceInProgressAnnotation, "true")
	})

	w.Play(t,
		replace,
		rotate(2),
		reports(ReasonHeld, "osd.0 is being replaced or removed"),
	)
}

// An NFS server gets its pending key only after the MDS has its new one, so that they do not restart together.
func TestNFSServersWaitForTheMDSs(t *testing.T) {
	const mds, server = "mds.myfs-a", "client.nfs-ganesha.my.a"
	w := newWorld(t)
	for user, secret := range map[string]string{mds: "rook-ceph-mds-myfs-a-keyring", server: "rook-ceph-nfs-my-a-keyring"} {
		w.ok(auth.Create(user, auth.Caps{"mon": "allow r"}, "aes").Do(t.Context(), w.Ceph))
		w.putSecret(secret, "", cephconf.Keyring(user, w.Ceph.Key(user)))
	}
	pending := func(user string) ceph.Secret { return must(auth.New(w.Ceph).Get(t.Context(), user)).PendingKey }

	w.Play(t, rotate(2), do(func() {
		if pending(mds).IsZero() || !pending(server).IsZero() {
			t.Error("only the MDS must have a new key")
		}
		w.putSecret("rook-ceph-mds-myfs-a-keyring", "", cephconf.Keyring(mds, pending(mds).Reveal()))
	}))
	if pending(server).IsZero() {
		t.Error("the NFS server has no new key")
	}
}

// If the rotation's ConfigMap is deleted halfway, the rotation begins again, and still finishes without a lockout.
func TestRotationMapIsDeleted(t *testing.T) {
	w := newWorld(t)
	w.stuck = "osd.0"
	deleted := childtest.Delete(&corev1.ConfigMap{ObjectMeta: meta(cephx.RotationRecord.Name())})

	w.Play(t,
		rotate(2),
		deleted,
		do(func() { w.stuck = "" }),
		deleted,
		reports(kit.ReasonSucceeded),
	)
	w.expect("admin=2/3 mon=2/2 mgr=2/3 osd=2/3")
}

// The operator cannot log in with aes256k keys. No key changes until the user asks for aes and the mons prefer it.
func TestRejectedKey(t *testing.T) {
	w := newWorld(t)
	w.refused = cephv1.CephxKeyTypeAES256K
	w.World.Step = func(ctx context.Context) (bool, error) { // the operator retries, so no further act would run
		if reports(ReasonRejected, "client.admin").Do(ctx, w.World) == nil {
			w.ok(edit(func(_ *cephv1.CephCluster, spec *cephv1.ClusterCephxConfig) { spec.Daemon.KeyType = "aes" }).Do(ctx, w.World))
		}
		return w.step(ctx)
	}

	w.Play(t,
		rotate(2),
		reports(ReasonRotating, "config"),
		do(func() {
			w.expect("admin=0/1 mon=0/1 mgr=0/1")
			w.ok(cephmon.SetCiphers(cephmon.PreferredCipher, "aes").Do(t.Context(), w.Ceph))
		}),
		reports(kit.ReasonSucceeded),
	)
	w.expect("admin=2/2 mon=2/2 mgr=2/2")
}

// While a mon is out of quorum, the rotation stops after the admin key.
func TestMonOutOfQuorum(t *testing.T) {
	w := newWorld(t)
	w.Ceph.StopMon("c")

	w.Play(t, rotate(2), reports(ReasonRotating, "mon.c"))
	w.expect("admin=2/2 mon=0/1 mgr=0/1")
}

// A new keyType for the peers takes effect only once their rotation is enabled, and changes no other key.
func TestPeerKeyType(t *testing.T) {
	w := newWorld(t)

	w.Play(t,
		edit(func(_ *cephv1.CephCluster, spec *cephv1.ClusterCephxConfig) { spec.RBDMirrorPeer.KeyType = "aes256k" }),
		do(func() { w.expect("peer=0/1") }),
		edit(func(_ *cephv1.CephCluster, spec *cephv1.ClusterCephxConfig) {
			spec.RBDMirrorPeer.KeyRotationPolicy = "KeyGeneration"
		}),
	)
	w.expect("crash=0/1 bootstrap=0/1 peer=1/2")
}

// Each case makes a rotation unsafe. The plan must wait with the case's key in its message, and must not begin the rotation.
func TestHolds(t *testing.T) {
	for want, change := range map[string]func(*cephv1.CephCluster){
		"needs Ceph 19.2.3": func(cl *cephv1.CephCluster) { cl.Status.CephVersion.Version = "19.2.2-0" },
		"paused":            func(cl *cephv1.CephCluster) { cl.Annotations = map[string]string{names.PauseRolloutAnnotation: "true"} },
		"allowedCiphers": func(cl *cephv1.CephCluster) {
			cl.Spec.Security.CephX.Daemon.KeyType, cl.Spec.Security.CephX.AllowedCiphers = "aes", []cephv1.CephxKeyType{"aes256k"}
		},
		"run Ceph 19.2.3": func(cl *cephv1.CephCluster) {
			cl.Status.CephVersion.Version = "19.2.3-0"
			cl.Status.CephStatus = &cephv1.CephStatus{Versions: &cephv1.CephDaemonsVersions{Mon: map[string]int{"ceph version 18.2.7": 1}}}
		},
		"all daemons run": func(cl *cephv1.CephCluster) {
			cl.Status.CephStatus = &cephv1.CephStatus{Versions: &cephv1.CephDaemonsVersions{Overall: map[string]int{"ceph version 19.2.3 (abc) squid (stable)": 1}}}
		},
	} {
		c, cl := &Controller{Reader: newWorld(t).Reader()}, childtest.Cluster()
		cl.UID, cl.Spec.Security.CephX.Daemon = "uid", generation(2)
		change(cl)
		got := c.Plan(cl, must(c.Observe(kit.WithRequest(t.Context(), kit.Request{}), cl))).String()
		if !strings.Contains(got, want) || strings.Contains(got, cephx.RotationRecord.Name()) {
			t.Errorf("want a wait with %q, got %s", want, got)
		}
	}
}

// The spec asks for generation 4, and the status has none yet.
func TestFirstGeneration(t *testing.T) {
	for _, c := range []struct {
		bootstrappedFor    types.UID
		observedGeneration int64
		want               uint32
	}{
		{bootstrappedFor: "uid", observedGeneration: 0, want: 4}, // a new cluster
		{bootstrappedFor: "uid", observedGeneration: 1, want: 1}, // a cluster that has been reconciled before
		{bootstrappedFor: "", observedGeneration: 0, want: 0},    // an adopted cluster, with keys of unknown origin
	} {
		cl := childtest.Cluster()
		cl.UID, cl.Status.ObservedGeneration, cl.Spec.Security.CephX.Daemon = "uid", c.observedGeneration, generation(4)
		if got := currentStatus(access.Cluster{Object: cl, BootstrappedFor: c.bootstrappedFor})[osds]; got.KeyGeneration != c.want {
			t.Errorf("%+v: generation %d, want %d", c, got.KeyGeneration, c.want)
		}
	}
}

func (w *world) runPod(name, app, secret string) *corev1.Pod {
	pod := &corev1.Pod{ObjectMeta: meta(name), Spec: corev1.PodSpec{Volumes: []corev1.Volume{podspec.KeyringVolume(secret)}}}
	pod.Labels = map[string]string{"app": app}
	w.ok(w.Client.Create(w.t.Context(), pod))
	pod.Status.Phase = corev1.PodRunning
	w.ok(w.Client.Status().Update(w.t.Context(), pod))
	return pod
}

// The admin key is kept while a gateway of Rook's mounts it, and while an attached volume uses a copy of it.
func TestAdminKeyInUse(t *testing.T) {
	w := newWorld(t)
	gateway := w.runPod("rooks-gateway", "rook-ceph-nvmeof", identity.AdminKeyring)
	pv := &corev1.PersistentVolume{ObjectMeta: metav1.ObjectMeta{Name: "static"}}
	pv.Spec.CSI = &corev1.CSIPersistentVolumeSource{Driver: "cephfs.csi.ceph.com", NodeStageSecretRef: &corev1.SecretReference{Namespace: ns, Name: "copy"}}
	attachment := &storagev1.VolumeAttachment{ObjectMeta: pv.ObjectMeta}
	attachment.Spec.NodeName, attachment.Spec.Source.PersistentVolumeName = "node1", &pv.Name
	secret := &corev1.Secret{ObjectMeta: meta("copy"), Data: map[string][]byte{"userKey": []byte(w.identity().Key.Reveal())}}

	w.Play(t,
		childtest.Create(pv),
		childtest.Create(attachment),
		childtest.Create(secret),
		rotate(2),
		reports(ReasonHeld, gateway.Name),
		childtest.Delete(gateway),
		reports(ReasonHeld, "static on node1"),
		do(func() { w.expect("admin=0/1 mon=0/1") }),
		childtest.Delete(attachment),
		reports(kit.ReasonSucceeded),
	)
}

// registerGateway puts a gateway into the group of a CephNVMeOFGateway.
func (w *world) registerGateway(name, state string) {
	gw := &cephv1.CephNVMeOFGateway{ObjectMeta: meta("gw"), Spec: cephv1.NVMeOFGatewaySpec{Group: "g"}}
	w.ok(client.IgnoreAlreadyExists(w.Client.Create(w.t.Context(), gw)))
	w.ok(nvmegw.Group{Pool: cephv1.NVMeOFPoolName, Name: "g"}.Register(name).Do(w.t.Context(), w.Ceph))
	w.Ceph.NVMeBeacon(name, cephtest.NVMeGateway{State: state})
}

// The gateway that serves nothing gets its key first, and the other once that one is AVAILABLE.
func TestUnavailableGatewayLosesItsKeyFirst(t *testing.T) {
	w, running := newWorld(t), map[string]string{}
	const serving, idle = "rook-ceph-nvmeof-gw-a", "rook-ceph-nvmeof-gw-b"
	restart := func(name string) {
		running[name] = w.Ceph.Key(gatewayPrefix + name)
		w.putDeployment(name, w.putSecret(name+"-keyring", "", cephconf.Keyring(gatewayPrefix+name, running[name])))
	}
	for name, state := range map[string]string{serving: nvmegw.Available, idle: nvmegw.Unavailable} {
		w.ok(auth.Create(gatewayPrefix+name, auth.Caps{"mon": "allow r"}, "aes").Do(t.Context(), w.Ceph))
		restart(name)
		w.registerGateway(name, state)
	}
	const keyValid, keyRevoked = true, false
	expect := func(name string, want bool) kittest.Act {
		return do(func() {
			if w.Ceph.Login(gatewayPrefix+name, running[name]) != want {
				t.Errorf("the key of %s is valid: %t, want %t", name, !want, want)
			}
		})
	}

	w.Play(t,
		rotate(2),
		expect(idle, keyRevoked),
		do(func() { restart(idle) }),
		expect(serving, keyValid),
		reports(budget.ReasonLastPath, "no other gateway is AVAILABLE"),
		do(func() { w.registerGateway(idle, nvmegw.Available) }),
		expect(serving, keyRevoked),
	)
}

// Of two AVAILABLE gateways, the second keeps its key until the first has restarted with its new one.
func TestGatewaysLoseTheirKeysInTurn(t *testing.T) {
	w, running := newWorld(t), map[string]string{}
	const first, second = "rook-ceph-nvmeof-gw-a", "rook-ceph-nvmeof-gw-b"
	restart := func(name string) {
		running[name] = w.Ceph.Key(gatewayPrefix + name)
		w.putDeployment(name, w.putSecret(name+"-keyring", "", cephconf.Keyring(gatewayPrefix+name, running[name])))
	}
	for _, name := range []string{first, second} {
		w.ok(auth.Create(gatewayPrefix+name, auth.Caps{"mon": "allow r"}, "aes").Do(t.Context(), w.Ceph))
		restart(name)
		w.registerGateway(name, nvmegw.Available)
	}
	turn := func(revoked, serving string) kittest.Act {
		return do(func() {
			if w.Ceph.Login(gatewayPrefix+revoked, running[revoked]) || !w.Ceph.Login(gatewayPrefix+serving, running[serving]) {
				t.Errorf("want only the key of %s revoked", revoked)
			}
			restart(revoked)
		})
	}

	w.Play(t,
		rotate(2),
		turn(first, second),
		turn(second, first),
		reports(kit.ReasonSucceeded),
	)
}

// A restored backup brings the old key of the mons back into the identity Secret. The operator must correct the Secret.
func TestRestoredMonKeyIsReplaced(t *testing.T) {
	w := newWorld(t)
	old := w.identity().Data()["mon-secret"]

	w.Play(t, rotate(2), childtest.Edit(&corev1.Secret{ObjectMeta: meta(identity.Secret)}, func(s *corev1.Secret) { s.Data["mon-secret"] = old }))
	w.expect("mon=2/2")
	if w.identity().Mon.Reveal() != w.Ceph.Key(monUser) {
		t.Error("new mons would start with the revoked key")
	}
}

// A daemon that is still Rook's holds the rotation until it is adopted. A Deployment that is no daemon does not.
func TestUnadoptedDaemon(t *testing.T) {
	w := newWorld(t)
	mds, toolbox := &appsv1.Deployment{ObjectMeta: meta("rook-ceph-mds-myfs-a")}, &appsv1.Deployment{ObjectMeta: meta("rook-ceph-tools")}
	mds.Labels, toolbox.Labels = map[string]string{"rook_cluster": ns, "ceph_daemon_id": "myfs-a"}, map[string]string{"rook_cluster": ns}

	w.Play(t,
		childtest.Create(mds),
		childtest.Create(toolbox),
		rotate(2),
		reports(ReasonHeld, mds.Name),
		do(func() { w.expect("admin=0/1 mon=0/1 mgr=0/1") }),
		childtest.Edit(mds, func(d *appsv1.Deployment) { d.Labels[names.OwnedLabel] = "true" }),
		reports(kit.ReasonSucceeded),
	)
	w.expect("admin=2/2 mon=2/2 mgr=2/2")
}

// After a restore from before the first rotation, a Secret holds a revoked key, and `mons recover-keys` leaves an empty
// record. That record must make the operator repair the Secret, without rotating any key.
func TestRestoredSecretIsRepaired(t *testing.T) {
	w := newWorld(t)
	w.ok(auth.Rotate("client.crash", "aes").Do(t.Context(), w.Ceph))
	emptyRecord := &corev1.ConfigMap{ObjectMeta: meta(cephx.RotationRecord.Name()), Data: cephx.RotationRecord.Data(cephx.Rotation{})}

	w.Play(t, childtest.Create(emptyRecord), reports(kit.ReasonSucceeded))
	secret := must(kube.Lookup[corev1.Secret](t.Context(), w.Client, kit.Key{Namespace: ns, Name: nodespec.CrashSecret}))
	w.expect("admin=0/1 mon=0/1 mgr=0/1")
	if !secretHasKey(secret, "client.crash", ceph.NewSecret(w.Ceph.Key("client.crash"))) {
		t.Error("the crash collectors keep a revoked key")
	}
}
