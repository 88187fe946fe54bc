package replace

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"testing"

	appsv1 "k8s.io/api/apps/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
	"github.com/castellan-storage/castellan/internal/testing/testlevel"
)

// Annotations, labels and replicas are edited at random between any two steps or effects,
// including removal of the saved state and the request. Tampering starts either at ready-for-swap
// or with the request.
func TestTampering(t *testing.T) {
	testlevel.Slow(t)
	for _, c := range []struct {
		name    string
		cluster clusterOptions
		// seedsFromSwap and seedsFromRequest are the default numbers of runs for the two starting points.
		seedsFromSwap, seedsFromRequest int
		replacement                     func() replacementSteps
	}{
		{name: "raw", cluster: fourHostsTwoDisks, seedsFromSwap: 6, seedsFromRequest: 4, replacement: osd3Alone},
		{name: "encrypted", cluster: encryptedDisks, seedsFromSwap: 1, seedsFromRequest: 1, replacement: osd3Alone},
		{name: "on one disk", cluster: twoOSDsPerDisk, seedsFromSwap: 1, seedsFromRequest: 1, replacement: onOneDisk},
		{name: "on one disk, encrypted", cluster: twoEncryptedOSDsPerDisk, seedsFromSwap: 0, seedsFromRequest: 1, replacement: onOneDisk},
		{name: "on one metadata device", cluster: withMetadataDevice, seedsFromSwap: 1, seedsFromRequest: 1, replacement: onOneMetadataDevice},
		{name: "on one metadata device, encrypted", cluster: encryptedWithMetadataDevice, seedsFromSwap: 1, seedsFromRequest: 0, replacement: onOneMetadataDevice},
	} {
		for _, seed := range kittest.Seeds(t, c.seedsFromSwap) {
			t.Run(fmt.Sprintf("%s/%d", c.name, seed), func(t *testing.T) {
				t.Parallel()
				startTampering, stopTampering := step.tamperRandomly(seed)
				replacement := c.replacement()
				play(t, c.cluster,
					step.enforceInvariants(),
					replacement.track,
					replacement.request,
					replacement.wantReadyForSwap,
					startTampering,
					replacement.swap,
					stopTampering,
					replacement.wantReplaced,
				)
			})
		}

		for _, seed := range kittest.Seeds(t, c.seedsFromRequest) {
			t.Run(fmt.Sprintf("%s/%d from the request on", c.name, seed), func(t *testing.T) {
				t.Parallel()
				startTampering, stopTampering := step.tamperRandomly(seed)
				startTampering.ReadOnly = true
				replacement := c.replacement()
				play(t, c.cluster,
					step.enforceInvariants(),
					replacement.track,
					startTampering,
					replacement.request,
					stopTampering,
					replacement.wantReadyForSwap,
					replacement.swap,
					replacement.wantReplaced,
				)
			})
		}
	}
}

// replacementSteps holds the steps of the replacement that is tampered with.
type replacementSteps struct{ track, request, wantReadyForSwap, swap, wantReplaced kittest.Act }

func osd3Alone() replacementSteps {
	return replacementSteps{
		track: step.expect("note", func(ctx context.Context, env *testEnv) error {
			env.track(ctx, 3)
			return nil
		}),
		request:          step.requestReplacement(3),
		wantReadyForSwap: step.wantPhase(3, cephv1.OSDReplacementReadyForSwap, anyText),
		swap:             step.swapDisk(3),
		wantReplaced:     step.wantReplaced(3),
	}
}

func onOneDisk() replacementSteps {
	return replacementSteps{
		track:            step.trackOSDsSharing(dataDisk),
		request:          step.requestReplacementOfAll(),
		wantReadyForSwap: step.wantAllInPhase(cephv1.OSDReplacementReadyForSwap, "pull the disk"),
		swap:             step.swapShared(dataDisk),
		wantReplaced:     step.wantAllReplaced(),
	}
}

func onOneMetadataDevice() replacementSteps {
	return replacementSteps{
		track:            step.trackOSDsSharing(metadataDevice),
		request:          step.requestMetadataReplacement(spec.MetadataConfirmation),
		wantReadyForSwap: step.wantAllInPhase(cephv1.OSDReplacementReadyForSwap, "pull the disk"),
		swap:             step.swapShared(metadataDevice),
		wantReplaced:     step.wantAllReplaced(),
	}
}

// tamperRandomly returns steps that start and stop tampering with all tracked OSDs. Removed annotations
// are restored on the next visit or at the end.
func (stepBuilder) tamperRandomly(seed int) (startTampering, stopTampering kittest.Act) {
	editsLeft, random := 25, seed
	removed := map[int]map[string]string{}
	startTampering = step.act("start tampering", func(_ context.Context, env *testEnv) error {
		ids := env.trackedIDs()
		env.tamper = func(ctx context.Context) {
			// A linear congruential generator decides whether to edit (one time in three), which OSD, and how.
			random = (random*1103515245 + 12345) & 0x7fffffff
			if editsLeft == 0 || random%3 != 0 {
				return
			}
			editsLeft--
			id := ids[(random/63)%len(ids)]
			if env.isRebuilt(ctx, id) {
				delete(removed, id) // restoring the request now would start another replacement
			}
			_ = env.editDeployment(ctx, id, func(d *appsv1.Deployment) {
				if restored := restoreAnnotations(d, removed[id]); restored {
					delete(removed, id)
					return
				}
				removed[id] = tamperOnce(d, (random/7)%9)
			})
		}
		return nil
	})

	stopTampering = step.act("stop tampering", func(ctx context.Context, env *testEnv) error {
		env.tamper = nil
		for _, id := range env.trackedIDs() {
			if env.isRebuilt(ctx, id) {
				delete(removed, id)
			}
			err := env.editDeployment(ctx, id, func(d *appsv1.Deployment) {
				restoreAnnotations(d, removed[id])
				if env.isRebuilt(ctx, id) && !spec.Replacing(d.Annotations) && *d.Spec.Replicas == 0 {
					env.t.Logf("osd.%d was scaled down after its Deployment was rebuilt", id)
					d.Spec.Replicas = new(int32(1)) // the operator leaves that to the user
				}
				if d.Annotations[names.ReplacedAnnotation] == "" && d.Annotations[names.ReplacementStateAnnotation] == "" {
					one := int32(1)
					d.Spec.Replicas = &one // outside of a replacement, the user must undo a scale-down
					if !spec.Replacing(d.Annotations) {
						delete(d.Labels, "ceph.rook.io/do-not-reconcile") // and remove a label that is left on its own
					}
				}
			})
			if err != nil {
				return err
			}
		}
		return nil
	})
	return startTampering, stopTampering
}

// isRebuilt reports whether the new OSD exists.
func (env *testEnv) isRebuilt(ctx context.Context, id int) bool {
	m, err := cephosd.New(env.ceph).Dump(ctx)
	if err != nil {
		env.t.Fatal(err)
	}
	o, exists := m.Find(id)
	return exists && !o.Destroyed() && o.UUID != env.oldUUID[id]
}

// restoreAnnotations restores removed annotations that are still missing, unless the replacement
// has finished.
func restoreAnnotations(d *appsv1.Deployment, removed map[string]string) (restored bool) {
	for k, v := range removed {
		if d.Annotations[k] == "" && d.Annotations[names.ReplacedAnnotation] == "" {
			d.Annotations[k], restored = v, true
		}
	}
	return restored
}

// tamperOnce makes one of nine kinds of edit, and returns the annotations to restore later.
func tamperOnce(d *appsv1.Deployment, kind int) map[string]string {
	switch kind {
	case 0:
		delete(d.Labels, "ceph.rook.io/do-not-reconcile")
	case 1:
		delete(d.Annotations, names.ReplaceInProgressAnnotation)
	case 2:
		delete(d.Annotations, names.ReadyForSwapAnnotation)
	case 3:
		one := int32(1)
		d.Spec.Replicas = &one
	case 4:
		zero := int32(0)
		d.Spec.Replicas = &zero
	case 5:
		if _, ok := d.Annotations[names.ReplaceInProgressAnnotation]; ok {
			d.Annotations[names.ReadyForSwapAnnotation] = "true"
		}
	case 6:
		d.Annotations["example.com/mine"] = "kept"
	case 7:
		return removeAnnotations(d, names.ReplaceAnnotation, names.ReplaceMetadataDeviceAnnotation)
	case 8:
		return removeAnnotations(d, names.ReplacementStateAnnotation)
	}
	return nil
}

// removeAnnotations removes annotations and returns the values that they had.
func removeAnnotations(d *appsv1.Deployment, keys ...string) map[string]string {
	removed := map[string]string{}
	for _, k := range keys {
		if v := d.Annotations[k]; v != "" {
			removed[k] = v
		}
	}
	maps.DeleteFunc(d.Annotations, func(k, _ string) bool { return removed[k] != "" })
	return removed
}

// swapOSD3And swaps the disk of osd.3 and calls f before the next reconcile.
func swapOSD3And(f func(ctx context.Context, env *testEnv) error) kittest.Act {
	swap := step.swapDisk(3)
	return step.act("swap the disk of osd.3, and interfere at once", func(ctx context.Context, env *testEnv) error {
		if err := swap.Do(ctx, &kittest.World{Data: env}); err != nil {
			return err
		}
		return f(ctx, env)
	})
}

// Without its saved state a replacement is blocked, and each remedy in the message works. The node is
// not provisioned meanwhile, so a new disk stays blank.
func TestSavedStateRemoved(t *testing.T) {
	testlevel.Slow(t)
	var removed map[string]string
	remove := func(keys ...string) func(context.Context, *testEnv) error {
		return func(ctx context.Context, env *testEnv) error {
			return env.editDeployment(ctx, 3, func(d *appsv1.Deployment) { removed = removeAnnotations(d, keys...) })
		}
	}

	restore := step.act("restore it", func(ctx context.Context, env *testEnv) error {
		if env.isRebuilt(ctx, 3) {
			return fmt.Errorf("osd.3 was made again without its saved state: %s", env.replacementStatus(ctx, 3))
		}
		return env.editDeployment(ctx, 3, func(d *appsv1.Deployment) { restoreAnnotations(d, removed) })
	})
	pauseRecovery := step.act("hold the recovery", func(ctx context.Context, env *testEnv) error {
		return cephosd.SetFlag("norecover").Do(ctx, env.ceph)
	})
	reset := step.act("reset the OSD by hand", func(ctx context.Context, env *testEnv) error {
		return errors.Join(cephosd.In(3).Do(ctx, env.ceph), env.editDeployment(ctx, 3, func(d *appsv1.Deployment) {
			removeAnnotations(d, names.ReplaceAnnotation, names.ReplaceInProgressAnnotation)
			delete(d.Labels, "ceph.rook.io/do-not-reconcile")
		}))
	})
	purge := step.act("purge the OSD by hand", func(ctx context.Context, env *testEnv) error {
		d := &appsv1.Deployment{Namespace: env.ns, Name: spec.Name(3)}
		return errors.Join(cephosd.PurgeUnchecked(3).Do(ctx, env.ceph), env.client.Delete(ctx, d))
	})
	swapAndRemove := swapOSD3And(remove(names.ReplacementStateAnnotation))

	for name, acts := range map[string][]kittest.Act{
		"restored": {
			step.requestReplacement(3),
			swapAndRemove,
			step.wantPhase(3, anyPhase, "has lost the annotation"),
			restore,
			step.wantReplaced(3),
		},
		"restored with all annotations": {
			step.requestReplacement(3),
			swapOSD3And(remove(names.ReplacementStateAnnotation, names.ReadyForSwapAnnotation, names.ReplaceInProgressAnnotation)),
			restore,
			step.wantReplaced(3),
		},
		"reset while it drains": {
			pauseRecovery,
			step.requestReplacement(3),
			step.act("remove it", remove(names.ReplacementStateAnnotation)),
			step.wantPhase(3, anyPhase, "ceph osd in 3"),
			reset,
			step.wantAsBefore(3),
		},
		"purged": {
			step.requestReplacement(3),
			swapAndRemove,
			step.wantPhase(3, anyPhase, "ceph osd purge 3"),
			purge,
			step.wantReplaced(3),
		},
	} {
		t.Run(name, func(t *testing.T) {
			play(t, threeHostsTwoDisks, append([]kittest.Act{step.enforceInvariantsExcept(exceptions{mayPurge: []int{3}})}, acts...)...)
		})
	}
}
