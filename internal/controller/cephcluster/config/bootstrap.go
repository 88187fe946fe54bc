package config

import (
	"time"

	cephconfig "github.com/castellan-storage/castellan/internal/ceph/config"
	"github.com/castellan-storage/castellan/internal/cluster/options"
)

// During bootstrap, daemons report to the mgr every second instead of every five
// (mgr_stats_period), so the first PG shows as clean up to ten seconds sooner. The option is
// removed once all PGs are clean, restoring Ceph's default.

// bootstrapTimeout bounds bootstrap, because a cluster with too few OSDs never gets its first
// pool.
const bootstrapTimeout = 15 * time.Minute

// bootstrapRequeue is the requeue interval during bootstrap.
const bootstrapRequeue = 5 * time.Second

// Bootstrapping is the state that determines whether a cluster is still bootstrapping.
type Bootstrapping struct {
	// Age of the CephCluster.
	Age time.Duration
	// Pools is the pool count. The mgr creates the first pool as soon as there are enough OSDs, so
	// a cluster without pools has never held data.
	Pools int
	// AllClean reports whether all PGs are active+clean. It is queried only while the option is
	// set.
	AllClean bool
}

// bootstrapOption returns the option set during bootstrap.
func bootstrapOption() fallback {
	return fallback{options.Option{Who: "mgr", Name: "mgr_stats_period"}, "1"}
}

// inProgress reports whether the option is set and bootstrapTimeout has not expired.
func (b Bootstrapping) inProgress(record options.Record) bool {
	return b.Age < bootstrapTimeout && bootstrapOption().setByOperator(record)
}

// needsOption reports whether the option should be set, assuming no one else has set it. Only a cluster without pools
// gets the option. If the operator has already set it, it stays until the first pool's PGs are clean.
func (b Bootstrapping) needsOption(alreadySet bool) bool {
	switch {
	case b.Age >= bootstrapTimeout:
		return false
	case alreadySet:
		return b.Pools == 0 || !b.AllClean
	}
	return b.Pools == 0
}

// add returns want with the bootstrap option if that is needed, and the record to pass to Compare. See fallback.add.
func (b Bootstrapping) add(
	want map[options.Option]options.Value, have []cephconfig.Option, record options.Record,
) (map[options.Option]options.Value, options.Record) {
	return bootstrapOption().add(b.needsOption(bootstrapOption().setByOperator(record)), want, have, record)
}
