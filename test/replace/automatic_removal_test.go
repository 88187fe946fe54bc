package replace

import (
	"context"
	"fmt"
	"slices"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/osdkey"
	"github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
)

// A pod template with which no OSD can start must reach one OSD only, and must not cost any disk.
// If removeOSDsIfOutAndSafeToRemove purged the OSD that failed first, the rollout would go on to break the next one.
func TestBrokenTemplateIsNotAFailedDisk(t *testing.T) {
	tooLittleMemory := corev1.ResourceRequirements{Limits: corev1.ResourceList{corev1.ResourceMemory: resource.MustParse("2Gi")}}
	for name, c := range map[string]struct {
		cluster     clusterOptions
		autoRemoval bool
		badEdit     func(*cephv1.CephCluster)
	}{
		"policy off": {
			cluster: clusterOptions{nodes: 5, disks: 2},
			badEdit: func(cl *cephv1.CephCluster) { cl.Spec.Resources = cephv1.ResourceSpec{"osd": tooLittleMemory} },
		},
		"disks": {
			cluster:     clusterOptions{nodes: 5, disks: 2},
			autoRemoval: true,
			badEdit:     func(cl *cephv1.CephCluster) { cl.Spec.Resources = cephv1.ResourceSpec{"osd": tooLittleMemory} },
		},
		"encrypted PVCs": {
			cluster: clusterOptions{nodes: 6, ownedOnly: true, change: func(cl *cephv1.CephCluster) {
				onEncryptedPVCs().change(cl)
				cl.Spec.Storage.StorageClassDeviceSets[0].Count = 6
			}},
			autoRemoval: true,
			badEdit:     func(cl *cephv1.CephCluster) { cl.Spec.Storage.StorageClassDeviceSets[0].Resources = tooLittleMemory },
		},
	} {
		t.Run(name, func(t *testing.T) {
			var oldUUIDs []string
			var luksKeys corev1.SecretList
			acts := []kittest.Act{
				step.editCluster(func(cl *cephv1.CephCluster) { cl.Spec.RemoveOSDsIfOutAndSafeToRemove = c.autoRemoval }),
				step.act("OSDs run out of memory with the new limit", func(ctx context.Context, env *testEnv) error {
					m, err := cephosd.New(env.ceph).Dump(ctx)
					for _, o := range m.OSDs {
						oldUUIDs = append(oldUUIDs, o.UUID)
						env.requested[o.ID] = true
					}
					env.tamper = func(ctx context.Context) {
						for _, d := range osdDeployments(ctx, env) {
							env.sim.Break("osd."+d.Labels[names.OSDIDLabel], !d.Spec.Template.Spec.Containers[0].Resources.Limits.Memory().IsZero())
						}
					}
					if err != nil {
						return err
					}
					return env.client.List(ctx, &luksKeys, client.HasLabels{osdkey.PVCLabel})
				}),
				step.editCluster(c.badEdit),
			}

			// Nobody intervenes for eight hours.
			for range 8 {
				acts = append(acts,
					step.act("the mons mark down OSDs out", func(ctx context.Context, env *testEnv) error {
						m, err := cephosd.New(env.ceph).Dump(ctx)
						for _, o := range m.OSDs {
							if !bool(o.Up) && bool(o.In) && err == nil {
								err = cephosd.Out(o.ID).Do(ctx, env.ceph)
							}
						}
						return err
					}),
					step.act("an hour passes", func(ctx context.Context, env *testEnv) error {
						for _, d := range osdDeployments(ctx, env) {
							if id, _ := spec.IDOf(&d); d.Annotations[names.OSDOutSinceAnnotation] != "" {
								if err := step.pretendOutForAnHour(id).Do(ctx, &kittest.World{Data: env}); err != nil {
									return err
								}
							}
						}
						return nil
					}),
				)
			}

			s := newScenario(c.cluster, acts...)
			s.Rounds = 5000
			res, err := kittest.Play(t, s, 0, kittest.Before)
			if err != nil {
				t.Fatal(err)
			}

			env := res.End.Data.(*testEnv)
			m, err := cephosd.New(env.ceph).Dump(t.Context())
			if err != nil {
				t.Fatal(err)
			}

			purged := 0
			for _, uuid := range oldUUIDs {
				if !slices.ContainsFunc(m.OSDs, func(o cephosd.OSD) bool { return o.UUID == uuid }) {
					purged++
				}
			}

			var down []string
			for _, o := range m.OSDs {
				if !bool(o.Up) {
					down = append(down, ceph.OSDName(o.ID))
				}
			}

			lostKeys := 0
			for _, key := range luksKeys.Items {
				if env.client.Get(t.Context(), client.ObjectKeyFromObject(&key), &corev1.Secret{}) != nil {
					lostKeys++
				}
			}

			if purged > 0 || lostKeys > 0 {
				t.Errorf("%d of %d healthy OSDs were purged and %d LUKS keys deleted, want none", purged, len(oldUUIDs), lostKeys)
			}
			if len(down) != 1 {
				t.Errorf("these OSDs are down: %v, want the bad template to have reached one", down)
			}
		})
	}
}

func osdDeployments(ctx context.Context, env *testEnv) []appsv1.Deployment {
	var list appsv1.DeploymentList
	if err := env.client.List(ctx, &list, client.InNamespace(env.ns), client.MatchingLabels{"app": spec.App}); err != nil {
		env.t.Fatal(err)
	}
	return list.Items
}

// A setting that was on from the start may be left over from Rook. It takes effect only after the user has turned it
// off and on.
func TestInheritedRemovalSettingPurgesNothing(t *testing.T) {
	setAutoRemoval := func(on bool) kittest.Act {
		return step.editCluster(func(cl *cephv1.CephCluster) { cl.Spec.RemoveOSDsIfOutAndSafeToRemove = on })
	}
	wantNoOutSince := step.expect("its hour has not begun", func(ctx context.Context, env *testEnv) error {
		if since := osdDeployments(ctx, env)[3].Annotations[names.OSDOutSinceAnnotation]; since != "" {
			return fmt.Errorf("it is out since %s, want no such annotation", since)
		}
		return nil
	})
	createdWithSetting := clusterOptions{nodes: 3, disks: 2, change: func(cl *cephv1.CephCluster) { cl.Spec.RemoveOSDsIfOutAndSafeToRemove = true }}

	play(t, createdWithSetting,
		step.breakAndMarkOut(3),
		wantNoOutSince,
		step.wantInStatus("OSDAutoRemoval=False ConfirmationInherited"),
		step.wantOSDs(osdCount{total: 6, in: 5}),
		setAutoRemoval(false),
		setAutoRemoval(true),
		step.pretendOutForAnHour(3),
		step.wantRemoved(3),
	)
}

// An OSD is not removed automatically if its pod shows that it ran out of memory, even when no rollout is under way.
func TestOSDThatRunsOutOfMemoryIsNotAFailedDisk(t *testing.T) {
	markOOMKilled := step.act("it is killed for lack of memory", func(ctx context.Context, env *testEnv) error {
		var pods corev1.PodList
		if err := env.client.List(ctx, &pods, client.MatchingLabels{names.OSDIDLabel: "3"}); err != nil {
			return err
		}
		oom := corev1.ContainerState{Terminated: &corev1.ContainerStateTerminated{Reason: "OOMKilled"}}
		pods.Items[0].Status.ContainerStatuses = []corev1.ContainerStatus{{Name: "osd", LastTerminationState: oom}}
		return env.client.Status().Update(ctx, &pods.Items[0])
	})
	enableAutoRemoval := step.editCluster(func(cl *cephv1.CephCluster) { cl.Spec.RemoveOSDsIfOutAndSafeToRemove = true })

	play(t, threeHostsTwoDisks,
		enableAutoRemoval,
		step.breakAndMarkOut(3),
		markOOMKilled,
		step.pretendOutForAnHour(3),
		step.wantInStatus("ran out of memory"),
		step.wantInStatus("OSDAutoRemoval=False RemovalSuspended"),
		step.wantOSDs(osdCount{total: 6, in: 5}),
	)
}

// The pod has no sandbox (CNI, Multus, a missing mount), so nothing has touched the disk.
func TestPodThatNeverStartedIsNotAFailedDisk(t *testing.T) {
	markNeverStarted := step.act("no container is ever created", func(ctx context.Context, env *testEnv) error {
		var pods corev1.PodList
		if err := env.client.List(ctx, &pods, client.MatchingLabels{names.OSDIDLabel: "3"}); err != nil {
			return err
		}
		waiting := corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: "PodInitializing"}}
		s := &pods.Items[0].Status
		s.Phase = corev1.PodPending
		s.InitContainerStatuses = []corev1.ContainerStatus{{Name: "activate", State: waiting}}
		s.ContainerStatuses = []corev1.ContainerStatus{{Name: "osd", State: waiting}}
		return env.client.Status().Update(ctx, &pods.Items[0])
	})
	enableAutoRemoval := step.editCluster(func(cl *cephv1.CephCluster) { cl.Spec.RemoveOSDsIfOutAndSafeToRemove = true })

	play(t, threeHostsTwoDisks,
		enableAutoRemoval,
		step.breakAndMarkOut(3),
		markNeverStarted,
		step.pretendOutForAnHour(3),
		step.wantInStatus("its pod has not started"),
		step.wantOSDs(osdCount{total: 6, in: 5}),
	)
}

// A replacement takes precedence over the automatic removal, however long its disk is missing.
func TestReplacementWithAutomaticRemoval(t *testing.T) {
	enableAutoRemoval := step.editCluster(func(cl *cephv1.CephCluster) { cl.Spec.RemoveOSDsIfOutAndSafeToRemove = true })
	play(t, threeHostsTwoDisks,
		enableAutoRemoval,
		step.breakAndMarkOut(3),
		step.requestReplacement(3),
		step.pretendOutForAnHour(3),
		step.waitAMinute(),
		step.wantOSDs(osdCount{total: 6, in: 5}),
		step.act("the new disk works", func(_ context.Context, env *testEnv) error {
			env.sim.Break("osd.3", false)
			return nil
		}),
		step.swapDisk(3),
		step.wantReplaced(3),
	)
}
