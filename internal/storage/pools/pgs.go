package pools

import "cmp"

// Ceph's autoscaler gives even an empty pool 32 PGs. On three OSDs, every OSD holds all PGs of a pool of size 3, so a
// block pool, a filesystem and an object store would leave room for only two more pools below mon_max_pg_per_osd, 250.
// On so few OSDs, a new pool therefore gets a minimum of 16 PGs. Four OSDs need no help: they have room for five more pools.
const (
	fewOSDs         = 3
	minPGsOnFewOSDs = 16
)

// minPGsOfNewPool returns the pg_num_min with which a pool is created, or 0 for Ceph's default. The value is only a
// lower bound: the autoscaler still adds PGs when the pool fills or the cluster grows.
func (s State) minPGsOfNewPool(desired Desired) int {
	parameters := desired.Spec.Parameters
	specSetsPGs := parameters["pg_num"] != "" || parameters["pg_num_min"] != "" || parameters["pg_num_max"] != ""
	if specSetsPGs {
		return desired.number("pg_num_min")
	}

	// Without the autoscaler the bound has no use, and would make Ceph refuse a lower pg_num.
	mode := cmp.Or(parameters["pg_autoscale_mode"], s.Option("osd_pool_default_pg_autoscale_mode"), "on")
	if mode != "on" {
		return 0
	}

	osds := s.domains(subtree(s.rootAndClass(desired)), "osd").Len()
	if osds > fewOSDs {
		return 0
	}
	return minPGsOnFewOSDs
}
