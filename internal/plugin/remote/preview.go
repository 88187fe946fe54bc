package remote

import (
	"context"
	"encoding/json"
)

// Preview is what the operator would do after an edit. It holds no secrets.
type Preview struct {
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

// Restart is the rolling restart of one group of daemons.
type Restart struct {
	// Owner is the resource that the daemons belong to.
	Owner string `json:"owner"`
	// Type is a daemon type or, if Kubernetes does the rolling and there are no Batches, a workload.
	Type    string     `json:"type"`
	Batches [][]string `json:"batches,omitempty"`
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

// Preview runs Server.Preview.
func (s session) Preview(objects []json.RawMessage, result *Preview) (err error) {
	*result, err = s.server.Preview(s.ctx, objects)
	return err
}

// Preview asks what the operator would do if the API server held these complete objects.
func (c *Client) Preview(ctx context.Context, objects []json.RawMessage) (Preview, error) {
	return call[Preview](ctx, c, "Preview", objects)
}
