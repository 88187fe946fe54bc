// Package record stores what the operator must remember as JSON: in Ceph's config-key store, in a RADOS
// omap, or in a Secret or ConfigMap. A record is declared as a constant that names its place and its type:
//
//	const poolRecord = record.InCeph[applied]("castellan/pools/<pool>")
//
// Of fills in the placeholders. A record is absent only if its store says so: a failed read and a value that
// does not decode are errors. Every record must be listed in docs/development/records.md.
//
// After a rollback, a record may have fields that a later release has added. A write keeps them if it is given what was stored,
// so use Save and Data only for a record that is new, or is no struct.
package record

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"regexp"

	jsonpatch "github.com/evanphx/json-patch/v5"
)

var placeholder = regexp.MustCompile(`<[a-z-]+>`)

// fill replaces the placeholders of a pattern in order. It panics if there are too few values.
func fill(pattern string, values []string) string {
	return placeholder.ReplaceAllStringFunc(pattern, func(string) (value string) {
		value = values[0]
		values = values[1:]
		return value
	})
}

// encode returns value as JSON. It panics for a type that JSON cannot hold, which is a programming error.
func encode(value any) []byte {
	data, err := json.Marshal(value)
	if err != nil {
		panic(fmt.Sprintf("encoding a record of type %T: %v", value, err))
	}
	return data
}

// Encode returns value as JSON, with those fields of stored that T does not have. stored is the JSON that it replaces, or empty.
func Encode[T any](stored []byte, value T) []byte {
	data := encode(value)

	strict := json.NewDecoder(bytes.NewReader(stored))
	strict.DisallowUnknownFields()
	var known T
	if strict.Decode(new(T)) == nil || json.Unmarshal(stored, &known) != nil {
		return data
	}

	// Only the changes of the known fields are applied to what is stored.
	changes, err := jsonpatch.CreateMergePatch(encode(known), data)
	merged, mergeErr := jsonpatch.MergePatch(stored, changes)
	if cmp.Or(err, mergeErr) != nil {
		return data // only an object can be merged
	}
	return merged
}

// decode parses a record. On an error it returns the zero value, never a partly decoded one. where names the record in the
// error.
func decode[T any](where string, data []byte) (value T, err error) {
	if err := json.Unmarshal(data, &value); err != nil {
		var zero T
		return zero, fmt.Errorf("%s is damaged; repair it, or save a copy and delete it: %w", where, err)
	}
	return value, nil
}
