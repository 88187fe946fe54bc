// Package status provides cluster-wide commands: status, health, versions, capacity and crashes.
// Callers decide whether a warning matters.
package status

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/pg"
)

// Client sends status commands through a Commander.
type Client struct{ c ceph.Commander }

// New returns a stateless Client.
func New(c ceph.Commander) Client { return Client{c} }

// The three values of a health status.
const (
	HealthOK   = "HEALTH_OK"
	HealthWarn = "HEALTH_WARN"
	HealthErr  = "HEALTH_ERR"
	// HealthUnknown is not Ceph's. The operator reports it while it cannot read the health.
	HealthUnknown = "HEALTH_UNKNOWN"
)

// Health is the output of `health detail`, and part of Status.
type Health struct {
	Status string           `json:"status"`
	Checks map[string]Check `json:"checks"`
	Mutes  []Mute           `json:"mutes"`
}

// Check is one health check that fired, by its code (OSD_DOWN, ...).
type Check struct {
	Severity string `json:"severity"`
	Summary  struct {
		Message string `json:"message"`
		Count   int64  `json:"count"`
	} `json:"summary"`
	// Detail is only filled in by HealthDetail.
	Detail []struct {
		Message string `json:"message"`
	} `json:"detail,omitempty"`
	Muted bool `json:"muted"`
}

// Mute is a muted health check.
type Mute struct {
	Code   string `json:"code"`
	Sticky bool   `json:"sticky"`
}

// Status is the output of `status`.
type Status struct {
	FSID          string   `json:"fsid"`
	Health        Health   `json:"health"`
	ElectionEpoch int      `json:"election_epoch"`
	Quorum        []int    `json:"quorum"`
	QuorumNames   []string `json:"quorum_names"`
	Monmap        struct {
		Epoch             int    `json:"epoch"`
		MinMonReleaseName string `json:"min_mon_release_name"`
		NumMons           int    `json:"num_mons"`
	} `json:"monmap"`
	OSDMap struct {
		Epoch       int `json:"epoch"`
		NumOSDs     int `json:"num_osds"`
		NumUp       int `json:"num_up_osds"`
		NumIn       int `json:"num_in_osds"`
		NumRemapped int `json:"num_remapped_pgs"`
	} `json:"osdmap"`
	PGMap  PGMap `json:"pgmap"`
	FSMap  FSMap `json:"fsmap"`
	MgrMap struct {
		Available bool              `json:"available"`
		Modules   []string          `json:"modules"`
		Services  map[string]string `json:"services"`
	} `json:"mgrmap"`
	ProgressEvents map[string]struct {
		Message  string  `json:"message"`
		Progress float64 `json:"progress"`
	} `json:"progress_events"`
}

// PGMap sums up PGs and capacity; bytes, per-second rates, ratios 0 to 1.
type PGMap struct {
	ByState          []StateCount `json:"pgs_by_state"`
	NumPGs           int          `json:"num_pgs"`
	NumObjects       int64        `json:"num_objects"`
	BytesUsed        int64        `json:"bytes_used"`
	BytesAvail       int64        `json:"bytes_avail"`
	BytesTotal       int64        `json:"bytes_total"`
	DegradedObjects  int64        `json:"degraded_objects"`
	DegradedTotal    int64        `json:"degraded_total"`
	MisplacedObjects int64        `json:"misplaced_objects"`
	MisplacedTotal   int64        `json:"misplaced_total"`
	MisplacedRatio   float64      `json:"misplaced_ratio"`
	UnfoundObjects   int64        `json:"unfound_objects"`

	DataBytes             int64 `json:"data_bytes"`
	RecoveringBytesPerSec int64 `json:"recovering_bytes_per_sec"`
}

// StateCount is how many PGs are in one state.
type StateCount struct {
	State string `json:"state_name"`
	Count int    `json:"count"`
}

// AllClean reports whether every PG is active and clean, which is true if there are no PGs.
// HEALTH_OK is not sufficient, since Ceph reports it while PGs are still unknown.
func (p PGMap) AllClean() bool {
	_, all := p.Except(pg.Clean)
	return all
}

// Except summarizes the PGs in states that good rejects ("" if none), and reports whether all PGs
// are good. PGs that no OSD has reported yet are not good.
func (p PGMap) Except(good func(state string) bool) (bad string, all bool) {
	var parts []string
	reported := 0
	for _, s := range p.ByState {
		reported += s.Count
		if !good(s.State) {
			parts = append(parts, fmt.Sprintf("%d %s", s.Count, s.State))
		}
	}
	return strings.Join(parts, ", "), len(parts) == 0 && reported == p.NumPGs
}

// FSMap sums up the file systems.
type FSMap struct {
	Epoch   int `json:"epoch"`
	Up      int `json:"up"`
	In      int `json:"in"`
	Max     int `json:"max"`
	Standby int `json:"up:standby"`
}

// Status reads the state of the whole cluster.
func (c Client) Status(ctx context.Context) (Status, error) {
	return ceph.MonJSON[Status](ctx, c.c, ceph.Query("status"))
}

// HealthDetail reads the health checks with their details.
func (c Client) HealthDetail(ctx context.Context) (Health, error) {
	return ceph.MonJSON[Health](ctx, c.c, ceph.Query("health", "detail", "detail"))
}

// Health reads the health checks without their details, and what is muted.
func (c Client) Health(ctx context.Context) (Health, error) {
	return ceph.MonJSON[Health](ctx, c.c, ceph.Query("health"))
}

// MuteCode mutes a health check, including future occurrences, until UnmuteCode.
func MuteCode(code string) ceph.Change {
	return ceph.Change{What: "muting " + code, Command: ceph.Cmd("health mute", "code", code, "sticky", true)}
}

// UnmuteCode unmutes a health check. It is idempotent.
func UnmuteCode(code string) ceph.Change {
	return ceph.Change{What: "unmuting " + code, Command: ceph.Cmd("health unmute", "code", code)}
}

// Versions counts running daemons by type and version line. The type "overall"
// is the sum.
type Versions map[string]map[string]int

// Versions reads which versions run.
func (c Client) Versions(ctx context.Context) (Versions, error) {
	return ceph.MonJSON[Versions](ctx, c.c, ceph.Query("versions"))
}

// Ping checks that the mons answer.
func (c Client) Ping(ctx context.Context) error {
	return ceph.Discard(c.c.Mon(ctx, ceph.Query("fsid")))
}

// DF is the output of `df detail`; sizes in bytes.
type DF struct {
	Stats   Capacity            `json:"stats"`
	ByClass map[string]Capacity `json:"stats_by_class"`
	Pools   []PoolDF            `json:"pools"`
}

// Capacity is raw capacity in bytes.
type Capacity struct {
	Total int64 `json:"total_bytes"`
	Used  int64 `json:"total_used_bytes"`
}

// PoolDF is the usage of one pool.
type PoolDF struct {
	ID    int    `json:"id"`
	Name  string `json:"name"`
	Stats struct {
		// Stored is what users put in, Used what that takes on the disks.
		Stored   int64 `json:"stored"`
		Objects  int64 `json:"objects"`
		Used     int64 `json:"bytes_used"`
		MaxAvail int64 `json:"max_avail"`
	} `json:"stats"`
}

// DF reads the usage of cluster and pools.
func (c Client) DF(ctx context.Context) (DF, error) {
	return ceph.MonJSON[DF](ctx, c.c, ceph.Query("df", "detail", "detail"))
}

// RecentDF is like Client.DF, but the result may be up to ceph.RecentAge old.
func RecentDF(ctx context.Context, r ceph.Recent) (DF, error) {
	return r.MonJSON[DF](ctx, ceph.Query("df", "detail", "detail"))
}

// Diagnostics returns the queries to the mons and to the mgr whose replies describe a cluster in a
// support bundle. The first has the given timeout, so that a lost quorum shows early.
func Diagnostics(timeout time.Duration) (mon, mgr []ceph.Command) {
	q := ceph.Query
	mon = []ceph.Command{
		q("status").WithTimeout(timeout), q("health", "detail", "detail"), q("versions"), q("df", "detail", "detail"), q("quorum_status"),
		q("mon metadata"), q("mgr stat"), q("osd dump"), q("osd tree"), q("osd metadata"), q("osd crush dump"), q("fs dump"), q("config dump"),
	}
	mgr = []ceph.Command{
		q("osd df"), q("pg dump", "dumpcontents", []string{"pgs_brief"}), q("osd pool autoscale-status"), q("crash ls-new"), q("service status"),
	}
	return mon, mgr
}
