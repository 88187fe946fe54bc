package deviceset

import (
	"fmt"
	"maps"
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/osd/selection"
)

// refusal names the nodes whose topology labels allow no OSD of a set.
type refusal struct {
	// hosts are sorted kubernetes.io/hostname labels, and why is the message for the first.
	hosts []string
	why   string
	// all is true if no other node is left.
	all bool
}

// refusedNodes returns the nodes that must not prepare a member, because their topology labels contradict each other or the
// locations of the other members. There are none for a replacement, which keeps its location, or for an adopted PVC, which may
// hold an OSD already.
func (p *planner) refusedNodes(set Set, member Member) refusal {
	if p.AnyTopology || member.Template == "" || p.deployments[member.Replaces] != nil {
		return refusal{}
	}
	if known, ok := p.refusals[set.Name]; ok {
		return known
	}

	// placed holds the locations of the existing members, by CRUSH host.
	placed := map[string]selection.Location{}
	for _, other := range p.Members {
		if location := selection.ParseLocation(other.Volumes.Location); len(location) > 0 {
			placed[location["host"]] = location
		}
	}

	resolver := selection.NewResolver(&p.cl.Spec, p.Nodes, p.HostLabel)
	hosts := resolver.HostsOf(set.DeviceSet)
	reasons := resolver.Refusals(hosts, placed)
	result := refusal{hosts: slices.Sorted(maps.Keys(reasons))}
	if len(result.hosts) > 0 {
		result.why = fmt.Sprintf("no OSD is created on %s: %s", kit.Few(result.hosts), reasons[result.hosts[0]])
		result.all = len(result.hosts) == len(hosts)
	}

	p.refusals[set.Name] = result
	return result
}

// locate returns the CRUSH location of an OSD that a node has prepared on the volumes.
func (p *planner) locate(node *corev1.Node, volumes wire.Volumes) (location, warning string) {
	resolver := selection.NewResolver(&p.cl.Spec, []corev1.Node{*node}, p.HostLabel)

	// A portable OSD is a CRUSH host of its own, named after its data PVC.
	bucket := volumes.Data
	if volumes.Host != "" {
		bucket = resolver.CRUSHHost(volumes.Host)
		for _, other := range p.Members {
			if other.Volumes.Host == volumes.Host && other.Volumes.Location != "" {
				return other.Volumes.Location, "" // one machine is one CRUSH host, whatever its labels say now
			}
		}
	}

	fromLabels, warning := resolver.Location(node.Labels[corev1.LabelHostname], bucket)
	return fromLabels.String(), warning
}
