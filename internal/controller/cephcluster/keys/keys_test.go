package keys

import (
	"context"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/budget"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/auth"
	cephmon "github.com/castellan-storage/castellan/internal/ceph/mon"
	"github.com/castellan-storage/castellan/internal/ceph/nvmegw"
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
		reports(ReasonRotating, "the mons to create and accept aes keys"),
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
	pv := &corev1.PersistentVolume{Name: "static"}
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
