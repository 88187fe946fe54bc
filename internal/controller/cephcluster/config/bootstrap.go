package config

import (
	"maps"
	"time"

	cephconfig "github.com/castellan-storage/castellan/internal/ceph/config"
	"github.com/castellan-storage/castellan/internal/cluster/options"
)

// During bootstrap, daemons report to the mgr every second instead of every five
// (mgr_stats_period), so the first PG shows as clean up to ten seconds sooner. The option is
// removed once all PGs are clean, restoring Ceph's default.

// The name, config section and value (whole seconds) of the bootstrap option.
const (
	bootstrapName  = "mgr_stats_period"
	bootstrapWho   = "mgr"
	bootstrapValue = "1"
)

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
func bootstrapOption() options.Option { return options.Option{Who: bootstrapWho, Name: bootstrapName} }

// begun reports whether the record holds the option with its bootstrap value.
func begun(record options.Record) bool {
	e, known := record[bootstrapOption().String()]
	return known && e.Wants(bootstrapValue)
}

// inProgress reports whether the option is set and bootstrapTimeout has not expired.
func (f Bootstrapping) inProgress(record options.Record) bool {
	return f.Age < bootstrapTimeout && begun(record)
}

// needsOption reports whether the option should be set, assuming no one else has set it.
func (f Bootstrapping) needsOption(begun bool) bool {
	switch {
	case f.Age >= bootstrapTimeout:
		return false
	case begun:
		return f.Pools == 0 || !f.AllClean
	}
	return f.Pools == 0
}

// add adds the option to the desired settings and returns the record to pass to Compare. If
// someone else has set the option, it is dropped from the record so that Compare leaves it alone.
func (f Bootstrapping) add(
	want map[options.Option]options.Value, have []cephconfig.Option, record options.Record,
) (map[options.Option]options.Value, options.Record) {
	for o := range want {
		if o.Name == bootstrapName {
			return want, record
		}
	}
	o, begun := bootstrapOption(), begun(record)
	for _, h := range have {
		switch {
		case h.Name != bootstrapName:
		case !begun:
			return want, record
		case h.Who() == o.Who && !options.Equal(h.Value, bootstrapValue):
			record = maps.Clone(record)
			delete(record, o.String())
			return want, record
		}
	}
	if f.needsOption(begun) {
		all := map[options.Option]options.Value{o: options.Plain(bootstrapValue)}
		maps.Copy(all, want)
		want = all
	}
	return want, record
}
