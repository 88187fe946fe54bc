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

func TestGenerations(t *testing.T) {
	u := Users()[1]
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

// entities are those of all users, of the generations given.
func entities(generations ...uint32) []auth.Entity {
	var list []auth.Entity
	for _, u := range Users() {
		for _, g := range generations {
			list = append(list, auth.Entity{Name: u.Entity(g), Key: ceph.NewSecret(aes256kKey), Caps: u.Caps})
		}
	}
	return list
}

// inUse are the Secrets with the users of one generation.
func inUse(generation uint32) map[string]string {
	m := map[string]string{}
	for _, u := range Users() {
		m[u.Secret] = u.Entity(generation)[len("client."):]
	}
	return m
}

func rotation(policy cephv1.CephxKeyRotationPolicy, generation uint32, keep uint8) cephv1.CSICephxConfig {
	c := cephv1.CSICephxConfig{KeepPriorKeyCountMax: keep}
	c.KeyRotationPolicy = policy
	c.KeyGeneration = generation
	return c
}

func TestDecide(t *testing.T) {
	const by, off = cephv1.KeyGenerationCephxKeyRotationPolicy, cephv1.DisabledCephxKeyRotationPolicy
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
		{name: "users that predate rotation", keys: Keys{Entities: entities(0), InUse: inUse(0)}, wantSecrets: true, wantComplete: true},
		{name: "those without their Secrets", keys: Keys{Entities: entities(0)}, wantSecrets: true, wantComplete: true},
		{
			name:           "their first rotation",
			keys:           Keys{Entities: entities(0, 1), InUse: inUse(1), Spec: rotation(by, 1, 1)},
			wantSecrets:    true,
			wantGeneration: 1,
			wantPrior:      1,
			wantComplete:   true,
		},
		{name: "all there", keys: Keys{Entities: entities(1), InUse: inUse(1)}, wantSecrets: true, wantGeneration: 1, wantComplete: true},
		{
			name:           "a Secret of a user that is gone",
			keys:           Keys{InUse: inUse(1)},
			wantDo:         []string{"creating user client.csi-rbd-node.1"},
			wantGeneration: 1,
		},
		{
			name:           "a Secret from before a rotation",
			keys:           Keys{Entities: entities(3), InUse: inUse(1)},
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
			name:           "no rotation by the number alone",
			keys:           Keys{Entities: entities(1), InUse: inUse(1), Spec: rotation(off, 5, 0)},
			wantSecrets:    true,
			wantGeneration: 1,
			wantComplete:   true,
		},
		{
			name:           "rotation begins",
			keys:           Keys{Entities: entities(1), InUse: inUse(1), Spec: rotation(by, 3, 0)},
			wantDo:         []string{"creating user client.csi-rbd-node.3"},
			wantGeneration: 3,
		},
		{
			name:           "new user, old Secret: the old one stays",
			keys:           Keys{Entities: entities(1, 3), InUse: inUse(1), Spec: rotation(by, 3, 0)},
			wantSecrets:    true,
			wantGeneration: 3,
			wantPrior:      1,
			wantComplete:   true,
		},
		{
			name:           "new Secret: the old one goes",
			keys:           Keys{Entities: entities(1, 3), InUse: inUse(3), Spec: rotation(by, 3, 0)},
			wantDo:         []string{"removing user client.csi-rbd-node.1"},
			wantSecrets:    true,
			wantGeneration: 3,
			wantComplete:   true,
		},
		{
			name:           "one is kept",
			keys:           Keys{Entities: entities(1, 3), InUse: inUse(3), Spec: rotation(by, 3, 1)},
			wantSecrets:    true,
			wantGeneration: 3,
			wantPrior:      1,
			wantComplete:   true,
		},
		{
			name:           "the lowest goes first",
			keys:           Keys{Entities: entities(2, 1, 7), InUse: inUse(7), Spec: rotation(by, 7, 1)},
			wantDo:         []string{"removing user client.csi-rbd-node.1"},
			wantSecrets:    true,
			wantGeneration: 7,
			wantPrior:      1,
			wantComplete:   true,
		},
		{
			name:           "switched off, nothing goes",
			keys:           Keys{Entities: entities(1, 3), InUse: inUse(3), Spec: rotation(off, 3, 0)},
			wantSecrets:    true,
			wantGeneration: 3,
			wantPrior:      1,
			wantComplete:   true,
		},
		{
			name:           "the generation never goes down",
			keys:           Keys{Entities: entities(1, 3), InUse: inUse(3), Spec: rotation(by, 2, 5)},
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
			name:           "the key in use is not taken for a former one",
			keys:           Keys{Entities: entities(3, 4), InUse: inUse(3), Spec: rotation(by, 3, 0)},
			wantSecrets:    true,
			wantGeneration: 3,
			wantComplete:   true,
		},
	} {
		t.Run(tt.name, func(t *testing.T) {
			d := Decide(tt.keys)

			var do []string
			for _, a := range d.Do {
				if _, ok := Users()[1].generation(a.(ceph.Change).Command.Args["entity"].(string)); ok {
					do = append(do, a.String())
				}
			}
			if diff := cmp.Diff(tt.wantDo, do); diff != "" {
				t.Errorf("actions (-want +got):\n%s", diff)
			}

			if tt.wantSecrets != (len(d.Apply) == 4) || d.Generation != tt.wantGeneration || d.Prior != tt.wantPrior || d.Complete != tt.wantComplete {
				t.Errorf("%d Secrets are applied, with generation %d, prior %d and complete %t; want all four: %t, and %d, %d, %t",
					len(d.Apply), d.Generation, d.Prior, d.Complete, tt.wantSecrets, tt.wantGeneration, tt.wantPrior, tt.wantComplete)
			}
			if d.Complete && d.KeyType != "aes256k" {
				t.Errorf("KeyType = %q, want aes256k", d.KeyType)
			}
			if len(Decide(tt.keys).Do) != len(d.Do) {
				t.Error("a second call gives another number of actions, want the same")
			}
		})
	}
}

// Modified caps are restored; unrelated users are untouched.
func TestCapsAreRestored(t *testing.T) {
	have := append(entities(1), auth.Entity{Name: "client.csi-rbd-node-of-mine", Key: ceph.NewSecret("x"), Caps: auth.Caps{"mon": "allow r"}})
	have[0].Caps = auth.Caps{"mon": "allow *"}
	d := Decide(Keys{Entities: have, InUse: inUse(1)})
	want := []kit.Action{auth.SetCaps("client.csi-rbd-provisioner.1", Users()[0].Caps)}
	if diff := cmp.Diff(want, d.Do); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}
