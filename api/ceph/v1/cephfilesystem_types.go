package v1

import (
	"strconv"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// CephFilesystem is a CephFS: its metadata and data pools, the MDS daemons that serve it and,
// optionally, the mirroring of its snapshots.
//
// +genclient
// +kubebuilder:object:root=true
// +kubebuilder:subresource:status
// +kubebuilder:resource:shortName=cephfs
// +kubebuilder:printcolumn:name="Phase",type=string,JSONPath=`.status.phase`
// +kubebuilder:printcolumn:name="ActiveMDS",type=string,JSONPath=`.spec.metadataServer.activeCount`
// +kubebuilder:printcolumn:name="Standby",type=boolean,JSONPath=`.spec.metadataServer.activeStandby`,priority=1
// +kubebuilder:printcolumn:name="Reason",type=string,JSONPath=`.status.conditions[?(@.type=="Ready")].reason`,priority=1
// +kubebuilder:printcolumn:name="Age",type=date,JSONPath=`.metadata.creationTimestamp`
type CephFilesystem struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata"`

	// Spec is the desired state of the filesystem.
	Spec FilesystemSpec `json:"spec"`

	// Status is the observed state of the filesystem.
	// +optional
	// +kubebuilder:pruning:PreserveUnknownFields
	Status CephFilesystemStatus `json:"status,omitzero"`
}

// CephFilesystemList is a list of CephFilesystem.
//
// +kubebuilder:object:root=true
type CephFilesystemList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata"`
	Items           []CephFilesystem `json:"items"`
}

// FilesystemSpec is the desired state of a CephFS. Its name in Ceph is the name of the object.
type FilesystemSpec struct {
	// MetadataPool holds directories and inodes. It must be replicated, and belongs on fast disks, because every
	// metadata operation waits for it. Its default name is "<filesystem>-metadata". If it is null and dataPools is
	// empty, the filesystem must already exist in Ceph.
	// +nullable
	MetadataPool NamedPoolSpec `json:"metadataPool"`

	// DataPools store file contents. The first is the default pool; it also stores a backtrace for
	// every file, so it should be replicated even if the others are erasure coded. Pools can be
	// added later. A pool removed from the list is detached once no file uses it, and is not
	// deleted. Name every pool: unnamed pools cannot be reordered.
	// +nullable
	DataPools []NamedPoolSpec `json:"dataPools"`

	// PreservePoolNames uses pool names without the "<filesystem>-" prefix. Use it for
	// existing pools, or pools that Rook created with this setting. It must not change once the
	// pools exist.
	// +optional
	PreservePoolNames bool `json:"preservePoolNames,omitempty"`

	// PreservePoolsOnDelete has the same effect as preserveFilesystemOnDelete.
	//
	// Deprecated: a filesystem cannot be restored from its pools alone. Use
	// preserveFilesystemOnDelete.
	// +optional
	PreservePoolsOnDelete bool `json:"preservePoolsOnDelete,omitempty"`

	// PreserveFilesystemOnDelete keeps the filesystem and its pools when this object is deleted;
	// only the MDS daemons are removed. A new object with the same name adopts the filesystem.
	// +optional
	PreserveFilesystemOnDelete bool `json:"preserveFilesystemOnDelete,omitempty"`

	// MetadataServer configures the MDS daemons.
	MetadataServer MetadataServerSpec `json:"metadataServer"`

	// Mirroring sends snapshots to a filesystem of another cluster. It needs
	// a CephFilesystemMirror to run the daemon.
	// +optional
	// +nullable
	Mirroring *FSMirroringSpec `json:"mirroring,omitempty"`

	// StatusCheck is how often the mirroring status is polled.
	// +optional
	// +kubebuilder:pruning:PreserveUnknownFields
	StatusCheck MirrorHealthCheckSpec `json:"statusCheck,omitzero"`
}

// NamedPoolSpec is a named pool of a filesystem.
type NamedPoolSpec struct {
	// Name identifies the pool within the filesystem. Its name in Ceph is "<filesystem>-<name>",
	// or just the name with preservePoolNames. Default: "data<N>", where N is the zero-based list
	// index, or "metadata". The metadata pool and the default data pool cannot be renamed. For
	// other pools, a new name means a new pool.
	// +optional
	Name string `json:"name,omitempty"`

	PoolSpec `json:",inline"`
}

// MetadataServerSpec configures the MDS daemons of a filesystem.
type MetadataServerSpec struct {
	// ActiveCount is the number of MDS ranks, 1 to 50. More ranks share the load of many clients only if their
	// directories are spread over ranks (see pinning in CephFilesystemSubVolumeGroup). Lowering it stops one rank at a
	// time and moves its directories to the others.
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=50
	ActiveCount int32 `json:"activeCount"`

	// ActiveStandby gives every rank a standby-replay daemon, so failover starts with a warm
	// cache. Standbys then need as much memory as active daemons.
	// +optional
	ActiveStandby bool `json:"activeStandby,omitempty"`

	// StandbyCount is the number of standby daemons. It defaults to activeCount if activeStandby is set or if the
	// filesystem has standbys from Rook 1.18 or older, and otherwise to 0. With activeStandby it must be at least
	// activeCount, because a standby-replay daemon can take over only the rank that it follows.
	// +optional
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=100
	StandbyCount *int32 `json:"standbyCount,omitempty"`

	// Placement is where the MDS pods may run. It adds to the "all" placement
	// of the CephCluster.
	// +optional
	// +nullable
	// +kubebuilder:pruning:PreserveUnknownFields
	Placement Placement `json:"placement,omitzero"`

	// Annotations are added to the MDS pods. A change restarts them one by one.
	// +optional
	// +nullable
	// +kubebuilder:pruning:PreserveUnknownFields
	Annotations Annotations `json:"annotations,omitempty"`

	// Labels are added to the MDS pods. A change restarts them one by one.
	// +optional
	// +nullable
	// +kubebuilder:pruning:PreserveUnknownFields
	Labels Labels `json:"labels,omitempty"`

	// Resources of each MDS container. The memory limit (or else the request)
	// also sets the size of the MDS cache, see cacheMemoryLimitFactor.
	// +optional
	// +nullable
	// +kubebuilder:pruning:PreserveUnknownFields
	Resources corev1.ResourceRequirements `json:"resources,omitzero"`

	// PriorityClassName is the priority class of the MDS pods.
	// +optional
	PriorityClassName string `json:"priorityClassName,omitempty"`

	// LivenessProbe tunes or disables the check that the MDS answers on its
	// admin socket.
	// +optional
	LivenessProbe *ProbeSpec `json:"livenessProbe,omitempty"`

	// StartupProbe tunes or disables the MDS startup probe.
	// +optional
	StartupProbe *ProbeSpec `json:"startupProbe,omitempty"`

	// CacheMemoryLimitFactor is the fraction of the memory limit that becomes mds_cache_memory_limit, from 0.0 to 1.0.
	// Default: 0.5. An MDS may use well over its cache size for a while, so with a factor near 1 it runs out of memory.
	// +optional
	// +kubebuilder:validation:Minimum=0.0
	// +kubebuilder:validation:Maximum=1.0
	CacheMemoryLimitFactor *float64 `json:"cacheMemoryLimitFactor,omitempty"`

	// CacheMemoryRequestFactor is the fraction of the memory request that becomes
	// mds_cache_memory_limit when there is no memory limit, from 0.0 to 1.0; 0.8 when unset.
	// +optional
	// +kubebuilder:validation:Minimum=0.0
	// +kubebuilder:validation:Maximum=1.0
	CacheMemoryRequestFactor *float64 `json:"cacheMemoryRequestFactor,omitempty"`
}

// FSMirroringSpec is where the snapshots of a filesystem are sent, and when
// they are taken.
type FSMirroringSpec struct {
	// Enabled turns mirroring on. Turning it off removes the peers.
	// +optional
	Enabled bool `json:"enabled,omitempty"`

	// Peers are the Secrets with the bootstrap tokens of the peer cluster.
	// +optional
	// +nullable
	Peers *MirroringPeerSpec `json:"peers,omitempty"`

	// Directories are the absolute paths whose snapshots are sent to the peers, where they overwrite
	// the directories of the same path. None may be inside another. Directories added with
	// "ceph fs snapshot mirror add" are left alone.
	// +optional
	// +kubebuilder:validation:MaxItems=256
	Directories []string `json:"directories,omitempty"`

	// SnapshotSchedules specify when snapshots of which directory are taken. A schedule that is
	// removed here is removed from Ceph.
	// +optional
	SnapshotSchedules []SnapshotScheduleSpec `json:"snapshotSchedules,omitempty"`

	// SnapshotRetention specifies how many of the scheduled snapshots of a directory are kept.
	// Without it Ceph keeps every one, up to its limit for a directory.
	// +optional
	SnapshotRetention []SnapshotScheduleRetentionSpec `json:"snapshotRetention,omitempty"`
}

// SnapshotScheduleRetentionSpec is how many snapshots of a directory are kept.
type SnapshotScheduleRetentionSpec struct {
	// Path is the directory, from the root of the filesystem, such as "/".
	// +optional
	Path string `json:"path,omitempty"`

	// Duration is one or more pairs of a count and a unit, such as "24h" (keep the last 24 hourly snapshots) or
	// "24h4w". The units are n (any snapshot), h, d, w, and the running Ceph release's letters for minutes, months and
	// years.
	// +optional
	Duration string `json:"duration,omitempty"`
}

// CephFilesystemStatus is the observed state of a filesystem.
type CephFilesystemStatus struct {
	// Phase summarizes the state: Progressing, Ready, Failure, Deleting.
	// +optional
	Phase ConditionType `json:"phase,omitempty"`

	// SnapshotScheduleStatus is the list of snapshot schedules that Ceph
	// runs on the filesystem.
	// +optional
	SnapshotScheduleStatus *FilesystemSnapshotScheduleStatusSpec `json:"snapshotScheduleStatus,omitempty"`

	// Info contains additional details: "fsMirrorBootstrapPeerSecretName" is the Secret with the
	// token that the other cluster imports.
	// +optional
	// +nullable
	Info map[string]string `json:"info,omitempty"`

	// MirroringStatus is the status that the mirror daemons report for this filesystem.
	// +optional
	MirroringStatus *FilesystemMirroringInfoSpec `json:"mirroringStatus,omitempty"`

	// Cephx describes the keys used by the MDS daemons.
	// +optional
	Cephx LocalCephxStatus `json:"cephx,omitzero"`

	// Conditions report progress, blockers and errors.
	// +optional
	Conditions []Condition `json:"conditions,omitempty"`

	// Problems lists what is wrong or unfinished, with the remedies. The conditions say the same in text.
	// +optional
	// +listType=atomic
	Problems []Problem `json:"problems,omitempty"`

	// ObservedGeneration is the generation of the spec that this status describes.
	// +optional
	ObservedGeneration int64 `json:"observedGeneration,omitempty"`
}

// FilesystemMirroringInfoSpec is the state of the mirror daemons, with the time of the query.
type FilesystemMirroringInfoSpec struct {
	// FilesystemMirroringAllInfo is the status of each daemon.
	// +optional
	// +nullable
	FilesystemMirroringAllInfo []FilesystemMirroringInfo `json:"daemonsStatus,omitempty"`

	// Directories is the progress of each mirrored directory and peer, for at most 256 of them.
	// +optional
	Directories []MirroredDirectoryStatus `json:"directories,omitempty"`

	// LastChecked is when Ceph was last queried, in RFC 3339.
	// +optional
	LastChecked string `json:"lastChecked,omitempty"`

	// LastChanged is when the result last changed, in RFC 3339.
	// +optional
	LastChanged string `json:"lastChanged,omitempty"`

	// Details is the error from the last query; empty if it succeeded.
	// +optional
	Details string `json:"details,omitempty"`
}

// MirroredDirectoryStatus is the progress of one directory towards one peer.
type MirroredDirectoryStatus struct {
	// Path is the directory.
	Path string `json:"path"`

	// Peer is the UUID of the peer.
	Peer string `json:"peer"`

	// State is idle, syncing or failed, or unknown while no daemon reports it.
	State string `json:"state"`

	// LastSyncedSnapshot is the latest snapshot that is complete on the peer.
	// +optional
	LastSyncedSnapshot string `json:"lastSyncedSnapshot,omitempty"`

	// LagSeconds is how much older LastSyncedSnapshot is than the latest scheduled snapshot. It is absent unless both
	// are scheduled snapshots.
	// +optional
	LagSeconds *int64 `json:"lagSeconds,omitempty"`
}

// FilesystemMirroringInfo is the status of one mirror daemon, one element of the output of "fs
// snapshot mirror daemon status".
type FilesystemMirroringInfo struct {
	// DaemonID is the number by which the daemon is known in the service map.
	// +optional
	DaemonID int `json:"daemon_id,omitempty"`

	// Filesystems lists the filesystems that the daemon mirrors.
	// +optional
	Filesystems []FilesystemsSpec `json:"filesystems,omitempty"`
}

// FilesystemsSpec is one filesystem that a daemon mirrors.
type FilesystemsSpec struct {
	// FilesystemID is the number of the filesystem in the FS map.
	// +optional
	FilesystemID int `json:"filesystem_id,omitempty"`

	// Name is the name of the filesystem.
	// +optional
	Name string `json:"name,omitempty"`

	// DirectoryCount is the number of directories that are mirrored.
	// +optional
	DirectoryCount int `json:"directory_count,omitempty"`

	// Peers are the peer filesystems.
	// +optional
	Peers []FilesystemMirrorInfoPeerSpec `json:"peers,omitempty"`
}

// FilesystemMirrorInfoPeerSpec is one filesystem on the peer cluster.
type FilesystemMirrorInfoPeerSpec struct {
	// UUID identifies the peer within the filesystem.
	// +optional
	UUID string `json:"uuid,omitempty"`

	// Remote specifies how the peer cluster is reached.
	// +optional
	Remote *PeerRemoteSpec `json:"remote,omitempty"`

	// Stats counts failures and recoveries.
	// +optional
	Stats *PeerStatSpec `json:"stats,omitempty"`
}

// PeerRemoteSpec specifies how the filesystem of the peer cluster is reached.
type PeerRemoteSpec struct {
	// ClientName is the cephx user on the peer cluster.
	// +optional
	ClientName string `json:"client_name,omitempty"`

	// ClusterName is the site name of the peer cluster.
	// +optional
	ClusterName string `json:"cluster_name,omitempty"`

	// FsName is the filesystem of the peer cluster.
	// +optional
	FsName string `json:"fs_name,omitempty"`
}

// PeerStatSpec counts a peer's failures and recoveries since the daemon started.
type PeerStatSpec struct {
	// FailureCount is how many directories could not be mirrored.
	// +optional
	FailureCount int `json:"failure_count,omitempty"`

	// RecoveryCount is the number of failed directories that recovered.
	// +optional
	RecoveryCount int `json:"recovery_count,omitempty"`
}

// FilesystemSnapshotScheduleStatusSpec is the list of snapshot schedules of a filesystem, with the
// time of the query.
type FilesystemSnapshotScheduleStatusSpec struct {
	// SnapshotSchedules are the schedules of the directories that are mirrored or named in the spec.
	// +optional
	// +nullable
	SnapshotSchedules []FilesystemSnapshotSchedulesSpec `json:"snapshotSchedules,omitempty"`

	// LastChecked is when Ceph was last queried, in RFC 3339.
	// +optional
	LastChecked string `json:"lastChecked,omitempty"`

	// LastChanged is when the result last changed, in RFC 3339.
	// +optional
	LastChanged string `json:"lastChanged,omitempty"`

	// Details is the error from the last query; empty if it succeeded.
	// +optional
	Details string `json:"details,omitempty"`
}

// FilesystemSnapshotSchedulesSpec is one schedule, one element of the output of "fs snap-schedule
// status".
type FilesystemSnapshotSchedulesSpec struct {
	// Fs is the filesystem.
	// +optional
	Fs string `json:"fs,omitempty"`

	// Subvol is the subvolume, if the schedule belongs to one.
	// +optional
	Subvol string `json:"subvol,omitempty"`

	// Path is the directory from the root of the filesystem.
	// +optional
	Path string `json:"path,omitempty"`

	// RelPath is the directory from the root of the subvolume.
	// +optional
	RelPath string `json:"rel_path,omitempty"`

	// Schedule is the interval, such as "24h".
	// +optional
	Schedule string `json:"schedule,omitempty"`

	// Retention is what the schedule created and pruned so far.
	// +optional
	Retention *FilesystemSnapshotScheduleStatusRetention `json:"retention,omitempty"`
}

// FilesystemSnapshotScheduleStatusRetention is what a schedule created and pruned so far. Times
// are as Ceph writes them.
type FilesystemSnapshotScheduleStatusRetention struct {
	// Start is when the schedule's intervals are counted from.
	// +optional
	Start string `json:"start,omitempty"`

	// Created is when the schedule was added.
	// +optional
	Created string `json:"created,omitempty"`

	// First is when the first snapshot was taken.
	// +optional
	First string `json:"first,omitempty"`

	// Last is when the last snapshot was taken.
	// +optional
	Last string `json:"last,omitempty"`

	// LastPruned is when a snapshot was last pruned.
	// +optional
	LastPruned string `json:"last_pruned,omitempty"`

	// CreatedCount is how many snapshots were taken.
	// +optional
	CreatedCount int `json:"created_count,omitempty"`

	// PrunedCount is how many snapshots were pruned.
	// +optional
	PrunedCount int `json:"pruned_count,omitempty"`

	// Active reports whether the schedule is run.
	// +optional
	Active bool `json:"active,omitempty"`
}

// MetadataServerSpec defaults, matching Rook's.
const (
	// DefaultMDSCacheMemoryLimitFactor is the fraction of the memory limit for the MDS cache.
	DefaultMDSCacheMemoryLimitFactor = 0.5
	// DefaultMDSCacheMemoryRequestFactor is the fraction of the memory request for the MDS cache,
	// when there is no limit.
	DefaultMDSCacheMemoryRequestFactor = 0.8
)

// HasPools reports whether the spec defines the filesystem's pools. If not, the filesystem must
// already exist and only its daemons are managed.
func (f *CephFilesystem) HasPools() bool {
	return len(f.Spec.DataPools) > 0
}

// MetadataPoolName returns the name of the metadata pool in Ceph: "<filesystem>-<name>",
// "<filesystem>-metadata" if it has no name, or the bare name with preservePoolNames.
func (f *CephFilesystem) MetadataPoolName() string {
	return f.poolName(f.Spec.MetadataPool.Name, "metadata")
}

// poolName returns the name in Ceph of a pool that the spec calls name. defaultSuffix is used if name is empty.
func (f *CephFilesystem) poolName(name, defaultSuffix string) string {
	switch {
	case name == "":
		return f.Name + "-" + defaultSuffix
	case f.Spec.PreservePoolNames:
		return name
	}
	return f.Name + "-" + name
}

// PreservedOnDelete reports whether the filesystem stays in Ceph when the object is deleted. A filesystem without
// pools in its spec always stays, because the object manages only its daemons.
func (f *CephFilesystem) PreservedOnDelete() bool {
	return f.Spec.PreserveFilesystemOnDelete || f.Spec.PreservePoolsOnDelete || !f.HasPools()
}

// DataPoolNames returns the names of the data pools in Ceph, in the order of spec.dataPools:
// "<filesystem>-<name>", "<filesystem>-data<N>" for one without a name, or the bare name with
// preservePoolNames.
func (f *CephFilesystem) DataPoolNames() []string {
	names := make([]string, 0, len(f.Spec.DataPools))
	for i, p := range f.Spec.DataPools {
		names = append(names, f.poolName(p.Name, "data"+strconv.Itoa(i)))
	}
	return names
}

// Standbys returns the number of standby daemons, including standby-replay ones.
func (s *MetadataServerSpec) Standbys() int {
	switch {
	case s.StandbyCount != nil:
		return int(*s.StandbyCount)
	case s.ActiveStandby:
		return int(s.ActiveCount)
	}
	return 0
}

// DaemonCount returns the number of MDS daemons, active and standby.
func (s *MetadataServerSpec) DaemonCount() int { return int(s.ActiveCount) + s.Standbys() }

// CacheMemoryLimit returns mds_cache_memory_limit in bytes: a fraction of the memory limit, or of
// the memory request if there is no limit. It is 0 when neither is set: the default of Ceph then
// applies.
func (s *MetadataServerSpec) CacheMemoryLimit() int64 {
	if limit := s.Resources.Limits.Memory(); !limit.IsZero() {
		return fractionOf(limit.Value(), s.CacheMemoryLimitFactor, DefaultMDSCacheMemoryLimitFactor)
	}
	if request := s.Resources.Requests.Memory(); !request.IsZero() {
		return fractionOf(request.Value(), s.CacheMemoryRequestFactor, DefaultMDSCacheMemoryRequestFactor)
	}
	return 0
}

// fractionOf returns bytes times factor, or times byDefault if factor is nil.
func fractionOf(bytes int64, factor *float64, byDefault float64) int64 {
	f := byDefault
	if factor != nil {
		f = *factor
	}
	return int64(float64(bytes) * f)
}

func init() { SchemeBuilder.Register(&CephFilesystem{}, &CephFilesystemList{}) }
