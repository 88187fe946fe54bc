package rgw

import (
	"bytes"
	"encoding/json"
	"fmt"
	"strconv"

	"github.com/castellan-storage/castellan/internal/ceph"
)

// Document is a JSON object of radosgw-admin. It is untyped so that an edit preserves the fields of
// every Ceph release. Accessors return zero values for what is missing, and share memory with it.
type Document map[string]any

func decode(data []byte, v any) error {
	d := json.NewDecoder(bytes.NewReader(ceph.StandardJSON(data)))
	d.UseNumber()
	return d.Decode(v)
}

// JSON encodes the document with sorted keys.
func (d Document) JSON() string {
	data, _ := json.Marshal(d) // it holds only JSON values
	return string(data)
}

// Clone returns a deep copy.
func (d Document) Clone() (clone Document) {
	_ = decode([]byte(d.JSON()), &clone) // just encoded
	return clone
}

// Text returns a string field.
func (d Document) Text(key string) string {
	s, _ := d[key].(string)
	return s
}

// Int returns an integer field.
func (d Document) Int(key string) int {
	n, _ := strconv.Atoi(fmt.Sprint(d[key]))
	return n
}

// Strings returns a copy of an array of strings.
func (d Document) Strings(key string) (list []string) {
	data, _ := json.Marshal(d[key]) // it holds only JSON values
	_ = json.Unmarshal(data, &list)
	return list
}

// Child returns an object field.
func (d Document) Child(key string) Document { return asDocument(d[key]) }

func asDocument(v any) Document {
	if m, ok := v.(map[string]any); ok {
		return m
	}
	d, _ := v.(Document)
	return d
}

// List returns the objects of an array field.
func (d Document) List(key string) []Document {
	list, _ := d[key].([]Document)
	items, _ := d[key].([]any)
	for _, item := range items {
		list = append(list, asDocument(item))
	}
	return list
}

// Find returns the first object of an array field that has the given string field.
func (d Document) Find(key, field, value string) Document {
	for _, item := range d.List(key) {
		if item.Text(field) == value {
			return item
		}
	}
	return nil
}
