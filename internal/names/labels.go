package names

// Labels.
const (
	// OwnedLabel is "true" on the operator's objects. Its caches of Secrets, ConfigMaps and other common kinds select
	// by the label. It is never part of a pod template, so it restarts nothing.
	// +on=every applied or created object +setBy=operator
	OwnedLabel = Prefix + "owned"

	// AnchorLabel holds the kind of the resource that the anchor belongs to. An anchor co-owns a resource's objects, so
	// that they are kept until its teardown has finished.
	// +on=anchor ConfigMap +setBy=operator
	AnchorLabel = Prefix + "anchor"

	// ChartLabel names the chart that installed the cluster.
	// +on=CephCluster +setBy=chart
	ChartLabel = Prefix + "chart"

	// RolloutStepLabel numbers the batch that restarted the daemon. The label and the rollout's annotations are removed
	// once no daemon is outdated and this one is back.
	// +on=Deployment +setBy=operator
	RolloutStepLabel = Prefix + "rollout-step"

	// WritesDisksLabel holds the value of the node's hostname label. Such a Job is created only while its namespace has
	// no other such Job for that node.
	// +on=Job that writes to a node's disks, and its pods +setBy=operator
	WritesDisksLabel = Prefix + "writes-disks"

	// OSDUUIDLabel holds the UUID of the target OSD.
	// +on=Job of an OSD replacement, and its pods +setBy=operator
	OSDUUIDLabel = Prefix + "osd-uuid"

	// RequestLabel is the hash of the request that produced the report.
	// +on=ConfigMap with a node's device report +setBy=operator
	RequestLabel = Prefix + "request"

	// PendingReplacementsLabel is the hash of the pending replacements that were passed to the device scan.
	// +on=ConfigMap with a node's device report +setBy=operator
	PendingReplacementsLabel = Prefix + "pending"

	// AfterWatchLabel identifies the watch Job that finished before the device scan.
	// +on=ConfigMap with a node's device report +setBy=operator
	AfterWatchLabel = Prefix + "after-watch"

	// AfterRestartLabel is the creation time, in Unix seconds, of the operator pod that requested the device scan.
	// +on=prepare Job, ConfigMap with a node's device report +setBy=operator
	AfterRestartLabel = Prefix + "after-restart"

	// AfterAttemptLabel identifies the failed attempt that preceded the device scan.
	// +on=ConfigMap with a node's device report +setBy=operator
	AfterAttemptLabel = Prefix + "after-attempt"

	// KMSLabel names the KMS provider that stores the key.
	// +on=Secret of an OSD's encryption key +setBy=operator
	KMSLabel = Prefix + "kms"

	// KeyStateLabel is the state of the key, or the reason why it is unavailable.
	// +on=Secret of an OSD's encryption key +setBy=operator
	KeyStateLabel = Prefix + "key-state"

	// CSIMetricsLabel is the name of the driver. The metrics Service selects by it.
	// +on=CSI driver pod that serves liveness metrics +setBy=operator
	CSIMetricsLabel = Prefix + "csi-metrics"

	// NodeRecordLabel is "clients" on the ConfigMap that records a node's Ceph clients, and "fence" on the one that
	// records its fence.
	// +on=ConfigMap +setBy=operator +see=operations/lost-node.md
	NodeRecordLabel = Prefix + "node-record"

	// RetentionLabel is how long the volume is kept after its PVC is deleted. To keep the volume of a deleted PVC for
	// good, remove the label.
	// +on=PersistentVolume +setBy=operator +public +see=guides/undelete.md
	RetentionLabel = Prefix + "retention"

	// DeletedPVCLabel is the UID of the deleted PVC for which the operator changed the reclaim policy from Delete to
	// Retain. Only volumes with this label expire.
	// +on=PersistentVolume +setBy=operator +see=guides/undelete.md
	DeletedPVCLabel = Prefix + "deleted-pvc"

	// KeptForLabel marks the record of a bucket that has outlived its claim. It names the namespace whose claims get the
	// bucket back.
	// +on=ObjectBucket +setBy=operator, plugin +see=guides/bucket-claims.md
	KeptForLabel = Prefix + "kept-for"

	// RecreatingLabel names the controller that will recreate the deleted object from this copy.
	// +on=Secret with the copy of a deleted Secret or ConfigMap +setBy=operator
	RecreatingLabel = Prefix + "recreating"

	// RestoredLabel is "true" on a PersistentVolume or ObjectBucket that the plugin has created from the records in Ceph.
	// +on=PersistentVolume +setBy=plugin +see=operations/restore-without-backup.md
	RestoredLabel = Prefix + "restored"

	// RestoringLabel holds the namespace for which restore-deleted was run.
	// +on=ConfigMap of an unfinished restoration +setBy=plugin
	RestoringLabel = Prefix + "restoring"
)

// Finalizers and readiness gates.
const (
	// UndeleteFinalizer keeps a deleted PVC until the operator has retained its volume.
	// +on=PersistentVolumeClaim +setBy=operator +public +see=guides/undelete.md
	UndeleteFinalizer = Prefix + "undelete"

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
	ServingReadinessGate = Prefix + "serving"
)
