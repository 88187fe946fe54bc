package replace

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph/config"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
	"github.com/castellan-storage/castellan/internal/testing/testlevel"
	"github.com/castellan-storage/castellan/test/lib/sim"
)

// A removal leaves nothing of the OSD in Ceph or Kubernetes, and a cancel restores its CRUSH weight.
func TestRemoval(t *testing.T) {
	const zeroWeight, oldWeight = true, false
	wantCRUSHPlace := func(zero bool) kittest.Act {
		return step.expect("CRUSH weight", func(ctx context.Context, env *testEnv) error {
			want := env.oldPlace[3]
			if zero {
				want.Weight = 0
			}
			_, places, err := env.crushPlaces(ctx)
			if places[3] != fmt.Sprint(want) {
				return fmt.Errorf("the place of osd.3 is %s, want %v", places[3], want)
			}
			return err
		})
	}
	wantOnlyDataVolumeLeft := step.expect("only its data volume is left", func(_ context.Context, env *testEnv) error {
		if got := fmt.Sprint(env.diskContents()); strings.Contains(got, "db of osd.3") || !strings.Contains(got, "block of osd.3") {
			return fmt.Errorf("the disks hold %s, want the block volume of osd.3 without its database", got)
		}
		return nil
	})

	playAllWithFaults(t, "raw", map[string]story{
		"raw": {
			cluster: threeHostsTwoDisks,
			acts: []kittest.Act{
				step.enforceInvariantsExcept(exceptions{mayPurge: []int{3}}),
				step.requestRemoval(3),
				step.wantRemoved(3),
				step.rescan(),
				step.wantRemoved(3),
			},
		},
		"encrypted with a database": {
			cluster: encryptedWithMetadataDevice,
			acts: []kittest.Act{
				step.enforceInvariantsExcept(exceptions{mayPurge: []int{3}}),
				step.requestRemoval(3),
				step.wantRemoved(3),
				wantOnlyDataVolumeLeft,
			},
		},
		"cancelled": {
			cluster: threeHostsTwoDisks,
			acts: []kittest.Act{
				step.pauseRecovery(),
				step.requestRemoval(3),
				wantCRUSHPlace(zeroWeight),
				step.unannotate(names.RemoveAnnotation, 3),
				step.wantAsBefore(3),
				wantCRUSHPlace(oldWeight),
			},
		},
		"a node": {
			cluster: fourHostsTwoDisks,
			acts: []kittest.Act{
				step.enforceInvariantsExcept(exceptions{mayPurge: []int{2, 3}}),
				step.requestWithValue(spec.Remove, spec.NodeConfirmation("n2"), 2, 3),
				step.wantRemoved(2, 3),
			},
		},
	})
}

func TestRemovalCases(t *testing.T) {
	testlevel.Slow(t)
	wantRefused := func(id int, text string) kittest.Act { return step.wantPhase(id, cephv1.OSDReplacementRefused, text) }
	enableAutoRemoval := step.editCluster(func(cl *cephv1.CephCluster) { cl.Spec.RemoveOSDsIfOutAndSafeToRemove = true })
	changeEnv := func(f func(*testEnv)) kittest.Act {
		return step.act("a change outside", func(_ context.Context, env *testEnv) error {
			f(env)
			return nil
		})
	}

	purgeOSD2 := step.act("purge manually", func(ctx context.Context, env *testEnv) error { return cephosd.PurgeUnchecked(2).Do(ctx, env.ceph) })
	failClosingDmCrypt := changeEnv(func(env *testEnv) { env.sim.Replacing(func(r *sim.Replacements) { r.FailClose = 100 }) })
	requireForecastBeforeOut := changeEnv(func(env *testEnv) {
		env.tamper = func(ctx context.Context) {
			if m, _, _ := env.crushPlaces(ctx); !bool(m.OSDs[3].In) {
				if list := env.cluster(ctx).Status.CephStorage.Replacements; len(list) != 1 || list[0].Forecast == nil || list[0].Forecast.BytesToMove == 0 {
					env.violation("data moves while the status has %+v, want one entry with a forecast", list)
				}
				env.tamper = nil
			}
		}
	})
	killN2 := changeEnv(func(env *testEnv) { env.sim.Kill("n2") })
	cordonN2 := step.act("cordon n2", func(ctx context.Context, env *testEnv) error {
		return env.client.Patch(ctx, &corev1.Node{Name: "n2"},
			client.RawPatch(types.MergePatchType, []byte(`{"spec":{"unschedulable":true}}`)))
	})

	const iops = "osd_mclock_max_capacity_iops_hdd"
	setIOPS := func(who string) kittest.Act {
		return step.runCephCommand("config set", "who", who, "name", iops, "value", "123")
	}
	setIOPSOfOSD5InSpec := step.editCluster(func(cl *cephv1.CephCluster) {
		cl.Spec.CephConfig = map[string]map[string]string{"osd.5": {iops: "123"}}
	})
	wantOnlyOSD3WithoutIOPS := step.expect("only osd.3 has lost its option", func(ctx context.Context, env *testEnv) error {
		all, err := config.New(env.ceph).Dump(ctx)
		for who, want := range map[string]bool{"osd.2": true, "osd.3": false, "osd.5": true} {
			if slices.ContainsFunc(all, func(o config.Option) bool { return o.Section == who && o.Name == iops }) != want {
				return fmt.Errorf("the options are %+v, want %s for %s: %t", all, iops, who, want)
			}
		}
		return err
	})

	dropN4FromSpec := step.editCluster(func(cl *cephv1.CephCluster) { cl.Spec.Storage.Nodes = cl.Spec.Storage.Nodes[:3] })
	wantScanOfN4Exists := func(want bool) kittest.Act {
		return step.expect(fmt.Sprint("the report and Job of n4 exist: ", want), func(ctx context.Context, env *testEnv) error {
			for name, obj := range map[string]client.Object{spec.StatusMap("n4"): &corev1.ConfigMap{}, spec.JobName("n4"): &batchv1.Job{}} {
				if err := env.client.Get(ctx, client.ObjectKey{Namespace: env.ns, Name: name}, obj); (err == nil) != want {
					return errors.Join(fmt.Errorf("want %s to exist: %t", name, want), err)
				}
			}
			return nil
		})
	}
	deleteDeploymentsOfN4 := step.act("delete the Deployments of n4", func(ctx context.Context, env *testEnv) (err error) {
		for _, id := range []int{6, 7} {
			env.requested[id] = true
			err = errors.Join(err, env.client.Delete(ctx, &appsv1.Deployment{Namespace: env.ns, Name: spec.Name(id)}))
		}
		return err
	})

	reuseID3AfterPurge := changeEnv(func(env *testEnv) {
		env.tamper = func(ctx context.Context) {
			if m, _, _ := env.crushPlaces(ctx); len(m.OSDs) == 5 {
				env.plug("n1", "sdz", 9)
				if id, _, err := env.sim.Prepare(ctx, "n1", "sdz", m.FSID); id != 3 || err != nil {
					env.violation("the new OSD is osd.%d, want osd.3: %v", id, err)
				}
				env.tamper = nil
				env.requested[3] = false
			}
		}
	})

	for name, s := range map[string]story{
		"the status has a forecast before data moves": {
			cluster: threeHostsTwoDisks,
			acts: []kittest.Act{
				requireForecastBeforeOut,
				step.requestRemoval(3),
				step.wantRemoved(3),
			},
		},
		"the Ceph options of a removed OSD are deleted unless the spec sets them": {
			cluster: threeHostsTwoDisks,
			acts: []kittest.Act{
				setIOPS("osd.2"),
				setIOPS("osd.3"),
				setIOPS("osd.5"),
				setIOPSOfOSD5InSpec,
				step.requestRemoval(3, 5),
				step.wantRemoved(3, 5),
				wantOnlyOSD3WithoutIOPS,
			},
		},
		"the confirmation of another OSD is refused": {
			cluster: threeHostsTwoDisks,
			acts: []kittest.Act{
				step.requestWithValue(spec.Remove, "yes-really-remove-osd-4", 3),
				step.wantInStatus("OSDRemoval=False Refused: the annotation castellan.ceph.io/remove-osd of osd.3"),
				step.wantOSDs(osdCount{total: 6, in: 6}),
			},
		},
		"the confirmation of another node is refused": {
			cluster: fourHostsTwoDisks,
			acts: []kittest.Act{
				step.requestWithValue(spec.Remove, spec.NodeConfirmation("n1"), 3),
				wantRefused(3, "yes-really-remove-osd-3"),
			},
		},
		"a node that the cluster cannot lose is not drained": {
			cluster: threeHostsTwoDisks,
			acts: []kittest.Act{
				step.requestWithValue(spec.Remove, spec.NodeConfirmation("n2"), 2),
				step.wantPhase(2, cephv1.OSDReplacementAccepted, "waits until the cluster can lose osd.2, osd.3"),
				step.wantOSDs(osdCount{total: 6, in: 6}),
			},
		},
		"the last OSD of a needed host is refused": {
			cluster: threeHostsTwoDisks,
			acts: []kittest.Act{
				step.requestRemoval(2, 3),
				step.wantRemoved(2),
				wantRefused(3, "only 2 are left"),
				step.wantOSDs(osdCount{total: 5, in: 5}),
			},
		},
		"a removal beside a migration is refused": {
			cluster: threeHostsTwoDisks,
			acts: []kittest.Act{
				step.requestWithValue(spec.Migrate, "no", 3),
				step.requestRemoval(3),
				wantRefused(3, "both a removal and a migration"),
			},
		},
		"one of a shared disk": {
			cluster: twoOSDsPerDisk,
			acts: []kittest.Act{
				step.enforceInvariantsExcept(exceptions{mayPurge: []int{3}}),
				step.requestRemoval(3),
				step.rescan(),
				step.wantRemoved(3),
				step.wantOSDs(osdCount{total: 11, in: 11}),
			},
		},
		"no disk record": {
			cluster: threeHostsTwoDisks,
			acts: []kittest.Act{
				step.breakAndMarkOut(3),
				changeEnv(func(env *testEnv) { env.pull(3) }),
				step.rescan(),
				step.unannotate(names.OSDRecordAnnotation, 3),
				step.requestRemoval(3),
				step.wantRemoved(3),
			},
		},
		"saved state lost": {
			cluster: threeHostsTwoDisks,
			acts: []kittest.Act{
				step.pauseRecovery(),
				step.requestRemoval(3),
				step.unannotate(names.ReplacementStateAnnotation, 3),
				step.resumeRecovery(),
				step.wantPhase(3, anyPhase, "restore its CRUSH weight"),
				step.wantOSDs(osdCount{total: 6, in: 5}),
			},
		},
		"cancelled when stopped": {
			cluster: encryptedDisks,
			acts: []kittest.Act{
				failClosingDmCrypt,
				step.requestRemoval(3),
				step.wantPhase(3, cephv1.OSDReplacementDestroying, anyText),
				step.unannotate(names.RemoveAnnotation, 3),
				step.wantAsBefore(3),
			},
		},
		"id reused at once": {
			cluster: threeHostsTwoDisks,
			acts: []kittest.Act{
				reuseID3AfterPurge,
				step.requestRemoval(3),
				step.rescan(),
				step.wantOSDs(osdCount{total: 6, in: 6}),
				step.wantInStatus("phase Ready"),
			},
		},
		"refused, then id reused": {
			cluster: threeHostsOneDisk,
			acts: []kittest.Act{
				step.breakAndMarkOut(2),
				step.requestRemoval(2),
				purgeOSD2,
				wantRefused(2, "Ceph has no osd.2"),
				changeEnv(func(env *testEnv) {
					env.plug("n3", "sdy", 8)
					env.plug("n3", "sdz", 9)
					env.sim.Break("osd.2", false)
					env.requested[2] = false
				}),
				step.rescan(),
				wantRefused(2, "earlier osd.2"),
				step.wantOSDs(osdCount{total: 4, in: 4}),
			},
		},
		"a deleted node": {
			cluster: encryptedWithMetadataDevice,
			acts: []kittest.Act{
				changeEnv(func(env *testEnv) {
					env.sim.Kill("n4")
					env.sim.DeleteNode("n4")
				}),
				step.requestWithValue(spec.Remove, spec.NodeConfirmation("n4"), 6, 7),
				step.waitAMinute(),
				step.wantRemoved(6, 7),
				wantScanOfN4Exists(false),
			},
		},
		"a removed node": {
			cluster: fourHostsTwoDisks,
			acts: []kittest.Act{
				step.requestWithValue(spec.Remove, spec.NodeConfirmation("n4"), 6, 7),
				step.wantRemoved(6, 7),
				wantScanOfN4Exists(true),
				dropN4FromSpec,
				wantScanOfN4Exists(false),
			},
		},
		"a node that may return": {
			cluster: fourHostsTwoDisks,
			acts: []kittest.Act{
				changeEnv(func(env *testEnv) { env.sim.DeleteNode("n4") }),
				deleteDeploymentsOfN4,
				dropN4FromSpec,
				wantScanOfN4Exists(true),
			},
		},
		"a deselected node stays": {
			cluster: fourHostsTwoDisks,
			acts: []kittest.Act{
				enableAutoRemoval,
				dropN4FromSpec,
				step.wantOSDs(osdCount{total: 8, in: 8}),
				wantScanOfN4Exists(true),
			},
		},
		"automatic removal after an hour": {
			cluster: threeHostsTwoDisks,
			acts: []kittest.Act{
				step.breakAndMarkOut(3),
				enableAutoRemoval,
				step.wantOSDs(osdCount{total: 6, in: 5}),
				step.pretendOutForAnHour(3),
				step.wantRemoved(3),
			},
		},
		"no automatic removal while the data has not moved": {
			cluster: threeHostsTwoDisks,
			acts: []kittest.Act{
				step.pauseRecovery(),
				step.breakAndMarkOut(3),
				enableAutoRemoval,
				step.pretendOutForAnHour(3),
				step.wantOSDs(osdCount{total: 6, in: 5}),
			},
		},
		"no automatic removal on a node that was offline": {
			cluster: fourHostsTwoDisks,
			acts: []kittest.Act{
				killN2,
				step.breakAndMarkOut(2),
				step.breakAndMarkOut(3),
				enableAutoRemoval,
				step.pretendOutForAnHour(3),
				changeEnv(func(env *testEnv) { env.sim.Revive("n2") }),
				step.waitAMinute(),
				step.wantOSDs(osdCount{total: 8, in: 6}),
			},
		},
		"no automatic removal on a cordoned node": {
			cluster: threeHostsTwoDisks,
			acts: []kittest.Act{
				step.breakAndMarkOut(3),
				enableAutoRemoval,
				cordonN2,
				step.pretendOutForAnHour(3),
				step.wantOSDs(osdCount{total: 6, in: 5}),
			},
		},
		"the annotation of an automatic removal does nothing without the setting": {
			cluster: threeHostsTwoDisks,
			acts: []kittest.Act{
				step.breakAndMarkOut(3),
				step.requestWithValue(spec.Remove, spec.AutoRemove, 3),
				step.wantOSDs(osdCount{total: 6, in: 5}),
			},
		},
		"an automatic removal ends when the OSD returns": {
			cluster: encryptedDisks,
			acts: []kittest.Act{
				failClosingDmCrypt,
				step.breakAndMarkOut(3),
				enableAutoRemoval,
				step.pretendOutForAnHour(3),
				step.wantPhase(3, cephv1.OSDReplacementDestroying, anyText),
				changeEnv(func(env *testEnv) { env.sim.Break("osd.3", false) }),
				step.runCephCommand("osd in", "ids", []string{"3"}),
				step.waitAMinute(),
				step.wantAsBefore(3),
			},
		},
	} {
		t.Run(name, func(t *testing.T) { play(t, s.cluster, s.acts...) })
	}
}
