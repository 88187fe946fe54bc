// Package stopcheck tells the operator and the plugin whether Ceph can spare some OSDs.
package stopcheck

import (
	"context"
	"slices"

	"github.com/castellan-storage/castellan/internal/ceph"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/ceph/pg"
)

// OkToStop is `osd ok-to-stop`, which only counts replicas, plus the rule of stretch mode: a PG is
// inactive without a replica in each zone.
func OkToStop(ctx context.Context, c ceph.Commander, mode cephosd.Stretch, ids []int) (cephosd.StopAnswer, error) {
	answer, err := cephosd.New(c).OkToStop(ctx, 0, ids...)
	if err != nil || !answer.OK || !mode.Enabled {
		return answer, err
	}
	tree, err := cephosd.New(c).Tree(ctx)
	if err != nil {
		return cephosd.StopAnswer{}, err
	}
	pgs, err := pg.New(c).Dump(ctx)
	if err != nil {
		return cephosd.StopAnswer{}, err
	}
	answer.BadInactive = lastInZone(tree, mode.BucketType, pgs, ids)
	answer.OK = len(answer.BadInactive) == 0
	return answer, nil
}

// lastInZone returns the PGs that would have no running replica left in a zone without the OSDs.
func lastInZone(tree cephosd.Tree, zoneType int, pgs []pg.PG, ids []int) (bad []string) {
	var byName map[string]string
	if i := slices.IndexFunc(tree.Nodes, func(n cephosd.Node) bool { return n.TypeID == zoneType }); i >= 0 {
		byName = tree.Buckets(tree.Nodes[i].Type)
	}
	zone, stays := map[int]string{}, map[int]bool{}
	for _, n := range tree.Nodes {
		zone[n.ID], stays[n.ID] = byName[n.Name], n.Status == "up" && !slices.Contains(ids, n.ID)
	}
	for _, p := range pgs {
		if slices.ContainsFunc(p.Acting, func(id int) bool {
			return slices.Contains(ids, id) && !slices.ContainsFunc(p.Acting, func(other int) bool { return stays[other] && zone[other] == zone[id] })
		}) {
			bad = append(bad, p.ID)
		}
	}
	return bad
}
