package config

import (
	"encoding/json"
	"maps"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/budget"
	"github.com/castellan-storage/castellan/internal/cluster/options"
	"github.com/castellan-storage/castellan/internal/daemons/rollout"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
)

func TestFastPeeringFollowsTheRollout(t *testing.T) {
	const done, restarting = "ReconcileSucceeded", rollout.ReasonRestarting
	mon, global := options.Option{Who: "mon", Name: "paxos_propose_interval"}, options.Option{Who: "global", Name: "paxos_propose_interval"}
	type step struct {
		reason    string
		age, idle time.Duration
		set, want database
		next      time.Duration
	}
	fast, none := database{mon: "0.1"}, database{}
	begin := step{reason: restarting, want: fast}
	for name, steps := range map[string][]step{
		"no rollout":            {{reason: done, want: none}, {reason: budget.ReasonOSD, want: none}},
		"completed":             {begin, {reason: done, age: 10 * time.Second, want: fast, next: 20 * time.Second}, {reason: done, age: 30 * time.Second, want: none}},
		"paused and resumed":    {begin, {reason: rollout.ReasonPaused, age: time.Minute, want: none}, begin},
		"failed canary":         {begin, {reason: rollout.ReasonNotRecovered, age: time.Minute, want: none}},
		"between batches":       {begin, {reason: budget.ReasonOSD, age: 5 * time.Second, want: fast}},
		"hung":                  {begin, {reason: restarting, age: time.Hour, idle: time.Hour, want: none}},
		"a large cluster":       {begin, {reason: restarting, age: 7 * time.Hour, idle: time.Minute, want: fast}},
		"a clock was ahead":     {begin, {reason: done, age: -time.Hour, want: none}},
		"the user's value":      {{reason: restarting, set: database{global: "2"}, want: database{global: "2"}}},
		"the user's equal one":  {{reason: restarting, set: fast, want: fast}, {reason: done, age: time.Minute, want: fast}},
		"changed in the middle": {begin, {reason: restarting, set: database{mon: "2"}, want: database{mon: "2"}}, {reason: done, age: time.Minute, want: database{mon: "2"}}},
	} {
		t.Run(name, func(t *testing.T) {
			now, d, record := time.Unix(1e9, 0), database{}, options.Record{}
			for i, s := range steps {
				for o, v := range s.set {
					d[o] = v
				}
				cl := &cephv1.CephCluster{}
				cl.Status.Components = map[string]cephv1.ComponentStatus{
					names.ComponentOSD: {Reason: s.reason, Since: metav1.NewTime(now.Add(-s.age)), Updated: metav1.NewTime(now.Add(-s.idle))},
				}
				var p kit.Plan
				for range 3 {
					p = (&Controller{}).Plan(cl, Observed{Now: now, Ready: true, Bootstrapping: cleaned, Current: d.dump(), Record: record})
					record, _ = carryOut(t, p, d, record)
				}
				got := maps.Clone(d)
				maps.DeleteFunc(got, func(o options.Option, _ string) bool { return o.Name != mon.Name })
				if diff := cmp.Diff(s.want, got); diff != "" || len(p.Do)+len(p.Apply) > 0 || s.next > 0 && p.Next != s.next {
					t.Fatalf("step %d: next in %v, still to do: %v %v, (-want +got):\n%s", i, p.Next, p.Do, p.Apply, diff)
				}
			}
		})
	}
}

func TestShutdownTimeoutsYieldToTheUser(t *testing.T) {
	limit, wait := options.Option{Who: "osd", Name: "osd_fast_shutdown_timeout"}, options.Option{Who: "osd", Name: "osd_mon_shutdown_timeout"}
	globalWait := options.Option{Who: "global", Name: wait.Name}
	for name, tc := range map[string]struct{ set, want database }{
		"no value":      {nil, database{limit: "0", wait: "20"}},
		"a wait":        {database{wait: "3"}, database{limit: "0", wait: "3"}},
		"a global wait": {database{globalWait: "3"}, database{limit: "0", globalWait: "3"}},
		"a limit, which the longer wait would exceed": {database{limit: "15"}, database{limit: "15"}},
	} {
		for _, how := range []string{"before adoption", "by hand", "in the spec"} {
			d, record, spec := database{}, options.Record{}, map[options.Option]options.Value{}
			for i := range 8 {
				for o, v := range tc.set {
					if how == "in the spec" && i == 4 {
						spec[o] = options.Plain(v)
					} else if how == "by hand" && i == 4 || how == "before adoption" && i == 0 {
						d[o] = v
					}
				}
				p := (&Controller{}).Plan(&cephv1.CephCluster{}, Observed{Ready: true, Bootstrapping: cleaned, Desired: spec, Current: d.dump(), Record: record})
				if record, _ = carryOut(t, p, d, record); i == 7 && (len(p.Do)+len(p.Apply) > 0 || !maps.Equal(d, tc.want)) {
					t.Errorf("%s %s: Ceph has %v, want %v; still to do: %v %v", name, how, d, tc.want, p.Do, p.Apply)
				}
			}
		}
	}
}

// carryOut applies a plan to the database. It returns the stored record and the number of changed options.
func carryOut(t *testing.T, p kit.Plan, d database, record options.Record) (_ options.Record, changes int) {
	t.Helper()
	for _, action := range p.Do {
		switch a := action.(type) {
		case options.Apply:
			changes += d.apply(options.Change{Set: a.Set, Remove: a.Remove})
		case kit.Apply:
			p.Apply = append(p.Apply, a.Object)
		}
	}
	for _, o := range p.Apply {
		record = nil
		if err := json.Unmarshal(o.(*corev1.Secret).Data["record"], &record); err != nil {
			t.Fatal(err)
		}
	}
	return record, changes
}

func TestLastBatchIsNotReportedAsLeftBehind(t *testing.T) {
	for reason, reported := range map[string]bool{rollout.ReasonRestarting: false, rollout.ReasonNotRecovered: true} {
		cl := &cephv1.CephCluster{}
		cl.Status.Components = map[string]cephv1.ComponentStatus{names.ComponentOSD: {Reason: reason}}
		if p := (&Controller{}).Plan(cl, Observed{Ready: true, Bootstrapping: cleaned, OutdatedOSDs: []string{"osd.2"}}); (p.Wait != nil) != reported {
			t.Errorf("%s: %s", reason, p)
		}
	}
}
