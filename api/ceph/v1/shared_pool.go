package v1

import (
	"cmp"

	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// DefaultFailureDomain is the CRUSH type over which a pool spreads its replicas if the spec does
// not set it.
const DefaultFailureDomain = "host"

// PoolSpec describes a RADOS pool, for block storage, filesystems and object
// stores alike. A pool is either replicated or erasure coded, and stays so:
// Ceph cannot turn one into the other.
type PoolSpec struct {
	// FailureDomain is the CRUSH type over which replicas or chunks are spread: host, osd, rack, zone, or another type of
	// the CRUSH map. The default is zone for a new pool in three or more zones, and otherwise host. A change creates a new CRUSH rule and moves
	// data, also in an erasure coded pool.
	FailureDomain string `json:"failureDomain,omitempty"`

	// CrushRoot is the CRUSH root from which the pool's OSDs are selected. Default: `default`.
	// Changing it moves data.
	//
	// +nullable
	CrushRoot string `json:"crushRoot,omitempty"`

	// DeviceClass limits the pool to OSDs of one class, such as hdd, ssd or
	// nvme. Default: all classes. A change moves data.
	//
	// +nullable
	DeviceClass string `json:"deviceClass,omitempty"`

	// EnableCrushUpdates applies a change of failureDomain, crushRoot or deviceClass to an existing pool, which moves
	// data. By default, such a change is only reported.
	//
	// +nullable
	EnableCrushUpdates *bool `json:"enableCrushUpdates,omitempty"`

	// CompressionMode is overridden by parameters.compression_mode. Deprecated: use
	// parameters.compression_mode.
	//
	// +kubebuilder:validation:Enum=none;passive;aggressive;force;""
	// +nullable
	CompressionMode string `json:"compressionMode,omitempty"`

	// Replicated configures a replicated pool.
	Replicated ReplicatedSpec `json:"replicated,omitzero"`

	// ErasureCoded splits each object into data chunks and adds coding chunks. Images and files of
	// such a pool keep their metadata in a replicated pool.
	ErasureCoded ErasureCodedSpec `json:"erasureCoded,omitzero"`

	// Parameters are pool settings by their Ceph name (`ceph osd pool set`), for example compression_mode, pg_num or
	// bulk. An unknown name or a value of the wrong type is reported in a condition. A parameter that is removed here
	// reverts to Ceph's default, if there is one.
	//
	// +kubebuilder:pruning:PreserveUnknownFields
	// +nullable
	Parameters map[string]string `json:"parameters,omitempty"`

	// EnableRBDStats lets the prometheus module of the mgr count per-image I/O
	// of this pool. Off by default: the number of time series grows with the
	// number of images.
	EnableRBDStats bool `json:"enableRBDStats,omitempty"`

	// Mirroring copies the RBD images of the pool to another cluster.
	Mirroring MirroringSpec `json:"mirroring,omitzero"`

	// StatusCheck specifies how often the state of mirroring is read.
	//
	// +kubebuilder:pruning:PreserveUnknownFields
	StatusCheck MirrorHealthCheckSpec `json:"statusCheck,omitzero"`

	// Quotas limit what the pool may hold. Writes beyond a quota are rejected by Ceph. Removing a
	// quota here lifts it.
	//
	// +nullable
	Quotas QuotaSpec `json:"quotas,omitzero"`

	// Application is the pool's application tag: rbd, cephfs, rgw, nfs or a custom name. The
	// default depends on the kind that owns the pool.
	Application string `json:"application,omitempty"`
}

// ReplicatedSpec describes a replicated pool.
type ReplicatedSpec struct {
	// Size is the number of replicas, including the primary; 3 is typical. Use 0 for an erasure
	// coded pool. It can be changed at any time.
	//
	// +kubebuilder:validation:Minimum=0
	Size uint `json:"size"`
	// TargetSizeRatio is the pool's expected share of the cluster's data, relative to the ratios of other pools. The PG
	// autoscaler plans with it, unless it is unset or 0.
	//
	// +kubebuilder:validation:Minimum=0
	TargetSizeRatio float64 `json:"targetSizeRatio,omitempty"`
	// RequireSafeReplicaSize refuses a size of 1 if true. To lower an existing pool to a size of 1, set it to false
	// explicitly. Use that size only for data that may be lost.
	RequireSafeReplicaSize *bool `json:"requireSafeReplicaSize,omitempty"`
	// ReplicasPerFailureDomain is how many replicas one failure domain holds, for example 2
	// replicas in each of 2 zones. The size must be a multiple of it. Default: 1.
	//
	// +kubebuilder:validation:Minimum=1
	ReplicasPerFailureDomain uint `json:"replicasPerFailureDomain,omitempty"`
	// SubFailureDomain is the CRUSH type that separates the replicas inside one failure domain.
	// Default: host.
	SubFailureDomain string `json:"subFailureDomain,omitempty"`
	// HybridStorage puts the primary replica on a faster device class than the others.
	//
	// +nullable
	HybridStorage *HybridStorageSpec `json:"hybridStorage,omitempty"`
}

// HybridStorageSpec names the device classes of a pool with a fast primary replica.
type HybridStorageSpec struct {
	// PrimaryDeviceClass holds the primary replica, from which clients read.
	//
	// +kubebuilder:validation:MinLength=1
	PrimaryDeviceClass string `json:"primaryDeviceClass"`
	// SecondaryDeviceClass holds the other replicas.
	//
	// +kubebuilder:validation:MinLength=1
	SecondaryDeviceClass string `json:"secondaryDeviceClass"`
}

// ErasureCodedSpec describes an erasure coded pool. The profile of an existing pool cannot change:
// chunks, algorithm and stripe unit are fixed when the pool is created.
//
// +kubebuilder:validation:XValidation:rule="has(self.crushNumFailureDomains) == has(self.crushOSDsPerFailureDomain)",message="crushNumFailureDomains and crushOSDsPerFailureDomain must be used together: set both, or none"
type ErasureCodedSpec struct {
	// DataChunks (k) is the number of data chunks per object. If it and codingChunks are 0, the
	// pool is not erasure coded.
	//
	// +kubebuilder:validation:Minimum=0
	DataChunks uint `json:"dataChunks"`
	// CodingChunks (m) is the number of coding chunks per object, which is the number of OSDs or
	// failure domains that can fail together without data loss.
	//
	// +kubebuilder:validation:Minimum=0
	CodingChunks uint `json:"codingChunks"`
	// Algorithm is the plugin that computes the chunks: isa or jerasure. The default depends on the Ceph release.
	//
	// +kubebuilder:validation:Enum=isa;jerasure
	Algorithm string `json:"algorithm,omitempty"`
	// CrushNumFailureDomains is the number of failure domains to spread chunks over when each
	// holds several. It requires crushOSDsPerFailureDomain, and their product must be at least the
	// total number of chunks.
	//
	// +kubebuilder:validation:Minimum=1
	CrushNumFailureDomains int32 `json:"crushNumFailureDomains,omitempty"`
	// CrushOSDsPerFailureDomain is how many chunks, each on its own OSD, one
	// failure domain holds.
	//
	// +kubebuilder:validation:Minimum=1
	CrushOSDsPerFailureDomain int32 `json:"crushOSDsPerFailureDomain,omitempty"`
	// StripeUnit is the amount of data in one chunk of a stripe. Default: 4Ki, from Ceph. Larger
	// units suit large sequential writes.
	//
	// +kubebuilder:validation:Enum="4Ki";"16Ki";"64Ki";"256Ki";"1Mi"
	StripeUnit *resource.Quantity `json:"stripeUnit,omitempty"`
}

// QuotaSpec limits pool usage. Ceph checks usage periodically, so a pool can slightly exceed its
// quota.
type QuotaSpec struct {
	// MaxBytes is the maximum amount of data in bytes. Deprecated: use maxSize, which overrides
	// it.
	MaxBytes *uint64 `json:"maxBytes,omitempty"`
	// MaxSize is the maximum amount of data, as a quantity such as 10Gi. 0 means no limit.
	//
	// +kubebuilder:validation:Pattern=`^[0-9]+[\.]?[0-9]*([KMGTPE]i|[kMGTPE])?$`
	MaxSize *string `json:"maxSize,omitempty"`
	// MaxObjects is the maximum number of RADOS objects. 0 means no limit.
	MaxObjects *uint64 `json:"maxObjects,omitempty"`
}

// MirroringSpec copies the images of a pool to another cluster.
type MirroringSpec struct {
	// Enabled makes the pool ready for mirroring and writes the bootstrap token of this cluster
	// into a Secret. Disabling it removes the peers, and waits until no image is mirrored.
	Enabled bool `json:"enabled,omitempty"`
	// Mode is image (each image is enabled individually), pool (every image with journaling), or
	// init-only (the peers are set up, images are mirrored through their RADOS namespaces).
	//
	// +kubebuilder:validation:Enum=pool;image;init-only
	Mode string `json:"mode,omitempty"`
	// SnapshotSchedules are the times at which mirror snapshots of images are
	// taken. A schedule that is removed here is removed from Ceph.
	SnapshotSchedules []SnapshotScheduleSpec `json:"snapshotSchedules,omitempty"`
	// Peers are the other clusters.
	//
	// +nullable
	Peers *MirroringPeerSpec `json:"peers,omitempty"`
}

// SnapshotScheduleSpec specifies when snapshots are taken.
type SnapshotScheduleSpec struct {
	// Path is the directory of a filesystem that the schedule covers. Block pools ignore it.
	Path string `json:"path,omitempty"`
	// Interval is the time between snapshots: a number with m (minutes), h (hours) or d (days), such as 1h.
	Interval string `json:"interval,omitempty"`
	// StartTime is when the first snapshot is taken, in the form 2006-01-02T15:04:05. For images, it may be a time of
	// day such as 14:00:00-05:00. Default: midnight UTC.
	StartTime string `json:"startTime,omitempty"`
}

// MirroringPeerSpec names the peers of a pool or a filesystem.
type MirroringPeerSpec struct {
	// SecretNames are Secrets in this namespace, each with one peer's bootstrap token (keys `token` and `pool`). Ceph
	// accepts one peer per pool.
	SecretNames []string `json:"secretNames,omitempty"`
}

// MirrorHealthCheckSpec specifies how the state of mirroring is read.
type MirrorHealthCheckSpec struct {
	// Mirror is the check of the mirroring daemons and peers.
	//
	// +nullable
	Mirror HealthCheckSpec `json:"mirror,omitzero"`
}

// HealthCheckSpec is one periodic check.
type HealthCheckSpec struct {
	// Disabled turns off the check.
	Disabled bool `json:"disabled,omitempty"`
	// Interval is the time between two checks, such as 60s.
	//
	// +kubebuilder:validation:Type=string
	Interval *metav1.Duration `json:"interval,omitempty"`
	// Timeout is how long the check may fail, such as 10m, or 0 for no limit. Only the check of mons has one.
	Timeout string `json:"timeout,omitempty"`
}

// IsReplicated reports whether the pool is replicated.
func (p *PoolSpec) IsReplicated() bool {
	return p.Replicated.Size > 0
}

// IsErasureCoded reports whether the pool is erasure coded.
func (p *PoolSpec) IsErasureCoded() bool {
	return p.ErasureCoded.DataChunks > 0 || p.ErasureCoded.CodingChunks > 0
}

// IsEmpty reports whether the spec is neither replicated nor erasure coded.
func (p *PoolSpec) IsEmpty() bool {
	return !p.IsReplicated() && !p.IsErasureCoded()
}

// IsCompressionEnabled reports whether the deprecated field compressionMode is set, even to "none". It does not
// look at parameters.compression_mode.
func (p *PoolSpec) IsCompressionEnabled() bool {
	return p.CompressionMode != ""
}

// EffectiveFailureDomain returns the failure domain or its default, host.
func (p *PoolSpec) EffectiveFailureDomain() string {
	return cmp.Or(p.FailureDomain, DefaultFailureDomain)
}

// EffectiveSubFailureDomain returns the CRUSH type inside a failure domain or its default, host.
func (r *ReplicatedSpec) EffectiveSubFailureDomain() string {
	return cmp.Or(r.SubFailureDomain, DefaultFailureDomain)
}
