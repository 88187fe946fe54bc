// Package facts describes a Ceph image: the ceph user's ids and the optional programs it contains.
//
// castellan-node writes the facts and the operator reads them, both through this package. It is
// pure.
package facts

import (
	"encoding/json"
	"fmt"
)

// Facts of an image.
type Facts struct {
	// UID and GID of the ceph user: 167 in the upstream images, another number in distributions.
	UID int64 `json:"uid"`
	GID int64 `json:"gid"`
	// Exporter is true if ceph-exporter is in the image.
	Exporter bool `json:"exporter"`
}

// String returns the JSON encoding.
func (f Facts) String() string {
	b, err := json.Marshal(f)
	if err != nil {
		// Numbers and a boolean always encode.
		panic("encoding the facts of an image: " + err.Error())
	}
	return string(b)
}

// Parse decodes facts from JSON. A missing or zero uid or gid is an error, because pods would run
// as root.
func Parse(s string) (Facts, error) {
	var f Facts
	if err := json.Unmarshal([]byte(s), &f); err != nil {
		return Facts{}, fmt.Errorf("reading the facts of an image: %w", err)
	}
	if f.UID <= 0 || f.GID <= 0 {
		return Facts{}, fmt.Errorf("reading the facts of an image: Ceph's user has uid %d and gid %d", f.UID, f.GID)
	}
	return f, nil
}
