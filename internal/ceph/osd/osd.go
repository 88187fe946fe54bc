// Package osd provides the commands for OSDs: the OSD map and tree, safety checks for stopping and
// destroying, and state changes. CRUSH rules and items are in package crush, pools in package
// pool. Callers decide when an OSD may be stopped or removed.
package osd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/pg"
)

// catchUpTimeout is short because the OSD fetches the map even if nobody waits for its reply.
const catchUpTimeout = 3 * time.Second

// Client sends OSD commands through a Commander.
type Client struct{ c ceph.Commander }

// New returns a stateless Client.
func New(c ceph.Commander) Client { return Client{c} }

// Dump reads the current OSD map, for safety checks. Plans use Recent instead, because a dump can take a mon seconds.
func (c Client) Dump(ctx context.Context) (Map, error) {
	m, err := ceph.ReadOSDMap[Map](ctx, c.c, ceph.Query("osd dump"))
	return m.withOSDs(m.OSDs), err
}

// Recent reads the OSD map for a plan. Its OSDs are always current. The rest, such as flags and pools, can lag in a large
// cluster: a change that the operator did not make may show only after twenty times the duration of a dump.
func Recent(ctx context.Context, r ceph.Recent) (Map, error) {
	m, current, err := r.OSDMap[Map](ctx, ceph.Query("osd dump"))
	if err != nil || current {
		return m.withOSDs(m.OSDs), err
	}

	// The cached dump is outdated. `osd info` is cheap, so the OSDs are read afresh.
	osds, _, err := r.OSDMap[[]OSD](ceph.Unshared(ctx), ceph.Query("osd info"))
	if err != nil {
		return Map{}, err
	}
	return m.withOSDs(osds), nil
}

// HeldReplies are the OSD map and tree in Ceph's own JSON, so that a newer reader gets every field that its types have.
type HeldReplies struct {
	// OSDs is empty unless Dump is outdated.
	Dump, OSDs, Tree ceph.HeldReply
}

// Held returns the OSD map and tree from the connection's cache, for a report. If dumps are slow, it returns an outdated
// dump together with the current OSDs; see ceph.HeldOSDMap.
func (c Client) Held(ctx context.Context) (held HeldReplies, err error) {
	const mayLag, mustBeCurrent = true, false

	held.Dump, err = ceph.HeldOSDMap(ctx, c.c, ceph.Query("osd dump"), mayLag)
	if err != nil {
		return HeldReplies{}, err
	}

	// A diagnosis depends on which OSDs are down now. These queries run no CRUSH, so they are cheap in any cluster.
	if held.Dump.Outdated {
		held.OSDs, err = ceph.HeldOSDMap(ctx, c.c, ceph.Query("osd info"), mustBeCurrent)
		if err != nil {
			return HeldReplies{}, err
		}
	}
	held.Tree, err = ceph.HeldOSDMap(ctx, c.c, ceph.Query("osd tree"), mustBeCurrent)
	return held, err
}

// Info reads the OSDs of the map without the rest of it, which is cheap in any cluster.
func (c Client) Info(ctx context.Context) ([]OSD, error) {
	return ceph.MonJSON[[]OSD](ctx, c.c, ceph.Query("osd info"))
}

// withOSDs returns the Map with copies of osds and of its list of pools. All else is shared and must not be modified.
func (m Map) withOSDs(osds []OSD) Map {
	m.OSDs = slices.Clone(osds)
	m.Pools = slices.Clone(m.Pools)
	return m
}

// Tree reads the CRUSH tree with the state of each OSD. The result is shared, and must not be modified.
func (c Client) Tree(ctx context.Context) (Tree, error) {
	return ceph.ReadOSDMap[Tree](ctx, c.c, ceph.Query("osd tree"))
}

// Metadata reads what every OSD reported about itself at its last boot.
func (c Client) Metadata(ctx context.Context) ([]Metadata, error) {
	return ceph.MonJSON[[]Metadata](ctx, c.c, ceph.Query("osd metadata"))
}

// MetadataOf reads the metadata of one OSD. ENOENT: it does not exist or has never booted.
func (c Client) MetadataOf(ctx context.Context, id int) (Metadata, error) {
	return ceph.MonJSON[Metadata](ctx, c.c, ceph.Query("osd metadata", "id", id))
}

// CatchUp makes a running OSD fetch the latest OSD map from the mons. Its heartbeats then pass that map on to the other OSDs.
// The map itself does not change.
//
// A mon sends a new map to only one OSD. After a node has lost power, it can choose the dead session of an OSD that has
// started again (MonSessionMap::get_random_osd_session). No OSD then acts on that map until the next one is published.
func (c Client) CatchUp(ctx context.Context, id int) error {
	_, err := c.c.Tell(ctx, ceph.OSDName(id), ceph.Query("get_latest_osdmap").WithTimeout(catchUpTimeout))
	return err
}

// DF reads the usage of each OSD, from the mgr.
func (c Client) DF(ctx context.Context) (Usage, error) {
	return ceph.MgrJSON[Usage](ctx, c.c, ceph.Query("osd df", "output_method", "plain"))
}

// OkToStop checks whether all PGs stay active when the whole set stops at once. With max above
// len(ids), Ceph adds neighbours as long as the answer stays yes (StopAnswer.OSDs). The refusal
// (EBUSY) is an answer, not an error. A missing id counts as ok to stop: check that it exists.
func (c Client) OkToStop(ctx context.Context, max int, ids ...int) (StopAnswer, error) {
	cmd := ceph.Query("osd ok-to-stop", "ids", ceph.IDStrings(ids))
	if max > len(ids) {
		cmd.Args["max"] = max
	}

	reply, err := c.c.Mgr(ctx, cmd)
	if refusal, ok := errors.AsType[*ceph.Error](err); ok && refusal.Errno == syscall.EBUSY && len(reply.Out) > 0 {
		answer, decodeErr := ceph.Decode[StopAnswer](cmd.Prefix, reply.Out)
		if decodeErr != nil {
			return StopAnswer{}, decodeErr
		}
		if answer.OK {
			// An error together with "ok" is contradictory, so do not trust the reply.
			return StopAnswer{}, err
		}
		return answer, nil
	}

	if err != nil {
		return StopAnswer{}, err
	}
	return ceph.Decode[StopAnswer](cmd.Prefix, reply.Out)
}

// SafeToDestroy checks which of the OSDs can be destroyed without losing durability. Ceph exits 0
// whatever the answer is, except for EAGAIN while a PG has not been reported yet. An id that does
// not exist counts as safe: check that it exists first. So do OSDs that only stale PGs clear: see Safety.
func (c Client) SafeToDestroy(ctx context.Context, ids ...int) (SafeAnswer, error) {
	return ceph.MgrJSON[SafeAnswer](ctx, c.c, ceph.Query("osd safe-to-destroy", "ids", ceph.IDStrings(ids)))
}

// Safety is the result of the checks before destroying an OSD.
type Safety struct {
	// Exists: the id is in the OSD map. Ceph calls a missing one safe.
	Exists bool
	// Destroyed: it is in the map and was destroyed before.
	Destroyed bool
	// Up: its daemon runs; it must not when it is destroyed.
	Up bool
	// Safe: no data is lost or less durable without it. Only when Exists.
	Safe bool
	// Why explains why destroying the OSD is unsafe.
	Why string
	// Unreported means that the only obstacle is missing statistics, from this OSD (because it is
	// down) or from others. The mgr knows of no PG on it.
	Unreported bool
}

// Safety reads the OSD map and then calls SafeToDestroy, as the final check before an OSD is
// destroyed. EAGAIN is reported as not safe rather than as an error. No OSD is safe while a PG is
// stale, just as Ceph itself calls none safe while a PG is unknown.
func (c Client) Safety(ctx context.Context, id int) (Safety, error) {
	osdMap, err := c.Dump(ctx)
	if err != nil {
		return Safety{}, err
	}
	entry, ok := osdMap.Find(id)
	if !ok {
		return Safety{Why: fmt.Sprintf("osd.%d does not exist", id)}, nil
	}

	safety := Safety{Exists: true, Destroyed: entry.Destroyed(), Up: bool(entry.Up)}

	// The PGs are read first, because a PG that is reported again between the two reads would hide that Ceph's answer is stale.
	whyStale := pg.New(c.c).WhyStale(ctx)
	answer, err := c.SafeToDestroy(ctx, id)
	refusal, isRefusal := errors.AsType[*ceph.Error](err)
	switch {
	case isRefusal && refusal.Errno == syscall.EAGAIN:
		safety.Why = refusal.Status
		safety.Unreported = true
	case err != nil:
		return Safety{}, err
	case answer.IsSafe(id):
		safety.Safe = whyStale == ""
		safety.Unreported = !safety.Safe
		safety.Why = whyStale
	case slices.Contains(answer.Active, id):
		safety.Why = "PGs are mapped to it"
	case slices.Contains(answer.StoredPGs, id):
		safety.Why = "it stores PG data and not all PGs are active+clean"
	case slices.Contains(answer.MissingStats, id):
		safety.Why = "it is down, and not all PGs are active+clean"
		safety.Unreported = true
	default:
		safety.Why = "Ceph's answer does not mention it"
	}
	return safety, nil
}

// Out marks an OSD out, so that its PGs move away. It is idempotent. A missing id is skipped by
// Ceph with exit 0.
func Out(id int) ceph.Change {
	return ceph.Change{What: fmt.Sprintf("marking osd.%d out", id), Command: ceph.Cmd("osd out", "ids", ceph.IDStrings([]int{id}))}
}

// In marks an OSD in again, with the reweight it had when it was marked out.
func In(id int) ceph.Change {
	return ceph.Change{What: fmt.Sprintf("marking osd.%d in", id), Command: ceph.Cmd("osd in", "ids", ceph.IDStrings([]int{id}))}
}

// Down marks an OSD down. One that runs marks itself up again. It is idempotent.
func Down(id int) ceph.Change {
	return ceph.Change{What: fmt.Sprintf("marking osd.%d down", id), Command: ceph.Cmd("osd down", "ids", ceph.IDStrings([]int{id}))}
}

// Destroy removes an OSD's keys and uuid and keeps its id, weight and CRUSH location for a
// replacement. Ceph checks first: EBUSY when it is up or holds data that is not safe elsewhere,
// EAGAIN when it cannot tell yet (just stopped, peering). A missing id exits 0.
func Destroy(id int) ceph.Change {
	return ceph.Change{What: fmt.Sprintf("destroying osd.%d", id), To: ceph.ToMgr, Command: ceph.Cmd("osd destroy", "id", id)}
}

// DestroyUnchecked is Destroy without Ceph's safety check: it can silently destroy the only copy
// of a PG. Use it only right after a successful SafeToDestroy, or if the user has confirmed the
// data loss. EBUSY: the OSD is up.
func DestroyUnchecked(id int) ceph.Change {
	change := Destroy(id)
	change.Command.Args["yes_i_really_mean_it"] = true
	return change
}

// Purge removes all traces of an OSD: id, keys, CRUSH item. Ceph checks first,
// as for Destroy.
func Purge(id int) ceph.Change {
	return ceph.Change{What: fmt.Sprintf("purging osd.%d", id), To: ceph.ToMgr, Command: ceph.Cmd("osd purge", "id", id)}
}

// PurgeUnchecked is Purge without Ceph's own check; see DestroyUnchecked.
func PurgeUnchecked(id int) ceph.Change {
	change := Purge(id)
	change.Command.Args["yes_i_really_mean_it"] = true
	return change
}

// Reweight sets the override weight, 0 to 1. ENOENT: no such id.
func Reweight(id int, weight float64) ceph.Change {
	return ceph.Change{What: fmt.Sprintf("setting the override weight of osd.%d to %g", id, weight),
		Command: ceph.Cmd("osd reweight", "id", id, "weight", ceph.Float(weight))}
}

// PrimaryAffinity sets how readily an OSD becomes primary, 0 to 1. ENOENT: no
// such id.
func PrimaryAffinity(id int, weight float64) ceph.Change {
	return ceph.Change{
		What:    fmt.Sprintf("setting the primary affinity of osd.%d to %g", id, weight),
		Command: ceph.Cmd("osd primary-affinity", "id", id, "weight", ceph.Float(weight)),
	}
}

// SetFlag sets a flag of the OSD map, such as noout. It is idempotent.
func SetFlag(flag string) ceph.Change {
	return ceph.Change{What: "setting " + flag, Command: ceph.Cmd("osd set", "key", flag)}
}

// UnsetFlag clears a flag of the OSD map.
func UnsetFlag(flag string) ceph.Change {
	return ceph.Change{What: "clearing " + flag, Command: ceph.Cmd("osd unset", "key", flag)}
}

// SetGroup sets flags (a comma list of noup, nodown, noin, noout) on OSDs, CRUSH
// nodes or device classes, by name. EINVAL: a name that is none of them.
func SetGroup(flags string, who ...string) ceph.Change {
	return ceph.Change{What: "setting " + flags + " of " + strings.Join(who, ", "), Command: ceph.Cmd("osd set-group", "flags", flags, "who", who)}
}

// UnsetGroup clears what SetGroup set.
func UnsetGroup(flags string, who ...string) ceph.Change {
	return ceph.Change{What: "clearing " + flags + " of " + strings.Join(who, ", "), Command: ceph.Cmd("osd unset-group", "flags", flags, "who", who)}
}

// RequireClient shuts out clients older than a release, by name. EPERM: such a client is connected.
func RequireClient(release string) ceph.Change {
	return ceph.Change{What: "requiring clients of release " + release, Command: ceph.Cmd("osd set-require-min-compat-client", "version", release)}
}

// RequireRelease raises the oldest release an OSD may run, by name. EPERM: an
// OSD that is up is older, or no OSD is up; lowering it is refused with EPERM.
func RequireRelease(release string) ceph.Change {
	return ceph.Change{What: "requiring OSDs of release " + release, Command: ceph.Cmd("osd require-osd-release", "release", release)}
}

// SetFullRatio sets the usage, 0 to 1, at which writes stop.
func SetFullRatio(ratio float64) ceph.Change {
	return ceph.Change{What: fmt.Sprintf("setting the full ratio to %g", ratio), Command: ceph.Cmd("osd set-full-ratio", "ratio", ceph.Float(ratio))}
}

// SetBackfillfullRatio sets the usage, 0 to 1, at which an OSD takes no
// backfill.
func SetBackfillfullRatio(ratio float64) ceph.Change {
	return ceph.Change{
		What:    fmt.Sprintf("setting the backfillfull ratio to %g", ratio),
		Command: ceph.Cmd("osd set-backfillfull-ratio", "ratio", ceph.Float(ratio)),
	}
}

// SetNearfullRatio sets the usage, 0 to 1, at which Ceph warns.
func SetNearfullRatio(ratio float64) ceph.Change {
	return ceph.Change{What: fmt.Sprintf("setting the nearfull ratio to %g", ratio), Command: ceph.Cmd("osd set-nearfull-ratio", "ratio", ceph.Float(ratio))}
}
