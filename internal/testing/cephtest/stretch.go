package cephtest

import (
	"maps"
	"slices"
	"syscall"
)

// This file models stretch mode as observed on Ceph 20.2.4, except that PGs peer without regard to
// zones and that there is no recovery mode.

func (c *Cluster) bucketsOf(kind string) (list []*bucket) {
	for _, b := range c.crush.buckets {
		if b.kind == kind {
			list = append(list, b)
		}
	}
	return list
}

func (c *Cluster) enableStretchMode(a args) reply {
	kind, rule, tiebreaker := a.str("dividing_bucket"), a.str("new_crush_rule"), a.str("tiebreaker_mon")
	switch {
	case c.mon.stretch:
		return fail(syscall.EINVAL, "stretch mode is already engaged")
	case c.findRule(rule) == nil:
		return fail(syscall.ENOENT, "unrecognized crush rule %s", rule)
	case c.findMon(tiebreaker) == nil:
		return fail(syscall.ENOENT, "mon %s does not exist", tiebreaker)
	case c.mon.strategy != 3:
		return fail(syscall.EINVAL, "stretch mode requires the connectivity election strategy")
	case len(c.bucketsOf(kind)) != 2:
		return fail(syscall.EINVAL, "there are %d%s's in the cluster but stretch mode currently only works with 2!", len(c.bucketsOf(kind)), kind)
	}
	for _, p := range c.pools {
		if p.erasure || p.rule != rule && p.size != c.optionInt("osd_pool_default_size", 3) {
			return fail(syscall.EINVAL, "we currently require stretch mode pools start out with the default size/min_size, which '%s' does not", p.name)
		}
	}
	for _, m := range c.mon.mons {
		if m.location[kind] == "" {
			return fail(syscall.EINVAL, "Could not find location entry for %s on monitor %s", kind, m.name)
		}
	}
	c.mon.stretch, c.mon.stretchType, c.mon.stretchRule = true, kind, rule
	c.mon.tiebreaker, c.mon.disallowed = tiebreaker, []string{tiebreaker}
	for _, p := range c.pools {
		p.rule, p.size, p.minSize = rule, 4, 2
	}
	c.newMonmap()
	c.bumpOSD()
	return reply{}
}

func (c *Cluster) setTiebreaker(a args) reply {
	next, kind := c.findMon(a.str("name")), c.mon.stretchType
	if !c.mon.stretch {
		return fail(syscall.EINVAL, "Stretch mode is not enabled, so there is no tiebreaker")
	}
	if next == nil {
		return fail(syscall.ENOENT, "mon %s does not exist", a.str("name"))
	}
	for _, m := range c.mon.mons {
		if m != next && m.name != c.mon.tiebreaker && m.location[kind] == next.location[kind] {
			return fail(syscall.EINVAL, "mon.%s has location %s, which matches mons %s", next.name, next.location[kind], m.name)
		}
	}
	// The former tiebreaker cannot lead either, until it is removed.
	c.mon.tiebreaker, c.mon.disallowed = next.name, slices.Compact(slices.Sorted(slices.Values(append(c.mon.disallowed, next.name))))
	c.newMonmap()
	return reply{}
}

// stretchDegraded reports whether all mons and OSDs of a data zone are down. An empty bucket is no data zone.
func (c *Cluster) stretchDegraded() bool {
	return c.mon.stretch && slices.ContainsFunc(c.bucketsOf(c.mon.stretchType), func(b *bucket) bool {
		return len(c.below(b)) > 0 &&
			!slices.ContainsFunc(c.mon.mons, func(m *monDaemon) bool { return m.running && m.location[b.kind] == b.name }) &&
			!slices.ContainsFunc(c.below(b), func(id int) bool { return c.osd.byID[id] != nil && c.osd.byID[id].up })
	})
}

// minSize is a pool's min_size, which the mons halve while a zone is lost.
func (c *Cluster) minSize(p *poolInfo) int {
	if c.stretchDegraded() {
		return p.minSize / 2
	}
	return p.minSize
}

func (c *Cluster) stretchJSON() obj {
	return obj{"stretch_mode_enabled": c.mon.stretch, "stretch_bucket_count": 2 * bit(c.mon.stretch), "degraded_stretch_mode": bit(c.stretchDegraded()),
		"recovering_stretch_mode": 0, "stretch_mode_bucket": max(kindID(c.mon.stretchType), 0)}
}

func locationJSON(location map[string]string) []obj {
	list := []obj{}
	for _, kind := range slices.Sorted(maps.Keys(location)) {
		list = append(list, obj{"key": kind, "val": location[kind]})
	}
	return list
}
