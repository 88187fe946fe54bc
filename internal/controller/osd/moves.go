package osd

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/crush"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	cephstatus "github.com/castellan-storage/castellan/internal/ceph/status"
	"github.com/castellan-storage/castellan/internal/controller/osd/plan"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/selection"
	"github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/podspec"
	"github.com/castellan-storage/castellan/internal/storage/capacity"
)

// This file handles OSDs that change their CRUSH host, usually because their disk was moved to another node.
//
// An OSD's location is stored twice on its Deployment. The annotation names.CrushLocationAnnotation says where the OSD belongs.
// The command-line argument spec.LocationFlag says where it puts itself whenever it starts. A new CRUSH host makes Ceph move
// data, so the argument keeps the old location until that data is known to fit.

// move is an OSD that is to join another CRUSH host.
type move struct {
	id int
	// from and to are CRUSH locations, such as "root=default host=n1".
	from, to string
	// inputs is shared with the OSD's entry in DaemonObserved.Desired, so a change here changes the desired Deployment.
	inputs *daemonInputs
}

func hostOf(location string) string { return selection.ParseLocation(location)["host"] }

// place sets the CRUSH location of an OSD on a node's disk, and records a move if that changes its CRUSH host.
func (s *DaemonObserved) place(locator locator, decision plan.Decision, inputs *daemonInputs) {
	live := s.OSDs[decision.ID].Workload

	// An OSD without a location gets one. A moved disk gets a new one only if its CRUSH host is named after its former node,
	// because any other name may be the user's choice.
	movedAway := live.Host != "" && live.Host != decision.Record.Host
	if inputs.osd.Location == "" || (movedAway && locator.isNamedAfter(hostOf(inputs.osd.Location), live.Host)) {
		location, warning := locator.locate(decision.ID, decision.Record.Host)
		inputs.osd.Location = location.String()
		if warning != "" && !slices.Contains(s.Warnings, warning) {
			s.Warnings = append(s.Warnings, warning)
		}
	}

	bucket := locator.bucketOf[decision.ID]
	if bucket == "" || bucket == hostOf(inputs.osd.Location) {
		return // no data moves
	}

	// The move is measured from the Deployment's argument, if there is one. If the argument has the new host already, there is
	// nothing left to hold back: the OSD is about to start with it, or the user keeps the OSD from moving in Ceph.
	from := locator.placed[bucket].String()
	if live.Exists() {
		from = cmp.Or(spec.FlagOf(live.Deployment, spec.LocationFlag), from)
	}
	if hostOf(from) != hostOf(inputs.osd.Location) {
		s.Moves = append(s.Moves, move{id: decision.ID, from: from, to: inputs.osd.Location, inputs: inputs})
	}
}

// isNamedAfter reports whether a CRUSH host has the name that the operator gives to the CRUSH host of a node.
func (l locator) isNamedAfter(bucket, host string) bool {
	return bucket == l.resolver.CRUSHHost(host) || bucket == podspec.HostLabel(host)
}

// holdMovesWithoutRoom keeps the OSDs of s.Moves in their old CRUSH hosts unless the data is known to fit afterwards. They
// still start on their new nodes, because their copies are needed. The moves are judged together, so that two nodes can
// exchange disks.
func (s *DaemonObserved) holdMovesWithoutRoom(ctx context.Context, cluster access.Cluster) {
	if len(s.Moves) == 0 {
		return
	}

	usage, usageErr := cephosd.New(cluster.Ceph).DF(ctx)
	rules, rulesErr := crush.New(cluster.Ceph).Rules(ctx)
	pools, poolsErr := cephstatus.RecentDF(ctx, cluster.Recent())
	if err := cmp.Or(usageErr, rulesErr, poolsErr); err != nil {
		s.MovesHeld = "the free space is unknown: " + err.Error()
	} else {
		s.MovesHeld = capacity.Model{Map: s.Map, Tree: s.Tree, Usage: usage, Rules: rules}.Move(s.destinations(), pools)
	}
	if s.MovesHeld == "" {
		return
	}

	for _, m := range s.Moves {
		m.inputs.osd.Location = m.from
		m.inputs.heldLocation = m.to
	}
}

// destinations returns the buckets that the OSDs of s.Moves will be in, by ID.
func (s *DaemonObserved) destinations() map[int]map[string]string {
	placed := hostLocations(s.Tree)
	locations := map[int]map[string]string{}
	for _, m := range s.Moves {
		// Ceph ignores the levels above a CRUSH host that exists.
		locations[m.id] = selection.ParseLocation(m.to)
		if existing := placed[hostOf(m.to)]; existing != nil {
			locations[m.id] = existing
		}
	}
	return locations
}

// splitNode is a node whose OSDs are in several CRUSH hosts.
type splitNode struct {
	// host is the node's hostname label.
	host string
	// osds holds the node's OSDs by CRUSH host.
	osds map[string][]int
	// own is the location that all of the node's OSDs should have.
	own selection.Location
	// stray is the ID of an OSD in another location. The remedy uses it as its example.
	stray int
}

// findSplitNodes compares the nodes that OSDs are pinned to with the CRUSH tree. It leaves out portable OSDs, whose data
// is not on their node. CRUSH hosts under different roots, such as one for each type of disk, hold no copies of the same data.
func (s *DaemonObserved) findSplitNodes(locator locator) []splitNode {
	type group struct{ host, root string }
	groups := map[group]map[string][]int{}
	for _, decision := range s.Decisions {
		osd := s.OSDs[decision.ID]
		bucket := locator.bucketOf[decision.ID]
		if osd.Workload.Host == "" || bucket == "" || !osd.Ceph.In || osd.Ceph.Destroyed {
			continue
		}

		key := group{osd.Workload.Host, locator.placed[bucket]["root"]}
		if groups[key] == nil {
			groups[key] = map[string][]int{}
		}
		groups[key][bucket] = append(groups[key][bucket], decision.ID)
	}

	var split []splitNode
	for key, osds := range groups {
		if len(osds) < 2 {
			continue
		}

		// Choose the CRUSH host that the node should keep. One with an OSD on a PVC comes first, because that OSD's location cannot
		// be changed. Next is the one that is named after the node, and then simply the first.
		buckets := slices.Sorted(maps.Keys(osds))
		own := slices.IndexFunc(buckets, func(b string) bool { return s.OSDs[osds[b][0]].Workload.OnPVC })
		if own < 0 {
			own = max(slices.IndexFunc(buckets, func(b string) bool { return locator.isNamedAfter(b, key.host) }), 0)
		}
		other := buckets[(own+1)%len(buckets)]
		split = append(split, splitNode{host: key.host, osds: osds, own: locator.placed[buckets[own]], stray: osds[other][0]})
	}

	slices.SortFunc(split, func(a, b splitNode) int { return cmp.Compare(a.stray, b.stray) })
	return split
}

// mismatchCondition returns the condition CRUSHHostMismatch, which exists while a node has OSDs in several CRUSH hosts or a move
// waits for free space.
func mismatchCondition(observed DaemonObserved) kit.Condition {
	var problems []cephv1.Problem
	for _, node := range observed.SplitNodes {
		problem := cephv1.Problem{Reason: "RedundancyLowerThanReported", Subject: "node/" + node.host, Message: node.String()}

		// The operator carries out a held move by itself once there is room, so the remedy is then to make room.
		if observed.MovesHeld == "" {
			problem.Remedy = node.remedy(observed)
		}
		problems = append(problems, problem)
	}

	if observed.MovesHeld != "" {
		first := observed.Moves[0]
		problems = append(problems, cephv1.Problem{
			Reason: "MoveHeld", Subject: ceph.OSDName(first.id),
			Message: fmt.Sprintf("%s stays in CRUSH host %s instead of joining %s, because %s",
				ceph.OSDName(first.id), hostOf(first.from), hostOf(first.to), observed.MovesHeld),
			Remedy: advice.Do("add a disk to the node that has lost one, delete data, or put the disk back"),
		})
	}
	return kit.Reporting(names.ConditionCRUSHHostMismatch, problems...)
}

// String describes the problem.
func (n splitNode) String() string {
	var buckets []string
	for _, bucket := range slices.Sorted(maps.Keys(n.osds)) {
		buckets = append(buckets, osdNames(n.osds[bucket])+" in CRUSH host "+bucket)
	}
	return fmt.Sprintf("node %s has %s, so it can hold several copies of the same data, and redundancy is lower than Ceph reports",
		n.host, strings.Join(buckets, " and "))
}

// remedy returns the command that brings the stray OSD into the node's own CRUSH host.
func (n splitNode) remedy(observed DaemonObserved) advice.Remedy {
	namespace := observed.Cluster.Namespace
	move := advice.Do("move osd.%d into CRUSH host %s", n.stray, n.own["host"])

	// If the Deployment names the right host already, the OSD was moved by hand or osd_crush_update_on_start is off.
	// Only a command to Ceph helps then.
	if hostOf(spec.LocationOf(observed.OSDs[n.stray].Workload.Deployment)) == n.own["host"] {
		return move.Plugin(namespace, "ceph osd crush move osd.%d host=%s", n.stray, n.own["host"])
	}

	var location []advice.Text
	for level := range strings.FieldsSeq(n.own.String()) {
		kind, bucket, _ := strings.Cut(level, "=")
		location = append(location, advice.Format("%s=%s", kind, bucket))
	}
	return move.Kubectl(namespace, "annotate --overwrite deployment %s %s='%s'", spec.Name(n.stray), names.CrushLocationAnnotation, advice.List(location, " "))
}
