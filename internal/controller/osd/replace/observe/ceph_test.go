package observe

import (
	"context"
	"encoding/json"
	"testing"

	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/ceph"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/plan"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/view"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/testing/cephtest"
)

// unreported is a Ceph to which OSDs have not reported their usage yet: it lists them
// with a size of 0.
type unreported struct{ ceph.Commander }

func (u unreported) Mgr(ctx context.Context, cmd ceph.Command) (ceph.Reply, error) {
	return u.ask(ctx, cmd, u.Commander.Mgr)
}

func (u unreported) Mon(ctx context.Context, cmd ceph.Command) (ceph.Reply, error) {
	return u.ask(ctx, cmd, u.Commander.Mon)
}

func (u unreported) ask(ctx context.Context, cmd ceph.Command, to func(context.Context, ceph.Command) (ceph.Reply, error)) (ceph.Reply, error) {
	r, err := to(ctx, cmd)
	if err != nil || cmd.Prefix != "osd df" {
		return r, err
	}
	var all map[string]any
	if err := json.Unmarshal(r.Out, &all); err != nil {
		return r, err
	}
	for _, n := range all["nodes"].([]any) {
		n.(map[string]any)["kb"] = 0
	}
	r.Out, err = json.Marshal(all)
	return r, err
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
			mem := cephtest.Healthy(t, 3, 1)
			id := mem.AddOSD(cephtest.OSDSpec{Host: "host0", Class: "ssd", Bytes: c.bytes, DB: c.db})
			if _, err := mem.Mon(t.Context(), ceph.Cmd("osd crush reweight", "name", "osd.3", "weight", ceph.Float(1))); err != nil {
				t.Fatal(err)
			}

			m, err := cephosd.New(mem).Dump(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			o, _ := m.Find(id)

			s := facts{State: plan.State{ID: id, Exists: true, Up: bool(o.Up), In: bool(o.In), UUID: o.UUID}}
			s.Saved = &plan.SavedState{UUID: "old", Replaced: o.UUID, Record: wire.OSD{ID: id}, Before: plan.Before{CrushWeight: 1, Bytes: tib}}
			s.readDesiredWeight(t.Context(), &view.View{Cluster: access.Cluster{Ceph: unreported{mem}}})
			if (s.WeightProblem != "") != c.wantWait || s.DesiredWeight != c.wantWeight {
				t.Errorf("DesiredWeight = %v with the problem %q, want %v and a problem: %t", s.DesiredWeight, s.WeightProblem, c.wantWeight, c.wantWait)
			}
		})
	}
}
