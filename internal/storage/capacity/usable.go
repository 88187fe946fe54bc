package capacity

import (
	"cmp"
	"math"

	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
)

// usableShare returns the part of Ceph's max_avail, 0 to 1, that a pool can really write.
//
// Ceph assumes that each OSD gets data in proportion to its CRUSH weight. That fails if a failure domain is too large
// to fill with its one copy or chunk, and if an OSD is out: the other OSDs then get more, and are full sooner.
func (c Model) usableShare(pool cephosd.Pool) float64 {
	share := 1.0
	for _, spread := range c.spreads(pool) {
		share = min(share, c.usableShareOf(spread))
	}
	return share
}

// usableShareOf is usableShare for one spread. It returns 1 if there is nothing to correct, because an OSD is full or no
// OSD has statistics.
func (c Model) usableShareOf(spread spread) float64 {
	var totalWeight float64
	var inOSDs []cephosd.NodeUsage
	weightOf := func(id int) float64 { return c.osds[id].node.CrushWeight }
	domainOf := func(id int) string { return c.domainOf(id, spread.root, spread.class, spread.domain) }

	domainWeights := map[string]float64{}
	for _, osd := range c.Usage.Nodes {
		if domainOf(osd.ID) == "" || weightOf(osd.ID) == 0 {
			continue
		}
		totalWeight += weightOf(osd.ID)
		if !c.isOut(osd.ID) {
			inOSDs = append(inOSDs, osd)
			domainWeights[domainOf(osd.ID)] += weightOf(osd.ID)
		}
	}
	domainShares := sharesOfData(domainWeights, spread.copies)

	// Both estimates are the raw data that the pool can add until its first OSD is full. byWeight is Ceph's estimate. byDomain
	// also allows for the failure domains, and for OSDs that are out.
	byWeight := math.Inf(1)
	byDomain := math.Inf(1)
	for _, osd := range inOSDs {
		if osd.KB == 0 {
			continue // The mgr has no statistics of this OSD yet.
		}
		room := max(float64(osd.KB)*cmp.Or(c.Map.FullRatio, 0.95)-float64(osd.KBUsed), 0)
		weight := weightOf(osd.ID)
		domain := domainOf(osd.ID)
		byWeight = min(byWeight, room/(weight/totalWeight))
		byDomain = min(byDomain, room/(domainShares[domain]*weight/domainWeights[domain]))
	}

	if byWeight == 0 || math.IsInf(byWeight, 1) {
		return 1
	}
	return byDomain / byWeight
}

// sharesOfData returns each failure domain's share, 0 to 1, of a pool's raw data. Shares follow the weights, except that no
// domain gets more than one of the copies. With three copies and the weights 3, 1, 1 and 1, the large domain gets 1/3 and
// not 1/2, and each of the others gets 2/9.
func sharesOfData(weights map[string]float64, copies int) map[string]float64 {
	var weightLeft float64
	for _, weight := range weights {
		weightLeft += weight
	}

	// The largest domain comes first, because what it cannot take raises the shares of all the others.
	oneCopy := 1 / float64(max(copies, 1))
	shareLeft := 1.0
	shares := map[string]float64{}
	for _, domain := range largestFirst(weights) {
		shares[domain] = min(shareLeft*weights[domain]/weightLeft, oneCopy)
		shareLeft -= shares[domain]
		weightLeft -= weights[domain]
	}
	return shares
}
