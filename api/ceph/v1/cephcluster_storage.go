package v1

import (
	corev1 "k8s.io/api/core/v1"
)

// DefaultOSDMaxUpdatesInParallel is how many OSDs are restarted at once if the spec does not set
// it.
const DefaultOSDMaxUpdatesInParallel = 20

// StorageScopeSpec selects the host devices and PVCs used for OSDs. Deselecting a disk never
// removes its OSD.
type StorageScopeSpec struct {
	// UseAllNodes uses every node that OSD placement allows. Together with `nodes`, it creates no further OSD.
	UseAllNodes bool `json:"useAllNodes,omitempty"`
	// Nodes lists nodes by name, each with its own device selection.
	//
	// +nullable
	Nodes []Node `json:"nodes,omitempty"`
	// Selection is the default device selection for nodes that do not have their own.
	Selection `json:",inline"`
	// Config holds settings for new OSDs: databaseSizeMB, walSizeMB, osdsPerDevice,
	// encryptedDevice, metadataDevice, deviceClass, initialWeight, primaryAffinity, crushRoot,
	// storeType. Node settings override these, and device settings override both. Existing OSDs
	// keep their original settings.
	//
	// +kubebuilder:pruning:PreserveUnknownFields
	// +nullable
	Config map[string]string `json:"config,omitempty"`
	// StorageClassDeviceSets create OSDs from PVCs.
	//
	// +nullable
	StorageClassDeviceSets []StorageClassDeviceSet `json:"storageClassDeviceSets,omitempty"`
	// OnlyApplyOSDPlacement makes OSDs ignore placement.all, and use only placement.osd or their device set's
	// placement. Default: false.
	OnlyApplyOSDPlacement bool `json:"onlyApplyOSDPlacement,omitempty"`
	// ScheduleAlways starts OSD pods also on nodes that are not ready or unschedulable. Default:
	// false.
	ScheduleAlways bool `json:"scheduleAlways,omitempty"`
	// Store names the backend store of OSDs. Only bluestore is supported.
	Store OSDStore `json:"store,omitzero"`
	// Migration recreates existing OSDs one at a time to encrypt them, if the spec asks for
	// encryption. It never removes encryption or changes the store.
	Migration Migration `json:"migration,omitzero"`
	// FlappingRestartIntervalHours is the number of hours a flapping OSD stays down before its
	// container restarts. 0 restarts it immediately.
	FlappingRestartIntervalHours int `json:"flappingRestartIntervalHours,omitempty"`
	// OSDMaxUpdatesInParallel is how many OSDs of one failure domain may restart at once in an
	// update, provided they are ok-to-stop. Default: 20.
	//
	// +kubebuilder:validation:Minimum=1
	OSDMaxUpdatesInParallel int32 `json:"osdMaxUpdatesInParallel,omitempty"`
	// AllowDeviceClassUpdate applies a changed deviceClass in the config to existing OSDs, which moves data. Default:
	// false.
	AllowDeviceClassUpdate bool `json:"allowDeviceClassUpdate,omitempty"`
	// AllowOsdCrushWeightUpdate raises an OSD's CRUSH weight after its volume has grown, which moves data. Default:
	// false.
	AllowOsdCrushWeightUpdate bool `json:"allowOsdCrushWeightUpdate,omitempty"`
	// ReplaceSwappedDisks starts the replacement of a dead OSD when a blank disk takes the slot of its disk. It never
	// stops a running OSD or accepts a loss of data. Rook does not have it. Default: false.
	ReplaceSwappedDisks bool `json:"replaceSwappedDisks,omitempty"`
	// FullRatio is the usage ratio of an OSD from 0 to 1 at which Ceph rejects writes. Ceph
	// default: 0.95.
	//
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=1
	// +nullable
	FullRatio *float64 `json:"fullRatio,omitempty"`
	// NearFullRatio is the usage ratio at which Ceph warns. Ceph default: 0.85.
	//
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=1
	// +nullable
	NearFullRatio *float64 `json:"nearFullRatio,omitempty"`
	// BackfillFullRatio is the usage ratio at which an OSD stops accepting backfill. Ceph default:
	// 0.90.
	//
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=1
	// +nullable
	BackfillFullRatio *float64 `json:"backfillFullRatio,omitempty"`
}

// Node is the device selection on one node.
type Node struct {
	// Name is the node's value of the label kubernetes.io/hostname.
	Name string `json:"name,omitempty"`
	// Resources are the requests and limits of this node's OSDs. They replace the cluster's.
	//
	// +kubebuilder:pruning:PreserveUnknownFields
	// +nullable
	Resources corev1.ResourceRequirements `json:"resources,omitzero"`
	// Config holds settings for this node's new OSDs.
	//
	// +kubebuilder:pruning:PreserveUnknownFields
	// +nullable
	Config map[string]string `json:"config,omitempty"`
	// Selection is the device selection of this node.
	Selection `json:",inline"`
}

// Selection selects devices. The order of precedence is devices, deviceFilter, devicePathFilter,
// useAllDevices. Only empty disks are used, except for a named disk that already belongs to this
// cluster.
type Selection struct {
	// UseAllDevices uses every empty disk. Default: false on the cluster.
	UseAllDevices *bool `json:"useAllDevices,omitempty"`
	// DeviceFilter is a regular expression (RE2) for the kernel name of a disk, for example
	// ^sd[b-f].
	DeviceFilter string `json:"deviceFilter,omitempty"`
	// DevicePathFilter is a regular expression (RE2) for a path of a disk under /dev, for example
	// ^/dev/disk/by-path/pci-.*
	DevicePathFilter string `json:"devicePathFilter,omitempty"`
	// Devices lists disks by name.
	//
	// +kubebuilder:pruning:PreserveUnknownFields
	// +nullable
	Devices []Device `json:"devices,omitempty"`
	// VolumeClaimTemplates has no effect here. Only the templates in storageClassDeviceSets create OSDs.
	VolumeClaimTemplates []VolumeClaimTemplate `json:"volumeClaimTemplates,omitempty"`
}

// Device is one disk, partition or logical volume.
type Device struct {
	// Name is the kernel name, such as sdb or nvme0n1, or a path under /dev, preferably a stable
	// one such as /dev/disk/by-id/... . A logical volume is written as /dev/<group>/<volume>. No
	// part of the path may start with '.' or '-', or contain whitespace or shell metacharacters.
	Name string `json:"name,omitempty"`
	// FullPath is a path of the disk under /dev that overrides the name.
	FullPath string `json:"fullpath,omitempty"`
	// Config configures the OSD on this disk.
	//
	// +kubebuilder:pruning:PreserveUnknownFields
	// +nullable
	Config map[string]string `json:"config,omitempty"`
}

// StorageClassDeviceSet is a set of identical OSDs, each backed by its own PVCs.
type StorageClassDeviceSet struct {
	// Name identifies the set, and becomes part of the names of its PVCs.
	Name string `json:"name"`
	// Count is the number of OSDs. Lowering it drains and removes OSDs, and deletes their PVCs.
	//
	// +kubebuilder:validation:Minimum=1
	Count int `json:"count"`
	// Resources are the requests and limits of the OSDs of this set.
	//
	// +kubebuilder:pruning:PreserveUnknownFields
	// +nullable
	Resources corev1.ResourceRequirements `json:"resources,omitzero"`
	// Placement selects the nodes for this set's OSDs.
	//
	// +kubebuilder:pruning:PreserveUnknownFields
	// +nullable
	Placement Placement `json:"placement,omitzero"`
	// PreparePlacement is the placement of the OSD prepare Jobs, which determines where
	// WaitForFirstConsumer volumes are provisioned. Default: placement.
	//
	// +kubebuilder:pruning:PreserveUnknownFields
	// +nullable
	PreparePlacement *Placement `json:"preparePlacement,omitempty"`
	// Config has no effect, as in Rook.
	//
	// +kubebuilder:pruning:PreserveUnknownFields
	// +nullable
	Config map[string]string `json:"config,omitempty"`
	// VolumeClaimTemplates are the PVCs of each OSD: `data`, and optionally `metadata` and `wal`.
	// They must use volumeMode Block. The crushDeviceClass, crushInitialWeight and
	// crushPrimaryAffinity annotations on `data` set the OSD's CRUSH properties.
	VolumeClaimTemplates []VolumeClaimTemplate `json:"volumeClaimTemplates"`
	// Portable lets an OSD move to another node in its zone with its volume; its CRUSH host is
	// then named after its PVC. Default: false.
	Portable bool `json:"portable,omitempty"`
	// TuneSlowDeviceClass tunes the OSDs for slow disks. Default: false.
	TuneSlowDeviceClass bool `json:"tuneDeviceClass,omitempty"`
	// TuneFastDeviceClass tunes the OSDs for fast disks such as NVMe. Default: false.
	TuneFastDeviceClass bool `json:"tuneFastDeviceClass,omitempty"`
	// SchedulerName is the scheduler for the OSD pods. Default: the cluster's setting.
	SchedulerName string `json:"schedulerName,omitempty"`
	// Encrypted encrypts the volumes with LUKS; keys are stored as configured in security.kms.
	// Existing OSDs change only by migration. Default: false.
	Encrypted bool `json:"encrypted,omitempty"`
}

// StoreType is an OSD backend store.
type StoreType string

const (
	// StoreTypeBlueStore is the store of all supported Ceph releases.
	StoreTypeBlueStore StoreType = "bluestore"
	// StoreTypeBlueStoreRDR is a variant of BlueStore with additional functions for disaster recovery. Only some Ceph
	// images have it.
	StoreTypeBlueStoreRDR StoreType = "bluestore-rdr"
)

// OSDStore names the backend store of OSDs. Only bluestore is supported.
type OSDStore struct {
	// Type names the store. OSDs always use bluestore; another value is reported in the SettingsIgnored condition.
	//
	// +kubebuilder:validation:Enum=bluestore;bluestore-rdr
	Type string `json:"type,omitempty"`
	// UpdateStore is accepted for compatibility with Rook and has no effect, because upstream
	// Ceph has only one store.
	//
	// +kubebuilder:validation:Pattern=`^$|^yes-really-update-store$`
	UpdateStore string `json:"updateStore,omitempty"`
}

// Migration controls the recreation of existing OSDs.
type Migration struct {
	// Confirmation, if it is yes-really-migrate-osds, allows OSDs to be destroyed and recreated one at a time, each
	// after its data was copied elsewhere.
	//
	// +kubebuilder:validation:Pattern=`^$|^yes-really-migrate-osds$`
	Confirmation string `json:"confirmation,omitempty"`
}

// MigrationConfirmation is the confirmation string for storage.migration.confirmation.
const MigrationConfirmation = "yes-really-migrate-osds"

// EffectiveOSDMaxUpdatesInParallel returns how many OSDs may restart at once.
func (s *StorageScopeSpec) EffectiveOSDMaxUpdatesInParallel() int {
	if s.OSDMaxUpdatesInParallel < 1 {
		return DefaultOSDMaxUpdatesInParallel
	}
	return int(s.OSDMaxUpdatesInParallel)
}

// GetUseAllDevices reports whether every empty disk is used; unset means no.
func (s *Selection) GetUseAllDevices() bool {
	return s.UseAllDevices != nil && *s.UseAllDevices
}

// Path returns the path of the device under /dev, from fullpath or name.
func (d Device) Path() string {
	if d.FullPath != "" {
		return d.FullPath
	}
	if d.Name == "" || d.Name[0] == '/' {
		return d.Name
	}
	return "/dev/" + d.Name
}
