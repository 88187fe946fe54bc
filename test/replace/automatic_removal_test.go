package replace

import (
	"context"
	"fmt"
	"slices"
	"strings"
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
// With removeOSDsIfOutAndSafeToRemove, the failed canary is purged, which also releases the rollout.
func TestBrokenTemplateIsNotAFailedDisk(t *testing.T) {
	limit := corev1.ResourceRequirements{Limits: corev1.ResourceList{corev1.ResourceMemory: resource.MustParse("2Gi")}}
	for name, c := range map[string]struct {
		cluster options
		enable  bool
		edit    func(*cephv1.CephCluster)
	}{
		"policy off": {
			cluster: options{nodes: 5, disks: 2},
			edit:    func(cl *cephv1.CephCluster) { cl.Spec.Resources = cephv1.ResourceSpec{"osd": limit} },
		},
		"disks": {
			cluster: options{nodes: 5, disks: 2},
			enable:  true,
			edit:    func(cl *cephv1.CephCluster) { cl.Spec.Resources = cephv1.ResourceSpec{"osd": limit} },
		},
		"encrypted PVCs": {
			cluster: options{nodes: 6, ownedOnly: true, change: func(cl *cephv1.CephCluster) {
				onEncryptedPVCs().change(cl)
				cl.Spec.Storage.StorageClassDeviceSets[0].Count = 6
			}},
			enable: true,
			edit:   func(cl *cephv1.CephCluster) { cl.Spec.Storage.StorageClassDeviceSets[0].Resources = limit },
		},
	} {
		t.Run(name, func(t *testing.T) {
			bs := fixtures{}
			var before []string
			var keys corev1.SecretList
			acts := []kittest.Act{
				bs.edit(func(cl *cephv1.CephCluster) { cl.Spec.RemoveOSDsIfOutAndSafeToRemove = c.enable }),
				bs.act("OSDs run out of memory with the new limit", func(ctx context.Context, b *fixture) error {
					m, err := cephosd.New(b.ceph).Dump(ctx)
					for _, o := range m.OSDs {
						before = append(before, o.UUID)
						b.asked[o.ID] = true
					}
					b.tamper = func(ctx context.Context) {
						for _, d := range osdDeployments(ctx, b) {
							b.sim.Break("osd."+d.Labels[names.OSDIDLabel], !d.Spec.Template.Spec.Containers[0].Resources.Limits.Memory().IsZero())
						}
					}
					if err != nil {
						return err
					}
					return b.c.List(ctx, &keys, client.HasLabels{osdkey.PVCLabel})
				}),
				bs.edit(c.edit),
			}

			// Nobody intervenes for eight hours.
			for range 8 {
				acts = append(acts,
					bs.act("the mons mark down OSDs out", func(ctx context.Context, b *fixture) error {
						m, err := cephosd.New(b.ceph).Dump(ctx)
						for _, o := range m.OSDs {
							if !bool(o.Up) && bool(o.In) && err == nil {
								err = cephosd.Out(o.ID).Do(ctx, b.ceph)
							}
						}
						return err
					}),
					bs.act("an hour passes", func(ctx context.Context, b *fixture) error {
						for _, d := range osdDeployments(ctx, b) {
							if id, _ := spec.IDOf(&d); d.Annotations[names.OSDOutSinceAnnotation] != "" {
								if err := bs.outForAnHour(id).Do(ctx, &kittest.World{Data: b}); err != nil {
									return err
								}
							}
						}
						return nil
					}),
				)
			}

			s := bs.scenario(c.cluster, acts...)
			s.Rounds = 5000
			res, err := kittest.Play(t, s, 0, kittest.Before)
			if err != nil {
				t.Fatal(err)
			}

			b := res.End.Data.(*fixture)
			m, err := cephosd.New(b.ceph).Dump(t.Context())
			if err != nil {
				t.Fatal(err)
			}

			purged := 0
			for _, uuid := range before {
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
			for _, key := range keys.Items {
				if b.c.Get(t.Context(), client.ObjectKeyFromObject(&key), &corev1.Secret{}) != nil {
					lostKeys++
				}
			}

			result := fmt.Sprintf("%d of %d healthy OSDs purged, %d LUKS keys deleted; down now: %s", purged, len(before), lostKeys, strings.Join(down, " "))
			t.Log(result)
			if purged > 0 {
				t.Errorf("one bad edit: %s; want none purged\n%s", result, b.ceph)
			}
		})
	}
}

func osdDeployments(ctx context.Context, b *fixture) []appsv1.Deployment {
	var list appsv1.DeploymentList
	if err := b.c.List(ctx, &list, client.InNamespace(b.ns), client.MatchingLabels{"app": spec.App}); err != nil {
		b.t.Fatal(err)
	}
	return list.Items
}

func TestInheritedRemovalSettingPurgesNothing(t *testing.T) {
	bs := fixtures{}
	set := func(on bool) kittest.Act {
		return bs.edit(func(cl *cephv1.CephCluster) { cl.Spec.RemoveOSDsIfOutAndSafeToRemove = on })
	}
	untimed := bs.expect("its hour has not begun", func(ctx context.Context, b *fixture) error {
		if since := osdDeployments(ctx, b)[3].Annotations[names.OSDOutSinceAnnotation]; since != "" {
			return fmt.Errorf("it is out since %s, want no such annotation", since)
		}
		return nil
	})
	o := options{nodes: 3, disks: 2, change: func(cl *cephv1.CephCluster) { cl.Spec.RemoveOSDsIfOutAndSafeToRemove = true }}

	bs.play(t, o,
		bs.fail(3),
		untimed,
		bs.reports("OSDAutoRemoval=False ConfirmationInherited"),
		bs.osds(6, 5),
		set(false),
		set(true),
		bs.outForAnHour(3),
		bs.removed(3),
	)
}

// The rollout is over or never began, but the pod shows that the disk is not the cause.
func TestOSDThatRunsOutOfMemoryIsNotAFailedDisk(t *testing.T) {
	bs := fixtures{}
	killed := bs.act("it is killed for lack of memory", func(ctx context.Context, b *fixture) error {
		var pods corev1.PodList
		if err := b.c.List(ctx, &pods, client.MatchingLabels{names.OSDIDLabel: "3"}); err != nil {
			return err
		}
		oom := corev1.ContainerState{Terminated: &corev1.ContainerStateTerminated{Reason: "OOMKilled"}}
		pods.Items[0].Status.ContainerStatuses = []corev1.ContainerStatus{{Name: "osd", LastTerminationState: oom}}
		return b.c.Status().Update(ctx, &pods.Items[0])
	})
	policy := bs.edit(func(cl *cephv1.CephCluster) { cl.Spec.RemoveOSDsIfOutAndSafeToRemove = true })

	bs.play(t, small,
		policy,
		bs.fail(3),
		killed,
		bs.outForAnHour(3),
		bs.reports("ran out of memory"),
		bs.reports("OSDAutoRemoval=False RemovalSuspended"),
		bs.osds(6, 5),
	)
}

// The pod has no sandbox (CNI, Multus, a missing mount), so nothing has touched the disk.
func TestPodThatNeverStartedIsNotAFailedDisk(t *testing.T) {
	bs := fixtures{}
	stuck := bs.act("no container is ever created", func(ctx context.Context, b *fixture) error {
		var pods corev1.PodList
		if err := b.c.List(ctx, &pods, client.MatchingLabels{names.OSDIDLabel: "3"}); err != nil {
			return err
		}
		waiting := corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: "PodInitializing"}}
		s := &pods.Items[0].Status
		s.Phase = corev1.PodPending
		s.InitContainerStatuses = []corev1.ContainerStatus{{Name: "activate", State: waiting}}
		s.ContainerStatuses = []corev1.ContainerStatus{{Name: "osd", State: waiting}}
		return b.c.Status().Update(ctx, &pods.Items[0])
	})
	policy := bs.edit(func(cl *cephv1.CephCluster) { cl.Spec.RemoveOSDsIfOutAndSafeToRemove = true })

	bs.play(t, small,
		policy,
		bs.fail(3),
		stuck,
		bs.outForAnHour(3),
		bs.reports("its pod has not started"),
		bs.osds(6, 5),
	)
}

// A replacement takes precedence over the automatic removal, however long its disk is missing.
func TestReplacementWithAutomaticRemoval(t *testing.T) {
	bs := fixtures{}
	policy := bs.edit(func(cl *cephv1.CephCluster) { cl.Spec.RemoveOSDsIfOutAndSafeToRemove = true })
	bs.play(t, small,
		policy,
		bs.fail(3),
		bs.replace(3),
		bs.outForAnHour(3),
		bs.minute(),
		bs.osds(6, 5),
		bs.act("the new disk works", func(_ context.Context, b *fixture) error {
			b.sim.Break("osd.3", false)
			return nil
		}),
		bs.swap(3),
		bs.done(3),
	)
}
