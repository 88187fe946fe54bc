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
)

// requestMetadataReplacement requests a metadata device replacement on each tracked OSD, or withdraws it if
// confirmation is nil.
func (stepBuilder) requestMetadataReplacement(confirmation func(id int) string) kittest.Act {
	return step.forEachTracked("change the request for the metadata device", func(ctx context.Context, env *testEnv, id int) error {
		return env.editDeployment(ctx, id, func(d *appsv1.Deployment) {
			delete(d.Annotations, names.ReplaceMetadataDeviceAnnotation)
			if confirmation != nil {
				d.Annotations[names.ReplaceMetadataDeviceAnnotation] = confirmation(id)
			}
		})
	})
}

// recordDataDisks records which disk holds the data of each tracked OSD.
func (stepBuilder) recordDataDisks() kittest.Act { return step.recordOrCompareDataDisks(true) }

// wantSameDataDisks asserts that each tracked OSD is on the disk that recordDataDisks found.
func (stepBuilder) wantSameDataDisks() kittest.Act { return step.recordOrCompareDataDisks(false) }

func (stepBuilder) recordOrCompareDataDisks(record bool) kittest.Act {
	return step.forEachTracked(fmt.Sprintf("where the data is, noted %v", record), func(ctx context.Context, env *testEnv, id int) error {
		m, err := cephosd.New(env.ceph).Dump(ctx)
		if err != nil {
			return err
		}
		o, _ := m.Find(id)
		_, d := env.sim.DiskOfOSD(o.UUID)
		switch {
		case d == nil:
			return fmt.Errorf("osd.%d is on no disk", id)
		case record:
			env.dataDiskSerial[id] = d.Serial
		case env.dataDiskSerial[id] != d.Serial:
			return fmt.Errorf("osd.%d was on disk %s and is on %s", id, env.dataDiskSerial[id], d.Serial)
		}
		return nil
	})
}

// Replacing a healthy metadata device drains, destroys and rebuilds all its OSDs on their existing
// data disks.
func TestMetadataDevice(t *testing.T) {
	env, _ := play(t, withMetadataDevice,
		step.trackOSDsSharing(metadataDevice),
		step.recordDataDisks(),
		step.annotate(names.ReplaceMetadataDeviceAnnotation, spec.MetadataConfirmation(0), 0),
		step.wantPhase(0, cephv1.OSDReplacementRefused, "osd replace 0 --metadata"),
		step.requestMetadataReplacement(spec.MetadataConfirmation),
		step.wantAllInPhase(cephv1.OSDReplacementReadyForSwap, "pull the disk"),
		step.swapShared(metadataDevice),
		step.wantAllReplaced(),
		step.wantSameDataDisks(),
		step.act("their databases are on the new device", func(ctx context.Context, env *testEnv) error {
			if ids, _, _ := env.findOSDsSharing(ctx, 0, metadataDevice); !slices.Equal(ids, env.trackedIDs()) {
				return fmt.Errorf("the new device has the databases of %v, want %v", ids, env.trackedIDs())
			}
			return nil
		}),
	)

	if n := env.countEvents(spec.Name(env.trackedIDs()[1]), "OSDReplaceAccepted", "osd.0"); n != 1 {
		t.Errorf("the other OSD got %d events OSDReplaceAccepted, want 1: %v", n, env.events)
	}
}

func TestCrashMetadataDevice(t *testing.T) {
	testlevel.Slow(t)
	for name, o := range map[string]clusterOptions{"plain": withMetadataDevice, "encrypted": encryptedWithMetadataDevice} {
		t.Run(name, func(t *testing.T) {
			playWithCrashes(t, o,
				step.enforceInvariants(),
				step.trackOSDsSharing(metadataDevice),
				step.recordDataDisks(),
				step.requestMetadataReplacement(spec.MetadataConfirmation),
				step.wantAllInPhase(cephv1.OSDReplacementReadyForSwap, "pull the disk"),
				step.swapShared(metadataDevice),
				step.wantAllReplaced(),
				step.wantSameDataDisks(),
			)
		})
	}
}

// A cancel during the drain restores all OSDs of the device.
func TestMetadataCancel(t *testing.T) {
	testlevel.Slow(t)
	pauseRecovery := step.act("hold the recovery", func(ctx context.Context, env *testEnv) error {
		return cephosd.SetFlag("norecover").Do(ctx, env.ceph)
	})
	play(t, withMetadataDevice,
		step.trackOSDsSharing(metadataDevice),
		pauseRecovery,
		step.requestMetadataReplacement(spec.MetadataConfirmation),
		step.wantAllInPhase(cephv1.OSDReplacementDraining, anyText),
		step.requestMetadataReplacement(nil), // removes the request
		step.forEachTracked("as before", func(ctx context.Context, env *testEnv, id int) error {
			m, err := cephosd.New(env.ceph).Dump(ctx)
			o, _ := m.Find(id)
			var d appsv1.Deployment
			if err := errors.Join(err, env.client.Get(ctx, client.ObjectKey{Namespace: env.ns, Name: spec.Name(id)}, &d)); err != nil {
				return err
			}
			if !bool(o.Up) ||
				!bool(o.In) ||
				o.UUID != env.oldUUID[id] ||
				spec.Replacing(d.Annotations) ||
				*d.Spec.Replicas != 1 ||
				d.Labels["ceph.rook.io/do-not-reconcile"] != "" {
				return fmt.Errorf("osd.%d is not as before: %+v, %s", id, o, env.replacementStatus(ctx, id))
			}
			return nil
		}),
	)
}

// pullMetadataDevice removes the metadata device of the tracked OSDs without a request.
func (stepBuilder) pullMetadataDevice() kittest.Act {
	return step.act("the metadata device dies", func(_ context.Context, env *testEnv) error {
		node, d := env.sharedDisk(metadataDevice)
		env.metadataDisk, env.metadataNode = d.Name, node
		env.sim.Pull(node, d.Name)
		return nil
	})
}

func (stepBuilder) insertMetadataDevice() kittest.Act {
	return step.act("a new metadata device", func(_ context.Context, env *testEnv) error {
		env.plug(env.metadataNode, env.metadataDisk, slotOf(env.metadataDisk))
		return nil
	})
}

// If the cluster can recover all data, a dead metadata device needs no loss confirmation.
func TestMetadataDeviceDeadAndRecovered(t *testing.T) {
	testlevel.Slow(t)
	play(t, withMetadataDevice,
		step.trackOSDsSharing(metadataDevice),
		step.recordDataDisks(),
		step.pullMetadataDevice(),
		step.requestMetadataReplacement(spec.MetadataConfirmation),
		step.wantAllInPhase(cephv1.OSDReplacementReadyForSwap, "pull the disk"),
		step.insertMetadataDevice(),
		step.wantAllReplaced(),
		step.wantSameDataDisks(),
	)
}

// onThreeHosts uses three hosts for three copies, leaving nowhere to recover to.
func onThreeHosts(o clusterOptions) clusterOptions {
	o.nodes = 3
	return o
}

// A dead metadata device whose data has nowhere to go needs no further confirmation. Its OSDs are destroyed only once
// the new device is there.
func TestMetadataDeviceDead(t *testing.T) {
	testlevel.Slow(t)
	playWithCrashes(t, onThreeHosts(withMetadataDevice),
		step.enforceInvariants(),
		step.trackOSDsSharing(metadataDevice),
		step.recordDataDisks(),
		step.pullMetadataDevice(),
		step.requestMetadataReplacement(spec.MetadataConfirmation),
		step.wantAllInPhase(cephv1.OSDReplacementReadyForSwap, "pull the disk"),
		step.wantNoneDestroyed(),
		step.insertMetadataDevice(),
		step.wantAllReplaced(),
		step.wantSameDataDisks(),
		step.wantAllPGsClean(),
	)
}

// A working metadata device whose OSDs cannot be drained needs the consent to run with one copy fewer.
func TestMetadataDeviceInPlace(t *testing.T) {
	testlevel.Slow(t)
	withOneCopyFewer := func(id int) string { return spec.OneCopyFewer.Added(spec.MetadataConfirmation(id)) }
	play(t, onThreeHosts(encryptedWithMetadataDevice),
		step.enforceInvariants(),
		step.trackOSDsSharing(metadataDevice),
		step.recordDataDisks(),
		step.requestMetadataReplacement(spec.MetadataConfirmation),
		step.wantPhase(0, cephv1.OSDReplacementRefused, "osd replace 0 --metadata --one-copy-fewer"),
		step.requestMetadataReplacement(withOneCopyFewer),
		step.wantAllInPhase(cephv1.OSDReplacementReadyForSwap, "pull the disk"),
		step.wantNoneDestroyed(),
		step.swapShared(metadataDevice),
		step.wantAllReplaced(),
		step.wantSameDataDisks(),
		step.wantAllPGsClean(),
	)
}

// The loss confirmation has no effect while the device works, regardless of capacity.
func TestAcceptLossRejectsWorkingDevice(t *testing.T) {
	testlevel.Slow(t)
	withAcceptedLoss := func(id int) string { return spec.AcceptLoss.Added(spec.MetadataConfirmation(id)) }
	play(t, onThreeHosts(withMetadataDevice),
		step.trackOSDsSharing(metadataDevice),
		step.requestMetadataReplacement(withAcceptedLoss),
		step.wantPhase(0, cephv1.OSDReplacementRefused, "only 2 are left"),
		step.forEachTracked("all run", func(ctx context.Context, env *testEnv, id int) error {
			m, err := cephosd.New(env.ceph).Dump(ctx)
			if o, _ := m.Find(id); err != nil || !bool(o.Up) || !bool(o.In) {
				return fmt.Errorf("osd.%d is %+v, want it up and in: %w", id, o, err)
			}
			return nil
		}),
	)
}

// swapMetadataDevice puts another device into the slot of the metadata device, whatever is there.
func (stepBuilder) swapMetadataDevice() kittest.Act {
	return step.act("another metadata device", func(_ context.Context, env *testEnv) error {
		if env.metadataDisk == "" {
			node, d := env.sharedDisk(metadataDevice)
			env.metadataDisk, env.metadataNode = d.Name, node
		}
		env.sim.Pull(env.metadataNode, env.metadataDisk)
		env.plug(env.metadataNode, env.metadataDisk, slotOf(env.metadataDisk))
		return nil
	})
}

// replaceMetadataDeviceTwice returns steps in which every attempt on the new metadata device fails, until another
// device is inserted.
func (stepBuilder) replaceMetadataDeviceTwice() []kittest.Act {
	acts := []kittest.Act{
		step.trackOSDsSharing(metadataDevice),
		step.recordDataDisks(),
		step.requestMetadataReplacement(spec.MetadataConfirmation),
		step.wantAllInPhase(cephv1.OSDReplacementReadyForSwap, "pull the disk"),
		step.failNextPrepares(1000),
		step.swapMetadataDevice(),
	}
	return append(acts,
		step.waitAMinute(),
		step.waitAMinute(),
		step.wantAllInPhase(cephv1.OSDReplacementProvisioning, "delete job rook-ceph-osd-replace-"),
		step.expect("the condition reports it", func(ctx context.Context, env *testEnv) error {
			var cl cephv1.CephCluster
			if err := env.client.Get(ctx, client.ObjectKey{Namespace: env.ns, Name: "rook-ceph"}, &cl); err != nil {
				return err
			}
			for _, c := range cl.Status.Conditions {
				if c.Type == "OSDReplacement" && c.Status == "False" && c.Reason == "PrepareFailed" && strings.Contains(c.Message, "mkfs: input/output error") {
					return nil
				}
			}
			return fmt.Errorf("want the condition OSDReplacement=False PrepareFailed with the error of mkfs, got %+v", cl.Status.Conditions)
		}),
		step.failNextPrepares(0),
		step.swapMetadataDevice(),
		step.wantAllReplaced(),
		step.wantSameDataDisks(),
	)
}

// On a failing new metadata device each OSD gets one attempt and one warning, although all
// reports share one ConfigMap.
func TestANewMetadataDeviceThatDies(t *testing.T) {
	testlevel.Slow(t)
	env, _ := play(t, withMetadataDevice, step.replaceMetadataDeviceTwice()...)

	for _, id := range env.trackedIDs() {
		for _, reason := range []string{"OSDReplaceFailed", "OSDReplaceBlocked"} {
			if n := env.countEvents(spec.Name(id), reason, "mkfs: input/output error"); n != 1 {
				t.Errorf("osd.%d got %d events %s, want 1: %v", id, n, reason, env.events)
			}
		}
	}
}

func TestCrashANewMetadataDeviceThatDies(t *testing.T) {
	testlevel.Slow(t)
	playWithCrashes(t, withMetadataDevice, append([]kittest.Act{step.enforceInvariantsExcept(exceptions{mayRebuildTwice: true})}, step.replaceMetadataDeviceTwice()...)...)
}
