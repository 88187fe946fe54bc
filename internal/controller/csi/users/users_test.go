package users

import (
	"fmt"
	"testing"

	"github.com/google/go-cmp/cmp"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/auth"
	"github.com/castellan-storage/castellan/internal/kit"
)

// The names and caps that users of Rook have in their clusters.
func TestUsers(t *testing.T) {
	got := map[string]string{}
	for _, u := range Users() {
		got[u.Secret+" "+u.Entity(0)] = fmt.Sprint(u.Caps.Args())
	}
	want := map[string]string{
		"rook-csi-rbd-provisioner client.csi-rbd-provisioner": "[mgr allow rw mon profile rbd, allow command 'osd blocklist' osd profile rbd]",
		"rook-csi-rbd-node client.csi-rbd-node":               "[mgr allow rw mon profile rbd osd profile rbd]",
		"rook-csi-cephfs-provisioner client.csi-cephfs-provisioner": "[mds allow * mgr allow rw mon allow r, allow command 'osd blocklist' " +
			"osd allow rw tag cephfs metadata=*]",
		"rook-csi-cephfs-node client.csi-cephfs-node": "[mds allow rw mgr allow rw mon allow r " +
			"osd allow rwx tag cephfs metadata=*, allow rw tag cephfs data=*]",
	}
	if d := cmp.Diff(want, got); d != "" {
		t.Errorf("(-want +got):\n%s", d)
	}
}

func rbdProvisioner() User { return Users()[0] }
func rbdNode() User        { return Users()[1] }

func TestGenerations(t *testing.T) {
	u := rbdNode()
	for entity, want := range map[string]uint32{"client.csi-rbd-node": 0, "client.csi-rbd-node.1": 1, "client.csi-rbd-node.4294967295": 4294967295} {
		if got, ok := u.generation(entity); !ok || got != want || u.Entity(want) != entity {
			t.Errorf("generation(%q) = %d, %t and Entity(%d) = %q, want each to be the inverse of the other", entity, got, ok, want, u.Entity(want))
		}
	}
	for _, other := range []string{"node.0", "node.02", "node.", "nodes", "node.x", "node.-1", "node2", "provisioner", "node.4294967296"} {
		if got, ok := u.generation("client.csi-rbd-" + other); ok {
			t.Errorf("%s counts as generation %d, want none", other, got)
		}
	}
}

const aes256kKey = "AgAAAAAAAAAAACAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA="

// entities returns Ceph's entities for all four users, in each of the given generations.
func entities(generations ...uint32) []auth.Entity {
	var list []auth.Entity
	for _, u := range Users() {
		for _, g := range generations {
			list = append(list, auth.Entity{Name: u.Entity(g), Key: ceph.NewSecret(aes256kKey), Caps: u.Caps})
		}
	}
	return list
}

// secretsAt returns Keys.InUse for Secrets that all name the users of one generation.
func secretsAt(generation uint32) map[string]string {
	m := map[string]string{}
	for _, u := range Users() {
		m[u.Secret] = u.Entity(generation)[len("client."):]
	}
	return m
}

// rotation builds spec.security.cephx.csi from its keyGeneration and keepPriorKeyCountMax.
type rotation struct {
	generation uint32
	keepPrior  uint8
}

func (r rotation) enabled() cephv1.CSICephxConfig {
	return r.withPolicy(cephv1.KeyGenerationCephxKeyRotationPolicy)
}

func (r rotation) disabled() cephv1.CSICephxConfig {
	return r.withPolicy(cephv1.DisabledCephxKeyRotationPolicy)
}

func (r rotation) withPolicy(policy cephv1.CephxKeyRotationPolicy) cephv1.CSICephxConfig {
	c := cephv1.CSICephxConfig{KeepPriorKeyCountMax: r.keepPrior,
		KeyRotationPolicy: policy,
		KeyGeneration:     r.generation}
	return c
}

func TestDecide(t *testing.T) {
	for _, tt := range []struct {
		name           string
		keys           Keys
		wantDo         []string // of the user csi-rbd-node
		wantSecrets    bool
		wantGeneration uint32
		wantPrior      uint8
		wantComplete   bool
	}{
		{name: "nothing there", wantDo: []string{"creating user client.csi-rbd-node.1"}, wantGeneration: 1},
		{name: "users without Secrets", keys: Keys{Entities: entities(1)}, wantSecrets: true, wantGeneration: 1, wantComplete: true},
		{name: "users that predate rotation", keys: Keys{Entities: entities(0), InUse: secretsAt(0)}, wantSecrets: true, wantComplete: true},
		{name: "such users without Secrets", keys: Keys{Entities: entities(0)}, wantSecrets: true, wantComplete: true},
		{
			name:           "the first rotation of such users",
			keys:           Keys{Entities: entities(0, 1), InUse: secretsAt(1), Spec: rotation{generation: 1, keepPrior: 1}.enabled()},
			wantSecrets:    true,
			wantGeneration: 1,
			wantPrior:      1,
			wantComplete:   true,
		},
		{name: "all there", keys: Keys{Entities: entities(1), InUse: secretsAt(1)}, wantSecrets: true, wantGeneration: 1, wantComplete: true},
		{
			name:           "a Secret of a user that is gone",
			keys:           Keys{InUse: secretsAt(1)},
			wantDo:         []string{"creating user client.csi-rbd-node.1"},
			wantGeneration: 1,
		},
		{
			name:           "a Secret from before a rotation",
			keys:           Keys{Entities: entities(3), InUse: secretsAt(1)},
			wantSecrets:    true,
			wantGeneration: 3,
			wantComplete:   true,
		},
		{
			name:           "a foreign Secret",
			keys:           Keys{Entities: entities(1), InUse: map[string]string{"rook-csi-rbd-node": "admin"}},
			wantSecrets:    true,
			wantGeneration: 1,
			wantComplete:   true,
		},
		{
			name:           "keyGeneration is ignored while rotation is disabled",
			keys:           Keys{Entities: entities(1), InUse: secretsAt(1), Spec: rotation{generation: 5}.disabled()},
			wantSecrets:    true,
			wantGeneration: 1,
			wantComplete:   true,
		},
		{
			name:           "rotation begins",
			keys:           Keys{Entities: entities(1), InUse: secretsAt(1), Spec: rotation{generation: 3}.enabled()},
			wantDo:         []string{"creating user client.csi-rbd-node.3"},
			wantGeneration: 3,
		},
		{
			name:           "the old user stays while the Secret names it",
			keys:           Keys{Entities: entities(1, 3), InUse: secretsAt(1), Spec: rotation{generation: 3}.enabled()},
			wantSecrets:    true,
			wantGeneration: 3,
			wantPrior:      1,
			wantComplete:   true,
		},
		{
			name:           "the old user is removed once the Secret names the new one",
			keys:           Keys{Entities: entities(1, 3), InUse: secretsAt(3), Spec: rotation{generation: 3}.enabled()},
			wantDo:         []string{"removing user client.csi-rbd-node.1"},
			wantSecrets:    true,
			wantGeneration: 3,
			wantComplete:   true,
		},
		{
			name:           "keepPriorKeyCountMax keeps the old user",
			keys:           Keys{Entities: entities(1, 3), InUse: secretsAt(3), Spec: rotation{generation: 3, keepPrior: 1}.enabled()},
			wantSecrets:    true,
			wantGeneration: 3,
			wantPrior:      1,
			wantComplete:   true,
		},
		{
			name:           "the lowest generation is removed first",
			keys:           Keys{Entities: entities(2, 1, 7), InUse: secretsAt(7), Spec: rotation{generation: 7, keepPrior: 1}.enabled()},
			wantDo:         []string{"removing user client.csi-rbd-node.1"},
			wantSecrets:    true,
			wantGeneration: 7,
			wantPrior:      1,
			wantComplete:   true,
		},
		{
			name:           "no user is removed while rotation is disabled",
			keys:           Keys{Entities: entities(1, 3), InUse: secretsAt(3), Spec: rotation{generation: 3}.disabled()},
			wantSecrets:    true,
			wantGeneration: 3,
			wantPrior:      1,
			wantComplete:   true,
		},
		{
			name:           "the generation never goes down",
			keys:           Keys{Entities: entities(1, 3), InUse: secretsAt(3), Spec: rotation{generation: 2, keepPrior: 5}.enabled()},
			wantSecrets:    true,
			wantGeneration: 3,
			wantPrior:      1,
			wantComplete:   true,
		},
		{
			name:           "Secrets are lost after a rotation",
			keys:           Keys{Entities: entities(1, 3)},
			wantSecrets:    true,
			wantGeneration: 3,
			wantPrior:      1,
			wantComplete:   true,
		},
		{
			name:           "a newer user in Ceph does not expire the key in use",
			keys:           Keys{Entities: entities(3, 4), InUse: secretsAt(3), Spec: rotation{generation: 3}.enabled()},
			wantSecrets:    true,
			wantGeneration: 3,
			wantComplete:   true,
		},
	} {
		t.Run(tt.name, func(t *testing.T) {
			decision := Decide(tt.keys)

			var do []string
			for _, a := range decision.Do {
				if _, ok := rbdNode().generation(a.(ceph.Change).Command.Args["entity"].(string)); ok {
					do = append(do, a.String())
				}
			}
			if diff := cmp.Diff(tt.wantDo, do); diff != "" {
				t.Errorf("actions (-want +got):\n%s", diff)
			}

			if tt.wantSecrets != (len(decision.Apply) == 4) || decision.Generation != tt.wantGeneration || decision.Prior != tt.wantPrior || decision.Complete != tt.wantComplete {
				t.Errorf("%d Secrets are applied, with generation %d, prior %d and complete %t; want all four: %t, and %d, %d, %t",
					len(decision.Apply), decision.Generation, decision.Prior, decision.Complete, tt.wantSecrets, tt.wantGeneration, tt.wantPrior, tt.wantComplete)
			}
			if decision.Complete && decision.KeyType != "aes256k" {
				t.Errorf("KeyType = %q, want aes256k", decision.KeyType)
			}
			if len(Decide(tt.keys).Do) != len(decision.Do) {
				t.Error("a second call gives another number of actions, want the same")
			}
		})
	}
}

// Modified caps are restored; unrelated users are untouched.
func TestCapsAreRestored(t *testing.T) {
	have := append(entities(1), auth.Entity{Name: "client.csi-rbd-node-of-mine", Key: ceph.NewSecret("x"), Caps: auth.Caps{"mon": "allow r"}})
	have[0].Caps = auth.Caps{"mon": "allow *"} // of the RBD provisioner
	d := Decide(Keys{Entities: have, InUse: secretsAt(1)})
	want := []kit.Action{auth.SetCaps("client.csi-rbd-provisioner.1", rbdProvisioner().Caps)}
	if diff := cmp.Diff(want, d.Do); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}
