// Package auth provides the commands for cephx entities, their keys and caps. Keys are always
// ceph.Secret, so neither an entity nor an error can print one. Key length is not validated:
// aes256k keys have 60 characters, aes keys 40, and only Ceph knows which it accepts.
package auth

import (
	"context"
	"errors"
	"fmt"
	"sort"
	"strings"

	"github.com/castellan-storage/castellan/internal/ceph"
)

// Client sends auth commands through a Commander.
type Client struct {
	c       ceph.Commander
	keyType string
}

// New returns a stateless Client.
func New(c ceph.Commander) Client { return Client{c: c} }

// WithKeyType sets the cipher ("aes", "aes256k") that GetOrCreate and Rotate request. It requires
// Ceph 20 or newer. Empty selects Ceph's default.
func (c Client) WithKeyType(cipher string) Client {
	c.keyType = cipher
	return c
}

func (c Client) typed(cmd ceph.Command) ceph.Command {
	if c.keyType != "" {
		cmd.Args["key_type"] = c.keyType
	}
	return cmd
}

// Caps are what an entity may do, by daemon type: mon, mgr, osd, mds.
type Caps map[string]string

// Args formats the caps as Ceph expects: type, cap, type, cap, ..., sorted.
func (c Caps) Args() []string {
	types := make([]string, 0, len(c))
	for t := range c {
		types = append(types, t)
	}
	sort.Strings(types)
	out := make([]string, 0, 2*len(c))
	for _, t := range types {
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
	list, err := ceph.RecentMonJSON[entities](ctx, r, ceph.Query("auth ls"))
	return list.Dump, err
}

// Export is List with the pending keys.
func (c Client) Export(ctx context.Context) ([]Entity, error) {
	return ceph.MonJSON[[]Entity](ctx, c.c, ceph.Query("auth export"))
}

// RecentExport is like Export, but the result may be up to ceph.RecentAge old.
func RecentExport(ctx context.Context, r ceph.Recent) ([]Entity, error) {
	return ceph.RecentMonJSON[[]Entity](ctx, r, ceph.Query("auth export"))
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
	return c.one(ctx, ceph.Query("auth get", "entity", entity))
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

// Create creates an entity unless it exists. keyType is as in WithKeyType. EINVAL: it exists with
// other caps.
func Create(entity string, caps Caps, keyType string) ceph.Change {
	cmd := ceph.Cmd("auth get-or-create", "entity", entity, "caps", caps.Args())
	return ceph.Change{What: "creating user " + entity, Command: Client{keyType: keyType}.typed(cmd)}
}

// GetOrCreate returns the entity, created with these caps if it was missing. EINVAL: it exists
// with other caps (see SetCaps).
func (c Client) GetOrCreate(ctx context.Context, entity string, caps Caps) (Entity, error) {
	return c.one(ctx, Create(entity, caps, c.keyType).Command)
}

// Add creates the entity with the key and caps given. EEXIST: it exists with another key; EINVAL:
// with other caps.
func (c Client) Add(ctx context.Context, e Entity) error {
	keyring := fmt.Sprintf("[%s]\n\tkey = %s\n", e.Name, e.Key.Reveal())
	return ceph.Discard(c.c.Mon(ctx,
		ceph.Cmd("auth add", "entity", e.Name, "caps", e.Caps.Args()).WithIn([]byte(keyring))))
}

// Import creates or overwrites entities from the content of a keyring file. EINVAL: invalid
// keyring.
func (c Client) Import(ctx context.Context, keyring ceph.Secret) error {
	return ceph.Discard(c.c.Mon(ctx, ceph.Cmd("auth import").WithIn([]byte(keyring.Reveal()))))
}

// SetCaps replaces all caps of an entity. ENOENT: no such entity; EINVAL: a cap
// that does not parse.
func SetCaps(entity string, caps Caps) ceph.Change {
	return ceph.Change{What: "setting the caps of " + entity, Command: ceph.Cmd("auth caps", "entity", entity, "caps", caps.Args())}
}

// SetCaps executes the change [SetCaps].
func (c Client) SetCaps(ctx context.Context, entity string, caps Caps) error {
	return SetCaps(entity, caps).Do(ctx, c.c)
}

// Remove removes an entity. It succeeds if the target does not exist.
func Remove(entity string) ceph.Change {
	return ceph.Change{What: "removing user " + entity, Command: ceph.Cmd("auth rm", "entity", entity)}
}

// Rotate replaces an entity's key immediately; clients that use the old key lose access. ENOENT:
// no such entity; EINVAL: Ceph is older than 19.2.3. Every call makes another key.
func Rotate(entity, keyType string) ceph.Change {
	return ceph.Change{What: "rotating the key of " + entity, Command: Client{keyType: keyType}.typed(ceph.Cmd("auth rotate", "entity", entity))}
}

// Rotate executes the change [Rotate] and returns the entity.
func (c Client) Rotate(ctx context.Context, entity string) (Entity, error) {
	return c.one(ctx, Rotate(entity, c.keyType).Command)
}

func (c Client) one(ctx context.Context, cmd ceph.Command) (Entity, error) {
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
