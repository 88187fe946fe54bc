package config

import (
	"testing"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/cluster/options"
	"github.com/castellan-storage/castellan/internal/endpoints"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/testing/cephtest"
)

func TestDefaultsYieldToTheAdministrator(t *testing.T) {
	guard := options.Option{Who: "global", Name: "mon_allow_pool_delete"}
	type step struct {
		byHand, inSpec, want string
		events               int
	}
	for name, steps := range map[string][]step{
		"set before adoption":  {{byHand: "false", want: "false"}},
		"set later":            {{want: "true"}, {byHand: "false", want: "false"}},
		"edits of the spec":    {{want: "true"}, {inSpec: "false", want: "false"}, {want: "true"}},
		"the spec replaces it": {{byHand: "false", want: "false"}, {inSpec: "true", want: "true", events: 1}, {byHand: "false", inSpec: "true", want: "true", events: 1}},
	} {
		d := database{}
		record := options.Record{}
		for i, s := range steps {
			cl := &cephv1.CephCluster{}
			if s.inSpec != "" {
				cl.Spec.CephConfig = map[string]map[string]string{guard.Who: {guard.Name: s.inSpec}}
			}
			if s.byHand != "" {
				d[guard] = s.byHand
			}
			var p kit.Plan
			var events []kit.Event
			for round := range 4 {
				p = planSettings(cl, Observed{Ready: true, Desired: desiredOptions(cl, endpoints.List{}, nil), Current: d.dump(), Record: record})
				if round == 0 {
					p.Do = nil // a crash after the record is stored
				}
				events = append(events, p.Events...)
				record, _ = carryOut(t, p, d, record)
			}
			if d[guard] != s.want || len(events) != s.events || len(p.Do)+len(p.Apply) > 0 {
				t.Errorf("%s, step %d: %s with events %v and plan %s, want %s with %d events and no plan", name, i, d[guard], events, p, s.want, s.events)
			}
		}
	}
}

func TestDefaultHidesNoWiderValue(t *testing.T) {
	ours := options.Option{Who: "client.rgw.a", Name: "x"}
	for who, hidden := range map[string]bool{"global": true, "client": true, "client.rgw": true, "client.rgw.b": false} {
		d := database{}
		want := map[options.Option]options.Value{ours: options.Default("true")}
		record := settle(t, d, want, nil)
		d[options.Option{Who: who, Name: "x"}] = "false"
		settle(t, d, want, record)
		if _, stays := d[ours]; stays == hidden {
			t.Errorf("with a value for %s, the default stays: %t, want %t", who, stays, !hidden)
		}
	}
}

func TestOldClientsAreNotLockedOut(t *testing.T) {
	fake := cephtest.Healthy(t, 0, 0)
	for _, oldClients := range []bool{false, true} {
		if oldClients {
			fake.SetHealth("AUTH_INSECURE_GLOBAL_ID_RECLAIM", "HEALTH_WARN", "client is using insecure global_id reclaim")
		}
		want, err := spareOldClients(t.Context(), fake, defaultOptions(&cephv1.CephCluster{}, endpoints.List{}), nil)
		if _, locks := want[options.Option{Who: "mon", Name: insecureReclaim}]; err != nil || locks == oldClients {
			t.Errorf("the option is set: %t, %v; want %t", locks, err, !oldClients)
		}
	}
}
