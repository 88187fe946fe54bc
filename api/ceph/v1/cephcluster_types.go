package v1

import (
	"cmp"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// CephCluster is a Ceph storage cluster: its mons, mgrs and OSDs and the settings that all daemons
// share. With external.enable it represents an external cluster. There is one CephCluster per
// namespace.
//
// +genclient
// +kubebuilder:object:root=true
// +kubebuilder:subresource:status
// +kubebuilder:resource:shortName=ceph
// +kubebuilder:printcolumn:name="Phase",type=string,JSONPath=`.status.phase`
// +kubebuilder:printcolumn:name="Health",type=string,JSONPath=`.status.ceph.health`
// +kubebuilder:printcolumn:name="Mons",type=string,JSONPath=`.status.mon.summary`,description="mons in quorum / mons desired"
// +kubebuilder:printcolumn:name="OSDs",type=string,JSONPath=`.status.osd.summary`,description="OSDs up / in / total"
// +kubebuilder:printcolumn:name="Version",type=string,JSONPath=`.status.version.version`
// +kubebuilder:printcolumn:name="Blocked-By",type=string,JSONPath=`.status.blockedBy[0].subject`,description="the most urgent blocker"
// +kubebuilder:printcolumn:name="Age",type=date,JSONPath=`.metadata.creationTimestamp`
// +kubebuilder:printcolumn:name="DataDirHostPath",type=string,JSONPath=`.spec.dataDirHostPath`
// +kubebuilder:printcolumn:name="MonCount",type=string,JSONPath=`.spec.mon.count`
// +kubebuilder:printcolumn:name="Message",type=string,JSONPath=`.status.message`
// +kubebuilder:printcolumn:name="External",type=boolean,JSONPath=`.spec.external.enable`
// +kubebuilder:printcolumn:name="FSID",type=string,JSONPath=`.status.ceph.fsid`
type CephCluster struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata"`

	// Spec is the desired state of the cluster.
	Spec ClusterSpec `json:"spec"`
	// Status is the observed state of the cluster.
	//
	// +kubebuilder:pruning:PreserveUnknownFields
	// +nullable
	Status ClusterStatus `json:"status,omitzero"`
}

// CephClusterList is a list of CephCluster.
//
// +kubebuilder:object:root=true
type CephClusterList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata"`
	Items           []CephCluster `json:"items"`
}

// ClusterSpec is the desired state of a cluster.
type ClusterSpec struct {
	// External connects to an external Ceph cluster. The operator does not manage that cluster and
	// only sets up client access.
	//
	// +kubebuilder:pruning:PreserveUnknownFields
	// +nullable
	External ExternalSpec `json:"external,omitzero"`

	// --- Ceph release and upgrade

	// CephVersion is the Ceph release to run. A new image starts an upgrade:
	// mons, mgrs, OSDs, then the other daemons.
	//
	// +nullable
	CephVersion CephVersionSpec `json:"cephVersion,omitzero"`
	// SkipUpgradeChecks upgrades daemons without asking Ceph whether stopping them keeps data
	// available. Default: false. I/O can stop during the upgrade.
	SkipUpgradeChecks bool `json:"skipUpgradeChecks,omitempty"`
	// ContinueUpgradeAfterChecksEvenIfNotHealthy continues with the next OSD even if placement groups did not get clean
	// in waitTimeoutForHealthyOSDInMinutes. By default, the upgrade waits.
	ContinueUpgradeAfterChecksEvenIfNotHealthy bool `json:"continueUpgradeAfterChecksEvenIfNotHealthy,omitempty"`
	// WaitTimeoutForHealthyOSDInMinutes is how long an update waits for an OSD to become
	// ok-to-stop. The timeout is then reported, and continueUpgradeAfterChecksEvenIfNotHealthy
	// decides whether to proceed. Default: 10.
	WaitTimeoutForHealthyOSDInMinutes time.Duration `json:"waitTimeoutForHealthyOSDInMinutes,omitempty"`
	// UpgradeOSDRequiresHealthyPGs delays the OSD upgrade until all PGs are clean. Default: false.
	UpgradeOSDRequiresHealthyPGs bool `json:"upgradeOSDRequiresHealthyPGs,omitempty"`

	// --- daemons and disks

	// DataDirHostPath is the absolute path on each node for mon stores, logs and crash dumps, usually /var/lib/rook. It
	// cannot change, and its content must be removed before a new cluster uses it.
	//
	// +kubebuilder:validation:Pattern=`^/(\S+)`
	// +kubebuilder:validation:XValidation:rule="self == oldSelf",message="dataDirHostPath is immutable: it contains the mon data"
	DataDirHostPath string `json:"dataDirHostPath,omitempty"`
	// Mon describes the monitors.
	//
	// +nullable
	Mon MonSpec `json:"mon,omitzero"`
	// Mgr describes the managers.
	//
	// +nullable
	Mgr MgrSpec `json:"mgr,omitzero"`
	// Storage selects the disks that become OSDs.
	//
	// +nullable
	Storage StorageScopeSpec `json:"storage,omitzero"`
	// RemoveOSDsIfOutAndSafeToRemove purges an OSD that has been down and out for an hour and is safe to destroy, and
	// deletes its Deployment. If it was already true when Castellan first saw the cluster, it is ignored until you set
	// it to false and back to true. Default: false.
	RemoveOSDsIfOutAndSafeToRemove bool `json:"removeOSDsIfOutAndSafeToRemove,omitempty"`

	// --- network and security

	// Network specifies how daemons reach each other and are reached.
	//
	// +kubebuilder:pruning:PreserveUnknownFields
	// +nullable
	Network NetworkSpec `json:"network,omitzero"`
	// Security configures disk encryption keys and cephx keys.
	//
	// +nullable
	Security ClusterSecuritySpec `json:"security,omitzero"`

	// --- pods

	// Placement selects the nodes on which the daemons run, per daemon type and for `all`.
	//
	// +kubebuilder:pruning:PreserveUnknownFields
	// +nullable
	Placement PlacementSpec `json:"placement,omitempty"`
	// Resources are the requests and limits, per daemon type. For OSDs of one
	// device class write `osd-<class>`. Ceph's memory targets follow the limits.
	//
	// +kubebuilder:pruning:PreserveUnknownFields
	// +nullable
	Resources ResourceSpec `json:"resources,omitempty"`
	// PriorityClassNames are PriorityClasses per daemon type and for `all`.
	//
	// +kubebuilder:pruning:PreserveUnknownFields
	// +nullable
	PriorityClassNames PriorityClassNamesSpec `json:"priorityClassNames,omitempty"`
	// Annotations are added to pods, per daemon type and for `all`.
	//
	// +kubebuilder:pruning:PreserveUnknownFields
	// +nullable
	Annotations AnnotationsSpec `json:"annotations,omitempty"`
	// Labels are added to pods, per daemon type and for `all`.
	//
	// +kubebuilder:pruning:PreserveUnknownFields
	// +nullable
	Labels LabelsSpec `json:"labels,omitempty"`

	// --- Ceph's own settings

	// CephConfig sets options in the mons' configuration database, by section (global, mon, osd, osd.3, client.rgw.a,
	// ...) and option name. An option that is removed here is removed from the database.
	//
	// +nullable
	CephConfig map[string]map[string]string `json:"cephConfig,omitempty"`
	// CephConfigFromSecret is like cephConfig, with values from Secrets in this namespace.
	//
	// +nullable
	CephConfigFromSecret map[string]map[string]corev1.SecretKeySelector `json:"cephConfigFromSecret,omitempty"`

	// --- auxiliary services

	// Dashboard is the web interface of the mgr.
	//
	// +nullable
	Dashboard DashboardSpec `json:"dashboard,omitzero"`
	// Monitoring configures metrics for Prometheus.
	//
	// +nullable
	Monitoring MonitoringSpec `json:"monitoring,omitzero"`
	// LogCollector writes daemon logs to files on the nodes and rotates them.
	//
	// +nullable
	LogCollector LogCollectorSpec `json:"logCollector,omitzero"`
	// CrashCollector gathers crash dumps of daemons on each node.
	//
	// +nullable
	CrashCollector CrashCollectorSpec `json:"crashCollector,omitzero"`
	// HealthCheck specifies how daemons and the cluster are checked.
	//
	// +nullable
	HealthCheck CephClusterHealthCheckSpec `json:"healthCheck,omitzero"`
	// DisruptionManagement keeps node drains from making data unavailable.
	//
	// +nullable
	DisruptionManagement DisruptionManagementSpec `json:"disruptionManagement,omitzero"`
	// NodeFencing moves the volumes of lost nodes automatically.
	NodeFencing NodeFencingSpec `json:"nodeFencing,omitzero"`
	// Backup turns on scheduled backups of what is needed to restore the cluster on another Kubernetes.
	Backup *BackupSpec `json:"backup,omitempty"`
	// CSI configures the CSI drivers that mount from this cluster.
	CSI CSIDriverSpec `json:"csi,omitzero"`

	// --- deletion

	// CleanupPolicy specifies what is deleted together with this object.
	//
	// +nullable
	CleanupPolicy CleanupPolicySpec `json:"cleanupPolicy,omitzero"`
}

// ExternalSpec marks a cluster as external.
type ExternalSpec struct {
	// Enable makes the cluster external. It must be set when the object is created; changing it
	// later has no defined meaning. Connection data comes from the Secret rook-ceph-mon and the
	// ConfigMap rook-ceph-mon-endpoints.
	Enable bool `json:"enable,omitempty"`
}

// CephVersionSpec is the Ceph release to run.
type CephVersionSpec struct {
	// Image is the container image of Ceph, preferably with an exact version tag, for example
	// quay.io/ceph/ceph:v20.2.5. It is not needed for an external cluster that runs no daemon
	// here.
	Image string `json:"image,omitempty"`
	// AllowUnsupported allows unsupported Ceph releases and major-version downgrades. Default:
	// false.
	AllowUnsupported bool `json:"allowUnsupported,omitempty"`
	// ImagePullPolicy is for all containers of the Ceph image. Default: the Kubernetes default for
	// the image's tag.
	//
	// +kubebuilder:validation:Enum=IfNotPresent;Always;Never;""
	ImagePullPolicy corev1.PullPolicy `json:"imagePullPolicy,omitempty"`
}

// CleanupPolicySpec specifies what is removed when the cluster is deleted.
type CleanupPolicySpec struct {
	// Confirmation, if it is yes-really-destroy-data, deletes the mons' data on the nodes and wipes the OSDs' disks
	// when the object is deleted. Set it just before deleting, because the cluster is then no longer reconciled. If it
	// is empty, the data stays.
	//
	// +kubebuilder:validation:Pattern=`^$|^yes-really-destroy-data$`
	// +nullable
	Confirmation CleanupConfirmationProperty `json:"confirmation,omitempty"`
	// SanitizeDisks specifies how disks are wiped.
	//
	// +nullable
	SanitizeDisks SanitizeDisksSpec `json:"sanitizeDisks,omitzero"`
	// AllowUninstallWithVolumes lets the deletion proceed while PersistentVolumes of this cluster exist. If
	// confirmation is set, their data is lost. Default: false.
	AllowUninstallWithVolumes bool `json:"allowUninstallWithVolumes,omitempty"`
	// WipeDevicesFromOtherClusters lets a new OSD take a selected disk that holds an OSD of another Ceph cluster, and
	// destroys that data. By default, such a disk is left alone.
	WipeDevicesFromOtherClusters bool `json:"wipeDevicesFromOtherClusters,omitempty"`
}

// CleanupConfirmationProperty is the confirmation string required to destroy data.
type CleanupConfirmationProperty string

// DeleteDataDirOnHostsConfirmation is the only valid confirmation.
const DeleteDataDirOnHostsConfirmation CleanupConfirmationProperty = "yes-really-destroy-data"

// HasDataDirCleanPolicy reports whether data is to be destroyed with the object.
func (c *CleanupPolicySpec) HasDataDirCleanPolicy() bool {
	return c.Confirmation == DeleteDataDirOnHostsConfirmation
}

// SanitizeMethodProperty is how much of a disk is overwritten.
type SanitizeMethodProperty string

const (
	// SanitizeMethodQuick overwrites the places where Ceph and LVM keep
	// signatures.
	SanitizeMethodQuick SanitizeMethodProperty = "quick"
	// SanitizeMethodComplete overwrites the whole disk.
	SanitizeMethodComplete SanitizeMethodProperty = "complete"
)

// SanitizeDataSourceProperty is what disks are overwritten with.
type SanitizeDataSourceProperty string

const (
	// SanitizeDataSourceZero writes zeros.
	SanitizeDataSourceZero SanitizeDataSourceProperty = "zero"
	// SanitizeDataSourceRandom writes random data.
	SanitizeDataSourceRandom SanitizeDataSourceProperty = "random"
)

// SanitizeDisksSpec specifies how disks are wiped.
type SanitizeDisksSpec struct {
	// Method is quick (the default), which erases only signatures and takes seconds, or complete, which overwrites the
	// whole disk and takes hours.
	//
	// +kubebuilder:validation:Enum=complete;quick
	Method SanitizeMethodProperty `json:"method,omitempty"`
	// DataSource is zero (default) or random.
	//
	// +kubebuilder:validation:Enum=zero;random
	DataSource SanitizeDataSourceProperty `json:"dataSource,omitempty"`
	// Iteration is the number of times a disk is overwritten. Default: 1.
	Iteration int32 `json:"iteration,omitempty"`
}

// EffectiveMethod returns the method or its default, quick.
func (s SanitizeDisksSpec) EffectiveMethod() SanitizeMethodProperty {
	return cmp.Or(s.Method, SanitizeMethodQuick)
}

// EffectiveDataSource returns the data source or its default, zero.
func (s SanitizeDisksSpec) EffectiveDataSource() SanitizeDataSourceProperty {
	return cmp.Or(s.DataSource, SanitizeDataSourceZero)
}

// EffectiveIteration returns the number of passes, at least 1.
func (s SanitizeDisksSpec) EffectiveIteration() int32 {
	return max(s.Iteration, 1)
}

// IsExternal reports whether the cluster is external.
func (c *ClusterSpec) IsExternal() bool {
	return c.External.Enable
}

// IsStretchCluster reports whether mons and data are stretched over two data
// zones and an arbiter.
func (c *ClusterSpec) IsStretchCluster() bool {
	return c.Mon.StretchCluster != nil && len(c.Mon.StretchCluster.Zones) > 0
}

// DefaultOSDWait is how long an update waits for an OSD to be safe to stop if the spec does not
// set it.
const DefaultOSDWait = 10 * time.Minute

// EffectiveOSDWait returns WaitTimeoutForHealthyOSDInMinutes as a real duration, or
// DefaultOSDWait. (The field holds a bare number of minutes.)
func (c *ClusterSpec) EffectiveOSDWait() time.Duration {
	if c.WaitTimeoutForHealthyOSDInMinutes <= 0 {
		return DefaultOSDWait
	}
	return minutes(c.WaitTimeoutForHealthyOSDInMinutes)
}

func init() {
	SchemeBuilder.Register(&CephCluster{}, &CephClusterList{})
}

// BackupSpec says where scheduled backups go. They hold Kubernetes objects and keys, not the data.
type BackupSpec struct {
	// SecretName is the Secret, in the cluster's namespace, with the S3 endpoint, bucket, credentials and encryption key.
	//
	// +required
	// +kubebuilder:validation:MaxLength=253
	// +kubebuilder:validation:Pattern=`^[a-z0-9]([-.a-z0-9]*[a-z0-9])?$`
	SecretName string `json:"secretName"`
}
