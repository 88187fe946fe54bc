// Package config reconciles Ceph configuration with the CephCluster spec: options in the mon
// config database, the full ratios, and require-osd-release.
//
// It removes options it has set once they are no longer desired, and never touches other options.
// Values from Secrets are written only to Ceph and, hashed, to OptionsRecord.
package config

import (
	"context"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
	cephconfig "github.com/castellan-storage/castellan/internal/ceph/config"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	cephstatus "github.com/castellan-storage/castellan/internal/ceph/status"
	"github.com/castellan-storage/castellan/internal/cluster/options"
	"github.com/castellan-storage/castellan/internal/endpoints"
	"github.com/castellan-storage/castellan/internal/kit"
)

const insecureReclaim = "auth_allow_insecure_global_id_reclaim"

// withoutLockoutOfOldClients returns want without the operator's default for insecureReclaim while Ceph warns of clients
// that reclaim their global IDs insecurely, because that default would lock them out. If the user has chosen a value, or
// the option is already set in Ceph, want is returned as it is.
func withoutLockoutOfOldClients(
	ctx context.Context, commander ceph.Commander, want map[options.Option]options.Value, have []cephconfig.Option,
) (map[options.Option]options.Value, error) {
	option := options.Option{Who: "mon", Name: insecureReclaim}
	if !want[option].Default || slices.ContainsFunc(have, func(h cephconfig.Option) bool { return h.Name == option.Name }) {
		return want, nil
	}

	health, err := cephstatus.New(commander).Health(ctx)
	if err != nil {
		return nil, fmt.Errorf("looking for clients that need %s: %w", option.Name, err)
	}
	if _, found := health.Checks["AUTH_INSECURE_GLOBAL_ID_RECLAIM"]; found {
		want = maps.Clone(want)
		delete(want, option)
	}
	return want, nil
}

// defaultOptions returns the default settings of every cluster. User settings override them.
func defaultOptions(cl *cephv1.CephCluster, mons endpoints.List) map[options.Option]options.Value {
	opts := map[options.Option]options.Value{
		{Who: "global", Name: "mon_allow_pool_delete"}:   options.Default("true"),
		{Who: "global", Name: "mon_allow_pool_size_one"}: options.Default("true"),
		{Who: "global", Name: "mon_cluster_log_file"}:    options.Default(""),
		{Who: "mon", Name: insecureReclaim}:              options.Default("false"),
	}
	if cl.Spec.LogCollector.Enabled {
		opts[options.Option{Who: "global", Name: "log_to_file"}] = options.Value{Text: ceph.NewSecret("true"), From: "spec.logCollector.enabled"}
	}
	if cl.Spec.NodeFencing.Timeout != nil {
		// Otherwise the session of a dead client looks alive for five minutes.
		opts[options.Option{Who: "mds", Name: "mds_defer_session_stale"}] = options.Value{Text: ceph.NewSecret("false"), From: "spec.nodeFencing.timeout"}
	}
	addNetworkOptions(cl, mons, opts)
	return opts
}

// mirrorDefaults returns the further defaults of a cluster that runs rbd-mirror.
func mirrorDefaults() map[options.Option]options.Value {
	// A copy that the daemon discards for a resync, or because its primary was disabled or deleted, may be the one that the
	// user meant to keep. It stays in the trash for a day.
	return map[options.Option]options.Value{{Who: "global", Name: "rbd_mirroring_delete_delay"}: options.Default("86400")}
}

// desiredOptions overlays the user's settings on defaultOptions. secrets holds the resolved
// cephConfigFromSecret values, over which cephConfig wins.
func desiredOptions(cl *cephv1.CephCluster, mons endpoints.List, secrets map[options.Option]options.Value) map[options.Option]options.Value {
	opts := defaultOptions(cl, mons)
	maps.Copy(opts, secrets)
	for who, section := range cl.Spec.CephConfig {
		for name, value := range section {
			from := fmt.Sprintf("spec.cephConfig[%s][%s]", who, name)
			opts[options.Option{Who: who, Name: options.Normalize(name)}] = options.Value{Text: ceph.NewSecret(value), From: from}
		}
	}
	return opts
}

// Ratio sets one of the full ratios.
type Ratio struct {
	// Name is full, backfillfull or nearfull.
	Name  string
	Value float64
}

func (r Ratio) change() ceph.Change {
	switch r.Name {
	case "full":
		return cephosd.SetFullRatio(r.Value)
	case "backfillfull":
		return cephosd.SetBackfillfullRatio(r.Value)
	}
	return cephosd.SetNearfullRatio(r.Value)
}

func (r Ratio) event() kit.Event {
	fields := map[string]string{"full": "fullRatio", "backfillfull": "backfillFullRatio", "nearfull": "nearFullRatio"}
	return options.Replaced("the "+r.Name+" ratio", "spec.storage."+fields[r.Name])
}

// Ceph's default ratios, restored when a ratio is removed from the spec.
const (
	defaultFull         = 0.95
	defaultBackfillFull = 0.90
	defaultNearFull     = 0.85
)

// ratioKey returns a ratio's record key, which cannot collide with a Ceph option.
func ratioKey(name string) string { return "ratio " + name }

// planRatios returns the ratio changes, ordered so that near <= backfill <= full holds after every
// step, and the record entries for the spec's ratios. A ratio absent from the spec is reset to
// Ceph's default only if it still has the value the spec last set.
func planRatios(storage cephv1.StorageScopeSpec, osdMap cephosd.Map, record options.Record) (out []Ratio, entries options.Record) {
	steps := []struct {
		name string
		// requested is the spec's value, or nil.
		requested *float64
		// have is the value in Ceph, byDefault is Ceph's default, and next is the value to set.
		have, byDefault, next float64
	}{
		{name: "full", requested: storage.FullRatio, have: osdMap.FullRatio, byDefault: defaultFull},
		{name: "backfillfull", requested: storage.BackfillFullRatio, have: osdMap.BackfillfullRatio, byDefault: defaultBackfillFull},
		{name: "nearfull", requested: storage.NearFullRatio, have: osdMap.NearfullRatio, byDefault: defaultNearFull},
	}

	entries = options.Record{}
	for i := range steps {
		ratio := &steps[i]
		entry := record[ratioKey(ratio.name)]
		lastSet, err := strconv.ParseFloat(entry.Want, 64)
		stillAsLastSet := err == nil && !ratiosDiffer(ratio.have, lastSet)

		ratio.next = ratio.have
		switch {
		case ratio.requested != nil:
			ratio.next = *ratio.requested
			entries[ratioKey(ratio.name)] = options.Entry{Want: strconv.FormatFloat(*ratio.requested, 'f', -1, 64)}
		case stillAsLastSet && ratiosDiffer(ratio.have, ratio.byDefault):
			// The ratio has left the spec. Its entry stays until the reset has taken effect.
			ratio.next = ratio.byDefault
			entries[ratioKey(ratio.name)] = entry
		}
	}

	// Raising starts with the highest ratio, and lowering with the lowest.
	for _, ratio := range steps {
		if ratiosDiffer(ratio.next, ratio.have) && ratio.next > ratio.have {
			out = append(out, Ratio{Name: ratio.name, Value: ratio.next})
		}
	}
	for _, ratio := range slices.Backward(steps) {
		if ratiosDiffer(ratio.next, ratio.have) && ratio.next < ratio.have {
			out = append(out, Ratio{Name: ratio.name, Value: ratio.next})
		}
	}
	return out, entries
}

// ratiosDiffer compares ratios with a tolerance, because Ceph stores them with reduced precision.
func ratiosDiffer(a, b float64) bool { return math.Abs(a-b) > 1e-6 }
