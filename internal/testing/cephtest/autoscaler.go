package cephtest

import (
	"fmt"
	"math"
	"slices"
)

// Autoscale runs one round of the mgr's pg_autoscaler, as of the cluster's Release. It assumes one CRUSH root and
// ignores target sizes. The fake changes PG counts at no other time.
func (c *Cluster) Autoscale() {
	c.mu.Lock()
	defer c.mu.Unlock()

	var capacity float64
	for _, o := range c.osd.byID {
		capacity += float64(o.spec.Bytes)
	}
	budget := len(c.osd.byID) * c.optionInt("mon_target_pg_per_osd", 100*c.pgDefaultsFactor())
	left := float64(budget)

	// A pool gets PGs by its share of the raw capacity. Bulk pools divide all that is left, however empty they are.
	counts := map[*poolInfo]int{}
	var bulk []*poolInfo
	for _, p := range c.pools {
		switch {
		case p.autoscale == "off":
			counts[p] = p.pgNum
		case p.flags["bulk"]:
			bulk = append(bulk, p)
		default:
			share := left * float64(p.bytesPerCopy()) * float64(p.size) / capacity
			left -= share
			counts[p] = p.countFor(share)
		}
	}

	// Since 20.2.5, no pool changes if the counts exceed the budget, and bulk pools are rounded down to stay within it.
	if c.atLeast(20, 2, 5) {
		for p, count := range counts {
			budget -= count * p.size
		}
		if budget < 0 {
			return
		}
		left = 0.75 * float64(budget)
	}
	for _, p := range bulk {
		counts[p] = p.countFor(left / float64(len(bulk)))
	}

	for p, count := range counts {
		isFarOff := count > 3*p.pgNum || 3*count < p.pgNum
		if p.autoscale == "on" && isFarOff {
			p.pgNum = count
		}
	}
	c.bumpOSD()
}

// countFor returns the PG count for a number of PG replicas: the nearest power of two within the pool's bounds.
func (p *poolInfo) countFor(replicas float64) int {
	option := func(name string, unset float64) float64 {
		if value, ok := p.options[name].(float64); ok {
			return value
		}
		return unset
	}
	ideal := replicas / float64(p.size) * option("pg_autoscale_bias", 1)

	nearestPowerOfTwo := 1.0
	for 1.5*nearestPowerOfTwo <= ideal {
		nearestPowerOfTwo *= 2
	}
	return int(min(max(nearestPowerOfTwo, option("pg_num_min", 32)), option("pg_num_max", math.MaxInt32)))
}

// pgDefaultsFactor is 2 on Ceph 21, which doubles mon_target_pg_per_osd and mon_max_pg_per_osd, and otherwise 1.
func (c *Cluster) pgDefaultsFactor() int {
	if c.atLeast(21, 0, 0) {
		return 2
	}
	return 1
}

// atLeast reports whether the cluster's Release is the given one or newer.
func (c *Cluster) atLeast(version ...int) bool {
	var major, minor, patch int
	_, _ = fmt.Sscanf(c.version, "%d.%d.%d", &major, &minor, &patch) // a missing part is 0
	return slices.Compare([]int{major, minor, patch}, version) >= 0
}
