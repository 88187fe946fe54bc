package wire

import (
	"encoding/json"
	"fmt"
)

// ImageFacts describes a Ceph image: the ceph user's ids and the optional programs that it contains.
type ImageFacts struct {
	// UID and GID of the ceph user: 167 in the upstream images, another number in distributions.
	UID int64 `json:"uid"`
	GID int64 `json:"gid"`
	// Exporter is true if ceph-exporter is in the image.
	Exporter bool `json:"exporter"`
}

// String returns the JSON encoding.
func (f ImageFacts) String() string { return Encode(f) }

// ParseImageFacts decodes facts from JSON. A missing or zero uid or gid is an error, because pods would run
// as root.
func ParseImageFacts(text string) (ImageFacts, error) {
	var facts ImageFacts
	if err := json.Unmarshal([]byte(text), &facts); err != nil {
		return ImageFacts{}, fmt.Errorf("reading the facts of an image: %w", err)
	}
	if facts.UID <= 0 || facts.GID <= 0 {
		return ImageFacts{}, fmt.Errorf("reading the facts of an image: Ceph's user has uid %d and gid %d", facts.UID, facts.GID)
	}
	return facts, nil
}
