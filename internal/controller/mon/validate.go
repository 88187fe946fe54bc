package mon

import (
	"context"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/cluster/network"
	"github.com/castellan-storage/castellan/internal/endpoints"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
)

// invalidSpecWait reports an invalid spec as a wait instead of a terminal error, so that existing
// mons are still managed.
func invalidSpecWait(specErr error, result kit.Plan) *kit.Wait {
	wait := kit.Wait{Reason: kit.ReasonInvalidSpec, Message: specErr.Error(), Blocked: true, For: result.Next}
	if result.Wait != nil {
		wait.Message = wait.Message + "; " + result.Wait.Message
		wait.For = result.Wait.For
	}
	return &wait
}

// readEndpointsDeletion checks whether the mon endpoints ConfigMap is terminating.
func (c *Controller) readEndpointsDeletion(ctx context.Context, cl *cephv1.CephCluster, observed *Observed) error {
	var cm corev1.ConfigMap
	found, err := kube.Get(ctx, c.Cache, types.NamespacedName{Namespace: cl.Namespace, Name: endpoints.ConfigMap}, &cm)
	if err != nil {
		return fmt.Errorf("checking whether the mon endpoints ConfigMap is being deleted: %w", err)
	}
	observed.ListDeleted = found && cm.DeletionTimestamp != nil
	return nil
}

// advisoryConditions returns informational conditions that block nothing.
func advisoryConditions(cl *cephv1.CephCluster, observed Observed) []kit.Condition {
	deleted := kit.Condition{Type: names.ConditionMonEndpointsDeleted}
	if observed.ListDeleted {
		deleted.Status = metav1.ConditionTrue
		deleted.Reason = "HeldByFinalizer"
		deleted.Message = "ConfigMap " + endpoints.ConfigMap + " has been deleted and is not recreated yet. " +
			"If this lasts, back it up, because the mons cannot be located without it; see " + names.DocsURL + "operations/mons.md"
	}
	msgr1 := kit.Condition{Type: names.ConditionMonMessengerV1}
	if old := msgr1Mons(cl, observed.State.List); len(old) > 0 {
		msgr1.Status = metav1.ConditionTrue
		msgr1.Reason = "MonsPredateSetting"
		msgr1.Message = fmt.Sprintf("spec.network.connections began to require msgr2 after the creation of mon %s, so port %d still accepts "+
			"unencrypted msgr1 connections there. Only new mons use msgr2 alone: run kubectl castellan mons move for each", joinIDs(old), endpoints.PortV1)
	}

	return []kit.Condition{deleted, msgr1, observed.heldMovesCondition(), observed.refusedVolumesCondition(cl)}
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
