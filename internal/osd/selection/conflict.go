package selection

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	corev1 "k8s.io/api/core/v1"
)

// This file finds the nodes whose topology labels contradict each other or the CRUSH map, before they get their first OSD.

// conflict explains why Ceph would not put a new host at the location l, given that another host is at other. It returns ""
// if there is no conflict. Bucket names are global, so Ceph attaches a host to the existing bucket of a name, wherever that
// bucket is. Levels that l does not set may have any value in other.
func (l Location) conflict(other Location) string {
	above := []string{"root"}
	for _, level := range levels {
		name := l[level.crush]
		if name == "" {
			continue
		}

		// The name must not be in use for a bucket of another type.
		for _, kind := range slices.Sorted(maps.Keys(other)) {
			if other[kind] == name && kind != level.crush {
				return fmt.Sprintf("node %s has the label %s=%s, but %s is the %s of node %s; CRUSH bucket names must be unique, so change the label",
					l["host"], level.label, name, name, kind, other["host"])
			}
		}

		// If both hosts are in the same bucket, they must agree on every level above it.
		for _, kind := range above {
			if other[level.crush] == name && other[kind] != l[kind] {
				return fmt.Sprintf("nodes %s (%s %q) and %s (%s %q) share %s=%s; "+
					"a CRUSH bucket cannot be in two places, so change that label on a node that runs no OSD yet",
					l["host"], kind, l[kind], other["host"], kind, other[kind], level.label, name)
			}
		}

		above = append(above, level.crush)
	}
	return ""
}

// Refusals returns why the topology labels of some nodes do not allow their first OSD. hosts and the
// keys of the result are kubernetes.io/hostname labels. placed holds the existing CRUSH hosts by name;
// those are never refused. If two new hosts contradict each other both are, so that the user can relabel either.
func (r *Resolver) Refusals(hosts []string, placed map[string]Location) map[string]string {
	isPlaced := func(host string) bool { return placed[r.CRUSHHost(host)] != nil }
	existing := onePerBucket(placed)

	// A node whose labels have one value at two levels, such as region=a and zone=a, is normally refused. But a cluster that
	// already runs with such labels must be able to grow.
	repeatsInUse := slices.ContainsFunc(hosts, func(host string) bool {
		kind, name, why := repeatedValue(r.nodeOf(host))
		if why == "" {
			return false
		}
		return isPlaced(host) || slices.ContainsFunc(existing, func(location Location) bool { return location[kind] == name })
	})

	// Each new host is first compared with the hosts that are in the CRUSH map, which cannot move.
	refused := map[string]string{}
	candidates := map[string]Location{}
	for _, host := range hosts {
		if isPlaced(host) {
			continue
		}
		location, _ := r.Location(host, r.CRUSHHost(host))
		if !repeatsInUse {
			_, _, refused[host] = repeatedValue(r.nodeOf(host))
		}
		for _, other := range existing {
			refused[host] = cmp.Or(refused[host], location.conflict(other))
		}
		if refused[host] == "" {
			candidates[host] = location
		}
	}

	// The new hosts that remain are then compared with each other. Those that are refused already are left out, so that
	// they do not block the others.
	otherNew := onePerBucket(candidates)
	for host, location := range candidates {
		for _, other := range otherNew {
			refused[host] = cmp.Or(refused[host], location.conflict(other), other.conflict(location))
		}
	}

	maps.DeleteFunc(refused, func(_, why string) bool { return why == "" })
	return refused
}

// repeatedValue finds two topology labels of a node that have one value. It returns the type and name of
// the lower bucket, and a message that is "" if there are no such labels.
func repeatedValue(node *corev1.Node) (kind, name, why string) {
	levelOfName := map[string]string{}
	for _, level := range slices.Backward(levels) {
		name := bucketName(node.Labels[level.label])
		if kind := levelOfName[name]; kind != "" && name != "" {
			return kind, name, fmt.Sprintf("label %s has the value %q, which is also the %s; a CRUSH bucket cannot be in two places, "+
				"so change the label, or set ROOK_SKIP_OSD_TOPOLOGY_CHECK to leave it out", level.label, name, kind)
		}
		levelOfName[name] = level.crush
	}
	return "", "", ""
}

// onePerBucket keeps the first of the hosts that share a parent bucket, so that the comparisons
// grow with the racks rather than the hosts.
func onePerBucket(hosts map[string]Location) []Location {
	var locations []Location
	seen := map[string]bool{}
	for _, host := range slices.Sorted(maps.Keys(hosts)) {
		parents := maps.Clone(hosts[host])
		delete(parents, "host")
		if key := fmt.Sprint(parents); !seen[key] {
			seen[key] = true
			locations = append(locations, hosts[host])
		}
	}
	return locations
}
