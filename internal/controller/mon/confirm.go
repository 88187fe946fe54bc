package mon

import (
	"context"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	cephmon "github.com/castellan-storage/castellan/internal/ceph/mon"
	"github.com/castellan-storage/castellan/internal/controller/mon/plan"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/mon/spec"
)

// Observe may be seconds old when a step runs. The checks in this file repeat the decisive reads just before a step that
// cannot be undone.

// KeepsQuorum checks that a mon can be removed from the monmap.
type KeepsQuorum struct {
	Mon string
	// Siblings are the other mons of its zone in a stretch cluster. The zone must not lose its last
	// mon in quorum.
	Siblings []string
}

// String implements kit.Check.
func (k KeepsQuorum) String() string { return "the other mons keep a quorum without mon " + k.Mon }

// StoreGone checks that a mon's pod still reports a lost store.
type StoreGone struct {
	Mon, Pod string
	// Rebuild is set if the mon is about to be allowed a new store, and not if its pod is merely restarted. The check then also
	// requires that the other mons have a majority.
	Rebuild bool
}

// String implements kit.Check.
func (s StoreGone) String() string {
	if s.Rebuild {
		return "the store of mon " + s.Mon + " is gone and the other mons have quorum"
	}
	return "the store of mon " + s.Mon + " is gone"
}

// Confirm implements kit.Confirmer, with live reads.
func (c *Controller) Confirm(ctx context.Context, cl *cephv1.CephCluster, check kit.Check) (*kit.Wait, error) {
	switch typed := check.(type) {
	case KeepsQuorum:
		return c.confirmKeepsQuorum(ctx, cl, typed)
	case StoreGone:
		return c.confirmStoreGone(ctx, cl, typed)
	default:
		return nil, fmt.Errorf("checking whether %s: no such check", check)
	}
}

// confirmKeepsQuorum re-reads the quorum status. It returns a wait if the mon must not be removed now.
func (c *Controller) confirmKeepsQuorum(ctx context.Context, cl *cephv1.CephCluster, check KeepsQuorum) (*kit.Wait, error) {
	inQuorum, err := c.readQuorumMembers(ctx, cl, check)
	if err != nil {
		return nil, err
	}

	if !plan.KeepsQuorum(inQuorum, check.Mon) {
		return &kit.Wait{
			Reason:   "MonRemovalBlocked",
			Message:  "mon " + check.Mon + " cannot be removed: the other mons would have no quorum",
			Severity: cephv1.Blocked,
			For:      15 * time.Second,
		}, nil
	}

	// In a stretch cluster, OSDs use only the mons of their own zone.
	siblingInQuorum := slices.ContainsFunc(check.Siblings, func(id string) bool { return inQuorum[id] })
	if inQuorum[check.Mon] && len(check.Siblings) > 0 && !siblingInQuorum {
		message := "mon " + check.Mon + " cannot be removed: no other mon of its zone is in quorum"
		return &kit.Wait{Reason: "MonRemovalBlocked", Message: message, For: time.Second}, nil
	}
	return nil, nil
}

// readQuorumMembers queries the mons in the monmap and whether each is in quorum.
func (c *Controller) readQuorumMembers(ctx context.Context, cl *cephv1.CephCluster, check kit.Check) (map[string]bool, error) {
	commander, err := c.Ceph(ctx, cl.Namespace, fmt.Sprintf("checking whether %s", check))
	if err != nil {
		return nil, err
	}

	quorum, err := cephmon.New(commander).QuorumStatus(ctx)
	if err != nil {
		return nil, fmt.Errorf("checking whether %s: %w", check, err)
	}

	members := map[string]bool{}
	for _, m := range quorum.Monmap.Mons {
		members[m.Name] = quorum.In(m.Name)
	}
	return members, nil
}

// confirmStoreGone re-reads the pod live, then the quorum status.
func (c *Controller) confirmStoreGone(ctx context.Context, cl *cephv1.CephCluster, check StoreGone) (*kit.Wait, error) {
	wait := &kit.Wait{Reason: plan.ReasonStoreMissing, Subject: "mon." + check.Mon, For: time.Second}

	var pod corev1.Pod
	found, err := kube.Get(ctx, c.Live, types.NamespacedName{Namespace: cl.Namespace, Name: check.Pod}, &pod)
	if err != nil {
		return nil, fmt.Errorf("checking whether %s: %w", check, err)
	}
	if !found || !spec.StoreGone(&pod) {
		wait.Message = "the pod of mon " + check.Mon + " no longer reports that its store is gone"
		return wait, nil
	}

	if !check.Rebuild {
		return nil, nil
	}

	members, err := c.readQuorumMembers(ctx, cl, check)
	if err != nil {
		return nil, err
	}

	// The other mons hold every commit only if they are a majority without this mon.
	if !plan.HasMajorityWithout(members, check.Mon) {
		wait.Message = "the store of mon " + check.Mon + " is gone and cannot be rebuilt: the other mons have no quorum"
		wait.For = 15 * time.Second
		return wait, nil
	}
	return nil, nil
}
