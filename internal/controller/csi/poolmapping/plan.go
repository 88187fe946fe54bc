package poolmapping

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/ceph/images"
	"github.com/castellan-storage/castellan/internal/csi/clientprofile"
	"github.com/castellan-storage/castellan/internal/csi/handle"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/storage/blocknames"
)

// Reasons of the condition.
const (
	ReasonMapped       = "Mapped"
	ReasonPeerUnknown  = "PeerPoolUnknown"
	ReasonProfile      = "PeerProfileUnknown"
	ReasonRefused      = "PeerMappingRefused"
	ReasonDestinations = "SeveralDestinations"
	ReasonCRDsMissing  = "CSICRDsMissing"
	ReasonNameTaken    = "NameTaken"
)

// maxPairs limits the remote pool IDs that one local pool is mapped to. Each time the peer recreates its pool, it adds a
// pair to cluster-mapping.json, which all clusters share.
const maxPairs = 8

// link describes a mirrored pool or RADOS namespace, and its counterpart at the peer. Unknown values are zero.
type link struct {
	// Object names the pool or namespace in messages.
	Object string
	// Mirrored means that mirroring is on, or still in effect. Paired means that the pool has a peer, or a Secret for one.
	Mirrored, Paired bool
	// Deleting means that the object is terminating.
	Deleting bool
	// Pool is the name of the pool in Ceph.
	Pool string
	// Profile and RemoteProfile are the clusterIDs in the handles of the volumes, here and at the peer.
	Profile, RemoteProfile string
	// ID and RemoteID are the IDs of the pool, here and at the peer.
	ID, RemoteID int
	// ChosenByUser means that the user chose RemoteProfile, and not the peer.
	ChosenByUser bool
	// Refusal is why the peer's values are not used, or nil.
	Refusal *cephv1.Problem
}

// linkOf returns the link of a CephBlockPool or CephBlockPoolRadosNamespace. For a RADOS namespace, Pool, ID and Paired
// are left for links to fill in.
func linkOf(obj kit.Object) link {
	result := link{Object: kit.Name(obj), Deleting: obj.GetDeletionTimestamp() != nil}
	var info cephv1.MirroringInfoSpec
	var chosenProfile string

	switch typed := obj.(type) {
	case *cephv1.CephBlockPool:
		chosenProfile = typed.Spec.PeerClientProfile
		mirroring := typed.Spec.Mirroring
		info = ptr.Deref(typed.Status.MirroringInfo, info)
		result.Profile = typed.Namespace
		result.Pool = blocknames.Pool(typed)
		result.ID = typed.Status.PoolID
		result.Mirrored = mirroring.Enabled && mirroring.Mode != images.ModeInitOnly && !typed.Spec.IsErasureCoded()
		hasPeerSecrets := mirroring.Enabled && mirroring.Peers != nil && len(mirroring.Peers.SecretNames) > 0
		result.Paired = len(info.Peers) > 0 || hasPeerSecrets
	case *cephv1.CephBlockPoolRadosNamespace:
		chosenProfile = typed.Spec.PeerClientProfile
		info = ptr.Deref(typed.Status.MirroringInfo, info)
		result.Profile = blocknames.ClusterID(typed)
		result.Mirrored = typed.Spec.Mirroring != nil
	}

	// Ceph keeps mirroring while images use it, even if the spec has turned it off.
	if info.Remote != nil && info.Mode != images.ModeDisabled {
		result.Mirrored = true
		result.RemoteID = info.Remote.PoolID
		result.RemoteProfile = cmp.Or(chosenProfile, info.Remote.ClusterID)
		result.ChosenByUser = chosenProfile != ""
	}
	return result
}

// links returns the links that are, or are about to be, mirrored with a peer, sorted by pool.
func links(pools []cephv1.CephBlockPool, namespaces []cephv1.CephBlockPoolRadosNamespace) []link {
	byName := map[string]link{}
	for i := range pools {
		byName[pools[i].Name] = linkOf(&pools[i])
	}

	all := slices.Collect(maps.Values(byName))

	// A RADOS namespace takes its pool's name, ID and peers.
	for i := range namespaces {
		l := linkOf(&namespaces[i])
		pool := byName[namespaces[i].Spec.BlockPoolName]
		l.Pool = pool.Pool
		l.ID = pool.ID
		l.Paired = pool.Paired
		all = append(all, l)
	}

	all = slices.DeleteFunc(all, func(l link) bool { return !l.Mirrored || !l.Paired })
	slices.SortFunc(all, func(a, b link) int { return cmp.Or(cmp.Compare(a.Pool, b.Pool), cmp.Compare(a.Object, b.Object)) })
	return all
}

// problem returns why a link cannot be mapped, or nil.
func (l link) problem() *kit.Wait {
	switch {
	case l.ID == 0 || l.RemoteID <= 0:
		return &kit.Wait{Reason: ReasonPeerUnknown, Message: l.Object + ": the peer has not been read; it needs the peer's token and the condition " +
			names.ConditionMirroringReady}
	case !handle.ValidClusterID(l.RemoteProfile):
		return blocked(ReasonProfile, l.Object+": the peer's profile is not known", setPeerProfile)
	case l.Refusal != nil:
		return blocked(ReasonRefused, l.Object+": "+l.Refusal.Message, l.Refusal.Remedy)
	}
	return nil
}

var setPeerProfile = advice.Do("set spec.peerClientProfile to the clusterID of its counterpart")

func blocked(reason, message string, remedy advice.Remedy) *kit.Wait {
	return &kit.Wait{Reason: reason, Severity: cephv1.Blocked, Message: message, Remedy: remedy}
}

// refusal returns why the profile and pool ID that the peer reports are not added to the mapping, or nil. The peer is not
// trusted: drivers follow a mapping in both directions, and a pair stays in it for good.
func (s state) refusal(candidate link) *cephv1.Problem {
	// First see what the local pool is already mapped to.
	var pairs int
	var formerProfile string // a remote profile other than the candidate's
	var profileIsKnown bool  // the candidate's remote profile is there, with another pool ID
	for _, mapping := range s.generatedMappings() {
		if mapping.LocalClientProfile != candidate.Profile {
			continue
		}
		for _, pair := range mapping.BlockPoolIdMapping {
			// A pair is [local pool ID, remote pool ID].
			if len(pair) != 2 || pair[0] != strconv.Itoa(candidate.ID) {
				continue
			}
			pairs++
			switch {
			case mapping.RemoteClientProfile != candidate.RemoteProfile:
				formerProfile = mapping.RemoteClientProfile
			case pair[1] != strconv.Itoa(candidate.RemoteID):
				profileIsKnown = true
			default:
				return nil // the mapping already has this pair
			}
		}
	}

	existsLocally := slices.ContainsFunc(s.Profiles.Items, func(p csiv1.ClientProfile) bool { return p.Name == candidate.RemoteProfile })
	namesAnotherLocalProfile := existsLocally && candidate.RemoteProfile != candidate.Profile
	switch {
	case pairs >= maxPairs:
		return &cephv1.Problem{
			Message: fmt.Sprintf("the pool is already mapped to %d pools of its peer", pairs),
			Remedy:  advice.Do("remove the pairs that no volume needs from ClientProfileMapping %s", nameFor(s.Cluster)),
		}
	case candidate.ChosenByUser || profileIsKnown:
		return nil // the remaining cases doubt only a profile name that is new, and that comes from the peer
	case namesAnotherLocalProfile:
		message := fmt.Sprintf("the peer names the profile %s, which is another one in this Kubernetes cluster", candidate.RemoteProfile)
		return &cephv1.Problem{Message: message, Remedy: setPeerProfile}
	case formerProfile != "":
		message := fmt.Sprintf("the peer's profile has changed from %s to %s", formerProfile, candidate.RemoteProfile)
		return &cephv1.Problem{Message: message, Remedy: setPeerProfile}
	}
	return nil
}

// generatedMappings returns the entries of the cluster's generated mapping.
func (s state) generatedMappings() []csiv1.MappingsSpec {
	for i := range s.Mappings.Items {
		if m := &s.Mappings.Items[i]; m.Name == nameFor(s.Cluster) && isGenerated(m) {
			return m.Spec.Mappings
		}
	}
	return nil
}

// nameFor returns the name of a profile's generated ClientProfileReplication. The generated ClientProfileMapping is named
// after the cluster's default profile, which has the name of the cluster's namespace.
func nameFor(profile string) string { return profile + "-mirrored-pools" }

func (s state) meta(profile string) metav1.ObjectMeta {
	return metav1.ObjectMeta{Namespace: s.Drivers, Name: nameFor(profile), Labels: map[string]string{names.ClusterLabel: s.Cluster}}
}

func isGenerated(obj kit.Object) bool { return obj.GetLabels()[names.OwnedLabel] == "true" }

func nameTaken(obj kit.Object) kit.Plan {
	return kit.Plan{Wait: blocked(ReasonNameTaken, kit.Name(obj)+" is not managed by the operator", advice.Do("rename it"))}
}

// plan maintains the generated mapping and replications. It collects problems as waits, and then moves them into the
// condition CSIPoolsMapped, so that they do not block the cluster.
func (s state) plan(cl *cephv1.CephCluster) kit.Plan {
	s.Links = slices.Clone(s.Links)
	for i, l := range s.Links {
		s.Links[i].Refusal = s.refusal(l)
	}

	plan := s.planMapping()

	byProfile := map[string][]link{}
	for i := range s.Replications.Items {
		replication := &s.Replications.Items[i]
		cluster := cmp.Or(replication.Labels[names.ClusterLabel], replication.Spec.LocalClientProfile)
		if isGenerated(replication) && cluster == s.Cluster {
			byProfile[replication.Spec.LocalClientProfile] = nil // so that the object is deleted if its profile has no link
		}
	}
	for _, l := range s.Links {
		byProfile[l.Profile] = append(byProfile[l.Profile], l)
		plan.Await(l.problem())
	}
	for _, profile := range slices.Sorted(maps.Keys(byProfile)) {
		plan = kit.Join(plan, s.planReplication(profile, byProfile[profile], clientprofile.Owner(cl, s.Drivers)))
	}

	condition := kit.Condition{Type: names.ConditionCSIPoolsMapped}
	switch {
	case len(s.Links) == 0: // the condition is removed
	case s.NoCRDs:
		plan = kit.Plan{}
		condition = kit.Reporting(names.ConditionCSIPoolsMapped, cephv1.Problem{
			Reason: ReasonCRDsMissing, Severity: cephv1.Blocked, Message: "the CRDs of csi.ceph.io are not installed, so mirrored pools are not mapped",
		})
	case plan.Wait != nil:
		condition = kit.Reporting(names.ConditionCSIPoolsMapped, plan.Wait.Problems()...)
	default:
		condition.Status = metav1.ConditionTrue
		condition.Reason = ReasonMapped
		condition.Message = fmt.Sprintf("%d mirrored pools and namespaces are mapped", len(s.Links))
	}

	plan.Wait = nil
	plan.Conditions = []kit.Condition{condition}
	return plan
}

// planMapping adds pool pairs. A volume with an old handle needs its pair for life, especially once the
// peer is lost. The ClientProfileMapping therefore has no owner, and a pair is removed only if the user
// maps its remote pool to another local pool.
func (s state) planMapping() (plan kit.Plan) {
	var entries, userMappings []csiv1.MappingsSpec
	var current *csiv1.ClientProfileMapping
	for i := range s.Mappings.Items {
		mapping := &s.Mappings.Items[i]
		switch {
		case mapping.Name == nameFor(s.Cluster) && !isGenerated(mapping):
			return nameTaken(mapping)
		case mapping.Name == nameFor(s.Cluster):
			current = mapping
			entries = mapping.DeepCopy().Spec.Mappings
		case !isGenerated(mapping):
			userMappings = append(userMappings, mapping.Spec.Mappings...)
		}
	}

	for _, l := range s.Links {
		handlesDiffer := l.Profile != l.RemoteProfile || l.ID != l.RemoteID
		if l.problem() == nil && handlesDiffer {
			entries = withPair(entries, l)
		}
	}

	// A pair that the user has overridden is removed.
	for i, mapping := range entries {
		isOverridden := func(pair csiv1.BlockPoolIDPair) bool { return overridden(userMappings, mapping, pair) }
		entries[i].BlockPoolIdMapping = slices.DeleteFunc(mapping.BlockPoolIdMapping, isOverridden)
	}

	want := &csiv1.ClientProfileMapping{ObjectMeta: s.meta(s.Cluster), Spec: csiv1.ClientProfileMappingSpec{Mappings: entries}}
	switch {
	case len(entries) == 0:
		return plan
	case current == nil: // an apply would overwrite pairs that the cache has not seen
		plan.Create = []kit.Object{want}
	default:
		plan.Apply = []kit.Object{want}
		plan.IfUnchanged = []kit.Object{current}
	}
	return plan
}

// withPair adds the link's pair of pool IDs to the entry of its two profiles, unless it is there already.
func withPair(list []csiv1.MappingsSpec, mirrored link) []csiv1.MappingsSpec {
	pair := csiv1.BlockPoolIDPair{strconv.Itoa(mirrored.ID), strconv.Itoa(mirrored.RemoteID)}
	i := slices.IndexFunc(list, func(m csiv1.MappingsSpec) bool {
		return m.LocalClientProfile == mirrored.Profile && m.RemoteClientProfile == mirrored.RemoteProfile
	})
	if i < 0 {
		i = len(list)
		list = append(list, csiv1.MappingsSpec{LocalClientProfile: mirrored.Profile, RemoteClientProfile: mirrored.RemoteProfile})
	}

	if !slices.ContainsFunc(list[i].BlockPoolIdMapping, func(have csiv1.BlockPoolIDPair) bool { return slices.Equal(have, pair) }) {
		list[i].BlockPoolIdMapping = append(list[i].BlockPoolIdMapping, pair)
	}
	return list
}

// overridden reports whether the user maps the remote pool of a pair to another local pool.
func overridden(userMappings []csiv1.MappingsSpec, m csiv1.MappingsSpec, pair csiv1.BlockPoolIDPair) bool {
	const local, remote = 0, 1 // the positions in a pair
	remaps := func(userPair csiv1.BlockPoolIDPair) bool {
		return userPair[remote] == pair[remote] && userPair[local] != pair[local]
	}
	return slices.ContainsFunc(userMappings, func(user csiv1.MappingsSpec) bool {
		sameProfiles := user.LocalClientProfile == m.LocalClientProfile && user.RemoteClientProfile == m.RemoteClientProfile
		return sameProfiles && slices.ContainsFunc(user.BlockPoolIdMapping, remaps)
	})
}

// planReplication maintains the generated ClientProfileReplication of one profile. It deletes that object if the profile
// has no links, or if the user has written a replication for the profile.
func (s state) planReplication(profile string, links []link, owner *metav1.OwnerReference) (plan kit.Plan) {
	var current *csiv1.ClientProfileReplication
	for i := range s.Replications.Items {
		replication := &s.Replications.Items[i]
		switch {
		case replication.Name == nameFor(profile) && isGenerated(replication):
			current = replication
		case replication.Spec.LocalClientProfile == profile:
			links = nil // the user's own replication takes over, so go on as if nothing were mirrored
		case replication.Name == nameFor(profile):
			return nameTaken(replication)
		}
	}

	var remotes []string
	for _, l := range links {
		if l.problem() == nil && !slices.Contains(remotes, l.RemoteProfile) {
			remotes = append(remotes, l.RemoteProfile)
		}
	}

	switch {
	case len(links) == 0 && current != nil:
		plan.Delete = []kit.Object{current}
	case len(remotes) > 1:
		message := fmt.Sprintf("profile %s is mirrored to %s, but can have only one destination", profile, kit.Few(remotes))
		plan.Wait = blocked(ReasonDestinations, message, advice.Do("create a ClientProfileReplication to choose it"))
	case len(remotes) == 1:
		if pools, ok := destinationPools(links, remotes[0], current); ok {
			want := &csiv1.ClientProfileReplication{ObjectMeta: s.meta(profile), Spec: csiv1.ClientProfileReplicationSpec{
				LocalClientProfile: profile, RemoteClientProfile: remotes[0], RBD: &csiv1.RBDReplicationSpec{PoolMapping: pools},
			}}
			plan.Apply = []kit.Object{want}
			if owner != nil {
				want.OwnerReferences = []metav1.OwnerReference{*owner}
			}
		}
	}
	return plan
}

// destinationPools returns the remote pool IDs of a ClientProfileReplication. ok is false if it must not be published yet.
//
// Drivers assume an unchanged ID for an unlisted pool, and csi-addons keeps their first answer, so a destination
// is not published until all IDs are known. A published destination is updated even if an ID becomes unknown,
// because withdrawing or freezing it would give wrong handles for more pools.
func destinationPools(links []link, remote string, current *csiv1.ClientProfileReplication) (pools []csiv1.PoolMappingSpec, ok bool) {
	published := current != nil && current.Spec.RemoteClientProfile == remote && current.Spec.RBD != nil
	for _, l := range links {
		samePool := func(m csiv1.PoolMappingSpec) bool { return m.Name == l.Pool }
		if slices.ContainsFunc(pools, samePool) {
			continue
		}

		switch {
		case l.problem() == nil:
			pools = append(pools, csiv1.PoolMappingSpec{Name: l.Pool, RemoteID: strconv.Itoa(l.RemoteID)})
		case !published:
			return nil, false
		default:
			// The ID is not usable now, so the pool keeps its published ID, if it has one.
			if i := slices.IndexFunc(current.Spec.RBD.PoolMapping, samePool); i >= 0 {
				pools = append(pools, current.Spec.RBD.PoolMapping[i])
			}
		}
	}
	return pools, true
}
