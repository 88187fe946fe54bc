package clusterconfig

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
)

// Mapping is one record of cluster-mapping.json: two client profiles and the
// pairs of pool ids between them. Drivers use it in both directions.
type Mapping struct {
	// ClusterIDMapping has one key. The spelling clusterIdMapping is that of
	// ceph-csi-operator; drivers read either.
	ClusterIDMapping map[string]string   `json:"clusterIdMapping"`
	RBDPoolIDMapping []map[string]string `json:"RBDPoolIDMapping,omitempty"`
}

// Contradiction is a pool that one pair of profiles maps to two pools.
type Contradiction struct {
	// Objects are the names of the ClientProfileMappings involved.
	Objects []string
	// Text describes the conflict.
	Text string
}

// profilePair is the names of a client profile and of its counterpart at the peer.
type profilePair struct{ local, remote string }

// poolPair is the IDs of a pool and of its counterpart at the peer.
type poolPair struct{ local, remote string }

// declaredPair is a pool pair and the name of the first ClientProfileMapping that has it.
type declaredPair struct {
	pools  poolPair
	object string
}

// BuildMappings returns one record per profile pair, with the pool pairs of all objects ordered by
// object name. Duplicates are dropped. Conflicting pairs are reported but kept, since drivers try
// each in turn.
func BuildMappings(objects []csiv1.ClientProfileMapping) ([]Mapping, []Contradiction) {
	objects = slices.Clone(objects)
	slices.SortFunc(objects, func(a, b csiv1.ClientProfileMapping) int { return cmp.Compare(a.Name, b.Name) })

	recordIndex := map[profilePair]int{}
	declared := map[profilePair][]declaredPair{}
	records := []Mapping{}
	var contradictions []Contradiction
	for _, object := range objects {
		for _, mapping := range object.Spec.Mappings {
			profiles := profilePair{mapping.LocalClientProfile, mapping.RemoteClientProfile}
			i, known := recordIndex[profiles]
			if !known {
				i = len(records)
				recordIndex[profiles] = i
				records = append(records, Mapping{ClusterIDMapping: map[string]string{profiles.local: profiles.remote}})
			}

			for _, ids := range mapping.BlockPoolIdMapping {
				if len(ids) != 2 {
					continue // the schema refuses it
				}
				pools := poolPair{ids[0], ids[1]}
				earlier := declared[profiles]
				isDuplicate := slices.ContainsFunc(earlier, func(d declaredPair) bool { return d.pools == pools })
				if isDuplicate {
					continue
				}

				next := declaredPair{pools: pools, object: object.Name}
				contradictions = append(contradictions, findContradictions(profiles, earlier, next)...)
				declared[profiles] = append(earlier, next)
				records[i].RBDPoolIDMapping = append(records[i].RBDPoolIDMapping, map[string]string{pools.local: pools.remote})
			}
		}
	}

	slices.SortFunc(contradictions, func(a, b Contradiction) int { return cmp.Compare(a.Text, b.Text) })
	return records, contradictions
}

// findContradictions returns a Contradiction for each earlier pair that shares its local or its remote pool with next.
func findContradictions(profiles profilePair, earlier []declaredPair, next declaredPair) []Contradiction {
	var found []Contradiction
	for _, other := range earlier {
		if other.pools.local != next.pools.local && other.pools.remote != next.pools.remote {
			continue
		}

		objects := []string{other.object, next.object}
		slices.Sort(objects)
		found = append(found, Contradiction{
			Objects: slices.Compact(objects),
			Text: fmt.Sprintf("between profiles '%s' and '%s' pool pair [%s, %s] contradicts [%s, %s]",
				profiles.local, profiles.remote, next.pools.local, next.pools.remote, other.pools.local, other.pools.remote),
		})
	}
	return found
}

// EncodeMappings writes cluster-mapping.json. No mapping at all is "[]".
func EncodeMappings(records []Mapping) string {
	raw, _ := json.Marshal(append([]Mapping{}, records...)) // strings always encode
	return string(raw)
}

// ParseMappings parses cluster-mapping.json. Empty text is no mapping.
func ParseMappings(text string) ([]Mapping, error) {
	if strings.TrimSpace(text) == "" {
		return nil, nil
	}
	var records []Mapping
	if err := json.Unmarshal([]byte(text), &records); err != nil {
		return nil, fmt.Errorf("reading %s: %w: %w", MappingKey, ErrBroken, err)
	}
	return records, nil
}
