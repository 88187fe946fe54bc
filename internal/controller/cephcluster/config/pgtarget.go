package config

import (
	"strconv"

	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/ceph/pool"
	"github.com/castellan-storage/castellan/internal/cluster/options"
	"github.com/castellan-storage/castellan/internal/release"
)

// roomToGrow is the number of PG replicas that a pool of three copies has after its first growth from 32 PGs. The autoscaler
// takes no smaller step, because it acts only on a count that is off by more than a factor of three.
const roomToGrow = 128 * 3

// pgTargetDefault returns a default for mon_target_pg_per_osd if no pool could grow with Ceph's own, and otherwise nothing.
//
// Since 20.2.5 the autoscaler changes no pool while all pools together would exceed that target. With many pools on few OSDs,
// their minimums alone do. The target is raised only as far as needed, because a higher one splits the PGs of full pools.
func pgTargetDefault(version release.Version, osdMap cephosd.Map) map[options.Option]options.Value {
	if !version.Has(release.StrictPGTarget) || len(osdMap.OSDs) == 0 {
		return nil
	}

	// A pool counts with no more than the usual minimum. Otherwise each growth would raise the target, and so cause the next.
	replicas := roomToGrow
	for _, p := range osdMap.Pools {
		replicas += min(p.PGNum, pool.DefaultMinPGs) * p.Size
	}
	target := min(replicas/len(osdMap.OSDs), pool.MaxPGsPerOSD)

	if target <= version.TargetPGsPerOSD() {
		return nil
	}
	return map[options.Option]options.Value{{Who: "global", Name: "mon_target_pg_per_osd"}: options.Default(strconv.Itoa(target))}
}
