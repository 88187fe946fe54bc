package mon

import (
	"context"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/cluster/endpoints"
	"github.com/castellan-storage/castellan/internal/cluster/pods"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
)

// Conditions that are there only while they are true.
const (
	conditionListDeleted = "MonListDeleted"
	conditionMessengerV1 = "MonMessengerV1"
)

// check refuses what can never work.
func check(cl *cephv1.CephCluster) error {
	n := cl.Spec.Mon.EffectiveCount()
	if n%2 == 0 && !evenAllowed(cl) {
		return kit.Terminal("spec.mon.count", "%d mons survive no more failures than %d do; write an odd number, for instance %d", n, n-1, n+1)
	}
	if _, ok := cl.Spec.HealthCheck.DaemonHealth.Monitor.EffectiveTimeout(0); !ok {
		return kit.Terminal("spec.healthCheck.daemonHealth.mon.timeout", "%q is no duration; write for instance 600s, or 0 for never", cl.Spec.HealthCheck.DaemonHealth.Monitor.Timeout)
	}
	if zones := cl.Spec.Mon.EffectiveZones(); len(zones) > n {
		return kit.Terminal("spec.mon.zones", "%d zones need at least as many mons, but spec.mon.count is %d", len(zones), n)
	}
	return nil
}

// evenAllowed says that others run mons too.
func evenAllowed(cl *cephv1.CephCluster) bool {
	return len(cl.Spec.Mon.ExternalMonIDs) > 0 || cl.Spec.Mon.FloatingMon != nil
}

// keep is how many mons a cluster keeps while its spec is refused: as many as it has. An
// even number is one that is being replaced, or a second one that the third follows.
func keep(cl *cephv1.CephCluster, listed int) int {
	switch {
	case listed%2 == 1 || evenAllowed(cl):
		return listed
	case listed == 2:
		return 3
	}
	return listed - 1
}

// refuse tells of a spec that is wrong. The mons that run are cared for nevertheless, and so
// it is no end, but a wait.
func refuse(wrong error, p kit.Plan) *kit.Wait {
	w := kit.Wait{Reason: kit.ReasonInvalidSpec, Message: wrong.Error(), Blocked: true, For: p.Next}
	if p.Wait != nil {
		w.Message, w.For = w.Message+"; "+p.Wait.Message, p.Wait.For
	}
	return &w
}

// list looks whether somebody has deleted the list of mons.
func (c *Controller) list(ctx context.Context, cl *cephv1.CephCluster, seen *Seen) error {
	var cm corev1.ConfigMap
	found, err := kube.Get(ctx, c.Cache, types.NamespacedName{Namespace: cl.Namespace, Name: endpoints.ConfigMap}, &cm)
	if err != nil {
		return fmt.Errorf("looking whether the list of mons is being deleted: %w", err)
	}
	seen.ListDeleted = found && cm.DeletionTimestamp != nil
	return nil
}

// notes are what the user should know and nothing waits for.
func notes(cl *cephv1.CephCluster, seen Seen) []kit.Condition {
	deleted, v1 := kit.Condition{Type: conditionListDeleted}, kit.Condition{Type: conditionMessengerV1}
	if seen.ListDeleted {
		deleted.Status, deleted.Reason = metav1.ConditionTrue, "HeldByFinalizer"
		deleted.Message = "ConfigMap " + endpoints.ConfigMap + " has been deleted, and only its finalizer keeps it: " +
			"without it nobody knows where the mons are. Save it and make it anew, as docs/mons.md says"
	}
	if old := speakV1(cl, seen.State.List); len(old) > 0 {
		v1.Status, v1.Reason = metav1.ConditionTrue, "MadeBefore"
		v1.Message = fmt.Sprintf("spec.network.connections asks for messenger v2 alone, but these mons were made before that and take connections of v1 "+
			"on port %d too, which are not encrypted: %s. Mons that are made from now on do not", endpoints.PortV1, join(old))
	}
	return []kit.Condition{deleted, v1}
}

// speakV1 are the mons that take messenger v1 though the user has asked for v2 alone.
func speakV1(cl *cephv1.CephCluster, l endpoints.List) []string {
	if cl.Spec.Network.Connections == nil || !pods.Msgr2Only(&cl.Spec.Network) {
		return nil
	}
	return slices.DeleteFunc(l.IDs(), func(id string) bool {
		return l.Mons[id].Addr.Port() == endpoints.PortV2 || slices.Contains(cl.Spec.Mon.ExternalMonIDs, id)
	})
}
