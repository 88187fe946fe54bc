package plan

import (
	"net/netip"
	"slices"
	"time"

	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/cluster/zones"
	"github.com/castellan-storage/castellan/internal/endpoints"
)

// Spec is the desired mon configuration.
type Spec struct {
	// Count is the number of mons, which is at least 1.
	Count                int
	AllowMultiplePerNode bool
	HostNetwork          bool
	// OutTimeout is how long a mon may be out of quorum before it is replaced; 0
	// never replaces one.
	OutTimeout time.Duration
	// CheckInterval is how long a new mon may take before it counts as out of
	// quorum.
	CheckInterval time.Duration
	// Soak is how long a replacement must have run before a healthy mon is removed for it.
	Soak time.Duration
	// Port is the endpoint port: 3300 with msgr2 only, else 6789.
	Port uint16
	// Stretch is nil unless the cluster is stretched.
	Stretch *zones.Layout
}

// Mon is the observed state of one mon.
type Mon struct {
	// Listed means that the mon is in the endpoints ConfigMap, which has its Addr and Place.
	Listed bool
	Addr   netip.AddrPort
	Place  *endpoints.Place
	// Zone is set only in a stretch cluster.
	Zone string

	// InMap and InQuorum come from Ceph; both are false without State.Quorum.
	InMap, InQuorum bool
	// MapAddr is the address in the monmap, whereas Addr is the address in the endpoints.
	MapAddr netip.AddrPort
	// Address is the address a new mon would have: its Service's, or the node's on
	// the host network. It is invalid while unknown, and becomes Addr when the mon is listed.
	Address netip.Addr

	// Deployed means that the Deployment exists; Stopped, that it is scaled to zero.
	Deployed, Stopped bool

	// WrongNetwork means that the mon is on the pod network and the spec asks for the host's, or
	// the reverse. Its address cannot change, so it must be replaced.
	WrongNetwork bool
	// WrongVolume means that the spec asks for another kind of storage, and WrongNode that it excludes the mon's node,
	// or that the mon has outlived its Node.
	WrongVolume, WrongNode bool
	// MoveRequested means that the user has annotated the Deployment to have the mon replaced.
	MoveRequested bool
	// MoveHeld means that the mon is not replaced although it does not fit the spec: it was adopted like this, or a move has failed.
	MoveHeld bool
	// NewNodeAddress is the new address of the mon's node if the mon is on the host network and the node no
	// longer has Addr. The mon cannot start then.
	NewNodeAddress netip.Addr

	// Created is the Deployment's creation time.
	Created time.Time
	// Skipped means that the operator must leave the mon alone, because the Deployment or a copy of it has the label
	// ceph.rook.io/do-not-reconcile.
	Skipped bool
	// Leaving means that the Deployment is annotated for removal.
	Leaving bool

	// Scheduled and Ready describe the mon's pod.
	Scheduled, Ready bool
	// Unschedulable means that the scheduler finds no node for the mon's pod. PodNode is the node that the pod was given,
	// and ScheduledAt is when that happened, or when the node has become ready since.
	Unschedulable bool
	PodNode       string
	ScheduledAt   time.Time
	// PendingSince is when the pod that the scheduler finds no node for was created.
	PendingSince time.Time
	// Pinned means that the mon can run only on the node of Place.
	Pinned bool
	// SharedNode is the node to which the mon's pod is bound without the scheduler, or "". See State.NodeToShare.
	SharedNode string
	// Problem says why the pod does not run, or is "".
	Problem string
	// Crashed means that a container of that pod keeps exiting with an error.
	Crashed bool
	// Started is when the running mon container started, if known.
	Started time.Time

	// StoreGone means that the mon's pod has found its store missing or corrupt, and refuses to create a new store.
	// StoreCorrupt tells the two apart. Node and PodCreated describe that pod.
	StoreGone, StoreCorrupt bool
	Node                    string
	PodCreated              time.Time
	// StoreForeign is the pod's message if it found another cluster's store, or "".
	StoreForeign string
	// OutdatedPVC means that the mon has never joined, and waits for a volume of an earlier template.
	OutdatedPVC bool

	// NodeGone means that the node the mon is pinned to no longer exists.
	NodeGone bool
	// NodeFit means that the mon's node is ready and schedulable. That is the node of Place or, if the mon is not pinned
	// and has a pod, the node of that pod.
	NodeFit bool
	// Maintenance means that the mon's node is, or may be, in maintenance.
	Maintenance bool

	// OutSince is when the mon was annotated as out of quorum.
	OutSince time.Time
	// VacatedAt is when the mon was stopped to free its node for another mon, from an annotation.
	VacatedAt time.Time

	// Canary is the pod that finds a node for a mon that is not listed yet.
	Canary Canary
}

// Canary is the state of the pod that selects a node for a new mon.
type Canary struct {
	Exists bool
	// Place is set once the canary is scheduled.
	Place *endpoints.Place
	// Refused is the scheduler's reason when it has found no node, and Remedy is what the user can do about that.
	Refused string
	Remedy  advice.Remedy
	// Created is the pod's creation time.
	Created time.Time
	// Stale means that the canary or its PVC was made for an earlier spec.
	Stale bool
}

// State is the input to Next.
type State struct {
	// Namespace is that of the cluster, for the commands in remedies.
	Namespace string
	Now       time.Time
	Spec      Spec
	// Quorum reports whether the mons responded; otherwise Unreachable holds the reason.
	Quorum      bool
	Unreachable string
	// UnreachableFor is how long the mons have not responded, as far as this operator process knows.
	UnreachableFor time.Duration
	// List holds the stored mon endpoints. Mons covers every mon that is listed, is in the monmap
	// or has Kubernetes objects.
	List endpoints.List
	Mons map[string]Mon
	// External lists the IDs of externally managed mons, which are never touched.
	External []string
	// Ran describes evidence that the cluster has had mons, from outside the endpoints and the Deployments, or is "".
	Ran string
	// EarlierStores is the wait for the search for an earlier cluster's stores, or nil. It matters only while no mon is listed.
	EarlierStores *Action
	// FirstID is the index of the first initial mon (0 is "a"). It is above the IDs of an earlier cluster's stores, so that
	// no new mon finds an old store in its place.
	FirstID int
	// Inherited means that the identity is an earlier CephCluster's, and that its mons have never answered this one.
	Inherited bool
	// Restarting means that a mon's restart is under way, and TemplateFailed that the first mon with the new pod template
	// has failed. Both come from package rollout.
	Restarting, TemplateFailed bool
	// Paused keeps further mons from moving.
	Paused bool
	// Tiebreaker is the mon that has this role in the monmap, or "".
	Tiebreaker string
	// UsableNodes counts the ready, schedulable nodes of each zone.
	UsableNodes map[string]int
	// Frozen means that the spec contradicts the mons' zones, so that none may be added or removed.
	Frozen bool
}

// ids returns all mon IDs in creation order.
func (s State) ids() []string {
	list := endpoints.List{Mons: map[string]endpoints.Mon{}}
	for id := range s.Mons {
		list.Mons[id] = endpoints.Mon{ID: id}
	}
	return list.IDs()
}

// isExternal reports whether mon id is managed by someone else.
func (s State) isExternal(id string) bool { return slices.Contains(s.External, id) }

// LeftAlone reports whether the operator must not start, change or remove a mon: the user has it skipped, or it is external.
func (s State) LeftAlone(id string) bool { return s.Mons[id].Skipped || s.isExternal(id) }

// Established reports whether a mon is more than a canary or a Service: it is listed, in the monmap, or has a Deployment.
func (m Mon) Established() bool { return m.Listed || m.InMap || m.Deployed }

// MonsMayShareNodes reports whether two mons may run on one node. On the host network they would need the same port.
func (s Spec) MonsMayShareNodes() bool { return s.AllowMultiplePerNode && !s.HostNetwork }
