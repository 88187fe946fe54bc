package replace

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
	"github.com/castellan-storage/castellan/internal/testing/testlevel"
	"github.com/castellan-storage/castellan/test/lib/sim"
)

// askMetadata requests a metadata device replacement on each OSD of the set, or withdraws it if
// confirmation is nil.
func (bs fixtures) askMetadata(confirmation func(id int) string) kittest.Act {
	return bs.each("change the request for the metadata device", func(ctx context.Context, b *fixture, id int) error {
		return b.change(ctx, id, func(d *appsv1.Deployment) {
			delete(d.Annotations, names.ReplaceMetadataDeviceAnnotation)
			if confirmation != nil {
				d.Annotations[names.ReplaceMetadataDeviceAnnotation] = confirmation(id)
			}
		})
	})
}

// dataOn records the set's data disks, or asserts that they are unchanged.
func (bs fixtures) dataOn(note bool) kittest.Act {
	return bs.each(fmt.Sprintf("where the data is, noted %v", note), func(ctx context.Context, b *fixture, id int) error {
		m, err := cephosd.New(b.ceph).Dump(ctx)
		if err != nil {
			return err
		}
		o, _ := m.Find(id)
		_, d := b.sim.DiskOfOSD(o.UUID)
		switch {
		case d == nil:
			return fmt.Errorf("osd.%d is on no disk", id)
		case note:
			b.disk[id] = d.Serial
		case b.disk[id] != d.Serial:
			return fmt.Errorf("osd.%d was on disk %s and is on %s", id, b.disk[id], d.Serial)
		}
		return nil
	})
}

// Replacing a healthy metadata device drains, destroys and rebuilds all its OSDs on their existing
// data disks.
func TestMetadataDevice(t *testing.T) {
	bs := fixtures{}
	b, _ := bs.play(t, fast,
		bs.trackSet(isDB),
		bs.dataOn(true),
		bs.annotate(names.ReplaceMetadataDeviceAnnotation, spec.MetadataConfirmation(0), 0),
		bs.is(0, cephv1.OSDReplacementRefused, "castellan.ceph.io/replace-metadata-device=yes-really-replace-metadata-of-osd-"),
		bs.askMetadata(spec.MetadataConfirmation),
		bs.allAre(cephv1.OSDReplacementReadyForSwap, "pull the disk"),
		bs.swapShared(isDB),
		bs.allDone(),
		bs.dataOn(false),
		bs.act("their databases are on the new device", func(ctx context.Context, b *fixture) error {
			if ids, _, _ := b.sharing(ctx, 0, isDB); !slices.Equal(ids, b.set()) {
				return fmt.Errorf("the new device has the databases of %v, want %v", ids, b.set())
			}
			return nil
		}),
	)

	if n := b.countEvents(spec.Name(b.set()[1]), "OSDReplaceAccepted", "osd.0"); n != 1 {
		t.Errorf("the other OSD got %d events OSDReplaceAccepted, want 1: %v", n, b.events)
	}
}

func TestCrashMetadataDevice(t *testing.T) {
	testlevel.Slow(t)
	for name, o := range map[string]options{"plain": fast, "encrypted": sealed} {
		t.Run(name, func(t *testing.T) {
			bs := fixtures{}
			bs.crash(t, o,
				bs.guard(true),
				bs.trackSet(isDB),
				bs.dataOn(true),
				bs.askMetadata(spec.MetadataConfirmation),
				bs.allAre(cephv1.OSDReplacementReadyForSwap, "pull the disk"),
				bs.swapShared(isDB),
				bs.allDone(),
				bs.dataOn(false),
			)
		})
	}
}

// A cancel during the drain restores the whole set.
func TestMetadataCancel(t *testing.T) {
	testlevel.Slow(t)
	bs := fixtures{}
	hold := bs.act("hold the recovery", func(ctx context.Context, b *fixture) error { return cephosd.SetFlag("norecover").Do(ctx, b.ceph) })
	bs.play(t, fast,
		bs.trackSet(isDB),
		hold,
		bs.askMetadata(spec.MetadataConfirmation),
		bs.allAre(cephv1.OSDReplacementDraining, ""),
		bs.askMetadata(nil),
		bs.each("as before", func(ctx context.Context, b *fixture, id int) error {
			m, err := cephosd.New(b.ceph).Dump(ctx)
			o, _ := m.Find(id)
			var d appsv1.Deployment
			if err := errors.Join(err, b.c.Get(ctx, client.ObjectKey{Namespace: b.ns, Name: spec.Name(id)}, &d)); err != nil {
				return err
			}
			if !bool(o.Up) ||
				!bool(o.In) ||
				o.UUID != b.uuid[id] ||
				spec.Replacing(d.Annotations) ||
				*d.Spec.Replicas != 1 ||
				d.Labels["ceph.rook.io/do-not-reconcile"] != "" {
				return fmt.Errorf("osd.%d is not as before: %+v, %s", id, o, b.phase(ctx, id))
			}
			return nil
		}),
	)
}

// lose removes the set's metadata device without a request.
func (bs fixtures) lose() kittest.Act {
	return bs.act("the metadata device dies", func(_ context.Context, b *fixture) error {
		node, d := b.sharedDisk(isDB)
		b.meta, b.metaNode = d.Name, node
		b.sim.Pull(node, d.Name)
		return nil
	})
}

func (bs fixtures) newMeta() kittest.Act {
	return bs.act("a new metadata device", func(_ context.Context, b *fixture) error {
		b.plug(b.metaNode, b.meta, int(b.meta[2]-'b'))
		return nil
	})
}

// If the cluster can recover all data, a dead metadata device needs no loss confirmation.
func TestMetadataDeviceDeadAndRecovered(t *testing.T) {
	testlevel.Slow(t)
	bs := fixtures{}
	bs.play(t, fast,
		bs.trackSet(isDB),
		bs.dataOn(true),
		bs.lose(),
		bs.askMetadata(spec.MetadataConfirmation),
		bs.allAre(cephv1.OSDReplacementReadyForSwap, "pull the disk"),
		bs.newMeta(),
		bs.allDone(),
		bs.dataOn(false),
	)
}

// three uses three hosts for three copies, leaving nowhere to recover to.
func three(o options) options {
	o.nodes = 3
	return o
}

// A dead metadata device whose data has nowhere to go needs no further confirmation. Its OSDs are destroyed only once
// the new device is there.
func TestMetadataDeviceDead(t *testing.T) {
	testlevel.Slow(t)
	bs := fixtures{}
	bs.crash(t, three(fast),
		bs.guard(true),
		bs.trackSet(isDB),
		bs.dataOn(true),
		bs.lose(),
		bs.askMetadata(spec.MetadataConfirmation),
		bs.allAre(cephv1.OSDReplacementReadyForSwap, "pull the disk"),
		bs.intact(),
		bs.newMeta(),
		bs.allDone(),
		bs.dataOn(false),
		bs.allCopies(),
	)
}

func TestMetadataDeviceInPlace(t *testing.T) {
	testlevel.Slow(t)
	bs := fixtures{}
	confirmed := func(id int) string { return spec.OneCopyFewer.Added(spec.MetadataConfirmation(id)) }
	bs.play(t, three(sealed),
		bs.guard(true),
		bs.trackSet(isDB),
		bs.dataOn(true),
		bs.askMetadata(spec.MetadataConfirmation),
		bs.is(0, cephv1.OSDReplacementRefused, "osd replace 0 --metadata --one-copy-fewer"),
		bs.askMetadata(confirmed),
		bs.allAre(cephv1.OSDReplacementReadyForSwap, "pull the disk"),
		bs.intact(),
		bs.swapShared(isDB),
		bs.allDone(),
		bs.dataOn(false),
		bs.allCopies(),
	)
}

// The loss confirmation has no effect while the device works, regardless of capacity.
func TestAcceptLossRejectsWorkingDevice(t *testing.T) {
	testlevel.Slow(t)
	bs := fixtures{}
	loss := func(id int) string { return spec.AcceptLoss.Added(spec.MetadataConfirmation(id)) }
	bs.play(t, three(fast),
		bs.trackSet(isDB),
		bs.askMetadata(loss),
		bs.is(0, cephv1.OSDReplacementRefused, "only 2 are left"),
		bs.each("all run", func(ctx context.Context, b *fixture, id int) error {
			m, err := cephosd.New(b.ceph).Dump(ctx)
			if o, _ := m.Find(id); err != nil || !bool(o.Up) || !bool(o.In) {
				return fmt.Errorf("osd.%d is %+v, want it up and in: %w", id, o, err)
			}
			return nil
		}),
	)
}

// swapMeta puts another device into the slot of the metadata device, whatever is there.
func (bs fixtures) swapMeta() kittest.Act {
	return bs.act("another metadata device", func(_ context.Context, b *fixture) error {
		if b.meta == "" {
			node, d := b.sharedDisk(isDB)
			b.meta, b.metaNode = d.Name, node
		}
		b.sim.Pull(b.metaNode, b.meta)
		b.plug(b.metaNode, b.meta, int(b.meta[2]-'b'))
		return nil
	})
}

// failing makes the next attempts fail after claiming the id; 0 turns that off.
func (bs fixtures) failing(times int) kittest.Act {
	return bs.act(fmt.Sprintf("%d attempts fail", times), func(_ context.Context, b *fixture) error {
		b.sim.Replacing(func(r *sim.Replacements) {
			r.FailMake = nil
			for range times {
				r.FailMake = append(r.FailMake, sim.Failure{Message: "mkfs: input/output error", Claimed: true})
			}
		})
		return nil
	})
}

// givesUp returns steps in which every attempt on the new metadata device fails, until another
// device is inserted.
func (bs fixtures) givesUp() []kittest.Act {
	acts := []kittest.Act{
		bs.trackSet(isDB),
		bs.dataOn(true),
		bs.askMetadata(spec.MetadataConfirmation),
		bs.allAre(cephv1.OSDReplacementReadyForSwap, "pull the disk"),
		bs.failing(1000),
		bs.swapMeta(),
	}
	return append(acts,
		bs.minute(),
		bs.minute(),
		bs.allAre(cephv1.OSDReplacementProvisioning, "then delete Job"),
		bs.expect("the condition reports it", func(ctx context.Context, b *fixture) error {
			var cl cephv1.CephCluster
			if err := b.c.Get(ctx, client.ObjectKey{Namespace: b.ns, Name: "rook-ceph"}, &cl); err != nil {
				return err
			}
			for _, c := range cl.Status.Conditions {
				if c.Type == "OSDReplacement" && c.Status == "False" && c.Reason == "PrepareFailed" && strings.Contains(c.Message, "mkfs: input/output error") {
					return nil
				}
			}
			return fmt.Errorf("want the condition OSDReplacement=False PrepareFailed with the error of mkfs, got %+v", cl.Status.Conditions)
		}),
		bs.failing(0),
		bs.swapMeta(),
		bs.allDone(),
		bs.dataOn(false),
	)
}

// On a failing new metadata device each OSD gets one attempt and one warning, although all
// reports share one ConfigMap.
func TestANewMetadataDeviceThatDies(t *testing.T) {
	testlevel.Slow(t)
	bs := fixtures{}
	b, _ := bs.play(t, fast, bs.givesUp()...)

	for _, id := range b.set() {
		for _, reason := range []string{"OSDReplaceFailed", "OSDReplaceBlocked"} {
			if n := b.countEvents(spec.Name(id), reason, "mkfs: input/output error"); n != 1 {
				t.Errorf("osd.%d got %d events %s, want 1: %v", id, n, reason, b.events)
			}
		}
	}
}

func TestCrashANewMetadataDeviceThatDies(t *testing.T) {
	testlevel.Slow(t)
	bs := fixtures{}
	bs.crash(t, fast, append([]kittest.Act{bs.guard(false)}, bs.givesUp()...)...)
}
