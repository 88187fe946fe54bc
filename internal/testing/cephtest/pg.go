package cephtest

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"sort"
	"strings"
	"syscall"

	"github.com/castellan-storage/castellan/internal/testing/cephtest/pgmodel"
)

// syncPGs updates the PG model from the current maps.
func (c *Cluster) syncPGs() {
	if c.osdsMissMaps {
		return
	}

	osds := map[int]pgmodel.OSD{}
	for id, o := range c.osd.byID {
		it := c.crush.items[id]
		if it == nil {
			it = &crushItem{}
		}
		osds[id] = pgmodel.OSD{
			UUID: o.uuid, Up: o.up, Reweight: o.weight, CrushWeight: float64(it.weight) / 65536,
			Class: it.class, Location: c.locationOf(id), BackfillLimit: o.room(c.osd.backfillfull),
		}
	}
	var pools []pgmodel.Pool
	for _, p := range c.pools {
		r := c.findRule(p.rule)
		if r == nil {
			r = &rule{root: "default", domain: "host"}
		}
		pools = append(pools, pgmodel.Pool{ID: p.id, PGNum: p.pgNum, Size: p.size, MinSize: p.minSize, DataShards: p.k,
			Root: r.root, Class: r.class, Domain: r.domain, Objects: p.objects, Bytes: p.bytes})
	}
	c.pg.Sync(osds, pools)
}

// LoseOSDMaps keeps new OSD maps from the OSDs, until one of them is told to fetch the latest. A real mon loses a map if it
// sends it to the dead session of an OSD whose node has lost power.
func (c *Cluster) LoseOSDMaps() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.osdsMissMaps = true
}

// pgReport is what the OSDs have last told the mgr.
type pgReport struct {
	pgs   []pgmodel.PG
	epoch int
}

// FreezePGStats keeps the mgr's PG statistics as they are now, or lets them follow again. Real ones lag
// by about five seconds, and by any time if the mgr is overloaded.
func (c *Cluster) FreezePGStats(frozen bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.frozenPGs = nil; frozen {
		c.frozenPGs = &pgReport{c.pg.PGs(), c.osd.epoch}
	}
}

func (c *Cluster) reportedPGs() []pgmodel.PG {
	if c.frozenPGs != nil {
		return c.frozenPGs.pgs
	}
	return c.pg.PGs()
}

func (c *Cluster) stateCounts() map[string]int {
	n := map[string]int{}
	for _, p := range c.reportedPGs() {
		n[p.State]++
	}
	return n
}

func (c *Cluster) allClean() bool {
	for s := range c.stateCounts() {
		if !hasWord(s, "active") || !hasWord(s, "clean") || hasWord(s, "stale") {
			return false
		}
	}
	return true
}

func hasWord(state, w string) bool { return slices.Contains(strings.Split(state, "+"), w) }

// byOSD counts, for an OSD, PGs it serves or should serve, and PGs it stores.
func (c *Cluster) byOSD(id int) (mapped, stored int) {
	for _, p := range c.reportedPGs() {
		if slices.Contains(p.LastActing, id) || slices.Contains(p.Up, id) {
			mapped++
		}
		if slices.Contains(p.Copies, id) {
			stored++
		}
	}
	return mapped, stored
}

// activeClean reports whether all PGs are active+clean. Like the mgr's destroy check, it accepts
// stale PGs that were clean.
func (c *Cluster) activeClean() bool {
	for s := range c.stateCounts() {
		if !hasWord(s, "active") || !hasWord(s, "clean") {
			return false
		}
	}
	return true
}

// unknownPGs is the answer to any question about safety while a PG has not been
// reported yet.
func (c *Cluster) unknownPGs() (reply, bool) {
	n := c.stateCounts()["unknown"]
	return fail(syscall.EAGAIN, "%d pgs have unknown state; cannot draw any conclusions", n), n > 0
}

type verdict int

const (
	safe verdict = iota
	active
	missingStats
	storedPGs
)

// destroyVerdict is the mgr's judgement of safe-to-destroy, destroy and purge.
func (c *Cluster) destroyVerdict(id int) verdict {
	o := c.osd.byID[id]
	if o == nil {
		return safe
	}
	mapped, stored := c.byOSD(id)
	switch {
	case mapped > 0:
		return active
	case c.activeClean():
		return safe
	case !o.up:
		return missingStats
	case stored > 0 && o.weight > 0: // the mgr discards the statistics of an OSD that is out
		return storedPGs
	}
	return safe
}

func pgCommands() map[string]*spec {
	return map[string]*spec{
		"get_latest_osdmap": {tell: "osd.", run: func(c *Cluster, _ args) reply {
			if c.osdsMissMaps {
				c.osdsMissMaps = false
				c.syncPGs()
			}
			return reply{}
		}},
		"pg stat": entry(onMgr|pgs, "", func(c *Cluster, _ args) reply {
			s := obj{"num_pg_by_state": c.countsJSON("name", "num"), "num_pgs": len(c.reportedPGs())}
			total, used, _ := c.capacity()
			var bytes int64
			for _, p := range c.pools {
				bytes += p.bytes
			}
			s["num_bytes"], s["total_bytes"], s["total_avail_bytes"] = bytes, total, total-used
			s["total_used_bytes"], s["total_used_raw_bytes"] = used, used
			c.addDegraded(s)
			return jsonReply(obj{"pg_ready": true, "pg_summary": s})
		}),
		"pg dump":        entry(onMgr|pgs, "dumpcontents:strs?", (*Cluster).pgDump),
		"pg dump_stuck":  entry(onMgr|pgs, "stuckops:strs? threshold:int?", (*Cluster).pgDumpStuck),
		"pg ls":          entry(onMgr|pgs, "states:strs?", (*Cluster).pgLs),
		"pg ls-by-osd":   entry(onMgr|pgs, "osd:int pool:int? states:strs?", (*Cluster).pgLsByOSD),
		"osd ok-to-stop": entry(onMgr|pgs, "ids:strs max:int?", (*Cluster).okToStop),
		"osd safe-to-destroy": entry(onMgr|pgs, "ids:strs", func(c *Cluster, a args) reply {
			if r, unknown := c.unknownPGs(); unknown {
				return r
			}
			lists := map[verdict][]int{safe: {}, active: {}, missingStats: {}, storedPGs: {}}
			for _, s := range a.list("ids") {
				id, ok := parseOSD(s)
				if !ok {
					return fail(syscall.EINVAL, "unable to parse osd id or 'osd.%s'", s)
				}
				v := c.destroyVerdict(id)
				lists[v] = append(lists[v], id)
			}
			return jsonReply(obj{"safe_to_destroy": lists[safe], "active": lists[active],
				"missing_stats": lists[missingStats], "stored_pgs": lists[storedPGs]})
		}),
	}
}

// countsJSON lists PG states, most PGs first.
func (c *Cluster) countsJSON(name, num string) []obj {
	n := c.stateCounts()
	states := make([]string, 0, len(n))
	for s := range n {
		states = append(states, s)
	}
	sort.Slice(states, func(i, j int) bool {
		return n[states[i]] > n[states[j]] || n[states[i]] == n[states[j]] && states[i] < states[j]
	})
	out := []obj{}
	for _, s := range states {
		out = append(out, obj{name: s, num: n[s]})
	}
	return out
}

// addDegraded adds the fields that are only there when they are not zero.
func (c *Cluster) addDegraded(s obj) {
	var degraded, misplaced, unfound, total int64
	for _, p := range c.reportedPGs() {
		degraded += p.Degraded
		misplaced += p.Misplaced
		unfound += p.Unfound
		if pool := c.poolByID(p.Pool); pool != nil {
			total += p.Objects * int64(pool.size)
		}
	}
	if degraded > 0 {
		s["degraded_objects"], s["degraded_total"] = degraded, total
		s["degraded_ratio"] = float64(degraded) / float64(total)
	}
	if unfound > 0 {
		s["unfound_objects"] = unfound
	}
	if misplaced > 0 {
		s["misplaced_objects"], s["misplaced_total"] = misplaced, total
		s["misplaced_ratio"] = float64(misplaced) / float64(total)
	}
}

func pgJSON(p pgmodel.PG) obj {
	ints := func(l []int) []int {
		if l == nil {
			return []int{}
		}
		return l
	}
	first := func(l []int) int {
		if len(l) == 0 {
			return -1
		}
		return l[0]
	}
	return obj{"pgid": p.ID, "state": p.State, "up": ints(p.Up), "acting": ints(p.Acting),
		"up_primary": first(p.Up), "acting_primary": first(p.Acting)}
}

func (c *Cluster) pgDump(a args) reply {
	if !slices.Equal(a.list("dumpcontents"), []string{"pgs_brief"}) {
		c.t.Errorf("cephtest: pg dump knows only pgs_brief, not %v", a.list("dumpcontents"))
		return fail(syscall.EINVAL, "not known")
	}
	out := []obj{}
	for _, p := range c.reportedPGs() {
		out = append(out, pgJSON(p))
	}
	r := pgList("pg_stats", out, c.allPGs())
	r.status = "dumped pgs_brief"
	return r
}

func (c *Cluster) pgDumpStuck(a args) reply {
	if !slices.Equal(a.list("stuckops"), []string{"inactive", "unclean", "stale"}) || a.num("threshold") != 0 {
		c.t.Errorf("cephtest: pg dump_stuck knows only inactive, unclean and stale together, with the threshold 0")
		return fail(syscall.EINVAL, "not known")
	}
	var out []obj
	for _, p := range c.reportedPGs() {
		words := strings.Split(p.State, "+")
		if !slices.Contains(words, "active") || !slices.Contains(words, "clean") || slices.Contains(words, "stale") {
			out = append(out, pgJSON(p))
		}
	}
	if len(out) == 0 {
		return jsonReply(obj{"pg_ready": true})
	}

	// Each OSD that is down or out has had its share of the PGs.
	missing := 0
	for _, o := range c.osd.byID {
		if !o.up || o.weight == 0 {
			missing++
		}
	}
	return pgList("stuck_pg_stats", out, min(c.allPGs(), missing*replicas*c.pgsPerOSD))
}

// pgLs lists the PGs that have any of the states.
func (c *Cluster) pgLs(a args) reply {
	states := a.list("states")
	all := c.reportedPGs()
	out := []obj{}
	for _, p := range all {
		if len(states) == 0 || slices.ContainsFunc(states, func(word string) bool { return hasWord(p.State, word) }) {
			out = append(out, c.pgStats(p))
		}
	}
	return pgList("pg_stats", out, c.allPGs()*len(out)/max(len(all), 1))
}

func (c *Cluster) pgLsByOSD(a args) reply {
	if o := c.osd.byID[a.num("osd")]; o == nil || !o.up {
		return fail(syscall.EAGAIN, "osd %d is not up", a.num("osd"))
	}
	out := []obj{}
	for _, p := range c.reportedPGs() {
		if slices.Contains(p.Up, a.num("osd")) || slices.Contains(p.Acting, a.num("osd")) {
			out = append(out, c.pgStats(p))
		}
	}

	return pgList("pg_stats", out, replicas*c.pgsPerOSD)
}

// pgStats is a PG with its statistics, as in the replies to pg ls and pg ls-by-osd.
func (c *Cluster) pgStats(p pgmodel.PG) obj {
	p.Acting = slices.Clone(p.LastActing)
	var bytes int64
	if pool := c.poolByID(p.Pool); pool != nil {
		bytes = pool.bytes / int64(pool.pgNum)
		for pool.erasure && len(p.Acting) < pool.size {
			p.Acting = append(p.Acting, math.MaxInt32) // CRUSH_ITEM_NONE
		}
	}

	row := pgJSON(p)
	row["reported_epoch"] = cmp.Or(c.frozenPGs, &pgReport{epoch: c.osd.epoch}).epoch
	row["stat_sum"] = obj{"num_bytes": bytes, "num_objects_unfound": p.Unfound}
	return c.withStats(row)
}

type stopReport struct {
	ok, notOK, unknown, inactive, become, degraded, more []string
}

// offline is the mgr's judgement of ok-to-stop for a set.
func (c *Cluster) offline(set []int) stopReport {
	var r stopReport
	for _, p := range c.reportedPGs() {
		if p.State == "unknown" {
			r.unknown = append(r.unknown, p.ID)
			continue
		}
		serving := p.Acting
		if hasWord(p.State, "degraded") {
			serving = nil
			for _, o := range p.Copies {
				if x := c.osd.byID[o]; x != nil && x.up {
					serving = append(serving, o)
				}
			}
		}
		left, found := 0, false
		for _, o := range serving {
			if slices.Contains(set, o) {
				found = true
			} else {
				left++
			}
		}
		if !found {
			continue
		}
		bad := false
		if !hasWord(p.State, "active") {
			r.inactive, bad = append(r.inactive, p.ID), true
		}
		if pool := c.poolByID(p.Pool); pool != nil && left < pool.minSize {
			r.become, bad = append(r.become, p.ID), true
		}
		switch {
		case bad:
			r.notOK = append(r.notOK, p.ID)
		case hasWord(p.State, "degraded"):
			r.ok, r.more = append(r.ok, p.ID), append(r.more, p.ID)
		default:
			r.ok, r.degraded = append(r.ok, p.ID), append(r.degraded, p.ID)
		}
	}
	return r
}

func (r stopReport) fine() bool { return len(r.notOK) == 0 && len(r.unknown) == 0 }

func (c *Cluster) okToStop(a args) reply {
	var set []int
	for _, s := range a.list("ids") {
		id, ok := parseOSD(s)
		if !ok {
			return fail(syscall.EINVAL, "unable to parse osd id or 'osd.%s'", s)
		}
		set = append(set, id)
	}
	rep := c.offline(set)
	if rep.fine() && a.num("max") > len(set) {
		set = c.grow(set, a.num("max"))
		rep = c.offline(set)
	}
	sort.Ints(set)
	out := obj{"ok_to_stop": rep.fine(), "osds": set, "num_ok_pgs": len(rep.ok), "num_not_ok_pgs": len(rep.notOK)}
	for k, l := range map[string][]string{"unknown_pgs": rep.unknown, "bad_already_inactive": rep.inactive,
		"bad_become_inactive": rep.become, "ok_become_degraded": rep.degraded, "ok_become_more_degraded": rep.more} {
		if len(l) > 0 {
			out[k] = l
		}
	}
	r := jsonReply(out)
	if !rep.fine() {
		r.errno = syscall.EBUSY
		r.status = fmt.Sprintf("unsafe to stop osd(s) at this time (%d PGs are or would become offline)", len(rep.notOK))
		if len(rep.unknown) > 0 {
			r.status = fmt.Sprintf("unsafe to stop osd(s) at this time (%d PGs are or would become offline, %d PGs have unknown state)",
				len(rep.notOK), len(rep.unknown))
		}
	}
	return r
}

// grow adds neighbours, nearest buckets first, as long as the answer stays yes.
func (c *Cluster) grow(set []int, most int) []int {
	it := c.crush.items[set[0]]
	if it == nil {
		return set
	}
	for b := it.parent; b != nil && len(set) < most; b = b.parent {
		near := c.below(b)
		sort.Ints(near)
		for _, o := range near {
			if len(set) >= most || slices.Contains(set, o) {
				continue
			}
			if more := append(slices.Clone(set), o); c.offline(more).fine() {
				set = more
			}
		}
	}
	return set
}
