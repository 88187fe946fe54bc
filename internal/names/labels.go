package names

// Labels.
const (
	// OwnedLabel is "true". Caches of Secrets, ConfigMaps and other common kinds select by it. It is never part of a
	// pod template, so it restarts nothing.
	// +on=every applied or created object +setBy=operator
	OwnedLabel = "castellan.ceph.io/owned"

	// AnchorLabel holds the kind of the resource whose owned objects the anchor keeps until its teardown has finished.
	// +on=anchor ConfigMap +setBy=operator
	AnchorLabel = "castellan.ceph.io/anchor"

	// ChartLabel names the chart that installed the cluster.
	// +on=CephCluster +setBy=chart
	ChartLabel = "castellan.ceph.io/chart"

	// RolloutStepLabel numbers the batch that restarted the daemon. It and the rollout's annotations are removed once
	// no daemon is outdated and this one is back.
	// +on=Deployment +setBy=operator
	RolloutStepLabel = "castellan.ceph.io/rollout-step"

	// WritesDisksLabel is the node's hostname label. Such a Job is created only while its namespace has no other for
	// that node.
	// +on=Job that writes to a node's disks, and its pods +setBy=operator
	WritesDisksLabel = "castellan.ceph.io/writes-disks"

	// OSDUUIDLabel holds the UUID of the target OSD.
	// +on=Job of an OSD replacement, and its pods +setBy=operator
	OSDUUIDLabel = "castellan.ceph.io/osd-uuid"

	// RequestLabel is the hash of the request that produced the report.
	// +on=ConfigMap with a node's device report +setBy=operator
	RequestLabel = "castellan.ceph.io/request"

	// PendingReplacementsLabel is the hash of the pending replacements that were passed to the device scan.
	// +on=ConfigMap with a node's device report +setBy=operator
	PendingReplacementsLabel = "castellan.ceph.io/pending"

	// AfterWatchLabel identifies the watch Job that finished before the device scan.
	// +on=ConfigMap with a node's device report +setBy=operator
	AfterWatchLabel = "castellan.ceph.io/after-watch"

	// AfterRestartLabel is the creation time, in Unix seconds, of the operator pod that requested the device scan.
	// +on=prepare Job, ConfigMap with a node's device report +setBy=operator
	AfterRestartLabel = "castellan.ceph.io/after-restart"

	// AfterAttemptLabel identifies the failed attempt that preceded the device scan.
	// +on=ConfigMap with a node's device report +setBy=operator
	AfterAttemptLabel = "castellan.ceph.io/after-attempt"

	// KMSLabel names the KMS provider that stores the key.
	// +on=Secret of an OSD's encryption key +setBy=operator
	KMSLabel = "castellan.ceph.io/kms"

	// KeyStateLabel is the state of the key, or the reason why it is unavailable.
	// +on=Secret of an OSD's encryption key +setBy=operator
	KeyStateLabel = "castellan.ceph.io/key-state"

	// CSIMetricsLabel is the name of the driver. The metrics Service selects by it.
	// +on=CSI driver pod that serves liveness metrics +setBy=operator
	CSIMetricsLabel = "castellan.ceph.io/csi-metrics"

	// NodeRecordLabel is "clients" on the record of a node's Ceph clients, and "fence" on that of its fence.
	// +on=ConfigMap +setBy=operator +see=operations/lost-node.md
	NodeRecordLabel = "castellan.ceph.io/node-record"

	// RetentionLabel is how long the volume is kept after its PVC is deleted. Remove it from the volume of a deleted PVC
	// to keep that for good.
	// +on=PersistentVolume +setBy=operator +public +see=guides/undelete.md
	RetentionLabel = "castellan.ceph.io/retention"

	// DeletedPVCLabel is the UID of the PVC at whose deletion the operator changed the reclaim policy from Delete to
	// Retain. No other volume expires.
	// +on=PersistentVolume +setBy=operator +see=guides/undelete.md
	DeletedPVCLabel = "castellan.ceph.io/deleted-pvc"

	// RecreatingLabel names the controller that creates the object again from this copy.
	// +on=Secret with the copy of a deleted Secret or ConfigMap +setBy=operator
	RecreatingLabel = "castellan.ceph.io/recreating"

	// RestoredLabel is "true" on a PersistentVolume or ObjectBucket that the plugin has created from the records in Ceph.
	// +on=PersistentVolume +setBy=plugin +see=operations/restore-without-backup.md
	RestoredLabel = "castellan.ceph.io/restored"

	// RestoringLabel holds the namespace for which restore-deleted was run.
	// +on=ConfigMap of an unfinished restoration +setBy=plugin
	RestoringLabel = "castellan.ceph.io/restoring"
)

// Finalizers and readiness gates.
const (
	// UndeleteFinalizer keeps a deleted PVC until the operator has retained its volume.
	// +on=PersistentVolumeClaim +setBy=operator +public +see=guides/undelete.md
	UndeleteFinalizer = "castellan.ceph.io/undelete"

	// CSIDriverFinalizer keeps a Driver while volumes need it, and then until its CSIDriver is deleted. The CSIDriver is
	// cluster-scoped, so an owner reference cannot garbage-collect it.
	// +on=Driver +setBy=operator +see=reference/deletion.md
	CSIDriverFinalizer = "driver.csi.ceph.io"

	// CSIOperatorConfigFinalizer keeps the OperatorConfig while a Driver with volumes takes a setting from it.
	// +on=OperatorConfig +setBy=operator +see=reference/deletion.md
	CSIOperatorConfigFinalizer = "operatorconfig.csi.ceph.io"

	// CSIMappingFinalizer keeps a ClientProfileMapping while volumes need it.
	// +on=ClientProfileMapping +setBy=operator +see=reference/deletion.md
	CSIMappingFinalizer = "clientprofilemapping.csi.ceph.io"

	// ServingReadinessGate is never satisfied, so that the pod is not ready and does not count as the daemon.
	// +on=pod that runs in place of a stopped daemon +setBy=plugin
	ServingReadinessGate = "castellan.ceph.io/serving"
)
