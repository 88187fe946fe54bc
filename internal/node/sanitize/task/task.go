// Package task defines the host cleanup request and report, shared by the operator and
// castellan-node.
//
// It holds no secrets and no logic other than formatting.
package task

import (
	"fmt"
	"slices"
	"strings"

	"github.com/castellan-storage/castellan/internal/node/wire"
)

// Methods and sources, as spec.cleanupPolicy.sanitizeDisks names them.
const (
	Quick    = "quick"
	Complete = "complete"
	Zero     = "zero"
	Random   = "random"
)

// Request asks a host to remove one cluster's data. The host verifies the owner of each store and
// disk.
type Request struct {
	// FSID identifies the cluster. Nothing that carries another fsid is touched.
	FSID string `json:"fsid"`
	// Namespace is the CephCluster's namespace, which is also the name of its directory below DataDir.
	Namespace string `json:"namespace"`
	// DataDir is dataDirHostPath as the user wrote it, for messages.
	DataDir string `json:"dataDir"`
	// Mons and OSDs are the daemons expected on the host. Anything else with this fsid is also
	// cleaned.
	Mons []string `json:"mons,omitempty"`
	OSDs []OSD    `json:"osds,omitempty"`
	// PVCs, if set, are attached to the pod and are cleaned instead of the host's disks.
	PVCs *wire.PVCs `json:"pvcs,omitempty"`
	// Method is Quick or Complete, Source is Zero or Random.
	Method string `json:"method"`
	Source string `json:"source"`
	// Iterations is how often data is overwritten, at least 1.
	Iterations int `json:"iterations"`
}

// OSD is an OSD that is expected on the host.
type OSD struct {
	// ID is the OSD's number. It is used only in messages: a disk is matched by UUID.
	ID   int    `json:"id"`
	UUID string `json:"uuid"`
}

// Outcome is what the cleanup did with one Item.
type Outcome string

// Cleaned and Absent are successes. Left means that the item has another owner and was kept.
// Failed needs a retry or manual action.
const (
	Cleaned Outcome = "cleaned"
	Absent  Outcome = "absent"
	Left    Outcome = "left"
	Failed  Outcome = "failed"
)

// Item is one store, disk or directory.
type Item struct {
	// What names the item: "osd.3", "mon.a", "directory".
	What string `json:"what"`
	// Where is the item's device, or its path on the host.
	Where   string  `json:"where,omitempty"`
	Outcome Outcome `json:"outcome"`
	Message string  `json:"message,omitempty"`
}

// String returns the item in one line.
func (i Item) String() string {
	line := i.What
	if i.Where != "" {
		line += " on " + i.Where
	}
	line += ": " + string(i.Outcome)
	if i.Message != "" {
		line += ", " + i.Message
	}
	return line
}

// Report is the result of a Request.
type Report struct {
	Items []Item `json:"items"`
}

// Failures returns the items that need another try or the user.
func (r Report) Failures() []Item {
	var failures []Item
	for _, item := range r.Items {
		if item.Outcome == Failed {
			failures = append(failures, item)
		}
	}
	return failures
}

// Summary returns the report as one line of at most limit bytes, failures first. The items that do not fit are only
// counted.
func (r Report) Summary(limit int) string {
	items := slices.Clone(r.Items)
	rank := map[Outcome]int{Failed: 0, Left: 1, Absent: 2, Cleaned: 3}
	slices.SortStableFunc(items, func(a, b Item) int { return rank[a.Outcome] - rank[b.Outcome] })
	if len(items) == 0 {
		return "nothing of the cluster was found"
	}

	var summary strings.Builder
	for listed, item := range items {
		line := item.String()
		if listed > 0 {
			line = "; " + line
		}

		// Each item must leave room for the count of those that do not fit.
		more := fmt.Sprintf("; and %d more", len(items)-listed)
		if summary.Len()+len(line)+len(more) > limit {
			// Not even the first item fits, so it is cut off.
			if summary.Len() == 0 {
				return strings.ToValidUTF8(line[:min(len(line), limit)], "")
			}
			summary.WriteString(more)
			break
		}
		summary.WriteString(line)
	}
	return summary.String()
}
