package replace

import (
	"context"
	"fmt"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
	"github.com/castellan-storage/castellan/test/lib/sim"
)

var (
	// small keeps crash tests cheap, since they create hundreds of worlds.
	small     = options{nodes: 3, disks: 2}
	two       = options{nodes: 4, disks: 2}
	encrypted = options{
		nodes:  3,
		disks:  2,
		name:   "encrypted",
		change: func(cl *cephv1.CephCluster) { cl.Spec.Storage.Config = map[string]string{"encryptedDevice": "true"} },
	}
)

// shared has two OSDs per disk, sealedShared is its encrypted variant, and fast has databases on a
// third disk of each node.
var (
	shared       = options{nodes: 3, disks: 2, name: "shared", change: storage("osdsPerDevice", "2")}
	fast         = options{nodes: 4, disks: 3, name: "fast", change: storage("metadataDevice", "sdd")}
	sealedShared = options{nodes: 3, disks: 2, name: "sealed and shared", change: storage("osdsPerDevice", "2", "encryptedDevice", "true")}
	sealed       = options{nodes: 4, disks: 3, name: "sealed", change: storage("metadataDevice", "sdd", "encryptedDevice", "true")}
)

func storage(kv ...string) func(*cephv1.CephCluster) {
	return func(cl *cephv1.CephCluster) {
		cl.Spec.Storage.Config = map[string]string{}
		for i := 0; i+1 < len(kv); i += 2 {
			cl.Spec.Storage.Config[kv[i]] = kv[i+1]
		}
	}
}

// sharing finds the OSDs that share the disk, or the metadata device, of an OSD.
func (b *fixture) sharing(ctx context.Context, id int, on func(sim.Volume) bool) ([]int, *sim.Disk, string) {
	m, err := cephosd.New(b.ceph).Dump(ctx)
	if err != nil {
		b.t.Fatal(err)
	}
	o, _ := m.Find(id)

	for _, node := range []string{"n1", "n2", "n3", "n4"} {
		for _, d := range b.sim.Disks(node) {
			var ids []int
			mine := false
			for _, v := range d.Volumes {
				if on(v) {
					ids = append(ids, v.OSD.ID)
					mine = mine || v.OSD.UUID == o.UUID
				}
			}
			if mine {
				slices.Sort(ids)
				return ids, d, node
			}
		}
	}
	b.t.Fatalf("osd.%d is on no volume", id)
	return nil, nil, ""
}

func isBlock(v sim.Volume) bool { return v.OSD.Role == "block" }
func isDB(v sim.Volume) bool    { return v.OSD.Role == "db" }

// trackSet records all OSDs of the requested set.
func (bs fixtures) trackSet(on func(sim.Volume) bool) kittest.Act {
	return bs.act("note the set", func(ctx context.Context, b *fixture) error {
		ids, _, _ := b.sharing(ctx, 0, on)
		if len(ids) < 2 {
			return fmt.Errorf("osd.0 has no siblings: %v", ids)
		}
		for _, id := range ids {
			b.track(ctx, id)
			b.asked[id] = true
		}
		return nil
	})
}

// set returns the tracked ids.
func (b *fixture) set() []int {
	var ids []int
	for id := range b.uuid {
		ids = append(ids, id)
	}
	slices.Sort(ids)
	return ids
}

// each runs f for each OSD of the set.
func (bs fixtures) each(name string, f func(ctx context.Context, b *fixture, id int) error) kittest.Act {
	return bs.act(name, func(ctx context.Context, b *fixture) error {
		for _, id := range b.set() {
			if err := f(ctx, b, id); err != nil {
				return err
			}
		}
		return nil
	})
}

func (bs fixtures) allAre(phase cephv1.OSDReplacementPhase, wantText string) kittest.Act {
	return bs.each("all are "+string(phase), func(ctx context.Context, b *fixture, id int) error {
		if got := b.phase(ctx, id); !strings.HasPrefix(got, string(phase)) || !strings.Contains(got, wantText) {
			return fmt.Errorf("osd.%d is in %q, not in %s because of %q", id, got, phase, wantText)
		}
		return nil
	})
}

func (bs fixtures) allDone() kittest.Act {
	return bs.each("all are replaced", func(ctx context.Context, b *fixture, id int) error { return b.isDone(ctx, id) })
}

func (bs fixtures) askAll() kittest.Act {
	return bs.each("ask for all", func(ctx context.Context, b *fixture, id int) error {
		return b.change(ctx, id, func(d *appsv1.Deployment) { d.Annotations[names.ReplaceAnnotation] = spec.Confirmation(id) })
	})
}

// swapShared pulls the disk that the set shares and puts another into its slot.
func (bs fixtures) swapShared(on func(sim.Volume) bool) kittest.Act {
	return bs.act("swap the shared disk", func(_ context.Context, b *fixture) error {
		node, old := b.sharedDisk(on)
		b.sim.Pull(node, old.Name)
		b.plug(node, old.Name, int(old.Name[2]-'b'))
		return nil
	})
}

// sharedDisk finds the set's disk by the tracked uuids.
func (b *fixture) sharedDisk(on func(sim.Volume) bool) (string, *sim.Disk) {
	for _, node := range []string{"n1", "n2", "n3", "n4"} {
		for _, d := range b.sim.Disks(node) {
			for _, v := range d.Volumes {
				if on(v) && slices.Contains(b.uuids(), v.OSD.UUID) {
					return node, d
				}
			}
		}
	}
	b.t.Fatal("no disk carries the set")
	return "", nil
}

func (b *fixture) uuids() []string {
	var all []string
	for _, u := range b.uuid {
		all = append(all, u)
	}
	return all
}
