package clusterconfig

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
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
	var b bytes.Buffer
	b.WriteByte('[')
	for i, e := range f.entries {
		if i > 0 {
			b.WriteByte(',')
		}
		b.Write(e.raw)
	}
	b.WriteByte(']')
	return b.String()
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
	previous := make(map[string]json.RawMessage, len(before.entries))
	for _, e := range before.entries {
		if _, twice := previous[e.id]; !twice && e.id != "" {
			previous[e.id] = e.raw
		}
	}

	var ids []string
	seen := make(map[string]bool, len(after.entries))
	for _, e := range after.entries {
		if e.id == "" || seen[e.id] {
			continue
		}
		seen[e.id] = true
		if !bytes.Equal(previous[e.id], e.raw) {
			ids = append(ids, e.id)
		}
		delete(previous, e.id)
	}

	// The records that are left in previous were removed.
	return slices.AppendSeq(ids, maps.Keys(previous))
}

// Set puts a record in place of the one with the same cluster id, or at the end.
// Keys of the old record that this package does not know are kept; further
// records with the same cluster id, which no driver would ever see, are dropped.
func (f *File) Set(record Record) error {
	if record.ClusterID == "" {
		return fmt.Errorf("writing a record to %s: it has no cluster id", ConfigKey)
	}
	raw, err := record.encode()
	if err != nil {
		return fmt.Errorf("encoding the record of cluster %q: %w", record.ClusterID, err)
	}

	i := f.index(record.ClusterID)
	if i < 0 {
		f.entries = append(f.entries, entry{record.ClusterID, raw})
		return nil
	}

	sameCluster := func(e entry) bool { return e.id == record.ClusterID }
	if bytes.Equal(raw, f.entries[i].raw) && !slices.ContainsFunc(f.entries[i+1:], sameCluster) {
		return nil
	}
	raw, err = merge(f.entries[i].raw, raw, managedKeys())
	if err != nil {
		return fmt.Errorf("merging the record of cluster %q: %w", record.ClusterID, err)
	}
	f.entries[i].raw = raw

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

	raw, err := record.encode()
	if err != nil {
		return false
	}
	if bytes.Equal(raw, f.entries[i].raw) {
		return true
	}

	// The stored record may differ only by keys of others, which Set would keep.
	merged, err := merge(f.entries[i].raw, raw, managedKeys())
	return err == nil && bytes.Equal(merged, f.entries[i].raw)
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
