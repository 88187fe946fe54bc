package export

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph/auth"
	"github.com/castellan-storage/castellan/internal/ceph/mon"
	"github.com/castellan-storage/castellan/internal/cluster/cephx"
	"github.com/castellan-storage/castellan/internal/cluster/identity"
)

// operatorRole is the user that the consumer's operator connects as.
const operatorRole = "healthchecker"

// user is a cephx user. The key of a CSI role goes into Secret rook-<role> in every generation, because
// PersistentVolumes refer to the Secret by name.
type user struct {
	role string
	caps auth.Caps
}

// entity returns the name of one generation of a user, such as client.csi-rbd-node-east.2.
func (e *export) entity(u user, generation uint) string {
	return fmt.Sprintf("client.%s-%s.%d", u.role, e.Consumer, generation)
}

// generations returns the existing entities of a user, by generation. Those of other consumers never match.
func (e *export) generations(u user, all []auth.Entity) map[uint]auth.Entity {
	found := map[uint]auth.Entity{}
	for _, entity := range all {
		n, _ := strconv.ParseUint(entity.Name[strings.LastIndex(entity.Name, ".")+1:], 10, 0)
		if entity.Name == e.entity(u, uint(n)) {
			found[uint(n)] = entity
		}
	}
	return found
}

// planUsers chooses the generation, and plans the operator's user and the users that the earlier steps have added.
func (e *export) planUsers(ctx context.Context) error {
	all, err := auth.New(e.ceph).List(ctx)
	if err != nil {
		return err
	}

	// The operator's user is created first. If a rotation was interrupted, its newest generation is therefore the one to complete.
	operatorUser := user{role: operatorRole, caps: auth.Caps{"mon": "allow r"}}
	e.users = slices.Insert(e.users, 0, operatorUser)
	e.Generation = cmp.Or(e.Generation, newest(e.generations(operatorUser, all)), 1)

	var superseded []string
	for _, u := range e.users {
		have := e.generations(u, all)
		if err := e.planUser(u, have); err != nil {
			return err
		}

		for _, n := range slices.Sorted(maps.Keys(have)) {
			if n < e.Generation {
				superseded = append(superseded, have[n].Name)
			}
		}
	}

	if len(superseded) > 0 {
		e.notes = append(e.notes, "once every volume has been mounted again, revoke these with `ceph auth rm`: "+strings.Join(superseded, " "))
	}
	return nil
}

// newest returns the highest generation, or 0 if there is none.
func newest(generations map[uint]auth.Entity) uint {
	return slices.Max(append(slices.Collect(maps.Keys(generations)), 0))
}

// planUser plans to create a user in e.Generation, or to update its capabilities. have holds the user's existing generations.
func (e *export) planUser(wanted user, have map[uint]auth.Entity) error {
	name := e.entity(wanted, e.Generation)
	// A new generation is compared with the newest existing one, so that a rotation changes no capability or key type by accident.
	current, exists := have[e.Generation]
	if !exists {
		current = have[newest(have)]
	}
	keyType, err := e.keyType(wanted, current)
	if err != nil {
		return err
	}

	capsDiffer := current.Name != "" && !maps.Equal(current.Caps, wanted.caps)
	switch {
	case capsDiffer && !e.UpdateCaps:
		return fmt.Errorf("%s has the capabilities %q, and these flags need %q; volumes may lose access, so confirm with --update-caps",
			current.Name, current.Caps.Args(), wanted.caps.Args())
	case !exists:
		create := auth.Create(name, wanted.caps, keyType)
		create.What += fmt.Sprintf(" with %q", wanted.caps.Args())
		e.changes = append(e.changes, create)
	case e.KeyType != "" && keyType != "" && keyType != string(cephx.TypeOf(current.Key)): // an existing key cannot change its type
		return fmt.Errorf("--cephx-key-type: %s has a key of another type; add --key-generation=%d", name, newest(have)+1)
	case capsDiffer:
		e.changes = append(e.changes, auth.SetCaps(name, wanted.caps))
	}
	return nil
}

// keyType returns the type of a new key, or "" for the provider's default. CSI keeps the type of its
// previous key, and starts with aes, which every kernel supports.
func (e *export) keyType(u user, previous auth.Entity) (string, error) {
	const aes = string(cephv1.CephxKeyTypeAES)
	want := cmp.Or(e.KeyType, string(cephx.TypeOf(previous.Key)), aes)
	allowed := e.monmap.AllowedCiphers
	switch {
	case u.role == operatorRole: // no kernel uses this key
		return "", nil
	case len(allowed) == 0 && want == aes: // older releases list no ciphers, and have only aes
		return "", nil
	case !slices.Contains(allowed, mon.Cipher{Name: want}):
		return "", fmt.Errorf("--cephx-key-type: the provider does not allow %s keys; "+
			"see auth_allowed_ciphers in `ceph mon dump`. aes256k needs Linux 7.0 and ceph-csi 3.17.1", want)
	}
	return want, nil
}

// userSecrets reads the users' keys, and returns a Secret for each.
func (e *export) userSecrets(ctx context.Context) (secrets []object, err error) {
	for _, u := range e.users {
		name := e.entity(u, e.Generation)
		key, err := auth.New(e.ceph).GetKey(ctx, name)
		if err != nil {
			return nil, err
		}

		secret := "rook-" + u.role
		values := map[string]string{"userID": strings.TrimPrefix(name, "client."), "userKey": key.Reveal()}
		if u.role == operatorRole {
			secret = identity.Secret
			values = map[string]string{
				"cluster-name": e.Namespace, "fsid": e.monmap.FSID, "ceph-username": name, "ceph-secret": key.Reveal(),
				"admin-secret": "admin-secret", "mon-secret": "mon-secret",
			}
		}
		secrets = append(secrets, e.secret(secret, values))
	}
	return secrets, nil
}
