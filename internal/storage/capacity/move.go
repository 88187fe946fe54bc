package capacity

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/castellan-storage/castellan/internal/ceph"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/ceph/status"
)

// Move returns why OSDs cannot go to other CRUSH locations together, or "". locations maps an OSD's ID to its new
// buckets by type. A move is refused if it gives more data to an OSD that would then be above the nearfull ratio.
//
// A pool that is left with fewer failure domains than copies is no obstacle, because no OSD gets more than one copy.
func (c Model) Move(locations map[int]map[string]string, df status.DF) (why string) {
	// before and after are the model with the OSDs in their old and their new locations. The OSDs count as in for both,
	// because an OSD that Ceph has marked out while its disk was away comes back in when it starts.
	before := c.indexed()
	before.osds = maps.Clone(before.osds)
	after := before
	after.osds = maps.Clone(before.osds)
	for id, location := range locations {
		osd := before.osds[id]
		osd.out = false
		before.osds[id] = osd
		osd.location = location
		after.osds[id] = osd
	}

	limit := cmp.Or(c.Map.NearfullRatio, 0.85) // Ceph's default of mon_osd_nearfull_ratio
	kibBefore := before.expectedKiB(df)
	kibAfter := after.expectedKiB(df)

	// While a pool lacks a failure domain, OSDs keep the copies that CRUSH cannot place, and so hold more than expected.
	// That data is on them already, and must not count as a gain.
	keepsExtraCopies := slices.ContainsFunc(c.Map.Pools, func(p cephosd.Pool) bool {
		_, lacking := before.Shortage(p)
		return lacking
	})
	if keepsExtraCopies {
		for id := range kibBefore {
			kibBefore[id] = max(kibBefore[id], float64(before.osds[id].usage.KBUsedData))
		}
	}

	for _, id := range slices.Sorted(maps.Keys(kibAfter)) {
		osd := after.osds[id]
		// Ceph reports no size for an OSD that is down and out. Its weight is the size in TiB.
		size := cmp.Or(float64(osd.usage.KB), osd.node.CrushWeight*(1<<30))
		gain := kibAfter[id] - kibBefore[id]

		// The gain is added to the present usage, which includes BlueStore's overhead and the unevenness of CRUSH. A gain below
		// a thousandth of the disk does not count.
		const negligible = 0.001
		usage := max(kibAfter[id], float64(osd.usage.KBUsed)+gain) / size
		if gain/size > negligible && usage > limit {
			return fmt.Sprintf("%s would become %.0f%% full, above the nearfull ratio of %.0f%%", ceph.OSDName(id), 100*usage, 100*limit)
		}
	}
	return ""
}

// expectedKiB returns, by ID, how much of the pools' data CRUSH gives each OSD that is in.
func (c Model) expectedKiB(df status.DF) map[int]float64 {
	expected := map[int]float64{}
	for _, pool := range c.Map.Pools {
		size, known := copyKiB(pool, df)
		if !known {
			continue // just created
		}

		// A stretched pool has one spread across the zones and one within each zone, which describe the same copies. So an
		// OSD gets the largest of its shares, and not their sum.
		copies := map[int]float64{}
		for _, spread := range c.spreads(pool) {
			for id, share := range c.copiesByOSD(spread) {
				copies[id] = max(copies[id], share)
			}
		}
		for id, share := range copies {
			expected[id] += share * size
		}
	}
	return expected
}

// copyKiB returns the size of one of a pool's copies or chunks, or false if df does not have the pool.
func copyKiB(pool cephosd.Pool, df status.DF) (float64, bool) {
	i := slices.IndexFunc(df.Pools, func(d status.PoolDF) bool { return d.ID == pool.ID })
	if i < 0 {
		return 0, false
	}

	usage := df.Pools[i]
	bytes := float64(usage.Stats.Used) / float64(max(pool.Size, 1))

	// The raw usage leaves out the copies that are missing at the moment. In a replicated pool, Stored is a whole copy anyway.
	const replicated = 1
	if pool.Type == replicated {
		bytes = max(bytes, float64(usage.Stats.Stored))
	}
	return bytes / 1024, true
}

// copiesByOSD returns which part of one copy, 0 to 1, each OSD that is in holds under a spread.
func (c Model) copiesByOSD(spread spread) map[int]float64 {
	domains := map[int]string{}
	weights := map[string]float64{}
	for _, osd := range c.Map.OSDs {
		domain := c.domainOf(osd.ID, spread.root, spread.class, spread.domain)
		if domain != "" && !c.isOut(osd.ID) {
			domains[osd.ID] = domain
			weights[domain] += c.osds[osd.ID].node.CrushWeight
		}
	}

	shares := sharesOfData(weights, spread.copies)
	copies := map[int]float64{}
	for id, domain := range domains {
		copies[id] = float64(spread.copies) * shares[domain] * c.osds[id].node.CrushWeight / weights[domain]
	}
	return copies
}
