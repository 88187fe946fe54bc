// Package pg provides the commands for placement groups. The mgr serves them from OSD reports, so
// results are seconds old and may omit PGs not yet reported. Callers interpret the results;
// HEALTH_OK does not imply active PGs.
package pg

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/castellan-storage/castellan/internal/ceph"
)

// Client sends PG commands through a Commander.
type Client struct{ c ceph.Commander }

// New returns a stateless Client.
func New(c ceph.Commander) Client { return Client{c} }

// PG is one placement group.
type PG struct {
	ID string `json:"pgid"`
	// State is a list of flags joined by plus signs, e.g. "active+clean+remapped".
	State string `json:"state"`
	// Up is where CRUSH wants the PG, Acting where it is served from.
	Up            []int `json:"up"`
	Acting        []int `json:"acting"`
	ActingPrimary int   `json:"acting_primary"`
	// ReportedEpoch is the OSD map epoch of its last report. Dump sets neither ReportedEpoch nor Objects.
	ReportedEpoch int     `json:"reported_epoch"`
	Objects       Objects `json:"stat_sum"`
}

// Objects counts the objects of a PG.
type Objects struct {
	// Bytes is their size, without replication.
	Bytes int64 `json:"num_bytes"`
	// Unfound objects are known to exist, but no OSD that is up has their latest version.
	Unfound int64 `json:"num_objects_unfound"`
}

// NoOSD stands in the acting set of an erasure-coded PG for a shard that no OSD serves (CRUSH_ITEM_NONE).
const NoOSD = 1<<31 - 1

// Pool returns the ID of the PG's pool, or -1 if the PG's ID is malformed.
func (p PG) Pool() int {
	pool, _, _ := strings.Cut(p.ID, ".")
	id, err := strconv.Atoi(pool)
	if err != nil {
		return -1
	}
	return id
}

// Has reports whether a flag is in the PG's state.
func (p PG) Has(word string) bool { return HasState(p.State, word) }

// HasState reports whether a flag is in a state joined by plus signs.
func HasState(state, word string) bool {
	return slices.Contains(strings.Split(state, "+"), word)
}

// Clean reports whether a PG of that state has all its copies: active and clean,
// wherever they are, and reported by an OSD that is alive.
func Clean(state string) bool {
	return HasState(state, "active") && HasState(state, "clean") && !HasState(state, "stale")
}

// Redundant reports whether a PG of that state is active and every object has all its copies. Unlike
// Clean, it accepts a backfill that only moves them.
func Redundant(state string) bool {
	return HasState(state, "active") && !slices.ContainsFunc(lackingCopyFlags, func(word string) bool { return HasState(state, word) })
}

// lackingCopyFlags are the flags with which even an active PG may lack a copy. inactiveFlags are those of PGs that are not active.
var (
	lackingCopyFlags = []string{"degraded", "undersized", "stale", "recovering", "recovery_wait", "recovery_toofull", "recovery_unfound", "backfill_unfound"}
	inactiveFlags    = []string{"creating", "peering", "activating", "peered", "premerge", "down", "incomplete"}
)

// AwaitsRecovery reports whether a PG of that state serves no I/O until a recovery has made more copies.
func AwaitsRecovery(state string) bool {
	recovery := []string{"backfill_wait", "backfilling", "recovery_wait", "recovering"}
	return HasState(state, "peered") && slices.ContainsFunc(recovery, func(word string) bool { return HasState(state, word) })
}

// Count is how many PGs are in one state.
type Count struct {
	Name string `json:"name"`
	Num  int    `json:"num"`
}

// Stat is the summary of `pg stat`; sizes in bytes.
type Stat struct {
	ByState          []Count `json:"num_pg_by_state"`
	NumPGs           int     `json:"num_pgs"`
	TotalBytes       int64   `json:"total_bytes"`
	DegradedObjects  int64   `json:"degraded_objects"`
	DegradedTotal    int64   `json:"degraded_total"`
	MisplacedObjects int64   `json:"misplaced_objects"`
	MisplacedTotal   int64   `json:"misplaced_total"`
	UnfoundObjects   int64   `json:"unfound_objects"`
}

// AllClean reports whether there are PGs and every one is Clean.
func (s Stat) AllClean() bool { return s.NumPGs > 0 && s.Except(Clean) == "" }

// Except lists the states that good rejects, or returns "". It omits the counts, which change constantly.
// PGs that no OSD has reported are "unknown".
func (s Stat) Except(good func(state string) bool) string {
	var bad []string
	unreported := s.NumPGs
	for _, c := range s.ByState {
		unreported -= c.Num
		if !good(c.Name) {
			bad = append(bad, c.Name)
		}
	}
	if unreported != 0 {
		bad = append(bad, "unknown")
	}

	slices.Sort(bad)
	return strings.Join(slices.Compact(bad), ", ")
}

// LacksData reports whether objects are unfound, or PGs wait for an OSD that may have their latest writes.
func (s Stat) LacksData() bool {
	flags := []string{"down", "incomplete", "recovery_unfound", "backfill_unfound"}
	lacksData := func(count Count) bool {
		return slices.ContainsFunc(flags, func(word string) bool { return HasState(count.Name, word) })
	}
	return s.UnfoundObjects > 0 || slices.ContainsFunc(s.ByState, lacksData)
}

// errNotReady: the mgr has just started and has not heard of all PGs.
var errNotReady = errors.New("the mgr has no PG statistics yet")

// report is the mgr's reply about PGs. Each command fills in one of the fields after Ready.
type report struct {
	Ready   bool `json:"pg_ready"`
	Summary Stat `json:"pg_summary"`
	PGs     []PG `json:"pg_stats"`
	Stuck   []PG `json:"stuck_pg_stats"`
}

// readReport fails unless the mgr has heard of all PGs.
func (c Client) readReport(ctx context.Context, cmd ceph.Command) (report, error) {
	reply, err := ceph.MgrJSON[report](ctx, c.c, cmd)
	if err != nil {
		return report{}, err
	}
	if !reply.Ready {
		return report{}, &ceph.DecodeError{Prefix: cmd.Prefix, Err: errNotReady}
	}
	return reply, nil
}

// Stat reads the PG summary. If the mgr is not ready it returns a *ceph.DecodeError, never EAGAIN.
func (c Client) Stat(ctx context.Context) (Stat, error) {
	reply, err := c.readReport(ctx, ceph.Query("pg stat"))
	return reply.Summary, err
}

// WhyStale returns why the statistics prove nothing about where data is, or "". A PG is stale if all of its OSDs are down.
// The mgr then keeps its last state, and counts a stale PG that was clean as clean.
func (c Client) WhyStale(ctx context.Context) string {
	stat, err := c.Stat(ctx)
	if err != nil {
		return "cannot read the state of the PGs: " + err.Error()
	}
	if slices.ContainsFunc(stat.ByState, func(count Count) bool { return HasState(count.Name, "stale") }) {
		return "some PGs are stale, so Ceph does not know where their data is; start the OSDs that are down, or see kubectl castellan health"
	}
	return ""
}

// Dump reads the state and placement of every PG. If the mgr is not ready it returns a
// *ceph.DecodeError.
func (c Client) Dump(ctx context.Context) ([]PG, error) {
	return c.list(ctx, ceph.Query("pg dump", "dumpcontents", []string{"pgs_brief"}))
}

// Unclean is Dump for the PGs that are not Clean, which is a much smaller reply in a large cluster.
func (c Client) Unclean(ctx context.Context) ([]PG, error) {
	// With the threshold 0, a PG is stuck as soon as it has left a state.
	return c.list(ctx, ceph.Query("pg dump_stuck", "stuckops", []string{"inactive", "unclean", "stale"}, "threshold", 0))
}

// NotRedundant reads the PGs that are not Redundant, with all fields, and how many PGs the mgr knows in all. The reply has
// about 2 KiB for each PG that it lists. It fails if the PGs change so that the list may be incomplete.
func (c Client) NotRedundant(ctx context.Context) (pgs []PG, total int, err error) {
	pgs, err = c.list(ctx, ceph.Query("pg ls", "states", slices.Concat(lackingCopyFlags, inactiveFlags)))
	if err != nil {
		return nil, 0, err
	}

	// The summary is read second, so that it counts every PG that has failed in the meantime.
	stat, err := c.Stat(ctx)
	if err != nil {
		return nil, 0, err
	}
	// The list must have at least as many PGs as the summary counts as not redundant.
	expected := 0
	for _, count := range stat.ByState {
		total += count.Num
		if !Redundant(count.Name) {
			expected += count.Num
		}
	}

	// An unknown PG has no flag at all, so Ceph finds it only if nothing else is asked for.
	if slices.ContainsFunc(stat.ByState, func(count Count) bool { return count.Name == "unknown" }) {
		unknown, err := c.list(ctx, ceph.Query("pg ls", "states", []string{"unknown"}))
		if err != nil {
			return nil, 0, err
		}
		pgs = append(pgs, unknown...)
	}

	if len(pgs) < expected {
		return nil, 0, fmt.Errorf("the mgr does not list all PGs that are %s", stat.Except(Redundant))
	}
	return pgs, total, nil
}

// Remapped reads the PGs that are not yet where CRUSH puts them, with all fields.
func (c Client) Remapped(ctx context.Context) ([]PG, error) {
	return c.list(ctx, ceph.Query("pg ls", "states", []string{"remapped"}))
}

func (c Client) list(ctx context.Context, cmd ceph.Command) ([]PG, error) {
	reply, err := c.readReport(ctx, cmd)
	return append(reply.PGs, reply.Stuck...), err
}

// OnOSD reads the PGs that have the OSD in their up or acting set. EAGAIN: it
// does not exist or is not up.
func (c Client) OnOSD(ctx context.Context, id int) ([]PG, error) {
	r, err := ceph.MgrJSON[struct {
		PGs []PG `json:"pg_stats"`
	}](ctx, c.c, ceph.Query("pg ls-by-osd", "osd", id))
	return r.PGs, err
}
