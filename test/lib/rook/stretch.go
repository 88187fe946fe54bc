package rook

import (
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/ceph/crush"
)

// Unlike the rest of the package, this file follows a description of Rook's behavior and not a
// capture of a running cluster.

func (b *Builder) monNodes() (names []string) {
	for _, n := range b.Cluster.Spec.Storage.Nodes {
		names = append(names, n.Name)
	}
	if b.Arbiter == "" {
		return names[:3]
	}
	return append(names, b.Arbiter)
}

// zone returns "zone=<name>" for a node of a stretch cluster, or "".
func (b *Builder) zone(node string) string {
	if b.Arbiter == "" {
		return ""
	}
	var n corev1.Node
	b.check(b.Client.Get(b.ctx(), client.ObjectKey{Name: node}, &n))
	return "zone=" + n.Labels[corev1.LabelTopologyZone]
}

func (b *Builder) stretch() {
	const rule = "default_stretch_cluster_rule"
	if b.Arbiter == "" {
		return
	}
	b.check(crush.New(b.Ceph).AddRule(b.ctx(), crush.Rule{Name: rule, Type: crush.TypeReplicated, Steps: []crush.Step{
		{Op: "take", ItemName: "default"}, {Op: "choose_firstn", Type: "zone"}, {Op: "chooseleaf_firstn", Num: 2, Type: "host"}, {Op: "emit"},
	}}))
	b.command("mon set election_strategy", "strategy", "connectivity")
	b.command("mon enable_stretch_mode", "tiebreaker_mon", "e", "new_crush_rule", rule, "dividing_bucket", "zone")
	b.Settle()
}
