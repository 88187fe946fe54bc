package observe

import (
	"context"
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/ceph"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/plan"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/view"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/testing/cephtest"
)

// cephWithoutUsage is a Ceph to which OSDs have not reported their usage yet: it lists them
// with a size of 0.
type cephWithoutUsage struct{ ceph.Commander }

func (u cephWithoutUsage) Mgr(ctx context.Context, cmd ceph.Command) (ceph.Reply, error) {
	return u.ask(ctx, cmd, u.Commander.Mgr)
}

func (u cephWithoutUsage) Mon(ctx context.Context, cmd ceph.Command) (ceph.Reply, error) {
	return u.ask(ctx, cmd, u.Commander.Mon)
}

// ask forwards a command, and sets every size in the reply of osd df to 0.
func (u cephWithoutUsage) ask(ctx context.Context, cmd ceph.Command, send func(context.Context, ceph.Command) (ceph.Reply, error)) (ceph.Reply, error) {
	reply, err := send(ctx, cmd)
	if err != nil || cmd.Prefix != "osd df" {
		return reply, err
	}
	var usage map[string]any
	if err := json.Unmarshal(reply.Out, &usage); err != nil {
		return reply, err
	}
	for _, node := range usage["nodes"].([]any) {
		node.(map[string]any)["kb"] = 0
	}
	reply.Out, err = json.Marshal(usage)
	return reply, err
}

// An OSD without a separate database reports its size at boot, so its weight does not wait for
// usage stats.
func TestTheWeightDoesNotWaitForTheFirstReport(t *testing.T) {
	const tib = int64(1) << 40
	for _, c := range []struct {
		name       string
		bytes      int64
		db         bool
		wantWeight float64
		wantWait   bool
	}{
		{name: "of the same size", bytes: tib},
		{name: "larger", bytes: 2 * tib, wantWeight: 2},
		{name: "with a database of its own", bytes: tib, db: true, wantWait: true},
	} {
		t.Run(c.name, func(t *testing.T) {
			fakeCeph := cephtest.Healthy(t, 3, 1)
			id := fakeCeph.AddOSD(cephtest.OSDSpec{Host: "host0", Class: "ssd", Bytes: c.bytes, DB: c.db})
			if _, err := fakeCeph.Mon(t.Context(), ceph.Cmd("osd crush reweight", "name", "osd.3", "weight", ceph.Float(1))); err != nil {
				t.Fatal(err)
			}

			osdMap, err := cephosd.New(fakeCeph).Dump(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			osd, _ := osdMap.Find(id)

			s := facts{ID: id, Exists: true, Up: bool(osd.Up), In: bool(osd.In), UUID: osd.UUID,
				Saved: &plan.SavedState{UUID: "old", Replaced: osd.UUID, Record: wire.OSD{ID: id}, Before: plan.Before{CrushWeight: 1, Bytes: tib}}}
			s.readDesiredWeight(t.Context(), &view.View{Cluster: access.Cluster{Ceph: cephWithoutUsage{fakeCeph}}})
			if (s.WeightProblem != "") != c.wantWait || s.DesiredWeight != c.wantWeight {
				t.Errorf("DesiredWeight = %v with the problem %q, want %v and a problem: %t", s.DesiredWeight, s.WeightProblem, c.wantWeight, c.wantWait)
			}
		})
	}
}

func TestNoDrainBeginsWhilePGsAreStale(t *testing.T) {
	for name, stopped := range map[string]int{"control": 1, "no OSD is up": 4} {
		fakeCeph := cephtest.Healthy(t, 4, 1)
		fakeCeph.AddRBDPools("rbd")
		fakeCeph.Settle()
		for id := range stopped {
			fakeCeph.StopOSD(id)
		}
		osdMap, err := cephosd.New(fakeCeph).Dump(t.Context())
		if err != nil {
			t.Fatal(err)
		}

		s := facts{Exists: true, In: true, Saved: &plan.SavedState{}}
		s.readDrain(t.Context(), &view.View{Cluster: access.Cluster{Ceph: fakeCeph}, OSDMap: osdMap})
		if wantWait := stopped == 4; strings.Contains(s.QueueReason, "stale") != wantWait {
			t.Errorf("%s: QueueReason = %q, want it to name stale PGs: %t", name, s.QueueReason, wantWait)
		}
	}
}

// A lack of room has the OSD replaced in place, and its data then lacks a copy until the disk is swapped.
func TestOnlyPGsThatStayStaleRuleOutADrain(t *testing.T) {
	fakeCeph := cephtest.Healthy(t, 4, 1)
	fakeCeph.AddRBDPools("rbd")
	fakeCeph.Settle()
	for id := range 4 {
		fakeCeph.StopOSD(id)
	}
	osdMap, err := cephosd.New(fakeCeph).Dump(t.Context())
	if err != nil {
		t.Fatal(err)
	}

	accepted := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	for age, wantNoRoom := range map[time.Duration]bool{5 * time.Second: false, 2 * time.Minute: true} {
		s := facts{Operation: spec.Replace, Liveness: plan.Dead, Exists: true, In: true, Saved: &plan.SavedState{Accepted: accepted}}
		s.readDrain(t.Context(), &view.View{Cluster: access.Cluster{Ceph: fakeCeph}, OSDMap: osdMap, Now: accepted.Add(age)})
		if (s.NoRoom != "") != wantNoRoom || !strings.Contains(s.QueueReason, "stale") {
			t.Errorf("after %v: NoRoom = %q and QueueReason = %q, want a wait for the stale PGs, and no room: %t", age, s.NoRoom, s.QueueReason, wantNoRoom)
		}
	}
}
