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
	foundingOpt = options.Option{Who: "mgr", Name: "mgr_stats_period"}
	brandNew    = Bootstrapping{Age: time.Minute}
	unclean     = Bootstrapping{Age: time.Minute, Pools: 1}
	cleaned     = Bootstrapping{Age: time.Minute, Pools: 1, AllClean: true}
)

// reconcileOnce reconciles a database, simulating a crash after the given number of writes, and
// reports whether it completed.
func reconcileOnce(d database, f Bootstrapping, users map[options.Option]options.Value, rec options.Record, writes int) (options.Record, bool) {
	want, compared := f.add(users, d.dump(), rec)
	c := options.Compare(want, d.dump(), compared)
	step := func() bool { writes--; return writes >= 0 }
	if !maps.Equal(c.Record, rec) {
		if !step() {
			return rec, false
		}
		rec = c.Record
	}
	for _, s := range c.Set {
		if !step() {
			return rec, false
		}
		d[s.Option] = s.Value.Text.Reveal()
	}
	for _, r := range c.Remove {
		if !step() {
			return rec, false
		}
		delete(d, r.Option)
	}
	return rec, true
}

// converge reconciles until there are no more writes.
func converge(t *testing.T, d database, f Bootstrapping, users map[options.Option]options.Value, rec options.Record) options.Record {
	t.Helper()
	for range 5 {
		if _, idle := reconcileOnce(d, f, users, rec, 0); idle {
			return rec
		}
		rec, _ = reconcileOnce(d, f, users, rec, 9)
	}
	t.Fatalf("does not come to rest: %v, record %v", d, rec)
	return nil
}

func TestBootstrapOptionIsRemoved(t *testing.T) {
	for _, end := range []Bootstrapping{cleaned, {Age: bootstrapTimeout}, {Age: time.Hour, Pools: 3}} {
		d, users := database{}, map[options.Option]options.Value{}
		rec := converge(t, d, brandNew, users, options.Record{})
		if d[foundingOpt] != "1" {
			t.Fatal("a new cluster reports as seldom as an old one")
		}
		if rec = converge(t, d, unclean, users, rec); d[foundingOpt] != "1" {
			t.Error("it is gone before the PGs are clean")
		}
		rec = converge(t, d, end, users, rec)
		// Bootstrap does not resume when PGs become unclean.
		rec = converge(t, d, Bootstrapping{Age: end.Age, Pools: 1}, users, rec)
		if len(d)+len(rec) != 0 {
			t.Errorf("%+v: left over: %v, record %v", end, d, rec)
		}
	}
}

// The operator crashes after each write of each reconcile, once or twice.
func TestBootstrapSurvivesCrashes(t *testing.T) {
	stages := []Bootstrapping{brandNew, unclean, cleaned}
	for first := range 4 {
		for second := range 4 {
			for at, f := range stages {
				d, users, rec := database{}, map[options.Option]options.Value{}, options.Record{}
				for _, before := range stages[:at] {
					rec = converge(t, d, before, users, rec)
				}
				rec, _ = reconcileOnce(d, f, users, rec, first)
				rec, _ = reconcileOnce(d, f, users, rec, second)
				for _, after := range stages[at:] {
					rec = converge(t, d, after, users, rec)
				}
				if len(d)+len(rec) != 0 {
					t.Errorf("dead after %d and %d writes in stage %d: left over: %v, record %v", first, second, at, d, rec)
				}
			}
		}
	}
}

func TestBootstrapKeepsUserValue(t *testing.T) {
	other := options.Option{Who: "global", Name: "mgr_stats_period"}
	for _, tc := range []struct {
		name  string
		begin database                         // before the cluster is looked at
		users map[options.Option]options.Value // by the spec
		then  func(d database)                 // once the option is set
		want  database
	}{
		{name: "set at the same place", begin: database{foundingOpt: "10"}, want: database{foundingOpt: "10"}},
		{name: "set to the same value", begin: database{foundingOpt: "1"}, want: database{foundingOpt: "1"}},
		{name: "set for all daemons", begin: database{other: "10"}, want: database{other: "10"}},
		{name: "set by the spec", users: map[options.Option]options.Value{foundingOpt: options.Plain("7")}, want: database{foundingOpt: "7"}},
		{name: "set to the same value by the spec", users: map[options.Option]options.Value{foundingOpt: options.Plain("1")}, want: database{foundingOpt: "1"}},
		{name: "changed meanwhile", then: func(d database) { d[foundingOpt] = "3" }, want: database{foundingOpt: "3"}},
		{name: "removed meanwhile", then: func(d database) { delete(d, foundingOpt) }, want: database{}},
		{name: "set for all daemons meanwhile", then: func(d database) { d[other] = "3" }, want: database{other: "3"}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			d := database{}
			maps.Copy(d, tc.begin)
			rec := converge(t, d, brandNew, tc.users, options.Record{})
			if tc.then != nil {
				tc.then(d)
			}
			for i, f := range []Bootstrapping{unclean, cleaned, {Age: time.Hour, Pools: 1}} {
				if rec = converge(t, d, f, tc.users, rec); i > 0 {
					if diff := cmp.Diff(tc.want, d); diff != "" {
						t.Errorf("stage %d (-want +got):\n%s", i, diff)
					}
				}
			}
		})
	}
}

// An old cluster never gets the option, whatever its state.
func TestBootstrapSkipsOldClusters(t *testing.T) {
	for _, f := range []Bootstrapping{unclean, cleaned, {Age: bootstrapTimeout}, {Age: 24 * time.Hour}, {Age: time.Hour, Pools: 2}} {
		if rec, idle := reconcileOnce(database{}, f, map[options.Option]options.Value{}, options.Record{}, 0); !idle || len(rec) != 0 {
			t.Errorf("%+v: %s", f, fmt.Sprint(rec))
		}
	}
}

// An option removed from the spec is removed from Ceph, even if it had the bootstrap value.
func TestBootstrapOptionRemovedFromSpec(t *testing.T) {
	for _, v := range []string{"1", "10"} {
		d := database{}
		rec := converge(t, d, Bootstrapping{Age: time.Hour, Pools: 1}, map[options.Option]options.Value{foundingOpt: options.Plain(v)}, options.Record{})
		rec = converge(t, d, Bootstrapping{Age: time.Hour, Pools: 1}, map[options.Option]options.Value{}, rec)
		if len(d)+len(rec) != 0 {
			t.Errorf("%s: left over: %v, record %v", v, d, rec)
		}
	}
}
