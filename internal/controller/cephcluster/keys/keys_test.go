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
	t    testing.TB
	uuid string
	// running holds the key that each daemon has started with. stuck is one that does not restart.
	running map[string]string
	stuck   string
	// refused is a key type that the operator cannot log in with.
	refused cephv1.CephxKeyType
	proven  sets.Set[string]
	// history holds all keys that each user has had.
	history map[string]sets.Set[string]
}

// withoutPods is a cache that is as useless for finding a Secret's pods as the operator's.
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

func newWorld(t testing.TB) *world {
	w, ctx := &world{t: t, running: map[string]string{}, proven: sets.New[string](), history: map[string]sets.Set[string]{}}, t.Context()
	w.Fixture = childtest.New(t, func(r access.Reader) kit.Definition {
		r.Cache = withoutPods{r.Cache}
		r.Dial = func(_ string, cfg conn.Config) ceph.Commander { return w.Ceph.As(cfg.User, cfg.Key) }
		return kit.Define(&Controller{Reader: r, Login: w.login}, Options())
	})
	w.Ceph = cephtest.Healthy(t, 1, 1, cephtest.StrictReads())
	w.uuid = must(cephosd.New(w.Ceph).Dump(ctx)).OSDs[0].UUID
	w.ok(auth.Import(ceph.NewSecret(w.identity().MonsKeyringFile())).Do(ctx, w.Ceph))
	w.ok(cephmon.SetCiphers(cephmon.AllowedCiphers, "aes", "aes256k").Do(ctx, w.Ceph))
	for _, name := range []string{"mgr.a", "client.crash", cephconf.Lockbox(w.uuid), peerUser, "mds.foreign"} {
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

func (w *world) putSecret(name, app, file string) string {
	s := &corev1.Secret{ObjectMeta: meta(name)}
	must(controllerutil.CreateOrUpdate(w.t.Context(), w.Client, s, func() error {
		s.Labels, s.Data = map[string]string{"app": app}, map[string][]byte{"keyring": []byte(file)}
		return nil
	}))
	return cephx.Version(s)
}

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

func (w *world) step(ctx context.Context) (bool, error) {
	before := w.Store.Revision()
	w.Ceph.Tick(1)
	observed, key := must(w.Reader().DaemonKeys(ctx, childtest.Cluster(), ceph.Recently(w.Ceph))), map[string]string{}
	for _, e := range observed.Entities {
		key[e.Name] = e.Key.Reveal()
	}
	file := func(name string) string { return cephconf.Keyring(name, key[name]) }
	w.putSecret(identity.MonsKeyring, "", w.identity().MonsKeyringFile())
	w.putDeployment("rook-ceph-mon-a", observed.Rotation.MonKeyring)
	w.putSecret("rook-ceph-mgr-a-keyring", "", file("mgr.a"))
	if version := w.putSecret(osdspec.KeyringName(w.uuid), osdspec.KeyringApp, file("osd.0")+file(cephconf.Lockbox(w.uuid))); w.stuck != "osd.0" {
		w.putDeployment(osdspec.Name(0), version)
		w.running["osd.0"] = key["osd.0"]
	}
	if w.stuck != "mgr.a" {
		w.running["mgr.a"] = key["mgr.a"]
	}
	return w.Store.Revision() != before, w.check(ctx, kit.Effect{})
}

// check holds after every effect: nobody is locked out, and daemons use only proven keys.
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

// summary gives the generation in the status and the number of keys so far, for each group.
func (w *world) summary() (text string) {
	status := currentStatus(access.Cluster{Object: must(access.Active(w.t.Context(), w.Client, ns))})
	for _, row := range []struct {
		name, user string
		group      group
	}{
		{"admin", identity.AdminUser, admin}, {"mon", monUser, mons}, {"mgr", "mgr.a", mgrs}, {"osd", "osd.0", osds}, {"lockbox", cephconf.Lockbox(w.uuid), osds},
		{"crash", "client.crash", crashCollectors}, {"bootstrap", "client.bootstrap-rgw", ungrouped}, {"peer", peerUser, peers}, {"foreign", "mds.foreign", ungrouped},
	} {
		text += fmt.Sprintf("%s=%d/%d ", row.name, status[row.group].KeyGeneration, len(w.history[row.user]))
	}
	return text
}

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

func rotate(n uint32) kittest.Act {
	return edit(func(_ *cephv1.CephCluster, x *cephv1.ClusterCephxConfig) { x.Daemon = generation(n) })
}

func reports(reason string, words ...string) kittest.Act {
	return childtest.Expect(childtest.Cluster(), names.ConditionCephxKeysRotated, reason, words...)
}

func do(f func()) kittest.Act {
	return kittest.Act{Name: "step", Do: func(context.Context, *kittest.World) error { f(); return nil }}
}

func TestEveryKeyRotatesOnce(t *testing.T) {
	var w *world
	verify := do(func() {
		w.expect("admin=5/2 mon=5/2 mgr=5/2 osd=5/2 lockbox=5/2 crash=5/2 bootstrap=0/2 peer=2/2 foreign=0/1")
		if w.Ceph.Key(probeUser) != "" || w.Ceph.StoredKey("osd.0") != w.Ceph.Key("osd.0") || w.identity().Mon.Reveal() != w.Ceph.Key(monUser) {
			w.t.Error("the probe user is left, or a copy of a key is stale")
		}
		if len(w.Ceph.Key(peerUser)) != 40 || len(w.Ceph.Key("client.crash")) != 60 {
			w.t.Error("peers must keep aes, and daemons get aes256k")
		}
	})
	verify.ReadOnly = true
	res := kittest.Run(t, kittest.Scenario{
		World: func(t testing.TB) *kittest.World { w = newWorld(t); return w.World }, Settle: 10 * time.Second,
		Acts: []kittest.Act{
			edit(func(_ *cephv1.CephCluster, x *cephv1.ClusterCephxConfig) {
				x.Daemon, x.RBDMirrorPeer = generation(5), generation(2)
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
		w.Play(t, rotate(2), rotate(3), reports(ReasonRotating, stuck), do(func() { w.expect(want); w.stuck = "" }), reports(kit.ReasonSucceeded))
		w.expect("admin=3/3 mon=3/3 mgr=3/3 osd=3/3 lockbox=3/3")
	}
}

// A replacement sets the label that excludes its OSD, so removing that label is no remedy.
func TestOSDInReplacement(t *testing.T) {
	w := newWorld(t)
	w.stuck = "osd.0"
	replace := childtest.Edit(&appsv1.Deployment{ObjectMeta: meta(osdspec.Name(0))}, func(d *appsv1.Deployment) {
		metav1.SetMetaDataLabel(&d.ObjectMeta, names.DoNotReconcileLabel, "true")
		metav1.SetMetaDataAnnotation(&d.ObjectMeta, names.ReplaceInProgressAnnotation, "true")
	})

	w.Play(t, replace, rotate(2), reports(ReasonHeld, "osd.0 is being replaced or removed"))
}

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

func TestRotationMapIsDeleted(t *testing.T) {
	w := newWorld(t)
	w.stuck = "osd.0"
	deleted := childtest.Delete(&corev1.ConfigMap{ObjectMeta: meta(cephx.RotationRecord.Name())})
	w.Play(t, rotate(2), deleted, do(func() { w.stuck = "" }), deleted, reports(kit.ReasonSucceeded))
	w.expect("admin=2/3 mon=2/2 mgr=2/3 osd=2/3")
}

func TestRejectedKey(t *testing.T) {
	w := newWorld(t)
	w.refused = cephv1.CephxKeyTypeAES256K
	w.World.Step = func(ctx context.Context) (bool, error) { // the operator retries, so no further act would run
		if reports(ReasonRejected, "client.admin").Do(ctx, w.World) == nil {
			w.ok(edit(func(_ *cephv1.CephCluster, x *cephv1.ClusterCephxConfig) { x.Daemon.KeyType = "aes" }).Do(ctx, w.World))
		}
		return w.step(ctx)
	}
	w.Play(t, rotate(2), reports(ReasonRotating, "config"),
		do(func() {
			w.expect("admin=0/1 mon=0/1 mgr=0/1")
			w.ok(cephmon.SetCiphers(cephmon.PreferredCipher, "aes").Do(t.Context(), w.Ceph))
		}), reports(kit.ReasonSucceeded))
	w.expect("admin=2/2 mon=2/2 mgr=2/2")
}

func TestMonOutOfQuorum(t *testing.T) {
	w := newWorld(t)
	w.Ceph.StopMon("c")
	w.Play(t, rotate(2), reports(ReasonRotating, "mon.c"))
	w.expect("admin=2/2 mon=0/1 mgr=0/1")
}

func TestPeerKeyType(t *testing.T) {
	w := newWorld(t)
	w.Play(t, edit(func(_ *cephv1.CephCluster, x *cephv1.ClusterCephxConfig) { x.RBDMirrorPeer.KeyType = "aes256k" }), do(func() { w.expect("peer=0/1") }),
		edit(func(_ *cephv1.CephCluster, x *cephv1.ClusterCephxConfig) {
			x.RBDMirrorPeer.KeyRotationPolicy = "KeyGeneration"
		}))
	w.expect("crash=0/1 bootstrap=0/1 peer=1/2")
}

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

func TestFirstGeneration(t *testing.T) {
	for _, c := range []struct {
		bootstrappedFor types.UID
		observed        int64
		want            uint32
	}{{"uid", 0, 4}, {"uid", 1, 1}, {"", 0, 0}} {
		cl := childtest.Cluster()
		cl.UID, cl.Status.ObservedGeneration, cl.Spec.Security.CephX.Daemon = "uid", c.observed, generation(4)
		if got := currentStatus(access.Cluster{Object: cl, BootstrappedFor: c.bootstrappedFor})[osds]; got.KeyGeneration != c.want {
			t.Errorf("%+v: got %+v", c, got)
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

func TestAdminKeyInUse(t *testing.T) {
	w := newWorld(t)
	gateway := w.runPod("rooks-gateway", "rook-ceph-nvmeof", identity.AdminKeyring)
	pv := &corev1.PersistentVolume{ObjectMeta: metav1.ObjectMeta{Name: "static"}}
	pv.Spec.CSI = &corev1.CSIPersistentVolumeSource{Driver: "cephfs.csi.ceph.com", NodeStageSecretRef: &corev1.SecretReference{Namespace: ns, Name: "copy"}}
	attachment := &storagev1.VolumeAttachment{ObjectMeta: pv.ObjectMeta}
	attachment.Spec.NodeName, attachment.Spec.Source.PersistentVolumeName = "node1", &pv.Name
	secret := &corev1.Secret{ObjectMeta: meta("copy"), Data: map[string][]byte{"userKey": []byte(w.identity().Key.Reveal())}}
	w.Play(t, childtest.Create(pv), childtest.Create(attachment), childtest.Create(secret), rotate(2), reports(ReasonHeld, gateway.Name),
		childtest.Delete(gateway), reports(ReasonHeld, "static on node1"), do(func() { w.expect("admin=0/1 mon=0/1") }),
		childtest.Delete(attachment), reports(kit.ReasonSucceeded))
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
	const a, b = "rook-ceph-nvmeof-gw-a", "rook-ceph-nvmeof-gw-b"
	restart := func(name string) {
		running[name] = w.Ceph.Key(gatewayPrefix + name)
		w.putDeployment(name, w.putSecret(name+"-keyring", "", cephconf.Keyring(gatewayPrefix+name, running[name])))
	}
	for name, state := range map[string]string{a: nvmegw.Available, b: nvmegw.Unavailable} {
		w.ok(auth.Create(gatewayPrefix+name, auth.Caps{"mon": "allow r"}, "aes").Do(t.Context(), w.Ceph))
		restart(name)
		w.registerGateway(name, state)
	}
	valid := func(name string, want bool) kittest.Act {
		return do(func() {
			if w.Ceph.Login(gatewayPrefix+name, running[name]) != want {
				t.Errorf("the key of %s is valid: %v", name, !want)
			}
		})
	}
	w.Play(t, rotate(2), valid(b, false), do(func() { restart(b) }), valid(a, true), reports(budget.ReasonLastPath, "no other gateway is AVAILABLE"),
		do(func() { w.registerGateway(b, nvmegw.Available) }), valid(a, false))
}

func TestGatewaysLoseTheirKeysInTurn(t *testing.T) {
	w, running := newWorld(t), map[string]string{}
	const a, b = "rook-ceph-nvmeof-gw-a", "rook-ceph-nvmeof-gw-b"
	restart := func(name string) {
		running[name] = w.Ceph.Key(gatewayPrefix + name)
		w.putDeployment(name, w.putSecret(name+"-keyring", "", cephconf.Keyring(gatewayPrefix+name, running[name])))
	}
	for _, name := range []string{a, b} {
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
	w.Play(t, rotate(2), turn(a, b), turn(b, a), reports(kit.ReasonSucceeded))
}

func TestRestoredMonKeyIsReplaced(t *testing.T) {
	w := newWorld(t)
	old := w.identity().Data()["mon-secret"]
	w.Play(t, rotate(2), childtest.Edit(&corev1.Secret{ObjectMeta: meta(identity.Secret)}, func(s *corev1.Secret) { s.Data["mon-secret"] = old }))
	if w.expect("mon=2/2"); w.identity().Mon.Reveal() != w.Ceph.Key(monUser) {
		t.Error("new mons would start with the revoked key")
	}
}

func TestUnadoptedDaemon(t *testing.T) {
	w := newWorld(t)
	mds, toolbox := &appsv1.Deployment{ObjectMeta: meta("rook-ceph-mds-myfs-a")}, &appsv1.Deployment{ObjectMeta: meta("rook-ceph-tools")}
	mds.Labels, toolbox.Labels = map[string]string{"rook_cluster": ns, "ceph_daemon_id": "myfs-a"}, map[string]string{"rook_cluster": ns}
	w.Play(t, childtest.Create(mds), childtest.Create(toolbox), rotate(2), reports(ReasonHeld, mds.Name), do(func() { w.expect("admin=0/1 mon=0/1 mgr=0/1") }),
		childtest.Edit(mds, func(d *appsv1.Deployment) { d.Labels[names.OwnedLabel] = "true" }), reports(kit.ReasonSucceeded))
	w.expect("admin=2/2 mon=2/2 mgr=2/2")
}

// After a restore from before the first rotation, `mons recover-keys` leaves an empty record.
func TestRestoredSecretIsRepaired(t *testing.T) {
	w := newWorld(t)
	w.ok(auth.Rotate("client.crash", "aes").Do(t.Context(), w.Ceph))
	emptyRecord := &corev1.ConfigMap{ObjectMeta: meta(cephx.RotationRecord.Name()), Data: cephx.RotationRecord.Data(cephx.Rotation{})}
	w.Play(t, childtest.Create(emptyRecord), reports(kit.ReasonSucceeded))
	secret := must(kube.Lookup[corev1.Secret](t.Context(), w.Client, kit.Key{Namespace: ns, Name: nodespec.CrashSecret}))
	if w.expect("admin=0/1 mon=0/1 mgr=0/1"); !secretHasKey(secret, "client.crash", ceph.NewSecret(w.Ceph.Key("client.crash"))) {
		t.Error("the crash collectors keep a revoked key")
	}
}
