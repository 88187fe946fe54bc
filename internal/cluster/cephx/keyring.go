package cephx

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/auth"
	"github.com/castellan-storage/castellan/internal/cluster/identity"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/podspec"
)

// This file reconciles cephx users, their caps, and the Secrets that deliver their keys to
// pods.
//
// Planning is pure, and each action is one Ceph command. It never generates or prints a
// key.

// User is a cephx user that a daemon or a client needs.
type User struct {
	// Entity is the user's name in Ceph, such as mgr.a or client.crash.
	Entity string
	Caps   auth.Caps
	// Secret names the Secret that holds the key. If it is "", Plan builds no Secret.
	Secret string
	// KeyOnly keeps userID and userKey in the Secret instead of a keyring file, as
	// CSI drivers read them.
	KeyOnly bool
	// KeyType is the cipher of a new key; "" is Ceph's default.
	KeyType string
}

// Plan returns the Secrets to apply and the Ceph commands that turn the existing users, have, into the desired users.
// Ceph generates the keys, so a Secret is built only once its user exists.
func Plan(cluster podspec.Cluster, have []auth.Entity, users []User) (apply []kit.Object, do []kit.Action) {
	byName := map[string]auth.Entity{}
	for _, e := range have {
		byName[e.Name] = e
	}

	for _, user := range users {
		entity, exists := byName[user.Entity]
		switch {
		case !exists:
			do = append(do, auth.Create(user.Entity, user.Caps, user.KeyType))
			continue
		case !maps.Equal(entity.Caps, user.Caps):
			do = append(do, auth.SetCaps(user.Entity, user.Caps))
		}

		if user.Secret != "" {
			apply = append(apply, Secret(cluster, user, entity.Key))
		}
	}
	return apply, do
}

// Secret returns the Secret that holds a user's key.
func Secret(cluster podspec.Cluster, user User, key ceph.Secret) *corev1.Secret {
	data := map[string][]byte{"keyring": []byte(fmt.Sprintf("[%s]\n\tkey = %s\n", user.Entity, key.Reveal()))}
	if user.KeyOnly {
		id := strings.TrimPrefix(user.Entity, "client.")
		data = map[string][]byte{"userID": []byte(id), "userKey": []byte(key.Reveal())}
	}
	return Opaque(cluster, user.Secret, data)
}

// Opaque returns an operator-managed Secret with the given data.
func Opaque(c podspec.Cluster, name string, data map[string][]byte) *corev1.Secret {
	return &corev1.Secret{
		APIVersion: "v1", Kind: "Secret",
		Name: name, Namespace: c.Namespace, OwnerReferences: []metav1.OwnerReference{c.Owner},
		Type: identity.SecretType,
		Data: data,
	}
}

// keysOf returns the entities and keys of a keyring file, without caps and spaces.
func keysOf(file string) string {
	var keys []string
	for line := range strings.Lines(file) {
		line = strings.TrimSpace(line)
		name, value, ok := strings.Cut(line, "=")
		switch {
		case strings.HasPrefix(line, "["):
			keys = append(keys, line)
		case ok && strings.TrimSpace(name) == "key":
			keys = append(keys, strings.TrimSpace(value))
		}
	}
	return strings.Join(keys, "\n")
}

// Version returns a fingerprint of a Secret's keys that does not reveal them. Pods carry it as an
// annotation, so they restart when a key changes but not when the Secret is relabelled or the
// keyring is formatted differently, as by another operator.
func Version(secret *corev1.Secret) string {
	hash := sha256.New()
	for _, key := range slices.Sorted(maps.Keys(secret.Data)) {
		value := string(secret.Data[key])
		if key == "keyring" {
			value = keysOf(value)
		}
		_, _ = fmt.Fprintf(hash, "%s\x00%d\x00%s", key, len(value), value)
	}
	return hex.EncodeToString(hash.Sum(nil)[:8])
}
