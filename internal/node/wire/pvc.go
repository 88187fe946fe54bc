package wire

import (
	"iter"

	"github.com/castellan-storage/castellan/internal/node/device"
)

// PVCs names the PersistentVolumeClaims of one OSD. DB and WAL may be empty.
type PVCs struct {
	Data string `json:"data"`
	DB   string `json:"db,omitempty"`
	WAL  string `json:"wal,omitempty"`
}

// All yields the role and name of each PVC. Data is last, which is the order of deletion.
func (p PVCs) All() iter.Seq2[device.Role, string] {
	return func(yield func(device.Role, string) bool) {
		if p.WAL != "" && !yield(device.RoleWAL, p.WAL) {
			return
		}
		if p.DB != "" && !yield(device.RoleDB, p.DB) {
			return
		}
		yield(device.RoleBlock, p.Data)
	}
}

// Volumes describes an OSD of a storageClassDeviceSet as it was created. The operator records it.
type Volumes struct {
	PVCs
	// Set is the name of the storageClassDeviceSet, and Index the OSD's number within it.
	Set      string `json:"set"`
	Index    int    `json:"index"`
	Portable bool   `json:"portable,omitempty"`
	// Host is the hostname label of the node that the OSD is pinned to, "" if it is portable.
	Host string `json:"host,omitempty"`
	// Topology is the lowest topology label of the node that prepared it, as label=value, or "".
	Topology string `json:"topology,omitempty"`
	// Location is the CRUSH location, such as "root=default host=node1 zone=a".
	Location string `json:"location,omitempty"`
}

// PreparePVC asks for an OSD on the block volumes of the pod. Repeating a request has no further
// effect. The result is an OSD, as JSON in the container's termination message.
type PreparePVC struct {
	PVCs PVCs   `json:"pvcs"`
	FSID string `json:"fsid"`
	// UUID is the new OSD's uuid. ID is the id of a destroyed OSD to reuse, or -1 to let Ceph choose one.
	UUID        string `json:"uuid"`
	ID          int    `json:"id"`
	DeviceClass string `json:"deviceClass,omitempty"`
	Encrypted   bool   `json:"encrypted,omitempty"`
	// Adopt accepts any OSD of the cluster that is on the volumes already.
	Adopt bool `json:"adopt,omitempty"`
	// CheckOnly writes nothing, and succeeds if the volumes could take the OSD.
	CheckOnly bool `json:"checkOnly,omitempty"`
	// WipeExcept lists the fsids of the clusters that still exist. If the volumes hold an OSD of any other
	// cluster, it is wiped first. An empty list wipes nothing.
	WipeExcept []string `json:"wipeExcept,omitempty"`
}

// WipeFailed begins the termination message if the wipe of PreparePVC.WipeExcept was refused or has failed.
const WipeFailed = "spec.cleanupPolicy.wipeDevicesFromOtherClusters: "

// Paths in the container that runs PreparePVC.
const (
	// KeyDir has the new OSD's cephx key in KeyFile.
	KeyDir  = "/etc/castellan/osd"
	KeyFile = "key"
	// ReportFile becomes the termination message. The default, /dev/termination-log, is not used because the container mounts
	// the host's /dev.
	ReportFile = "/castellan-report"
)
