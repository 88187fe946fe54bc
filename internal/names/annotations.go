package names

// Annotations that users set to request something.
const (
	// CheckNetworkAnnotation repeats all network checks whenever its value changes.
	// +on=CephCluster +setBy=user
	CheckNetworkAnnotation = Prefix + "check-network"

	// SkipNetworkCheckAnnotation accepts a valid spec.network without checks. Its value must be metadata.generation,
	// so that it covers only one change.
	// +on=CephCluster +setBy=user
	SkipNetworkCheckAnnotation = Prefix + "skip-network-check"

	// PauseRolloutAnnotation pauses all restarts, including those of child daemons, while it is "true". Missing
	// daemons are still created.
	// +on=CephCluster +setBy=user
	PauseRolloutAnnotation = Prefix + "pause-rollout"

	// StopAnnotation stops all daemons while it is "true", once no volume is attached. With "force", the operator waits
	// only for the pods to end. Removing the annotation starts the daemons.
	// +on=CephCluster +setBy=user, plugin +see=operations/stop-and-start.md
	StopAnnotation = Prefix + "stop"

	// NodeMaintenanceAnnotation lists nodes, separated by commas, whose OSDs are not marked out and whose mons are not
	// replaced, however long they are down.
	// +on=CephCluster +setBy=user, plugin +see=operations/stop-and-start.md#keep-a-node-down-for-longer
	NodeMaintenanceAnnotation = Prefix + "node-maintenance"

	// FenceNodesAnnotation lists nodes, separated by commas, that are to be fenced. The operator takes the node's name off this list once its
	// fence is complete. It also takes the name off if the node is unknown or Ready, or if its kubelet answers.
	// +on=CephCluster +setBy=user, plugin +see=operations/lost-node.md
	FenceNodesAnnotation = Prefix + "fence-nodes"

	// UnfenceNodesAnnotation lists nodes, separated by commas, whose blocklist entries are to be removed because the
	// machine is gone for good. The operator takes the node's name off this list once that is done or refused.
	// +on=CephCluster +setBy=user, plugin +see=operations/lost-node.md
	UnfenceNodesAnnotation = Prefix + "unfence-nodes"

	// GoneNodesAnnotation lists nodes, separated by commas, whose machines are switched off for good. The operator fences
	// such a node, and lifts the fence once no volume, OSD or mon is left on it. The operator takes the node's name off this list
	// after that, or earlier if its kubelet answers.
	// +on=CephCluster +setBy=user, plugin +see=operations/node-replacement.md
	GoneNodesAnnotation = Prefix + "gone-nodes"

	// RescanAnnotation triggers a device scan on every node whenever its value changes.
	// +on=CephCluster +setBy=user
	RescanAnnotation = Prefix + "rescan"

	// UseDisksAnnotation lets the operator use the disks that the condition DisksAwaitConsent lists. Copy the value
	// from that condition. It covers no other disks.
	// +on=CephCluster +setBy=user +see=getting-started/migrate-from-rook.md#unused-disks
	UseDisksAnnotation = Prefix + "use-disks"

	// StartEmptyAnnotation bootstraps a new cluster although nodes hold the mon stores of an earlier one, or cannot be
	// checked for them. Its value must be metadata.uid, so that it covers no later CephCluster.
	// +on=CephCluster +setBy=user +see=operations/restore-without-backup.md#start-an-empty-cluster-instead
	StartEmptyAnnotation = Prefix + "start-empty"

	// OwnKeyBackupsAnnotation lets the keys of encrypted OSDs rotate without a KMS and without scheduled backups, if it is
	// "true". It says that another tool backs up their Secrets every day.
	// +on=CephCluster +setBy=user +see=guides/osd-encryption.md#rotation
	OwnKeyBackupsAnnotation = Prefix + "own-key-backups"

	// AcceptLossAnnotation lets the operator create empty storage in place of what was deleted or renamed in Ceph. Its value lists
	// the losses as the resource's condition Ready gives them, separated by commas, so that it covers no later loss.
	// +on=pool, RADOS namespace, filesystem and other resources with data +setBy=user +see=operations/lost-storage.md#accept-the-loss
	AcceptLossAnnotation = Prefix + "accept-loss"

	// DeleteInAllZonesAnnotation lets the deletion of a resource in a secondary zone go ahead, if it is "true". It takes effect
	// in every zone of the realm.
	// +on=object user, account, topic and notification +setBy=user +see=reference/deletion.md#secondary-zones
	DeleteInAllZonesAnnotation = Prefix + "delete-in-all-zones"

	// SkipCleanupAnnotation lists permanently lost hosts, separated by commas, to exclude from cleanup. Their data is
	// left in place.
	// +on=CephCluster +setBy=user
	SkipCleanupAnnotation = Prefix + "skip-cleanup-hosts"

	// DiscardKeyAnnotation deletes the Secret of an encryption key whose PVC and OSD are gone. Its value must be
	// "yes-really-destroy-data".
	// +on=Secret of an OSD's encryption key +setBy=user, operator
	DiscardKeyAnnotation = Prefix + "discard-key"

	// RotateKeyAnnotation replaces the generated S3 key whenever its value changes.
	// +on=CephObjectStoreUser, CephObjectStoreAccount, ObjectBucketClaim +setBy=user
	RotateKeyAnnotation = Prefix + "rotate-key"
)

// Annotations that request the replacement, removal or migration of an OSD. ReplaceAnnotation is Rook's.
const (
	// ReplaceMetadataDeviceAnnotation requests the replacement of the OSD's metadata (DB) device. Every OSD that uses
	// the device needs the annotation.
	// +on=OSD Deployment +setBy=user
	ReplaceMetadataDeviceAnnotation = Prefix + "replace-metadata-device"

	// ReplaceWithAnnotation names the new disk, by a path under /dev. The value same-disk erases the OSD and rebuilds it
	// on its own disk.
	// +on=OSD Deployment +setBy=user
	ReplaceWithAnnotation = Prefix + "replace-osd-with"

	// ReplaceSeenDownAnnotation shows that the OSD was already down when its replacement was requested. The operator cannot
	// find that out, because it may see a request long after it was made.
	// +on=OSD Deployment +setBy=plugin
	ReplaceSeenDownAnnotation = Prefix + "replace-seen-down"

	// ReplaceAbandonAnnotation abandons the replacement and purges the OSD. Its value must be a confirmation with the
	// OSD's ID.
	// +on=OSD Deployment +setBy=user
	ReplaceAbandonAnnotation = Prefix + "abandon-replacement"

	// RemoveAnnotation requests that the OSD is drained and purged.
	// +on=OSD Deployment +setBy=user, operator
	RemoveAnnotation = Prefix + "remove-osd"

	// MigrateAnnotation requests that the OSD is drained and recreated on its own disk.
	// +on=OSD Deployment +setBy=user, operator
	MigrateAnnotation = Prefix + "migrate-osd"

	// PreservePVCAnnotation keeps the OSD's PVCs when it is removed or replaced, if it is "true".
	// +on=OSD Deployment +setBy=user
	PreservePVCAnnotation = Prefix + "preserve-pvc"

	// RemoveFirstAnnotation makes this OSD the first to be removed when the device set's count is lowered, if it is
	// "true".
	// +on=data PVC of an OSD +setBy=user
	RemoveFirstAnnotation = Prefix + "remove-osd-first"
)

// Annotations that hold the state of a cluster and its mons.
const (
	// TeardownAnnotation is set to the cluster's UID as soon as nothing blocks its deletion.
	// +on=CephCluster +setBy=operator
	TeardownAnnotation = Prefix + "teardown"

	// DefaultImageAnnotation holds a Ceph image that the chart chose because the user set none. Under "helm template"
	// the chart cannot tell that a cluster exists, so the operator keeps a new default from upgrading it.
	// +on=CephCluster +setBy=chart
	DefaultImageAnnotation = Prefix + "default-image"

	// ChartDefaultsAnnotation marks a cluster that the chart created with Castellan's defaults. A cluster without it keeps
	// Rook's, and an admission policy refuses to add or remove it later.
	// +on=CephCluster, CephObjectStore +setBy=chart
	ChartDefaultsAnnotation = Prefix + "chart-defaults"

	// MigrationAnnotation marks the operator's settings while the chart's values still have the temporary section
	// "migration", or the chart still pins Rook's images. It tells "migrate check" that a step is left.
	// +on=ConfigMap +setBy=chart +see=getting-started/migrate-from-rook.md#remove-the-pins
	MigrationAnnotation = Prefix + "migration"

	// DiffersFromValuesAnnotation lists the immutable fields that the chart left unchanged, although the chart's values
	// ask for something else.
	// +on=StorageClass +setBy=chart +public
	DiffersFromValuesAnnotation = Prefix + "differs-from-values"

	// BootstrappedForAnnotation holds the UID of the CephCluster for which the Secret's fsid and keys were created. A
	// different UID means that they are from an earlier cluster.
	// +on=Secret rook-ceph-mon +setBy=operator
	BootstrappedForAnnotation = Prefix + "bootstrapped-for"

	// SafeDefaultsAnnotation marks a cluster or CSI driver whose omitted managePodBudgets, priority classes and tolerations get safe
	// values. Only a new one gets it, because the pods of an existing one would restart, and its drains could begin to wait.
	// +on=Secret rook-ceph-mon, CSIDriver, DaemonSet of a node plugin +setBy=operator
	SafeDefaultsAnnotation = Prefix + "safe-defaults"

	// ImportedAnnotation is set once a CephCluster has used the Secret to connect to an external cluster.
	// +on=Secret rook-ceph-mon +setBy=operator
	ImportedAnnotation = Prefix + "imported"

	// MonRepairAnnotation names the subcommand of "kubectl castellan mons" that has not finished yet. It pauses all
	// controllers of the cluster.
	// +on=CephCluster +setBy=plugin
	MonRepairAnnotation = Prefix + "mon-repair"

	// MonRepairProgressAnnotation records how far the unfinished repair of the mons has come, as JSON.
	// +on=CephCluster +setBy=plugin
	MonRepairProgressAnnotation = Prefix + "mon-repair-progress"

	// RestoringCephAnnotation keeps a new CephCluster from starting the cluster until a restore has brought its mons
	// back.
	// +on=Secret rook-ceph-mon +setBy=plugin +see=operations/restore-without-backup.md
	RestoringCephAnnotation = Prefix + "restoring-ceph"

	// RestoringVolumesAnnotation keeps the CSI drivers and new bucket claims from using the cluster, until each volume
	// and bucket that a restore has found is attached or skipped.
	// +on=Secret rook-ceph-mon +setBy=plugin +see=operations/restore-without-backup.md
	RestoringVolumesAnnotation = Prefix + "restoring-volumes"

	// StopStateAnnotation holds "stopping" or "starting", a space, and the time at which that began. It pauses all
	// other controllers of the cluster.
	// +on=CephCluster +setBy=operator
	StopStateAnnotation = Prefix + "stop-state"

	// StoppedReplicasAnnotation holds the replicas that a daemon had when its cluster was stopped.
	// +on=Deployment +setBy=operator
	StoppedReplicasAnnotation = Prefix + "stopped-replicas"

	// MonStoreAnnotation changes whenever the mons' store is replaced.
	// +on=ConfigMap rook-ceph-mon-endpoints +setBy=plugin
	MonStoreAnnotation = Prefix + "mon-store"

	// MonRemovingAnnotation is the time at which the mon's removal began. The mon runs until it is out of the monmap.
	// +on=mon Deployment +setBy=operator
	MonRemovingAnnotation = Prefix + "mon-removing-since"

	// MonOutSinceAnnotation is the time at which the mon was first observed out of quorum.
	// +on=mon Deployment +setBy=operator
	MonOutSinceAnnotation = Prefix + "mon-out-since"

	// MonStoppedForFailoverAnnotation is the time at which the mon was stopped to free its node for its replacement.
	// +on=mon Deployment +setBy=operator
	MonStoppedForFailoverAnnotation = Prefix + "mon-stopped-for-failover"

	// MoveMonAnnotation requests that the mon is replaced by one on another node, if it is "true". The operator removes
	// the annotation if the move fails.
	// +on=mon Deployment +setBy=user, plugin +see=operations/mons.md#move-a-mon
	MoveMonAnnotation = Prefix + "move-mon"

	// MonAdoptedAnnotation marks a mon that did not satisfy the spec when it was adopted. It moves only on request.
	// +on=mon Deployment +setBy=operator
	MonAdoptedAnnotation = Prefix + "mon-adopted"

	// MonZoneAnnotation names the zone that was chosen for a mon which is not pinned to a node. The mon's pod prefers that zone.
	// +on=mon Deployment +setBy=operator
	MonZoneAnnotation = Prefix + "mon-zone"

	// StoppedForRepairAnnotation marks a daemon that a repair has stopped. Its value records whether the daemon was
	// already stopped or labeled do-not-reconcile before the repair.
	// +on=Deployment +setBy=plugin
	StoppedForRepairAnnotation = Prefix + "stopped-for-repair"

	// DisruptionGrantAnnotation names who has just been allowed to stop which daemons, and when. Writing it makes a
	// concurrent eviction cause a conflict.
	// +on=PodDisruptionBudget +setBy=operator
	DisruptionGrantAnnotation = Prefix + "disruption-grant"

	// RecoveredOSDsAnnotation lists the OSDs that are down and whose data has been recovered, so that they are not
	// blamed for the PGs that the next drain degrades.
	// +on=PodDisruptionBudget +setBy=operator
	RecoveredOSDsAnnotation = Prefix + "recovered-osds"

	// DrainTurnAnnotation holds the time at which cordoned nodes were last given a turn to be drained. If only one node
	// could be drained, its name follows.
	// +on=PodDisruptionBudget +setBy=operator
	DrainTurnAnnotation = Prefix + "drain-turn"

	// FailedOverAnnotation is the time at which the operator failed the mgr over because it did not answer.
	// +on=mgr pod +setBy=operator
	FailedOverAnnotation = Prefix + "failed-over-at"

	// MDSMissingSinceAnnotation is the time at which the running MDS was first missing from Ceph's FS map.
	// +on=MDS pod +setBy=operator
	MDSMissingSinceAnnotation = Prefix + "mds-missing-since"
)

// Annotations that hold the state of rollouts, Jobs and other owned objects.
const (
	// AppliedHashAnnotation is the hash of the last applied configuration. It reveals that a field was removed, which a
	// comparison of the desired fields with the live ones would miss.
	// +on=every applied object +setBy=operator
	AppliedHashAnnotation = Prefix + "applied-hash"

	// UnreadableAnnotation names a field that could not be decoded, and says why.
	// +on=any object, in the operator's memory only +setBy=operator
	UnreadableAnnotation = Prefix + "unreadable"

	// MonClaimAnnotation holds the UID of the CephCluster that created the PVC, and a hash of its template.
	// +on=PersistentVolumeClaim of a mon +setBy=operator
	MonClaimAnnotation = Prefix + "mon-claim"

	// TemplateHashAnnotation is the hash of the pod template that the Deployment was made from.
	// +on=Deployment +setBy=operator
	TemplateHashAnnotation = Prefix + "template-hash"

	// ImageAnnotation is a daemon's image before any rewriting by admission, or the image that a Job inspects.
	// +on=Deployment, Job +setBy=operator
	ImageAnnotation = Prefix + "image"

	// AdmittedGenerationAnnotation is a generation that the operator wrote. While the Deployment has that generation,
	// any difference from the applied object comes from admission, so the operator does not write again.
	// +on=Deployment +setBy=operator
	AdmittedGenerationAnnotation = Prefix + "admitted-generation"

	// AdoptedAnnotation marks a Deployment whose pods still run as the previous operator created them.
	// +on=Deployment +setBy=operator +public
	AdoptedAnnotation = Prefix + "adopted"

	// RolloutStoppedAnnotation is the time at which the rollout stopped the running daemon.
	// +on=Deployment +setBy=operator
	RolloutStoppedAnnotation = Prefix + "rollout-stopped-at"

	// RolloutRepairedAnnotation is the time at which the rollout updated a daemon that was already down.
	// +on=Deployment +setBy=operator
	RolloutRepairedAnnotation = Prefix + "rollout-repaired-at"

	// RolloutProvenAnnotation records that the OSD's new pod template has run for the soak time, on this OSD or on
	// another.
	// +on=OSD Deployment +setBy=operator
	RolloutProvenAnnotation = Prefix + "rollout-proven"

	// ConfigHashAnnotation identifies the config.json that a driver pod was last refreshed for, or the nvmeof.conf
	// that a gateway started with.
	// +on=CSI driver pod, NVMe-oF gateway pod +setBy=operator
	ConfigHashAnnotation = Prefix + "config-hash"

	// ConfigVersionAnnotation changes with the settings that gateways read only at startup, and so restarts them.
	// +on=RGW pod +setBy=operator
	ConfigVersionAnnotation = Prefix + "config-version"

	// SyncRestartAnnotation is the time at which the operator restarted the gateways because their zone's metadata sync had stalled.
	// +on=RGW pod +setBy=operator
	SyncRestartAnnotation = Prefix + "sync-restarted-at"

	// InheritedImageAnnotation holds the image that the gateway group ran before Castellan adopted it.
	// +on=NVMe-oF gateway Deployment +setBy=operator
	InheritedImageAnnotation = Prefix + "inherited-image"

	// NodeAnnotation holds the full node name, which may not fit in a label.
	// +on=crash collector and exporter Deployments +setBy=operator
	NodeAnnotation = Prefix + "node"

	// IdleSinceAnnotation is the time at which the node lost its last Ceph daemon.
	// +on=crash collector and exporter Deployments +setBy=operator
	IdleSinceAnnotation = Prefix + "idle-since"

	// PodSettingsAnnotation is a hash of the images and the user's pod settings.
	// +on=Job +setBy=operator
	PodSettingsAnnotation = Prefix + "pod-settings"

	// RequestAnnotation is the hash of the request that the Job was created for.
	// +on=cleanup Job +setBy=operator
	RequestAnnotation = Prefix + "request"

	// CheckTargetsAnnotation is the number of addresses that the pod tries to reach.
	// +on=network check pod +setBy=operator
	CheckTargetsAnnotation = Prefix + "targets"
)

// Annotations that hold the state of OSDs.
const (
	// OSDRecordAnnotation holds what the node has reported about the OSD's disks, as JSON.
	// +on=OSD Deployment +setBy=operator
	OSDRecordAnnotation = Prefix + "osd-record"

	// CrushLocationAnnotation holds the CRUSH location that the OSD joins when it starts. The operator changes it only
	// when the OSD's disk has moved to another node.
	// +on=OSD Deployment +setBy=operator, user +see=operations/move-a-disk.md
	CrushLocationAnnotation = Prefix + "crush-location"

	// KeyringAnnotation names the Secret with the OSD's cephx key, even while the pods are still Rook's.
	// +on=OSD Deployment +setBy=operator
	KeyringAnnotation = Prefix + "keyring"

	// KeyVersionOnDiskAnnotation is the version of the key that the OSD has written to its BlueStore label.
	// +on=Secret of an OSD's cephx key +setBy=operator
	KeyVersionOnDiskAnnotation = Prefix + "key-version-on-disk"

	// OSDOutSinceAnnotation holds the time at which the OSD was first observed down and out, a space, and the epoch of
	// its last boot.
	// +on=OSD Deployment +setBy=operator
	OSDOutSinceAnnotation = Prefix + "osd-out-since"

	// SwappedDiskAnnotation holds the UUID of a dead OSD, a space, and the new disk for which the operator has
	// requested its replacement. The operator does not repeat the request for that disk, so that a user can cancel it.
	// +on=OSD Deployment +setBy=operator
	SwappedDiskAnnotation = Prefix + "swapped-disk"

	// ReplacementStateAnnotation holds the state of a replacement, removal or migration, as JSON.
	// +on=OSD Deployment +setBy=operator
	ReplacementStateAnnotation = Prefix + "osd-replacement"

	// ReplacedAnnotation holds the state of a replacement in its last step: the Deployment may run on the new disk, but
	// the OSD is not up yet.
	// +on=OSD Deployment +setBy=operator
	ReplacedAnnotation = Prefix + "osd-replaced"

	// ReplaceRefusedAnnotation holds the reason why a request was refused.
	// +on=OSD Deployment +setBy=operator
	ReplaceRefusedAnnotation = Prefix + "osd-replace-refused"

	// ReplaceRefusedSinceAnnotation is the time at which the request was first refused.
	// +on=OSD Deployment +setBy=operator
	ReplaceRefusedSinceAnnotation = Prefix + "osd-replace-refused-since"

	// ReplaceRefusedUUIDAnnotation is the UUID that the OSD had when the request was first refused.
	// +on=OSD Deployment +setBy=operator
	ReplaceRefusedUUIDAnnotation = Prefix + "osd-replace-refused-uuid"

	// DeploymentGenerationAnnotation is the generation of the OSD's Deployment when the Job was created. With another
	// generation, the OSD may have run and reopened the mappings, so the Job's result is discarded.
	// +on=Job that closes an OSD's dm-crypt mappings +setBy=operator
	DeploymentGenerationAnnotation = Prefix + "deployment-generation"

	// DeviceLostAnnotation marks a Job that also checks that the old device is lost, and fails otherwise.
	// +on=Job that closes an OSD's dm-crypt mappings +setBy=operator
	DeviceLostAnnotation = Prefix + "device-lost"

	// CheckedAttemptAnnotation holds the number of a replacement attempt. The Job also checks that this attempt's new
	// disk is usable, and fails otherwise.
	// +on=Job that closes an OSD's dm-crypt mappings +setBy=operator
	CheckedAttemptAnnotation = Prefix + "checked-attempt"

	// RequestedAtAnnotation is the Job's creation time by the operator's clock.
	// +on=Job of an OSD replacement +setBy=operator
	RequestedAtAnnotation = Prefix + "requested-at"

	// PVCRecordAnnotation records the OSD on the PVC, as JSON.
	// +on=data PVC of an OSD +setBy=operator
	PVCRecordAnnotation = Prefix + "pvc-record"

	// DataPVCAnnotation names the OSD's data PVC.
	// +on=metadata or WAL PVC of an OSD +setBy=operator
	DataPVCAnnotation = Prefix + "data-pvc"

	// PVCSizesAnnotation changes when a volume has grown, and so restarts the OSD.
	// +on=OSD pod +setBy=operator
	PVCSizesAnnotation = Prefix + "pvc-sizes"

	// KeyFingerprintAnnotation identifies the current key. Remove the annotation to accept whatever key is stored.
	// +on=Secret of an OSD's encryption key +setBy=operator +public
	KeyFingerprintAnnotation = Prefix + "key-fingerprint"

	// KeyCheckedAnnotation is the time at which the stored key was last tested on the volumes. Remove it to request a
	// test.
	// +on=Secret of an OSD's encryption key +setBy=operator +public
	KeyCheckedAnnotation = Prefix + "key-checked-at"

	// KeyRejectedAnnotation is the fingerprint of a stored key that did not open the volumes.
	// +on=Secret of an OSD's encryption key +setBy=operator
	KeyRejectedAnnotation = Prefix + "key-rejected"

	// KeyOwnerAnnotation is the UID of the Secret that may rotate the key in its KMS. A copy of the Secret has another
	// UID, and a Secret made for an existing key has no known owner, so neither rotates it. Remove the annotation to
	// make this Secret the owner.
	// +on=Secret of an OSD's encryption key +setBy=operator +public
	KeyOwnerAnnotation = Prefix + "key-owner"

	// DiscardPVCVersionAnnotation is the resourceVersion that the PVC had when the operator was about to delete it. If
	// the PVC still exists with another version, it may hold data again, so the request to discard the key is removed.
	// +on=Secret of an OSD's encryption key +setBy=operator
	DiscardPVCVersionAnnotation = Prefix + "discard-pvc-version"
)

// Annotations for undeleting PVCs.
const (
	// KeepDeletedAnnotation is how long the class's volumes are kept after their PVC is deleted: a number and one of
	// the units s, m, h and d, such as "7d". For a class of buckets, the default is "3d", and "0s" is valid too.
	// +on=StorageClass +setBy=user +see=guides/undelete.md
	KeepDeletedAnnotation = Prefix + "keep-deleted-for"

	// KeepDeletedLimitAnnotation limits the total capacity of the class's deleted volumes per namespace. Once a
	// namespace reaches the limit, its new volumes are not protected. For a class of buckets, it limits the size of
	// the kept buckets, and new claims wait. The default is "100Gi".
	// +on=StorageClass +setBy=user +see=guides/undelete.md
	KeepDeletedLimitAnnotation = Prefix + "keep-deleted-limit"

	// ExpiresAtAnnotation is the time at which the volume of a deleted PVC, or the bucket of a deleted claim, is removed.
	// +on=PersistentVolume, ObjectBucket +setBy=operator, user +see=guides/undelete.md
	ExpiresAtAnnotation = Prefix + "expires-at"

	// UndeletingAnnotation names the PVC that an unfinished undelete or swap gives the volume to, as namespace/name. The volume
	// does not expire meanwhile.
	// +on=PersistentVolume +setBy=plugin
	UndeletingAnnotation = Prefix + "undeleting"

	// ReclaimPolicyAnnotation is the reclaim policy that the volume gets when that undelete or swap finishes.
	// +on=PersistentVolume +setBy=plugin
	ReclaimPolicyAnnotation = Prefix + "reclaim-policy"

	// SavedPVCAnnotation holds a deleted PVC as JSON, so that an undelete or swap can create it again as its owner knows it.
	// +on=PersistentVolume +setBy=operator, plugin
	SavedPVCAnnotation = Prefix + "saved-pvc"

	// UndeletedFromAnnotation names the PVC that the volume had before an undelete or swap, as namespace/name.
	// +on=PersistentVolume, PersistentVolumeClaim +setBy=plugin
	UndeletedFromAnnotation = Prefix + "undeleted-from"
)

// Annotations that hold the state of CSI and object storage.
const (
	// CephClusterAnnotation names the CephCluster that the connection leads to, as namespace/name.
	// +on=CephConnection +setBy=operator
	CephClusterAnnotation = Prefix + "ceph-cluster"

	// ClientProfilesAnnotation lists the client profiles whose records the operator has written to config.json, as
	// JSON.
	// +on=ConfigMap ceph-csi-config +setBy=operator
	ClientProfilesAnnotation = Prefix + "client-profiles"

	// BucketsAnnotation lists the buckets that may have the notification, as "namespace/store/bucket" separated by
	// spaces. A bucket stays listed after its claim or the claim's label is gone. Users can edit the list, so the
	// operator uses it only to remove notifications that point at their own topics.
	// +on=CephBucketNotification +setBy=operator
	BucketsAnnotation = Prefix + "buckets"

	// KeyRotatedAtAnnotation is the time of the last rotation. It exists while the previous keys are valid.
	// +on=Secret with S3 keys +setBy=operator
	KeyRotatedAtAnnotation = Prefix + "key-rotated-at"

	// StepDownAnnotation holds the ID of a period. While that period is current and the zone is its master, the zone's
	// gateways are stopped.
	// +on=CephObjectZone +setBy=plugin, operator, user
	StepDownAnnotation = Prefix + "step-down"

	// StepDownUntilAnnotation is the time at which a planned failover counts as abandoned, so that the gateways start again.
	// +on=CephObjectZone +setBy=plugin
	StepDownUntilAnnotation = Prefix + "step-down-until"

	// SuccessorAnnotation names the zone that a planned failover has begun to promote. The failover is not abandoned
	// before that zone has answered.
	// +on=CephObjectZone +setBy=plugin
	SuccessorAnnotation = Prefix + "successor"

	// BucketForAnnotation is a prefix, to which the UID of a bucket claim is appended. The value names a retained
	// bucket that this claim may take over.
	// +on=StorageClass +setBy=user +see=guides/object-users.md
	BucketForAnnotation = Prefix + "bucket-for-"
)
