package wire

// LV is a logical volume by its names and its own uuid.
type LV struct {
	VG   string `json:"vg"`
	Name string `json:"name"`
	UUID string `json:"uuid,omitempty"`
	// Size in bytes.
	Size uint64 `json:"size,omitempty"`
	// Device is a stable path of the underlying disk, if known. If a rollback removed the VG with
	// its last LV, the VG is recreated there, provided that the disk is blank and this is a by-id
	// path.
	Device string `json:"device,omitempty"`
}

// Sibling is another OSD whose DB or WAL is in the same volume group as the DB or WAL of the OSD that is replaced. The
// replacement must leave the sibling's volumes unchanged.
type Sibling struct {
	OSD  int    `json:"osd"`
	UUID string `json:"uuid"`
	LVs  []LV   `json:"lvs,omitempty"`
}

// Watch asks a node to wait until its disks differ from what was reported.
type Watch struct {
	Namespace string    `json:"namespace"`
	Node      string    `json:"node"`
	ConfigMap string    `json:"configMap"`
	FSID      string    `json:"fsid"`
	Pending   []Pending `json:"pending,omitempty"`
	// Known are the disks of the last report, as the function Known formats them. Each is a DiskKey, followed by a tab and
	// Device.Probed unless that is empty.
	Known []string `json:"known,omitempty"`
	// TimeoutSeconds, if not 0, ends the wait although nothing has changed.
	TimeoutSeconds int `json:"timeoutSeconds,omitempty"`
}

// Replace asks a node to recreate an OSD id on a new disk. The node stores a Replaced in the
// status ConfigMap under ReplacedKeyOf(OSD) and ReplacedKey. On success it first updates the node's list of OSDs
// (data.osds) there. Other keys are unchanged.
type Replace struct {
	Namespace string            `json:"namespace"`
	Node      string            `json:"node"`
	ConfigMap string            `json:"configMap"`
	Labels    map[string]string `json:"labels,omitempty"`
	FSID      string            `json:"fsid"`
	MonHost   string            `json:"monHost"`
	OSD       int               `json:"osd"`
	// OldUUID is the uuid of the OSD that was destroyed.
	OldUUID string `json:"oldUUID"`
	// Attempt is the attempt number, echoed in the result.
	Attempt int `json:"attempt,omitempty"`
	// Device is the new disk; its serial must be Serial, unless that is empty.
	Device string `json:"device"`
	Serial string `json:"serial,omitempty"`
	// MinSize in bytes; a smaller disk is refused. 0 is Ceph's own minimum.
	MinSize     uint64 `json:"minSize,omitempty"`
	Mode        string `json:"mode"` // raw or lvm
	Encrypted   bool   `json:"encrypted,omitempty"`
	DB          *LV    `json:"db,omitempty"`
	WAL         *LV    `json:"wal,omitempty"`
	DeviceClass string `json:"deviceClass,omitempty"`
	// Set lists the old uuids of all OSDs that shared the old disk, including this one. Each gets
	// its share of the new disk through a separate, sequential request. It is empty for one OSD
	// per disk.
	Set []string `json:"set,omitempty"`
	// Data, if set, is the destroyed OSD's data LV on Device. The disk is kept and the LV
	// recreated, for an OSD that is migrated, is damaged or has lost its metadata device.
	// The LV's uuid and tags must match the OSD.
	Data *LV `json:"data,omitempty"`
	// EraseOld allows Device to hold the destroyed raw OSD, identified by OldUUID, which is erased.
	EraseOld bool `json:"eraseOld,omitempty"`
	// DBDevice, if set, is a blank disk that replaces the lost metadata device, and DBSerial is
	// its serial. DB and WAL are created on it with their recorded names and sizes. OSDs with the
	// same DBDevice and former VG share the new VG.
	DBDevice string `json:"dbDevice,omitempty"`
	DBSerial string `json:"dbSerial,omitempty"`
	// Siblings share a volume group with DB or WAL.
	Siblings  []Sibling `json:"siblings,omitempty"`
	AllowLoop bool      `json:"allowLoop,omitempty"`
	// Pending lists the node's other OSDs awaiting a disk. Their old uuids are not reported and
	// their devices are not touched.
	Pending []Pending `json:"pending,omitempty"`
	// Volumes are as in Provision. A disk that belongs to one of them is refused.
	Volumes []PersistentVolume `json:"volumes,omitempty"`
}

// Close asks a node to close the dm-crypt mappings of an OSD's volumes, and to make the last checks before the OSD is
// destroyed.
type Close struct {
	OSD  int    `json:"osd"`
	UUID string `json:"uuid"`
	LVs  []LV   `json:"lvs,omitempty"`
	// Lost, if set, identifies the OSD's metadata device, which the node must verify is lost. It
	// is used before destroying an OSD that holds the only copy of some data.
	Lost *Pending `json:"lost,omitempty"`
	// Check, if set, is the request that will follow the destroy. The node must verify that it would not refuse it. If
	// its Device is "", only the new metadata device is checked.
	Check *Replace `json:"check,omitempty"`
}
