package capacity

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/castellan-storage/castellan/internal/ceph/pg"

	"github.com/castellan-storage/castellan/internal/ceph/status"
)

// This file decides whether a replacement disk is large enough, by estimating how full the OSDs get with its size.

// minorPool is the share of the cluster's data below which a pool is left out of the estimates. The estimate for a pool
// assumes that all data on its OSDs follows the pool's rule, which is far from true for a tiny pool such as .mgr.
const minorPool = 0.01

// Size is the size of an OSD in KiB, and its CRUSH weight.
type Size struct {
	KiB, Weight float64
}

// Filling estimates how full the OSDs get once some of them are recreated with another size.
type Filling struct {
	model Model
	// old holds the former sizes of the OSDs that are recreated, by ID.
	old map[int]Size
	// spreads are the majorSpreads that put data on those OSDs.
	spreads []spread
	// data holds the raw data of the spread with the same index, in KiB.
	data []float64
}

// FillingOf prepares the estimates for the OSDs in old, which holds the sizes that they had. degraded is the part of all
// copies, 0 to 1, that is missing now. It fails if the mgr lacks the statistics of an OSD that runs.
func (c Model) FillingOf(old map[int]Size, df status.DF, degraded float64) (Filling, error) {
	c = c.indexed()
	if c.Raw().Unreported > 0 {
		return Filling{}, errors.New("the mgr has no statistics of some OSDs yet")
	}
	if degraded >= 1 {
		return Filling{}, fmt.Errorf("%.0f%% of the copies are missing", 100*degraded)
	}

	// Ceph reports no usage for a dead OSD. Its data shows only in the copies that are missing.
	var used float64
	for id, o := range c.osds {
		if c.running(id) {
			used += float64(o.usage.KBUsed)
		}
	}
	missing := used * degraded / (1 - degraded)

	f := Filling{model: c, old: old}
	for _, s := range c.majorSpreads(df) {
		holdsData := func(id int) bool { return c.domainOf(id, s.root, s.class, s.domain) != "" }
		if slices.ContainsFunc(slices.Collect(maps.Keys(old)), holdsData) {
			f.spreads = append(f.spreads, s)
			f.data = append(f.data, f.dataOf(s, missing))
		}
	}
	return f, nil
}

// majorSpreads returns the distinct spreads of the pools that hold at least the share minorPool of the data.
func (c Model) majorSpreads(df status.DF) []spread {
	stored := map[int]float64{}
	var total float64
	for _, p := range df.Pools {
		stored[p.ID] = float64(p.Stats.Stored)
		total += stored[p.ID]
	}

	var spreads []spread
	for _, p := range c.Map.Pools {
		for _, s := range c.spreads(p) {
			s.name = "" // so that pools with the same rule and size count once
			if stored[p.ID] >= minorPool*total && !slices.Contains(spreads, s) {
				spreads = append(spreads, s)
			}
		}
	}
	return spreads
}

// dataOf returns the KiB that the OSDs of a spread hold once all copies are restored. missing is the size of the cluster's
// missing copies, in KiB.
func (f Filling) dataOf(s spread, missing float64) float64 {
	byDomain := map[string]float64{}
	for id, domain := range f.takers(s) {
		byDomain[domain] += 0 // a domain counts even if none of its OSDs runs
		if f.model.running(id) {
			byDomain[domain] += float64(f.model.osds[id].usage.KBUsed)
		}
	}

	total, largest := missing, 0.0
	for _, used := range byDomain {
		total += used
		largest = max(largest, used)
	}

	// With as many domains as copies, each domain holds one whole copy, so the fullest domain shows the size of a copy. That
	// is more exact than the total, because Ceph counts missing copies in objects and not in bytes.
	if len(byDomain) == s.copies && s.copies > 1 {
		return largest * float64(s.copies)
	}
	return total
}

// takers returns the OSDs that will hold a spread's data, as a map from their IDs to their failure domains.
func (f Filling) takers(s spread) map[int]string {
	domains := map[int]string{}
	for _, o := range f.model.Map.OSDs {
		_, recreated := f.old[o.ID]
		domain := f.model.domainOf(o.ID, s.root, s.class, s.domain)
		if domain != "" && (recreated || bool(o.In) || f.model.Returning[o.ID]) {
			domains[o.ID] = domain
		}
	}
	return domains
}

// Fits reports whether the new sizes take no OSD past the nearfull ratio. That includes the OSDs that get the data which a
// smaller disk no longer takes.
//
// An OSD may be past the ratio if it gets no fuller than with the old sizes. Otherwise a cluster that is nearly full could
// never replace a disk to get its missing copies back. The estimate is an average, which single OSDs exceed; see WeightFactor.
func (f Filling) Fits(sizes map[int]Size) bool {
	const rounding = 1e-6
	limit := f.model.drainLimit()

	for i, s := range f.spreads {
		before := f.usage(s, f.data[i], f.old)
		after := f.usage(s, f.data[i], sizes)

		for id, usage := range after {
			if usage >= limit && usage > before[id]+rounding {
				return false
			}
		}
	}
	return true
}

// usage returns, by ID, how full each OSD of a spread gets with data KiB in total, 0 to 1 or more. sizes overrides what
// Ceph reports.
func (f Filling) usage(s spread, data float64, sizes map[int]Size) map[int]float64 {
	sizeOf := func(id int) Size {
		if size, ok := sizes[id]; ok {
			return size
		}

		// Ceph reports no size for a missing disk. Its weight is the size in TiB.
		o := f.model.osds[id]
		return Size{KiB: cmp.Or(float64(o.usage.KB), o.node.CrushWeight*(1<<30)), Weight: o.node.CrushWeight}
	}

	takers := f.takers(s)
	weights := map[string]float64{}
	for id, domain := range takers {
		weights[domain] += sizeOf(id).Weight
	}
	shares := sharesOfData(weights, s.copies)

	usage := map[int]float64{}
	for id, domain := range takers {
		size := sizeOf(id)
		usage[id] = data * shares[domain] * size.Weight / weights[domain] / size.KiB
	}
	return usage
}

// weightStep is a change of a CRUSH weight that is likely to move a PG.
const weightStep = 1.15

// WeightFactor returns the factor by which the CRUSH weight of a new OSD should change, given the PGs that Ceph has assigned to
// each OSD. It is below 1 if the new OSD gets past the nearfull ratio, unless a peer would then get even fuller. It is above 1 if
// a peer gets past that ratio, and the new OSD has room to relieve it.
//
// own holds the PGs of the new OSD, and remapped the cluster's remapped PGs.
func (c Model) WeightFactor(id int, df status.DF, own, remapped []pg.PG) float64 {
	c = c.indexed()
	dataKiB := map[int]int64{}
	for _, osd := range c.Usage.Nodes {
		dataKiB[osd.ID] = osd.KBUsedData
	}
	for _, group := range remapped {
		for _, to := range group.Up {
			dataKiB[to] += c.CopyKiB(group)
		}
		for _, from := range group.Acting {
			dataKiB[from] -= c.CopyKiB(group)
		}
	}

	// The new OSD is being filled, so its usage says nothing yet.
	dataKiB[id] = c.assignedKiB(id, own)

	usageOf := func(id int) float64 {
		osd := c.osds[id].usage
		metadataKiB := osd.KBUsed - osd.KBUsedData
		return float64(dataKiB[id]+metadataKiB) / float64(osd.KB)
	}

	var fullestPeer, peersKiB float64
	for peer := range c.peersOf(id, df) {
		fullestPeer = max(fullestPeer, usageOf(peer))
		peersKiB += float64(c.osds[peer].usage.KB)
	}
	ownKiB := float64(c.osds[id].usage.KB)
	if ownKiB == 0 || peersKiB == 0 {
		return 1
	}

	ownUsage := usageOf(id)
	limit := c.drainLimit()
	if fullestPeer > limit && ownUsage*weightStep < limit {
		return weightStep
	}
	if ownUsage <= limit {
		return 1
	}

	// The data of the weight that is taken away spreads over all the weight that is left.
	factor := limit / ownUsage / weightStep
	rise := float64(dataKiB[id]) * (1 - factor) / (peersKiB + factor*ownKiB)
	if fullestPeer+rise > ownUsage {
		return 1
	}
	return factor
}

// peersOf returns the OSDs that gain or lose data when the weight of OSD id changes.
func (c Model) peersOf(id int, df status.DF) map[int]bool {
	peers := map[int]bool{}
	for _, s := range c.majorSpreads(df) {
		ownDomain := c.domainOf(id, s.root, s.class, s.domain)
		if ownDomain == "" {
			continue
		}

		byDomain := map[string][]int{}
		for _, osd := range c.Usage.Nodes {
			if domain := c.domainOf(osd.ID, s.root, s.class, s.domain); domain != "" && osd.KB > 0 {
				byDomain[domain] = append(byDomain[domain], osd.ID)
			}
		}

		// Without a spare domain, each domain holds one whole copy whatever its weight.
		reached := byDomain[ownDomain]
		if len(byDomain) > s.copies {
			reached = slices.Concat(slices.Collect(maps.Values(byDomain))...)
		}
		for _, peer := range reached {
			peers[peer] = true
		}
	}

	delete(peers, id)
	return peers
}
