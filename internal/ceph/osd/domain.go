package osd

import (
	"slices"
	"strings"

	"github.com/castellan-storage/castellan/internal/ceph/crush"
)

// FailureDomain returns the smallest bucket type across which any pool spreads replicas; at most
// one such bucket may be down. It defaults to "host".
func FailureDomain(pools []Pool, rules []crush.Rule, tree Tree) string {
	// CRUSH numbers its bucket types from the smallest up: osd, host, ..., root.
	level := map[string]int{}
	for _, n := range tree.Nodes {
		level[n.Type] = n.TypeID
	}

	smallest := ""
	for _, pool := range pools {
		for _, rule := range rules {
			if rule.ID != pool.CrushRule {
				continue
			}
			for _, bucketType := range spreads(rule, pool.PeeringBuckets > 0) {
				id, ok := level[bucketType]
				if ok && (smallest == "" || id < level[smallest]) {
					smallest = bucketType
				}
			}
		}
	}

	if smallest == "" {
		return "host"
	}
	return smallest
}

// spreads returns the bucket types across which a rule spreads replicas.
//
// A rule that chooses hosts and then several OSDs in each is assumed to tolerate the loss of a host, so "osd" is left out.
// It stays for a stretched pool, which does not tolerate the loss of a zone's OSDs while that zone's mons run.
func spreads(r crush.Rule, stretched bool) []string {
	var types []string
	for _, s := range r.Steps {
		if strings.HasPrefix(s.Op, "choose") && s.Type != "" {
			types = append(types, s.Type)
		}
	}
	if len(types) > 1 && !stretched {
		types = slices.DeleteFunc(types, func(t string) bool { return t == "osd" })
	}
	return types
}

// Buckets maps the name of each OSD to that of the bucket of the given type above it, if any.
func (t Tree) Buckets(bucketType string) map[string]string {
	unvisited := map[int]Node{}
	for _, n := range t.Nodes {
		unvisited[n.ID] = n
	}

	out := map[string]string{}
	for _, bucket := range t.Nodes {
		if bucket.Type != bucketType {
			continue
		}
		for queue := []int{bucket.ID}; len(queue) > 0; queue = queue[1:] {
			node := unvisited[queue[0]]
			delete(unvisited, queue[0])
			queue = append(queue, node.Children...)
			if node.Type == "osd" {
				out[node.Name] = bucket.Name
			}
		}
	}
	return out
}
