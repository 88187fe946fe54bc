// Package config reconciles Ceph configuration with the CephCluster spec: options in the mon
// config database, the full ratios, and require-osd-release.
//
// It removes options it has set once they are no longer desired, and never touches other options.
// Values from Secrets are written only to Ceph and, hashed, to OptionsRecord.
package config

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/cluster/options"
	"github.com/castellan-storage/castellan/internal/endpoints"
)

// base returns the default settings of every cluster. User settings override them.
func base(cl *cephv1.CephCluster, mons endpoints.List) map[options.Option]options.Value {
	opts := map[options.Option]options.Value{
		{Who: "global", Name: "mon_allow_pool_delete"}:              options.Plain("true"),
		{Who: "global", Name: "mon_allow_pool_size_one"}:            options.Plain("true"),
		{Who: "global", Name: "mon_cluster_log_file"}:               options.Plain(""),
		{Who: "mon", Name: "auth_allow_insecure_global_id_reclaim"}: options.Plain("false"),
	}
	if cl.Spec.LogCollector.Enabled {
		opts[options.Option{Who: "global", Name: "log_to_file"}] = options.Plain("true")
	}
	networkOptions(cl, mons, opts)
	return opts
}

// desiredOptions overlays the user's settings on base. secrets holds the resolved
// cephConfigFromSecret values.
func desiredOptions(cl *cephv1.CephCluster, mons endpoints.List, secrets map[options.Option]options.Value) map[options.Option]options.Value {
	opts := base(cl, mons)
	for who, m := range cl.Spec.CephConfig {
		for k, v := range m {
			opts[options.Option{Who: who, Name: options.Normalize(k)}] = options.Value{Text: ceph.NewSecret(v), From: fmt.Sprintf("spec.cephConfig[%s][%s]", who, k)}
		}
	}
	maps.Copy(opts, secrets)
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

// Ceph's default ratios, restored when a ratio is removed from the spec.
const (
	defaultFull         = 0.95
	defaultBackfillFull = 0.90
	defaultNearFull     = 0.85
)

// ratioKey returns a ratio's record key, which cannot collide with a Ceph option.
func ratioKey(name string) string { return "ratio " + name }

// ratios returns the ratio changes, ordered so that near <= backfill <= full holds after every
// step, and the record entries for the spec's ratios. A ratio absent from the spec is reset to
// Ceph's default only if it still has the value the spec last set.
func ratios(s cephv1.StorageScopeSpec, m cephosd.Map, record options.Record) (out []Ratio, entries options.Record) {
	steps := []struct {
		name                 string
		requested            *float64
		have, otherwise, new float64
	}{
		{name: "full", requested: s.FullRatio, have: m.FullRatio, otherwise: defaultFull},
		{name: "backfillfull", requested: s.BackfillFullRatio, have: m.BackfillfullRatio, otherwise: defaultBackfillFull},
		{name: "nearfull", requested: s.NearFullRatio, have: m.NearfullRatio, otherwise: defaultNearFull},
	}
	entries = options.Record{}
	for i := range steps {
		st := &steps[i]
		entry := record[ratioKey(st.name)]
		asked, err := strconv.ParseFloat(entry.Want, 64)
		st.new = st.have
		switch {
		case st.requested != nil:
			st.new, entries[ratioKey(st.name)] = *st.requested, options.Entry{Want: strconv.FormatFloat(*st.requested, 'f', -1, 64)}
		case err == nil && !differ(st.have, asked) && differ(st.have, st.otherwise):
			st.new, entries[ratioKey(st.name)] = st.otherwise, entry
		}
	}
	for _, st := range steps { // raising starts at the top
		if differ(st.new, st.have) && st.new > st.have {
			out = append(out, Ratio{st.name, st.new})
		}
	}
	for _, st := range slices.Backward(steps) { // lowering at the bottom
		if differ(st.new, st.have) && st.new < st.have {
			out = append(out, Ratio{st.name, st.new})
		}
	}
	return out, entries
}

// differ compares ratios with a tolerance, because Ceph stores them with reduced precision.
func differ(a, b float64) bool { return math.Abs(a-b) > 1e-6 }
