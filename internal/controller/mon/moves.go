package mon

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/component-helpers/scheduling/corev1/nodeaffinity"
	"k8s.io/utils/ptr"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/cluster/network"
	"github.com/castellan-storage/castellan/internal/controller/mon/plan"
	"github.com/castellan-storage/castellan/internal/daemons/rollout"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/mon/spec"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/selection"
	"github.com/castellan-storage/castellan/internal/podspec"
)

// A mon cannot change its node, its volume or its address. If the spec asks for such a change, the mon moves: the planner
// replaces it with a new mon. This file finds the mons that must move, and reports on their moves.

// misfit says why a mon does not match the spec and must be replaced by a new mon.
type misfit struct {
	// node, volume and network each describe one kind of mismatch for the user, or are "".
	node, volume, network string
	// adopted means that the mismatch does not come from an edit of the spec: a former operator has created the mon like this, or
	// an admission webhook has let it onto its node. Such a mon moves only on request.
	adopted bool
}

// cause returns the first of the mismatches, or "" if the mon fits the spec.
func (m misfit) cause() string { return cmp.Or(m.node, m.volume, m.network) }

// observeMisfits compares each mon with the spec. It stores the result in observed.Misfits, and in the fields of
// observed.State.Mons that make the planner move a mon. It first drops the record of a failed move that no longer applies.
func (c *Controller) observeMisfits(ctx context.Context, cl *cephv1.CephCluster, observed *Observed) error {
	observed.expireFailedMove(cl)

	for _, id := range observed.State.List.IDs() {
		live := observed.Deployments[id]
		if live == nil {
			continue
		}

		wasAdopted := live.Annotations[names.MonAdoptedAnnotation] != ""

		// While the spec's zones are invalid, nothing is compared with the spec, and the mon keeps its annotation.
		if observed.State.Frozen {
			observed.Misfits[id] = misfit{adopted: wasAdopted}
			continue
		}

		volume, err := c.wrongVolume(ctx, cl, observed, id)
		if err != nil {
			return err
		}

		found := misfit{node: observed.wrongNode(cl, id), volume: volume, network: observed.wrongNetwork(cl, id)}

		// An adopted mon loses that status once it fits the spec, and then follows later edits like any other mon. While its
		// Node is missing, it is not known to fit.
		fits := found.cause() == "" && (observed.Nodes[id] != nil || !wasAdopted)
		found.adopted = (wasAdopted || rollout.Foreign(live)) && !fits
		observed.Misfits[id] = found

		observed.updateMon(id, func(m *plan.Mon) {
			m.WrongNode = found.node != ""
			m.WrongVolume = found.volume != ""
			m.WrongNetwork = found.network != ""
			m.MoveHeld = found.adopted || observed.State.List.FailedMove != ""
		})
	}
	return nil
}

// moveSettingsHash identifies the settings that can make a mon move.
func (s *Observed) moveSettingsHash(cl *cephv1.CephCluster) string {
	user := podspec.UserOf(&cl.Spec, cephv1.KeyMon, cephv1.ResourcesKeyMon)
	settings := []any{cl.Spec.Mon, user.Placement, cl.Spec.Placement[cephv1.KeyMonArbiter], user.Resources, s.State.Spec.HostNetwork, exportsServices(cl)}
	text, _ := json.Marshal(settings) //nolint:errchkjson // they were decoded from JSON
	return names.Hash(string(text))
}

// expireFailedMove forgets a failed move once the user has changed the settings or has requested another attempt.
func (s *Observed) expireFailedMove(cl *cephv1.CephCluster) {
	hash, _, failed := strings.Cut(s.State.List.FailedMove, " ")
	if !failed {
		return
	}

	requested := slices.ContainsFunc(s.State.List.IDs(), func(id string) bool {
		m := s.State.Mons[id]
		// A request for a mon that is down asks for a repair, and not for another attempt. The record stays then, so that
		// the replacement gets the fallback storage, which is known to work.
		return m.MoveRequested && !m.Skipped && m.InQuorum && !m.Crashed
	})

	if requested || hash != s.moveSettingsHash(cl) {
		s.State.List.FailedMove = ""
	}
}

// wrongNetwork returns why a mon needs another address, or "". It may lack its exported address, or still
// have it after the export was turned off.
func (s *Observed) wrongNetwork(cl *cephv1.CephCluster, id string) string {
	if s.onHostNetwork(id) != s.State.Spec.HostNetwork {
		return "spec.network asks for another network"
	}

	m := s.State.Mons[id]
	exported := network.Exported(cl, spec.Name(id)).IsValid()
	if exported && m.Address.IsValid() && m.Addr.Addr() != m.Address {
		return "spec.network.multiClusterService asks for another address"
	}
	return ""
}

// wrongVolume returns how a mon's storage differs from the spec, or "".
func (c *Controller) wrongVolume(ctx context.Context, cl *cephv1.CephCluster, observed *Observed, id string) (string, error) {
	zone := observed.zoneOf(cl, id)
	volume := dataVolume(observed.Deployments[id])

	// No mon moves to a volumeClaimTemplate that is refused.
	if volume == nil || observed.templateRefusal(cl, zone) != "" {
		return "", nil
	}

	livePVC := volume.PersistentVolumeClaim
	template := cl.Spec.Mon.ClaimFor(zone)
	switch {
	case livePVC == nil && template != nil:
		return "it is on a host path, and spec.mon has a volumeClaimTemplate", nil
	case livePVC != nil && template == nil:
		return "it is on a PVC, and spec.mon has no volumeClaimTemplate", nil
	case livePVC == nil, template.Spec.StorageClassName == nil:
		return "", nil // both are host paths, or the template accepts any class
	}

	pvc, err := c.readDataPVC(ctx, observed.Deployments[id])
	if err != nil {
		return "", err
	}

	// A PVC made from the current template fits, even if admission changed its class: a replacement's would be changed too.
	if pvc == nil || pvc.Annotations[names.MonClaimAnnotation] == claimVersion(observed.Cluster, template) {
		return "", nil
	}

	if class := *template.Spec.StorageClassName; class != ptr.Deref(pvc.Spec.StorageClassName, "") {
		return fmt.Sprintf("its PVC does not have the StorageClass %q of the volumeClaimTemplate", class), nil
	}
	return "", nil
}

// wrongNode returns why a mon cannot stay on its node, or "". Each check must hold for a node that the
// scheduler gives to a canary, or mons would move forever.
func (s *Observed) wrongNode(cl *cephv1.CephCluster, id string) string {
	if s.State.OutlivedNode(id) {
		return "it still runs, but its Node " + s.State.Mons[id].Place.Name + " was deleted"
	}
	if s.Nodes[id] == nil {
		return ""
	}
	return cmp.Or(s.excludedNode(cl, id), s.sharedNode(id), s.sharedDomain(cl, id), s.wrongZone(cl, id), s.excessiveRequest(cl, id))
}

// excludedNode returns why spec.placement excludes a mon's node, or "". A taint counts only if the mon tolerates it and the
// spec no longer does. A taint that was added to the node later is no change of the spec, and moves no mon.
func (s *Observed) excludedNode(cl *cephv1.CephCluster, id string) string {
	node := s.Nodes[id]
	placement := s.podSettings(cl, id).Placement
	var pod corev1.Pod
	podspec.Place(&pod.Spec, placement)
	fits, _ := nodeaffinity.GetRequiredNodeAffinity(&pod).Match(node) // an invalid term matches no node
	if !fits {
		return "the node affinity of spec.placement excludes its node " + node.Name
	}

	placedWith := cephv1.Placement{Tolerations: s.Deployments[id].Spec.Template.Spec.Tolerations}
	if selection.Tolerates(node, placedWith) && !selection.Tolerates(node, placement) {
		return "spec.placement no longer tolerates the taints of its node " + node.Name
	}
	return ""
}

// sharedNode returns why a mon must leave a node that it shares, or "". The newest mon of a node stays.
func (s *Observed) sharedNode(id string) string {
	if s.State.Spec.MonsMayShareNodes() {
		return ""
	}
	for _, other := range s.newerMons(id) {
		if slices.Contains(s.monsOnSameNode(id), other) {
			return "it shares node " + s.Nodes[id].Name + " with mon " + other
		}
	}
	return ""
}

// sharedDomain returns how a mon violates the user's required anti-affinity with a newer mon, or "".
func (s *Observed) sharedDomain(cl *cephv1.CephCluster, id string) string {
	anti := ptr.Deref(s.podSettings(cl, id).Placement.PodAntiAffinity, corev1.PodAntiAffinity{})
	for _, term := range anti.RequiredDuringSchedulingIgnoredDuringExecution {
		domain := s.Nodes[id].Labels[term.TopologyKey]
		for _, other := range s.newerMons(id) {
			if domain != "" && s.Nodes[other].Labels[term.TopologyKey] == domain && termSelects(term, s.Deployments[other]) {
				return fmt.Sprintf("it shares %s=%s with mon %s, against the anti-affinity of spec.placement", term.TopologyKey, domain, other)
			}
		}
	}
	return ""
}

// wrongZone returns why a mon must leave its zone according to spec.mon.zones, or "". The mons of a stretch cluster never change zones.
func (s *Observed) wrongZone(cl *cephv1.CephCluster, id string) string {
	zones := cl.Spec.Mon.Zones
	if len(zones) == 0 || s.State.Spec.Stretch != nil {
		return ""
	}

	zone := s.currentZone(cl, id)
	if !slices.ContainsFunc(zones, func(z cephv1.MonZoneSpec) bool { return z.Name == zone }) {
		return "its node " + s.Nodes[id].Name + " is in none of spec.mon.zones"
	}

	dataZones := map[string]bool{}
	for _, z := range zones {
		if !z.Arbiter {
			dataZones[z.Name] = true
		}
	}

	// The newest mons of a zone stay. A mon moves if the newer ones alone fill the zone's share, which is Count / len(dataZones).
	newer := slices.DeleteFunc(s.newerMons(id), func(other string) bool { return s.currentZone(cl, other) != zone })
	if len(newer)*len(dataZones) >= s.State.Spec.Count {
		return "zone " + zone + " has more than its share of the mons"
	}
	return ""
}

// excessiveRequest describes a resource request that the mon's node could not meet even if it were empty, or returns "".
func (s *Observed) excessiveRequest(cl *cephv1.CephCluster, id string) string {
	node := s.Nodes[id]
	if node == nil || s.Deployments[id] == nil {
		return ""
	}

	resources := s.podSettings(cl, id).Resources
	for _, name := range []corev1.ResourceName{corev1.ResourceCPU, corev1.ResourceMemory} {
		// A missing request defaults to the limit.
		request, set := resources.Requests[name]
		if !set {
			request = resources.Limits[name]
		}
		allocatable, known := node.Status.Allocatable[name]
		if known && request.Cmp(allocatable) > 0 {
			return fmt.Sprintf("spec.resources.mon asks for more %s than its node %s has", name, node.Name)
		}
	}
	return ""
}

// liveResources returns the resources of a Deployment's mon container.
func liveResources(d *appsv1.Deployment, fallback corev1.ResourceRequirements) corev1.ResourceRequirements {
	for _, c := range d.Spec.Template.Spec.Containers {
		if c.Name == "mon" {
			return c.Resources
		}
	}
	return fallback
}

// currentZone returns the zone of a mon outside a stretch cluster, or "". The mon may predate spec.mon.zones.
func (s *Observed) currentZone(cl *cephv1.CephCluster, id string) string {
	// The zone is taken from the endpoints, else from the CRUSH location of a mon that is not pinned, else from the node's label.
	if place := s.State.Mons[id].Place; place != nil && place.Zone != "" {
		return place.Zone
	}

	label := cl.Spec.Mon.EffectiveFailureDomainLabel()
	if zone := spec.LocationOf(s.Deployments[id], path.Base(label)); zone != "" && !s.State.Mons[id].Pinned {
		return zone
	}
	if node := s.Nodes[id]; node != nil {
		return node.Labels[label]
	}
	return ""
}

// occupiesNode reports whether a mon has a node, and has not freed it for its replacement.
func (s *Observed) occupiesNode(id string) bool {
	m := s.State.Mons[id]
	vacated := m.Stopped && !m.VacatedAt.IsZero()
	return s.Nodes[id] != nil && !vacated
}

// newerMons returns the deployed mons that were added after mon id, and occupy a node.
func (s *Observed) newerMons(id string) []string {
	ids := s.State.List.IDs()
	return slices.DeleteFunc(ids[slices.Index(ids, id)+1:], func(other string) bool { return s.Deployments[other] == nil || !s.occupiesNode(other) })
}

// monsOnSameNode returns the other mons on the node of mon id. It leaves out those whose anti-affinity lets only one of them run there.
func (s *Observed) monsOnSameNode(id string) []string {
	canShare := func(mon string) bool { return s.occupiesNode(mon) && !repelsMons(s.Deployments[mon]) }
	if !canShare(id) {
		return nil
	}
	return slices.DeleteFunc(s.State.List.IDs(), func(other string) bool {
		return other == id || !canShare(other) || s.Nodes[other].Name != s.Nodes[id].Name
	})
}

// repelsMons reports whether a mon's pod needs a node without other mons. d may be nil.
func repelsMons(d *appsv1.Deployment) bool {
	return slices.ContainsFunc(antiAffinity(d), func(term corev1.PodAffinityTerm) bool { return termSelects(term, d) })
}

// antiAffinity returns the required terms of a mon's pod. deployment may be nil.
func antiAffinity(deployment *appsv1.Deployment) []corev1.PodAffinityTerm {
	if deployment == nil {
		return nil
	}
	affinity := ptr.Deref(deployment.Spec.Template.Spec.Affinity, corev1.Affinity{})
	return ptr.Deref(affinity.PodAntiAffinity, corev1.PodAntiAffinity{}).RequiredDuringSchedulingIgnoredDuringExecution
}

// termSelects reports whether a term is certain to match the pods of a Deployment in the same namespace.
func termSelects(term corev1.PodAffinityTerm, deployment *appsv1.Deployment) bool {
	ownNamespace := len(term.Namespaces) == 0 && term.NamespaceSelector == nil
	inScope := ownNamespace || slices.Contains(term.Namespaces, deployment.Namespace)
	narrowed := len(term.MatchLabelKeys)+len(term.MismatchLabelKeys) > 0
	selector, err := metav1.LabelSelectorAsSelector(term.LabelSelector)
	return err == nil && inScope && !narrowed && selector.Matches(labels.Set(deployment.Spec.Template.Labels))
}

// reservedNodes returns the nodes that a canary must not get: those that a pinned mon needs for itself, even
// while it has no pod, and those that the user wants a mon to leave.
func (s *Observed) reservedNodes() []string {
	exclusive := !s.State.Spec.MonsMayShareNodes()
	var nodes []string
	for _, id := range s.State.List.IDs() {
		needsNode := s.State.Mons[id].Pinned && (exclusive || repelsMons(s.Deployments[id]))
		if s.occupiesNode(id) && (needsNode || s.State.Mons[id].MoveRequested) {
			nodes = append(nodes, s.Nodes[id].Name)
		}
	}
	slices.Sort(nodes)
	return slices.Compact(nodes)
}

// describeMoves says which mons must move, and why the first one must. ids must not be empty.
func (s *Observed) describeMoves(ids []string) string {
	text := "mon " + ids[0] + " needs a successor: " + cmp.Or(s.Misfits[ids[0]].cause(), "its move was requested")
	if len(ids) > 1 {
		text += "; so does mon " + joinIDs(ids[1:])
	}
	return text
}

// explainMoves puts the cause of the moves before the wait for the current step, which may be nil.
func (s *Observed) explainMoves(step *kit.Wait) *kit.Wait {
	ids := s.State.ToMove()
	if len(ids) == 0 || s.State.Paused || !s.State.Quorum {
		return step
	}

	wait := ptr.Deref(step, kit.Wait{Reason: "MonsChanging", Message: "mons are replaced one at a time, starting from a full quorum", For: 5 * time.Second})
	wait.Message = s.describeMoves(ids) + "; " + wait.Message
	return &wait
}

// heldMovesCondition returns the condition that names the mons whose move waits for the user: because rollouts are paused,
// because a move has failed, or because the mon was adopted as it is.
func (s *Observed) heldMovesCondition(cl *cephv1.CephCluster) kit.Condition {
	held := func(reason, message string, remedy advice.Remedy) kit.Condition {
		return kit.Reporting(names.ConditionMonMoveHeld, cephv1.Problem{Reason: reason, Severity: cephv1.Warning, Message: message, Remedy: remedy})
	}

	moving := s.State.ToMove()
	if len(moving) > 0 && s.State.Paused {
		return held(rollout.ReasonPaused, s.describeMoves(moving), rollout.Resume(cl))
	}

	staying := slices.DeleteFunc(s.State.List.IDs(), func(id string) bool {
		m := s.State.Mons[id]
		return !m.Misfit() || !m.MoveHeld || m.MoveRequested
	})
	if len(staying) == 0 {
		return kit.Condition{Type: names.ConditionMonMoveHeld}
	}

	if _, cause, failed := strings.Cut(s.State.List.FailedMove, " "); failed {
		return held(reasonMoveFailed, s.describeMoves(staying)+"; "+cause, advice.Do("correct or revert the spec").Otherwise(s.moveMon("try again", staying[0])))
	}
	return held("Adopted", s.describeMoves(staying)+"; it was adopted or placed like this", s.moveMon("move it", staying[0]))
}

// moveMon returns the remedy that replaces mon id with a new mon.
func (s *Observed) moveMon(text advice.Text, id string) advice.Remedy {
	return advice.Do(text).Plugin(s.State.Namespace, "mons move %s", id)
}

const reasonMoveFailed = "MonMoveFailed"

// planGiveUp plans the step GiveUpMove. It records the failed move in the endpoints, and removes the user's request for the move.
func planGiveUp(cl *cephv1.CephCluster, observed Observed, step plan.Action, result *kit.Plan) error {
	id := step.IDs[0]
	failure := cephv1.Problem{Message: step.Message, Remedy: observed.moveMon("to try again", id)}
	result.Events = append(result.Events, kit.Event{Warning: true, Reason: reasonMoveFailed, Message: failure.String()})

	// Only the moves that the spec asks for would start again by themselves, so only those need a record. With a record, the
	// requests on all mons are removed, because expireFailedMove would take any request for a wish to try again.
	list := observed.State.List
	needsRecord := slices.ContainsFunc(list.IDs(), func(id string) bool { return observed.State.Mons[id].Misfit() })
	for _, other := range list.IDs() {
		mon := observed.State.Mons[other]
		withdraws := other == id || needsRecord
		if mon.MoveRequested && !mon.Skipped && withdraws {
			withdraw := func(d *appsv1.Deployment) { delete(d.Annotations, names.MoveMonAnnotation) }
			result.Do = append(result.Do, kit.Edit("withdrawing the request to move mon "+other, observed.Deployments[other], withdraw))
		}
	}
	if !needsRecord {
		return nil
	}

	list.FailedMove = observed.moveSettingsHash(cl) + " " + step.Message
	step.List = &list
	return planEndpoints(observed, step, result)
}
