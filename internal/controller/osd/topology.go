package osd

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/castellan-storage/castellan/internal/ceph"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/controller/osd/scan"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/osd/selection"
	"github.com/castellan-storage/castellan/internal/podspec"
)

// readTree reads the CRUSH tree.
func readTree(ctx context.Context, commander ceph.Commander) (cephosd.Tree, error) {
	tree, err := cephosd.New(commander).Tree(ctx)
	if err != nil {
		return cephosd.Tree{}, fmt.Errorf("reading the CRUSH tree: %w", err)
	}
	return tree, nil
}

// refuseMisplaced returns the selected nodes. A new node whose topology labels contradict the CRUSH tree or another node gets an empty
// disk selection and a reason in Refused. Such a node is still scanned, so that the OSDs that it already has can start.
func refuseMisplaced(ctx context.Context, commander ceph.Commander, resolver *selection.Resolver, observed scan.Observed) ([]selection.Node, error) {
	nodes := slices.Clone(observed.Resolved.Nodes)
	placed := map[string]selection.Location{}
	var hosts []string
	mayConflict := false
	for _, node := range nodes {
		hosts = append(hosts, node.Host)
		location, warning := resolver.Location(node.Host, resolver.CRUSHHost(node.Host))
		hasTopologyLabels := len(location) > 2 || warning != "" // more than the root and the host
		if observed.OSDHosts[node.Host] {
			placed[location["host"]] = location // started, but possibly not in the tree yet
		} else if hasTopologyLabels {
			mayConflict = true
		}
	}

	// Only a node that has topology labels and no OSDs yet can be refused. If there is none, Ceph need not be asked.
	if !mayConflict {
		return nodes, nil
	}

	tree, err := readTree(ctx, commander)
	if err != nil {
		return nil, err
	}
	maps.Copy(placed, hostLocations(tree))

	refused := resolver.Refusals(hosts, placed)
	for i, node := range nodes {
		if why := refused[node.Host]; why != "" {
			nodes[i].Refused = why
			nodes[i].Selection = wire.Selection{}
		}
	}
	return nodes, nil
}

// locator finds the CRUSH location of host OSDs that get a new Deployment or move to another node. Nodes are
// identified by their kubernetes.io/hostname label.
type locator struct {
	resolver *selection.Resolver
	// placed holds the location of each host in the CRUSH tree, by the name of the CRUSH host.
	placed map[string]selection.Location
	// nodeOfBucket maps the name of a CRUSH host to the existing node that it is named after.
	nodeOfBucket map[string]string
	// bucketOf holds the CRUSH host of each OSD that has booted.
	bucketOf map[int]string
	// formerName holds, by node, a CRUSH host that has OSDs of that node and is not named after another node.
	// After a node has been renamed, this is the CRUSH host with its old name.
	formerName map[string]string
}

func (s *DaemonObserved) newLocator(resolver *selection.Resolver) locator {
	result := locator{
		resolver:     resolver,
		placed:       hostLocations(s.Tree),
		nodeOfBucket: map[string]string{},
		bucketOf:     map[int]string{},
		formerName:   map[string]string{},
	}

	for _, name := range slices.Sorted(maps.Keys(s.Nodes)) {
		host := s.Nodes[name].Labels[corev1.LabelHostname]
		result.nodeOfBucket[podspec.HostLabel(host)] = cmp.Or(result.nodeOfBucket[podspec.HostLabel(host)], host)
		result.nodeOfBucket[resolver.CRUSHHost(host)] = host
	}

	buckets := s.Tree.Buckets("host")
	for _, decision := range s.Decisions {
		bucket := buckets[ceph.OSDName(decision.ID)]
		if bucket == "" || !s.OSDs[decision.ID].Ceph.Booted {
			continue
		}

		result.bucketOf[decision.ID] = bucket
		if other := result.nodeOfBucket[bucket]; other == "" || other == decision.Record.Host {
			result.formerName[decision.Record.Host] = bucket
		}
	}
	return result
}

// locate returns the CRUSH location for an OSD on the given node. It takes the first of these that exists:
//
//  1. The OSD's current CRUSH host, if that is named after the node.
//  2. The node's CRUSH host, under its current or its former name.
//  3. The location that the node's topology labels describe.
//
// A disk from another machine thus joins its new node. With two CRUSH hosts, that node could hold two replicas of the same data.
func (l locator) locate(id int, host string) (_ selection.Location, warning string) {
	if bucket := l.bucketOf[id]; bucket != "" && l.nodeOfBucket[bucket] == host {
		return l.placed[bucket], ""
	}
	for _, bucket := range []string{l.resolver.CRUSHHost(host), l.formerName[host]} {
		if location := l.placed[bucket]; location != nil {
			return location, ""
		}
	}
	return l.resolver.Location(host, l.resolver.CRUSHHost(host))
}

// hostLocations returns the location of each CRUSH host, by name.
func hostLocations(tree cephosd.Tree) map[string]selection.Location {
	parent := map[int]*cephosd.Node{}
	for i := range tree.Nodes {
		for _, child := range tree.Nodes[i].Children {
			parent[child] = &tree.Nodes[i]
		}
	}

	locations := map[string]selection.Location{}
	for _, node := range tree.Nodes {
		if node.Type == "host" {
			location := selection.Location{"host": node.Name}
			for ancestor := parent[node.ID]; ancestor != nil && location[ancestor.Type] == ""; ancestor = parent[ancestor.ID] {
				location[ancestor.Type] = ancestor.Name
			}
			locations[node.Name] = location
		}
	}
	return locations
}
