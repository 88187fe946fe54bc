package crash

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/osdkey"
)

// These tests check that drains and rollouts take turns, so that neither waits for ever.

// oneBudgetEach checks after an effect that no pod has two PodDisruptionBudgets.
// A drain can arrive between any two writes.
func (s *simulation) oneBudgetEach(e kit.Effect) error {
	if !strings.Contains(e.What, "PodDisruptionBudget") {
		return nil
	}
	if err := s.sim.CheckBudgets(s.ctx); err != nil {
		return fmt.Errorf("rule one-pdb-per-pod: a pod has two budgets: %w", err)
	}
	return nil
}

// lockOSDOn makes the last check of an OSD's encryption key years old, and prevents a new one. The operator then does not know
// that this OSD of the node could start again, and must not let it stop.
func (s story) lockOSDOn(node string) {
	var key corev1.Secret
	s.must(s.client.Get(s.ctx, client.ObjectKey{Namespace: s.ns, Name: osdkey.SecretName(osdkey.Needed(s.osdsOn(node)[0].Labels))}, &key))
	key.Labels[names.DoNotReconcileLabel] = "true"
	key.Annotations[names.KeyCheckedAnnotation] = "2020-01-01T00:00:00Z"
	s.must(s.client.Update(s.ctx, &key), s.idle())
}

// A tool cordons three nodes and then drains the third, while an OSD of the first must not stop. The operator allows evictions
// on the second node. When nobody uses that, it must allow them on the third instead.
func TestUnusedOfferPassesToTheNextNode(t *testing.T) {
	s := storyOf(t, shape{Nodes: 4, OSDs: "encrypted PVCs", Pool: "size 3"})
	s.lockOSDOn(s.node(1))
	s.must(s.setUnschedulable(s.node(1), true), s.setUnschedulable(s.node(2), true), s.idle())
	s.expectMessage(names.ComponentDisruption, "only OSDs of node "+s.node(2)+" may be evicted")

	s.expectDrainEnds(s.node(3))
	s.expect("OSDs on the node that nobody drains", len(s.osdsOn(s.node(2))), 2)
}

// Each step of the rollout takes 20 minutes, and the next one could begin in the moment in which it ends. A drain must still get its turn.
func TestRolloutDoesNotStarveADrain(t *testing.T) {
	s := storyOf(t, shape{Nodes: 6, OSDs: "raw", Pool: "size 3"})
	s.must(s.play([]event{
		{Kind: "container statuses", Rounds: 4},
		{Kind: "slow starts"},
		{Kind: "edit", Rounds: 8},
		{Kind: "wait", Pick: 1},
		{Kind: "wait", Pick: 1},
	}))

	s.must(s.drain(s.node(6)), s.expectProgress(0))
	s.expect("daemons on the drained node", len(s.daemonsOn(s.node(6))), 0)
}

// A node is cordoned, but nobody drains it. An edit must still reach the OSDs of the other nodes within ten minutes.
func TestCordonedNodeDoesNotStarveARollout(t *testing.T) {
	s := storyOf(t, shape{Nodes: 4, OSDs: "encrypted PVCs", Pool: "size 3"})
	s.lockOSDOn(s.node(1))
	s.must(s.setUnschedulable(s.node(2), true), s.idle(), s.happen("edit", 0))
	for end := s.operator.Now().Add(10 * time.Minute); s.operator.Now().Before(end); {
		_, err := s.step()
		s.must(err)
	}

	for _, o := range slices.Concat(s.osdsOn(s.node(3)), s.osdsOn(s.node(4))) {
		s.expect(fmt.Sprintf("osd.%d is updated", o.id), o.Spec.Template.Annotations[editAnnotation] != "", true)
	}
}
