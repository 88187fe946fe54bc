package remote

import (
	"context"
	"encoding/json"

	"github.com/castellan-storage/castellan/internal/daemons/rollout"
)

// Preview is what the operator would do after an edit. It holds no secrets.
type Preview struct {
	Upgrades  []Upgrade  `json:"upgrades,omitempty"`
	Restarts  []Restart  `json:"restarts,omitempty"`
	Disks     []Disk     `json:"disks,omitempty"`
	DataMoves []DataMove `json:"dataMoves,omitempty"`
	// Actions are the changes to Ceph and other steps that are not a plain write of an object.
	Actions []Action `json:"actions,omitempty"`
	// Writes are the other changes in Kubernetes, such as "create Service rook-ceph/x".
	Writes []string `json:"writes,omitempty"`
	// Refused lists invalid specs, and Failed the planners that could not run.
	Refused []string `json:"refused,omitempty"`
	Failed  []string `json:"failed,omitempty"`
	// Warnings are the problems that conditions would report, and Waits what the operator would wait for.
	Warnings []string `json:"warnings,omitempty"`
	Waits    []string `json:"waits,omitempty"`
	// Unforeseen describes the consequences of this edit that are assumed or left out.
	Unforeseen []string `json:"unforeseen,omitempty"`
}

// Upgrade is a change of a cluster's Ceph image that the operator would accept.
type Upgrade struct {
	Cluster string `json:"cluster"`
	// From is the current version. To is what the tag suggests, or "" if it does not tell.
	From string `json:"from"`
	To   string `json:"to,omitempty"`
	// Health is the result of the health check, and NoReturn the point of no return, if there is one.
	Health     string   `json:"health,omitempty"`
	NoReturn   string   `json:"noReturn,omitempty"`
	Afterwards []string `json:"afterwards,omitempty"`
}

// Restart is the rolling restart of one group of daemons. If Kubernetes does the rolling, there are no
// Batches, and Type names the workload.
type Restart struct {
	rollout.Stage
	Batches [][]string `json:"batches,omitempty"`
	// Note is what happens besides the restarts. Obstacle is what would hold them up now.
	Note     string `json:"note,omitempty"`
	Obstacle string `json:"obstacle,omitempty"`
}

// Disk is a device that would be formatted.
type Disk struct {
	Node string `json:"node"`
	// Device is "*" if the node has not been scanned.
	Device string `json:"device"`
	Serial string `json:"serial,omitempty"`
	Bytes  uint64 `json:"bytes,omitempty"`
	Use    string `json:"use"`
}

// DataMove is a change that moves or copies data.
type DataMove struct {
	// Pool is "*" for every pool on the affected OSDs.
	Pool  string `json:"pool"`
	Cause string `json:"cause"`
	// StoredBytes is the pool's size before replication.
	StoredBytes int64 `json:"storedBytes,omitempty"`
}

// Action is one step of a controller.
type Action struct {
	Owner       string `json:"owner"`
	Description string `json:"description"`
	// Command is the Ceph command, if the step is exactly one.
	Command string `json:"command,omitempty"`
	// If is the safety check that must pass first.
	If string `json:"if,omitempty"`
}

// Preview is the operator's end of Client.Preview.
func (s session) Preview(objects []json.RawMessage, result *Preview) (err error) {
	*result, err = s.server.Preview(s.ctx, objects)
	return err
}

// Preview asks what the operator would do if the API server held these complete objects.
func (c *Client) Preview(ctx context.Context, objects []json.RawMessage) (Preview, error) {
	return c.call[Preview](ctx, "Preview", objects)
}
