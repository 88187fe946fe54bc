package stretch

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/crush"
	cephmon "github.com/castellan-storage/castellan/internal/ceph/mon"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/ceph/pool"
	"github.com/castellan-storage/castellan/internal/cluster/zones"
	"github.com/castellan-storage/castellan/internal/release"
)

// The indexes in Tree.Nodes of the three buckets that prepared creates.
const (
	west = iota
	east
	arbiter
)

// mgrPoolRule is the ID of the CRUSH rule of the only pool. No rule has that ID unless a test sets it.
const mgrPoolRule = 9

// addOSD adds an OSD of weight 1 on its own host, below one of the three buckets.
func (s *Observed) addOSD(bucket int) {
	id := len(slices.DeleteFunc(slices.Clone(s.Tree.Nodes), func(n cephosd.Node) bool { return n.Type != "osd" }))
	hostID := -10 - id
	s.Tree.Nodes[bucket].Children = append(s.Tree.Nodes[bucket].Children, hostID)
	s.Tree.Nodes = append(s.Tree.Nodes,
		cephosd.Node{ID: id, Name: ceph.OSDName(id), Type: "osd", Status: "up", CrushWeight: 1},
		cephosd.Node{ID: hostID, Name: fmt.Sprint("node", id), Type: "host", Children: []int{id}})
}

// osd returns an OSD's node in the CRUSH tree.
func (s *Observed) osd(id int) *cephosd.Node {
	i := slices.IndexFunc(s.Tree.Nodes, func(n cephosd.Node) bool { return n.Name == ceph.OSDName(id) })
	return &s.Tree.Nodes[i]
}

func (s *Observed) stopOSDs(ids ...int) {
	for _, id := range ids {
		s.osd(id).Status = "down"
	}
}

// stopMon takes a mon out of the quorum.
func (s *Observed) stopMon(id string) {
	s.Quorum.Names = slices.DeleteFunc(s.Quorum.Names, func(name string) bool { return name == id })
}

func (s *Observed) enableStretchMode() {
	s.OSDMap.StretchMode.Enabled = true
	s.Quorum.Monmap.StretchMode = true
}

// prepared returns a cluster that only lacks the command that turns stretch mode on. Zone eu.west, which Ceph calls eu-west, has
// mon a and OSDs 0 and 1. Zone east has mon b and OSDs 2 and 3. The arbiter zone has mon c, and its bucket is no CRUSH zone.
func prepared() Observed {
	s := Observed{Namespace: "ns", Layout: &zones.Layout{Type: "zone", SubType: "host", Arbiter: "arbiter", Data: []string{"eu.west", "east"}}, Version: release.V(20, 2, 4)}
	s.Quorum.Names = []string{"a", "b", "c"}
	s.Quorum.Monmap.ElectionStrategy = cephmon.StrategyConnectivity
	s.Quorum.Monmap.TiebreakerMon = "c"
	for i, zone := range []string{"eu-west", "east", "arbiter"} {
		s.Quorum.Monmap.Mons = append(s.Quorum.Monmap.Mons, cephmon.Mon{Name: s.Quorum.Names[i], CrushLocation: cephmon.Location{"zone": zone}})
	}

	s.Tree.Nodes = []cephosd.Node{{ID: -1, Name: "eu-west", Type: "zone"}, {ID: -2, Name: "east", Type: "zone"}, {ID: -3, Name: "arbiter", Type: "room"}}
	for _, bucket := range []int{west, west, east, east} {
		s.addOSD(bucket)
	}

	s.Rules = []crush.Rule{s.newRule("default")}
	s.OSDMap.Pools = []cephosd.Pool{{Name: ".mgr", Size: 4, CrushRule: mgrPoolRule}}
	return s
}

// Each case changes the prepared cluster, and its key is part of the expected plan. A key that begins with "do:" expects one
// action and no wait. Any other key expects a wait.
func TestEnabling(t *testing.T) {
	for want, change := range map[string]func(*Observed){
		"do: enabling stretch mode with mon c": func(s *Observed) { s.osd(0).CrushWeight = 1.1 },          // within the tolerance
		"do: enabling stretch mode":            func(s *Observed) { s.OSDMap.StretchMode.Enabled = true }, // after a rebuild of the mons
		"do: setting the election strategy":    func(s *Observed) { s.Quorum.Monmap.ElectionStrategy = cephmon.StrategyClassic },
		"do: creating CRUSH rule":              func(s *Observed) { s.Rules = nil },

		"1 in east and 0 in arbiter":       func(s *Observed) { s.stopMon("c") },
		"osd.4 (host node4, zone not set)": func(s *Observed) { s.addOSD(arbiter) },
		"osd.4 (host node4, zone arbiter)": func(s *Observed) {
			s.addOSD(arbiter)
			s.Tree.Nodes[arbiter].Type = "zone"
		},
		"ceph osd crush rm arbiter": func(s *Observed) { s.Tree.Nodes[arbiter].Type = "zone" },
		"eu.west has 1 and east has 2": func(s *Observed) {
			s.Rules = nil
			s.osd(0).CrushWeight = 0
		},
		"2.00000 (2 OSDs) and east of 3.00000": func(s *Observed) { s.addOSD(east) },
		"may differ by 0%": func(s *Observed) {
			s.Version = release.V(19, 2, 3)
			s.osd(0).CrushWeight = 1.001
		},
		"has not created pool .mgr":              func(s *Observed) { s.OSDMap.Pools = nil },
		"is erasure coded":                       func(s *Observed) { s.OSDMap.Pools[0].Type = pool.TypeErasure },
		"ceph osd pool set vms crush_rule defau": func(s *Observed) { s.OSDMap.Pools[0].Name = "vms" },

		// After a user has left stretch mode, Ceph no longer records that the zone is lost.
		"no OSD of zone eu.west is up": func(s *Observed) { s.stopOSDs(0, 1) },
		"no OSD of zone east is up": func(s *Observed) {
			s.OSDMap.StretchMode.Enabled = true
			s.OSDMap.StretchMode.Degraded = 1
			s.stopOSDs(2, 3)
		},
	} {
		s := prepared()
		change(&s)

		plan := new(Controller).Plan(&cephv1.CephCluster{}, s)

		wantAction := strings.HasPrefix(want, "do:")
		if !strings.Contains(plan.String(), want) || wantAction != (len(plan.Do) == 1) || wantAction != (plan.Wait == nil) {
			t.Errorf("the plan is %s, want %q", plan, want)
		}
	}
}

// Once stretch mode is on, problems are reported and nothing is changed. The key of a case is the reason of the condition.
func TestDegraded(t *testing.T) {
	for want, change := range map[string]func(*Observed){
		"":             func(*Observed) {},
		"ZoneOSDsDown": func(s *Observed) { s.stopOSDs(0, 1) },
		"ZoneLost": func(s *Observed) {
			s.stopOSDs(0, 1)
			s.OSDMap.StretchMode.Degraded = 1
		},
		"ZoneRecovering":      func(s *Observed) { s.OSDMap.StretchMode.Degraded = 1 },
		"ZoneMonsDown":        func(s *Observed) { s.stopMon("a") },
		"ArbiterDown":         func(s *Observed) { s.stopMon("c") },
		"OSDOutsideDataZones": func(s *Observed) { s.addOSD(arbiter) },
		"ZonesUnbalanced":     func(s *Observed) { s.addOSD(east) },
		"RuleDiffers":         func(s *Observed) { s.SubType = "osd" },
		"PoolNotStretched":    func(s *Observed) { s.OSDMap.Pools[0].Size = 2 },
	} {
		s := prepared()
		s.enableStretchMode()
		change(&s)

		plan := new(Controller).Plan(&cephv1.CephCluster{}, s)

		if plan.Conditions[0].Reason != want || plan.Wait != nil || len(plan.Do) > 0 {
			t.Errorf("the plan is %s, want only a condition with the reason %q", plan, want)
		}
	}
}

// An external mon matters only once it is in the monmap. It then keeps stretch mode off, or is reported if that is on already.
func TestExternalMon(t *testing.T) {
	s := prepared()
	cl := &cephv1.CephCluster{}
	cl.Spec.Mon.ExternalMonIDs = []string{"ext"}
	if plan := new(Controller).Plan(cl, s); len(plan.Do) != 1 {
		t.Errorf("before the mon joins, the plan is %s, want one action", plan)
	}

	s.Quorum.Monmap.Mons = append(s.Quorum.Monmap.Mons, cephmon.Mon{Name: "ext"})
	if plan := new(Controller).Plan(cl, s); len(plan.Do) > 0 || !strings.Contains(plan.String(), "spec.mon.externalMonIDs") {
		t.Errorf("before stretch mode, the plan is %s, want no action, and spec.mon.externalMonIDs named", plan)
	}

	s.enableStretchMode()
	if plan := new(Controller).Plan(cl, s); plan.Wait != nil || plan.Conditions[0].Reason != "ExternalMon" {
		t.Errorf("in stretch mode, the plan is %s, want no wait, and a condition with the reason ExternalMon", plan)
	}
}

// Each case with a reason breaks one thing that the cluster needs on the day that it loses a zone. The other cases are healthy.
func TestWhatSurvivingAZoneDependsOn(t *testing.T) {
	useRule := func(steps ...crush.Step) func(*Observed) {
		return func(s *Observed) { s.Rules = append(s.Rules, crush.Rule{ID: mgrPoolRule, Name: "own", Steps: steps}) }
	}
	take := func(bucket string) crush.Step { return crush.Step{Op: "take", ItemName: bucket} }
	hosts := crush.Step{Op: "chooseleaf_firstn", Num: 2, Type: "host"}
	fiveMons := func(s *Observed) {
		s.Quorum.Monmap.Mons = append(s.Quorum.Monmap.Mons,
			cephmon.Mon{Name: "d", CrushLocation: cephmon.Location{"zone": "eu-west"}},
			cephmon.Mon{Name: "e", CrushLocation: cephmon.Location{"zone": "east"}})
		s.Quorum.Names = append(s.Quorum.Names, "d", "e")
	}

	for name, c := range map[string]struct {
		change          func(*Observed)
		reason, message string
	}{
		"five mons":                   {change: fiveMons},
		"nodes in their zones":        {change: func(s *Observed) { s.NodeZones = map[string]string{"osd.0": "eu.west", "mon.c": "arbiter"} }},
		"a rule that takes each zone": {change: useRule(take("eu-west~ssd"), hosts, take("east~ssd"), hosts)},
		"a rule that chooses zones":   {change: useRule(take("default"), crush.Step{Op: "choose_firstn", Num: 2, Type: "zone"}, hosts)},

		"a rule that ignores zones": {change: useRule(take("default"), hosts), reason: "PoolNotStretched", message: "kubectl castellan -n ns ceph osd pool set .mgr crush_rule"},
		"a rule for one zone":       {change: useRule(take("east"), hosts, take("east"), hosts), reason: "PoolNotStretched"},
		"a rule that chooses one zone": {
			change: useRule(take("default"), crush.Step{Op: "choose_firstn", Num: 1, Type: "zone"}, hosts), reason: "PoolNotStretched",
		},
		"an edit of the stretch rule": {
			change: func(s *Observed) {
				s.Rules[0].ID = mgrPoolRule
				s.Rules[0].Steps[0] = take("east")
			},
			reason: "PoolNotStretched", message: "undo the edit",
		},
		"an erasure coded pool": {
			change: func(s *Observed) {
				useRule(take("default"), hosts)(s)
				s.OSDMap.Pools[0].Type = pool.TypeErasure
			},
			reason: "PoolNotStretched", message: "copy its data",
		},
		"too few replicas": {change: func(s *Observed) { s.OSDMap.Pools[0].Size = 2 }, reason: "PoolNotStretched", message: "kubectl castellan -n ns ceph osd pool set .mgr size 4"},
		"OSDs that are out": {
			change: func(s *Observed) { s.OSDMap.OSDs = []cephosd.OSD{{ID: 0}, {ID: 1}} }, reason: "TooFewOSDs", message: "eu.west has 0",
		},
		"one mon of five is down": {
			change: func(s *Observed) {
				fiveMons(s)
				s.stopMon("a")
			},
			reason: "TooFewMons", message: "losing zone east",
		},
		"an OSD's node has moved": {
			change: func(s *Observed) { s.NodeZones = map[string]string{"osd.0": "east"} }, reason: "ZoneMismatch", message: "osd.0 (eu-west in Ceph, east on its node)",
		},
		"the arbiter's node is in a data zone": {
			change: func(s *Observed) { s.NodeZones = map[string]string{"mon.c": "east"} }, reason: "ZoneMismatch", message: "mon.c",
		},
		"another election strategy": {change: func(s *Observed) { s.Quorum.Monmap.ElectionStrategy = cephmon.StrategyClassic }, reason: "ElectionStrategyChanged"},
		"the zone that went on alone is down too": {
			change: func(s *Observed) {
				s.OSDMap.StretchMode.Degraded = 1
				s.stopOSDs(0, 1, 2, 3)
			},
			reason: "ZoneOSDsDown", message: "replace none",
		},
	} {
		s := prepared()
		s.enableStretchMode()
		c.change(&s)

		got := new(Controller).Plan(&cephv1.CephCluster{}, s).Conditions[0]

		if got.Reason != c.reason || !strings.Contains(got.Message, c.message) {
			t.Errorf("%s: StretchDegraded = %q: %s; want %q and %q", name, got.Reason, got.Message, c.reason, c.message)
		}
	}
}
