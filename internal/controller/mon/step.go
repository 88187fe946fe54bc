package mon

import (
	"context"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/event"
	"sigs.k8s.io/controller-runtime/pkg/predicate"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/budget"
	cephmon "github.com/castellan-storage/castellan/internal/ceph/mon"
	"github.com/castellan-storage/castellan/internal/cluster/pods"
	"github.com/castellan-storage/castellan/internal/cluster/zones"
	"github.com/castellan-storage/castellan/internal/controller/mon/plan"
	"github.com/castellan-storage/castellan/internal/endpoints"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/mon/spec"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/podspec"
)

// nodeChanged matches node creation and deletion and changes to readiness, cordoning, labels,
// taints and addresses. It filters out routine kubelet status updates.
func nodeChanged() predicate.Predicate {
	return predicate.Funcs{UpdateFunc: func(e event.UpdateEvent) bool {
		a, okA := e.ObjectOld.(*corev1.Node)
		b, okB := e.ObjectNew.(*corev1.Node)
		return !okA || !okB || kube.NodeReady(a) != kube.NodeReady(b) || a.Spec.Unschedulable != b.Spec.Unschedulable ||
			!maps.Equal(a.Labels, b.Labels) || len(a.Spec.Taints) != len(b.Spec.Taints) ||
			!slices.Equal(a.Status.Addresses, b.Status.Addresses) || a.Annotations[names.MonIPAnnotation] != b.Annotations[names.MonIPAnnotation]
	}}
}

// podChanged matches changes to a mon or canary pod's scheduling, readiness, store errors, labels,
// annotations and deletion. It filters out other startup progress.
func podChanged() predicate.Predicate {
	return predicate.Or(kube.SpecChanged(), predicate.Funcs{UpdateFunc: func(e event.UpdateEvent) bool {
		a, okA := e.ObjectOld.(*corev1.Pod)
		b, okB := e.ObjectNew.(*corev1.Pod)
		if !okA || !okB {
			return true
		}
		schedulingChanged := a.Spec.NodeName != b.Spec.NodeName || kube.Unschedulable(a) != kube.Unschedulable(b)
		storeChanged := storeGone(a) != storeGone(b) || storeForeign(a) != storeForeign(b)
		return schedulingChanged || podReady(a) != podReady(b) || storeChanged
	}})
}

// monSpec returns the spec.Mon for a mon.
func (s *Observed) monSpec(cl *cephv1.CephCluster, id string) spec.Mon {
	m := s.State.Mons[id]
	place := m.Place
	if !m.Listed && m.Canary.Place != nil {
		place = m.Canary.Place
	}
	b := spec.Mon{
		ID: id, Addr: m.Addr, Place: place, HostNetwork: s.onHostNetwork(id), AllowMultiplePerNode: s.State.Spec.AllowMultiplePerNode,
		NodeSelector: s.NodeSelectors[id],
		ZoneLabel:    cl.Spec.Mon.EffectiveFailureDomainLabel(), Zone: s.zoneOf(cl, id),
	}
	b.Claim = cl.Spec.Mon.ClaimFor(b.Zone)
	if s.State.Spec.Stretch != nil {
		b.Bucket = zones.Bucket(b.Zone)
	}
	b.Exported = exportsServices(cl)
	b.KeyVersion = s.KeyVersion
	onHostPath := b.Claim == nil
	b.Preserve(s.Deployments[id])
	if !m.Listed {
		b.Avoid = s.reservedNodes()
	} else if len(s.neighbours(id)) > 0 {
		b.AllowMultiplePerNode = true // until it is alone, or it could not start again
	}
	if s.Misfits[id].node != "" {
		b.PlacedLike = &s.Deployments[id].Spec.Template.Spec // its volume may tie it to its node
	}
	if onHostPath && place != nil && s.neverJoined(id) && slices.Contains(s.MissingPVCs, id) {
		b.Claim = nil // it has no store to preserve
	}
	if !b.Addr.IsValid() {
		b.Addr = placeholderAddr(s.State.Spec.Port)
	}
	return b
}

// zoneOf returns a mon's current zone or, for a new mon, the configured zone with the fewest mons.
func (s *Observed) zoneOf(cl *cephv1.CephCluster, id string) string {
	if m := s.State.Mons[id]; s.State.Spec.Stretch != nil {
		if m.Listed || m.Deployed {
			return m.Zone
		}
		return s.State.ZoneFor(id)
	}
	zones := cl.Spec.Mon.EffectiveZones()
	if len(zones) == 0 {
		return ""
	}
	if zone := s.currentZone(cl, id); zone != "" || s.Nodes[id] != nil {
		return zone
	}
	// Do not count mons that are being removed or replaced.
	count := map[string]int{}
	replaced := s.State.Replaced()
	for _, other := range s.State.List.IDs() {
		if m := s.State.Mons[other]; !m.Leaving && other != id && other != replaced {
			count[s.currentZone(cl, other)]++
		}
	}
	// The initial mons are placed together, so assign zones round-robin.
	if i, err := endpoints.Index(id); err == nil && len(s.State.List.Mons) == 0 {
		return zones[i%len(zones)].Name
	}
	best := ""
	for _, z := range zones {
		if z.Arbiter && count[z.Name] > 0 {
			continue
		}
		if best == "" || count[z.Name] < count[best] {
			best = z.Name
		}
	}
	return best
}

// canaryPod builds a canary pod annotated with its spec hash.
func canaryPod(c podspec.Cluster, m spec.Mon, user podspec.User) *corev1.Pod {
	p := spec.Canary(c, m, user)
	p.Annotations[names.TemplateHashAnnotation] = pods.Hash(corev1.PodTemplateSpec{Spec: p.Spec}, c.NodeImage)
	return p
}

// markStaleCanaries flags canaries that were made for an earlier spec, and those in the wrong zone
// of a stretch cluster.
func (s *Observed) markStaleCanaries(cl *cephv1.CephCluster) {
	for id, m := range s.State.Mons {
		if at := m.Canary.Place; s.State.Spec.Stretch != nil && at != nil && at.Zone != s.zoneOf(cl, id) {
			s.updateMon(id, func(m *plan.Mon) { m.Canary.Stale = true })
		}
	}
	for id, hash := range s.Canaries {
		if s.State.Mons[id].Listed || hash == "" {
			continue
		}
		want := s.monSpec(cl, id)
		wrongPVC := s.State.Mons[id].OutdatedPVC || (want.Claim != nil && slices.Contains(s.MissingPVCs, id))
		if wrongPVC || hash != canaryPod(s.Cluster, want, s.podSettings(cl, id)).Annotations[names.TemplateHashAnnotation] {
			s.updateMon(id, func(m *plan.Mon) { m.Canary.Stale = true })
		}
	}
}

// Plan implements kit.Controller.
func (c *Controller) Plan(cl *cephv1.CephCluster, observed Observed) kit.Plan {
	specErr := observed.ZoneError
	if specErr != nil && len(observed.State.List.Mons) == 0 {
		return kit.Plan{Err: specErr}
	}
	if !observed.Stored.Bootstrapped || !observed.HasKeyring || observed.Version == "" {
		return kit.Plan{Wait: pods.NotBootstrapped()}
	}
	p := kit.Plan{Apply: steadyObjects(cl, observed), Next: observed.State.Spec.CheckInterval, Conditions: advisoryConditions(cl, observed)}
	p.IfUnchanged = observed.Stored.Sources
	for _, m := range observed.State.Mons {
		// It must be marked as out before the next node changes, or restore-quorum could keep its outdated store.
		if m.MovedTo.IsValid() && m.InQuorum {
			p.Next = min(p.Next, 5*time.Second)
		}
	}
	roll := observed.Rollout.Plan()
	if observed.State.Frozen {
		roll.Apply = nil
		roll.Restart = nil
		roll.Wait = nil // a restart would change the mon's location
	}
	// Only the Start step creates Deployments.
	p.Apply = append(p.Apply, slices.DeleteFunc(roll.Apply, func(o kit.Object) bool { return o.GetResourceVersion() == "" })...)
	// A restart excludes other steps, except that the new pod needs the joined list.
	if next := plan.Next(observed.State); len(roll.Restart) == 0 || next.Kind == plan.RecordJoined {
		p.Await(observed.StopAnswer.Refusal)
		if observed.StopAnswer.Refusal == nil {
			p.Apply = append(p.Apply, observed.StopAnswer.Claim...)
			p.Err = planStep(cl, observed, next, &p)
		}
		if next.Kind != plan.Nothing && p.Wait == nil && roll.Wait == nil && len(p.Do) == 0 {
			// More steps may follow, so the mons are not ready yet.
			p.Wait = &kit.Wait{Reason: "MonsChanging", Message: "a mon is being added or removed", For: time.Second}
			switch next.Kind {
			case plan.MarkIn:
				p.Wait.Message = "mon " + joinIDs(next.IDs) + " is back in quorum"
				if !observed.State.Mons[next.IDs[0]].InQuorum {
					p.Wait.Message = "mon " + next.IDs[0] + " is not replaced during the node maintenance"
				}
			case plan.MarkOut:
				p.Wait.Message = "mon " + joinIDs(next.IDs) + " is not in quorum"
			default:
			}
		}
	}
	if closed := slices.ContainsFunc(p.Apply, func(o kit.Object) bool { return o.GetName() == budget.MonPDB }); !closed {
		p.Apply = append(p.Apply, observed.Evictions.Apply...)
		p.Delete = append(p.Delete, observed.Evictions.Delete...)
	}
	p.Await(roll.Wait)
	if image := pods.DesiredImage(cl); p.Wait == nil && image != observed.Cluster.CephImage {
		// Otherwise the cluster would be Ready between accepting an image and the first restart.
		p.Await(&kit.Wait{Reason: "ImageNotAccepted", Message: "the mons wait for " + image + " to be accepted", For: p.Next})
	}
	p.Wait = observed.explainMoves(p.Wait)
	if moves := observed.State.Moves(); moves != "" && p.Wait != nil && p.Wait.Reason != plan.ReasonAddressChanged {
		p.Wait = movedWait(observed, moves, *p.Wait)
	}
	for _, id := range observed.State.List.IDs() {
		if observed.State.Mons[id].OutdatedPVC && !observed.State.Quorum { // with a quorum, the mon is replaced
			p.Delete = append(p.Delete, observed.EmptyPVCs[id]) // its resourceVersion spares one that was bound since
		}
	}
	deleteMisaddressed(cl, observed, &p)
	p.Do = append(p.Do, recreateServices(observed)...)
	if specErr != nil {
		p.Wait = invalidSpecWait(specErr, p)
	}
	return p
}

// movedWait puts changed addresses, as the cause, before the wait for the current step.
func movedWait(observed Observed, moves string, w kit.Wait) *kit.Wait {
	switch {
	case w.Blocked || !observed.State.Quorum:
		w.Message = moves + "; " + w.Message
	case observed.State.Spec.OutTimeout == 0:
		w.Message = moves + " (restore the address, or enable failover in spec.healthCheck.daemonHealth.mon)"
		w.Blocked = true
	default:
		w.Message = moves + ", so the mon is being replaced"
	}
	w.Reason = plan.ReasonAddressChanged
	return &w
}

// Teardown implements kit.Controller. Owned objects are garbage-collected once the lifecycle
// controller releases the CephCluster.
func (*Controller) Teardown(*cephv1.CephCluster, Observed) kit.Plan { return kit.Plan{} }

// steadyObjects returns the steady-state objects other than Deployments.
func steadyObjects(cl *cephv1.CephCluster, observed Observed) []kit.Object {
	var objs []kit.Object
	for _, id := range observed.State.List.IDs() {
		m := observed.State.Mons[id]
		if m.Skipped || slices.Contains(observed.State.External, id) {
			continue
		}
		if observed.Services[id] != nil && !observed.onHostNetwork(id) {
			objs = append(objs, desiredService(observed, id))
		}
		if b := observed.monSpec(cl, id); b.Claim != nil && slices.Contains(observed.MissingPVCs, id) {
			objs = append(objs, desiredPVC(observed.Cluster, b, observed.podSettings(cl, id)))
		}
	}
	if len(observed.State.List.Mons) == 0 {
		return objs
	}
	all := observed.withExternalMons(observed.State.List)
	if cm, secret, err := spec.EndpointObjects(observed.Cluster, all, observed.Stored.CSI); err == nil {
		cm.ResourceVersion = observed.Stored.ListVersion
		objs = append(objs, cm, secret)
	}
	for _, s := range spec.Slices(observed.Cluster, all) {
		objs = append(objs, s)
	}
	return objs
}

// planStep turns the next step into a plan.
func planStep(cl *cephv1.CephCluster, observed Observed, a plan.Action, p *kit.Plan) error {
	switch a.Kind {
	case plan.Nothing:
	case plan.Await:
		p.Await(&kit.Wait{Reason: a.Reason, Message: a.Message, Blocked: a.Blocked, For: pollInterval(observed)})
		if a.Reason == plan.ReasonRestarting || a.Reason == plan.ReasonSoaking {
			p.Wait.For = min(p.Wait.For, time.Second)
		}
	case plan.Place:
		for _, id := range a.IDs {
			m := observed.monSpec(cl, id)
			user := observed.podSettings(cl, id)
			if m.Claim != nil {
				// Create the PVC first. The canary completes this step, so a crash after it would
				// leave the PVC uncreated.
				p.Do = append(p.Do, kit.Create{Object: desiredPVC(observed.Cluster, m, user)}, kit.Create{Object: canaryPod(observed.Cluster, m, user)})
			} else {
				p.Create = append(p.Create, canaryPod(observed.Cluster, m, user))
			}
			// Allocate the address now, since it does not depend on the node.
			if !observed.State.Spec.HostNetwork {
				p.Apply = append(p.Apply, desiredService(observed, id))
			}
		}
		p.Await(&kit.Wait{Reason: "PlacingMon", Message: "finding nodes for mon " + joinIDs(a.IDs), For: pollInterval(observed)})
	case plan.Expose:
		for _, id := range a.IDs {
			p.Apply = append(p.Apply, desiredService(observed, id))
		}
		if exportsServices(cl) {
			p.Await(&kit.Wait{Reason: "PlacingMon", Message: "mon " + joinIDs(a.IDs) + " has no exported address yet", For: pollInterval(observed),
				Hint: "check spec.network.multiClusterService.clusterID and status.components.network"})
		}
	case plan.Record, plan.RecordJoined, plan.Reserve, plan.RebuildStore:
		return planEndpoints(observed, a, p)
	case plan.Retry:
		pod := observed.LostStorePods[a.IDs[0]]
		gone := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Name: pod.Name, Namespace: pod.Namespace, UID: pod.UID}}
		p.Do = append(p.Do, kit.Confirmed{Check: StoreGone{Mon: a.IDs[0], Pod: pod.Name}, Then: kit.Delete{Object: gone}})
		p.Await(&kit.Wait{Reason: plan.ReasonStoreMissing, Message: "mon " + a.IDs[0] + " is rebuilding its store from the quorum", For: time.Second})
	case plan.Start:
		planStart(cl, observed, a, p)
	case plan.MarkOut, plan.MarkIn, plan.Vacate, plan.MarkLeave, plan.CancelRemoval:
		planAnnotations(observed, a, p)
	case plan.Abandon:
		return planAbandon(cl, observed, a, p)
	case plan.RemoveFromMonmap:
		id := a.IDs[0]
		check := KeepsQuorum{Mon: id}
		if m := observed.State.Mons[id]; m.Zone != "" && m.Listed {
			check.Siblings = observed.State.Siblings(id)
		}
		p.Do = append(p.Do, kit.Confirmed{Check: check, Then: cephmon.Remove(id)})
	case plan.SetTiebreaker:
		p.Do = append(p.Do, cephmon.SetTiebreaker(a.IDs[0]))
		p.Events = append(p.Events, kit.Event{
			Reason: "TiebreakerReplaced", Message: "mon " + a.IDs[0] + " is the tiebreaker instead of mon " + observed.State.Tiebreaker,
		})
	case plan.Delete:
		planDeletion(cl, observed, a, p)
	default:
		return fmt.Errorf("carrying out %s: no such step", a)
	}
	return nil
}

// planAbandon deletes canaries, and what else was prepared for mons that never started. A PVC or an
// exported address can outlast its deletion, so the next mon must not get the same name.
func planAbandon(cl *cephv1.CephCluster, observed Observed, a plan.Action, p *kit.Plan) error {
	list := observed.State.List
	onPVCs := cl.Spec.Mon.ClaimFor("") != nil ||
		slices.ContainsFunc(cl.Spec.Mon.EffectiveZones(), func(z cephv1.MonZoneSpec) bool { return z.VolumeClaimTemplate != nil })
	for _, id := range a.IDs {
		m := observed.State.Mons[id]
		meta := metav1.ObjectMeta{Name: spec.Name(id), Namespace: cl.Namespace}
		// A Service alone does not prove that the PVC is empty.
		if pvc := observed.EmptyPVCs[id]; !m.Listed && pvc != nil {
			p.Delete = append(p.Delete, pvc)
			onPVCs = true
		} else if onPVCs && observed.State.Quorum && !m.Listed && m.Canary.Exists {
			p.Delete = append(p.Delete, &corev1.PersistentVolumeClaim{ObjectMeta: meta})
		}
		if !m.Listed {
			p.Delete = append(p.Delete, &corev1.Service{ObjectMeta: meta})
		}
		p.Delete = append(p.Delete, &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Name: spec.CanaryName(id), Namespace: cl.Namespace}})
	}
	if !slices.Contains(a.IDs, list.Placing) || (!onPVCs && !exportsServices(cl)) {
		return nil
	}
	list.Placing = ""
	a.List = &list
	return planEndpoints(observed, a, p)
}

// planEndpoints plans writing a step's mon endpoints.
func planEndpoints(observed Observed, a plan.Action, p *kit.Plan) error {
	cm, secret, err := spec.EndpointObjects(observed.Cluster, observed.withExternalMons(*a.List), observed.Stored.CSI)
	if err != nil {
		return err
	}
	p.Apply = append(withoutObjects(p.Apply, cm.Name, secret.Name), secret)
	// Optimistic locking: a concurrent change forces a re-read.
	cm.ResourceVersion = observed.Stored.ListVersion
	switch {
	case a.Kind == plan.RebuildStore:
		id := a.IDs[0]
		p.Do = append(p.Do,
			kit.Confirmed{Check: StoreGone{Mon: id, Pod: observed.LostStorePods[id].Name, Rebuild: true}, Then: kit.Apply{Object: cm}})
		if observed.State.Mons[id].StoreCorrupt {
			a.Message += ", and is set aside as backup-<time> in the mon's data directory"
		}
		p.Events = append(p.Events, kit.Event{Warning: true, Reason: "MonStoreRecreated", Message: a.Message + "; it is being rebuilt from the quorum, " +
			"which does not depend on it"})
		p.Await(&kit.Wait{Reason: plan.ReasonStoreMissing, Message: a.Message + "; it is being rebuilt from the quorum", For: time.Second})
	case observed.Stored.HasEndpoints:
		p.Apply = append(p.Apply, cm)
	default:
		p.Create = append(p.Create, cm)
	}
	return nil
}

// pollInterval returns the polling interval while mons start or join. Quorum forms within a second and
// triggers no Kubernetes event.
func pollInterval(observed Observed) time.Duration {
	if observed.OutOfQuorum == 0 && observed.State.Quorum {
		return observed.State.Spec.CheckInterval
	}
	for _, d := range observed.Deployments {
		if observed.Now.Sub(d.CreationTimestamp.Time) < 2*time.Minute {
			return 500 * time.Millisecond
		}
	}
	return min(observed.State.Spec.CheckInterval, 15*time.Second)
}

func planStart(cl *cephv1.CephCluster, observed Observed, a plan.Action, p *kit.Plan) {
	for _, id := range a.IDs {
		d := observed.Rollout.Unchanged(namePrefix + id)
		d.Spec.Replicas = ptr.To[int32](1)
		if observed.State.Quorum && !observed.State.Mons[id].VacatedAt.IsZero() {
			d.Annotations[names.MonResumedAnnotation] = resumedPrefix(cl) + observed.Now.UTC().Format(time.RFC3339)
		}
		delete(d.Annotations, names.MonStoppedForFailoverAnnotation)
		p.Apply = append(withoutObjects(p.Apply, d.Name), d)
	}
	p.Await(&kit.Wait{Reason: "MonStarting", Message: "waiting for mon " + joinIDs(a.IDs) + " to start", For: 500 * time.Millisecond})
}

// planAnnotations updates the state annotations of Deployments without changing their templates.
func planAnnotations(observed Observed, a plan.Action, p *kit.Plan) {
	for _, id := range a.IDs {
		if observed.Deployments[id] == nil {
			continue
		}
		d := observed.Rollout.Unchanged(namePrefix + id)
		now := observed.Now.UTC().Format(time.RFC3339)
		switch a.Kind {
		case plan.MarkOut:
			d.Annotations[names.MonOutSinceAnnotation] = now
		case plan.MarkIn:
			delete(d.Annotations, names.MonOutSinceAnnotation)
			delete(d.Annotations, names.MonStoppedForFailoverAnnotation)
		case plan.Vacate:
			d.Annotations[names.MonStoppedForFailoverAnnotation] = now
			d.Spec.Replicas = ptr.To[int32](0)
		case plan.MarkLeave:
			d.Annotations[names.MonRemovingAnnotation] = now
		case plan.CancelRemoval:
			delete(d.Annotations, names.MonRemovingAnnotation)
		}
		p.Apply = append(withoutObjects(p.Apply, d.Name), d)
	}
	if a.Kind == plan.MarkLeave {
		p.Events = append(p.Events, kit.Event{Reason: "MonRemoving", Message: "mon " + joinIDs(a.IDs) + " is being removed"})
	}
}

// planDeletion deletes the objects of a mon that has left the monmap and the endpoints. The Deployment
// goes last because it tracks the pending removal.
func planDeletion(cl *cephv1.CephCluster, observed Observed, a plan.Action, p *kit.Plan) {
	for _, id := range a.IDs {
		meta := metav1.ObjectMeta{Name: spec.Name(id), Namespace: cl.Namespace}
		if observed.monSpec(cl, id).Claim != nil {
			p.Delete = append(p.Delete, &corev1.PersistentVolumeClaim{ObjectMeta: meta})
		}
		p.Delete = append(p.Delete, &corev1.Service{ObjectMeta: meta}, &appsv1.Deployment{ObjectMeta: meta})
	}
}

// withoutObjects drops the named ConfigMaps, Secrets and Deployments so that only the step's version is
// applied. Other kinds with the same name are kept.
func withoutObjects(objs []kit.Object, names ...string) []kit.Object {
	return slices.DeleteFunc(slices.Clone(objs), func(o kit.Object) bool {
		switch o.(type) {
		case *corev1.ConfigMap, *corev1.Secret, *appsv1.Deployment:
			return slices.Contains(names, o.GetName())
		}
		return false
	})
}

// KeepsQuorum checks that a mon can be removed from the monmap.
type KeepsQuorum struct {
	Mon string
	// Siblings are the other mons of its zone in a stretch cluster. The zone must not lose its last
	// mon in quorum.
	Siblings []string
}

// String implements kit.Check.
func (k KeepsQuorum) String() string { return "the other mons keep a quorum without mon " + k.Mon }

// StoreGone checks that a mon's pod still reports a lost store and, if Rebuild is set, that the
// other mons have a majority.
type StoreGone struct {
	Mon, Pod string
	Rebuild  bool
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
	switch k := check.(type) {
	case KeepsQuorum:
		members, err := c.readQuorumMembers(ctx, cl, check)
		if err != nil {
			return nil, err
		}
		if !plan.KeepsQuorum(members, k.Mon) {
			return &kit.Wait{
				Reason:  "MonRemovalBlocked",
				Message: "mon " + k.Mon + " cannot be removed: the other mons would have no quorum",
				Blocked: true,
				For:     15 * time.Second,
			}, nil
		}
		if members[k.Mon] && len(k.Siblings) > 0 && !slices.ContainsFunc(k.Siblings, func(id string) bool { return members[id] }) {
			return &kit.Wait{Reason: "MonRemovalBlocked", Message: "mon " + k.Mon + " cannot be removed: no other mon of its zone is in quorum", For: time.Second}, nil
		}
	case StoreGone:
		return c.confirmStoreGone(ctx, cl, k)
	default:
		return nil, fmt.Errorf("checking whether %s: no such check", check)
	}
	return nil, nil
}

// readQuorumMembers queries the mons in the monmap and whether each is in quorum.
func (c *Controller) readQuorumMembers(ctx context.Context, cl *cephv1.CephCluster, check kit.Check) (map[string]bool, error) {
	commander, err := c.Ceph(ctx, cl.Namespace, fmt.Sprintf("checking whether %s", check))
	if err != nil {
		return nil, err
	}
	q, err := cephmon.New(commander).QuorumStatus(ctx)
	if err != nil {
		return nil, fmt.Errorf("checking whether %s: %w", check, err)
	}
	members := map[string]bool{}
	for _, m := range q.Monmap.Mons {
		members[m.Name] = q.In(m.Name)
	}
	return members, nil
}

// confirmStoreGone re-reads the pod live, then the quorum status.
func (c *Controller) confirmStoreGone(ctx context.Context, cl *cephv1.CephCluster, k StoreGone) (*kit.Wait, error) {
	wait := &kit.Wait{Reason: plan.ReasonStoreMissing, Object: "mon." + k.Mon, For: time.Second}
	var pod corev1.Pod
	found, err := kube.Get(ctx, c.Live, types.NamespacedName{Namespace: cl.Namespace, Name: k.Pod}, &pod)
	if err != nil {
		return nil, fmt.Errorf("checking whether %s: %w", k, err)
	}
	if !found || !storeGone(&pod) {
		wait.Message = "the pod of mon " + k.Mon + " no longer reports that its store is gone"
		return wait, nil
	}
	if !k.Rebuild {
		return nil, nil
	}
	members, err := c.readQuorumMembers(ctx, cl, k)
	if err != nil {
		return nil, err
	}
	if !plan.HasMajorityWithout(members, k.Mon) {
		wait.Message = "the store of mon " + k.Mon + " is gone and cannot be rebuilt: the other mons have no quorum"
		wait.For = 15 * time.Second
		return wait, nil
	}
	return nil, nil
}

func joinIDs(ids []string) string { return strings.Join(ids, ", ") }

// placeholderAddr returns a placeholder address with the given port, which determines a canary's ports.
func placeholderAddr(port uint16) netip.AddrPort {
	return netip.AddrPortFrom(netip.IPv4Unspecified(), port)
}
