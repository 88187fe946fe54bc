package plan

import (
	"cmp"
	"encoding/json"
	"fmt"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/node/device"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/osd/spec"
)

// SavedState holds the facts of a replacement that cannot be read from anywhere else. It is stored
// as JSON in an annotation of the OSD's Deployment, from acceptance until the OSD is up on its new
// disk.
type SavedState struct {
	Operation spec.Operation `json:"operation,omitempty"`
	// Forecast is set for a removal. It estimates how much data will move, and how full the other OSDs will be.
	Forecast *cephv1.OSDRemovalForecast `json:"forecast,omitempty"`
	// Zapped is set once a removed OSD's leftover volumes are wiped.
	Zapped bool `json:"zapped,omitempty"`
	// Drained is set once an OSD on PVCs is stopped and safe to destroy.
	Drained bool `json:"drained,omitempty"`
	// Encrypt is true if a migration encrypts an OSD that was not encrypted.
	Encrypt bool `json:"encrypt,omitempty"`
	// UUID of the old OSD. It identifies the replacement: an OSD with a different uuid is not
	// destroyed.
	UUID string `json:"uuid"`
	// Record describes the OSD's disks as reported by the node.
	Record wire.OSD `json:"record"`
	// Node is the Kubernetes node, Host its hostname label.
	Node string `json:"node"`
	Host string `json:"host"`
	// Accepted is when the request passed validation.
	Accepted time.Time `json:"acceptedAt"`
	Before   Before    `json:"before"`
	// Set lists the OSDs that are replaced together; nil if the OSD is replaced alone. It is
	// written once, before any change.
	Set *Set `json:"set,omitempty"`
	// Drain is the OSD's usage when it was marked out; nil until then.
	Drain *Drain `json:"drain,omitempty"`
	// InPlace is set from the decision not to drain the OSD until it is destroyed. See inplace.go.
	InPlace bool `json:"inPlace,omitempty"`
	// Dead is when the OSD began to fail. It is saved at the stop if the failure has lasted long enough for the OSD to count
	// as dead, because the stop removes the pod that shows the failure.
	Dead *time.Time `json:"deadSince,omitempty"`
	// Consented is when the time limit of the consent to one copy fewer began. It is set when the consent is first seen, and
	// reset when the OSD is stopped. It is nil without that consent.
	Consented *time.Time `json:"consentedAt,omitempty"`
	// LastBoot is the OSD map epoch in which an OSD that was replaced in place last started. Ceph keeps it for the id until
	// the new OSD starts.
	LastBoot int `json:"lastBoot,omitempty"`
	// Disks lists the node's disks from when the swap was asked for, in the format of
	// wire.Pending.Before; nil until then. It distinguishes existing spares from the new disk.
	Disks []string `json:"disks,omitempty"`
	// DiskSize is the size in bytes of the disk to pull, or 0 if unreported. Record only has
	// volume sizes.
	DiskSize uint64 `json:"diskSize,omitempty"`
	// Attempt is the latest attempt to prepare a new disk, or nil. If the disk is known before the destroy, the attempt
	// begins then, with a check of that disk.
	Attempt *Attempt `json:"attempt,omitempty"`
	// SlotLost is set if ceph-volume's rollback has removed the id from the OSD map after a failed attempt. "Slot" means the
	// id here, not a drive bay.
	SlotLost bool `json:"slotLost,omitempty"`
	// Replaced is the uuid of the new OSD. It is set at handover, after which the replacement
	// waits for the OSD to come up.
	Replaced string `json:"replaced,omitempty"`
	// Trial is the CRUSH weight that a new OSD on a smaller disk has had for a while, or nil. See weight.go.
	Trial *WeightTrial `json:"weightTrial,omitempty"`
}

// Before is the OSD's state before the replacement.
type Before struct {
	// In is also set if the OSD was out at first, and came back in before it was drained.
	In bool `json:"in"`
	// Reweight is the override weight, 0 to 1.
	Reweight    float64           `json:"reweight"`
	CrushWeight float64           `json:"crushWeight"`
	Class       string            `json:"class,omitempty"`
	Location    map[string]string `json:"location,omitempty"`
	Replicas    int32             `json:"replicas"`
	// Bytes is the OSD's size according to Ceph; 0 if unknown.
	Bytes int64 `json:"bytes,omitempty"`
}

// Drain records the start of a drain.
type Drain struct {
	// Since is when the drain began. It is zero once the drain has been taken back, which means that it was ended for lack
	// of room and the OSD has been marked in again.
	Since time.Time `json:"since,omitzero"`
	// PGs and Bytes that were on the OSD.
	PGs   int   `json:"pgs"`
	Bytes int64 `json:"bytes"`
	// NoRoom is why the drain was ended early, or "". It is saved because the capacity estimate did not foresee the problem,
	// and would let the drain start again.
	NoRoom string `json:"noRoom,omitempty"`
	// OSDsUp is how many OSDs of the cluster were up when NoRoom was set.
	OSDsUp int `json:"osdsUp,omitempty"`
}

// takenBack reports whether the drain was ended early and the OSD has been in again since. d may be nil.
func (d *Drain) takenBack() bool { return d != nil && d.NoRoom != "" && d.Since.IsZero() }

// Attempt is one attempt to prepare a new disk for the OSD.
type Attempt struct {
	Number int    `json:"number"`
	Device string `json:"device"`
	Serial string `json:"serial,omitempty"`
	// Size is the disk's size in bytes, or 0 if it is unknown.
	Size uint64 `json:"size,omitempty"`
	// MetadataDevice and MetadataSerial are as in wire.Match.
	MetadataDevice string `json:"metadataDevice,omitempty"`
	MetadataSerial string `json:"metadataSerial,omitempty"`
	// Set lists the old uuids of all OSDs that share this disk; empty if the OSD gets the whole
	// disk.
	Set []string `json:"set,omitempty"`
	// Failed is the failure message; empty if no failure is known.
	Failed string `json:"failed,omitempty"`
	// Final is true if the attempt is not retried automatically. It is a copy of State.FailureIsFinal, because the node's
	// report can be overwritten.
	Final bool `json:"final,omitempty"`
	// Incomplete is the uuid of an OSD that this attempt created and the node reported as
	// incomplete. Finding it in a device scan does not make it usable.
	Incomplete string `json:"incomplete,omitempty"`
	// Claimed is the uuid that this attempt gave the id in the OSD map before it failed. It shows that this uuid does not
	// belong to somebody else's OSD.
	Claimed string `json:"claimed,omitempty"`
	// Verified is the uuid of the new OSD once the node has verified it. It is saved only when the
	// OSD must wait for siblings, whose reports may overwrite its own.
	Verified string `json:"verified,omitempty"`
}

// Encode returns the JSON annotation value.
func (saved SavedState) Encode() string {
	encoded, err := json.Marshal(saved)
	if err != nil {
		// Only a non-finite weight could fail, and weights come from Ceph's JSON, which cannot
		// contain one.
		panic("encoding the saved replacement state: " + err.Error())
	}
	return string(encoded)
}

// ParseSavedState parses the annotation value; it returns nil for "". A value that is malformed or
// does not identify the OSD is an error, never "no state".
func ParseSavedState(value string, id int) (*SavedState, error) {
	if value == "" {
		return nil, nil
	}

	var saved SavedState
	if err := json.Unmarshal([]byte(value), &saved); err != nil {
		return nil, fmt.Errorf("reading the saved replacement state: %w", err)
	}

	// The state decides which OSD is destroyed. It is not trusted if it was copied from another Deployment, or if it names
	// an operation that this release does not know.
	ownState := saved.UUID != "" && saved.Record.UUID == saved.UUID && saved.Record.ID == id && saved.Node != ""
	if !ownState {
		return nil, fmt.Errorf("reading the saved replacement state: it does not belong to osd.%d", id)
	}
	if saved.Operation.Noun() == "" {
		return nil, fmt.Errorf("reading the saved replacement state: unknown operation %q", saved.Operation)
	}
	if saved.Set != nil && !saved.Set.Has(id, saved.UUID) {
		return nil, fmt.Errorf("reading the saved replacement state: osd.%d is not in its own set", id)
	}

	return &saved, nil
}

// ReadableState returns the saved state on the Deployment of OSD id, and false if it is missing or cannot be parsed. Only the
// planner reports the latter.
func ReadableState(deployment *appsv1.Deployment, id int) (*SavedState, bool) {
	saved, _ := ParseSavedState(deployment.Annotations[names.ReplacementStateAnnotation], id)
	return saved, saved != nil
}

// IsRawUnencrypted reports whether the new OSD is on a single disk without LVM, encryption or a metadata device.
// castellan-node creates such OSDs itself, with a uuid that identifies the OSD they replace.
func (saved SavedState) IsRawUnencrypted() bool {
	record := saved.Record
	return record.Mode == "raw" && !record.Encrypted && !saved.Encrypt && record.DB == nil && record.WAL == nil
}

// OnSameDisk reports whether the OSD is recreated on its own disk, given the annotations of its Deployment. The user can
// choose between that and a swap at any time, unless the OSDs of a device are already being replaced together.
func (saved SavedState) OnSameDisk(annotations map[string]string) bool {
	if saved.Record.Volumes != nil || saved.Set != nil {
		return false
	}
	rebuildRequested := saved.Operation == spec.Replace && spec.OnSameDisk(annotations)
	return saved.Operation == spec.Migrate || rebuildRequested
}

// NeedsCloseJob reports whether the OSD's dm-crypt mappings outlast its pod. Those of PVCs do not.
func (saved SavedState) NeedsCloseJob() bool {
	return saved.Record.Encrypted && saved.Record.Volumes == nil
}

// ReplacesMetadataDevice reports whether the disk to pull is the OSD's metadata device, and its data disk stays.
func (saved SavedState) ReplacesMetadataDevice() bool {
	return saved.Set != nil && saved.Set.Kind == OnMetadata
}

// PartToPull returns the part on the disk being replaced: the data, or the database in a metadata device
// replacement.
func (saved SavedState) PartToPull() wire.Part {
	if !saved.ReplacesMetadataDevice() {
		return saved.Record.Data
	}
	return *cmp.Or(saved.Record.DB, saved.Record.WAL, &wire.Part{})
}

// OldDisk returns the identity of the disk to pull, for matching on the node.
func (saved SavedState) OldDisk() wire.Disk {
	part := saved.PartToPull()
	old := part.Location()
	old.Size = part.Size
	old.Rotational = part.Rotational

	unidentifiedLV := part.LV != "" && !old.Identified()
	switch {
	case saved.DiskSize > 0:
		old.Size = saved.DiskSize
	case saved.Set != nil || unidentifiedLV:
		// The recorded size is that of a volume. Do not compare it, or the wiped old disk would
		// look like a different one.
		old.Size = 0
	}

	return old
}

// Pending returns the description that the node needs to match a new disk. namedDisk is the disk that the user has
// chosen, or "".
func (saved SavedState) Pending(namedDisk string) wire.Pending {
	pending := wire.Pending{
		OSD: saved.Record.ID, UUID: saved.UUID, Old: saved.OldDisk(), Class: saved.Before.Class, With: namedDisk,
		DBLV: saved.Record.DB != nil || saved.Record.WAL != nil, Before: saved.Disks, Neighbors: saved.Record.Neighbors,
	}

	// When only the metadata device is replaced, the data disk has to stay reserved for the OSD. When the data disk is
	// replaced, the node needs to know the metadata device in case that was swapped too.
	if saved.ReplacesMetadataDevice() {
		pending.Metadata = true
		pending.Keep = saved.Record.Data.Location()
	} else if part := saved.Record.MetadataPart(); part != nil {
		pending.MetadataDisk = part.Location()
		pending.MetadataBytes = saved.MetadataBytes()
	}

	return pending
}

// LVs returns the OSD's logical volumes, data first.
func (saved SavedState) LVs() []wire.LV {
	return LVsOf(&saved.Record.Data, saved.Record.DB, saved.Record.WAL)
}

// LVsOf returns the logical volumes of those parts that exist and are on LVM.
func LVsOf(parts ...*wire.Part) []wire.LV {
	var lvs []wire.LV
	for _, part := range parts {
		if volume := LV(part); volume != nil {
			lvs = append(lvs, *volume)
		}
	}
	return lvs
}

// LeftoverLVs returns the volumes that may remain on the node after the swap: database and WAL,
// plus data if its disk stays or is shared.
func (saved SavedState) LeftoverLVs() []wire.LV {
	if saved.Set == nil {
		return LVsOf(saved.Record.DB, saved.Record.WAL) // The data volume leaves the node with its disk.
	}
	return saved.LVs()
}

// LV returns the logical volume of a part, or nil if the part is not on LVM.
func LV(part *wire.Part) *wire.LV {
	if part == nil || part.LV == "" {
		return nil
	}
	return &wire.LV{VG: part.VG, Name: part.LV, UUID: part.LVUUID, Size: part.Size, Device: cmp.Or(part.ByID, part.ByPath)}
}

// DataDevice returns the path of the new OSD's data disk: the old one in a metadata device
// replacement, otherwise the claimed one ("" if none yet).
func (saved SavedState) DataDevice() string {
	if saved.ReplacesMetadataDevice() {
		return saved.OwnDisk()
	}
	if saved.Attempt == nil {
		return ""
	}
	return saved.Attempt.Device
}

// OwnDisk returns the most stable path of the old OSD's data disk.
func (saved SavedState) OwnDisk() string {
	data := saved.Record.Data
	if link := cmp.Or(data.ByID, data.ByPath); link != "" {
		return link
	}
	if data.Disk != "" {
		return "/dev/" + data.Disk
	}
	return data.Path
}

// DescribeDisk describes the disk to pull for messages: serial, path and slot, if known.
func (saved SavedState) DescribeDisk() string {
	if volumes := saved.Record.Volumes; volumes != nil {
		return "of PVC " + volumes.Data
	}

	// The by-path link is preferred because it tells the user where the disk is. The path of a logical volume does not, so
	// the disk below it is named instead.
	part := saved.PartToPull()
	devicePath := part.Path
	if part.LV != "" && part.Disk != "" {
		devicePath = "/dev/" + part.Disk
	}
	path := cmp.Or(part.ByPath, part.ByID, devicePath)

	var facts []string
	if part.Serial != "" {
		facts = append(facts, "serial "+part.Serial)
	}

	// Without an enclosure, the slot is the name of the by-path link. The path is then left out, because it would repeat the slot.
	slot := Slot(part)
	if path != "/dev/disk/by-path/"+slot {
		facts = append(facts, path)
	}
	if slot != "" {
		facts = append(facts, "slot "+slot)
	}

	text := strings.Join(facts, ", ") + " on node " + saved.Node
	onlyKernelName := part.ByPath+part.ByID+part.Serial == "" && part.Disk != ""
	if onlyKernelName {
		text += " (check this name: after a reboot, another disk may have it)"
	}
	return text
}

// Slot returns the disk's physical location, preferring its enclosure slot.
func Slot(p wire.Part) string { return cmp.Or(device.Place(p.Enclosure, p.Bay), p.Slot) }
