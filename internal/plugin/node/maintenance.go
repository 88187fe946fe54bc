package node

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/cluster/downtime"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/plugin"
)

// StartMaintenance adds a node to those in maintenance, and waits until the operator keeps its OSDs from being marked out.
func StartMaintenance(ctx context.Context, p *plugin.Plugin, cluster *cephv1.CephCluster, node string) (none plugin.Outcome, _ error) {
	if err := p.Client.Get(ctx, client.ObjectKey{Name: node}, &corev1.Node{}); err != nil {
		return none, plugin.Explain(err, "reading node "+node)
	}
	p.WarnOfKeys(cluster)

	// An edit of an annotation does not change the generation, and the condition may already be True for another node.
	// So only a change of its message shows that the operator has seen this node.
	messageBefore := ""
	err := p.Annotate(ctx, cluster, names.NodeMaintenanceAnnotation, func() string {
		nodes := downtime.Nodes(cluster)
		if !slices.Contains(nodes, node) {
			nodes = append(nodes, node)
			messageBefore = plugin.ConditionOf(cluster, names.ConditionNodeMaintenance).Message
		}
		return strings.Join(nodes, ",")
	})
	if err != nil {
		return none, err
	}

	err = p.AwaitOperator(ctx, cluster, plugin.ConditionProgress(names.ConditionNodeMaintenance), func() (bool, error) {
		condition := plugin.ConditionOf(cluster, names.ConditionNodeMaintenance)
		return condition.Status == corev1.ConditionTrue && condition.Message != messageBefore, nil
	})

	notes := []string{"Drain it with `kubectl drain " + node + " --ignore-daemonsets --delete-emptydir-data`"}
	guardedByDefault := plugin.ConditionOf(cluster, names.ConditionDrainsUnguarded).Status != corev1.ConditionTrue
	if !ptr.Deref(cluster.Spec.DisruptionManagement.ManagePodBudgets, guardedByDefault) {
		notes = append(notes, "The drain does not wait until Ceph can spare the OSDs, because spec.disruptionManagement.managePodBudgets is not set to true")
	}
	return plugin.Outcome{Message: node + " is in maintenance: its OSDs stay in, and its mon is not replaced", Notes: notes}, err
}

// StopMaintenance removes a node from those in maintenance.
func StopMaintenance(ctx context.Context, p *plugin.Plugin, c *cephv1.CephCluster, node string) (none plugin.Outcome, _ error) {
	if nodes := downtime.Nodes(c); !slices.Contains(nodes, node) {
		return plugin.Done("%s is not in maintenance; nodes that are: %s", node, cmp.Or(kit.Few(nodes), "none")), nil
	}

	err := p.Annotate(ctx, c, names.NodeMaintenanceAnnotation, func() string {
		return strings.Join(slices.DeleteFunc(downtime.Nodes(c), func(n string) bool { return n == node }), ",")
	})
	return plugin.Outcome{Message: node + " is no longer in maintenance", Notes: []string{fmt.Sprintf(
		"Its OSDs keep noout until they are up, for at most %v", c.Spec.DisruptionManagement.EffectiveOSDMaintenanceTimeout())}}, err
}
