package replace

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/osd/reports"
	"github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
	"github.com/castellan-storage/castellan/internal/testing/testlevel"
	"github.com/castellan-storage/castellan/test/lib/sim"
)

// With spec.storage.replaceSwappedDisks, a blank disk in the slot of an OSD's missing disk counts as the request to
// replace that OSD. The tests call that setting "the field".

// wipeDisksOfNode wipes all disks of a node.
func (stepBuilder) wipeDisksOfNode(node string) kittest.Act {
	return step.act("wipe the disks of "+node, func(_ context.Context, env *testEnv) error {
		for _, d := range slices.Clone(env.sim.Disks(node)) {
			env.sim.Put(node, &sim.Disk{Device: env.sim.Pull(node, d.Name).Device})
		}
		return nil
	})
}

// forgeSwapReport makes a node report that the disk of an OSD has been swapped.
func (stepBuilder) forgeSwapReport(node string, id int, found wire.Swapped) kittest.Act {
	return step.act(fmt.Sprintf("%s lies about osd.%d", node, id), func(ctx context.Context, env *testEnv) error {
		env.track(ctx, id)
		found.UUID = env.oldUUID[id]
		text, _ := json.Marshal(wire.Outcome{Swapped: map[int]wire.Swapped{id: found}})

		var report corev1.ConfigMap
		if err := env.client.Get(ctx, client.ObjectKey{Namespace: env.ns, Name: spec.StatusMap(node)}, &report); err != nil {
			return err
		}
		report.Data[reports.SwapsKey] = string(text)
		return env.client.Update(ctx, &report)
	})
}

// With the field, swapping a disk is enough to replace its OSDs.
func TestSwapIsTheRequest(t *testing.T) {
	// replacedBySwap expects the steps in swap alone to get the OSDs replaced, without a request.
	replacedBySwap := func(ids []int, swap ...kittest.Act) []kittest.Act {
		return slices.Concat(
			steps(
				step.setReplaceSwappedDisks(true),
				step.enforceInvariants(),
				step.allowReplacementOf(ids...),
			),
			swap,
			steps(
				step.wantReplaced(ids...),
				step.wantAllPGsClean(),
				step.wantNoTraceOfSwap(),
			),
		)
	}

	playAllWithFaults(t, "the only disk of a node", map[string]story{
		"the only disk of a node":      {cluster: threeHostsOneDisk, acts: replacedBySwap([]int{2}, step.pullDisk(2), step.wantNoRequest(2), step.insertNewDisk("n3"))},
		"an encrypted disk":            {cluster: threeHostsOneEncryptedDisk, acts: replacedBySwap([]int{2}, step.swapDisksOfNode("n3", "sdb"))},
		"a disk with two OSDs":         {cluster: threeHostsOneSharedDisk, acts: replacedBySwap([]int{0, 1}, step.swapDisksOfNode("n1", "sdb"))},
		"a disk beside its database":   {cluster: threeEncryptedHostsWithMetadataDevice, acts: replacedBySwap([]int{0}, step.swapDisksOfNode("n1", "sdb"))},
		"a metadata device":            {cluster: threeEncryptedHostsWithMetadataDevice, acts: replacedBySwap([]int{0, 1}, step.swapDisksOfNode("n1", "sdd"))},
		"all disks":                    {cluster: threeHostsTwoDisks, acts: replacedBySwap([]int{0, 1}, step.swapDisksOfNode("n1", "sdb", "sdc"))},
		"all disks and their metadata": {cluster: threeEncryptedHostsWithMetadataDevice, acts: replacedBySwap([]int{0, 1}, step.swapDisksOfNode("n1", "sdb", "sdc", "sdd"))},
	})
}

// With the field, the OSDs of a node whose disks were wiped are made again.
func TestReinstalledNode(t *testing.T) {
	testlevel.Slow(t)
	// The old disks are still there, so the OSDs count as dead only after five minutes.
	acts := slices.Concat(
		steps(
			step.setReplaceSwappedDisks(true),
			step.allowReplacementOf(0, 1),
			step.wipeDisksOfNode("n1"),
			step.rescan(),
		),
		step.waitMinutes(6),
		steps(
			step.wantReplaced(0, 1),
			step.wantOSDs(osdCount{total: 6, in: 6}),
			step.wantAllPGsClean(),
			step.wantNoTraceOfSwap(),
		),
	)
	playAll(t, map[string]story{
		"raw":                    {cluster: threeHostsTwoDisks, acts: acts},
		"with a metadata device": {cluster: threeEncryptedHostsWithMetadataDevice, acts: acts},
	})
}

// Without the field, a swapped disk stays blank, and the status says what to do.
func TestSwapWithoutTheField(t *testing.T) {
	selectDiskOfN3ByID := step.act("the spec names the disk of n3 by its ID", func(ctx context.Context, env *testEnv) error {
		cl := env.cluster(ctx)
		cl.Spec.Storage.Nodes[2].Devices = []cephv1.Device{{Name: env.sim.Disks("n3")[0].Links[0]}}
		return env.client.Update(ctx, cl)
	})
	rescanAgain := step.editCluster(func(cl *cephv1.CephCluster) { cl.Annotations[names.RescanAnnotation] = "once more" })

	// As in a CephCluster that is created again, the scan starts before the OSD has a Deployment. The node's earlier Job
	// is deleted too, because the scan would wait for that, and the Deployment would be back first.
	deleteDeploymentAndRescan := step.act("delete the Deployment of osd.2, and rescan", func(ctx context.Context, env *testEnv) error {
		for _, object := range []client.Object{
			&appsv1.Deployment{Namespace: env.ns, Name: spec.Name(2)},
			&batchv1.Job{Namespace: env.ns, Name: spec.JobName("n3")},
		} {
			if err := env.client.Delete(ctx, object, client.PropagationPolicy(metav1.DeletePropagationBackground)); err != nil {
				return err
			}
		}

		cl := env.cluster(ctx)
		metav1.SetMetaDataAnnotation(&cl.ObjectMeta, names.RescanAnnotation, "again")
		return env.client.Update(ctx, cl)
	})
	setCephUnreachable := func(unreachable bool) kittest.Act {
		return step.act(fmt.Sprintf("Ceph is unreachable: %t", unreachable), func(_ context.Context, env *testEnv) error {
			env.injectCephFault = nil
			if unreachable {
				env.injectCephFault = func(ceph.Command) cephFault { return timesOut }
			}
			return nil
		})
	}
	const advice = "change spec.storage.nodes[2].devices[0].name to "

	playAll(t, map[string]story{
		"a scan leaves the disk alone": {
			cluster: threeHostsOneDisk,
			acts: steps(
				step.pullDisk(2),
				step.insertNewDisk("n3"),
				step.rescan(),
				step.wantOSDs(osdCount{total: 3, in: 3}),
				step.wantNoRequest(2),
				step.wantInStatus("kubectl castellan -n rook-ceph osd replace 2)"),
				step.requestReplacement(2),
				step.wantReplaced(2),
				step.wantOSDs(osdCount{total: 3, in: 3}),
				step.wantNoTraceOfSwap(),
			),
		},
		"a scan leaves the disk alone while the OSD has no Deployment": {
			cluster: threeHostsOneDisk,
			acts: steps(
				step.pullDisk(2),
				step.insertNewDisk("n3"),
				deleteDeploymentAndRescan,
				step.wantOSDs(osdCount{total: 3, in: 3}),
				step.wantInStatus("kubectl castellan -n rook-ceph osd replace 2)"),
				step.requestReplacement(2),
				step.wantReplaced(2),
				step.wantOSDs(osdCount{total: 3, in: 3}),
			),
		},
		"a scan waits for the mons while the OSD has no Deployment": {
			cluster: threeHostsOneDisk,
			acts: steps(
				step.pullDisk(2),
				step.insertNewDisk("n3"),
				setCephUnreachable(true),
				deleteDeploymentAndRescan,
				step.waitAMinute(),
				setCephUnreachable(false),
				step.waitAMinute(),
				step.wantInStatus("kubectl castellan -n rook-ceph osd replace 2)"),
				step.requestReplacement(2),
				step.wantReplaced(2),
				step.wantOSDs(osdCount{total: 3, in: 3}),
			),
		},
		"all disks are blank": {
			cluster: threeHostsTwoDisks,
			acts: steps(
				step.swapDisksOfNode("n1", "sdb", "sdc"),
				step.rescan(),
				step.wantOSDs(osdCount{total: 6, in: 6}),
				step.wantInStatus("osd replace 0)"),
				step.wantInStatus("osd replace 1)"),
				step.requestReplacement(0, 1),
				step.wantReplaced(0, 1),
				step.wantOSDs(osdCount{total: 6, in: 6}),
			),
		},
		"a removal frees the slot": {
			cluster: threeHostsOneDisk,
			acts: steps(
				step.pullDisk(2),
				step.insertNewDisk("n3"),
				step.request(spec.Remove, 2),
				step.rescan(),
				step.wantOSDs(osdCount{total: 3, in: 3}),
				step.wantAllPGsClean(),
			),
		},
		"a removal frees a disk in another slot": {
			cluster: threeHostsOneDisk,
			acts: steps(
				step.pullDisk(2),
				step.addDiskToN3("sdc", 1),
				step.rescan(),
				step.wantUnformattedOnN3("sdc"),
				step.wantInStatus("kubectl castellan -n rook-ceph osd remove 2; request a device scan"),
				step.request(spec.Remove, 2),
				rescanAgain,
				step.wantRemoved(2),
				step.wantOSDs(osdCount{total: 3, in: 3}),
				step.wantAllPGsClean(),
				step.wantNoTraceOfSwap(),
			),
		},
		"the spec names the old disk": {
			cluster: threeHostsOneDisk,
			acts: steps(
				selectDiskOfN3ByID,
				step.pullDisk(2),
				step.requestReplacement(2),
				step.wantPhase(2, readyForSwap, advice+"the ID of the new disk"),
				step.cancelReplacement(2),
				step.insertNewDisk("n3"),
				step.rescan(),
				step.wantInStatus(advice+"/dev/disk/by-id/ata-SIM_"),
			),
		},
	})
}

// With the field, a swap can still be cancelled, accepts no loss of data, and cannot be forged by a node.
func TestSwapBadInput(t *testing.T) {
	testlevel.Slow(t)
	withTheField := func(o clusterOptions, parts ...[]kittest.Act) story {
		return story{cluster: o, acts: append(steps(step.setReplaceSwappedDisks(true)), slices.Concat(parts...)...)}
	}

	// The frozen statistics keep the replacement from destroying the OSD.
	swapButHoldBack := steps(
		step.allowReplacementOf(2),
		step.setPGStatsFrozen(true),
		step.pullDisk(2),
		step.insertNewDisk("n3"),
		step.wantPhase(2, accepted, "not known yet whether Ceph has all data"),
	)
	const command = "kubectl castellan -n rook-ceph osd replace 2)"
	blankDisk := wire.Swapped{Device: "/dev/disk/by-id/x"}

	playAll(t, map[string]story{
		"a cancellation lasts until the next disk": withTheField(threeHostsOneDisk,
			swapButHoldBack,
			steps(
				step.cancelReplacement(2),
				step.setPGStatsFrozen(false),
			),
			step.waitMinutes(2),
			steps(
				step.wantNoRequest(2),
				step.wantNoneDestroyed(),
				step.wantInStatus(command),
				step.insertNewDisk("n3"),
				step.wantReplaced(2),
				step.wantNoTraceOfSwap(),
			),
		),
		"a cancellation of the user's request lasts too": withTheField(threeHostsOneDisk, steps(
			step.setPGStatsFrozen(true),
			step.pullDisk(2),
			step.requestReplacement(2),
			step.insertNewDisk("n3"),
			step.cancelReplacement(2),
			step.setPGStatsFrozen(false),
			step.waitAMinute(),
			step.wantNoRequest(2),
			step.wantInStatus(command),
		)),
		"the field is turned off": withTheField(threeHostsOneDisk,
			swapButHoldBack,
			steps(
				step.setReplaceSwappedDisks(false),
				step.setPGStatsFrozen(false),
				step.wantNoRequest(2),
				step.wantNoneDestroyed(),
				step.setReplaceSwappedDisks(true),
				step.wantReplaced(2),
			),
		),
		"the old disk returns": withTheField(threeHostsOneDisk,
			swapButHoldBack,
			steps(
				step.putDiskBack("n3"),
				step.setPGStatsFrozen(false),
				step.wantAsBefore(2),
				step.wantNoTraceOfSwap(),
			),
		),
		"the old disk returns during the drain": withTheField(threeHostsTwoDisks, steps(
			step.allowReplacementOf(0),
			step.pauseRecovery(),
			step.pullDisk(0),
			step.insertNewDisk("n1"),
			step.wantPhase(0, cephv1.OSDReplacementDraining, anyText),
			step.putDiskBack("n1"),
			step.resumeRecovery(),
			step.wantAsBefore(0),
			step.wantNoTraceOfSwap(),
		)),
		"a loss is not accepted": withTheField(threeHostsOneDisk,
			steps(
				step.addPool("scratch", "pool_type", "replicated", "size", 1),
				step.pullDisk(2),
				step.insertNewDisk("n3"),
			),
			step.waitMinutes(6),
			steps(
				step.wantPhase(2, refused, "osd replace 2 --accept-loss"),
				step.wantNoneDestroyed(),
			),
		),
		"the new disk holds data": withTheField(threeHostsOneDisk, steps(
			step.pullDisk(2),
			step.insertNewDisk("n3", func(d *sim.Disk) { d.FSType = "ext4" }),
			step.wantNoRequest(2),
			step.wantInStatus("holds a ext4 signature"),
		)),
		"a controller hides the disk": withTheField(threeHostsOneDisk,
			steps(step.pullDisk(2)),
			step.waitMinutes(6),
			steps(
				step.wantNoRequest(2),
				step.putDiskBack("n3"),
				step.wantAsBefore(2),
				step.wantNoTraceOfSwap(),
			),
		),

		// These OSDs are not marked as requested, so any command for them fails the test.
		"a node lies about its running OSD": withTheField(threeHostsTwoDisks, steps(
			step.forgeSwapReport("n1", 0, blankDisk),
			step.waitAMinute(),
			step.wantAsBefore(0),
		)),
		"a node lies about another node's OSD": withTheField(threeHostsTwoDisks, steps(
			step.breakOSD(0),
			step.forgeSwapReport("n2", 0, blankDisk),
			step.waitAMinute(),
			step.wantNoRequest(0),
		)),
		"a report is from before the OSD's boot": withTheField(threeHostsTwoDisks, steps(
			step.breakOSD(0),
			step.forgeSwapReport("n1", 0, wire.Swapped{Device: blankDisk.Device, UpFrom: 1}),
			step.wantNoRequest(0),
		)),
		"a node reports a command as its disk": withTheField(threeHostsTwoDisks, steps(
			step.breakOSD(0),
			step.forgeSwapReport("n1", 0, wire.Swapped{Device: "/dev/x; id"}),
			step.wantNoRequest(0),
		)),
	})
}

// A disk that a request names does not become a new OSD, even while the request is refused.
func TestNamedDiskIsKeptForARefusedRequest(t *testing.T) {
	play(t, threeHostsOneDisk,
		step.requestReplacement(2),
		step.wantPhase(2, refused, anyText),
		step.addDiskToN3("sdc", 1),
		step.nameNewDisk(2, "n3"),
		step.rescan(),
		step.wantUnformattedOnN3("sdc"),
		step.wantOSDs(osdCount{total: 3, in: 3}),
	)
}

// The spec goes on naming the old disk, so the cluster says what to put there instead.
func TestSpecNamesTheOldDiskAfterItsSwap(t *testing.T) {
	selectDiskOfN3ByID := step.act("the spec names the disk of n3 by its ID", func(ctx context.Context, env *testEnv) error {
		cl := env.cluster(ctx)
		cl.Spec.Storage.Nodes[2].Devices = []cephv1.Device{{Name: env.sim.Disks("n3")[0].Links[0]}}
		return env.client.Update(ctx, cl)
	})
	wantNewIDInRemedy := step.expect("the remedy has the new ID", func(ctx context.Context, env *testEnv) error {
		if hint := env.cluster(ctx).Status.Components[names.ComponentProvisioning].Hint; !strings.Contains(hint, env.sim.Disks("n3")[0].Links[0]) {
			return fmt.Errorf("the remedy is %q, want it to name the new disk", hint)
		}
		return nil
	})

	play(t, threeHostsOneDisk,
		selectDiskOfN3ByID,
		step.setReplaceSwappedDisks(true),
		step.allowReplacementOf(2),
		step.pullDisk(2),
		step.insertNewDisk("n3"),
		step.wantReplaced(2),
		wantNewIDInRemedy,
	)
}

// Until the OSD counts as dead, a blank disk with the old serial number needs time, and no command.
func TestSwapWithTheOldSerialNeedsNoCommand(t *testing.T) {
	play(t, threeHostsOneDisk, slices.Concat(
		steps(
			step.setReplaceSwappedDisks(true),
			step.allowReplacementOf(2),
			step.wipeDisksOfNode("n3"),
			step.wantInStatus("starts by itself"),
		),
		step.waitMinutes(6),
		steps(step.wantReplaced(2)),
	)...)
}
