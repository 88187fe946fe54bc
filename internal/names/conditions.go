package names

// Conditions of several kinds.
const (
	// ConditionReady is True when the spec is in effect.
	// +on=every kind but ObjectBucket +polarity=healthy
	ConditionReady = "Ready"

	// ConditionProgressing is True while the operator is working, or waiting for something that needs no intervention.
	// +on=every kind but ObjectBucket +polarity=info
	ConditionProgressing = "Progressing"

	// ConditionDegraded is True while a cluster needs attention. On a store, it is True while only some gateways are
	// ready or its Vault fails.
	// +on=CephCluster, CephObjectStore +polarity=problem
	ConditionDegraded = "Degraded"

	// ConditionDeleting is written only by Rook, while it deletes a cluster.
	// +on=CephCluster +polarity=info
	ConditionDeleting = "Deleting"

	// ConditionDeletionIsBlocked is True while the deletion waits. The message names the dependents.
	// +on=every kind with a finalizer +polarity=problem +see=operations/deletion.md
	ConditionDeletionIsBlocked = "DeletionIsBlocked"

	// ConditionSettingsIgnored is present while the spec has settings without effect, such as spec.placement[osds], spec.mon
	// of an external cluster, or an invalid parameter of a pool. It never makes a resource unready or a cluster Degraded.
	// +on=CephCluster, the kinds in a cluster, ObjectBucketClaim, OperatorConfig +polarity=problem
	ConditionSettingsIgnored = "SettingsIgnored"

	// ConditionUnknownKeys is present while the resource has an annotation or label that is meant for Castellan, but is not known.
	// That of a CephCluster also covers its Deployments, PVCs and OSD keys, the Nodes, the StorageClasses and the kept volumes.
	// +on=every kind +polarity=problem +see=reference/annotations.md#unknown-keys
	ConditionUnknownKeys = "UnknownKeys"

	// ConditionCephSettingsApplied is False while Ceph removes, changes or ignores an option of spec.cephConfig. The cluster stays Ready.
	// +on=CephCluster +polarity=healthy +see=guides/ceph-settings.md#options-without-effect
	ConditionCephSettingsApplied = "CephSettingsApplied"

	// ConditionOperatorConflict is present while Rook or ceph-csi-operator still runs, the release of Rook or Ceph
	// cannot be adopted, or the stored state needs a later release of Castellan. Castellan changes nothing meanwhile.
	// +on=CephCluster, Driver +polarity=problem +see=getting-started/migrate-from-rook.md#3-verify
	ConditionOperatorConflict = "OperatorConflict"

	// ConditionCertificateExpiring is present while a certificate in a Secret that the spec names has expired, or is in the
	// last tenth of its lifetime and has at most 14 days left.
	// +on=CephCluster, CephObjectStore +polarity=problem
	ConditionCertificateExpiring = "CertificateExpiring"
)

// Conditions of a CephCluster that exist only when they apply, and can make it Degraded.
const (
	// ConditionOSDsUp is False while an OSD is down, scaled to 0, or was destroyed or purged manually.
	// +on=CephCluster +polarity=healthy +cluster=degrades
	ConditionOSDsUp = "OSDsUp"

	// ConditionCRUSHHostMismatch is present while a node has OSDs of several CRUSH hosts, so that redundancy is lower than
	// Ceph reports, or while a moved disk cannot join the CRUSH host of its new node.
	// +on=CephCluster +polarity=problem +cluster=degrades +see=operations/move-a-disk.md
	ConditionCRUSHHostMismatch = "CRUSHHostMismatch"

	// ConditionStretchDegraded is present while a stretch cluster has lost a zone, or is not prepared to lose one.
	// +on=CephCluster +polarity=problem +cluster=degrades +see=guides/stretch-cluster.md#when-a-zone-fails
	ConditionStretchDegraded = "StretchDegraded"

	// ConditionMgrModulesConfigured is False while a mgr module is missing from the image or cannot be configured.
	// +on=CephCluster +polarity=healthy +cluster=degrades
	ConditionMgrModulesConfigured = "MgrModulesConfigured"

	// ConditionMgrUnschedulable is present while a mgr cannot be scheduled on any node.
	// +on=CephCluster +polarity=problem +cluster=degrades
	ConditionMgrUnschedulable = "MgrUnschedulable"

	// ConditionMgrUnresponsive is present while the mgr that the mons list as active does not answer the operator.
	// +on=CephCluster +polarity=problem +cluster=degrades +see=operations/troubleshooting.md#a-mgr-or-mds-hangs
	ConditionMgrUnresponsive = "MgrUnresponsive"

	// ConditionNodeLost is present while status.lostNodes names a node that is lost, fenced or blocklisted.
	// +on=CephCluster +polarity=problem +cluster=degrades +see=operations/lost-node.md
	ConditionNodeLost = "NodeLost"

	// ConditionOperatorMemoryLow is present while the operator is close to its memory limit. It names the limit to set.
	// +on=CephCluster +polarity=problem +cluster=degrades +see=guides/operator.md#set-the-memory-limit
	ConditionOperatorMemoryLow = "OperatorMemoryLow"

	// ConditionVolumeRetentionFailing is present while a StorageClass asks to keep deleted volumes and the operator cannot
	// do so, or while it cannot remove those that it has kept.
	// +on=CephCluster +polarity=problem +cluster=degrades +see=guides/undelete.md
	ConditionVolumeRetentionFailing = "VolumeRetentionFailing"

	// ConditionMonEndpointsDeleted is present while the ConfigMap with the mon endpoints has been deleted and only a
	// finalizer keeps it.
	// +on=CephCluster +polarity=problem +cluster=degrades
	ConditionMonEndpointsDeleted = "MonEndpointsDeleted"

	// ConditionIdentityDeleted is present while the Secret with the cluster's identity has been deleted and only a
	// finalizer keeps it.
	// +on=CephCluster +polarity=problem +cluster=degrades
	ConditionIdentityDeleted = "IdentityDeleted"

	// ConditionMonVolumeRefused is present while the mons' volumeClaimTemplate names a StorageClass that this same
	// cluster backs.
	// +on=CephCluster +polarity=problem +cluster=degrades +see=reference/mons.md#volumes
	ConditionMonVolumeRefused = "MonVolumeRefused"

	// ConditionMonPVCDeleted is present while the PVC of a mon has been deleted and only a finalizer keeps it.
	// +on=CephCluster +polarity=problem +cluster=degrades +see=operations/mons.md#a-mons-pvc-was-deleted
	ConditionMonPVCDeleted = "MonPVCDeleted"

	// ConditionMonMessengerV1 is present while older mons still accept msgr1.
	// +on=CephCluster +polarity=problem +cluster=degrades
	ConditionMonMessengerV1 = "MonMessengerV1"

	// ConditionCSIConnected is False while the CSI CRDs are missing, the driver of a StorageClass is missing or has
	// failed, or the operator leaves the requested read affinity off.
	// +on=CephCluster +polarity=healthy +cluster=degrades
	ConditionCSIConnected = "CSIConnected"

	// ConditionCSIPoolsMapped is True when the mirrored pools are mapped to those of their peers. It is absent if no
	// pool has a peer.
	// +on=CephCluster +polarity=healthy +cluster=degrades
	ConditionCSIPoolsMapped = "CSIPoolsMapped"

	// ConditionCephImageAccepted is Unknown while the image for an external cluster's local daemons is being checked,
	// and False if it is refused.
	// +on=CephCluster +polarity=healthy +cluster=degrades
	ConditionCephImageAccepted = "CephImageAccepted"

	// ConditionExternalMetricsConfigured is False while an entry of externalMgrEndpoints is invalid, or the
	// ServiceMonitor cannot be created.
	// +on=CephCluster +polarity=healthy +cluster=degrades
	ConditionExternalMetricsConfigured = "ExternalMetricsConfigured"

	// ConditionOSDReplacement is present while a disk is being replaced or an OSD migrated, and False if that is
	// blocked.
	// +on=CephCluster +polarity=healthy +cluster=degrades +see=operations/osd-replacement.md
	ConditionOSDReplacement = "OSDReplacement"

	// ConditionOSDRemoval is present while an OSD is being removed, and False if that is blocked.
	// +on=CephCluster +polarity=healthy +cluster=degrades +see=operations/osd-removal.md
	ConditionOSDRemoval = "OSDRemoval"

	// ConditionOSDMigration is present while spec.storage.migration is confirmed, and False if that cannot proceed or leaves OSDs unencrypted.
	// Otherwise its reason shows the progress.
	// +on=CephCluster +polarity=healthy +cluster=degrades +see=operations/osd-migration.md
	ConditionOSDMigration = "OSDMigration"
)

// Conditions of a CephCluster that exist only when they apply, and never make it Degraded.
const (
	// ConditionCephxKeysRotated is False while cephx keys are being rotated. Every managed cluster has it, so that
	// kubectl can wait for it.
	// +on=CephCluster +polarity=healthy +see=operations/key-rotation.md
	ConditionCephxKeysRotated = "CephxKeysRotated"

	// ConditionBackupCurrent is present while scheduled backups are on, and False if the latest is missing, stale or inside this cluster.
	// +on=CephCluster +polarity=healthy +see=operations/backup.md#back-up-on-a-schedule
	ConditionBackupCurrent = "BackupCurrent"

	// ConditionOSDAutoRemoval is present while spec.removeOSDsIfOutAndSafeToRemove is set, and False while an OSD that is
	// down and out is not removed.
	// +on=CephCluster +polarity=healthy +see=operations/osd-removal.md#remove-failed-osds-automatically
	ConditionOSDAutoRemoval = "OSDAutoRemoval"

	// ConditionDiskSwapped lists the OSDs that are down and have another disk in their slot, or a new disk elsewhere in
	// their node, and the command that rebuilds each.
	// +on=CephCluster +polarity=problem +see=operations/osd-replacement.md#just-swap-the-disk
	ConditionDiskSwapped = "DiskSwapped"

	// ConditionDeviceSetsApplied is False while existing OSDs differ from their device set, or a finalizer holds a
	// deleted PVC. It also names the PVCs that a replaced OSD has left.
	// +on=CephCluster +polarity=healthy +see=guides/osds-on-pvcs.md#troubleshooting
	ConditionDeviceSetsApplied = "DeviceSetsApplied"

	// ConditionVolumeRetentionLimited names the namespaces that have reached their limit of deleted volumes, so that
	// their new volumes are not protected.
	// +on=CephCluster +polarity=problem +see=guides/undelete.md
	ConditionVolumeRetentionLimited = "VolumeRetentionLimited"

	// ConditionMonMoveHeld is present while a mon should move to satisfy the spec but stays where it is. Either a move
	// has failed, the mon was adopted in that place, or rollouts are paused.
	// +on=CephCluster +polarity=problem +see=operations/mons.md#move-a-mon
	ConditionMonMoveHeld = "MonMoveHeld"

	// ConditionMonVolumesApplied is False while the PVC of a mon differs from its volumeClaimTemplate, as when it cannot grow.
	// It also names the PVCs of mons that no longer exist.
	// +on=CephCluster +polarity=healthy +see=reference/mons.md#volumes
	ConditionMonVolumesApplied = "MonVolumesApplied"

	// ConditionOSDSettingsPending lists the settings in spec.storage that are not applied to existing OSDs, and how to
	// apply each.
	// +on=CephCluster +polarity=info +see=guides/osd-provisioning.md#edits-and-existing-osds
	ConditionOSDSettingsPending = "OSDSettingsPending"

	// ConditionDrainsUnguarded is present while a cluster has no PodDisruptionBudgets because it omits managePodBudgets,
	// and was created by Rook or by Castellan 0.1.0.
	// +on=CephCluster +polarity=problem +see=operations/drains.md#before-the-first-drain
	ConditionDrainsUnguarded = "DrainsUnguarded"

	// ConditionDisksAwaitConsent lists the selected disks that are left alone because they were unused when the
	// cluster was adopted.
	// +on=CephCluster +polarity=problem +see=getting-started/migrate-from-rook.md#unused-disks
	ConditionDisksAwaitConsent = "DisksAwaitConsent"

	// ConditionEncryptionKeysOwned is False while keys in the KMS may belong to another cluster, so that they are not
	// rotated.
	// +on=CephCluster +polarity=healthy +see=guides/osd-encryption.md
	ConditionEncryptionKeysOwned = "EncryptionKeysOwned"

	// ConditionCSIDriversInstalled is False while no Ceph CSI driver is installed. Object storage needs none.
	// +on=CephCluster +polarity=info
	ConditionCSIDriversInstalled = "CSIDriversInstalled"

	// ConditionCSIPriorKeysInUse is present while mounts still use more old CSI keys than keepPriorKeyCountMax allows.
	// +on=CephCluster +polarity=info +see=operations/key-rotation.md#csi
	ConditionCSIPriorKeysInUse = "CSIPriorKeysInUse"

	// ConditionStopped is True once all daemons have stopped on request. It is False while they are stopping or
	// starting, and otherwise absent.
	// +on=CephCluster +polarity=info +see=operations/stop-and-start.md
	ConditionStopped = "Stopped"

	// ConditionNodeMaintenance is True once the OSDs of the nodes in maintenance have the flag noout. It is False while
	// the flag has yet to be set or cleared, and otherwise absent.
	// +on=CephCluster +polarity=info +see=operations/stop-and-start.md#keep-a-node-down-for-longer
	ConditionNodeMaintenance = "NodeMaintenance"

	// ConditionCephReleaseOld is present while the cluster, even an external one, runs a Ceph release that gets no more
	// fixes.
	// +on=CephCluster +polarity=problem +see=reference/ceph-versions.md
	ConditionCephReleaseOld = "CephReleaseOld"

	// ConditionCephImagePinned is present while the cluster keeps its current image, because the image in the spec is
	// only the Helm chart's default.
	// +on=CephCluster +polarity=info +see=reference/charts.md#the-ceph-version
	ConditionCephImagePinned = "CephImagePinned"

	// ConditionConnected is True while an external cluster is reachable. Such a cluster has only the components
	// lifecycle and csi.
	// +on=CephCluster +polarity=healthy +see=guides/external-cluster.md
	ConditionConnected = "Connected"

	// ConditionConnecting is present while the operator tries to reach an external cluster.
	// +on=CephCluster +polarity=info
	ConditionConnecting = "Connecting"
)

// Conditions of pools and mirroring.
const (
	// ConditionPlacementPending is present while a pool's CRUSH rule differs from the spec and is left as it is.
	// +on=kinds with pools +polarity=problem
	ConditionPlacementPending = "PlacementPending"

	// ConditionRedundancyReduced is present while the CRUSH map cannot separate all replicas. It is also present while
	// a pool has size 1 without requireSafeReplicaSize set to false, or accepts writes without redundancy and has no min_size in
	// its parameters. Ceph's default does that with two replicas, and with one coding chunk.
	// +on=kinds with pools +polarity=problem
	ConditionRedundancyReduced = "RedundancyReduced"

	// ConditionAutoscalerBlocked is present while the PG autoscaler skips a pool.
	// +on=kinds with pools +polarity=problem
	ConditionAutoscalerBlocked = "AutoscalerBlocked"

	// ConditionPoolDeletionIsBlocked is True while a deleted pool still holds data. It is only informational, because
	// DeletionIsBlocked reports the problem.
	// +on=CephBlockPool +polarity=info
	ConditionPoolDeletionIsBlocked = "PoolDeletionIsBlocked"

	// ConditionRadosNamespaceDeletionIsBlocked is True while a deleted RADOS namespace still holds data. It is only
	// informational, because DeletionIsBlocked reports the problem.
	// +on=CephBlockPoolRadosNamespace +polarity=info
	ConditionRadosNamespaceDeletionIsBlocked = "RadosNamespaceDeletionIsBlocked"

	// ConditionMirroringReady is True when mirroring is configured as the spec asks. It is absent without mirroring.
	// +on=CephBlockPool, CephBlockPoolRadosNamespace, CephFilesystem +polarity=healthy
	ConditionMirroringReady = "MirroringReady"

	// ConditionMirroringHealthy is True while each mirrored image or directory has a complete copy that is as recent as its
	// schedule promises. It is absent in a pool without a peer, and in a filesystem that sends nothing.
	// +on=CephBlockPool, CephBlockPoolRadosNamespace, CephFilesystem +polarity=healthy
	ConditionMirroringHealthy = "MirroringHealthy"
)

// Conditions of object storage and CSI.
const (
	// ConditionSynced is True while the zone and the other zones of its group are less than a minute behind each other.
	// It is absent if there are no other zones, and does not affect Ready.
	// +on=CephObjectZone +polarity=healthy
	ConditionSynced = "Synced"

	// ConditionRotatingKeys is present while a rotation of the realm's keys is waiting, and says for what.
	// +on=CephObjectZone +polarity=info
	ConditionRotatingKeys = "RotatingKeys"

	// ConditionReadable is False while the object has a field that cannot be decoded.
	// +on=ObjectBucket +polarity=healthy +see=reference/invalid-objects.md
	ConditionReadable = "Readable"

	// ConditionOnSchedule is True while a kept bucket waits for its expiry. It is False while the bucket is being purged, or
	// something holds that up.
	// +on=ObjectBucket +polarity=info +see=reference/deletion.md
	ConditionOnSchedule = "OnSchedule"

	// ConditionAvailable is True while the driver runs. Unlike Ready, it is not True for a driver that is not meant to
	// run.
	// +on=CephCOSIDriver +polarity=healthy
	ConditionAvailable = "Available"

	// ConditionConsistent is False if pool pairs contradict each other or those of another mapping.
	// +on=ClientProfileMapping +polarity=healthy
	ConditionConsistent = "Consistent"

	// ConditionDriverSupported is False if an RBD driver of the namespace is too old to use the destination. It is
	// Unknown if there is no RBD driver, or its image tags do not show the version.
	// +on=ClientProfileReplication +polarity=info +see=guides/csi-replication.md#driver-versions
	ConditionDriverSupported = "DriverSupported"

	// ConditionSpecHasWarnings is True if the spec is valid but probably does not do what the user expects.
	// +on=Driver, ClientProfileReplication +polarity=problem
	ConditionSpecHasWarnings = "SpecHasWarnings"
)
