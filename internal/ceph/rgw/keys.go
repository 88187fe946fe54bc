package rgw

import (
	"context"
	"crypto/rand"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"syscall"

	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/tool"
	"github.com/castellan-storage/castellan/internal/usertext"
)

// Entries of a realm's Secret. The first two are Rook's.
const (
	AccessKeyName   = "access-key"
	SecretKeyName   = "secret-key"
	PreviousKeyName = "previous-access-key"
)

// RealmKeys is the content of a realm's Secret.
type RealmKeys struct {
	Key Key
	// Previous is the access key that Key replaces, or zero. A rotation is in progress as long as that key still works.
	Previous ceph.Secret
}

// ParseRealmKeys reads the data of a realm's Secret.
func ParseRealmKeys(data map[string][]byte) RealmKeys {
	part := func(name string) ceph.Secret { return ceph.NewSecret(usertext.Trimmed(data[name])) }
	keys := RealmKeys{Key: Key{Access: part(AccessKeyName), Secret: part(SecretKeyName)}}
	if previous := part(PreviousKeyName); !previous.Equal(keys.Key.Access) {
		keys.Previous = previous
	}
	return keys
}

// Data is the inverse of ParseRealmKeys.
func (k RealmKeys) Data() map[string][]byte {
	data := map[string][]byte{AccessKeyName: []byte(k.Key.Access.Reveal()), SecretKeyName: []byte(k.Key.Secret.Reveal())}
	if !k.Previous.IsZero() {
		data[PreviousKeyName] = []byte(k.Previous.Reveal())
	}
	return data
}

// NewKey generates a key.
func NewKey() Key {
	return Key{Access: ceph.NewSecret(rand.Text()[:20]), Secret: ceph.NewSecret((rand.Text() + rand.Text())[:40])}
}

func keyOf(pair Document) Key {
	return Key{ceph.NewSecret(pair.Text("access_key")), ceph.NewSecret(pair.Text("secret_key"))}
}

// SystemKey returns the key with which a zone authenticates to its peers. It may be zero.
func SystemKey(zone Document) Key { return keyOf(zone.Child("system_key")) }

// IsZero reports whether a part of the key is missing.
func (k Key) IsZero() bool { return k.Access.IsZero() || k.Secret.IsZero() }

// Equal compares two keys.
func (k Key) Equal(other Key) bool {
	return k.Access.Equal(other.Access) && k.Secret.Equal(other.Secret)
}

// Document reveals the key in the form that zones and users have it.
func (k Key) Document() Document {
	return Document{"access_key": k.Access.Reveal(), "secret_key": k.Secret.Reveal()}
}

// Zone returns the zone that the gateway has loaded, with its system key.
func (g Gateway) Zone(ctx context.Context) (zone Document, err error) {
	err = g.get(ctx, "/admin/config", url.Values{"type": {"zone"}}, &zone)
	return zone, err
}

// SystemUser returns the ID of the realm's system user, as in Rook.
func (s Site) SystemUser() string { return s.Realm + "-system-user" }

// ReadSystemUser returns all metadata of the system user, or nil if there is none.
func (s Site) ReadSystemUser(ctx context.Context, r tool.Runner) (Document, error) {
	var entry Document
	err := s.Command("metadata get", "--metadata-key=user:"+s.SystemUser()).read(ctx, r, &entry, syscall.ENOENT, "can't get key")
	return entry.Child("data"), err
}

// UserKey returns a user's key with the given access key, or a zero one.
func UserKey(user Document, access ceph.Secret) Key {
	return keyOf(user.Find("keys", "access_key", access.Reveal()))
}

// SetUserKey adds an S3 key to a user, or replaces the secret of one that the user has. The caller needs the capability metadata=*.
//
// It rewrites the user's whole metadata entry, because that request has a body. The other requests take the secret key in
// their URL, which the gateway logs. A secondary zone does not forward the request. The gateway refuses another user's access key.
func (g Gateway) SetUserKey(ctx context.Context, id string, key Key) error {
	const path = "/admin/metadata/user"
	query := url.Values{"key": {id}}
	var entry Document
	if err := g.get(ctx, path, query, &entry); err != nil {
		return err
	}
	user := entry.Child("data")
	if user == nil {
		return fmt.Errorf("the reply to %s has no user", path)
	}

	pair := key.Document()
	pair["user"] = id
	pair["active"] = true
	others := slices.DeleteFunc(user.List("keys"), func(other Document) bool { return keyOf(other).Access.Equal(key.Access) })
	user["keys"] = append(others, pair)

	// The entry's version is left out. The gateway then counts it up, and would otherwise store it unchanged.
	_, err := g(ctx, http.MethodPut, path+"?"+query.Encode(), []byte(Document{"key": "user:" + id, "data": user}.JSON()))
	return err
}

// PutSystemUser returns the command that creates or replaces the system user.
func (s Site) PutSystemUser(key Key) Command {
	return s.AddSystemKey(Document{
		"user_id": s.SystemUser(), "display_name": s.Realm + ".user", "type": "rgw", "system": true, "op_mask": "read, write, delete", "max_buckets": 1000,
	}, key)
}

// AddSystemKey returns the command that stores the system user with one more key.
func (s Site) AddSystemKey(user Document, key Key) Command {
	pair := key.Document()
	pair["user"] = s.SystemUser()
	pair["active"] = true
	return s.putSystemKeys(user, append(user.List("keys"), pair))
}

// RemoveSystemKey returns the command that stores the system user without a key.
func (s Site) RemoveSystemKey(user Document, access ceph.Secret) Command {
	return s.putSystemKeys(user, slices.DeleteFunc(user.Clone().List("keys"), func(pair Document) bool { return keyOf(pair).Access.Equal(access) }))
}

// putSystemKeys replaces the whole user, because `key create` and `key rm` take keys as arguments.
func (s Site) putSystemKeys(user Document, keys []Document) Command {
	name := "user:" + s.SystemUser()
	user = user.Clone()
	user["keys"] = keys
	return s.Command("metadata put", "--metadata-key="+name).withInput(Document{"key": name, "data": user})
}
