package replace

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"regexp"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/view"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
	"github.com/castellan-storage/castellan/internal/testing/testlevel"
	"github.com/castellan-storage/castellan/test/lib/sim"
)

// Each API request fails once in each mode. The final state is unchanged, and the rules of invariantChecker
// hold throughout.
func TestErrorsOfTheAPIServer(t *testing.T) {
	testlevel.Slow(t)
	want := playReplacementOfOSD3(t, threeHostsTwoDisks, func(*testEnv) {})

	for name, fault := range map[string]func(kind string) error{
		"conflict": func(kind string) error {
			return apierrors.NewConflict(schema.GroupResource{Resource: kind}, "x", fmt.Errorf("later"))
		},
		"timeout": func(kind string) error { return apierrors.NewTimeoutError("the request timed out", 1) },
		"500":     func(string) error { return apierrors.NewInternalError(fmt.Errorf("etcd")) },
		"forbidden": func(kind string) error {
			return apierrors.NewForbidden(schema.GroupResource{Resource: kind}, "x", fmt.Errorf("no"))
		},
	} {
		t.Run(name, func(t *testing.T) {
			const stride = 41
			forSampledRemainders(t, stride, 1, func(t *testing.T, remainder int) {
				requests, failed := 0, 0
				expectSameEnd(t, want, playReplacementOfOSD3(t, threeHostsTwoDisks, func(env *testEnv) {
					env.injectAPIError = func(_, kind string, _ types.NamespacedName) error {
						requests++
						if requests%stride != remainder || requests > 4000 {
							return nil
						}
						failed++
						return fault(kind)
					}
				}))

				if failed == 0 {
					t.Error("no request failed, want at least one")
				}
				t.Logf("FAULTS %s: %d of %d requests", t.Name(), failed, requests)
			})
		})
	}
}

// Each Ceph command fails once in each mode.
func TestErrorsOfCeph(t *testing.T) {
	testlevel.Slow(t)
	for name, o := range map[string]clusterOptions{"raw": threeHostsTwoDisks, "encrypted": encryptedDisks} {
		t.Run(name, func(t *testing.T) {
			want := playReplacementOfOSD3(t, o, func(*testEnv) {})
			for _, fault := range []cephFault{timesOut, replyLost, returnsEAGAIN, replyTruncated} {
				t.Run(fault.String(), func(t *testing.T) {
					const stride = 23
					forSampledRemainders(t, stride, 1, func(t *testing.T, remainder int) {
						commands, failed := 0, 0
						expectSameEnd(t, want, playReplacementOfOSD3(t, o, func(env *testEnv) {
							env.injectCephFault = func(ceph.Command) cephFault {
								commands++
								if commands%stride != remainder || commands > 2000 {
									return noFault
								}
								failed++
								return fault
							}
						}))

						if failed == 0 {
							t.Error("no command went wrong, want at least one")
						}
						t.Logf("FAULTS %s: %d of %d commands", t.Name(), failed, commands)
					})
				})
			}
		})
	}
}

// Intermittent API read and write errors do no harm.
func TestAPIErrors(t *testing.T) {
	testlevel.Slow(t)
	requests := 0
	installFaults := func(env *testEnv) {
		env.injectAPIError = func(verb, kind string, _ types.NamespacedName) error {
			if kind != "Deployment" && kind != "Job" && kind != "Pod" && kind != "ConfigMap" {
				return nil
			}
			requests++

			// Every 13th request fails, 120 times, with three errors in turn.
			if requests%13 != 0 || requests > 13*120 {
				return nil
			}
			switch (requests / 13) % 3 {
			case 0:
				return apierrors.NewInternalError(fmt.Errorf("etcd"))
			case 1:
				return apierrors.NewConflict(schema.GroupResource{Resource: kind}, "x", fmt.Errorf("later"))
			}
			return apierrors.NewTooManyRequests("slow", 1)
		}
	}

	request := step.requestReplacement(3)
	play(t, fourHostsTwoDisks,
		kittest.Act{Name: "replace, with errors", Do: func(ctx context.Context, w *kittest.World) error {
			if err := request.Do(ctx, w); err != nil {
				return err
			}
			installFaults(w.Data.(*testEnv))
			return nil
		}},
		step.wantPhase(3, cephv1.OSDReplacementReadyForSwap, anyText),
		step.act("swap, with errors", func(_ context.Context, env *testEnv) error {
			requests = 0
			node, old := env.pull(3)
			env.plug(node, old.Name, slotOf(old.Name))
			return nil
		}),
		step.act("no errors", func(_ context.Context, env *testEnv) error {
			env.injectAPIError = nil
			return nil
		}),
		step.wantReplaced(3),
	)

	if requests < 100 {
		t.Errorf("%d requests were made after the swap, want at least 100", requests)
	}
}

// prepareJob matches a finished prepare Job in a digest. A stale report gets it deleted, which is harmless.
var prepareJob = regexp.MustCompile(`job rook-ceph-osd-prepare-.*\n`)

// With stale caches, including at startup, no step acts on outdated state and the final state is
// unchanged. The simulation in test/crash covers single disks.
func TestReplacementWithStaleCaches(t *testing.T) {
	testlevel.Slow(t)
	for name, c := range map[string]struct {
		cluster clusterOptions
		acts    []kittest.Act
	}{
		"two on a disk": {
			cluster: twoOSDsPerDisk,
			acts: []kittest.Act{
				step.trackOSDsSharing(dataDisk),
				step.requestReplacementOfAll(),
				step.swapShared(dataDisk),
				step.wantAllReplaced(),
			},
		},
		"metadata device": {
			cluster: withMetadataDevice,
			acts: []kittest.Act{
				step.trackOSDsSharing(metadataDevice),
				step.requestMetadataReplacement(spec.MetadataConfirmation),
				step.swapShared(metadataDevice),
				step.wantAllReplaced(),
			},
		},
		"abandoned": {
			cluster: threeHostsTwoDisks,
			acts: []kittest.Act{
				step.requestReplacement(3),
				step.annotate(names.ReplaceAbandonAnnotation, spec.AbandonConfirmation(3), 3),
			},
		},
	} {
		t.Run(name, func(t *testing.T) {
			_, want := play(t, c.cluster, c.acts...)
			for _, seed := range kittest.Seeds(t, 1) {
				t.Run(fmt.Sprint(seed), func(t *testing.T) {
					t.Parallel()
					got, err := playWithStaleCaches(t, c.cluster, uint64(seed+1), c.acts...)
					if err != nil {
						t.Fatal(err)
					}
					if d := cmp.Diff(prepareJob.ReplaceAllString(want.Digest, ""), prepareJob.ReplaceAllString(got.Digest, "")); d != "" {
						t.Errorf("the end differs from that without lag (-without +with):\n%s\n%s",
							d, got.End.Data.(*testEnv).statusText(t.Context())+got.Trace())
					}
				})
			}
		})
	}
}

// The operator crashes repeatedly, with a real API server and caches. The replacement finishes,
// and the invariants hold throughout.
func TestKilledAgainAndAgain(t *testing.T) {
	testlevel.Integration(t)
	r := newRig(t, rigSize{nodes: 4, disks: 2})
	const id = 3
	crasher := &killer{rng: rand.New(rand.NewPCG(7, 20)), maxKills: 6}
	if testlevel.Full() {
		crasher.maxKills = 20
	}

	oldOSD, _ := r.osd(id)
	oldPlace := r.place(id)
	otherUUIDs := r.uuidsExcept(id)
	r.guard.allowCommandsFor(id)

	spare := r.plug(r.nodeOf(oldOSD.UUID), "sdz", 9) // becomes a new OSD at the next device scan
	r.killOperator()
	crasher.arm()
	r.hook = crasher
	r.startOperator()
	r.requestReplacement(id)

	swapped := false
	begun := time.Now()
	sim.Eventually(t, 5*time.Minute, "replaced", func() error {
		if crasher.dead() {
			r.killOperator()
			crasher.arm()
			r.startOperator()
		}
		r.checkOnePodPerOSD()
		if !swapped && r.hasAnnotation(id, names.ReadyForSwapAnnotation) {
			r.swapDisk(id, oldOSD.UUID)
			swapped = true
		}
		o, _ := r.osd(id)
		if d := r.deployment(id); !swapped || !bool(o.Up) || !bool(o.In) || o.UUID == oldOSD.UUID || d == nil || view.Involved(d) {
			return r.describe()
		}
		return nil
	})

	t.Logf("KILLED %d times over one replacement in %v: %q", crasher.kills, time.Since(begun).Round(time.Second), crasher.at)
	if crasher.kills < crasher.maxKills {
		t.Errorf("the operator was killed %d times, want %d", crasher.kills, crasher.maxKills)
	}

	if crasher.dead() {
		r.killOperator()
		crasher.arm()
		r.startOperator()
	}

	if diff := cmp.Diff(oldPlace, r.place(id)); diff != "" {
		t.Errorf("rule same-crush-place: place, weight or class (-before +after):\n%s", diff)
	}

	now := r.uuidsExcept(id)
	maps.DeleteFunc(now, func(id int, _ string) bool { return otherUUIDs[id] == "" }) // leaves out the OSD on the spare disk
	if diff := cmp.Diff(otherUUIDs, now); diff != "" {
		t.Errorf("rule disks-keep-osds: other OSDs (-before +after):\n%s", diff)
	}

	r.world.Replacing(func(p *sim.Replacements) {
		for _, serial := range p.Made {
			if serial == spare.Serial {
				t.Errorf("rule blank-disks-only: osd.%d was made on the disk of another OSD", id)
			}
		}
		if len(p.Made) != 1 {
			t.Errorf("OSDs were made on %v, want exactly one disk", p.Made)
		}
	})

	r.waitForReady(9) // the first eight OSDs, and the one on the spare disk
}
