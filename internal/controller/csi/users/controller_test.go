package users

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	"github.com/castellan-storage/castellan/internal/ceph/auth"
	"github.com/castellan-storage/castellan/internal/cluster/identity"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/testing/cephtest"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
	"github.com/castellan-storage/castellan/internal/testing/statustest"
)

// The full lifecycle, with a crash at every effect: user creation, mon changes, mount options, two
// rotations, manually changed caps, and a switch to externally managed users.
func TestLifecycle(t *testing.T) {
	var f *fixture
	res := kittest.Run(t, kittest.Scenario{
		World: func(t testing.TB) *kittest.World {
			f = newFixture(t, clusterNS)
			return f.world(clusterNS)
		},
		Acts: []kittest.Act{
			{Name: "first reconcile", Do: func(context.Context, *kittest.World) error { return nil }},
			{Name: "a mon moves", Do: func(ctx context.Context, w *kittest.World) error {
				cm := &corev1.ConfigMap{}
				if err := w.Env.Client.Get(ctx, types.NamespacedName{Namespace: clusterNS, Name: "rook-ceph-mon-endpoints"}, cm); err != nil {
					return err
				}
				cm.Data["data"] = "d=10.0.0.4:6789,b=10.0.0.2:6789,a=10.0.0.1:6789"
				cm.Data["maxMonId"] = "3"
				return w.Env.Client.Update(ctx, cm)
			}},
			{Name: "settings", Do: func(ctx context.Context, w *kittest.World) error {
				mirror := &cephv1.CephRBDMirror{Name: "m", Namespace: clusterNS, Spec: cephv1.RBDMirroringSpec{Count: 2}}
				if err := w.Env.Client.Create(ctx, mirror); err != nil {
					return err
				}
				return f.editCluster(ctx, clusterNS, func(cl *cephv1.CephCluster) {
					cl.Spec.CSI.CephFS.KernelMountOptions = "noatime,recover_session=clean"
					cl.Spec.CSI.ReadAffinity.Enabled = true
				})
			}},
			{Name: "rotate", Do: func(ctx context.Context, _ *kittest.World) error {
				return f.editCluster(ctx, clusterNS, func(cl *cephv1.CephCluster) {
					cl.Spec.Security.CephX.CSI = rotation{generation: 3, keepPrior: 1}.enabled()
				})
			}},
			{Name: "rotate again", Do: func(ctx context.Context, _ *kittest.World) error {
				return f.editCluster(ctx, clusterNS, func(cl *cephv1.CephCluster) { cl.Spec.Security.CephX.CSI.KeyGeneration = 4 })
			}},
			{Name: "caps by hand", Do: func(ctx context.Context, _ *kittest.World) error {
				return auth.SetCaps("client.csi-rbd-node.4", auth.Caps{"mon": "allow *"}).Do(ctx, f.ceph)
			}},
			{Name: "skipUserCreation is set", Do: func(ctx context.Context, _ *kittest.World) error {
				return f.editCluster(ctx, clusterNS, func(cl *cephv1.CephCluster) { cl.Spec.CSI.SkipUserCreation = true })
			}},
		},
		Settle: 20 * time.Minute, // longer than the controller's own interval
	})

	t.Logf("%d effects, %d runs", len(res.Effects), res.Runs)
	if len(res.Effects) < 20 {
		t.Errorf("the scenario has %d effects, want at least 20", len(res.Effects))
	}
}

// settle runs the controller alone until nothing happens.
func (f *fixture) settle(ns string) *cephv1.CephCluster {
	f.t.Helper()
	world := f.world(ns)
	world.Digest = nil
	scenario := kittest.Scenario{
		World: func(testing.TB) *kittest.World { return world },
		Acts:  []kittest.Act{{Name: "settle", Do: func(context.Context, *kittest.World) error { return nil }}},
	}
	if _, err := kittest.Play(f.t, scenario, 0, kittest.Before); err != nil {
		f.t.Fatal(err)
	}

	cl := &cephv1.CephCluster{}
	if err := f.store.Client().Get(context.Background(), types.NamespacedName{Namespace: ns, Name: "main"}, cl); err != nil {
		f.t.Fatal(err)
	}
	return cl
}

func pretty(t *testing.T, v any) string {
	t.Helper()
	raw, err := json.MarshalIndent(v, "", " ")
	if err != nil {
		t.Fatal(err)
	}
	return string(raw)
}

// The CephConnection and ClientProfile follow the CephCluster's spec. They have it as their owner only if it is in the
// operator's namespace.
func TestObjects(t *testing.T) {
	for name, tt := range map[string]struct {
		ns     string
		change func(*cephv1.CephCluster)
		// connection and profile are the expected specs, as JSON.
		connection string
		profile    string
	}{
		"msgr2, another namespace": {
			ns: clusterNS,
			change: func(cl *cephv1.CephCluster) {
				cl.Spec.Network.Connections = &cephv1.ConnectionsSpec{RequireMsgr2: true}
			},
			connection: `{"monitors":["10.0.0.1:3300","10.0.0.2:3300","10.0.0.3:3300"],"kernelMountOptions":{"ms_mode":"prefer-crc"}}`,
			profile: `{"cephConnectionRef":{"name":"storage"},` +
				`"cephFs":{"kernelMountOptions":{"ms_mode":"prefer-crc"},` +
				`"cephCsiSecrets":{"controllerPublishSecret":{"name":"rook-csi-cephfs-provisioner","namespace":"storage"},"nodePublishSecret":{}}},` +
				`"rbd":{"cephCsiSecrets":{"controllerPublishSecret":{"name":"rook-csi-rbd-provisioner","namespace":"storage"},` +
				`"nodePublishSecret":{"name":"rook-csi-rbd-node","namespace":"storage"}}}}`,
		},
		"defaults": {
			ns:         operatorNS,
			change:     func(*cephv1.CephCluster) {},
			connection: `{"monitors":["10.0.0.1:6789","10.0.0.2:6789","10.0.0.3:6789"]}`,
			profile: `{"cephConnectionRef":{"name":"operators"},` +
				`"cephFs":{"cephCsiSecrets":{"controllerPublishSecret":{"name":"rook-csi-cephfs-provisioner","namespace":"operators"},` +
				`"nodePublishSecret":{}}},` +
				`"rbd":{"cephCsiSecrets":{"controllerPublishSecret":{"name":"rook-csi-rbd-provisioner","namespace":"operators"},` +
				`"nodePublishSecret":{"name":"rook-csi-rbd-node","namespace":"operators"}}}}`,
		},
		"encrypted, read affinity": {
			ns: operatorNS,
			change: func(cl *cephv1.CephCluster) {
				cl.Spec.Network.Connections = &cephv1.ConnectionsSpec{Encryption: &cephv1.EncryptionSpec{Enabled: true}}
				cl.Spec.CSI.ReadAffinity = cephv1.ReadAffinitySpec{Enabled: true, CrushLocationLabels: []string{"topology.kubernetes.io/zone"}}
				cl.Spec.CSI.CephFS = cephv1.CSICephFSSpec{KernelMountOptions: "ms_mode=crc, noatime", FuseMountOptions: "debug"}
			},
			connection: `{"monitors":["10.0.0.1:3300","10.0.0.2:3300","10.0.0.3:3300"],"readAffinity":{"crushLocationLabels":["topology.kubernetes.io/zone"]},` +
				`"kernelMountOptions":{"ms_mode":"secure","noatime":""},"fuseMountOptions":{"debug":""}}`,
			profile: `{"cephConnectionRef":{"name":"operators"},` +
				`"cephFs":{"kernelMountOptions":{"ms_mode":"secure","noatime":""},"fuseMountOptions":{"debug":""},` +
				`"cephCsiSecrets":{"controllerPublishSecret":{"name":"rook-csi-cephfs-provisioner","namespace":"operators"},` +
				`"nodePublishSecret":{}}},` +
				`"rbd":{"cephCsiSecrets":{"controllerPublishSecret":{"name":"rook-csi-rbd-provisioner","namespace":"operators"},` +
				`"nodePublishSecret":{"name":"rook-csi-rbd-node","namespace":"operators"}}}}`,
		},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t, tt.ns, tt.change)
			cl := f.settle(tt.ns)

			conn := &csiv1.CephConnection{}
			profile := &csiv1.ClientProfile{}
			key := types.NamespacedName{Namespace: operatorNS, Name: tt.ns}
			for _, obj := range []client.Object{conn, profile} {
				if err := f.store.Client().Get(t.Context(), key, obj); err != nil {
					t.Fatal(err)
				}
				owned := len(obj.GetOwnerReferences()) == 1 && obj.GetOwnerReferences()[0].UID == cl.UID && obj.GetOwnerReferences()[0].Controller == nil
				if owned != (tt.ns == operatorNS) {
					t.Errorf("%T has the owners %v, want the CephCluster, not as a controller, exactly if it is in the same namespace",
						obj, obj.GetOwnerReferences())
				}
			}
			if d := cmp.Diff(tt.connection, compact(t, conn.Spec)); d != "" {
				t.Errorf("the CephConnection (-want +got):\n%s", d)
			}
			if d := cmp.Diff(tt.profile, compact(t, profile.Spec)); d != "" {
				t.Errorf("the ClientProfile (-want +got):\n%s", d)
			}

			if c := cephv1.FindCondition(cl.Status.Conditions, names.ConditionCSIConnected); c != nil {
				t.Errorf("the cluster has the condition %v, want none", c)
			}
			if got := cl.Status.Cephx.CSI; got == nil || got.KeyGeneration != 1 || got.KeyType != "aes" || got.KeyCephVersion != "20.2.4-0" {
				t.Errorf("status.cephx.csi is %s, want generation 1 of type aes from Ceph 20.2.4-0", pretty(t, got))
			}
		})
	}
}

func compact(t *testing.T, v any) string {
	t.Helper()
	raw, err := json.Marshal(v)
	if err != nil {
		t.Fatal(err)
	}
	return string(raw)
}

// Missing csi.ceph.io CRDs do not block: users and Secrets are created and status.components.csi is True. The
// connection and profile follow once the CRDs are installed.
func TestMissingCRDs(t *testing.T) {
	for _, kind := range []string{"CephConnection", "ClientProfile"} {
		t.Run(kind, func(t *testing.T) {
			f := newFixture(t, operatorNS)
			f.missing[kind] = true
			cl := f.settle(operatorNS)

			connected := cephv1.FindCondition(cl.Status.Conditions, names.ConditionCSIConnected)
			if connected == nil || connected.Status != "False" || connected.Reason != ReasonCRDsMissing || !strings.Contains(connected.Message, kind) {
				t.Errorf("the condition is %v, want False with the reason %s and the kind %s", connected, ReasonCRDsMissing, kind)
			}
			if c := statustest.Find(cl, "csi"); c == nil || c.Status != "True" {
				t.Errorf("status.components.csi is %v, want True", c)
			}
			if strings.Count(f.users(), "\n") != 4 {
				t.Errorf("want four users, got:\n%s", f.users())
			}

			f.missing[kind] = false
			cl = f.settle(operatorNS)
			if c := cephv1.FindCondition(cl.Status.Conditions, names.ConditionCSIConnected); c != nil {
				t.Errorf("with the CRDs installed, the condition is %v, want none", c)
			}
		})
	}
}

// Users created by Rook are adopted with their keys.
func TestAdoption(t *testing.T) {
	f := newFixture(t, operatorNS)
	ctx := t.Context()
	for _, u := range Users() {
		e, err := cephtest.NewUser(ctx, f.ceph, u.Entity(2), u.Caps)
		if err != nil {
			t.Fatal(err)
		}
		secret := &corev1.Secret{
			Name: u.Secret, Namespace: operatorNS,
			Type: identity.SecretType,
			Data: map[string][]byte{"userID": []byte(u.Entity(2)[len("client."):]), "userKey": []byte(e.Key.Reveal())},
		}
		if err := f.store.Client().Create(ctx, secret); err != nil {
			t.Fatal(err)
		}
	}

	f.ceph.Reset()
	cl := f.settle(operatorNS)
	if n := f.ceph.Counters().Mutations; n != 0 {
		t.Errorf("there were %d changes in Ceph, want none: %v", n, f.ceph.Commands())
	}
	if cl.Status.Cephx.CSI.KeyGeneration != 2 {
		t.Errorf("generation %d, want 2", cl.Status.Cephx.CSI.KeyGeneration)
	}
}

// An older Ceph is not asked for a cipher that it does not know of.
func TestOldCeph(t *testing.T) {
	f := newFixture(t, operatorNS, func(cl *cephv1.CephCluster) {
		cl.Status.CephVersion.Version = "19.2.3-0"
		cl.Spec.Security.CephX.CSI.KeyType = "aes"
	})
	f.settle(operatorNS)

	for _, s := range f.ceph.Commands() {
		if strings.Contains(s.Command, "key_type") {
			t.Errorf("the operator has sent %s, want no key_type", s.Command)
		}
	}
}

// The controller waits for an unreachable cluster and deletes nothing.
func TestUnreachable(t *testing.T) {
	f := newFixture(t, operatorNS)
	f.settle(operatorNS)

	f.store.ResetWrites()
	for _, m := range []string{"a", "b", "c"} {
		f.ceph.StopMon(m)
	}

	cl := f.settle(operatorNS)
	if c := statustest.Find(cl, "csi"); c == nil || c.Reason != ReasonMonsNotReady {
		t.Errorf("status.components.csi is %v, want the reason %s", c, ReasonMonsNotReady)
	}
	if cl.Status.Cephx == nil || cl.Status.Cephx.CSI == nil {
		t.Error("status.cephx.csi is gone, want it kept")
	}
	for _, w := range f.store.Writes() {
		if !strings.Contains(w, "CephCluster") {
			t.Errorf("the operator has written %q, want only writes to the CephCluster", w)
		}
	}
}

// A new key type is a new generation. The old keys keep working until the spec names that
// generation.
func TestKeyTypeChange(t *testing.T) {
	f := newFixture(t, operatorNS)
	for _, step := range []struct {
		keyType cephv1.CephxKeyType
		// generation is keyGeneration in the spec. want has the key type and generation of the status, and the number of users
		// in Ceph.
		generation uint32
		want       string
	}{
		{generation: 1, want: "aes 1, 4 users"},
		{keyType: "aes256k", generation: 1, want: "aes256k 2, 8 users"},
		{keyType: "aes256k", generation: 2, want: "aes256k 2, 4 users"},
		{generation: 3, want: "aes256k 3, 4 users"},
		{keyType: "aes", generation: 3, want: "aes 4, 8 users"},
	} {
		err := f.editCluster(t.Context(), operatorNS, func(cl *cephv1.CephCluster) {
			cl.Spec.Security.CephX.CSI = rotation{generation: step.generation}.enabled()
			cl.Spec.Security.CephX.CSI.KeyType = step.keyType
		})
		if err != nil {
			t.Fatal(err)
		}

		s := f.settle(operatorNS).Status.Cephx.CSI
		if got := fmt.Sprintf("%s %d, %d users", s.KeyType, s.KeyGeneration, strings.Count(f.users(), "\n")); got != step.want {
			t.Fatalf("with the key type %q and generation %d, the result is %q, want %q", step.keyType, step.generation, got, step.want)
		}
	}
}

// An attached static volume uses a copy of the RBD provisioner's key. A rotation must keep that key, and remove the
// unused one of the CephFS provisioner.
func TestCopyOfAProvisionersKeyIsKept(t *testing.T) {
	const old = "client.csi-rbd-provisioner.1"
	f := newFixture(t, clusterNS)
	c := f.store.Client()
	ctx := t.Context()

	// play reconciles until nothing happens. It takes the errors of the preceding changes, and fails on any.
	play := func(errs ...error) {
		t.Helper()
		scenario := kittest.Scenario{
			World: func(testing.TB) *kittest.World { return f.world(clusterNS) },
			Acts:  []kittest.Act{{Name: "change", Do: func(context.Context, *kittest.World) error { return errors.Join(errs...) }}},
		}
		if _, err := kittest.Play(t, scenario, 0, kittest.Before); err != nil {
			t.Fatal(err)
		}
	}

	play() // creates the users of generation 1

	copied := &corev1.Secret{Namespace: clusterNS, Name: "copy", Data: map[string][]byte{"userKey": []byte(f.ceph.Key(old))}}
	pv := &corev1.PersistentVolume{Name: "static"}
	pv.Spec.CSI = &corev1.CSIPersistentVolumeSource{
		Driver:             "rbd.csi.ceph.com",
		NodeStageSecretRef: &corev1.SecretReference{Namespace: clusterNS, Name: copied.Name},
	}
	attachment := &storagev1.VolumeAttachment{
		Name: "a",
		Spec: storagev1.VolumeAttachmentSpec{NodeName: "n1", Source: storagev1.VolumeAttachmentSource{PersistentVolumeName: &pv.Name}},
	}

	play(
		c.Create(ctx, copied),
		c.Create(ctx, pv),
		c.Create(ctx, attachment),
		f.editCluster(ctx, clusterNS, func(cl *cephv1.CephCluster) { cl.Spec.Security.CephX.CSI = rotation{generation: 2}.enabled() }),
	)
	if f.ceph.Key(old) == "" || f.ceph.Key("client.csi-cephfs-provisioner.1") != "" {
		t.Errorf("want only the copied key of generation 1 to stay, got these users:\n%s", f.users())
	}
}

// After a rotation, the old key of the RBD node plugin stays while anything may still use it, or while that cannot be
// checked. Each paragraph gives one reason to keep it. The key goes when none is left.
func TestMountedKeysAreKept(t *testing.T) {
	const oldUser = "client.csi-rbd-node.1"
	f := newFixture(t, clusterNS)
	c := f.store.Client()
	ctx := t.Context()

	// reconcileAndExpect reconciles, and expects the text want in the users, objects or conditions. The old key must be gone
	// exactly if want is empty. errs are the errors of the preceding changes.
	reconcileAndExpect := func(want string, errs ...error) {
		t.Helper()
		_, err := kittest.Play(t, kittest.Scenario{
			World: func(testing.TB) *kittest.World { return f.world(clusterNS) },
			Acts:  []kittest.Act{{Name: "change", Do: func(context.Context, *kittest.World) error { return errors.Join(errs...) }}},
		}, 0, kittest.Before)
		state, digestErr := f.world(clusterNS).Digest(ctx)
		if gone := f.ceph.Key(oldUser) == ""; errors.Join(err, digestErr) != nil || gone != (want == "") || !strings.Contains(state, want) {
			t.Fatalf("want %q, got %v, %v:\n%s", want, err, digestErr, state)
		}
	}

	// Before the rotation, the node plugin and both provisioners connect.
	reconcileAndExpect(oldUser)
	f.ceph.Connect(oldUser, "mon.c")
	f.ceph.Connect("client.csi-rbd-provisioner.1", "mon.c")
	f.ceph.Connect("client.csi-cephfs-provisioner.1", "mon.c")

	// One volume is mounted with the CephFS provisioner's Secret. The plugin pod has the address of the connections.
	provisionerVolume := &corev1.PersistentVolume{Name: "unusual"}
	provisionerVolume.Spec.CSI = &corev1.CSIPersistentVolumeSource{NodeStageSecretRef: &corev1.SecretReference{Namespace: clusterNS, Name: "rook-csi-cephfs-provisioner"}}
	plugin := &corev1.Pod{
		Namespace: operatorNS, Name: "plugin", Labels: map[string]string{"app": "x.rbd.csi.ceph.com-nodeplugin"},
		Spec: corev1.PodSpec{NodeName: "n1", Containers: []corev1.Container{{Name: "c"}}},
	}
	created := errors.Join(c.Create(ctx, provisionerVolume), c.Create(ctx, plugin))
	plugin.Status.PodIP = "192.0.2.9"
	reconcileAndExpect(oldUser, created, c.Status().Update(ctx, plugin))

	// The rotation keeps the key because of the node plugin's connection.
	reconcileAndExpect(oldUser+" is connected from 192.0.2.9 (pod plugin on n1)", f.editCluster(ctx, clusterNS, func(cl *cephv1.CephCluster) {
		cl.Spec.Security.CephX.CSI = rotation{generation: 2}.enabled()
	}))
	if f.ceph.Key("client.csi-cephfs-node.1") != "" {
		t.Error("the unused key client.csi-cephfs-node.1 is kept, want it removed")
	}
	if f.ceph.Key("client.csi-rbd-provisioner.1") != "" || f.ceph.Key("client.csi-cephfs-provisioner.1") == "" {
		t.Error("a provisioner's connection must hold its key only if a volume is mounted with its Secret")
	}

	// A connection from a controller pod is named as such.
	plugin.Labels["app"] = "x.rbd.csi.ceph.com-ctrlplugin"
	reconcileAndExpect(oldUser+" is connected from 192.0.2.9 (controller pod plugin on n1)", c.Update(ctx, plugin))

	// The connection ends, but a volume is still attached.
	f.ceph.Connect(oldUser, "")
	pv := &corev1.PersistentVolume{Name: "pv"}
	pv.Spec.CSI = &corev1.CSIPersistentVolumeSource{NodeStageSecretRef: &corev1.SecretReference{Namespace: clusterNS, Name: "rook-csi-rbd-node"}}
	attachment := func() *storagev1.VolumeAttachment {
		return &storagev1.VolumeAttachment{
			Name: "a",
			Spec: storagev1.VolumeAttachmentSpec{NodeName: "n1", Source: storagev1.VolumeAttachmentSource{PersistentVolumeName: &pv.Name}},
		}
	}
	reconcileAndExpect("pv on n1", c.Create(ctx, pv), c.Create(ctx, attachment()))

	// The volume is detached, but the mons' sessions cannot be read.
	clearFault := f.ceph.Inject(cephtest.Fault{Prefix: "sessions", Errno: syscall.EIO})
	reconcileAndExpect("cannot tell", c.Delete(ctx, attachment()))
	clearFault()

	// A mon that is down may have had the session.
	f.ceph.StopMon("c")
	reconcileAndExpect("mon.c is out of quorum")

	// Just after an election, clients may not have reconnected yet.
	f.ceph.BootMon("c", cephtest.MonAddrs("10.0.0.3", true))
	reconcileAndExpect("reconnecting")

	f.ceph.Tick(10)
	reconcileAndExpect("")
}
