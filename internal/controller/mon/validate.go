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

// check returns a terminal error if the mon spec is invalid.
func check(cl *cephv1.CephCluster) error {
	n := cl.Spec.Mon.EffectiveCount()
	if n%2 == 0 && !evenAllowed(cl) {
		return kit.Terminal("spec.mon.count", "%d mons survive no more failures than %d do; use an odd number, for example %d", n, n-1, n+1)
	}
	if _, ok := cl.Spec.HealthCheck.DaemonHealth.Monitor.EffectiveTimeout(0); !ok {
		return kit.Terminal("spec.healthCheck.daemonHealth.mon.timeout", "%q is not a duration; use a value such as 600s, or 0 to disable failover",
			cl.Spec.HealthCheck.DaemonHealth.Monitor.Timeout)
	}
	if zones := cl.Spec.Mon.EffectiveZones(); len(zones) > n {
		return kit.Terminal("spec.mon.zones", "%d zones need at least as many mons, but spec.mon.count is %d", len(zones), n)
	}
	return nil
}

// evenAllowed reports whether external or floating mons make an even count valid.
func evenAllowed(cl *cephv1.CephCluster) bool {
	return len(cl.Spec.Mon.ExternalMonIDs) > 0 || cl.Spec.Mon.FloatingMon != nil
}

// fallbackCount returns the mon count to maintain while the spec is invalid: the current one. An
// even count means that a failover, or growth from two to three, is in progress.
func fallbackCount(cl *cephv1.CephCluster, listed int) int {
	switch {
	case listed%2 == 1 || evenAllowed(cl):
		return listed
	case listed == 2:
		return 3
	}
	return listed - 1
}

// invalidSpecWait reports an invalid spec as a wait instead of a terminal error, so that existing
// mons are still managed.
func invalidSpecWait(specErr error, p kit.Plan) *kit.Wait {
	w := kit.Wait{Reason: kit.ReasonInvalidSpec, Message: specErr.Error(), Blocked: true, For: p.Next}
	if p.Wait != nil {
		w.Message, w.For = w.Message+"; "+p.Wait.Message, p.Wait.For
	}
	return &w
}

// list checks whether the mon endpoints ConfigMap is terminating.
func (c *Controller) list(ctx context.Context, cl *cephv1.CephCluster, observed *Observed) error {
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
	deleted, v1 := kit.Condition{Type: names.ConditionMonEndpointsDeleted}, kit.Condition{Type: names.ConditionMonMessengerV1}
	if observed.ListDeleted {
		deleted.Status, deleted.Reason = metav1.ConditionTrue, "HeldByFinalizer"
		deleted.Message = "ConfigMap " + endpoints.ConfigMap + " has been deleted, and only its finalizer keeps it: " +
			"the mons cannot be located without it. Back it up and recreate it; see docs/operations/mons.md"
	}
	if old := msgr1Mons(cl, observed.State.List); len(old) > 0 {
		v1.Status, v1.Reason = metav1.ConditionTrue, "MonsPredateSetting"
		v1.Message = fmt.Sprintf("spec.network.connections requires msgr2, but these mons predate the setting and accept msgr1 connections "+
			"on port %d too, which are not encrypted: %s. New mons will use msgr2 only", endpoints.PortV1, join(old))
	}
	return []kit.Condition{deleted, v1}
}

// msgr1Mons returns the mons that accept msgr1 although the spec requires msgr2.
func msgr1Mons(cl *cephv1.CephCluster, l endpoints.List) []string {
	if !network.Effective(cl).RequiresMsgr2() {
		return nil
	}
	return slices.DeleteFunc(l.IDs(), func(id string) bool {
		return l.Mons[id].Addr.Port() == endpoints.PortV2 || slices.Contains(cl.Spec.Mon.ExternalMonIDs, id)
	})
}
