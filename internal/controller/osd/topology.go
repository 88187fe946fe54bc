package osd

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	corev1 "k8s.io/api/core/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/cluster/osd/selection"
	"github.com/castellan-storage/castellan/internal/names"
)

// topologyConflicts returns, by CRUSH host name, why a host's first OSD must not start. Hosts in
// the CRUSH tree stay where they are. If two new hosts contradict each other both wait, so that
// the user can relabel either.
func (s *DaemonObserved) topologyConflicts(cl *cephv1.CephCluster, tree cephosd.Tree) map[string]string {
	placed, pending := hostLocations(tree), map[string]selection.Location{}
	for _, d := range s.Live { // started, but possibly not in the tree yet
		if l := selection.ParseLocation(d.Annotations[names.CrushLocationAnnotation]); placed[l["host"]] == nil {
			placed[l["host"]] = l
		}
	}
	nodes := make([]corev1.Node, 0, len(s.Nodes))
	for _, n := range s.Nodes {
		nodes = append(nodes, *n)
	}
	for _, n := range selection.Resolve(&cl.Spec, nodes, cmp.Or(s.HostLabel, corev1.LabelHostname)).Nodes {
		text, err := selection.Topology(s.Nodes[n.Name].Labels, n.Host, n.CrushRoot, false)
		if l := selection.ParseLocation(text); err == nil && placed[l["host"]] == nil {
			pending[l["host"]] = l
		}
	}
	fixed, movable, out := onePerBucket(placed), onePerBucket(pending), map[string]string{}
	for host, l := range pending {
		for _, other := range fixed {
			out[host] = cmp.Or(out[host], l.Conflict(other))
		}
		for _, other := range movable {
			out[host] = cmp.Or(out[host], l.Conflict(other), other.Conflict(l))
		}
	}
	return out
}

// onePerBucket keeps the first of the hosts that share a parent bucket, so that the comparisons
// grow with the racks rather than the hosts.
func onePerBucket(hosts map[string]selection.Location) []selection.Location {
	var out []selection.Location
	seen := map[string]bool{}
	for _, host := range slices.Sorted(maps.Keys(hosts)) {
		parents := maps.Clone(hosts[host])
		delete(parents, "host")
		if key := fmt.Sprint(parents); !seen[key] {
			seen[key], out = true, append(out, hosts[host])
		}
	}
	return out
}

func hostLocations(tree cephosd.Tree) map[string]selection.Location {
	parent := map[int]*cephosd.Node{}
	for i := range tree.Nodes {
		for _, child := range tree.Nodes[i].Children {
			parent[child] = &tree.Nodes[i]
		}
	}
	out := map[string]selection.Location{}
	for _, n := range tree.Nodes {
		if n.Type == "host" {
			l := selection.Location{"host": n.Name}
			for p := parent[n.ID]; p != nil && l[p.Type] == ""; p = parent[p.ID] {
				l[p.Type] = p.Name
			}
			out[n.Name] = l
		}
	}
	return out
}
