package config

import (
	"fmt"
	"maps"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/castellan-storage/castellan/internal/cluster/options"
)

var (
	statsPeriod = options.Option{Who: "mgr", Name: "mgr_stats_period"}

	// These are the stages of bootstrap: no pool yet, a first pool with unclean PGs, and all PGs clean.
	brandNew = Bootstrapping{Age: time.Minute}
	unclean  = Bootstrapping{Age: time.Minute, Pools: 1}
	cleaned  = Bootstrapping{Age: time.Minute, Pools: 1, AllClean: true}
)

// reconcileOnce reconciles a database, and simulates a crash once writesLeft is used up. It returns the stored record, and
// whether the reconcile completed. With no writes left, it completes only if there is nothing to do.
func reconcileOnce(db database, stage Bootstrapping, fromSpec map[options.Option]options.Value, record options.Record, writesLeft int) (options.Record, bool) {
	want, compared := stage.add(fromSpec, db.dump(), record)
	change := options.Compare(want, db.dump(), compared)

	mayWrite := func() bool {
		writesLeft--
		return writesLeft >= 0
	}
	if !maps.Equal(change.Record, record) {
		if !mayWrite() {
			return record, false
		}
		record = change.Record
	}
	for _, s := range change.Set {
		if !mayWrite() {
			return record, false
		}
		db[s.Option] = s.Value.Text.Reveal()
	}
	for _, r := range change.Remove {
		if !mayWrite() {
			return record, false
		}
		delete(db, r.Option)
	}
	return record, true
}

// converge reconciles until there are no more writes.
func converge(t *testing.T, db database, stage Bootstrapping, fromSpec map[options.Option]options.Value, record options.Record) options.Record {
	t.Helper()
	const enoughWrites = 9
	for range 5 {
		if _, idle := reconcileOnce(db, stage, fromSpec, record, 0); idle {
			return record
		}
		record, _ = reconcileOnce(db, stage, fromSpec, record, enoughWrites)
	}
	t.Fatalf("does not come to rest: %v, record %v", db, record)
	return nil
}

// The option is set for a new cluster, and removed when its PGs are clean or the time is up.
func TestBootstrapOptionIsRemoved(t *testing.T) {
	for _, end := range []Bootstrapping{cleaned, {Age: bootstrapTimeout}, {Age: time.Hour, Pools: 3}} {
		db, fromSpec := database{}, map[options.Option]options.Value{}
		record := converge(t, db, brandNew, fromSpec, options.Record{})
		if db[statsPeriod] != "1" {
			t.Fatal("a new cluster lacks the option, want it set to 1")
		}
		if record = converge(t, db, unclean, fromSpec, record); db[statsPeriod] != "1" {
			t.Error("the option is gone before the PGs are clean")
		}
		record = converge(t, db, end, fromSpec, record)
		// Bootstrap does not resume when PGs become unclean.
		record = converge(t, db, Bootstrapping{Age: end.Age, Pools: 1}, fromSpec, record)
		if len(db)+len(record) != 0 {
			t.Errorf("%+v: left over: %v, record %v", end, db, record)
		}
	}
}

// The operator crashes after each write of each reconcile, once or twice.
func TestBootstrapSurvivesCrashes(t *testing.T) {
	stages := []Bootstrapping{brandNew, unclean, cleaned}
	for firstWrites := range 4 {
		for secondWrites := range 4 {
			for at, stage := range stages {
				db, fromSpec, record := database{}, map[options.Option]options.Value{}, options.Record{}
				for _, before := range stages[:at] {
					record = converge(t, db, before, fromSpec, record)
				}
				record, _ = reconcileOnce(db, stage, fromSpec, record, firstWrites)
				record, _ = reconcileOnce(db, stage, fromSpec, record, secondWrites)
				for _, after := range stages[at:] {
					record = converge(t, db, after, fromSpec, record)
				}
				if len(db)+len(record) != 0 {
					t.Errorf("crashes after %d and %d writes in stage %d: left over: %v, record %v", firstWrites, secondWrites, at, db, record)
				}
			}
		}
	}
}

// A value that the user sets, in any section and at any time, is what remains after bootstrap.
func TestBootstrapKeepsUserValue(t *testing.T) {
	globalStatsPeriod := options.Option{Who: "global", Name: "mgr_stats_period"}
	for _, tc := range []struct {
		name      string
		inCeph    database // before the first reconcile
		fromSpec  map[options.Option]options.Value
		meanwhile func(db database) // the user's change after the operator has set the option
		want      database
	}{
		{name: "set at the same place", inCeph: database{statsPeriod: "10"}, want: database{statsPeriod: "10"}},
		{name: "set to the same value", inCeph: database{statsPeriod: "1"}, want: database{statsPeriod: "1"}},
		{name: "set for all daemons", inCeph: database{globalStatsPeriod: "10"}, want: database{globalStatsPeriod: "10"}},
		{name: "set by the spec", fromSpec: map[options.Option]options.Value{statsPeriod: options.Plain("7")}, want: database{statsPeriod: "7"}},
		{name: "set to the same value by the spec", fromSpec: map[options.Option]options.Value{statsPeriod: options.Plain("1")}, want: database{statsPeriod: "1"}},
		{name: "changed meanwhile", meanwhile: func(db database) { db[statsPeriod] = "3" }, want: database{statsPeriod: "3"}},
		{name: "removed meanwhile", meanwhile: func(db database) { delete(db, statsPeriod) }, want: database{}},
		{name: "set for all daemons meanwhile", meanwhile: func(db database) { db[globalStatsPeriod] = "3" }, want: database{globalStatsPeriod: "3"}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			db := database{}
			maps.Copy(db, tc.inCeph)
			record := converge(t, db, brandNew, tc.fromSpec, options.Record{})
			if tc.meanwhile != nil {
				tc.meanwhile(db)
			}
			for i, stage := range []Bootstrapping{unclean, cleaned, {Age: time.Hour, Pools: 1}} {
				if record = converge(t, db, stage, tc.fromSpec, record); i > 0 {
					if diff := cmp.Diff(tc.want, db); diff != "" {
						t.Errorf("stage %d (-want +got):\n%s", i, diff)
					}
				}
			}
		})
	}
}

// An old cluster never gets the option, whatever its state.
func TestBootstrapSkipsOldClusters(t *testing.T) {
	for _, stage := range []Bootstrapping{unclean, cleaned, {Age: bootstrapTimeout}, {Age: 24 * time.Hour}, {Age: time.Hour, Pools: 2}} {
		if record, idle := reconcileOnce(database{}, stage, map[options.Option]options.Value{}, options.Record{}, 0); !idle || len(record) != 0 {
			t.Errorf("%+v: record %s, want no write and an empty record", stage, fmt.Sprint(record))
		}
	}
}

// An option removed from the spec is removed from Ceph, even if it had the bootstrap value.
func TestBootstrapOptionRemovedFromSpec(t *testing.T) {
	for _, v := range []string{"1", "10"} {
		db := database{}
		record := converge(t, db, Bootstrapping{Age: time.Hour, Pools: 1}, map[options.Option]options.Value{statsPeriod: options.Plain(v)}, options.Record{})
		record = converge(t, db, Bootstrapping{Age: time.Hour, Pools: 1}, map[options.Option]options.Value{}, record)
		if len(db)+len(record) != 0 {
			t.Errorf("%s: left over: %v, record %v", v, db, record)
		}
	}
}
