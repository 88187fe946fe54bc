package users

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/sets"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph/auth"
	"github.com/castellan-storage/castellan/internal/cluster/cephx"
	"github.com/castellan-storage/castellan/internal/cluster/former"
	"github.com/castellan-storage/castellan/internal/csi/clientprofile"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/podspec"
	"github.com/castellan-storage/castellan/internal/storage/volumes"
)

// User is a cephx user of the drivers.
type User struct {
	// Name is the user name without "client.", and without a generation.
	Name string
	// Secret holds userID and userKey.
	Secret string
	Caps   auth.Caps
}

// Users are the four users of the drivers. NFS drivers use those of CephFS, NVMe-oF
// drivers those of RBD.
func Users() []User {
	return []User{
		{Name: "csi-rbd-provisioner", Secret: clientprofile.SecretRBDProvisioner, Caps: auth.Caps{
			"mon": "profile rbd, allow command 'osd blocklist'", "mgr": "allow rw", "osd": "profile rbd"}},
		{Name: "csi-rbd-node", Secret: clientprofile.SecretRBDNode, Caps: auth.Caps{
			"mon": "profile rbd", "mgr": "allow rw", "osd": "profile rbd"}},
		{Name: "csi-cephfs-provisioner", Secret: clientprofile.SecretCephFSProvisioner, Caps: auth.Caps{
			"mon": "allow r, allow command 'osd blocklist'", "mgr": "allow rw", "osd": "allow rw tag cephfs metadata=*", "mds": "allow *"}},
		{Name: "csi-cephfs-node", Secret: clientprofile.SecretCephFSNode, Caps: auth.Caps{
			"mon": "allow r", "mgr": "allow rw", "osd": "allow rwx tag cephfs metadata=*, allow rw tag cephfs data=*", "mds": "allow rw"}},
	}
}

// Entity names a user's entity of a generation, as Rook does. New clusters start at 1; generation
// 0, which has no number, predates key rotation.
func (u User) Entity(generation uint32) string {
	if generation == 0 {
		return "client." + u.Name
	}
	return fmt.Sprintf("client.%s.%d", u.Name, generation)
}

// generation is the inverse of Entity. ok is false for the name of another user.
func (u User) generation(entity string) (generation uint32, ok bool) {
	n, _ := strconv.ParseUint(strings.TrimPrefix(entity, "client."+u.Name+"."), 10, 32)
	return uint32(n), u.Entity(uint32(n)) == entity
}

// Keys is the observed state of the users' keys.
type Keys struct {
	Cluster podspec.Cluster
	// Entities are those that Ceph has.
	Entities []auth.Entity
	// Secrets are those that exist, by name.
	Secrets map[string]*corev1.Secret
	// InUse are the userIDs in the Secrets that exist, by the Secret's name.
	InUse map[string]string
	Spec  cephv1.CSICephxConfig
	// NewKeyType is the type of new keys; "" is Ceph's default.
	NewKeyType cephv1.CephxKeyType
	// Mounted says, by entity, why a mount may still depend on an expired key. It is the result of volumes.KeysInUse for
	// Decision.Expired.
	Mounted map[string]string
}

// Decision holds the planned changes to users and Secrets.
type Decision struct {
	Apply []kit.Object
	Do    []kit.Action
	// Generation is the lowest key generation in the desired Secrets.
	Generation uint32
	// Expired are the keys of prior generations beyond keepPriorKeyCountMax. Do removes those that no mount uses.
	Expired []volumes.Key
	// Prior counts the previous generations that stay valid, for the user that has the most.
	Prior uint8
	// KeyType is the cipher of the keys in use, "" if they differ in it.
	KeyType string
	// Complete is true if Secrets and users are up to date once Apply is done.
	Complete bool
}

// Decide compares users and Secrets with the desired state. Keys are never changed: each
// generation is a new user. An older user is removed only if rotation is enabled, the Secret
// already refers to the new one, and no mount uses it. A key missing from its Secret is read back
// from Ceph, not recreated.
func Decide(keys Keys) Decision {
	decision := Decision{Complete: true, Generation: math.MaxUint32}
	entities := map[string]auth.Entity{}
	for _, e := range keys.Entities {
		entities[e.Name] = e
	}

	keyTypes := sets.New[string]()
	for _, user := range Users() {
		// Keys never change, so another key type needs another generation.
		generation := user.desiredGeneration(keys)
		for keys.wrongType(entities[user.Entity(generation)]) {
			generation++
		}

		decision.Generation = min(decision.Generation, generation)

		// A new user's Secret is written by a later reconcile, which reads the key from Ceph.
		entity, exists := entities[user.Entity(generation)]
		switch {
		case !exists:
			decision.Complete = false
			decision.Do = append(decision.Do, auth.Create(user.Entity(generation), user.Caps, string(keys.NewKeyType)))
			continue
		case !maps.Equal(entity.Caps, user.Caps):
			decision.Do = append(decision.Do, auth.SetCaps(entity.Name, user.Caps))
		}

		keyTypes.Insert(string(cephx.TypeOf(entity.Key)))
		published := cephx.Secret(keys.Cluster, cephx.User{Entity: entity.Name, Secret: user.Secret, KeyOnly: true}, entity.Key)
		former.KeepAdminKeys(published, keys.Secrets[user.Secret])
		decision.Apply = append(decision.Apply, published)

		prior := user.generationsBelow(keys.Entities, generation)
		priorCount := len(prior)

		// Old keys are revoked only if the spec asks for this generation. A generation that a change of key type has caused
		// revokes nothing, because mounted volumes still use the old keys.
		rotationRequested := keys.rotates() && keys.Spec.KeyGeneration >= generation
		secretHasNewUser := keys.InUse[user.Secret] == strings.TrimPrefix(entity.Name, "client.")
		if rotationRequested && secretHasNewUser {
			for _, key := range user.expiredKeys(keys, entities, prior, generation) {
				decision.Expired = append(decision.Expired, key)
				if keys.Mounted[key.Entity] == "" {
					decision.Do = append(decision.Do, auth.Remove(key.Entity))
					priorCount--
				}
			}
		}
		decision.Prior = max(decision.Prior, uint8(min(priorCount, math.MaxUint8)))
	}

	if len(keyTypes) == 1 {
		decision.KeyType, _ = keyTypes.PopAny()
	}
	return decision
}

// expiredKeys returns the keys of the oldest prior generations, all but the last keepPriorKeyCountMax.
// prior is in ascending order, and current is the generation that follows it.
func (u User) expiredKeys(keys Keys, entities map[string]auth.Entity, prior []uint32, current uint32) []volumes.Key {
	var expired []volumes.Key
	for i := range len(prior) - int(keys.Spec.KeepPriorKeyCountMax) {
		successor := current
		if i+1 < len(prior) {
			successor = prior[i+1]
		}

		key := volumes.Key{
			Entity:   u.Entity(prior[i]),
			Secret:   corev1.SecretReference{Namespace: keys.Cluster.Namespace, Name: u.Secret},
			Replaced: cephx.Created(entities[u.Entity(successor)].Key),
		}
		if strings.HasSuffix(u.Name, "-provisioner") {
			key.Provisioner = entities[key.Entity].Key
		}
		expired = append(expired, key)
	}
	return expired
}

// wrongType reports whether e has a key of another type than the spec explicitly asks for.
func (k Keys) wrongType(e auth.Entity) bool {
	t := cephx.TypeOf(e.Key)
	return t != "" && k.Spec.KeyType != "" && t != k.Spec.KeyType
}

func (k Keys) rotates() bool { return cephx.Enabled(k.Spec.CephxConfig) }

// desiredGeneration returns the generation for a user's Secret: the current one, or a higher one from the
// spec. If there is no Secret, or a restored Secret names a user that is gone, the newest generation in Ceph counts.
func (u User) desiredGeneration(keys Keys) uint32 {
	generation, inSecret := u.generation("client." + keys.InUse[u.Secret])
	existing := u.generationsBelow(keys.Entities, math.MaxUint32)
	switch {
	case !inSecret && len(existing) == 0:
		generation = 1 // a new cluster
	case !inSecret:
		generation = slices.Max(existing) // the Secret is lost, or names an unrelated user
	case !slices.Contains(existing, generation):
		generation = slices.Max(append(existing, generation)) // the Secret names a user that is gone
	}

	if keys.rotates() {
		generation = max(generation, keys.Spec.KeyGeneration)
	}
	return generation
}

// generationsBelow returns the user's generations in Ceph that are less than below, in ascending order.
func (u User) generationsBelow(entities []auth.Entity, below uint32) []uint32 {
	var list []uint32
	for _, e := range entities {
		if g, ok := u.generation(e.Name); ok && g < below {
			list = append(list, g)
		}
	}
	slices.SortFunc(list, cmp.Compare[uint32])
	return list
}

// ownedSecrets returns the Secrets that the CephCluster owns. They are deleted when spec.csi.skipUserCreation is set.
func ownedSecrets(secrets []corev1.Secret, owner metav1.OwnerReference) []kit.Object {
	var owned []kit.Object
	for i := range secrets {
		s := &secrets[i]
		if names.OwnedBy(s, owner.Kind, &metav1.ObjectMeta{Name: owner.Name, UID: owner.UID}) {
			owned = append(owned, &corev1.Secret{Name: s.Name, Namespace: s.Namespace, UID: s.UID})
		}
	}
	return owned
}
