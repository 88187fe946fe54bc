package dryrun

import (
	"context"
	"fmt"

	corev1 "k8s.io/api/core/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/osd/selection"
	"github.com/castellan-storage/castellan/internal/podspec"
)

// warnOfTooFewNodes warns of more mons or mgrs than nodes. The controllers learn that from the scheduler, which a
// dry run cannot ask.
func (r *run) warnOfTooFewNodes(ctx context.Context, cl *cephv1.CephCluster) error {
	if cl.Spec.IsExternal() {
		return nil
	}
	nodes, err := kube.List(ctx, r.deps.Env.Client, &corev1.NodeList{})
	if err != nil {
		return fmt.Errorf("listing nodes: %w", err)
	}

	warnIfTooFew := func(key cephv1.KeyType, count int) {
		placements := []cephv1.Placement{podspec.UserOf(&cl.Spec, key, "").Placement}
		if arbiter, ok := cl.Spec.Placement[cephv1.KeyMonArbiter]; ok && key == cephv1.KeyMon {
			placements = append(placements, arbiter)
		}
		if fitting := countFitting(nodes.Items, placements); fitting < count {
			note(&r.out.Warnings, "%s: spec.%s.count is %d, but only %d nodes fit spec.placement and each %[2]s needs its own, "+
				"so waiting does not help (add a node, or lower spec.%[2]s.count)", kit.Name(cl), key, count, fitting)
		}
	}

	// Two mons on the host network would need the same ports.
	if !cl.Spec.Mon.AllowMultiplePerNode || cl.Spec.Network.IsHost() {
		warnIfTooFew(cephv1.KeyMon, cl.Spec.Mon.EffectiveCount())
	}
	if !cl.Spec.Mgr.AllowMultiplePerNode {
		warnIfTooFew(cephv1.KeyMgr, cl.Spec.Mgr.EffectiveCount())
	}
	return nil
}

// countFitting counts the nodes that one of the placements allows. A node that is cordoned or down counts, because it may return.
func countFitting(nodes []corev1.Node, placements []cephv1.Placement) (count int) {
	for i := range nodes {
		for _, p := range placements {
			if selection.Unschedulable(&nodes[i], p) == "" {
				count++
				break
			}
		}
	}
	return count
}
