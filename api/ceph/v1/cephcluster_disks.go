package v1

// WornOutPercent is the wear at which an SSD has used up its rated life, and counts as failing.
const WornOutPercent = 100

// DiskHealth is what Ceph knows about the disks of the OSDs. A disk that is not listed has no SMART data.
type DiskHealth struct {
	// Failing lists the disks that have failed their SMART check, are worn out, or have crashed an OSD with an
	// I/O error. It has at most 200 entries.
	//
	// +listType=atomic
	Failing []FailingDisk `json:"failing,omitempty"`
	// SMARTPassed lists the IDs of the OSDs whose data disk has passed its latest SMART check, in ascending order.
	//
	// +listType=atomic
	SMARTPassed []int `json:"smartPassed,omitempty"`
	// WearPercent is how much of its rated life an OSD's data disk has used, by OSD ID. Only SSDs report it.
	//
	// +mapType=atomic
	WearPercent map[string]int `json:"wearPercent,omitempty"`
}

// FailingDisk is a disk that should be replaced.
type FailingDisk struct {
	// OSDs are the IDs of the OSDs that are affected.
	//
	// +listType=atomic
	OSDs []int `json:"osds,omitempty"`
	// Node is the host that holds the disk.
	Node    string `json:"node,omitempty"`
	OSDDisk `json:",inline"`
	// MetadataDevice is true if the disk holds the OSDs' databases or WALs, and not their data.
	MetadataDevice bool `json:"metadataDevice,omitempty"`
	// DeviceID is the disk's name in `ceph device ls`. It is set if the disk has failed its SMART check or is worn out.
	DeviceID string `json:"deviceID,omitempty"`
	// SMARTFailed is true if the disk itself reports that it is failing.
	SMARTFailed bool `json:"smartFailed,omitempty"`
	// WearPercent is how much of its rated life the disk has used. At 100 or more, the disk is worn out. It is set
	// together with DeviceID.
	WearPercent int `json:"wearPercent,omitempty"`
	// IOErrorCrashes counts the crashes from I/O errors whose reports are not archived.
	IOErrorCrashes int `json:"ioErrorCrashes,omitempty"`
}
