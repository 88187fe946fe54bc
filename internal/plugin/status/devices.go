package status

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/node/device"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/osd/reports"
	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/plugin/display"
	"github.com/castellan-storage/castellan/internal/plugin/osd"
)

// These reasons replace those of a node's scan once Ceph contradicts the scan. No node reports them.
const (
	formerOSD     wire.DeviceReason = "FormerOSD"
	prepareFailed wire.DeviceReason = "PrepareFailed"
)

// NodeDevices lists the disks that a node has reported.
type NodeDevices struct {
	Node    string        `json:"node"`
	Devices []wire.Device `json:"devices"`

	// osds are the OSDs that the node found on its disks at the end of the scan.
	osds []reports.Record
	// scanFailed means that the node's prepare Job has failed.
	scanFailed bool
}

// readNodeDevices parses a node's status ConfigMap.
func readNodeDevices(cm *corev1.ConfigMap) (NodeDevices, error) {
	devices, err := reports.Devices(cm)
	if err != nil {
		return NodeDevices{}, err
	}
	osds, err := reports.Records(cm)
	if err != nil {
		return NodeDevices{}, err
	}

	// An error is ignored here, because the provisioning controller reports a status that cannot be read.
	var scan struct{ Status string }
	_ = json.Unmarshal([]byte(cm.Data["status"]), &scan)

	return NodeDevices{Node: reports.Node(cm), Devices: devices, osds: osds, scanFailed: scan.Status == "failed"}, nil
}

// MatchDevices corrects the nodes' device reports by what Ceph knows now. A report can be out of date: a node is scanned
// rarely, and lists a disk as blank even if it has created an OSD on it afterwards. usage may be empty.
func (v *View) MatchDevices(osdMap cephosd.Map, usage cephosd.Usage) {
	sizes := map[int]uint64{}
	for _, n := range usage.Nodes {
		sizes[n.ID] = uint64(max(n.KB, 0)) << 10 // KiB to bytes
	}

	for _, node := range v.Nodes {
		for i, d := range node.Devices {
			if used(d) {
				node.Devices[i] = node.matchDevice(d, osdMap, sizes)
			}
		}
	}
}

// matchDevice returns the device with the OSDs that it holds now or, if Ceph no longer has those, that it held at the last
// scan. sizes has the OSDs' sizes in bytes, by ID.
func (n NodeDevices) matchDevice(d wire.Device, osdMap cephosd.Map, sizes map[int]uint64) wire.Device {
	var current, former []string
	for _, record := range n.osds {
		holdsData := isOn(&record.Data, d)
		if !holdsData && !isOn(record.DB, d) && !isOn(record.WAL, d) {
			continue
		}

		name := fmt.Sprintf("osd.%d", record.ID)
		if !holdsData {
			name = "the metadata of " + name
		}

		// An ID can go to another disk, so only the UUID proves that this is still Ceph's OSD.
		entry, exists := osdMap.Find(record.ID)
		switch {
		case !exists:
			former = append(former, name+" (purged)")
		case entry.Destroyed():
			former = append(former, name+" (destroyed)")
		case entry.UUID != record.UUID:
			former = append(former, name+" (now on another disk)")
		default:
			current = append(current, name+" ("+osd.StateOf(entry)+")")

			// If a disk grows, its OSD grows too, but the node is not scanned again. So Ceph's size is newer, unless it
			// includes a separate database device.
			if holdsData && record.DB == nil {
				d.Size = max(d.Size, sizes[record.ID])
			}
		}
	}

	switch {
	case len(current) > 0:
		d.Reason = wire.InUse
		d.Message = "it holds " + strings.Join(current, ", ")
	case len(former) > 0:
		d.Reason = formerOSD
		d.Message = "at the last scan it held " + strings.Join(former, ", ")
	case d.Use && n.scanFailed:
		d.Reason = prepareFailed
		d.Message = "it was selected, but the node's prepare Job has failed"
	default:
		return d
	}

	d.Use = false
	return d
}

// isOn reports whether a part of an OSD, which may be nil, is on a device or on a logical volume of the device.
func isOn(part *wire.Part, d wire.Device) bool {
	return part != nil && (d.Path == part.Path || d.Path == "/dev/"+part.Disk)
}

// used reports whether a device is part of an OSD, or is about to be. The field Use is set only for a disk that the last scan
// found blank.
func used(d wire.Device) bool {
	return d.Use || d.Reason == wire.InUse || d.Reason == wire.MetadataOnly
}

// skipped reports whether the spec selects a device that has not become an OSD. It is false for the devices that nobody
// expects to become one, such as the system's disk, its partitions and unbound loop devices.
func skipped(d wire.Device) bool {
	isEmpty := d.Size == 0 && d.Reason != wire.NoSuchDevice && d.Reason != wire.DuplicateEntry
	isStrayPartition := d.Type == device.Partition && !d.Named
	neverUsed := []wire.DeviceReason{
		wire.UnsupportedDeviceType, wire.NoDeviceNode, wire.NotADisk, wire.ReadOnly, wire.Mounted, wire.HasHolders, wire.TooSmall,
		wire.NotSelected, wire.NotSelectedByName,
	}
	return !used(d) && !isEmpty && !isStrayPartition && !slices.Contains(neverUsed, d.Reason)
}

// describeDisks counts the disks that are in use, and those that could be. It returns "" if no node has reported any.
func describeDisks(nodes []NodeDevices) string {
	if len(nodes) == 0 {
		return ""
	}

	var inUse, notUsed, spare int
	for _, n := range nodes {
		for _, d := range n.Devices {
			switch {
			case used(d):
				inUse++
			case skipped(d):
				notUsed++
			case d.Spare():
				spare++
			}
		}
	}

	text := fmt.Sprintf("%d in use", inUse)
	if notUsed > 0 {
		text += fmt.Sprintf(", %d selected but not used", notUsed)
	}
	if spare > 0 {
		text += fmt.Sprintf(", %d blank but not selected", spare)
	}
	if notUsed+spare > 0 {
		text += " (--devices lists them)"
	}
	return text
}

func deviceRows(nodes []NodeDevices) (rows []display.Row) {
	for _, n := range nodes {
		for _, d := range n.Devices {
			isUsed := "no"
			if used(d) {
				isUsed = "yes"
			}
			rows = append(rows, display.Row{Cells: []string{n.Node, d.Path, plugin.Size(d.Size), plugin.Dash(string(d.Type)), isUsed, string(d.Reason), d.Message}})
		}
	}
	return rows
}
