package mon

import (
	"context"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/cluster/network"
	"github.com/castellan-storage/castellan/internal/endpoints"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
)

// invalidSpecWait reports an invalid spec as a wait instead of a terminal error, so that existing
// mons are still managed.
func invalidSpecWait(specErr error, result kit.Plan) *kit.Wait {
	wait := kit.Wait{Reason: kit.ReasonInvalidSpec, Message: specErr.Error(), Severity: cephv1.Blocked, For: result.Next}
	if result.Wait != nil {
		wait.Others = result.Wait.Problems()
		wait.For = result.Wait.For
	}
	return &wait
}

// readEndpointsDeletion checks whether the mon endpoints ConfigMap is terminating.
func (c *Controller) readEndpointsDeletion(ctx context.Context, cl *cephv1.CephCluster, observed *Observed) error {
	var cm corev1.ConfigMap
	_, err := kube.Get(ctx, c.Cache, types.NamespacedName{Namespace: cl.Namespace, Name: endpoints.ConfigMap}, &cm)
	if err != nil {
		return fmt.Errorf("checking whether the mon endpoints ConfigMap is being deleted: %w", err)
	}
	observed.ListDeleted = cm.DeletionTimestamp != nil
	return nil
}

// advisoryConditions returns informational conditions that block nothing.
func advisoryConditions(cl *cephv1.CephCluster, observed Observed) []kit.Condition {
	var deleted, msgr1 []cephv1.Problem
	if observed.ListDeleted {
		deleted = append(deleted, cephv1.Problem{
			Reason:  "HeldByFinalizer",
			Message: "ConfigMap " + endpoints.ConfigMap + " has been deleted and is not recreated yet",
			Remedy:  advice.Do("back it up, because the mons cannot be located without it").Guide("operations/mons.md#the-secret-or-configmap-was-deleted"),
		})
	}
	for _, id := range msgr1Mons(cl, observed.State.List) {
		msgr1 = append(msgr1, cephv1.Problem{
			Reason: "MonsPredateSetting", Severity: cephv1.Warning, Subject: namePrefix + id,
			Message: fmt.Sprintf("spec.network.connections began to require msgr2 after the creation of mon.%s, so its port %d still accepts "+
				"unencrypted msgr1 connections", id, endpoints.PortV1),
			Remedy: advice.Do("replace it with a new mon, which uses msgr2 alone and needs a free node").Plugin(cl.Namespace, "mons move %s", id),
		})
	}

	return []kit.Condition{
		kit.Reporting(names.ConditionMonEndpointsDeleted, deleted...),
		kit.Reporting(names.ConditionMonMessengerV1, msgr1...),
		observed.heldMovesCondition(cl),
		observed.refusedVolumesCondition(cl),
	}
}

// msgr1Mons returns the mons that accept msgr1 although the spec requires msgr2.
func msgr1Mons(cl *cephv1.CephCluster, list endpoints.List) []string {
	if !network.Effective(cl).RequiresMsgr2() {
		return nil
	}
	return slices.DeleteFunc(list.IDs(), func(id string) bool {
		return list.Mons[id].Addr.Port() == endpoints.PortV2 || slices.Contains(cl.Spec.Mon.ExternalMonIDs, id)
	})
}
