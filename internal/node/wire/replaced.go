package wire

import "strconv"

// ReplacedKey is the key in the status ConfigMap that holds the result (a Replaced) of the node's last replacement, as
// JSON. It is untrimmed, with the time of each step, for whoever examines the node. The operator reads only ReplacedKeyOf.
const ReplacedKey = "replace"

// ReplacedKeyOf returns the ConfigMap key for one OSD's last result. Separate keys keep concurrent
// replacements from overwriting each other.
func ReplacedKeyOf(osd int) string { return ReplacedKey + "-" + strconv.Itoa(osd) }

// Result is how a replacement on a node ended.
type Result string

// The results.
const (
	// Done: the new OSD is on the disk and in data.osds.
	Done Result = "done"
	// Refused: a check failed before the id was claimed. Ceph and the disks are unchanged.
	Refused Result = "refused"
	// Failed: changes were made but the OSD was not created. Slot, DB and WAL describe the
	// remaining state.
	Failed Result = "failed"
)

// Reason is the stable, machine-readable cause of a refusal or failure.
type Reason string

// The reasons.
const (
	DiskMissing    Reason = "DiskMissing"    // no such device
	WrongDisk      Reason = "WrongDisk"      // another serial than the one asked for, or not a whole disk
	DiskInUse      Reason = "DiskInUse"      // holds something: OSD, file system, partitions, volumes, a holder
	DiskTooSmall   Reason = "DiskTooSmall"   // smaller than the request's MinSize, or than Ceph's minimum
	DiskIOError    Reason = "DiskIOError"    // cannot be read or written at its head, middle or tail
	MappingOpen    Reason = "MappingOpen"    // a dm-crypt mapping of the old volumes is open and cannot be closed
	DBMissing      Reason = "DBMissing"      // the database's volume group is not on this node
	DBForeign      Reason = "DBForeign"      // the database's volume is another OSD's, or of another size
	VolumeExposed  Reason = "VolumeExposed"  // ceph-volume's rollback would destroy an unrelated volume
	OSDIDInUse     Reason = "OSDIDInUse"     // Ceph has a live OSD under this id
	OSDIDClaimed   Reason = "OSDIDClaimed"   // claimed by an incomplete attempt: destroy the id again
	SiblingChanged Reason = "SiblingChanged" // a sibling's volume is missing or not as it was
	PrepareFailed  Reason = "PrepareFailed"  // the command that creates the OSD has failed
	NotVerified    Reason = "NotVerified"    // ceph-volume succeeded, and the disks do not show it
	NodeUnreadable Reason = "NodeUnreadable" // the node or Ceph could not be read
)

// Slot is the state of an OSD id in the OSD map. It is unrelated to the slot that a disk is plugged into.
type Slot string

// The states of a slot.
const (
	// SlotDestroyed: free for the next attempt, with its CRUSH location and weight.
	SlotDestroyed Slot = "destroyed"
	// SlotNew: claimed by a new uuid that has never been up.
	SlotNew Slot = "new"
	// SlotGone: the id is not in the map any more, nor its CRUSH location and weight.
	SlotGone Slot = "gone"
	// SlotUsed: an OSD that is or has been up.
	SlotUsed Slot = "used"
	// SlotUnknown: Ceph did not answer.
	SlotUnknown Slot = "unknown"
)

// Replaced is a node's report of a replacement.
type Replaced struct {
	OSD     int    `json:"osd"`
	OldUUID string `json:"oldUUID"`
	// Attempt echoes the request's.
	Attempt int `json:"attempt,omitempty"`
	// UUID identifies the new OSD. It is empty if none was created.
	UUID    string `json:"uuid,omitempty"`
	Device  string `json:"device"`
	Serial  string `json:"serial,omitempty"`
	Result  Result `json:"result"`
	Reason  Reason `json:"reason,omitempty"`
	Message string `json:"message,omitempty"`
	// Slot is the id's current state, and SlotUUID the uuid that claims it.
	Slot     Slot   `json:"slot"`
	SlotUUID string `json:"slotUUID,omitempty"`
	// DB and WAL are the volumes as they are now; the uuid differs from the request's when one had
	// to be recreated.
	DB  *LV `json:"db,omitempty"`
	WAL *LV `json:"wal,omitempty"`
	// Remade are the volumes (vg/lv) that ceph-volume's rollback had removed, or that were
	// missing, and that were recreated with the same size.
	Remade []string `json:"recreated,omitempty"`
	// Siblings reports for each sibling OSD's volume whether it changed.
	Siblings []SiblingLV `json:"siblings,omitempty"`
	Warnings []string    `json:"warnings,omitempty"`
	// Seconds is the duration of each step.
	Seconds map[string]float64 `json:"seconds,omitempty"`
}

// SiblingLV is a volume of another OSD in the same volume group.
type SiblingLV struct {
	OSD int    `json:"osd"`
	VG  string `json:"vg"`
	LV  string `json:"lv"`
	// Changed describes the change, or is empty if there is none.
	Changed string `json:"changed,omitempty"`
}
