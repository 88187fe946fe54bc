package osd

import (
	"slices"
	"strings"

	"github.com/castellan-storage/castellan/internal/ceph/crush"
)

// FailureDomain returns the smallest bucket type across which any pool spreads replicas; at most
// one such bucket may be down. It defaults to "host".
func FailureDomain(pools []Pool, rules []crush.Rule, tree Tree) string {
	level := map[string]int{}
	for _, n := range tree.Nodes {
		level[n.Type] = n.TypeID
	}
	best := ""
	for _, p := range pools {
		for _, r := range rules {
			if r.ID != p.CrushRule {
				continue
			}
			for _, t := range spreads(r, p.PeeringBuckets > 0) {
				if id, ok := level[t]; ok && (best == "" || id < level[best]) {
					best = t
				}
			}
		}
	}
	if best == "" {
		return "host"
	}
	return best
}

// spreads returns the bucket types across which a rule spreads replicas. A rule that chooses
// several OSDs per host is assumed to tolerate the loss of a host. A stretched pool does not tolerate
// the loss of a zone's OSDs while its mons run.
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
			n := unvisited[queue[0]]
			delete(unvisited, queue[0])
			queue = append(queue, n.Children...)
			if n.Type == "osd" {
				out[n.Name] = bucket.Name
			}
		}
	}
	return out
}
