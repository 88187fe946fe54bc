package node

import (
	"context"
	"fmt"
	"slices"
	"strings"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/plugin"
)

// Unfence requests the removal of a node's blocklist entries, and waits for the answer. The node's name confirms it.
func Unfence(ctx context.Context, p *plugin.Plugin, cluster *cephv1.CephCluster, name, confirmation string) (none plugin.Outcome, _ error) {
	entry := plugin.LostNode(cluster, name)
	if !mayHaveBlocklistEntries(entry) {
		return none, fmt.Errorf("node %s is neither Fenced nor Blocklisted; `kubectl castellan -n %s status` lists the nodes that are", name, cluster.Namespace)
	}

	p.Progress("%s", plugin.OneLine(plugin.DescribeLostNode(entry)))
	p.Progress("WARNING: a machine that still runs with its old mounts will write to volumes that have moved, and corrupt them.\n"+
		"Continue only if every machine that had these addresses has since been switched off or rebooted: %s", strings.Join(entry.Addresses, ", "))
	if err := p.Confirm("This lets the addresses of "+name+" write to Ceph again", name, confirmation); err != nil {
		return none, err
	}

	if err := addRequest(ctx, p, cluster, names.UnfenceNodesAnnotation, name); err != nil {
		return none, err
	}

	before := *entry
	lagPolls := 0
	err := p.AwaitCluster(ctx, cluster, func(context.Context) (string, error) {
		entry := plugin.LostNode(cluster, name)
		unchanged := entry != nil && entry.State == before.State && entry.Reason == before.Reason

		// A lost machine that has taken the name may get a fence of its own as soon as the earlier one is lifted.
		lifted := !isBlocklisted(entry) || before.Reason == "NameReused"

		// The order matters: the cases after the first apply only once the operator has removed the request.
		// A node with an incomplete fence was not Blocklisted to begin with, so success also needs a change of its entry.
		switch {
		case isRequested(cluster, names.UnfenceNodesAnnotation, name):
			return describeOperatorsWork(entry), nil
		case lifted && !unchanged:
			return "", nil
		case lagPolls < statusLagPolls:
			lagPolls++
			return "the status: " + plugin.DescribeLostNode(entry), nil
		}
		return "", fmt.Errorf("the operator did not unfence the node: %s", plugin.DescribeLostNode(entry))
	})
	if err != nil {
		return none, stillRequested(err, cluster, names.UnfenceNodesAnnotation, name)
	}
	return plugin.Done("%s is no longer blocklisted at %s", name, strings.Join(before.Addresses, ", ")), nil
}

func isBlocklisted(n *cephv1.LostNode) bool {
	return n != nil && (n.State == cephv1.NodeFenced || n.State == cephv1.NodeBlocklisted)
}

// mayHaveBlocklistEntries reports whether Ceph may blocklist an address of the node. Besides a Fenced or Blocklisted node,
// that is one whose fence is incomplete. Such a node is Lost, and has one of the reasons below.
func mayHaveBlocklistEntries(n *cephv1.LostNode) bool {
	incomplete := []string{"NameReused", "AddressShared", "AddressUnknown", "OtherVolumesAttached"}
	return isBlocklisted(n) || (n != nil && slices.Contains(incomplete, n.Reason))
}
