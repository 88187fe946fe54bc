package v1

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// ClusterState summarizes the state of a cluster, coarser than its phase.
type ClusterState string

const (
	// ClusterStateCreating means that the cluster is being created.
	ClusterStateCreating ClusterState = "Creating"
	// ClusterStateCreated means that the cluster runs.
	ClusterStateCreated ClusterState = "Created"
	// ClusterStateUpdating means that the cluster runs and is being changed.
	ClusterStateUpdating ClusterState = "Updating"
	// ClusterStateConnecting means that the external cluster was not reached yet.
	ClusterStateConnecting ClusterState = "Connecting"
	// ClusterStateConnected means that the external cluster is monitored.
	ClusterStateConnected ClusterState = "Connected"
	// ClusterStateError means that the last attempt ended in an error.
	ClusterStateError ClusterState = "Error"
)

// ClusterStatus is the observed state of a cluster.
type ClusterStatus struct {
	// State summarizes the state: Creating, Created, Updating, Connecting, Connected or Error.
	State ClusterState `json:"state,omitempty"`
	// Phase is the type of the condition that describes the cluster best:
	// Progressing, Ready, Failure, Connecting, Connected, Deleting, ...
	Phase ConditionType `json:"phase,omitempty"`
	// Message is a human-readable explanation of the phase.
	Message string `json:"message,omitempty"`
	// Conditions provide details about the phase.
	Conditions []Condition `json:"conditions,omitempty"`

	// Problems lists what is wrong or unfinished, with the remedies. The conditions say the same in text.
	// +optional
	// +listType=atomic
	Problems []Problem `json:"problems,omitempty"`
	// ObservedGeneration is the last metadata.generation that was fully reconciled.
	ObservedGeneration int64 `json:"observedGeneration,omitempty"`
	// BlockedBy lists what the cluster is waiting for, one entry per subject, most urgent first.
	// kubectl get shows the first entry. Empty when nothing is blocked.
	//
	// +listType=map
	// +listMapKey=subject
	BlockedBy []BlockedBy `json:"blockedBy,omitempty"`
	// Components holds the latest result of each part of the cluster, such as mon, mgr, provisioning and osd. The
	// conditions Ready, Progressing and Degraded, the phase and blockedBy summarize them.
	Components map[string]ComponentStatus `json:"components,omitempty"`
	// SeenUnset records which destructive settings the operator has observed unset. Only those take effect when they
	// are set, so a value inherited from Rook does not.
	SeenUnset SeenUnset `json:"seenUnset,omitzero"`
	// MgrUnresponsiveSince is when the active mgr stopped answering the operator. It is absent while the mgr answers.
	MgrUnresponsiveSince *metav1.Time `json:"mgrUnresponsiveSince,omitempty"`
	// LostNodes lists the nodes that are lost, fenced or blocklisted, by name.
	//
	// +listType=map
	// +listMapKey=name
	LostNodes []LostNode `json:"lostNodes,omitempty"`
	// Mon summarizes the state of the mons.
	Mon *MonStatus `json:"mon,omitempty"`
	// OSD summarizes the state of the OSDs.
	OSD *OSDSummary `json:"osd,omitempty"`
	// CephStatus is the health that Ceph reports.
	CephStatus *CephStatus `json:"ceph,omitempty"`
	// Cephx describes the keys of daemons and clients.
	Cephx *ClusterCephxStatus `json:"cephx,omitempty"`
	// CephStorage is the status of OSDs and their disks.
	CephStorage *CephStorage `json:"storage,omitempty"`
	// DiskHealth is what Ceph knows about the disks of the OSDs.
	DiskHealth DiskHealth `json:"diskHealth,omitzero"`
	// CephVersion is the Ceph release that is deployed.
	CephVersion *ClusterVersion `json:"version,omitempty"`
	// Network holds the network settings in use.
	Network *NetworkStatus `json:"network,omitempty"`
}

// BlockedBy is one thing that the cluster waits for.
type BlockedBy struct {
	// Subject is the blocked component or operation, for example mon-c, osd.5, node/worker-2,
	// upgrade or deletion.
	Subject string `json:"subject"`
	// Reason is one CamelCase word, for example NotSafeToStop.
	Reason string `json:"reason,omitempty"`
	// Message describes the blocker and how to resolve it.
	Message string `json:"message,omitempty"`
	// Since is when the wait began.
	Since metav1.Time `json:"since,omitempty"`
}

// MonStatus summarizes the state of the mons.
type MonStatus struct {
	// InQuorum is the number of mons in quorum.
	InQuorum int `json:"inQuorum,omitempty"`
	// Desired is the number of mons that the spec asks for.
	Desired int `json:"desired,omitempty"`
	// Summary is "in quorum / desired", for display.
	Summary string `json:"summary,omitempty"`
}

// OSDSummary summarizes the state of the OSDs.
type OSDSummary struct {
	// Up is the number of OSDs that run.
	Up int `json:"up,omitempty"`
	// In is the number of OSDs that hold or may get data.
	In int `json:"in,omitempty"`
	// Total is the number of OSDs that exist in Ceph.
	Total int `json:"total,omitempty"`
	// Summary is "up / in / total", for display.
	Summary string `json:"summary,omitempty"`
}

// CephStatus is the health that Ceph reports.
type CephStatus struct {
	// Health is HEALTH_OK, HEALTH_WARN, HEALTH_ERR, or HEALTH_UNKNOWN while it cannot be read.
	Health string `json:"health,omitempty"`
	// Details are the failing health checks, by code.
	Details map[string]CephHealthMessage `json:"details,omitempty"`
	// LastChecked is when a query last changed this status, in RFC 3339.
	LastChecked string `json:"lastChecked,omitempty"`
	// LastChanged is when the health last changed, in RFC 3339.
	LastChanged string `json:"lastChanged,omitempty"`
	// PreviousHealth is the health before the last change.
	PreviousHealth string `json:"previousHealth,omitempty"`
	// Capacity is the raw capacity of the cluster.
	Capacity Capacity `json:"capacity,omitzero"`
	// Versions are the Ceph versions that run, each with a number of daemons.
	Versions *CephDaemonsVersions `json:"versions,omitempty"`
	// FSID is the identity of the Ceph cluster, a UUID.
	FSID string `json:"fsid,omitempty"`
}

// CephHealthMessage is one health check.
type CephHealthMessage struct {
	// Severity is HEALTH_WARN or HEALTH_ERR.
	Severity string `json:"severity"`
	// Message is Ceph's summary of the check.
	Message string `json:"message"`
}

// Capacity is the raw capacity of a cluster, before replication.
type Capacity struct {
	// TotalBytes is the sum of all OSDs, in bytes.
	TotalBytes uint64 `json:"bytesTotal,omitempty"`
	// UsedBytes is the used capacity in bytes.
	UsedBytes uint64 `json:"bytesUsed,omitempty"`
	// AvailableBytes is the available capacity in bytes.
	AvailableBytes uint64 `json:"bytesAvailable,omitempty"`
	// LastUpdated is when these were read, in RFC 3339.
	LastUpdated string `json:"lastUpdated,omitempty"`
}

// CephDaemonsVersions counts daemons by version string, per daemon type.
type CephDaemonsVersions struct {
	// Mon counts mons.
	Mon map[string]int `json:"mon,omitempty"`
	// Mgr counts mgrs.
	Mgr map[string]int `json:"mgr,omitempty"`
	// Osd counts OSDs.
	Osd map[string]int `json:"osd,omitempty"`
	// Rgw counts object gateways.
	Rgw map[string]int `json:"rgw,omitempty"`
	// Mds counts metadata servers.
	Mds map[string]int `json:"mds,omitempty"`
	// RbdMirror counts rbd-mirror daemons.
	RbdMirror map[string]int `json:"rbd-mirror,omitempty"`
	// CephFSMirror counts cephfs-mirror daemons.
	CephFSMirror map[string]int `json:"cephfs-mirror,omitempty"`
	// Overall counts all daemons.
	Overall map[string]int `json:"overall,omitempty"`
}

// ClusterVersion is the Ceph release that is deployed.
type ClusterVersion struct {
	// Image is the container image.
	Image string `json:"image,omitempty"`
	// Version is the Ceph version in the image, for example 20.2.4-0.
	Version string `json:"version,omitempty"`
}

// ClusterCephxStatus describes the keys of a cluster, by group of users.
type ClusterCephxStatus struct {
	// Admin is the key of client.admin.
	Admin *CephxStatus `json:"admin,omitempty"`
	// Mon is the key that mons share.
	Mon *CephxStatus `json:"mon,omitempty"`
	// Mgr describes the keys of the mgrs.
	Mgr *CephxStatus `json:"mgr,omitempty"`
	// OSD describes the oldest of the OSDs' keys.
	OSD *CephxStatus `json:"osd,omitempty"`
	// CSI describes the keys of the CSI drivers.
	CSI *CephxStatusWithKeyCount `json:"csi,omitempty"`
	// RBDMirrorPeer is the key inside bootstrap peer tokens.
	RBDMirrorPeer *CephxStatus `json:"rbdMirrorPeer,omitempty"`
	// CrashCollector is the key of the crash collectors.
	CrashCollector *CephxStatus `json:"crashCollector,omitempty"`
	// CephExporter is the key of the exporters.
	CephExporter *CephxStatus `json:"cephExporter,omitempty"`
}

// CephxStatusWithKeyCount describes a key of which older generations stay valid.
type CephxStatusWithKeyCount struct {
	CephxStatus `json:",inline"`
	// PriorKeyCount is how many older generations are still valid.
	PriorKeyCount uint8 `json:"priorKeyCount,omitempty"`
}

// CephStorage is the status of OSDs and their disks.
type CephStorage struct {
	// DeviceClasses are the device classes that OSDs have.
	DeviceClasses []DeviceClasses `json:"deviceClasses,omitempty"`
	// OSD is the status of the OSD backend stores.
	OSD OSDStatus `json:"osd,omitzero"`
	// DeprecatedOSDs maps a reason to the IDs of the OSDs that should be recreated for it.
	DeprecatedOSDs map[string][]int `json:"deprecatedOSDs,omitempty"`
	// Replacements lists the OSD replacements, removals and migrations in progress. An entry is
	// removed when its OSD is back in service or gone.
	//
	// +listType=map
	// +listMapKey=id
	Replacements []OSDReplacement `json:"replacements,omitempty"`
}

// DeviceClasses is one device class.
type DeviceClasses struct {
	// Name of the class, for example hdd.
	Name string `json:"name,omitempty"`
}

// OSDStatus is the status of the OSD backend stores.
type OSDStatus struct {
	// StoreType counts OSDs by store.
	StoreType map[string]int `json:"storeType,omitempty"`
	// MigrationStatus is the progress of an OSD migration.
	MigrationStatus MigrationStatus `json:"migrationStatus,omitzero"`
}

// MigrationStatus is the progress of an OSD migration.
type MigrationStatus struct {
	// Pending is the number of OSDs still to be recreated.
	Pending int `json:"pending,omitempty"`
}

// OSDReplacementPhase is a step in the replacement of an OSD's disk.
type OSDReplacementPhase string

const (
	// OSDReplacementAccepted means that the request was validated.
	OSDReplacementAccepted OSDReplacementPhase = "Accepted"
	// OSDReplacementDraining means that data is being copied to other OSDs.
	OSDReplacementDraining OSDReplacementPhase = "Draining"
	// OSDReplacementDestroying means that the OSD is stopped and its slot is being marked
	// as destroyed.
	OSDReplacementDestroying OSDReplacementPhase = "Destroying"
	// OSDReplacementReadyForSwap means that the disk may be pulled and a new one put in.
	OSDReplacementReadyForSwap OSDReplacementPhase = "ReadyForSwap"
	// OSDReplacementProvisioning means that the new disk was detected and is being provisioned.
	OSDReplacementProvisioning OSDReplacementPhase = "Provisioning"
	// OSDReplacementCancelling means that the user or the operator took the request back, and the OSD is being
	// restored.
	OSDReplacementCancelling OSDReplacementPhase = "Cancelling"
	// OSDReplacementAbandoning means that the user abandoned the replacement and the destroyed OSD
	// is being removed.
	OSDReplacementAbandoning OSDReplacementPhase = "Abandoning"
	// OSDReplacementPurging means that a removed OSD is being purged from Ceph, or that what is left of it is being
	// deleted.
	OSDReplacementPurging OSDReplacementPhase = "Purging"
	// OSDReplacementRefused means that the request is invalid; see the message.
	OSDReplacementRefused OSDReplacementPhase = "Refused"
)

// OSDReplacement is an OSD that is being replaced, removed or migrated.
type OSDReplacement struct {
	// ID is the ID of the OSD.
	ID int `json:"id"`
	// Operation is Remove or Migrate. It is empty for a disk replacement.
	Operation string `json:"operation,omitempty"`
	// Forecast is the expected effect of a removal. It is published before any data moves.
	Forecast *OSDRemovalForecast `json:"forecast,omitempty"`
	// Node is the host that holds the disk.
	Node string `json:"node,omitempty"`
	// Phase is the step that the replacement is in.
	Phase OSDReplacementPhase `json:"phase,omitempty"`
	// Since is when this phase began.
	Since metav1.Time `json:"since,omitempty"`
	// WaitingFor specifies what must happen before the next phase, and who does it.
	WaitingFor string `json:"waitingFor,omitempty"`
	// Remedy is what a person can do about that, if anything.
	Remedy []Step `json:"remedy,omitempty"`
	// Reason is WaitingFor as one CamelCase word, such as Draining or PGsNotClean.
	Reason string `json:"reason,omitempty"`
	// Disk is the disk to pull.
	Disk *OSDDisk `json:"disk,omitempty"`
	// Progress is how much of the draining is done, for example "42% (118 of 281 PGs)".
	Progress string `json:"progress,omitempty"`
}

// OSDRemovalForecast is an estimate made when the removal of an OSD is accepted.
type OSDRemovalForecast struct {
	// BytesToMove is the amount of data on the OSD.
	BytesToMove int64 `json:"bytesToMove"`
	// UsedPercentAfter is the average usage of the OSDs that take the data, after this removal and
	// all others in progress. If it differs by device class or failure domain, it is the highest.
	UsedPercentAfter int `json:"usedPercentAfter"`
}

// OSDDisk identifies a physical disk.
type OSDDisk struct {
	// Serial is the serial number that is printed on the disk.
	Serial string `json:"serial,omitempty"`
	// Model is the disk's model.
	Model string `json:"model,omitempty"`
	// Path is the disk's path on the node, a stable one if possible.
	Path string `json:"path,omitempty"`
	// Slot is the disk's slot in its enclosure, if the node knows it.
	Slot string `json:"slot,omitempty"`
}
