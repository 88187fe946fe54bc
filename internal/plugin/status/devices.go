package status

import (
	"encoding/json"
	"fmt"
	"strings"

	corev1 "k8s.io/api/core/v1"

	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/osd/reports"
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

	// osds are those that the node found on its disks at the end of the scan.
	osds       []reports.Record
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

	// The provisioning controller reports a status that cannot be read.
	var scan struct{ Status string }
	_ = json.Unmarshal([]byte(cm.Data["status"]), &scan)

	return NodeDevices{Node: reports.Node(cm), Devices: devices, osds: osds, scanFailed: scan.Status == "failed"}, nil
}

// MatchDevices corrects the nodes' device reports by what Ceph knows now. A node is scanned rarely, and reports what
// it found before it created OSDs. usage may be empty.
func (v *View) MatchDevices(osdMap cephosd.Map, usage cephosd.Usage) {
	sizes := map[int]uint64{}
	for _, n := range usage.Nodes {
		sizes[n.ID] = uint64(max(n.KB, 0)) << 10
	}

	for _, node := range v.Nodes {
		for i, d := range node.Devices {
			if used(d) {
				node.Devices[i] = node.matchDevice(d, osdMap, sizes)
			}
		}
	}
}

func (n NodeDevices) matchDevice(d wire.Device, osdMap cephosd.Map, sizes map[int]uint64) wire.Device {
	var current, former []string
	for _, r := range n.osds {
		holdsData := isOn(&r.Data, d)
		if !holdsData && !isOn(r.DB, d) && !isOn(r.WAL, d) {
			continue
		}
		name := fmt.Sprintf("osd.%d", r.ID)
		if !holdsData {
			name = "the metadata of " + name
		}

		// An ID can go to another disk, so only the UUID proves that this is still Ceph's OSD.
		entry, exists := osdMap.Find(r.ID)
		switch {
		case !exists:
			former = append(former, name+" (purged)")
		case entry.Destroyed():
			former = append(former, name+" (destroyed)")
		case entry.UUID != r.UUID:
			former = append(former, name+" (now on another disk)")
		default:
			current = append(current, name+" ("+osd.StateOf(entry)+")")

			// An OSD grows with its disk, which causes no scan. Ceph's size includes a separate database.
			if holdsData && r.DB == nil {
				d.Size = max(d.Size, sizes[r.ID])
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
