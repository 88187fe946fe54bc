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

func (c Model) usableShareOf(spread spread) float64 {
	var totalWeight float64
	var takers []cephosd.NodeUsage
	weightOf := func(id int) float64 { return c.osds[id].node.CrushWeight }
	domainOf := func(id int) string { return c.domainOf(id, spread.root, spread.class, spread.domain) }

	domainWeights := map[string]float64{}
	for _, osd := range c.Usage.Nodes {
		if domainOf(osd.ID) == "" || weightOf(osd.ID) == 0 {
			continue
		}
		totalWeight += weightOf(osd.ID)
		if !c.isOut(osd.ID) {
			takers = append(takers, osd)
			domainWeights[domainOf(osd.ID)] += weightOf(osd.ID)
		}
	}
	domainShares := sharesOfData(domainWeights, spread.copies)

	// Both estimates are the raw data at which the first OSD is full.
	byWeight := math.Inf(1)
	byDomain := math.Inf(1)
	for _, osd := range takers {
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

// sharesOfData divides raw data among failure domains by their weights, except that no domain gets more than one of the copies.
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
