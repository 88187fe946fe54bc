// Package auth provides the commands for cephx entities, their keys and caps. Keys are always
// ceph.Secret, so neither an entity nor an error can print one. Key length is not validated:
// aes256k keys have 60 characters, aes keys 40, and only Ceph knows which it accepts.
package auth

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/castellan-storage/castellan/internal/ceph"
)

// Client sends auth commands through a Commander.
type Client struct{ c ceph.Commander }

// New returns a stateless Client.
func New(c ceph.Commander) Client { return Client{c} }

// withKeyType requests a cipher ("aes", "aes256k") for a new key, which requires Ceph 20 or newer.
// Empty selects Ceph's default.
func withKeyType(cmd ceph.Command, keyType string) ceph.Command {
	if keyType != "" {
		cmd.Args["key_type"] = keyType
	}
	return cmd
}

// Caps are what an entity may do, by daemon type: mon, mgr, osd, mds.
type Caps map[string]string

// Args formats the caps as Ceph expects: type, cap, type, cap, ..., sorted.
func (c Caps) Args() []string {
	out := make([]string, 0, 2*len(c))
	for _, t := range slices.Sorted(maps.Keys(c)) {
		out = append(out, t, c[t])
	}
	return out
}

// Entity is one entry of the auth database.
type Entity struct {
	// Name is e.g. client.admin or osd.3.
	Name string      `json:"entity"`
	Key  ceph.Secret `json:"key"`
	// PendingKey, if there is one, is valid too and replaces Key within five seconds of its first
	// use. List and Recent omit it.
	PendingKey ceph.Secret `json:"pending_key,omitzero"`
	Caps       Caps        `json:"caps"`
}

// Keyring formats the entity as a keyring file, in plaintext.
func (e Entity) Keyring() ceph.Secret {
	var b strings.Builder
	fmt.Fprintf(&b, "[%s]\n\tkey = %s\n", e.Name, e.Key.Reveal())
	args := e.Caps.Args()
	for i := 0; i < len(args); i += 2 {
		fmt.Fprintf(&b, "\tcaps %s = %q\n", args[i], args[i+1])
	}
	return ceph.NewSecret(b.String())
}

// List reads all entities.
func (c Client) List(ctx context.Context) ([]Entity, error) {
	r, err := ceph.MonJSON[entities](ctx, c.c, ceph.Query("auth ls"))
	return r.Dump, err
}

// Recent is like List, but the result may be up to ceph.RecentAge old.
func Recent(ctx context.Context, r ceph.Recent) ([]Entity, error) {
	list, err := r.MonJSON[entities](ctx, ceph.Query("auth ls"))
	return list.Dump, err
}

// Export is List with the pending keys.
func (c Client) Export(ctx context.Context) ([]Entity, error) {
	return ceph.MonJSON[[]Entity](ctx, c.c, ceph.Query("auth export"))
}

// RecentExport is like Export, but the result may be up to ceph.RecentAge old.
func RecentExport(ctx context.Context, r ceph.Recent) ([]Entity, error) {
	return r.MonJSON[[]Entity](ctx, ceph.Query("auth export"))
}

// CreatePending gives an entity a pending key of Ceph's default type, unless it has one.
func CreatePending(entity string) ceph.Change {
	return ceph.Change{What: "creating the next key of " + entity, Command: ceph.Cmd("auth get-or-create-pending", "entity", entity)}
}

// CommitPending replaces an entity's key with its pending key, if it has one.
func CommitPending(entity string) ceph.Change {
	return ceph.Change{What: "revoking the old key of " + entity, Command: ceph.Cmd("auth commit-pending", "entity", entity)}
}

// ClearPending discards an entity's pending key, if it has one.
func ClearPending(entity string) ceph.Change {
	return ceph.Change{What: "discarding the next key of " + entity, Command: ceph.Cmd("auth clear-pending", "entity", entity)}
}

// entities is the output of `auth ls`.
type entities struct {
	Dump []Entity `json:"auth_dump"`
}

// Get reads one entity. ENOENT: no such entity.
func (c Client) Get(ctx context.Context, entity string) (Entity, error) {
	cmd := ceph.Query("auth get", "entity", entity)
	list, err := ceph.MonJSON[[]Entity](ctx, c.c, cmd)
	if err != nil {
		return Entity{}, err
	}
	if len(list) != 1 || list[0].Key.IsZero() {
		return Entity{}, &ceph.DecodeError{Prefix: cmd.Prefix,
			Err: fmt.Errorf("expected one entity with a key, got %d entities", len(list))}
	}
	return list[0], nil
}

// GetKey reads one entity's key. ENOENT: no such entity.
func (c Client) GetKey(ctx context.Context, entity string) (ceph.Secret, error) {
	cmd := ceph.Query("auth get-key", "entity", entity)
	r, err := ceph.MonJSON[struct {
		Key ceph.Secret `json:"key"`
	}](ctx, c.c, cmd)
	if err == nil && r.Key.IsZero() {
		err = &ceph.DecodeError{Prefix: cmd.Prefix, Err: errors.New("reply contains no key")}
	}
	return r.Key, err
}

// Create creates an entity unless it exists. keyType may be empty. EINVAL: it exists with
// other caps.
func Create(entity string, caps Caps, keyType string) ceph.Change {
	cmd := ceph.Cmd("auth get-or-create", "entity", entity, "caps", caps.Args())
	return ceph.Change{What: "creating user " + entity, Command: withKeyType(cmd, keyType)}
}

// Import creates or overwrites entities from the content of a keyring file. EINVAL: invalid
// keyring.
func Import(keyring ceph.Secret) ceph.Change {
	return ceph.Change{What: "importing a keyring", Command: ceph.Cmd("auth import").WithIn([]byte(keyring.Reveal()))}
}

// SetCaps replaces all caps of an entity. ENOENT: no such entity; EINVAL: a cap
// that does not parse.
func SetCaps(entity string, caps Caps) ceph.Change {
	return ceph.Change{What: "setting the caps of " + entity, Command: ceph.Cmd("auth caps", "entity", entity, "caps", caps.Args())}
}

// Remove removes an entity. It succeeds if the target does not exist.
func Remove(entity string) ceph.Change {
	return ceph.Change{What: "removing user " + entity, Command: ceph.Cmd("auth rm", "entity", entity)}
}

// Rotate replaces an entity's key immediately; clients that use the old key lose access. ENOENT:
// no such entity; EINVAL: Ceph is older than 19.2.3. Every call makes another key.
func Rotate(entity, keyType string) ceph.Change {
	return ceph.Change{What: "rotating the key of " + entity, Command: withKeyType(ceph.Cmd("auth rotate", "entity", entity), keyType)}
}

// StoreKey has a running OSD write a key to its disk, where it reads it at the next start.
func StoreKey(osd string, key ceph.Secret) ceph.Change {
	return ceph.Change{What: "storing the key of " + osd + " on its disk", To: ceph.Target(osd),
		Command: ceph.Cmd("rotate-stored-key").WithIn([]byte(key.Reveal()))}
}

// Find returns the entity of this name, such as "client.admin".
func Find(entities []Entity, name string) (Entity, bool) {
	if i := slices.IndexFunc(entities, func(e Entity) bool { return e.Name == name }); i >= 0 {
		return entities[i], true
	}
	return Entity{}, false
}
