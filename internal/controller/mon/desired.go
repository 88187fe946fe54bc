package mon

import (
	"net/netip"
	"slices"

	corev1 "k8s.io/api/core/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/cluster/pods"
	"github.com/castellan-storage/castellan/internal/cluster/zones"
	"github.com/castellan-storage/castellan/internal/controller/mon/plan"
	"github.com/castellan-storage/castellan/internal/endpoints"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/mon/spec"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/podspec"
)

// monSpec returns the input from which package spec builds the objects of mon id. A new mon follows the spec. An existing
// mon keeps the network, the storage and the placement that it depends on.
func (s *Observed) monSpec(cl *cephv1.CephCluster, id string) spec.Mon {
	mon := s.State.Mons[id]
	place := mon.Place
	if !mon.Listed && mon.Canary.Place != nil {
		place = mon.Canary.Place
	}

	desired := spec.Mon{
		ID: id, Addr: mon.Addr, Place: place, HostNetwork: s.onHostNetwork(id), AllowMultiplePerNode: s.State.Spec.AllowMultiplePerNode,
		NodeSelector: s.NodeSelectors[id],
		ZoneLabel:    cl.Spec.Mon.EffectiveFailureDomainLabel(), Zone: s.zoneOf(cl, id),
	}
	desired.Claim = s.claimFor(cl, desired.Zone)
	if s.State.Spec.Stretch != nil {
		desired.Bucket = zones.Bucket(desired.Zone)
	}
	desired.Exported = exportsServices(cl)
	desired.KeyVersion = s.KeyVersion

	// Until a mon has a Deployment, its node is that of its canary. Afterwards, Preserve replaces the zone with the Deployment's.
	if node := s.Nodes[id]; node != nil {
		desired.PreferredZone = node.Labels[desired.ZoneLabel]
	}

	// An existing mon keeps its kind of storage, whatever the spec asks of new mons. Preserve takes it from the Deployment.
	// For a mon without a Deployment, OnPVC has it.
	specWantsHostPath := desired.Claim == nil
	desired.Preserve(s.Deployments[id])
	onPVC, known := s.OnPVC[id]
	differsFromSpec := known && onPVC == specWantsHostPath
	if differsFromSpec {
		desired.Claim = nil
		if onPVC {
			desired.Claim = &cephv1.VolumeClaimTemplate{}
		}
	}

	if !mon.Listed {
		desired.Avoid = s.reservedNodes()
		desired.Replaces = s.State.Replaced()
	} else {
		desired.NodeName = s.State.NodeToShare(id)
		if len(s.monsOnSameNode(id)) > 0 {
			desired.AllowMultiplePerNode = true // a mon that shares its node could not restart with the anti-affinity
		}
	}

	if s.Misfits[id].node != "" {
		desired.PlacedLike = &s.Deployments[id].Spec.Template.Spec // keep the old placement: the mon's PVC may tie it to its node
	}

	// A mon that has no store to preserve follows the spec to a host path.
	hasNoStore := s.State.List.NeverJoined(id) && slices.Contains(s.MissingPVCs, id)
	if specWantsHostPath && place != nil && hasNoStore {
		desired.Claim = nil
	}

	// A mon that is not listed has no address yet, but its canary needs the port.
	if !desired.Addr.IsValid() {
		desired.Addr = placeholderAddr(s.State.Spec.Port)
	}
	return desired
}

// zoneOf returns a mon's current zone or, for a new mon, the configured zone with the fewest mons.
func (s *Observed) zoneOf(cl *cephv1.CephCluster, id string) string {
	if s.State.Spec.Stretch != nil {
		m := s.State.Mons[id]
		if m.Listed || m.Deployed {
			return m.Zone
		}
		return s.State.ZoneFor(id)
	}

	zones := cl.Spec.Mon.EffectiveZones()
	if len(zones) == 0 {
		return ""
	}

	// A mon that has a zone or a node stays where it is, even if that node is in no zone.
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

	// The zone with the fewest mons wins. An arbiter zone gets only one mon.
	best := ""
	for _, candidate := range zones {
		if candidate.Arbiter && count[candidate.Name] > 0 {
			continue
		}
		if best == "" || count[candidate.Name] < count[best] {
			best = candidate.Name
		}
	}
	return best
}

// canaryPod builds a canary pod annotated with its spec hash.
func canaryPod(cluster podspec.Cluster, mon spec.Mon, user podspec.User) *corev1.Pod {
	pod := spec.Canary(cluster, mon, user)

	// The mon to replace is not named while a move waits, and that must not make the canary stale.
	mon.Replaces = ""
	pod.Annotations[names.TemplateHashAnnotation] = pods.Hash(corev1.PodTemplateSpec{Spec: spec.Canary(cluster, mon, user).Spec}, cluster.NodeImage)
	return pod
}

// markStaleCanaries flags canaries that were made for an earlier spec, and those in the wrong zone
// of a stretch cluster.
func (s *Observed) markStaleCanaries(cl *cephv1.CephCluster) {
	for id, m := range s.State.Mons {
		place := m.Canary.Place
		if s.State.Spec.Stretch != nil && place != nil && place.Zone != s.zoneOf(cl, id) {
			s.updateMon(id, func(m *plan.Mon) { m.Canary.Stale = true })
		}
	}

	// The canary of an unlisted mon is also stale if its PVC is outdated or missing, or if it would be built differently now.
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

// steadyObjects returns the objects that every reconcile applies: the mons' existing Services, their missing PVCs, and the
// objects that publish the endpoints. The rollout provides the Deployments.
func steadyObjects(cl *cephv1.CephCluster, observed Observed) []kit.Object {
	var objs []kit.Object
	for _, id := range observed.State.List.IDs() {
		if observed.State.LeftAlone(id) {
			continue
		}

		if observed.Services[id] != nil && !observed.onHostNetwork(id) {
			objs = append(objs, desiredService(observed, id))
		}
		desired := observed.monSpec(cl, id)
		if desired.Claim != nil && slices.Contains(observed.MissingPVCs, id) {
			objs = append(objs, desiredPVC(observed.Cluster, desired, observed.podSettings(cl, id)))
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
	for _, slice := range spec.Slices(observed.Cluster, all) {
		objs = append(objs, slice)
	}
	return objs
}

// placeholderAddr returns a placeholder address with the given port, which determines a canary's ports.
func placeholderAddr(port uint16) netip.AddrPort {
	return netip.AddrPortFrom(netip.IPv4Unspecified(), port)
}
