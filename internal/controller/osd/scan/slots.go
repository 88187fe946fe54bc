package scan

import (
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/osd/selection"
	"github.com/castellan-storage/castellan/internal/osd/spec"
)

// Unscanned returns, by node name, why the spec leaves out a node on which a replacement waits for a disk.
func Unscanned(resolver *selection.Resolver, nodes []corev1.Node, slots map[string][]wire.Pending) map[string]string {
	reasons := map[string]string{}
	for i := range nodes {
		if len(slots[nodes[i].Name]) == 0 {
			continue
		}
		if why := resolver.WhyUnselected(&nodes[i]); why != "" {
			reasons[nodes[i].Name] = why
		}
	}
	return reasons
}

// osdsBeingReplaced names the node's OSDs whose disks are being replaced, or returns "". Disk problems
// during a replacement are not provisioning failures.
func osdsBeingReplaced(observed Observed, node selection.Node) string {
	ids := IDs(observed.Slots[node.Name])

	// The device scan that follows a replacement counts as part of it.
	scanBelongsToReplacement := observed.Preparing[node.Host] || observed.Reports[node.Name].Labels[names.PendingReplacementsLabel] != ""
	if len(ids) == 0 && scanBelongsToReplacement {
		return "an OSD"
	}
	return strings.Join(spec.OSDNames(ids), ", ")
}

// withoutPulledDisks filters the disks pulled for a replacement out of a list of missing devices.
func withoutPulledDisks(named []string, slots []wire.Pending) []string {
	return slices.DeleteFunc(slices.Clone(named), func(ref string) bool {
		return slices.ContainsFunc(slots, func(slot wire.Pending) bool {
			old := slot.Old
			hasSerial := old.Serial != "" && strings.Contains(ref, old.Serial)
			hasWWN := old.WWN != "" && strings.Contains(ref, strings.TrimPrefix(old.WWN, "0x"))
			byID := strings.HasPrefix(ref, "/dev/disk/by-id/") && (hasSerial || hasWWN)
			return ref == old.ByID || ref == old.ByPath || byID
		})
	})
}

// Triggers are the events that cause a rescan while a slot (an OSD ID reserved for a
// replacement disk) is waiting: a watch Job detected a change, or a prepare attempt ended. Each is
// stored as a label on the resulting report so that it fires only once. With spec.storage.replaceSwappedDisks,
// a watch Job also runs without such a slot.
type Triggers struct {
	// Slots is a hash of the node's slots.
	Slots string
	// After is the UID of the watch Job that has ended.
	After string
	// Attempt is a hash of the UIDs of the ended Jobs that have tried to prepare a replacement disk.
	Attempt string
}

// String formats the triggers for the request hash.
func (r Triggers) String() string { return "/" + r.After + "/" + r.Attempt }

// label adds the triggers to the labels of the request's report.
func (r Triggers) label(req wire.Provision) {
	for k, v := range map[string]string{names.PendingReplacementsLabel: r.Slots, names.AfterWatchLabel: r.After, names.AfterAttemptLabel: r.Attempt} {
		if v != "" {
			req.Labels[k] = v
		}
	}
}

// IDs returns the OSD IDs of slots.
func IDs(slots []wire.Pending) []int {
	var out []int
	for _, p := range slots {
		out = append(out, p.OSD)
	}
	return out
}

// AllSlotsKnown checks, against live Deployments and Ceph, that a node's request includes every
// free slot.
type AllSlotsKnown struct {
	Host string
	// Known has the OSD IDs of the slots in the request.
	Known []int
	// Unlabelled is true if names.FailureDomainLabel does not select all OSD Deployments of the host.
	Unlabelled bool
}

// String implements kit.Check.
func (a AllSlotsKnown) String() string { return "every free slot of host " + a.Host + " is known" }
