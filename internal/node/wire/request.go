// Package wire defines what the operator and castellan-node exchange about OSDs: requests, as JSON in
// the pod's environment, and reports, in the node's status ConfigMap. It also has the facts of a Ceph
// image and the messages of a mon store repair. Reports and records outlive a release, so
// testdata/wire.json pins every field name.
//
// A request must never hold a secret; keys are mounted as files.
package wire

import (
	"encoding/json"
	"fmt"
	"strings"
)

// Env is the environment variable that carries a request.
const Env = "CASTELLAN_REQUEST"

// Provision asks a node to create OSDs on the selected devices and report all its OSDs.
type Provision struct {
	Namespace string `json:"namespace"`
	// Node is the Kubernetes node's name, and ConfigMap names the status ConfigMap that receives the report.
	Node      string            `json:"node"`
	ConfigMap string            `json:"configMap"`
	Labels    map[string]string `json:"labels,omitempty"`
	FSID      string            `json:"fsid"`
	MonHost   string            `json:"monHost"`
	Selection Selection         `json:"selection"`
	AllowLoop bool              `json:"allowLoop,omitempty"`
	// Wipe lists the fsids of clusters that no longer exist. Their selected disks are wiped first.
	Wipe []string `json:"wipe,omitempty"`
	// Reserved maps the path of each device that is kept for a pending replacement to the OSDs that it is kept for.
	Reserved map[string]string `json:"reserved,omitempty"`
	// Pending are OSDs of this node that wait for another disk.
	Pending []Pending `json:"pending,omitempty"`
	// Occupants are the node's other OSDs.
	Occupants []Occupant `json:"occupants,omitempty"`
	// Volumes are the PersistentVolumes that may be block devices of this node.
	Volumes []PersistentVolume `json:"volumes,omitempty"`
	// Adopted is set for a node that the cluster had when it was adopted.
	Adopted *Adopted `json:"adopted,omitempty"`
}

// PersistentVolume holds what Kubernetes knows about the device of a volume.
type PersistentVolume struct {
	Name string `json:"name"`
	// Path is the device, or a link to it, as the prepare pod sees it. It may be empty.
	Path string `json:"path,omitempty"`
	// IDs are the storage system's names for the volume, which show in the device's serial number or links.
	IDs []string `json:"ids,omitempty"`
}

// Selection is the spec's choice of devices for a node. It is choice.Selection with the patterns as text.
type Selection struct {
	UseAll     bool    `json:"useAll,omitempty"`
	Filter     string  `json:"filter,omitempty"`
	PathFilter string  `json:"pathFilter,omitempty"`
	Named      []Named `json:"named,omitempty"`
	Config     Config  `json:"config,omitzero"`
	// Doubt says why the spec may not mean what it selects. No further device is then used, except to replace an OSD.
	Doubt string `json:"doubt,omitempty"`
}

// Named is a device that the spec names.
type Named struct {
	Ref    string `json:"ref"`
	Config Config `json:"config,omitzero"`
}

// Config holds the OSD settings for a device. The zero value is a plain raw OSD.
type Config struct {
	DeviceClass     string `json:"DeviceClass"`
	OSDsPerDevice   int    `json:"OSDsPerDevice"` // 0 and 1 are the same
	MetadataDevice  string `json:"MetadataDevice"`
	DatabaseSizeMB  uint64 `json:"DatabaseSizeMB"`      // 0 lets ceph-volume divide the metadata device
	WALSizeMB       uint64 `json:"WALSizeMB,omitempty"` // added to DatabaseSizeMB: the WAL is stored in that volume
	Encrypted       bool   `json:"Encrypted"`
	InitialWeight   string `json:"InitialWeight"`
	PrimaryAffinity string `json:"PrimaryAffinity"`
}

// LVMLockDir holds LVM's lock files, on the host and in pods. Two programs that do not share it can
// rewrite one volume group at the same time.
const LVMLockDir = "/run/lock/lvm"

// Activate asks a node to find an OSD's devices and populate its directory, so that the OSD can start.
type Activate struct {
	ID   int    `json:"id"`
	UUID string `json:"uuid"`
	FSID string `json:"fsid"`
	Mode string `json:"mode"`
	// PVCs is set if the OSD is on the block volumes of the pod.
	PVCs *PVCs `json:"pvcs,omitempty"`
	// Encrypted means that the PVCs open with a key in LUKSKeyDir.
	Encrypted bool `json:"encrypted,omitempty"`
}

// Encode returns the value of Env. The same request gives the same bytes.
func Encode(req any) string {
	encoded, _ := json.Marshal(req) // requests and results are plain data, which always encodes
	return string(encoded)
}

// Decode reads the value of Env into req. Fields it does not know are an error:
// an old node binary must not act on half a request.
func Decode(value string, req any) error {
	if value == "" {
		return fmt.Errorf("reading the request: %s is not set", Env)
	}
	dec := json.NewDecoder(strings.NewReader(value))
	dec.DisallowUnknownFields()
	if err := dec.Decode(req); err != nil {
		return fmt.Errorf("reading the request from %s: %w", Env, err)
	}
	return nil
}

// HeldMarker is a file that exists in an OSD's container while it keeps a flapping OSD down. The
// container is then alive, but not ready.
const HeldMarker = "/tmp/castellan-osd-held"
