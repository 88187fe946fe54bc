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

// The mons' proposal interval is shortened while OSDs are being restarted, and for 30 seconds afterwards. A value of the
// user's is never changed or removed.
func TestFastPeeringFollowsTheRollout(t *testing.T) {
	const done, restarting = "ReconcileSucceeded", rollout.ReasonRestarting
	mon, global := options.Option{Who: "mon", Name: "paxos_propose_interval"}, options.Option{Who: "global", Name: "paxos_propose_interval"}
	type step struct {
		// reason is that of the osd component. age is the time since its Since, and idle the time since its last update.
		reason    string
		age, idle time.Duration
		// set is what the user writes to Ceph before the step, and want is what Ceph must have after it.
		set, want database
		// next, if set, is the expected requeue interval.
		next time.Duration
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
			now, db, record := time.Unix(1e9, 0), database{}, options.Record{}
			for i, s := range steps {
				maps.Copy(db, s.set)
				cl := &cephv1.CephCluster{}
				cl.Status.Components = map[string]cephv1.ComponentStatus{
					names.ComponentOSD: {Reason: s.reason, Since: metav1.NewTime(now.Add(-s.age)), Updated: metav1.NewTime(now.Add(-s.idle))},
				}

				var plan kit.Plan
				for range 3 {
					plan = (&Controller{}).Plan(cl, Observed{Now: now, Ready: true, Bootstrapping: cleaned, Current: db.dump(), Record: record})
					record, _ = carryOut(t, plan, db, record)
				}

				got := maps.Clone(db)
				maps.DeleteFunc(got, func(o options.Option, _ string) bool { return o.Name != mon.Name })
				if diff := cmp.Diff(s.want, got); diff != "" || len(plan.Do)+len(plan.Apply) > 0 || s.next > 0 && plan.Next != s.next {
					t.Fatalf("step %d: next in %v, still to do: %v %v, (-want +got):\n%s", i, plan.Next, plan.Do, plan.Apply, diff)
				}
			}
		})
	}
}

// The operator lifts the limit of an OSD's shutdown and lengthens its wait for the mons. A value of the user's wins,
// whether it was there first, is set by hand later, or is added to the spec.
func TestShutdownTimeoutsYieldToTheUser(t *testing.T) {
	limit, wait := options.Option{Who: "osd", Name: "osd_fast_shutdown_timeout"}, options.Option{Who: "osd", Name: "osd_mon_shutdown_timeout"}
	globalWait := options.Option{Who: "global", Name: wait.Name}
	for name, tc := range map[string]struct{ set, want database }{
		"no value":      {want: database{limit: "0", wait: "20"}},
		"a wait":        {set: database{wait: "3"}, want: database{limit: "0", wait: "3"}},
		"a global wait": {set: database{globalWait: "3"}, want: database{limit: "0", globalWait: "3"}},
		"a limit, which the longer wait would exceed": {set: database{limit: "15"}, want: database{limit: "15"}},
	} {
		for _, how := range []string{"before adoption", "by hand", "in the spec"} {
			db, record, spec := database{}, options.Record{}, map[options.Option]options.Value{}
			const reconciles, midway = 8, 4
			for i := range reconciles {
				for o, v := range tc.set {
					if how == "in the spec" && i == midway {
						spec[o] = options.Plain(v)
					} else if how == "by hand" && i == midway || how == "before adoption" && i == 0 {
						db[o] = v
					}
				}
				plan := (&Controller{}).Plan(&cephv1.CephCluster{}, Observed{Ready: true, Bootstrapping: cleaned, Desired: spec, Current: db.dump(), Record: record})
				record, _ = carryOut(t, plan, db, record)
				if i == reconciles-1 && (len(plan.Do)+len(plan.Apply) > 0 || !maps.Equal(db, tc.want)) {
					t.Errorf("%s %s: Ceph has %v, want %v; still to do: %v %v", name, how, db, tc.want, plan.Do, plan.Apply)
				}
			}
		}
	}
}

// carryOut applies a plan to the database. It returns the stored record and the number of changed options.
func carryOut(t *testing.T, plan kit.Plan, db database, record options.Record) (_ options.Record, changes int) {
	t.Helper()
	for _, action := range plan.Do {
		switch a := action.(type) {
		case options.Apply:
			changes += db.apply(options.Change{Set: a.Set, Remove: a.Remove})
		case kit.Apply:
			plan.Apply = append(plan.Apply, a.Object)
		}
	}
	for _, o := range plan.Apply {
		record = nil
		if err := json.Unmarshal(o.(*corev1.Secret).Data["record"], &record); err != nil {
			t.Fatal(err)
		}
	}
	return record, changes
}

// An outdated OSD that is down is reported, unless the rollout is restarting OSDs at that moment.
func TestLastBatchIsNotReportedAsLeftBehind(t *testing.T) {
	for reason, reported := range map[string]bool{rollout.ReasonRestarting: false, rollout.ReasonNotRecovered: true} {
		cl := &cephv1.CephCluster{}
		cl.Status.Components = map[string]cephv1.ComponentStatus{names.ComponentOSD: {Reason: reason}}
		if plan := (&Controller{}).Plan(cl, Observed{Ready: true, Bootstrapping: cleaned, OutdatedOSDs: []string{"osd.2"}}); (plan.Wait != nil) != reported {
			t.Errorf("%s: plan = %s, want a wait: %t", reason, plan, reported)
		}
	}
}
