package clusterconfig

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/util/sets"
)

// ErrBroken indicates that a file is not a valid JSON list. It must be fixed manually, because
// overwriting it could lose records.
var ErrBroken = errors.New("not a valid JSON list of records")

// File is config.json: a list of records, one per cluster ID. Some may have been written by hand or by other programs.
type File struct {
	entries []entry
}

// entry is one record as stored in the file.
type entry struct {
	id  string // empty where there is no cluster id
	raw json.RawMessage
}

// Parse parses config.json. Empty text is an empty list.
func Parse(text string) (File, error) {
	if strings.TrimSpace(text) == "" {
		return File{}, nil
	}

	var raws []json.RawMessage
	if err := json.Unmarshal([]byte(text), &raws); err != nil {
		return File{}, fmt.Errorf("reading %s: %w: %w", ConfigKey, ErrBroken, err)
	}

	f := File{entries: make([]entry, 0, len(raws))}
	for _, raw := range raws {
		f.entries = append(f.entries, entry{id: clusterIDOf(raw), raw: raw})
	}
	return f, nil
}

// clusterIDOf returns a record's cluster ID as a driver would read it, or "" if raw is not a
// record.
func clusterIDOf(raw json.RawMessage) string {
	var r struct {
		ClusterID string `json:"clusterID"`
	}
	if json.Unmarshal(raw, &r) != nil {
		return ""
	}
	return r.ClusterID
}

// String formats the file. A record that was not changed keeps the bytes that were read.
func (f File) String() string {
	var records []string
	for _, e := range f.entries {
		records = append(records, string(e.raw))
	}
	return "[" + strings.Join(records, ",") + "]"
}

// IDs returns the cluster ids in the order of the file.
func (f File) IDs() []string {
	ids := make([]string, 0, len(f.entries))
	for _, e := range f.entries {
		if e.id != "" {
			ids = append(ids, e.id)
		}
	}
	return ids
}

// Len is the number of records, those of others included.
func (f File) Len() int { return len(f.entries) }

// Get returns the first record with the cluster id, which is the one that drivers use. ok is false
// if there is none. A record that is there and cannot be read is an error.
func (f File) Get(id string) (r Record, ok bool, err error) {
	i := f.index(id)
	if i < 0 {
		return Record{}, false, nil
	}
	if err := json.Unmarshal(f.entries[i].raw, &r); err != nil {
		return Record{}, false, fmt.Errorf("reading the record of cluster %q in %s: %w: %w", id, ConfigKey, ErrBroken, err)
	}
	return r, true, nil
}

// Differing returns the cluster ids whose records are not the same, byte for byte, in two files:
// changed, added or removed ones.
func Differing(before, after File) []string {
	previous := before.byID()
	current := after.byID()
	all := sets.List(sets.KeySet(previous).Union(sets.KeySet(current)))
	return slices.DeleteFunc(all, func(id string) bool { return bytes.Equal(previous[id], current[id]) })
}

// byID returns the record that drivers use for each cluster id, which is the first.
func (f File) byID() map[string]json.RawMessage {
	records := map[string]json.RawMessage{}
	for _, e := range slices.Backward(f.entries) {
		records[e.id] = e.raw
	}
	delete(records, "")
	return records
}

// Set puts a record in place of the one with the same cluster id, or at the end.
// Keys of the old record that this package does not know are kept; further
// records with the same cluster id, which no driver would ever see, are dropped.
func (f *File) Set(record Record) error {
	if record.ClusterID == "" {
		return fmt.Errorf("writing a record to %s: it has no cluster id", ConfigKey)
	}
	raw := record.encode()

	i := f.index(record.ClusterID)
	if i < 0 {
		f.entries = append(f.entries, entry{record.ClusterID, raw})
		return nil
	}

	sameCluster := func(e entry) bool { return e.id == record.ClusterID }
	if bytes.Equal(raw, f.entries[i].raw) && !slices.ContainsFunc(f.entries[i+1:], sameCluster) {
		return nil
	}
	f.entries[i].raw = merge(f.entries[i].raw, raw, managedKeys())

	// Drop the later records with the same cluster id.
	tail := slices.DeleteFunc(slices.Clone(f.entries[i+1:]), sameCluster)
	f.entries = append(f.entries[:i+1], tail...)
	return nil
}

// Raw returns the JSON of the first record with the cluster id, or nil.
func (f File) Raw(id string) json.RawMessage {
	if i := f.index(id); i >= 0 {
		return f.entries[i].raw
	}
	return nil
}

// SetRaw puts the JSON of a record in place of the first with the same cluster id, or at the end.
func (f *File) SetRaw(raw json.RawMessage) {
	id := clusterIDOf(raw)
	if i := f.index(id); i >= 0 {
		f.entries[i].raw = raw
		return
	}
	f.entries = append(f.entries, entry{id, raw})
}

// Remove drops every record with the cluster id. The others keep their order.
func (f *File) Remove(id string) {
	f.entries = slices.DeleteFunc(f.entries, func(e entry) bool { return e.id != "" && e.id == id })
}

// Holds reports whether Set(record) would leave the file unchanged.
func (f File) Holds(record Record) bool {
	i := f.index(record.ClusterID)
	if i < 0 {
		return false
	}

	raw := record.encode()
	if bytes.Equal(raw, f.entries[i].raw) {
		return true
	}

	// The stored record may differ only by keys of others, which Set would keep.
	return bytes.Equal(merge(f.entries[i].raw, raw, managedKeys()), f.entries[i].raw)
}

// Clone returns a copy that can be changed on its own.
func (f File) Clone() File {
	return File{entries: slices.Clone(f.entries)}
}

func (f File) index(id string) int {
	if id == "" {
		return -1
	}
	return slices.IndexFunc(f.entries, func(e entry) bool { return e.id == id })
}
