package record

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"unicode/utf16"

	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/config"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/state"
)

// Prefix starts the key of every InCeph.
const Prefix = "castellan/"

// Keys holds the encoded records in the config-key store, by key. It is shared between reconciles and must
// not be modified.
type Keys map[string]string

// ReadKeys reads all records with one command. They may be up to ceph.RecentAge old.
func ReadKeys(ctx context.Context, r ceph.Recent) (Keys, error) {
	return config.RecentKeys(ctx, r, Prefix)
}

// InCeph is the key of a record in the config-key store, which the mons hold. It outlives the Kubernetes objects. Keys have
// the form castellan/<kind in plural>/<name>. The record of a part of a resource appends another /<kind in plural>/<name> to
// the resource's key.
type InCeph[T any] string

// Of fills in the placeholders of the key.
func (r InCeph[T]) Of(names ...string) InCeph[T] { return InCeph[T](fill(string(r), names)) }

// In reports whether the record exists, damaged or not.
func (r InCeph[T]) In(keys Keys) bool {
	_, found := keys[string(r)]
	return found
}

// Read returns the record, or the zero value if there is none.
func (r InCeph[T]) Read(keys Keys) (value T, err error) {
	if !r.In(keys) {
		return value, nil
	}
	return decode[T]("config key "+string(r), r.stored(keys))
}

// stored returns the record's JSON in its present form.
func (r InCeph[T]) stored(keys Keys) []byte {
	return state.Current().UpgradeCephRecord(string(r), []byte(keys[string(r)]))
}

// Save returns the change that stores a new record.
func (r InCeph[T]) Save(value T) ceph.Change { return r.SaveOver(nil, value) }

// SaveOver returns the change that replaces the record in keys, if there is one.
func (r InCeph[T]) SaveOver(keys Keys, value T) ceph.Change {
	return config.SetKey(string(r), ascii(Encode(r.stored(keys), value)))
}

// ascii replaces the non-ASCII characters in JSON with \u escapes, because `config-key dump` omits a value that has any.
func ascii(data []byte) (escaped []byte) {
	for _, unit := range utf16.Encode([]rune(string(data))) {
		if unit <= '~' {
			escaped = append(escaped, byte(unit))
		} else {
			escaped = fmt.Appendf(escaped, `\u%04x`, unit)
		}
	}
	return escaped
}

// Update is SaveOver, but returns no action if the record has this value.
func (r InCeph[T]) Update(keys Keys, value T) []kit.Action {
	if keys[string(r)] == string(ascii(Encode(r.stored(keys), value))) {
		return nil
	}
	return []kit.Action{r.SaveOver(keys, value)}
}

// Remove returns the change that removes the record.
func (r InCeph[T]) Remove() ceph.Change { return config.RemoveKey(string(r)) }

// RemoveAll returns the actions that remove the record, if it exists, and the records of its parts.
func (r InCeph[T]) RemoveAll(keys Keys) (do []kit.Action) {
	var found []string
	for key := range keys {
		if key == string(r) || strings.HasPrefix(key, string(r)+"/") {
			found = append(found, key)
		}
	}

	slices.Sort(found)
	for _, key := range found {
		do = append(do, config.RemoveKey(key))
	}
	return do
}

// InOmap is the name of a RADOS object whose omap holds records. They live as long as the pool, and a peer
// with access to the pool can read them.
type InOmap[T any] string

// At returns the record with the given key in a pool and namespace.
func (r InOmap[T]) At(pool, namespace, key string) OmapEntry[T] {
	return OmapEntry[T]{Object: ceph.Object{Pool: pool, Namespace: namespace, Name: string(r)}, Key: key}
}

// OmapEntry is one record of an InOmap. It is removed with its object.
type OmapEntry[T any] struct {
	Object ceph.Object
	Key    string
}

// String names the record in messages.
func (e OmapEntry[T]) String() string {
	return fmt.Sprintf("omap key %s of object %s in pool %s", e.Key, e.Object.Name, e.Object.Pool)
}

// Read returns the record, or the zero value if it, its object or its pool does not exist.
func (e OmapEntry[T]) Read(ctx context.Context, objects ceph.Objects) (value T, err error) {
	data, found, err := e.stored(ctx, objects)
	if !found {
		return value, err
	}
	return decode[T](e.String(), data)
}

// stored returns the record's JSON in its present form.
func (e OmapEntry[T]) stored(ctx context.Context, objects ceph.Objects) (data []byte, found bool, _ error) {
	omap, err := objects.Omap(ctx, e.Object)
	if ceph.IgnoreNotFound(err) != nil {
		return nil, false, fmt.Errorf("reading %s: %w", e, err)
	}
	data, found = omap[e.Key]
	return state.Current().UpgradeCephRecord(e.Object.Name, data), found, nil
}

// Save returns the action that stores the record.
func (e OmapEntry[T]) Save(value T) SetOmap[T] { return SetOmap[T]{Entry: e, Value: value} }

// SetOmap sets one omap key, and keeps the fields that T does not have.
type SetOmap[T any] struct {
	Entry OmapEntry[T]
	Value T
}

// String implements kit.Action.
func (a SetOmap[T]) String() string { return "setting " + a.Entry.String() }

// Do implements access.Action.
func (a SetOmap[T]) Do(ctx context.Context, c ceph.Commander) error {
	objects := ceph.ObjectsOf(c)
	stored, _, err := a.Entry.stored(ctx, objects)
	if err != nil {
		return err
	}
	return objects.SetOmap(ctx, a.Entry.Object, map[string][]byte{a.Entry.Key: Encode(stored, a.Value)})
}
