package v1

import (
	"cmp"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// CephBlockPool is a RADOS pool that is ready for RBD images: the pool, its CRUSH rule, its quotas
// and, optionally, its mirroring to another cluster.
//
// +genclient
// +kubebuilder:object:root=true
// +kubebuilder:subresource:status
// +kubebuilder:resource:shortName=cephbp
// +kubebuilder:printcolumn:name="Phase",type=string,JSONPath=`.status.phase`
// +kubebuilder:printcolumn:name="Type",type=string,JSONPath=`.status.info.type`
// +kubebuilder:printcolumn:name="FailureDomain",type=string,JSONPath=`.status.info.failureDomain`
// +kubebuilder:printcolumn:name="Replication",type=integer,JSONPath=`.spec.replicated.size`,priority=1
// +kubebuilder:printcolumn:name="EC-CodingChunks",type=integer,JSONPath=`.spec.erasureCoded.codingChunks`,priority=1
// +kubebuilder:printcolumn:name="EC-DataChunks",type=integer,JSONPath=`.spec.erasureCoded.dataChunks`,priority=1
// +kubebuilder:printcolumn:name="Mirroring",type=string,JSONPath=`.status.mirroringStatus.summary.health`,priority=1
// +kubebuilder:printcolumn:name="Reason",type=string,JSONPath=`.status.conditions[?(@.type=="Ready")].reason`,priority=1
// +kubebuilder:printcolumn:name="Age",type=date,JSONPath=`.metadata.creationTimestamp`
type CephBlockPool struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata"`

	// Spec is the desired state of the pool.
	Spec NamedBlockPoolSpec `json:"spec"`

	// Status is the observed state of the pool.
	// +optional
	// +kubebuilder:pruning:PreserveUnknownFields
	Status CephBlockPoolStatus `json:"status,omitzero"`
}

// CephBlockPoolList is a list of CephBlockPool.
//
// +kubebuilder:object:root=true
type CephBlockPoolList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata"`
	Items           []CephBlockPool `json:"items"`
}

// NamedBlockPoolSpec is a pool spec with an optional name, for built-in Ceph pools whose names are
// not valid Kubernetes names.
type NamedBlockPoolSpec struct {
	// Name overrides metadata.name as the pool name in Ceph. It is only for pools whose names
	// start with a dot. A change is refused once the pool exists.
	// +kubebuilder:validation:Enum=.rgw.root;.nfs;.mgr;.nvmeof
	// +optional
	Name string `json:"name,omitempty"`
	// PeerClientProfile is the clusterID that the peer cluster uses for its copy of this pool. Default: the one that
	// the peer reports.
	// +optional
	// +kubebuilder:validation:MaxLength=253
	// +kubebuilder:validation:Pattern=`^[a-zA-Z0-9._-]+$`
	PeerClientProfile string `json:"peerClientProfile,omitempty"`

	PoolSpec `json:",inline"`
}

// CephBlockPoolStatus is the observed state of a block pool.
type CephBlockPoolStatus struct {
	// Phase summarizes the state: Progressing, Ready, Failure, Deleting. Programs should read the
	// conditions.
	// +optional
	Phase ConditionType `json:"phase,omitempty"`

	// MirroringStatus is the mirroring health of the pool's images, polled at the interval set in
	// spec.statusCheck.mirror.
	// +optional
	MirroringStatus *MirroringStatusSpec `json:"mirroringStatus,omitempty"`

	// MirroringInfo lists the clusters the pool is mirrored with.
	// +optional
	MirroringInfo *MirroringInfoSpec `json:"mirroringInfo,omitempty"`

	// SnapshotScheduleStatus is the list of mirror snapshot schedules that
	// Ceph runs in the pool.
	// +optional
	SnapshotScheduleStatus *SnapshotScheduleStatusSpec `json:"snapshotScheduleStatus,omitempty"`

	// PoolID is the number of the pool in the OSD map. CSI handles contain
	// it, and a mirrored pair of clusters translates it. 0 means not known
	// yet: Ceph numbers pools from 1.
	// +optional
	PoolID int `json:"poolID,omitempty"`

	// Cephx describes the key in the pool's bootstrap peer token.
	// +optional
	Cephx PeerTokenCephxStatus `json:"cephx,omitzero"`

	// Info contains additional details: "type", "failureDomain", and
	// "rbdMirrorBootstrapPeerSecretName", the Secret with the token that the other cluster
	// imports.
	// +optional
	// +nullable
	Info map[string]string `json:"info,omitempty"`

	// ObservedGeneration is the generation of the spec that this status describes.
	// +optional
	ObservedGeneration int64 `json:"observedGeneration,omitempty"`

	// Conditions report progress, blockers and errors.
	// +optional
	Conditions []Condition `json:"conditions,omitempty"`

	// Problems lists what is wrong or unfinished, with the remedies. The conditions say the same in text.
	// +optional
	// +listType=atomic
	Problems []Problem `json:"problems,omitempty"`
}

// PeerTokenCephxStatus is the state of the cephx key inside a bootstrap peer
// token.
type PeerTokenCephxStatus struct {
	// PeerToken describes the peer user's key when the token was last written to its Secret. After
	// a rotation, import the token into the peer cluster again.
	// +optional
	PeerToken CephxStatus `json:"peerToken,omitzero"`
}

// MirroringStatusSpec is the output of "rbd mirror pool status", with the time of the query.
type MirroringStatusSpec struct {
	PoolMirroringStatus `json:",inline"`

	// LastSyncedSnapshot is the recovery point, in RFC 3339. Each image has a newest mirror snapshot that was copied
	// completely, and this is the oldest of their times. UnsyncedImages do not count.
	// +optional
	LastSyncedSnapshot string `json:"lastSyncedSnapshot,omitempty"`

	// OldestImage is the image that determines LastSyncedSnapshot.
	// +optional
	OldestImage string `json:"oldestImage,omitempty"`

	// LagSeconds is the longest time between an image's newest mirror snapshot and its newest copied
	// one. It is 0 while the daemons keep up.
	// +optional
	LagSeconds int64 `json:"lagSeconds,omitempty"`

	// UnsyncedImages counts the snapshot-mirrored images for which no daemon reports a copied snapshot.
	// +optional
	UnsyncedImages int `json:"unsyncedImages,omitempty"`

	// SplitBrain names up to 100 images whose two copies have diverged. One copy must be resynced.
	// +optional
	SplitBrain []string `json:"splitBrain,omitempty"`

	// LastChecked is the time of the query that gave this result, in RFC 3339. Later queries with
	// the same result do not update it.
	// +optional
	LastChecked string `json:"lastChecked,omitempty"`

	// LastChanged is when the result last changed, in RFC 3339.
	// +optional
	LastChanged string `json:"lastChanged,omitempty"`

	// Details is the error from the last query; empty if it succeeded.
	// +optional
	Details string `json:"details,omitempty"`
}

// PoolMirroringStatus is the body of "rbd mirror pool status".
type PoolMirroringStatus struct {
	// Summary counts the images and groups of the pool by their state.
	// +optional
	Summary *PoolMirroringStatusSummary `json:"summary,omitempty"`
}

// PoolMirroringStatusSummary is the "summary" of "rbd mirror pool status". Health values are
// Ceph's: OK, WARNING, ERROR, UNKNOWN.
type PoolMirroringStatusSummary struct {
	// Health is the worst of the daemon, image and group health.
	// +optional
	Health string `json:"health,omitempty"`

	// DaemonHealth is the health of the rbd-mirror daemons that serve the
	// pool; UNKNOWN when there is none.
	// +optional
	DaemonHealth string `json:"daemon_health,omitempty"`

	// ImageHealth is the health of the mirrored images.
	// +optional
	ImageHealth string `json:"image_health,omitempty"`

	// GroupHealth is the health of the mirrored groups, reported by Ceph
	// releases that mirror groups.
	// +optional
	// +nullable
	GroupHealth string `json:"group_health,omitempty"`

	// States counts mirrored images by state. Ceph uses this key up to Tentacle.
	// +optional
	// +nullable
	States *MirroringStates `json:"states,omitempty"`

	// ImageStates counts mirrored images by state. Ceph releases that also mirror groups use this key.
	// +optional
	// +nullable
	ImageStates *MirroringStates `json:"image_states,omitempty"`

	// GroupStates counts mirrored groups by state.
	// +optional
	// +nullable
	GroupStates *MirroringStates `json:"group_states,omitempty"`
}

// MirroringStates counts mirrored images or groups by state.
type MirroringStates struct {
	// StartingReplay is the number that are starting to replay changes from the peer.
	// +optional
	StartingReplay int `json:"starting_replay,omitempty"`

	// Replaying is the number that are replaying changes from the peer, the healthy state of a
	// secondary.
	// +optional
	Replaying int `json:"replaying,omitempty"`

	// Syncing is the number in their initial full sync.
	// +optional
	Syncing int `json:"syncing,omitempty"`

	// StoppingReplay is the number that are stopping replay, for example before a promotion.
	// +optional
	StoppingReplay int `json:"stopping_replay,omitempty"`

	// Stopped is the number that are not replaying, the healthy state of a primary.
	// +optional
	Stopped int `json:"stopped,omitempty"`

	// Unknown is the number that no daemon reports on.
	// +optional
	Unknown int `json:"unknown,omitempty"`

	// Error is the number that need manual intervention, for example after a split-brain.
	// +optional
	Error int `json:"error,omitempty"`
}

// MirroringInfoSpec is the output of "rbd mirror pool info", with the time of the query.
type MirroringInfoSpec struct {
	PoolMirroringInfo `json:",inline"`

	// Remote says where the peer cluster keeps its copies. It keeps its value while the peer is unreachable.
	// +optional
	Remote *MirroringRemote `json:"remote,omitempty"`

	// LastChecked is the time of the query that gave this result, in RFC 3339. Later queries with
	// the same result do not update it.
	// +optional
	LastChecked string `json:"lastChecked,omitempty"`

	// LastChanged is when the result last changed, in RFC 3339.
	// +optional
	LastChanged string `json:"lastChanged,omitempty"`

	// Details is the error from the last query; empty if it succeeded.
	// +optional
	Details string `json:"details,omitempty"`
}

// MirroringRemote locates the copies of mirrored images in the peer cluster.
type MirroringRemote struct {
	// PoolID is the ID of the peer's pool of the same name.
	// +optional
	PoolID int `json:"poolID,omitempty"`

	// RadosNamespace is the namespace in that pool; empty for the default one.
	// +optional
	RadosNamespace string `json:"radosNamespace,omitempty"`

	// ClusterID is the peer's CSI client profile for that namespace; empty if it is unknown.
	// +optional
	ClusterID string `json:"clusterID,omitempty"`
}

// PoolMirroringInfo is the body of "rbd mirror pool info".
type PoolMirroringInfo struct {
	// Mode is "image", "pool", "init-only" or "disabled", as Ceph has it now.
	// +optional
	Mode string `json:"mode,omitempty"`

	// SiteName is this cluster's name as seen by peers. It defaults to the fsid.
	// +optional
	SiteName string `json:"site_name,omitempty"`

	// Peers are the peer clusters.
	// +optional
	Peers []PeersSpec `json:"peers,omitempty"`
}

// PeersSpec is a peer cluster of a mirrored pool.
type PeersSpec struct {
	// UUID identifies the peer within the pool.
	// +optional
	UUID string `json:"uuid,omitempty"`

	// Direction is "rx-tx" (both ways), "rx-only" or "tx-only".
	// +optional
	Direction string `json:"direction,omitempty"`

	// SiteName is the other cluster's site name.
	// +optional
	SiteName string `json:"site_name,omitempty"`

	// MirrorUUID is the mirror UUID that Ceph reports for the other cluster.
	// +optional
	MirrorUUID string `json:"mirror_uuid,omitempty"`

	// ClientName is the cephx user by which the other cluster is reached.
	// +optional
	ClientName string `json:"client_name,omitempty"`
}

// SnapshotScheduleStatusSpec is the list of mirror snapshot schedules of a pool, with the time of
// the query.
type SnapshotScheduleStatusSpec struct {
	// SnapshotSchedules are all schedules in Ceph, including manually added ones.
	// +optional
	// +nullable
	SnapshotSchedules []SnapshotSchedulesSpec `json:"snapshotSchedules,omitempty"`

	// LastChecked is the time of the query that gave this result, in RFC 3339. Later queries with
	// the same result do not update it.
	// +optional
	LastChecked string `json:"lastChecked,omitempty"`

	// LastChanged is when the result last changed, in RFC 3339.
	// +optional
	LastChanged string `json:"lastChanged,omitempty"`

	// Details is the error from the last query; empty if it succeeded.
	// +optional
	Details string `json:"details,omitempty"`
}

// SnapshotSchedulesSpec holds the schedules of a pool, of one of its RADOS namespaces, or of one image.
type SnapshotSchedulesSpec struct {
	// Pool is the pool's name.
	// +optional
	Pool string `json:"pool,omitempty"`

	// Namespace is the RADOS namespace; empty for the default namespace.
	// +optional
	Namespace string `json:"namespace,omitempty"`

	// Image is the image; "-" or empty when the schedule is for all images.
	// +optional
	Image string `json:"image,omitempty"`

	// Items are the schedules.
	// +optional
	Items []SnapshotSchedule `json:"items,omitempty"`
}

// SnapshotSchedule is one mirror snapshot schedule as Ceph reports it.
type SnapshotSchedule struct {
	// Interval is the time between two snapshots: a number and m, h or d.
	// +optional
	Interval string `json:"interval,omitempty"`

	// StartTime is the time of day the intervals are counted from.
	// +optional
	StartTime string `json:"start_time,omitempty"`
}

// PoolName returns the name of the pool in Ceph: spec.name when it is set, the object's name
// otherwise.
func (p *CephBlockPool) PoolName() string {
	return cmp.Or(p.Spec.Name, p.Name)
}

func init() { SchemeBuilder.Register(&CephBlockPool{}, &CephBlockPoolList{}) }
