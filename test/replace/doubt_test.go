package replace

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/reports"
	"github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
	"github.com/castellan-storage/castellan/internal/testing/testlevel"
)

// A swap destroys an OSD because its disk is gone. It is not gone while any node reports it.
func TestSwapSparesAnOSDThatAnotherNodeReports(t *testing.T) {
	rescan := func(n int) kittest.Act {
		return step.editCluster(func(cl *cephv1.CephCluster) {
			metav1.SetMetaDataAnnotation(&cl.ObjectMeta, names.RescanAnnotation, fmt.Sprint(n))
		})
	}

	// While a loose cable hides the disk of osd.2 from n3, root on n2 writes that OSD's uuid into the label of a spare disk.
	forgeLabelOnN2 := step.act("n2 claims osd.2", func(_ context.Context, env *testEnv) error {
		env.sim.Break(ceph.OSDName(2), true)
		env.plug("n2", "sdc", 1).OSD = new(*env.pulled["n3"].OSD)
		return nil
	})

	// n2 writes its own report, so it can keep the claim there whatever its scans find.
	keepClaimInReport := step.act("n2 keeps osd.2 in its report", func(ctx context.Context, env *testEnv) error {
		key := client.ObjectKey{Namespace: env.ns, Name: spec.StatusMap("n2")}
		var claimed corev1.ConfigMap
		env.tamper = func(ctx context.Context) {
			var report corev1.ConfigMap
			if env.client.Get(ctx, key, &report) == nil && report.Data[reports.OSDsKey] != claimed.Data[reports.OSDsKey] {
				report.Data[reports.OSDsKey] = claimed.Data[reports.OSDsKey]
				_ = env.client.Update(ctx, &report)
			}
		}
		return env.client.Get(ctx, key, &claimed)
	})

	storyWith := func(replaceSwappedDisks bool) story {
		return story{
			cluster: threeHostsOneDisk,
			acts: steps(
				step.setReplaceSwappedDisks(replaceSwappedDisks),
				step.allowReplacementOf(2),
				step.pullDisk(2),
				forgeLabelOnN2,
				rescan(1),
				keepClaimInReport,
				step.putDiskBack("n3"),
				rescan(2),
				step.wantInStatus("is reported by nodes n2 and n3"),
				step.swapDisksOfNode("n2", "sdc"),
				step.waitAMinute(),
				step.wantNoneDestroyed(),
			),
		}
	}
	playAll(t, map[string]story{"control without replaceSwappedDisks": storyWith(false), "with replaceSwappedDisks": storyWith(true)})
}

// The usual mistake is the neighbouring bay of the right machine. The guide says to put that disk back.
func TestWrongDiskOfTheSameHostCanBePutBack(t *testing.T) {
	swapWrongBay := step.act("the user pulls the working disk of n1, and inserts the new one there", func(_ context.Context, env *testEnv) error {
		env.pulled["n1"] = *env.sim.Pull("n1", "sdc")
		env.plug("n1", "sdc", 1)
		return nil
	})
	storyWith := func(replaceSwappedDisks bool) story {
		return story{
			cluster: threeHostsTwoDisks,
			acts: slices.Concat(
				steps(
					step.setReplaceSwappedDisks(replaceSwappedDisks),
					step.fillSixDisksToPercent(55),
					step.breakOSD(0),
				),
				step.waitMinutes(6),
				steps(
					step.allowReplacementOf(1),
					swapWrongBay,
					step.putDiskBack("n1"),
					step.wantNoneDestroyed(),
					step.wantAsBefore(1),
				),
			),
		}
	}
	playAll(t, map[string]story{"control without replaceSwappedDisks": storyWith(false), "with replaceSwappedDisks": storyWith(true)})
}

// While another disk is dead or stopped, a swap may have hit the wrong disk. If that is plausible, the swap does not
// count as a request.
func TestSwapInDoubt(t *testing.T) {
	testlevel.Slow(t)
	deadForLong := func(id int) []kittest.Act {
		return append(steps(
			step.setReplaceSwappedDisks(true),
			step.breakOSD(id),
		), step.waitMinutes(5)...)
	}
	const advice = "if you have pulled the wrong disk, put it back"

	playAll(t, map[string]story{
		"the right slot of the wrong machine": {
			cluster: fourHostsTwoDisks,
			acts: append(deadForLong(0),
				step.pullDisk(2),
				step.insertNewDisk("n2"),
				step.wantNoRequest(2),
				step.wantInStatus(advice),
				step.putDiskBack("n2"),
				step.wantAsBefore(2),
			),
		},
		"the wrong slot after a request": {
			cluster: threeHostsTwoDisks,
			acts: append(deadForLong(1),
				step.fillSixDisksToPercent(55),
				step.requestReplacement(1),
				step.pullDisk(0),
				step.insertNewDisk("n1"),
				step.wantNoRequest(0),
				step.wantInStatus(advice),
				step.putDiskBack("n1"),
				step.wantAsBefore(0),
				step.wantNoneDestroyed(),
			),
		},
		"the wrong slot while a working disk is stopped": {
			cluster: threeHostsTwoDisks,
			acts: steps(
				step.setReplaceSwappedDisks(true),
				step.fillSixDisksToPercent(55),
				step.requestWithConsent(spec.OneCopyFewer, 1),
				step.pullDisk(0),
				step.insertNewDisk("n1"),
				step.wantNoRequest(0),
				step.putDiskBack("n1"),
				step.wantAsBefore(0),
				step.wantNoneDestroyed(),
			),
		},
		"a dead disk in another slot of another machine": {
			cluster: fourHostsTwoDisks,
			acts: append(deadForLong(1),
				step.allowReplacementOf(2),
				step.pullDisk(2),
				step.insertNewDisk("n2"),
				step.expect("the swap is the request", func(ctx context.Context, env *testEnv) error {
					if text := env.statusText(ctx); strings.Contains(text, names.ConditionDiskSwapped) {
						return fmt.Errorf("want no condition %s:\n%s", names.ConditionDiskSwapped, text)
					}
					return nil
				}),
			),
		},
		"two dead disks, one after the other": {
			cluster: threeHostsTwoDisks,
			acts: append(deadForLong(1),
				step.allowReplacementOf(0, 1),
				step.swapDisksOfNode("n1", "sdb"),
				step.wantInStatus("osd replace 0)"),
				step.swapDisksOfNode("n1", "sdc"),
				step.repairOSD(1),
				step.wantReplaced(0, 1),
				step.wantNoTraceOfSwap(),
			),
		},
	})
}
