// Package pgmodel is the part of the in-memory Ceph that knows where data is:
// placement groups, the OSDs CRUSH would choose for them, which OSDs hold a full
// copy, and recovery step by step. It is coarse on purpose: a copy is there or
// not, and recovery moves whole copies. It is exact in what an operator must
// never get wrong: when a PG stays active, when the last copy of it is gone, and
// when an OSD that is out can never be emptied because there is nowhere to go.
//
// It knows nothing of commands, and it is deterministic: the same calls give the
// same placement.
package pgmodel

import (
	"cmp"
	"fmt"
	"hash/fnv"
	"math"
	"slices"
	"sort"
	"strings"
)

// OSD is what placement needs to know of one OSD.
type OSD struct {
	// UUID is another one after a replacement: what was on the old disk is gone.
	UUID string
	Up   bool
	// Reweight is 0 for out.
	Reweight    float64
	CrushWeight float64
	Class       string
	// Location is bucket type to bucket name, e.g. host, rack, root; empty for
	// an OSD that is not in the CRUSH map.
	Location map[string]string
	// BackfillLimit is how many bytes of copies it takes before it reaches the backfillfull ratio. 0 means any number.
	BackfillLimit int64
}

// Pool is what placement needs to know of one pool.
type Pool struct {
	ID, PGNum, Size, MinSize int
	// DataShards is k of an erasure-coded pool, whose data is lost with fewer shards than that. It is 0 for replicas.
	DataShards int
	// Root, Class and Domain are those of the pool's CRUSH rule.
	Root, Class, Domain string
	Objects, Bytes      int64
}

// copyBytes is the size of one copy or shard of a PG.
func (p Pool) copyBytes() int64 {
	return p.Bytes / int64(max(p.DataShards, 1)) / int64(max(p.PGNum, 1))
}

// PG is the state of one placement group.
type PG struct {
	ID   string
	Pool int
	// State is a list of flags joined by plus signs, in Ceph's order.
	State      string
	Up, Acting []int
	// LastActing is Acting, except for a stale PG: no OSD reports it, so the mgr keeps the last acting set.
	LastActing []int
	// Copies are the OSDs with a full and current copy, up or not.
	Copies []int
	// Objects in this PG, and how many copies of objects are missing or in the
	// wrong place.
	Objects, Degraded, Misplaced int64
	// Unfound counts the objects of which no running OSD has a copy.
	Unfound int64
}

type pg struct {
	pool    int
	seed    int
	created bool
	peering bool
	lost    bool
	// fromLog means that the acting OSDs lack the objects, and recover them from OSDs that have left.
	fromLog bool
	up      []int
	acting  []int
	served  []int // the last acting set that was not empty
	have    map[int]bool
	stale   []int          // OSDs whose copies have missed writes, but still take up space
	moving  map[int]string // target to backfilling, backfill_wait or _toofull
	last    string         // the state that was reported together with served
}

// Model holds all PGs. The zero value is not usable; see New.
type Model struct {
	osds  map[int]OSD
	pools map[int]Pool
	pgs   map[string]*pg
	ids   []string
	// report is the result of PGs, or nil after a change.
	report []PG
	// futile is the latest Step if it has changed nothing, so that repeating it would not either. Otherwise it is nil.
	futile *step
}

// step holds the arguments of Step.
type step struct {
	budget   int
	recovery bool
}

// New creates a model without OSDs and pools.
func New() *Model {
	return &Model{osds: map[int]OSD{}, pools: map[int]Pool{}, pgs: map[string]*pg{}}
}

// Sync updates the model's OSDs and pools. Copies on lost disks are dropped; copies on down OSDs
// become stale if writes can continue without them. Affected PGs peer until the next Step.
func (m *Model) Sync(osds map[int]OSD, pools []Pool) {
	// An OSD reports a PG's state together with its acting set. The mgr keeps both if this change leaves the PG without an OSD.
	for _, p := range m.pgs {
		if len(p.acting) > 0 {
			p.last = m.state(p, m.pools[p.pool])
			p.served = p.acting
		}
	}

	old := m.osds
	m.osds, m.report, m.futile = osds, nil, nil
	m.syncPools(pools)
	from := make(map[int][]candidate, len(pools))
	for _, p := range pools {
		from[p.ID] = m.candidates(p)
	}
	for _, id := range m.ids {
		p := m.pgs[id]
		pool := m.pools[p.pool]
		gone := m.dropCopies(p, pool, old)
		up := place(pool, p.seed, from[p.pool])
		touched := gone || !slices.Equal(up, p.up)
		p.up = up
		acting := m.chooseActing(p, pool)
		touched = touched || !slices.Equal(acting, p.acting)
		p.acting = acting
		if touched && p.created {
			p.peering = true
			p.moving = nil
		}
	}
}

// dropCopies removes copies that the change of the OSDs made worthless.
func (m *Model) dropCopies(p *pg, pool Pool, old map[int]OSD) (changed bool) {
	if !p.created {
		return false
	}
	enough := max(pool.DataShards, 1)
	had := len(p.have) >= enough
	p.stale = slices.DeleteFunc(p.stale, func(o int) bool { return m.osds[o].UUID != old[o].UUID })
	live := 0
	for o := range p.have {
		if now, ok := m.osds[o]; !ok || now.UUID != old[o].UUID {
			delete(p.have, o)
			changed = true
		} else if now.Up {
			live++
		}
	}
	for o := range p.have {
		if !m.osds[o].Up && old[o].Up {
			changed = true
			if live >= pool.MinSize {
				delete(p.have, o) // writes go on without it
				p.stale = append(p.stale, o)
			}
		}
	}
	if had && len(p.have) < enough {
		p.lost = true
	}
	return changed
}

func (m *Model) syncPools(pools []Pool) {
	m.pools = make(map[int]Pool, len(pools))
	keep := map[string]bool{}
	for _, pool := range pools {
		m.pools[pool.ID] = pool
		for s := range pool.PGNum {
			id := fmt.Sprintf("%d.%x", pool.ID, s)
			keep[id] = true
			if m.pgs[id] != nil {
				continue
			}
			n := &pg{pool: pool.ID, seed: s, have: map[int]bool{}}
			// A split PG starts where its parent is.
			if parent := m.pgs[fmt.Sprintf("%d.%x", pool.ID, s/2)]; parent != nil && s > 0 && parent.created {
				n.created = true
				for o := range parent.have {
					n.have[o] = true
				}
			}
			m.pgs[id] = n
		}
	}
	m.ids = m.ids[:0]
	for id := range m.pgs {
		if !keep[id] {
			delete(m.pgs, id)
			continue
		}
		m.ids = append(m.ids, id)
	}
	sort.Slice(m.ids, func(i, j int) bool {
		a, b := m.pgs[m.ids[i]], m.pgs[m.ids[j]]
		if a.pool != b.pool {
			return a.pool < b.pool
		}
		return a.seed < b.seed
	})
}

// Step advances time: it finishes peering, creates pending PGs, and completes up to budget copies.
// With recovery off no data moves.
func (m *Model) Step(budget int, recovery bool) {
	this := step{budget, recovery}
	if m.futile != nil && *m.futile == this {
		return
	}

	m.report, m.futile = nil, &this
	stored := m.Stored()
	for _, id := range m.ids {
		p := m.pgs[id]
		pool := m.pools[p.pool]
		before := p.progress()
		switch {
		case !p.created:
			if len(p.up) > 0 {
				p.created = true
				for _, o := range p.up {
					p.have[o] = true
				}
			}
		case p.peering:
			p.peering = false
			m.plan(p, stored)
		default:
			m.plan(p, stored)
			if recovery {
				budget = m.recover(p, pool, budget, stored)
			}
		}
		p.acting = m.chooseActing(p, pool)
		if p.progress() != before {
			m.futile = nil
		}
	}
}

// progress is all that one Step hands on to the next. The sets of OSDs are hashed.
type progress struct {
	created, peering, fromLog bool
	have, acting              uint64
	stale                     int
}

func (p *pg) progress() progress {
	now := progress{created: p.created, peering: p.peering, fromLog: p.fromLog, stale: len(p.stale)}
	for o := range p.have {
		now.have += hash(uint64(o))
	}
	for _, o := range p.acting {
		now.acting = hash(now.acting + uint64(o))
	}
	return now
}

// Stored returns how many bytes of copies each OSD holds.
func (m *Model) Stored() map[int]int64 {
	stored := map[int]int64{}
	for _, p := range m.pgs {
		bytes := m.pools[p.pool].copyBytes()
		for o := range p.have {
			stored[o] += bytes
		}
		for _, o := range p.stale {
			stored[o] += bytes
		}
	}
	return stored
}

// plan lists what has to be copied where. As in Ceph, an OSD refuses a backfill that would take it past its limit.
func (m *Model) plan(p *pg, stored map[int]int64) {
	p.moving = map[int]string{}
	if len(m.live(p)) < max(m.pools[p.pool].DataShards, 1) {
		return
	}
	for _, o := range slices.Concat(p.up, p.acting) {
		if !p.have[o] {
			p.moving[o] = "backfill_wait"
			if limit := m.osds[o].BackfillLimit; limit > 0 && stored[o]+p.lackingBytes(o, m.pools[p.pool]) > limit {
				p.moving[o] = "backfill_toofull"
			}
		}
	}
}

// lackingBytes is how much more space a copy takes on an OSD that has no current one.
func (p *pg) lackingBytes(osd int, pool Pool) int64 {
	if slices.Contains(p.stale, osd) {
		return 0
	}
	return pool.copyBytes()
}

func (m *Model) recover(p *pg, pool Pool, budget int, stored map[int]int64) int {
	for _, o := range slices.Concat(p.up, p.acting) {
		if p.moving[o] != "backfill_wait" {
			continue
		}
		empty := pool.Objects == 0
		if !empty && budget <= 0 {
			continue
		}
		if !empty {
			budget--
		}
		p.have[o] = true
		stored[o] += p.lackingBytes(o, pool)
		p.stale = slices.DeleteFunc(p.stale, func(other int) bool { return other == o })
		delete(p.moving, o)
	}
	for _, o := range p.up {
		if p.moving[o] == "backfill_wait" {
			p.moving[o] = "backfilling"
			break
		}
	}
	for o, s := range p.moving {
		if s == "backfilling" && budget <= 0 {
			p.moving[o] = "backfill_wait"
		}
	}
	if len(p.up) == pool.Size && len(p.moving) == 0 && len(m.live(p)) > 0 {
		// All copies are where they belong: strays are removed.
		p.have = map[int]bool{}
		p.stale = slices.DeleteFunc(p.stale, func(o int) bool { return m.osds[o].Up })
		for _, o := range p.up {
			p.have[o] = true
		}
	}
	return budget
}

// chooseActing prefers copies where CRUSH wants them, and keeps strays as long
// as those are too few (what Ceph does with pg_temp).
func (m *Model) chooseActing(p *pg, pool Pool) []int {
	if !p.created {
		return nil
	}
	var acting []int
	for _, o := range p.up {
		if p.have[o] {
			acting = append(acting, o)
		}
	}
	var strays []int
	for o := range p.have {
		if m.osds[o].Up && !slices.Contains(p.up, o) {
			strays = append(strays, o)
		}
	}
	sort.Ints(strays)
	// A young PG's log reaches back to its creation, so a new OSD needs no backfill and joins at once.
	// The OSD that it replaces leaves the acting set although it may have the only copy.
	objects, joined := perPG(pool.Objects, pool.PGNum, p.seed), p.fromLog
	replaced := len(p.up) == pool.Size && len(acting) < pool.Size && (len(strays) > 0 || joined)
	if p.fromLog = replaced && objects > 0 && objects <= logEntries; p.fromLog {
		return slices.Clone(p.up)
	}
	// An OSD that has joined that way stays while there is room, even if CRUSH no longer wants it.
	for _, o := range slices.Concat(strays, p.acting) {
		if len(acting) < pool.Size && m.osds[o].Up && !slices.Contains(acting, o) && (p.have[o] || joined) {
			acting, p.fromLog = append(acting, o), p.fromLog || !p.have[o]
		}
	}
	return acting
}

// logEntries is osd_min_pg_log_entries.
const logEntries = 250

// live returns the running OSDs that have a copy.
func (m *Model) live(p *pg) (osds []int) {
	for o := range p.have {
		if m.osds[o].Up {
			osds = append(osds, o)
		}
	}
	return osds
}

// PGs returns all PGs, by pool and number. Callers share the result and must not modify it.
func (m *Model) PGs() []PG {
	if m.report != nil {
		return m.report
	}
	out := make([]PG, 0, len(m.ids))
	for _, id := range m.ids {
		p := m.pgs[id]
		pool := m.pools[p.pool]
		r := PG{
			ID: id, Pool: p.pool, State: m.state(p, pool),
			Up: slices.Clone(p.up), Acting: slices.Clone(p.acting),
			Objects: perPG(pool.Objects, pool.PGNum, p.seed),
		}
		r.LastActing = r.Acting
		if len(r.Acting) == 0 {
			r.LastActing = slices.Clone(p.served)
		}
		for o := range p.have {
			r.Copies = append(r.Copies, o)
		}
		sort.Ints(r.Copies)
		if p.created && len(p.acting) > 0 {
			r.Degraded = r.Objects * int64(max(pool.Size-len(p.acting), 0))
			if len(m.live(p)) == 0 {
				r.Unfound = r.Objects
			}
			for _, o := range p.acting {
				if !p.have[o] {
					r.Degraded += r.Objects
				}
				if !slices.Contains(p.up, o) {
					r.Misplaced += r.Objects
				}
			}
		}
		out = append(out, r)
	}
	m.report = out
	return out
}

func perPG(total int64, pgs, seed int) int64 {
	n := total / int64(max(pgs, 1))
	if int64(seed) < total%int64(max(pgs, 1)) {
		n++
	}
	return n
}

func (m *Model) state(p *pg, pool Pool) string {
	switch {
	case !p.created:
		return "unknown"
	case len(p.acting) == 0:
		return "stale+" + cmp.Or(p.last, "unknown")
	case p.peering:
		return "peering"
	case len(m.live(p)) < pool.DataShards:
		return "down"
	case p.fromLog && len(p.acting) >= pool.MinSize:
		state := "active+recovering+degraded"
		if len(m.live(p)) == 0 {
			state = "active+recovery_unfound+degraded"
		} else if slices.Contains(values(p.moving), "backfill_toofull") {
			state = "active+recovery_toofull+degraded"
		}
		if len(p.acting) < pool.Size {
			state = strings.Replace(state, "degraded", "undersized+degraded", 1)
		}
		return state
	}
	n := len(p.acting)
	remapped := !slices.Equal(p.acting, p.up)
	var w []string
	if n >= pool.MinSize {
		w = append(w, "active")
	}
	if n >= pool.Size && len(p.moving) == 0 {
		w = append(w, "clean")
	}
	if n < pool.Size {
		w = append(w, "undersized")
		if pool.Objects > 0 {
			w = append(w, "degraded")
		}
	}
	if remapped {
		w = append(w, "remapped")
	}
	for _, s := range []string{"backfill_wait", "backfilling", "backfill_toofull"} {
		if slices.Contains(values(p.moving), s) {
			w = append(w, s)
			break
		}
	}
	if n < pool.MinSize {
		w = append(w, "peered")
	}
	return strings.Join(w, "+")
}

func values(m map[int]string) []string {
	var out []string
	for _, v := range m {
		out = append(out, v)
	}
	return out
}

// Lost lists PGs whose last copy was destroyed. Any entry that the user did not consent to is data
// loss caused by the operator.
func (m *Model) Lost() []string {
	var out []string
	for _, id := range m.ids {
		if m.pgs[id].lost {
			out = append(out, id)
		}
	}
	return out
}

// candidate is an OSD that a pool's rule may choose.
type candidate struct {
	id     int
	weight float64
	// reweight is 0 for out.
	reweight float64
	up       bool
	domain   string
}

// candidates lists the OSDs under a pool's rule, by id.
func (m *Model) candidates(pool Pool) []candidate {
	var out []candidate
	for id, o := range m.osds {
		if o.CrushWeight <= 0 || pool.Class != "" && o.Class != pool.Class || !under(o, pool.Root) {
			continue
		}
		name := o.Location[pool.Domain]
		if pool.Domain == "osd" {
			name = fmt.Sprintf("osd.%d", id)
		}
		if name != "" {
			out = append(out, candidate{id, o.CrushWeight, o.Reweight, o.Up, name})
		}
	}
	slices.SortFunc(out, func(a, b candidate) int { return a.id - b.id })
	return out
}

// under reports whether an OSD is below a bucket.
func under(o OSD, root string) bool {
	for _, n := range o.Location {
		if n == root {
			return true
		}
	}
	return false
}

// place is CRUSH, coarsely: the pool's size of failure domains by weighted
// rendezvous hashing, and one OSD in each. OSDs that are out are passed over;
// OSDs that are down keep their place and leave a hole.
//
// If the first choice in a domain is out, a replicated pool starts again at the root
// (chooseleaf_descend_once), so its data spreads over all domains. An erasure-coded pool
// tries the same domain again (set_chooseleaf_tries).
func place(pool Pool, seed int, from []candidate) []int {
	type domain struct {
		name   string
		weight float64
		score  float64
		best   int // index into from, -1 for none
		low    float64
		// inWeight leaves out the OSDs that are passed over, and lowOut is the best draw of those.
		inWeight, lowOut float64
	}
	key := hash(uint64(pool.ID)<<32 | uint64(seed))
	domains := map[string]*domain{}
	for i, o := range from {
		d := domains[o.domain]
		if d == nil {
			d = &domain{name: o.domain, best: -1, lowOut: math.Inf(1)}
			domains[o.domain] = d
		}
		d.weight += o.weight
		s := -math.Log(unit(hash(key^uint64(o.id)*3))) / o.weight
		if o.reweight <= 0 || o.reweight < 1 && unit(hash(key^uint64(o.id)*3+1)) > o.reweight {
			d.lowOut = min(d.lowOut, s)
			continue
		}
		d.inWeight += o.weight
		if d.best < 0 || s < d.low {
			d.best, d.low = i, s
		}
	}
	order := make([]*domain, 0, len(domains))
	for _, d := range domains {
		if d.best >= 0 {
			d.score = -math.Log(unit(hash(key^hashString(d.name)))) / d.weight
			if d.lowOut < d.low && pool.DataShards == 0 {
				d.score -= math.Log(unit(hash(key^hashString(d.name)+1))) / d.inWeight
			}
			order = append(order, d)
		}
	}
	slices.SortFunc(order, func(a, b *domain) int {
		return cmp.Or(cmp.Compare(a.score, b.score), strings.Compare(a.name, b.name))
	})
	var up []int
	for i := 0; i < len(order) && i < pool.Size; i++ {
		if o := from[order[i].best]; o.up {
			up = append(up, o.id)
		}
	}
	return up
}

// hash mixes 64 bits (the finalizer of splitmix64).
func hash(x uint64) uint64 {
	x += 0x9e3779b97f4a7c15
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
	x = (x ^ x>>27) * 0x94d049bb133111eb
	return x ^ x>>31
}

func hashString(s string) uint64 {
	h := fnv.New64a()
	_, _ = h.Write([]byte(s))
	return h.Sum64()
}

// unit maps a hash to (0, 1).
func unit(x uint64) float64 { return (float64(x>>11) + 0.5) / (1 << 53) }
