package replace

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
	"github.com/castellan-storage/castellan/internal/testing/testlevel"
	"github.com/castellan-storage/castellan/test/lib/sim"
)

// consentLasts4Minutes sets osdMaintenanceTimeout.
func (bs fixtures) consentLasts4Minutes() kittest.Act {
	return bs.edit(func(cl *cephv1.CephCluster) { cl.Spec.DisruptionManagement.OSDMaintenanceTimeout = 4 })
}

// cephWaits lets minutes pass for Ceph too, which marks an OSD out after ten.
func (bs fixtures) cephWaits(minutes int) kittest.Act {
	return bs.act(fmt.Sprintf("%d minutes pass for Ceph", minutes), func(_ context.Context, b *fixture) error {
		b.ceph.Tick(12 * minutes)
		return nil
	})
}

// keptIn asserts that exactly these OSDs have the flag noout, and that they are in.
func (bs fixtures) keptIn(ids ...int) kittest.Act {
	return bs.expect(fmt.Sprintf("%v have noout", ids), func(ctx context.Context, b *fixture) error {
		m, err := cephosd.New(b.ceph).Dump(ctx)
		for _, o := range m.OSDs {
			if want := slices.Contains(ids, o.ID); o.Is("noout") != want || want && !bool(o.In) {
				return fmt.Errorf("osd.%d is %v and in: %v, want noout on exactly %v", o.ID, o.State, o.In, ids)
			}
		}
		return err
	})
}

func (bs fixtures) belowNearfull() kittest.Act {
	return bs.expect("no OSD is nearfull", func(ctx context.Context, b *fixture) error {
		usage, err := cephosd.New(b.ceph).DF(ctx)
		for _, o := range usage.Nodes {
			if o.Utilization > 85 {
				return fmt.Errorf("osd.%d is %.0f %% full, want at most 85", o.ID, o.Utilization)
			}
		}
		return err
	})
}

// inService asserts that an OSD runs and gets updates, and that its request is refused and has no consent.
func (bs fixtures) inService(id int) []kittest.Act {
	released := bs.expect(fmt.Sprintf("osd.%d is in service", id), func(ctx context.Context, b *fixture) error {
		var d appsv1.Deployment
		err := b.c.Get(ctx, client.ObjectKey{Namespace: b.ns, Name: spec.Name(id)}, &d)
		if !slices.Contains(b.ceph.RunningOSDs(), id) || spec.Replacing(d.Annotations) || spec.ConsentOf(d.Annotations, id) != spec.NoConsent {
			return errors.Join(err, fmt.Errorf("osd.%d is in %q with the request %q, want it to run without a consent",
				id, b.phase(ctx, id), d.Annotations[names.ReplaceAnnotation]))
		}
		return err
	})

	return steps(
		released,
		bs.is(id, refused, "cannot be drained"),
	)
}

// Each story runs with crashes of the operator, and with stale caches.
func TestConsentEnds(t *testing.T) {
	bs := fixtures{}
	bs.stories(t, "the swap never comes", map[string]story{
		"the swap never comes": {
			cluster: single,
			acts: slices.Concat(
				steps(
					bs.consentLasts4Minutes(),
					bs.consent(spec.OneCopyFewer, 0),
					bs.is(0, readyForSwap, "starts again"),
					bs.keptIn(0),
				),
				bs.minutes(5),
				bs.inService(0),
				steps(
					bs.intact(),
					bs.allCopies(),
					bs.keptIn(),
				),
			),
		},
		"a disk with two OSDs": {
			cluster: singleShared,
			acts: slices.Concat(
				steps(
					bs.consentLasts4Minutes(),
					bs.consent(spec.OneCopyFewer, 0, 1),
					bs.keptIn(0, 1),
				),
				bs.minutes(6),
				bs.inService(0),
				bs.inService(1),
				steps(
					bs.consent(spec.OneCopyFewer, 0, 1),
					bs.swapShared(isBlock),
					bs.allDone(),
					bs.keptIn(),
				),
			),
		},
	})
}

func TestConsentIsForOneDisk(t *testing.T) {
	testlevel.Slow(t)
	bs := fixtures{}
	larger := func(d *sim.Disk) { d.Size *= 2 }
	out := bs.act("the user marks two OSDs out", func(ctx context.Context, b *fixture) error {
		b.asked[0], b.asked[1] = true, true
		return errors.Join(cephosd.Out(0).Do(ctx, b.ceph), cephosd.Out(1).Do(ctx, b.ceph))
	})
	fewer := func(ids ...int) kittest.Act { return bs.consent(spec.OneCopyFewer, ids...) }
	stopped := steps(
		bs.consentLasts4Minutes(),
		bs.fill(55),
		fewer(0),
		bs.is(0, readyForSwap, "pull the disk"),
	)
	label := func(on bool) kittest.Act {
		return bs.act(fmt.Sprintf("osd.0 has do-not-reconcile: %t", on), func(ctx context.Context, b *fixture) error {
			return b.change(ctx, 0, func(d *appsv1.Deployment) {
				delete(d.Labels, names.DoNotReconcileLabel)
				if on {
					d.Labels[names.DoNotReconcileLabel] = "true"
				}
			})
		})
	}

	bs.playAll(t, map[string]story{
		"the label is removed at night": {
			cluster: single,
			acts: slices.Concat(
				steps(
					label(true),
					fewer(0),
					label(false),
				),
				bs.inService(0),
			),
		},
		"only one OSD of a disk": {
			cluster: singleShared,
			acts: slices.Concat(
				steps(
					bs.consentLasts4Minutes(),
					bs.replace(1),
					fewer(0),
					bs.is(0, refused, "need the same consent"),
				),
				bs.minutes(5),
				bs.inService(0),
			),
		},
		"the OSDs of a disk one after the other": {
			cluster: singleShared,
			acts: steps(
				fewer(0),
				bs.minute(),
				fewer(1),
				bs.is(0, readyForSwap, "pull the disk"),
			),
		},

		"three larger disks at once": {
			cluster: single,
			acts: slices.Concat(
				steps(
					fewer(0, 1, 2),
					bs.is(0, readyForSwap, ""),
				),
				bs.inService(1),
				bs.inService(2),
				steps(
					bs.holdData(),
					bs.insert("n1", larger),
					fewer(1),
					bs.replicas(1, 1),
					bs.moveData(),
					bs.replicas(1, 1),
					fewer(1),
					bs.is(1, readyForSwap, ""),
					bs.insert("n2", larger),
				),
				bs.inService(2),
				steps(
					fewer(2),
					bs.insert("n3", larger),
					bs.osds(3, 3),
					bs.allCopies(),
					bs.keptIn(),
				),
			),
		},
		"a second disk of the same host": {
			cluster: small,
			acts: slices.Concat(
				steps(
					bs.fill(55),
					fewer(1),
					fewer(0),
					bs.is(1, readyForSwap, ""),
				),
				bs.inService(0),
				steps(bs.is(0, refused, "wait until osd.1 runs again")),
			),
		},
		"two OSDs that are out": {
			cluster: single,
			acts: steps(
				out,
				fewer(0, 1),
				bs.is(0, readyForSwap, "pull the disk"),
				bs.replicas(1, 1),
			),
		},
		"the PGs become clean at night": {
			cluster: single,
			acts: slices.Concat(
				steps(
					bs.consentLasts4Minutes(),
					fewer(0),
					bs.holdData(),
					bs.swap(0),
					fewer(1),
				),
				bs.minutes(5),
				steps(
					bs.moveData(),
					bs.allCopies(),
				),
				bs.inService(1),
			),
		},
		"a refused request becomes valid at night": {
			cluster: single,
			acts: slices.Concat(
				steps(
					bs.broken(1, true),
					fewer(0),
					bs.is(0, refused, "start any other OSD"),
					bs.broken(1, false),
					bs.allCopies(),
				),
				bs.inService(0),
			),
		},
		"with room, the consent changes nothing": {
			cluster: small,
			acts: steps(
				bs.holdData(),
				fewer(0),
				bs.is(0, cephv1.OSDReplacementDraining, ""),
				bs.replicas(0, 1),
				bs.keptIn(),
				bs.moveData(),
				bs.swap(0),
				bs.done(0),
			),
		},

		"the swap comes late": {
			cluster: small,
			acts: slices.Concat(
				stopped,
				bs.minutes(5),
				bs.inService(0),
				steps(
					bs.swap(0),
					bs.done(0),
					bs.allCopies(),
				),
			),
		},
		"the new disk never comes": {
			cluster: small,
			acts: slices.Concat(
				stopped,
				steps(bs.unplug(0)),
				bs.minutes(12),
				steps(
					bs.cephWaits(30),
					bs.keptIn(0),
					bs.belowNearfull(),
					bs.insert("n1"),
					bs.done(0),
					bs.keptIn(),
				),
			),
		},
		"the new disk cannot be prepared": {
			cluster: small,
			acts: slices.Concat(
				stopped,
				steps(
					bs.failing(1),
					bs.swap(0),
				),
				bs.minutes(12),
				steps(
					bs.cephWaits(30),
					bs.keptIn(0),
					bs.belowNearfull(),
					bs.annotate(names.ReplaceAbandonAnnotation, spec.AbandonConfirmation(0), 0),
					bs.is(0, cephv1.OSDReplacementAbandoning, "above the nearfull ratio"),
					bs.unannotate(names.ReplaceAbandonAnnotation, 0),
					bs.minute(),
					bs.done(0),
					bs.keptIn(),
				),
			),
		},
		"a failed attempt leaves the id claimed": {
			cluster: small,
			acts: slices.Concat(
				stopped,
				steps(
					bs.act("the first attempt dies", func(_ context.Context, b *fixture) error {
						b.sim.Replacing(func(r *sim.Replacements) { r.FailMake = []sim.Failure{{Message: "killed", Claimed: true}} })
						return nil
					}),
					bs.swap(0),
					bs.keptIn(0),
					bs.deleteJob(spec.MakeName(0)),
					bs.done(0),
					bs.belowNearfull(),
					bs.keptIn(),
				),
			),
		},
	})
}

// A request without a consent never costs a disk whose OSD is down for another reason.
func TestOnlyADeadDiskNeedsNoConsent(t *testing.T) {
	testlevel.Slow(t)
	bs := fixtures{}
	spare := bs.act("a spare disk is named", func(ctx context.Context, b *fixture) error {
		disk := b.plug("n3", "sdc", 1)
		return b.change(ctx, 2, func(d *appsv1.Deployment) { d.Annotations[names.ReplaceWithAnnotation] = disk.Links[0] })
	})
	cordon := func(on bool) kittest.Act {
		return bs.act(fmt.Sprintf("n3 is cordoned: %t", on), func(ctx context.Context, b *fixture) error {
			var node corev1.Node
			err := b.c.Get(ctx, client.ObjectKey{Name: "n3"}, &node)
			node.Spec.Unschedulable = on
			return errors.Join(err, b.c.Update(ctx, &node))
		})
	}
	maintenance := func(node string) kittest.Act {
		return bs.edit(func(cl *cephv1.CephCluster) {
			cl.Annotations = map[string]string{names.NodeMaintenanceAnnotation: node}
		})
	}
	noUp := bs.send("osd set-group", "flags", "noup", "who", []string{ceph.OSDName(2)})
	scaleDown := bs.act("scale osd.2 to 0", func(ctx context.Context, b *fixture) error {
		return b.change(ctx, 2, func(d *appsv1.Deployment) { d.Spec.Replicas = new(int32(0)) })
	})

	newDisk := bs.expect("osd.2 has a new disk", func(ctx context.Context, b *fixture) error {
		if m, err := cephosd.New(b.ceph).Dump(ctx); err != nil || m.OSDs[2].UUID == b.uuid[2] {
			return errors.Join(err, fmt.Errorf("osd.2 is in %q, want it to have a new UUID", b.phase(ctx, 2)))
		}
		return nil
	})

	// The remedy that the status gives ends each wait.

	downBecause := func(cause kittest.Act, phase cephv1.OSDReplacementPhase, text string, remedy ...kittest.Act) story {
		return story{
			cluster: single,
			acts: slices.Concat(
				steps(
					cause,
					bs.broken(2, true),
					bs.replace(2),
				),
				bs.minutes(7),
				steps(
					bs.intact(),
					bs.is(2, phase, text),
				),
				remedy,
				steps(spare),
				bs.minutes(5),
				steps(newDisk),
			),
		}
	}

	consent := steps(
		bs.is(2, refused, "osd replace 2 --one-copy-fewer"),
		bs.consent(spec.OneCopyFewer, 2),
	)
	bs.playAll(t, map[string]story{
		"a cordon":    downBecause(cordon(true), accepted, "return the node to service", cordon(false)),
		"maintenance": downBecause(maintenance("n3"), accepted, "return the node to service", maintenance("")),
		"noup":        downBecause(noUp, refused, "noup", consent...),
		"scaled to 0": downBecause(scaleDown, refused, "scaled to 0", consent...),
		"a consent on a cordoned node": {
			cluster: single,
			acts: steps(
				cordon(true),
				bs.consent(spec.OneCopyFewer, 2),
				bs.is(2, readyForSwap, "uncordon it"),
				bs.swap(2),
				cordon(false),
				bs.done(2),
			),
		},
		"a restart": {
			cluster: single,
			acts: slices.Concat(
				steps(
					bs.broken(2, true),
					bs.replace(2),
					bs.is(2, accepted, "counts as dead if"),
					bs.broken(2, false),
				),
				bs.inService(2),
			),
		},
		"dead for long": {
			cluster: single,
			acts: slices.Concat(
				steps(bs.broken(2, true)),
				bs.minutes(5),
				steps(
					bs.replace(2),
					bs.is(2, readyForSwap, "pull the disk"),
					bs.keptIn(),
				),
			),
		},
	})
}

func TestNoDrainOverfills(t *testing.T) {
	testlevel.Slow(t)
	bs := fixtures{}
	fourHosts := options{nodes: 4, disks: 1}
	fill := func(percent int64) kittest.Act {
		return bs.act(fmt.Sprintf("four disks are %d %% full", percent), func(_ context.Context, b *fixture) error {
			b.ceph.PutData("data", 100000, int64(b.sim.Disks("n1")[0].Size)*4/3*percent/100)
			return nil
		})
	}

	growsDuring := func(op spec.Operation, then ...kittest.Act) story {
		return story{
			cluster: fourHosts,
			acts: append(steps(
				fill(40),
				bs.holdData(),
				bs.request(op, "", 0),
				fill(66),
				bs.moveData(),
				bs.minute(),
				bs.is(0, accepted, "above the nearfull ratio"),
				bs.osds(4, 4),
				bs.allCopies(),
				bs.belowNearfull(),
			), then...),
		}
	}

	bs.playAll(t, map[string]story{
		"a replacement": {
			cluster: fourHosts,
			acts: steps(
				fill(66),
				bs.replace(0),
				bs.is(0, refused, "nearfull"),
				bs.osds(4, 4),
			),
		},
		"data grows during a replacement": growsDuring(spec.Replace,
			bs.consent(spec.OneCopyFewer, 0),
			bs.swap(0),
			bs.done(0),
			bs.belowNearfull(),
		),
		"data grows during a removal": growsDuring(spec.Remove,
			fill(40),
			bs.unannotate(names.RemoveAnnotation, 0),
			bs.asBefore(0),
			bs.request(spec.Remove, "", 0),
			bs.osds(3, 3),
		),
		"data grows during a migration": growsDuring(spec.Migrate),

		"the user marks the OSD out after all": growsDuring(spec.Remove,
			bs.holdData(),
			bs.send("osd out", "ids", []string{"0"}),
			bs.minute(),
			bs.is(0, accepted, "marked out manually"),
			bs.osds(4, 3),
		),
		"data grows before an OSD that is out is abandoned": {
			cluster: fourHosts,
			acts: steps(
				fill(40),
				bs.replace(0),
				bs.is(0, readyForSwap, ""),
				fill(66),
				bs.annotate(names.ReplaceAbandonAnnotation, spec.AbandonConfirmation(0), 0),
				bs.minute(),
				bs.is(0, cephv1.OSDReplacementAbandoning, "above the nearfull ratio"),
				fill(40),
				bs.minute(),
				bs.osds(3, 3),
			),
		},
	})
}

// All PGs together have 200 MB of statistics at 3,000 OSDs.
func TestInPlaceReadsOnlyItsOwnPGs(t *testing.T) {
	bs := fixtures{}
	b, _ := bs.play(t, single,
		bs.consent(spec.OneCopyFewer, 0),
		bs.swap(0),
		bs.done(0),
	)

	lists := 0
	for _, sent := range b.ceph.Commands() {
		if sent.Prefix != "pg ls" {
			continue
		}
		lists++
		if !strings.Contains(sent.Command, "states") || strings.Contains(sent.Command, "clean") {
			t.Fatalf("the operator has sent %s, want only the PGs that lack a copy to be listed", sent.Command)
		}
	}
	if lists == 0 {
		t.Error("no PGs were listed, want those that lack a copy")
	}
}
