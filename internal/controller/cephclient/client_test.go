package cephclient

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access/child"
	"github.com/castellan-storage/castellan/internal/ceph/auth"
	cephmon "github.com/castellan-storage/castellan/internal/ceph/mon"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/storage/consumers"
	"github.com/castellan-storage/castellan/internal/testing/cephtest"
	"github.com/castellan-storage/castellan/internal/testing/childtest"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
)

// newClient returns a CephClient. user is its spec.name; with "", the user is named after the object.
func newClient(name, user string) *cephv1.CephClient {
	return &cephv1.CephClient{
		Name: name, Namespace: childtest.Namespace,
		Spec: cephv1.ClientSpec{Name: user, Caps: map[string]string{"mon": "profile rbd"}},
	}
}

func secret(name string) *corev1.Secret {
	return &corev1.Secret{Name: name}
}

// published checks that a Secret holds the working key of a user with the given mon caps.
func published(secretName, user, caps string) kittest.Act {
	return kittest.Act{Name: "check Secret " + secretName, ReadOnly: true, Do: func(ctx context.Context, w *kittest.World) error {
		entity, err := auth.New(childtest.Of(w).Ceph).Get(ctx, "client."+user)
		return errors.Join(err, childtest.Verify(secret(secretName), func(s *corev1.Secret) error {
			key := entity.Key.Reveal()
			hasKey := string(s.Data["userKey"]) == key && string(s.Data[user]) == key
			if len(s.Data) != 3 || string(s.Data["userID"]) != user || !hasKey || entity.Caps["mon"] != caps {
				return fmt.Errorf("the Secret has %q and the user is %+v, want the name and key of %s, and the mon caps %q", s.Data, entity, user, caps)
			}
			return nil
		}).Do(ctx, w))
	}}
}

// sent checks how many commands began with prefix.
func sent(prefix string, want int) kittest.Act {
	return kittest.Act{Name: "count " + prefix, ReadOnly: true, Do: func(_ context.Context, w *kittest.World) error {
		got := slices.DeleteFunc(childtest.Of(w).Ceph.Commands(), func(s cephtest.Sent) bool { return !strings.HasPrefix(s.Command, prefix) })
		if len(got) != want {
			return fmt.Errorf("got %v, want %d", got, want)
		}
		return nil
	}}
}

// One CephClient goes through every kind of edit and is deleted, with a crash at every effect.
func TestLifecycle(t *testing.T) {
	const secretName = "rook-ceph-client-app"
	app := newClient("app", "")
	edit := func(change func(*cephv1.ClientSpec)) kittest.Act {
		return childtest.Edit(app, func(app *cephv1.CephClient) { change(&app.Spec) })
	}
	kittest.Run(t, kittest.Scenario{World: func(t testing.TB) *kittest.World { return childtest.New(t, Define).World }, Acts: []kittest.Act{
		childtest.Create(app),
		published(secretName, "app", "profile rbd"),

		edit(func(s *cephv1.ClientSpec) { s.Caps["mon"] = "allow r" }),
		childtest.Delete(secret(secretName)),
		published(secretName, "app", "allow r"),

		edit(func(s *cephv1.ClientSpec) {
			s.Security.CephX = cephv1.CephxConfig{KeyRotationPolicy: "KeyGeneration", KeyGeneration: 5}
		}),
		published(secretName, "app", "allow r"),
		sent("auth rotate", 1),
		childtest.Verify(app, func(app *cephv1.CephClient) error {
			want := cephv1.CephxStatus{KeyGeneration: 5, KeyCephVersion: "20.2.4-0", KeyType: "aes256k"}
			if s := app.Status; s.Phase != "Ready" || s.Info[infoSecret] != secretName || s.Cephx != want {
				return fmt.Errorf("the status is %+v, want Ready with Secret %s and the key %+v", s, secretName, want)
			}
			return nil
		}),

		edit(func(s *cephv1.ClientSpec) { s.Name = "my_user" }),
		published(secretName, "my_user", "allow r"),
		sent("auth rm entity=client.app", 1),

		edit(func(s *cephv1.ClientSpec) { s.SecretName = "own" }),
		published("own", "my_user", "allow r"),
		childtest.Gone(secret(secretName)),

		edit(func(s *cephv1.ClientSpec) { s.RemoveSecret = true }),
		childtest.Gone(secret("own")),
		sent("auth rm", 1),

		// The refused name is never recorded, so the deletion removes my_user and not admin.
		edit(func(s *cephv1.ClientSpec) { s.Name = "admin" }),
		childtest.Expect(app, "Ready", kit.ReasonInvalidSpec, "spec.name"),

		childtest.Delete(app),
		childtest.Gone(app),
		sent("auth rm entity=client.my_user", 1),
		sent("auth rm", 2),
		sent("auth rotate", 1),
	}})
}

// Each refused CephClient is created and deleted again. Ceph's only change is the creation of the valid owner's user.
func TestRefusedClientsChangeNothing(t *testing.T) {
	all := []kittest.Act{childtest.Create(newClient("owner", "taken"))}
	for _, c := range []struct {
		reason, message string
		change          func(*cephv1.ClientSpec)
	}{
		{
			reason:  kit.ReasonInvalidSpec,
			message: "spec.name: client.admin",
			change:  func(s *cephv1.ClientSpec) { s.Name = "admin" },
		},
		{
			reason:  kit.ReasonInvalidSpec,
			message: "spec.name: client.csi-rbd-node.2",
			change:  func(s *cephv1.ClientSpec) { s.Name = "csi-rbd-node.2" },
		},
		{
			reason:  kit.ReasonInvalidSpec,
			message: "spec.caps:",
			change:  func(s *cephv1.ClientSpec) { s.Caps = map[string]string{} },
		},
		{
			reason:  kit.ReasonInvalidSpec,
			message: "spec.caps.osd:",
			change:  func(s *cephv1.ClientSpec) { s.Caps["osd"] = " " },
		},
		{
			reason:  kit.ReasonInvalidSpec,
			message: "spec.secretName:",
			change:  func(s *cephv1.ClientSpec) { s.SecretName = "rook-csi-rbd-node" },
		},
		{
			reason:  child.ReasonConflict,
			message: "spec.secretName:",
			change:  func(s *cephv1.ClientSpec) { s.SecretName = "rook-ceph-mon" },
		},
		{
			reason:  child.ReasonConflict,
			message: "rook-ceph/owner",
			change:  func(s *cephv1.ClientSpec) { s.Name, s.Caps["mon"] = "taken", "allow *" },
		},
	} {
		bad := newClient("bad", "")
		c.change(&bad.Spec)
		all = append(all,
			childtest.Create(bad),
			childtest.Expect(bad, "Ready", c.reason, c.message),
			childtest.Delete(bad),
			childtest.Gone(bad),
		)
	}

	childtest.New(t, Define).Play(t, append(all, sent("auth get-or-create", 1), sent("auth caps", 0), sent("auth rm", 0))...)
}

// With spec.csi.skipUserCreation, a CephClient may manage a user of the CSI driver. Once the setting is off again,
// the user is the operator's, and deleting the CephClient keeps it.
func TestSkipUserCreation(t *testing.T) {
	c := newClient("csi-rbd-node", "")
	c.Spec.SecretName = "rook-csi-rbd-node"
	skipUserCreation := func(on bool) kittest.Act {
		return childtest.Edit(childtest.Cluster(), func(cl *cephv1.CephCluster) { cl.Spec.CSI.SkipUserCreation = on })
	}
	childtest.New(t, Define).Play(t,
		skipUserCreation(true),
		childtest.Create(c),
		published(c.Spec.SecretName, c.Name, "profile rbd"),

		skipUserCreation(false),
		childtest.Delete(c),
		childtest.Gone(c),
		sent("auth rm", 0),
	)
}

// The user, the status and the Secret are as Rook leaves them. Reconciling them must change nothing in Ceph.
func TestAdoptionKeepsTheKey(t *testing.T) {
	f, c := childtest.New(t, Define), newClient("app", "")
	err := errors.Join(auth.Create(c.EntityName(), c.Spec.Caps, "").Do(t.Context(), f.Ceph), f.Client.Create(t.Context(), c))
	c.Status = cephv1.CephClientStatus{Phase: "Ready", ObservedGeneration: 1, Info: map[string]string{infoSecret: c.SecretName()}}
	if err = errors.Join(err, f.Client.Status().Update(t.Context(), c)); err != nil {
		t.Fatal(err)
	}
	f.Ceph.Reset()

	old := secret(c.SecretName())
	old.Type, old.OwnerReferences = "kubernetes.io/rook", []metav1.OwnerReference{names.Owner(c, cephv1.SchemeGroupVersion.WithKind("CephClient"))}
	f.Play(t, childtest.Create(old), published(old.Name, "app", "profile rbd"))
	if n := f.Ceph.Counters().Mutations; n > 0 {
		t.Errorf("got %d changes in Ceph, want none", n)
	}
}

// While a volume names the Secret and its user has a session with a mon, neither a rotation nor a deletion revokes the key.
func TestMountedKeyIsNotRevoked(t *testing.T) {
	f, c := childtest.New(t, Define), newClient("app", "")
	pv := &corev1.PersistentVolume{Name: "pv"}
	pv.Spec.CSI = &corev1.CSIPersistentVolumeSource{NodeStageSecretRef: &corev1.SecretReference{Namespace: c.Namespace, Name: c.SecretName()}}
	connect := func(mon string) kittest.Act {
		return kittest.Act{Name: "connect", Do: func(context.Context, *kittest.World) error {
			f.Ceph.Connect("client.app", mon)
			f.Ceph.Tick(10)
			return nil
		}}
	}
	disconnect := connect("")

	if err := cephmon.SetCiphers(cephmon.AllowedCiphers, "aes", "aes256k").Do(t.Context(), f.Ceph); err != nil {
		t.Fatal(err)
	}
	f.Play(t,
		childtest.Create(c),
		childtest.Create(pv),
		connect("mon.b"),
		childtest.Edit(c, func(c *cephv1.CephClient) {
			c.Spec.Security.CephX = cephv1.CephxConfig{KeyRotationPolicy: "KeyGeneration", KeyType: "aes"}
		}),
		childtest.Expect(c, "Ready", "KeyInUse", "192.0.2.9"),
		sent("auth rotate", 0),

		disconnect,
		sent("auth rotate", 1),
		childtest.Verify(c, func(c *cephv1.CephClient) error {
			if s := c.Status.Cephx; s.KeyGeneration != 2 || s.KeyType != "aes" {
				return fmt.Errorf("the key's status is %+v, want generation 2 with the type aes", s)
			}
			return nil
		}),

		connect("mon.a"),
		childtest.Delete(c),
		sent("auth rm", 0),

		disconnect,
		childtest.Delete(pv),
		childtest.Gone(c),
	)
}

// An edit that would remove a Secret waits until no PersistentVolume names that Secret.
func TestSecretOfAVolumeStays(t *testing.T) {
	c := newClient("app", "")
	pv := &corev1.PersistentVolume{Name: "pv"}
	pv.Spec.ClaimRef = &corev1.ObjectReference{Namespace: "shop", Name: "data", UID: "u"}
	pv.Spec.CSI = &corev1.CSIPersistentVolumeSource{NodeStageSecretRef: &corev1.SecretReference{Namespace: c.Namespace, Name: c.SecretName()}}

	for name, change := range map[string]kittest.Act{
		"another secretName": childtest.Edit(c, func(c *cephv1.CephClient) { c.Spec.SecretName = "other" }),
		"removeSecret":       childtest.Edit(c, func(c *cephv1.CephClient) { c.Spec.RemoveSecret = true }),
		"another user":       childtest.Edit(c, func(c *cephv1.CephClient) { c.Spec.Name, c.Spec.SecretName = "other", "other" }),
	} {
		t.Run(name, func(t *testing.T) {
			childtest.New(t, Define).Play(t,
				childtest.Create(c),
				childtest.Create(pv),
				change,
				childtest.Expect(c, "Ready", consumers.ReasonInUse, "PVC shop/data"),
				published(c.SecretName(), "app", "profile rbd"),

				childtest.Delete(pv),
				childtest.Gone(secret(c.SecretName())),
			)
		})
	}
}

func TestForeignSecretIsNotTakenOver(t *testing.T) {
	c := newClient("app", "")
	foreign := secret(c.SecretName())
	foreign.Data = map[string][]byte{"userID": []byte("app"), "userKey": []byte("the user's own")}
	childtest.New(t, Define).Play(t,
		childtest.Create(foreign),
		childtest.Create(c),
		childtest.Expect(c, "Ready", "NameConflict", "another name"),
	)
}

// Ceph 18 has neither key rotation nor aes256k. Both are reported, and a change of the caps is still applied.
func TestOnCeph18(t *testing.T) {
	c, f := newClient("app", ""), childtest.New(t, Define).RunRelease(t, "18.2.7")
	setCephXAndCaps := func(x cephv1.CephxConfig) kittest.Act {
		return childtest.Edit(c, func(c *cephv1.CephClient) { c.Spec.Security.CephX, c.Spec.Caps["mon"] = x, "allow r" })
	}
	f.Play(t,
		childtest.Create(c),
		setCephXAndCaps(cephv1.CephxConfig{KeyRotationPolicy: "KeyGeneration", KeyGeneration: 2}),
		childtest.Expect(c, "Ready", kit.ReasonCephTooOld, "key rotation needs Ceph 19.2.3"),
		published("rook-ceph-client-app", "app", "allow r"),

		setCephXAndCaps(cephv1.CephxConfig{KeyType: "aes256k"}),
		childtest.Expect(c, "Ready", kit.ReasonCephTooOld, "keyType"),
		sent("auth rotate", 0),
	)
}
