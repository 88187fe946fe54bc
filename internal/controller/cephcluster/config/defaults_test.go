package config

import (
	"testing"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/cluster/options"
	"github.com/castellan-storage/castellan/internal/endpoints"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/testing/cephtest"
)

// The operator's default for mon_allow_pool_delete is true. A value that is set by hand overrides the default, and the
// spec overrides both. An event reports each value set by hand that the spec replaces.
func TestDefaultsYieldToTheAdministrator(t *testing.T) {
	allowDelete := options.Option{Who: "global", Name: "mon_allow_pool_delete"}
	type step struct {
		// byHand is written to Ceph before the step, inSpec is in spec.cephConfig, and want is the value in Ceph afterwards.
		byHand, inSpec, want string
		events               int
	}
	for name, steps := range map[string][]step{
		"set before adoption":  {{byHand: "false", want: "false"}},
		"set later":            {{want: "true"}, {byHand: "false", want: "false"}},
		"edits of the spec":    {{want: "true"}, {inSpec: "false", want: "false"}, {want: "true"}},
		"the spec replaces it": {{byHand: "false", want: "false"}, {inSpec: "true", want: "true", events: 1}, {byHand: "false", inSpec: "true", want: "true", events: 1}},
	} {
		db := database{}
		record := options.Record{}
		for i, s := range steps {
			cl := &cephv1.CephCluster{}
			if s.inSpec != "" {
				cl.Spec.CephConfig = map[string]map[string]string{allowDelete.Who: {allowDelete.Name: s.inSpec}}
			}
			if s.byHand != "" {
				db[allowDelete] = s.byHand
			}

			var plan kit.Plan
			var events []kit.Event
			for round := range 4 {
				plan = planSettings(cl, Observed{Ready: true, Desired: desiredOptions(cl, endpoints.List{}, nil), Current: db.dump(), Record: record})
				if round == 0 {
					plan.Do = nil // a crash after the record is stored
				}
				events = append(events, plan.Events...)
				record, _ = carryOut(t, plan, db, record)
			}

			if db[allowDelete] != s.want || len(events) != s.events || len(plan.Do)+len(plan.Apply) > 0 {
				t.Errorf("%s, step %d: %s with events %v and plan %s, want %s with %d events and no plan", name, i, db[allowDelete], events, plan, s.want, s.events)
			}
		}
	}
}

// A default for one daemon is removed if the user sets the option in a section that includes the daemon, because the
// more specific default would hide that value.
func TestDefaultHidesNoWiderValue(t *testing.T) {
	ours := options.Option{Who: "client.rgw.a", Name: "x"}
	for who, includesDaemon := range map[string]bool{"global": true, "client": true, "client.rgw": true, "client.rgw.b": false} {
		db := database{}
		want := map[options.Option]options.Value{ours: options.Default("true")}
		record := settle(t, db, want, nil)
		db[options.Option{Who: who, Name: "x"}] = "false"
		settle(t, db, want, record)
		if _, stays := db[ours]; stays == includesDaemon {
			t.Errorf("with a value for %s, the default stays: %t, want %t", who, stays, !includesDaemon)
		}
	}
}

// Insecure reclaim of global IDs is forbidden by default, but not while Ceph reports clients that need it.
func TestOldClientsAreNotLockedOut(t *testing.T) {
	fake := cephtest.Healthy(t, 0, 0)
	for _, oldClients := range []bool{false, true} {
		if oldClients {
			fake.SetHealth("AUTH_INSECURE_GLOBAL_ID_RECLAIM", "HEALTH_WARN", "client is using insecure global_id reclaim")
		}
		want, err := withoutLockoutOfOldClients(t.Context(), fake, defaultOptions(&cephv1.CephCluster{}, endpoints.List{}), nil)
		if _, locks := want[options.Option{Who: "mon", Name: insecureReclaim}]; err != nil || locks == oldClients {
			t.Errorf("the option is set: %t, %v; want %t", locks, err, !oldClients)
		}
	}
}
