// Package record stores what the operator must remember as JSON: in Ceph's config-key store, in a RADOS
// omap, or in a Secret or ConfigMap. A record is declared as a constant that names its place and its type:
//
//	const poolRecord = record.InCeph[applied]("castellan/pools/<pool>")
//
// Of fills in the placeholders. A record is absent only if its store says so: a failed read and a value that
// does not decode are errors. Every record must be listed in docs/development/records.md.
package record

import (
	"encoding/json"
	"fmt"
	"regexp"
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

// decode parses a record. On an error it returns the zero value, never a partly decoded one. where names the record in the
// error.
func decode[T any](where string, data []byte) (value T, err error) {
	if err := json.Unmarshal(data, &value); err != nil {
		var zero T
		return zero, fmt.Errorf("%s is damaged; repair it, or save a copy and delete it: %w", where, err)
	}
	return value, nil
}
