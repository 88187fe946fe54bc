package replace

import (
	"context"
	"fmt"
	"maps"
	"slices"

	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/node/device"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
)

// invariantChecker verifies after every effect and simulation step that a replacement preserves
// CRUSH placement (D6), the content of remaining disks (D5), and all unrelated OSDs.
type invariantChecker struct {
	places map[int]string
	uuids  map[int]string
	// fresh holds the new uuids. If once is set, each OSD may get only one.
	fresh map[int]string
	once  bool
	// free are OSDs whose ids may be removed and recreated in the same location.
	free []int
	// held is what was on each disk, by serial.
	held map[string][]held
}

// held is an OSD, or its volume, on a disk.
type held struct {
	id               int
	uuid, vol, where string
	role             device.Role
}

func (h held) String() string {
	return fmt.Sprintf("%s of osd.%d (%s, %s %s)", h.role, h.id, h.uuid, h.where, h.vol)
}

// guard starts the invariant checks. once also detects an OSD that is recreated twice, for runs
// without failed attempts. The ids in free may leave the maps, through an abandon or a rollback.
func (bs fixtures) guard(once bool, free ...int) kittest.Act {
	return bs.expect("guard", func(ctx context.Context, b *fixture) error {
		g := &invariantChecker{places: map[int]string{}, uuids: map[int]string{}, fresh: map[int]string{}, once: once, free: free, held: b.held()}
		m, places, err := b.places(ctx)
		if err != nil {
			return err
		}
		for _, o := range m.OSDs {
			g.places[o.ID], g.uuids[o.ID] = places[o.ID], o.UUID
		}
		if len(g.places) == 0 || len(g.held) == 0 {
			return fmt.Errorf("nothing to guard: %d OSDs on %d disks", len(g.places), len(g.held))
		}
		b.keeper = g
		return nil
	})
}

// places returns each OSD's CRUSH weight, class and bucket.
func (b *fixture) places(ctx context.Context) (cephosd.Map, map[int]string, error) {
	m, err := cephosd.New(b.ceph).Dump(ctx)
	if err != nil {
		return m, nil, err
	}
	tree, err := cephosd.New(b.ceph).Tree(ctx)
	if err != nil {
		return m, nil, err
	}
	all := map[int]string{}
	for _, o := range m.OSDs {
		n, _ := tree.OSD(o.ID)
		all[o.ID] = fmt.Sprint(place{n.CrushWeight, n.DeviceClass, tree.Location(o.ID)})
	}
	return m, all, nil
}

// held returns the content of every disk.
func (b *fixture) held() map[string][]held {
	all := map[string][]held{}
	for _, node := range []string{"n1", "n2", "n3", "n4"} {
		for _, d := range b.sim.Disks(node) {
			if d.OSD != nil {
				all[d.Serial] = append(all[d.Serial], held{id: d.OSD.ID, uuid: d.OSD.UUID, role: d.OSD.Role, where: "raw"})
			}
			for _, v := range d.Volumes {
				all[d.Serial] = append(all[d.Serial], held{v.OSD.ID, v.OSD.UUID, v.UUID, v.VG + "/" + v.Name, v.OSD.Role})
			}
		}
	}
	return all
}

// watch checks the invariants.
func (g *invariantChecker) watch(ctx context.Context, b *fixture) {
	m, places, err := b.places(ctx)
	if err != nil {
		b.violation("looking at the OSDs: %v", err)
		return
	}
	for _, o := range m.OSDs {
		if _, known := g.places[o.ID]; !known {
			b.violation("D5: osd.%d (%s) was created although no OSD is missing", o.ID, o.UUID)
		}
	}
	for _, id := range slices.Sorted(maps.Keys(g.places)) {
		o, exists := m.Find(id)
		switch {
		case !exists && slices.Contains(g.free, id):
			continue
		case slices.Contains(g.free, id):
			// Its location is checked at the end.
		case !exists:
			b.violation("D6: osd.%d is not in the OSD map", id)
			continue
		case places[id] != g.places[id]:
			b.violation("D6: osd.%d was %s in CRUSH and is %s", id, g.places[id], places[id])
		}
		if o.UUID == g.uuids[id] || o.Destroyed() && b.asked[id] {
			continue
		}
		if !b.asked[id] {
			b.violation("D5: osd.%d had the uuid %s and has %s, state %v without a request", id, g.uuids[id], o.UUID, o.State)
		}
		if was := g.fresh[id]; g.once && was != "" && was != o.UUID {
			b.violation("osd.%d was made twice: %s and %s", id, was, o.UUID)
		}
		g.fresh[id] = o.UUID
	}
	g.disks(b)
}

// disks checks that other OSDs' volumes are unchanged and that only replaced OSDs are added to a
// disk.
func (g *invariantChecker) disks(b *fixture) {
	for serial, now := range b.held() {
		was := g.held[serial]
		for _, h := range was {
			if !b.asked[h.id] && !slices.Contains(now, h) {
				b.violation("D5: disk %s has %v no more", serial, h)
			}
		}
		for _, h := range now {
			switch {
			case slices.Contains(was, h):
			case !b.asked[h.id]:
				b.violation("D5: disk %s was given %v without a request", serial, h)
			case len(was) > 0 && !slices.ContainsFunc(was, func(o held) bool { return o.id == h.id && o.role == h.role }):
				b.violation("D5: disk %s, which is others', was given %v: %v", serial, h, was)
			}
		}
	}
}

// fork returns a copy.
func (g *invariantChecker) fork() *invariantChecker {
	if g == nil {
		return nil
	}
	f := *g
	f.fresh = maps.Clone(g.fresh)
	return &f
}
