package capacity

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/ceph/status"
)

// This file has the figures that the kubectl plugin shows: the raw capacity, the usable space of each pool, and whether a
// pool could recover from the loss of a failure domain.

// Raw is the size of all OSDs, in bytes.
type Raw struct {
	Total, Used, Free int64
	// Unreported counts the OSDs that are up and in, and are left out because the mgr has no statistics of them yet.
	Unreported int
}

// Raw sums up the OSDs.
func (c Model) Raw() Raw {
	c = c.indexed()
	var raw Raw
	for _, osd := range c.Map.OSDs {
		usage := c.osds[osd.ID].usage
		raw.Total += usage.KB * 1024
		raw.Used += usage.KBUsed * 1024
		raw.Free += usage.KBAvail * 1024
		if c.running(osd.ID) && usage.KB == 0 {
			raw.Unreported++
		}
	}
	return raw
}

// running reports whether an OSD is up and in.
func (c Model) running(id int) bool { return !c.osds[id].out && !c.osds[id].down }

// Pool says what a pool can hold, in bytes as clients see them. Pools on the same OSDs share Free.
type Pool struct {
	Name     string   `json:"name"`
	Stored   int64    `json:"stored"`
	Free     int64    `json:"free"`
	Recovery Recovery `json:"recovery"`
}

// Recovery says whether Ceph could restore a pool's redundancy without its largest failure domain.
type Recovery struct {
	// Possible is true if enough failure domains would remain, and they have room for the data.
	Possible bool `json:"possible"`
	// Single is true for a pool with one replica.
	Single bool `json:"single,omitempty"`
	// Domain names the largest failure domain, such as "host node1". It is only the type, such as "host", if the pool
	// has no domain to spare.
	Domain string `json:"domain"`
	// Domains counts the failure domains with a running OSD, and Needed is how many the pool needs.
	Domains int `json:"domains"`
	Needed  int `json:"needed"`
	// Fill is the usage, 0 to 1 or more, of the fullest remaining domain, if enough domains remain. Limit is the usage at
	// which backfill stops.
	Fill  float64 `json:"fill,omitempty"`
	Limit float64 `json:"limit"`
}

// String describes the state after the loss.
func (r Recovery) String() string {
	kind, _, _ := strings.Cut(r.Domain, " ")
	switch {
	case r.Single:
		return fmt.Sprintf("loses data if one %s is lost: it has no redundancy", cmp.Or(kind, "OSD"))
	case r.Domains <= r.Needed:
		return fmt.Sprintf("stays degraded if one %s is lost: it needs %d and has %d", cmp.Or(kind, "OSD"), r.Needed, r.Domains)
	case !r.Possible:
		return fmt.Sprintf("stays degraded if %s is lost: it would be %.0f%% full, and recovery stops at %.0f%%", r.Domain, 100*r.Fill, 100*r.Limit)
	}
	return fmt.Sprintf("recovers if %s is lost, and is then %.0f%% full", r.Domain, 100*r.Fill)
}

// worse orders recoveries, the worst first.
func worse(a, b Recovery) int {
	rank := func(r Recovery) int {
		switch {
		case r.Single:
			return 0
		case !r.Possible:
			return 1
		}
		return 2
	}
	return cmp.Or(cmp.Compare(rank(a), rank(b)), cmp.Compare(b.Fill, a.Fill))
}

// Pools returns the pools, the largest first. Ceph's max_avail already allows for replicas, erasure coding, device
// classes, the full ratio and the fullest OSD, but not for failure domains.
func (c Model) Pools(df status.DF) []Pool {
	c = c.indexed()

	// Pools with the same rule and size have the same estimates, which are computed once.
	type layout struct{ rule, size int }
	recoveries := map[layout]Recovery{}
	usableShares := map[layout]float64{}

	var pools []Pool
	for _, usage := range df.Pools {
		i := slices.IndexFunc(c.Map.Pools, func(p cephosd.Pool) bool { return p.ID == usage.ID })
		if i < 0 {
			continue // just deleted
		}

		pool := c.Map.Pools[i]
		key := layout{rule: pool.CrushRule, size: pool.Size}
		if _, ok := recoveries[key]; !ok {
			recoveries[key] = c.recovery(pool)
			usableShares[key] = c.usableShare(pool)
		}

		free := int64(math.Round(float64(usage.Stats.MaxAvail) * usableShares[key]))
		entry := Pool{Name: usage.Name, Stored: usage.Stats.Stored, Free: free, Recovery: recoveries[key]}
		if pool.QuotaBytes > 0 {
			entry.Free = min(entry.Free, max(pool.QuotaBytes-entry.Stored, 0))
		}
		pools = append(pools, entry)
	}

	slices.SortFunc(pools, func(a, b Pool) int {
		return cmp.Or(cmp.Compare(b.Stored, a.Stored), cmp.Compare(a.Name, b.Name))
	})
	return pools
}

// recovery returns the worst Recovery among a pool's spreads.
func (c Model) recovery(pool cephosd.Pool) Recovery {
	var parts []Recovery
	for _, spread := range c.spreads(pool) {
		parts = append(parts, c.recoveryOf(spread))
	}
	if len(parts) == 0 {
		return Recovery{Needed: pool.Size}
	}

	worst := slices.MinFunc(parts, worse)
	if pool.Size == 1 {
		worst.Single = true
		worst.Possible = false
	}
	return worst
}

// recoveryOf estimates the usage of a spread after the loss of its largest failure domain. OSDs that are already down or
// out count as lost too.
func (c Model) recoveryOf(spread spread) Recovery {
	domainOf := func(id int) string { return c.domainOf(id, spread.root, spread.class, spread.domain) }
	sizes := map[string]float64{}
	for _, osd := range c.Usage.Nodes {
		if domain := domainOf(osd.ID); domain != "" && c.running(osd.ID) && osd.KB > 0 {
			sizes[domain] += float64(osd.KB)
		}
	}

	result := Recovery{Domain: spread.domain, Domains: len(sizes), Needed: spread.copies, Limit: c.backfillLimit()}
	if result.Domains <= max(result.Needed, 1) {
		return result
	}

	largest := largestFirst(sizes)[0]
	result.Domain += " " + largest
	isLost := func(id int) bool { return domainOf(id) == largest || !c.running(id) }
	result.Fill = c.usageWithout(isLost, spread.copies, domainOf)
	result.Possible = result.Fill < result.Limit
	return result
}
