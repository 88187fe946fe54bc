package deviceset

import (
	"cmp"
	"slices"
	"strings"

	"k8s.io/utils/ptr"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/spec"
)

// This file chooses the OSDs that are removed when the user lowers a set's count.

// Surplus returns the members of a set beyond its count, in the order in which they are removed. That is by removalPriority,
// then from the zone and the node with the most members, and then by highest index. One member always stays, even with a count
// of 0.
//
// It returns none for an invalid set. It also returns none unless the count of this CephCluster has included every member at
// some time (see Record.CountedBy), so that adopting a set with a count that is too low removes nothing.
func (in Inventory) Surplus(cl *cephv1.CephCluster, name string) []Member {
	set, err := Resolve(&cl.Spec, name)
	members := in.membersOf(name)
	if err != nil || !allCounted(cl, members) {
		return nil
	}

	var surplus []Member
	for len(members) > max(set.Count, 1) {
		zones := map[string]int{}
		hosts := map[string]int{}
		for _, member := range members {
			zones[member.zone()]++
			hosts[member.Volumes.Host]++
		}

		next := slices.MaxFunc(members, func(a, b Member) int {
			return cmp.Or(
				a.removalPriority()-b.removalPriority(),
				zones[a.zone()]-zones[b.zone()],
				hosts[a.Volumes.Host]-hosts[b.Volumes.Host],
				a.Volumes.Index-b.Volumes.Index,
			)
		})
		surplus = append(surplus, next)
		members = slices.DeleteFunc(members, func(m Member) bool { return m.Volumes == next.Volumes })
	}
	return surplus
}

// allCounted reports whether the count of this CephCluster has included every member that has a PVC. It needs
// at least one PVC as evidence, because the cache lacks the PVCs that are not adopted yet.
func allCounted(cl *cephv1.CephCluster, members []Member) bool {
	anyPVC := slices.ContainsFunc(members, func(m Member) bool { return m.PVC != nil })
	anyUncounted := slices.ContainsFunc(members, func(m Member) bool { return m.PVC != nil && m.CountedBy != cl.UID })
	return anyPVC && !anyUncounted
}

// zone returns the CRUSH levels between the root and the host: "zone=a rack=r" for "root=default host=n1 zone=a rack=r".
func (m Member) zone() string {
	_, rest, _ := strings.Cut(m.Volumes.Location, " host=")
	_, levels, _ := strings.Cut(rest, " ")
	return levels
}

// The priorities with which members are removed. The highest goes first.
const (
	priorityNormal           = iota
	priorityPreferred        // stopped, without its data PVC, or with names.RemoveFirstAnnotation
	priorityNoDeployment     // no OSD runs on it
	priorityShrinkAccepted   // its removal for the count is in progress
	priorityRemovalRequested // its removal is requested for another reason than the count
)

func (m Member) removalPriority() int {
	deployment := m.Deployment
	if deployment == nil {
		return priorityNoDeployment
	}

	stoppedByUser := ptr.Deref(deployment.Spec.Replicas, 1) == 0 && !spec.Replacing(deployment.Annotations)
	switch {
	case deployment.Annotations[names.RemoveAnnotation] != "" && !spec.Shrinking(deployment):
		return priorityRemovalRequested
	case spec.Shrinking(deployment) && spec.Replacing(deployment.Annotations):
		return priorityShrinkAccepted
	case m.PVC == nil || m.PVC.Annotations[names.RemoveFirstAnnotation] == "true" || stoppedByUser:
		return priorityPreferred
	}
	return priorityNormal
}

// Requests returns the values of names.RemoveAnnotation that follow from the counts, by Deployment name.
func (in Inventory) Requests(cl *cephv1.CephCluster) map[string]string {
	requests := map[string]string{}
	for _, set := range cl.Spec.Storage.StorageClassDeviceSets {
		surplus := in.Surplus(cl, set.Name)
		for i, member := range surplus {
			if member.Deployment != nil {
				// Each request has its own limit. If 6 members shrink to 3, the limits are 6, 5 and 4, so raising the count to 4
				// revokes only the request of the member that would go last.
				requests[member.Deployment.Name] = spec.ShrinkRequest(set.Count + len(surplus) - i)
			}
		}
	}
	return requests
}
