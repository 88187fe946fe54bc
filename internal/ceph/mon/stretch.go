package mon

import (
	"encoding/json"
	"slices"
	"strings"

	"github.com/castellan-storage/castellan/internal/ceph"
)

// Location is a mon's CRUSH location, from bucket type to name.
type Location map[string]string

// UnmarshalJSON accepts a list of key and val objects, as Ceph 20 writes, or the "{zone=a}" of
// earlier releases.
func (l *Location) UnmarshalJSON(b []byte) error {
	*l = Location{}

	var text string
	if json.Unmarshal(b, &text) == nil {
		for pair := range strings.SplitSeq(strings.Trim(text, "{}"), ",") {
			if kind, name, ok := strings.Cut(pair, "="); ok {
				(*l)[kind] = name
			}
		}
		return nil
	}
	// A backup encodes the location as a plain map.
	if json.Unmarshal(b, (*map[string]string)(l)) == nil {
		return nil
	}

	var pairs []struct{ Key, Val string }
	err := json.Unmarshal(b, &pairs)
	for _, p := range pairs {
		(*l)[p.Key] = p.Val
	}
	return err
}

// InBucket returns the mons in quorum that are located in a CRUSH bucket.
func (q Quorum) InBucket(kind, bucket string) []string {
	return slices.DeleteFunc(slices.Clone(q.Names), func(name string) bool {
		m, _ := q.Monmap.Find(name)
		return m.CrushLocation[kind] != bucket
	})
}

// ElectByConnectivity selects the election strategy that stretch mode needs.
func ElectByConnectivity() ceph.Change {
	return ceph.Change{What: "setting the election strategy to connectivity", Command: ceph.Cmd("mon set election_strategy", "strategy", "connectivity")}
}

// EnableStretchMode gives every pool the rule, size 4 and min_size 2. EINVAL: it is on already, a
// mon has no location, there are not exactly two buckets of the type with similar weights, or a
// pool is erasure coded or has another rule and not the default size.
func EnableStretchMode(tiebreaker, rule, bucketType string) ceph.Change {
	return ceph.Change{What: "enabling stretch mode with mon " + tiebreaker + " as tiebreaker",
		Command: ceph.Cmd("mon enable_stretch_mode", "tiebreaker_mon", tiebreaker, "new_crush_rule", rule, "dividing_bucket", bucketType)}
}

// SetTiebreaker replaces the tiebreaker. Ceph accepts even the only mon of a data zone. EINVAL:
// stretch mode is off, or the mon shares its location with one that is not the tiebreaker.
func SetTiebreaker(name string) ceph.Change {
	return ceph.Change{What: "making mon " + name + " the tiebreaker", Command: ceph.Cmd("mon set_new_tiebreaker", "name", name)}
}
